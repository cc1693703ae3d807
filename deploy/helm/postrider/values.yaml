# yaml-language-server: $schema=./values.schema.json
# Settings of the chart. docs/start/kubernetes.md tells how to begin.

# The name of this server in the greeting, EHLO, Received fields and bounces. The outgoing address must resolve to it, and it to that address.
hostname: mail.example.com

image:
  repository: postrider
  tag: ""                     # default: the version of the chart
  digest: ""                  # sha256:..., to pin the image
  pullPolicy: IfNotPresent
imagePullSecrets: []

clusterDomain: cluster.local  # the suffix of Service names

commonLabels: {}              # on every object and pod
commonAnnotations: {}
serviceAccount: {annotations: {}}

# For every container that reads the configuration, which can use ${env:NAME}. Each role has `env` and `envFrom` too.
env: []
envFrom: []

fixedUser: true               # pods run as user and group 65532. false: the platform chooses, as OpenShift does. Not to be changed later
podSecurityContext: {}        # merged into that of every pod

# The Secret with the admin token, the secrets with which pods join the cluster, and the recovery key of backups. A Job makes
# RELEASE-postrider-keys, or adds what it lacks. It never changes an entry.
keys:
  existingSecret: ""          # your own instead

# TLS for the admin API, the dashboard and the schedulers' metrics. Postrider's own pods encrypt their calls without it;
# other clients then send their tokens in clear.
adminTls:
  secretName: ""   # of type kubernetes.io/tls; a renewed certificate is used without a restart
  serverName: ""   # a name in the certificate; by default RELEASE-postrider-admin.NAMESPACE.svc
  caKey: ca.crt    # the authority's certificate in that Secret; "" for a public authority
  # The issuer must be able to sign serverName. dnsNames are further names.
  certManager: {enabled: false, issuerRef: {name: "", kind: ClusterIssuer}, dnsNames: []}

# TLS for HTTP injection and unsubscribe links. Their Services then listen on 443.
httpTls:
  secretName: ""
  certManager: {enabled: false, issuerRef: {name: "", kind: ClusterIssuer}, dnsNames: []} # default: the names of the Services

# Makes the HTTP APIs reachable from outside: one object for each host name that is set.
publish:
  kind: Ingress               # or HTTPRoute
  hosts: {inject: "", unsubscribe: "", admin: ""}
  annotations: {}             # such as cert-manager.io/cluster-issuer
  className: ""               # of an Ingress
  tlsSecretName: ""           # of an Ingress; default: SERVICE-public-tls
  parentRefs: []              # of an HTTPRoute

# Stored tenants, as in the file of `postrider apply`. A Job applies them after each install, upgrade and rollback.
# A credential with secretRef: {name: SECRET, key: password} has its secret from there; with create: true, a Job makes that entry.
customers:
  tenants: []
  allowDelete: false          # true: what leaves this list is deleted, domains with their keys. false: it stays, and the Job fails
  env: []                     # for ${env:NAME} in the list, such as a webhook's secret
  envFrom: []

# By default the schedulers make the master key of stored DKIM keys and webhook secrets, and keep it on their volumes.
masterKeys:
  secretName: ""   # a Secret with your own instead, in the file master-keys: openssl rand -hex 32

# Merged into postrider.yaml, where it replaces what the chart sets. docs/configuration.md has every setting. Pods notice a change within
# about a minute, without a restart; only settings marked *Restart* there restart the pods of the roles that use them.
config: {}
#  routes:
#    - {domain: example.com, via: "[10.0.0.20]:25"}

# More configuration files, each in a ConfigMap of its own: name -> settings, or their text (--set-file configFiles.sources=sources.yaml).
# Their lists are joined to those of `config`. A changed file restarts no pod; a new or removed one restarts all, one after the other.
configFiles: {}

# The queue: one scheduler, or three and more. Each message is on three of them, or on five if the cluster began with five (config.queue.copies).
scheduler:
  replicas: 3
  shards: 12                  # fixed at the first start
  storage:
    size: 20Gi
    className: ""             # default: the cluster's default class
  # Adds schedulers when their CPU use, in percent of the request, or one of further HPA metrics stays high. It never removes one.
  # omitReplicas: true leaves `replicas` out of the StatefulSet: docs/start/kubernetes.md
  autoscaling: {enabled: false, maxReplicas: 9, cpu: 70, metrics: [], omitReplicas: true}
  terminationGracePeriodSeconds: 3600 # the time that a scheduler has to give its replicas away when there are to be fewer
  spreadNodes: true           # spreads schedulers evenly over at least three nodes; false for smaller clusters
  onePerNode: null            # true: they never share a node. Default: spreadNodes
  resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 2Gi}}
  nodeSelector: {}
  tolerations: []
  podLabels: {}
  podAnnotations: {}
  env: []
  envFrom: []
  podSpec: {}                 # added to the pod's spec, as for the other roles: priorityClassName, affinity ... Maps are merged, lists
                              # replaced; containers, initContainers and volumes are added to those of the chart

