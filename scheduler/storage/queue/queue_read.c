/* queue_read.c - single reads and scans over the merged view of stage and store.
 *
 * A scan copies a few rows into an arena under the lock, releases it, and passes the rows on; the next step continues
 * after the last key seen. */
#include "scheduler/storage/queue/queue_read.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/records.h"
#include "common/wire/messages.h"

/* ---------------------------------------------------------------------------------------------------------- points */

/* Copies a row into the arena. The caller holds the lock. */
static int fetch(struct stage *s, enum kv_cf cf, struct key k, struct pr_arena *arena, struct pr_slice *ret)
{
    struct pr_slice row;
    int err = pr_stage_peek(s, cf, key_slice(&k), &row);
    if (err == 0)
        *ret = pr_arena_dup(arena, row);
    return err;
}

struct qread_msg pr_qread_msg_of(uint64_t msg_id, const struct rec_msg *m)
{
    return (struct qread_msg){
        .msg_id = msg_id,
        .held = m->held,
        .n_held = m->n_held,
        .delay_warned = m->delay_warned,
        .kind = m->kind,
        .class_ = m->class_,
        .tenant = m->tenant,
        .pool = m->pool,
        .envelope = m->envelope,
        .received_ms = m->received_ms,
        .expiry_ms = m->expiry_ms,
        .check_ms = m->check_ms,
        .size_bytes = m->size_bytes,
        .body_id = m->body_id,
        .n_chunks = m->n_chunks,
        .packed_with = m->packed_with,
        .reader_key = m->reader_key,
        .stored_bytes = m->stored_bytes,
        .n_groups = m->n_groups,
        .groups_left = m->groups_left,
        .groups_unreported = m->groups_unreported,
    };
}

static int to_msg(uint64_t msg_id, struct pr_slice row, struct qread_msg *ret)
{
    struct rec_msg m;
    PR_TRY(pr_rec_msg_decode(row, &m));
    *ret = pr_qread_msg_of(msg_id, &m);
    return 0;
}

static int to_group(uint64_t msg_id, uint16_t group, bool leased, struct pr_slice row, struct pr_arena *arena,
                    struct pr_qread_group *ret)
{
    struct rec_group g;
    PR_TRY(pr_rec_group_decode(row, arena, &g));
    *ret = (struct pr_qread_group){
        .msg_id = msg_id,
        .group = group,
        .flow_id = g.flow_id,
        .parked = g.parked,
        .leased = leased,
        .due_ms = g.due_ms,
        .attempt = g.attempt,
        .n_rcpts = g.n_rcpts,
        .n_pending = g.n_pending,
        .n_unreported = g.n_unreported,
        .domain = g.domain,
        .encoded = g.encoded,
        .signed_as = g.signed_as,
        .rcpts = g.rcpts,
    };
    return 0;
}

/* The caller holds the lock. */
static int fetch_group(struct stage *s, uint64_t msg_id, uint16_t group, struct pr_arena *arena,
                       struct pr_qread_group *ret)
{
    struct pr_slice row, lease;
    struct key k = pr_key_lease(msg_id, group);
    int leased = pr_stage_peek(s, KV_LEASE, key_slice(&k), &lease);
    if (leased != 0 && leased != PR_ENOTFOUND)
        return leased;
    int err = fetch(s, KV_RCPT, pr_key_rcpt(msg_id, group), arena, &row);
    return err == 0 ? to_group(msg_id, group, leased == 0, row, arena, ret) : err;
}

static int fetch_msg(struct stage *s, uint64_t msg_id, struct pr_arena *arena, struct qread_msg *ret)
{
    struct pr_slice row;
    int err = fetch(s, KV_MSG, pr_key_msg(msg_id), arena, &row);
    return err == 0 ? to_msg(msg_id, row, ret) : err;
}

int pr_qread_message(struct stage *s, uint64_t msg_id, struct pr_arena *arena, struct qread_msg *ret)
{
    pr_stage_lock(s);
    int err = fetch_msg(s, msg_id, arena, ret);
    pr_stage_unlock(s);
    return err;
}

