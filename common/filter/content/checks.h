/* checks.h - rules for the header fields and lines of messages (Postfix: header_checks(5)), read from files of patterns
 * and applied while a message streams by.
 *
 *   header   the fields at the top       mime    those that describe content, and the headers of parts
 *   nested   headers of attached mail    body    all other lines
 *
 * A header field is one text, with its line breaks. Lines of a body are compared one by one, long ones in pieces, and only
 * the beginning of each part. Whoever writes more than the limits allow is not stopped by that: the rest is not compared.
 *
 * Owns: rules own their patterns and never change, so threads share them by reference count; a run owns its results.
 * Thread: a run has one at a time. Errors: a wrong line of a file is noted and ignored. */
#ifndef PR_CHECKS_CHECKS_H
#define PR_CHECKS_CHECKS_H

#include "common/base/buf.h"
#include "common/conf/config.h"
#include "common/table/table.h"

enum pr_checks_act {
    PR_CHECKS_DUNNO, PR_CHECKS_BCC, PR_CHECKS_DISCARD, PR_CHECKS_FILTER, PR_CHECKS_HOLD, PR_CHECKS_IGNORE, PR_CHECKS_INFO,
    PR_CHECKS_PASS, PR_CHECKS_PREPEND, PR_CHECKS_REDIRECT, PR_CHECKS_REJECT, PR_CHECKS_REPLACE, PR_CHECKS_STRIP, PR_CHECKS_WARN,
    PR_CHECKS_SLOW, /* no action: a pattern reached the limits of matching, and did not count */
    PR_CHECKS_ACT_NR,
};
extern const char *const pr_checks_act_names[PR_CHECKS_ACT_NR + 1]; /* as they are logged; ends with NULL */
extern const char *const pr_checks_part_names[PR_CHECKS_PART_NR];

struct pr_checks_rules;
/* Reads the files. outgoing: for mail that is being delivered, where only its content can change. *ret: NULL if there are
 * none. PR_EIO: one cannot be read. notes: empty at the start; wrong lines, and why a file cannot be read. */
PR_MUST_USE int pr_checks_load(const struct pr_conf_checks *conf, bool outgoing, struct pr_checks_rules **ret,
                               struct pr_table_notes *notes);
/* Notes rules that send mail to a filter without a route. rules: NULL is a no-op. */
void pr_checks_check_filters(const struct pr_checks_rules *rules, const struct pr_config *config, struct pr_table_notes *notes);
struct pr_checks_rules *pr_checks_ref(struct pr_checks_rules *r);
void pr_checks_unref(struct pr_checks_rules *r);

/* Something for the log. */
struct pr_checks_event {
    enum pr_checks_act act;
    enum pr_checks_part part;
    struct pr_slice text, line; /* text of the rule; start of what it matched */
};
enum { PR_CHECKS_EVENTS_MAX = 100, PR_CHECKS_BCC_MAX = 100 };

struct pr_checks_result {
    bool refused, discarded;
    bool passed;              /* no check or filter after this */
    unsigned code;            /* of the refusal, with the next two */
    struct pr_slice enhanced, text;
    struct pr_slice hold, redirect, filter; /* empty: none */
    const struct pr_slice *bcc;
    size_t n_bcc;
    const struct pr_checks_event *events; /* further ones are not kept */
    size_t n_events;
    bool first_gone; /* the field that the ingress wrote at the top is no longer there */
    bool eight_bit;  /* a rule has written octets above 127 */
};

struct pr_checks;
struct pr_checks *pr_checks_new(struct pr_checks_rules *rules);
/* NULL is a no-op. */
void pr_checks_free(struct pr_checks *c);
/* Takes the next octets of a message and appends what becomes of them. Some may be kept until the next call, or end. */
void pr_checks_feed(struct pr_checks *c, struct pr_slice in, struct pr_buf *out);
void pr_checks_end(struct pr_checks *c, struct pr_buf *out);
/* Nothing is kept, and no rule can apply any more: further octets need not be given. */
bool pr_checks_idle(const struct pr_checks *c);
/* What has been found so far; valid until the next call. */
const struct pr_checks_result *pr_checks_result(const struct pr_checks *c);

#endif
