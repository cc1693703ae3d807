# Mail leaves from the addresses of some nodes. Each address must resolve to its name below, and the name back to it. First label the nodes:
#   kubectl label node NAME mail.example.com/egress=true
# The pod security levels `restricted` and `baseline` forbid hostNetwork. The namespace must allow it, or give the deliverers their own one.
deliverer:
  replicas: 2
  hostNetwork: true
  nodeSelector: {mail.example.com/egress: "true"}
config:
  sources: # each is used by the deliverer on the node that has the address
    - {name: out1, ipv4: 192.0.2.11, ehlo: out1.example.com}
    - {name: out2, ipv4: 192.0.2.12, ehlo: out2.example.com}
  pools:
    - {name: default, sources: [out1, out2]}
