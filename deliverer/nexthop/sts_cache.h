/* sts_cache.h - the MTA-STS policies of domains (RFC 8461 3.3, 5.1): from memory, from the cluster, or from the domain's server.
 *
 * A policy holds until its max_age, whatever happens to the record or the server meanwhile. It is fetched again when the record has
 * another id, and in the background after half of its time or a day. A domain has no policy if it has no record and the
 * cluster knows none; that holds as long as the answer of the name servers.
 *
 * Owns: the policies, bounded. Borrows: all in the options. Thread: that of the resolver's loop. */
#ifndef PR_DELIVERER_SHELL_STS_CACHE_H
#define PR_DELIVERER_SHELL_STS_CACHE_H

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/wire/messages.h"
#include "deliverer/core/tls_choice.h"
#include "deliverer/nexthop/https.h"
#include "deliverer/nexthop/sts_absent.h"

/* note NULL: the cluster did not answer. left_ms 0: it has none. */
typedef void (*dlv_note_fn)(void *data, const struct wire_note *note);

struct dlv_sts_options {
    struct pr_resolver *resolver;
    struct dlv_https *https;
    struct pr_log *log; /* may be NULL */
    /* The cluster. ask calls back exactly once, perhaps inside the call. */
    void (*ask)(void *data, struct pr_slice key, dlv_note_fn fn, void *fn_data);
    void (*keep)(void *data, const struct wire_note *note);
    void *data;
    struct dlv_sts_absent *absent; /* may be NULL */
};

/* Zero it, and set done and data. */
struct dlv_sts_ask {
    void (*done)(void *data); /* may be called inside dlv_sts_ask */
    void *data;
    enum dlv_sts_state state;
    struct pr_sts_policy policy;
    uint64_t age_ms;
    bool dns_failed;
    enum pr_tlsrpt_result fault; /* BROKEN */
    char why[160];               /* of the last fetch, if it failed */
    struct pr_list link;         /* private */
};

struct dlv_sts;
struct dlv_sts *dlv_sts_new(const struct dlv_sts_options *o, struct pr_config *config);
void dlv_sts_configure(struct dlv_sts *s, struct pr_config *config);
/* No answer of resolver, server or cluster may follow. NULL is a no-op. */
void dlv_sts_free(struct dlv_sts *s);
/* domain: normalised. */
void dlv_sts_ask(struct dlv_sts *s, struct pr_slice domain, struct dlv_sts_ask *ask);
/* What is known without waiting. While a look-up is stalled, a domain that had no policy lately has NONE. */
enum dlv_sts_outlook { DLV_STS_NONE, DLV_STS_SOME /* perhaps a broken one */, DLV_STS_OPEN, DLV_STS_STALLED };
enum dlv_sts_outlook dlv_sts_outlook(struct dlv_sts *s, struct pr_slice domain);
/* dlv_sts_ask after the outlook OPEN or STALLED. It never calls back inside the call. */
void dlv_sts_await(struct dlv_sts *s, struct pr_slice domain, struct dlv_sts_ask *ask);
/* Begins to look up a domain of which nothing is known. */
void dlv_sts_look_ahead(struct dlv_sts *s, struct pr_slice domain);
/* Marks the running look-up of the domain as STALLED. False: it was marked already. */
bool dlv_sts_stall(struct dlv_sts *s, struct pr_slice domain);
/* Frees the result; done is not called any more. */
void dlv_sts_ask_fini(struct dlv_sts_ask *ask);
/* Call this every second: refreshes policies that no mail asks for at present. */
void dlv_sts_tick(struct dlv_sts *s);

#endif
