/* Silences that remote hosts have asked for (silence.h).
 *
 * A lane reports a refusal to the shard whose gate keeps the destination. The first report of one event is stored; then all deliverers and
 * the gate hear of it. Further reports are answered from memory, so a burst of refusals makes one entry of the log. A new leader reads the
 * rows, and tells its gate before that lends anything.
 *
 * A rate does not end at once: its row is replaced by one with twice the rate, some times. */
#include "scheduler/shard/limits/shard_silence.h"

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/conf/parse/value.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"

enum { EASE_STEPS = 4, EASE_PART = 8, EASE_MIN_MS = 3000, EASE_AHEAD_MS = 1500, EASE_AT_ONCE = 64 };
static const uint64_t left_max_ms = 7ULL * 24 * 3600 * 1000;

struct shard_silences {
    struct silences all; /* while this node leads */
};

const struct silences *sched_shard_silences(const struct shard *s) { return &s->silences->all; }

/* The gate lends no connections; it does not know senders and tenants. */
static bool is_for_gate(const struct silence *x) { return x->about == MAIL_SILENCE_SOURCE || x->about == MAIL_SILENCE_SITE; }

static uint64_t left_ms(struct shard *s, const struct silence *x)
{
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    return x->gone || x->until_ms <= now_ms ? 0 : x->until_ms - now_ms;
}

static uint64_t count_deliverers(const struct shard *s)
{
    uint64_t n = 0;
    size_t it = 0;
    for (const struct lane_facts *l; (l = sched_shard_next_deliverer(s, &it)) != NULL;)
        n += l->lane == 0;
    return PR_MAX(n, (uint64_t)1);
}

static void tell_lane(struct shard *s, const struct peer *to, const struct silence *x)
{
    struct wire_silence out = {x->about, x->name, x->destination, left_ms(s, x), x->rule, PR_SLICE_LIT(""), x->heed};
    if (x->heed.how == MAIL_HEED_SLOW)
        out.heed.rate_per_ms *= count_deliverers(s); /* each has an equal part of the rates that deliverers keep */
    struct wire_msg m = {.type = WIRE_DEMAND, .demand = {.shard = s->o.id, .term = s->term, .silences = &out, .n_silences = 1}};
    sched_bus_post_add(sched_shard_out(s), to, &m);
}

/* Times in the post are monotonic; one that is over has 0. */
static void add_to_post(struct shard *s, struct bus_post *post, const struct silence *x)
{
    struct pr_now now = sched_shard_now(s);
    struct silence y = *x;
    if (post->silences == NULL)
        post->silences = pr_new(struct silences);
    if (x->gone)
        y.until_ms = 0;
    else if (x->until_ms >= now.wall.ms)
        y.until_ms = now.mono.ms + (x->until_ms - now.wall.ms);
    else
        y.until_ms = now.mono.ms - PR_MIN(now.wall.ms - x->until_ms, now.mono.ms - 1);
    sched_silences_put(post->silences, &y);
}

static void tell_lanes(struct shard *s, const struct silence *x)
{
    size_t it = 0;
    for (const struct lane_facts *l; (l = sched_shard_next_deliverer(s, &it)) != NULL;)
        tell_lane(s, &l->control, x);
}

static void tell_all(struct shard *s, const struct silence *x)
{
    tell_lanes(s, x);
    if (!is_for_gate(x))
        return;
    struct bus_post *p = sched_shard_gate_post(s, BUS_POST_SILENCE);
    add_to_post(s, p, x);
    s->o.to_bus(s->o.data, p);
}

void sched_shard_silences_lead(struct shard *s, struct bus_post *lead)
{
    size_t it = 0;
    sched_silences_fini(&s->silences->all);
    if (sched_silences_read(&s->silences->all, s->stage, 0) != 0) {
        sched_shard_fatal(s, kv_error(s->kv));
        return;
    }
    for (struct silence *x; (x = sched_silences_next(&s->silences->all, &it)) != NULL;) {
        x->stored = true;
        if (is_for_gate(x))
            add_to_post(s, lead, x);
    }
}

static void lane_up(struct shard *s, const struct lane_facts *lane)
{
    size_t it = 0;
    for (const struct silence *x; (x = sched_silences_next(&s->silences->all, &it)) != NULL;) {
        if (!x->stored || left_ms(s, x) == 0)
            continue;
        if (x->heed.how == MAIL_HEED_SLOW && lane->lane == 0)
            tell_lanes(s, x); /* their parts have become smaller */
        tell_lane(s, &lane->control, x);
    }
}

/* ---- changes ---- */

static void say(struct shard *s, const struct silence *x)
{
    struct pr_buf rate = {0};
    if (x->heed.how == MAIL_HEED_SLOW)
        pr_conf_rate_text(&(struct pr_rate){x->heed.rate_count, x->heed.rate_per_ms}, &rate);
    pr_warn(s->o.log, "silence", PR_S("about", pr_mail_silences[x->about]), PR_SL_IF("name", x->name), PR_SL("dest", x->destination),
            PR_U("for_ms", left_ms(s, x)), PR_SL_IF("rate", pr_buf_slice(&rate)), PR_SL("rule", x->rule), PR_SL("reply", x->reply));
    pr_buf_fini(&rate);
}

