#include "deliverer/shell/metrics.h"

#include "common/base/alloc.h"
#include "common/link/customers_lane.h"
#include "common/mail/envelope.h"
#include "common/net/bus/bus.h"
#include "common/daemon/daemon_metrics.h"
#include "common/wire/messages.h"

static const double attempt_buckets[] = {0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 30, 60, 300, 600};
static const double latency_buckets[] = {0.5, 1, 2, 5, 10, 30, 60, 300, 900, 3600, 14400, 43200, 86400, 432000};
static const double attempts_buckets[] = {1, 2, 3, 5, 8, 13, 21};
static const double mails_buckets[] = {1, 2, 5, 10, 20, 50, 100, 200, 500, 1000};
static const double dns_buckets[] = {0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10};

static const char *const commits[] = {POSTRIDER_COMMIT, NULL};
static const char *const roles[] = {"deliverer", NULL};
static const char *const results[] = {"delivered", "deferred", "bounced", NULL};
/* RFC 3463: class and subject. */
static const char *const responses[] = {"2.0", "2.1", "2.2", "2.3", "2.4", "2.5", "2.6", "2.7", "4.0", "4.1", "4.2", "4.3", "4.4",
                                        "4.5", "4.6", "4.7", "5.0", "5.1", "5.2", "5.3", "5.4", "5.5", "5.6", "5.7", NULL};
static const char *const connection_states[] = {"connecting", "active", "idle", NULL};
static const char *const folded[] = {"provider", "source_pool", NULL};
static const char *const connects[] = {"ok", "refused", "timeout", "tls", "dns", "banner", "auth", "proxy", NULL};
static const char *const policies[] = {"required", "opportunistic", "none", "verified", "dane", "mta-sts", NULL};
static const char *const tls_results[] = {"ok", "failed", "plain", "resumed", NULL};
static const char *const dns_types[] = {"a", "aaaa", "mx", "other", NULL};
static const char *const dns_rcodes[] = {"ok", "nodata", "nxdomain", "failed", NULL};
static const char *const job_states[] = {"ready", "running", "unacknowledged", NULL};
static const char *const chunk_results[] = {"received", "missing", NULL};
static const char *const unpack_results[] = {"ok", "by_scheduler", "failed", NULL};
static const char *const dkim_results[] = {"signed",       "foreign",    "no_author",     "no_key", "unhashed",
                                           "key_failed",   "header_failed", "crypto_failed", NULL};
_Static_assert(PR_ARRAY_LEN(dkim_results) == DM_DKIM_NR + 1, "one label per result");
static const char *const dkim_algorithms[] = {"rsa_sha256", "ed25519_sha256", NULL};
static const char *const arc_results[] = {"sealed", "closed", "failed", NULL};
static const char *const signature_results[] = {"ok", "failed", NULL};
static const double dkim_buckets[] = {0.00005, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05};
static const char *const peer_roles[] = {"scheduler", NULL};
static const char *const drops[] = {"decode", "unexpected", "not_connected", "lost", NULL};
static const char *const reloads[] = {"ok", "failed", NULL};

#define LABEL(n, v) {.name = (n), .values = (v)}
#define NONE {.name = NULL}
#define COUNTER(n, h, ...) {.name = (n), .help = (h), .type = PR_METRIC_COUNTER, .labels = {__VA_ARGS__}}
#define GAUGE(n, h, ...) {.name = (n), .help = (h), .type = PR_METRIC_GAUGE, .labels = {__VA_ARGS__}}
#define HISTOGRAM(n, h, b, s, ...)                                                                                    \
    {.name = (n), .help = (h), .type = PR_METRIC_HISTOGRAM, .buckets = (b), .n_buckets = PR_ARRAY_LEN(b), .scale = (s), \
     .labels = {__VA_ARGS__}}
#define HISTOGRAM_OF_MESSAGES(n, h, b, ...)                                                                           \
    {.name = (n), .help = (h), .type = PR_METRIC_HISTOGRAM, .buckets = (b), .n_buckets = PR_ARRAY_LEN(b), .scale = 1e-6, \
     .exemplar = "message_id", .labels = {__VA_ARGS__}}

