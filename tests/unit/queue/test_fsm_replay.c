/* Property tests with random logs: the same entries give the same rows, however they are applied (in the stage or
 * through the store, at once or with crashes and replay, in memory or on RocksDB), and the rows are always consistent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/mail/rcpt_set.h"
#include "common/base/map.h"
#include "scheduler/storage/queue/dictionary_rows.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/storage/queue/records.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "scheduler/storage/queue/tenant_mail.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { LIVE_MAX = 64, UPLOADS_MAX = 4, DICTIONARIES = 24 };

struct log {
    struct pr_buf *entries;
    size_t n;
};

/* Drives a world with random commands and keeps the entries. */
struct driver {
    struct world *w;
    struct pr_rng rng;
    uint64_t live[LIVE_MAX];
    size_t n_live;
    uint64_t attempts[LIVE_MAX]; /* last attempt id made for it */
    uint64_t next_attempt;
    uint64_t uploads[UPLOADS_MAX];
    uint32_t parts[UPLOADS_MAX];
    char text[600];
};

static uint64_t below(struct driver *d, uint64_t n)
{
    return pr_rng_below(&d->rng, n);
}

static void remember(struct driver *d, uint64_t id)
{
    size_t slot = d->n_live < LIVE_MAX ? d->n_live++ : below(d, LIVE_MAX);
    d->live[slot] = id;
    d->attempts[slot] = 0;
}

static void random_mail(struct driver *d, struct mail *m)
{
    mail_init(m, d->w, 1 + (uint32_t)below(d, 3), 1 + (uint32_t)below(d, 3));
    size_t n = 1 + below(d, sizeof d->text - 1);
    m->cmd.enqueue.body = pr_slice(d->text, n);
    m->cmd.enqueue.size_bytes = n;
    m->cmd.enqueue.tenant = below(d, 4) == 0 ? PR_SLICE_LIT("other") : PR_SLICE_LIT("default");
    if (below(d, 2) == 0)
        memset(m->cmd.enqueue.token.bytes, (int)below(d, 200) + 1, 16);
    if (below(d, 3) == 0) {
        m->groups[0].attempt_id = ++d->next_attempt;
        m->cmd.enqueue.issue_node = PR_SLICE_LIT("deliverer-1");
    }
    remember(d, m->cmd.enqueue.msg_id);
    d->attempts[d->n_live - 1] = m->groups[0].attempt_id;
}

static struct pr_slice dictionary_id(uint64_t n) { return pr_slice(&"abcdefghijklmnopqrstuvwxyz0123456789ABCDEF"[n], PACK_ID_LEN); }

/* None, one that is sent along, or one that may be missing. Applying never looks at the content. */
static struct pr_slice random_dictionary(struct driver *d)
{
    struct cmd c = {.type = CMD_DICTIONARY, .dictionary = {dictionary_id(below(d, DICTIONARIES)), pr_slice(d->text, 1 + below(d, 99)), 0}};
    if (below(d, 3) != 0)
        return PR_SLICE_LIT("");
    c.dictionary.body_id = d->w->id = PR_MAX(d->w->id, pr_fsm_last_id(d->w->fsm)) + 1;
    if (below(d, 3) != 0)
        world_add(d->w, &c);
    return c.dictionary.id;
}

static void add_enqueue(struct driver *d)
{
    struct mail m;
    struct pr_slice packed_with = random_dictionary(d);
    random_mail(d, &m);
    size_t u = below(d, UPLOADS_MAX);
    if (d->parts[u] > 0 && below(d, 2) == 0) {
        m.cmd.enqueue.body = PR_SLICE_LIT("");
        m.cmd.enqueue.body_id = d->uploads[u];
        m.cmd.enqueue.n_chunks = d->parts[u];
        d->parts[u] = 0;
    } else {
        m.cmd.enqueue.packed_with = packed_with;
    }
    world_add(d->w, &m.cmd);
}

