/* The operations of the admin API. OP(id, method, path, handler, role, scope, summary, more members of struct
 * api_operation) is served under /api/v1 and /api/v2. PLAIN is a GET outside of them. The first row that matches a
 * request is used. */
#ifndef PARAMS
#define PARAMS(...) .params = (const struct api_param[]){__VA_ARGS__, {0}}
#define TEXT(key, ...) {.name = key, .type = API_TEXT, .help = __VA_ARGS__}
#define NUMBER(key, low, high, ...) {.name = key, .type = API_NUMBER, .least = low, .most = high, .help = __VA_ARGS__}
#define BOOLEAN(key, text) {.name = key, .type = API_BOOLEAN, .help = text}
#define PATH(key, text) {.name = key, .type = API_PATH, .required = true, .help = text}
#define INTERNAL(key) {.name = key, .type = API_INTERNAL}
#define ROWS(key, high, standard) \
    NUMBER(key, 1, high, "Maximum number of results", .usual = standard, .limits_rows = true)

#define CURSOR TEXT("cursor", "`next` of the previous page")
#define QUEUE_ID PATH("id", "Queue ID")
#define OF_MAIL \
    TEXT("recipient", "Recipient address"), TEXT("domain", "Recipient domain"), \
    TEXT("sender", "Sender address, or `<>` for bounces"), \
    TEXT("tenant", "Tenant name"), TEXT("campaign", "Campaign name")
#define OF_EVENTS \
    OF_MAIL, TEXT("message_id", "Message-ID header field"), TEXT("event", "Event types, separated by commas"), \
    TEXT("provider", "Mailbox provider"), TEXT("source", "Source that the mail left from"), \
    TEXT("sending_domain", "As in the statistics"), \
    TEXT("class", "Mail classes, separated by commas"), TEXT("failure", "Failure classes, separated by commas"), \
    TEXT("pattern", "Text of a refusal in the statistics"), \
    TEXT("tags", "Only mail with all of these tags, separated by commas"), \
    TEXT("without", "Only events that lack these, separated by commas: provider, source, campaign, sending_domain"), \
    BOOLEAN("counted", "Only what the statistics count, so no repeated reports"), TIMES, \
    INTERNAL("shards")
#define TIMES \
    NUMBER("since_s", 0, UINT32_MAX, "Start this many seconds ago"), \
    NUMBER("from", 0, UINT32_MAX, "Start, in Unix time"), \
    NUMBER("to", 0, UINT32_MAX, "End, in Unix time; exclusive")
#define ONLY(key) TEXT(key, "Filter; an empty value selects mail that has none")
#define OF_STATS ONLY("tenant"), ONLY("provider"), ONLY("campaign"), ONLY("source"), TIMES
#define OF_CUSTOMERS PARAMS(CUSTOMER_PAGE)
#define CUSTOMER_PAGE \
    TEXT("tenant", "Tenant name"), \
    TEXT("prefix", "Prefix of the name, or of a credential's ID"), \
    TEXT("applied_by", "Only objects of this set. A page may then be empty and still have a `next`"), \
    TEXT("cursor", "`next` of the previous page"), \
    NUMBER("limit", 1, 1000, "Maximum number of results", .usual = 100)
#define IF_MATCH \
    {.name = "If-Match", .type = API_HEADER, \
     .help = "Required ETag, or `*` if the object must exist; otherwise 412"}
#define DELETION \
    IF_MATCH, BOOLEAN("dry_run", "Only report what would change"), TEXT("reason", "Recorded in the audit log")
#define TENANT PATH("tenant", "Tenant name")
#define SENDING_DOMAIN PATH("domain", "Sending domain")
#define CLAIMANT TEXT("tenant", "This tenant's domain or claim; by default the holder's")
#define CREDENTIAL PATH("credential", "ID, or TENANT/LABEL")
#define WEBHOOK TENANT, PATH("label", "Label of the webhook")
#define MAILING_LIST TENANT, PATH("label", "Label of the list")
#define TEMPLATE TENANT, PATH("label", "Label of the template")
#endif

/* ---- the queue ---- */
OP("getStatus", "GET", "status", sched_api_status, VIEWER, SHARDS, "Health, queue size, shards and connected processes",
   .early = true, .merge = &sched_merge_status, .gives = "ClusterStatus")
OP("getFlow", "GET", "flow", sched_api_flow, VIEWER, SHARDS, "Throughput of the last hour, in steps of ten seconds",
   .early = true, .merge = &sched_merge_flow, .gives = "Flow",
   PARAMS(TEXT("fine", "Any value: five minutes in steps of one second")))
