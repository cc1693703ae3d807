# yaml-language-server: $schema=./postrider.schema.json
#
# Postrider on three or more machines: three schedulers keep the queue together, and any number of ingresses and deliverers
# work with them. Use the same file on all machines; only cluster.node differs, on machines whose name is not in cluster.nodes.
# single.yaml explains the settings that are not about the cluster.
#
#   postrider keys new --node queue-1 --role scheduler     on each machine, for each role that runs there
#   postrider config check -c cluster.yaml

hostname: mail.example.com
data_dir: /var/lib/postrider
runtime_dir: /run/postrider

cluster:
  # The name in nodes that belongs to this machine's scheduler; default: the machine's name. Not needed where no scheduler runs.
  # node: queue-1

  # Three schedulers tolerate the loss of one, five the loss of two. The disk of a node belongs to its name.
  nodes:
    - name: queue-1
      # A node uses three ports: this one for control messages, the next one for message bodies (bulk_address), and the one
      # after that for replication (peer_address).
      address: tcp://10.0.0.1:7101
      # bulk_address: tcp://10.0.0.1:7102
      # peer_address: tcp://10.0.0.1:7103
      # Admin API and dashboard of the node. The postrider command and the other schedulers connect here, with the tokens below.
      admin: 10.0.0.1:7104
      # zone: rack-1
      # Public key of the node, as `postrider keys show` prints it on that machine.
      key: "LhhZ/E*k8@y>4JM9m$ZLx&l+ef#mkPWv){a+wq32"
    - name: queue-2
      address: tcp://10.0.0.2:7101
      admin: 10.0.0.2:7104
      key: "a}N.%^DaBp9#xy75MfVf!K$GBA@7!8?bHrOc5RB-"
    - name: queue-3
      address: tcp://10.0.0.3:7101
      admin: 10.0.0.3:7104
      key: "dJ)f)N$HEBtfD$YlJSxYQue8Myu7!CMf/:<X-Ip^"

  # Directory with this machine's secret keys and the list of public keys that may connect (`postrider keys allow`).
  keys: /etc/postrider/keys

  # Further machines need no entry above: see `postrider join --help`. Where no operator runs that command, daemons can join by
  # themselves when they start (docs/start/scaling.md):
  # seeds: ["tcp://queue.example.internal:7101"]
  # founders: [queue-1, queue-2, queue-3]
  # address: tcp://10.0.0.4:7101
  # join_secrets:
  #   - {name: schedulers, role: scheduler, secret: "file:/etc/postrider/join/scheduler"}
  # On Kubernetes, where the Helm chart sets it, schedulers leave the cluster when their StatefulSet shrinks:
  # stateful_set: https://kubernetes.default.svc/apis/apps/v1/namespaces/mail/statefulsets/queue/scale
  # service_account: /var/run/secrets/kubernetes.io/serviceaccount

  # A node that comes back without its disk takes its old place automatically, once the old member has been silent for this time.
  # 0: the node waits for `postrider member replace`, so that a disk that is only not mounted is not given up.
  # replace_after: 0

  # With more nodes than copies: the replicas of a node that stays silent are rebuilt on the others after this time.
  # heal_after: 15m
  # A shard that a smaller cluster no longer needs is deleted when it has been empty for this time.
  # retire_after: 1d
  # The availability zone, room or rack of this machine. With three zones, the loss of one stops no mail.
  # zone: rack-1

# Over the network the admin API accepts only requests with a token. Make one, copy it to all machines, and uncomment the
# lines below:
#   openssl rand -hex 24 > /etc/postrider/admin.token
# The postrider command sends the first token with role admin.
admin:
  # tokens:
  #   - {name: operators, role: admin, token: "file:/etc/postrider/admin.token"}
  #   # viewer can read, operator can also change messages and destinations. Only tokens with content can read message content.
  #   - {name: on-call, role: operator, token: "file:/etc/postrider/on-call.token", content: true}
  # For browsers and your own programs; the cluster encrypts its own calls without it.
  # One certificate for all nodes needs only the first two settings.
  # tls:
  #   certificate: /etc/postrider/tls/admin.crt
  #   key: /etc/postrider/tls/admin.key
  #   ca_file: /etc/postrider/tls/ca.crt
  #   server_name: postrider.example.internal
  # Also accept the tokens of an OpenID Connect provider. A user's groups decide the role.
  # oidc:
  #   issuer: https://login.example.com/realms/staff
  #   audience: postrider
  #   groups_claim: groups
  #   groups:
  #     - {name: mail-admins, role: admin}
  #   # The provider's public keys, if the schedulers cannot fetch them.
  #   keys_file: /etc/postrider/oidc-keys.json
  #   ca_file: /etc/postrider/oidc-ca.pem

# Encrypted backups, and between them a journal. Keep a copy of the recovery key outside the cluster.
# backup:
#   to: s3://mail-backups/postrider
#   key_file: /etc/postrider/recovery-key
#   every: 6h
#   keep: 7
#   s3:
#     endpoint: https://s3.example.com
#     region: us-east-1
#     credentials_file: /etc/postrider/s3-credentials
#     path_style: true
#     delete_versions: true

# Set this before an upgrade from that release, to keep the way back open. Removing it makes the upgrade final.
# rollback_to: 0.6.0

# The schedulers make and share the master key that encrypts stored DKIM keys and webhook secrets, unless you supply it:
# customers:
#   master_key_file: /etc/postrider/master-keys

# More shards than on one machine. The number cannot be changed after the first start.
queue:
  shards: 6

ingress:
  listeners:
    - name: smtp
      address: 0.0.0.0:2525
  trusted_networks:
    - 10.0.0.0/24
  own_domains:
    - example.com

# For signatures and return paths, add the sections dkim and feedback that `postrider init` writes.

routes:
  - domain: example.com
    via: "[10.0.0.20]:25"
