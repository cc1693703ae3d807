/* GET and POST /api/v1/cluster: shows the members and the shards' groups as this node sees them, and changes the
 * record. Only the leader of shard 0 makes changes; other nodes name that leader. */
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/json/tree.h"
#include "common/wire/version.h"
#include "scheduler/api/api.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/record_edit.h"
#include "scheduler/api/standing.h"
#include "scheduler/member/placement.h"

enum { HEARD_MS = 1500, ON_THE_WAY = 32 };

static struct pr_slice name_of(const struct cluster_map *map, uint64_t id)
{
    const struct wire_member *m = sched_cluster_by_id(&map->c, pr_wire_member_of(id));
    return m == NULL ? PR_SLICE_LIT("") : m->name;
}

/* The caller closes the object. */
static void write_member(struct pr_buf *b, const struct wire_member *m)
{
    pr_json(b, J_OPEN_OBJECT(NULL), J_UINT("id", m->id), J_SLICE("name", m->name), J_BOOL("voter", m->voter), J_BOOL("drained", m->drained),
                        J_BOOL("leaving", m->leaving), J_HEX("incarnation", m->incarnation), J_SLICE("address", m->address),
                        J_SLICE("bulk_address", m->bulk_address), J_SLICE("peer_address", m->peer_address), J_SLICE("admin", m->admin),
                        J_SLICE("zone", m->zone), J_BOOL("standby", m->standby));
}

static void write_share(struct node *n, const struct wire_cluster *c, const struct wire_member *m, const struct standing *shards,
                        struct pr_buf *b)
{
    struct directory_node facts = sched_standing_of_member(n, m);
    bool heard = facts.silent_ms != UINT64_MAX;
    unsigned replicas = 0, leads = 0;
    for (uint32_t s = 0; s < pr_wire_shards_end(c); s++) {
        replicas += s == 0 || c->n_places == 0 || sched_place_of(&c->places[s], m->id) != NULL;
        leads += shards[s].leader == m->id;
    }
    pr_json(b, J_UINT("replicas", replicas), J_UINT("leads", leads), J_OR_NULL(heard, J_UINT("free_bytes", facts.free_bytes)),
            J_BOOL("nearly_full", facts.nearly_full), J_OR_NULL(heard, J_UINT("silent_ms", facts.silent_ms)));
}

static uint32_t level_of(struct node *n, uint64_t id)
{
    return id == n->identity.id ? (uint32_t)WIRE_FEATURE_LEVEL : pr_peers_level(sched_peer_lanes_peers(n->peers), id);
}

uint32_t sched_api_cluster_level(struct node *n, const struct cluster_map *map)
{
    uint32_t levels[WIRE_MEMBERS_MAX];
    size_t count = PR_MIN(map->c.n, PR_ARRAY_LEN(levels));
    for (size_t i = 0; i < count; i++)
        levels[i] = level_of(n, map->c.members[i].id);
    return pr_wire_cluster_level(0, levels, count);
}

static void write_levels(struct node *n, const struct cluster_map *map, struct pr_buf *b)
{
    pr_json(b, J_UINT("feature_level", sched_api_cluster_level(n, map)), J_OPEN_OBJECT("feature_levels"));
    for (size_t i = 0; i < map->c.n; i++)
        pr_json(b, J_KEY(map->c.members[i].name), J_UINT(NULL, level_of(n, map->c.members[i].id)));
    pr_json(b, J_CLOSE_OBJECT);
}

static void write_members(struct node *n, const struct cluster_map *map, const struct standing *shards, struct pr_buf *b)
{
    struct wire_member pending[JOIN_PENDING_MAX];
    struct pr_arena arena = {0};
    size_t count = sched_join_pending(n->join, 0, &arena, pending, JOIN_PENDING_MAX);
    pr_json(b, J_OPEN_ARRAY("members"));
    for (size_t i = 0; map != NULL && i < map->c.n; i++) {
        write_member(b, &map->c.members[i]);
        write_share(n, &map->c, &map->c.members[i], shards, b);
        pr_json(b, J_CLOSE_OBJECT);
    }
    pr_json(b, J_CLOSE_ARRAY, J_OPEN_ARRAY("pending"));
    for (size_t i = 0; i < count; i++) {
        write_member(b, &pending[i]);
        pr_json(b, J_CLOSE_OBJECT);
    }
    pr_json(b, J_CLOSE_ARRAY);
    pr_arena_fini(&arena);
}

