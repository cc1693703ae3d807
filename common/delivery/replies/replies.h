/* replies.h - what a refusal by another host means: the rules of the configuration (replies, reply_file, provider_file) and,
 * without a file, those of common/conf/providers.yaml, which are compiled in.
 *
 * Owns: the compiled rules; the results borrow from them. Thread: one makes them, any may ask. Errors: a rule that cannot be
 * used is left out and reported; a file that cannot be read leaves the shipped rules in place. */
#ifndef PR_REPLIES_REPLIES_H
#define PR_REPLIES_REPLIES_H

#include "common/base/buf.h"
#include "common/conf/config.h"

struct pr_replies;

/* Reports a rule that cannot be used, or a file (rule NULL). file: NULL for rules of the configuration itself. */
typedef void (*pr_replies_fault_fn)(void *data, const struct pr_conf_reply *rule, const char *file, const char *text);
/* fn NULL: faults are not reported. */
struct pr_replies *pr_replies_new(struct pr_config *c, pr_replies_fault_fn fn, void *data);
/* Any thread. Each reference needs its own pr_replies_free. */
struct pr_replies *pr_replies_ref(struct pr_replies *r);
void pr_replies_free(struct pr_replies *r);

/* The rule for a reply of the host, or NULL. text: without the code; lines are separated by LF; only its first 2 KiB count.
 * *ret_where (may be NULL): the file of the rule, or NULL for a shipped one. */
const struct pr_conf_reply *pr_replies_find(const struct pr_replies *r, struct pr_slice host, uint16_t code, struct pr_slice text,
                                            const char **ret_where);
/* Appends the domain that the reply names, if the rule asks for it. */
void pr_replies_domain(const struct pr_replies *r, const struct pr_conf_reply *conf, uint16_t code, struct pr_slice text,
                       struct pr_buf *out);
/* A hash of the rules: the same as long as they decide the same. */
uint64_t pr_replies_mark(const struct pr_replies *r);
size_t pr_replies_count(const struct pr_replies *r);
const struct pr_conf_reply *pr_replies_at(const struct pr_replies *r, size_t i, const char **ret_where);
/* NULL: there is no such rule. */
const struct pr_conf_reply *pr_replies_named(const struct pr_replies *r, struct pr_slice name, const char **ret_where);
const struct pr_config *pr_replies_config(const struct pr_replies *r);
/* NULL if the configuration has a provider_file. */
const struct pr_config *pr_replies_shipped_providers(const struct pr_replies *r);

/* The same for a reply written as "550 5.7.1 text"; false: it does not begin with a code. */
bool pr_reply_parse(struct pr_slice reply, uint16_t *ret_code, struct pr_slice *ret_text);

extern const char *const pr_reply_abouts[], *const pr_reply_thens[];

#endif
