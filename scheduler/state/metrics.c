#include "scheduler/state/metrics.h"

#include "common/base/alloc.h"
#include "common/mail/envelope.h"
#include "common/mail/silence.h"
#include "common/net/bus/bus.h"
#include "common/daemon/daemon_metrics.h"
#include "common/net/bus/peers.h"
#include "common/wire/messages.h"
#include "scheduler/state/suspension.h"

static const double latency_buckets[] = {0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5};
static const double lateness_buckets[] = {0.001, 0.01, 0.1, 0.5, 1, 5, 10, 30, 60, 300, 900, 3600};
static const double count_buckets[] = {1, 2, 4, 8, 16, 32, 64, 128, 256};

static const char *const ages[] = {"lt_5m", "5m_1h", "1h_6h", "6h_24h", "1d_3d", "gt_3d", NULL};
static const char *const states[] = {"ready", "scheduled", "inflight", "held", NULL};
static const char *const oldest_states[] = {"ready", "any", "unthrottled", NULL};
static const char *const states_waiting[] = {"ready", "scheduled", NULL};
static const char *const destination_states[] = {"active", "backoff", "suspended", NULL};
static const char *const timeliness[] = {"on_time", "late", NULL};
static const char *const origins[] = {"smtp", "api", "dsn", NULL};
static const char *const ends[] = {"delivered", "bounced", "expired", "deleted", "discarded", NULL};
static const char *const dispatches[] = {"ok", "released", "returned", NULL};
static const char *const site_lookups[] = {"found", "moved", "none", "unanswered", NULL};
static const char *const scopes[] = {"all", "destination", "source", "tenant", "provider", "campaign", NULL};
static const char *const limit_scopes[] = {"destination", "provider", NULL};
static const char *const silences[] = {"source", "site", "sender", "tenant", "dkim", "recipient", "alert", "domain", "campaign", "forwarded", NULL};
static const char *const object_kinds[] = {"tenant", "domain", "credential", "webhook", "template", "list", NULL};
static const char *const causes[] = {"manual", "bounce", "complaint", "unsubscribe", NULL};
static const char *const domain_states[] = {"pending", "verified", "broken", NULL};
static const char *const domain_checks[] = {"answered", "unanswered", NULL};
static const char *const dsn_kinds[] = {"failure", "delay", "success", NULL};
static const char *const limits[] = {"connections", "rate", "backoff", NULL};
static const char *const voter_states[] = {"up", "down", NULL};
static const char *const snapshot_ops[] = {"create", "install", NULL};
static const char *const folded[] = {"source", "peer", "provider", "source_pool", NULL};
static const char *const log_kinds[] = {"entries", "files", NULL};
static const char *const storage_kinds[] = {"live", "wal", "blob", "free", NULL};
static const char *const roles[] = {"ingress", "deliverer", NULL};
static const char *const drops[] = {"decode", "unknown_peer", "no_route", "role", "version", "lost", NULL};
static const char *const results[] = {"ok", "failed", NULL};
static const char *const rate_answers[] = {"granted", "refused", NULL};
static const char *const lives[] = {"open", "closed", "retired", NULL};
static const char *const replica_roles[] = {"leader", "follower", NULL};
static const char *const commits[] = {POSTRIDER_COMMIT, NULL};
static const char *const node_roles[] = {"scheduler", NULL};
#define TEN(p) p "0", p "1", p "2", p "3", p "4", p "5", p "6", p "7", p "8", p "9"
#define FIFTY_BELOW(p) TEN(p "0"), TEN(p "1"), TEN(p "2"), TEN(p "3"), TEN(p "4")
#define FIFTY_ABOVE(p) TEN(p "5"), TEN(p "6"), TEN(p "7"), TEN(p "8"), TEN(p "9")
static const char *const shard_names[] = {TEN(""),          TEN("1"),         TEN("2"), TEN("3"), TEN("4"), FIFTY_ABOVE(""), FIFTY_BELOW("1"),
                                          FIFTY_ABOVE("1"), FIFTY_BELOW("2"), "250",    "251",    "252",    "253",           "254",
                                          "255",            NULL};

_Static_assert(PR_ARRAY_LEN(shard_names) == WIRE_SHARDS_MAX + 1, "one label per shard");
_Static_assert(PR_ARRAY_LEN(scopes) == SUSPENSION_SCOPE_NR + 2, "one label per scope, and one for all mail");
_Static_assert(PR_ARRAY_LEN(silences) == MAIL_SILENCE_NR + 1, "one label per kind");
_Static_assert(PR_ARRAY_LEN(limits) == SM_LIMIT_NR + 1, "one label per limit");
_Static_assert(PR_ARRAY_LEN(ages) == SM_AGES + 1, "one label per age");

