# yaml-language-server: $schema=postrider.schema.json
# No more mail to dead addresses, and to recipients who have complained or unsubscribed. See docs/events/suppression.md.
hostname: mail.example.com

suppression:
  enabled: true
  at_injection: drop        # or refuse: 550 at RCPT, and an error by HTTP
  bounce:
    stops: all
    keep: 90d
  complaint:
    stops: normal_and_bulk  # login codes still go out
    keep: 0s                # for ever
  unsubscribe:
    stops: normal_and_bulk
    keep: 0s
