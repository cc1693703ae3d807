# A sending service: stored tenants submit by SMTP and HTTPS. Needs cert-manager, with a public and a private issuer, and an ingress controller.
# It has the settings of `postrider init --service`. Make their secrets, and publish the records that are printed:
#   postrider init --hostname mail.example.com --domain example.com --selector 2026-11 --yes first/postrider.yaml
#   kubectl -n mail create secret generic sending --from-file=first/2026-11.example.com.pem --from-file=first/feedback.secret
hostname: mail.example.com
secretMounts: {sending: sending} # at /etc/postrider/sending
ingress:
  submission: true
  tls:
    certManager: {enabled: true, issuerRef: {name: letsencrypt}}
httpTls:
  certManager: {enabled: true, issuerRef: {name: private-ca}}
adminTls:
  certManager: {enabled: true, issuerRef: {name: private-ca}}
publish:
  className: haproxy
  hosts: {inject: api.mail.example.com, unsubscribe: unsubscribe.mail.example.com, admin: admin.mail.example.com}
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
    haproxy.org/server-ssl: "true"     # each controller has its own annotation for backends with TLS
networkPolicy:
  admin: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: haproxy-controller}}}]
customers:
  tenants:
    - name: wiki
      domains: [wiki.example]
      credentials: [{label: app}]
config:
  ingress:
    http: {address: "[::]:8025", proxy_networks: [10.0.0.0/8]}
  dkim:
    also_sign_as: example.com
    feedback_id: examplecom # your name in Gmail's feedback loop
    keys:
      - {domain: example.com, selector: 2026-11, key_file: /etc/postrider/sending/2026-11.example.com.pem}
  feedback:
    verp: {classes: [transactional, normal, bulk], domain: bounces.example.com}
    forward_to: postmaster@example.com
    complaint_addresses: [fbl@bounces.example.com] # register it with the providers' feedback loops
    keys:
      - secret: file:/etc/postrider/sending/feedback.secret
    unsubscribe:
      classes: [normal, bulk]
      url: https://unsubscribe.mail.example.com
      address: "[::]:8026"
      proxy_networks: [10.0.0.0/8]
  customers:
    self_service: true # customers add domains and rotate credentials themselves
  reputation: # slows or suspends a customer with too many bounces or complaints
    guard: {enabled: true, exempt_transactional: false}
