# Prometheus: rule_files: [alerts.yml]. docs/operate/monitoring.md says how to scrape. Each alert says what to do.
groups:
  - name: paxtor
    rules:
      - alert: PaxtorNoLeader
        # Whatever has led within weeks, if no node has a lease now: also when nobody answers any more.
        expr: >-
          count by (job) (last_over_time(paxtor_is_leader[30d])) unless on (job) (paxtor_lease_left_seconds > 0)
          or absent(paxtor_is_leader)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader. No lock is granted, and owners are stopped when their leases expire.
          action: >-
            A majority of the voters must be up and able to reach each other. 'paxtor members' shows which voters are down.
            Start them, each with its own data directory. Their logs say what they are waiting for.
      - alert: PaxtorVoterSilent
        expr: min by (job, voter) (paxtor_voter_linked) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A node cannot reach voter {{ $labels.voter }}. Losing another voter may cost the quorum.
          action: >-
            Check that its process is running and that all nodes can reach its port. If its machine is lost, start the node
            with an empty data directory, or replace it with 'paxtor members replace'.
      - alert: PaxtorNodeDown
        # Also one that has never answered.
        expr: up == 0 and on (job) last_over_time(paxtor_lease_ttl_seconds[30d])
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot scrape node {{ $labels.instance }}.
          action: >-
            Check that its process is running, and restart it if not. If the node was removed for good, remove it from the
            scrape targets.
      - alert: PaxtorRestarts
        expr: resets(paxtor_lease_renewals_total[15m]) > 1
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has restarted more than once in 15 minutes. Each restart ends its lock owners.
          action: >-
            Its log says why it exited ('journalctl -u paxtor@NAME' for a service). If the log says nothing, check whether the
            kernel's OOM killer ended it.
      - alert: PaxtorNoLease
        expr: paxtor_lease_left_seconds == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} has no lease, so it cannot get locks or host singletons.
          action: >-
            If other nodes have a lease, this node cannot reach the leader: check its links and its log. If no node has one,
            see PaxtorNoLeader.
      - alert: PaxtorLeaseMarginLow
        # Without the 0 of a node that starts: it has no lease yet.
        expr: min_over_time((paxtor_lease_left_seconds > 0)[5m:15s]) < 0.35 * paxtor_lease_ttl_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The lease of node {{ $labels.instance }} nearly expires before it is renewed. If it expires, its owners are stopped.
          action: >-
            Find what delays the renewals: an overloaded CPU, a slow disk on the leader (paxtor_sync_seconds), or packet loss.
            If you cannot fix that, give the node a longer --ttl.
      - alert: PaxtorClockWrong
        expr: abs(paxtor_clock_offset_seconds) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The time of day on node {{ $labels.instance }} is more than 5 s from the leader's.
          action: >-
            Correct the wrong clock: the leader's, if this alert fires for all other nodes. Locks do not depend on it, but
            alarms, idempotency keys and the fencing tokens of a restored cluster do.
      - alert: PaxtorTokenFloorNeeded
        expr: paxtor_token_floor_needed == 1
        labels: {severity: critical}
        annotations:
          summary: The restored cluster of voter {{ $labels.instance }} grants nothing, because its fencing tokens could repeat.
          action: >-
            Correct the voters' clocks if they are behind. Otherwise restart the voters with the --token-floor that
            'paxtor status' suggests.
      - alert: PaxtorOwnersStopped
        expr: increase(paxtor_fences_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} lost its lease and stopped its lock owners and singletons.
          action: >-
            Check its log for the time and the reason, and check that the interrupted work was resumed. The causes are the
            same as for PaxtorLeaseMarginLow.
      - alert: PaxtorNodeLost
        # The leader counts them. A process that is killed, or ends itself (status 70), starts with a counter of its own at 0.
        expr: sum by (job) (increase(paxtor_sessions_ended_total{reason=~"expired|process_died|store_reopened"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A node crashed, or its lease expired. Its locks and singletons went to other nodes.
          action: >-
            'paxtor members' shows the node and the reason, and the node's own log may say more. Check that its work was
            resumed. A killed 'paxtor lock' also triggers this alert.
      - alert: PaxtorDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(paxtor_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 disk sync latency of voter {{ $labels.instance }} is above 0.1 s. Every grant waits for a sync.
          action: >-
            Check what else writes to that disk, and move the data directory to a fast local disk. If this voter is the
            leader, stop it gracefully meanwhile, so that another voter takes over.
      - alert: PaxtorDiskStalled
        expr: paxtor_disk_stall_seconds >= 5
        labels: {severity: critical}
        annotations:
          summary: The disk of voter {{ $labels.instance }} is not responding, so the voter cannot vote.
          action: >-
            Do not restart another voter. Check the system log of that machine. If the other voters keep a quorum, this one
            exits after a minute.
      - alert: PaxtorDiskNearlyFull
        # Twice the default disk_reserve, or full within four hours.
        expr: paxtor_disk_free_bytes < 512 * 2^20 or predict_linear(paxtor_disk_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The disk of voter {{ $labels.instance }} is nearly full, or fills fast. At its disk_reserve, no saved state can grow.
          action: >-
            Enlarge the disk, or free some of it. paxtor_store_bytes is the voter's own share, and
            'paxtor state list --largest 10' shows what takes the room.
      - alert: PaxtorBackupOld
        # The minimum, because a voter that is behind has not heard of the last one.
        expr: min by (job) (paxtor_cluster_backup_age_seconds) > 2 * 86400 and max by (job) (paxtor_cluster_states) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The cluster has saved state, and no backup has succeeded for two days.
          action: >-
            Run 'paxtor snapshot save FILE', and check the timer that should run it. If you back up more often than daily,
            lower the threshold.
      - alert: PaxtorCertificateEnds
        expr: paxtor_certificate_left_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of node {{ $labels.instance }} expires within 14 days. After that, the node loses its links.
          action: >-
            Renew the file: the node reloads it within seconds. If your certificates are short-lived on purpose, lower the
            threshold.
      - alert: PaxtorCertificateRenewalRefused
        expr: paxtor_certificate_renewal_refused > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has refused its new TLS files. It keeps the previous ones until it restarts.
          action: >-
            Do not restart it. Its log and 'paxtor certs check' say what is wrong. Until you correct that, it may also
            ignore new revocations.
      - alert: PaxtorSingletonQuarantined
        expr: max by (job) (paxtor_cluster_singletons_quarantined) > 0
        labels: {severity: critical}
        annotations:
          summary: A singleton is quarantined, because it has crashed its hosts. Its callers get errors.
          action: >-
            'paxtor names' shows which one, and 'paxtor why NAME' names the node. Read that node's log, mend the cause, and
            run 'paxtor singleton lift NAME'.
      - alert: PaxtorHostInTrouble
        expr: max by (job) (paxtor_cluster_host_warnings) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A host keeps crashing, cannot be reached, or cannot start the singletons that move to it.
          action: >-
            'paxtor status' names the host and the cause. Read that host's log, and check its option advertise.
      - alert: PaxtorHostsUneven
        expr: max by (job) (paxtor_cluster_imbalanced) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Some hosts have far more than their share of the singletons.
          action: >-
            'paxtor status' names the hosts, and says why the cluster does not even them out by itself. Mend that cause,
            or run 'paxtor rebalance'.
      - alert: PaxtorSingletonStalled
        expr: paxtor_type_stalled_seconds > 60
        labels: {severity: critical}
        annotations:
          summary: The singleton {{ $labels.key }} has work, and has made no progress for a minute.
          action: >-
            'paxtor why KEY' says what it waits for. If a handler does not return, take a stack trace of its
            host, and restart that process.
      - alert: PaxtorSingletonWaits
        expr: max by (job) (paxtor_cluster_singletons_waiting) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A singleton that is always on, or due for an alarm, has run nowhere for two minutes.
          action: >-
            'paxtor why NAME' says whether it lacks a host or fails to start. If it is no longer needed, run
            'paxtor singleton stop NAME'.
      - alert: PaxtorTypeFails
        expr: >-
          sum by (job, type) (rate(paxtor_type_errors_total[5m]))
          / sum by (job, type) (rate(paxtor_type_requests_total[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than a quarter of the requests to singletons of type {{ $labels.type }} fail.
          action: >-
            Read the logs of its hosts and callers. Errors that a handler returns count too: if these are normal for this
            type, exclude it, or raise the threshold.
      - alert: PaxtorTypeSlow
        expr: histogram_quantile(0.99, sum by (job, type, le) (rate(paxtor_type_reply_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 time until singletons of type {{ $labels.type }} reply is above 1 s.
          action: >-
            'paxtor top' shows the time in its handlers, and its busiest key. If the handlers are slow, move their work into
            jobs. Otherwise the saves are slow: see PaxtorDiskSlow, and paxtor_type_saved_bytes_total.
      - alert: PaxtorAlarmsLate
        expr: histogram_quantile(0.9, sum by (job, type, le) (rate(paxtor_type_alarm_late_seconds_bucket[5m]))) > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: More than a tenth of the alarms of type {{ $labels.type }} run more than 10 s late.
          action: >-
            Check its hosts' logs for alarm handlers that throw, their CPU load, and their clocks. If many alarms are due at
            the same moment, spread them out.
      - alert: PaxtorStateNearQuota
        expr: max by (job) (paxtor_cluster_state_bytes / paxtor_cluster_state_quota_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Saved state takes more than 80 % of its quota. At the quota, no state can grow.
          action: >-
            'paxtor state list --largest 10' shows what takes the room. Erase what is not needed with 'paxtor state erase'. If
            the voters have disk space to spare, raise the quota with 'paxtor state quota SIZE'.
      - alert: PaxtorStateRefused
        # The node that asked counts a refusal, and it may be a command that nobody scrapes.
        expr: >-
          max by (job) (paxtor_cluster_state_bytes / paxtor_cluster_state_quota_bytes) > 0.94
          or sum by (job) (increase(paxtor_requests_refused_total{code="full"}[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: Saved state is near its quota, so new keys are refused, and then all growth. Locks still work.
          action: >-
            Raise the quota with 'paxtor state quota SIZE', or erase state. See PaxtorStateNearQuota.
      - alert: PaxtorAlarmOverdue
        # The minimum, because a voter that is behind still sees alarms that have been handled.
        expr: min by (job) (paxtor_cluster_alarm_overdue_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The alarm of a durable singleton has been due for more than a minute, and is not handled.
          action: >-
            'paxtor state list --overdue' shows which one, and 'paxtor why NAME' says whether it lacks a host or fails to
            start. If it runs, read its host's log, and compare the clocks of that host and the leader.
      - alert: PaxtorMessageStuck
        expr: min by (job) (paxtor_cluster_stuck_outboxes) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A durable message or job has waited for more than a minute, or its receiver has refused it.
          action: >-
            'paxtor messages --summary' shows what waits, and why.
      - alert: PaxtorKeyNearLimit
        expr: min by (job) (paxtor_cluster_states_near_limit) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The saved state of a key has more than 80 % of its size limit. At the limit, it cannot grow.
          action: >-
            'paxtor state list --warnings' names it. Move data from its struct into a map, or spread it over more keys.
      - alert: PaxtorOldWaiter
        expr: paxtor_oldest_request_seconds > 600
        labels: {severity: warning}
        annotations:
          summary: A request on node {{ $labels.instance }} has been waiting for more than ten minutes.
          action: >-
            The dashboard or 'paxtor locks --waited' shows the lock, and 'paxtor why KEY' shows its holder and the holder's
            note. If the holder hangs, stop it, which frees the lock. If such waits are normal, raise the threshold.
