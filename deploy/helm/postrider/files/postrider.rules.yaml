# Alerts of Postrider, for `rule_files:` of Prometheus. The Helm chart makes a PrometheusRule from the same file.
# Tests: postrider.test.yaml. Each alert has a section in docs/runbooks.md, which the annotation `runbook_url`
# links to: put the address of your copy before it, or set monitoring.runbooks in the chart.
# The labels `cluster` and `namespace` keep several clusters apart. With one cluster neither is needed.
groups:
  - name: postrider-objective
    rules:
      # The share of each class that is on time. It has no value while there is no mail.
      - record: postrider:on_time:ratio_rate5m
        expr: >-
          sum by (cluster, namespace, class) (rate(postrider_objective_messages_total{result="on_time"}[5m]))
          / (sum by (cluster, namespace, class) (rate(postrider_objective_messages_total[5m])) > 0)
      - record: postrider:on_time:ratio_rate30m
        expr: >-
          sum by (cluster, namespace, class) (rate(postrider_objective_messages_total{result="on_time"}[30m]))
          / (sum by (cluster, namespace, class) (rate(postrider_objective_messages_total[30m])) > 0)
      - record: postrider:on_time:ratio_rate1h
        expr: >-
          sum by (cluster, namespace, class) (rate(postrider_objective_messages_total{result="on_time"}[1h]))
          / (sum by (cluster, namespace, class) (rate(postrider_objective_messages_total[1h])) > 0)
      - record: postrider:on_time:ratio_rate6h
        expr: >-
          sum by (cluster, namespace, class) (rate(postrider_objective_messages_total{result="on_time"}[6h]))
          / (sum by (cluster, namespace, class) (rate(postrider_objective_messages_total[6h])) > 0)
      - record: postrider:on_time:ratio_rate1d
        expr: >-
          sum by (cluster, namespace, class) (rate(postrider_objective_messages_total{result="on_time"}[1d]))
          / (sum by (cluster, namespace, class) (rate(postrider_objective_messages_total[1d])) > 0)
      - record: postrider:error_budget:ratio
        expr: 1 - max by (cluster, namespace) (postrider_objective_ratio)
      # A burn rate of 14.4 uses 2% of a month's budget in an hour, and one of 6 uses 5% in six hours. The short windows end
      # the alert soon after the cause. A late message counts only once, so the problem keeps it firing while such mail waits.
      - alert: PostriderTransactionalMailLate
        expr: >-
          count by (cluster, namespace) (
          postrider:on_time:ratio_rate1h{class="transactional"} < on (cluster, namespace) 1 - clamp_max(14.4 * postrider:error_budget:ratio, 0.5)
          and on (cluster, namespace) postrider:on_time:ratio_rate5m{class="transactional"} < on (cluster, namespace) 1 - clamp_max(14.4 * postrider:error_budget:ratio, 0.5)
          and on (cluster, namespace) sum by (cluster, namespace) (increase(postrider_objective_messages_total{class="transactional",result="late"}[1h])) >= 5
          or postrider:on_time:ratio_rate6h{class="transactional"} < on (cluster, namespace) 1 - clamp_max(6 * postrider:error_budget:ratio, 0.5)
          and on (cluster, namespace) postrider:on_time:ratio_rate30m{class="transactional"} < on (cluster, namespace) 1 - clamp_max(6 * postrider:error_budget:ratio, 0.5)
          and on (cluster, namespace) sum by (cluster, namespace) (increase(postrider_objective_messages_total{class="transactional",result="late"}[6h])) >= 5
          or postrider_problems{kind="mail_late"} > 0)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Transactional mail is late"
          description: "Far more of it misses the objective than may. `postrider status` has the share, and `postrider dest list` the reasons."
          runbook_url: docs/runbooks.md#transactional-mail-is-late
      - alert: PostriderErrorBudgetBurn
        expr: >-
          postrider:on_time:ratio_rate1d{class="transactional"} < on (cluster, namespace) 1 - clamp_max(2 * postrider:error_budget:ratio, 0.5)
          and on (cluster, namespace) postrider:on_time:ratio_rate1h{class="transactional"} < on (cluster, namespace) 1 - clamp_max(2 * postrider:error_budget:ratio, 0.5)
          and on (cluster, namespace) sum by (cluster, namespace) (increase(postrider_objective_messages_total{class="transactional",result="late"}[1d])) >= 5
          unless on (cluster, namespace) max_over_time(ALERTS{alertname="PostriderTransactionalMailLate",alertstate="firing"}[1h])
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the last day's transactional mail was on time"
          description: "That is over twice as much late mail as the objective allows."
          runbook_url: docs/runbooks.md#transactional-mail-is-late
  - name: postrider
    rules:
      - alert: PostriderNoLeader
        expr: >-
          max by (cluster, namespace, shard) (postrider_raft_has_leader) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Shard {{ $labels.shard }} of the queue has no leader"
          description: "New mail goes to other shards; the mail in this one waits."
          runbook_url: docs/runbooks.md#a-shard-has-no-leader
      - alert: PostriderLeaderFlapping
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="leader_flapping"}) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "A shard keeps losing its leader"
          description: "There were four unplanned elections within 15 minutes: schedulers crash, or a disk, network or processor is too slow."
          runbook_url: docs/runbooks.md#leaders-change-again-and-again
      - alert: PostriderTargetDown
        expr: >-
          up{job=~".*postrider.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Prometheus cannot scrape this process of Postrider. A cluster of three schedulers works without one of them, but not without two."
          runbook_url: docs/runbooks.md#a-node-is-down
      # Service discovery drops a process that is gone, so PostriderTargetDown misses these two.
      - alert: PostriderNoIngress
        expr: >-
          max by (cluster, namespace) (postrider_bus_peers{role="ingress"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No ingress is running"
          description: "Nobody can submit mail. Queued mail is still delivered."
          runbook_url: docs/runbooks.md#no-ingress-or-no-scheduler-is-running
      - alert: PostriderNoScheduler
        expr: >-
          count by (cluster, namespace) (postrider_build_info) unless count by (cluster, namespace) (postrider_build_info{role="scheduler"})
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No scheduler is running"
          description: "No mail is accepted or delivered."
          runbook_url: docs/runbooks.md#no-ingress-or-no-scheduler-is-running
      - alert: PostriderQuorumAtRisk
        expr: >-
          max by (cluster, namespace, shard) (postrider_raft_voters{state="down"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas of shard {{ $labels.shard }} do not respond"
          description: "The shard still works. If it loses the majority of its voters, it can neither accept nor send mail."
          runbook_url: docs/runbooks.md#a-node-is-down
      - alert: PostriderReplicaBehind
        expr: >-
          max by (cluster, namespace, shard, peer) (postrider_raft_peer_lag_entries) > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The replica of shard {{ $labels.shard }} on {{ $labels.peer }} is far behind"
          description: "If another node fails now, the shard may stop."
          runbook_url: docs/runbooks.md#a-replica-is-behind
      # PostriderNoLeader needs a replica that is scraped. The median keeps a node that is cut off from raising this.
      - alert: PostriderShardUnreachable
        expr: >-
          quantile by (cluster, namespace) (0.5, postrider_cluster_shards_leaderless) >= 1
          unless on (cluster, namespace) max by (cluster, namespace, shard) (postrider_raft_has_leader) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No replica of {{ $value }} shards of the queue responds"
          description: "New mail goes to other shards; the mail in these waits."
          runbook_url: docs/runbooks.md#a-shard-has-no-leader
      - alert: PostriderTooFewCopies
        expr: >-
          max by (cluster, namespace) (postrider_cluster_shards_short_of_copies) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} shards have too few current copies"
          description: "The cluster has not restored them by itself. One more failure may stop these shards."
          runbook_url: docs/runbooks.md#a-shard-has-too-few-copies
      - alert: PostriderMovesDoNotEnd
        expr: >-
          max by (cluster, namespace) (postrider_cluster_shards_moving) > 0
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "Replicas have been moving for six hours"
          description: "A node may be too slow or too full to take its replica. Mail is not affected."
          runbook_url: docs/runbooks.md#a-move-does-not-end
      - alert: PostriderCommitSlow
        expr: >-
          histogram_quantile(0.99, sum by (cluster, namespace, le) (rate(postrider_raft_commit_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Storing mail is slow: p99 {{ $value | humanizeDuration }}"
          description: "Clients wait this long for the reply 250."
          runbook_url: docs/runbooks.md#storing-mail-is-slow
      # Mail also leaves late behind a limit or a warm-up, but then deliverers have connections to spare.
      - alert: PostriderDispatchLate
        expr: >-
          histogram_quantile(0.99, sum by (cluster, namespace, le) (rate(postrider_scheduler_lateness_seconds_bucket[5m]))) > 30
          and on (cluster, namespace) sum by (cluster, namespace, source_pool) (postrider_scheduler_wanted_connections)
          >= 0.9 * sum by (cluster, namespace, source_pool) (postrider_delivery_connections_capacity > 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Mail that is due leaves late: p99 {{ $value | humanizeDuration }}"
          description: "There are too few deliverers, or they are busy with slow hosts."
          runbook_url: docs/runbooks.md#mail-leaves-late
      # A new leader needs up to a minute to learn which destinations have a rate limit.
      - alert: PostriderReadyOldest
        expr: >-
          max by (cluster, namespace) (max_over_time(postrider_queue_oldest_message_age_seconds{state="unthrottled"}[1m])) > 300
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "The oldest mail that could be sent has been due for {{ $value | humanizeDuration }}"
          description: "A connection limit delays it, or all deliverers are busy. Mail for failing hosts, or under a suspension, rate limit or quota, does not count."
          runbook_url: docs/runbooks.md#mail-that-is-due-waits
      # Waiting mail proves nothing: a warm-up, a limit or a suspension may hold it as configured.
      - alert: PostriderNoDelivery
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="no_delivery"}) > 0
          unless on (cluster, namespace) (rate(postrider_deliveries_total{result="delivered"}[10m]) > 0
          unless on (cluster, namespace, instance) postrider_problems{kind="no_delivery"} > 0)
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "No mail leaves"
          description: "Every attempt fails. `postrider status` has the last failure, and `postrider doctor` looks for its cause."
          runbook_url: docs/runbooks.md#nothing-is-delivered
      - alert: PostriderDeliveryPaused
        expr: >-
          sum by (cluster, namespace) (max_over_time(postrider_problems{kind="delivery_paused"}[2m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "All delivery is paused"
          description: "An operator or a restore has suspended it. New mail is accepted, and waits."
          runbook_url: docs/runbooks.md#delivery-is-paused
      - alert: PostriderNoDeliverer
        expr: >-
          sum by (cluster, namespace, source_pool) (postrider_scheduler_wanted_connections) > 0 unless on (cluster, namespace, source_pool) sum by (cluster, namespace, source_pool) (postrider_delivery_connections_capacity) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "There is mail to send, but no deliverer for the pool {{ $labels.source_pool }}"
          description: "No running deliverer has a source of this pool."
          runbook_url: docs/runbooks.md#nothing-is-delivered
      - alert: PostriderQueueGrowing
        expr: >-
          sum by (cluster, namespace) (max_over_time(postrider_queue_messages[2m])) > 1000 and on (cluster, namespace) sum by (cluster, namespace) (rate(postrider_queue_enqueued_total[30m])) > 1.2 * sum by (cluster, namespace) (rate(postrider_queue_dequeued_total[30m]))
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The queue grows"
          description: "For half an hour, more mail has arrived than left."
          runbook_url: docs/runbooks.md#the-queue-grows
      - alert: PostriderDeferralSpike
        expr: >-
          sum by (cluster, namespace, provider) (rate(postrider_deliveries_total{result="deferred"}[10m])) / sum by (cluster, namespace, provider) (rate(postrider_deliveries_total[10m])) > 0.3 and on (cluster, namespace, provider) sum by (cluster, namespace, provider) (rate(postrider_deliveries_total[10m])) > 100 / 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the deliveries to provider {{ $labels.provider }} fail temporarily"
          description: "Remote hosts answer with temporary errors, or cannot be reached."
          runbook_url: docs/runbooks.md#a-destination-is-slow-or-refuses
      - alert: PostriderBounceSpike
        expr: >-
          sum by (cluster, namespace) (rate(postrider_deliveries_total{result="bounced"}[10m])) / sum by (cluster, namespace) (rate(postrider_deliveries_total[10m])) > 0.05 and on (cluster, namespace) sum by (cluster, namespace) (rate(postrider_deliveries_total[10m])) > 100 / 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the recipients bounce"
          description: "A sender uses a bad list of recipients, or remote hosts block this server."
          runbook_url: docs/runbooks.md#many-bounces
      - alert: PostriderBlocked
        expr: >-
          sum by (cluster, namespace, provider) (rate(postrider_delivery_responses_total{code=~"[45]\\.7"}[10m])) / sum by (cluster, namespace, provider) (rate(postrider_delivery_responses_total[10m])) > 0.05 and on (cluster, namespace, provider) sum by (cluster, namespace, provider) (rate(postrider_delivery_responses_total[10m])) > 100 / 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of the replies of provider {{ $labels.provider }} are refusals by policy"
          description: "Replies with status x.7.x: the provider objects to the address, the signature or the content of the mail."
          runbook_url: docs/runbooks.md#blocked-by-policy
      - alert: PostriderIngressBackpressure
        expr: >-
          max by (cluster, namespace, reason) (postrider_ingress_backpressure) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The ingress refuses new mail for now: {{ $labels.reason }}"
          description: "Clients get a 4xx reply and try again later."
          runbook_url: docs/runbooks.md#intake-is-held-back
      # The range still has the samples of a pod that was deleted.
      - alert: PostriderDiskFull
        expr: >-
          predict_linear(postrider_storage_bytes{kind="free"}[1h], 4 * 3600) < 0 and postrider_storage_bytes{kind="free"}
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "The disk of the queue on {{ $labels.instance }} will be full within four hours"
          description: "Below queue.free_space.low new mail is refused."
          runbook_url: docs/runbooks.md#the-disk-fills-up
      - alert: PostriderWriteStall
        expr: >-
          max_over_time(postrider_storage_write_stall[5m]) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The database on {{ $labels.instance }} delays writes"
          description: "The disk cannot keep up with compaction."
          runbook_url: docs/runbooks.md#storing-mail-is-slow
      - alert: PostriderCertificateExpiry
        expr: >-
          min by (cluster, namespace, name) (postrider_tls_certificate_not_after_timestamp_seconds > 0) - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Certificate {{ $labels.name }} expires in {{ $value | humanizeDuration }}"
          description: "After that clients will refuse to connect with TLS."
          runbook_url: docs/runbooks.md#a-certificate-ends
      - alert: PostriderConfigReloadFailed
        expr: >-
          increase(postrider_config_reloads_total{result="failed"}[15m]) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refused a new configuration"
          description: "It still uses the last valid one."
          runbook_url: docs/runbooks.md#a-configuration-was-refused
      - alert: PostriderBusRefused
        expr: >-
          sum by (cluster, namespace, reason) (rate(postrider_bus_refused_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The bus refuses connections: {{ $labels.reason }}"
          description: "The key of the other process is not in the list of allowed keys, or not for its role."
          runbook_url: docs/runbooks.md#the-bus-refuses
      - alert: PostriderSourceDown
        expr: >-
          max by (cluster, namespace, source) (postrider_source_up) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "No mail leaves from source {{ $labels.source }}"
          description: "The source is suspended, or no deliverer has its address or reaches its proxy. Other sources of the pool send the mail; without one it waits."
          runbook_url: docs/runbooks.md#a-source-has-no-deliverer
      - alert: PostriderSourceBlocked
        expr: >-
          sum by (cluster, namespace) (postrider_silences{about=~"source|domain"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} times another host wants no mail from one of our addresses"
          description: "`postrider backoff list` lists them with the refusals. Nothing is returned to senders because of it: transactional mail leaves from another source of its pool, and all other mail waits."
          runbook_url: docs/runbooks.md#a-source-ip-is-blocked
      - alert: PostriderMailRefused
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="mail_refused"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A destination refuses all mail, or all mail of one sender"
          description: "`postrider status` names it and quotes its reply."
          runbook_url: docs/runbooks.md#a-destination-refuses-all-mail
      - alert: PostriderProviderDeferring
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="provider_deferring"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A provider defers far more mail than usual"
          description: "`postrider status` names it, and postrider_provider_deferral_ratio has the share."
          runbook_url: docs/runbooks.md#a-provider-defers-far-more-than-usual
      - alert: PostriderComplaintRate
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="complaint_rate"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A complaint rate is near Gmail's bound of 0.1%, or above"
          description: "`postrider status` names the provider or tenant."
          runbook_url: docs/runbooks.md#the-complaint-rate-is-high
      - alert: PostriderComplaintRateCritical
        expr: >-
          max by (cluster, namespace, provider, tenant) (postrider_provider_complaint_ratio or postrider_tenant_complaint_ratio) >= 0.0025
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The complaint rate for {{ $labels.provider }}{{ $labels.tenant }} is {{ $value | humanizePercentage }}"
          description: "Gmail's limit is 0.3%. Find the sender and suspend its mail."
          runbook_url: docs/runbooks.md#the-complaint-rate-is-high
      - alert: PostriderGuardActed
        expr: >-
          max by (cluster, namespace, action) (postrider_guard_suspensions) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The reputation guard has {{ $labels.action }} {{ $value }} tenants or campaigns"
          description: "`postrider suspensions` gives the reasons. It lasts until you resume them."
          runbook_url: docs/runbooks.md#the-reputation-guard-has-acted
      - alert: PostriderGuardFailing
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="guard_failing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Bounce and complaint rates are not checked or not acted on"
          description: "Mail is sent as before. `postrider status` gives the reason."
          runbook_url: docs/runbooks.md#the-reputation-guard-cannot-act
      - alert: PostriderReplyAlert
        expr: >-
          sum by (cluster, namespace) (postrider_silences{about="alert"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Another host has given a reply that you want to hear of"
          description: "A rule with `then: alert` has matched. `postrider backoff list` lists it with the reply, `postrider backoff clear` ends the alert."
          runbook_url: docs/runbooks.md#blocked-by-policy
      # Versions may compute the hash differently.
      - alert: PostriderConfigSkew
        expr: >-
          count by (cluster, namespace) (count by (cluster, namespace, hash) (postrider_config_info)) > 1
          unless on (cluster, namespace) count by (cluster, namespace) (count by (cluster, namespace, version) (postrider_build_info)) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Processes run with {{ $value }} different configuration files"
          description: "A process was not reloaded, refused the new file, or reads another file."
          runbook_url: docs/runbooks.md#processes-have-different-configurations
      - alert: PostriderStorageErrors
        expr: >-
          increase(postrider_storage_background_errors_total[15m]) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "The database on {{ $labels.instance }} cannot write"
          description: "A flush or a compaction failed. Acknowledged mail is safe in the log. Check the disk."
          runbook_url: docs/runbooks.md#the-database-cannot-write
      - alert: PostriderMilterFails
        expr: >-
          sum by (cluster, namespace, milter) (rate(postrider_milter_verdicts_total{verdict="failed"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Mail filter {{ $labels.milter }} does not answer"
          description: "Its default_action decides what happens to new mail meanwhile."
          runbook_url: docs/runbooks.md#a-mail-filter-does-not-answer
      - alert: PostriderQuarantine
        expr: >-
          sum by (cluster, namespace) (postrider_queue_quarantined_messages) > 0 or sum by (cluster, namespace) (increase(postrider_queue_commands_set_aside_total[1h])) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Mail was set aside because a process crashed each time it handled it"
          description: "Other mail is not affected. This is a fault in Postrider: please report it."
          runbook_url: docs/runbooks.md#mail-is-in-quarantine
      - alert: PostriderConsumerBehind
        expr: >-
          max by (cluster, namespace, consumer) (postrider_consumer_lag_seconds) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Consumer {{ $labels.consumer }} is {{ $value | humanizeDuration }} behind the event log"
          description: "Mail is not affected. It misses nothing until the log reaches events.size."
          runbook_url: docs/runbooks.md#a-consumer-of-events-is-behind
      - alert: PostriderConsumerMissedEvents
        expr: >-
          sum by (cluster, namespace, consumer) (increase(postrider_consumer_missed_events_total[1h])) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "Consumer {{ $labels.consumer }} has missed events"
          description: "The log reached events.size and dropped them before the consumer had them."
          runbook_url: docs/runbooks.md#a-consumer-of-events-is-behind
      - alert: PostriderWebhookDroppedEvents
        expr: >-
          sum by (cluster, namespace) (increase(postrider_webhook_dropped_events_total[1h])) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "Events were dropped because tenants' webhooks did not take them in time"
          description: "Mail and other webhooks are not affected. The log line webhook_events_dropped names the webhooks."
          runbook_url: docs/runbooks.md#webhooks-lose-events
      - alert: PostriderWebhookMissedEvents
        expr: >-
          sum by (cluster, namespace) (increase(postrider_webhook_missed_events_total[1h])) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "Tenants' webhooks have missed events"
          description: "The log reached events.size and dropped them before the scheduler had read them for the webhooks."
          runbook_url: docs/runbooks.md#webhooks-lose-events
      # Mail behind a rate limit looks stuck for a moment while the only deliverer restarts.
      - alert: PostriderMailStuck
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="mail_stuck"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Due mail has not moved for a minute"
          description: "No limit, suspension or back-off explains it. `postrider status` names the destinations."
          runbook_url: docs/runbooks.md#mail-is-stuck
      - alert: PostriderDataDamaged
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind=~"replica_damaged|message_damaged"}) > 0
        for: 0s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot read stored mail"
          description: "A replica is rebuilt from the others; a single node sets the messages aside. Check the disk."
          runbook_url: docs/runbooks.md#stored-mail-is-damaged
      - alert: PostriderDelivererFailing
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="deliverer_failing"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The deliverer {{ $labels.instance }} fails where others succeed"
          description: "The others do its work until its probes pass. Check its firewall, route and resolver."
          runbook_url: docs/runbooks.md#a-deliverer-fails-where-others-succeed
      - alert: PostriderSchedulerSlow
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="scheduler_slow"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A scheduler hangs, or is much slower than the others"
          description: "`postrider status` names it and the cause."
          runbook_url: docs/runbooks.md#a-scheduler-is-slow
      - alert: PostriderDelivererSlow
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="deliverer_slow"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A deliverer hangs, or is much slower than the others"
          description: "`postrider status` names it and the cause."
          runbook_url: docs/runbooks.md#a-deliverer-is-slow
      - alert: PostriderLinkDown
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="link_down"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach another node"
          description: "`postrider status` names both ends."
          runbook_url: docs/runbooks.md#a-link-between-two-nodes-is-down
      - alert: PostriderClockWrong
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="clock_wrong"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong"
          description: "The queue keeps its own time meanwhile. Check NTP."
          runbook_url: docs/runbooks.md#the-clock-was-wrong
      - alert: PostriderSuppressionOutdated
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="suppression_outdated"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The suppression list of {{ $labels.instance }} is out of date"
          description: "`postrider status` says whether mail waits, or is checked against the last known list."
          runbook_url: docs/runbooks.md#the-suppression-list-is-out-of-date
      - alert: PostriderStatisticsBehind
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="statistics_behind"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is behind with the delivery statistics"
          description: "Mail is not affected, but figures and reputation alerts are late. `postrider status` gives the reason."
          runbook_url: docs/runbooks.md#statistics-are-behind
      - alert: PostriderEventsDropped
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="events_dropped"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has dropped events that were not read yet"
          description: "The event log or the disk is full. `postrider status` names the reader."
          runbook_url: docs/runbooks.md#events-are-dropped-early
      - alert: PostriderNameServerDown
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="name_server_down"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The first name server of {{ $labels.instance }} does not answer"
          description: "Mail is not delayed while another one answers."
          runbook_url: docs/runbooks.md#a-name-server-is-down
      - alert: PostriderDomainsStalled
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="domains_stalled"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot verify sending domains or publish their keys"
          description: "Verified domains go on sending, and new ones wait. `postrider status` gives the reason."
          runbook_url: docs/runbooks.md#sending-domains-are-not-verified
      - alert: PostriderMailWillExpire
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="mail_will_expire"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "More mail waits than the daily budgets of its pool let out before it expires"
          description: "`postrider status` names the pool and the number of messages."
          runbook_url: docs/runbooks.md#a-mailing-will-expire
      - alert: PostriderStillSuspended
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="still_suspended"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A suspension without an end has lasted for over a day"
          description: "Its mail waits, and bounces after 30 days. `postrider suspensions` lists it."
          runbook_url: docs/runbooks.md#mail-is-still-suspended
      - alert: PostriderRenewalFailing
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="renewal_failing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The access token for a relay cannot be renewed"
          description: "Its mail waits once the old token has expired. `postrider status` has the issuer's answer."
          runbook_url: docs/runbooks.md#a-token-cannot-be-renewed
      - alert: PostriderOptOutsBypassed
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="opt_outs_bypassed"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Mail without a class goes to many people who have opted out"
          description: "It may be a newsletter without list fields. `postrider status` names the tenant."
          runbook_url: docs/runbooks.md#mail-goes-to-people-who-have-opted-out
      - alert: PostriderRelayEventsRefused
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="relay_events_refused"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The events of a relay have no valid signature"
          description: "Its bounces, complaints and unsubscribes suppress nobody. `postrider status` names the relay."
          runbook_url: docs/runbooks.md#the-events-of-a-relay-are-refused
      - alert: PostriderKeptMailDropped
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="kept_mail_dropped"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Kept mail is dropped before its time"
          description: "It has reached keep.size, or the disk is filling. Queued mail is not affected."
          runbook_url: docs/runbooks.md#kept-mail-is-dropped-early
      - alert: PostriderTrackingUnavailable
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="tracking_unavailable"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Opens and clicks are not tracked as asked"
          description: "Mail is delivered, and its links work. `postrider status` names the cause."
          runbook_url: docs/runbooks.md#opens-and-clicks-are-not-tracked
      - alert: PostriderPoolMissing
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="pool_missing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A stored tenant uses a pool that {{ $labels.instance }} does not have"
          description: "Its mail is sent from the default pool. `postrider config diff` names the tenants."
          runbook_url: docs/runbooks.md#a-pool-is-missing
      - alert: PostriderErasureOverdue
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="erasure_overdue"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "An erasure has not finished in time"
          description: "`postrider erasure list` and `postrider tenant list --state deleted` show what it waits for."
          runbook_url: docs/runbooks.md#an-erasure-is-overdue
      - alert: PostriderTenantOverShare
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="tenant_over_share"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A resource of {{ $labels.instance }} is short, and its largest user is being refused"
          description: "`postrider status` names the tenant and the resource."
          runbook_url: docs/runbooks.md#a-tenant-exceeds-its-share
      - alert: PostriderIdentityConflict
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="identity_conflict"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Two processes claim the same identity"
          description: "One of them is refused. `postrider status` names the node."
          runbook_url: docs/runbooks.md#a-machine-was-cloned
      - alert: PostriderNodeFenced
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="node_fenced"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A scheduler has less data than it acknowledged"
          description: "It takes no part until it is rebuilt. `postrider status` names it."
          runbook_url: docs/runbooks.md#a-machine-was-reverted-to-a-snapshot
      - alert: PostriderZoneMissing
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="zone_missing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A scheduler has no zone, but others have"
          description: "Losing one zone may stop a shard. `postrider cluster status` shows the zones."
          runbook_url: docs/runbooks.md#a-scheduler-has-no-zone
      # Not if another scheduler hears all leaders: then this one is only cut off.
      - alert: PostriderShardDown
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="shard_down"}) > 0
          unless on (cluster, namespace, instance) (postrider_cluster_shards_leaderless > 0 and on (cluster, namespace) postrider_cluster_shards_leaderless == 0)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A shard has no majority"
          description: "Its mail waits. `postrider status` names the shard and its silent nodes."
          runbook_url: docs/runbooks.md#a-shard-has-lost-its-majority
      - alert: PostriderBackupFailing
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="backup_failing"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A backup has failed, or the newest one is too old"
          description: "`postrider status` has the reason."
          runbook_url: docs/runbooks.md#backups-fail
      - alert: PostriderJournalBehind
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="journal_behind"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Recent changes have not reached the backup storage"
          description: "A restore would not know of them. Mail is not affected."
          runbook_url: docs/runbooks.md#the-backup-journal-is-behind
      - alert: PostriderSettingUnusable
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind=~"load_failed|listen_failed|server_failing|start_failed"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A file, port or server of the configuration cannot be used"
          description: "postrider status names it, with the cause."
          runbook_url: docs/runbooks.md#a-file-port-or-server-cannot-be-used
      - alert: PostriderMasterKeyUnsaved
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="master_key_unsaved"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A master key exists only on the schedulers' disks"
          description: "If they are lost, so are the DKIM keys of stored sending domains."
          runbook_url: docs/runbooks.md#the-master-key-has-no-backup
      - alert: PostriderMasterKeyMissing
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind="master_key_missing"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} lacks a master key"
          description: "Mail and webhooks that need it wait. `postrider secrets status` names the key."
          runbook_url: docs/runbooks.md#a-master-key-is-missing
      - alert: PostriderShortOfResources
        expr: >-
          sum by (cluster, namespace, instance) (postrider_problems{kind=~"memory_low|files_low"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is short of memory or files"
          description: "It takes less work until it has room again."
          runbook_url: docs/runbooks.md#a-process-is-short-of-memory-or-files
      # A customer's revoked credential leaves health good.
      - alert: PostriderApplicationRefused
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="application_refused"}) > 0
          and on (cluster, namespace) postrider_healthy == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Most requests of an application are refused"
          description: "Its mail is not accepted. `postrider status` names the application and the reason."
          runbook_url: docs/runbooks.md#an-application-is-refused
      - alert: PostriderDnsRecordWrong
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="dns_record_wrong"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "One of our DNS records is missing or wrong"
          description: "Receivers may refuse the mail, or file it as spam. `postrider status` names the record."
          runbook_url: docs/runbooks.md#one-of-our-dns-records-is-wrong
      - alert: PostriderUnsubscribeLinkBroken
        expr: >-
          sum by (cluster, namespace) (postrider_problems{kind="unsubscribe_link_broken"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Unsubscribe links do not work"
          description: "Recipients who cannot unsubscribe complain instead. `postrider status` gives the reason."
          runbook_url: docs/runbooks.md#unsubscribe-links-do-not-work
      # For the problems that have no alert of their own.
      - alert: PostriderDegraded
        expr: >-
          min by (cluster, namespace) (postrider_healthy) == 0
          unless on (cluster, namespace) ALERTS{alertname=~"Postrider.+",alertname!="PostriderDegraded"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Health is degraded"
          description: "`postrider status` names the problem and its runbook."
          runbook_url: docs/runbooks.md#health-is-degraded
