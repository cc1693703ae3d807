written_for: 0.6.0
separate_users: false
hostname: mail.example.org
data_dir: ${env:REL}/data
runtime_dir: ${env:REL}/run
ingress:
  trusted_networks: [127.0.0.1/32]
  listeners:
    - {name: in, address: "127.0.0.1:20700"}
    - {name: people, address: "127.0.0.1:20701", kind: submission, tls: {certificate: "${env:REL}/cert.pem", key: "${env:REL}/key.pem"}}
  http: {address: "127.0.0.1:20702", tokens: "${env:REL}/tokens"}
  auth: {users: "${env:REL}/users"}
queue: {shards: 2, lifetime: 100d, bounce_lifetime: 100d, delay_warning: 0, retry: [30d], memtable: 8MiB, snapshot: 1MiB, trailing: 1MiB}
routes:
  - {domain: good.example, via: "[127.0.0.1]:20726"}
  - {domain: "*", via: "[127.0.0.1]:20725"}
events: {enabled: true, keep: 365d, consumers: [{name: archive, type: file}]}
suppression: {enabled: true}
statistics: {enabled: true}
backup: {to: "${env:REL}/backups", key_file: "${env:REL}/recovery.key"}
feedback: {keys: [{secret: "file:${env:REL}/secret"}], verp: {classes: [bulk], domain: bounces.example.org}}