OP("listMessages", "GET", "messages", sched_api_messages, VIEWER, SHARDS, "List queued messages",
   .tenants = true, .merge = &sched_merge_messages, .walk = sched_walk_messages, .gives = "Messages",
   PARAMS(ROWS("limit", 1000, 50), CURSOR, TEXT("state", "State", .words = "ready scheduled inflight held"), OF_MAIL,
          TEXT("destination", "Destination, as listed"),
          NUMBER("older_than_s", 0, UINT32_MAX, "Minimum age in seconds")))
OP("getMessage", "GET", "messages/*", sched_api_message, VIEWER, OWNER,
   "Show a message; a 404 says how it left the queue",
   .tenants = true, .gives = "Message", PARAMS(QUEUE_ID))
OP("getMessageContent", "GET", "messages/*/content", sched_api_content, VIEWER, OWNER, "Download a queued or kept message; audited",
   .tenants = true, .content = true, .gives = "message/rfc822", PARAMS(QUEUE_ID))
OP("getLetter", "GET", "messages/*/letter", sched_api_letter, VIEWER, OWNER,
   "A queued or kept message, decoded as a mail program shows it; audited",
   .tenants = true, .content = true, .gives = "Letter", PARAMS(QUEUE_ID))
OP("resendMessage", "POST", "messages/*/resend", sched_api_resend, OPERATOR, OWNER, "Send a kept message again",
   .takes = "Resend", .gives = "Resent", PARAMS(QUEUE_ID))
OP("getCopy", "GET", "copies/*", sched_api_copy, OPEN, ANY, "The same as getLetter, for the ingress that answers a reader's link",
   .content = true, .gives = "Letter", PARAMS(PATH("link", "Queue ID, a dot, and the key from the link")))
OP("traceMessage", "GET", "messages/*/trace", sched_api_trace, VIEWER, SHARDS,
   "Recent history of a message, also after delivery",
   .tenants = true, .merge = &sched_merge_trace, .gives = "Trace",
   PARAMS(PATH("id", "Queue ID, the id in our Received field, or the Message-ID")))
OP("searchHistory", "GET", "history", sched_api_history, VIEWER, SHARDS,
   "Find recent messages, also after delivery; newest first",
   .tenants = true, .merge = &sched_merge_history, .walk = sched_walk_history, .gives = "History",
   PARAMS(OF_MAIL, TEXT("message_id", "Message-ID header field"), ROWS("limit", 1000, 50),
          TEXT("all", "Any value: up to 100,000 results")))
OP("actOnMessages", "POST", "actions", sched_api_actions, OPERATOR, SHARDS,
   "Retry, hold, release, delete, bounce, redirect or requeue messages",
   .tenants = true, .steps = true, .merge = &sched_merge_actions, .takes = "Action", .gives = "Outcome")
OP("flushQueue", "POST", "flush", sched_api_flush, OPERATOR, SHARDS, "Retry deferred mail now",
   .merge = &sched_merge_counts, .takes = "Flush", .gives = "Flushed")
OP("getWait", "GET", "wait", sched_api_wait, VIEWER, ANY,
   "Why a message, campaign or destination waits, until when, and the cure",
   .tenants = true, .gives = "Wait",
   PARAMS(TEXT("id", "Queue ID"), TEXT("campaign", "Campaign name"), TEXT("tenant", "Tenant name"),
          TEXT("destination", "Destination or recipient domain"),
          TEXT("domains", "Estimate a mailing before it is submitted: up to 50 `DOMAIN:MESSAGES`, separated by commas, "
                          "and `:MESSAGES` for all other domains"),
          TEXT("sender", "That mailing's sender address"), TEXT("pool", "The pool that it names"),
          TEXT("class", "Its class; by default bulk", .words = "transactional normal bulk"),
          NUMBER("start", 0, UINT32_MAX, "Its release, in Unix time"),
          TEXT("hours", "Its sending hours, like `08:00-20:00` or `any`; by default those of its campaign"),
          TEXT("time_zone", "Their time zone, like `Europe/Berlin`"), INTERNAL("shards"), INTERNAL("names")))
OP("getShape", "GET", "shape", sched_api_shape, VIEWER, SHARDS, "Count messages by destination and age",
   .merge = &sched_merge_shape, .walk = sched_walk_largest, .gives = "Shape",
   PARAMS(ROWS("top", 100000, 20),
          TEXT("by", "Recipient domain (default), or destination after routing", .words = "domain destination")))

/* ---- destinations and limits ---- */
OP("listDestinations", "GET", "destinations", sched_api_destinations, VIEWER, SHARDS,
   "List destinations and why their mail waits; busiest first",
   .merge = &sched_merge_destinations, .walk = sched_walk_destinations, .gives = "Destinations",
   PARAMS(ROWS("top", 10000, 1000), TEXT("names", "Only these, separated by commas"),
          TEXT("cursor", "Page through all in order of name: empty at first, then `next`")))
