openapi: 3.0.3
info:
  title: QuantaDB
  version: 0.6.0
  description: |
    Every member serves this API on quantadb.http_port (8432). Health checks return 200 or 503; a load balancer needs only
    the status code. Requests that change the cluster need a bearer token from quantadb_api_token('admin').

    The other pages need a token of any role, except at localhost, and otherwise return 401. Without one, a health check has
    only the keys ok, state, stale and asleep, and /patroni only state and role.

    HEAD returns the same response as GET without a body, and OPTIONS on a GET path returns the same status code. An
    unsupported method returns 405 with an Allow header. Paths that validate their arguments, marked by a 400 response below,
    reject unrecognized ones; other paths ignore them. Letter case, white space around names, values and tokens, and extra
    slashes are ignored. A request body is JSON in UTF-8, or in UTF-16 with a byte order mark.

    The paths that load balancers and scripts use with Patroni are supported, including /master, /standby-leader, /sync,
    /async, /patroni and /cluster. So are Patroni's arguments lag, replication_state and tag_NAME. Nodes have no tags: checks
    for the primary ignore tag arguments, as in Patroni, and checks for a replica fail if one is given.
paths:
  /:
    get:
      summary: Same status code as /primary; returns the dashboard if the client accepts text/html, and then always 200 if it also sends Upgrade-Insecure-Requests, as browsers do
      responses:
        "200": {description: The check passed, content: &root {application/json: {schema: {$ref: "#/components/schemas/Health"}}, text/html: {schema: {type: string}}}}
        "503": {description: The check failed, content: *root}
  /primary:
    get:
      summary: This node is the primary, a majority follows it, and it accepts and completes commits
      responses: &health
        "200": {description: The check passed, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
        "503": {description: The check failed; "reason" explains why, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
  /master:
    get: {summary: "Same as /primary, for compatibility with Patroni", responses: *health}
  /leader:
    get: {summary: Same as /primary, responses: *health}
  /read-write:
    get: {summary: Same as /primary, responses: *health}
  /standby-leader:
    get:
      summary: Standby clusters are not supported
      responses: &never
        "503": {description: Always, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
  /standby_leader:
    get: {summary: Same as /standby-leader, responses: *never}
  /replica:
    get:
      summary: This node is a streaming replica, within the requested limits
      parameters: &replica
        - {name: replication_state, in: query, schema: {type: string, enum: [streaming]}, description: "For compatibility with Patroni; any other value returns 503"}
        - {name: lag, in: query, schema: {type: string}, example: 10MB, description: "Maximum replay lag, as a size (10MB; a plain number means bytes) or a duration (5s)"}
        - {name: min_lsn, in: query, schema: {type: string}, example: 0/3000148, description: "LSN that this node must have replayed, as returned by quantadb_last_commit_lsn()"}
      responses: &of_replica
        <<: *health
        "400": {description: "An argument is unknown or malformed, has no value or is given twice", content: &error {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
  /sync:
    get: {summary: "Like /replica, and this node is part of the commit quorum: it is a voter and durability is quorum", parameters: *replica, responses: *of_replica}
  /synchronous:
    get: {summary: Same as /sync, parameters: *replica, responses: *of_replica}
  /quorum:
    get: {summary: Same as /sync, parameters: *replica, responses: *of_replica}
  /read-only-sync:
    get: {summary: "Same as /primary on the primary, and as /sync on other nodes", parameters: *replica, responses: *of_replica}
  /read-only-synchronous:
    get: {summary: Same as /read-only-sync, parameters: *replica, responses: *of_replica}
  /read-only-quorum:
    get: {summary: Same as /read-only-sync, parameters: *replica, responses: *of_replica}
  /async:
    get: {summary: "Like /replica, and this node is not part of the commit quorum", parameters: *replica, responses: *of_replica}
  /asynchronous:
    get: {summary: Same as /async, parameters: *replica, responses: *of_replica}
  /read-only:
    get:
      summary: This node accepts read queries; "stale" is true if it cannot reach a majority or is not streaming from a primary
      description: The arguments apply only on replicas.
      parameters: *replica
      responses: *of_replica
  /health:
    get: {summary: The server is up, responses: *health}
  /cluster/health:
    get: {summary: The cluster has a primary that accepts and completes commits, responses: *health}
  /liveness:
    get: {summary: The background workers of this node are running, responses: *health}
  /readiness:
    get:
      summary: This member has caught up and can reach a primary
      parameters:
        - {name: lag, in: query, schema: {type: string}, example: 10MB, description: "Maximum replay lag, as for /replica. An invalid value is ignored, as in Patroni"}
      responses: *health
  /bootstrap/directory:
    get:
      summary: Whether this server's data directory is blank; needs no TLS
      responses:
        "200": {description: Success, content: {application/json: {schema: {type: object, properties: {blank: {type: boolean}}}}}}
        "400": {description: The request has an argument, content: *error}
        "503": {description: "The server is still starting, or is not a member and has no quantadb.voters", content: *error}
  /metrics:
    get:
      summary: Metrics in the Prometheus text format
      security: [{token: []}]
      responses:
        "200": {description: Metrics, content: {text/plain: {schema: {type: string}}}}
        "401": &denied {description: No valid token, content: *error}
  /node:
    get:
      summary: Versions, router, replication slots, WAL archiving and disks of this node
      security: [{token: []}]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                properties:
                  node: {type: string}
                  quantadb_version: {type: string, example: 0.6.0}
                  postgresql_version: {type: string, description: Value of server_version}
                  router:
                    type: object
                    properties: {port: {type: integer, description: 0 if the router is disabled}, listening: {type: boolean}, clients: {type: integer}, waiting: {type: integer, description: Clients waiting for a server}, moved: {type: integer, description: Sessions moved to another backend}, ended: {type: integer, description: Sessions closed because they could not be moved}}
                  slots:
                    type: array
                    items:
                      type: object
                      properties: {name: {type: string}, kind: {type: string, enum: [logical, physical]}, kept_bytes: {type: integer, nullable: true, description: WAL retained by the slot}, lost: {type: boolean}}
                  archive:
                    type: object
                    properties:
                      enabled: {type: boolean, description: Whether archive_mode is on}
                      archived_lsn: {type: string, nullable: true, description: Position up to which the archive is complete}
                      pending_segments: {type: integer, nullable: true, description: "WAL segments waiting to be archived. The primary counts at most 10000; a standby reports null until a segment has been archived"}
                  disks:
                    type: array
                    description: A file system that reports no size is omitted
                    items:
                      type: object
                      properties: {name: {type: string, enum: [data, wal]}, free_bytes: {type: integer}, size_bytes: {type: integer}}
                  webhook_backlog: {type: integer, description: Events not yet delivered to the slowest webhook}
        "401": *denied
  /upgrade:
    get:
      summary: The cluster's major upgrade, and this node's part in it
      security: [{token: []}]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                properties:
                  node: {type: string}
                  role: {type: string, description: The same as "state" in /cluster/status}
                  postgresql: {type: integer, description: The major version that this member runs}
                  available: {type: integer, nullable: true, description: The newer version of a container image with two}
                  wanted: {type: integer, nullable: true, description: quantadb.upgrade_to}
                  max_pause_ms: {type: integer, description: quantadb.upgrade_max_pause}
                  state: {type: string, enum: [idle, waiting, prepared, running, failed, done], description: What this container does about quantadb.upgrade_to}
                  why_not: {type: string, nullable: true, description: "What it waits for, or why it has failed"}
                  phase: {type: string, enum: [none, preparing, draining, frozen, switching, done, aborted]}
                  attempt: {type: integer, description: "Number of the latest attempt, or 0"}
                  target: {type: integer, nullable: true, description: The new version of that attempt}
                  reason: {type: string, nullable: true, description: Why it was aborted}
                  obstacle: {type: string, nullable: true, description: Why no pause can begin now}
                  nodes:
                    type: array
                    description: The data nodes and witnesses
                    items:
                      type: object
                      properties: {name: {type: string}, host: {type: string}, http_port: {type: integer}, witness: {type: boolean}, progress: {type: string, nullable: true, enum: [awaited, ready, staged, null]}}
        "401": *denied
  /runbook:
    get:
      summary: The runbook of this version, in Markdown; the dashboard displays its sections
      responses: {"200": {description: Runbook, content: {text/plain: {schema: {type: string}}}}}
  /patroni:
    get:
      summary: Status of this node, in the format of Patroni 4
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                properties:
                  name: {type: string}
                  state: {type: string, enum: [running, starting]}
                  postmaster_start_time: {type: string}
                  role: {type: string, enum: [primary, replica]}
                  server_version: {type: integer, example: 150020}
                  xlog:
                    type: object
                    description: The primary has only location, and a replica the others. Locations are byte positions
                    properties: {location: {type: integer}, received_location: {type: integer}, replayed_location: {type: integer}, replayed_timestamp: {type: string, nullable: true}, paused: {type: boolean}}
                  replication_state: {type: string, description: "streaming, or omitted"}
                  sync_standby: {type: boolean, description: "true, or omitted"}
                  timeline: {type: integer}
                  replication:
                    type: array
                    description: Standbys that stream from this node
                    items:
                      type: object
                      properties: {usename: {type: string}, application_name: {type: string}, client_addr: {type: string}, state: {type: string}, sync_state: {type: string, enum: [quorum, async]}, sync_priority: {type: integer}}
                  cluster_unlocked: {type: boolean, description: "true while there is no primary, or omitted"}
                  pause: {type: boolean, description: "true while automatic failover is off, or omitted"}
                  dcs_last_seen: {type: integer, description: Unix time of the last contact with a majority of voters}
                  database_system_identifier: {type: string}
                  patroni: {type: object, properties: {version: {type: string, description: of QuantaDB}, scope: {type: string, nullable: true, description: The cluster's name}, name: {type: string}}}
  /cluster:
    get:
      summary: Cluster members, in the format of Patroni 4
      security: [{token: []}]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                properties:
                  members:
                    type: array
                    items:
                      type: object
                      properties: {name: {type: string}, role: {type: string, enum: [leader, sync_standby, replica]}, state: {type: string, description: "running, streaming, or the state in quantadb_nodes"}, api_url: {type: string}, host: {type: string}, port: {type: integer, nullable: true}, timeline: {type: integer}, lag: {description: "Bytes, or \"unknown\""}}
                  pause: {type: boolean, description: "true, or omitted"}
                  scope: {type: string, nullable: true, description: The cluster's name}
        "401": *denied
  /cluster/status:
    get:
      summary: Status of the cluster, as seen by this node
      security: [{token: []}]
      responses:
        "200": {description: Status, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        "401": *denied
  /cluster/nodes:
    get:
      summary: Cluster members, as seen by this node
      security: [{token: []}]
      responses:
        "200":
          description: Members
          content: {application/json: {schema: {type: object, properties: {nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}}}}}
        "401": *denied
  /cluster/rehearse:
    get:
      summary: Dry run of a failover to a member; same as quantadb_rehearse()
      security: [{token: []}]
      parameters:
        - {name: node, in: query, required: true, schema: {type: string}, example: n2}
      responses:
        "200":
          description: Values unknown to this node are null; the primary has the most complete information
          content:
            application/json:
              schema:
                type: object
                properties:
                  name: {type: string}
                  chosen: {type: string, nullable: true, description: Node that a failover would promote}
                  why_not: {type: string, nullable: true, description: Why the requested node would not be promoted}
                  bytes_behind: {type: integer, nullable: true}
                  replay_lag_ms: {type: integer, nullable: true}
                  failover_wait_ms: {type: integer, nullable: true, description: Delay before promotion if the primary becomes unreachable}
                  switchover_wait_ms: {type: integer, nullable: true, description: Delay before promotion in a switchover}
                  last_outage_ms: {type: integer, nullable: true, description: How long writes were unavailable during the last failover or switchover}
                  loss_bytes: {type: integer, nullable: true, description: Acknowledged WAL that would be lost; 0 if commits wait for the node or its quorum}
                  sessions_ended: {type: integer, nullable: true, description: Sessions that a switchover would end}
                  differences: {type: string, nullable: true, description: Settings that differ from the primary's}
                  slots_lost: {type: string, nullable: true, description: "Replication slots that would be lost, separated by commas; empty if there are none", example: cdc}
        "400": {description: "The node does not exist, or the argument is missing or repeated", content: *error}
        "401": *denied
  /cluster/problems:
    get:
      summary: Current problems of the cluster and of all members, most severe first
      security: [{token: []}]
      responses:
        "200":
          description: Problems
          content: {application/json: {schema: {type: object, properties: {health: {type: string, enum: [healthy, degraded, unavailable, unknown]}, problems: {type: array, items: {$ref: "#/components/schemas/Problem"}}}}}}
        "401": *denied
  /cluster/journal:
    get:
      summary: Cluster events and their reasons, oldest first
      security: [{token: []}]
      responses:
        "200":
          description: Journal
          content: {application/json: {schema: {type: object, properties: {journal: {type: array, items: {$ref: "#/components/schemas/Entry"}}}}}}
        "401": *denied
  /cluster/history:
    get:
      summary: The newest matching events, including those that the journal has dropped, oldest first
      security: [{token: []}]
      parameters:
        - {name: since, in: query, description: "A date in UTC, or a time of RFC 3339", schema: {type: string}, example: "2027-01-31"}
        - {name: until, in: query, description: "Likewise; exclusive", schema: {type: string}, example: "2027-01-31T22:00:00Z"}
        - {name: event, in: query, description: "Kinds of events, separated by commas", schema: {type: string}, example: "seat,fence"}
        - {name: node, in: query, schema: {type: string}, example: n2}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, default: 1000}}
      responses:
        "200":
          description: History
          content:
            application/json:
              schema:
                type: object
                properties:
                  omitted: {type: integer, description: Earlier matching events that the limit leaves out}
                  history: {type: array, items: {$ref: "#/components/schemas/Entry"}}
        "400": {description: An argument is invalid, content: *error}
        "401": *denied
  /cluster/promote:
    post:
      summary: Same as quantadb_promote(node, force, discard_unlogged)
      security: [{token: []}]
      requestBody: {content: {application/json: {schema: {type: object, properties: {node: {type: string, description: Defaults to this node}, force: {type: boolean}, discard_unlogged: {type: boolean}}}}}}
      responses: &control
        "200": {description: Success, content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}}
        "400": {description: Malformed request, content: *error}
        "401": {description: The token is missing or invalid, content: *error}
        "403": {description: The token has a read-only role, content: *error}
        "404": {description: The node does not exist, content: *error}
        "409": {description: Rejected in the current state of the cluster; see detail and hint, content: *error}
        "413": {description: The body exceeds 8192 bytes, content: *error}
        "503": {description: Too many requests are in progress or the cluster is unavailable, content: *error}
        "504": {description: Timed out; the outcome is unknown, content: *error}
  /cluster/promote_region:
    post:
      summary: Same as quantadb_promote_region(region, discard_unlogged)
      security: [{token: []}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [region], properties: {region: {type: string}, discard_unlogged: {type: boolean}}}}}}
      responses: *control
  /cluster/drain:
    post:
      summary: Same as quantadb_drain(node); the response has "finished", and otherwise says what is "remaining"
      security: [{token: []}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [node], properties: {node: {type: string}, discard_unlogged: {type: boolean}}}}}}
      responses: *control
  /cluster/undrain:
    post: {summary: Same as quantadb_undrain(node), security: [{token: []}], requestBody: &node {required: true, content: {application/json: {schema: {type: object, required: [node], properties: {node: {type: string}}}}}}, responses: *control}
  /cluster/pause:
    post: {summary: Same as quantadb_pause(), security: [{token: []}], responses: *control}
  /report:
    get:
      summary: This member's part of quantadb report, as text
      security: [{token: []}]
      responses: {"200": {description: "Versions, settings, problems, journal, log messages and metrics", content: {text/plain: {schema: {type: string}}}}, "401": {description: No valid token, content: *error}, "403": {description: The token is read-only, content: *error}}
  /router/released:
    get:
      summary: The rows of quantadb_released_sessions, as the array "sessions"
      security: [{token: []}]
      responses:
        "200":
          description: The released sessions of this node's router
          content:
            application/json:
              schema:
                type: object
                properties:
                  sessions:
                    type: array
                    items:
                      type: object
                      properties: {id: {type: integer}, login_pid: {type: integer}, usename: {type: string}, datname: {type: string}, application_name: {type: string, nullable: true}, client_addr: {type: string, nullable: true}, idle_since: {type: string}}
        "401": *denied
        "403": {description: The token is read-only, content: *error}
  /router/terminate:
    post:
      summary: Same as quantadb_terminate_released(id)
      security: [{token: []}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [id], properties: {id: {type: integer}}}}}}
      responses: {"200": {description: The session ends, content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}}, "400": {description: Malformed request, content: *error}, "401": {description: No valid token, content: *error}, "403": {description: "The token is read-only, or the session is a superuser's", content: *error}, "404": {description: No such session is released, content: *error}}
  /cluster/resume:
    post: {summary: Same as quantadb_resume(), security: [{token: []}], responses: *control}
  /cluster/join:
    post:
      summary: Same as quantadb_join_token(role, ttl); the response includes the statement to run on the new server
      security: [{token: []}]
      requestBody: {content: {application/json: {schema: {type: object, properties: {role: {type: string, enum: [voter, witness, replica, router]}, ttl_seconds: {type: integer, minimum: 1, maximum: 2592000}}}}}}
      responses: *control
  /cluster/nodes/{name}:
    delete:
      summary: Same as quantadb_remove(node)
      security: [{token: []}]
      parameters: [{name: name, in: path, required: true, schema: {type: string}}]
      responses: *control
  /cluster/nodes/{name}/role:
    post:
      summary: Same as quantadb_set_role(node, role)
      security: [{token: []}]
      parameters: [{name: name, in: path, required: true, schema: {type: string}}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [role], properties: {role: {type: string, enum: [voter, replica]}}}}}}
      responses: *control
  /cluster/settings:
    patch:
      summary: Same as quantadb_set(name, value), one setting per request
      security: [{token: []}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, minProperties: 1, maxProperties: 1, additionalProperties: true}, example: {failover_timeout: 1s}}}}
      responses: *control
