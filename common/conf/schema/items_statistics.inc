/* items_statistics.inc - delivery statistics. */
    SECTION("statistics",
            "Delivery figures over time, by tenant, provider, campaign, source, sending domain and class."),
    {.path = "statistics.enabled", .type = CONF_BOOL, FIELD(statistics.enabled), .def = "true",
     .help = "Count the events of the log. This turns the event log on."},
    {.path = "statistics.size", .type = CONF_SIZE, FIELD(statistics.size_bytes), .def = "4GiB", .min = MIB(16),
     .max = GIB(64),
     .help = "Size limit per scheduler for 13 months of data. If a period needs more than its share, its smallest "
             "tenants, campaigns, domains and sources are summed as (other)."},
    {.path = "statistics.time_zone", .type = CONF_STRING, FIELD(statistics.time_zone), .reload = PR_CONF_RESTART,
     .help = "Time zone of the months in tenants' totals and monthly quotas, like Europe/Berlin. Unset: UTC."},
    {.path = "statistics.sample_data", .type = CONF_BOOL, FIELD(statistics.sample_data), .def = "false",
     .help = "For the sandbox only: the API accepts made-up figures. They cannot be removed again."},
