# yaml-language-server: $schema=postrider.schema.json
# Rules about content, copies, and Amavis as a filter before the queue. docs/receive/filters.md explains them.
#
#   postrider config check filters.yaml
hostname: mx.example.com

ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
      proxy_filter: amavis
      # xclient_networks: [10.0.0.5]
      # Instead of the settings of the whole ingress:
      # hostname: mx2.example.com
      # banner: mx2.example.com ESMTP
      # timeout: 30s
      # message_size: 10MiB
      # content_filter: ""
      # sender_owners: []
      # sender_faults: warn
      # checks: {header: [], mime_header: [], nested_header: [], body: []}
    # - {name: import, kind: import, address: 127.0.0.1:2526, submitted: true} # the queue of another server
    - name: back # here Amavis returns what it has accepted
      address: 127.0.0.1:10025
      kind: private
      filtered: true
      trusted_networks: [127.0.0.1]
      xforward_networks: [127.0.0.1]
  own_domains: [example.com]
  proxy_filter:
    default_action: queue # mail is accepted, and waits for Amavis
    # timeout: 1m40s
  # content_filter: amavis # instead: after the queue
  # checks:
  #   header: [/etc/postfix/header_checks]
  #   mime_header: [/etc/postfix/mime_header_checks]
  #   nested_header: [/etc/postfix/nested_header_checks]
  #   body: [/etc/postfix/body_checks]
  #   header_size: 100KiB
  #   body_size: 50KiB

# delivery:
#   checks: # for mail that leaves
#     header: [/etc/postfix/smtp_header_checks]
#     mime_header: [/etc/postfix/smtp_mime_header_checks]
#     nested_header: [/etc/postfix/smtp_nested_header_checks]
#     body: [/etc/postfix/smtp_body_checks]
#     header_size: 100KiB
#     body_size: 50KiB

routes:
  - domain: "filter:amavis"
    via: "[127.0.0.1]:10024"
    # checks: {header: [], mime_header: [], nested_header: [], body: []} # instead of delivery.checks
  - domain: example.com # where the mailboxes are
    via: lmtp:unix:/run/dovecot/lmtp

rewrite:
  always_bcc: archive@example.com
  recipient_bcc: [copies]
  # sender_bcc: [copies]

tables:
  - name: copies
    entries:
      - sales@example.com  boss@example.com