static void add_part(struct driver *d)
{
    struct pr_slice packed_with = random_dictionary(d);
    size_t u = below(d, UPLOADS_MAX);
    if (d->parts[u] == 0) {
        d->w->id = PR_MAX(d->w->id, pr_fsm_last_id(d->w->fsm)) + 1;
        d->uploads[u] = d->w->id;
    }
    uint32_t seq = d->parts[u] > 0 && below(d, 4) == 0 ? d->parts[u] - 1 : d->parts[u]++;
    struct cmd c = {.type = CMD_PART,
                    .part = {.body_id = d->uploads[u],
                             .seq = seq,
                             .reap_ms = d->w->now + below(d, 200000),
                             .bytes = pr_slice(d->text, 1 + below(d, 500))}};
    c.part.packed_with = packed_with;
    world_add(d->w, &c);
}

static void add_result(struct driver *d, uint64_t id, uint16_t group, uint64_t attempt)
{
    struct cmd_rcpt_result rcpts[3];
    uint32_t n = 1 + (uint32_t)below(d, 3);
    for (uint32_t i = 0; i < n; i++)
        rcpts[i] = (struct cmd_rcpt_result){.index = i,
                                            .outcome = (enum mail_outcome)below(d, MAIL_OUTCOME_NR),
                                            .no_report = below(d, 3) == 0,
                                            .code = (uint16_t)(below(d, 5) == 0 ? CMD_CODE_DROPPED : 400 + below(d, 3)),
                                            .diagnostic = pr_slice(d->text, below(d, 40))};
    struct mail dsn;
    struct cmd c = {
        .type = CMD_RESULT,
        .result = {
            .ref = {id, group, attempt}, .rcpts = rcpts, .n_rcpts = n, .next_due_ms = d->w->now + below(d, 900000)}};
    if (below(d, 3) == 0) {
        random_mail(d, &dsn);
        c.result.bounce = &dsn.cmd.enqueue;
    }
    world_add(d->w, &c);
}

static void add_report(struct driver *d, uint64_t id)
{
    struct cmd_report_item items[3];
    uint32_t n = (uint32_t)below(d, 4);
    for (uint32_t i = 0; i < n; i++)
        items[i] = (struct cmd_report_item){(uint16_t)below(d, 2), i};
    struct mail dsn;
    struct cmd c = {.type = CMD_REPORT,
                    .report = {.msg_id = id,
                               .kind = (enum cmd_report_kind)below(d, CMD_REPORT_KIND_NR),
                               .items = items,
                               .n_items = n,
                               .next_check_ms = below(d, 2) == 0 ? 0 : d->w->now + below(d, 300000)}};
    if (below(d, 2) == 0) {
        random_mail(d, &dsn);
        c.report.dsn = &dsn.cmd.enqueue;
    }
    world_add(d->w, &c);
}

/* Half of the time all recipients. */
static struct pr_slice some_recipients(struct driver *d, struct pr_buf *room)
{
    for (uint16_t group = 0, groups = below(d, 2) == 0 ? 0 : 4; group < groups; group++)
        for (size_t i = 0; i < 3; i++)
            if (below(d, 3) == 0)
                pr_rcpt_set_add(room, group, i);
    return pr_buf_slice(room);
}

