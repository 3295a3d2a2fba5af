openapi: 3.0.3
info:
  title: QuantaDB
  version: 0.1.0
  description: |
    Every member answers on quantadb.http_port (8432). Health paths say 200 or 503; a load balancer needs the
    status only. Paths that change the cluster need a bearer token from quantadb_api_token('admin').
    HEAD answers as GET without a body, and OPTIONS of a path that knows GET has its status. A method that a path does
    not know gets 405 with Allow, and an argument that it does not know gets 400. Letter case and white space around names,
    values and tokens do not count, nor do slashes that are too many. A body is JSON in UTF-8, or in UTF-16 with its mark.

    The paths that load balancers and scripts use with Patroni are here too: /master, /standby-leader, /sync, /async, /patroni
    and /cluster besides those with the same name. Its arguments lag, replication_state and tag_... are known: paths of
    the primary ignore tags, as Patroni does, and no replica has any.
paths:
  /:
    get:
      summary: Status of /primary; with "Accept text/html" the dashboard as body
      responses: &health
        "200": {description: Yes, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
        "503": {description: No; "reason" says why, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
  /primary:
    get: {summary: "This node holds the seat, is open, and a majority follows it", responses: *health}
  /master:
    get: {summary: "As /primary, for what was made for Patroni", responses: *health}
  /leader:
    get: {summary: As /primary, responses: *health}
  /read-write:
    get: {summary: As /primary, responses: *health}
  /standby-leader:
    get: {summary: "Always 503: a QuantaDB cluster is no standby cluster", responses: *health}
  /standby_leader:
    get: {summary: As /standby-leader, responses: *health}
  /replica:
    get:
      summary: This node is a streaming replica, within the limits that are asked for
      parameters: &replica
        - {name: replication_state, in: query, schema: {type: string, enum: [streaming]}, description: "For what was made for Patroni; with another value 503"}
        - {name: lag, in: query, schema: {type: string}, example: 10MB, description: "Size (10MB; a plain number is bytes) or time (5s)"}
        - {name: min_lsn, in: query, schema: {type: string}, example: 0/3000148, description: "What this node has to show, as quantadb_last_commit_lsn() says"}
      responses: &of_replica
        <<: *health
        "400": {description: "An argument is unknown or malformed, has no value or is given twice", content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
  /sync:
    get: {summary: "As /replica, and commits wait for this member, among others: a voter, while durability is quorum", parameters: *replica, responses: *of_replica}
  /synchronous:
    get: {summary: As /sync, parameters: *replica, responses: *of_replica}
  /quorum:
    get: {summary: As /sync, parameters: *replica, responses: *of_replica}
  /read-only-sync:
    get: {summary: "As /primary on the primary, and as /sync elsewhere", parameters: *replica, responses: *of_replica}
  /read-only-synchronous:
    get: {summary: As /read-only-sync, parameters: *replica, responses: *of_replica}
  /read-only-quorum:
    get: {summary: As /read-only-sync, parameters: *replica, responses: *of_replica}
  /async:
    get: {summary: "As /replica, and no commit waits for this member", parameters: *replica, responses: *of_replica}
  /asynchronous:
    get: {summary: As /async, parameters: *replica, responses: *of_replica}
  /read-only:
    get:
      summary: This node serves reads; "stale" is true in a minority and between two primaries
      description: What /replica may be asked for counts on replicas only.
      parameters: *replica
      responses: *of_replica
  /health:
    get: {summary: The server is up, responses: *health}
  /cluster/health:
    get: {summary: A primary is open and its commits complete, responses: *health}
  /liveness:
    get: {summary: The workers of this node are alive, responses: *health}
  /readiness:
    get: {summary: This member has caught up and reaches a primary, parameters: [{name: lag, in: query, schema: {type: string}}], responses: *of_replica}
  /metrics:
    get:
      summary: Prometheus text
      responses: {"200": {description: Metrics, content: {text/plain: {schema: {type: string}}}}}
  /patroni:
    get:
      summary: This node, with the keys of Patroni 4
      responses:
        "200":
          description: Always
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
                  xlog: {type: object, description: "location of the primary; received_location, replayed_location, replayed_timestamp and paused of a replica. Locations are in bytes"}
                  replication_state: {type: string, description: "streaming, or left out"}
                  sync_standby: {type: boolean, description: "true, or left out"}
                  timeline: {type: integer}
                  replication: {type: array, items: {type: object}, description: "Who streams from here: usename, application_name, client_addr, state, sync_state, sync_priority"}
                  cluster_unlocked: {type: boolean, description: "true while there is no primary, or left out"}
                  pause: {type: boolean, description: "true while automatic failover is off, or left out"}
                  dcs_last_seen: {type: integer, description: When a majority of the voters was last heard; Unix time}
                  database_system_identifier: {type: string}
                  patroni: {type: object, description: "version of QuantaDB, scope (the cluster's name) and name"}
  /cluster:
    get:
      summary: The members, with the keys of Patroni 4
      responses:
        "200":
          description: Always
          content:
            application/json:
              schema:
                type: object
                properties:
                  members:
                    type: array
                    items:
                      type: object
                      properties: {name: {type: string}, role: {type: string, enum: [leader, sync_standby, replica]}, state: {type: string, description: "running, streaming, or as quantadb_nodes has it"}, api_url: {type: string}, host: {type: string}, port: {type: integer}, timeline: {type: integer}, lag: {description: "Bytes, or \"unknown\""}}
                  pause: {type: boolean, description: "true, or left out"}
                  scope: {type: string, description: The cluster's name}
  /cluster/status:
    get:
      summary: Everything this node knows
      responses: {"200": {description: Status, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}}
  /cluster/nodes:
    get:
      summary: The members, as this node sees them
      responses:
        "200":
          description: Members
          content: {application/json: {schema: {type: object, properties: {nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}}}}}
  /cluster/rehearse:
    get:
      summary: What a failover to a member would cost now; as quantadb_rehearse()
      parameters:
        - {name: node, in: query, required: true, schema: {type: string}, example: n2}
      responses:
        "200":
          description: One object; null is not known here (the primary knows most)
          content:
            application/json:
              schema:
                type: object
                properties:
                  name: {type: string}
                  chosen: {type: string, nullable: true, description: Whom a failover would take}
                  why_not: {type: string, nullable: true, description: Why not this one}
                  bytes_behind: {type: integer, nullable: true}
                  replay_lag_ms: {type: integer, nullable: true}
                  failover_wait_ms: {type: integer, nullable: true, description: Before it promotes when the primary falls silent}
                  switchover_wait_ms: {type: integer, nullable: true, description: Before it promotes when it is asked to}
                  last_outage_ms: {type: integer, nullable: true, description: For how long nobody could write the last time}
                  loss_bytes: {type: integer, nullable: true, description: Acknowledged WAL that would be lost; 0 with durability quorum}
                  differences: {type: string, nullable: true, description: Settings in which it differs from the primary}
                  slots_lost: {type: string, nullable: true, description: "Replication slots that would be lost, separated by commas; empty where none is", example: cdc}
        "400": {description: "No such node, or it is named twice", content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
  /cluster/journal:
    get:
      summary: Decisions and their reasons, oldest first
      responses:
        "200":
          description: Journal
          content: {application/json: {schema: {type: object, properties: {journal: {type: array, items: {$ref: "#/components/schemas/Entry"}}}}}}
  /cluster/promote:
    post:
      summary: As quantadb_promote(node, force)
      security: [{token: []}]
      requestBody: {content: {application/json: {schema: {type: object, properties: {node: {type: string, description: This node where it is left out}, force: {type: boolean}}}}}}
      responses: &control
        "200": {description: Done, content: {application/json: {schema: {$ref: "#/components/schemas/Done"}}}}
        "400": {description: Malformed, content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
        "401": {description: No valid token}
        "403": {description: The token may only read}
        "404": {description: No such node}
        "409": {description: Refused now; detail and hint say why, content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
        "413": {description: Body over 8192 bytes}
        "503": {description: Too much is under way}
        "504": {description: No answer in time; the outcome is unknown}
  /cluster/pause:
    post: {summary: As quantadb_pause(), security: [{token: []}], responses: *control}
  /cluster/resume:
    post: {summary: As quantadb_resume(), security: [{token: []}], responses: *control}
  /cluster/join:
    post:
      summary: As quantadb_join_token(role, ttl); the answer says what to run on the new server
      security: [{token: []}]
      requestBody: {content: {application/json: {schema: {type: object, properties: {role: {type: string, enum: [voter, witness, replica]}, ttl_seconds: {type: integer, minimum: 1, maximum: 2592000}}}}}}
      responses: *control
  /cluster/nodes/{name}:
    delete:
      summary: As quantadb_remove(node)
      security: [{token: []}]
      parameters: [{name: name, in: path, required: true, schema: {type: string}}]
      responses: *control
  /cluster/nodes/{name}/role:
    post:
      summary: As quantadb_set_role(node, role)
      security: [{token: []}]
      parameters: [{name: name, in: path, required: true, schema: {type: string}}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [role], properties: {role: {type: string, enum: [voter, replica]}}}}}}
      responses: *control
  /cluster/settings:
    patch:
      summary: As quantadb_set(name, value), one setting a call
      security: [{token: []}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, minProperties: 1, maxProperties: 1}, example: {failover_timeout: 1s}}}}
      responses: *control
