/* items_suppression.inc - the suppression list. */
#define SUPPRESS_STOPS(cause) .type = CONF_ENUM, FIELD(suppression.cause.stops), .choices = "all|normal_and_bulk|bulk|nothing"
#define SUPPRESS_KEEP(cause) .type = CONF_DURATION, FIELD(suppression.cause.keep_ms), MS, .max = 3650 * DAY
    SECTION("suppression", "Addresses that get no more mail from our clients: dead ones, and recipients who have complained or unsubscribed. Each "
                           "tenant has its own list."),
    {.path = "suppression.enabled", .type = CONF_BOOL, FIELD(suppression.enabled), .def = "true",
     .help = "Keep the list and obey it. This turns the event log on."},
    {.path = "suppression.at_injection", .type = CONF_ENUM, FIELD(suppression.at_injection), .def = "drop", .choices = "refuse|drop",
     .help = "For new mail to a listed address. refuse: 550 at RCPT, an error by HTTP. "
             "drop: accept it, and log an event instead of sending it."},
    SECTION("suppression.bounce", "Addresses that have hard-bounced, in the SMTP session or asynchronously. Blocks and expiry never "
             "suppress an address."),
    {.path = "suppression.bounce.stops", SUPPRESS_STOPS(bounce), .def = "all", .help = "The classes of mail that such an entry stops."},
    {.path = "suppression.bounce.keep", SUPPRESS_KEEP(bounce), .def = "90d", .help = "How long a new entry lasts. 0: forever."},
    SECTION("suppression.complaint", "Recipients who have reported a message as spam."),
    {.path = "suppression.complaint.stops", SUPPRESS_STOPS(complaint), .def = "normal_and_bulk",
     .help = "The classes of mail that such an entry stops. By default login codes and other transactional mail still go out."},
    {.path = "suppression.complaint.keep", SUPPRESS_KEEP(complaint), .def = "0", .help = "How long a new entry lasts. 0: forever."},
    SECTION("suppression.unsubscribe", "Recipients who have left a list."),
    {.path = "suppression.unsubscribe.stops", SUPPRESS_STOPS(unsubscribe), .def = "normal_and_bulk",
     .help = "The classes of mail that such an entry stops, if the mail is of that list."},
    {.path = "suppression.unsubscribe.keep", SUPPRESS_KEEP(unsubscribe), .def = "0", .help = "How long a new entry lasts. 0: forever."},
#undef SUPPRESS_STOPS
#undef SUPPRESS_KEEP
