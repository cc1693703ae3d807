#include "scheduler/node/lease_watch.h"

#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/state/leases.h"

#define FILE_NAME "leases"

enum { FILE_MAX = 4096, TELL_AFTER_MS = 20000, PROBLEM_MS = 3000 };

/* ---- the file: the cluster's id, the memory, and a hash of both ---- */

static int decode(struct pr_slice in, uint64_t *ret_cluster, struct leases_memory *ret)
{
    uint64_t hash = 0, wanted = pr_hash(pr_slice_head(in, sizeof hash + sizeof *ret), 0);
    PR_TRY(pr_get_le64(&in, ret_cluster));
    PR_TRY(pr_get_le64(&in, &ret->keys_revision));
    for (size_t h = 0; h < WIRE_HOMES_MAX; h++)
        PR_TRY(pr_get_le64(&in, &ret->backed[h]));
    PR_TRY(pr_get_le64(&in, &hash));
    return hash == wanted ? 0 : PR_ECORRUPT;
}

void sched_lease_watch_start(struct node *n, bool alone)
{
    struct leases_memory m = {0};
    struct pr_buf bytes = {0};
    uint64_t cluster = 0;
    char *path = sched_path_in(n->dir, FILE_NAME);
    int err = pr_file_read(path, FILE_MAX, &bytes);
    int rc = err == 0 ? decode(pr_buf_slice(&bytes), &cluster, &m) : err == ENOENT ? 0 : PR_EIO;
    if (rc != 0) {
        pr_warn(n->log, "leases_unreadable", PR_S("path", path), PR_S("error", err != 0 ? strerror(err) : "damaged"),
                PR_S("hint", "for two minutes this scheduler does not count towards the leases of the others"));
        m = sched_leases_memory_lost();
    } else if (cluster != n->identity.cluster_id) { /* it was restored */
        m = (struct leases_memory){0};
    }
    sched_leases_start(n->leases, &m, alone, pr_clock_now().mono);
    pr_buf_fini(&bytes);
    pr_free(path);
}

/* Until it succeeds this node promises nothing new, and it is tried again. */
static void save(struct node *n, const struct leases_memory *m)
{
    struct pr_buf bytes = {0};
    pr_buf_le64(&bytes, n->identity.cluster_id);
    pr_buf_le64(&bytes, m->keys_revision);
    for (size_t h = 0; h < WIRE_HOMES_MAX; h++)
        pr_buf_le64(&bytes, m->backed[h]);
    pr_buf_le64(&bytes, pr_hash(pr_buf_slice(&bytes), 0));
    int err = pr_file_replace(n->dir, FILE_NAME, 0640, pr_buf_slice(&bytes));
    if (err == 0)
        sched_leases_saved(n->leases, m, pr_clock_now().mono);
    else
        pr_problem(n->log, PR_PROBLEM_SHARD_DOWN, PR_SLICE_LIT("the file " FILE_NAME), PROBLEM_MS,
                   "This scheduler cannot write %s/" FILE_NAME " (%s), so it cannot help to move the limits and keys "
                   "of a lost shard. Check its disk.",
                   n->dir, strerror(err));
    pr_buf_fini(&bytes);
}

/* ---- rows for a gate that stands in ---- */

/* Ends are left out of the digest, because each reading converts them anew. */
static uint64_t digest_of(const struct suspensions *l)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < l->n; i++) {
        const struct suspension *x = l->items[i];
        digest += pr_hash(x->limits, pr_hash(x->name, (uint64_t)x->scope * SUSPENSION_OF_NR + x->of));
    }
    return digest;
}

static uint64_t as_mono(uint64_t wall_ms, struct pr_now now)
{
    if (wall_ms >= now.wall.ms)
        return wall_ms == UINT64_MAX ? PR_MONO_NEVER.ms : now.mono.ms + (wall_ms - now.wall.ms);
    return now.mono.ms - PR_MIN(now.wall.ms - wall_ms, now.mono.ms - 1);
}

