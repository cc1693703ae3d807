# yaml-language-server: $schema=./postrider.schema.json
#
# A mail server whose domains, mailboxes, aliases and passwords are in a database, as PostfixAdmin and others keep them. docs/receive/databases.md
# explains it. single.yaml has the other settings.
#
#   postrider table check -c databases.yaml                    connects to each server and tries each query
#   postrider table query aliases info@example.com -c databases.yaml
hostname: mail.example.com

tables:
  - name: domains
    type: mysql
    # The first server that works is asked.
    servers: [db1.example.com, "db2.example.com:3307"]
    user: postrider
    password: file:/etc/postrider/database.password
    database: postfix
    # As in Postfix: '%s' is the key, '%u' and '%d' are its parts before and after the @.
    query: SELECT domain FROM domain WHERE domain = '%s' AND active = 1
    # auto, required, verified
    tls: verified
    tls_ca: /etc/postrider/database-ca.pem

  - name: mailboxes
    type: mysql
    servers: ["unix:/run/mysqld/mysqld.sock"]
    user: postrider
    password: file:/etc/postrider/database.password
    database: postfix
    query: SELECT 1 FROM mailbox WHERE username = '%s' AND active = 1
    timeout: 5s
    # For each process.
    connections: 4

  # A file that Postfix has used can stay as it is.
  - name: aliases
    type: mysql
    file: /etc/postfix/mysql-virtual-alias-maps.cf

  # The value for a login is the hash of its password.
  - name: passwords
    type: pgsql
    servers: ["unix:/run/postgresql"]
    user: postrider
    password: file:/etc/postrider/database.password
    database: mail
    query: SELECT password FROM users WHERE login = '%s'

  # A directory. Groups are replaced by their members.
  - name: lists
    type: ldap
    servers: ["ldaps://ldap.example.com"]
    user: cn=postrider,dc=example,dc=com
    password: file:/etc/postrider/ldap.password
    query: (&(objectClass=groupOfNames)(mail=%s))
    ldap:
      base: ou=lists,dc=example,dc=com
      scope: sub
      attributes: [mail]
      members: [member]
    # Ask only about addresses in these domains.
    domains: [lists.example.com]
    result_format: "%s"
    expansion_limit: 1000

  # Logins with tokens of an identity provider.
  - name: tokens
    type: oauth
    servers: ["https://login.example.com/oauth2/introspect"]
    user: postrider
    password: file:/etc/postrider/oauth.secret
    oauth:
      login: [email]
      issuer: https://login.example.com
      audience: mail
      scope: smtp
      discovery: https://login.example.com/.well-known/openid-configuration

ingress:
  certificates:
    - name: main
      certificate: /etc/postrider/tls/main/tls.crt
      key: /etc/postrider/tls/main/tls.key
  listeners:
    - {name: smtp, address: "0.0.0.0:25"}
    - {name: submission, kind: submission, address: "0.0.0.0:587"}
    - {name: reports, kind: private, address: "127.0.0.1:10026", trusted_networks: [127.0.0.1]}
  auth:
    tables: [passwords, tokens]
  # Mail for these domains is accepted, and takes the way that routes have for `mailboxes.internal`.
  hosted:
    tables: [domains]
    route: mailboxes.internal
  own_recipients: [mailboxes]

rewrite:
  virtual_aliases: [aliases, lists]

routes:
  - domain: mailboxes.internal
    via: lmtp:unix:/run/dovecot/lmtp
  # Reports about delivery come in like other mail, so that they find mailboxes and aliases in the database.
  - domain: "filter:reports"
    via: "[127.0.0.1]:10026"
