# Alert rules for Prometheus. Each cluster is one job; `folkmoot doctor` explains what fires.
# All nodes report the gauges of the whole cluster, so those are aggregated. Alert on `up` yourself.
groups:
  - name: folkmoot
    rules:
      - alert: FolkmootNodeDown
        expr: max by (job) (folkmoot_nodes_dead) > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "A node is dead or unreachable" }
      - alert: FolkmootTabletsWithoutLeader
        expr: min by (job) (folkmoot_tablets_leaderless) > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Some keys and rows can be neither read nor written" }
      - alert: FolkmootUnderReplicated
        expr: max by (job) (folkmoot_tablets_under_replicated) > 0
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "Tablets have too few current replicas" }
      - alert: FolkmootNodeSick
        expr: folkmoot_node_sick > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A node has a broken link, packet loss or a slow disk" }
      - alert: FolkmootPostgresUnavailable
        expr: >-
          max by (job) (folkmoot_postgres_serving) == 0 and max by (job) (folkmoot_postgres_epoch) > 0
          or max by (job, group) (folkmoot_postgres_group_serving{group!="1"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "SQL takes no writes" }
      - alert: FolkmootDiskFull
        expr: folkmoot_disk_full > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "A node takes no writes, since its disk is full" }
      - alert: FolkmootDiskLow
        expr: folkmoot_disk_free_bytes / folkmoot_disk_size_bytes < 0.15 and folkmoot_disk_free_bytes < 50e9
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "A disk is over 85 % full" }
      - alert: FolkmootClockSkew
        expr: abs(folkmoot_clock_offset_seconds) > 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A machine's clock disagrees with the majority" }
      - alert: FolkmootCertificateExpiring
        expr: folkmoot_certificate_expires_seconds - time() < 14 * 86400
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "A certificate expires within two weeks" }
      - alert: FolkmootBackupFailing
        expr: max by (job) (folkmoot_backup_failing) > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "A continuous backup makes no restore points, or has lost its history" }
      - alert: FolkmootBackupStale
        expr: max by (job) (folkmoot_backup_stale) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "The newest restore point or full backup is old" }
      - alert: FolkmootStandbyStopped
        expr: min by (job) (folkmoot_standby_stopped) > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "A standby cluster has stopped following its primary" }
      - alert: FolkmootStandbyBehind
        expr: max by (job) (folkmoot_standby_behind) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A standby cluster is more than a minute behind" }
      - alert: FolkmootRequestErrors
        expr: sum by (job, door) (rate(folkmoot_request_errors_total{class=~"unavailable|overloaded|unknown_outcome|internal"}[2m])) > 0.1
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "The cluster fails requests that are not at fault" }
      - alert: FolkmootSlowRequests
        expr: histogram_quantile(0.99, sum by (job, door, le) (rate(folkmoot_request_duration_seconds_bucket{door!="postgres"}[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "One in a hundred Redis or CQL requests takes over a second" }
