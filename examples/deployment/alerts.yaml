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

      # A retry may make up for JOB_FAILED, so the rules below decide whether it needs attention.
      - alert: MemberFailed
        expr: increase(raftbeat_errors_total{job="billing", code!="JOB_FAILED"}[10m]) > 0
        annotations:
          summary: '{{ $labels.ip }} reported {{ $labels.code }}'

      - alert: JobHung
        expr: raftbeat_job_faults{job="billing", state="hung"} > 0
        for: 1m
        annotations:
          summary: 'A job or scheduled run on {{ $labels.ip }} ignores its aborted signal and blocks later runs'

      # Lost runs also count as failed jobs. They are left to ScheduleLostRun.
      - alert: JobFailed
        expr: |
          sum by (ip) (raftbeat_job_faults{job="billing", state="failed"}) > 0
          unless
          sum by (ip) (raftbeat_job_faults{job="billing", state="failed"})
            <= sum by (ip) (raftbeat_schedule_lost_run{job="billing"} == 1)
        annotations:
          summary: 'A job on {{ $labels.ip }} has failed and will not be retried: see health.jobFaults'

      # Counts the failures that are not those of schedules. The 5m must exceed the longest
      # backoff, which is 20 election timeouts, plus the time that the job takes to fail.
      - alert: JobKeepsFailing
        expr: |
          sum(increase(raftbeat_errors_total{job="billing", code="JOB_FAILED"}[5m]))
            - (sum(increase(raftbeat_schedule_attempts_total{job="billing", outcome="failed"}[5m])) or vector(0))
            > 0.5
        for: 15m
        annotations:
          summary: 'A whileLeader job keeps failing despite its retries: see health.jobFaults'

      # Catches a job that takes up to an hour to fail, such as a loop that sleeps before it works.
      # It skips failures that JobKeepsFailing has reported, or it could fire long after they end.
      - alert: JobFailsOften
        expr: |
          sum(increase(raftbeat_errors_total{job="billing", code="JOB_FAILED"}[70m]))
            - (sum(increase(raftbeat_schedule_attempts_total{job="billing", outcome="failed"}[70m])) or vector(0))
            > 0.5
          unless on () max_over_time(ALERTS{alertname="JobKeepsFailing", alertstate="firing"}[70m])
        for: 3h
        annotations:
          summary: 'A whileLeader job has failed repeatedly for three hours: see JOB_FAILED in the logs'

      - alert: ScheduleLostRun
        expr: max by (schedule) (raftbeat_schedule_lost_run{job="billing"}) == 1
        annotations:
          summary: 'Schedule {{ $labels.schedule }} gave up on a run or skipped one'

      # Fires for a day after a schedule disappears. If every node is down, NoLeader fires instead.
      # OpenTelemetry reports -1 for a schedule that is gone. Version 0.4 reports only the next run.
      - alert: ScheduleMissing
        expr: |
          max by (schedule) (max_over_time(raftbeat_schedule_lost_run{job="billing"}[1d])) >= 0
          unless max by (schedule) (raftbeat_schedule_lost_run{job="billing"}) >= 0
          unless max by (schedule) (raftbeat_schedule_next_run_timestamp_seconds{job="billing"}) > 0
          and on () max(raftbeat_running{job="billing"}) == 1
        for: 10m
        annotations:
          summary: 'Schedule {{ $labels.schedule }} is no longer registered on any instance'

      # 26 hours suits daily schedules. For other periods, copy the rule and filter on the `schedule` label.
      - alert: ScheduleNotSucceeding
        # abs() also catches a future timestamp, which a node with a wrong clock may have stored.
        expr: abs(time() - max by (schedule) (raftbeat_schedule_last_success_timestamp_seconds{job="billing"})) > 26 * 3600
        annotations:
          summary: 'Schedule {{ $labels.schedule }} has not succeeded for 26 hours'

      # OpenTelemetry reports 0 for a paused schedule.
      - alert: ScheduleOverdue
        expr: time() - max by (schedule) (raftbeat_schedule_next_run_timestamp_seconds{job="billing"} > 0) > 15 * 60
        annotations:
          summary: 'Schedule {{ $labels.schedule }} is more than 15 minutes behind'
