/* The way of an upload through its stages (ingress/shell/stages/stage.h). It knows them only by their types. */
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "ingress/shell/spool/spool_internal.h"

void ing_pipeline_init(struct upload *u, uint64_t size_hint)
{
    const struct spool_options *o = &u->spool->o;
    u->pipeline.context = (struct stage_context){
        .spool = u->spool, .log = o->log, .metrics = o->metrics, .budget = o->budget, .size_hint = size_hint};
    pr_list_init(&u->pipeline.later_link);
}

void ing_pipeline_fini(struct upload *u)
{
    pr_list_remove(&u->pipeline.later_link);
    for (size_t i = STAGE_NR; i-- > 0;) /* a stage may borrow from those before it */
        if (u->pipeline.stages[i] != NULL)
            ing_stage_leave(u->pipeline.stages[i]);
}

void ing_stage_join(struct stage *s, struct upload *u, const struct stage_type *type)
{
    pr_assert(u->state == UPLOAD_OPEN && u->pipeline.stages[type->id] == NULL);
    pr_assert(type->take == NULL || u->parts.next_seq == 0);
    *s = (struct stage){.type = type, .upload = u, .context = &u->pipeline.context};
    u->pipeline.stages[type->id] = s;
}

void ing_stage_leave(struct stage *s)
{
    s->upload->pipeline.stages[s->type->id] = NULL;
    s->type->free(s);
}

struct stage *ing_stage_find(const struct upload *u, enum stage_id id) { return u->pipeline.stages[id]; }

/* ---- the content ---- */

static bool pass(struct upload *u, size_t first, struct pr_buf *chunk)
{
    pr_assert(u->state == UPLOAD_OPEN);
    for (size_t i = first; i < STAGE_NR; i++) {
        struct stage *s = u->pipeline.stages[i];
        if (s != NULL && s->type->take != NULL)
            return s->type->take(s, chunk);
    }
    return ing_upload_store(u, chunk);
}

static void pass_last(struct upload *u, size_t first, const struct mail_envelope *envelope, struct pr_buf *last)
{
    pr_assert(u->state == UPLOAD_OPEN);
    u->pipeline.committed = true;
    u->committed_us = pr_clock_us();
    while (first < STAGE_NR && u->pipeline.stages[first] == NULL)
        first++;
    if (first < STAGE_NR)
        u->pipeline.stages[first]->type->finish(u->pipeline.stages[first], envelope, last);
    else
        ing_upload_store_last(u, envelope, last);
}

bool ing_upload_append(struct upload *u, struct pr_buf *chunk) { return pass(u, 0, chunk); }

void ing_upload_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    pass_last(u, 0, envelope, last);
}

bool ing_stage_pass(const struct stage *s, struct pr_buf *chunk) { return pass(s->upload, s->type->id + 1, chunk); }

void ing_stage_pass_last(const struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    pass_last(s->upload, s->type->id + 1, envelope, last);
}

void ing_stage_feed(struct upload *u, void (*space)(struct stage *s), struct stage *s)
{
    u->pipeline.space = space;
    u->pipeline.feeder = s;
}

/* ---- telling the owner ---- */

void ing_stage_space(struct upload *u)
{
    if (u->pipeline.space != NULL)
        u->pipeline.space(u->pipeline.feeder);
    else if (!u->pipeline.committed)
        u->ops->space(u->owner);
}

void ing_stage_agreed(const struct upload *u)
{
    if (u->ops->agreed != NULL)
        u->ops->agreed(u->owner);
}

void ing_upload_lose(struct upload *u, enum ing_spool_status status)
{
    if (u->pipeline.committed)
        ing_upload_finish(u, status, 0);
    else
        u->ops->lost(u->owner, status);
}

void ing_upload_later(struct upload *u, void (*tell)(struct upload *u))
{
    u->pipeline.later = tell;
    pr_list_push_back(&u->spool->later, &u->pipeline.later_link);
}

void ing_uploads_flush(struct spool *sp)
{
    for (struct pr_list *first; (first = pr_list_pop_front(&sp->later)) != NULL;) {
        struct upload *u = pr_list_entry(first, struct upload, pipeline.later_link);
        u->pipeline.later(u);
    }
}

static void tell_failure(struct upload *u) { ing_upload_lose(u, u->pipeline.failure); }

void ing_upload_fail(struct upload *u, enum ing_spool_status status)
{
    u->pipeline.failure = status;
    ing_upload_later(u, tell_failure);
}

void ing_upload_drop(struct upload *u, enum ing_spool_status status)
{
    u->pipeline.committed = true;
    u->committed_us = pr_clock_us();
    if (status == ING_SPOOL_OK)
        ing_upload_later(u, ing_upload_discard);
    else
        ing_upload_fail(u, status);
}
