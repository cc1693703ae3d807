/* items_routes.inc - which way mail leaves, and how much of it: sources, pools, routes, limits. */
    {.path = "sources", .type = CONF_ENTRIES, FIELDS(sources, n_sources), .max = 10000,
     .help = "Source IP addresses for outgoing mail (Postfix: smtp_bind_address, smtp_helo_name). Without any, the system chooses. "
             "Limits of destinations apply to all sources together, and where they say so also to each single source."},
    {.path = "sources[].name", .type = CONF_STRING, .flags = CONF_F_KEY, SOURCE(name), .max = 40,
     .help = "Letters, digits, hyphens, dots and underscores."},
    {.path = "sources[].ipv4", .type = CONF_STRING, SOURCE(ipv4), .max = 15,
     .help = "An address of the deliverer's machine, or of the proxy's."},
    {.path = "sources[].ipv6", .type = CONF_STRING, SOURCE(ipv6), .max = 45,
     .help = "An address of the deliverer's machine, or of the proxy's."},
    {.path = "sources[].ehlo", .type = CONF_FQDN, SOURCE(ehlo), .def_help = "delivery.ehlo",
     .help = "Name of this server in EHLO when mail leaves from this source. It must resolve to the source's addresses, and "
             "these back to the name."},
    {.path = "sources[].gateway", .type = CONF_BOOL, SOURCE(gateway), .def = "false",
     .help = "The deliverer's machine does not have the addresses; the network gives them to its connections (an egress "
             "gateway, NAT). List the machines with such a gateway in deliverers."},
    {.path = "sources[].deliverers", .type = CONF_FQDN, .flags = CONF_F_LIST, LIST_IN(pr_conf_source, deliverers, n_deliverers),
     .def_help = "any that has the address",
     .help = "Host names (hostname) of the deliverers that may use the source. Needed for addresses that move between machines."},
    SECTION("sources[].proxy", "A proxy that has the source's addresses makes the connections, so any deliverer can send from "
                               "there. When the proxy fails, mail waits and does not bounce."),
    {.path = "sources[].proxy.protocol", .type = CONF_ENUM, SOURCE(proxy.protocol), .def = "socks5", .choices = "socks5|proxy_v2",
     .help = "socks5: RFC 1928; the proxy's own settings decide which address it connects from. proxy_v2: a PROXY header, "
             "version 2, gives the proxy source and destination (HAProxy)."},
    {.path = "sources[].proxy.address", .type = CONF_HOSTPORT, SOURCE(proxy.address),
     .help = "Address of the proxy. A name is looked up in the DNS exactly as written, without search domains."},
    {.path = "sources[].proxy.login", .type = CONF_STRING, SOURCE(proxy.login), .max = 255, .def_help = "none",
     .help = "Login name at a SOCKS5 proxy (RFC 1929). Name and password are sent unencrypted."},
    {.path = "sources[].proxy.password", .type = CONF_SECRET, SOURCE(proxy.password), .help = "Password for this login."},
    SECTION("sources[].warmup", "IP warm-up: the number of messages that a new source may send each day. The "
                                "rest uses other sources of its pool, or waits for the next day."),
    {.path = "sources[].warmup.start", .type = CONF_STRING, SOURCE(warmup.start), .max = 10, .def_help = "no warm-up",
     .help = "First day, like 2027-01-04. Days begin at 0:00 UTC. Before the first one no mail leaves from the source."},
    {.path = "sources[].warmup.calendar", .type = CONF_ENUM, SOURCE(warmup.calendar), .def = "standard", .choices = "standard|careful",
     .help = "standard: 50 messages on the first day, then 50 % more each day, for 20 days. careful: 25 % more each day, for 32 days. It "
             "applies to each of `providers`, and to all other destinations together. After a day on which a host blocked or "
             "throttled the source, the next day has the same number."},
    {.path = "sources[].warmup.days", .type = CONF_UINT, .flags = CONF_F_LIST, LIST_IN(pr_conf_source, warmup.days, warmup.n_days), .min = 1,
     .max = 1000000000, .def_help = "those of calendar", .help = "A calendar of your own: messages on the first day, the second day, and so on. After the last one there is no limit."},
    {.path = "sources[].warmup.own", .type = CONF_STRING, .flags = CONF_F_LIST, LIST_IN(pr_conf_source, warmup.own, warmup.n_own), .max = 4000,
     .def_help = "none", .help = "Other calendars for single providers or domains: bigmail=careful, or partner.example=20 40 80. other means all destinations without one."},
    {.path = "pools", .type = CONF_ENTRIES, FIELDS(pools, n_pools), .max = 10000,
     .help = "Sources that share mail. A message uses the first of these pools that exists: the route's pool; the one set "
             "by the header, login, token or listener; the pool of the sender's domain; the tenant's pool; the pool named default. "
             "Without any of them it has no pool."},
    {.path = "pools[].name", .type = CONF_STRING, .flags = CONF_F_KEY, POOL(name), .max = 40,
     .help = "Letters, digits, hyphens, dots and underscores."},
    {.path = "pools[].sources", .type = CONF_STRING, .flags = CONF_F_LIST | CONF_F_REQUIRED, LIST_IN(pr_conf_pool, sources, n_sources),
     .max = 50, .help = "Names of sources. With ip-1:3 and ip-2, ip-1 gets three times the mail of ip-2."},
    {.path = "pools[].senders", .type = CONF_DOMAIN, .flags = CONF_F_LIST, LIST_IN(pr_conf_pool, senders, n_senders),
     .def_help = "none",
     .help = "Domains of envelope senders whose mail uses the pool; .example.com for all subdomains."},
    {.path = "pools[].tenants", .type = CONF_STRING, .flags = CONF_F_LIST, LIST_IN(pr_conf_pool, tenants, n_tenants), .max = 64,
     .def_help = "none", .help = "Tenants whose mail uses the pool."},

    {.path = "providers", .type = CONF_ENTRIES, FIELDS(providers, n_providers), .max = 32,
     .help = "Mailbox providers and their domains. `postrider provider suspend` stops the mail to all domains of a "
             "provider. Mail that routes send to another next hop does not belong to the provider."},
    {.path = "providers[].name", .type = CONF_STRING, .flags = CONF_F_KEY, PROVIDER(name), .max = 40,
     .help = "Letters, digits, hyphens, dots and underscores; \"other\" is not allowed."},
    {.path = "providers[].domains", .type = CONF_DOMAIN, .flags = CONF_F_LIST | CONF_F_MX,
     LIST_IN(pr_conf_provider, domains, n_domains),
     .help = "Domains as in addresses; .example.com for all subdomains. \"mx:.example.com\": all domains whose mail exchangers are "
             "all below example.com."},
    {.path = "providers[].networks", .type = CONF_CIDR, .flags = CONF_F_LIST, LIST_IN(pr_conf_provider, networks, n_networks),
     .help = "Addresses of its mail exchangers, for those that have names of their own. A domain belongs to the provider if each "
             "of its exchangers has a name that is in domains, or only addresses in these networks."},

