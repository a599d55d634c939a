# promtool test rules alerts.test.yml: each alert is silent for ten healthy minutes, and fires after its fault.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'folkmoot_nodes_dead{job="db",node="a"}', values: 0x10 1x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootNodeDown }
      - eval_time: 40m
        alertname: FolkmootNodeDown
        exp_alerts:
          - exp_labels: { job: db, severity: critical }
            exp_annotations: { summary: "A node is dead or unreachable" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_tablets_leaderless{job="db",node="a"}', values: 0x10 3x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootTabletsWithoutLeader }
      - eval_time: 40m
        alertname: FolkmootTabletsWithoutLeader
        exp_alerts:
          - exp_labels: { job: db, severity: critical }
            exp_annotations: { summary: "Some keys and rows can be neither read nor written" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_tablets_under_replicated{job="db",node="a"}', values: 0x10 3x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootUnderReplicated }
      - eval_time: 40m
        alertname: FolkmootUnderReplicated
        exp_alerts:
          - exp_labels: { job: db, severity: warning }
            exp_annotations: { summary: "Tablets have too few current replicas" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_node_sick{job="db",node="a"}', values: 0x10 1x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootNodeSick }
      - eval_time: 40m
        alertname: FolkmootNodeSick
        exp_alerts:
          - exp_labels: { job: db, node: a, severity: warning }
            exp_annotations: { summary: "A node has a broken link, packet loss or a slow disk" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_postgres_serving{job="db",node="a"}', values: 1x10 0x30 }
      - { series: 'folkmoot_postgres_epoch{job="db",node="a"}', values: 2x41 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootPostgresUnavailable }
      - eval_time: 40m
        alertname: FolkmootPostgresUnavailable
        exp_alerts:
          - exp_labels: { job: db, severity: critical }
            exp_annotations: { summary: "SQL takes no writes" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_disk_full{job="db",node="a"}', values: 0x10 1x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootDiskFull }
      - eval_time: 40m
        alertname: FolkmootDiskFull
        exp_alerts:
          - exp_labels: { job: db, node: a, severity: critical }
            exp_annotations: { summary: "A node takes no writes, since its disk is full" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_disk_free_bytes{job="db",node="a"}', values: 50x10 10x30 }
      - { series: 'folkmoot_disk_size_bytes{job="db",node="a"}', values: 100x41 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootDiskLow }
      - eval_time: 40m
        alertname: FolkmootDiskLow
        exp_alerts:
          - exp_labels: { job: db, node: a, severity: warning }
            exp_annotations: { summary: "A disk is over 85 % full" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_clock_offset_seconds{job="db",node="a"}', values: 0x10 -5x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootClockSkew }
      - eval_time: 40m
        alertname: FolkmootClockSkew
        exp_alerts:
          - exp_labels: { job: db, node: a, severity: warning }
            exp_annotations: { summary: "A machine's clock disagrees with the majority" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_certificate_expires_seconds{job="db",node="a"}', values: 9000000x10 86400x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootCertificateExpiring }
      - eval_time: 40m
        alertname: FolkmootCertificateExpiring
        exp_alerts:
          - exp_labels: { job: db, node: a, severity: warning }
            exp_annotations: { summary: "A certificate expires within two weeks" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_backup_stale{job="db",node="a"}', values: 0x10 1x30 }
      - { series: 'folkmoot_backup_failing{job="db",node="a"}', values: 0x10 1x30 }
      - { series: 'folkmoot_backup_failing{job="db",node="b"}', values: 0x41 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootBackupStale }
      - { eval_time: 10m, alertname: FolkmootBackupFailing }
      - eval_time: 14m
        alertname: FolkmootBackupFailing
        exp_alerts:
          - exp_labels: { job: db, severity: critical }
            exp_annotations: { summary: "A continuous backup makes no restore points, or has lost its history" }
      - eval_time: 40m
        alertname: FolkmootBackupStale
        exp_alerts:
          - exp_labels: { job: db, severity: warning }
            exp_annotations: { summary: "The newest restore point or full backup is old" }
  - interval: 1m
    input_series:
      - { series: 'folkmoot_standby_behind{job="db",node="a"}', values: 0x10 1x30 }
      - { series: 'folkmoot_standby_stopped{job="db",node="a"}', values: 0x10 1x30 }
      # A node that is cut off hears of no follower.
      - { series: 'folkmoot_standby_stopped{job="db",node="b"}', values: 1x41 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootStandbyStopped }
      - { eval_time: 14m, alertname: FolkmootStandbyBehind }
      - eval_time: 14m
        alertname: FolkmootStandbyStopped
        exp_alerts:
          - exp_labels: { job: db, severity: critical }
            exp_annotations: { summary: "A standby cluster has stopped following its primary" }
      - eval_time: 20m
        alertname: FolkmootStandbyBehind
        exp_alerts:
          - exp_labels: { job: db, severity: warning }
            exp_annotations: { summary: "A standby cluster is more than a minute behind" }
  - interval: 1m
    input_series:
      - {
          series: 'folkmoot_request_errors_total{job="db",node="a",door="cql",class="unavailable"}',
          values: 0x10 0+600x30,
        }
      - { series: 'folkmoot_request_errors_total{job="db",node="a",door="redis",class="client"}', values: 0+600x41 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootRequestErrors }
      - eval_time: 40m
        alertname: FolkmootRequestErrors
        exp_alerts:
          - exp_labels: { job: db, door: cql, severity: critical }
            exp_annotations: { summary: "The cluster fails requests that are not at fault" }
  - interval: 1m
    input_series:
      - {
          series: 'folkmoot_request_duration_seconds_bucket{job="db",node="a",door="cql",le="1"}',
          values: 0+100x10 1000x30,
        }
      - { series: 'folkmoot_request_duration_seconds_bucket{job="db",node="a",door="cql",le="5"}', values: 0+100x41 }
      - { series: 'folkmoot_request_duration_seconds_bucket{job="db",node="a",door="cql",le="+Inf"}', values: 0+100x41 }
    alert_rule_test:
      - { eval_time: 10m, alertname: FolkmootSlowRequests }
      - eval_time: 40m
        alertname: FolkmootSlowRequests
        exp_alerts:
          - exp_labels: { job: db, door: cql, severity: warning }
            exp_annotations: { summary: "One in a hundred Redis or CQL requests takes over a second" }
