/* items_screen.inc - greylisting, and the tests of strangers before they may speak SMTP; part of items_ingress.inc. */
    SECTION("ingress.greylist", "For rules with `if: greylist`: the first message from an untrusted client is deferred (450 4.2.0) "
                                "until the client retries. The whole cluster shares the greylist."),
    {.path = "ingress.greylist.delay", .type = CONF_DURATION, FIELD(ingress.greylist.delay_ms), .def = "5m", MS, .min = 1000, .max = DAY,
     .help = "Time after which the same client, sender and recipient are accepted (postgrey: --delay)."},
    {.path = "ingress.greylist.retry_window", .type = CONF_DURATION, FIELD(ingress.greylist.retry_window_ms), .def = "2d", MS, .min = 1000,
     .max = 30 * DAY, .help = "The client must retry within this time (postgrey: --retry-window)."},
    {.path = "ingress.greylist.max_age", .type = CONF_DURATION, FIELD(ingress.greylist.max_age_ms), .def = "35d", MS, .min = 1000,
     .max = 365 * DAY, .help = "A client that has passed is remembered for this time after the last message (postgrey: --max-age)."},
    {.path = "ingress.greylist.auto_pass", .type = CONF_UINT, FIELD(ingress.greylist.auto_pass), .def = "5", .max = 10000,
     .help = "A client that has passed this many times is no longer delayed (postgrey: --auto-whitelist-clients). 0: never."},
    {.path = "ingress.greylist.prefix_v4", .type = CONF_UINT, FIELD(ingress.greylist.prefix_v4), .def = "24", .min = 8, .max = 32,
     .help = "Addresses that share a prefix of this length count as one client, because large senders retry from another address."},
    {.path = "ingress.greylist.prefix_v6", .type = CONF_UINT, FIELD(ingress.greylist.prefix_v6), .def = "64", .min = 16, .max = 128,
     .help = "The same for IPv6."},

#define SCREEN_THEN(test) FIELD(ingress.screen.then[test]), .choices = "off|ignore|enforce|drop"
    SECTION("ingress.screen", "Pre-greeting tests (postscreen) of untrusted clients on listeners with `screen: true`. The whole cluster "
                              "remembers the clients that have passed. Results: ignore: only log it. enforce: refuse all recipients. "
             "drop: 521, and close."),
    {.path = "ingress.screen.tables", .type = CONF_STRING, .flags = CONF_F_LIST, FIELDS(ingress.screen.tables, ingress.screen.n_tables), .max = 16,
     .help = "Permanent lists of client networks: names of cidr or tcp tables with the values permit, reject or dunno (Postfix: "
             "postscreen_access_list). Trusted networks are always permitted."},
    {.path = "ingress.screen.denied", .type = CONF_ENUM, FIELD(ingress.screen.then[PR_SCREEN_DENIED]), .def = "drop", .choices = "off|ignore|enforce|drop",
     .help = "For clients that those lists reject."},
    {.path = "ingress.screen.greet_wait", .type = CONF_DURATION, FIELD(ingress.screen.greet_wait_ms), .def = "6s", MS, .max = MINUTE,
     .help = "Time between the first and the last line of the greeting. It drops to a third while a listener is "
             "nearly full."},
    {.path = "ingress.screen.early_talkers", .type = CONF_ENUM, SCREEN_THEN(PR_SCREEN_EARLY), .def = "enforce",
     .help = "For clients that send before the greeting is complete."},
    {.path = "ingress.screen.dnsbl", .type = CONF_ENUM, SCREEN_THEN(PR_SCREEN_DNSBL), .def = "enforce",
     .help = "For clients whose score in ingress.dnsbl is at least dnsbl_score."},
    {.path = "ingress.screen.dnsbl_score", .type = CONF_UINT, FIELD(ingress.screen.dnsbl_score), .def = "1", .min = 1, .max = 1000000,
     .help = "The lowest score at which dnsbl applies."},
    {.path = "ingress.screen.dnswl_score", .type = CONF_UINT, FIELD(ingress.screen.dnswl_score), .def = "1", .max = 1000000,
     .help = "A client whose score is this far below zero passes without further tests. 0: never."},
    {.path = "ingress.screen.commands", .type = CONF_ENUM, SCREEN_THEN(PR_SCREEN_COMMANDS), .def = "off",
     .help = "For clients that send commands of other protocols, like GET or CONNECT. If this or one of "
             "the next two tests is on, a client that passes gets 450 at its first recipient and is accepted when it retries."},
    {.path = "ingress.screen.bare_newlines", .type = CONF_ENUM, SCREEN_THEN(PR_SCREEN_NEWLINES), .def = "off",
     .help = "For clients that end a command with LF alone."},
    {.path = "ingress.screen.pipelining", .type = CONF_ENUM, SCREEN_THEN(PR_SCREEN_PIPELINING), .def = "off",
     .help = "For clients that pipeline commands without permission."},
    SECTION("ingress.screen.remember", "How long a passed test is remembered."),
    {.path = "ingress.screen.remember.greet", .type = CONF_DURATION, FIELD(ingress.screen.remember_greet_ms), .def = "1d", MS, .min = 1000,
     .max = 365 * DAY, .help = "For the greeting wait."},
    {.path = "ingress.screen.remember.dnsbl", .type = CONF_DURATION, FIELD(ingress.screen.remember_dnsbl_ms), .def = "1h", MS, .min = 1000,
     .max = 365 * DAY, .help = "For the DNS lists."},
    {.path = "ingress.screen.remember.dialogue", .type = CONF_DURATION, FIELD(ingress.screen.remember_dialogue_ms), .def = "30d", MS, .min = 1000,
     .max = 365 * DAY, .help = "For commands, bare_newlines and pipelining."},
    {.path = "ingress.screen.connections_per_client", .type = CONF_UINT, FIELD(ingress.screen.connections_per_client), .def = "10", .min = 1,
     .max = 1000000, .help = "Limit on one client's connections under test; further ones get 421."},
#undef SCREEN_THEN