OP("getDestination", "GET", "destinations/*", sched_api_destination, VIEWER, SHARDS,
   "Show a destination with its sources and latest replies",
   .merge = &sched_merge_destination, .gives = "Destination",
   PARAMS(PATH("name", "Destination, as listed"), TEXT("sources", "Only mail from these sources, separated by commas")))
OP("listSources", "GET", "sources", sched_api_sources, VIEWER, SHARDS,
   "List source addresses, their deliverers and warm-up budgets",
   .merge = &sched_merge_sources, .gives = "Sources")
OP("listSuspensions", "GET", "suspensions", sched_api_suspensions, VIEWER, SHARDS, "List suspensions",
   .complete = true, .merge = &sched_merge_suspensions, .walk = sched_walk_limits, .gives = "Suspensions")
OP("changeSuspension", "POST", "suspensions", sched_api_suspend, OPERATOR, SHARDS,
   "Suspend or resume a destination, source, tenant, provider or campaign",
   .complete = true, .merge = &sched_merge_change, .walk = sched_walk_change, .names = true, .takes = "SuspensionChange",
   .gives = "Changed")
OP("listCampaigns", "GET", "campaigns", sched_api_campaigns, VIEWER, ANY, "List campaigns with their state",
   .tenants = true, .gives = "Campaigns",
   PARAMS(TEXT("tenant", "Tenant name"), TEXT("campaign", "Campaign name"),
          TEXT("state", "Only those in this state. A page may then be empty and still have a `next`",
               .words = "scheduled sending suspended cancelled done unknown"),
          CURSOR, NUMBER("limit", 1, 1000, "Maximum number of results", .usual = 100), INTERNAL("shards"),
          INTERNAL("since")))
OP("changeCampaign", "POST", "campaigns", sched_api_campaign_change, OPERATOR, ANY,
   "Cancel or resume one tenant's campaign, set its hours, or say that all its mail is submitted",
   .tenants = true, .names = true, .takes = "CampaignChange", .gives = "CampaignChanged")
OP("listOverrides", "GET", "overrides", sched_api_overrides, VIEWER, SHARDS, "List temporary limits",
   .complete = true, .merge = &sched_merge_overrides, .walk = sched_walk_limits, .gives = "Overrides")
OP("changeOverride", "POST", "overrides", sched_api_override, OPERATOR, SHARDS,
   "Set or unset temporary limits of a destination or provider",
   .complete = true, .merge = &sched_merge_change, .walk = sched_walk_change, .takes = "OverrideChange",
   .gives = "Changed")
OP("listBackoffs", "GET", "silences", sched_api_silences, VIEWER, SHARDS,
   "List the back-offs that receivers' replies have caused",
   .merge = &sched_merge_silences, .gives = "Silences", PARAMS(TEXT("destination", "Destination, as listed")))
OP("clearBackoffs", "POST", "silences", sched_api_silence_forget, OPERATOR, SHARDS, "End back-offs of a destination",
   .merge = &sched_merge_counts, .walk = sched_walk_change, .takes = "SilenceChange", .gives = "Changed")
OP("listRates", "GET", "rates", sched_api_rates, VIEWER, SHARDS, "List the clients closest to an ingress rate limit",
   .merge = &sched_merge_rates, .gives = "Rates",
   PARAMS(ROWS("top", 100000, 20), TEXT("limit", "Name of a limit"),
          TEXT("by", "What it is counted by; requires `limit`")))
OP("resetRate", "POST", "rates", sched_api_rates_reset, OPERATOR, SHARDS, "Reset the counter of a rate limit",
   .merge = &sched_merge_counts, .takes = "RateReset", .gives = "RateWasReset")
OP("listCache", "GET", "notes", sched_api_notes, VIEWER, SHARDS, "List the shared cache",
   .merge = &sched_merge_notes, .walk = sched_walk_notes, .gives = "Notes",
   PARAMS(TEXT("prefix", "Key prefix, such as `greylist/` or `screen/`"), ROWS("limit", 10000, 100), CURSOR))
OP("deleteCacheEntry", "POST", "notes", sched_api_note_forget, OPERATOR, SHARDS, "Delete an entry of the shared cache",
   .merge = &sched_merge_counts, .takes = "NoteDeletion", .gives = "NoteDeleted")
OP("listTlsReports", "GET", "tls-reports", sched_api_tls_reports, VIEWER, SHARDS,
   "Sessions counted for TLS reports, by day and domain",
   .merge = &sched_merge_tls_reports, .gives = "TlsReports",
   PARAMS(TEXT("domain", "Recipient domain"),
          NUMBER("limit", 1, 100000, "Maximum number of results from each shard", .usual = 100)))
