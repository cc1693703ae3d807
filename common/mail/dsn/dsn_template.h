/* dsn_template.h - an operator's texts for reports, in the format of Postfix's bounce(5), and the languages that a message asks for.
 *
 * Owns: nothing; results borrow from the input. Thread: any, no state. */
#ifndef PR_MAIL_DSN_TEMPLATE_H
#define PR_MAIL_DSN_TEMPLATE_H

#include "common/mail/dsn/dsn.h"

/* As it is written; whatever is not there is empty. */
struct mail_template {
    unsigned line; /* where it begins; 0: the file has none for this kind */
    struct pr_slice charset, from, subject, postmaster_subject, text;
};

/* success_template serves the three kinds of success, unless there is a relayed_template or an expanded_template. Returns NULL, or
 * what is wrong in *reterr_line (static). */
PR_MUST_USE const char *pr_mail_templates_parse(struct pr_slice file, struct mail_template ret[MAIL_DSN_KIND_NR], unsigned *reterr_line);

/* Appends the value; false: there is no such name. */
typedef bool (*mail_template_value_fn)(void *data, struct pr_slice name, struct pr_buf *out);
/* Replaces $name, ${name}, $(name) and $$, and drops CR. False: *reterr_name has no value. */
PR_MUST_USE bool pr_mail_template_expand(struct pr_slice text, mail_template_value_fn value, void *data, struct pr_buf *out,
                                         struct pr_slice *reterr_name);
/* Appends the value of From, with @host after an address that has no domain. */
void pr_mail_template_from(struct pr_slice from, struct pr_slice host, struct pr_buf *out);

/* The languages in Accept-Language, best first, then those in Content-Language (RFC 3282). Returns their number. */
enum { MAIL_LANGUAGES_MAX = 8 };
size_t pr_mail_languages(struct pr_slice header, struct pr_slice ret[MAIL_LANGUAGES_MAX]);
/* Letters, digits and hyphens, beginning with a letter. */
bool pr_mail_language_valid(struct pr_slice tag);

#endif
