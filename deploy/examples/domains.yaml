# yaml-language-server: $schema=postrider.schema.json
# The DNS records of customers' sending domains, how the cluster checks them, and their webhooks. See docs/send/domains.md.
hostname: mail.example.net

# Your own signature beside each customer's, and your name in Gmail's Feedback-ID field.
# dkim:
#   also_sign_as: example.net
#   feedback_id: examplemail
#   keys:
#     - {domain: example.net, selector: 2026-11, key_file: /etc/postrider/2026-11.example.net.pem}

# See docs/service/plans.md and docs/service/support.md.
# ingress:
#   transactional_reserve: 10%
events:
  subjects: true

customers:
  # See docs/service/self-service.md and docs/service/protections.md.
  self_service: true
  # own_tenants: [ghost]
  hide_client: true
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
  # Tenants' webhooks reach only public addresses. See docs/events/webhooks.md.
  webhooks:
    allowed_networks: []
    refused_networks: [203.0.113.0/24]   # your own public addresses
    # ca_file: /etc/postrider/webhook-authorities.pem
    connections: 512
    timeout: 15s
    retry_max: 5m