/* False: some may be missing. */
static bool add_suspensions(struct node *n, struct bus_post *p, enum suspension_of of, struct pr_now now)
{
    struct suspensions l = {.of = of, .only_of_gate = true, .now_ms = now.wall.ms};
    uint64_t unread = 0;
    bool whole = sched_api_known_suspensions(n, &l, &unread) == 0 && (unread >> p->shard & 1) == 0 && (unread & 1) == 0;
    p->digest += digest_of(&l);
    for (size_t i = 0; i < l.n; i++) {
        const struct suspension *x = l.items[i];
        if (of == SUSPENSION_OF_LIMITS)
            sched_suspensions_add(p->limits, x, now.wall.ms);
        else
            sched_bus_post_suspend(p, x->scope, x->name, (pr_mono){as_mono(x->until_ms, now)});
    }
    sched_suspensions_fini(&l);
    return whole;
}

static void post_rows(struct node *n, uint32_t home)
{
    struct pr_now now = pr_clock_now();
    struct bus_post *p = sched_bus_post_new(BUS_POST_STAND_IN);
    size_t it = 0;
    p->shard = home;
    p->limits = pr_new(struct suspensions);
    *p->limits = (struct suspensions){.of = SUSPENSION_OF_LIMITS, .now_ms = now.mono.ms};
    p->silences = pr_new(struct silences);
    unsigned ticket = sched_replicas_enter(&n->replicas);
    bool whole = add_suspensions(n, p, SUSPENSION_OF_MAIL, now) && add_suspensions(n, p, SUSPENSION_OF_LIMITS, now);
    sched_api_known_silences(n, p->silences);
    sched_replicas_leave(&n->replicas, ticket);
    for (struct silence *x; (x = sched_silences_next(p->silences, &it)) != NULL;)
        x->until_ms = as_mono(x->until_ms, now);
    if (whole)
        sched_bus_server_post(n->bus, p);
    else
        sched_bus_post_free(p);
}

/* ---- the operator ---- */

static void tell_operator(struct node *n, uint32_t home, const struct leases_view *v)
{
    char subject[40];
    (void)snprintf(subject, sizeof subject, "destinations of shard %u", home);
    pr_problem(n->log, PR_PROBLEM_SHARD_DOWN, pr_slice_str(subject), PROBLEM_MS,
               "This scheduler hears of no leader of shard %u, which keeps the limits of some destinations and "
               "tenants. %s",
               home,
               v->stands_in ? "This scheduler keeps them meanwhile, so their mail in other shards moves, unless it "
                              "needs an hourly or daily quota that this shard counts."
               : v->possible
                   ? "Their mail waits in all shards, for about two minutes: then no connection that it has "
                     "lent can be open, and another scheduler takes over."
                   : "Their mail waits in all shards until it is back or recovered, because it may only be cut "
                     "off. To take over takes more than half of at least six schedulers.");
}

bool sched_lease_watch_look(struct node *n, pr_mono now, bool second)
{
    struct cluster_map *map = sched_join_known(n->join);
    struct pr_bits led = {0}, current = {0};
    struct leases_memory m;
    if (map == NULL)
        return false;
    for (uint32_t s = 0; s < pr_wire_shards_end(&map->c); s++) {
        struct wire_shard_report r;
        /* Only its own report counts: a replica without a vote never notices that its leader is gone. */
        if (!sched_directory_shard(n->directory, s, now, &r))
            continue;
        pr_bits_add(&led, s);
        if (r.revision >= map->c.revision)
            pr_bits_add(&current, s);
    }
    bool news = sched_leases_step(n->leases, n->identity.id, &map->c, &led, &current, now);
    if (sched_leases_unsaved(n->leases, &m))
        save(n, &m);
    if (second && sched_leases_lacking_ms(n->leases, now) >= LEASES_LAST_MS)
        pr_problem(n->log, PR_PROBLEM_LINK_DOWN, PR_SLICE_LIT("most schedulers"), PROBLEM_MS,
                   "This scheduler reaches fewer than half of the schedulers, so the others may have taken over. It "
                   "%srefuses idempotency keys. Bring them back, or recover their shards with "
                   "`postrider shard recover all`, or remove them with `postrider member remove`.",
                   map->c.stand_ins ? "lends no connections and " : "");
    for (uint32_t h = 0; second && map->c.n_places > 0 && h < map->c.n_homes; h++) {
        struct leases_view v = sched_leases_view(n->leases, h, now);
        if (v.backed)
            post_rows(n, h);
        if (v.chosen && v.leaderless_ms >= TELL_AFTER_MS)
            tell_operator(n, h, &v);
    }
    sched_cluster_map_unref(map);
    return news;
}