/* Usually what the leader sees, but sometimes an outdated view. */
static void add_replace(struct driver *d, uint64_t id)
{
    struct pr_arena arena = {0};
    struct qread_msg msg = {0};
    struct mail by;
    struct pr_buf room = {0};
    const struct pr_slice only = some_recipients(d, &room);
    uint32_t pending = 0;
    if (pr_qread_message(pr_fsm_stage(d->w->fsm), id, &arena, &msg) == 0)
        for (uint16_t i = 0; i < msg.n_groups; i++) {
            struct pr_qread_group g = {0};
            (void)read_group(d->w, id, i, &arena, &g);
            for (uint32_t k = 0; k < g.n_rcpts; k++)
                pending += (g.rcpts == NULL || g.rcpts[k].status == MAIL_RCPT_PENDING) && pr_rcpt_set_has(only, i, k);
        }
    random_mail(d, &by);
    by.cmd.enqueue.msg_id = id;
    if (only.len > 0 && msg.tenant.len > 0) /* the others stay in its balance */
        by.cmd.enqueue.tenant = msg.tenant;
    by.cmd.enqueue.token = (struct cmd_token){{0}};
    by.cmd.enqueue.body = PR_SLICE_LIT("");
    by.cmd.enqueue.body_id = 0;
    by.cmd.enqueue.n_chunks = 0;
    for (uint32_t i = 0; i < by.cmd.enqueue.n_groups; i++)
        by.groups[i].attempt_id = 0;
    struct cmd c = {.type = CMD_REPLACE, .replace = {msg.n_groups, pending + (below(d, 8) == 0), &by.cmd.enqueue, only}};
    world_add(d->w, &c);
    pr_buf_fini(&room);
    pr_arena_fini(&arena);
}

static void add_other(struct driver *d, uint64_t id)
{
    struct cmd c = {.admin = {.msg_id = id, .due_ms = below(d, 2) == 0 ? 0 : d->w->now + below(d, 100000)}};
    struct pr_buf room = {0};
    c.admin.only = some_recipients(d, &room);
    switch (below(d, 8)) {
    case 0:
        c.type = CMD_HOLD;
        break;
    case 1:
    case 2:
        c.type = CMD_UNHOLD;
        break;
    case 3:
        c.type = CMD_DELETE;
        c.admin.lets_finish = below(d, 2) == 0;
        break;
    case 4:
        c.type = CMD_RETRY;
        break;
    case 5:
        c = (struct cmd){.type = CMD_BODY_REAP, .body_id = d->uploads[below(d, UPLOADS_MAX)]};
        break;
    case 6:
        c = (struct cmd){.type = CMD_FLOW_DROP, .flow_id = (uint32_t)below(d, 12)};
        break;
    default:
        c = (struct cmd){.type = below(d, 2) == 0 ? CMD_GATE_PUT : CMD_GATE_DEL,
                         .gate = {pr_slice(d->text, 1 + below(d, 3)), pr_slice(d->text, below(d, 9))}};
        break;
    }
    world_add(d->w, &c);
    pr_buf_fini(&room);
}

/* Mostly on; sometimes rows go, or something is heard. */
static void add_events(struct driver *d)
{
    const struct event_head *h = pr_fsm_events(d->w->fsm);
    struct cmd c = {.type = CMD_EVENTS, .events = {.op = below(d, 12) == 0 ? CMD_EVENTS_OFF : CMD_EVENTS_ON}};
    struct pr_buf items = {0};
    struct event_mark at;
    if (below(d, 6) == 0) {
        assert_int_equal(pr_events_mark(pr_fsm_stage(d->w->fsm), EVENT_BY_NUMBER, below(d, h->next + 1), &at), 0);
        c.events = (struct cmd_events){CMD_EVENTS_DROP, at.number, at.offset};
    } else if (below(d, 3) == 0) {
        pr_mail_heard_encode(&(struct mail_heard){.kind = MAIL_EVENT_COMPLAINED, .quiet = below(d, 4) == 0}, &items);
        c = (struct cmd){.type = CMD_HEARD, .heard = {{{(uint8_t)below(d, 9)}}, pr_buf_slice(&items)}};
    }
    world_add(d->w, &c);
    pr_buf_fini(&items);
}

