#include "scheduler/node/joining.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/conf/upgrade.h"
#include "common/join/seeker.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "common/wire/version.h"
#include "scheduler/node/pod.h"

/* A member that was removed asks every five seconds, and must still get the answer that makes it end. */
enum { FAREWELL_MS = 12000, FORMER_MAX = 32, WALK_FILES = 16, PROBLEM_MS = 3000 };

struct former {
    struct pr_allowed who;
    pr_mono until;
};

struct joining {
    struct pr_arena arena;
    struct pr_conf_node self; /* in arena */
    struct join_server *server;
    struct pr_seeker *seeker;
    struct pr_http *http;
    struct cluster_map *told; /* the record that the bus knows; or NULL */
    struct former former[FORMER_MAX];
    size_t n_former;
};

/* ---- the bus ---- */

static char *text_of(struct pr_arena *arena, struct pr_slice s) { return s.len == 0 ? NULL : pr_arena_cstr(arena, s); }

static struct pr_roster *roster_of(const struct wire_cluster *c)
{
    struct pr_arena arena = {0};
    struct pr_conf_node *nodes = pr_arena_alloc(&arena, c->n * sizeof *nodes);
    for (size_t i = 0; i < c->n; i++) {
        const struct wire_member *m = &c->members[i];
        nodes[i] = (struct pr_conf_node){.name = text_of(&arena, m->name),
                                         .address = text_of(&arena, m->address),
                                         .bulk_address = text_of(&arena, m->bulk_address),
                                         .peer_address = text_of(&arena, m->peer_address),
                                         .admin = pr_conf_admin_parse(&arena, m->admin),
                                         .key = text_of(&arena, m->key)};
    }
    struct pr_roster *r = pr_roster_new(c->cluster_id, c->revision, nodes, c->n);
    pr_arena_fini(&arena);
    return r;
}

static void note_former(struct joining *j, const struct wire_cluster *now)
{
    for (size_t i = 0; j->told != NULL && i < j->told->c.n && j->n_former < FORMER_MAX; i++) {
        const struct wire_member *m = &j->told->c.members[i];
        struct former *f = &j->former[j->n_former];
        f->until = pr_mono_add(pr_clock_now().mono, FAREWELL_MS);
        if (sched_cluster_by_name(now, m->name) == NULL && pr_allowed_make(PR_ROLE_SCHEDULER, m->name, m->key, &f->who))
            j->n_former++;
    }
}

static void admit_keys(struct node *n)
{
    const struct joining *j = n->joining;
    const struct wire_cluster *c = &j->told->c;
    struct pr_allowed *list = pr_calloc(c->n_keys + FORMER_MAX, sizeof *list);
    size_t count = 0;
    for (size_t i = 0; i < j->n_former; i++)
        list[count++] = j->former[i].who;
    for (size_t i = 0; i < c->n_keys; i++)
        count += pr_allowed_make((enum pr_role)c->keys[i].role, c->keys[i].node, c->keys[i].key, &list[count]);
    pr_bus_ctx_admit(n->bus_ctx, list, count);
    pr_free(list);
}

/* For the commands on this machine, which call other schedulers themselves. */
static void note_level(struct node *n, uint32_t level)
{
    char key[PR_KEY_TEXT + 1];
    int err = pr_bus_own_key(n->bus_ctx, key) ? pr_config_note_old(n->config, level < WIRE_LEVEL_0_7) : 0;
    if (err != 0)
        pr_warn(n->log, "level_not_noted", PR_S("path", n->config->cluster.dir), PR_S("error", strerrordesc_np(err)));
}

/* The record that a node starts with may be as old as its membership, and have keys that were revoked long ago. */
void sched_joining_news(struct node *n)
{
    struct joining *j = n->joining;
    struct cluster_map *map = j == NULL || !n->record_is_recent ? NULL : sched_join_known(n->join);
    if (map == NULL || map == j->told) {
        sched_cluster_map_unref(map);
        return;
    }
    if (j->told == NULL || j->told->c.feature_level != map->c.feature_level)
        note_level(n, map->c.feature_level);
    note_former(j, &map->c);
    sched_cluster_map_unref(j->told);
    j->told = map;
    admit_keys(n);
    pr_bus_learn(n->bus_ctx, roster_of(&map->c));
}

/* While every member has every shard, zones decide nothing. */
static void check_zone(struct node *n, const struct wire_cluster *c)
{
    const struct wire_member *me = sched_cluster_by_id(c, n->identity.id);
    size_t zoned = 0;
    for (size_t i = 0; i < c->n; i++)
        zoned += c->members[i].zone.len > 0;
    if (me != NULL && me->zone.len == 0 && zoned > 0 && c->n > n->config->queue.copies)
        pr_problem(n->log, PR_PROBLEM_ZONE_MISSING, me->name, PROBLEM_MS,
                   "This scheduler has no zone, but others have. The zone in which it stands may hold most copies of a "
                   "shard, and its loss would then stop that mail. Set cluster.zone here, and reload.");
}