int pr_qread_group(struct stage *s, uint64_t msg_id, uint16_t group, struct pr_arena *arena, struct pr_qread_group *ret)
{
    pr_stage_lock(s);
    int err = fetch_group(s, msg_id, group, arena, ret);
    pr_stage_unlock(s);
    return err;
}

static int to_lease(uint64_t msg_id, uint16_t group, struct pr_slice row, struct pr_qread_lease *ret)
{
    struct rec_lease l;
    PR_TRY(pr_rec_lease_decode(row, &l));
    *ret = (struct pr_qread_lease){
        .msg_id = msg_id,
        .group = group,
        .attempt_id = l.attempt_id,
        .attempt = l.attempt,
        .node_id = l.node_id,
        .boot_id = l.boot_id,
        .lane = l.lane,
        .issued_ms = l.issued_ms,
    };
    return 0;
}

int pr_qread_lease(struct stage *s, uint64_t msg_id, uint16_t group, struct pr_arena *arena, struct pr_qread_lease *ret)
{
    struct pr_slice row;
    pr_stage_lock(s);
    int err = fetch(s, KV_LEASE, pr_key_lease(msg_id, group), arena, &row);
    pr_stage_unlock(s);
    return err == 0 ? to_lease(msg_id, group, row, ret) : err;
}

int pr_qread_upload(struct stage *s, uint64_t body_id, struct pr_arena *arena, struct pr_slice *ret_packed_with)
{
    struct pr_slice row;
    struct rec_upload u;
    pr_stage_lock(s);
    int err = fetch(s, KV_META, pr_key_upload(body_id), arena, &row);
    pr_stage_unlock(s);
    PR_TRY(err);
    PR_TRY(pr_rec_upload_decode(row, &u));
    *ret_packed_with = u.packed_with;
    return 0;
}

int pr_qread_body(struct stage *s, uint64_t body_id, uint32_t chunk, struct pr_buf *out)
{
    struct key k = pr_key_body(body_id, chunk);
    struct pr_slice row;
    pr_stage_lock(s);
    int err = pr_stage_peek(s, KV_BODY, key_slice(&k), &row);
    if (err == 0)
        pr_buf_add(out, row);
    pr_stage_unlock(s);
    return err;
}

struct pr_shared *pr_qread_body_shared(struct stage *s, uint64_t body_id, uint32_t chunk)
{
    struct key k = pr_key_body(body_id, chunk);
    pr_stage_lock(s);
    struct pr_shared *body = pr_stage_shared_body(s, key_slice(&k));
    pr_stage_unlock(s);
    return body;
}

void pr_qread_keep(struct stage *s, uint64_t msg_id, uint16_t group)
{
    struct key msg = pr_key_msg(msg_id), rcpt = pr_key_rcpt(msg_id, group);
    struct pr_slice row;
    pr_stage_lock(s);
    if (pr_stage_get(s, KV_MSG, key_slice(&msg), &row) == 0)
        (void)!pr_stage_get(s, KV_RCPT, key_slice(&rcpt), &row); /* who reads it next hears of an error */
    pr_stage_unlock(s);
}

static int fetch_job(struct stage *s, uint64_t msg_id, uint16_t group, size_t body_max, struct pr_arena *arena,
                     struct pr_buf *body, struct pr_qread_job *ret)
{
    int err = fetch_msg(s, msg_id, arena, &ret->msg);
    if (err == 0)
        err = fetch_group(s, msg_id, group, arena, &ret->group);
    if (err != 0 || body == NULL || ret->msg.n_chunks != 1 || ret->msg.size_bytes > body_max)
        return err;
    struct pr_slice row;
    struct key k = pr_key_body(ret->msg.body_id, 0);
    err = pr_stage_peek(s, KV_BODY, key_slice(&k), &row);
    if (err == 0 && row.len <= body_max) {
        ret->shared = row.len < PR_SHARED_MIN ? NULL : pr_stage_shared_body(s, key_slice(&k));
        if (ret->shared == NULL)
            pr_buf_add(body, row);
        ret->inlined = true;
    }
    return err;
}

