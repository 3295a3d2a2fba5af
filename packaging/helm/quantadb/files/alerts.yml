# Prometheus alerting rules.  Validate them with "promtool check rules packaging/monitoring/alerts.yml".
#
# Each alert has a section in docs/runbook.md, named in its "runbook" annotation.  The dashboard of any
# member shows the same section, for example at https://HOST:8432/#quantadbnoprimary.
#
# The servers decide what is a problem, and report it as quantadb_problem (QuantaDB 0.5.0 or later).  These rules add
# how long it must last.  A rule uses other metrics only if it needs their history, must fire while no server can be
# scraped, or names a slot, link or region.
#
# One Prometheus can monitor several clusters; quantadb_info maps each server to its cluster.  A server that
# cannot be scraped has no metrics, so the first rule considers every cluster seen within the last day.
#
# A cluster that is asleep (docs/scale/serverless.md) is not down, and the election of each wake is not a failover.
groups:
  - name: quantadb
    rules:
      - alert: QuantadbNoPrimary
        expr: >
          max by (cluster) (last_over_time(quantadb_info{cluster!=""}[1d]))
          unless on (cluster) max by (cluster) (quantadb_healthy * on (job, instance) group_left (cluster) quantadb_info) == 1
          unless on (cluster) max by (cluster) (quantadb_asleep * on (job, instance) group_left (cluster) quantadb_info) == 1
          or absent(quantadb_healthy)
        for: 5s
        labels: {severity: page}
        annotations:
          summary: Writes are unavailable in cluster {{ $labels.cluster }}
          description: No scraped member sees both a majority of voters and a working primary. Open the dashboard of any member to see why.
          runbook: docs/runbook.md#quantadbnoprimary
      - alert: QuantadbWakeFailed
        expr: max by (cluster) (quantadb_problem{name="wake_failed"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: Cluster {{ $labels.cluster }} could not be woken
          description: quantadb.wake_command fails, or no primary was elected after it. The log of the router member has the command's output.
          runbook: docs/runbook.md#quantadbwakefailed
      - alert: QuantadbNoSpareNode
        expr: >
          max by (cluster) (quantadb_problem{name="no_spare_node"} * on (job, instance) group_left (cluster) quantadb_info)
          and on (cluster) count by (cluster) (quantadb_info) > 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: Cluster {{ $labels.cluster }} cannot tolerate another node failure
          description: A voter is down, not streaming or not eligible for promotion. Check why_not in quantadb_nodes.
          runbook: docs/runbook.md#quantadbnosparenode
      # A member that is cut off misses all others, so its view does not count.
      - alert: QuantadbMemberLost
        expr: >
          max by (cluster, node) (quantadb_problem{name="member_unreachable"} * on (job, instance) group_left (cluster) quantadb_info
          and on (job, instance) quantadb_majority == 1)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} is unreachable
          description: A member that has a majority cannot reach this node. Start its server or check the network.
          runbook: docs/runbook.md#quantadbmemberlost
      - alert: QuantadbPaused
        expr: max by (cluster) (quantadb_problem{name="failover_paused"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: Automatic failover has been paused for an hour in cluster {{ $labels.cluster }}
          description: A failed primary will not be replaced. Resume automatic failover when the maintenance is finished.
          runbook: docs/runbook.md#quantadbpaused
      - alert: QuantadbReplicationLag
        expr: max by (cluster, node) (quantadb_problem{name="replication_lag"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} lacks more than 256 MB of WAL
          description: Check the node's disk and network, and whether it is resynchronizing.
          runbook: docs/runbook.md#quantadbreplicationlag
      - alert: QuantadbReplayLag
        expr: max by (cluster, node) (quantadb_problem{name="replay_lag"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Replay is behind on node {{ $labels.node }} of cluster {{ $labels.cluster }}
          description: Reads there are stale, and a failover to that node has to wait. Look for paused replay, long queries or a slow disk.
          runbook: docs/runbook.md#quantadbreplaylag
      - alert: QuantadbSlowFailover
        expr: max by (cluster) (quantadb_problem{name="slow_failover"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A failover of cluster {{ $labels.cluster }} would take long
          description: All successors are behind in replay. See quantadb_failover_estimate_seconds.
          runbook: docs/runbook.md#quantadbslowfailover
      # Only the primary's view counts: a region that is cut off can still reach its own nodes.
      # Set the threshold to your RPO.
      - alert: QuantadbRegionBehind
        expr: >
          count by (cluster, region) ((quantadb_region_lag_seconds > 60 or quantadb_region_active_nodes == 0)
          * on (job, instance) group_left (cluster) quantadb_info
          and on (job, instance) quantadb_node_state{state="primary"} == 1)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Region {{ $labels.region }} of cluster {{ $labels.cluster }} is behind the primary or is not receiving WAL
          description: The loss of the primary region would lose recent commits. Check the network between the regions and the nodes of this region.
          runbook: docs/runbook.md#quantadbregionbehind
      # A joining server starts at epoch 0; that change is not a failover.
      - alert: QuantadbFailover
        expr: >
          changes(max by (cluster) ((quantadb_epoch > 0) * on (job, instance) group_left (cluster) quantadb_info)[10m:15s]) > 0
          unless changes(max by (cluster) ((quantadb_epoch > 0) * on (job, instance) group_left (cluster) quantadb_info)[10m:15s])
          - max by (cluster) (changes(quantadb_wakes_total[11m]) * on (job, instance) group_left (cluster) quantadb_info) <= 0
        labels: {severity: ticket}
        annotations:
          summary: Failover or switchover in cluster {{ $labels.cluster }}
          description: An election took place in the last 10 minutes. The journal records the cause.
          runbook: docs/runbook.md#quantadbfailover
      # A server of release 0.5.0 counts planned switchovers too, so it is heard only if the cluster has no later one.
      - alert: QuantadbFlapping
        expr: >
          max by (cluster) (quantadb_recent_failovers * on (job, instance) group_left (cluster) quantadb_info) > 4
          or (max by (cluster) (quantadb_problem{name="frequent_elections"} * on (job, instance) group_left (cluster) quantadb_info)
          unless max by (cluster) (max_over_time((quantadb_recent_failovers * on (job, instance) group_left (cluster) quantadb_info)[1h:1m])))
          or max by (cluster) (quantadb_problem{name="repeated_fencing"} * on (job, instance) group_left (cluster) quantadb_info)
        labels: {severity: page}
        annotations:
          summary: Repeated failovers or fencing in cluster {{ $labels.cluster }}
          description: There were more than four unplanned elections in an hour, or the primary keeps losing its majority. Check the journal for an overloaded or unhealthy node. quantadb_pause() stops automatic failover.
          runbook: docs/runbook.md#quantadbflapping
      - alert: QuantadbCommitsSlow
        expr: max by (cluster) (quantadb_problem{name="commits_slow"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 99th percentile commit latency exceeds 1 second in cluster {{ $labels.cluster }}
          description: Check the disks of the voters and the network between them.
          runbook: docs/runbook.md#quantadbcommitsslow
      - alert: QuantadbDiskFilling
        # The problem also covers inodes, but does not name the folder.
        expr: >
          quantadb_disk_free_bytes / quantadb_disk_size_bytes < 0.1
          or on (job, instance)
          max by (job, instance, cluster, node) (quantadb_problem{name="disk_filling"} * on (job, instance, node) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Less than 10% of {{ with $labels.folder }}the {{ . }}{{ else }}a{{ end }} disk is free on {{ $labels.instance }}
          description: Check for WAL retained by replication slots, absent members or a failing archive.
          runbook: docs/runbook.md#quantadbdiskfilling
      - alert: QuantadbArchiveFailing
        expr: max by (cluster) (quantadb_problem{name=~"archive_failing|archive_behind"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: WAL of cluster {{ $labels.cluster }} is not being archived
          description: Point-in-time recovery ends at the last archived segment, and the disks fill. The primary's log has the error.
          runbook: docs/runbook.md#quantadbarchivefailing
      - alert: QuantadbWraparound
        expr: max by (cluster) (quantadb_problem{name=~"xid_wraparound|multixact_wraparound|xids_exhausted"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: Cluster {{ $labels.cluster }} is running out of transaction or multixact IDs
          description: Writes stop when none are left, and a failover does not help. Remove what holds VACUUM back.
          runbook: docs/runbook.md#quantadbwraparound
      - alert: QuantadbConnectionSlots
        expr: max by (cluster, node) (quantadb_problem{name="connection_slots"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: At least 90% of the connection slots are taken on node {{ $labels.node }} of cluster {{ $labels.cluster }}
          description: New clients are refused when all are taken. Check pg_stat_activity on that node.
          runbook: docs/runbook.md#quantadbconnectionslots
      # The second term covers damage that a server found at its start, before the first scrape.
      - alert: QuantadbDamageFound
        expr: |
          sum by (job, instance) (increase(quantadb_damage_found_total[1h]) > 0
            or (quantadb_damage_found_total > 0 unless quantadb_damage_found_total offset 1h))
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has found damage on its disk'
          description: The journal says what was damaged and whether it was repaired. The disk may be failing.
          runbook: docs/runbook.md#quantadbdamagefound
      - alert: QuantadbDamageUnrepaired
        expr: max by (job, instance) (quantadb_problem{name="damage_unrepaired"} and on (job, instance, node) quantadb_info)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} cannot repair damage on its disk'
          description: The why_not column of quantadb_nodes says what is missing.
          runbook: docs/runbook.md#quantadbdamageunrepaired
      # Keep the threshold well below max_slot_wal_keep_size and the size of the disk.
      - alert: QuantadbSlotKeepsWal
        expr: max by (cluster, slot) (quantadb_slot_kept_bytes * on (job, instance) group_left (cluster) quantadb_info) > 2 * 1024 * 1024 * 1024
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Replication slot {{ $labels.slot }} retains more than 2 GB of WAL in cluster {{ $labels.cluster }}
          description: The WAL is retained on every member. Start the slot's consumer, or drop the slot on the primary.
          runbook: docs/runbook.md#quantadbslotkeepswal
      - alert: QuantadbSlotLost
        expr: max by (cluster, slot) (quantadb_slot_lost * on (job, instance) group_left (cluster) quantadb_info) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Replication slot {{ $labels.slot }} in cluster {{ $labels.cluster }} is lost, or could be lost in a failover
          description: Check wal_status in pg_replication_slots on each member.
          runbook: docs/runbook.md#quantadbslotlost
      - alert: QuantadbPeerDisconnected
        expr: max by (cluster, slot) (avg_over_time(quantadb_slot_active{slot=~"peer_.+"}[2m]) * on (job, instance) group_left (cluster) quantadb_info) < 0.5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Another region is not receiving the changes of cluster {{ $labels.cluster }} through slot {{ $labels.slot }}
          description: Check why_not in quantadb_peers, in both regions.
          runbook: docs/runbook.md#quantadbpeerdisconnected
      - alert: QuantadbChangesHeld
        expr: max by (cluster) (quantadb_problem{name="changes_held"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Cluster {{ $labels.cluster }} cannot apply the changes of another region to a shared table
          description: Check held_error and held_row in quantadb_peers.
          runbook: docs/runbook.md#quantadbchangesheld
      - alert: QuantadbRegionsDiffer
        expr: max by (cluster) (quantadb_problem{name="regions_differ"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Shared tables of cluster {{ $labels.cluster }} differ from those of another region
          description: Check why_not in quantadb_peers, which says whether the rows or the schemas differ.
          runbook: docs/runbook.md#quantadbregionsdiffer
      - alert: QuantadbTableNoLongerShared
        expr: max by (cluster) (quantadb_problem{name="table_no_longer_shared"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Another region has dropped or stopped sharing a table that cluster {{ $labels.cluster }} still shares
          description: Check why_not in quantadb_peers.
          runbook: docs/runbook.md#quantadbtablenolongershared
      - alert: QuantadbSharedTablesReadOnly
        expr: max by (cluster) (quantadb_problem{name="shared_tables_read_only"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: Shared tables of cluster {{ $labels.cluster }} refuse writes
          description: The region is catching up, or a migration is open. Check why_not in quantadb_peers.
          runbook: docs/runbook.md#quantadbsharedtablesreadonly
      - alert: QuantadbSequenceRunsOut
        expr: max by (cluster) (quantadb_problem{name="sequence_runs_out"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A sequence of a shared table is running out of values in cluster {{ $labels.cluster }}
          description: Check quantadb_sequences.
          runbook: docs/runbook.md#quantadbsequencerunsout
      - alert: QuantadbCertificateExpiring
        expr: max by (cluster, node) (quantadb_problem{name="certificate_expiring"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A certificate of node {{ $labels.node }} of cluster {{ $labels.cluster }} expires soon
          description: Run "quantadb status" for the certificate and the date. Renew it, and reload the configuration.
          runbook: docs/runbook.md#quantadbcertificateexpiring
      - alert: QuantadbCertificateExpired
        expr: max by (cluster, node) (quantadb_problem{name="certificate_expired"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: A certificate of node {{ $labels.node }} of cluster {{ $labels.cluster }} has expired
          description: Clients and members that verify it cannot open new connections. Run "quantadb status" for the certificate.
          runbook: docs/runbook.md#quantadbcertificateexpired
      - alert: QuantadbLinkDown
        expr: min by (cluster, node, link) (quantadb_link_up * on (job, instance) group_left (cluster, node) quantadb_info) == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} cannot use link {{ $labels.link }}
          description: Check why_not in quantadb_links on that node.
          runbook: docs/runbook.md#quantadblinkdown
      - alert: QuantadbShardUnhealthy
        expr: max by (cluster) (quantadb_problem{name="shard_unhealthy"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: A shard group of coordinator {{ $labels.cluster }} is unfit or has transactions in doubt
          description: Check why_not and in_doubt in quantadb_shards.
          runbook: docs/runbook.md#quantadbshardunhealthy
      - alert: QuantadbMembersDiffer
        expr: max by (cluster, node) (quantadb_problem{name="members_differ"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} is configured differently from the primary
          description: A failover to this node would change settings or authentication rules. The dashboard lists the differences.
          runbook: docs/runbook.md#quantadbmembersdiffer
      - alert: QuantadbWebhookBacklog
        expr: max by (cluster) (quantadb_problem{name="webhook_backlog"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: A webhook of cluster {{ $labels.cluster }} is not accepting events
          description: More than 20 events are waiting for delivery. The log of the Raft leader has the error.
          runbook: docs/runbook.md#quantadbwebhookbacklog
      - alert: QuantadbBackupOverdue
        expr: max by (cluster) (quantadb_problem{name="backup_overdue"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: Cluster {{ $labels.cluster }} has no recent backup
          description: No backup has succeeded within 1.5 times quantadb.backup_interval. Check quantadb_backups and the primary's log.
          runbook: docs/runbook.md#quantadbbackupoverdue
      - alert: QuantadbBackupFailing
        expr: max by (cluster) (quantadb_problem{name="backup_failing"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Backups of cluster {{ $labels.cluster }} are failing
          description: quantadb.backup_command keeps failing. The primary's log has the command's output.
          runbook: docs/runbook.md#quantadbbackupfailing
      - alert: QuantadbBackupNotRestorable
        expr: max by (cluster) (quantadb_problem{name="backup_not_restorable"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The newest backup of cluster {{ $labels.cluster }} could not be verified
          description: The last run of quantadb.backup_verify_command failed. The primary's log has the command's output.
          runbook: docs/runbook.md#quantadbbackupnotrestorable
      - alert: QuantadbBackupUnverified
        expr: max by (cluster) (quantadb_problem{name="backup_unverified"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: No backup of cluster {{ $labels.cluster }} has been verified recently
          description: No verification has succeeded within 1.5 times quantadb.backup_verify_interval. Check the primary's log.
          runbook: docs/runbook.md#quantadbbackupunverified
      # This covers every warning that has no alert of its own, also those of later releases.
      - alert: QuantadbProblem
        expr: max by (cluster, node, name, runbook) (quantadb_problem{severity="warning",runbook!~".*#quantadb.*"} * on (job, instance) group_left (cluster) quantadb_info)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Cluster {{ $labels.cluster }} has the problem {{ $labels.name }}
          description: Run "quantadb status" for the cause, and see {{ $labels.runbook }}.
          runbook: docs/runbook.md#quantadbproblem
