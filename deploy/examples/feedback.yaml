# A sender of newsletters that hears of later bounces, complaints and unsubscriptions. See docs/events/feedback.md.
hostname: mail.example.com

ingress:
  listeners:
    - {name: smtp, address: "0.0.0.0:25"}
  own_domains: [example.com]
  trusted_networks: [10.0.0.0/8]

routes:
  - {domain: example.com, via: "lmtp:unix:/run/dovecot/lmtp"}

dkim:
  keys:
    - {domain: example.com, selector: mail, key_file: /etc/postrider/dkim/example.com.pem}

feedback:
  keys:
    - secret: file:/etc/postrider/feedback.secret    # openssl rand -base64 24
  verp:
    classes: [bulk, normal]
    tenants: [shop, default]
    domain: bounces.example.com                      # needs MX and SPF records
    prefix: bounce
    via_relay: false                                 # true only if your relay takes these senders
  complaint_addresses: [fbl@bounces.example.com]
  max_age: 30d
  forward_to: postmaster@example.com
  forward: unknown
  unsubscribe:
    url: https://unsubscribe.example.com
    classes: [bulk]
    tenants: [shop, default]
    address: "0.0.0.0:443"
    certificate: /etc/postrider/tls/unsubscribe.pem
    key: /etc/postrider/tls/unsubscribe.key
    max_connections: 256
    proxy_networks: [127.0.0.0/8]
  # The event webhook of a relay in sources. `postrider relay add` writes this.
  # relays:
  #   - {source: hosted, service: sendgrid, key: "file:/etc/postrider/relay.key"}
