/* Finds out whether a connection got no answer because of its source (reach.h).
 *
 *   SUSPECT     The source has failed at a destination. Another source probes that one; if it fails too, the check
 * ends. CONFIRMING  The other source has passed. The suspect probes a second destination that works, if one is known.
 *   DEAD        It has failed again. It is withdrawn, and probes both destinations in turn.
 *
 * Any answer that the source gets ends its check. */
#include "common/base/alloc.h"
#include "deliverer/core/lane_internal.h"

enum {
    CHECK_GAP_MS = 5000, /* most suspects have only met a dead domain */
    SLOT_WAIT_MS = 1500,
    BARRED_MS = 4000,    /* until the shards have moved the mail */
    HANDOVER_MS = 30000, /* that may need other deliverers to find out too; then mail without another source is tried */
    RECHECK_FIRST_MS = 4000,
    RECHECK_DOUBLINGS = 3,
    DRAWS = 4,
};

struct suspect {
    enum { SUSPECT, CONFIRMING, DEAD } state;
    struct pr_buf source, error;
    struct probe_target failed_at;
    pr_mono due, barred_until, handover_until;
    unsigned failures; /* of its own probes */
};

static void replace(struct pr_buf *b, struct pr_slice text)
{
    pr_buf_clear(b);
    pr_buf_add(b, text);
}

static void target_set(struct probe_target *t, const struct dlv_dest *d, struct pr_slice route)
{
    replace(&t->destination, dlv_dest_name(d));
    replace(&t->route, route);
}

static void target_fini(struct probe_target *t)
{
    pr_buf_fini(&t->destination);
    pr_buf_fini(&t->route);
}

static bool target_is(const struct probe_target *t, struct pr_slice destination)
{
    return pr_slice_eq(pr_buf_slice(&t->destination), destination);
}

static struct suspect *find(const struct dlv_lane *l, struct pr_slice source)
{
    return pr_map_get_str(&l->reach.sources.suspects, source);
}

static void forget(struct source_checks *c, struct suspect *s)
{
    if (c->current == s)
        c->current = NULL;
    (void)pr_map_del_str(&c->suspects, pr_buf_slice(&s->source));
    pr_buf_fini(&s->source);
    pr_buf_fini(&s->error);
    target_fini(&s->failed_at);
    pr_free(s);
}

void dlv_source_checks_fini(struct source_checks *c)
{
    size_t it = 0;
    for (struct suspect *s; (s = pr_map_next(&c->suspects, &it, NULL)) != NULL;)
        forget(c, s);
    pr_map_fini(&c->suspects);
    for (size_t i = 0; i < PR_ARRAY_LEN(c->reached); i++)
        target_fini(&c->reached[i]);
}

void dlv_lane_check_sources(struct dlv_lane *l, const struct dlv_source_ops *ops, void *data)
{
    l->reach.sources.ops = ops;
    l->reach.sources.data = data;
}

bool dlv_source_is_blamed(const struct dlv_dest *d)
{
    const struct suspect *s = find(d->lane, dlv_dest_pool(d));
    return s != NULL && (s->state != SUSPECT || s == d->lane->reach.sources.current);
}

bool dlv_source_is_barred(const struct dlv_lane *l, struct pr_slice source)
{
    const struct suspect *s = find(l, source);
    return (s != NULL && s->barred_until.ms != 0) ||
           (l->has_source != NULL && !l->has_source(l->has_source_data, source));
}

bool dlv_conn_doubts_source(const struct dlv_conn *conn)
{
    const struct dlv_lane *l = conn->dest->lane;
    const struct suspect *s = find(l, dlv_dest_pool(conn->dest));
    return (l->reach.probe == conn && l->reach.sources.probing) || (s != NULL && s->state != SUSPECT);
}

static void bar(struct dlv_lane *l, struct suspect *s, pr_mono until)
{
    s->barred_until = until;
    dlv_lane_sources(l, l->has_source, l->has_source_data);
}

void dlv_lane_suspect_source(struct dlv_lane *l, const struct dlv_dest *d, struct pr_slice error, pr_mono now)
{
    struct source_checks *c = &l->reach.sources;
    struct pr_slice source = dlv_dest_pool(d);
    struct suspect *s = find(l, source);
    if (s != NULL && s->barred_until.ms == 0 && now.ms < s->handover_until.ms)
        bar(l, s, pr_mono_add(now, BARRED_MS));
    bool works = d->idle + d->busy > 0 || d->pushback.others_work;
    if (c->ops == NULL || source.len == 0 || d->reach.looks_up || works || dlv_source_is_blamed(d))
        return;
    if (s == NULL) {
        s = pr_new(struct suspect);
        s->due = now;
        pr_buf_add(&s->source, source);
        (void)pr_map_put_str(&c->suspects, source, s);
        c->changed = true;
    }
    target_set(&s->failed_at, d, dlv_dest_route(d));
    replace(&s->error, pr_slice_head(error, ERROR_TEXT_MAX));
}

