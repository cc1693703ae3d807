#include "ingress/shell/metrics.h"

#include "common/base/alloc.h"
#include "common/filter/content/checks.h"
#include "common/daemon/daemon_metrics.h"
#include "common/link/customers_lane.h"
#include "common/net/bus/bus.h"
#include "common/mail/smtp/command.h"
#include "common/pack/catalogue.h"
#include "common/wire/messages.h"
#include "ingress/cluster/greylist.h"
#include "ingress/cluster/rate_rules.h"
#include "ingress/core/session.h"
#include "ingress/shell/applications/applications.h"

enum { MILTERS_MAX = 16, LISTENERS_MAX = 16, CERTIFICATES_MAX = 64 + LISTENERS_MAX };

static const double size_buckets[] = {1024, 4096, 16384, 65536, 262144, 1048576, 4194304, 16777216, 67108864};
static const double commit_buckets[] = {0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5};
static const double transaction_buckets[] = {0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1, 5, 30, 300};

static const char *const connection_results[] = {"accepted", "limit", "policy", "tls_failed", "proxy_error", "probe", NULL};
static const char *const commands[] = {"unknown", "ehlo", "helo", "lhlo", "mail", "rcpt", "data",     "bdat", "rset",
                                       "noop",    "quit", "vrfy", "expn", "help", "starttls", "auth", "xforward", "xclient", NULL};
static const char *const classes[] = {"2", "3", "4", "5", NULL};
static const char *const auths[] = {"none", "sasl", "network", "api", NULL};
static const char *const stages[] = {"connect", "helo", "mail", "rcpt", "data", "eod", NULL};
static const char *const reasons[] = {
    "syntax",  "sequence", "unsupported", "line_length",  "early_talker", "protocol", "address", "relay", "size",
    "recipients", "bare_newline", "text_line", "header", "loop", "errors", "harmless", "messages", "timeout",
    "connections", "memory", "unavailable", "disk", "policy", "unknown_user", "lookup", "tls", "auth",
    "client", "rate", "shutdown", "suppressed", NULL};
static const char *const protocols[] = {"http", "smtp", NULL};
static const char *const request_results[] = {"accepted", "credential", "forbidden", "invalid", "too_large", "limit", "unavailable", NULL};
static const char *const mechanisms[] = {"plain", "login", "scram_sha_256", "other", NULL};
static const char *const auth_results[] = {"cancelled", "ok", "failed", "malformed", "unavailable", "limited", NULL};
static const char *const tls_versions[] = {"1.2", "1.3", "other", NULL};
static const char *const results[] = {"ok", "failed", NULL};
static const char *const pressures[] = {"no_leader", "disk", "memory", "queue_limit", "slow_commit", NULL};
static const char *const shard_states[] = {"writable", "unwritable", NULL};
static const char *const peer_roles[] = {"scheduler", NULL};
static const char *const drops[] = {"decode", "unknown_token", "type", "lost", NULL};
static const char *const pack_results[] = {"difference", "dictionary", "unique", "no_gain", "no_room", NULL};
_Static_assert(PR_ARRAY_LEN(pack_results) == PACK_OUTCOME_NR + 1, "one label per outcome");
static const char *const dictionary_reasons[] = {"first", "missing", NULL};
static const char *const rate_results[] = {"refused", "warned", NULL};
static const char *const rate_asks[] = {"at_once", "waited", "refused", "unanswered", NULL};
static const char *const note_asks[] = {"at_once", "waited", "unanswered", NULL};
static const char *const screen_results[] = {"denied", "early_talkers", "dnsbl", "commands", "bare_newlines", "pipelining",
                                             "permitted", "known", "passed", "left", NULL};
_Static_assert(PR_ARRAY_LEN(screen_results) == IM_SCREEN_LEFT + 2, "one label per result");
static const char *const milter_results[] = {"accepted", "rejected", "deferred", "discarded", "quarantined", "failed", NULL};
const char *const ing_im_feedback_names[] = {"bounce", "complaint", "reply", "delay", "success", "unknown", "unmatched", "forged", "expired", NULL};
_Static_assert(PR_ARRAY_LEN(ing_im_feedback_names) == IM_FEEDBACK_EXPIRED + 2, "one label per result");
static const char *const unsubscribe_results[] = {"done", "page", "bad_token", "bad_request", "unavailable", "undone", NULL};
static const char *const folded[] = {"listener", "certificate", NULL};
static const char *const files[] = {"tables", "users", "tokens", NULL};
static const char *const commits[] = {POSTRIDER_COMMIT, NULL};
static const char *const roles[] = {"ingress", NULL};

