#include "scheduler/shard/thread_messages.h"

#include "common/base/alloc.h"

void sched_shard_post_free(struct sched_shard_post *p)
{
    if (p == NULL)
        return;
    pr_arena_fini(&p->arena);
    if (p->bus_msg != NULL)
        pr_bus_msg_free(p->bus_msg);
    pr_config_unref(p->config);
    if (p->frame != NULL)
        pr_peer_frame_free(p->frame);
    pr_free(p->held);
    sched_learned_rows_fini(&p->learned);
    pr_buf_fini(&p->quota);
    pr_free(p);
}

struct bus_post *sched_bus_post_new(enum bus_post_kind kind)
{
    struct bus_post *p = pr_new(struct bus_post);
    p->kind = kind;
    pr_list_init(&p->out);
    return p;
}

static void bus_out_free(struct bus_out *o)
{
    pr_buf_fini(&o->header);
    pr_buf_fini(&o->payload);
    pr_shared_unref(o->shared);
    pr_free(o);
}

void sched_bus_post_free(struct bus_post *p)
{
    struct pr_list *n;
    if (p == NULL)
        return;
    while ((n = pr_list_pop_front(&p->out)) != NULL)
        bus_out_free(pr_list_entry(n, struct bus_out, link));
    pr_config_unref(p->config);
    pr_free(p->destination);
    for (size_t i = 0; i < p->n_suspends; i++)
        pr_free(p->suspends[i].name);
    pr_free(p->suspends);
    if (p->limits != NULL)
        sched_suspensions_fini(p->limits);
    pr_free(p->limits);
    if (p->silences != NULL)
        sched_silences_fini(p->silences);
    pr_free(p->silences);
    pr_free(p->members);
    pr_free(p->held);
    sched_learned_rows_fini(&p->learned);
    pr_free(p);
}

void sched_bus_post_suspend(struct bus_post *p, enum suspension_scope scope, struct pr_slice name, pr_mono until)
{
    p->suspends = pr_realloc(p->suspends, (p->n_suspends + 1) * sizeof *p->suspends);
    p->suspends[p->n_suspends++] = (struct bus_suspend){scope, pr_strndup(name.ptr, name.len), until};
}

void sched_bus_post_add(struct bus_post *p, const struct peer *to, const struct wire_msg *m)
{
    struct bus_out *o = pr_new(struct bus_out);
    o->to = *to;
    o->hello_ok = m->type == WIRE_HELLO_OK;
    pr_wire_encode(m, &o->header, &o->payload);
    pr_list_push_back(&p->out, &o->link);
}

void sched_bus_post_share(struct bus_post *p, const struct peer *to, const struct wire_msg *m, struct pr_shared *payload)
{
    struct bus_out *o = pr_new(struct bus_out);
    struct pr_buf view = pr_shared_view(payload);
    o->to = *to;
    o->shared = payload;
    pr_wire_encode(m, &o->header, &view);
    pr_list_push_back(&p->out, &o->link);
}