static void acquit(struct dlv_lane *l, struct suspect *s)
{
    struct source_checks *c = &l->reach.sources;
    if (s->state == DEAD) {
        bar(l, s, (pr_mono){0});
        c->ops->back(c->data, pr_buf_slice(&s->source));
    }
    forget(c, s);
}

void dlv_source_answered(struct dlv_lane *l, const struct dlv_dest *d)
{
    struct suspect *s = find(l, dlv_dest_pool(d));
    if (s != NULL)
        acquit(l, s);
}

void dlv_source_connected(struct dlv_lane *l, const struct dlv_dest *d)
{
    struct source_checks *c = &l->reach.sources;
    if (dlv_dest_pool(d).len == 0)
        return;
    dlv_source_answered(l, d);
    if (c->current != NULL && c->current->state == SUSPECT && l->reach.probed == d)
        c->current->state = CONFIRMING;
    if (!d->reach.by_mx)
        return;
    if (!target_is(&c->reached[c->latest], dlv_dest_name(d)))
        c->latest ^= 1;
    target_set(&c->reached[c->latest], d, dlv_dest_route(d));
}

void dlv_source_probe_failed(struct dlv_lane *l, pr_mono now)
{
    struct source_checks *c = &l->reach.sources;
    struct suspect *s = c->current;
    const struct dlv_dest *d = l->reach.probed;
    if (s == NULL)
        return;
    if (s->state == SUSPECT) {
        /* Working connections of this deliverer may have left no slot for the probe. */
        bool works = d->reach.moving || (d->pushback.others_work && d->reach.standing == MAIL_STANDING_ALONE);
        if (l->reach.probe == NULL && works)
            s->state = CONFIRMING;
        else
            forget(c, s);
        return;
    }
    s->due = pr_mono_add(now, (uint64_t)RECHECK_FIRST_MS << PR_MIN(s->failures, (unsigned)RECHECK_DOUBLINGS));
    s->failures++;
    if (s->state == CONFIRMING || l->reach.probe != NULL)
        c->ops->dead(c->data, pr_buf_slice(&s->source), pr_buf_slice(&s->error));
    if (s->state == CONFIRMING) {
        s->state = DEAD;
        s->handover_until = pr_mono_add(now, HANDOVER_MS);
        c->next_check = now;
        bar(l, s, pr_mono_add(now, BARRED_MS));
    }
}

/* A source that only one destination shuts out is not dead. */
static const struct probe_target *target_for(const struct source_checks *c, const struct suspect *s)
{
    if (s->state == SUSPECT || s->failures % 2 == 1)
        return &s->failed_at;
    const struct probe_target *t = &c->reached[c->latest];
    if (target_is(t, pr_buf_slice(&s->failed_at.destination)))
        t = &c->reached[c->latest ^ 1];
    return t->destination.len > 0 ? t : &s->failed_at;
}

static void start_probe(struct dlv_lane *l, struct suspect *s, pr_mono now)
{
    struct source_checks *c = &l->reach.sources;
    struct pr_slice source = pr_buf_slice(&s->source), from = source;
    for (int i = 0; s->state == SUSPECT && i < DRAWS && find(l, from) != NULL; i++)
        from = c->ops->substitute(c->data, source);
    if (from.len == 0 || dlv_source_is_barred(l, source)) { /* it is alone in its pools, or gone */
        acquit(l, s);
        c->changed = true;
        return;
    }
    if (s->state == SUSPECT)
        c->next_check = pr_mono_add(now, CHECK_GAP_MS);
    const struct probe_target *t = target_for(c, s);
    struct dlv_dest *d = dlv_dest_get(l, pr_buf_slice(&t->destination), from);
    replace(&d->reach.route, pr_buf_slice(&t->route));
    c->current = s;
    c->probing = true;
    c->slot_by = pr_mono_add(now, SLOT_WAIT_MS);
    l->reach.probed = d;
    dlv_dest_touch(l, d);
}

void dlv_source_checks_plan(struct dlv_lane *l, pr_mono now)
{
    struct source_checks *c = &l->reach.sources;
    struct suspect *next = NULL;
    size_t it = 0;
    if (!c->changed)
        return;
    c->changed = false;
    for (struct suspect *s; (s = pr_map_next(&c->suspects, &it, NULL)) != NULL;) {
        if (s->barred_until.ms != 0 && now.ms >= s->barred_until.ms)
            bar(l, s, (pr_mono){0});
        bool is_due = now.ms >= (s->state == SUSPECT ? c->next_check.ms : s->due.ms) && s->barred_until.ms == 0;
        if (is_due && (next == NULL || s->due.ms < next->due.ms))
            next = s;
    }
    if (next != NULL && l->reach.probed == NULL && !l->drained)
        start_probe(l, next, now);
}
