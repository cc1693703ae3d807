# Deliverers run on any node, and mail leaves from two fixed addresses of a proxy, which makes the connections. Here the proxy is
# HAProxy on a machine that the cluster reaches at 10.0.0.5, with deploy/examples/egress/haproxy.cfg. For SOCKS5 with a login see
# docs/send/sources.md, and mount the password from a Secret with secretMounts.
deliverer:
  replicas: 3
networkPolicy:
  delivererPorts: [1080] # nothing leaves but through the proxy
config:
  sources:
    - {name: out1, ipv4: 192.0.2.11, ehlo: out1.example.com, proxy: {protocol: proxy_v2, address: "10.0.0.5:1080"}}
    - {name: out2, ipv4: 192.0.2.12, ehlo: out2.example.com, proxy: {protocol: proxy_v2, address: "10.0.0.5:1080"}}
  pools:
    - {name: default, sources: [out1, out2]}