ingress:
  replicas: 2
  # Which client address Postrider sees, and so whom it can trust or limit:
  #   cluster  any node takes connections, and all clients may seem to have a node's address. Then the published port must trust nobody.
  #   local    only nodes with an ingress take connections; the client's own address is seen
  #   proxy    a load balancer in front speaks the PROXY protocol; list it in proxyNetworks. Nodes are chosen as with local
  exposure: local
  proxyNetworks: []
  # spec: added to the Service's, such as {loadBalancerSourceRanges: [...]}, or {ipFamilyPolicy: PreferDualStack} for mail over IPv6 too.
  service: {type: LoadBalancer, annotations: {}, labels: {}, loadBalancerClass: "", spec: {}}
  trustedNetworks: []         # clients that may send to any domain, such as the network of your pods; default: none
  # true: applications in the cluster send to the Service RELEASE-postrider-private, and trustedNetworks count only there.
  # false: they count on the published port.
  privatePort: true
  ownDomains: []
  relayDomains: []
  submission: false           # opens 587 and 465 for the credentials of stored tenants; needs tls
  usersSecret: ""             # Secret with the file `users` of `postrider passwd`; with tls it opens 587 and 465
  tls:
    secretName: ""            # of type kubernetes.io/tls; a renewed certificate is used without a restart
    certManager: {enabled: false, issuerRef: {name: "", kind: ClusterIssuer}, dnsNames: []}
  # If you switch this on later, there is one pod at first, and minReplicas after some seconds.
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, cpu: 70}
  # A pod that is to end is no longer ready, but still takes connections for this time, because some are still sent to it.
  # Use 60s behind the load balancer of a cloud, with terminationGracePeriodSeconds: 120.
  shutdownDelay: 15s
  terminationGracePeriodSeconds: 60
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 512Mi}}
  nodeSelector: {}
  tolerations: []
  podLabels: {}
  podAnnotations: {}
  env: []
  envFrom: []
  podSpec: {}

deliverer:
  replicas: 2
  connections: 500            # of each deliverer
  # Mail leaves from the node's address by default. hostNetwork with a nodeSelector pins it to nodes whose
  # addresses have a name and a reputation; an egress gateway of the network plugin selects the pods by their labels.
  hostNetwork: false
  podLabels: {}
  # Several groups of deliverers, each behind its own egress gateway (deploy/helm/examples/egress-pools.yaml). An entry takes from here what it does not set.
  pools: []                   # {name: of the pool in config.pools, hostname: as in config.sources[].deliverers, podLabels: ..., replicas: ...}
  # KEDA scales by the number of connections that waiting mail could use, read from Prometheus. CPU says nothing here: a slow destination needs none.
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 20, prometheus: "http://prometheus.monitoring.svc:9090"}
  terminationGracePeriodSeconds: 60
  resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 512Mi}}
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}
  env: []
  envFrom: []
  podSpec: {}

# Before `helm upgrade` changes anything, a Job checks the new configuration. It does without Secrets that are not there yet.
upgradeCheck: true

# Encrypted backups that the schedulers make. One of them and the release's Secret are enough to restore: docs/start/kubernetes.md
backup:
  to: ""                      # s3://BUCKET/PREFIX, or a directory such as /backups
  s3:
    credentialsSecret: "" # has the file `credentials`
    serviceAccount: {create: false, annotations: {}} # instead of the Secret: an account for the schedulers alone, with an IAM role
    endpoint: "" # by default Amazon's
    region: ""
  sharedClaim: ""             # for a directory: a ReadWriteMany claim, which every scheduler mounts there
  every: ""                   # default: that of the setting backup.every
  keep: 7
  restore: false              # true: schedulers with empty volumes start from the newest backup
  # Alternatively, a CronJob runs `postrider snapshot save` to a volume of its own, unencrypted and without the master key.
  enabled: false
  schedule: "17 3 * * *"
  existingClaim: ""           # default: the chart makes one, which stays when the release is removed
  storage: {size: 20Gi, className: ""}
  resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}

# Secrets with keys or passwords: {dkim: my-keys} mounts the Secret my-keys at /etc/postrider/dkim.
secretMounts: {}
# true: ingresses and deliverers do not get the files that only other roles' settings name, so an ingress has no DKIM key or relay password.
# false: every pod gets all of secretMounts.
separateSecrets: true
# Other volumes for every pod. A later values file replaces these lists.
extraVolumes: []
extraVolumeMounts: []

networkPolicy:
  enabled: true
  # Who may reach the admin API, besides Postrider itself. It can read and delete mail.
  admin: []
  # Who may reach ingress.privatePort. By default: the pods of all namespaces.
  private: [{namespaceSelector: {}}]
  # Who may reach your own listeners on other ports than 2525, 2587 and 2465. By default: the pods of this namespace.
  listeners: [{podSelector: {}}]
  # Who may read metrics. They are on the port of the admin API.
  monitoring: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  delivererPorts: [25, 465, 587, 24, 443] # ports that mail leaves to, and HTTPS for MTA-STS; for a Service, name the port of its pods

monitoring:
  operator: null              # does the Prometheus operator run? By default: if Helm knows of monitoring.coreos.com/v1
  podMonitor: true            # these two need it
  prometheusRule: true
  dashboard: true             # a ConfigMap for Grafana's sidecar
  runbooks: docs/runbooks.md   # address of your copy of that page: alerts link to their section of it
  labels: {}                  # what your Prometheus selects them by; for kube-prometheus-stack {release: ITS-RELEASE}

# `helm test` checks the health of the cluster. If this is enabled, it also delivers a message to a sink of its own (Kubernetes 1.29). Mail to
# that domain is then accepted from everybody, so switch it off again.
test:
  enabled: false
  domain: helm-test.invalid

# Further objects to create. Templates in them are expanded.
extraObjects: []