int pr_qread_job(struct stage *s, uint64_t msg_id, uint16_t group, size_t body_max, struct pr_arena *arena,
                 struct pr_buf *body, struct pr_qread_job *ret)
{
    ret->inlined = false;
    ret->shared = NULL;
    pr_stage_lock(s);
    int err = fetch_job(s, msg_id, group, body_max, arena, body, ret);
    pr_stage_unlock(s);
    return err;
}

/* ------------------------------------------------------------------------------------------------- status of rcpts */

int pr_qread_group_decode(const struct pr_qread_group *g, struct pr_arena *arena, struct mail_group *ret)
{
    int err = pr_wire_group_decode(g->encoded, arena, ret);
    if (err != 0 || g->rcpts == NULL)
        return err;
    if (ret->n_rcpts != g->n_rcpts)
        return PR_ECORRUPT;
    for (uint32_t i = 0; i < g->n_rcpts; i++) {
        struct mail_rcpt *to = &ret->rcpts[i];
        const struct qread_rcpt *from = &g->rcpts[i];
        to->status = from->status;
        to->reported = from->reported;
        to->code = from->code;
        to->enhanced = from->enhanced;
        to->diagnostic = from->diagnostic;
        to->remote = from->remote;
    }
    return 0;
}

static bool is_marked(const struct qread_rcpt *r) { return r->held || r->resting || r->deleted; }

/* A job needs a recipient. If the last one was marked after the job was issued, the leader takes the job back. */
static void leave_out_marked(const struct pr_qread_group *g, struct mail_group *job)
{
    uint32_t marked = 0;
    for (uint32_t i = 0; i < g->n_rcpts; i++)
        marked += is_marked(&g->rcpts[i]);
    for (uint32_t i = 0; marked > 0 && marked < g->n_pending && i < g->n_rcpts; i++)
        if (is_marked(&g->rcpts[i]))
            job->rcpts[i].status = MAIL_RCPT_FAILED;
}

int pr_qread_group_encode(const struct pr_qread_group *g, struct pr_arena *arena, struct pr_buf *out)
{
    if (g->rcpts == NULL) {
        pr_buf_add(out, g->encoded);
        return 0;
    }
    struct mail_group decoded;
    PR_TRY(pr_qread_group_decode(g, arena, &decoded));
    leave_out_marked(g, &decoded);
    pr_wire_group_encode(&decoded, out);
    return 0;
}

/* ----------------------------------------------------------------------------------------------------------- scans */

int pr_qread_rows(struct stage *s, enum kv_cf cf, struct pr_slice from, struct pr_slice upper, size_t max, struct pr_arena *arena,
                  struct qread_row *rows, size_t *ret_n)
{
    size_t n = 0;
    pr_stage_lock(s);
    struct stage_iter *it = pr_stage_iter_new(s, cf, from, upper);
    for (; n < max && pr_stage_iter_valid(it); pr_stage_iter_next(it), n++) {
        rows[n].key = pr_arena_dup(arena, pr_stage_iter_key(it));
        rows[n].value = pr_arena_dup(arena, pr_stage_iter_value(it));
    }
    int err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    pr_stage_unlock(s);
    *ret_n = n;
    return err;
}

/* The smallest key above k. */
static struct key after(struct pr_slice k)
{
    struct key next = {0};
    size_t n = PR_MIN(k.len, (size_t)KEY_MAX - 1);
    memcpy(next.bytes, k.ptr, n);
    next.len = (uint8_t)(n + 1);
    return next;
}

enum verdict { GO_ON, STOP };
typedef int (*row_fn)(void *ctx, const struct qread_row *row, struct pr_arena *arena, enum verdict *ret);

/* Calls fn for the rows of [*from, upper) until it says STOP or max rows were seen. Sets *from to just after the last
 * row seen, and *ret_more to false if the end was reached. */