static void add_random(struct driver *d)
{
    if (d->w->index > 50 && below(d, 8) == 0)
        world_add(d->w, &(struct cmd){.type = CMD_INDEX, .n_messages = 4});
    if (below(d, 12) == 0)
        add_events(d);
    if (below(d, 4) == 0)
        world_add(d->w, &(struct cmd){.type = CMD_DICTIONARY_REAP, .dictionary.id = dictionary_id(below(d, DICTIONARIES))});
    if (d->n_live == 0 || below(d, 5) == 0) {
        add_enqueue(d);
        return;
    }
    size_t slot = below(d, d->n_live);
    uint64_t id = d->live[slot];
    uint16_t group = (uint16_t)below(d, 3);
    switch (below(d, 8)) {
    case 0:
    case 1: {
        struct cmd c = issue_of(d->w, id, group, ++d->next_attempt);
        d->attempts[slot] = d->next_attempt;
        world_add(d->w, &c);
        break;
    }
    case 2:
    case 3:
    case 4:
        add_result(d, id, group, below(d, 6) == 0 ? below(d, d->next_attempt + 1) : d->attempts[slot]);
        break;
    case 5: {
        struct cmd c = {.type = CMD_RELEASE_LEASE, .release = {id, group, d->attempts[slot]}};
        world_add(d->w, &c);
        break;
    }
    case 6:
        if (below(d, 2) == 0)
            add_part(d);
        else
            add_report(d, id);
        break;
    default:
        if (below(d, 4) == 0)
            add_replace(d, id);
        else
            add_other(d, id);
        break;
    }
}

/* ------------------------------------------------------------------------------------------------------ invariants */

struct totals {
    uint64_t messages, bytes, held, waiting, leases, owed, sched, checks;
    uint64_t pending[2]; /* recipients of the tenants default and other, since the event log is on */
    uint64_t chunks[DICTIONARIES], stored_bytes;
};

static void count_chunks(struct pr_slice packed_with, struct totals *t)
{
    for (uint32_t i = 0; i < packed_with.len / PACK_ID_LEN; i++)
        if (pr_dictionary_of(packed_with, i).len > 0)
            t->chunks[pr_dictionary_of(packed_with, i).ptr[0] - 'a']++;
}

/* Returns the number of their rows in expq. */
static size_t check_dictionaries(struct world *w, struct totals *t)
{
    size_t n = 0, reaps = 0;
    struct stage_iter *it = pr_stage_iter_new(pr_fsm_stage(w->fsm), KV_META, PR_SLICE_LIT("upload/"), PR_SLICE_LIT("upload0"));
    for (; pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct rec_upload u;
        assert_int_equal(pr_rec_upload_decode(pr_stage_iter_value(it), &u), 0);
        count_chunks(u.packed_with, t);
    }
    pr_stage_iter_free(it);
    for (size_t i = 0; i < DICTIONARIES; i++) {
        struct dictionary_use u = {0};
        bool stored = pr_dictionary_use_read(pr_fsm_stage(w->fsm), dictionary_id(i), &u) == 0;
        assert_true(u.chunks == t->chunks[i] && (!stored || u.chunks > 0 || u.reap_minute != 0));
        n += stored;
        reaps += u.reap_minute != 0;
    }
    assert_int_equal(pr_fsm_counters(w->fsm)->packing.dictionaries, n);
    assert_int_equal(fsm_stored_bytes(pr_fsm_counters(w->fsm)), t->stored_bytes);
    return reaps;
}

static bool has_row(struct world *w, enum kv_cf cf, struct key k)
{
    struct pr_slice v;
    return pr_stage_get(pr_fsm_stage(w->fsm), cf, key_slice(&k), &v) == 0;
}

static void check_group(struct world *w, uint64_t id, uint16_t index, const struct rec_group *g, struct totals *t)
{
    bool leased = has_row(w, KV_LEASE, pr_key_lease(id, index));
    struct pr_key_sched k = {g->flow_id, g->due_ms, id, index, g->seq};
    assert_true(g->n_pending > 0 || g->n_unreported > 0);
    assert_int_equal(has_row(w, KV_SCHED, pr_key_sched(&k)), g->n_pending > 0 && !g->parked);
    assert_true(!leased || (g->n_pending > 0 && !g->parked));
    if (g->n_pending > 0 && !g->parked)
        assert_non_null(pr_fsm_flow(w->fsm, g->flow_id));
    t->waiting += g->n_pending > 0;
    t->leases += leased;
    t->sched += g->n_pending > 0 && !g->parked;
}

