# The chart's defaults in release 0.6.0.
hostname: mail.example.com
image: {repository: postrider, tag: '', digest: '', pullPolicy: IfNotPresent}
imagePullSecrets: []
clusterDomain: cluster.local
commonLabels: {}
commonAnnotations: {}
serviceAccount:
  annotations: {}
env: []
envFrom: []
fixedUser: true
podSecurityContext: {}
keys: {existingSecret: '', joinSecrets: null}
adminTls:
  secretName: ''
  serverName: ''
  caKey: ca.crt
  certManager:
    enabled: false
    issuerRef: {name: '', kind: ClusterIssuer}
    dnsNames: []
httpTls:
  secretName: ''
  certManager:
    enabled: false
    issuerRef: {name: '', kind: ClusterIssuer}
    dnsNames: []
publish:
  kind: Ingress
  hosts: {inject: '', unsubscribe: '', admin: ''}
  annotations: {}
  className: ''
  tlsSecretName: ''
  parentRefs: []
customers:
  tenants: []
  allowDelete: false
  env: []
  envFrom: []
masterKeys: {secretName: ''}
config: {}
configFiles: {}
scheduler:
  replicas: 3
  shards: 12
  storage: {size: 20Gi, className: ''}
  autoscaling:
    enabled: false
    maxReplicas: 9
    cpu: 70
    metrics: []
    omitReplicas: null
  terminationGracePeriodSeconds: 3600
  spreadNodes: true
  onePerNode: null
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  nodeSelector: {}
  tolerations: []
  podLabels: {}
  podAnnotations: {}
  env: []
  envFrom: []
  podSpec: {}
ingress:
  replicas: 2
  exposure: local
  proxyNetworks: []
  service:
    type: LoadBalancer
    annotations: {}
    labels: {}
    loadBalancerClass: ''
    spec: {}
  trustedNetworks: []
  privatePort: null
  ownDomains: []
  relayDomains: []
  submission: false
  usersSecret: ''
  tls:
    secretName: ''
    certManager:
      enabled: false
      issuerRef: {name: '', kind: ClusterIssuer}
      dnsNames: []
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, cpu: 70}
  shutdownDelay: 15s
  terminationGracePeriodSeconds: 60
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  podLabels: {}
  podAnnotations: {}
  env: []
  envFrom: []
  podSpec: {}
deliverer:
  replicas: 2
  connections: 500
  hostNetwork: false
  podLabels: {}
  pools: []
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 20, prometheus: 'http://prometheus.monitoring.svc:9090'}
  terminationGracePeriodSeconds: 60
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}
  env: []
  envFrom: []
  podSpec: {}
upgradeCheck: true
backup:
  to: ''
  s3:
    credentialsSecret: ''
    serviceAccount:
      create: false
      annotations: {}
    endpoint: ''
    region: ''
  sharedClaim: ''
  every: ''
  keep: 7
  restore: false
  enabled: false
  schedule: 17 3 * * *
  existingClaim: ''
  storage: {size: 20Gi, className: ''}
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}
secretMounts: {}
separateSecrets: null
extraVolumes: []
extraVolumeMounts: []
networkPolicy:
  enabled: true
  admin: []
  private:
  - namespaceSelector: {}
  listeners:
  - podSelector: {}
  monitoring:
  - namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: monitoring}
  delivererPorts: [25, 465, 587, 24, 443]
monitoring:
  operator: null
  podMonitor: true
  prometheusRule: true
  dashboard: true
  runbooks: docs/runbooks.md
  labels: {}
test: {enabled: false, domain: helm-test.invalid}
extraObjects: []
