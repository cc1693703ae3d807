# yaml-language-server: $schema=postrider.schema.json
# Next hops of all kinds, chosen by recipient, by sender and by a table. docs/send/routes.md explains them.
#
#   postrider config check routes.yaml
#   postrider explain --from invoices@billing.example.com --to anna@example.org
hostname: mx.example.com

ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
  trusted_networks: [127.0.0.1/32]
  own_domains: [example.com, tickets.example.com, old.example.com]

routes:
  # Only folders that exist are mailboxes.
  - domain: example.com
    via: "maildir:/var/mail/%u"
    create: false
  - domain: tickets.example.com
    via: "https://app.example.com/mail"
    # token: file:/etc/postrider/tickets.token
  - domain: old.example.com
    via: "error:5.1.6 We have moved to example.com"

  # Instead of the default route. All conditions that are set must hold.
  - domain: "transport:billing"
    via: "[smtp.bank.example]:587"
    senders: [billing.example.com]
    # logins: [erp@example.com]
    # tenants: [accounting]
    # listeners: [smtp]
    # pools: [default]
    # How this route connects:
    # auth: true
    # credentials_table: logins
    # tls: {ciphers: "HIGH:!SHA1", certificate: /etc/postrider/tls/client.pem, key: /etc/postrider/tls/client.key}
    # when_blocked: ["[smtp.provider.example]:587"]

  # Only the table below leads here.
  - domain: "transport:archive"
    via: "program:/usr/bin/logger"
    arguments: [--tag, "mail for %u"]
    timeout: 30s
    memory: 256MiB

routing:
  recipient_tables: [transport]
  sender_tables: [relays]

tables:
  - name: transport
    entries:
      - "archive@example.com  archive"
      - "partner.example      smtp:[mx.partner.example]"
  - name: relays
    entries:
      - "@shop.example.com    [smtp.provider.example]:587"
  # - {name: both, type: first, tables: [transport, relays]}
