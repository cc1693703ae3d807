/* Every node tells the positions of all consumers; only those where a consumer runs know its errors. */

#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/json/tree.h"
#include "scheduler/api/api.h"
#include "scheduler/api/log/log_parts.h"
#include "scheduler/events/shard_position.h"

/* ---- where they stand in each shard ---- */

struct placing {
    struct event_node node;
    uint32_t shard;
    struct pr_buf part;
};

static void add_place(void *data, const struct consumer_status *s)
{
    struct placing *p = data;
    struct consumer_place place = sched_consumer_place(&p->node, s->name, p->shard);
    const uint64_t numbers[] = {place.next, place.behind, place.lag_ms, place.missed};
    pr_buf_len16(&p->part, pr_slice_str(s->name));
    for (size_t i = 0; i < PR_ARRAY_LEN(numbers); i++)
        pr_buf_le64(&p->part, numbers[i]);
}

static int read_places(void *data, const struct pr_bits *shards, struct pr_buf *out)
{
    struct node *n = data;
    struct placing p = {.node = sched_node_events(n)};
    for (p.shard = 0; p.shard < WIRE_SHARDS_MAX; p.shard++) {
        if (!pr_bits_has(shards, p.shard))
            continue;
        pr_buf_clear(&p.part);
        sched_consumers_each(n->consumers, add_place, &p);
        sched_log_part_add(p.shard, NULL, 0, pr_buf_slice(&p.part), out);
    }
    pr_buf_fini(&p.part);
    return 0;
}

static bool find_place(struct pr_slice part, const char *name, struct consumer_place *ret)
{
    struct pr_slice in = sched_log_part_open(part, &(uint64_t){0}, 0), have;
    while (pr_get_len16(&in, &have) == 0 && pr_get_le64(&in, &ret->next) == 0 && pr_get_le64(&in, &ret->behind) == 0 &&
           pr_get_le64(&in, &ret->lag_ms) == 0 && pr_get_le64(&in, &ret->missed) == 0)
        if (pr_slice_eq_str(have, name))
            return true;
    return false;
}

struct listing {
    struct node *node;
    const struct pr_http_request *req;
    struct pr_buf *out;
    uint32_t end; /* 0: the parts have not been read */
    struct log_parts parts;
};

struct standing {
    struct event_position position; /* n is 0 before the first start */
    struct consumer_place sum;
    struct pr_bits missing; /* also those whose node does not have this consumer */
};

static struct standing standing_of(struct listing *l, const char *name)
{
    if (l->end == 0) {
        l->end = l->node->replicas.end;
        (void)!sched_log_parts_read(l->node, l->req, PR_SLICE_LIT("/api/v1/consumers"), (struct log_reader){read_places, l->node},
                                    sched_log_shards_below(l->end), &l->parts);
    }
    struct standing s = {.missing = l->parts.missing};
    for (uint32_t i = 0; i < l->end; i++) {
        struct consumer_place place;
        if (!pr_bits_has(&l->parts.have, i))
            continue;
        if (!find_place(l->parts.of[i], name, &place)) {
            pr_bits_add(&s.missing, i);
            continue;
        }
        sched_consumer_place_add(&s.sum, place);
        s.position.next[i] = place.next;
        s.position.n = place.next != 0 ? l->end : s.position.n;
    }
    return s;
}

/* ---- the list ---- */

static void write_position(const char *key, const struct event_position *p, struct pr_buf *b)
{
    size_t begin = pr_json_begin_string(b, key);
    sched_position_format(p, b);
    pr_json_end_string(b, begin);
}

static void on_consumer(void *data, const struct consumer_status *s)
{
    static const char *const types[PR_CONSUMER_TYPE_NR] = {"file", "webhook", "kafka"};
    struct listing *l = data;
    struct pr_buf *b = l->out;
    struct standing at = standing_of(l, s->name);
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("name", s->name), J_STR("type", types[s->type]), J_STR("target", s->target),
            J_STR("state", !s->here ? "elsewhere" : s->failing ? "failing" : "running"), J_UINT("shard", s->home));
    write_position("position", &at.position, b);
    pr_json(b, J_UINT("behind", at.sum.behind), J_UINT("lag_ms", at.sum.lag_ms), J_UINT("missed", at.sum.missed));
    sched_log_write_missing(&at.missing, b);
    if (s->here)
        pr_json(b, J_UINT("sent", s->counts.sent), J_UINT("failures", s->counts.failures), J_STR("node", l->node->node_id));
    if (s->here && s->error_ms != 0)
        pr_json(b, J_UINT("error_ms", s->error_ms), J_STR("error", s->error));
    pr_json(b, J_CLOSE_OBJECT);
}

