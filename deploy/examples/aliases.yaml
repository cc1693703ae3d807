# yaml-language-server: $schema=postrider.schema.json
# Lookup tables, and aliases that use them. docs/receive/tables.md explains both.
#
#   postrider table check -c aliases.yaml
#   postrider table expand postmaster@example.com -c aliases.yaml
hostname: mx.example.com

ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
  own_domains: [example.com]
  restrictions:
    rcpt:
      - {if: client_table, table: offices}

tables:
  # A short table can be written here. Each entry is a key, white space, and a value.
  - name: shop
    type: inline
    entries:
      - info@shop.example       alice@example.com, bob@example.com
      - orders@shop.example     orders@partner.example
      # All other recipients in this domain.
      - "@moved.example         @example.com"

  # Aliases for users of own_domains, written as in /etc/aliases.
  - name: people
    type: inline
    entries:
      - "postmaster: alice"
      - "abuse: postmaster"

  # Domains that are valid only inside this network, with the domain that other servers see instead.
  - name: public
    type: inline
    entries:
      - "@host1.internal.example   @example.com"

  # Keep a long table in a file, with one entry per line. It needs no postmap, and a changed file is read again.
  # - name: more_people
  #   type: text
  #   file: /etc/aliases

  # Patterns. The first one that matches counts, and $1 stands for the text of its first group.
  - name: names
    type: pcre
    entries:
      - /^(.*)\.(.*)@old\.example$/   $1_$2@example.com

  # Networks, for settings that look up an IP address. The first network that contains the address counts.
  - name: offices
    type: cidr
    entries:
      - 192.0.2.7       REJECT The printer sends no mail
      - 192.0.2.0/24    DUNNO

  # Databases are queried outside the loop threads. After the timeout the look-up fails temporarily. Answers are cached.
  # - name: customers
  #   type: sqlite
  #   file: /var/lib/customers/db.sqlite
  #   query: SELECT target FROM aliases WHERE address = :key
  #   timeout: 5s
  #   cache:
  #     ttl: 1m
  #     negative_ttl: 10s
  #     entries: 10000

# Changes of addresses, in this order.
rewrite:
  # Replace an address by one other address.
  # sender_canonical: [names]
  recipient_canonical: [names]
  # canonical: [names]
  # Where the three settings above apply. Without the last two values the header is not changed.
  # canonical_classes: [envelope_sender, envelope_recipient, header_sender, header_recipient]
  # Hide host names: anna@pc7.example.com becomes anna@example.com. "!lab.example.com" would keep the names in that domain.
  # masquerade_domains: [example.com]
  # masquerade_exceptions: [root]
  # masquerade_classes: [envelope_sender, header_sender, header_recipient]
  # Replace a recipient of any domain by one or several others, which are looked up again.
  virtual_aliases: [shop]
  # Domains that have only aliases and no mailboxes. Mail for other recipients there is refused.
  virtual_domains: [shop.example, moved.example]
  # Aliases for users of own_domains, with only the user name as key.
  aliases: [people]
  # Replace addresses in mail that leaves by SMTP, in envelope and header.
  generic: [public]
  # Apply the tables in the order, and as often, as Postfix does.
  # as_postfix: true
  # Mail for user+anything goes to user.
  # recipient_delimiter: "+"
  # Domain added to names without one, such as "alice".
  origin: example.com
  # expansion_max: 1000
  # depth_max: 20

# Mail that aliases send on to other providers (docs/send/forwarding.md). Sealing needs ingress.mailauth and a key in dkim.keys.
# forwarding:
#   seal_as: example.com
#   srs:
#     domain: example.com
#     secret: file:/etc/postrider/srs.secret
#     old_secret: file:/etc/postrider/srs.old
#     hash_length: 8
#     max_age: 21d
#     submitted: false
#     exempt: [partner.example]
