#include "scheduler/api/log/log_parts.h"

#include "common/base/json.h"
#include "scheduler/api/api.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/stats/reported.h"

enum { LAG_MAX = 1000 /* log entries by which a follower may be behind while mail flows */ };

/* ---- the form of parts ---- */

void sched_log_part_add(uint32_t shard, const uint64_t *numbers, size_t n, struct pr_slice rest, struct pr_buf *out)
{
    pr_buf_le32(out, shard);
    pr_buf_le32(out, (uint32_t)(sizeof(uint32_t) + n * sizeof *numbers + rest.len));
    pr_buf_le32(out, (uint32_t)n);
    for (size_t i = 0; i < n; i++)
        pr_buf_le64(out, numbers[i]);
    pr_buf_add(out, rest);
}

/* Another version may have more numbers, or fewer. */
struct pr_slice sched_log_part_open(struct pr_slice part, uint64_t *ret_numbers, size_t n)
{
    uint32_t count = 0;
    uint64_t number = 0;
    memset(ret_numbers, 0, n * sizeof *ret_numbers);
    if (pr_get_le32(&part, &count) != 0)
        return (struct pr_slice){0};
    for (size_t i = 0; i < count && pr_get_le64(&part, &number) == 0; i++)
        if (i < n)
            ret_numbers[i] = number;
    return part;
}

void sched_log_item_add(const struct log_item *item, struct pr_buf *out)
{
    pr_buf_le64(out, item->number);
    pr_buf_le64(out, item->time_ms);
    pr_buf_len32(out, item->json);
}

struct log_item sched_log_item_next(struct pr_slice *in)
{
    struct log_item item;
    bool whole =
        pr_get_le64(in, &item.number) == 0 && pr_get_le64(in, &item.time_ms) == 0 && pr_get_len32(in, &item.json) == 0;
    return whole ? item : (struct log_item){0};
}

static void take(struct pr_slice in, struct log_parts *p)
{
    uint32_t shard = 0;
    struct pr_slice part;
    while (pr_get_le32(&in, &shard) == 0 && pr_get_len32(&in, &part) == 0)
        if (shard < WIRE_SHARDS_MAX) {
            p->of[shard] = part;
            pr_bits_add(&p->have, shard);
        }
}

bool sched_log_is_repeat(struct shard *s, const struct event *e)
{
    const bool is_report =
        e->kind == MAIL_EVENT_BOUNCED_LATER || e->kind == MAIL_EVENT_COMPLAINED || e->kind == MAIL_EVENT_UNSUBSCRIBED;
    if (pr_mail_event_is_read(e->kind))
        return (e->marks & MAIL_FIRST) == 0;
    return is_report && sched_stats_reported(sched_shard_stage(s), sched_shard_event_index(s), e).before;
}

/* ---- who reads them ---- */

bool sched_log_is_behind(struct node *n, uint32_t shard)
{
    struct sched_shard_view v;
    sched_shard_view(n->replicas.of[shard], &v);
    return !sched_api_holds(n, shard) && (v.leader_id == 0 || v.raft.group_commit > v.applied + LAG_MAX);
}

static struct pr_bits readable(struct node *n, const struct pr_bits *wanted, bool current)
{
    struct pr_bits here = {0};
    REPLICAS_EACH (i, &n->replicas)
        if (pr_bits_has(wanted, i) && !sched_shard_is_lost(n->replicas.of[i]) &&
            (!current || (sched_api_can_read(n, i) && !sched_log_is_behind(n, i))))
            pr_bits_add(&here, i);
    return here;
}

bool sched_log_parts_serve(struct node *n, const struct pr_http_request *req, struct log_reader reader,
                           struct pr_http_response *out)
{
    struct pr_bits asked;
    struct log_parts made = {0};
    if (!sched_gather_is_asked(req, &asked))
        return false;
    struct pr_bits here = readable(n, &asked, false);
    (void)reader.read(reader.data, &here, &out->body);
    take(pr_buf_slice(&out->body), &made);
    out->content_type = "application/octet-stream";
    sched_gather_say_covered(&made.have, n->replicas.end, out);
    return true;
}

static struct pr_bits lacking(const struct pr_bits *wanted, const struct pr_bits *have)
{
    struct pr_bits rest = {0};
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (pr_bits_has(wanted, i) && !pr_bits_has(have, i))
            pr_bits_add(&rest, i);
    return rest;
}

static int read_here(struct log_reader reader, struct pr_bits shards, struct pr_buf *into, struct log_parts *p)
{
    int rc = reader.read(reader.data, &shards, into);
    take(pr_buf_slice(into), p);
    return rc;
}

static void ask_others(struct node *n, const struct pr_http_request *req, struct pr_slice target, struct pr_bits shards,
                       struct log_parts *p)
{
    const struct gather_wish wish = {.shards = shards,
                                     .target = target.len > 0 ? target : pr_http_target(req),
                                     .any_replica = true,
                                     .same_version = target.len > 0};
    sched_gather_shards(n, req, &wish, &p->others);
    for (size_t i = 0; i < p->others.n; i++)
        take(pr_buf_slice(&p->others.parts[i]->pending.answer.body), p);
}

struct pr_bits sched_log_shards_below(uint32_t end)
{
    struct pr_bits shards = {0};
    for (uint32_t i = 0; i < end; i++)
        pr_bits_add(&shards, i);
    return shards;
}

int sched_log_parts_read(struct node *n, const struct pr_http_request *req, struct pr_slice target,
                         struct log_reader reader, struct pr_bits shards, struct log_parts *ret)
{
    struct pr_bits retired = sched_api_retired(n), wanted = {0}, here = {0};
    int rc = 0;
    *ret = (struct log_parts){0};
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        if (!pr_bits_has(&shards, i))
            continue;
        if (!pr_bits_has(&retired, i))
            pr_bits_add(&wanted, i);
        if (sched_replicas_has(&n->replicas, i))
            pr_bits_add(&here, i);
    }
    if (!sched_node_has_places(n)) {
        rc = read_here(reader, here, &ret->own[0], ret);
    } else {
        (void)read_here(reader, readable(n, &wanted, true), &ret->own[0], ret);
        ask_others(n, req, target, lacking(&wanted, &ret->have), ret);
        struct pr_bits rest = lacking(&wanted, &ret->have);
        (void)read_here(reader, readable(n, &rest, false), &ret->own[1], ret); /* better late than not at all */
    }
    pr_bits_keep(&ret->have, &wanted);
    ret->missing = lacking(&wanted, &ret->have);
    return rc;
}

void sched_log_parts_fini(struct log_parts *p)
{
    pr_buf_fini(&p->own[0]);
    pr_buf_fini(&p->own[1]);
    sched_gather_fini(&p->others);
}

void sched_log_write_missing(const struct pr_bits *missing, struct pr_buf *b)
{
    if (memcmp(missing, &(struct pr_bits){0}, sizeof *missing) != 0)
        sched_gather_write_shards("missing_shards", missing, b);
}

int sched_log_parse_position(struct node *n, struct pr_slice text, struct event_position *ret)
{
    uint32_t end = n->replicas.end;
    PR_TRY(sched_position_parse(text, n->replicas.homes, sched_node_has_places(n) ? WIRE_SHARDS_MAX : end, ret));
    for (uint32_t i = ret->n; i < WIRE_SHARDS_MAX; i++)
        ret->next[i] = 1;
    ret->n = PR_MAX(ret->n, end);
    return 0;
}
