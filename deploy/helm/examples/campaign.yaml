# What `postrider init` turns on, for a first campaign: limits for providers, DKIM, return paths, suppression and events.
# Start from this file, and add the other examples with a further -f. Make the secrets, and publish the records that are printed:
#   postrider init --hostname mail.example.com --domain example.com --selector 2026-11 --yes first/postrider.yaml
#   kubectl -n mail create secret generic sending --from-file=first/2026-11.example.com.pem --from-file=first/feedback.secret
secretMounts: {sending: sending} # at /etc/postrider/sending
config:
  dkim:
    also_sign_as: example.com
    keys:
      - {domain: example.com, selector: 2026-11, key_file: /etc/postrider/sending/2026-11.example.com.pem}
  feedback:
    verp: {classes: [transactional, normal, bulk], domain: bounces.example.com}
    forward_to: postmaster@example.com
    keys:
      - secret: file:/etc/postrider/sending/feedback.secret
