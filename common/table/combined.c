#include "common/table/combined.h"

#include "common/base/alloc.h"
#include "common/table/source.h"

struct search {
    struct table_combiner *owner;
    const struct pr_conf_table *conf;
    uint64_t id, lookup; /* lookup: in the table that it waits for */
    size_t next;
    enum pr_table_status status;
    struct pr_buf key, value;
    pr_table_fn fn;
    void *data;
};

static void search_free(struct search *s)
{
    pr_buf_wipe(&s->key);
    pr_buf_wipe(&s->value);
    pr_free(s);
}

static void conclude(struct search *s, enum pr_table_status status, struct pr_slice value)
{
    s->next = s->conf->n_tables;
    s->status = status;
    pr_buf_clear(&s->value);
    pr_buf_add(&s->value, value);
}

static void take(struct search *s, enum pr_table_status status, struct pr_slice value)
{
    enum pr_table_type type = s->conf->type;
    if (status == PR_TABLE_NOT_FOUND && type != PR_TABLE_PIPE)
        return;
    if (status == PR_TABLE_FOUND && type == PR_TABLE_UNION) {
        pr_buf_str(&s->value, s->value.len > 0 ? "," : "");
        pr_buf_add(&s->value, value);
        s->status = status;
        if (s->value.len > PR_TABLE_VALUE_MAX)
            conclude(s, PR_TABLE_FAILED, PR_SLICE_LIT("the combined value is too long"));
    } else if (status == PR_TABLE_FOUND && type == PR_TABLE_PIPE && s->next < s->conf->n_tables) {
        pr_buf_clear(&s->key);
        pr_buf_add(&s->key, value);
    } else {
        conclude(s, status, value);
    }
}

static uint64_t advance(struct search *s);

static void on_answer(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct search *s = data;
    take(s, status, value);
    if (s->lookup == 0)
        return; /* within advance */
    s->lookup = 0;
    (void)pr_map_del(&s->owner->waiting, s->id);
    (void)advance(s);
}

static uint64_t advance(struct search *s)
{
    while (s->lookup == 0 && s->next < s->conf->n_tables) {
        struct pr_slice name = pr_slice_str(s->conf->tables[s->next++]);
        const struct pr_conf_table *member = pr_config_table(s->owner->config, name);
        /* A daemon starts with a wrong table too, and this one would ask itself without end. */
        if (member == NULL || member >= s->conf)
            conclude(s, PR_TABLE_FAILED, PR_SLICE_LIT("one of its tables is not listed before it"));
        else
            s->lookup = pr_table_find(s->owner->tables, name, pr_buf_slice(&s->key), on_answer, s);
    }
    if (s->lookup != 0) {
        (void)pr_map_put(&s->owner->waiting, s->id, s);
        return s->id;
    }
    s->fn(s->data, s->status, pr_buf_slice(&s->value));
    search_free(s);
    return 0;
}

uint64_t pr_combiner_find(struct table_combiner *c, uint64_t id, const struct pr_conf_table *conf, struct pr_slice key,
                          pr_table_fn fn, void *data)
{
    struct search *s = pr_new(struct search);
    *s = (struct search){.owner = c, .conf = conf, .id = id, .status = PR_TABLE_NOT_FOUND, .fn = fn, .data = data};
    pr_buf_add(&s->key, key);
    if (conf->n_tables == 0)
        conclude(s, PR_TABLE_FAILED, PR_SLICE_LIT("it has no tables to combine"));
    return advance(s);
}

void pr_combiner_cancel(struct table_combiner *c, uint64_t id)
{
    struct search *s = pr_map_del(&c->waiting, id);
    if (s == NULL)
        return;
    pr_table_cancel(c->tables, s->lookup);
    search_free(s);
}

void pr_combiner_fini(struct table_combiner *c)
{
    size_t it = 0;
    for (struct search *s; (s = pr_map_next(&c->waiting, &it, NULL)) != NULL;)
        search_free(s);
    pr_map_fini(&c->waiting);
}

/* There is nothing to read. */
static int open_combined(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    (void)notes;
    *ret = (void *)(uintptr_t)conf;
    return 0;
}

static void close_combined(void *source) { (void)source; }

const struct table_ops pr_table_combined_ops = {.open = open_combined, .close = close_combined};
