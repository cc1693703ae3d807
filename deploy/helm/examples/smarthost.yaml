# All mail leaves through the relay of a provider, with a login. The password comes from a Secret; type it, Enter, then Ctrl-D:
#   kubectl -n mail create secret generic relay --from-file=password=/dev/stdin
# A new password in the Secret is noticed within about a minute.
secretMounts: {relay: relay} # at /etc/postrider/relay
config:
  routes:
    - {domain: "*", via: "[smtp.provider.example]:587"}
    # Our own mailboxes are not at the provider's.
    - {domain: example.com, via: "lmtp:[dovecot.mail.svc.cluster.local]:24"}
  delivery:
    credentials:
      - next_hop: "[smtp.provider.example]:587"
        login: app@example.com
        password_file: /etc/postrider/relay/password
