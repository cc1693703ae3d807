# For a Kubernetes cluster of one node: one pod of each role. If the node's disk fails, the queue is lost.
# It only sizes the release: add it to your values.
scheduler:
  replicas: 1
  shards: 2
  spreadNodes: false
ingress: {replicas: 1}
deliverer: {replicas: 1}
