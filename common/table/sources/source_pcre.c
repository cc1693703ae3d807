/* source_pcre.c - regular expressions as a table (patterns.h). Reaching a limit of matching is a temporary failure. */
#include "common/base/alloc.h"
#include "common/table/patterns.h"
#include "common/table/source.h"
#include "common/table/values.h"

struct pcre_source {
    struct pr_patterns *patterns;
    struct pr_matcher *matcher;
};

static void close_pcre(void *source)
{
    struct pcre_source *s = source;
    pr_patterns_free(s->patterns);
    pr_matcher_free(s->matcher);
    pr_free(s);
}

static int open_pcre(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    static const struct pr_patterns_use keys = {.octets = false};
    struct pr_patterns *patterns;
    int rc = pr_patterns_load(conf, &keys, &patterns, notes);
    if (rc != 0)
        return rc;
    struct pcre_source *s = pr_new(struct pcre_source);
    *s = (struct pcre_source){patterns, pr_matcher_new()};
    *ret = s;
    return 0;
}

static enum pr_table_status find_pcre(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                      struct pr_slice *ret_value)
{
    const struct pcre_source *s = source;
    struct table_spellings keys;
    struct pr_match m;
    pr_table_spellings_init(&keys, ask->key);
    bool found = pr_patterns_find(s->patterns, s->matcher, keys.keys, keys.n, scratch, &m);
    pr_table_spellings_fini(&keys);
    if (m.slow_line > 0)
        return pr_table_failed(scratch, ret_value, "%s:%u: matching takes too long (PCRE2 error %d): make the pattern simpler",
                               m.file, m.slow_line, m.error);
    *ret_value = m.value;
    return found ? PR_TABLE_FOUND : PR_TABLE_NOT_FOUND;
}

void pr_table_pcre_values(const struct pr_conf_table *conf, pr_table_value_fn fn, void *data)
{
    struct pr_table_notes notes = {0};
    void *source = NULL;
    if (open_pcre(conf, &source, &notes) == 0) {
        pr_patterns_each(((const struct pcre_source *)source)->patterns, fn, data);
        close_pcre(source);
    }
    pr_table_notes_fini(&notes);
}

const struct table_ops pr_table_pcre_ops = {.open = open_pcre, .find = find_pcre, .close = close_pcre};
const struct table_ops pr_table_pcre_on_loop_ops = {.on_loop = true, .open = open_pcre, .find = find_pcre, .close = close_pcre};
