# yaml-language-server: $schema=postrider.schema.json
# Mail for Unix users, virtual mailboxes and a program with a user of its own. docs/receive/local.md explains it.
#
#   systemctl enable --now postrider-local
hostname: mail.example.com

ingress:
  own_domains: [example.com, tickets.example.com]
  own_recipients: [users, aliases, mailboxes, queues]
  hosted:
    tables: [domains]
    route: virtual.invalid

tables:
  - {name: users, type: passwd}
  # Or your file: {name: aliases, type: text, file: /etc/aliases}
  - {name: aliases, entries: ["postmaster: root", "root: alice", "noreply: /dev/null"]}
  - {name: domains, entries: [shop.example ok]}
  - {name: mailboxes, entries: [info@shop.example shop.example/info/]}
  - {name: queues, entries: [support@tickets.example.com ok]}

routes:
  - {domain: example.com, via: local}
  - {domain: virtual.invalid, via: virtual}
  - {domain: tickets.example.com, via: "pipe:tickets"}

local:
  aliases: [aliases]
  # Where a user's mail goes. The first of these that is set applies.
  # mailbox_transport: lmtp:unix:/run/dovecot/lmtp
  mailbox_commands: []
  # mailbox_command: procmail -a "$EXTENSION"
  home_mailbox: Maildir/
  spool_directory: /var/mail
  locks: [fcntl, dotlock]
  mailbox_size: 0
  # For names that are not users.
  # fallback_transport: "[old.example.com]:25"
  # luser_relay: $user@old.example.com
  forward_path: [$home/.forward$recipient_delimiter$extension, $home/.forward]
  allow_commands: [alias, forward]
  allow_files: [alias, forward]
  default_user: nobody
  timeout: 9m
  concurrency: 2
  socket: /run/postrider-local/socket
  deliverer_user: postrider
  virtual:
    base: /var/vmail
    mailboxes: [mailboxes]
    uid: 5000
    gid: 5000
    # Tables, for mailboxes with other owners.
    uids: []
    gids: []
    minimum_uid: 100
    # mailbox_size: 50MiB
  pipes:
    - name: tickets
      user: www-data
      flags: DRhu
      argv: [/usr/local/bin/new-ticket, --queue, $user, --from, $sender]
      directory: /tmp
      null_sender: MAILER-DAEMON
      eol: lf
      size: 10MiB
      # timeout: 5m
