#include "scheduler/erasure/memory.h"

#include "common/wire/texts.h"

struct clearing {
    struct match *match;
    struct pr_map tenants; /* by message; only its first event has the tenant */
    struct pr_arena arena;
};

static bool on_event(void *data, const struct history_event *e)
{
    struct clearing *c = data;
    bool received = e->kind == HISTORY_RECEIVED;
    if (received)
        (void)pr_map_put(&c->tenants, e->msg_id, pr_arena_cstr(&c->arena, sched_envelope_tenant(e->text[0])));
    const char *tenant = pr_map_get(&c->tenants, e->msg_id);
    const struct match_record record = {tenant == NULL ? OF_NOBODY : OF_TENANT, pr_slice_str(tenant),
                                        .at_ms = e->at_ms};
    bool searched = sched_match_begin(c->match, record);
    for (size_t i = 0; searched && i < HISTORY_TEXTS; i++) {
        if (i == 0 && received)
            pr_wire_envelope_texts(e->text[i], sched_match_mask_field, c->match);
        else if (i == 1 && (received || e->kind == HISTORY_GROUP))
            pr_wire_group_texts(e->text[i], sched_match_mask_field, c->match);
        else
            (void)sched_match_mask(c->match, e->text[i]);
    }
    return !sched_match_is_deleted(c->match);
}

void sched_erase_history(struct match *m, struct history *h)
{
    struct clearing c = {.match = m};
    sched_history_edit(h, on_event, &c);
    pr_map_fini(&c.tenants);
    pr_arena_fini(&c.arena);
}
