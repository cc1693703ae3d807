/* published.h - what a domain and its hosts publish about TLS (TLSA records, MTA-STS policy, where reports go), and what follows from
 * it for each host (core/tls_choice.h). Deliverers use it for a connection whose settings ask for it, and `postrider tls` uses it too.
 *
 * Owns: its queries and results. Borrows: all that it points to. Thread: that of the resolver's loop. */
#ifndef PR_DELIVERER_SHELL_PUBLISHED_H
#define PR_DELIVERER_SHELL_PUBLISHED_H

#include "common/net/tls.h"
#include "deliverer/nexthop/lookup.h"
#include "deliverer/nexthop/sts_cache.h"

struct dlv_tlsa {
    enum dlv_tlsa_state state;
    const char *base; /* the name whose records these are (RFC 7672 2.2.3) */
    struct pr_slice *records; /* sorted */
    size_t n;
    struct dlv_published *of; /* private */
    uint64_t query;
};

/* Zero it, and set the first fields. */
struct dlv_published {
    const struct dlv_lookup *lookup; /* it has ended */
    const struct pr_conf_tls *settings;
    bool unsigned_mx; /* delivery.dane_unsigned_mx */
    bool dane, reports;
    struct dlv_sts *sts;      /* NULL: MTA-STS does not apply */
    void (*done)(void *data); /* may be called before dlv_published_start returns */
    void *data;
    /* Results. */
    struct dlv_tlsa tlsa[DLV_HOSTS_MAX];
    struct dlv_sts_ask policy;
    bool asked_policy;
    struct pr_buf report_to; /* "|URI|URI" */
    bool wants_reports;      /* or the name servers did not say */
    /* private */
    struct pr_arena arena;
    char *name; /* that was looked up */
    uint64_t report_query;
    unsigned open;
};
void dlv_published_start(struct dlv_published *p);
/* Afterwards done is not called. */
void dlv_published_fini(struct dlv_published *p);

extern const char *const dlv_published_names[PR_TLSRPT_POLICY_NR]; /* "", "dane", "mta-sts" */
struct dlv_tls_choice dlv_published_choose(const struct dlv_published *p, size_t host);
/* Does what is published demand an authenticated host, for any of them? */
bool dlv_published_binds(const struct dlv_published *p);
/* Adds what the choice means for the handshake. names: room for the list. */
void dlv_published_expect(const struct dlv_published *p, size_t host, const struct dlv_tls_choice *c, char *names[3], struct pr_tls_to *to);
/* Appends the lines of the policy that the choice is by, with | between them. */
void dlv_published_lines(const struct dlv_published *p, size_t host, const struct dlv_tls_choice *c, struct pr_buf *out);
enum pr_tlsrpt_result dlv_published_result(enum pr_tls_fault fault);

#endif