#define HOURS(n) ((uint64_t)(n) * 60 * 60 * 1000)
const uint64_t sched_sm_age_below_ms[SM_AGES - 1] = {HOURS(1) / 12, HOURS(1), HOURS(6), HOURS(24), HOURS(72)};

#define LABEL(n, v) {.name = (n), .values = (v)}
#define COUNTER(n, h, ...) {.name = (n), .help = (h), .type = PR_METRIC_COUNTER, .labels = {__VA_ARGS__}}
#define GAUGE(n, h, ...) {.name = (n), .help = (h), .type = PR_METRIC_GAUGE, .labels = {__VA_ARGS__}}
#define GAUGE_MS(n, h, ...) \
    {.name = (n), .help = (h), .type = PR_METRIC_GAUGE, .scale = 1e-3, .labels = {__VA_ARGS__}}
#define HISTOGRAM(n, h, b, s)                                                                                         \
    {.name = (n), .help = (h), .type = PR_METRIC_HISTOGRAM, .buckets = (b), .n_buckets = PR_ARRAY_LEN(b), .scale = (s)}
#define NONE {.name = NULL}
#define NAMED(n, h, max, ...) {.name = (n), .help = (h), .type = PR_METRIC_GAUGE, .names_max = (max), .labels = {__VA_ARGS__}}
#define NAME(n) {.name = (n), .values = NULL}

