# yaml-language-server: $schema=postrider.schema.json
# What senders may ask for, and what they and the postmaster are told.
#
#   postrider config check reports.yaml
hostname: mx.example.com

ingress:
  listeners:
    - name: smtp
      address: 127.0.0.1:2525
  trusted_networks: [127.0.0.1/32]

# SMTP clients may say when a message leaves, by when it must arrive, and how urgent it is (docs/send/timing.md).
timing:
  future_release: true
  deliver_by: true
  priority: true
  release_max: 30d
  deliver_by_min: 1m

# What the postmaster is told, and your own texts for reports (docs/send/reports.md).
reports:
  notify: [2bounce, bounce, delay]
  postmaster: mail-admin@example.com
  bounce_recipient: bounces@example.com
  double_bounce_recipient: mail-admin@example.com
  delay_recipient: bounces@example.com
  templates:
    - file: /etc/postrider/bounce.de.cf
      language: de
      senders: [.de, .at]
