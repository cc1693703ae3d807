#include "common/table/ask.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

struct pr_table_reader {
    uv_loop_t loop;
    struct pr_tables *tables;
};

struct question {
    bool answered;
    enum pr_table_status status;
    struct pr_buf *value;
};

struct pr_table_reader *pr_table_reader_new(struct pr_config *config)
{
    struct pr_table_reader *r = pr_new(struct pr_table_reader);
    int rc = uv_loop_init(&r->loop);
    pr_assert(rc == 0);
    r->tables = pr_tables_new(&r->loop, config);
    return r;
}

void pr_table_reader_free(struct pr_table_reader *r)
{
    if (r == NULL)
        return;
    pr_tables_close(r->tables, NULL, NULL);
    (void)uv_run(&r->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&r->loop);
    pr_free(r);
}

static void on_answer(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct question *q = data;
    q->answered = true;
    q->status = status;
    pr_buf_clear(q->value);
    pr_buf_add(q->value, value);
}

enum pr_table_status pr_table_ask(struct pr_table_reader *r, struct pr_slice table, struct pr_slice key, struct pr_buf *ret_value)
{
    struct question q = {.value = ret_value};
    (void)pr_table_find(r->tables, table, key, on_answer, &q);
    while (!q.answered)
        (void)uv_run(&r->loop, UV_RUN_ONCE);
    return q.status;
}

void pr_table_tell_rewrite(void *machine, enum pr_table_status status, struct pr_slice value)
{
    if (status == PR_TABLE_FOUND)
        pr_mail_rewrite_found(machine, value);
    else if (status == PR_TABLE_NOT_FOUND)
        pr_mail_rewrite_not_found(machine);
    else
        pr_mail_rewrite_failed(machine, value);
}

enum mail_rewrite_state pr_table_rewrite(struct pr_table_reader *r, struct mail_rewrite *w)
{
    struct mail_rewrite_question question;
    enum mail_rewrite_state state;
    struct pr_buf value = {0};
    while ((state = pr_mail_rewrite_next(w, &question)) == MAIL_REWRITE_ASK) {
        enum pr_table_status status = pr_table_ask(r, question.table, question.key, &value);
        pr_table_tell_rewrite(w, status, pr_buf_slice(&value));
    }
    pr_buf_fini(&value);
    return state;
}

static void on_searched(void *data) { (void)data; }

bool pr_table_transport(struct pr_table_reader *r, const struct pr_config *c, enum pr_search_by by, struct pr_slice address, struct pr_buf *out)
{
    struct pr_transport_search s = {0};
    (void)pr_transport_search(&s, r->tables, c, by, address, on_searched, NULL);
    while (s.state == PR_SEARCH_WAITS)
        (void)uv_run(&r->loop, UV_RUN_ONCE);
    bool done = s.state == PR_SEARCH_DONE;
    pr_buf_add(out, pr_buf_slice(&s.result));
    pr_transport_search_fini(&s);
    return done;
}
