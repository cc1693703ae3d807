/* checks_internal.h - shared by rules.c (files and actions) and checks.c (a message). */
#ifndef PR_CHECKS_INTERNAL_H
#define PR_CHECKS_INTERNAL_H

#include <stdatomic.h>

#include "common/filter/content/checks.h"
#include "common/table/patterns.h"

struct pr_checks_rules {
    atomic_uint refs;
    struct pr_patterns **files; /* all of them; NULL: could not be read */
    size_t n_files;
    struct {
        size_t from, n; /* in files */
    } of[PR_CHECKS_PART_NR];
    uint64_t header_max, body_max;
};

/* Takes the name of the action from the text, whatever the case of its letters; PR_CHECKS_ACT_NR: there is no such action. */
enum pr_checks_act pr_checks_take_act(struct pr_slice *text);
/* Can the text stand at the beginning of a line of a header? */
bool pr_checks_is_field(struct pr_slice text);

#endif
