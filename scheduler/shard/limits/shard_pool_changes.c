#include "scheduler/shard/limits/shard_pool_changes.h"

#include "scheduler/shard/limits/shard_pools.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"

struct move {
    struct sched_issue issue;
    struct pr_slice drawn;
};

struct shard_pool_changes {
    SHARD_ARRAY(struct move) moves;
    struct pr_arena texts; /* of the moves */
};

/* Empty: the message cannot be read, which building its job will report. */
static struct pr_slice draw_again(struct shard *s, const struct flow_entry *f, const struct sched_ref *ref)
{
    struct pr_qread_job q;
    struct mail_envelope e;
    if (pr_qread_job(s->stage, ref->msg_id, (uint16_t)ref->group, 0, &s->turn, NULL, &q) != 0 ||
        pr_wire_envelope_decode(q.msg.envelope, &s->turn, &e) != 0)
        return PR_SLICE_LIT("");
    struct wire_enqueue_group group = {.domain = f->domain};
    const struct wire_enqueue_item item = {.tenant = f->tenant,
                                           .pool = e.pool,
                                           .class_ = f->class_,
                                           .envelope = q.msg.envelope,
                                           .groups = &group,
                                           .n_groups = 1};
    return sched_shard_draw_sources(s, &item);
}

static bool any_source(void *data, const struct pr_conf_source *source)
{
    (void)data;
    return !source->nobody;
}

bool sched_shard_pool_change_withholds(struct shard *s, const struct sched_issue *issue)
{
    if (s->config->n_pools == 0 || issue->row.attempt > 0)
        return false;
    const struct flow_entry *f = pr_map_get(&s->flow_ids, issue->row.flow);
    if (f == NULL || !sched_shard_sources_outdated(s, f->pool) || sched_shard_warmup_is_exempt(f))
        return false;
    struct pr_slice drawn = draw_again(s, f, &issue->ref);
    const struct pr_conf_source *source = pr_config_source(s->config, drawn, f->domain, any_source, NULL);
    if (drawn.len == 0 || source == NULL || pr_slice_eq_str(issue->pool, source->name) ||
        !sched_shard_room_for_flow(s, f->tenant))
        return false;
    *SHARD_APPEND(s->pool_changes->moves) = (struct move){*issue, pr_arena_dup(&s->pool_changes->texts, drawn)};
    return true;
}

/* A result without recipients counts as no attempt, and writes no event. */
static void turn(struct shard *s)
{
    struct shard_pool_changes *x = s->pool_changes;
    for (size_t i = 0; i < x->moves.n; i++) {
        const struct move m = x->moves.items[i];
        const struct sched_ref *ref = &m.issue.ref;
        struct cmd c = {.type = CMD_RESULT,
                        .result = {.ref = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id}, .pool = m.drawn}};
        if (sched_withdraw(s->sched, sched_shard_now(s), ref))
            sched_shard_propose_withheld(s, &m.issue, &c);
    }
    x->moves.n = 0;
    pr_arena_fini(&x->texts);
}

static void forget(struct shard *s)
{
    struct shard_pool_changes *x = s->pool_changes;
    pr_free(x->moves.items);
    pr_arena_fini(&x->texts);
    *x = (struct shard_pool_changes){0};
}

const struct shard_part sched_shard_pool_changes_part = {
    SHARD_STATE(pool_changes),
    .fini = forget,
    .step_down = forget,
    .turn = turn,
};
