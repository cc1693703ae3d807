/* parts.h - reads the files of a configuration (files.h) into one tree; inside common/conf only.
 *
 * Owns: nothing; nodes and texts live in `nodes`, the parts in `kept`. Errors: all go to the report. */
#ifndef PR_CONF_PARTS_H
#define PR_CONF_PARTS_H

#include "common/conf/files.h"
#include "common/conf/parse/yaml_tree.h"

struct conf_parts {
    struct pr_conf_report *report; /* has the name and the text of the main file */
    struct pr_arena *nodes, *kept;
    const struct pr_conf_draft *draft; /* or NULL */
    /* Results. */
    struct conf_node *root; /* after substitution; NULL: there is nothing */
    const char *first;      /* name of the first file */
    const struct conf_part *last;
    uint64_t hash;   /* of the texts */
    bool incomplete; /* a file is missing or is no YAML, so checks would only add further errors */
    bool unreadable;
    bool names_logins; /* see pr_conf_hide_in_messages */
};

void pr_conf_parts_read(struct conf_parts *p);
/* Moves the content of the map `from` into the map `to`. */
void pr_conf_merge(struct conf_node *to, struct conf_node *from, const struct pr_conf_report *report,
                   struct pr_arena *arena);

#endif
