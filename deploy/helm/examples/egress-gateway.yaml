# The network plugin gives outgoing mail an address of its egress gateway. Postrider needs no setting for it but the name in EHLO. For
# Cilium:
#
#   apiVersion: cilium.io/v2
#   kind: CiliumEgressGatewayPolicy
#   metadata: {name: mail}
#   spec:
#     selectors: [{podSelector: {matchLabels: {mail.example.com/egress: a}}}]
#     destinationCIDRs: [0.0.0.0/0]
#     egressGateway:
#       nodeSelector: {matchLabels: {mail.example.com/gateway: "true"}}
#       egressIP: 192.0.2.11
deliverer:
  podLabels: {mail.example.com/egress: a}
config:
  delivery: {ehlo: out1.example.com} # the name that 192.0.2.11 resolves to
