# Sign outgoing mail with DKIM. Put the key into a Secret:
#   postrider dkim new --domain example.com --selector 2026-11
#   kubectl -n mail create secret generic dkim --from-file=2026-11.example.com.pem
secretMounts: {dkim: dkim} # at /etc/postrider/dkim
config:
  dkim:
    keys:
      - {domain: example.com, selector: 2026-11, key_file: /etc/postrider/dkim/2026-11.example.com.pem}