OP("sendTlsReports", "POST", "tls-reports", sched_api_tls_reports_send, OPERATOR, SHARDS,
   "Send pending TLS reports now",
   .merge = &sched_merge_counts, .takes = "TlsReportRequest", .gives = "TlsReportsSent")
OP("listSenderFaults", "GET", "sender-faults", sched_api_faults, VIEWER, ANY,
   "Faults in the last day's messages for which receivers may refuse mail",
   .early = true, .gives = "SenderFaults")

/* ---- events and statistics ---- */
OP("pollEvents", "GET", "events", sched_api_events, VIEWER, SHARDS,
   "Message events since the previous request, from memory",
   .tenants = true, .merge = &sched_merge_events, .walk = sched_walk_events, .gives = "Events",
   PARAMS(TEXT("after", "`next` of the previous answer, or 0 for all; by default from now on")))
OP("streamEvents", "GET", "events/stream", sched_api_event_stream, VIEWER, ANY, "Message events, as server-sent events",
   .one_node = true, .tenants = true, .gives = "text/event-stream")
OP("readLog", "GET", "log", sched_api_log, VIEWER, ANY, "Read the event log, oldest first",
   .tenants = true, .early = true, .gives = "Log",
   PARAMS(OF_EVENTS, TEXT("position", "`oldest` (default), `now`, or `position` of the previous answer"),
          ROWS("limit", 10000, 1000),
          BOOLEAN("explain", "Add stage, rule and action to refusals"),
          BOOLEAN("in_order", "End the page where a shard with older events has not been searched yet")))
OP("searchLog", "GET", "log/search", sched_api_log_search, VIEWER, ANY, "Search the event log, newest first",
   .tenants = true, .early = true, .gives = "LogSearch",
   PARAMS(OF_EVENTS, TEXT("id", "Queue ID"), ROWS("limit", 1000, 200),
          NUMBER("scan", 1, 200000, "Events to examine", .usual = 200000), CURSOR))
PLAIN("findMail", API_V2 "mail", sched_api_mail, VIEWER, ANY,
      "Queued, finished and refused mail to an address or domain, and an address's suppressions",
      .tenants = true, .early = true, .gives = "FoundMail",
      PARAMS(TEXT("recipient", "Recipient address"), TEXT("domain", "Recipient domain, instead"), TEXT("tenant", "Tenant name"), TIMES,
             TEXT("outcome", "Outcome",
                  .words = "queued held refused suppressed deleted expired filtered delivered bounced complained"),
             ROWS("limit", 1000, 200), CURSOR, INTERNAL("shards")))
PLAIN("checkNames", API_V2 "names", sched_api_names, VIEWER, ANY, "Whether a tenant and a campaign are known",
      .tenants = true, .gives = "KnownNames", PARAMS(TEXT("tenant", "Tenant name"), TEXT("campaign", "Campaign name")))
OP("getBalance", "GET", "balance", sched_api_balance, VIEWER, ANY, "Outcomes of all accepted recipients, by tenant",
   .tenants = true, .early = true, .gives = "Balance",
   PARAMS(TEXT("tenant", "Tenant name"), INTERNAL("shards"), INTERNAL("retired")))
OP("listConsumers", "GET", "consumers", sched_api_consumers, VIEWER, SHARDS, "List event consumers and their lag",
   .complete = true, .merge = &sched_merge_consumers, .gives = "Consumers", PARAMS(INTERNAL("shards")))
OP("moveConsumer", "POST", "consumers", sched_api_consumer_move, OPERATOR, OWNER,
   "Make a consumer repeat or skip events",
   .takes = "ConsumerMove", .gives = "ConsumerMoved")
OP("getStats", "GET", "stats", sched_api_stats, VIEWER, ANY, "Delivery statistics, by default of the last day",
   .tenants = true, .early = true, .gives = "Stats text/csv",
   PARAMS(OF_STATS, ONLY("domain"), ONLY("class"),
          TEXT("group", "Up to three of the six filter names, `tag` and `link`, separated by commas"),
          TEXT("step", "The default, `all`, gives totals only", .words = "minute hour day auto all"),
          TEXT("sort", "The figures whose sum ranks the groups; by default `attempts`"),
          NUMBER("limit", 1, 20000, "Further groups are summed in one row", .usual = 50),
          NUMBER("top", 1, 100, "Instead of `limit`: further names of each dimension become `(other)`"),
          TEXT("format", "The default is `json`", .words = "json csv")))
OP("listRefusals", "GET", "stats/refusals", sched_api_stats_refusals, VIEWER, ANY,
   "The most frequent refusals, without addresses and IDs",
   .tenants = true, .early = true, .gives = "Refusals", PARAMS(OF_STATS, ROWS("limit", 20000, 20)))
