/* metrics.h - the metrics of an ingress: ids into a table made at start, because the names of the listeners are labels.
 * Listeners that a reload adds count as "other".
 *
 * Owns: the table. Thread: updates any. */
#ifndef PR_INGRESS_SHELL_METRICS_H
#define PR_INGRESS_SHELL_METRICS_H

#include "common/base/metrics.h"
#include "common/conf/config.h"

enum im_metric {
    IM_BUILD_INFO,
    IM_CONNECTIONS_TOTAL,  /* listener, enum im_connection */
    IM_CONNECTIONS,        /* listener */
    IM_COMMANDS,           /* enum mail_verb, class of the code - 2 */
    IM_ACCEPTED,           /* listener, enum im_auth */
    IM_REJECTIONS,         /* enum ing_stage, enum ing_reason */
    IM_APPLICATION_REQUESTS, /* enum application_protocol, enum application_result */
    IM_HTTP_UNAUTHORIZED,
    IM_RESTRICTIONS,       /* enum pr_access_if, enum pr_access_then - 1 */
    IM_MESSAGE_SIZE,       /* octets */
    IM_TRANSACTION,        /* listener; microseconds */
    IM_TLS,                /* listener, enum im_tls_version, ok or failed */
    IM_CERTIFICATE_END,    /* names; seconds since 1970 */
    IM_AUTH_ATTEMPTS,      /* enum im_mechanism, enum ing_auth_status (challenge stands for cancelled) */
    IM_COMMIT,             /* microseconds */
    IM_BACKPRESSURE,       /* enum im_pressure */
    IM_MEMORY,             /* octets of the budget in use */
    IM_PENDING,            /* messages between commit and its answer */
    IM_SHARDS,             /* those that take mail, those that do not */
    IM_BUS_PEERS,
    IM_BUS_MESSAGES,       /* in or out, enum wire_type */
    IM_BUS_DROPPED,        /* enum im_drop */
    IM_CUSTOMER_ASKS,     /* enum customer_result */
    IM_CUSTOMER_BYTES,
    IM_BUS_REFUSED,        /* enum pr_bus_refused - 1 */
    IM_RESENT,             /* messages handed over again with the same token */
    IM_PACK_CHUNKS,        /* enum pack_outcome */
    IM_PACK_BYTES,         /* enum pack_outcome; before packing */
    IM_PACKED_BYTES,       /* after it */
    IM_PACK_MEMORY,        /* octets */
    IM_DICTIONARIES_SENT,  /* unasked, or because a shard lacked one */
    IM_RATE_LIMITED,       /* enum ing_rate_of, enum ing_rate_by, refused or warned */
    IM_RATE_ASKS,          /* enum im_rate_ask */
    IM_NOTE_ASKS,          /* enum im_note_ask */
    IM_GREYLIST,           /* enum ing_greylist_why */
    IM_SCREEN,             /* enum im_screen */
    IM_MILTERS,            /* milter, enum im_milter */
    IM_MILTER_TIME,        /* milter; microseconds */
    IM_CHECKS,             /* enum pr_checks_act */
    IM_SENDER_FAULTS,      /* enum pr_fault, enum pr_fault_then - 1 */
    IM_FEEDBACK,           /* enum im_feedback */
    IM_UNSUBSCRIBE,        /* enum im_unsubscribe */
    IM_STRESS,             /* listener */
    IM_CONFIG_RELOADS,     /* ok or failed */
    IM_CONFIG_TIME,
    IM_CONFIG_INFO,        /* names: hash */
    IM_WRONG_LINES,        /* enum im_file */
    IM_LOG_MESSAGES,       /* level */
    IM_LOG_DROPPED,
    IM_SERIES_DROPPED,     /* listener, certificate */
    IM_METRIC_NR,
};

enum im_connection { IM_CONN_ACCEPTED, IM_CONN_LIMIT, IM_CONN_POLICY, IM_CONN_TLS_FAILED, IM_CONN_PROXY_ERROR, IM_CONN_PROBE };
enum im_auth { IM_AUTH_NONE, IM_AUTH_SASL, IM_AUTH_NETWORK, IM_AUTH_API };
enum im_mechanism { IM_MECH_PLAIN, IM_MECH_LOGIN, IM_MECH_SCRAM_SHA_256, IM_MECH_OTHER };
enum im_tls_version { IM_TLS_1_2, IM_TLS_1_3, IM_TLS_OTHER };
enum im_pressure { IM_PRESSURE_NO_LEADER, IM_PRESSURE_DISK, IM_PRESSURE_MEMORY, IM_PRESSURE_QUEUE_LIMIT, IM_PRESSURE_SLOW, IM_PRESSURE_NR };
enum im_rate_ask { IM_RATE_AT_ONCE, IM_RATE_WAITED, IM_RATE_REFUSED, IM_RATE_ALONE };
enum im_note_ask { IM_NOTE_AT_ONCE, IM_NOTE_WAITED, IM_NOTE_UNANSWERED };
/* Begins like enum pr_screen_test. */
enum im_screen { IM_SCREEN_DENIED, IM_SCREEN_PERMITTED = PR_SCREEN_TEST_NR, IM_SCREEN_KNOWN, IM_SCREEN_PASSED, IM_SCREEN_LEFT };
enum im_milter { IM_MILTER_ACCEPTED, IM_MILTER_REJECTED, IM_MILTER_DEFERRED, IM_MILTER_DISCARDED, IM_MILTER_QUARANTINED, IM_MILTER_FAILED };
enum im_feedback {
    IM_FEEDBACK_BOUNCE, IM_FEEDBACK_COMPLAINT, IM_FEEDBACK_REPLY, IM_FEEDBACK_DELAY, IM_FEEDBACK_SUCCESS,
    IM_FEEDBACK_UNKNOWN,   /* it is no report */
    IM_FEEDBACK_UNMATCHED, /* it names no message of ours */
    IM_FEEDBACK_FORGED, IM_FEEDBACK_EXPIRED, /* refused at RCPT */
};
extern const char *const ing_im_feedback_names[];
enum im_unsubscribe { IM_UNSUBSCRIBE_DONE, IM_UNSUBSCRIBE_PAGE, IM_UNSUBSCRIBE_BAD_TOKEN, IM_UNSUBSCRIBE_BAD_REQUEST, IM_UNSUBSCRIBE_UNAVAILABLE, IM_UNSUBSCRIBE_UNDONE };
enum im_file { IM_FILE_TABLES, IM_FILE_USERS, IM_FILE_TOKENS };
enum im_drop { IM_DROP_DECODE, IM_DROP_UNKNOWN_TOKEN, IM_DROP_TYPE, IM_DROP_LOST };

struct im_table;
struct im_table *ing_im_table_new(const struct pr_config *config);
void ing_im_table_free(struct im_table *t);
struct pr_metrics *ing_im_metrics(const struct im_table *t);
enum im_mechanism ing_im_mechanism(struct pr_slice name);
/* Gives milters their series, and counts the listeners without one, each once. */
void ing_im_count_folded(struct im_table *t, const struct pr_config *config);
/* Shows when each certificate ends, by name; a name that occurs again is left out. */
void ing_im_show_certificates(struct im_table *t, struct pr_metric_named *items, size_t n);
/* Label index of a listener. */
unsigned ing_im_listener(const struct im_table *t, const char *name);

#endif
