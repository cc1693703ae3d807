/* The answer to somebody who has shown a token or a join secret. */
#include <inttypes.h>

#include "common/conf/parse/lost.h"
#include "common/net/bus/bus_roster.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/api_join.h"
#include "scheduler/node/joining.h"

bool sched_join_find(void *data, uint64_t id, struct pr_join_hash *ret)
{
    struct join_visit *v = data;
    struct pr_config *c = sched_node_config(v->node);
    struct cluster_map *map = sched_join_known(v->node->join);
    const struct wire_join_token *t = map == NULL ? NULL : sched_api_join_token(&map->c, id);
    bool found = t != NULL;
    v->secret_name = NULL;
    if (found)
        memcpy(v->hash.bytes, t->hash, sizeof v->hash.bytes);
    for (size_t i = 0; i < c->cluster.n_secrets && !found; i++) {
        const struct pr_conf_join_secret *s = &c->cluster.secrets[i];
        if (pr_config_lacks(c, s))
            continue;
        v->hash = pr_join_hash(pr_slice_str(s->secret));
        found = pr_join_id(v->hash.bytes) == id;
        v->secret_name = found ? pr_arena_cstr(&v->arena, pr_slice_str(s->name)) : NULL;
        v->secret_role = s->role;
    }
    if (found)
        *ret = v->hash;
    sched_cluster_map_unref(map);
    pr_config_unref(c);
    return found;
}

static void audit(struct join_visit *v, const struct pr_join_request *r, const char *why, unsigned status)
{
    struct pr_buf who = {0}, target = {0};
    if (v->secret_name != NULL)
        pr_buf_printf(&who, "%s with the secret %s", v->peer, v->secret_name);
    else
        pr_buf_printf(&who, "%s with the token %016" PRIx64, v->peer, pr_join_id(v->hash.bytes));
    pr_buf_printf(&target, "%s as ", r->node);
    pr_join_roles_print(pr_join_request_roles(r), &target);
    const struct wire_audit part = {.status = status,
                                    .who = pr_buf_slice(&who),
                                    .act = PR_SLICE_LIT("join"),
                                    .target = pr_buf_slice(&target),
                                    .reason = pr_slice_str(why)};
    sched_audit_add(v->node->audit, 0, part);
    pr_buf_fini(&who);
    pr_buf_fini(&target);
}

static struct pr_join_answer refused(struct join_visit *v, const struct pr_join_request *r, const char *why)
{
    audit(v, r, why, 403);
    return (struct pr_join_answer){.status = PR_JOIN_REFUSED, .text = why};
}

static struct pr_join_answer later(const char *why)
{
    return (struct pr_join_answer){.status = PR_JOIN_LATER, .text = why};
}

/* The keys that were allowed by hand, which the new scheduler must accept too. */
static const char *allowed_by_hand(struct join_visit *v)
{
    struct pr_config *c = sched_node_config(v->node);
    const char *const dirs[] = {c->cluster.keys, c->cluster.dir};
    struct pr_buf text = {0}, ignored = {0};
    for (size_t d = 0; d < sizeof dirs / sizeof *dirs; d++) {
        struct pr_allow_list l = {0};
        if (dirs[d] != NULL && pr_allow_list_read(dirs[d], &l, &ignored) == 0)
            for (size_t i = 0; i < l.n; i++)
                pr_buf_printf(&text, "%s %s %s\n", l.items[i].key, pr_role_names[l.items[i].role], l.items[i].node);
        pr_allow_list_fini(&l);
    }
    const char *copy = pr_arena_take_cstr(&v->arena, &text);
    pr_buf_fini(&ignored);
    pr_config_unref(c);
    return copy;
}

static struct pr_join_answer admitted(struct join_visit *v, const struct pr_join_request *r, const char *roster)
{
    struct pr_join_answer a = {.status = PR_JOIN_ADMITTED, .roster = roster};
    if (r->keys[PR_ROLE_SCHEDULER] != NULL && v->secret_name == NULL) {
        a.allowed = allowed_by_hand(v);
        a.admin_token = v->node->cluster_token;
    }
    return a;
}

static struct pr_join_answer forming(struct join_visit *v)
{
    char key[PR_KEY_TEXT + 1];
    struct pr_conf_node self = *v->self;
    self.key = pr_bus_own_key(v->node->bus_ctx, key) ? key : NULL;
    struct pr_roster *r = pr_roster_new(0, 0, &self, 1);
    const struct pr_join_answer a = {.status = PR_JOIN_FORMING, .roster = pr_arena_cstr(&v->arena, r->text)};
    pr_roster_unref(r);
    return a;
}

/* A second key for the name of a running member could speak in its name. Its own disk may come with a new key. */
static bool name_is_taken(struct node *n, const struct wire_cluster *c, const struct pr_join_request *r)
{
    const struct wire_member *m = sched_cluster_by_name(c, pr_slice_str(r->node));
    if (r->keys[PR_ROLE_SCHEDULER] == NULL || m == NULL || m->incarnation == r->incarnation)
        return false;
    return pr_slice_eq_str(m->name, n->node_id) ||
           sched_directory_node(n->directory, m->id, pr_clock_now().mono).silent_ms < DIRECTORY_FRESH_MS;
}