OP("listPastBackoffs", "GET", "stats/backoffs", sched_api_stats_backoffs, VIEWER, ANY,
   "Past back-offs at providers; an empty name means all",
   .tenants = true, .early = true, .gives = "PastBackoffs",
   PARAMS(OF_STATS, BOOLEAN("current", "Instead, those in force now, with their `destination` and planned end")))
OP("getUsage", "GET", "usage", sched_api_usage, VIEWER, ANY, "Tenants' monthly totals, and their usage of each limit",
   .tenants = true, .early = true, .gives = "Usage text/csv",
   PARAMS(TEXT("tenant", "Tenant name"), TEXT("month", "YYYY-MM or `last`; the default is this month"),
          ROWS("limit", 1000, 100), CURSOR,
          TEXT("format", "`csv` has the totals of all pages", .words = "json csv"), INTERNAL("shards")))
OP("addSampleStats", "POST", "stats/samples", sched_api_stats_samples, ADMIN, ANY,
   "Add sample figures; requires `statistics.sample_data`",
   .early = true, .takes = "Samples", .gives = "SamplesAdded")
OP("listSuppressions", "GET", "suppressions", sched_api_suppressions, VIEWER, ANY, "List suppressed addresses",
   .tenants = true, .gives = "Suppressions",
   PARAMS(TEXT("address", "Address, in any spelling"), TEXT("contains", "Part of the address"),
          TEXT("tenant", "Its entries, and those for all tenants"),
          TEXT("list", "Mailing list"), TEXT("cause", "Cause", .words = "manual bounce complaint unsubscribe"),
          NUMBER("limit", 1, 10000, "Page size; exceeded if the last address has more entries", .usual = 100), CURSOR))
OP("changeSuppressions", "POST", "suppressions", sched_api_suppress, OPERATOR, ANY,
   "Add or remove suppressed addresses",
   .tenants = true, .names = true, .takes = "SuppressionChange", .gives = "SuppressionsChanged")
OP("createErasure", "POST", "erasures", sched_api_erase, OPERATOR, ANY, "Erase a person's address, in the background",
   .self_service = true, .names = true, .takes = "ErasureRequest", .gives = "202=Erasure")
OP("listErasures", "GET", "erasures", sched_api_erasures, VIEWER, ANY, "List erasures, newest first",
   .tenants = true, .gives = "Erasures",
   PARAMS(TEXT("tenant", "Tenant name"), NUMBER("limit", 1, 10000, "Page size", .usual = 100), CURSOR))
OP("getErasure", "GET", "erasures/*", sched_api_erasure, VIEWER, ANY, "Show the progress of an erasure",
   .tenants = true, .gives = "Erasure", PARAMS(PATH("erasure", "ID of the erasure")))

/* ---- customers ---- */
OP("listTenants", "GET", "tenants", sched_api_customers_list, VIEWER, ANY,
   "List tenants: configured ones first, then stored ones by name",
   .tenants = true, .gives = "Tenants",
   PARAMS(CUSTOMER_PAGE,
          TEXT("state", "`deleted` lists those whose data is still being removed",
               .words = "active suspended deleted")))
OP("createTenant", "POST", "tenants", sched_api_customers_change, ADMIN, ANY,
   "Create a tenant with its domains, credentials, webhooks, templates and lists, atomically",
   .takes = "TenantCreation", .gives = "200=Plan 201=Tenant")
OP("getTenant", "GET", "tenants/*", sched_api_customers_get, VIEWER, ANY, "Show a tenant", .tenants = true,
   .gives = "Tenant", PARAMS(TENANT))
OP("replaceTenant", "PUT", "tenants/*", sched_api_customers_change, ADMIN, ANY,
   "Create or replace a tenant; omitted fields are reset, omitted objects stay",
   .takes = "TenantReplacement", .gives = "200=Tenant|Plan 201=Tenant", PARAMS(TENANT, IF_MATCH))
OP("updateTenant", "PATCH", "tenants/*", sched_api_customers_change, OPERATOR, ANY,
   "Change fields of a tenant; null resets one",
   .takes = "TenantUpdate", .gives = "Tenant|Plan", PARAMS(TENANT, IF_MATCH))
OP("deleteTenant", "DELETE", "tenants/*", sched_api_customers_delete, ADMIN, ANY,
   "Delete a tenant, and remove its data in the background", .gives = "200=Plan 204=",
   PARAMS(TENANT, BOOLEAN("cascade", "Also delete its domains, credentials, webhooks, templates and lists; otherwise 409"),
          TEXT("mail",
               "What happens to its queued mail; by default `bounce`. Without it, version 1 answers 204", .words = "delete bounce deliver"), DELETION))
OP("listDomains", "GET", "domains", sched_api_customers_list, VIEWER, ANY, "List sending domains", .tenants = true,
   .gives = "Domains", OF_CUSTOMERS)