_Static_assert(PR_ARRAY_LEN(commands) == MAIL_VERB_NR + 1, "one label per verb");
_Static_assert(PR_ARRAY_LEN(stages) == ING_STAGE_NR + 1, "one label per stage");
_Static_assert(PR_ARRAY_LEN(reasons) == ING_REASON_NR + 1, "one label per reason");
_Static_assert(PR_ARRAY_LEN(request_results) == APPLICATION_RESULT_NR + 1, "one label per result");
_Static_assert(PR_ARRAY_LEN(auth_results) == ING_AUTH_STATUS_NR + 1, "one label per end of an exchange");
_Static_assert(PR_ARRAY_LEN(mechanisms) == IM_MECH_OTHER + 2, "one label per mechanism");
_Static_assert(PR_ARRAY_LEN(pressures) == IM_PRESSURE_NR + 1, "one label per reason of pressure");

#define LABEL(n, v) {.name = (n), .values = (v)}
#define LISTENER {.name = "listener", .values = NULL}
#define COUNTER(n, h, ...) {.name = (n), .help = (h), .type = PR_METRIC_COUNTER, .labels = {__VA_ARGS__}}
#define GAUGE(n, h, ...) {.name = (n), .help = (h), .type = PR_METRIC_GAUGE, .labels = {__VA_ARGS__}}
#define HISTOGRAM(n, h, b, s, ...)                                                                                    \
    {.name = (n), .help = (h), .type = PR_METRIC_HISTOGRAM, .buckets = (b), .n_buckets = PR_ARRAY_LEN(b), .scale = (s), \
     .labels = {__VA_ARGS__}}
#define NONE {.name = NULL}
#define MILTER {.name = "milter", .names_max = MILTERS_MAX}
#define NAMED(n, h, max, label) \
    {.name = (n), .help = (h), .type = PR_METRIC_GAUGE, .names_max = (max), .labels = {{.name = (label), .values = NULL}}}

