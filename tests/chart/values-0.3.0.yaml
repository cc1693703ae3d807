# The chart's defaults in release 0.3.0.
hostname: mail.example.com
image: {repository: postrider, tag: '', pullPolicy: IfNotPresent}
imagePullSecrets: []
clusterDomain: cluster.local
keys: {existingSecret: '', joinSecrets: null}
adminTls: {secretName: '', serverName: '', caKey: ca.crt}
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
  terminationGracePeriodSeconds: 3600
  spreadNodes: true
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}
  podSpec: {}
ingress:
  replicas: 2
  exposure: local
  proxyNetworks: []
  service:
    type: LoadBalancer
    annotations: {}
    loadBalancerClass: ''
    spec: {}
  trustedNetworks: []
  ownDomains: []
  relayDomains: []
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
  podAnnotations: {}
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
  podSpec: {}
upgradeCheck: true
backup:
  enabled: false
  schedule: 17 3 * * *
  keep: 7
  existingClaim: ''
  storage: {size: 20Gi, className: ''}
  restore: false
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}
extraVolumes: []
extraVolumeMounts: []
networkPolicy:
  enabled: true
  admin: []
  monitoring:
  - namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: monitoring}
  delivererPorts: [25, 465, 587, 24, 443]
monitoring:
  podMonitor: true
  prometheusRule: true
  dashboard: true
  runbooks: docs/runbooks.md
  labels: {}
test: {enabled: false, domain: helm-test.invalid}
extraObjects: []