static void write_group(struct pr_buf *b, const struct cluster_map *map, const struct sched_shard_view *v)
{
    pr_json(b, J_OPEN_ARRAY("members"));
    for (size_t i = 0; i < v->members.n; i++) {
        const struct raft_member *m = &v->members.items[i];
        pr_json(b, J_OPEN_OBJECT(NULL), J_UINT("id", pr_wire_member_of(m->node)), J_STR("role", pr_raft_member_role_names[m->role]),
                J_SLICE("name", name_of(map, m->node)));
        if (v->leader) {
            uint64_t lag = v->raft.last_index > m->match_index ? v->raft.last_index - m->match_index : 0;
            pr_json(b, J_UINT("match", m->match_index), J_UINT("lag", m->is_self ? 0 : lag),
                    J_BOOL("heard", m->is_self || m->contact_ms <= HEARD_MS), J_BOOL("fetching", m->fetching));
        }
        pr_json(b, J_CLOSE_OBJECT);
    }
    pr_json(b, J_CLOSE_ARRAY);
}

/* Computes the state hash; leaves it out while the replica replaces its state, or computes a hash for another request. */
static int hash_of(struct shard *s, uint64_t *ret_applied, uint64_t *ret_hash)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_HASH);
    int rc = sched_admin_request_run(s, r, API_TIMEOUT_MS);
    if (rc == 0) {
        *ret_applied = r->snapshot.applied;
        *ret_hash = r->snapshot.hash;
    }
    sched_admin_request_unref(r);
    return rc;
}

/* The number of voters above a majority that were heard recently and lack at most `lag` entries. */
static int spare(const struct sched_shard_view *v, uint64_t lag)
{
    size_t voters = 0, there = 0;
    for (size_t i = 0; i < v->members.n; i++) {
        const struct raft_member *m = &v->members.items[i];
        if (m->role != RAFT_MEMBER_VOTER)
            continue;
        voters++;
        bool current = m->match_index >= v->members.changed_at && m->match_index + lag >= v->raft.commit_index;
        there += m->is_self || (m->contact_ms <= HEARD_MS && m->stuck_ms <= HEARD_MS && m->match_index > 0 && current);
    }
    return (int)there - (int)(voters / 2 + 1);
}

struct summary {
    bool ready, plus_one;
};

static void write_standing(const struct cluster_map *map, uint32_t id, const struct standing *s, struct pr_buf *b)
{
    pr_json(b, J_STR("life", s->life == WIRE_SHARD_OPEN ? "open" : "closed"), J_BOOL("home", id < map->c.n_homes), J_UINT("wanted", s->wanted),
            J_OR_NULL(s->reported, J_UINT("current", s->current)), J_BOOL("moving", s->moving), J_OPEN_ARRAY("replicas"));
    for (const struct standing_copy *c = s->copies; c < s->copies + s->n; c++)
        pr_json(b, J_OBJECT(NULL, J_UINT("id", c->member), J_SLICE("name", name_of(map, c->member)),
                            J_STR("state", sched_copy_state_names[c->state])));
    pr_json(b, J_CLOSE_ARRAY);
}

/* What the leader's report has of a view; the indexes of the log stay 0. */
static void view_of_report(const struct wire_shard_report *r, struct sched_shard_view *ret)
{
    *ret = (struct sched_shard_view){.term = r->term, .counters.messages = r->messages, .members.n = r->n};
    for (size_t i = 0; i < r->n; i++)
        ret->members.items[i] = (struct raft_member){.node = r->replicas[i].id, .role = r->replicas[i].votes ? RAFT_MEMBER_VOTER : RAFT_MEMBER_LEARNER};
}

