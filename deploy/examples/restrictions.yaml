# yaml-language-server: $schema=./postrider.schema.json
#
# A server that accepts mail for its own domain from the Internet and refuses unwanted mail. single.yaml explains the settings that are
# not here, and docs/reference/restriction-rules.md explains each rule.
#
#   postrider config check -c restrictions.yaml
#   postrider explain -c restrictions.yaml --client 192.0.2.20 --helo mx.example.org --from a@example.org --to user@example.com

hostname: mail.example.com
data_dir: /var/lib/postrider
# While you try out new rules, true turns every rejection and bounce into a deferral.
soft_bounce: false

tables:
  # Values as in Postfix's access(5).
  - name: clients
    type: cidr
    entries:
      - 198.51.100.0/24 REJECT 5.7.1 No mail from your network, please call
      - 203.0.113.7 OK
  # For the screen: permit or reject.
  - name: networks
    type: cidr
    entries:
      - 192.0.2.0/24 permit
      - 198.51.100.66 reject
  - name: senders
    entries:
      - friend@spam.example OK
      - spam.example REJECT
      - newsletter@ 450 4.7.1 Newsletters may wait
      - shop.example strict

ingress:
  listeners:
    - name: mx
      address: 0.0.0.0:25
      # Strangers are tested before they may speak SMTP (docs/receive/screen.md).
      screen: true
      # helo_required: true
      # require_smtputf8: always
      # max_connections_per_trusted_client: 500
      # check_bounces: false
      # require_brackets: true
      # reject_unlisted_recipient: true
      # client_name: always
      # received: {client: true, tls: true, login: false}
      # tls: {client_certificate: ask} # for the conditions certificate_table and trusted_certificate
  own_domains: [example.com]
  trusted_networks: [10.20.0.0/16]
  # These name more tables:
  # relay_domain_tables: [backup_domains]
  # alias_domain_tables: [alias_domains]
  # trusted_certificates: [partners]
  # auth: {sender_owners: [owners]}
  # command_filter: repairs
  match_subdomains: [access_tables]
  fingerprint_digest: sha256
  untrusted_routing: false
  mail_name: Postrider

  # DNS lists of client addresses. The weights of the lists that contain the client are added up; those of good lists are
  # subtracted.
  dnsbl:
    - zone: zen.spamhaus.org
      replies: ["127.0.0.[2..11]"]
      weight: 3
    - zone: bl.spamcop.net
      weight: 2
    - zone: list.dnswl.org
      lists: good
      weight: 4

  screen:
    tables: [networks]
    denied: drop
    greet_wait: 6s
    early_talkers: enforce
    dnsbl: enforce
    dnsbl_score: 5 # clients on both lists; the rules below decide about the others
    dnswl_score: 4
    # With these, the first message of a stranger has to come twice.
    commands: "off"
    bare_newlines: "off"
    pipelining: "off"
    remember:
      greet: 1d
      dnsbl: 1h
      dialogue: 30d
    connections_per_client: 10

  # For the rule `greylist` below.
  greylist:
    delay: 5m
    retry_window: 2d
    max_age: 35d
    auto_pass: 5
    prefix_v4: 24
    prefix_v6: 64

  # Is mail from whom it says? mark only tells the reader; docs/receive/mailauth.md has the other policies.
  mailauth:
    policy: mark
    # exempt_networks: [192.0.2.0/28] # forwarders
    # exempt_domains: [partner.example]
    # trusted_sealers: [lists.example]
    # name: mx.example.com # in Authentication-Results
    # timeout: 15s

  # Programs that decide by themselves, like postgrey. A rule `- {if: policy_service, service: postgrey}` asks this one.
  # policy_services:
  #   - name: postgrey
  #     address: inet:127.0.0.1:10023
  #     connect_timeout: 10s
  #     timeout: 1m40s
  #     connections: 100

  # Asking the next hop whether an address exists: for rules with unverified_sender or unverified_recipient, and for recipients in
  # our own domains without a list of users, if routes names their mailbox server.
  # callouts:
  #   recipients: auto # or off
  #   sender: ""
  #   wait: 6s
  #   positive_refresh: 7d
  #   positive_expire: 31d
  #   negative_refresh: 3h
  #   negative_expire: 3d

  restrictions:
    # Rules with a name form a list that others use: `- {if: class, class: strict}`, or `strict` as the value of an access table.
    classes:
      - name: strict
        if: unknown_client
    # These lists refuse nobody; they only log whom they would refuse. Read the log for some days, then remove the name.
    warn_only: [helo]
    # Before the greeting. Put only rules here that refuse a client whatever it sends.
    connect:
      # - {if: class, class: strict}
      - if: client_table
        table: clients
    helo:
      - if: non_fqdn_helo
    # Client, sender and recipient are known at this stage, so most rules belong here. The first rule that accepts or refuses
    # ends the list.
    rcpt:
      - if: trusted_network
      - if: authenticated
      - if: sender_table
        table: senders
      - if: unknown_sender_domain
      # - {if: rhsbl_sender, zone: dbl.spamhaus.org, replies: ["127.0.1.[2..99]"]}
      # - {if: sender_table, table: private_networks, lookup: mx}
      - if: dnswl
      - if: dnsbl
        score: 3
        code: 550
        text: 5.7.1 Your address is on several lists, see https://example.com/postmaster
      - if: unknown_client
        then: warn
      # A stranger's first message is deferred and accepted when it comes again.
      - if: greylist
    data:
      - if: multi_recipient_bounce
    end_of_data:
      - if: dmarc
        results: [fail]
        then: warn
    # There is also a list for mail: here. Rules apply to listeners of kind smtp and private; for others, name the
    # listeners in the rule:
    # mail:
    #   - if: sender_login_mismatch
    #     listeners: [submission]

routes:
  # Where the mailboxes are.
  - {domain: example.com, via: "lmtp:unix:/run/dovecot/lmtp"}