/* A group is parked if all its recipients are on hold, and otherwise has one to try. Returns how many are held. */
static uint32_t check_marks(const struct rec_msg *m, const struct rec_group *g, bool leased)
{
    uint32_t held = 0, resting = 0;
    for (uint32_t i = 0; g->rcpts != NULL && i < g->n_rcpts; i++) {
        const struct qread_rcpt *r = &g->rcpts[i];
        assert_true(r->status == MAIL_RCPT_PENDING ? leased || !r->deleted : !r->held && !r->resting && !r->deleted);
        held += r->held;
        resting += r->resting;
    }
    assert_int_equal(resting > 0, g->rest_due_ms != 0);
    if (g->n_pending > 0 && !leased) {
        assert_int_equal(g->parked, m->held || held == g->n_pending);
        assert_true(g->parked || held + resting < g->n_pending);
    }
    return held;
}

static void check_message(struct world *w, uint64_t id, const struct rec_msg *m, struct totals *t)
{
    uint32_t left = 0, unreported = 0, held = 0;
    for (uint16_t i = 0; i < m->n_groups; i++) {
        struct key k = pr_key_rcpt(id, i);
        struct pr_slice row;
        struct pr_arena arena = {0};
        struct rec_group g;
        if (pr_stage_get(pr_fsm_stage(w->fsm), KV_RCPT, key_slice(&k), &row) != 0)
            continue;
        assert_int_equal(pr_rec_group_decode(row, &arena, &g), 0);
        check_group(w, id, i, &g, t);
        held += check_marks(m, &g, has_row(w, KV_LEASE, pr_key_lease(id, i)));
        left += g.n_pending > 0;
        t->pending[pr_slice_eq_str(m->tenant, "other")] += id > pr_fsm_events(w->fsm)->since_id && m->kind == MAIL_KIND_MESSAGE ? g.n_pending : 0;
        unreported += g.n_unreported > 0;
        pr_arena_fini(&arena);
    }
    assert_true(left == m->groups_left && unreported == m->groups_unreported && left + unreported > 0);
    assert_true(has_row(w, KV_EXPQ, pr_key_expq(m->check_minute, EXPQ_CHECK, id)));
    assert_int_equal(m->report_minute != 0, left == 0);
    if (m->report_minute != 0)
        assert_true(has_row(w, KV_EXPQ, pr_key_expq(m->report_minute, EXPQ_REPORT, id)));
    for (uint32_t i = 0; i < m->n_chunks; i++)
        assert_true(has_row(w, KV_BODY, pr_key_body(m->body_id, i)));
    count_chunks(m->packed_with, t);
    t->stored_bytes += m->stored_bytes;
    t->messages++;
    t->bytes += m->size_bytes;
    assert_int_equal(held, m->n_held);
    t->held += m->held || held > 0;
    t->owed += m->report_minute != 0;
}

static void check_balance(void *data, struct pr_slice tenant, const struct event_balance *b)
{
    struct totals *t = data;
    assert_int_equal(pr_event_difference(b), 0);
    t->pending[pr_slice_eq_str(tenant, "other")] -= b->waiting;
}

struct seen {
    uint64_t next, time_ms;
    struct pr_map ended; /* recipients */
};

static bool check_event(void *data, const struct event *e)
{
    struct seen *s = data;
    uint64_t who = pr_hash_u64(e->msg_id) ^ pr_hash_u64((uint64_t)e->group << 32 | e->index | 1U << 31);
    assert_true(e->number == s->next++ && e->time_ms >= s->time_ms);
    s->time_ms = e->time_ms;
    if (e->kind < MAIL_EVENT_BOUNCED_LATER)
        assert_null(pr_map_get(&s->ended, who));
    if (pr_mail_event_is_final(e->kind))
        (void)pr_map_put(&s->ended, who, s);
    return true;
}

