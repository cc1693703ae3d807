# yaml-language-server: $schema=./postrider.schema.json
#
# Postrider on one machine: every setting with its default and what it is for. Settings that you must look at come
# uncommented; the others are commented out and show the default.
#
#   postrider config check -c single.yaml      errors and warnings, with line and hint
#   postrider config show -c single.yaml       the effective values (--non-default: only what differs)
#   postrider run -c single.yaml               scheduler, ingress and deliverer on this machine
#
# Values may contain ${env:NAME}, ${env:NAME:-default} and ${file:PATH}. Durations and sizes carry their unit.

# More configuration files, or directories of them. Their lists are joined to those of this file.
# include: []

# Name of this server in the greeting, EHLO, Received fields and bounces. It must resolve to this server's address, and that
# address back to the name.
hostname: mail.example.com

# Directory of the queue. It must be on a local disk that honours fsync, and only one scheduler may use it.
data_dir: /var/lib/postrider
# Directory for the sockets of the bus and the admin API.
# runtime_dir: /var/lib/postrider/run
# Whether each daemon reloads this file when it has changed, even without a SIGHUP.
# reload_on_change: false

# All three roles in one process: up to a third less processor time, but if one fails, all start again.
# one_process: false
# Ingress and deliverer run as users of their own, and can read neither the queue nor each other's keys.
# separate_users: true
# Memory budget of all three together; 0: the limit of the cgroup or of the machine.
# memory: 0

log:
  # error, warn, info, debug
  level: info
  # text, json, postfix
  # format: text

# Where the other daemons reach the scheduler. For daemons on other machines, see `postrider join --help`.
bus:
  # address: ipc:///var/lib/postrider/run/bus
  # bulk_address: ipc:///var/lib/postrider/run/bus-bulk
  # threads: 0                      # that encrypt and move messages; 0: by the number of processors

# Admin API and metrics (HTTP). Whoever can open the unix sockets can change the queue. Over TCP a token gives the rights.
admin:
  # The page with destinations, messages and the reason why mail waits: http://127.0.0.1:8080/
  dashboard: 127.0.0.1:8080
  # A Slack or Mattermost webhook that is told when a problem begins and when it ends.
  # notify_url: https://chat.example.com/hooks/SECRET
  # notify_after: 1m
  # scheduler: unix:/var/lib/postrider/run/scheduler.http
  # ingress: unix:/var/lib/postrider/run/ingress.http
  # deliverer: unix:/var/lib/postrider/run/deliverer.http
  # Memory for the history of messages (`postrider msg trace`, also after delivery).
  # history: 32MiB
  # Address of a trial sink whose messages the dashboard shows; `postrider dev` sets it.
  # inbox: unix:/var/lib/postrider/run/sink.http
  # Over TCP, clients need a token: the one in <data_dir>/admin.token, or one of `tokens`, which cluster.yaml shows.

# --- Receiving ---------------------------------------------------------------------------------------------------------

