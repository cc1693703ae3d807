#include "scheduler/api/gather.h"

#include <stdio.h>

#include "common/base/array.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"

enum { ROUNDS = 3 };

bool sched_gather_is_asked(const struct pr_http_request *req, struct pr_bits *ret_shards)
{
    const char *text = pr_http_query(req, "shards");
    if (pr_bits_parse(pr_slice_str(text), ret_shards) != 0)
        *ret_shards = (struct pr_bits){0};
    return text != NULL;
}

void sched_gather_say_covered(const struct pr_bits *shards, uint32_t end, struct pr_http_response *out)
{
    char text[PR_BITS_TEXT];
    pr_bits_format(shards, text);
    out->mark = "Postrider-Shards";
    (void)snprintf(out->mark_value, sizeof out->mark_value, "%s/%u", text, end);
}

void sched_gather_write_shards(const char *key, const struct pr_bits *shards, struct pr_buf *b)
{
    pr_json(b, J_OPEN_ARRAY(key));
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        pr_json(b, J_IF(pr_bits_has(shards, i), J_UINT(NULL, i)));
    pr_json(b, J_CLOSE_ARRAY);
}

struct pr_bits sched_gather_uncovered(const struct pr_bits *covered, uint32_t end)
{
    struct pr_bits missing = {0};
    for (uint32_t i = 0; i < end; i++)
        if (!pr_bits_has(covered, i))
            pr_bits_add(&missing, i);
    return missing;
}

struct gathering {
    struct node *node;
    const struct pr_http_request *req;
    const struct gather_wish *wish;
    const struct wire_cluster *c;
    struct pr_bits covered;
    struct pr_bits tried[WIRE_MEMBERS_MAX]; /* the shards that each member was asked for */
};

/* The index of the member to ask next; SIZE_MAX: nobody is left. */
static size_t whom_to_ask(const struct gathering *g, uint32_t shard)
{
    uint64_t leader = sched_api_leader_of(g->node, shard);
    size_t best = SIZE_MAX;
    for (size_t i = 0; i < g->c->n; i++) {
        const struct wire_member *m = &g->c->members[i];
        if (pr_bits_has(&g->tried[i], shard) || pr_slice_eq_str(m->name, g->node->node_id))
            continue;
        if (m->id == leader)
            return i;
        if (g->wish->any_replica && best == SIZE_MAX && sched_cluster_replica_of(g->c, shard, m->id) != 0 &&
            sched_directory_node(g->node->directory, m->id, pr_clock_now().mono).silent_ms <= DIRECTORY_FRESH_MS)
            best = i;
    }
    return best;
}

static struct forward *ask_for(const struct gathering *g, const struct wire_member *m, const struct pr_bits *shards)
{
    struct forward *f = pr_new(struct forward);
    struct pr_slice path = g->wish->target;
    struct pr_buf target = {0};
    char text[PR_BITS_TEXT];
    pr_bits_format(shards, text);
    pr_buf_printf(&target, "%.*s%cshards=%s", PR_SLICE_ARG(path), pr_slice_find(path, '?') == SIZE_MAX ? '?' : '&',
                  text);
    const struct forward_wish wish = {.node = m->name,
                                      .method = PR_SLICE_LIT("GET"),
                                      .target = pr_buf_slice(&target),
                                      .last = true,
                                      .for_node = g->wish->for_node,
                                      .same_version = g->wish->same_version};
    sched_forward_start(f, g->node, g->req, &wish);
    pr_buf_fini(&target);
    return f;
}

static void gather_round(struct gathering *g, struct gathered *ret)
{
    struct pr_bits shards[WIRE_MEMBERS_MAX] = {0};
    bool wanted[WIRE_MEMBERS_MAX] = {0};
    struct forward *asked[WIRE_MEMBERS_MAX] = {0};
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        size_t i = pr_bits_has(&g->wish->shards, s) && !pr_bits_has(&g->covered, s) ? whom_to_ask(g, s) : SIZE_MAX;
        if (i == SIZE_MAX)
            continue;
        wanted[i] = true;
        pr_bits_add(&shards[i], s);
        pr_bits_add(&g->tried[i], s);
    }
    for (size_t i = 0; i < g->c->n; i++)
        asked[i] = wanted[i] ? ask_for(g, &g->c->members[i], &shards[i]) : NULL;
    for (size_t i = 0; i < g->c->n; i++) {
        if (asked[i] == NULL)
            continue;
        sched_forward_wait(asked[i], g->req);
        struct http_answer *answer = &asked[i]->pending.answer;
        if (answer->status != 200 || answer->n_shards == 0) {
            sched_forward_fini(asked[i]);
            pr_free(asked[i]);
            continue;
        }
        pr_bits_keep(&answer->shards, &shards[i]);
        pr_bits_add_all(&g->covered, &answer->shards);
        PR_ARRAY_GROW(ret->parts, ret->n, ret->cap, 8);
        ret->parts[ret->n++] = asked[i];
    }
}

void sched_gather_shards(struct node *n, const struct pr_http_request *req, const struct gather_wish *w,
                         struct gathered *ret)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    struct gathering g = {.node = n, .req = req, .wish = w, .c = map == NULL ? NULL : &map->c};
    *ret = (struct gathered){0};
    for (unsigned i = 0; map != NULL && i < ROUNDS; i++)
        gather_round(&g, ret);
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        if (pr_bits_has(&w->shards, s) && !pr_bits_has(&g.covered, s))
            pr_bits_add(&ret->missing, s);
    sched_cluster_map_unref(map);
}

void sched_gather_fini(struct gathered *g)
{
    for (size_t i = 0; i < g->n; i++) {
        sched_forward_fini(g->parts[i]);
        pr_free(g->parts[i]);
    }
    pr_free(g->parts);
    *g = (struct gathered){0};
}
