# yaml-language-server: $schema=postrider.schema.json
# Whose mail it is: tenant, class, campaign and pool of messages. docs/send/tenants.md explains them.
#
#   postrider config check tenants.yaml
#   postrider explain --to ann@example.net --listener apps
hostname: mx.example.com

ingress:
  listeners:
    # For programs that send codes and receipts: their mail goes first.
    - name: apps
      address: 127.0.0.1:2525
      class: transactional
      tenant: shop
      # campaign: receipts
      # pool: receipts
    # For people with a mailbox. They can name a campaign in the header, and nothing else.
    - name: submission
      address: 127.0.0.1:5587
      # Logins need a certificate and a file of users: submission.yaml has both.
      # kind: submission
      may_set: [campaign]
  trusted_networks: [127.0.0.1/32]
  # With kind: submission above, logins have marks too.
  # auth:
  #   users: /etc/postrider/users
  #   logins:
  #     - login: newsletter@example.com
  #       tenant: marketing
  #       class: bulk
  #       pool: newsletters
  #     # This program sends for all customers, and names each in X-Tenant.
  #     - login: crm@example.com
  #       may_set: [tenant, class, campaign, pool]
  # The header fields that name them. These are the defaults.
  header_fields:
    tenant: [X-Tenant]
    class: [X-Class]
    campaign: [X-Campaign, X-Job]
    pool: [X-Pool, X-Virtual-MTA]
    # Likewise for the sender's own data, which comes back in events, and for the text that the unsubscribe link replaces.
    metadata: [X-Postrider-Metadata]
    tags: [X-Postrider-Tags]
    unsubscribe_placeholder: [X-Postrider-Unsubscribe]
    options: [X-Postrider-Options]
    # into_metadata: [X-Listmonk-Campaign]

sources:
  - {name: a, ipv4: 192.0.2.10}
  - {name: b, ipv4: 192.0.2.11}
pools:
  - {name: receipts, sources: [a]}
  - {name: newsletters, sources: [b]}

# What each may use of our way out. "*" is each one without an entry, by itself.
tenants:
  - {name: "*", connections: 10, quota: 50000/d, quota_reserve: 10%}
  - {name: shop, connections: 4, rate: 100/min}
# At one destination.
limits:
  - {destination: "*", connections: auto, connections_per_tenant: 5, rate_per_tenant: 60/min}
  - destination: bigmail.example
    connection_rate: 30/min
    learning: true # false: only these limits apply
    retry: [15m, 30m, 1h]
    lifetime: 12h
    timeouts: {connect: 10s, greeting: 1m, command: 1m, data: 1m, block: 1m, dot: 10m, idle: 30s, quit: 5s}

# How long mail is tried.
queue:
  lifetimes:
    - {class: transactional, lifetime: 2h}
    - {tenant: shop, lifetime: 1d}

# Delivery health, and the guard that stops a tenant or campaign with too many bounces or complaints: docs/send/reputation.md.
reputation:
  interval: 10s
  public_tenant_metrics: false
  health: {blocked: anywhere, deferrals: 20%, min_deferrals: 100, complaints: 0.08%, min_delivered: 1000}
  guard:
    enabled: false                 # needs statistics.enabled
    window: 1d
    min_recipients: 500
    min_complaints: 3
    slow: {bounces: 5%, complaints: 0.1%, rate: 10/min}
    suspend: {bounces: 10%, complaints: 0.3%}
    exempt_transactional: true
    exempt_tenants: []