OP("createDomain", "POST", "domains", sched_api_customers_change, OPERATOR, ANY,
   "Create a sending domain; returns the DNS records to publish",
   .self_service = true, .takes = "DomainCreation", .gives = "200=Plan 201=Domain")
OP("getDomain", "GET", "domains/*", sched_api_customers_get, VIEWER, ANY, "Show a sending domain", .tenants = true,
   .gives = "Domain", PARAMS(SENDING_DOMAIN, CLAIMANT))
OP("replaceDomain", "PUT", "domains/*", sched_api_customers_change, OPERATOR, ANY,
   "Create or replace a sending domain; its keys stay",
   .self_service = true, .takes = "DomainReplacement", .gives = "200=Domain|Plan 201=Domain",
   PARAMS(SENDING_DOMAIN, IF_MATCH))
OP("updateDomain", "PATCH", "domains/*", sched_api_customers_change, OPERATOR, ANY,
   "Change a sending domain, or move it to another tenant",
   .takes = "DomainUpdate", .gives = "Domain|Plan", PARAMS(SENDING_DOMAIN, IF_MATCH))
OP("deleteDomain", "DELETE", "domains/*", sched_api_customers_delete, OPERATOR, ANY, "Delete a sending domain",
   .self_service = true, .gives = "200=Plan 204=", PARAMS(SENDING_DOMAIN, CLAIMANT, DELETION))
OP("verifyDomain", "POST", "domains/*/verify", sched_api_domain_verify, OPERATOR, ANY,
   "Check its DNS records now; 502 if the key lookup fails",
   .self_service = true, .takes = "Reason", .gives = "Domain", PARAMS(SENDING_DOMAIN, CLAIMANT))
OP("rotateDomainKey", "POST", "domains/*/rotate", sched_api_domain_rotate, OPERATOR, ANY,
   "Create its next DKIM key, unless one is pending; 409 if it has too many",
   .self_service = true, .takes = "Reason", .gives = "Domain", PARAMS(SENDING_DOMAIN, CLAIMANT))
OP("listCredentials", "GET", "credentials", sched_api_customers_list, VIEWER, ANY, "List credentials",
   .self_service = true, .gives = "Credentials", OF_CUSTOMERS)
OP("createCredential", "POST", "credentials", sched_api_customers_change, ADMIN, ANY,
   "Create a credential; returns its secret",
   .self_service = true, .takes = "CredentialCreation", .gives = "200=Plan 201=Credential")
OP("getCredential", "GET", "credentials/**", sched_api_customers_get, VIEWER, ANY, "Show a credential",
   .self_service = true, .gives = "Credential", PARAMS(CREDENTIAL))
OP("replaceCredential", "PUT", "credentials/**", sched_api_customers_change, ADMIN, ANY,
   "Create or replace a credential; its secret stays",
   .self_service = true, .takes = "CredentialReplacement", .gives = "200=Credential|Plan 201=Credential",
   PARAMS(CREDENTIAL, IF_MATCH))
OP("updateCredential", "PATCH", "credentials/**", sched_api_customers_change, ADMIN, ANY,
   "Change fields of a credential",
   .self_service = true, .takes = "CredentialUpdate", .gives = "Credential|Plan", PARAMS(CREDENTIAL, IF_MATCH))
OP("deleteCredential", "DELETE", "credentials/**", sched_api_customers_delete, OPERATOR, ANY, "Delete a credential",
   .self_service = true, .gives = "200=Plan 204=", PARAMS(CREDENTIAL, DELETION))
OP("listWebhooks", "GET", "webhooks", sched_api_customers_list, VIEWER, ANY, "List webhooks", .tenants = true,
   .gives = "Webhooks", OF_CUSTOMERS)
OP("createWebhook", "POST", "webhooks", sched_api_customers_change, OPERATOR, ANY,
   "Create a webhook; returns its secret",
   .tenants = true, .takes = "WebhookCreation", .gives = "200=Plan 201=Webhook")
OP("getWebhookStatus", "GET", "webhooks/*/*/status", sched_api_webhook_status, VIEWER, ANY,
   "Delivery state and lag of a webhook",
   .tenants = true, .early = true, .gives = "WebhookStatus", PARAMS(WEBHOOK, INTERNAL("shards")))
OP("getWebhook", "GET", "webhooks/**", sched_api_customers_get, VIEWER, ANY, "Show a webhook", .tenants = true,
   .gives = "Webhook", PARAMS(WEBHOOK))
OP("replaceWebhook", "PUT", "webhooks/**", sched_api_customers_change, OPERATOR, ANY,
   "Create or replace a webhook; its secret stays",
   .tenants = true, .takes = "WebhookReplacement", .gives = "200=Webhook|Plan 201=Webhook", PARAMS(WEBHOOK, IF_MATCH))
