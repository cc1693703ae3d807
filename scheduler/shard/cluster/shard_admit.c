/* The leader of shard 0 makes members of the schedulers that have joined, once they run and ask for their place. It
 * also writes into the record what members say of their addresses, keys and zones. One edit at a time, by the same
 * rules as an operator's. */
#include "common/base/alloc.h"
#include "scheduler/member/access.h"
#include "scheduler/member/join.h"
#include "scheduler/shard/cluster/shard_cluster.h"
#include "scheduler/shard/shard_parts.h"

/* A replacement holds up other edits while it is checked, so it is tried seldom. */
enum { AGAIN_MS = 10000 };

struct shard_admit {
    struct admin_request *edit; /* under way; a reference, or NULL */
    pr_mono next_replace, next_warning;
    size_t turn; /* so that one who is refused does not keep the others out */
};

static void forget(struct shard *s)
{
    sched_admin_request_unref(s->admit->edit);
    s->admit->edit = NULL;
}

static void say_outcome(struct shard *s, const struct admin_request *r, int rc)
{
    const struct cluster_edit *e = &r->cluster.edit;
    pr_mono now = pr_clock_now().mono;
    if (rc == 0 && e->access != NULL) {
        pr_info(s->o.log, "member_updated", PR_SL("node", e->name), PR_SL("address", e->access->member.address),
                PR_SL("zone", e->access->member.zone));
    } else if (rc == 0) {
        pr_info(s->o.log, "member_joined", PR_SL("node", e->name), PR_S("op", sched_cluster_edit_names[e->op]));
    } else if (r->cluster.refusal != NULL && now.ms >= s->admit->next_warning.ms) {
        s->admit->next_warning = pr_mono_add(now, AGAIN_MS);
        pr_warn(s->o.log, "member_not_joined", PR_SL("node", e->name), PR_S("reason", r->cluster.refusal));
    }
}

/* With a join secret no operator has said that the old disk is lost, so cluster.replace_after decides. */
static bool find_newcomer(struct shard *s, struct admin_request *r)
{
    struct wire_member asking[JOIN_PENDING_MAX];
    const struct wire_cluster *c = &s->map->c;
    pr_mono now = pr_clock_now().mono;
    size_t n = c->n_keys == 0 ? 0 : s->o.asking(s->o.data, 0, &r->edit_arena, asking, JOIN_PENDING_MAX);
    for (size_t i = 0; i < n; i++) {
        const struct wire_member *m = &asking[s->admit->turn++ % n];
        const struct wire_admitted *a = sched_access_scheduler(c, m->name, m->key);
        bool replaces = sched_cluster_by_name(c, m->name) != NULL;
        if (a == NULL || (replaces && (a->token == 0 || now.ms < s->admit->next_replace.ms)))
            continue;
        if (replaces)
            s->admit->next_replace = pr_mono_add(now, AGAIN_MS);
        r->cluster.edit = (struct cluster_edit){
            .op = replaces ? CLUSTER_REPLACE : CLUSTER_ADD, .name = m->name, .vote = true, .joining = *m};
        return true;
    }
    return false;
}

static bool find_outdated(struct shard *s, struct admin_request *r)
{
    struct access_edit *e = pr_arena_zalloc(&r->edit_arena, sizeof *e);
    if (!s->o.outdated(s->o.data, &r->edit_arena, &e->member))
        return false;
    e->op = ACCESS_UPDATE;
    e->now_ms = pr_clock_now().wall.ms;
    r->cluster.edit = (struct cluster_edit){.access = e, .name = e->member.name};
    return true;
}

static void second(struct shard *s)
{
    struct admin_request *r = s->admit->edit;
    if (s->o.id != 0 || s->o.outdated == NULL || s->map == NULL)
        return;
    if (r != NULL && !r->done) /* only this thread finishes it */
        return;
    if (r != NULL)
        say_outcome(s, r, r->status);
    forget(s);
    r = sched_admin_request_new(ADMIN_CLUSTER);
    s->admit->edit = r;
    if (find_outdated(s, r) || find_newcomer(s, r))
        sched_shard_cluster_edit(s, r);
    else
        forget(s);
}

const struct shard_part sched_shard_admit_part = {
    SHARD_STATE(admit),
    .fini = forget,
    .step_down = forget,
    .second = second,
};