/* The values of label "listener" are filled in at start. */
static const struct pr_metric_def defs[IM_METRIC_NR] = {
    [IM_BUILD_INFO] = GAUGE("postrider_build_info", "Version, commit and role of this process.",
                            LABEL("version", pr_version_labels), LABEL("commit", commits), LABEL("role", roles)),
    [IM_CONNECTIONS_TOTAL] =
        COUNTER("postrider_smtp_connections_total", "SMTP connections by the result of the checks at connect.",
                LISTENER, LABEL("result", connection_results)),
    [IM_CONNECTIONS] = GAUGE("postrider_smtp_connections", "Open SMTP connections.", LISTENER),
    [IM_COMMANDS] = COUNTER("postrider_smtp_commands_total", "Replies to SMTP commands, the end of data included.",
                            LABEL("command", commands), LABEL("code_class", classes)),
    [IM_ACCEPTED] = COUNTER("postrider_smtp_messages_accepted_total", "Messages answered with 250: stored durably.",
                            LISTENER, LABEL("auth", auths)),
    [IM_REJECTIONS] = COUNTER("postrider_smtp_rejections_total", "Refusals by stage of the dialogue and reason.",
                              LABEL("stage", stages), LABEL("reason", reasons)),
    [IM_APPLICATION_REQUESTS] = COUNTER("postrider_application_requests_total",
                                        "HTTP requests and SMTP transactions of known applications: accepted, or why they were refused.",
                                        LABEL("protocol", protocols), LABEL("result", request_results)),
    [IM_HTTP_UNAUTHORIZED] = COUNTER("postrider_http_unauthorized_total", "HTTP requests to send mail with no secret, or an unknown one.", NONE),
    [IM_RESTRICTIONS] = COUNTER("postrider_smtp_restrictions_total",
                                "Rules of ingress.restrictions that decided, or would have (warn).",
                                LABEL("rule", pr_access_if_names), LABEL("action", pr_access_then_names + 1)),
    [IM_MESSAGE_SIZE] =
        HISTOGRAM("postrider_smtp_message_size_bytes", "Size of accepted messages.", size_buckets, 0, NONE),
    [IM_TRANSACTION] = HISTOGRAM("postrider_smtp_transaction_duration_seconds",
                                 "From MAIL to the reply that ends the message.", transaction_buckets, 1e-6, LISTENER),
    [IM_TLS] = COUNTER("postrider_smtp_tls_handshakes_total", "TLS handshakes as a server.", LISTENER,
                       LABEL("version", tls_versions), LABEL("result", results)),
    [IM_CERTIFICATE_END] = NAMED("postrider_tls_certificate_not_after_timestamp_seconds",
                                 "When a certificate of this server expires.", CERTIFICATES_MAX, "name"),
    [IM_AUTH_ATTEMPTS] = COUNTER("postrider_smtp_auth_attempts_total", "AUTH exchanges by how they ended.",
                                 LABEL("mechanism", mechanisms), LABEL("result", auth_results)),
    [IM_COMMIT] = {.name = "postrider_ingress_commit_duration_seconds",
                   .help = "From end of data to the queue's answer that the message is durable.",
                   .type = PR_METRIC_HISTOGRAM,
                   .buckets = commit_buckets,
                   .n_buckets = PR_ARRAY_LEN(commit_buckets),
                   .scale = 1e-6,
                   .exemplar = "message_id"},
    [IM_BACKPRESSURE] = GAUGE("postrider_ingress_backpressure", "1 while intake is held back for that reason.",
                              LABEL("reason", pressures)),
    [IM_MEMORY] =
        GAUGE("postrider_ingress_memory_bytes", "Memory held for clients' messages, of the configured budget.", NONE),
    [IM_PENDING] = GAUGE("postrider_ingress_pending_messages", "Messages that wait for the queue's answer.", NONE),
    [IM_SHARDS] = GAUGE("postrider_ingress_shards",
                        "Shards of the queue that take mail now, as this process sees it, and others.",
                        LABEL("state", shard_states)),
    [IM_BUS_PEERS] =
        GAUGE("postrider_bus_peers", "Live links of loop threads to schedulers.", LABEL("role", peer_roles)),
    [IM_BUS_MESSAGES] = COUNTER("postrider_bus_messages_total", "Messages on the bus.",
                                LABEL("direction", pr_direction_labels), LABEL("type", pr_wire_type_names)),
    [IM_BUS_DROPPED] =
        COUNTER("postrider_bus_dropped_total", "Messages of the bus that were not taken.", LABEL("reason", drops)),
    [IM_CUSTOMER_ASKS] = COUNTER("postrider_customer_lookups_total",
                                 "Look-ups of tenants, domains and credentials: answered by the cache, by a scheduler, or not.",
                                 LABEL("result", pr_customers_result_names)),
    [IM_CUSTOMER_BYTES] = GAUGE("postrider_customer_cache_bytes", "Memory of the cache of tenants, domains and credentials.", NONE),
    [IM_BUS_REFUSED] =
        COUNTER("postrider_bus_refused_total", "Connections and messages that the security of the bus refused.",
                LABEL("reason", pr_bus_refused_names + 1)),
    [IM_RESENT] =
        COUNTER("postrider_ingress_resent_total", "Messages handed to the queue again with the same token.", NONE),
    [IM_PACK_CHUNKS] = COUNTER("postrider_ingress_compression_chunks_total",
                               "Messages and parts of large ones that were considered for compression; difference and dictionary were compressed.",
                               LABEL("result", pack_results)),
    [IM_PACK_BYTES] = COUNTER("postrider_ingress_compression_bytes_total", "Their size before compression.", LABEL("result", pack_results)),
    [IM_PACKED_BYTES] = COUNTER("postrider_ingress_compressed_bytes_total", "Size after compression, without dictionaries.", NONE),
    [IM_PACK_MEMORY] = GAUGE("postrider_ingress_dictionary_memory_bytes", "Memory held for dictionaries, and for finding them.", NONE),
    [IM_DICTIONARIES_SENT] = COUNTER("postrider_ingress_dictionaries_sent_total",
                                     "Dictionaries sent to a shard: with the first message for some time, or because the shard lacked one.",
                                     LABEL("reason", dictionary_reasons)),
    [IM_RATE_LIMITED] = COUNTER("postrider_smtp_rate_limited_total", "Mail over a limit of ingress.rates.",
                                {.name = "limit", .values = ing_rate_of_names},
                                {.name = "by", .values = ing_rate_by_names}, LABEL("result", rate_results)),
    [IM_RATE_ASKS] =
        COUNTER("postrider_ingress_rate_checks_total",
                "Checks against ingress.rates: decided at once, after asking the schedulers, or without an answer.",
                LABEL("result", rate_asks)),
    [IM_NOTE_ASKS] =
        COUNTER("postrider_ingress_notes_total",
                "Questions about what other ingress nodes have learned: answered at once, after asking the schedulers, or not.",
                LABEL("result", note_asks)),
    [IM_GREYLIST] = COUNTER("postrider_smtp_greylist_total",
                            "Recipients that a greylist rule was asked about; new and early were deferred, the others accepted.",
                            LABEL("result", ing_greylist_why_names)),
    [IM_SCREEN] = COUNTER("postrider_smtp_screen_total",
                          "Results of pre-greeting tests: the test that they failed, or how they passed; left: hung up before the greeting.",
                          LABEL("result", screen_results)),
    [IM_MILTERS] = COUNTER("postrider_milter_verdicts_total",
                           "What milters said of mail; failed: one did not answer, and its default action was taken.", MILTER,
                           LABEL("verdict", milter_results)),
    [IM_MILTER_TIME] = HISTOGRAM("postrider_milter_duration_seconds",
                                 "From the end of a message until a milter has judged it, the milters before it included.",
                                 transaction_buckets, 1e-6, MILTER),
    [IM_CHECKS] = COUNTER("postrider_content_checks_total", "Matches of rules about content (ingress.checks) that are logged, by action.",
                          LABEL("action", pr_checks_act_names)),
    [IM_SENDER_FAULTS] = COUNTER("postrider_smtp_sender_faults_total",
                                 "Faults of our own for which large receivers refuse mail (ingress.sender_faults), by message.",
                                 LABEL("fault", pr_fault_names), LABEL("action", pr_fault_then_names + 1)),
    [IM_FEEDBACK] = COUNTER("postrider_feedback_messages_total", "Mail to return paths and complaint addresses, by what it was.",
                            LABEL("result", ing_im_feedback_names)),
    [IM_UNSUBSCRIBE] = COUNTER("postrider_unsubscribe_requests_total", "Requests for unsubscribe links.", LABEL("result", unsubscribe_results)),
    [IM_STRESS] =
        GAUGE("postrider_smtp_stress", "1 while a listener is nearly full and clients have less time.", LISTENER),
    [IM_CONFIG_RELOADS] = COUNTER("postrider_config_reloads_total", "Configuration reloads.", LABEL("result", results)),
    [IM_CONFIG_TIME] =
        GAUGE("postrider_config_last_success_timestamp_seconds", "When the configuration was last loaded.", NONE),
    [IM_CONFIG_INFO] = NAMED("postrider_config_info",
                             "Always 1: the file that the configuration was read from, as a hash.", 1, "hash"),
    [IM_WRONG_LINES] =
        GAUGE("postrider_ingress_wrong_lines",
              "Lines that do not count in the files as they are used now: the log and config check name them.",
              LABEL("file", files)),
    [IM_LOG_MESSAGES] =
        COUNTER("postrider_log_messages_total", "Log lines since start.", LABEL("level", pr_log_level_labels)),
    [IM_LOG_DROPPED] =
        COUNTER("postrider_log_dropped_total", "Log lines dropped because the log was not drained.", NONE),
    [IM_SERIES_DROPPED] =
        COUNTER("postrider_metrics_series_dropped_total",
                "Names that have no series of their own, because there are too many: they count as other.",
                LABEL("label", folded)),
};