components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: "From SELECT quantadb_api_token('admin') on a member"}
  schemas:
    Health:
      type: object
      properties: {ok: {type: boolean}, node: {type: string}, state: {type: string}, primary: {type: string, nullable: true}, epoch: {type: integer}, timeline: {type: integer}, reason: {type: string}}
    Error:
      type: object
      properties: {error: {type: string}, detail: {type: string, nullable: true}, hint: {type: string, nullable: true}}
    Done:
      type: object
      properties: {ok: {type: boolean}, warning: {type: string, description: role and remove; an even number of voters}, epoch: {type: integer, description: promote only}, token: {type: string, description: join only}, next: {type: string, description: join only}}
    Node:
      type: object
      properties: {name: {type: string}, role: {type: string}, state: {type: string}, host: {type: string}, sql_port: {type: integer, nullable: true, description: null where nobody listens for clients}, raft_port: {type: integer}, replication_port: {type: integer}, http_port: {type: integer}, connected: {type: boolean}, seen_ms_ago: {type: integer, nullable: true}, wal_end: {type: string, nullable: true}, lag_bytes: {type: integer, nullable: true}, lag_ms: {type: integer, nullable: true}, priority: {type: integer}, eligible: {type: boolean}, why_not: {type: string, nullable: true}, differences: {type: string, nullable: true, description: settings in which it differs from the primary}, resync: {type: string, nullable: true}, resync_done: {type: integer, nullable: true}, resync_total: {type: integer, nullable: true}, wal_kept_bytes: {type: integer, nullable: true, description: of WAL that the answering node keeps for it}, upstream: {type: string, nullable: true, description: the node that it streams from now}}
    Status:
      type: object
      properties: {cluster: {type: string}, node: {type: string}, state: {type: string}, epoch: {type: integer}, primary: {type: string, nullable: true}, architecture: {type: string, example: x86_64}, wal_segment_size: {type: integer, description: bytes}, can_lose: {type: integer}, paused: {type: boolean}, healthy: {type: boolean}, majority: {type: boolean}, last_outage_ms: {type: integer, nullable: true}, no_primary_since: {type: string, nullable: true}, nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}}
    Entry:
      type: object
      properties: {number: {type: integer}, time: {type: string}, epoch: {type: integer}, event: {type: string}, node: {type: string, nullable: true}, reason: {type: string, nullable: true}}
