/* items_tables.inc - lookup tables and what they make of addresses. */
    {.path = "tables", .type = CONF_ENTRIES, FIELDS(tables, n_tables), .max = 1000,
     .help = "Key-value lookup tables (Postfix: DATABASE_README). Other settings refer to them by name. Changed files are reloaded; if "
             "one is invalid, the last good version stays in use. `postrider table query` looks "
             "up a key."},
    {.path = "tables[].name", .type = CONF_STRING, .flags = CONF_F_KEY, TABLE(name), .max = 64,
     .help = "Name for use in other settings: letters and digits, with - _ . between them."},
    {.path = "tables[].type", .type = CONF_ENUM, TABLE(type), .def = "inline",
     .choices = "inline|text|cidr|pcre|sqlite|cdb|lmdb|passwd|mysql|pgsql|ldap|redis|http|socketmap|tcp|regexp|static|random|first|union|pipe|saslauthd|ldap_login|oauth",
     .help = "inline: the entries below. text: a file of lines `key value`, without postmap. cidr: lines `network value`. "
             "pcre: lines `/pattern/ value`, where $1 in the value is the first group. In cidr and pcre tables the first matching line "
             "counts. sqlite: a query. cdb, lmdb: files made by postmap. "
             "passwd: the users of the system. mysql, pgsql, "
             "ldap, redis, http, socketmap, tcp: queries to servers. regexp: like pcre, with POSIX patterns. static: its one entry is "
             "the value for every key; random: any of its entries. first, union, pipe: combine other tables. "
             "saslauthd, ldap_login, oauth: check logins, for ingress.auth.tables."},
    {.path = "tables[].entries", .type = CONF_STRING, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_table, entries, n_entries), .max = KIB(60), .def_help = "none",
     .help = "Lines as in a file, for inline, cidr, pcre and regexp. Values, for static and random."},
    {.path = "tables[].file", .type = CONF_PATH, TABLE(file), 
     .help = "File with the entries, if they are not given here. For types with servers, and sqlite without a query: a Postfix table file (mysql_table(5)), "
             "instead of the settings here."},
    {.path = "tables[].query", .type = CONF_STRING, TABLE(query), .max = KIB(16),
     .help = "For sqlite: a SELECT of one column. :key is the key, :user and :domain are its parts before and after the @. "
             "For mysql and pgsql as in Postfix: '%s' is the key, '%u' and '%d' are its parts, '%1' to '%9' the domain's labels from the "
             "right. Several rows become one value, separated by commas. For ldap and ldap_login: a filter, (mail=%s). For redis: a "
             "command, GET alias:%s. For socketmap: the name of the map. For saslauthd: the service, smtp."},
    {.path = "tables[].tables", .type = CONF_STRING, .flags = CONF_F_LIST, LIST_IN(pr_conf_table, tables, n_tables), .max = 64, .def_help = "none",
     .help = "Tables listed before this one. Type first returns the first value found, union joins all values with commas (Postfix: "
             "unionmap), and pipe uses each value as the key for the next table (pipemap)."},
    {.path = "tables[].whole_keys", .type = CONF_BOOL, .flags = CONF_F_RARE, TABLE(whole_keys_set), .def = "false",
     .help = "Look up only whole addresses and names, not their parts, as Postfix does in pcre and socketmap tables. Types regexp "
             "and tcp always do; pcre always does in restrictions and routing."},
    {.path = "tables[].servers", .type = CONF_STRING, .flags = CONF_F_LIST, LIST_IN(pr_conf_table, servers, n_servers), .max = 1000,
     .def_help = "none",
     .help = "Servers with the same data: host, host:port or unix:/path; for ldap also ldaps://host; for http a URL such as "
             "https://host/aliases/%s; for oauth the URL of token introspection. The first working one is used."},
    {.path = "tables[].user", .type = CONF_STRING, TABLE(user), .max = 1000, .help = "Login for the servers."},
    {.path = "tables[].password", .type = CONF_SECRET, TABLE(password), .help = "Password for this login."},
    {.path = "tables[].database", .type = CONF_STRING, TABLE(database), .max = 1000, .help = "Name of the database on the servers."},
    {.path = "tables[].tls", .type = CONF_ENUM, TABLE(tls), .def = "auto", .choices = "auto|required|verified|none",
     .help = "auto: verified if the server gets a password or token, except over loopback or a unix socket without TLS. "
             "verified: encrypted, with a certificate for the server's name. required: encrypted, with any certificate. "
             "none: no demands, for a network that is encrypted otherwise."},
    {.path = "tables[].tls_ca", .type = CONF_PATH, TABLE(tls_ca), .def_help = "the system's",
     .help = "PEM file: certificate authorities for the servers."},
    {.path = "tables[].result_format", .type = CONF_STRING, TABLE(result_format), .max = 1000, .def_help = "%s",
     .help = "Template for each value: %s is the value, %u and %d are its parts before and after the @, %S, %U and %D those of the key "
             "(Postfix: result_format)."},
    {.path = "tables[].domains", .type = CONF_STRING, .flags = CONF_F_LIST, LIST_IN(pr_conf_table, domains, n_domains), .max = 255,
     .def_help = "all keys", .help = "Look up only addresses in these domains (Postfix: domain)."},
    {.path = "tables[].expansion_limit", .type = CONF_UINT, TABLE(expansion_limit), .def = "0", .max = 1000000,
     .help = "A lookup with more values fails; 0: no limit."},
    {.path = "tables[].connections", .type = CONF_UINT, TABLE(connections), .def = "4", .min = 1, .max = 100,
     .help = "Connection limit per process. Connections open on demand and close after an idle minute."},
    SECTION("tables[].ldap", "Where types ldap and ldap_login search, and what they read."),
    {.path = "tables[].ldap.base", .type = CONF_STRING, TABLE(ldap.base), .max = 1000,
     .help = "Entry below which the search begins: dc=example,dc=com. It may contain %d and the like, as the query (Postfix: search_base)."},
    {.path = "tables[].ldap.scope", .type = CONF_ENUM, TABLE(ldap.scope), .def = "sub", .choices = "sub|one|base",
     .help = "sub: the whole tree below the base. one: only its direct children. base: only itself."},
    {.path = "tables[].ldap.attributes", .type = CONF_STRING, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_table, ldap.attributes, ldap.n_attributes), .max = 255, .def_help = "maildrop",
     .help = "Attributes whose values are the answer (Postfix: result_attribute). For ldap_login: the login's proper name."},
    {.path = "tables[].ldap.members", .type = CONF_STRING, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_table, ldap.members, ldap.n_members), .max = 255, .def_help = "none",
     .help = "Attributes with names of other entries, which are read as well: member, for groups (Postfix: special_result_attribute)."},
    SECTION("tables[].oauth", "Which tokens type oauth accepts."),
    {.path = "tables[].oauth.login", .type = CONF_STRING, .flags = CONF_F_LIST,
     LIST_IN(pr_conf_table, oauth.claims, oauth.n_claims), .max = 255, .def = "email, preferred_username, username, sub",
     .help = "The first of these claims that a token has is the login."},
    {.path = "tables[].oauth.issuer", .type = CONF_STRING, TABLE(oauth.issuer), .max = 1000, .def_help = "any",
     .help = "Tokens must be from this issuer (iss). Required with a file of keys."},
    {.path = "tables[].oauth.audience", .type = CONF_STRING, TABLE(oauth.audience), .max = 1000, .def_help = "user",
     .help = "Tokens must be for this audience (aud). Required with a file of keys."},
    {.path = "tables[].oauth.scope", .type = CONF_STRING, TABLE(oauth.scope), .max = 1000, .def_help = "any",
     .help = "Tokens must have this scope. Clients are told about it."},
    {.path = "tables[].oauth.discovery", .type = CONF_STRING, TABLE(oauth.discovery), .max = 1000, .def_help = "none",
     .help = "URL of the OpenID configuration, for clients whose token was refused."},
    {.path = "tables[].timeout", .type = CONF_DURATION, TABLE(timeout_ms), .def = "5s", MS, .min = 10, .max = 5 * MINUTE,
     .help = "A slower lookup fails temporarily: clients get 451, and queued mail waits."},
    SECTION("tables[].cache", "Answers are cached, except those from memory (inline, text, cidr). A changed file empties the cache."),
    {.path = "tables[].cache.ttl", .type = CONF_DURATION, TABLE(cache_ttl_ms), .def = "1m", MS, .max = DAY,
     .help = "How long a value is kept; 0: not at all."},
    {.path = "tables[].cache.negative_ttl", .type = CONF_DURATION, TABLE(cache_negative_ttl_ms), .def = "10s", MS, .max = DAY,
     .help = "How long a miss is cached; 0: not at all."},
    {.path = "tables[].cache.entries", .type = CONF_UINT, TABLE(cache_entries), .def = "10000", .max = 10000000,
     .help = "Maximum per worker thread; the least recently used is evicted."},

    SECTION("rewrite", "Address rewriting, in this order. Each setting names tables. Aliases change only the envelope, canonical forms "
                       "also the header. `postrider table expand ADDRESS` shows each step."),
    {.path = "rewrite.sender_canonical", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_SENDER_CANONICAL].tables, rewrite.maps[MAIL_MAP_SENDER_CANONICAL].n), .max = 64, .def_help = "none",
     .help = "Replace senders with another address (Postfix: sender_canonical_maps)."},
    {.path = "rewrite.recipient_canonical", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_RECIPIENT_CANONICAL].tables, rewrite.maps[MAIL_MAP_RECIPIENT_CANONICAL].n), .max = 64, .def_help = "none",
     .help = "Replace recipients with another address (Postfix: recipient_canonical_maps)."},
    {.path = "rewrite.canonical", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_CANONICAL].tables, rewrite.maps[MAIL_MAP_CANONICAL].n), .max = 64, .def_help = "none",
     .help = "Replace senders and recipients, after the two tables above (Postfix: canonical_maps)."},
    {.path = "rewrite.canonical_classes", .type = CONF_CHOICE, .flags = CONF_F_LIST,
     FIELDS(rewrite.canonical_classes, rewrite.n_canonical_classes),
     .def = "envelope_sender, envelope_recipient, header_sender, header_recipient",
     .choices = "envelope_sender|envelope_recipient|header_sender|header_recipient",
     .help = "Where the three settings above apply. header_sender means From, Sender, Reply-To and the like; header_recipient "
             "means To, Cc and Bcc. Headers are changed only for clients that may relay, before the mail is signed (Postfix: "
             "canonical_classes)."},
    {.path = "rewrite.masquerade_domains", .type = CONF_DOMAIN, .flags = CONF_F_LIST | CONF_F_NOT,
     FIELDS(rewrite.masquerade_domains, rewrite.n_masquerade_domains), .max = 1000, .def = "",
     .help = "Hide host names: user@host.example.com becomes user@example.com. The first entry that contains the address counts; "
             "\"!mail.example.com\" keeps the names in that domain (Postfix: masquerade_domains)."},
    {.path = "rewrite.masquerade_exceptions", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.masquerade_exceptions, rewrite.n_masquerade_exceptions), .max = 64, .def = "",
     .help = "Users who keep their host name, like root (Postfix: masquerade_exceptions)."},
    {.path = "rewrite.masquerade_classes", .type = CONF_CHOICE, .flags = CONF_F_LIST,
     FIELDS(rewrite.masquerade_classes, rewrite.n_masquerade_classes), .def = "envelope_sender, header_sender, header_recipient",
     .choices = "envelope_sender|envelope_recipient|header_sender|header_recipient",
     .help = "Where masquerade_domains applies, as in canonical_classes (Postfix: masquerade_classes)."},
    {.path = "rewrite.virtual_aliases", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_VIRTUAL_ALIASES].tables, rewrite.maps[MAIL_MAP_VIRTUAL_ALIASES].n), .max = 64, .def_help = "none",
     .help = "Replace recipients of any domain with one or more addresses, which are looked up again (Postfix: virtual_alias_maps)."},
    {.path = "rewrite.aliases", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_ALIASES].tables, rewrite.maps[MAIL_MAP_ALIASES].n), .max = 64, .def_help = "none",
     .help = "Aliases for users of own_domains, with only the user name as key, on arrival; see also local.aliases. Files like /etc/aliases "
             "can be used, but commands, files and :include: in them need a route with via: local."},
    {.path = "rewrite.virtual_domains", .type = CONF_DOMAIN, .flags = CONF_F_LIST,
     FIELDS(rewrite.virtual_domains, rewrite.n_virtual_domains), .def = "",
     .help = "Domains without mailboxes. Their mail is accepted from anyone, and a recipient without a virtual alias is refused with "
             "550 5.1.1 (Postfix: virtual_alias_domains). By default, the domains with "
             "their own line in virtual_aliases, `shop.example anything`."},
    {.path = "rewrite.generic", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_GENERIC].tables, rewrite.maps[MAIL_MAP_GENERIC].n), .max = 64, .def_help = "none",
     .help = "Replace addresses in outgoing SMTP mail, in envelope and header, to hide internal names (Postfix: smtp_generic_maps). "
             "Tables of type inline, text, static, pcre or regexp."},
    {.path = "rewrite.always_bcc", .type = CONF_STRING, FIELD(rewrite.always_bcc), .max = 320, .def_help = "none",
     .help = "Address that gets a copy of all incoming mail (Postfix: always_bcc). No bounce is sent if a copy cannot be delivered."},
    {.path = "rewrite.sender_bcc", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_SENDER_BCC].tables, rewrite.maps[MAIL_MAP_SENDER_BCC].n), .max = 64, .def_help = "none",
     .help = "Who gets a copy of mail from a sender or domain: one address (Postfix: sender_bcc_maps)."},
    {.path = "rewrite.recipient_bcc", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(rewrite.maps[MAIL_MAP_RECIPIENT_BCC].tables, rewrite.maps[MAIL_MAP_RECIPIENT_BCC].n), .max = 64, .def_help = "none",
     .help = "Who gets a copy of mail to a recipient or domain: one address (Postfix: recipient_bcc_maps)."},
    {.path = "rewrite.recipient_delimiter", .type = CONF_STRING, .flags = CONF_F_EMPTY, FIELD(rewrite.recipient_delimiter), .def = "+",
     .max = 8,
     .help = "Begins an address extension: user+anything is also looked up as user, and keeps its extension (Postfix: "
             "recipient_delimiter). \"\": no extensions."},
    {.path = "rewrite.as_postfix", .type = CONF_BOOL, FIELD(rewrite.as_postfix), .def = "false",
     .help = "As in Postfix, apply each canonical table to its own result, and also before recipient_bcc and to the addresses of copies. "
             "A redirected message has no copies, the header is not rewritten again after a filter, generic drops extensions, and "
             "keys without a domain do not apply to the host name."},
    {.path = "rewrite.origin", .type = CONF_FQDN, FIELD(rewrite.origin), .def_help = "an own domain",
     .help = "Domain added to names without one, in tables and in submitted headers (Postfix: myorigin). By default it is "
             "hostname if that is one of ingress.own_domains, otherwise the first of them. Aliases keep the domain that they "
             "are in."},
    {.path = "rewrite.expansion_max", .type = CONF_UINT, FIELD(rewrite.expansion_max), .def = "1000", .min = 1, .max = 10000,
     .help = "Maximum number of addresses from one recipient; with more the client gets 451 4.3.5."},
    {.path = "rewrite.depth_max", .type = CONF_UINT, FIELD(rewrite.depth_max), .def = "20", .min = 1, .max = 100,
     .help = "Maximum alias nesting; more means a loop, 451 4.3.5."},