void sched_api_consumers(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct listing l = {.node = n, .req = req, .out = &out->body};
    if (sched_log_parts_serve(n, req, (struct log_reader){read_places, n}, out))
        return;
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("consumers"));
    sched_consumers_each(n->consumers, on_consumer, &l);
    sched_log_parts_fini(&l.parts);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

/* ---- moving one ---- */

/* PR_EPARSE; PR_ERANGE: beyond the end of the log, where it would skip events that are yet to come. */
static int wanted_position(struct node *n, const struct pr_http_request *req, const json_t *body, struct event_position *ret, struct pr_bits *ret_missing)
{
    const char *to = pr_tree_text(body, "to");
    const json_t *ago = json_object_get(body, "ago_ms");
    bool now = strcmp(to, "now") == 0;
    if (ago != NULL && (!json_is_integer(ago) || json_integer_value(ago) < 0 || to[0] != '\0'))
        return PR_EPARSE;
    if (ago != NULL || now)
        *ret = sched_position_ago(n->replicas.end, (uint64_t)json_integer_value(ago));
    else if (strcmp(to, "oldest") == 0)
        *ret = sched_position_all(n->replicas.end, POSITION_OLDEST);
    else
        PR_TRY(sched_log_parse_position(n, pr_slice_str(to), ret));
    return ret->n > n->replicas.end ? PR_ERANGE : sched_log_resolve(n, req, now, ret, ret_missing);
}

static void write_move(const struct event_position *from, const struct event_position *to, const struct pr_bits *missing, struct pr_buf *b)
{
    uint64_t skipped = 0, repeated = 0;
    for (uint32_t i = 0; i < from->n && i < to->n; i++) {
        if (from->next[i] == 0 || pr_bits_has(missing, i))
            continue;
        skipped += to->next[i] - PR_MIN(from->next[i], to->next[i]);
        repeated += from->next[i] - PR_MIN(from->next[i], to->next[i]);
    }
    pr_json(b, J_OPEN_OBJECT(NULL));
    write_position("before", from, b);
    write_position("position", to, b);
    sched_log_write_missing(missing, b);
    pr_json(b, J_UINT("skipped", skipped), J_UINT("repeated", repeated), J_CLOSE_OBJECT, J_END_LINE);
}

static void move(struct node *n, const struct pr_http_request *req, const json_t *body, const char *name, struct pr_http_response *out)
{
    struct replicas *shards = &n->replicas;
    uint32_t home = sched_position_home(name, shards->homes);
    bool dry_run = json_is_true(json_object_get(body, "dry_run"));
    struct event_node events = sched_node_events(n);
    struct consumer_order order;
    struct listing l = {.node = n, .req = req};
    struct event_position from = {0}, to;
    struct pr_bits missing = {0};
    bool can = sched_api_holds(n, home) || sched_consumer_by_shard(&events, name, &order);
    int rc = can ? wanted_position(n, req, body, &to, &missing) : PR_ENOTLEADER;
    if (rc == 0)
        from = standing_of(&l, name).position;
    sched_log_parts_fini(&l.parts);
    if (rc == 0 && !dry_run)
        rc = sched_consumers_move(n->consumers, name, &to);
    if (rc == 0)
        write_move(&from, &to, &missing, &out->body);
    else if (rc == PR_EPARSE)
        pr_http_error(out, 400, "invalid", "the target must be oldest, now, a time ago, or a position with one number for each of the %u shards", shards->end);
    else if (rc == PR_ERANGE)
        pr_http_error(out, 400, "invalid", "this position is beyond the end of the log");
    else if (rc == PR_ENOTLEADER && n->join != NULL)
        sched_api_say_leader(n, home, out);
    else
        sched_api_error_reply(out, rc);
    if (rc == 0 && !dry_run) {
        struct pr_buf target = {0};
        pr_buf_printf(&target, "%s from ", name);
        sched_position_format(&from, &target);
        pr_buf_str(&target, " to ");
        sched_position_format(&to, &target);
        sched_api_audit(n, req, "move consumer", pr_buf_slice(&target), pr_slice_str(pr_tree_text(body, "reason")), out->status);
        pr_buf_fini(&target);
    }
}

void sched_api_consumer_move(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    json_t *body = sched_api_read_json(req, "name to ago_ms dry_run reason", out);
    if (body == NULL)
        return;
    const char *name = pr_tree_text(body, "name");
    if (name[0] == '\0')
        pr_http_error(out, 400, "invalid", "like {\"name\": \"billing\", \"to\": \"oldest\"}");
    else if (n->consumers == NULL)
        sched_api_error_reply(out, PR_EAGAIN);
    else if (sched_consumers_move(n->consumers, name, NULL) != 0)
        pr_http_error(out, 404, "not_found", "events.consumers has no consumer of this name");
    else
        move(n, req, body, name, out);
    json_decref(body);
}
