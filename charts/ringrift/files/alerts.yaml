# Rules for Prometheus. The chart puts the namespace of the release in the place of `ringrift`.
groups:
  - name: ringrift
    rules:
      - alert: RingRiftNoLeader
        expr: sum by (namespace) (ringrift_is_leader{namespace="ringrift"}) == 0 or absent(ringrift_is_leader{namespace="ringrift"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The queue has no leader, so no task begins or ends."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftnoleader
      - alert: RingRiftElections
        expr: max by (namespace) (delta(ringrift_raft_position{namespace="ringrift", of="term"}[15m])) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The voters have held more than ten elections in 15 minutes."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftelections
      - alert: RingRiftVoterAway
        expr: count by (namespace) (ringrift_is_leader{namespace="ringrift", pod=~".*-voter-[0-9]+"}) < max_over_time(count by (namespace) (ringrift_is_leader{namespace="ringrift", pod=~".*-voter-[0-9]+"})[1d:5m])
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Fewer voters reply than during the last day."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftvoteraway
      - alert: RingRiftDiskLow
        expr: max by (namespace) (ringrift_low_disks{namespace="ringrift"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A disk of an agent is nearly full."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftdisklow
      - alert: RingRiftRefusesWork
        expr: max by (namespace) (ringrift_refuses_new_work{namespace="ringrift"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The leader refuses new work, because disks are nearly full."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftrefuseswork
      - alert: RingRiftDataAtRisk
        expr: max by (namespace) (ringrift_blobs_at_risk{namespace="ringrift"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Checkpoints, models or outputs are lost or lack copies."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftdataatrisk
      - alert: RingRiftBackupOverdue
        expr: max by (namespace) (ringrift_backup_overdue{namespace="ringrift"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The object store has no recent backup."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftbackupoverdue
      - alert: RingRiftNoController
        expr: sum by (namespace) (ringrift_controller_leader{namespace="ringrift"}) == 0 or absent(ringrift_controller_leader{namespace="ringrift"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No controller leads, so new objects wait and pools keep their size."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftnocontroller
      - alert: RingRiftAgentsUnreachable
        expr: max by (namespace) (ringrift_controller_agents_away_seconds{namespace="ringrift"} * on (namespace, pod) ringrift_controller_leader{namespace="ringrift"}) > 60
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The controller cannot reach the voters."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftagentsunreachable
      - alert: RingRiftReconcileErrors
        expr: sum by (namespace) (rate(ringrift_controller_reconciles_total{namespace="ringrift", outcome="error"}[5m])) / sum by (namespace) (rate(ringrift_controller_reconciles_total{namespace="ringrift"}[5m])) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "More than half of the reconciliations fail."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftreconcileerrors
      - alert: RingRiftPoolsLackRunners
        expr: sum by (namespace, reason) (ringrift_controller_pools_lacking_runners{namespace="ringrift", reason!~"KueueWaiting|PoolSuspended"} * on (namespace, pod) group_left ringrift_controller_leader{namespace="ringrift"}) > 0
        for: 30m
        labels: { severity: info }
        annotations:
          summary: "Pools have lacked runners for half an hour: {{ $labels.reason }}."
          runbook_url: https://github.com/ringrift/ringrift/blob/main/docs/operations/monitoring.md#ringriftpoolslackrunners
