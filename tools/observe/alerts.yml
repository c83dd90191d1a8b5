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
          summary: No voter leads. Nothing is granted, and owners are stopped when their leases end.
          action: >-
            More than half of the voters must be up and reach each other. 'paxtor members' shows who is silent. Start those
            that are down, each with its own data directory; their logs say what they wait for.
      - alert: PaxtorVoterSilent
        expr: min by (job, voter) (paxtor_voter_linked) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A node has no link with voter {{ $labels.voter }}. One more like it may cost the majority.
          action: >-
            Look whether its process runs, and whether its port can be reached from all nodes. If its machine is lost, start
            the node anew with an empty data directory, or replace it by 'paxtor members replace'.
      - alert: PaxtorNodeDown
        # Also one that has never answered.
        expr: up == 0 and on (job) last_over_time(paxtor_lease_ttl_seconds[30d])
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} does not answer Prometheus.
          action: >-
            Look whether its process runs, and start it again. If it was taken away for good, remove it from what Prometheus
            scrapes.
      - alert: PaxtorRestarts
        expr: resets(paxtor_lease_renewals_total[15m]) > 1
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has started again more than once within 15 minutes. Each time its owners end.
          action: >-
            Its log says why it ended ('journalctl -u paxtor@NAME' for a service). If it says nothing, look whether the kernel
            killed it for want of memory.
      - alert: PaxtorNoLease
        expr: paxtor_lease_left_seconds == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} has no lease. It owns nothing, and gets nothing.
          action: >-
            If others have one, this node reaches no leader: look at its links and at its log. If none has, see
            PaxtorNoLeader.
      - alert: PaxtorLeaseMarginLow
        # Without the 0 of a node that starts: it has no lease yet.
        expr: min_over_time((paxtor_lease_left_seconds > 0)[5m:15s]) < 0.35 * paxtor_lease_ttl_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The lease of node {{ $labels.instance }} comes near its end before it is renewed. When it ends, its owners are stopped.
          action: >-
            Look for what delays renewals: a machine without free processors, a slow disk of the leader (paxtor_sync_seconds),
            a network that loses packets. If that cannot be helped, give all nodes a longer --ttl.
      - alert: PaxtorOwnersStopped
        expr: increase(paxtor_fences_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has lost its lease, and has stopped its owners and singletons.
          action: >-
            Look at its log for the time and the reason, and whether the work of these owners was taken up again. The causes
            are those of PaxtorLeaseMarginLow.
      - alert: PaxtorNodeLost
        # The leader counts them. A process that is killed, or ends itself (status 70), starts with a counter of its own at 0.
        expr: sum by (job) (increase(paxtor_sessions_ended_total{reason=~"expired|process_died|store_reopened"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A node has ended without leaving, or was silent for too long. What it owned was given to others.
          action: >-
            'paxtor members' names it and the reason, and its own log may say why. Look whether its work was taken up again. A
            killed 'paxtor lock' counts, too.
      - alert: PaxtorDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(paxtor_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One write in a hundred of voter {{ $labels.instance }} takes longer than 0.1 s to reach its disk. Every grant waits for it.
          action: >-
            Look for what else writes to that disk, and move the data directory to one that is local and fast. If the voter
            leads, stop it in good order meanwhile: another will lead.
      - alert: PaxtorDiskStalled
        expr: paxtor_disk_stall_seconds >= 5
        labels: {severity: critical}
        annotations:
          summary: The disk of voter {{ $labels.instance }} does not answer. The voter casts no vote.
          action: >-
            Restart no other voter. Look at the system's log of that machine. If the others go on, the voter ends its process
            after a minute.
      - alert: PaxtorCertificateEnds
        expr: paxtor_certificate_left_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of node {{ $labels.instance }} ends within 14 days. After that, it can make no new link.
          action: >-
            Renew the file: the node reads it within a minute. If certificates are short-lived on purpose, lower the threshold.
      - alert: PaxtorOldWaiter
        expr: paxtor_oldest_request_seconds > 600
        labels: {severity: warning}
        annotations:
          summary: On node {{ $labels.instance }} somebody has waited for longer than ten minutes.
          action: >-
            The dashboard, or 'paxtor locks --waited', shows for which lock; 'paxtor why KEY' who holds it and what that owner
            says of itself. If it hangs, end it: its end frees the lock. Where such waits are usual, raise the threshold.
