# yaml-language-server: $schema=postrider.schema.json
# The DNS records that customers publish for their sending domains, and how the cluster checks them. See docs/send/domains.md.
hostname: mail.example.net

customers:
  domains:
    mx: mail.example.net              # takes the bounces of all return paths
    spf_include: spf.example.net      # its SPF record lists your source IPs
    # These are the defaults.
    return_path: bounces
    dmarc: "v=DMARC1; p=none"
    key_bits: 2048
    rotate_after: 180d
    check_new: 10s
    check_every: 6h
    checks_per_second: 20
    # With dkim.rotation.program, keys rotate without the customer.
    # delegation_zone: dkim.example.net