#define NAMES(f) LIST_IN(pr_conf_route, f.names, f.n)
    {.path = "routes", .type = CONF_ENTRIES, FIELDS(routes, n_routes), .max = 20000,
     .help = "Next hops for domains whose mail does not go to their mail exchangers (Postfix: transport_maps, relayhost). The "
             "most specific entry applies: the domain, then .domain above it, then \"*\"."},
    {.path = "routes[].domain", .type = CONF_PATTERN, .flags = CONF_F_KEY, IN(pr_conf_route, domain),
     .help = "example.com, .example.com for all subdomains, or \"*\" for all others. filter:NAME: the content filter of that name "
             "(ingress.content_filter). transport:NAME: a route that is chosen by the sender or by a table."},
    {.path = "routes[].via", .type = CONF_ROUTE, .flags = CONF_F_REQUIRED, .offset = 0,
     .size = sizeof(struct pr_conf_route), .help = PR_HOP_HELPS},
    {.path = "routes[].senders", .type = CONF_STRING, .flags = CONF_F_LIST, NAMES(senders), .max = 320, .def_help = "any",
     .help = "Mail of these envelope senders takes this transport instead of the default route: addresses, domains, .example.com for all "
             "subdomains, \"<>\". All of senders, logins, tenants and listeners that are set must match; the first matching entry "
             "applies."},
    {.path = "routes[].logins", .type = CONF_STRING, .flags = CONF_F_LIST, NAMES(logins), .max = 320, .def_help = "any",
     .help = "The same for logins, and names of tokens."},
    {.path = "routes[].tenants", .type = CONF_STRING, .flags = CONF_F_LIST, NAMES(tenants), .max = 64, .def_help = "any",
     .help = "The same for tenants."},
    {.path = "routes[].listeners", .type = CONF_STRING, .flags = CONF_F_LIST, NAMES(listeners), .max = 64, .def_help = "any",
     .help = "The same for listeners; sendmail and http count as such."},
    {.path = "routes[].arguments", .type = CONF_STRING, .flags = CONF_F_LIST | CONF_F_EMPTY, NAMES(arguments), .max = 4000, .def_help = "none",
     .help = "Arguments of a program. %a stands for the recipient, %u for its user, %e for its extension, %d for its domain, %s for the "
             "sender, %i for the queue id."},
    {.path = "routes[].timeout", .type = CONF_DURATION, .flags = CONF_F_RARE, IN(pr_conf_route, timeout_ms), .def = "2m", MS, .min = 100, .max = 9 * MINUTE,
     .help = "For a program, which is killed then, or for a request. The mail waits."},
    {.path = "routes[].memory", .type = CONF_SIZE, .flags = CONF_F_RARE, IN(pr_conf_route, memory_bytes), .def = "0",
     .help = "Address space that a program may use; 0: no limit."},
    {.path = "routes[].token", .type = CONF_SECRET, IN(pr_conf_route, token), .def_help = "none",
     .help = "Sent with each request, as Authorization: Bearer."},
    {.path = "routes[].create", .type = CONF_BOOL, .flags = CONF_F_RARE, IN(pr_conf_route, create), .def = "true",
     .help = "Create a Maildir that does not exist. false: its recipient is unknown."},
    {.path = "routes[].pool", .type = CONF_STRING, IN(pr_conf_route, pool), .max = 40, .def_help = "that of the sender",
     .help = "Pool of sources for mail to this domain."},
    {.path = "routes[].fallback", .type = CONF_ROUTE, .flags = CONF_F_LIST, LIST_IN(pr_conf_route, fallback, n_fallback),
     .def_help = "delivery.fallback_relays",
     .help = "Next hops to try in order when via cannot be reached or refuses the login. Their connections count towards the "
             "limits of via."},
    {.path = "routes[].when_blocked", .type = CONF_ROUTE, .flags = CONF_F_LIST, LIST_IN(pr_conf_route, when_blocked, n_when_blocked),
     .def_help = "delivery.when_blocked",
     .help = "Relays, in order, as a last resort for mail whose host refuses all sources of its pool."},

    SECTION("routing", "Tables that choose next hops when mail is accepted. A value is the NAME of a transport in routes, a mail server as in "
                       "routes[].via, or what Postfix's transport(5) has there."),
    {.path = "routing.recipient_tables", .type = CONF_STRING, .flags = CONF_F_LIST,
     FIELDS(routing.recipient_tables.names, routing.recipient_tables.n), .max = 64, .def_help = "none",
     .help = "By recipient, before all routes (Postfix: transport_maps). Keys: the address, its domain, .domain above it, \"*\"."},
    {.path = "routing.sender_tables", .type = CONF_STRING, .flags = CONF_F_LIST, FIELDS(routing.sender_tables.names, routing.sender_tables.n),
     .max = 64, .def_help = "none",
     .help = "By envelope sender, instead of the default route (Postfix: sender_dependent_relayhost_maps). Keys: the address, @domain, "
             "domain, .domain above it, \"<>\"."},

    {.path = "limits", .type = CONF_ENTRIES, FIELDS(limits, n_limits), .max = 20000,
     .help = "Limits for a destination, over the whole cluster. The most specific entry applies; values it does not set come "
             "from \"*\"."},
    {.path = "limits[].destination", .type = CONF_DEST, .flags = CONF_F_KEY | CONF_F_MX, LIMIT(destination),
     .help = "Domain, .domain for all subdomains, \"*\" for all others, or a next hop as written in routes. \"mx:*\": domains with "
             "the same mail exchangers share these limits. With such an entry the name of a provider stands for all that belongs to it."},
    {.path = "limits[].connections", .type = CONF_UINT, LIMIT(connections), .def = "20", .min = 1, .max = 10000,
     .help = "Largest number of simultaneous connections."},
    {.path = "limits[].messages_per_connection", .type = CONF_UINT, LIMIT(messages_per_connection), .def = "100",
     .min = 1, .max = 1000000, .help = "After this many messages a new connection is made."},
    {.path = "limits[].recipients_per_message", .type = CONF_UINT, LIMIT(recipients_per_message), .def = "100", .min = 1,
     .max = 100, .help = "A message with more recipients is sent in several transactions."},
    {.path = "limits[].rate", .type = CONF_RATE, LIMIT(rate), .def = "unlimited", .help = "Number of messages in a period."},
    {.path = "limits[].connections_per_source", .type = CONF_UINT, LIMIT(connections_per_source), .def = "0", .max = 10000,
     .help = "Largest number of simultaneous connections from one source; 0: only connections limits them."},
    {.path = "limits[].rate_per_source", .type = CONF_RATE, LIMIT(rate_per_source), .def = "unlimited",
     .help = "Number of messages in a period from one source."},
    {.path = "limits[].connections_per_tenant", .type = CONF_UINT, LIMIT(connections_per_tenant), .def = "0", .max = 10000,
     .help = "Largest number of messages of one tenant that are being sent at a time, so it never uses more connections; 0: only "
             "connections limits them."},
    {.path = "limits[].rate_per_tenant", .type = CONF_RATE, LIMIT(rate_per_tenant), .def = "unlimited",
     .help = "Number of messages in a period from one tenant."},

    {.path = "tenants", .type = CONF_ENTRIES, FIELDS(tenants, n_tenants), .max = 100000,
     .help = "Limits for the mail of tenants, over the whole cluster. Those in limits apply as well: the lower one decides."},
    {.path = "tenants[].name", .type = CONF_STRING, .flags = CONF_F_KEY, TENANT(name), .max = 64,
     .help = "Name of the tenant; \"*\": each one that has no entry, by itself. Mail without a tenant belongs to default."},
    {.path = "tenants[].connections", .type = CONF_UINT, TENANT(connections), .def = "0", .max = 10000,
     .help = "Largest number of its messages that are being sent to a destination at a time; 0: any number."},
    {.path = "tenants[].rate", .type = CONF_RATE, TENANT(rate), .def = "unlimited",
     .help = "Number of its messages to a destination in a period."},
    {.path = "tenants[].quota", .type = CONF_RATE, TENANT(quota), .def = "unlimited",
     .help = "Number of its messages to all destinations per hour or day (UTC), like 500/h or 10000/d. Further mail waits for the next "
             "period."},
    {.path = "tenants[].quota_reserve", .type = CONF_PERCENT, TENANT(quota_reserve_percent), .def = "10%", .max = 90,
     .help = "Share of the quota that only transactional mail may use, so that a newsletter cannot keep login codes waiting until the next hour or day."},
