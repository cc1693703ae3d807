# A trial: one pod of each role, not reachable from outside the cluster. `helm test` sends a message through all roles to a test sink.
scheduler: {replicas: 1, shards: 2, spreadNodes: false, storage: {size: 1Gi}}
ingress: {replicas: 1, service: {type: ClusterIP}}
deliverer: {replicas: 1}
test: {enabled: true}
