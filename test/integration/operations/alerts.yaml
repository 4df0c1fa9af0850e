rule_files:
  - ../../examples/deployment/alerts.yaml
evaluation_interval: 15s
tests:
  - name: One of two leads until both are down
    interval: 15s
    input_series:
      - series: 'raftbeat_leader{job="billing", ip="a"}'
        values: 1x20 stale
      - series: 'raftbeat_leader{job="billing", ip="b"}'
        values: 0x20 stale
    alert_rule_test:
      - { eval_time: 5m, alertname: NoLeader, exp_alerts: [] }
      - eval_time: 7m
        alertname: NoLeader
        exp_alerts: [{ exp_annotations: { summary: Not exactly one member leads } }]

  - name: The first error of a member
    interval: 15s
    input_series:
      - series: 'raftbeat_errors_total{job="billing", ip="a", code="JOB_FAILED"}'
        values: 0x10 1x10
    alert_rule_test:
      - { eval_time: 2m, alertname: MemberFailed, exp_alerts: [] }
      - eval_time: 3m
        alertname: MemberFailed
        exp_alerts:
          - exp_labels: { job: billing, ip: a, code: JOB_FAILED }
            exp_annotations: { summary: a reported JOB_FAILED }