static void write_shard(struct node *n, const struct cluster_map *map, uint32_t id, const struct standing *s, bool hash, struct pr_buf *b,
                        struct summary *sum)
{
    struct sched_shard_view v;
    uint64_t applied, value;
    bool local = sched_replicas_has(&n->replicas, id);
    if (local)
        sched_shard_view(n->replicas.of[id], &v);
    else
        view_of_report(&s->report, &v);
    pr_json(b, J_OPEN_OBJECT(NULL), J_UINT("shard", id), J_BOOL("local", local), J_BOOL("leads", v.leader), J_UINT("leader_id", s->leader),
            J_UINT("term", v.term), J_UINT("applied", v.applied), J_UINT("commit", v.raft.commit_index), J_UINT("last", v.raft.last_index),
            J_UINT("durable", v.raft.durable_index), J_UINT("log_bytes", v.raft.log_bytes), J_UINT("installs", v.raft.installs),
            J_UINT("messages", v.counters.messages), J_UINT("preferred", sched_cluster_leader_for(&map->c, id)),
            J_SLICE("leader", name_of(map, s->leader)));
    if (id == 0 && v.leader) {
        struct pr_bits moving = sched_standing_leaders_moving(n, v.balanced);
        pr_json(b, J_UINT("balanced_revision", v.balanced), J_BOOL("leaders_moving", !pr_bits_empty(&moving)));
    }
    write_group(b, map, &v);
    write_standing(map, id, s, b);
    if (hash && local && hash_of(n->replicas.of[id], &applied, &value) == 0)
        pr_json(b, J_HEX("hash", value), J_UINT("hash_applied", applied));
    pr_json(b, J_CLOSE_OBJECT);
    if (v.leader) /* of many busy shards, some always have entries on the way */
        sum->plus_one = sum->plus_one && spare(&v, s->moving ? 0 : ON_THE_WAY) >= 1;
}

void sched_api_cluster(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_buf *b = &out->body;
    bool hash = pr_http_query(req, "hash") != NULL;
    bool serves = n->replicas.end > 0, brief = pr_http_query(req, "members") != NULL;
    struct summary sum = {serves, serves};
    if (n->join == NULL) {
        pr_http_error(out, 404, "no_cluster", "this is a single node: its configuration has no cluster");
        return;
    }
    struct cluster_map *map = sched_join_known(n->join);
    uint32_t end = map == NULL ? 0 : pr_wire_shards_end(&map->c);
    struct standing *shards = pr_calloc(end + 1, sizeof *shards);
    for (uint32_t i = 0; i < end; i++) {
        sched_standing_of(n, &map->c, i, &shards[i]);
        sum.ready = sum.ready && (shards[i].leader != 0 || shards[i].life == WIRE_SHARD_RETIRED);
    }
    uint64_t id, incarnation;
    sched_join_self(n->join, &id, &incarnation);
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("node", n->node_id), J_UINT("id", id), J_HEX("incarnation", incarnation),
            J_HEX("cluster", map == NULL ? 0 : map->c.cluster_id), J_UINT("revision", map == NULL ? 0 : map->c.revision),
            J_UINT("level", map == NULL ? 0 : map->c.feature_level), J_UINT("copies", map == NULL ? 0 : map->c.copies),
            J_BOOL("placed", map != NULL && map->c.n_places > 0));
    write_members(n, map, shards, b);
    if (map != NULL)
        write_levels(n, map, b);
    pr_json(b, J_OPEN_ARRAY("shards"));
    for (uint32_t i = 0; serves && !brief && i < end; i++)
        if (shards[i].life != WIRE_SHARD_RETIRED)
            write_shard(n, map, i, &shards[i], hash, b, &sum);
    pr_free(shards);
    /* quorum_plus_one covers the groups that this node leads. */
    pr_json(b, J_CLOSE_ARRAY, J_BOOL("ready", map != NULL && sum.ready), J_BOOL("quorum_plus_one", sum.plus_one && !brief), J_CLOSE_OBJECT, J_END_LINE);
    sched_cluster_map_unref(map);
}

/* ---- changes ---- */

