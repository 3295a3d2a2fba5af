# Alert rules for Prometheus; "promtool check rules docs/alerts.yml" checks them.
# One Prometheus may watch several clusters: quantadb_info says of which one a server is.  A server that
# cannot be scraped has no metrics, so the first rule looks for clusters that were there within a day.
groups:
  - name: quantadb
    rules:
      - alert: QuantadbNoPrimary
        expr: >
          max by (cluster) (last_over_time(quantadb_info{cluster!=""}[1d]))
          unless on (cluster) max by (cluster) (quantadb_healthy * on (job, instance) group_left (cluster) quantadb_info) == 1
          or absent(quantadb_healthy)
        for: 5s
        labels: {severity: page}
        annotations:
          summary: Nobody can write to {{ $labels.cluster }}
          description: No member that answers sees an open primary and a majority. Open the dashboard of any member; the journal says why.
      - alert: QuantadbNoSpareNode
        expr: >
          max by (cluster) (quantadb_can_lose_nodes * on (job, instance) group_left (cluster) quantadb_info) == 0
          and on (cluster) count by (cluster) (quantadb_info) > 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }} stops at the next loss"
          description: A member is down or not ready; quantadb_nodes.why_not says what it waits for.
      - alert: QuantadbMemberLost
        expr: max by (cluster, node) (quantadb_member_up * on (job, instance) group_left (cluster) quantadb_info) == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} of {{ $labels.cluster }} is not heard by anybody"
      - alert: QuantadbPaused
        expr: max by (cluster) (quantadb_paused * on (job, instance) group_left (cluster) quantadb_info) == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: Automatic failover of {{ $labels.cluster }} has been paused for an hour
      - alert: QuantadbReplicationLag
        expr: max by (cluster, node) (quantadb_replication_lag_bytes * on (job, instance) group_left (cluster) quantadb_info) > 256 * 1024 * 1024
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} of {{ $labels.cluster }} is {{ $value | humanize1024 }}B behind"
      # A server that joins comes from epoch 0, which is no failover.
      - alert: QuantadbFailover
        expr: changes(max by (cluster) ((quantadb_epoch > 0) * on (job, instance) group_left (cluster) quantadb_info)[10m:15s]) > 0
        labels: {severity: ticket}
        annotations:
          summary: The primary of {{ $labels.cluster }} has changed
      - alert: QuantadbFlapping
        expr: changes(max by (cluster) ((quantadb_epoch > 0) * on (job, instance) group_left (cluster) quantadb_info)[1h:15s]) > 4
        labels: {severity: page}
        annotations:
          summary: The primary of {{ $labels.cluster }} changes again and again
          description: Look for an overloaded or half-dead node in the journal; quantadb_pause() stops it.
      - alert: QuantadbCommitsSlow
        expr: >
          histogram_quantile(0.99, sum by (cluster, le)
          (rate(quantadb_commit_duration_seconds_bucket[5m]) * on (job, instance) group_left (cluster) quantadb_info)) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: One commit in a hundred in {{ $labels.cluster }} takes longer than a second
      - alert: QuantadbDiskFilling
        expr: quantadb_disk_free_bytes / quantadb_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has less than a tenth of its {{ $labels.folder }} disk left"
      # Keep the threshold well below max_slot_wal_keep_size and the size of the disk.
      - alert: QuantadbSlotKeepsWal
        expr: max by (cluster, slot) (quantadb_slot_kept_bytes * on (job, instance) group_left (cluster) quantadb_info) > 2 * 1024 * 1024 * 1024
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The slot {{ $labels.slot }} of {{ $labels.cluster }} keeps more than 2 GB of WAL
          description: It does so on every member. Start its consumer, or drop the slot on the primary.
      - alert: QuantadbSlotLost
        expr: max by (cluster, slot) (quantadb_slot_lost * on (job, instance) group_left (cluster) quantadb_info) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The slot {{ $labels.slot }} of {{ $labels.cluster }} is lost, or a failover could lose it
          description: Look at wal_status in pg_replication_slots of each member.
      - alert: QuantadbMembersDiffer
        expr: max by (cluster, node) (quantadb_member_differences * on (job, instance) group_left (cluster) quantadb_info) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} of {{ $labels.cluster }} is configured differently from the primary"
          description: A failover would change these settings. The dashboard names them.
      - alert: QuantadbWebhookBacklog
        expr: max by (cluster) (quantadb_webhook_backlog_events * on (job, instance) group_left (cluster) quantadb_info) > 20
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: A webhook of {{ $labels.cluster }} does not take its events
