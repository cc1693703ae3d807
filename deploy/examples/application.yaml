# yaml-language-server: $schema=./postrider.schema.json
#
# A relay for mail that applications send to the Internet. They submit it
#   - with the sendmail command, on this machine: this needs no configuration (docs/receive/sendmail.md);
#   - by SMTP without a password, from the networks listed: 10.0.0.5:25 or 127.0.0.1:2525;
#   - by HTTP with a token: POST /api/v1/messages (docs/receive/inject.md).
#
#   postrider token new --file /etc/postrider/tokens shop      prints a token for the application "shop"
#   postrider run -c application.yaml

hostname: relay.example.com
data_dir: /var/lib/postrider

ingress:
  listeners:
    # Only clients in trusted_networks are accepted. Missing Date, Message-ID and From fields are added.
    - name: apps
      kind: private
      address: 0.0.0.0:2525
      complete_headers: always

  # What large providers refuse mail for; docs/send/sender-faults.md. Each can be ignore, warn, hold or refuse.
  sender_faults:
    domain: warn
    spf: warn
    dkim: warn
    dmarc: warn
    names: warn
    header: warn
    unsubscribe: warn

  trusted_networks:
    - 127.0.0.0/8
    - ::1/128
    - 10.0.0.0/8

  http:
    # Either listen on loopback, behind a proxy that handles TLS, or set a certificate here.
    address: 127.0.0.1:8025
    # certificate: /etc/postrider/tls/fullchain.pem
    # key: /etc/postrider/tls/privkey.pem
    # File with one line per application: name, tenant, hash of its token, and the senders that it may use.
    tokens: /etc/postrider/tokens
    # Reverse proxies are exempt from the limit for one client; 0: half of max_connections.
    # max_connections_per_client: 0
    # proxy_networks: [127.0.0.0/8, "::1/128"]
    max_connections: 256
  # For applications that were written for these services.
  # dialects: [mailgun, sendgrid]

sendmail:
  enabled: true
  spool: /var/spool/postrider
  # reject_unlisted_recipient: true
  # What local users can set in the header.
  # may_set: [campaign]
  # On machines without an ingress: the address of an ingress that trusts them.
  # address: relay.example.com:2525
