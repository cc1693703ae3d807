#include "ingress/shell/smtp/command_filter.h"

const struct pr_conf_table *ing_command_filter_table(const struct pr_config *c)
{
    for (size_t i = 0; c->ingress.command_filter != NULL && i < c->n_tables; i++)
        if (strcmp(c->tables[i].name, c->ingress.command_filter) == 0)
            return &c->tables[i];
    return NULL;
}

struct pr_patterns *ing_command_filter_load(const struct pr_config *c)
{
    static const struct pr_patterns_use use = {.octets = true};
    const struct pr_conf_table *table = ing_command_filter_table(c);
    struct pr_table_notes notes = {0};
    struct pr_patterns *patterns = NULL;
    bool loaded = table != NULL && pr_patterns_load(table, &use, &patterns, &notes) == 0;
    pr_table_notes_fini(&notes);
    return loaded ? patterns : NULL;
}

void ing_command_filter_apply(const void *patterns, struct pr_slice line, struct pr_buf *out)
{
    struct pr_matcher *matcher = pr_matcher_new();
    struct pr_buf scratch = {0};
    struct pr_match match;
    if (pr_patterns_find(patterns, matcher, &line, 1, &scratch, &match))
        pr_buf_add(out, match.value);
    pr_buf_fini(&scratch);
    pr_matcher_free(matcher);
}
