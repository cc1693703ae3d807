/* items_replies.inc - what refusals of other hosts mean. */
    {.path = "replies", .type = CONF_ENTRIES, FIELDS(replies, n_replies), .max = 1000,
     .help = "Traffic shaping rules for SMTP replies. The first matching rule decides what the reply is about and which action follows. "
             "These rules come before those of reply_file. A rule that does not match its own sample is left out, with an error."},
    {.path = "replies[].name", .type = CONF_STRING, .flags = CONF_F_KEY, REPLY(name), .max = 40,
     .help = "Letters, digits, hyphens, dots and underscores. A rule replaces the one of the same name in reply_file."},
    {.path = "replies[].host", .type = CONF_PATTERN, REPLY(host), .def = "*",
     .help = "Name of the host that replied: mx.example.com, .example.com for all subdomains, or \"*\"."},
    {.path = "replies[].match", .type = CONF_REGEX, .flags = CONF_F_REQUIRED, REPLY(match), .max = 1000,
     .help = "Regular expression (PCRE2) for the reply as one line: code, status, text. It is case-insensitive. With about: sender or "
             "dkim a group (?<domain>...) takes the domain from the reply."},
    {.path = "replies[].about", .type = CONF_ENUM, .flags = CONF_F_REQUIRED, REPLY(about),
     .choices = "recipient|message|sender|source|site|tenant|dkim|domain|campaign",
     .help = "What the refusal is about. recipient: this address. message: its content. sender: its sender's domain. source: our IP "
             "address. site: the remote host, or all that we send to it. tenant: all its tenant's mail. dkim: its signing domain. "
             "domain: the recipient's domain. campaign: its campaign."},
    {.path = "replies[].then", .type = CONF_ENUM, .flags = CONF_F_REQUIRED, REPLY(then), .choices = "retry|wait|bounce|hold|slow|alert|other_source",
     .help = "retry: the message is deferred, even after a 5yz reply. wait (not for message): the same, and such mail to the "
             "destination pauses; a source or site then reopens connections one at a time. slow (not for message and recipient): such "
             "mail is sent at `rate` for a while, then the rate doubles in steps. other_source (for source): like wait, but mail of all "
             "classes leaves from the other sources of its pool. bounce: the message bounces, even after a 4yz reply. hold: it waits "
             "until an operator releases it. alert: operators are alerted; for a recipient or message the reply code decides, and "
             "anything else is deferred."},
    {.path = "replies[].for", .type = CONF_DURATION, REPLY(for_ms), .def = "10m", MS, .min = SECOND, .max = 7 * DAY,
     .help = "For wait, slow, other_source and alert: how long."},
    {.path = "replies[].rate", .type = CONF_RATE, REPLY(rate), .def = "unlimited",
     .help = "For slow: the highest rate of such mail to the destination, for the whole cluster. A lower rate in limits still applies."},
    {.path = "replies[].threshold", .type = CONF_UINT, REPLY(threshold), .def = "1", .min = 1, .max = 20,
     .help = "For wait, slow and other_source: how many different messages one deliverer must see refused, within the time in `for`, "
             "before the back-off begins. Until then each message is only deferred. For built-in rules, they must be refused in a row."},
    {.path = "replies[].domains", .type = CONF_UINT, REPLY(domains), .def = "3", .min = 1, .max = 20,
     .help = "For source and site, where many domains share a destination: how many recipient domains must refuse in a row before the "
             "back-off applies to all of them. Until then it applies to each of those domains alone. A refusal before RCPT applies to all at once."},
    {.path = "replies[].adaptive", .type = CONF_BOOL, REPLY(adaptive), .def = "false",
     .help = "The reply is about volume: the message is deferred, and adaptive throttling finds the rate. `then` "
             "applies if the host refuses every connection, or all mail for two minutes, or without limits[].learning."},
    {.path = "replies[].sample", .type = CONF_STRING, .flags = CONF_F_REQUIRED, REPLY(sample), .max = 1000,
     .help = "A reply, as logged, that the rule must match."},
    {.path = "replies[].seen", .type = CONF_STRING, REPLY(seen), .max = 200,
     .help = "When and where such replies were seen or documented; for people."},
    {.path = "reply_file", .type = CONF_PATH, FIELD(reply_file), .def_help = "the built-in rules",
     .help = "File with other rules, written like replies. `postrider reply shipped` prints the built-in ones."},
    {.path = "provider_file", .type = CONF_STRING, FIELD(provider_file), .max = 4000, .def = "shipped",
     .help = "shipped: the built-in providers and limits, which `postrider reply shipped` prints. Or a similar file: its providers and "
             "limits are added to those here, which take precedence, and its replies replace the shipped rules. "
             "none: only the providers and limits here."},
