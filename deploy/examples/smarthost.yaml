# yaml-language-server: $schema=./postrider.schema.json
#
# A client of a smarthost: applications on this machine submit mail, and it leaves through the relay of a provider, with a
# login and over verified TLS. single.yaml explains the settings that are not here.
# If you have run `postrider init`, add only `routes` and `delivery` to its file.
#
#   install -m 0640 -g postrider /dev/stdin /etc/postrider/relay.password     type the password, then Ctrl-D
#   postrider config check -c smarthost.yaml
#   postrider run -c smarthost.yaml

hostname: app.example.com
data_dir: /var/lib/postrider

ingress:
  listeners:
    - name: local
      address: 127.0.0.1:25
  trusted_networks: [127.0.0.1/32]

routes:
  # All mail goes to this host (Postfix: relayhost). The brackets mean: this host, without an MX look-up. Port 465, or smtps:
  # before the host, means TLS from the first byte.
  - domain: "*"
    via: "[smtp.provider.example]:587"
    # Hosts to try in order when the first one cannot be reached or refuses the login.
    fallback: ["smtps:[smtp2.provider.example]:465"]
  # Mail for our own domain goes to its own server.
  - domain: example.com
    via: "[mail.internal.example]:25"
    fallback: []
  # Mail for this domain goes directly to its mail exchangers, not through the relay.
  - domain: bank.example
    via: mx

dkim:
  # Some providers refuse a second signature. all: sign as for direct mail.
  via_relay: one

delivery:
  # Use TLS when the host offers it. tls_policies below has other modes for single destinations.
  tls: opportunistic
  # File with the trusted certificate authorities; default: those of the system.
  # tls_ca_file: /etc/ssl/certs/ca-certificates.crt

  credentials:
    - next_hop: "[smtp.provider.example]:587"
      login: app@example.com
      password_file: /etc/postrider/relay.password
      # Instead of a password, for Microsoft 365 or Google: docs/send/oauth2.md.
      # oauth2_file: /etc/postrider/relay.json
    - next_hop: "smtps:[smtp2.provider.example]:465"
      login: app@example.com
      password_file: /etc/postrider/relay.password
      # The deliverer uses the best of these that the host offers. This list leaves out LOGIN.
      mechanisms: [SCRAM-SHA-256, PLAIN]
      # Log in even without TLS. Anybody who can listen on the network then learns the password.
      # in_clear: true
  # Keep many logins in a table. Its keys are next hops or hosts, its values login:password.
  # credentials_table: passwords

  # Next hops for all other mail, when its own hosts cannot be found or reached.
  # fallback_relays: ["[smtp.provider.example]:587"]

  # TLS policies of destinations. A next hop with a login must have a valid certificate, whatever its mode.
  tls_policies:
    - destination: "[mail.internal.example]:25"
      mode: required
    - destination: bank.example
      mode: verified
      names: [.bank.example]
      min_version: TLSv1.2
      # Other trusted authorities than those of the system, and our own certificate for hosts that identify us by it.
      # ca_file: /etc/postrider/bank-ca.pem
      # certificate: /etc/postrider/us.crt
      # key: /etc/postrider/us.key
