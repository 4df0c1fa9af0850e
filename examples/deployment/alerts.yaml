# Alerting rules for Prometheus, for the members that it scrapes as the job `billing`.
groups:
  - name: raftbeat
    rules:
      # While all members are down there is nothing to add up: that counts as 0.
      - alert: NoLeader
        expr: (sum(raftbeat_leader{job="billing"}) or vector(0)) != 1
        for: 1m
        annotations:
          summary: Not exactly one member leads

      - alert: LeaderChanges
        expr: increase(raftbeat_leader_changes_total{job="billing"}[10m]) > 3
        annotations:
          summary: 'The leader changes often: leaderTimeoutMs is short for the pauses and round trips there are'

      - alert: MemberSilent
        expr: raftbeat_peer_silence_seconds{job="billing"} > 5
        for: 1m
        annotations:
          summary: '{{ $labels.peer }} does not answer the leader'

      - alert: MemberWithoutVote
        expr: raftbeat_learning{job="billing"} == 1
        annotations:
          summary: '{{ $labels.ip }} lost its data and does not vote: the cluster tolerates one failure fewer'

      - alert: MemberStopped
        expr: raftbeat_running{job="billing"} == 0
        for: 1m
        annotations:
          summary: 'The node of {{ $labels.ip }} has stopped, and its process lives on'

      - alert: MemberFailed
        expr: increase(raftbeat_errors_total{job="billing"}[10m]) > 0
        annotations:
          summary: '{{ $labels.ip }} reported {{ $labels.code }}'

      # 26 hours suits daily schedules. For other periods, copy the rule and filter on the `schedule` label.
      - alert: ScheduleNotSucceeding
        # abs() also catches a time that a wrong clock stored in the future.
        expr: abs(time() - max by (schedule) (raftbeat_schedule_last_success_timestamp_seconds{job="billing"})) > 26 * 3600
        annotations:
          summary: 'Schedule {{ $labels.schedule }} has not succeeded for 26 hours'

      - alert: ScheduleOverdue
        expr: time() - max by (schedule) (raftbeat_schedule_next_run_timestamp_seconds{job="billing"}) > 15 * 60
        annotations:
          summary: 'Schedule {{ $labels.schedule }} is more than 15 minutes behind'