static const struct pr_metric_def defs[DM_METRIC_NR] = {
    [DM_BUILD_INFO] = GAUGE("postrider_build_info", "Version, commit and role of this process.",
                            LABEL("version", pr_version_labels), LABEL("commit", commits), LABEL("role", roles)),
    [DM_DELIVERIES] = COUNTER("postrider_deliveries_total", "Recipients by result of an attempt.",
                              LABEL("result", results), PR_LABEL_PROVIDER, PR_LABEL_POOL),
    [DM_RESPONSES] = COUNTER("postrider_delivery_responses_total", "Recipients by class and subject of the status.",
                             PR_LABEL_PROVIDER, LABEL("code", responses)),
    [DM_ATTEMPT_DURATION] =
        HISTOGRAM_OF_MESSAGES("postrider_delivery_attempt_duration_seconds", "Duration of an attempt on a connection.",
                              attempt_buckets, LABEL("result", results)),
    [DM_LATENCY] = HISTOGRAM_OF_MESSAGES("postrider_delivery_latency_seconds", "From reception, or the scheduled time, to delivery.",
                                         latency_buckets, PR_LABEL_PROVIDER),
    [DM_CLASS_LATENCY] = HISTOGRAM_OF_MESSAGES("postrider_delivery_class_latency_seconds", "The same by class; it lacks the mail that still waits.",
                                               latency_buckets, LABEL("class", pr_mail_class_names)),
    [DM_ATTEMPTS] =
        HISTOGRAM("postrider_delivery_attempts_per_message", "Attempts up to the delivery.", attempts_buckets, 1, NONE),
    [DM_CONNECTIONS] = GAUGE("postrider_delivery_connections", "Connections to remote hosts by state.",
                             PR_LABEL_PROVIDER, LABEL("state", connection_states)),
    [DM_CAPACITY] =
        GAUGE("postrider_delivery_connections_capacity",
              "Connections this process may have open, for each pool in which it has a source.", PR_LABEL_POOL),
    [DM_CONNECTS] = COUNTER("postrider_delivery_connects_total", "Attempts to open a connection by result.",
                            PR_LABEL_PROVIDER, LABEL("result", connects)),
    [DM_MAILS_PER_CONNECTION] = HISTOGRAM("postrider_delivery_messages_per_connection",
                                          "Messages sent over a connection.", mails_buckets, 1, NONE),
    [DM_TLS] = COUNTER("postrider_delivery_tls_total", "Connections by TLS policy and result.",
                       LABEL("policy", policies), LABEL("result", tls_results)),
    [DM_DNS_QUERIES] = COUNTER("postrider_dns_queries_total", "Queries to name servers.", LABEL("type", dns_types),
                               LABEL("rcode", dns_rcodes)),
    [DM_DNS_DURATION] = HISTOGRAM("postrider_dns_query_duration_seconds", "Time to the answer of a name server.",
                                  dns_buckets, 1e-6, LABEL("type", dns_types)),
    [DM_JOBS] = GAUGE("postrider_delivery_jobs", "Jobs held by state.", LABEL("state", job_states)),
    [DM_WAITING] = GAUGE("postrider_delivery_destinations_waiting", "Destinations that wait because this deliverer is opening many other connections.", NONE),
    [DM_BODY_CHUNKS] = COUNTER("postrider_delivery_body_chunks_total", "Parts of large messages, and bodies that did not stay with their jobs, read from the queue.",
                               LABEL("result", chunk_results)),
    [DM_UNPACKED] = COUNTER("postrider_delivery_decompressions_total", "Compressed bodies and parts of bodies by result of decompressing them.",
                            LABEL("result", unpack_results)),
    [DM_DICTIONARIES] = COUNTER("postrider_delivery_dictionaries_total", "Compression dictionaries read from the queue.",
                                LABEL("result", chunk_results)),
    [DM_DKIM_MESSAGES] = COUNTER("postrider_dkim_messages_total", "Messages by result of signing, once per attempt.",
                                 LABEL("result", dkim_results)),
    [DM_DKIM_SIGNATURES] = COUNTER("postrider_dkim_signatures_total", "DKIM signatures made.",
                                   LABEL("algorithm", dkim_algorithms), LABEL("result", signature_results)),
    [DM_DKIM_DURATION] = HISTOGRAM("postrider_dkim_sign_duration_seconds", "Time to make a DKIM signature.",
                                   dkim_buckets, 1e-6, LABEL("algorithm", dkim_algorithms)),
    [DM_DKIM_REUSED] = COUNTER("postrider_dkim_reused_total", "Attempts that used the DKIM signatures of an earlier attempt.", NONE),
    [DM_ARC] = COUNTER("postrider_arc_messages_total", "Forwarded messages by result of sealing, once per attempt.",
                       LABEL("result", arc_results)),
    [DM_BUS_PEERS] =
        GAUGE("postrider_bus_peers", "Live links of loop threads to schedulers.", LABEL("role", peer_roles)),
    [DM_BUS_MESSAGES] = COUNTER("postrider_bus_messages_total", "Messages on the bus.",
                                LABEL("direction", pr_direction_labels), LABEL("type", pr_wire_type_names)),
    [DM_BUS_DROPPED] = COUNTER("postrider_bus_dropped_total", "Messages that were dropped.", LABEL("reason", drops)),
    [DM_CUSTOMER_ASKS] = COUNTER("postrider_customer_lookups_total",
                                 "Look-ups of tenants, domains and credentials: answered by the cache, by a scheduler, or not.",
                                 LABEL("result", pr_customers_result_names)),
    [DM_CUSTOMER_BYTES] = GAUGE("postrider_customer_cache_bytes", "Memory of the cache of tenants, domains and credentials.", NONE),
    [DM_BUS_REFUSED] =
        COUNTER("postrider_bus_refused_total", "Connections and messages that the security of the bus refused.",
                LABEL("reason", pr_bus_refused_names + 1)),
    [DM_CONFIG_RELOADS] = COUNTER("postrider_config_reloads_total", "Configuration reloads.", LABEL("result", reloads)),
    [DM_CONFIG_TIME] =
        GAUGE("postrider_config_last_success_timestamp_seconds", "When the configuration was last loaded.", NONE),
    [DM_CONFIG_INFO] = {.name = "postrider_config_info",
                        .help = "Always 1: the file that the configuration was read from, as a hash.",
                        .type = PR_METRIC_GAUGE,
                        .names_max = 1,
                        .labels = {{.name = "hash"}}},
    [DM_LOG_MESSAGES] =
        COUNTER("postrider_log_messages_total", "Log lines by level.", LABEL("level", pr_log_level_labels)),
    [DM_SERIES_DROPPED] =
        COUNTER("postrider_metrics_series_dropped_total",
                "Names that have no series of their own, because there are too many: they count as other.",
                LABEL("label", folded)),
};

struct pr_metrics *dlv_dm_metrics_new(void)
{
    struct pr_metrics *m = pr_metrics_new(defs, DM_METRIC_NR);
    pr_metric_set(m, DM_BUILD_INFO, 0, 0, 0, 1);
    return m;
}

unsigned dlv_dm_response(unsigned class_, unsigned subject)
{
    unsigned row = class_ == 2 ? 0 : class_ == 4 ? 1 : 2;
    return row * 8 + (subject > 7 ? 0 : subject);
}