struct im_table {
    struct pr_metric_def defs[IM_METRIC_NR];
    char *names[LISTENERS_MAX + 4]; /* listeners, those of sendmail and HTTP, "other", NULL */
    unsigned n_names;
    size_t folded; /* number of listeners that count as "other" */
    struct pr_metrics *metrics;
};

static void name_values(struct im_table *t, const char *label, char *const *values)
{
    for (size_t m = 0; m < IM_METRIC_NR; m++)
        for (size_t l = 0; l < PR_METRIC_LABELS_MAX; l++) {
            struct pr_label_def *def = &t->defs[m].labels[l];
            if (def->name != NULL && def->values == NULL && strcmp(def->name, label) == 0)
                def->values = (const char *const *)values;
        }
}

static void add_listeners(struct im_table *t, const struct pr_config *c)
{
    for (size_t i = 0; i < c->ingress.n_listeners && t->n_names < LISTENERS_MAX; i++)
        t->names[t->n_names++] = pr_strdup(c->ingress.listeners[i].name);
    if (c->ingress.local != NULL)
        t->names[t->n_names++] = pr_strdup(c->ingress.local->name);
    if (c->ingress.http.address.host != NULL || c->ingress.http.address.unix_path != NULL)
        t->names[t->n_names++] = pr_strdup("http");
    t->names[t->n_names] = pr_strdup("other");
    name_values(t, "listener", t->names);
}

