# `promtool test rules` runs this. Each series has one sample a minute: `1x20 0x40` is 1 for 21 minutes, and then 0.
rule_files: [../../../charts/ringrift/files/alerts.yaml]
tests:
  - name: a cluster that is well for 20 minutes, and then has each trouble
    interval: 1m
    input_series:
      - { series: 'ringrift_is_leader{namespace="ringrift", pod="ringrift-voter-0"}', values: 1x20 0x40 }
      - { series: 'ringrift_is_leader{namespace="ringrift", pod="ringrift-voter-1"}', values: 0x20 stale }
      - { series: 'ringrift_raft_position{namespace="ringrift", of="term"}', values: 3x20 4+1x40 }
      - { series: 'ringrift_low_disks{namespace="ringrift"}', values: 0x20 1x40 }
      - { series: 'ringrift_blobs_at_risk{namespace="ringrift", risk="lost"}', values: 0x20 3x40 }
      - { series: 'ringrift_backup_overdue{namespace="ringrift"}', values: 0x20 1x40 }
      - { series: 'ringrift_refuses_new_work{namespace="ringrift"}', values: 0x20 1x40 }
      - { series: 'ringrift_controller_leader{namespace="ringrift", pod="first"}', values: 1x60 }
      - { series: 'ringrift_controller_leader{namespace="ringrift", pod="second"}', values: 0x60 }
      - { series: 'ringrift_controller_agents_away_seconds{namespace="ringrift", pod="first"}', values: 0x20 60+60x40 }
      - { series: 'ringrift_controller_agents_away_seconds{namespace="ringrift", pod="second"}', values: 500x60 }
      - { series: 'ringrift_controller_reconciles_total{namespace="ringrift", outcome="success"}', values: 0+60x20 1200x40 }
      - { series: 'ringrift_controller_reconciles_total{namespace="ringrift", outcome="error"}', values: 0+1x20 20+60x40 }
      - { series: 'ringrift_controller_pools_lacking_runners{namespace="ringrift", pod="first", reason="ImagePullFailed"}', values: 0x20 1x40 }
      - { series: 'ringrift_controller_pools_lacking_runners{namespace="ringrift", pod="first", reason="KueueWaiting"}', values: 1x60 }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="RingRiftNoLeader"}', value: 1 }
          - { labels: '{alertname="RingRiftElections"}', value: 1 }
          - { labels: '{alertname="RingRiftVoterAway"}', value: 1 }
          - { labels: '{alertname="RingRiftDiskLow"}', value: 1 }
          - { labels: '{alertname="RingRiftDataAtRisk"}', value: 1 }
          - { labels: '{alertname="RingRiftBackupOverdue"}', value: 1 }
          - { labels: '{alertname="RingRiftRefusesWork"}', value: 1 }
          - { labels: '{alertname="RingRiftAgentsUnreachable"}', value: 1 }
          - { labels: '{alertname="RingRiftReconcileErrors"}', value: 1 }
          - { labels: '{alertname="RingRiftPoolsLackRunners"}', value: 1 }
  - name: no pod replies
    interval: 1m
    input_series: []
    promql_expr_test:
      - { expr: 'count(ALERTS{alertstate="firing"})', eval_time: 1m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="RingRiftNoLeader"}', value: 1 }
          - { labels: '{alertname="RingRiftNoController"}', value: 1 }