static int read_edit(struct node *n, json_t *body, struct admin_request *r, struct pr_http_response *out)
{
    struct wire_member pending[JOIN_PENDING_MAX];
    const char *op = json_string_value(json_object_get(body, "op"));
    const char *name = json_string_value(json_object_get(body, "name"));
    json_t *shard = json_object_get(body, "shard");
    size_t i = pr_name_index(pr_slice_str(op), sched_cluster_edit_names, CLUSTER_EDIT_NR);
    if (i == CLUSTER_EDIT_NR) {
        pr_http_error(out, 400, "bad_op", "op must be add, promote, demote, remove, replace, drain, undrain, prefer or rebalance");
        return PR_EPARSE;
    }
    r->cluster.edit.op = (enum cluster_edit_op)i;
    if (r->cluster.edit.op == CLUSTER_PREFER && (!json_is_integer(shard) || json_integer_value(shard) < 0 ||
                                         json_integer_value(shard) >= WIRE_SHARDS_MAX)) {
        pr_http_error(out, 400, "bad_shard", "shard is a number");
        return PR_EPARSE;
    }
    r->cluster.edit.shard = (uint32_t)json_integer_value(shard);
    r->cluster.edit.vote = json_is_true(json_object_get(body, "vote"));
    r->cluster.edit.name = pr_arena_dup(&r->edit_arena, pr_slice_str(name == NULL ? "" : name));
    size_t count = sched_join_pending(n->join, 0, &r->edit_arena, pending, JOIN_PENDING_MAX);
    for (size_t k = 0; k < count; k++)
        if (pr_slice_eq(pending[k].name, r->cluster.edit.name))
            r->cluster.edit.joining = pending[k];
    return 0;
}

static void run_edit(struct node *n, struct admin_request *r, struct pr_http_response *out)
{
    int rc = sched_api_edit_record(n, r, API_TIMEOUT_MS);
    if (rc == 0) {
        if (!r->dry_run)
            pr_info(n->log, "cluster_edit", PR_S("op", sched_cluster_edit_names[r->cluster.edit.op]),
                    PR_SL("node", r->cluster.edit.name), PR_U("revision", r->cluster.revision));
        pr_json(&out->body, J_OBJECT(NULL, J_UINT("revision", r->cluster.revision)), J_END_LINE);
    } else if (rc == PR_ENOTLEADER) {
        sched_api_say_leader(n, 0, out);
    } else if (rc != PR_ETIMEOUT && r->cluster.refusal != NULL) {
        pr_http_error(out, rc == PR_ENOTFOUND ? 404 : 409, rc == PR_EUNAVAIL ? "no_quorum" : "refused", "%s", r->cluster.refusal);
    } else {
        sched_api_error_reply(out, rc);
    }
}

/* The other changes copy mail, which may take hours. */
static void await_edit(struct node *n, const struct pr_http_request *req, const struct admin_cluster *c)
{
    enum cluster_edit_op op = c->edit.op;
    if (op == CLUSTER_DRAIN || op == CLUSTER_UNDRAIN || op == CLUSTER_PREFER || op == CLUSTER_REBALANCE)
        (void)sched_api_await_in_force(n, req, (struct committed_change){CHANGE_LEADERS, .record = c->revision});
}

void sched_api_cluster_edit(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    if (n->join == NULL || n->replicas.end == 0) {
        pr_http_error(out, n->join == NULL ? 404 : 503, "no_cluster", "this node is %s",
                      n->join == NULL ? "alone: its configuration has no cluster" : "without a place in a cluster");
        return;
    }
    json_t *body = sched_api_read_json(req, "op name shard vote dry_run reason", out);
    if (body == NULL)
        return;
    struct admin_request *r = sched_admin_request_new(ADMIN_CLUSTER);
    r->dry_run = json_is_true(json_object_get(body, "dry_run"));
    if (read_edit(n, body, r, out) == 0) {
        struct pr_buf act = {0}, target = {0};
        run_edit(n, r, out);
        if (out->status == 200 && !r->dry_run)
            await_edit(n, req, &r->cluster);
        pr_buf_printf(&act, "cluster %s", sched_cluster_edit_names[r->cluster.edit.op]);
        pr_buf_add(&target, r->cluster.edit.name);
        if (r->cluster.edit.op == CLUSTER_PREFER)
            pr_buf_printf(&target, " for shard %u", r->cluster.edit.shard);
        if (!r->dry_run)
            sched_api_audit(n, req, pr_buf_cstr(&act), pr_buf_slice(&target),
                            pr_slice_str(pr_tree_text(body, "reason")), out->status);
        pr_buf_fini(&act);
        pr_buf_fini(&target);
    }
    sched_admin_request_unref(r);
    json_decref(body);
}
