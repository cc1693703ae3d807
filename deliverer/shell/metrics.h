/* metrics.h - the metrics of a deliverer: ids into the table in metrics.c. Label values are in the order given. */
#ifndef PR_DELIVERER_SHELL_METRICS_H
#define PR_DELIVERER_SHELL_METRICS_H

#include "common/base/metrics.h"

enum dm_metric {
    DM_BUILD_INFO,
    DM_DELIVERIES,        /* enum dm_result, provider, source_pool; recipients */
    DM_RESPONSES,         /* provider, dlv_dm_response() */
    DM_ATTEMPT_DURATION,  /* enum dm_result; microseconds */
    DM_LATENCY,           /* provider; microseconds */
    DM_CLASS_LATENCY,     /* enum mail_class; microseconds */
    DM_ATTEMPTS,
    DM_CONNECTIONS,       /* provider, enum dm_conn */
    DM_CAPACITY,          /* source_pool */
    DM_CONNECTS,          /* provider, enum dm_connect */
    DM_MAILS_PER_CONNECTION,
    DM_TLS,               /* enum dm_policy, enum dm_tls */
    DM_DNS_QUERIES,       /* a, aaaa, mx, other; ok, nodata, nxdomain, failed */
    DM_DNS_DURATION,      /* type; microseconds */
    DM_JOBS,              /* ready, running, unacknowledged */
    DM_WAITING,
    DM_BODY_CHUNKS,       /* received, missing */
    DM_UNPACKED,          /* enum dm_unpacked */
    DM_DICTIONARIES,      /* received, missing */
    DM_DKIM_MESSAGES,     /* enum dm_dkim */
    DM_DKIM_SIGNATURES,   /* enum dkim_algorithm; ok, failed */
    DM_DKIM_DURATION,     /* enum dkim_algorithm; microseconds */
    DM_DKIM_REUSED,
    DM_ARC,               /* sealed, closed, failed */
    DM_BUS_PEERS,
    DM_BUS_MESSAGES,      /* direction, type */
    DM_BUS_DROPPED,       /* decode, unexpected, not_connected */
    DM_CUSTOMER_ASKS,     /* enum customer_result */
    DM_CUSTOMER_BYTES,
    DM_BUS_REFUSED,       /* enum pr_bus_refused - 1 */
    DM_CONFIG_RELOADS,    /* ok, failed */
    DM_CONFIG_TIME,
    DM_CONFIG_INFO,       /* names: hash */
    DM_LOG_MESSAGES,      /* level */
    DM_SERIES_DROPPED,    /* provider, source_pool */
    DM_METRIC_NR,
};

enum dm_result { DM_DELIVERED, DM_DEFERRED, DM_BOUNCED, DM_RESULT_NR };
enum dm_conn { DM_CONN_CONNECTING, DM_CONN_ACTIVE, DM_CONN_IDLE, DM_CONN_NR };
enum dm_connect {
    DM_CONNECT_OK,
    DM_CONNECT_REFUSED,
    DM_CONNECT_TIMEOUT,
    DM_CONNECT_TLS,
    DM_CONNECT_DNS,
    DM_CONNECT_BANNER,
    DM_CONNECT_AUTH,
    DM_CONNECT_PROXY, /* the proxy did not work; when a proxy reports on the host, that counts as if we had connected ourselves */
};
enum dm_policy { DM_POLICY_REQUIRED, DM_POLICY_OPPORTUNISTIC, DM_POLICY_NONE, DM_POLICY_VERIFIED, DM_POLICY_DANE, DM_POLICY_MTA_STS };
enum dm_tls { DM_TLS_OK, DM_TLS_FAILED, DM_TLS_PLAIN, DM_TLS_RESUMED };
enum dm_unpacked { DM_UNPACKED_OK, DM_UNPACKED_BY_SHARD, DM_UNPACKED_FAILED };
enum dm_drop { DM_DROP_DECODE, DM_DROP_UNEXPECTED, DM_DROP_NOT_CONNECTED, DM_DROP_LOST };
/* Signed, or the reason why not: not submitted here; From names no domain; the domain has no key; a large message
 * whose body has no hash; an unusable key; a header that cannot be signed; an error in the library. The last
 * three are failures. */
enum dm_dkim {
    DM_DKIM_SIGNED,
    DM_DKIM_FOREIGN,
    DM_DKIM_NO_AUTHOR,
    DM_DKIM_NO_KEY,
    DM_DKIM_UNHASHED,
    DM_DKIM_KEY,
    DM_DKIM_HEADER,
    DM_DKIM_CRYPTO,
    DM_DKIM_NR,
};

struct pr_metrics *dlv_dm_metrics_new(void);
/* Label of DM_RESPONSES: the class and the subject of an enhanced status ("5.1" of "5.1.1"). */
unsigned dlv_dm_response(unsigned class_, unsigned subject);

#endif
