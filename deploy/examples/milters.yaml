# yaml-language-server: $schema=postrider.schema.json
# Mail filters, asked in this order. docs/receive/milters.md explains them.
#
#   postrider config check milters.yaml
hostname: mx.example.com

ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
  own_domains: [example.com]
  # milter_daemon_name: mx.example.com
  milters:
    - name: rspamd
      address: inet:127.0.0.1:11332
      # connections: 100
      # protocol: 6
    - name: opendkim
      address: unix:/run/opendkim/opendkim.sock
      default_action: accept # mail goes on unsigned while OpenDKIM is away
      # connect_timeout: 30s
      # command_timeout: 30s
      # content_timeout: 5m
    # Only for mail from outside.
    - name: spamassassin
      address: unix:/run/spamass/spamass.sock
      listeners: [smtp]

routes:
  # Where the mailboxes are.
  - {domain: example.com, via: "lmtp:unix:/run/dovecot/lmtp"}
