/* blocking.h - a resolver and its answers (answers.h), for a command or a thread that waits for each answer.
 *
 * Owns: all answers, until pr_blocking_dns_fini. Thread: one that may block. */
#ifndef PR_NET_DNS_BLOCKING_H
#define PR_NET_DNS_BLOCKING_H

#include "common/net/dns/answers.h"

struct pr_blocking_dns {
    uv_loop_t loop;
    uv_timer_t timer;
    uint64_t deadline_ms;
    const _Atomic bool *stop;     /* may be set after init: makes all questions fail */
    struct pr_resolver *resolver; /* NULL: it cannot be set up */
    struct pr_answers *answers;
    struct policy_answer failed; /* for the questions that no server has answered */
};

/* servers: "address" or "address:port", separated by commas; empty: those of this machine. timeout_ms: for all
 * questions together. */
void pr_blocking_dns_init(struct pr_blocking_dns *d, const char *servers, uint64_t timeout_ms);
void pr_blocking_dns_fini(struct pr_blocking_dns *d);
/* A policy_ask_fn whose data is the struct pr_blocking_dns; never NULL. */
const struct policy_answer *pr_blocking_dns_ask(void *dns, enum policy_type type, struct pr_slice name);
/* Appends the first name server behind systemd-resolved, which itself answers from /etc/hosts; or nothing. */
void pr_blocking_dns_upstream(struct pr_buf *out);

/* Single look-ups. PR_ENOTFOUND: no such record; PR_EUNAVAIL: no answer. *reterr_text gives details (static). */

/* The only TXT record at name, its strings joined. PR_ECONFLICT: there are several. */
PR_MUST_USE int pr_blocking_dns_txt(const char *servers, const char *name, uint64_t timeout_ms, struct pr_buf *out,
                                    const char **reterr_text);

#endif
