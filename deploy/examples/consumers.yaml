# yaml-language-server: $schema=postrider.schema.json
# Files, a webhook and a Kafka topic that get the events of the log (docs/events/consumers.md).
#
#   postrider config check consumers.yaml
hostname: mail.example.com

events:
  consumers:
    # Everything, in one compressed file for each hour, for a month.
    - name: archive
      type: file
      file:
        directory: /var/lib/postrider/events
        format: jsonl
        rotate_size: 1GiB
        rotate_every: 1h
        compress: true
        keep: 744

    # What one tenant's application has to know.
    - name: shop
      type: webhook
      tenants: [shop]
      kinds: [bounced, expired, bounced_later, complained, unsubscribed]
      start: now
      batch:
        events: 200
        size: 256KiB
        wait: 1s
      timeout: 10s
      retry_max: 5m
      webhook:
        url: https://shop.example.com/mail-events
        secret: file:/etc/postrider/shop-webhook
        # previous_secret: file:/etc/postrider/shop-webhook.old
        # token: file:/etc/postrider/shop-token
        # basic_auth: file:/etc/postrider/shop-login
        # format: mailgun
        # ca_file: /etc/postrider/shop-ca.pem

    - name: warehouse
      type: kafka
      kafka:
        brokers: ["kafka-1.example.com:9093", "kafka-2.example.com:9093"]
        topic: mail-events
        properties:
          - security.protocol=sasl_ssl
          - sasl.mechanism=SCRAM-SHA-512
          - sasl.username=postrider
          - compression.type=zstd
        password: file:/etc/postrider/kafka-password
        # key_password: file:/etc/postrider/kafka-key-password
        # client_secret: file:/etc/postrider/kafka-oauth