struct im_table *ing_im_table_new(const struct pr_config *config)
{
    struct im_table *t = pr_new(struct im_table);
    memcpy(t->defs, defs, sizeof defs);
    add_listeners(t, config);
    t->metrics = pr_metrics_new(t->defs, IM_METRIC_NR);
    pr_metric_set(t->metrics, IM_BUILD_INFO, 0, 0, 0, 1);
    return t;
}

void ing_im_table_free(struct im_table *t)
{
    if (t == NULL)
        return;
    pr_metrics_free(t->metrics);
    for (size_t i = 0; t->names[i] != NULL; i++)
        pr_free(t->names[i]);
    pr_free(t);
}

struct pr_metrics *ing_im_metrics(const struct im_table *t)
{
    return t->metrics;
}

/* Compares the name with its label: "SCRAM-SHA-256" has the label scram_sha_256. */
static bool is_mechanism(struct pr_slice name, const char *label)
{
    if (name.len != strlen(label))
        return false;
    for (size_t i = 0; i < name.len; i++)
        if ((name.ptr[i] == '-' ? '_' : pr_lower(name.ptr[i])) != label[i])
            return false;
    return true;
}

enum im_mechanism ing_im_mechanism(struct pr_slice name)
{
    unsigned m = 0;
    while (m < IM_MECH_OTHER && !is_mechanism(name, mechanisms[m]))
        m++;
    return (enum im_mechanism)m;
}

unsigned ing_im_listener(const struct im_table *t, const char *name)
{
    unsigned i = 0;
    while (i < t->n_names && strcmp(t->names[i], name) != 0)
        i++;
    return i;
}

static void name_milters(struct im_table *t, const struct pr_config *config)
{
    struct pr_slice names[MILTERS_MAX];
    size_t n = PR_MIN(config->ingress.n_milters, (size_t)MILTERS_MAX);
    for (size_t i = 0; i < n; i++)
        names[i] = pr_slice_str(config->ingress.milters[i].name);
    if (n > 0)
        (void)pr_metrics_name(t->metrics, "milter", names, n);
}

void ing_im_count_folded(struct im_table *t, const struct pr_config *config)
{
    name_milters(t, config);
    size_t others = 0;
    for (size_t i = 0; i < config->ingress.n_listeners; i++)
        others += ing_im_listener(t, config->ingress.listeners[i].name) == t->n_names;
    if (others > t->folded)
        pr_metric_add(t->metrics, IM_SERIES_DROPPED, 0, 0, 0, (int64_t)(others - t->folded));
    t->folded = PR_MAX(others, t->folded);
}

void ing_im_show_certificates(struct im_table *t, struct pr_metric_named *items, size_t n)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        size_t same = 0;
        while (same < kept && !pr_slice_eq(items[same].names[0], items[i].names[0]))
            same++;
        if (same == kept)
            items[kept++] = items[i];
    }
    pr_metric_add(t->metrics, IM_SERIES_DROPPED, 1, 0, 0, (int64_t)pr_metric_name(t->metrics, IM_CERTIFICATE_END, items, kept));
}
