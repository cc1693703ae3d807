/* items_events.inc - the event log. */
    SECTION("events", "The event log: what has happened to each recipient, in the replicated queue."),
    {.path = "events.enabled", .type = CONF_BOOL, FIELD(events.enabled), .def = "true",
     .help = "Keep the log. Consumers, statistics, suppression and feedback need it and turn it on."},
    {.path = "events.subjects", .type = CONF_BOOL, FIELD(events.subjects), .def = "true",
     .help = "Store the first 120 bytes of the subject of submitted mail. `postrider msg find ADDRESS` shows them to "
             "those who may read content."},
    {.path = "events.keep", .type = CONF_DURATION, FIELD(events.keep_ms), .def = "7d", MS, .min = SECOND, .max = 3660 * DAY,
     .help = "Older events are dropped, once all consumers have read them."},
    {.path = "events.size", .type = CONF_SIZE, FIELD(events.size_bytes), .def = "16GiB", .min = MIB(1), .max = GIB(102400),
     .help = "Above this size, for all shards of a scheduler together and before compression, the oldest events are dropped, even if a consumer has "
             "not read them. A message to one recipient takes about 600 bytes."},
    {.path = "events.yield_to_mail", .type = CONF_BOOL, FIELD(events.yield_to_mail), .def = "true",
     .help = "Drop the oldest events, also those in the files of consumers, when free space nears queue.free_space.low, so that "
             "mail is not refused."},