void sched_joining_second(struct node *n)
{
    struct joining *j = n->joining;
    if (j == NULL)
        return;
    if (j->told != NULL)
        check_zone(n, &j->told->c);
    size_t before = j->n_former;
    while (j->n_former > 0 && pr_clock_now().mono.ms >= j->former[0].until.ms)
        memmove(&j->former[0], &j->former[1], --j->n_former * sizeof *j->former);
    if (j->n_former != before)
        admit_keys(n);
}

/* ---- the seeds ---- */

static struct pr_seeker_options seeking(struct node *n)
{
    return (struct pr_seeker_options){
        .ctx = n->bus_ctx, .config = n->config, .log = n->log, .role = PR_ROLE_SCHEDULER, .node = n->node_id};
}

static void identify_from_disk(void *data, struct pr_join_request *r)
{
    const struct identity *me = data;
    r->cluster_id = me->cluster_id;
    r->id = me->id;
    r->incarnation = me->incarnation;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

/* A member is forgotten only when no shard needs its replicas any more, so nothing is lost with them. */
static bool discard_queue(struct node *n)
{
    char *aside = sched_path_in(n->config->data_dir, "queue.removed");
    (void)nftw(aside, remove_entry, WALK_FILES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    bool done = rename(n->dir, aside) == 0 && mkdir(n->dir, 0750) == 0 && pr_file_sync_dir(n->config->data_dir) == 0;
    if (done)
        (void)nftw(aside, remove_entry, WALK_FILES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    else
        pr_error(n->log, "mkdir_failed", PR_S("path", aside), PR_S("error", strerrordesc_np(errno)));
    pr_free(aside);
    return done;
}

bool sched_joining_start_anew(struct node *n)
{
    struct pr_seeker_options o = seeking(n);
    struct identity me = {0};
    struct pr_buf ignored = {0};
    o.identify = identify_from_disk;
    o.data = &me;
    bool gone = pr_seeker_wanted(n->config, PR_ROLE_SCHEDULER) && sched_identity_load(n->dir, &me, &ignored) == 0 &&
                me.id != 0 && pr_seek(&o) == PR_SEEK_GONE;
    if (gone)
        pr_warn(n->log, "joining_anew", PR_U("former_id", me.id),
                PR_S("reason", "this node was removed from its cluster: its old replicas are deleted"));
    sched_identity_fini(&me);
    pr_buf_fini(&ignored);
    return gone && discard_queue(n);
}

static void identify(void *data, struct pr_join_request *r)
{
    struct node *n = data;
    sched_join_self(n->join, &r->id, &r->incarnation);
    r->cluster_id = r->id == 0 ? 0 : n->identity.cluster_id; /* fixed once there is an id */
}

static void on_round(void *data, enum pr_seek_outcome outcome)
{
    struct node *n = data;
    sched_join_seeds_are_new(n->join, outcome == PR_SEEK_FORMING);
    if (outcome == PR_SEEK_GONE && !n->stopping && !sched_pod_is_terminating(n->pod))
        sched_node_fatal(n, "this node was removed from its cluster; at its next start it joins as a new member");
}

/* ---- life ---- */

int sched_joining_start(struct node *n, const struct pr_conf_node *self)
{
    const struct pr_hostport *admin = &n->config->admin.scheduler;
    struct joining *j = n->joining = pr_new(struct joining);
    j->self = pr_conf_node_copy(&j->arena, self);
    j->server = sched_join_server_start(n, &j->self);
    sched_joining_news(n);
    bool by_roster = self->unlisted || pr_config_lists_only_addresses(n->config);
    if (by_roster && (admin->host == NULL || admin->port != self->admin.port))
        PR_TRY(sched_node_serve_http(n, &j->self.admin, &j->http));
    if (!pr_seeker_wanted(n->config, PR_ROLE_SCHEDULER))
        return 0;
    struct pr_seeker_options o = seeking(n);
    o.identify = identify;
    o.on_round = on_round;
    o.data = n;
    j->seeker = pr_seeker_start(&o);
    return j->seeker == NULL ? PR_EIO : 0;
}

void sched_joining_stop(struct node *n)
{
    struct joining *j = n->joining;
    if (j == NULL)
        return;
    pr_http_stop(j->http);
    sched_join_server_stop(j->server);
    pr_seeker_stop(j->seeker);
    sched_cluster_map_unref(j->told);
    pr_arena_fini(&j->arena);
    pr_free(j);
    n->joining = NULL;
}