/* No gap, nothing after a final event, and the balances agree with a count of the rows. */
static void check_events(struct world *w, struct totals *t)
{
    struct event_head head = *pr_fsm_events(w->fsm);
    struct seen s = {.next = head.first};
    struct event_query q = {.from = 1, .max_bytes = SIZE_MAX};
    pr_map_init(&s.ended, 1);
    assert_int_equal(pr_events_read(pr_fsm_stage(w->fsm), &q, check_event, &s), 0);
    assert_true(s.next == head.next && q.from == head.next && q.missed == head.first - 1 && !q.more);
    pr_map_fini(&s.ended);
    if (!head.on)
        return;
    assert_int_equal(pr_events_balances(pr_fsm_stage(w->fsm), &head, check_balance, t), 0);
    assert_true(t->pending[0] == 0 && t->pending[1] == 0);
}

static bool count_message(void *data, const struct qread_msg *m)
{
    struct wire_queued *q = data;
    q->bytes += m->size_bytes;
    q->space_bytes += pr_message_space(m->stored_bytes, m->envelope.len, m->n_groups);
    return ++q->messages % 5 != 0;
}

/* The listing is complete before, while and after the index is built. */
static uint64_t check_tenant(struct world *w, struct pr_slice tenant)
{
    struct wire_queued listed = {0}, counted = pr_fsm_queued(w->fsm, tenant);
    uint64_t cursor = 0, pages = 0;
    for (bool more = true; more; pages++)
        assert_int_equal(pr_qread_tenant_messages(pr_fsm_stage(w->fsm), tenant, &cursor, 3, count_message, &listed, &more), 0);
    if (pr_fsm_indexed(w->fsm) == UINT64_MAX) {
        assert_memory_equal(&listed, &counted, sizeof listed);
        assert_true(pages <= listed.messages / 2 + 1);
    }
    return listed.messages;
}

/* Every row has an owner, every owner has its rows, and the counters match. */
static void check_world(struct world *w)
{
    struct totals t = {0};
    uint64_t cursor = 0;
    for (;;) {
        struct key from = pr_key_msg(cursor + 1);
        struct stage_iter *it = pr_stage_iter_new(pr_fsm_stage(w->fsm), KV_MSG, key_slice(&from), PR_SLICE_LIT(""));
        bool valid = pr_stage_iter_valid(it);
        struct pr_buf row = {0};
        struct rec_msg m;
        if (valid) {
            assert_int_equal(pr_key_msg_parse(pr_stage_iter_key(it), &cursor), 0);
            pr_buf_add(&row, pr_stage_iter_value(it));
        }
        pr_stage_iter_free(it);
        if (valid) {
            assert_int_equal(pr_rec_msg_decode(pr_buf_slice(&row), &m), 0);
            check_message(w, cursor, &m, &t);
        }
        pr_buf_fini(&row);
        if (!valid)
            break;
    }
    const struct pr_fsm_counters *c = pr_fsm_counters(w->fsm);
    assert_true(c->messages == t.messages && c->bytes == t.bytes && c->held == t.held &&
                c->groups_waiting == t.waiting && c->leases == t.leases && c->reports_owed == t.owed);
    assert_int_equal(count_rows(w, KV_SCHED), t.sched);
    assert_int_equal(count_rows(w, KV_LEASE), t.leases);
    assert_int_equal(count_rows(w, KV_EXPQ), t.messages + t.owed + c->uploads + check_dictionaries(w, &t));
    assert_int_equal(check_tenant(w, PR_SLICE_LIT("default")) + check_tenant(w, PR_SLICE_LIT("other")), t.messages);
    assert_int_equal(check_tenant(w, PR_SLICE_LIT("othe")), 0);
    check_events(w, &t);
}

/* ------------------------------------------------------------------------------------------------------------ logs */

