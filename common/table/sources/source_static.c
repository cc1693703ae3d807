/* source_static.c - tables whose value does not depend on the key (Postfix: static, randmap). */
#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/sys/clock.h"
#include "common/table/source.h"

struct static_source {
    const struct pr_conf_table *conf;
    uint64_t draws;
};

static int open_static(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    bool one = conf->type == PR_TABLE_STATIC;
    if (conf->n_entries == 0 || (one && conf->n_entries > 1)) {
        pr_buf_printf(&notes->text, "%s: write %s in entries", conf->name, one ? "exactly one value" : "the values");
        return PR_EPARSE;
    }
    struct static_source *s = pr_new(struct static_source);
    *s = (struct static_source){conf, pr_random_seed()};
    *ret = s;
    return 0;
}

static enum pr_table_status find_static(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                        struct pr_slice *ret_value)
{
    struct static_source *s = source;
    (void)ask;
    (void)scratch;
    *ret_value = pr_slice_str(s->conf->entries[pr_hash_u64(s->draws++) % s->conf->n_entries]);
    return PR_TABLE_FOUND;
}

static void close_static(void *source) { pr_free(source); }

const struct table_ops pr_table_static_ops = {
    .on_loop = true, .open = open_static, .find = find_static, .close = close_static};
