# yaml-language-server: $schema=postrider.schema.json
# Limits for incoming mail and connections. docs/receive/rates.md explains them.
#
#   postrider config check rates.yaml
#   postrider rates
hostname: mx.example.com

ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
      max_connections: 2000
  trusted_networks: [127.0.0.1/32, 192.0.2.0/24]
  own_domains: [example.com]

  # These limits apply to all ingresses together. Among entries with the same values of limit and by, the one with the most
  # specific match counts.
  rates:
    # For each client outside trusted_networks; a client is an IPv4 address or a /64 of IPv6.
    - limit: messages
      rate: 300/min
    - limit: recipients
      rate: 1000/min
    - limit: connections
      rate: 60/min
      # prefix_v4: 32
      # prefix_v6: 64
    # For all clients of one network together.
    - limit: messages
      match: 192.0.2.0/24
      rate: 50/hour burst 20
      reply: Your office sends too much, call 555-0199
    # For each address of the same network separately.
    - limit: bytes
      match: 192.0.2.0/24
      each: true
      rate: 1GiB/day
    # An exception for one address.
    - limit: messages
      match: 192.0.2.25
      rate: unlimited
    # For each login, from all addresses together. This limits how much spam a stolen password can send.
    - limit: recipients
      by: login
      rate: 500/hour
    # With warn_only the log shows whom the limit would affect, and nobody is refused.
    - limit: messages
      by: sender_domain
      rate: 100/min
      warn_only: true
  # What happens when no scheduler answers: accept (each thread then applies the limits by itself), or refuse.
  # rates_unanswered: accept

  # Pause before each reply to a client that has made as many errors as soft_errors says.
  # limits:
  #   error_delay: 1s

  # When a listener is nearly full, idle clients are disconnected sooner, so that others can connect.
  # stress:
  #   share: 80%
  #   command_timeout: 10s
  #   hard_errors: 1
  #   harmless_commands: 1

routes:
  # Where the mailboxes are.
  - {domain: example.com, via: "lmtp:unix:/run/dovecot/lmtp"}
