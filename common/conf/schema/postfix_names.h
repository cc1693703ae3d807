/* postfix_names.h - parameters of Postfix and the corresponding settings; inside common/conf only. */
#ifndef PR_CONF_POSTFIX_NAMES_H
#define PR_CONF_POSTFIX_NAMES_H

#include "common/base/slice.h"

struct conf_postfix_name {
    const char *name; /* with * for several names that have the same answer */
    const char *ours; /* NULL: there is no such setting, and the note says why */
    const char *note;
};
extern const struct conf_postfix_name pr_conf_postfix_names[];
extern const size_t pr_conf_n_postfix_names;
const struct conf_postfix_name *pr_conf_postfix_name_find(struct pr_slice name);

#endif
