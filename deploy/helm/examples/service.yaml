# A sending service: stored tenants submit by SMTP and HTTPS. Needs cert-manager, with a public and a private issuer, and an ingress controller.
hostname: mail.example.com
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
  hosts: {inject: api.mail.example.com, admin: admin.mail.example.com}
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
  written_for: 0.6.0
  ingress:
    http: {address: "[::]:8025", proxy_networks: [10.0.0.0/8]}
