/* sender_internal.h - shared by sender.c and sender_records.c. */
#ifndef PR_SENDER_SENDER_INTERNAL_H
#define PR_SENDER_SENDER_INTERNAL_H

#include "common/delivery/sender/sender.h"

struct sender_run {
    const struct sender_facts *f;
    struct sender_report *out;
    const char *why; /* of the latest question without an answer; NULL: not known */
    size_t own_txt;  /* questions for the domain's own TXT records */
};

/* A policy_ask_fn whose data is the run; never NULL. An answer still to come counts as none, so that all questions that
 * do not depend on it are asked meanwhile. */
const struct policy_answer *pr_sender_ask(void *run, enum policy_type type, struct pr_slice name);
/* publish: a line for the DNS. Both it and advice may be NULL. */
void pr_sender_find(struct sender_run *r, enum sender_check check, enum sender_verdict v, const char *advice, const char *publish,
                    const char *fmt, ...) PR_PRINTF(6, 7);
/* The same for a check that had no answer; about: the name asked for. */
void pr_sender_silent(struct sender_run *r, enum sender_check check, struct pr_slice about);

/* Does the name lead to the address? -1: no answer. */
int pr_sender_leads_back(struct sender_run *r, struct pr_slice name, const struct in6_addr *addr);
void pr_sender_check_dmarc(struct sender_run *r);
void pr_sender_check_spf(struct sender_run *r);
void pr_sender_check_dkim_dmarc(struct sender_run *r);

#endif