static int scan(struct stage *s, enum kv_cf cf, struct key *from, struct pr_slice upper, uint32_t max, row_fn fn,
                void *ctx, bool *ret_more)
{
    uint32_t seen = 0;
    *ret_more = true;
    while (seen < max) {
        struct qread_row rows[QREAD_STEP];
        struct pr_arena arena = {0};
        size_t want = PR_MIN((size_t)QREAD_STEP, (size_t)(max - seen)), n;
        int err = pr_qread_rows(s, cf, key_slice(from), upper, want, &arena, rows, &n);
        enum verdict verdict = GO_ON;
        for (size_t i = 0; err == 0 && verdict == GO_ON && i < n; i++, seen++) {
            *from = after(rows[i].key);
            err = fn(ctx, &rows[i], &arena, &verdict);
        }
        pr_arena_fini(&arena);
        if (err != 0 || verdict == STOP)
            return err;
        if (n < want) {
            *ret_more = false;
            return 0;
        }
    }
    return 0;
}

struct messages_ctx {
    qread_msg_fn fn;
    void *data;
    uint64_t last;
};

static int on_message(void *ctx, const struct qread_row *row, struct pr_arena *arena, enum verdict *ret)
{
    (void)arena;
    struct messages_ctx *c = ctx;
    struct qread_msg m;
    int err = pr_key_msg_parse(row->key, &c->last);
    if (err == 0)
        err = to_msg(c->last, row->value, &m);
    if (err == 0 && !c->fn(c->data, &m))
        *ret = STOP;
    return err;
}

int pr_qread_messages(struct stage *s, uint64_t *cursor, uint32_t max_rows, qread_msg_fn on_row, void *data,
                      bool *ret_more)
{
    *ret_more = false;
    if (*cursor == UINT64_MAX)
        return 0;
    struct messages_ctx ctx = {.fn = on_row, .data = data, .last = *cursor};
    struct key from = pr_key_msg(*cursor + 1);
    int err = scan(s, KV_MSG, &from, PR_SLICE_LIT(""), max_rows, on_message, &ctx, ret_more);
    *cursor = ctx.last;
    return err;
}

struct groups_ctx {
    struct stage *stage;
    qread_group_fn fn;
    void *data;
};

static int on_group(void *ctx, const struct qread_row *row, struct pr_arena *arena, enum verdict *ret)
{
    struct groups_ctx *c = ctx;
    uint64_t msg_id;
    uint16_t group;
    struct pr_qread_group g;
    PR_TRY(pr_key_group_parse(row->key, &msg_id, &group));
    struct key k = pr_key_lease(msg_id, group);
    struct pr_slice lease;
    int leased = PR_ENOTFOUND;
    if (c->stage != NULL) {
        pr_stage_lock(c->stage);
        leased = pr_stage_peek(c->stage, KV_LEASE, key_slice(&k), &lease);
        pr_stage_unlock(c->stage);
    }
    if (leased != 0 && leased != PR_ENOTFOUND)
        return leased;
    int err = to_group(msg_id, group, leased == 0, row->value, arena, &g);
    if (err == 0 && !c->fn(c->data, &g))
        *ret = STOP;
    return err;
}

/* The keys of both families begin with the message's id. */
static int scan_ids(struct stage *s, enum kv_cf cf, uint64_t after, uint64_t last, row_fn fn, void *ctx)
{
    struct key from = pr_key_msg(after + 1), upper = pr_key_msg(last + 1);
    bool more;
    if (after >= last)
        return 0;
    return scan(s, cf, &from, last == UINT64_MAX ? PR_SLICE_LIT("") : key_slice(&upper), UINT32_MAX, fn, ctx, &more);
}

int pr_qread_groups(struct stage *s, uint64_t msg_id, qread_group_fn on_row, void *data)
{
    return scan_ids(s, KV_RCPT, msg_id - 1, msg_id, on_group, &(struct groups_ctx){s, on_row, data});
}

