/* items_ingress.inc - receiving mail: by SMTP, by HTTP, from the sendmail command. */
    SECTION("ingress", "Receiving mail by SMTP."),
    {.path = "ingress.threads", .type = CONF_UINT, FIELD(ingress.threads), .def = "0", .max = 64,
     .reload = PR_CONF_RESTART, .help = "Number of worker threads; 0: as many as are useful on this machine."},
    {.path = "ingress.shutdown_delay", .type = CONF_DURATION, FIELD(ingress.shutdown_delay_ms), .def = "0", MS, .max = 5 * MINUTE,
     .help = "After SIGTERM the ingress accepts connections for this time while /readyz answers 503, so that load balancers "
             "choose another server; then it closes its listeners. The Helm chart sets 15s. TimeoutStopSec of a systemd unit "
             "must be long enough for it."},
    {.path = "ingress.listeners", .type = CONF_ENTRIES, FIELDS(ingress.listeners, ingress.n_listeners), .min = 1,
     .max = 16, .def_help = "smtp on 127.0.0.1:2525",
     .help = "Addresses to listen on. A reload opens new ones and closes those that are gone. When a listener's new address cannot be opened, "
             "the log says why, and it keeps the old one."},
    {.path = "ingress.listeners[].name", .type = CONF_STRING, .flags = CONF_F_KEY, LISTENER(name), .max = 32,
     .help = "Names the listener in logs and metrics. In metrics a name that came with a reload counts as other until the next start."},
    {.path = "ingress.listeners[].kind", .type = CONF_ENUM, LISTENER(kind), .def = "smtp",
     .choices = "smtp|submission|submissions|private",
     .help = "smtp: mail from everybody for our domains (port 25). submission: mail of our users, with STARTTLS and AUTH "
             "required (587). submissions: the same with TLS from the first byte (465). private: only for trusted networks; "
             "other clients get 554. The settings below can change each of these."},
    {.path = "ingress.listeners[].address", .type = CONF_HOSTPORT, .flags = CONF_F_REQUIRED, LISTENER(address),
     .help = "IP address and port. 0.0.0.0:2525 for all IPv4 addresses, [::]:2525 for IPv6 too."},
    {.path = "ingress.listeners[].implicit_tls", .type = CONF_BOOL, LISTENER(implicit_tls), .def = "false",
     .help = "TLS from the first byte (RFC 8314), as on port 465; the same as tls.mode implicit."},
    SECTION("ingress.listeners[].tls", "TLS of the listener. Without a certificate STARTTLS is not offered."),
    {.path = "ingress.listeners[].tls.mode", .type = CONF_ENUM, LISTENER(tls_mode), .def = "auto",
     .choices = "auto|none|offered|required|implicit",
     .help = "none; offered: STARTTLS is possible; required: other commands get 530 5.7.0 before STARTTLS; implicit: TLS from "
             "the first byte. auto: required for submission, implicit for submissions, otherwise offered if there is a "
             "certificate."},
    {.path = "ingress.listeners[].tls.certificate", .type = CONF_PATH, LISTENER(tls_certificate),
     .help = "PEM file with the certificate of this server, followed by the intermediate certificates."},
    {.path = "ingress.listeners[].tls.key", .type = CONF_PATH, LISTENER(tls_key), .help = "PEM file: the private key."},
    {.path = "ingress.listeners[].tls.certificates", .type = CONF_STRING, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_listener, tls_certificates, n_tls_certificates), .max = 64, .def_help = "all of ingress.certificates",
     .help = "Names in ingress.certificates. The client gets the first certificate that is valid for the server name it asks "
             "for (SNI), or else the first one. The certificate above, if set, comes before them."},
    {.path = "ingress.listeners[].tls.client_ca", .type = CONF_PATH, LISTENER(tls_client_ca),
     .help = "PEM file with certificate authorities. Clients are asked for a certificate, and the Received field and the log "
             "say whether one of these authorities has signed it. No client is refused because of it."},
    {.path = "ingress.listeners[].tls.min_version", .type = CONF_ENUM, LISTENER(tls_1_3), .def = "TLSv1.2",
     .choices = "TLSv1.2|TLSv1.3",
     .help = "Lowest accepted version of TLS."},
    {.path = "ingress.listeners[].auth", .type = CONF_ENUM, LISTENER(auth), .def = "auto",
     .choices = "auto|off|optional|required",
     .help = "AUTH (RFC 4954). required: before MAIL (530 5.7.0). auto: required for submission and submissions, otherwise "
             "off. Authenticated clients may send to any domain. The users are those of ingress.auth."},
    {.path = "ingress.listeners[].auth_in_clear", .type = CONF_BOOL, LISTENER(auth_in_clear), .def = "false",
     .help = "Offer AUTH even without TLS. Anybody who can listen on the network then learns the passwords."},
    {.path = "ingress.listeners[].trusted_networks", .type = CONF_CIDR, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_listener, trusted_networks, n_trusted_networks),
     .def_help = "ingress.trusted_networks; none for submission and submissions",
     .help = "Clients of this listener that may send to any domain."},
    {.path = "ingress.listeners[].proxy_networks", .type = CONF_CIDR, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_listener, proxy_networks, n_proxy_networks), .def_help = "none",
     .help = "Load balancers that begin each connection with a PROXY header, version 1 or 2. The client named in the header "
             "then counts as the client. From other addresses such a header is a syntax error."},
    {.path = "ingress.listeners[].max_connections", .type = CONF_UINT, LISTENER(max_connections), .def = "4096",
     .min = 1, .max = 1000000, .help = "Further connections get 421 4.7.0."},
    {.path = "ingress.listeners[].max_connections_per_client", .type = CONF_UINT, LISTENER(max_connections_per_client),
     .def = "0", .max = 1000000,
     .help = "Limit for one client, which is an IPv4 address or a /64 of IPv6; 0: half of max_connections."},
    {.path = "ingress.listeners[].filtered", .type = CONF_BOOL, LISTENER(filtered), .def = "false",
     .help = "Here a content filter returns mail. It has been checked already: no filter, milter, rule about content, alias or copy applies "
             "again (Postfix: content_filter=, receive_override_options). Only for kind private."},
    {.path = "ingress.listeners[].proxy_filter", .type = CONF_STRING, LISTENER(proxy_filter), .max = 64, .def_help = "none",
     .help = "Filter that mail passes while the client waits, so that spam is rejected instead of bounced (Postfix: smtpd_proxy_filter). "
             "routes says where it is: domain filter:NAME. It returns accepted mail to a listener with filtered: true."},
    {.path = "ingress.listeners[].xforward_networks", .type = CONF_CIDR, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_listener, xforward_networks, n_xforward_networks), .def_help = "none",
     .help = "Filters that may pass on the original client with XFORWARD, for logs and bounces (Postfix: "
             "smtpd_authorized_xforward_hosts). On a listener with filtered: true it also decides whether the mail counts as submitted, "
             "and is signed."},
    {.path = "ingress.listeners[].xclient_networks", .type = CONF_CIDR, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_listener, xclient_networks, n_xclient_networks), .def_help = "none",
     .help = "Proxies that may use XCLIENT. The client that they name is then used for trust, rules and limits (Postfix: "
             "smtpd_authorized_xclient_hosts)."},
    {.path = "ingress.listeners[].line_endings", .type = CONF_ENUM, LISTENER(normalize_line_endings), .def = "normalize",
     .choices = "reject|normalize",
     .help = "What happens to a message with bare CR, LF or NUL: normalize repairs it, reject refuses it (550 5.6.0; Postfix: "
             "smtpd_forbid_bare_newline). In both cases only CR LF . CR LF ends a message."},
    {.path = "ingress.listeners[].strict_envelopes", .type = CONF_BOOL, LISTENER(strict_envelopes), .def = "false",
     .help = "Refuse common variants of MAIL FROM:<a@b.example>: a blank after the colon or inside the <>, or no <> at all "
             "(Postfix: strict_rfc821_envelopes)."},
    {.path = "ingress.listeners[].chunking", .type = CONF_BOOL, LISTENER(chunking), .def = "true",
     .help = "Offer CHUNKING and BINARYMIME (RFC 3030)."},
    {.path = "ingress.listeners[].smtputf8", .type = CONF_BOOL, LISTENER(smtputf8), .def = "true",
     .help = "Offer SMTPUTF8 (RFC 6531)."},
    {.path = "ingress.listeners[].dsn", .type = CONF_BOOL, LISTENER(dsn), .def = "true", .help = "Offer DSN (RFC 3461)."},
    {.path = "ingress.listeners[].requiretls", .type = CONF_BOOL, LISTENER(requiretls), .def = "true",
     .help = "Offer REQUIRETLS (RFC 8689) to clients with TLS: such mail goes only to servers with a valid certificate that offer it "
             "too, or bounces."},
    {.path = "ingress.listeners[].pipelining", .type = CONF_BOOL, LISTENER(pipelining), .def = "true",
     .help = "Offer PIPELINING (RFC 2920)."},
    {.path = "ingress.listeners[].screen", .type = CONF_BOOL, LISTENER(screen), .def = "false",
     .help = "Untrusted clients must pass the tests of ingress.screen first (Postfix: postscreen). For port 25 only."},
    {.path = "ingress.listeners[].complete_headers", .type = CONF_ENUM, LISTENER(complete), .def = "auto",
     .choices = "auto|always|never",
     .help = "Add Date, Message-ID and From to messages that lack them (RFC 6409 8; Postfix: always_add_missing_headers), and "
             "rewrite.origin to addresses without a domain (append_at_myorigin). auto: for clients that may send to any domain, "
             "and on submission, submissions and private listeners."},
    {.path = "ingress.listeners[].sender_faults", .type = CONF_ENUM, LISTENER(faults_max), .def = "refuse",
     .choices = "ignore|warn|hold|refuse",
     .help = "The strictest action of ingress.sender_faults on this listener: with warn all its mail is sent, with ignore none is "
             "checked."},
    MARKS("ingress.listeners[]", pr_conf_listener, "Tenant of the mail of this listener, unless the login, token or header names another.",
          "all for clients without a login; class, campaign and tenant for logins, except tenant if the login has one",
          "What clients that may send to any domain can name in the header (ingress.header_fields). Logins with a setting of their own "
             "use that."),

    {.path = "ingress.certificates", .type = CONF_ENTRIES, FIELDS(ingress.certificates, ingress.n_certificates), .max = 64,
     .help = "Certificates for the listeners. When a file changes, new connections use the new certificate. If it is invalid, "
             "the error is logged and the last good one stays in use."},
    {.path = "ingress.certificates[].name", .type = CONF_STRING, .flags = CONF_F_KEY, IN(pr_conf_certificate, name),
     .max = 64, .help = "Name for listeners and metrics."},
    {.path = "ingress.certificates[].certificate", .type = CONF_PATH, .flags = CONF_F_REQUIRED,
     IN(pr_conf_certificate, certificate),
     .help = "PEM file with the certificate of this server, followed by the intermediate certificates."},
    {.path = "ingress.certificates[].key", .type = CONF_PATH, .flags = CONF_F_REQUIRED, IN(pr_conf_certificate, key),
     .help = "PEM file: the private key."},

    SECTION("ingress.auth", "Users, for listeners with AUTH."),
    {.path = "ingress.auth.users", .type = CONF_PATH, FIELD(ingress.auth.users),
     .help = "File of users, made by `postrider passwd`. A changed file is read again."},
    {.path = "ingress.auth.dovecot", .type = CONF_HOSTPORT, FIELD(ingress.auth.dovecot),
     .help = "Dovecot's auth-client socket, to be used instead of users (Postfix: smtpd_sasl_type=dovecot, smtpd_sasl_path). "
             "Over TCP the passwords are not encrypted."},
    {.path = "ingress.auth.tables", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(ingress.auth.tables, ingress.auth.n_tables), .max = 64, .def_help = "none",
     .help = "Tables that know the users, to be used instead of users and dovecot; the first one that knows a login decides. Types "
             "saslauthd, ldap_login and oauth check it themselves. The value in other tables is the hash of the password."},
    {.path = "ingress.auth.mechanisms", .type = CONF_CHOICE, .flags = CONF_F_LIST,
     FIELDS(ingress.auth.mechanisms, ingress.auth.n_mechanisms), .def = "PLAIN, LOGIN, SCRAM-SHA-256, OAUTHBEARER, XOAUTH2",
     .choices = "PLAIN|LOGIN|SCRAM-SHA-256|SCRAM-SHA-256-PLUS|OAUTHBEARER|XOAUTH2",
     .help = "Mechanisms offered in EHLO, if the users can use them. With Dovecot only those that it supports are offered. "
             "SCRAM-SHA-256-PLUS requires users and TLS. OAUTHBEARER and XOAUTH2 require a table of type oauth, or Dovecot."},
    {.path = "ingress.auth.failures_per_connection", .type = CONF_UINT, FIELD(ingress.auth.failures_per_connection),
     .def = "3", .min = 1, .max = 100, .help = "After this many failures the connection is closed (421 4.7.0)."},
    {.path = "ingress.auth.failures_per_network", .type = CONF_RATE, FIELD(ingress.auth.failures_per_network),
     .def = "30/h",
     .help = "Limit for a /24 (IPv4) or /64 (IPv6). Above it AUTH gets 454 4.7.0 until the count has gone down. The same wrong "
             "password again is not counted twice."},
    {.path = "ingress.auth.failure_delay", .type = CONF_DURATION, FIELD(ingress.auth.failure_delay_ms), .def = "1s", MS,
     .max = MINUTE, .help = "Delay of the reply to a failure; doubles with each failure in a connection."},
    {.path = "ingress.auth.timeout", .type = CONF_DURATION, FIELD(ingress.auth.timeout_ms), .def = "30s", MS, .min = 100,
     .max = 10 * MINUTE, .help = "Longest time for checking a login; then the client gets 454 4.7.0."},
    {.path = "ingress.auth.sender_login", .type = CONF_ENUM, FIELD(ingress.auth.sender_login), .def = "off",
     .choices = "off|warn|reject",
     .help = "What happens when a login uses an envelope sender that it may not use (Postfix: "
             "reject_authenticated_sender_login_mismatch): warn writes a log line, reject answers 553 5.7.1. A login may use "
             "the address equal to its name, those listed below, and <>."},
    {.path = "ingress.auth.logins", .type = CONF_ENTRIES, FIELDS(ingress.auth.logins, ingress.auth.n_logins),
     .max = 100000, .help = "Settings for single logins. Users without an entry can log in too."},
    {.path = "ingress.auth.logins[].login", .type = CONF_STRING, .flags = CONF_F_KEY, IN(pr_conf_login, login), .max = 255,
     .help = "Name as the client sends it."},
    MARKS("ingress.auth.logins[]", pr_conf_login, "Tenant whose share of the queue the login's mail uses.",
          "the listener's",
          "What the login can name in the header (ingress.header_fields). With tenant in this list, its own tenant is only the default."),
    {.path = "ingress.auth.logins[].senders", .type = CONF_STRING, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_login, senders, n_senders), .max = 320, .def_help = "none",
     .help = "Envelope senders it may use: an address, @example.com for a domain, \"*\" for any."},

    SECTION("ingress.header_fields",
            "Header fields in which clients name the tenant, class, campaign and pool of a message, and give it data of their own. "
            "Letter case does not matter. They are "
            "removed from all mail of clients that may send to any domain, and honoured as far as may_set allows."),
    MARK_FIELDS("tenant", MAIL_MARK_TENANT, "X-Tenant", "Whose mail it is."),
    MARK_FIELDS("class", MAIL_MARK_CLASS, "X-Class", "transactional, normal or bulk."),
    MARK_FIELDS("campaign", MAIL_MARK_CAMPAIGN, "X-Campaign, X-Job", "The mailing that the message belongs to (PowerMTA: x-job)."),
    MARK_FIELDS("pool", MAIL_MARK_POOL, "X-Pool, X-Virtual-MTA", "One of pools (PowerMTA: x-virtual-mta)."),
    MARK_FIELDS("metadata", MAIL_FIELD_METADATA, "X-Postrider-Metadata", "A JSON object that comes back in every event of the message."),
    MARK_FIELDS("tags", MAIL_FIELD_TAGS, "X-Postrider-Tags", "Words with commas between them, which come back in every event of the message."),
    MARK_FIELDS("unsubscribe_placeholder", MAIL_FIELD_PLACEHOLDER, "X-Postrider-Unsubscribe",
                "The text in the body that is replaced by each recipient's unsubscribe link."),

    {.path = "ingress.trusted_networks", .type = CONF_CIDR, .flags = CONF_F_LIST,
     FIELDS(ingress.trusted_networks, ingress.n_trusted_networks), .def = "",
     .help = "Clients that may send to any domain (Postfix: mynetworks). By default there are none, not even this machine: "
             "list the hosts that send their mail through this server."},
    {.path = "ingress.own_domains", .type = CONF_DOMAIN, .flags = CONF_F_LIST,
     FIELDS(ingress.own_domains, ingress.n_own_domains), .def = "",
     .help = "Domains whose mailboxes are here (Postfix: mydestination). Mail for them is accepted from everybody."},
    {.path = "ingress.relay_domains", .type = CONF_DOMAIN, .flags = CONF_F_LIST,
     FIELDS(ingress.relay_domains, ingress.n_relay_domains), .def = "",
     .help = "Domains whose mail is accepted from everybody and passed on to another server (Postfix: relay_domains)."},
    SECTION("ingress.hosted", "Own domains that are listed in a database."),
    {.path = "ingress.hosted.tables", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(ingress.hosted.tables, ingress.hosted.n_tables), .max = 64, .def_help = "none",
     .help = "Tables whose keys are more own domains (Postfix: virtual_mailbox_domains). Values are ignored. own_recipients counts for "
             "them too, with whole addresses."},
    {.path = "ingress.hosted.route", .type = CONF_DOMAIN, FIELD(ingress.hosted.route), .def_help = "that of each domain",
     .help = "Their mail takes the entry of routes for this name, which need not be a real domain (Postfix: virtual_transport)."},
    {.path = "ingress.own_recipients", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(ingress.own_recipients, ingress.n_own_recipients), .max = 64, .def = "",
     .help = "Tables of the users of own_domains (Postfix: local_recipient_maps, virtual_mailbox_maps). A recipient that is in "
             "none of them, and has no alias, is refused with 550 5.1.1. Keys: user@example.com, user, or @example.com for a "
             "whole domain. Values are ignored."},
    {.path = "ingress.relay_recipients", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(ingress.relay_recipients, ingress.n_relay_recipients), .max = 64, .def = "",
     .help = "The same for relay_domains (Postfix: relay_recipient_maps), with whole addresses and @example.com as keys."},

    SECTION("ingress.restrictions",
            "Lists of rules that refuse clients and mail, one list per stage of the dialogue (Postfix: "
            "smtpd_client_restrictions and the like). An unknown client can relay only through a rule with `then: relay`."),
    {.path = "ingress.restrictions.warn_only", .type = CONF_CHOICE, .flags = CONF_F_LIST,
     FIELDS(ingress.warn_only, ingress.n_warn_only), .def = "", .choices = "connect|helo|mail|rcpt|data|end_of_data",
     .help = "Lists whose refusals are only logged, to test them (Postfix: warn_if_reject). For a single rule use `then: warn`."},
    RESTRICTIONS("connect", PR_ACCESS_CONNECT, "Before the greeting."),
    RESTRICTIONS("helo", PR_ACCESS_HELO, "At EHLO and HELO."),
    RESTRICTIONS("mail", PR_ACCESS_MAIL, "At MAIL: sender and login are known."),
    RESTRICTIONS("rcpt", PR_ACCESS_RCPT, "At each RCPT: client, sender and recipient are known. Most rules belong here."),
    RESTRICTIONS("data", PR_ACCESS_DATA, "At DATA: all recipients are known."),
    RESTRICTIONS("end_of_data", PR_ACCESS_END, "After the whole message."),
    RESTRICTIONS("classes", PR_ACCESS_CLASSES, "Lists with names, for the condition class and as values of access tables "
                 "(Postfix: smtpd_restriction_classes). All rules with the same name are one list."),
    {.path = "ingress.restrictions.classes[].name", .type = CONF_STRING, .flags = CONF_F_REQUIRED, RULE(name), .max = 32,
     .help = "The class that the rule belongs to."},

    SECTION("ingress.callouts",
            "Address verification: a next hop gets MAIL and RCPT, but no message. All ingresses share the cached results."),
    {.path = "ingress.callouts.recipients", .type = CONF_ENUM, FIELD(ingress.callouts.off), .def = "auto", .choices = "auto|off",
     .help = "auto: recipients in own_domains and relay_domains that no table lists are verified if routes names a next hop for the "
             "domain, such as Dovecot by LMTP. Those that it does not know are refused at RCPT."},
    {.path = "ingress.callouts.sender", .type = CONF_STRING, .flags = CONF_F_EMPTY, FIELD(ingress.callouts.sender), .max = 254, .def = "",
     .help = "Sender in MAIL; \"\": the null sender (Postfix: address_verify_sender). Mail to this address is always accepted, because the "
             "next hop may verify it in turn."},
    {.path = "ingress.callouts.wait", .type = CONF_DURATION, FIELD(ingress.callouts.wait_ms), .def = "6s", MS, .min = 100, .max = 25000,
     .help = "How long a client waits for an answer (Postfix: address_verify_poll_count times address_verify_poll_delay). After it, rules defer "
             "with 450, and recipients of our own domains are accepted."},
    {.path = "ingress.callouts.positive_refresh", .type = CONF_DURATION, FIELD(ingress.callouts.positive_refresh_ms), .def = "7d", MS,
     .min = 1000, .max = 400 * DAY, .help = "Age at which an existing address is verified again. Mail for it is accepted meanwhile."},
    {.path = "ingress.callouts.positive_expire", .type = CONF_DURATION, FIELD(ingress.callouts.positive_expire_ms), .def = "31d", MS,
     .min = 1000, .max = 400 * DAY, .help = "Age at which that answer is forgotten."},
    {.path = "ingress.callouts.negative_refresh", .type = CONF_DURATION, FIELD(ingress.callouts.negative_refresh_ms), .def = "3h", MS,
     .min = 1000, .max = 400 * DAY,
     .help = "Age at which an address that does not exist is verified again; at most one minute for your own domains."},
    {.path = "ingress.callouts.negative_expire", .type = CONF_DURATION, FIELD(ingress.callouts.negative_expire_ms), .def = "3d", MS,
     .min = 1000, .max = 400 * DAY, .help = "Age at which that answer is forgotten."},

    {.path = "ingress.dnsbl", .type = CONF_ENTRIES, FIELDS(ingress.dnsbl, ingress.n_dnsbl), .max = 32,
     .help = "DNS lists of client addresses, for the conditions dnsbl and dnswl (Postfix: postscreen_dnsbl_sites). All are "
             "queried at the same time; a list that does not answer adds nothing to the score."},
    {.path = "ingress.dnsbl[].zone", .type = CONF_DOMAIN, .flags = CONF_F_KEY, IN(pr_conf_dnsbl, zone),
     .help = "Such as zen.spamhaus.org."},
    {.path = "ingress.dnsbl[].replies", .type = CONF_STRING, .flags = CONF_F_LIST, LIST_IN(pr_conf_dnsbl, replies, n_replies),
     .max = 64, .def_help = "all except 127.255.255.*, which means that the list refuses to answer",
     .help = "Replies that count: 127.0.0.2, or with sets 127.0.0.[2..11] and 127.0.[0..255].[1;3]."},
    {.path = "ingress.dnsbl[].weight", .type = CONF_UINT, IN(pr_conf_dnsbl, weight), .def = "1", .min = 1, .max = 1000,
     .help = "Added to the score of a listed client."},
    {.path = "ingress.dnsbl[].lists", .type = CONF_ENUM, IN(pr_conf_dnsbl, allows), .def = "bad", .choices = "bad|good",
     .help = "good: a list of trustworthy clients (DNSWL), whose weight is subtracted from the score."},

    {.path = "ingress.banner", .type = CONF_STRING, FIELD(ingress.banner), .max = 400,
     .def_help = "<hostname> ESMTP Postrider",
     .help = "Text of the 220 greeting. It must begin with the name of this server (RFC 5321 4.2)."},
    {.path = "ingress.vrfy", .type = CONF_BOOL, FIELD(ingress.vrfy), .def = "true",
     .help = "Reply to VRFY: true answers 252, which does not tell whether the user exists; false answers 502."},
    {.path = "ingress.min_rate", .type = CONF_BYTE_RATE, FIELD(ingress.min_rate_bytes_per_s), .def = "500B/s",
     .max = MIB(1024), .help = "A client that sends a message more slowly is disconnected; 0: no limit."},

    SECTION("ingress.limits", "What a client may send."),
    {.path = "ingress.limits.message_size", .type = CONF_SIZE, FIELD(ingress.message_size_max), .def = "25MiB",
     .min = KIB(64), .max = GIB(1), .help = "Largest message; announced with SIZE. Larger ones get 552 5.3.4."},
    {.path = "ingress.limits.memory", .type = CONF_SIZE, FIELD(ingress.memory_bytes), .def = "128MiB", .min = MIB(4),
     .max = GIB(1024),
     .help = "Memory for message bodies on their way to the queue, for all clients together. When it is used up, clients get "
             "452 4.3.1. The default is lower if `memory` is small."},
    {.path = "ingress.limits.recipients", .type = CONF_UINT, FIELD(ingress.recipients_max), .def = "1000", .min = 100,
     .max = 100000, .help = "Largest number in one transaction; further ones get 452 4.5.3. RFC 5321 requires at least 100."},
    {.path = "ingress.limits.command_line", .type = CONF_SIZE, FIELD(ingress.command_line_max), .def = "4KiB", .min = 512,
     .max = KIB(64), .help = "Longest command line with its CR LF (500 5.5.2)."},
    {.path = "ingress.limits.header_field", .type = CONF_SIZE, FIELD(ingress.header_max), .def = "100KiB", .min = 1000,
     .max = MIB(1), .help = "Longest header field, continuation lines included (552 5.3.4)."},
    {.path = "ingress.limits.hops", .type = CONF_UINT, FIELD(ingress.hops_max), .def = "100", .min = 10, .max = 1000,
     .help = "Largest number of Received fields in a message; more mean a mail loop (554 5.4.6)."},
    {.path = "ingress.limits.soft_errors", .type = CONF_UINT, FIELD(ingress.errors_soft), .def = "10", .min = 1,
     .max = 10000, .help = "Errors in a session before replies are delayed."},
    {.path = "ingress.limits.hard_errors", .type = CONF_UINT, FIELD(ingress.errors_hard), .def = "20", .min = 1,
     .max = 10000, .help = "Errors in a session before it is closed with 421 4.7.0 (Postfix: smtpd_hard_error_limit)."},
    {.path = "ingress.limits.error_delay", .type = CONF_DURATION, FIELD(ingress.error_delay_ms), .def = "1s", MS,
     .max = MINUTE,
     .help = "Delay of each reply after more than soft_errors errors, until a message is accepted (Postfix: "
             "smtpd_error_sleep_time); 0: none."},
    {.path = "ingress.limits.harmless_commands", .type = CONF_UINT, FIELD(ingress.harmless_max), .def = "100", .min = 1,
     .max = 100000,
     .help = "Largest number of commands such as NOOP, RSET and VRFY without a message in between; then 421 4.7.0."},
    {.path = "ingress.limits.messages_per_connection", .type = CONF_UINT, FIELD(ingress.messages_per_connection_max),
     .def = "0", .max = 1000000000, .help = "After this many messages the client gets 421 4.7.0; 0: unlimited."},

    SECTION("ingress.timeouts", "Timeouts for clients and for the queue."),
    {.path = "ingress.timeouts.command", .type = CONF_DURATION, FIELD(ingress.command_timeout_ms), .def = "5m", MS,
     .min = 100, .max = HOUR, .help = "For a whole command line (RFC 5321 4.5.3.2.7)."},
    {.path = "ingress.timeouts.data", .type = CONF_DURATION, FIELD(ingress.data_timeout_ms), .def = "5m", MS, .min = 100,
     .max = HOUR, .help = "Between two pieces of a message; min_rate ends slow transfers earlier."},
    {.path = "ingress.timeouts.tls", .type = CONF_DURATION, FIELD(ingress.tls_timeout_ms), .def = "30s", MS, .min = 100,
     .max = 10 * MINUTE, .help = "For a TLS handshake."},
    {.path = "ingress.timeouts.commit", .type = CONF_DURATION, FIELD(ingress.commit_timeout_ms), .def = "30s", MS,
     .min = 100, .max = 10 * MINUTE, .help = "For the queue to store a message; then the client gets 451 4.3.0."},

    SECTION("ingress.stress", "When a listener is nearly full, idle clients are disconnected sooner, so that others can "
                              "connect (Postfix: stress-adaptive behaviour)."),
    {.path = "ingress.stress.share", .type = CONF_PERCENT, FIELD(ingress.stress.share_percent), .def = "80%", .max = 100,
     .help = "Share of the listener's max_connections at which this begins; it ends a tenth below; 0%: never."},
    {.path = "ingress.stress.command_timeout", .type = CONF_DURATION, FIELD(ingress.stress.command_timeout_ms), .def = "10s",
     MS, .min = 100, .max = HOUR, .help = "Replaces timeouts.command."},
    {.path = "ingress.stress.hard_errors", .type = CONF_UINT, FIELD(ingress.stress.errors_hard), .def = "1", .min = 1,
     .max = 10000, .help = "Replaces limits.hard_errors."},
    {.path = "ingress.stress.harmless_commands", .type = CONF_UINT, FIELD(ingress.stress.harmless_max), .def = "1", .min = 1,
     .max = 100000, .help = "Replaces limits.harmless_commands."},

    SECTION("ingress.mailauth", "Verification of SPF, DKIM, ARC and DMARC for mail from untrusted clients."),
    {.path = "ingress.mailauth.policy", .type = CONF_ENUM, FIELD(ingress.mailauth.policy), .def = "off", .choices = "off|mark|quarantine|reject",
     .help = "mark: add the field Authentication-Results, and remove forged ones. quarantine: also keep mail on hold if it fails DMARC and the "
             "domain in From asks for quarantine or reject. reject: refuse it (550 5.7.26) if the domain asks for reject."},
    {.path = "ingress.mailauth.name", .type = CONF_STRING, FIELD(ingress.mailauth.name), .max = 255, .def_help = "hostname",
     .help = "Our name in Authentication-Results. Several servers of one organization should have the same."},
    {.path = "ingress.mailauth.trusted_sealers", .type = CONF_DOMAIN, .flags = CONF_F_LIST,
     FIELDS(ingress.mailauth.trusted_sealers, ingress.mailauth.n_trusted_sealers), .max = 1000, .def_help = "none",
     .help = "Domains of forwarders and mailing lists (d= of their ARC-Seal) that are trusted if they say that mail passed DMARC when it "
             "reached them. .example.com means all subdomains."},
    {.path = "ingress.mailauth.exempt_networks", .type = CONF_CIDR, .flags = CONF_F_LIST,
     FIELDS(ingress.mailauth.exempt_networks, ingress.mailauth.n_exempt_networks), .def_help = "none",
     .help = "Clients thatse mail is only marked, such as forwarders without ARC."},
    {.path = "ingress.mailauth.exempt_domains", .type = CONF_DOMAIN, .flags = CONF_F_LIST,
     FIELDS(ingress.mailauth.exempt_domains, ingress.mailauth.n_exempt_domains), .max = 1000, .def_help = "none",
     .help = "Domains in From whose mail is only marked. .example.com means all subdomains."},
    {.path = "ingress.mailauth.timeout", .type = CONF_DURATION, FIELD(ingress.mailauth.timeout_ms), .def = "15s", MS, .min = 100, .max = 25000,
     .help = "For all DNS lookups of one message. Later answers count as temperror, which rejects nothing."},
    SECTION("ingress.sender_faults",
            "Sender requirements of Gmail, Yahoo, Microsoft and others, checked on mail from clients that may "
            "relay. ignore: does not check. warn: accepts the mail, and logs each fault of a domain once an hour; `postrider "
            "doctor` lists them. hold: accepts the mail and holds it until an operator releases it. refuse: answers 550 with what to "
            "publish."),
    FAULT("domain", PR_FAULT_DOMAIN, "The domain in From does not exist, has no SOA record, or accepts no replies."),
    FAULT("spf", PR_FAULT_SPF, "The SPF record of the envelope sender is missing or wrong, or does not cover each source of its pool."),
    FAULT("dkim", PR_FAULT_DKIM, "No key of dkim.keys signs mail of the domain in From, or its record is not published."),
    FAULT("dmarc", PR_FAULT_DMARC, "The domain in From has no DMARC record, or the signatures are not aligned with it."),
    FAULT("names", PR_FAULT_NAMES, "A source IP has no forward-confirmed reverse DNS, or uses a different name in EHLO."),
    FAULT("header", PR_FAULT_HEADER, "A field that may occur once, such as From or Subject, occurs twice; or From, Date or Message-ID is missing."),
    FAULT("unsubscribe", PR_FAULT_UNSUBSCRIBE, "Mail of class bulk without List-Unsubscribe and List-Unsubscribe-Post (RFC 8058)."),

    {.path = "ingress.rates", .type = CONF_ENTRIES, FIELDS(ingress.rates, ingress.n_rates), .max = 20000,
     .help = "Limits for incoming mail, over all ingress nodes together. Of several entries with the same limit and by, the "
             "most specific match applies. `postrider rates` shows the counts."},
    {.path = "ingress.rates[].limit", .type = CONF_ENUM, .flags = CONF_F_KEY, RATE(of),
     .choices = "messages|recipients|connections|bytes",
     .help = "messages: MAIL commands (Postfix: smtpd_client_message_rate_limit), 450 4.7.1. recipients: RCPT commands "
             "(smtpd_client_recipient_rate_limit), 450 4.7.1. connections: new ones (smtpd_client_connection_rate_limit), 421 "
             "4.7.0. bytes: of messages, 450 4.7.1."},
    {.path = "ingress.rates[].by", .type = CONF_ENUM, .flags = CONF_F_KEY, RATE(by), .def = "client",
     .choices = "client|sender|sender_domain|login|tenant",
     .help = "What the limit is counted for. sender: the envelope sender; login: the authenticated user; tenant: the "
             "login's or the listener's tenant."},
    {.path = "ingress.rates[].match", .type = CONF_STRING, .flags = CONF_F_KEY, RATE(match), .def = "*", .max = 320,
     .help = "client: a network or address; sender: an address; sender_domain: example.com, or .example.com for all subdomains; "
             "login: a login; tenant: a tenant. \"*\" matches any, and each is counted separately. With by client, \"*\" does "
             "not include trusted networks (Postfix: smtpd_client_event_limit_exceptions), which need their own entry."},
    {.path = "ingress.rates[].each", .type = CONF_BOOL, RATE(each), .def = "false",
     .help = "For a network or .example.com: true counts each client or domain in it separately, false counts all together."},
    {.path = "ingress.rates[].prefix_v4", .type = CONF_UINT, RATE(prefix_v4), .def = "32", .min = 8, .max = 32,
     .help = "Addresses with the same first bits, as many as given here, count as one client."},
    {.path = "ingress.rates[].prefix_v6", .type = CONF_UINT, RATE(prefix_v6), .def = "64", .min = 16, .max = 128,
     .help = "The same for IPv6."},
    {.path = "ingress.rates[].rate", .type = CONF_QUOTA, .flags = CONF_F_REQUIRED, RATE(quota),
     .help = "Number in a period: 50/hour, 100/10m, 1GiB/day. The same number may come at once, unless \"burst\" sets another "
             "one: 50/hour burst 10. unlimited: makes an exception from a less specific entry."},
    {.path = "ingress.rates[].reply", .type = CONF_STRING, RATE(reply), .max = 400, .def_help = "names the limit",
     .help = "Text of the refusal."},
    {.path = "ingress.rates[].warn_only", .type = CONF_BOOL, RATE(warn_only), .def = "false",
     .help = "Refuse nothing; only log and count what would be refused."},
    {.path = "ingress.rates_unanswered", .type = CONF_ENUM, FIELD(ingress.rates_refuse), .def = "accept",
     .choices = "accept|refuse",
     .help = "What to do if no scheduler reports the remaining allowance within 2 s. accept: each thread of an ingress applies "
             "the limits on its own; refuse: answers 451 4.7.1."},
