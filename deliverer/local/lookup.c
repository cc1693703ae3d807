/* Looks keys up as the daemons' user, so that root talks to no database. */
#include <sys/stat.h>

#include "common/table/ask.h"
#include "deliverer/local/job.h"

struct question {
    struct pr_conf_names tables;
    const char *const *keys;
};

/* The result is "=KEY TABLE VALUE" with the index of the key, "-" or a reply. */
static void ask(struct local_job *j, const void *data, struct pr_buf *out)
{
    const struct question *q = data;
    struct pr_table_reader *reader = pr_table_reader_new(j->host->config); /* ends with the process */
    struct pr_buf value = {0};
    for (const char *const *key = q->keys; *key != NULL; key++)
        for (size_t i = 0; i < q->tables.n && out->len == 0; i++) {
            const char *table = q->tables.names[i];
            enum pr_table_status status = pr_table_ask(reader, pr_slice_str(table), pr_slice_str(*key), &value);
            if (status == PR_TABLE_FOUND)
                pr_buf_printf(out, "=%td %s %s", key - q->keys, table, pr_buf_cstr(&value));
            else if (status == PR_TABLE_FAILED)
                dlv_agent_say(out, "4.3.0", "Table %s does not answer: see postrider table check", table);
        }
    if (out->len == 0)
        pr_buf_char(out, '-');
    pr_buf_fini(&value);
}

enum local_found dlv_local_lookup(struct local_job *j, struct pr_conf_names tables, const char *const *keys,
                                  struct local_entry *ret)
{
    const struct pr_config *c = j->host->config;
    if (tables.n == 0)
        return LOCAL_MISSING;
    struct pr_slice value, result = dlv_local_run(j, &j->host->daemons, ask, &(struct question){tables, keys}, false);
    if (pr_slice_eq_str(result, "-"))
        return LOCAL_MISSING;
    for (size_t k = 0; keys[k] != NULL; k++) {
        struct pr_slice front = pr_slice_str(pr_arena_printf(&j->arena, "=%zu ", k));
        const struct pr_conf_table *t =
            pr_slice_starts(result, front)
                ? pr_config_table(c, pr_slice_cut(pr_slice_from(result, front.len), ' ', &value))
                : NULL;
        if (t != NULL) {
            *ret = (struct local_entry){t, keys[k], pr_arena_cstr(&j->arena, value)};
            return LOCAL_FOUND;
        }
    }
    dlv_local_step_ended(j, 0, result);
    return LOCAL_FAILED;
}

bool dlv_local_table_owner(struct local_job *j, const struct pr_conf_table *t, uid_t *ret)
{
    /* Not patterns, whose values can contain the address; not databases, whose writers are unknown. */
    bool is_file = t->type == PR_TABLE_TEXT || t->type == PR_TABLE_CDB || t->type == PR_TABLE_LMDB;
    *ret = 0;
    if (t->type == PR_TABLE_INLINE || (is_file && dlv_local_controller(t->file, S_IWOTH, ret)))
        return true;
    dlv_local_say(j, "4.3.5", "Table %s may not name commands or files: %s", t->name,
                  is_file ? "several users can change it" : "its type must be inline, text, cdb or lmdb");
    return false;
}
