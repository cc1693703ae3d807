/* record_list.h - the DNS records that a sending domain needs besides those of its DKIM keys. `init` prints them,
 * `doctor` checks them, and customers get them for their domains.
 *
 * Owns: nothing; texts live in the caller's arena. Thread: any. Errors: none. */
#ifndef PR_SENDER_RECORD_LIST_H
#define PR_SENDER_RECORD_LIST_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/conf/config.h"

enum sender_record_id { SENDER_PATH_MX, SENDER_PATH_SPF, SENDER_DOMAIN_SPF, SENDER_DOMAIN_DMARC, SENDER_RECORD_NR };

struct sender_record {
    const char *name, *type, *value; /* name NULL: not needed */
    const char *purpose;
};

struct sender_plan {
    const char *domain, *return_path; /* return_path NULL: the envelope has the sender's domain */
    const char *spf_terms;            /* NULL: this server */
    bool relayed;                     /* only the relay's operator knows what the SPF records must say */
};

/* The host that takes bounces. */
const char *pr_sender_mx(const struct pr_config *c);
/* For a domain of the operator. */
struct sender_plan pr_sender_own_plan(const struct pr_config *c, const char *domain, bool relayed);
void pr_sender_records(const struct pr_config *c, const struct sender_plan *plan, struct pr_arena *arena,
                       struct sender_record ret[SENDER_RECORD_NR]);
/* Appends it as a line of a zone file. */
void pr_sender_record_line(const struct sender_record *r, struct pr_buf *out);

#endif
