/* items_content.inc - rules about the content of incoming mail; part of items_ingress.inc. */
    SECTION("ingress.checks", "Rules for the header fields and lines of all incoming mail: Postfix files of type pcre or regexp, with "
                              "lines `/pattern/ ACTION text`. Write regexp:/path for POSIX patterns. "
                              "The first match applies. A changed file is reloaded."),
    CHECKS("ingress.checks.header", ingress.checks, PR_CHECKS_HEADER, "none",
           "Files for the main header (Postfix: header_checks)."),
    CHECKS("ingress.checks.mime_header", ingress.checks, PR_CHECKS_MIME, "those of header",
           "For MIME-Version and all Content- fields, and MIME part headers (Postfix: mime_header_checks)."),
    CHECKS("ingress.checks.nested_header", ingress.checks, PR_CHECKS_NESTED, "those of header",
           "For the headers of attached messages (Postfix: nested_header_checks)."),
    CHECKS("ingress.checks.body", ingress.checks, PR_CHECKS_BODY, "none",
           "For all other lines, one by one, without decoding (Postfix: body_checks)."),
    {.path = "ingress.checks.header_size", .type = CONF_SIZE, FIELD(ingress.checks.header_max), .def = "100KiB", .min = 1024, .max = MIB(1),
     .help = "How much of a header field is compared (Postfix: header_size_limit)."},
    {.path = "ingress.checks.body_size", .type = CONF_SIZE, FIELD(ingress.checks.body_max), .def = "50KiB", .min = 1, .max = GIB(1),
     .help = "How much of each part of a body is compared (Postfix: body_checks_size_limit)."},
    {.path = "ingress.content_filter", .type = CONF_STRING, FIELD(ingress.content_filter), .max = 64, .def_help = "none",
     .help = "After-queue filter for all incoming mail (Postfix: content_filter). Its route has the domain filter:NAME. It returns the "
             "mail to a listener with filtered: true."},
    SECTION("ingress.proxy_filter", "For the filters that listeners name in proxy_filter."),
    {.path = "ingress.proxy_filter.default_action", .type = CONF_ENUM, FIELD(ingress.proxy_filter.default_action), .def = "tempfail",
     .choices = "accept|tempfail|reject|queue",
     .help = "Action while the filter is unavailable. accept: continue without it. tempfail: 451 4.3.0. reject: 550 5.7.1. queue: "
             "accept the mail and filter it once the filter is back."},
    {.path = "ingress.proxy_filter.timeout", .type = CONF_DURATION, FIELD(ingress.proxy_filter.timeout_ms), .def = "1m40s", MS, .min = 100, .max = HOUR,
     .help = "For each answer of such a filter (Postfix: smtpd_proxy_timeout)."},