static void make_log(struct log *log, uint64_t seed, size_t n)
{
    struct driver d = {.w = world_new(false)};
    pr_rng_init(&d.rng, seed);
    pr_rng_fill(&d.rng, d.text, sizeof d.text);
    log->entries = pr_calloc(n, sizeof *log->entries);
    log->n = n;
    for (size_t i = 0; i < n; i++) {
        d.w->now += below(&d, 20) == 0 ? below(&d, 3600000) : below(&d, 1000);
        for (uint64_t k = 1 + below(&d, 6); k > 0; k--)
            add_random(&d);
        pr_buf_add(&log->entries[i], pr_cmd_batch_finish(&d.w->batch, (pr_wall){d.w->now}));
        assert_int_equal(pr_fsm_apply(d.w->fsm, ++d.w->index, 1, pr_buf_slice(&log->entries[i]), &d.w->effects), 0);
        pr_cmd_batch_clear(&d.w->batch);
        if (i % 16 == 0)
            check_world(d.w);
    }
    check_world(d.w);
    assert_true(n < 300 || pr_fsm_indexed(d.w->fsm) == UINT64_MAX);
    world_free(d.w);
}

static void log_fini(struct log *log)
{
    for (size_t i = 0; i < log->n; i++)
        pr_buf_fini(&log->entries[i]);
    pr_free(log->entries);
}

static void apply_range(struct world *w, const struct log *log, uint64_t from, uint64_t to)
{
    for (uint64_t i = from; i <= to; i++) {
        assert_int_equal(pr_fsm_apply(w->fsm, i, 1, pr_buf_slice(&log->entries[i - 1]), NULL), 0);
        w->index = i;
    }
}

static uint64_t straight_hash(const struct log *log)
{
    struct world *w = world_new(false);
    apply_range(w, log, 1, log->n);
    uint64_t h = world_hash(w);
    world_free(w);
    return h;
}

static void test_spilling_changes_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 25; seed++) {
        struct log log;
        make_log(&log, seed, 150);
        uint64_t want = straight_hash(&log);
        struct world *w = world_new(true);
        apply_range(w, &log, 1, log.n);
        check_world(w);
        if (world_hash(w) != want)
            fail_msg("seed %llu: spilling changed the state", (unsigned long long)seed);
        world_free(w);
        log_fini(&log);
    }
}

/* Flushes and crashes at random places; replay continues from what the store has kept. */
static void test_crashes_and_replay(void **state)
{
    (void)state;
    for (uint64_t seed = 100; seed < 125; seed++) {
        struct log log;
        struct pr_rng rng;
        make_log(&log, seed, 150);
        pr_rng_init(&rng, seed);
        uint64_t want = straight_hash(&log);
        struct world *w = world_new(seed % 2 == 0);
        int crashes = 0;
        while (w->index < log.n) {
            uint64_t step = 1 + pr_rng_below(&rng, 30), to = PR_MIN(w->index + step, (uint64_t)log.n);
            apply_range(w, &log, pr_fsm_applied(w->fsm) + 1, to);
            if (pr_rng_below(&rng, 2) == 0) {
                assert_int_equal(pr_fsm_spill(w->fsm), 0);
                assert_int_equal(w->kv->ops->checkpoint(w->kv, "unused"), 0);
            }
            if (crashes < 12 && pr_rng_below(&rng, 2) == 0) {
                uint64_t durable;
                crashes++;
                assert_int_equal(pr_fsm_durable(w->fsm, &durable), 0);
                pr_fsm_free(w->fsm);
                pr_kv_mem_crash(w->kv);
                world_open(w);
                assert_true(pr_fsm_applied(w->fsm) == durable);
                w->index = durable;
                check_world(w);
            }
        }
        check_world(w);
        if (world_hash(w) != want)
            fail_msg("seed %llu: replay changed the state", (unsigned long long)seed);
        world_free(w);
        log_fini(&log);
    }
}