ingress:
  # Number of loop threads; 0: as many as are useful on this machine.
  # threads: 0
  # After SIGTERM the ingress accepts connections for this time while /readyz answers 503, so that load balancers choose another
  # server.
  # shutdown_delay: 0

  # Up to 16. An unprivileged process cannot bind port 25: forward it to 2525, or give the process the capability.
  listeners:
    - name: smtp
      address: 0.0.0.0:2525
      # One of smtp, submission (587), submissions (465), private. submission.yaml shows them all, with users, AUTH and several
      # certificates.
      # kind: smtp
      # STARTTLS is offered if there is a certificate.
      # tls:
      #   certificate: /etc/postrider/tls/fullchain.pem
      #   key: /etc/postrider/tls/privkey.pem
      # implicit_tls: false
      # max_connections: 4096
      # 0: half of max_connections.
      # max_connections_per_client: 0
      # What to do with a message that contains a bare CR, a bare LF or a NUL: normalize, reject
      # line_endings: normalize
      # Whether to refuse common syntax errors, such as the blank in "MAIL FROM: <a@b.example>".
      # strict_envelopes: false
      # chunking: true
      # smtputf8: true
      # requiretls: true
      # dsn: true
      # pipelining: true
      # Whether to add Date, Message-ID and From to messages without them: auto (to mail of logged-in users and of private
      # listeners), always, never
      # complete_headers: auto

  # Clients that may send to any domain (Postfix: mynetworks). By default there are none. Behind NAT or a proxy every client seems
  # to have the address of the gateway: never list that address.
  trusted_networks:
    - 127.0.0.1/32
    - ::1/128

  # Domains that everybody may send to: our own (Postfix: mydestination), and those whose mail this server relays (relay_domains).
  # A leading dot stands for everything below the domain.
  own_domains:
    - example.com
  relay_domains: []
  # Tables with the users of these domains. Mail for other recipients is refused at once; otherwise it would be returned later, often
  # to a forged sender (docs/receive/tables.md).
  # own_recipients: []
  # relay_recipients: []

  # banner: mail.example.com ESMTP Postrider
  # true answers VRFY with 252, false with 502.
  # vrfy: true
  # A client that sends a message more slowly than this loses its connection.
  # min_rate: 500B/s

  limits:
    message_size: 25MiB
    # Memory for message bodies on their way to the queue, for all clients together.
    # memory: 128MiB
    # recipients: 1000
    # command_line: 4KiB
    # header_field: 100KiB
    # A message with more Received fields than this is refused as a mail loop.
    # hops: 100
    # Number of errors after which replies are delayed, and after which the session is closed.
    # soft_errors: 10
    # hard_errors: 20
    # harmless_commands: 100
    # 0: unlimited
    # messages_per_connection: 0

  timeouts:
    # command: 5m
    # data: 5m
    # tls: 30s
    # Longest time for the queue to store a message. After it the client gets a temporary error and tries again later.
    # commit: 30s

  # Applications can also submit mail by HTTP: application.yaml shows how.

# The sendmail command, for programs on this machine. Every user of the machine may send to any domain with it.
sendmail:
  # enabled: true
  # Directory of the ingress' socket for this command, and of mail that waits while no ingress answers.
  # spool: /var/spool/postrider
  # Users for whom mailq lists the messages, besides those with access to the admin API.
  # mailq_users: [helpdesk]

# What has happened to each recipient, for `postrider events list`, `audit` and `msg find`. Files, webhooks, Kafka: consumers.yaml.
events:
  # enabled: true
  # keep: 45d
  # size: 16GiB
  # yield_to_mail: true

# Delivered mail, for `postrider msg cat`, `msg resend` and the link {{view_url}}.
keep:
  # size: 50GiB
  mail:
    - {tenants: [default], classes: [bulk], for: 45d}

# Delivery by provider, tenant and campaign for 13 months, for `postrider stats` and the dashboard.
statistics:
  # enabled: true
  # size: 4GiB
  # Of the months in tenants' totals. Without it: UTC.
  # time_zone: Europe/Berlin
  # Only for the sandbox.
  # sample_data: false

# --- The queue ---------------------------------------------------------------------------------------------------------

queue:
  # Number of parts of the queue. It cannot be changed after the first start.
  # shards: 4
  # In a cluster, on how many schedulers each message is stored: 3 or 5. 0 keeps the number that is in force, at first 3.
  # copies: 0
  # Similar messages of one sender, such as a mailing, are stored as their differences from one of them.
  # compression: true
  # A message that is not delivered within this time is returned to its sender; mail with the null sender is dropped.
  lifetime: 5d
  # bounce_lifetime: 5d
  # The sender gets one warning when a message has waited this long; 0: never.
  delay_warning: 4h
  # Pauses between the attempts for a message; the last one repeats. Each is lengthened at random by up to retry_jitter.
  retry: [5m, 10m, 20m, 40m, 1h, 1h, 2h, 4h]
  # retry_jitter: 25%
  # An extra, early retry for transactional mail; 0: none.
  # retry_transactional: 1m
  # When a deliverer stops responding, its messages are given to another one after this time.
  # hold_time: 15m
  # How soon transactional mail should arrive. Missing it by far is a problem in `postrider status`.
  # objective:
    # within: 10s
    # share: 99%
  # Free space on the volume of data_dir. Below low, new mail is refused (452); below floor, the scheduler stops.
  free_space:
    # low: 1GiB
    # floor: 256MiB
  # Write buffers and read cache of the databases, for all shards together.
  # memtable: 128MiB
  # cache: 64MiB
  # A shard cuts its log each time this many bytes have been applied (snapshot), and keeps this much of the log from before the cut
  # (trailing).
  # snapshot: 32MiB
  # trailing: 8MiB
  # commit_in_flight: 4
  # The background scrub that looks for damaged files: bytes per second, and the time from one pass to the next.
  # scrub_rate: 4MiB
  # scrub_interval: 6h