int pr_qread_messages_between(struct stage *s, uint64_t after, uint64_t last, qread_msg_fn on_row, void *data)
{
    return scan_ids(s, KV_MSG, after, last, on_message, &(struct messages_ctx){.fn = on_row, .data = data});
}

int pr_qread_groups_between(struct stage *s, uint64_t after, uint64_t last, qread_group_fn on_row, void *data)
{
    return scan_ids(s, KV_RCPT, after, last, on_group, &(struct groups_ctx){.fn = on_row, .data = data});
}

/* -------------------------------------------------------------------------------------------------------- schedule */

struct sched_ctx {
    qread_row_fn fn;
    void *data;
    uint64_t until_ms, next_due;
    uint32_t handed, max;
    bool past; /* there is a row that was not passed on */
    struct qread_sched_cursor cursor;
};

static int on_sched(void *ctx, const struct qread_row *row, struct pr_arena *arena, enum verdict *ret)
{
    (void)arena;
    struct sched_ctx *c = ctx;
    struct pr_key_sched k;
    struct rec_sched v;
    PR_TRY(pr_key_sched_parse(row->key, &k));
    PR_TRY(pr_rec_sched_decode(row->value, &v));
    if (k.due_ms > c->until_ms || c->handed == c->max) {
        c->next_due = k.due_ms;
        c->past = true;
        *ret = STOP;
        return 0;
    }
    c->cursor = (struct qread_sched_cursor){k.due_ms, k.msg_id, k.group, k.seq + 1};
    c->handed++;
    struct fsm_row r = {
        .flow_id = k.flow,
        .due_ms = k.due_ms,
        .msg_id = k.msg_id,
        .group = k.group,
        .attempt = v.attempt,
        .size_bytes = v.size_bytes,
        .n_rcpts = v.n_rcpts,
    };
    if (!c->fn(c->data, &r))
        c->max = c->handed; /* reads one more row, for the next due time */
    return 0;
}

int pr_qread_sched(struct stage *s, uint32_t flow_id, struct qread_sched_cursor *cursor, uint64_t until_ms,
                   uint32_t max_rows, qread_row_fn on_row, void *data, uint64_t *ret_next_due)
{
    struct sched_ctx ctx = {
        .fn = on_row, .data = data, .until_ms = until_ms, .next_due = UINT64_MAX, .max = max_rows, .cursor = *cursor};
    struct key from =
        pr_key_sched(&(struct pr_key_sched){flow_id, cursor->due_ms, cursor->msg_id, cursor->group, cursor->seq});
    struct key upper = pr_key_flow(flow_id + 1);
    bool more;
    int err = scan(s, KV_SCHED, &from, flow_id == UINT32_MAX ? PR_SLICE_LIT("") : key_slice(&upper),
                   max_rows == UINT32_MAX ? max_rows : max_rows + 1, on_sched, &ctx, &more);
    *cursor = ctx.cursor;
    *ret_next_due = ctx.next_due;
    return err;
}

/* --------------------------------------------------------------------------------------------- leases, expq, flows */

struct leases_ctx {
    qread_lease_fn fn;
    void *data;
    struct qread_lease_cursor cursor;
};

static int on_lease(void *ctx, const struct qread_row *row, struct pr_arena *arena, enum verdict *ret)
{
    (void)arena;
    struct leases_ctx *c = ctx;
    uint64_t msg_id;
    uint16_t group;
    struct pr_qread_lease l;
    PR_TRY(pr_key_group_parse(row->key, &msg_id, &group));
    PR_TRY(to_lease(msg_id, group, row->value, &l));
    c->cursor = (struct qread_lease_cursor){msg_id, (uint32_t)group + 1};
    if (!c->fn(c->data, &l))
        *ret = STOP;
    return 0;
}