OP("updateWebhook", "PATCH", "webhooks/**", sched_api_customers_change, OPERATOR, ANY, "Change fields of a webhook",
   .tenants = true, .takes = "WebhookUpdate", .gives = "Webhook|Plan", PARAMS(WEBHOOK, IF_MATCH))
OP("deleteWebhook", "DELETE", "webhooks/**", sched_api_customers_delete, OPERATOR, ANY, "Delete a webhook",
   .tenants = true, .gives = "200=Plan 204=", PARAMS(WEBHOOK, DELETION))
OP("listTemplates", "GET", "templates", sched_api_customers_list, VIEWER, ANY, "List templates, at most 25 on a page",
   .tenants = true, .gives = "Templates", OF_CUSTOMERS)
OP("createTemplate", "POST", "templates", sched_api_customers_change, OPERATOR, ANY, "Store a Handlebars template",
   .self_service = true, .takes = "TemplateCreation", .gives = "200=Plan 201=Template")
OP("getTemplate", "GET", "templates/**", sched_api_customers_get, VIEWER, ANY, "Show a template", .tenants = true,
   .gives = "Template", PARAMS(TEMPLATE))
OP("replaceTemplate", "PUT", "templates/**", sched_api_customers_change, OPERATOR, ANY, "Create or replace a template",
   .self_service = true, .takes = "TemplateReplacement", .gives = "200=Template|Plan 201=Template",
   PARAMS(TEMPLATE, IF_MATCH))
OP("updateTemplate", "PATCH", "templates/**", sched_api_customers_change, OPERATOR, ANY, "Change fields of a template",
   .self_service = true, .takes = "TemplateUpdate", .gives = "Template|Plan", PARAMS(TEMPLATE, IF_MATCH))
OP("deleteTemplate", "DELETE", "templates/**", sched_api_customers_delete, OPERATOR, ANY, "Delete a template",
   .self_service = true, .gives = "200=Plan 204=", PARAMS(TEMPLATE, DELETION))
OP("listLists", "GET", "lists", sched_api_customers_list, VIEWER, ANY, "List mailing lists", .tenants = true,
   .gives = "Lists", OF_CUSTOMERS)
OP("createList", "POST", "lists", sched_api_customers_change, OPERATOR, ANY, "Name a mailing list for its readers",
   .tenants = true, .takes = "ListCreation", .gives = "200=Plan 201=List")
OP("getList", "GET", "lists/**", sched_api_customers_get, VIEWER, ANY, "Show a mailing list", .tenants = true,
   .gives = "List", PARAMS(MAILING_LIST))
OP("replaceList", "PUT", "lists/**", sched_api_customers_change, OPERATOR, ANY, "Create or replace a mailing list",
   .tenants = true, .takes = "ListReplacement", .gives = "200=List|Plan 201=List", PARAMS(MAILING_LIST, IF_MATCH))
OP("updateList", "PATCH", "lists/**", sched_api_customers_change, OPERATOR, ANY, "Change fields of a mailing list",
   .tenants = true, .takes = "ListUpdate", .gives = "List|Plan", PARAMS(MAILING_LIST, IF_MATCH))
OP("deleteList", "DELETE", "lists/**", sched_api_customers_delete, OPERATOR, ANY,
   "Delete a mailing list's name; its unsubscribes stay", .tenants = true, .gives = "200=Plan 204=",
   PARAMS(MAILING_LIST, DELETION))

/* ---- the cluster ---- */
OP("getCluster", "GET", "cluster", sched_api_cluster, VIEWER, NODES,
   "Members, shards and replicas; 404 without a cluster",
   .early = true, .merge = &sched_merge_cluster, .gives = "Cluster",
   PARAMS(TEXT("hash", "Any value: add the hash of each replica's rows"),
          TEXT("members", "Any value: omit the shards")))
OP("changeCluster", "POST", "cluster", sched_api_cluster_edit, ADMIN, OWNER, "Change members or leaders",
   .early = true, .takes = "ClusterChange", .gives = "ClusterChanged")
OP("recoverShard", "POST", "recovery", sched_api_recovery, ADMIN, OWNER,
   "Rebuild or abandon a shard that has lost its majority for good",
   .early = true, .takes = "RecoveryOrder", .gives = "Recovery")
OP("listJoinTokens", "GET", "join", sched_api_join, ADMIN, ANY, "List valid join tokens and admitted keys",
   .early = true, .gives = "Joins")
OP("changeJoinTokens", "POST", "join", sched_api_join_edit, ADMIN, ANY,
   "Add or revoke a join token, or revoke keys; the first token turns a single node into a cluster",
   .early = true, .takes = "JoinChange", .gives = "JoinToken")
