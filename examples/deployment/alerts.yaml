# Prometheus alerting rules for a cluster scraped as the job `billing`.
groups:
  - name: raftbeat
    rules:
      # sum() returns no series when every node is down, so fall back to 0.
      - alert: NoLeader
        expr: (sum(raftbeat_leader{job="billing"}) or vector(0)) != 1
        for: 1m
        annotations:
          summary: The cluster does not have exactly one leader

      - alert: LeaderChanges
        expr: increase(raftbeat_leader_changes_total{job="billing"}[10m]) > 3
        annotations:
          summary: 'Frequent leader changes: check for process pauses and network latency, or raise leaderTimeoutMs'

      - alert: MemberSilent
        expr: raftbeat_peer_silence_seconds{job="billing"} > 5
        for: 1m
        annotations:
          summary: '{{ $labels.peer }} is not responding to the leader'

      - alert: MemberWithoutVote
        expr: raftbeat_learning{job="billing"} == 1
        annotations:
          summary: '{{ $labels.ip }} lost its data and cannot vote, which reduces fault tolerance'

      - alert: MemberStopped
        expr: raftbeat_running{job="billing"} == 0
        for: 1m
        annotations:
          summary: 'Node {{ $labels.ip }} has stopped, but its process is still running'

      - alert: MemberFailed
        expr: increase(raftbeat_errors_total{job="billing"}[10m]) > 0
        annotations:
          summary: '{{ $labels.ip }} reported {{ $labels.code }}'

      - alert: JobHung
        expr: raftbeat_job_faults{job="billing", state="hung"} > 0
        for: 1m
        annotations:
          summary: 'A job or scheduled run on {{ $labels.ip }} ignores its aborted signal and blocks later runs'

      - alert: JobFailed
        expr: max(raftbeat_job_faults{job="billing", state="failed"}) > 0
        annotations:
          summary: 'A job has failed or a scheduled run was lost: see health.jobFaults'

      # 26 hours suits daily schedules. For other periods, copy the rule and filter on the `schedule` label.
      - alert: ScheduleNotSucceeding
        # abs() also catches a future timestamp, which a node with a wrong clock may have stored.
        expr: abs(time() - max by (schedule) (raftbeat_schedule_last_success_timestamp_seconds{job="billing"})) > 26 * 3600
        annotations:
          summary: 'Schedule {{ $labels.schedule }} has not succeeded for 26 hours'

      - alert: ScheduleOverdue
        expr: time() - max by (schedule) (raftbeat_schedule_next_run_timestamp_seconds{job="billing"}) > 15 * 60
        annotations:
          summary: 'Schedule {{ $labels.schedule }} is more than 15 minutes behind'