/* True if this token has admitted exactly these keys already: the machine has missed the answer. */
static bool is_repeat(const struct join_visit *v, const struct wire_cluster *c, const struct pr_join_request *r)
{
    unsigned roles = 0;
    for (size_t i = 0; i < c->n_keys; i++) {
        const struct wire_admitted *k = &c->keys[i];
        if (k->token == pr_join_id(v->hash.bytes) && pr_slice_eq_str(k->node, r->node) &&
            k->role <= PR_ROLE_DELIVERER && pr_slice_eq(k->key, pr_slice_str(r->keys[k->role])))
            roles |= PR_ROLE_BIT(k->role);
    }
    return roles != 0 && roles == pr_join_request_roles(r);
}

static struct pr_join_answer write_down(struct join_visit *v, const struct wire_cluster *c,
                                        const struct pr_join_request *r, const char *roster)
{
    struct access_edit e = {.op = ACCESS_ADMIT, .now_ms = pr_clock_now().wall.ms, .by_token = v->secret_name == NULL};
    const char *why = NULL;
    if (name_is_taken(v->node, c, r))
        return refused(v, r, "a running scheduler has this name: choose another");
    if (is_repeat(v, c, r)) {
        audit(v, r, "repeated", 200);
        return admitted(v, r, roster);
    }
    memcpy(e.token.hash, v->hash.bytes, sizeof e.token.hash);
    for (unsigned role = 0; role <= PR_ROLE_DELIVERER; role++)
        if (r->keys[role] != NULL)
            e.keys[e.n_keys++] = (struct wire_admitted){pr_slice_str(r->keys[role]), pr_slice_str(r->node), role,
                                                        e.now_ms, e.by_token ? pr_join_id(v->hash.bytes) : 0};
    unsigned ticket = sched_replicas_enter(&v->node->replicas);
    int rc = sched_api_access_edit(v->node, &e, &why);
    const struct wire_member *leader = sched_cluster_by_id(c, sched_api_leader_of(v->node, 0));
    sched_replicas_leave(&v->node->replicas, ticket);
    if (rc == 0) {
        audit(v, r, NULL, 200);
        return admitted(v, r, roster);
    }
    if (why != NULL)
        return refused(v, r, why);
    if (rc != PR_ENOTLEADER || leader == NULL || pr_slice_eq_str(leader->name, v->node->node_id))
        return later("shard 0 has no leader that can record the change");
    return (struct pr_join_answer){.status = PR_JOIN_ELSEWHERE, .text = pr_arena_cstr(&v->arena, leader->address)};
}

static struct pr_join_answer by_secret(struct join_visit *v, const struct wire_cluster *c,
                                       const struct pr_join_request *r, const char *roster)
{
    struct pr_slice name = pr_slice_str(r->node), key = pr_slice_str(r->keys[PR_ROLE_SCHEDULER]);
    const struct wire_member *m = sched_cluster_by_name(c, name);
    if (v->secret_role != PR_ROLE_SCHEDULER)
        return admitted(v, r, roster); /* its key follows from the secret */
    if (r->id != 0 && r->cluster_id != c->cluster_id)
        return later("this node belongs to another cluster than the seed");
    if (r->id != 0 && r->id < c->next_id && sched_cluster_by_id(c, r->id) == NULL)
        return (struct pr_join_answer){.status = PR_JOIN_GONE};
    if ((m != NULL && pr_slice_eq(m->key, key)) || sched_access_scheduler(c, name, key) != NULL)
        return admitted(v, r, roster);
    return write_down(v, c, r, roster);
}

static const char *refusal(const struct join_visit *v, const struct cluster_map *map, const struct pr_join_request *r)
{
    const struct pr_join_hash shown = pr_join_hash(pr_slice_str(r->secret));
    unsigned roles = pr_join_request_roles(r);
    if (!pr_join_hash_eq(shown.bytes, v->hash.bytes))
        return sched_access_token_refusal(NULL, 0, 0); /* it knows only the hash */
    if (v->secret_name != NULL)
        return roles == PR_ROLE_BIT(v->secret_role) ? NULL : "this secret is for another role";
    const struct wire_join_token *t = map == NULL ? NULL : sched_access_token(&map->c, shown.bytes);
    uint64_t now_ms = pr_clock_now().wall.ms;
    if (t != NULL && now_ms < t->expires_ms && is_repeat(v, &map->c, r))
        return NULL;
    return sched_access_token_refusal(t, roles, now_ms);
}

struct pr_join_answer sched_join_decide(struct join_visit *v, const struct pr_join_request *r)
{
    struct cluster_map *map = sched_join_known(v->node->join);
    struct pr_roster *roster = pr_bus_roster(v->node->bus_ctx);
    const char *text = roster == NULL || roster->cluster_id == 0 ? NULL : pr_arena_cstr(&v->arena, roster->text);
    const char *why = refusal(v, map, r);
    struct pr_join_answer a;
    if (why != NULL)
        a = refused(v, r, why);
    else if (map == NULL && text == NULL)
        a = forming(v);
    else if (map == NULL || text == NULL || !v->node->record_is_recent)
        a = later("this scheduler is still starting");
    else
        a = v->secret_name != NULL ? by_secret(v, &map->c, r, text) : write_down(v, &map->c, r, text);
    pr_roster_unref(roster);
    sched_cluster_map_unref(map);
    return a;
}
