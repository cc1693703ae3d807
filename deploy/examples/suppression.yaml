# yaml-language-server: $schema=postrider.schema.json
# No more mail to dead addresses, and to recipients who have complained or unsubscribed. See docs/events/suppression.md.
hostname: mail.example.com
written_for: 0.6.0

suppression:
  enabled: true
  at_injection: drop        # or refuse: 550 at RCPT, and an error by HTTP
  import_needs_cause: true  # an import never guesses why an address is listed
  null_sender: true         # also stop a tenant's mail that looks like a bounce
  bounce:
    stops: all
    keep: 90d
  complaint:
    stops: normal_and_bulk  # login codes still go out
    keep: 0s                # for ever
  unsubscribe:
    stops: normal_and_bulk
    keep: 0s
