# Newsletters leave from another address than all other mail, so that they cannot harm its reputation. The network plugin gives the pods
# with each label their own address, as in egress-gateway.yaml, and the sources below tell Postrider which pods have which address.
deliverer:
  pools:
    - {name: default, hostname: out1.example.com, podLabels: {mail.example.com/egress: a}}
    - {name: newsletters, hostname: out2.example.com, podLabels: {mail.example.com/egress: b}, replicas: 1}
config:
  sources:
    - {name: out1, ipv4: 192.0.2.11, ehlo: out1.example.com, gateway: true, deliverers: [out1.example.com]}
    - {name: out2, ipv4: 192.0.2.12, ehlo: out2.example.com, gateway: true, deliverers: [out2.example.com]}
  pools:
    - {name: default, sources: [out1]}
    - {name: newsletters, sources: [out2], senders: [news.example.com]}