static void added(struct shard *s, struct silence *x, bool committed)
{
    if (!committed) {
        sched_silences_remove(&s->silences->all, x); /* deliverers report it again */
        return;
    }
    x->stored = true;
    say(s, x);
    tell_all(s, x);
    sched_shard_warmup_heard(s, x);
}

static void removed(struct shard *s, struct silence *x, bool committed)
{
    x->gone = committed;
    if (!committed)
        return;
    tell_all(s, x);
    sched_silences_remove(&s->silences->all, x);
}

struct row_wait {
    bool gone;
    char *key;                   /* owned */
    struct admin_request *admin; /* a reference, or NULL */
};

static void row_ended(struct shard *s, void *data, int error)
{
    const struct row_wait *w = data;
    bool committed = error == 0;
    struct silence *x = pr_map_get_str(&s->silences->all.map, pr_slice_str(w->key));
    struct admin_request *r = w->admin;
    /* Another command for the same row may have been proposed since. */
    if (x != NULL && w->gone && x->gone)
        removed(s, x, committed);
    else if (x != NULL && !w->gone && !x->gone && !x->stored)
        added(s, x, committed);
    pr_free(w->key);
    if (r == NULL)
        return;
    r->changed += committed;
    if (--r->open == 0 || !committed)
        sched_shard_admin_finish(r, committed ? 0 : PR_EUNKNOWN);
    sched_admin_request_unref(r);
}

static int propose(struct shard *s, bool gone, const struct silence *x, struct admin_request *r)
{
    struct pr_buf key = {0}, value = {0};
    sched_silence_key(x, &key);
    if (!gone)
        sched_silence_encode(x, &value);
    const struct pr_row row = pr_row_at(pr_buf_slice(&key), pr_buf_slice(&value));
    static const struct waiter_ops ops = {.size = sizeof(struct row_wait), .ended = row_ended};
    const struct row_wait w = {gone, pr_strndup(key.ptr, key.len), sched_admin_request_ref(r)};
    int rc = sched_shard_put(s, &row, &ops, &w);
    if (rc != 0) {
        pr_free(w.key);
        sched_admin_request_unref(w.admin);
    }
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    return rc;
}

static void forget(struct shard *s, struct silence *x, struct admin_request *r)
{
    if (!x->gone && propose(s, true, x, r) == 0) {
        x->gone = true;
        if (r != NULL)
            r->open++;
    }
}

/* Those about recipients may be many, and each holds back little. */
static bool matters_less(const struct silence *a, const struct silence *b)
{
    bool x = a->about == MAIL_SILENCE_RECIPIENT, y = b->about == MAIL_SILENCE_RECIPIENT;
    return x != y ? x : a->until_ms < b->until_ms;
}

/* Makes room by leaving out the one that ends first, which costs an attempt. */
static void make_room(struct shard *s)
{
    struct silence *first = NULL;
    size_t it = 0, n = 0;
    for (struct silence *x; (x = sched_silences_next(&s->silences->all, &it)) != NULL;) {
        n += !x->gone;
        if (!x->gone && (first == NULL || matters_less(x, first)))
            first = x;
    }
    if (n >= SILENCES_MAX)
        forget(s, first, NULL);
}

static void store(struct shard *s, const struct silence *x)
{
    if (propose(s, false, x, NULL) == 0)
        sched_silences_put(&s->silences->all, x);
}

static void hear(struct shard *s, const struct peer *from, const struct wire_silence *in)
{
    uint64_t now_ms = sched_shard_now(s).wall.ms, for_ms = PR_MIN(in->left_ms, left_max_ms);
    struct silence x = {.about = in->about, .heed = in->heed, .name = in->name, .destination = in->destination, .rule = in->rule,
                        .reply = in->reply, .since_ms = now_ms, .until_ms = now_ms + for_ms};
    if (pr_wire_gate_shard(in->destination, s->o.n_homes) != s->o.id)
        return;
    const struct silence *known = x.heed.how == MAIL_HEED_SLOW ? sched_silences_rate(&s->silences->all, x.about, x.name, x.destination)
                                                               : sched_silences_find(&s->silences->all, x.about, x.name, x.destination);
    if (known != NULL && !known->gone && known->until_ms > now_ms && !pr_mail_silence_is_news(known->until_ms, x.until_ms, for_ms)) {
        if (known->stored)
            tell_lane(s, from, known);
        return; /* or it will be told with the others */
    }
    make_room(s);
    store(s, &x);
}

/* A deliverer has a new login for the destination. This shard does its part of `postrider queue flush`. */
static void try_again(struct shard *s, struct pr_slice destination)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_WRITE);
    if (pr_wire_gate_shard(destination, s->o.n_homes) == s->o.id)
        (void)sched_shard_silences_write(s, r, &(struct pr_row){ROW_PROBE, destination, .gone = true});
    sched_admin_request_unref(r);
    sched_flush(s->sched, sched_shard_now(s), destination);
}

