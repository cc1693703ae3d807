/* defaults.h - the defaults that written_for chooses. It does nothing else to mail.
 *
 * Owns: nothing; all texts are static. Thread: any. Errors: none. */
#ifndef PR_CONF_DEFAULTS_H
#define PR_CONF_DEFAULTS_H

#include "common/conf/schema/schema.h"

struct pr_conf_default {
    const char *path;
    enum pr_release since;
    const char *value;       /* as `config show` prints it */
    const char *consequence; /* what that value does to mail */
};
extern const struct pr_conf_default pr_conf_defaults[];
extern const size_t pr_conf_n_defaults;

struct pr_slice pr_conf_release_name(enum pr_release release);
/* The default in a file that is written for this release; NULL: none. */
const char *pr_conf_default_in(enum pr_release release, const struct conf_item *item);
/* Appends "; true from written_for 0.4.0" for each of its rows, with the value between quotes. */
void pr_conf_defaults_describe(const struct conf_item *item, const char *quote, struct pr_buf *out);
/* path may name an entry, as in a diff. NULL: no row has this value. */
const char *pr_conf_consequence(const char *path, const char *value);

#endif