int pr_qread_leases(struct stage *s, struct qread_lease_cursor *cursor, uint32_t max_rows, qread_lease_fn on_row,
                    void *data, bool *ret_more)
{
    struct leases_ctx ctx = {.fn = on_row, .data = data, .cursor = *cursor};
    struct key from = cursor->group > UINT16_MAX ? pr_key_msg(cursor->msg_id + 1)
                                                 : pr_key_lease(cursor->msg_id, (uint16_t)cursor->group);
    int err = scan(s, KV_LEASE, &from, PR_SLICE_LIT(""), max_rows, on_lease, &ctx, ret_more);
    *cursor = ctx.cursor;
    return err;
}

struct expq_ctx {
    qread_expq_fn fn;
    void *data;
};

static int on_expq(void *ctx, const struct qread_row *row, struct pr_arena *arena, enum verdict *ret)
{
    (void)arena;
    const struct expq_ctx *c = ctx;
    struct pr_key_expq k;
    PR_TRY(pr_key_expq_parse(row->key, &k));
    if (!c->fn(c->data, &k))
        *ret = STOP;
    return 0;
}

int pr_qread_expq(struct stage *s, uint32_t minute, uint32_t max_rows, qread_expq_fn on_row, void *data)
{
    struct key from = pr_key_expq_from(0), upper = pr_key_expq_from(minute + 1);
    bool more;
    return scan(s, KV_EXPQ, &from, minute == UINT32_MAX ? PR_SLICE_LIT("") : key_slice(&upper), max_rows, on_expq,
                &(struct expq_ctx){on_row, data}, &more);
}

struct flows_ctx {
    qread_flow_fn fn;
    void *data;
    uint32_t last;
};

static int on_flow(void *ctx, const struct qread_row *row, struct pr_arena *arena, enum verdict *ret)
{
    (void)arena;
    struct flows_ctx *c = ctx;
    struct pr_fsm_flow f;
    PR_TRY(pr_key_flow_parse(row->key, &f.flow_id));
    PR_TRY(pr_rec_flow_decode(row->value, &f));
    c->last = f.flow_id;
    if (!c->fn(c->data, &f))
        *ret = STOP;
    return 0;
}

int pr_qread_flows(struct stage *s, uint32_t *cursor, uint32_t max_rows, qread_flow_fn on_row, void *data,
                   bool *ret_more)
{
    *ret_more = false;
    if (*cursor == UINT32_MAX)
        return 0;
    struct flows_ctx ctx = {.fn = on_row, .data = data, .last = *cursor};
    struct key from = pr_key_flow(*cursor + 1);
    int err = scan(s, KV_FLOW, &from, PR_SLICE_LIT(""), max_rows, on_flow, &ctx, ret_more);
    *cursor = ctx.last;
    return err;
}

/* ----------------------------------------------------------------------------------------------------------- shape */

struct shape_ctx {
    struct pr_qread_shape *shape;
    uint64_t now_ms;
    uint32_t rows;
};

static bool on_shape_row(void *data, const struct fsm_row *row)
{
    struct shape_ctx *c = data;
    uint64_t born = row->msg_id >> 22; /* ids contain the time (command.h) */
    uint64_t minutes = c->now_ms > born ? (c->now_ms - born) / 60000 : 0;
    unsigned bucket = 0;
    while (bucket < QREAD_SHAPE_BUCKETS - 1 && minutes >= pr_qread_shape_minutes(bucket))
        bucket++;
    c->shape->count[bucket]++;
    c->shape->total++;
    c->shape->bytes += row->size_bytes;
    c->shape->oldest_ms = PR_MIN(c->shape->oldest_ms, born);
    c->rows++;
    return true;
}

int pr_qread_shape(struct stage *s, pr_wall now, uint32_t max_rows, struct pr_qread_shape *shape)
{
    if (shape->total == 0)
        shape->oldest_ms = UINT64_MAX;
    struct shape_ctx ctx = {.shape = shape, .now_ms = now.ms};
    uint64_t next_due;
    int err = pr_qread_sched(s, shape->flow_id, &shape->cursor, UINT64_MAX, max_rows, on_shape_row, &ctx, &next_due);
    shape->done = next_due == UINT64_MAX;
    return err;
}
