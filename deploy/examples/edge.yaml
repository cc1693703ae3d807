# yaml-language-server: $schema=./postrider.schema.json
#
# The mail edge of an organisation: everything around its mailboxes, which are Dovecot's. Domains, mailboxes and aliases are rows in MariaDB.
# docs/receive/edge.md walks through it.
#
#   postrider config check -c edge.yaml
#   postrider explain -c edge.yaml --client 192.0.2.20 --helo mx.example.org --from a@example.org --to anna@example.com

hostname: mx.example.com
data_dir: /var/lib/postrider

ingress:
  certificates:
    - name: mx
      certificate: /etc/postrider/tls/tls.crt
      key: /etc/postrider/tls/tls.key
  listeners:
    # Mail from other servers.
    - name: mx
      address: 0.0.0.0:25
      screen: true
      proxy_filter: amavis
    # Here Amavis returns what it has accepted.
    - name: back
      kind: private
      address: 127.0.0.1:10025
      filtered: true
      trusted_networks: [127.0.0.1]
      xforward_networks: [127.0.0.1]
    # Reports about delivery come in here, so that they find mailboxes and aliases like other mail.
    - name: reports
      kind: private
      address: 127.0.0.1:10026
      trusted_networks: [127.0.0.1]
    # Users, who log in with the password of their mailbox.
    - name: submission
      kind: submission
      address: 0.0.0.0:587
    - name: submissions
      kind: submissions
      address: 0.0.0.0:465
  hosted:
    tables: [domains]
    route: mailboxes.internal
  own_recipients: [mailboxes]
  auth:
    dovecot: unix:/run/dovecot/auth-client
    sender_login: reject
    # Sales may also write as the company.
    logins:
      - login: anna@example.com
        senders: [anna@example.com, info@example.com]

  # Strangers wait for the greeting while the screen looks at their address. Then come their sender and a second try.
  screen:
    greet_wait: 6s
  dnsbl:
    - zone: zen.spamhaus.org
      replies: ["127.0.0.[2..11]"]
  policy_services:
    - name: postgrey
      address: inet:127.0.0.1:10023
      default_action: accept
  restrictions:
    rcpt:
      - if: trusted_network
      - if: unknown_sender_domain
      - if: policy_service
        service: postgrey

  # Is the mail from whom it says? Mail that fails DMARC is kept back if its domain asks for that.
  mailauth:
    policy: quarantine

  # Spam and viruses: Amavis judges before the client gets its 250. While it is away, mail is accepted and waits for it.
  proxy_filter:
    default_action: queue

tables:
  - name: domains
    type: mysql
    servers: ["unix:/run/mysqld/mysqld.sock"]
    user: postrider
    password: file:/etc/postrider/database.password
    database: mail
    query: SELECT domain FROM domain WHERE domain = '%s'
  - name: mailboxes
    type: mysql
    servers: ["unix:/run/mysqld/mysqld.sock"]
    user: postrider
    password: file:/etc/postrider/database.password
    database: mail
    query: SELECT 1 FROM mailbox WHERE username = '%s'
  - name: aliases
    type: mysql
    servers: ["unix:/run/mysqld/mysqld.sock"]
    user: postrider
    password: file:/etc/postrider/database.password
    database: mail
    query: SELECT goto FROM alias WHERE address = '%s'
rewrite:
  virtual_aliases: [aliases]

routes:
  - domain: mailboxes.internal
    via: lmtp:unix:/run/dovecot/lmtp
  - domain: "filter:amavis"
    via: "[127.0.0.1]:10024"
  - domain: "filter:reports"
    via: "[127.0.0.1]:10026"

# Mail leaves encrypted where that is possible. Hosts that publish their certificate in a signed zone (DANE) get it only if they show that one.
delivery:
  tls: dane
  dns:
    # unbound on this machine, which validates DNSSEC. DNS lists serve it too, unlike public name servers.
    servers: [127.0.0.1]
    trusted: true

dkim:
  keys:
    - domain: example.com
      selector: s1
      key_file: /etc/postrider/dkim/s1.pem
