#include "scheduler/member/join_others.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/wire/version.h"
#include "scheduler/member/planner.h"

static struct other *other_named(const struct others *s, const char *name)
{
    for (size_t i = 0; i < s->n; i++)
        if (strcmp(s->items[i]->node.name, name) == 0)
            return s->items[i];
    return NULL;
}

static void other_free(struct other *o)
{
    if (o->bus != NULL)
        pr_bus_close(o->bus, NULL, NULL);
    pr_arena_fini(&o->arena);
    pr_free(o);
}

static void connect_other(const struct others *s, struct other *o)
{
    struct pr_buf id = {0};
    char *error = NULL;
    pr_buf_printf(&id, "s:%016" PRIx64 ":%016" PRIx64, s->o->identity->incarnation, pr_random_seed());
    if (pr_bus_connect(s->o->ctx, s->loop, o->node.bulk_address, pr_buf_slice(&id), s->on_message, o, &o->bus,
                       &error) != 0)
        pr_error(s->o->log, "join_connect_failed", PR_S("node", o->node.name),
                 PR_S("error", error == NULL ? "" : error));
    pr_free(error);
    pr_buf_fini(&id);
}

/* What a node has said holds only for the key that it had. */
static bool is_same(const struct pr_conf_node *a, const struct pr_conf_node *b)
{
    return b != NULL && strcmp(a->bulk_address, b->bulk_address) == 0 &&
           pr_slice_eq(pr_slice_str(a->key), pr_slice_str(b->key));
}

void sched_others_set(struct others *s, const struct pr_config *c, const char *self)
{
    s->roster_changes = pr_bus_roster_changes(s->o->ctx);
    struct pr_roster *roster = pr_bus_roster(s->o->ctx);
    struct pr_conf_node *all = pr_calloc(PR_SCHEDULERS_MAX, sizeof *all);
    size_t n = pr_roster_merge(c->cluster.listed, c->cluster.n_listed, roster, all), kept = 0;
    for (size_t i = 0; i < s->n; i++) {
        struct other *o = s->items[i];
        if (o->bus != NULL && is_same(&o->node, pr_conf_node_named(all, n, o->node.name)))
            s->items[kept++] = o;
        else
            other_free(o);
    }
    s->n = kept;
    for (size_t i = 0; i < n; i++) {
        if (strcmp(all[i].name, self) == 0)
            continue;
        struct other *o = other_named(s, all[i].name);
        if (o == NULL)
            o = s->items[s->n++] = pr_new(struct other);
        o->join = s->join;
        pr_arena_fini(&o->arena);
        pr_arena_init(&o->arena);
        o->node = pr_conf_node_copy(&o->arena, &all[i]);
        if (o->bus == NULL)
            connect_other(s, o);
    }
    pr_free(all);
    pr_roster_unref(roster);
}

void sched_others_close(struct others *s)
{
    for (size_t i = 0; i < s->n; i++)
        other_free(s->items[i]);
    s->n = 0;
}

/* ---- founding ---- */

static size_t n_founders(const struct pr_config *c)
{
    return c->cluster.n_founders > 0 ? c->cluster.n_founders : c->cluster.n_listed;
}

static const char *founder(const struct pr_config *c, size_t i)
{
    return c->cluster.n_founders > 0 ? c->cluster.founders[i] : c->cluster.listed[i].name;
}

size_t sched_founders_index(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < n_founders(c); i++)
        if (strcmp(founder(c, i), name) == 0)
            return i;
    return SIZE_MAX;
}

uint64_t sched_founders_hash(const struct pr_config *c, uint32_t n_shards)
{
    struct pr_buf list = {0};
    for (size_t i = 0; i < n_founders(c); i++)
        pr_buf_printf(&list, "%s\n", founder(c, i));
    pr_buf_printf(&list, "%u", n_shards);
    uint64_t hash = pr_hash(pr_buf_slice(&list), 0);
    pr_buf_fini(&list);
    return hash;
}

const char *sched_founders_missing(const struct others *s, const struct pr_config *c, const char *self, pr_mono now,
                                   const char **ret_who)
{
    uint64_t hash = sched_founders_hash(c, s->o->n_shards);
    for (size_t i = 0; i < n_founders(c); i++) {
        *ret_who = founder(c, i);
        const struct other *o = other_named(s, *ret_who);
        if (sched_founders_index(c, *ret_who) != i)
            return "cluster.founders names it twice";
        if (strcmp(*ret_who, self) == 0)
            continue;
        if (o == NULL || o->incarnation == 0 || pr_mono_since(now, o->heard) > JOIN_FRESH_MS)
            return "it has not answered yet";
        if (o->list_hash != hash)
            return "its list of nodes or number of shards is different";
    }
    return NULL;
}

/* The record has the founders' feature level from the start, so that no feature has to wait for it. */
struct wire_cluster sched_founders_record(const struct others *s, const struct pr_config *c,
                                          const struct wire_member *self, struct pr_arena *arena)
{
    size_t n = n_founders(c);
    struct wire_cluster r = {.cluster_id = pr_random_seed() | 1,
                             .revision = 1,
                             .next_id = n + 1,
                             .n_homes = s->o->n_shards,
                             .members = pr_arena_alloc(arena, n * sizeof *r.members),
                             .n = n,
                             .feature_level = WIRE_FEATURE_LEVEL};
    r.members[0] = *self;
    for (size_t i = 1; i < n; i++) {
        const struct other *o = other_named(s, founder(c, i));
        r.members[i] = sched_join_member(&o->node, i + 1, o->incarnation, arena);
        if (o->zone[0] != '\0')
            r.members[i].zone = pr_slice_str(o->zone);
        r.feature_level = PR_MIN(r.feature_level, o->level);
    }
    sched_planner_found(&r, c->queue.copies, arena);
    return r;
}