components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: "From quantadb_api_token() on a member, or for reading a line of quantadb.monitor_token_file"}
  schemas:
    Health:
      type: object
      required: [ok]
      properties:
        ok: {type: boolean}
        node: {type: string}
        state: {type: string}
        primary: {type: string, nullable: true}
        epoch: {type: integer}
        timeline: {type: integer}
        reason: {type: string, description: only if the check has failed}
        replayed: {type: string, nullable: true, description: "LSN, in the checks for a replica"}
        lag_bytes: {type: integer, nullable: true, description: likewise}
        lag_ms: {type: integer, nullable: true, description: likewise}
        stale: {type: boolean, description: /read-only only}
        can_lose: {type: integer, description: /cluster/health only}
        asleep: {type: boolean, description: "/readiness only; true on a router member whose cluster sleeps, or omitted"}
    Error:
      type: object
      properties: {error: {type: string}, detail: {type: string, nullable: true}, hint: {type: string, nullable: true}}
    Done:
      type: object
      properties: {ok: {type: boolean}, remaining: {type: string, nullable: true, description: of a drain}, warning: {type: string, description: set if a role change or removal leaves an even number of voters}, epoch: {type: integer, description: promote and promote_region only}, finished: {type: boolean, description: "promote_region and drain only; false if votes are still moving, or something remains"}, token: {type: string, description: join only}, next: {type: string, description: join only}}
    Node:
      type: object
      properties: {name: {type: string}, role: {type: string}, state: {type: string}, host: {type: string}, sql_port: {type: integer, nullable: true, description: null if PostgreSQL does not listen on the member's host}, raft_port: {type: integer}, replication_port: {type: integer}, http_port: {type: integer}, connected: {type: boolean}, seen_ms_ago: {type: integer, nullable: true}, wal_end: {type: string, nullable: true}, lag_bytes: {type: integer, nullable: true}, lag_ms: {type: integer, nullable: true}, priority: {type: integer}, eligible: {type: boolean}, why_not: {type: string, nullable: true}, differences: {type: string, nullable: true, description: settings that differ from the primary's}, resync: {type: string, nullable: true}, resync_done: {type: integer, nullable: true}, resync_total: {type: integer, nullable: true}, wal_kept_bytes: {type: integer, nullable: true, description: WAL that the responding node retains for this member}, upstream: {type: string, nullable: true, description: node from which this member is streaming}, region: {type: string, nullable: true}}
    Region:
      type: object
      description: a row of quantadb_regions
      properties: {region: {type: string}, role: {type: string, enum: [primary, standby, no_data]}, nodes: {type: integer}, voters: {type: integer}, active_nodes: {type: integer}, streams: {type: integer}, relay: {type: string, nullable: true}, lag_bytes: {type: integer, nullable: true}, lag_ms: {type: integer, nullable: true}, seen_ms_ago: {type: integer, nullable: true}}
    Link:
      type: object
      description: a link to another cluster, as in quantadb_links
      properties: {name: {type: string}, port: {type: integer}, cluster: {type: string, nullable: true}, primary: {type: string, nullable: true}, epoch: {type: integer, nullable: true}, can_lose: {type: integer, nullable: true}, sessions: {type: integer}, why_not: {type: string, nullable: true}}
    Problem:
      type: object
      properties: {node: {type: string, nullable: true}, name: {type: string}, severity: {type: string, enum: [critical, warning, notice]}, cause: {type: string}, runbook: {type: string}}
    Status:
      type: object
      properties:
        cluster: {type: string, nullable: true, description: The cluster's name; null on a server that is not a member}
        cluster_id: {type: string, nullable: true, description: A UUID; a restored or recovered cluster has a new one}
        system_identifier: {type: string, description: As in pg_control_system()}
        node: {type: string}
        state: {type: string, description: As in quantadb_status()}
        removed: {type: boolean, description: "This node was removed or its cluster was superseded, as why_not says; health is then unknown"}
        time: {type: string, description: On this node's clock}
        epoch: {type: integer}
        timeline: {type: integer}
        primary: {type: string, nullable: true}
        raft_state: {type: string, nullable: true, enum: [follower, candidate, leader, unavailable, null]}
        raft_term: {type: integer}
        raft_leader: {type: string, nullable: true}
        raft_last_index: {type: integer}
        quorum_lsn: {type: string, nullable: true, description: The end of the WAL that is known to be on a quorum}
        lease_ms: {type: integer, description: What is left of the primary's lease; 0 on other nodes}
        can_lose: {type: integer, description: Further voter failures that the cluster can tolerate}
        paused: {type: boolean, description: Automatic failover is off}
        why_not: {type: string, nullable: true, description: "Why this node cannot be promoted, or what it waits for"}
        healthy: {type: boolean, description: /cluster/health would return 200}
        majority: {type: boolean, description: This node can reach a majority of voters}
        fenced: {type: boolean, description: This node is a primary that has lost its majority}
        last_outage_ms: {type: integer, nullable: true, description: How long writes were unavailable during the last failover or switchover}
        primary_since: {type: string, nullable: true, description: When the latest primary began to accept writes}
        no_primary_since: {type: string, nullable: true}
        commits_waiting: {type: integer, description: Commits on this node that wait for a quorum}
        sql_port: {type: integer}
        raft_port: {type: integer}
        replication_port: {type: integer}
        http_port: {type: integer}
        postgresql: {type: integer, description: The major version}
        architecture: {type: string, example: x86_64}
        wal_segment_size: {type: integer, description: bytes}
        resync: {type: string, nullable: true, description: The current step of this node's rewind or clone}
        resync_done: {type: integer, nullable: true}
        resync_total: {type: integer, nullable: true}
        nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}
        regions: {type: array, items: {$ref: "#/components/schemas/Region"}}
        links: {type: array, items: {$ref: "#/components/schemas/Link"}}
        drains: {type: array, items: {type: object, properties: {node: {type: string}, since: {type: string}, remaining: {type: string, nullable: true}}}}
        failover_estimate:
          type: object
          description: The columns of quantadb_failover_estimate()
          properties: {successor: {type: string, nullable: true}, estimate_ms: {type: integer, nullable: true}, backlog_bytes: {type: integer, nullable: true}, replay_rate: {type: integer, nullable: true}, replay: {type: string, nullable: true, enum: [running, held, stalled, null]}, writers: {type: string, nullable: true, enum: [unlimited, free, slowed, released, null]}}
        sleep:
          type: object
          description: Only on a router member that can put its cluster to sleep
          properties: {state: {type: string, enum: [awake, stopping, asleep, waking]}, why_not: {type: string, nullable: true}, wake_failures: {type: integer}}
        health: {type: string, enum: [healthy, degraded, unavailable, unknown]}
        problems: {type: array, items: {$ref: "#/components/schemas/Problem"}}
    Entry:
      type: object
      properties: {number: {type: integer}, time: {type: string}, epoch: {type: integer}, event: {type: string}, node: {type: string, nullable: true}, reason: {type: string, nullable: true}}
