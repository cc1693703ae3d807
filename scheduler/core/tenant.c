/* tenant.c - whose mail flows have. The text of a flow names a tenant, perhaps a part of it (a login or sender of those without a
 * tenant), and perhaps a campaign (pr_mail_flow_tenant). Tenants and parts take turns; campaigns divide the turns of what they belong to.
 * Names are known while flows have them, because campaigns come and go. */
#include <string.h>

#include "scheduler/core/internal.h"

static struct tenant *get(struct sched *s, struct pr_slice name)
{
    struct tenant *t = pr_map_get_str(&s->tenants, name);
    if (t != NULL)
        return t;
    t = pr_calloc(1, sizeof *t + name.len + 1);
    t->id = ++s->tenant_ids;
    t->whole = t->turns = t;
    pr_list_init(&t->queues);
    pr_list_init(&t->over_share);
    pr_list_init(&t->over_share_link);
    t->name_len = name.len;
    if (name.len > 0)
        memcpy(t->name, name.ptr, name.len);
    sched_tenant_stops_find(s, t);
    (void)pr_map_put_str(&s->tenants, name, t);
    return t;
}

struct tenant *sched_tenant_use(struct sched *s, struct pr_slice name)
{
    struct tenant *t = get(s, name);
    if (t->refs++ > 0)
        return t;
    struct pr_slice turns = pr_mail_turns_of(name), whole = pr_mail_tenant_of(name);
    if (turns.len < name.len)
        t->turns = sched_tenant_use(s, turns);
    if (whole.len < name.len)
        t->whole = sched_tenant_use(s, whole);
    return t;
}

void sched_tenant_leave(struct sched *s, struct tenant *t)
{
    pr_assert(t->refs > 0);
    if (--t->refs > 0)
        return;
    struct tenant *turns = t->turns, *whole = t->whole;
    (void)pr_map_del_str(&s->tenants, pr_slice(t->name, t->name_len));
    if (turns != t)
        sched_tenant_leave(s, turns);
    if (whole != t)
        sched_tenant_leave(s, whole);
    pr_list_remove(&t->over_share_link);
    pr_free(t);
}