/* Tests the test: if the applied index is not written together with the data, replay goes wrong, and the check notices. */
static void test_torn_applied_index_is_noticed(void **state)
{
    (void)state;
    unsigned noticed = 0;
    for (uint64_t seed = 200; seed < 210; seed++) {
        struct log log;
        make_log(&log, seed, 60);
        uint64_t want = straight_hash(&log);
        struct world *w = world_new(false);
        struct pr_buf old = {0};
        struct key k = pr_key_applied();
        apply_range(w, &log, 1, 40);
        assert_int_equal(pr_fsm_spill(w->fsm), 0);
        assert_int_equal(kv_get(w->kv, KV_META, key_slice(&k), &old), 0);
        apply_range(w, &log, 41, 50);
        assert_int_equal(pr_fsm_spill(w->fsm), 0);
        struct kv_batch *b = w->kv->ops->batch_new(w->kv);
        w->kv->ops->batch_put(b, KV_META, key_slice(&k), pr_buf_slice(&old)); /* data of 50, index of 40 */
        assert_int_equal(w->kv->ops->write(w->kv, b), 0);
        w->kv->ops->batch_free(b);
        pr_fsm_free(w->fsm);
        world_open(w);
        apply_range(w, &log, 41, log.n);
        noticed += world_hash(w) != want;
        pr_fsm_free(w->fsm);
        kv_close(w->kv);
        pr_buf_fini(&old);
        pr_free(w);
        log_fini(&log);
    }
    assert_true(noticed >= 5);
}

/* --------------------------------------------------------------------------------------------------------- RocksDB */

static void test_rocksdb_agrees(void **state)
{
    (void)state;
    for (uint64_t seed = 300; seed < 304; seed++) {
        char dir[64] = "/tmp/fsm-replay-XXXXXX", path[128];
        assert_non_null(mkdtemp(dir));
        struct log log;
        struct pr_rng rng;
        make_log(&log, seed, 400);
        pr_rng_init(&rng, seed);
        uint64_t want = straight_hash(&log);
        struct kv_rocks_settings settings;
        struct pr_buf err = {0};
        pr_kv_rocks_settings_default(&settings);
        settings.write_buffer_bytes = 1024 * 1024;
        struct world *w = pr_new(struct world);
        assert_int_equal(pr_kv_rocks_open(dir, &settings, &w->kv, &err), 0);
        world_open(w);
        while (w->index < log.n) {
            uint64_t step = 1 + pr_rng_below(&rng, 40), to = PR_MIN(w->index + step, (uint64_t)log.n);
            apply_range(w, &log, w->index + 1, to);
            (void)snprintf(path, sizeof path, "%s/checkpoint", dir);
            assert_int_equal(pr_fsm_spill(w->fsm), 0);
            if (pr_rng_below(&rng, 3) == 0) {
                uint64_t durable;
                assert_int_equal(w->kv->ops->checkpoint(w->kv, path), 0);
                assert_int_equal(pr_kv_remove_directory(path), 0);
                assert_int_equal(pr_fsm_durable(w->fsm, &durable), 0);
                assert_true(durable == w->index);
            }
            if (pr_rng_below(&rng, 6) == 0) {
                pr_fsm_free(w->fsm);
                kv_close(w->kv);
                assert_int_equal(pr_kv_rocks_open(dir, &settings, &w->kv, &err), 0);
                world_open(w);
            }
        }
        check_world(w);
        assert_true(world_hash(w) == want);
        pr_fsm_free(w->fsm);
        kv_close(w->kv);
        pr_free(w);
        pr_buf_fini(&err);
        log_fini(&log);
        (void)snprintf(path, sizeof path, "%s/db-000001", dir);
        assert_int_equal(pr_kv_remove_directory(path), 0);
        assert_int_equal(pr_kv_remove_directory(dir), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_spilling_changes_nothing),
        cmocka_unit_test(test_crashes_and_replay),
        cmocka_unit_test(test_torn_applied_index_is_noticed),
        cmocka_unit_test(test_rocksdb_agrees),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