static void on_credit(struct shard *s, const struct peer *from, const struct wire_credit *m)
{
    for (size_t i = 0; i < m->n_silences; i++) {
        if (m->silences[i].left_ms == 0)
            try_again(s, m->silences[i].destination);
        else
            hear(s, from, &m->silences[i]);
    }
}

void sched_shard_silences_forget(struct shard *s, struct admin_request *r)
{
    size_t it = 0;
    struct pr_buf key = {0};
    for (struct silence *x; (x = sched_silences_next(&s->silences->all, &it)) != NULL;) {
        pr_buf_clear(&key);
        sched_silence_key(&(struct silence){.about = x->about, .name = x->name, .destination = x->destination}, &key); /* also for its rate */
        bool meant = r->silence != NULL ? pr_slice_eq_str(pr_buf_slice(&key), r->silence)
                                        : pr_slice_eq_str(x->destination, r->destination);
        if (!meant || left_ms(s, x) == 0)
            continue;
        if (r->dry_run)
            r->changed++;
        else
            forget(s, x, r);
    }
    pr_buf_fini(&key);
    if (r->open == 0)
        sched_shard_admin_finish(r, 0);
}

static void lifted(struct shard *s, void *data, int error)
{
    const struct admin_request *r = *(struct admin_request **)data;
    if (error == 0 && r->destination != NULL) {
        struct bus_post *probe = sched_bus_post_new(BUS_POST_FLUSH);
        probe->destination = pr_strdup(r->destination);
        s->o.to_bus(s->o.data, probe);
    }
    sched_shard_admin_ended(s, data, error);
}

static bool is_lifted_by(const struct silence *x, const struct pr_row *row)
{
    if (row->name.len == 0)
        return is_for_gate(x) || x->about == MAIL_SILENCE_DOMAIN;
    return pr_slice_eq(x->destination, row->name) && (row->kind == ROW_PROBE || !is_for_gate(x));
}

/* The barrier also waits for removals that another request has proposed. */
bool sched_shard_silences_write(struct shard *s, struct admin_request *r, const struct pr_row *row)
{
    static const struct waiter_ops ops = {.size = sizeof(struct admin_request *), .ended = lifted};
    size_t it = 0;
    for (struct silence *x; (x = sched_silences_next(&s->silences->all, &it)) != NULL;) {
        if (!is_lifted_by(x, row) || (!x->gone && left_ms(s, x) == 0))
            continue;
        forget(s, x, NULL);
        r->changed++;
    }
    if (row->kind == ROW_PROBE && row->name.len > 0)
        r->destination = pr_strndup(row->name.ptr, row->name.len);
    (void)sched_admin_request_ref(r);
    int rc = r->changed == 0 ? 0 : sched_shard_put(s, &(struct pr_row){ROW_NOTHING, .gone = true}, &ops, &r);
    if (r->changed == 0 || rc != 0)
        lifted(s, &r, rc);
    return true;
}

void sched_shard_silence_masked(struct shard *s, struct pr_slice key, struct pr_slice value)
{
    const struct silence *x = pr_map_get_str(&s->silences->all.map, key);
    struct silence masked;
    if (x != NULL && sched_silence_decode(value, &masked) == 0 && masked.since_ms == x->since_ms && masked.reply.len <= x->reply.len)
        memcpy((char *)(uintptr_t)x->reply.ptr, masked.reply.ptr, masked.reply.len);
}

static void ease(struct shard *s, const struct silence *x, uint64_t now_ms)
{
    struct silence next = *x;
    uint64_t lasted_ms = x->until_ms - x->since_ms;
    next.stored = false;
    next.eased++;
    next.heed.rate_count *= 2;
    next.since_ms = PR_MAX(x->until_ms, now_ms);
    next.until_ms = next.since_ms + PR_MAX(x->eased == 0 ? lasted_ms / EASE_PART : lasted_ms, (uint64_t)EASE_MIN_MS);
    store(s, &next);
}

static void second(struct shard *s)
{
    const struct silence *ending[EASE_AT_ONCE];
    size_t it = 0, n = 0;
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    for (struct silence *x; (x = sched_silences_next(&s->silences->all, &it)) != NULL;) {
        bool slow = x->heed.how == MAIL_HEED_SLOW, eases = slow && x->eased < EASE_STEPS;
        if (!x->stored || x->gone)
            continue;
        if (now_ms >= x->until_ms + (slow && !eases ? 0 : SILENCE_AFTER_MS))
            forget(s, x, NULL);
        else if (eases && now_ms + EASE_AHEAD_MS >= x->until_ms && n < EASE_AT_ONCE)
            ending[n++] = x;
    }
    for (size_t i = 0; i < n; i++)
        ease(s, ending[i], now_ms);
}

static void fini(struct shard *s) { sched_silences_fini(&s->silences->all); }

const struct shard_part sched_shard_silences_part = {
    SHARD_STATE(silences),
    .fini = fini,
    .second = second,
    .lane_up = lane_up,
    .credit = on_credit,
};
