# yaml-language-server: $schema=./postrider.schema.json
#
# A server with several IP addresses: transactional mail and newsletters leave from different ones, so that newsletters cannot
# harm the reputation of the other mail. single.yaml explains the settings that are not here.
#
#   postrider config check -c sources.yaml
#   postrider run -c sources.yaml
#   postrider sources -c sources.yaml

hostname: mail.example.com
data_dir: /var/lib/postrider

ingress:
  listeners:
    - name: local
      address: 127.0.0.1:25
  trusted_networks: [127.0.0.1/32]

# Addresses of this machine, each with the name in its reverse DNS entry.
sources:
  - {name: out1, ipv4: 192.0.2.11, ehlo: out1.example.com}
  - {name: out2, ipv4: 192.0.2.12, ehlo: out2.example.com}
  - {name: news1, ipv4: 192.0.2.21, ehlo: news1.example.com}
  # In a cloud, where the public address is translated to a private one:
  # - {name: cloud1, ipv4: 192.0.2.30, bind_ipv4: 10.0.0.30}
  # The listed machines do not have this address; the network gives it to their connections (an egress gateway, NAT):
  # - {name: nat1, ipv4: 192.0.2.31, gateway: true, deliverers: [out-c.example.com]}
  # A source can have an IPv4 and an IPv6 address:
  # - {name: out3, ipv4: 192.0.2.13, ipv6: "2001:db8::13", ehlo: out3.example.com}
  # In a cluster, only the listed machines use this address:
  # - {name: news2, ipv4: 192.0.2.22, ehlo: news2.example.com, deliverers: [out-a.example.com, out-b.example.com]}
  # A proxy on another machine has this address and makes the connections (egress/haproxy.cfg, egress/danted.conf):
  # - {name: out4, ipv4: 192.0.2.14, ehlo: out4.example.com, proxy: {protocol: proxy_v2, address: "10.0.0.5:1080"}}
  # - name: out5
  #   ipv4: 192.0.2.15
  #   ehlo: out5.example.com
  #   proxy: {protocol: socks5, address: "10.0.0.6:1080", login: postrider, password: "file:/etc/postrider/proxy.password"}
  # A new address, from which a little more mail may leave each day. The rest uses other sources of its pool:
  # - {name: out6, ipv4: 192.0.2.16, ehlo: out6.example.com, warmup: {start: 2027-01-04}}
  # - name: out7
  #   ipv4: 192.0.2.17
  #   ehlo: out7.example.com
  #   warmup: {start: 2027-01-04, calendar: careful, own: ["partner.example=10 20 50"]}
  # - {name: out8, ipv4: 192.0.2.18, ehlo: out8.example.com, warmup: {start: 2027-01-04, days: [20, 40, 80]}}
  # A relay. In a pool, "hosted:0" gives it only the mail that the other sources cannot take:
  # - {name: hosted, via: "[smtp.provider.example]:587", daily_cap: 25000}

pools:
  # For all mail that belongs to no other pool. out1 gets three of four messages.
  - name: default
    sources: ["out1:3", out2]
  - name: newsletters
    sources: [news1]
    # Mail uses this pool if the domain of its envelope sender, or its tenant, is listed.
    senders: [news.example.com]
    # tenants: [marketing]

# When a host refuses a source, transactional mail leaves from another one of its pool. When it has refused all of them for a while,
# such mail goes to these relays, if there are any; otherwise it waits. A route can have a when_blocked of its own.
delivery:
  # when_blocked: ["[smtp.provider.example]:587"]
  when_blocked_after: 10m
  when_blocked_classes: [transactional]

routes:
  # Mail for this domain uses this pool, whoever sends it.
  - domain: partner.example
    via: mx
    pool: newsletters

limits:
  - destination: "*"
    # Limits for all sources together, and for each single source. auto grows with the number of sources.
    connections: auto
    connections_per_source: 10
  - destination: bigmail.example
    rate_per_source: 1000/h

# Operators of mailboxes. One command stops the mail to all domains of one: postrider provider suspend google --for 1h
providers:
  - name: google
    domains: [gmail.com, googlemail.com]
  - name: microsoft
    domains: [outlook.com, hotmail.com, live.com, msn.com]

# Rules for refusals, before those that come with Postrider (postrider reply list). A rule that does not match its sample is left out.
replies:
  - name: partner-night
    host: .partner.example
    match: 'closed until \d+:00'
    about: site # or source, sender, message, recipient
    then: wait # or retry, bounce
    adaptive: false # true for a reply about volume: the rate is then learned
    threshold: 1 # refused messages before the back-off begins
    # domains: 3 # that must refuse, where many share the destination
    # rate: 100/h # with `then: slow`
    for: 1h
    sample: "550 5.3.2 Mail is closed until 06:00"
    seen: "2026-11, in our log"
# All rules from a file of your own, instead of the shipped ones.
# reply_file: /etc/postrider/replies.yaml