# --- Sending -----------------------------------------------------------------------------------------------------------

delivery:
  # threads: 0
  # Name of this server in EHLO, if it differs from hostname.
  # ehlo: mail.example.com
  # `postrider doctor` rehearses a delivery to this address, without sending a message.
  # rehearse_to: postmaster@gmail.com
  dns:
    # Name servers; by default those in /etc/resolv.conf.
    # servers: ["127.0.0.1:5353"]
    # ttl_min: 5s
    # ttl_max: 1d
    # negative_ttl_max: 5m
  # smtp_port: 25
  # ipv4: true
  # ipv6: true
  # none, opportunistic, required, verified
  tls: opportunistic
  # tls_ca_file: /etc/ssl/certs/ca-certificates.crt
  connections: auto
  timeouts:
    # connect: 30s
    # greeting: 5m
    # command: 5m
    # data: 2m
    # block: 3m
    # dot: 10m
    # idle: 5s
    # quit: 20s
  # Mail exchangers found in DNS are never contacted in these networks. Next hops in routes may be there.
  # refused_networks:
  #   - 0.0.0.0/8
  #   - 127.0.0.0/8
  #   - 169.254.0.0/16
  #   - 224.0.0.0/4
  #   - 240.0.0.0/4
  #   - ::/128
  #   - ::1/128
  #   - fe80::/10
  #   - ff00::/8

# DKIM signatures for mail of clients who may relay. Without keys nothing is signed.
# `postrider dkim new --domain example.com --selector s1` makes a key and prints its DNS record.
dkim:
  # The address whose domain selects the keys: from, sender, from_or_sender
  # by: from
  # What happens to a message when there is a key but signing fails: defer, send_unsigned
  # on_error: defer
  # header_canonicalization: relaxed
  # body_canonicalization: relaxed
  # expire: 0
  # Fields that are signed even if they are missing, so that nobody can add one of that name.
  # oversign: [From, To, Cc, Reply-To, Subject, Date]
  # Fields that are signed if the message has them.
  # headers:
  #   - Sender
  #   - Message-ID
  #   - In-Reply-To
  #   - References
  #   - MIME-Version
  #   - Content-Type
  #   - Content-Transfer-Encoding
  #   - Resent-From
  #   - Resent-Sender
  #   - Resent-To
  #   - Resent-Cc
  #   - Resent-Date
  #   - Resent-Message-ID
  #   - List-Id
  #   - List-Help
  #   - List-Unsubscribe
  #   - List-Unsubscribe-Post
  #   - List-Subscribe
  #   - List-Post
  #   - List-Owner
  #   - List-Archive
  #   - Feedback-ID
  # Several keys for the same domain make several signatures.
  # keys:
  #   - domain: example.com
  #     selector: s1
  #     key_file: /etc/postrider/dkim/s1.example.com.pem
  #   - domain: example.com
  #     selector: ed1
  #     key_file: /etc/postrider/dkim/ed1.example.com.pem
  #     algorithm: ed25519
  #     signing_domain: example.com
  # How `postrider dkim rotate` changes the DNS.
  # rotation:
  #   program: [/usr/bin/nsupdate, -k, /etc/postrider/tsig.key]
  #   preamble: ["server ns1.example.com"]
  #   ttl: 1h
  #   settle: 15m
  #   keep: 7d

# Next hops for domains whose mail does not go to their mail exchangers. The most specific entry counts.
routes:
  # Our own mail goes to the mailbox server.
  - domain: example.com
    via: lmtp:unix:/run/dovecot/lmtp
  # Mail for all domains below partner.example goes to one host. The brackets mean: this host, without an MX look-up.
  # - domain: .partner.example
  #   via: "[192.0.2.25]:25"
  # All other mail goes through a smarthost.
  # - domain: "*"
  #   via: smtp.provider.example:587

# Limits for a destination, over the whole cluster. The most specific entry counts; values it does not set come from "*".
limits:
  - destination: "*"
    connections: auto
    messages_per_connection: 100
    recipients_per_message: 100
    rate: unlimited
  # Large providers count by mail exchanger. With this entry, domains with the same mail exchangers share these limits.
  # - destination: "mx:*"
  #   connections: 20
  # A destination is a domain. Where a route sends the mail of a domain to a next hop, that next hop is the destination.
  # - destination: "[192.0.2.25]:25"
  #   connections: 5
  #   rate: 100/min
