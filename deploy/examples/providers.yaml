# yaml-language-server: $schema=postrider.schema.json
# The large mailbox providers, each with all domains that it hosts, and what they say about limits. docs/send/sites.md explains them.
#
#   postrider config check providers.yaml
#   postrider explain --to ann@example.net
#
# What they refuse, and how long they want silence then, comes with Postrider: postrider reply list
hostname: mx.example.com

# Google, Microsoft, Yahoo, Apple and Orange by their mail exchangers, so company domains are in it too: postrider reply shipped
provider_file: shipped
# The connections to each of them grow with the number of sources.
connections: auto

# One more, whose customers give its exchangers names of their own.
providers:
  - {name: hoster, networks: [192.0.2.0/24, "2001:db8:25::/48"]}

# These go before those of the file, value by value.
limits:
  - {destination: "*", connections: auto}
  - {destination: google, connections_per_source: 40}
  - {destination: yahoo, connections: 10}
  - {destination: hoster, connections: 5, rate: 10/s}
