#include "ingress/shell/stages/asker.h"

#include "ingress/shell/worker_internal.h"

void ing_asker_join(struct asker *a, struct upload *u, const struct stage_type *type, struct lookups *lookups,
                    void (*resume)(struct asker *a))
{
    a->lookups = ing_lookups_ref(lookups);
    a->resume = resume;
    ing_stage_join(&a->stage, u, type);
}

void ing_asker_fini(struct asker *a)
{
    pr_table_cancel(a->lookups->tables, a->lookup);
    pr_transport_search_fini(&a->search);
    ing_hosted_clear(&a->hosted);
    pr_buf_fini(&a->piece);
    ing_lookups_unref(a->lookups);
}

void ing_asker_keep(struct asker *a, const struct mail_envelope *envelope, struct pr_buf *piece)
{
    if (envelope != NULL)
        a->envelope = *envelope;
    a->piece = *piece;
    pr_buf_init(piece);
    ing_upload_hold(a->stage.upload, a->piece.cap);
}

struct pr_buf ing_asker_take(struct asker *a)
{
    struct pr_buf piece = a->piece;
    pr_buf_init(&a->piece);
    ing_upload_release(a->stage.upload, piece.cap);
    return piece;
}

void ing_asker_fail(struct asker *a, const char *where, enum ing_spool_status status)
{
    struct upload *u = a->stage.upload;
    if (a->query.why.len > 0)
        pr_warn(a->stage.context->log, "rewrite_failed", PR_SL("upload", ing_upload_token(u)), PR_S("where", where),
                PR_SL("error", a->query.why));
    ing_upload_fail(u, status);
}

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    static const enum ing_query_result results[] = {[PR_TABLE_FOUND] = ING_QUERY_FOUND,
                                                    [PR_TABLE_NOT_FOUND] = ING_QUERY_NOT_FOUND,
                                                    [PR_TABLE_FAILED] = ING_QUERY_FAILED};
    struct asker *a = data;
    a->lookup = 0;
    ing_query_answer(&a->query, results[status], value);
    if (!a->asking)
        a->resume(a);
}

static void answer_search(struct asker *a)
{
    enum ing_query_result result = a->search.result.len > 0 ? ING_QUERY_FOUND : ING_QUERY_NOT_FOUND;
    ing_query_answer(&a->query, a->search.state == PR_SEARCH_FAILED ? ING_QUERY_FAILED : result,
                     pr_buf_slice(&a->search.result));
}

static void on_searched(void *data)
{
    struct asker *a = data;
    answer_search(a);
    a->resume(a);
}

static void on_hosted(void *data)
{
    struct asker *a = data;
    if (ing_asker_ask(a)) /* the same question has an answer now */
        a->resume(a);
}

bool ing_asker_ask(struct asker *a)
{
    const struct lookups *l = a->lookups;
    struct ing_query *q = &a->query;
    if (q->kind == ING_QUERY_TABLE) {
        a->asking = true;
        a->lookup = pr_table_find(l->tables, q->table, q->key, on_found, a);
        a->asking = false;
        return a->lookup == 0;
    }
    if (q->kind == ING_QUERY_HOSTED) {
        enum known_state state =
            ing_hosted_find(&a->hosted, l->config, l->worker->policy->relay, l->tables, &q->address, on_hosted, a);
        enum ing_query_result result = state == KNOWN_YES ? ING_QUERY_FOUND : ING_QUERY_NOT_FOUND;
        if (state != KNOWN_SOUGHT)
            ing_query_answer(q, state == KNOWN_FAILED ? ING_QUERY_FAILED : result, PR_SLICE_LIT(""));
        return state != KNOWN_SOUGHT;
    }
    enum pr_search_by by = q->kind == ING_QUERY_SENDER_TRANSPORT ? PR_SEARCH_SENDER : PR_SEARCH_RECIPIENT;
    if (pr_transport_search(&a->search, l->tables, l->config, by, q->key, on_searched, a) == PR_SEARCH_WAITS)
        return false;
    answer_search(a);
    return true;
}
