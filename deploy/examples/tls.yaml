# yaml-language-server: $schema=postrider.schema.json
# Follows what domains publish about their TLS, and reports to them. docs/send/tls.md explains it.
#
#   postrider config check tls.yaml
#   postrider tls example.org
hostname: mx.example.com

ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
  trusted_networks: [127.0.0.1/32]

delivery:
  tls: dane
  # Senders cannot lift it with the header field TLS-Required: No.
  # tls_required_header: false
  # A resolver on this machine that validates DNSSEC, such as unbound.
  dns:
    servers: [127.0.0.1]
    trusted: true
  mta_sts:
    # port: 443
    # timeout: 10s
  tls_policies:
    # Never without TLS, also while the domain publishes no policy.
    - destination: bank.example
      mode: required
      mta_sts: true
      # ciphers: "HIGH:!SHA1"
  tls_table: tls
  tls_reports:
    from: tls-reports@example.com
    organization: Example Ltd.
    contact: postmaster@example.com
    # delay: 4h

tables:
  - name: tls
    entries:
      - partner.example dane-only

# Receivers take reports only if they are signed.
dkim:
  keys:
    - domain: example.com
      selector: "2026-11"
      key_file: /etc/postrider/dkim/2026-11.example.com.pem
