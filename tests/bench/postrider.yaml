# Postrider as tests/bench measures it: durable before every 250, loopback only, logs as in use.
hostname: relay.bench.example
one_process: true
data_dir: ${env:PEERBENCH}/mnt/postrider
ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2500
      max_connections: 4096
      max_connections_per_client: 4096
  trusted_networks: [127.0.0.1/32]
  limits:
    message_size: 50MiB
queue:
  shards: 2
delivery:
  tls: none
routes:
  - domain: slow.example
    via: "[127.0.0.3]:2525"
  - domain: "*"
    via: "[127.0.0.2]:2525"
limits:
  # Postfix is given 50 connections to a destination (conf/postfix-tuned).
  - destination: "*"
    connections: 50