static const struct pr_metric_def defs[SM_METRIC_NR] = {
    [SM_BUILD_INFO] = GAUGE("postrider_build_info", "Version, commit and role of this process.",
                            LABEL("version", pr_version_labels), LABEL("commit", commits), LABEL("role", node_roles)),
    [SM_HEALTHY] = GAUGE("postrider_healthy", "1 while health is good as far as this scheduler knows; take the minimum over all.", NONE),
    [SM_QUEUE_MESSAGES] = GAUGE("postrider_queue_messages", "Messages in the queue by state.", LABEL("state", states)),
    [SM_QUEUE_STORED_BYTES] =
        GAUGE("postrider_queue_stored_bytes", "Content octets of the messages in the queue after compression.", NONE),
    [SM_DICTIONARIES] = GAUGE("postrider_queue_dictionaries", "Compression dictionaries in the queue, counted in each shard.", NONE),
    [SM_DICTIONARY_BYTES] = GAUGE("postrider_queue_dictionary_bytes", "Octets of those dictionaries; each is stored twice.", NONE),
    [SM_QUEUE_BYTES] =
        GAUGE("postrider_queue_bytes", "Content octets of the messages in the queue by state.", LABEL("state", states)),
    [SM_QUEUE_OLDEST_AGE] =
        GAUGE_MS("postrider_queue_oldest_message_age_seconds",
                 "any: age of the oldest message. ready: time for which the longest waiting message that could be "
                 "sent has been due. unthrottled: the same without mail under a rate limit or a quota.",
                 LABEL("state", oldest_states)),
    [SM_QUEUE_BY_AGE] = GAUGE("postrider_queue_messages_by_age",
                              "Messages in the queue by the time since they were received.", LABEL("age", ages)),
    [SM_QUEUE_BY_PROVIDER] = GAUGE("postrider_queue_messages_by_provider",
                                   "Waiting messages by mailbox provider, counted once for each destination.",
                                   PR_LABEL_PROVIDER, LABEL("state", states_waiting)),
    [SM_QUEUE_LATE] = GAUGE("postrider_queue_late_messages", "Messages that are late and still in the queue.", LABEL("class", pr_mail_class_names)),
    [SM_QUEUE_OLDEST_DUE] = GAUGE_MS("postrider_queue_oldest_due_seconds",
                                     "Time since the oldest message that is not held was first due, whatever it waits for.",
                                     LABEL("class", pr_mail_class_names)),
    [SM_OBJECTIVE_MESSAGES] = COUNTER("postrider_objective_messages_total",
                                      "Messages that were delivered within the objective, or whose time has run out; each is counted once.",
                                      LABEL("class", pr_mail_class_names), LABEL("result", timeliness)),
    [SM_OBJECTIVE_TIME] = GAUGE_MS("postrider_objective_seconds", "The setting queue.objective.within.", NONE),
    [SM_OBJECTIVE_SHARE] = {.name = "postrider_objective_ratio", .help = "The setting queue.objective.share.", .type = PR_METRIC_GAUGE, .scale = 1e-4},
    [SM_QUEUE_DESTINATIONS] =
        GAUGE("postrider_queue_destinations", "Destinations with mail by state.", LABEL("state", destination_states)),
    [SM_ENQUEUED] = COUNTER("postrider_queue_enqueued_total", "Messages stored durably.", LABEL("origin", origins)),
    [SM_DEQUEUED] = COUNTER("postrider_queue_dequeued_total", "Messages that left the queue.", LABEL("reason", ends)),
    [SM_LATENESS] =
        HISTOGRAM("postrider_scheduler_lateness_seconds", "From due time to dispatch.", lateness_buckets, 1e-6),
    [SM_QUARANTINED] = GAUGE("postrider_queue_quarantined_messages",
                             "Messages held because a process ended each time it handled them.", NONE),
    [SM_SET_ASIDE] =
        COUNTER("postrider_queue_commands_set_aside_total",
                "Entries of the log left out because the scheduler ended each time it carried them out.", NONE),
    [SM_LEASES] = GAUGE("postrider_scheduler_leases", "Jobs that a deliverer holds.", NONE),
    [SM_SITE_LOOKUPS] = COUNTER("postrider_scheduler_site_lookups_total",
                                "Questions for the mail exchangers of domains, by result. moved: the domain has others than before.",
                                LABEL("result", site_lookups)),
    [SM_DISPATCHES] = COUNTER("postrider_scheduler_dispatches_total", "Jobs issued to deliverers, by result.",
                              LABEL("result", dispatches)),
    [SM_WANTED_CONNECTIONS] = GAUGE("postrider_scheduler_wanted_connections",
                                    "Connections that deliverers could use now, after all limits.", PR_LABEL_POOL),
    [SM_THROTTLED] = GAUGE("postrider_scheduler_throttled",
                           "Destinations with mail that is due and held back, by the limit that does it.",
                           LABEL("limit", limits), PR_LABEL_PROVIDER),
    [SM_LEARNED] = GAUGE("postrider_scheduler_learned_connections", "Sum of the learned connection limits of the sources in use.", PR_LABEL_PROVIDER),
    [SM_SOURCE_UP] = NAMED("postrider_source_up",
                           "1 when a deliverer may send from the source, 0 when it is suspended or nobody has it.",
                           SM_SOURCES_MAX, NAME("source")),
    [SM_SUSPENSIONS] =
        GAUGE("postrider_scheduler_suspensions", "Suspensions by operators that are in force.", LABEL("scope", scopes)),
    [SM_OVERRIDES] = GAUGE("postrider_scheduler_overrides", "Limits that operators have set for a time.",
                           LABEL("scope", limit_scopes)),
    [SM_SILENCES] = GAUGE("postrider_silences", "Back-offs by scope, until a minute after they end, and alerts raised by rules.",
                          LABEL("about", silences)),
    [SM_WARMUP_PAUSED] = GAUGE("postrider_warmup_paused", "Budgets of new sources that do not grow tomorrow, because a host complained today.", NONE),
    [SM_CUSTOMER_OBJECTS] = GAUGE("postrider_customer_objects", "Objects that were made by the API. Every node reports all of them.",
                                  LABEL("kind", object_kinds)),
    [SM_SUPPRESSIONS] = GAUGE("postrider_suppression_entries", "Entries of the suppression list. Every node reports the whole list.",
                              LABEL("cause", causes)),
    [SM_SUPPRESSED] = COUNTER("postrider_suppression_dropped_total", "Queued recipients that were not sent because they are on the suppression list.",
                              LABEL("cause", causes)),
    [SM_TAKEN_BACK] = COUNTER("postrider_suppression_recalls_total", "Jobs that a deliverer was asked to give back because a recipient was listed.", NONE),
    [SM_SUPPRESSION_MISSED] = COUNTER("postrider_suppression_missed_events_total",
                                      "Events that the log dropped before the suppression list had read them.", NONE),
    [SM_SENDING_DOMAINS] = GAUGE("postrider_sending_domains", "Sending domains. Only the leader of shard 0 reports them.", LABEL("state", domain_states)),
    [SM_DOMAIN_CHECKS] = COUNTER("postrider_domain_checks_total", "Checks of the DNS records of sending domains; unanswered: a query failed.",
                                 LABEL("result", domain_checks)),
    [SM_KEY_ROTATIONS] = COUNTER("postrider_domain_key_rotations_total", "Keys of sending domains that were replaced.", NONE),
    [SM_DSN] =
        COUNTER("postrider_dsn_generated_total", "Delivery status notifications queued.", LABEL("kind", dsn_kinds)),
    [SM_RAFT_HAS_LEADER] =
        GAUGE("postrider_raft_has_leader", "1 when the shard has a leader.", LABEL("shard", shard_names)),
    [SM_RAFT_IS_LEADER] =
        GAUGE("postrider_raft_is_leader", "1 when this node leads the shard.", LABEL("shard", shard_names)),
    [SM_RAFT_APPLIED] = GAUGE("postrider_raft_applied_index", "Last applied log index.", LABEL("shard", shard_names)),
    [SM_RAFT_LEADER_CHANGES] =
        COUNTER("postrider_raft_leader_changes_total", "Times this node became leader.", LABEL("shard", shard_names)),
    [SM_RAFT_COMMIT_DURATION] = HISTOGRAM("postrider_raft_commit_duration_seconds",
                                          "From proposal of an entry to its commit.", latency_buckets, 1e-6),
    [SM_RAFT_ENTRY_COMMANDS] =
        HISTOGRAM("postrider_raft_entry_commands", "Commands in one log entry: group commit.", count_buckets, 0),
    [SM_RAFT_FSYNC_DURATION] = HISTOGRAM("postrider_raft_fsync_duration_seconds",
                                         "One write of the log until it is on the disk.", latency_buckets, 1e-6),
    [SM_RAFT_SNAPSHOTS] = COUNTER("postrider_raft_snapshots_total",
                                  "Snapshots of our own state, and checkpoints of other nodes that were to become it.",
                                  LABEL("op", snapshot_ops), LABEL("result", results)),
    [SM_SCRUB_BYTES] = COUNTER("postrider_scrub_bytes_total", "Queue data that the background scrub has read and verified."),
    [SM_SCRUB_PASSES] = COUNTER("postrider_scrub_passes_total", "Scrubs that have read a whole shard and found no damage."),
    [SM_REPAIRS] = COUNTER("postrider_replica_repairs_total", "Damaged replicas on this node that were rebuilt from another node."),
    [SM_RAFT_LOG_WRITTEN] =
        COUNTER("postrider_raft_log_written_bytes_total",
                "Octets written to the logs: entries with all that goes around them, and files made "
                "ready for them.",
                LABEL("kind", log_kinds)),
    [SM_RAFT_TERM] =
        GAUGE("postrider_raft_term", "Term of the shard's group, as known here.", LABEL("shard", shard_names)),
    [SM_RAFT_COMMIT] =
        GAUGE("postrider_raft_commit_index", "Last committed log index, as known here.", LABEL("shard", shard_names)),
    [SM_RAFT_VOTERS] = GAUGE("postrider_raft_voters",
                             "Members that vote, by whether the shard's leader hears them; reported by the leader.",
                             LABEL("shard", shard_names), LABEL("state", voter_states)),
    [SM_RAFT_PEER_LAG] =
        NAMED("postrider_raft_peer_lag_entries", "Entries of the log that a member lacks; reported by the leader.",
              SM_PEERS_MAX, NAME("shard"), NAME("peer")),
    [SM_RAFT_LOG_BYTES] = GAUGE("postrider_raft_log_bytes", "Log held in memory.", LABEL("shard", shard_names)),
    [SM_PEER_FRAMES] = COUNTER("postrider_peer_frames_total", "Frames between scheduler nodes.",
                               LABEL("direction", pr_direction_labels)),
    [SM_PEER_BYTES] = COUNTER("postrider_peer_bytes_total", "Octets between scheduler nodes.",
                              LABEL("direction", pr_direction_labels)),
    [SM_PEER_DROPPED] = COUNTER("postrider_peer_dropped_total", "Frames between scheduler nodes that were dropped.",
                                LABEL("reason", pr_peer_drop_names)),
    [SM_STORAGE_BYTES] = GAUGE("postrider_storage_bytes", "Bytes on disk by kind, and free space of the volume.",
                               LABEL("kind", storage_kinds)),
    [SM_STORAGE_STALL] = GAUGE("postrider_storage_write_stall", "1 while the store stalls or delays writes.", NONE),
    [SM_STORAGE_DEBT] = GAUGE("postrider_storage_compaction_pending_bytes", "Estimated bytes to compact.", NONE),
    [SM_STORAGE_ERRORS] =
        COUNTER("postrider_storage_background_errors_total", "Flushes and compactions of the store that failed.", NONE),
    [SM_STORAGE_ROWS_READ] =
        COUNTER("postrider_storage_rows_read_total", "Rows of queued mail that were read, for any purpose.", NONE),
    [SM_CLUSTER_LEVEL] =
        GAUGE("postrider_cluster_feature_level",
              "Feature level that all members of the cluster support; 0 until all have reported.", {.name = NULL}),
    [SM_SHARDS] = GAUGE("postrider_cluster_shards", "Shards of the whole cluster. A closed one takes no new mail.", LABEL("state", lives)),
    [SM_SHARDS_LEADERLESS] = GAUGE("postrider_cluster_shards_leaderless", "Shards of the whole cluster whose leader this node does not know.", NONE),
    [SM_SHARDS_SHORT] = GAUGE("postrider_cluster_shards_short_of_copies",
                              "Shards of the whole cluster with fewer current copies than they should have, as their leaders report.", NONE),
    [SM_SHARDS_MOVING] = GAUGE("postrider_cluster_shards_moving", "Shards of the whole cluster with a replica that is being added or dropped.", NONE),
    [SM_REPLICAS] = GAUGE("postrider_replicas", "Replicas on this node.", LABEL("role", replica_roles)),
    [SM_BUS_PEERS] = GAUGE("postrider_bus_peers", "Connected lanes of other processes.", LABEL("role", roles)),
    [SM_BUS_MESSAGES] = COUNTER("postrider_bus_messages_total", "Messages on the bus.",
                                LABEL("direction", pr_direction_labels), LABEL("type", pr_wire_type_names)),
    [SM_BUS_DROPPED] =
        COUNTER("postrider_bus_dropped_total", "Messages not taken or not sent.", LABEL("reason", drops)),
    [SM_BUS_REFUSED] =
        COUNTER("postrider_bus_refused_total", "Connections and messages that the security of the bus refused.",
                LABEL("reason", pr_bus_refused_names + 1)),
    [SM_RATE_NAMES] = GAUGE("postrider_rate_names",
                            "Clients, senders, logins ... whose mail is counted here for ingress.rates.", NONE),
    [SM_RATE_ANSWERS] = COUNTER("postrider_rate_answers_total",
                                "Answers to ingress nodes about ingress.rates; a grant may be for many messages.",
                                LABEL("result", rate_answers)),
    [SM_BACKUPS] =
        COUNTER("postrider_backups_total", "Backups to backup.to that this node has run.", LABEL("result", results)),
    [SM_BACKUP_TIME] = GAUGE("postrider_backup_last_success_timestamp_seconds",
                             "When the newest complete backup began; 0 unless this node leads shard 0.", NONE),
    [SM_BACKUP_BYTES] = GAUGE("postrider_backup_size_bytes", "Size of that backup.", NONE),
    [SM_BACKUP_RUNNING] = GAUGE("postrider_backup_running", "1 while this node runs a backup.", NONE),
    [SM_BACKUP_RESTORABLE] =
        GAUGE("postrider_backup_restorable_timestamp_seconds",
              "Up to when the stored backup and journal are complete; 0 unless this node leads shard 0.", NONE),
    [SM_CONFIG_RELOADS] = COUNTER("postrider_config_reloads_total", "Configuration reloads.", LABEL("result", results)),
    [SM_CONFIG_TIME] =
        GAUGE("postrider_config_last_success_timestamp_seconds", "When the configuration was last loaded.", NONE),
    [SM_CONFIG_INFO] = NAMED("postrider_config_info",
                             "Always 1: the file that the configuration was read from, as a hash.", 1, NAME("hash")),
    [SM_LOG_MESSAGES] =
        COUNTER("postrider_log_messages_total", "Log lines since start.", LABEL("level", pr_log_level_labels)),
    [SM_SERIES_DROPPED] =
        COUNTER("postrider_metrics_series_dropped_total",
                "Names that have no series of their own, because there are too many: they count as other.",
                LABEL("label", folded)),
};

struct pr_metrics *sched_sm_metrics_new(void)
{
    struct pr_metrics *m = pr_metrics_new(defs, SM_METRIC_NR);
    pr_metric_set(m, SM_BUILD_INFO, 0, 0, 0, 1);
    pr_metrics_show(m, "shard", 0); /* each scrape shows those that have a replica here */
    return m;
}
