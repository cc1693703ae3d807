# yaml-language-server: $schema=./postrider.schema.json
#
# A submission service: users and applications log in and may then send to any domain; nobody else can send. single.yaml
# explains the settings that are not here.
#
#   postrider passwd set --file /etc/postrider/users alice@example.com     asks for the password
#   postrider config check -c submission.yaml
#   postrider run -c submission.yaml

hostname: mail.example.com
data_dir: /var/lib/postrider

ingress:
  # The client gets the certificate for the server name it asks for (SNI), or else the first one. A renewed file is used from
  # the next connection on; if it is broken, the log says so and the old certificate stays in use.
  certificates:
    - name: main
      certificate: /etc/postrider/tls/main/tls.crt
      key: /etc/postrider/tls/main/tls.key
    - name: shop
      certificate: /etc/postrider/tls/shop/tls.crt
      key: /etc/postrider/tls/shop/tls.key

  listeners:
    # Clients must use STARTTLS and AUTH before they can send.
    - name: submission
      kind: submission
      address: 0.0.0.0:587
    # The same with TLS from the first byte.
    - name: submissions
      kind: submissions
      address: 0.0.0.0:465
    # Behind a load balancer that names the client in a PROXY header (HAProxy: send-proxy-v2). From other addresses such a
    # header is a syntax error.
    - name: balanced
      kind: submission
      address: 0.0.0.0:10587
      proxy_networks: [10.0.0.0/29]
      tls:
        # auto, none, offered, required, implicit
        mode: required
        certificates: [main]
        # Clients may send a certificate. The Received field and the log say whether this authority has signed it.
        # client_ca: /etc/postrider/tls/clients.pem
        min_version: TLSv1.3
    # For our machines that cannot log in; clients from other networks are refused.
    - name: machines
      kind: private
      address: 0.0.0.0:2525
      tls: {mode: none}
      trusted_networks: [10.1.2.0/24]
      # Accept passwords without TLS. Do this only on a network that nobody else can listen on.
      # auth: optional
      # auth_in_clear: true

  auth:
    # File made by `postrider passwd`. A changed file is read again.
    users: /etc/postrider/users
    # Dovecot's auth-client socket, to use instead of that file.
    # dovecot: unix:/run/dovecot/auth-client
    # You can add SCRAM-SHA-256-PLUS for clients that support it. With Dovecot only mechanisms that it supports are offered.
    mechanisms: [PLAIN, LOGIN, SCRAM-SHA-256]
    # Protection against guessed passwords: the connection is closed after this many failures, the reply to each failure is
    # delayed more than the one before, and a network with more failures than this gets 454 until the rate has dropped.
    failures_per_connection: 3
    failure_delay: 1s
    failures_per_network: 30/h
    timeout: 30s
    # What happens when a login uses an envelope sender that is not its own: warn (a log line), reject (553 5.7.1), or
    # auto (reject, for logins that list senders). A login that is an address may always use that address.
    sender_login: reject
    logins:
      - login: alice@example.com
        senders: [sales@example.com]
      - login: shop
        # The mail of this login uses the queue share of this tenant.
        tenant: shop
        senders: ["@shop.example.com"]
