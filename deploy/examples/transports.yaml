# Options that Postfix sets for single services in master.cf, ciphers, and smarthost logins by sender.
# See docs/send/routes.md and docs/send/smarthost.md. Lines in comments need files or programs of your own.
hostname: mail.example.com

ingress:
  trusted_networks: [127.0.0.0/8]
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
      # milter_daemon_name: ORIGINATING
      # tls:
      #   certificate: /etc/postrider/mail.crt
      #   key: /etc/postrider/mail.key
      #   ciphers: "HIGH:!SHA1"
      #   cipher_order: client
      #   curves: "X25519:prime256v1"
      #   max_version: TLSv1.3
      #   tickets: false
      #   client_ca_dir: /etc/postrider/client-cas
  # milters: [{name: opendkim, address: "inet:localhost:8891", after_filter: true}]
  # policy_services: [{name: spf, command: [/usr/bin/policyd-spf]}]

delivery:
  host_lookup: native # relays may be in /etc/hosts
  tls_ciphers: "HIGH:MEDIUM"
  tls_mandatory_ciphers: "HIGH:!SHA1"
  tls_min_version: TLSv1.2
  tls_mandatory_min_version: TLSv1.2
  tls_max_version: TLSv1.3
  tls_curves: "X25519:prime256v1:secp384r1"
  # tls_ca_dir: /etc/ssl/certs
  # tls_certificate: /etc/postrider/mail.crt
  # tls_key: /etc/postrider/mail.key
  # dane_unsigned_mx: true
  # credentials_table: sasl_passwd
  # credentials_by_sender: true
  # credentials_tls: verified
  # credentials_mechanisms: [PLAIN, LOGIN]
  # status_filter: [/etc/postrider/statuses]

routing:
  recipient_tables: [transport]
  socket_directory: /var/spool/postfix # for values like lmtp:unix:private/dovecot-lmtp

tables:
  - name: transport
    entries:
      - "busy.example     slow:"
      - "partner.example  wrapped:[relay.partner.example]:4650"
  # - {name: sasl_passwd, type: pcre, file: /etc/postrider/sasl_passwd, whole_keys: true}

routes:
  - {domain: "transport:slow", via: mx, ehlo: out.example.com, ip_version: ipv4}
  - {domain: "transport:wrapped", via: mx, tls: {mode: verified, implicit: true}}
  - domain: "transport:archive"
    via: "lmtp:[127.0.0.1]:2424"
    senders: [billing.example.com]
    recipient_domains: [archive.example.com]
    prepend: {return_path: true, original_to: true, delivered_to: true}
    status_filter: []

limits:
  - {destination: "transport:slow", connections: 2, rate: 60/min, total_rate: 600/min}