OP("listMasterKeys", "GET", "master-keys", sched_api_master_keys, OPERATOR, ANY,
   "List the IDs of the keys that encrypt stored secrets",
   .early = true, .gives = "MasterKeys",
   PARAMS(TEXT("count", "Any value: count the secrets and find missing keys; reads all domains and webhooks")))
OP("changeMasterKeys", "POST", "master-keys", sched_api_master_keys_edit, ADMIN, OWNER,
   "Rotate the master key, or erase an old one",
   .early = true, .takes = "MasterKeyChange", .gives = "MasterKeyChanged")
OP("getConfig", "GET", "config", sched_api_config, OPERATOR, NODES,
   "The configuration in use, and changes that need a restart",
   .early = true, .merge = &sched_merge_nodes, .gives = "Configs")
OP("reloadConfig", "POST", "config", sched_api_config_reload, OPERATOR, NODES,
   "Make schedulers reload their configuration files",
   .early = true, .merge = &sched_merge_nodes, .takes = "Reason", .gives = "Reloads")
OP("listAudit", "GET", "audit", sched_api_audit_list, VIEWER, NODES, "Recent changes by operators, newest first",
   .early = true, .merge = &sched_merge_audit, .gives = "Audit", PARAMS(ROWS("limit", 20000, 20000)))
OP("getBackups", "GET", "backups", sched_api_backups, VIEWER, ANY, "Show the progress of backups",
   .one_node = true, .gives = "Backups")
OP("startBackup", "POST", "backups", sched_api_backups_start, ADMIN, OWNER, "Start a backup to backup.to",
   .takes = "BackupStart",
   .gives = "BackupStarted")
OP("changeBackup", "POST", "backup", sched_api_backup, ADMIN, NODE,
   "Create or release a backup of a local shard, for `postrider snapshot`",
   .content = true, .takes = "BackupChange")
OP("readBackup", "GET", "backup/*", sched_api_backup_read, ADMIN, NODE, "Read part of a backup file; empty at its end",
   .content = true, .gives = "application/octet-stream",
   PARAMS(PATH("n", "Backup ID"), NUMBER("shard", 0, 255, "Shard"), TEXT("file", "File name"),
          NUMBER("offset", 0, 0, "Offset in bytes")))
OP("listInbox", "GET", "inbox", sched_api_inbox, VIEWER, NODE, "List the mail in the sandbox's sink; 404 without one",
   .early = true,
   PARAMS(NUMBER("limit", 0, 0, "Maximum number of results"), TEXT("message_id", "Message-ID header field")))
OP("getInboxMessage", "GET", "inbox/*", sched_api_inbox, VIEWER, NODE, "Download a message from the sink",
   .early = true, .gives = "message/rfc822", PARAMS(PATH("n", "Its number")))
OP("listScrapeTargets", "GET", "sd", sched_api_targets, VIEWER, ANY,
   "Metrics addresses of all processes, for Prometheus' `http_sd_configs`",
   .early = true, .gives = "ScrapeTargets")
OP("getOpenApi", "GET", "openapi.json", sched_api_openapi, OPEN, ANY, "The OpenAPI document")

PLAIN("getCaller", API_V2 "caller", sched_api_show_caller, VIEWER, ANY, "Show the rights of the request's token",
      .early = true, .gives = "Caller")
PLAIN("awaitRevision", API_V2 "revision", sched_api_revision, OPERATOR, ANY,
      "Wait until all earlier changes of customers and suppressions hold")
PLAIN("getMetrics", "/metrics", sched_api_metrics, OPEN, NODE, "Metrics for Prometheus", .gives = "text/plain")
PLAIN("getDetailedMetrics", "/metrics/detailed", sched_api_metrics_detailed, VIEWER, NODE,
      "Gauges of the busiest destinations, sources, tenants or paths",
      .gives = "text/plain",
      PARAMS(TEXT("by", "Label", .words = "destination source tenant path", .required = true), ROWS("top", 200, 50)))
PLAIN("checkLiveness", "/livez", sched_api_livez, OPEN, NODE, "Liveness probe", .gives = "text/plain")
PLAIN("checkReadiness", "/readyz", sched_api_readyz, OPEN, NODE, "Readiness probe; a 503 gives the reason",
      .gives = "text/plain")
PLAIN("checkStartup", "/startupz", sched_api_startupz, OPEN, NODE, "Startup probe; a 503 gives the progress",
      .gives = "text/plain")
PLAIN("getConfigSchema", "/schema.json", sched_api_config_schema, OPEN, NODE,
      "JSON Schema of the configuration file, for editors")
PLAIN("getDashboard", "/", sched_api_page, OPEN, NODE, "The dashboard", .gives = "text/html")
PLAIN(NULL, "/deliverability/*", sched_api_page, OPEN, NODE, NULL)
PLAIN(NULL, "/*", sched_api_page, OPEN, NODE, NULL)
