# promtool test rules deploy/prometheus/postrider.test.yaml: what fires for which figures, and what must not.
rule_files: [postrider.rules.yaml]
evaluation_interval: 1m
group_eval_order: [postrider-objective, postrider]
tests:
  - name: PostriderNoLeader
    interval: 1m
    input_series:
      - series: 'postrider_raft_has_leader{namespace="mail",shard="1",pod="a"}'
        values: 0x10
      - series: 'postrider_raft_has_leader{namespace="mail",shard="1",pod="b"}'
        values: 0x10
      - series: 'postrider_raft_has_leader{namespace="mail",shard="2",pod="a"}'
        values: 0x10
      - series: 'postrider_raft_has_leader{namespace="mail",shard="2",pod="b"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderNoLeader", alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", shard="1", severity="critical", alertname="PostriderNoLeader", alertstate="firing"}'
            value: 1
  - name: PostriderLeaderFlapping
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="leader_flapping"}'
        values: 1x10
      - series: 'postrider_problems{namespace="well",kind="leader_flapping"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderLeaderFlapping", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderLeaderFlapping", alertstate="firing"}'
            value: 1
  - name: PostriderTargetDown
    interval: 1m
    input_series:
      - series: 'up{namespace="mail",job="mail/postrider",instance="a"}'
        values: 0x10
      - series: 'up{namespace="mail",job="mail/postrider",instance="b"}'
        values: 1x10
      - series: 'up{namespace="mail",job="other",instance="c"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderTargetDown", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", job="mail/postrider", instance="a", severity="critical", alertname="PostriderTargetDown", alertstate="firing"}'
            value: 1
  - name: PostriderQuorumAtRisk
    interval: 1m
    input_series:
      - series: 'postrider_raft_voters{namespace="mail",shard="1",pod="a",state="down"}'
        values: 1x10
      - series: 'postrider_raft_voters{namespace="mail",shard="1",pod="b",state="down"}'
        values: 0x10
      - series: 'postrider_raft_voters{namespace="mail",shard="2",pod="b",state="down"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderQuorumAtRisk", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", shard="1", severity="warning", alertname="PostriderQuorumAtRisk", alertstate="firing"}'
            value: 1
  - name: PostriderShardUnreachable
    interval: 1m
    input_series:
      - series: 'postrider_cluster_shards_leaderless{namespace="mail",pod="a"}'
        values: 1x10
      - series: 'postrider_cluster_shards_leaderless{namespace="cut",pod="a"}'
        values: 9x10
      - series: 'postrider_cluster_shards_leaderless{namespace="cut",pod="b"}'
        values: 0x10
      - series: 'postrider_cluster_shards_leaderless{namespace="cut",pod="c"}'
        values: 0x10
      - series: 'postrider_cluster_shards_leaderless{namespace="told",pod="a"}'
        values: 1x10
      - series: 'postrider_raft_has_leader{namespace="told",shard="1",pod="a"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderShardUnreachable", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="critical", alertname="PostriderShardUnreachable", alertstate="firing"}'
            value: 1
  - name: PostriderTooFewCopies
    interval: 1m
    input_series:
      - series: 'postrider_cluster_shards_short_of_copies{namespace="mail",pod="a"}'
        values: 2x40
      - series: 'postrider_cluster_shards_short_of_copies{namespace="healed",pod="a"}'
        values: 2x20 0x20
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderTooFewCopies", alertstate="firing"}
        eval_time: 35m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderTooFewCopies", alertstate="firing"}'
            value: 1
  - name: PostriderMovesDoNotEnd
    interval: 1m
    input_series:
      - series: 'postrider_cluster_shards_moving{namespace="mail",pod="a"}'
        values: 1x400
      - series: 'postrider_cluster_shards_moving{namespace="growing",pod="a"}'
        values: 0x100 3x300
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderMovesDoNotEnd", alertstate="firing"}
        eval_time: 370m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderMovesDoNotEnd", alertstate="firing"}'
            value: 1
  - name: PostriderReplicaBehind
    interval: 1m
    input_series:
      - series: 'postrider_raft_peer_lag_entries{namespace="mail",shard="1",peer="queue-2"}'
        values: 20000x20
      - series: 'postrider_raft_peer_lag_entries{namespace="mail",shard="2",peer="queue-2"}'
        values: 20x20
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderReplicaBehind", alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", shard="1", peer="queue-2", severity="warning", alertname="PostriderReplicaBehind", alertstate="firing"}'
            value: 1
  - name: PostriderCommitSlow
    interval: 1m
    input_series:
      - series: 'postrider_raft_commit_duration_seconds_bucket{namespace="mail",le="0.25"}'
        values: 0+50x30
      - series: 'postrider_raft_commit_duration_seconds_bucket{namespace="mail",le="0.5"}'
        values: 0+100x30
      - series: 'postrider_raft_commit_duration_seconds_bucket{namespace="mail",le="+Inf"}'
        values: 0+100x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderCommitSlow", alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderCommitSlow", alertstate="firing"}'
            value: 1
  - name: PostriderDispatchLate
    interval: 1m
    input_series:
      - series: 'postrider_scheduler_lateness_seconds_bucket{namespace="mail",le="30"}'
        values: 0+50x30
      - series: 'postrider_scheduler_lateness_seconds_bucket{namespace="mail",le="60"}'
        values: 0+100x30
      - series: 'postrider_scheduler_lateness_seconds_bucket{namespace="mail",le="+Inf"}'
        values: 0+100x30
      - series: 'postrider_scheduler_wanted_connections{namespace="mail",source_pool="default"}'
        values: 500x30
      - series: 'postrider_delivery_connections_capacity{namespace="mail",source_pool="default"}'
        values: 500x30
      - series: 'postrider_scheduler_lateness_seconds_bucket{namespace="paced",le="30"}'
        values: 0+50x30
      - series: 'postrider_scheduler_lateness_seconds_bucket{namespace="paced",le="60"}'
        values: 0+100x30
      - series: 'postrider_scheduler_lateness_seconds_bucket{namespace="paced",le="+Inf"}'
        values: 0+100x30
      - series: 'postrider_scheduler_wanted_connections{namespace="paced",source_pool="default"}'
        values: 4x30
      - series: 'postrider_delivery_connections_capacity{namespace="paced",source_pool="default"}'
        values: 500x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDispatchLate", alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderDispatchLate", alertstate="firing"}'
            value: 1
  - name: PostriderReadyOldest
    interval: 1m
    input_series:
      - series: 'postrider_queue_oldest_message_age_seconds{namespace="mail",state="unthrottled"}'
        values: 0+60x15
      - series: 'postrider_queue_oldest_message_age_seconds{namespace="well",state="unthrottled"}'
        values: 200x15
      - series: 'postrider_queue_oldest_message_age_seconds{namespace="well",state="ready"}'
        values: 0+60x15
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderReadyOldest", alertstate="firing"}
        eval_time: 5m
      - expr: ALERTS{alertname="PostriderReadyOldest", alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderReadyOldest", alertstate="firing"}'
            value: 1
  - name: PostriderDeliveryPaused
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="delivery_paused"}'
        values: 1x30
      - series: 'postrider_problems{namespace="well",kind="delivery_paused"}'
        values: 0x20 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDeliveryPaused", alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderDeliveryPaused", alertstate="firing"}'
            value: 1
  - name: PostriderNoDelivery
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="no_delivery"}'
        values: 1x30
      - series: 'postrider_deliveries_total{namespace="mail",instance="a",result="delivered"}' # to its own mailboxes
        values: 0+9x30
      - series: 'postrider_problems{namespace="well",instance="a",kind="no_delivery"}'
        values: 1x30
      - series: 'postrider_deliveries_total{namespace="well",instance="b",result="delivered"}'
        values: 0+9x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderNoDelivery", alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="critical", alertname="PostriderNoDelivery", alertstate="firing"}'
            value: 1
  - name: PostriderNoDeliverer
    interval: 1m
    input_series:
      - series: 'postrider_scheduler_wanted_connections{namespace="mail",source_pool="bulk"}'
        values: 7x10
      - series: 'postrider_scheduler_wanted_connections{namespace="mail",source_pool="default"}'
        values: 7x10
      - series: 'postrider_delivery_connections_capacity{namespace="mail",source_pool="bulk"}'
        values: 0x10
      - series: 'postrider_delivery_connections_capacity{namespace="mail",source_pool="default"}'
        values: 500x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderNoDeliverer", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", source_pool="bulk", severity="critical", alertname="PostriderNoDeliverer", alertstate="firing"}'
            value: 1
  - name: PostriderQueueGrowing
    interval: 1m
    input_series:
      - series: 'postrider_queue_messages{namespace="mail",state="scheduled"}'
        values: 1000+10x80
      - series: 'postrider_queue_enqueued_total{namespace="mail",origin="smtp"}'
        values: 0+20x80
      - series: 'postrider_queue_dequeued_total{namespace="mail",reason="delivered"}'
        values: 0+10x80
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderQueueGrowing", alertstate="firing"}
        eval_time: 70m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderQueueGrowing", alertstate="firing"}'
            value: 1
  - name: PostriderDeferralSpike
    interval: 1m
    input_series:
      - series: 'postrider_deliveries_total{namespace="mail",provider="google",result="deferred"}'
        values: 0+400x30
      - series: 'postrider_deliveries_total{namespace="mail",provider="google",result="delivered"}'
        values: 0+600x30
      - series: 'postrider_deliveries_total{namespace="mail",provider="other",result="delivered"}'
        values: 0+9000x30
      - series: 'postrider_deliveries_total{namespace="few",provider="other",result="deferred"}'
        values: 0+4x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDeferralSpike", alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", provider="google", severity="warning", alertname="PostriderDeferralSpike", alertstate="firing"}'
            value: 1
  - name: PostriderBounceSpike
    interval: 1m
    input_series:
      - series: 'postrider_deliveries_total{namespace="mail",result="bounced"}'
        values: 0+100x30
      - series: 'postrider_deliveries_total{namespace="mail",result="delivered"}'
        values: 0+900x30
      - series: 'postrider_deliveries_total{namespace="well",result="bounced"}'
        values: 0+1x30
      - series: 'postrider_deliveries_total{namespace="well",result="delivered"}'
        values: 0+900x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderBounceSpike", alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderBounceSpike", alertstate="firing"}'
            value: 1
  - name: PostriderBlocked
    interval: 1m
    input_series:
      - series: 'postrider_delivery_responses_total{namespace="mail",provider="google",code="5.7"}'
        values: 0+100x30
      - series: 'postrider_delivery_responses_total{namespace="mail",provider="google",code="2.0"}'
        values: 0+900x30
      - series: 'postrider_delivery_responses_total{namespace="mail",provider="other",code="2.0"}'
        values: 0+9000x30
      - series: 'postrider_delivery_responses_total{namespace="well",provider="other",code="5.1"}'
        values: 0+900x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderBlocked", alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", provider="google", severity="warning", alertname="PostriderBlocked", alertstate="firing"}'
            value: 1
  - name: PostriderIngressBackpressure
    interval: 1m
    input_series:
      - series: 'postrider_ingress_backpressure{namespace="mail",reason="disk",pod="a"}'
        values: 1x10
      - series: 'postrider_ingress_backpressure{namespace="mail",reason="memory",pod="a"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderIngressBackpressure", alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", reason="disk", severity="critical", alertname="PostriderIngressBackpressure", alertstate="firing"}'
            value: 1
  - name: PostriderDiskFull
    interval: 1m
    input_series:
      - series: 'postrider_storage_bytes{namespace="mail",instance="a",kind="free"}'
        values: 200000000-1000000x100
      - series: 'postrider_storage_bytes{namespace="mail",instance="b",kind="free"}'
        values: 200000000x100
      - series: 'postrider_storage_bytes{namespace="mail",instance="deleted",kind="free"}'
        values: 200000000-1000000x60 stale
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDiskFull", alertstate="firing"}
        eval_time: 90m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", kind="free", severity="critical", alertname="PostriderDiskFull", alertstate="firing"}'
            value: 1
  - name: PostriderWriteStall
    interval: 1m
    input_series:
      - series: 'postrider_storage_write_stall{namespace="mail",instance="a"}'
        values: 1x10
      - series: 'postrider_storage_write_stall{namespace="mail",instance="b"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderWriteStall", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderWriteStall", alertstate="firing"}'
            value: 1
  - name: PostriderCertificateExpiry
    interval: 1m
    input_series:
      - series: 'postrider_tls_certificate_not_after_timestamp_seconds{namespace="mail",name="main"}'
        values: 900000x200
      - series: 'postrider_tls_certificate_not_after_timestamp_seconds{namespace="mail",name="good"}'
        values: 9000000x200
      - series: 'postrider_tls_certificate_not_after_timestamp_seconds{namespace="mail",name="other"}'
        values: 0x200
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderCertificateExpiry", alertstate="firing"}
        eval_time: 2h
        exp_samples:
          - labels: 'ALERTS{namespace="mail", name="main", severity="warning", alertname="PostriderCertificateExpiry", alertstate="firing"}'
            value: 1
  - name: PostriderConfigReloadFailed
    interval: 1m
    input_series:
      - series: 'postrider_config_reloads_total{namespace="mail",instance="a",result="failed"}'
        values: 0x5 1x10
      - series: 'postrider_config_reloads_total{namespace="mail",instance="a",result="ok"}'
        values: 0+1x20
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderConfigReloadFailed", alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", result="failed", severity="warning", alertname="PostriderConfigReloadFailed", alertstate="firing"}'
            value: 1
  - name: PostriderBusRefused
    interval: 1m
    input_series:
      - series: 'postrider_bus_refused_total{namespace="mail",reason="unknown_key"}'
        values: 0+1x30
      - series: 'postrider_bus_refused_total{namespace="mail",reason="spoofed"}'
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderBusRefused", alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", reason="unknown_key", severity="warning", alertname="PostriderBusRefused", alertstate="firing"}'
            value: 1
  - name: PostriderSourceDown
    interval: 1m
    input_series:
      - series: 'postrider_source_up{namespace="mail",source="ip-1",pod="a"}'
        values: 0x10
      - series: 'postrider_source_up{namespace="mail",source="ip-2",pod="a"}'
        values: 0x10
      - series: 'postrider_source_up{namespace="mail",source="ip-2",pod="b"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderSourceDown", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", source="ip-1", severity="warning", alertname="PostriderSourceDown", alertstate="firing"}'
            value: 1
  - name: PostriderSourceBlocked
    interval: 1m
    input_series:
      - series: 'postrider_silences{namespace="mail",about="source",pod="a"}'
        values: 0x20
      - series: 'postrider_silences{namespace="mail",about="source",pod="b"}'
        values: 1x20
      - series: 'postrider_silences{namespace="well",about="source",pod="c"}'
        values: 1x10 0x10
      - series: 'postrider_silences{namespace="well",about="sender",pod="c"}'
        values: 1x20
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderSourceBlocked", alertstate="firing"}
        eval_time: 17m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderSourceBlocked", alertstate="firing"}'
            value: 1
  - name: PostriderReplyAlert
    interval: 1m
    input_series:
      - series: 'postrider_silences{namespace="mail",about="alert",pod="a"}'
        values: 1x5
      - series: 'postrider_silences{namespace="well",about="sender",pod="c"}'
        values: 1x5
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderReplyAlert", alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderReplyAlert", alertstate="firing"}'
            value: 1
  - name: PostriderConfigSkew
    interval: 1m
    input_series:
      - series: 'postrider_config_info{namespace="mail",hash="aa",pod="a"}'
        values: 1x20
      - series: 'postrider_config_info{namespace="mail",hash="bb",pod="b"}'
        values: 1x20
      - series: 'postrider_config_info{namespace="well",hash="aa",pod="c"}'
        values: 1x20
      - series: 'postrider_config_info{namespace="well",hash="aa",pod="d"}'
        values: 1x20
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderConfigSkew", alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderConfigSkew", alertstate="firing"}'
            value: 1
  - name: PostriderStorageErrors
    interval: 1m
    input_series:
      - series: 'postrider_storage_background_errors_total{namespace="mail",instance="a"}'
        values: 0x5 1x10
      - series: 'postrider_storage_background_errors_total{namespace="mail",instance="b"}'
        values: 3x15
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderStorageErrors", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="critical", alertname="PostriderStorageErrors", alertstate="firing"}'
            value: 1
  - name: PostriderMilterFails
    interval: 1m
    input_series:
      - series: 'postrider_milter_verdicts_total{namespace="mail",instance="a",milter="rspamd",verdict="failed"}'
        values: 0+6x30
      - series: 'postrider_milter_verdicts_total{namespace="mail",instance="a",milter="opendkim",verdict="accepted"}'
        values: 0+600x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderMilterFails", alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", milter="rspamd", severity="warning", alertname="PostriderMilterFails", alertstate="firing"}'
            value: 1

  - name: PostriderQuarantine
    interval: 1m
    input_series:
      - series: 'postrider_queue_quarantined_messages{namespace="mail",instance="a"}'
        values: 0x5 1x10
      - series: 'postrider_queue_quarantined_messages{namespace="well",instance="b"}'
        values: 0x15
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderQuarantine", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderQuarantine", alertstate="firing"}'
            value: 1

  - name: PostriderConsumerBehind
    interval: 1m
    input_series:
      - series: 'postrider_consumer_lag_seconds{namespace="mail",instance="a",consumer="shop"}'
        values: 0+60x30
      - series: 'postrider_consumer_lag_seconds{namespace="mail",instance="a",consumer="archive"}'
        values: 1x30
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderConsumerBehind", alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", consumer="shop", severity="warning", alertname="PostriderConsumerBehind", alertstate="firing"}'
            value: 1

  - name: PostriderConsumerMissedEvents
    interval: 1m
    input_series:
      - series: 'postrider_consumer_missed_events_total{namespace="mail",instance="a",consumer="shop"}'
        values: 0x5 700x10
      - series: 'postrider_consumer_missed_events_total{namespace="mail",instance="a",consumer="archive"}'
        values: 0x15
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderConsumerMissedEvents", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", consumer="shop", severity="critical", alertname="PostriderConsumerMissedEvents", alertstate="firing"}'
            value: 1

  - name: PostriderWebhookDroppedEvents
    interval: 1m
    input_series:
      - series: 'postrider_webhook_dropped_events_total{namespace="mail",instance="a"}'
        values: 0x5 700x10
      - series: 'postrider_webhook_dropped_events_total{namespace="calm",instance="b"}'
        values: 9x15
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderWebhookDroppedEvents", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderWebhookDroppedEvents", alertstate="firing"}'
            value: 1

  - name: PostriderWebhookMissedEvents
    interval: 1m
    input_series:
      - series: 'postrider_webhook_missed_events_total{namespace="mail",instance="a"}'
        values: 0x5 700x10
      - series: 'postrider_webhook_missed_events_total{namespace="calm",instance="b"}'
        values: 9x15
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderWebhookMissedEvents", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="critical", alertname="PostriderWebhookMissedEvents", alertstate="firing"}'
            value: 1

  - name: PostriderMailStuck
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="mail_stuck"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="mail",instance="b",kind="certificate_expired"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderMailStuck", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="critical", alertname="PostriderMailStuck", alertstate="firing"}'
            value: 1

  - name: PostriderDataDamaged
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="replica_damaged"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="mail",instance="b",kind="certificate_expired"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDataDamaged", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="critical", alertname="PostriderDataDamaged", alertstate="firing"}'
            value: 1

  - name: PostriderDelivererFailing
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="deliverer_failing"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="mail",instance="b",kind="certificate_expired"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDelivererFailing", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderDelivererFailing", alertstate="firing"}'
            value: 1

  - name: PostriderSchedulerSlow
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="scheduler_slow"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderSchedulerSlow", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderSchedulerSlow", alertstate="firing"}'
            value: 1

  - name: PostriderDelivererSlow
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="deliverer_slow"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDelivererSlow", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderDelivererSlow", alertstate="firing"}'
            value: 1

  - name: PostriderLinkDown
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="link_down"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="mail",instance="b",kind="certificate_expired"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderLinkDown", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderLinkDown", alertstate="firing"}'
            value: 1

  - name: PostriderSuppressionOutdated
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="suppression_outdated"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderSuppressionOutdated", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderSuppressionOutdated", alertstate="firing"}'
            value: 1

  - name: PostriderStatisticsBehind
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="statistics_behind"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderStatisticsBehind", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderStatisticsBehind", alertstate="firing"}'
            value: 1

  - name: PostriderEventsDropped
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="events_dropped"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderEventsDropped", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderEventsDropped", alertstate="firing"}'
            value: 1

  - name: PostriderNameServerDown
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="name_server_down"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderNameServerDown", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderNameServerDown", alertstate="firing"}'
            value: 1

  - name: PostriderDomainsStalled
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="domains_stalled"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDomainsStalled", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderDomainsStalled", alertstate="firing"}'
            value: 1

  - name: PostriderMailWillExpire
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="mail_will_expire"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderMailWillExpire", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderMailWillExpire", alertstate="firing"}'
            value: 1

  - name: PostriderStillSuspended
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="still_suspended"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderStillSuspended", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderStillSuspended", alertstate="firing"}'
            value: 1

  - name: PostriderRenewalFailing
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="renewal_failing"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderRenewalFailing", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderRenewalFailing", alertstate="firing"}'
            value: 1

  - name: PostriderOptOutsBypassed
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="opt_outs_bypassed"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderOptOutsBypassed", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderOptOutsBypassed", alertstate="firing"}'
            value: 1

  - name: PostriderRelayEventsRefused
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="relay_events_refused"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderRelayEventsRefused", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderRelayEventsRefused", alertstate="firing"}'
            value: 1

  - name: PostriderKeptMailDropped
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="kept_mail_dropped"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderKeptMailDropped", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderKeptMailDropped", alertstate="firing"}'
            value: 1

  - name: PostriderTrackingUnavailable
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="tracking_unavailable"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderTrackingUnavailable", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderTrackingUnavailable", alertstate="firing"}'
            value: 1

  - name: PostriderPoolMissing
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="pool_missing"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderPoolMissing", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderPoolMissing", alertstate="firing"}'
            value: 1

  - name: PostriderErasureOverdue
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="erasure_overdue"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderErasureOverdue", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderErasureOverdue", alertstate="firing"}'
            value: 1

  - name: PostriderTenantOverShare
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="tenant_over_share"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderTenantOverShare", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderTenantOverShare", alertstate="firing"}'
            value: 1

  - name: PostriderIdentityConflict
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="identity_conflict"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderIdentityConflict", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="critical", alertname="PostriderIdentityConflict", alertstate="firing"}'
            value: 1

  - name: PostriderNodeFenced
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="node_fenced"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderNodeFenced", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="critical", alertname="PostriderNodeFenced", alertstate="firing"}'
            value: 1

  - name: PostriderZoneMissing
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="zone_missing"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderZoneMissing", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderZoneMissing", alertstate="firing"}'
            value: 1

  - name: PostriderShardDown
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="walled",instance="a",kind="shard_down"}'
        values: 1x30
      - series: 'postrider_cluster_shards_leaderless{namespace="walled",instance="a"}'
        values: 2x30
      - series: 'postrider_cluster_shards_leaderless{namespace="walled",instance="b"}'
        values: 0x30
      - series: 'postrider_problems{namespace="mail",instance="a",kind="shard_down"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderShardDown", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="critical", alertname="PostriderShardDown", alertstate="firing"}'
            value: 1

  - name: PostriderBackupFailing
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="backup_failing"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderBackupFailing", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderBackupFailing", alertstate="firing"}'
            value: 1

  - name: PostriderJournalBehind
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="journal_behind"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderJournalBehind", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderJournalBehind", alertstate="firing"}'
            value: 1

  - name: PostriderSettingUnusable
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="load_failed"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderSettingUnusable", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderSettingUnusable", alertstate="firing"}'
            value: 1

  - name: PostriderMasterKeyUnsaved
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="master_key_unsaved"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderMasterKeyUnsaved", alertstate="firing"}
        eval_time: 9m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderMasterKeyUnsaved", alertstate="firing"}'
            value: 1

  - name: PostriderMasterKeyMissing
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="master_key_missing"}'
        values: 0x2 1x8
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderMasterKeyMissing", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="critical", alertname="PostriderMasterKeyMissing", alertstate="firing"}'
            value: 1

  - name: PostriderClockWrong
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="clock_wrong"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="mail",instance="b",kind="certificate_expired"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderClockWrong", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderClockWrong", alertstate="firing"}'
            value: 1

  - name: PostriderShortOfResources
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",instance="a",kind="files_low"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="mail",instance="b",kind="certificate_expired"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderShortOfResources", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", instance="a", severity="warning", alertname="PostriderShortOfResources", alertstate="firing"}'
            value: 1

  - name: PostriderMailRefused
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="mail_refused"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="well",kind="mail_refused"}'
        values: 0x6 1x4
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderMailRefused", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderMailRefused", alertstate="firing"}'
            value: 1

  - name: PostriderProviderDeferring
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="provider_deferring"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="well",kind="provider_deferring"}'
        values: 0x6 1x4
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderProviderDeferring", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderProviderDeferring", alertstate="firing"}'
            value: 1

  - name: PostriderComplaintRate
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="complaint_rate"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="well",kind="complaint_rate"}'
        values: 0x6 1x4
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderComplaintRate", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderComplaintRate", alertstate="firing"}'
            value: 1

  - name: PostriderComplaintRateCritical
    interval: 1m
    input_series:
      - series: 'postrider_provider_complaint_ratio{namespace="mail",provider="yahoo"}'
        values: 0.002x2 0.0026x8
      - series: 'postrider_provider_complaint_ratio{namespace="well",provider="yahoo"}'
        values: 0.002x6 0.0026x4
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderComplaintRateCritical", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", provider="yahoo", severity="critical", alertname="PostriderComplaintRateCritical", alertstate="firing"}'
            value: 1

  - name: PostriderGuardActed
    interval: 1m
    input_series:
      - series: 'postrider_guard_suspensions{namespace="mail",action="slowed"}'
        values: 0x2 2x8
      - series: 'postrider_guard_suspensions{namespace="well",action="slowed"}'
        values: 0x6 2x4
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderGuardActed", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", action="slowed", severity="warning", alertname="PostriderGuardActed", alertstate="firing"}'
            value: 1

  - name: PostriderGuardFailing
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="guard_failing"}'
        values: 0x2 1x8
      - series: 'postrider_problems{namespace="well",kind="guard_failing"}'
        values: 0x6 1x4
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderGuardFailing", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderGuardFailing", alertstate="firing"}'
            value: 1
  - name: PostriderNoIngress
    interval: 1m
    input_series:
      - series: 'postrider_bus_peers{namespace="mail",role="ingress"}'
        values: 0x10
      - series: 'postrider_bus_peers{namespace="well",role="ingress",pod="a"}'
        values: 0x10
      - series: 'postrider_bus_peers{namespace="well",role="ingress",pod="b"}'
        values: 2x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderNoIngress", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="critical", alertname="PostriderNoIngress", alertstate="firing"}'
            value: 1
  - name: PostriderNoScheduler
    interval: 1m
    input_series:
      - series: 'postrider_build_info{namespace="mail",role="ingress"}'
        values: 1x10
      - series: 'postrider_build_info{namespace="well",role="ingress"}'
        values: 1x10
      - series: 'postrider_build_info{namespace="well",role="scheduler"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderNoScheduler", alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="critical", alertname="PostriderNoScheduler", alertstate="firing"}'
            value: 1
  - name: PostriderTransactionalMailLate
    interval: 1m
    input_series:
      - series: 'postrider_objective_messages_total{namespace="fast",class="transactional",result="on_time"}'
        values: 0+100x60 6000+0x19 6100+100x40
      - series: 'postrider_objective_messages_total{namespace="fast",class="transactional",result="late"}'
        values: 0x60 0+100x19 1900x40
      - series: 'postrider_objective_ratio{namespace="fast"}'
        values: 0.99x120
      - series: 'postrider_objective_messages_total{namespace="slow",class="transactional",result="on_time"}'
        values: 0+92x120
      - series: 'postrider_objective_messages_total{namespace="slow",class="transactional",result="late"}'
        values: 0+8x120
      - series: 'postrider_objective_ratio{namespace="slow"}'
        values: 0.99x120
      - series: 'postrider_objective_messages_total{namespace="lenient",class="transactional",result="on_time"}'
        values: 0+92x120
      - series: 'postrider_objective_messages_total{namespace="lenient",class="transactional",result="late"}'
        values: 0+8x120
      - series: 'postrider_objective_ratio{namespace="lenient"}'
        values: 0.9x120
      - series: 'postrider_objective_messages_total{namespace="bulk",class="bulk",result="on_time"}'
        values: 0x120
      - series: 'postrider_objective_messages_total{namespace="bulk",class="bulk",result="late"}'
        values: 0+100x120
      - series: 'postrider_objective_ratio{namespace="bulk"}'
        values: 0.99x120
      - series: 'postrider_objective_messages_total{namespace="few",class="transactional",result="on_time"}'
        values: 0x120
      - series: 'postrider_objective_messages_total{namespace="few",class="transactional",result="late"}'
        values: 0x60 2x60
      - series: 'postrider_objective_ratio{namespace="few"}'
        values: 0.99x120
      - series: 'postrider_problems{namespace="waiting",kind="mail_late"}'
        values: 0x100 1x20
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderTransactionalMailLate", alertstate="firing"}
        eval_time: 60m
        exp_samples:
          - labels: 'ALERTS{namespace="slow", severity="critical", alertname="PostriderTransactionalMailLate", alertstate="firing"}'
            value: 1
      - expr: ALERTS{alertname="PostriderTransactionalMailLate", alertstate="firing"}
        eval_time: 75m
        exp_samples:
          - labels: 'ALERTS{namespace="fast", severity="critical", alertname="PostriderTransactionalMailLate", alertstate="firing"}'
            value: 1
          - labels: 'ALERTS{namespace="slow", severity="critical", alertname="PostriderTransactionalMailLate", alertstate="firing"}'
            value: 1
      - expr: ALERTS{alertname="PostriderTransactionalMailLate", alertstate="firing"}
        eval_time: 120m
        exp_samples:
          - labels: 'ALERTS{namespace="slow", severity="critical", alertname="PostriderTransactionalMailLate", alertstate="firing"}'
            value: 1
          - labels: 'ALERTS{namespace="waiting", severity="critical", alertname="PostriderTransactionalMailLate", alertstate="firing"}'
            value: 1
  - name: PostriderErrorBudgetBurn
    interval: 1m
    input_series:
      - series: 'postrider_objective_messages_total{namespace="mail",class="transactional",result="on_time"}'
        values: 0+97x90
      - series: 'postrider_objective_messages_total{namespace="mail",class="transactional",result="late"}'
        values: 0+3x90
      - series: 'postrider_objective_ratio{namespace="mail"}'
        values: 0.99x90
      - series: 'postrider_objective_messages_total{namespace="well",class="transactional",result="on_time"}'
        values: 0+99x90
      - series: 'postrider_objective_messages_total{namespace="well",class="transactional",result="late"}'
        values: 0+1x90
      - series: 'postrider_objective_ratio{namespace="well"}'
        values: 0.99x90
      - series: 'postrider_objective_messages_total{namespace="paged",class="transactional",result="on_time"}'
        values: 0+50x90
      - series: 'postrider_objective_messages_total{namespace="paged",class="transactional",result="late"}'
        values: 0+50x90
      - series: 'postrider_objective_ratio{namespace="paged"}'
        values: 0.99x90
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderErrorBudgetBurn", alertstate="firing"}
        eval_time: 90m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderErrorBudgetBurn", alertstate="firing"}'
            value: 1
  - name: PostriderApplicationRefused
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="application_refused"}'
        values: 1x10
      - series: 'postrider_healthy{namespace="mail"}'
        values: 0x10
      - series: 'postrider_problems{namespace="well",kind="application_refused"}'
        values: 1x10
      - series: 'postrider_healthy{namespace="well"}'
        values: 1x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderApplicationRefused", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="critical", alertname="PostriderApplicationRefused", alertstate="firing"}'
            value: 1
  - name: PostriderDnsRecordWrong
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="dns_record_wrong"}'
        values: 1x10
      - series: 'postrider_problems{namespace="well",kind="dns_record_wrong"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDnsRecordWrong", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderDnsRecordWrong", alertstate="firing"}'
            value: 1
  - name: PostriderUnsubscribeLinkBroken
    interval: 1m
    input_series:
      - series: 'postrider_problems{namespace="mail",kind="unsubscribe_link_broken"}'
        values: 1x10
      - series: 'postrider_problems{namespace="well",kind="unsubscribe_link_broken"}'
        values: 0x10
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderUnsubscribeLinkBroken", alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderUnsubscribeLinkBroken", alertstate="firing"}'
            value: 1
  - name: PostriderDegraded
    interval: 1m
    input_series:
      - series: 'postrider_healthy{namespace="mail",pod="a"}'
        values: 0x20
      - series: 'postrider_healthy{namespace="mail",pod="b"}'
        values: 1x20
      - series: 'postrider_healthy{namespace="told"}'
        values: 0x20
      - series: 'postrider_bus_peers{namespace="told",role="ingress"}'
        values: 0x20
    promql_expr_test:
      - expr: ALERTS{alertname="PostriderDegraded", alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{namespace="mail", severity="warning", alertname="PostriderDegraded", alertstate="firing"}'
            value: 1