#include "common/conf/schema/items_milters.inc"
#include "common/conf/schema/items_content.inc"
#include "common/conf/schema/items_screen.inc"
    SECTION("ingress.http", "Messages over HTTP, for applications: POST /api/v1/messages."),
    {.path = "ingress.http.address", .type = CONF_HOSTPORT, FIELD(ingress.http.address), .def_help = "none: off",
     .reload = PR_CONF_RESTART, .help = "Address to listen on: IP address and port, or unix:/path."},
    {.path = "ingress.http.certificate", .type = CONF_PATH, FIELD(ingress.http.certificate), .reload = PR_CONF_RESTART,
     .help = "PEM file with the certificate of this server, followed by the intermediate certificates. Without it tokens are "
             "sent unencrypted, so listen only on loopback, or behind a proxy with TLS."},
    {.path = "ingress.http.key", .type = CONF_PATH, FIELD(ingress.http.key), .reload = PR_CONF_RESTART,
     .help = "PEM file: the private key."},
    {.path = "ingress.http.tokens", .type = CONF_PATH, FIELD(ingress.http.tokens),
     .help = "File of tokens for applications that may send, made by `postrider token new`. A changed file is read again. "
             "Tenants' credentials need no file."},
    {.path = "ingress.http.tags_in_header", .type = CONF_BOOL, FIELD(ingress.http.tags_in_header), .def = "true",
     .help = "The tags of a request without metadata are also sent to the recipient, in the field X-Postrider-Tags, as 0.2.0 did. "
             "false: tags appear only in events."},
    {.path = "ingress.http.max_connections", .type = CONF_UINT, FIELD(ingress.http.max_connections), .def = "256",
     .min = 1, .max = 4096, .reload = PR_CONF_RESTART, .help = "Each open connection uses a thread; further ones wait."},
    {.path = "ingress.http.max_connections_per_client", .type = CONF_UINT, FIELD(ingress.http.max_connections_per_client), .def = "0",
     .max = 4096,
     .help = "Limit for one client, which is an IPv4 address or a /64 of IPv6; further connections are closed at once. 0: half "
             "of max_connections."},
    {.path = "ingress.http.proxy_networks", .type = CONF_CIDR, .flags = CONF_F_LIST,
     FIELDS(ingress.http.proxy_networks, ingress.http.n_proxy_networks), .def = "127.0.0.0/8, ::1/128",
     .help = "Reverse proxies in front of this server. They connect for many clients, so max_connections_per_client does not "
             "apply to them."},

    SECTION("sendmail", "The sendmail command, for programs on this machine that send mail through it."),
    {.path = "sendmail.enabled", .type = CONF_BOOL, FIELD(sendmail.enabled), .def = "true", .reload = PR_CONF_RESTART,
     .help = "The ingress opens a socket in spool, and every user of this machine may send to any domain through it."},
    {.path = "sendmail.spool", .type = CONF_PATH, FIELD(sendmail.spool),
     .def_help = "/var/spool/postrider, or <data_dir>/maildrop when data_dir is not the default", .reload = PR_CONF_RESTART,
     .help = "Directory of that socket. Mail waits here while no ingress answers (Postfix: maildrop). Users need access to it; "
             "`postrider run` creates it with the right modes."},
    {.path = "sendmail.address", .type = CONF_HOSTPORT, FIELD(sendmail.address), .def_help = "the socket in spool",
     .help = "An ingress on another machine that trusts this one (Postfix: relayhost of a null client)."},
    {.path = "sendmail.may_set", .type = CONF_CHOICE, .flags = CONF_F_LIST, FIELDS(sendmail.marks.may_set, sendmail.marks.n_may_set),
     .choices = "tenant|class|campaign|pool", .def_help = "all",
     .help = "What the users of this machine can name in the header (ingress.header_fields)."},
