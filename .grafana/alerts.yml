# Rules for Prometheus (rule_files). The metrics are described in docs/reference/metrics.md.
groups:
  - name: ayes
    rules:
      - alert: AyesGone
        expr: absent(ayes_info)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Prometheus receives no metrics from Ayes.
          action: Check that `ayes up`, `ayes dashboard` or your application is running, and read the end of its log.

      # A target counts as Ayes by its job name or by its earlier metrics. The last line keeps the alert firing after that day.
      - alert: AyesServerDown
        expr: >-
          up{job="ayes"} == 0
          or up == 0 and on (job, instance) last_over_time(ayes_info[1d])
          or up == 0 and on (job, instance) ALERTS{alertname="AyesServerDown"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}, so no other alert about that server can fire."
          action: Check that the server or application is running, and read the end of its log. The page Targets of Prometheus shows the error.

      - alert: AyesScrapeFails
        expr: ayes_scrape_success == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The metrics of the part {{ $labels.part }} cannot be read, so their alerts cannot fire."
          action: "Check that the database or cluster is reachable, and that the connection pool is not exhausted. `ayes jobs` and `ayes doubt` show the error."

      - alert: AyesNodeDown
        expr: ayes_node_state{state="up"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has been unavailable for a minute, so writes may abort."
          action: "Run `ayes status` for the cause and the next step."

      - alert: AyesNodeGaveUp
        expr: ayes_node_state{state="gave-up"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has failed and will not be restarted automatically."
          action: "Run `ayes status` for the cause. If the node's data is damaged, run `ayes repair {{ $labels.node }}`."

      - alert: AyesScrubOverdue
        expr: time() - ayes_node_scrub_timestamp_seconds > 2 * 86400
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "The daily scrub has not finished checking {{ $labels.node }}, so damage may go unnoticed."
          action: "Search the log for the event scrub-failed. Run `ayes verify` to check the storage now."

      - alert: AyesAutoRepaired
        expr: increase(ayes_node_auto_repairs_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} had damaged storage, and was repaired automatically."
          action: Check its disk. The event auto-repaired in the log names the damaged folder, which you can delete after a day.

      - alert: AyesAutoRepairBlocked
        expr: ayes_node_auto_repair_blocked == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} is not repaired automatically ({{ $labels.reason }})."
          action: "Run `ayes status` for the next step. The event auto-repair-blocked in the log explains the reason."

      - alert: AyesRestarts
        expr: increase(ayes_node_restarts_total[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} was restarted {{ $value | humanize }} times in 15 minutes."
          action: Search the log for the event node-down, which gives the cause of each failure.

      - alert: AyesInDoubt
        expr: ayes_in_doubt_oldest_seconds > 30
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A transaction has been in doubt for {{ $value | humanizeDuration }} and still holds its locks."
          action: "Run `ayes doubt` to see which node or database the transaction is waiting for. Try to bring it back before you force an outcome."

      - alert: AyesStoreInDoubt
        expr: ayes_store_oldest_promise_seconds > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Database {{ $labels.store }} has had an unresolved prepared transaction for {{ $value | humanizeDuration }}."
          action: "The transaction still holds its row locks. Run `ayes doubt` to see what it is waiting for."

      - alert: AyesExpires
        expr: >-
          ayes_expiry_timestamp_seconds{is!="token"} - time() < 14 * 86400
          or ayes_expiry_timestamp_seconds{is="token"} - time() < 3 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.is }} {{ $labels.name }} expires in {{ $value | humanizeDuration }}."
          action: "Renew it before then, or clients will be unable to connect. The log has instructions (event {{ $labels.is }}-expires)."

      - alert: AyesForcedOutcomes
        expr: ayes_forced_outcomes > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} heuristic decisions (outcomes forced by an operator) are unconfirmed or wrong."
          action: "Run `ayes doubt` to list them and to see whether any was wrong."

      - alert: AyesJobsFailed
        expr: max without (instance) (ayes_jobs_failed) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} jobs in queue {{ $labels.queue }} are dead-lettered and will not be retried automatically."
          action: >-
            Run `ayes jobs list {{ $labels.queue }}` to see their errors, and `ayes jobs retry {{ $labels.queue }}` to retry them.
            A saga whose compensation has begun cannot be retried. When it is listed as compensated, clear it with
            `ayes jobs cancel {{ $labels.queue }} ID`.

      - alert: AyesJobsBlocked
        expr: max without (instance) (ayes_jobs_blocked) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} jobs in queue {{ $labels.queue }} are blocked by a dead-lettered job of their group."
          action: "Run `ayes jobs list {{ $labels.queue }}` to see which job blocks them. Retry, cancel or remove that job."

      - alert: AyesQueuePaused
        expr: max without (instance) (ayes_jobs_paused) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} has been paused for an hour."
          action: "If the reason has passed, run `ayes jobs resume {{ $labels.queue }}`."

      - alert: AyesJobsWait
        expr: max without (instance) (ayes_jobs_oldest_seconds) > 600 unless max without (instance) (ayes_jobs_paused) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A job in queue {{ $labels.queue }} has been waiting for {{ $value | humanizeDuration }}."
          action: Check that the queue's workers are running. If they cannot keep up, add workers or raise their concurrency.

      - alert: AyesAttemptsFail
        expr: >-
          sum by (job, queue) (rate(ayes_job_attempts_total{outcome=~"retry|dead-letter"}[10m]))
          / sum by (job, queue) (rate(ayes_job_attempts_total[10m])) > 0.2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the attempts in queue {{ $labels.queue }} fail."
          action: "Run `ayes jobs list {{ $labels.queue }}` to see the errors."

      - alert: AyesLeasesLost
        expr: >-
          sum by (job, queue) (increase(ayes_job_leases_lost_total[15m])) > 0
          or sum by (job, queue) (increase(ayes_job_leases_expired_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Workers of queue {{ $labels.queue }} have lost their leases, so jobs may have run twice."
          action: Check whether a worker has crashed. If a handler blocks the event loop, raise its leaseMs.

      - alert: AyesAborts
        expr: >-
          sum by (job, instance) (rate(ayes_transactions_total{outcome="aborted"}[5m]))
          / sum by (job, instance) (rate(ayes_transactions_total[5m])) > 0.2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions at {{ $labels.instance }} are aborted."
          action: Group ayes_transactions_total by the label `reason` to see why.

      - alert: AyesRefuses
        expr: sum by (reason) (rate(ayes_transactions_total{reason=~"unavailable|overloaded|disk-full"}[5m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Writes are being refused: {{ $labels.reason }}."
          action: "Check that the databases are reachable. In a cluster, run `ayes status` to find unavailable nodes, and `ayes doctor` to check the disk space."

      - alert: AyesUnknownOutcomes
        expr: sum(rate(ayes_transactions_total{outcome="unknown"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Transactions are ending with an unknown outcome, which their clients have to look up.
          action: Check the connections to the databases. In a cluster, run `ayes status` to find nodes that are down or slow.

      - alert: AyesDiskNearlyFull
        expr: ayes_disk_room_bytes < 2e9 or predict_linear(ayes_disk_room_bytes[6h], 86400) < 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} is running out of disk space. When its disk is full, the cluster accepts only reads and deletes."
          action: Free space on the node's disk, or enlarge the disk.

      - alert: AyesSlowFlushes
        expr: histogram_quantile(0.99, sum by (job, instance, node, le) (rate(ayes_flush_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} takes {{ $value | humanizeDuration }} to flush to disk (p99), which delays commits."
          action: Check whether another process is using the same disk heavily.
