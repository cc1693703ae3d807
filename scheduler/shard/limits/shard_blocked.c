/* Another way for mail whose source a remote host refuses (silence_book.h). Transactional mail goes by another source of its pool. Other
 * mail waits, unless the rule says other_source: bulk that changes its address spreads a block.
 * If all sources of the pool have been refused for a while, mail of the
 * configured classes goes to a relay (delivery.when_blocked).
 *
 * Only the flow moves, in memory; the message keeps the source that was drawn for it. */
#include "scheduler/shard/limits/shard_blocked.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/mail/routing_key.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/silence_book.h"

enum {
    AGAIN_MS = 1000, /* by then all shards know of the refusal */
    ARRANGED_MAX = 20000, /* flows in one second */
    HASTENED_MAX = 1000,  /* messages in HASTENED_MS */
    HASTENED_MS = 10000,
    QUICK_MOVES = 3, /* each uses up a step of the retry schedule */
};
static const uint64_t again_max_ms = 7ULL * 24 * 3600 * 1000;

struct shard_blocked {
    struct pr_list movable; /* flows whose mail may go another way when it is refused; those arranged last are at the end */
    uint64_t mark, turn;    /* of the silence book, and how often that has changed */
    pr_mono hastened_since;
    unsigned hastened;
};

typedef bool (*question_fn)(struct silence_book *b, struct pr_slice destination, struct pr_slice source);

/* The whole destination may refuse the source, or the flow's domain alone. */
static bool ask(const struct shard *s, question_fn question, const struct flow_entry *f, const char *destination, const char *source)
{
    if (s->o.silences == NULL)
        return false;
    struct pr_buf name = {0};
    struct pr_slice to = pr_slice_str(destination), domain = pr_mail_key_domain(f->domain);
    pr_mail_silence_of_domain(domain, pr_slice_str(source), &name);
    bool yes = question(s->o.silences, to, pr_slice_str(source)) || question(s->o.silences, to, pr_buf_slice(&name)) ||
               question(s->o.silences, to, domain);
    pr_buf_fini(&name);
    return yes;
}

static bool is_refused(const struct shard *s, const struct flow_entry *f, const char *destination, const char *source)
{
    return ask(s, sched_silence_book_has, f, destination, source);
}

static bool is_lasting(const struct shard *s, const struct flow_entry *f, const char *destination, const char *source)
{
    return ask(s, sched_silence_book_lasts, f, destination, source);
}

static bool may_be_relayed(const struct pr_config *c, enum mail_class class_)
{
    return pr_name_listed(pr_slice_str(pr_mail_class_names[class_]), c->delivery.blocked_classes, c->delivery.n_blocked_classes);
}

bool sched_shard_is_unwanted(const struct shard *s, const struct flow_entry *f, const char *destination, const char *source)
{
    if (f->class_ == MAIL_CLASS_TRANSACTIONAL)
        return is_refused(s, f, destination, source);
    return sched_silence_mark_part(s->blocked->mark, SILENCE_MARK_MOVES) != 0 &&
           ask(s, sched_silence_book_moves, f, destination, source);
}

bool sched_shard_waits_out_block(const struct shard *s, const struct flow_entry *f, const char *destination,
                                 const char *source)
{
    return is_refused(s, f, destination, source) && !sched_shard_is_unwanted(s, f, destination, source);
}

bool sched_shard_rate_asked(const struct shard *s, struct pr_slice destination, struct pr_slice tenant, struct mail_heed *ret)
{
    return sched_silence_mark_part(s->blocked->mark, SILENCE_MARK_RATES) != 0 && sched_silence_book_rate(s->o.silences, destination, tenant, ret);
}

struct search {
    const struct shard *s;
    const struct flow_entry *f;
    const char *destination;
};

static bool can_serve(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return !pr_source_is_relay(source) && sched_shard_has_source(x->s, source) &&
           !is_lasting(x->s, x->f, x->destination, source->name);
}

static const char *relay_of(const struct shard *s, const struct flow_entry *f, const char *destination)
{
    size_t n;
    const struct pr_conf_route *list = pr_config_when_blocked(s->config, pr_config_route(s->config, f->domain), &n);
    return n == 0 || !may_be_relayed(s->config, f->class_) || strcmp(list[0].text, destination) == 0 ? NULL : list[0].text;
}

const char *sched_shard_relay(const struct shard *s, const struct flow_entry *f, const char *destination, const char *source)
{
    struct search x = {s, f, destination};
    const char *relay = relay_of(s, f, destination);
    if (relay == NULL || !is_lasting(s, f, destination, source))
        return NULL;
    const struct pr_conf_source *other = pr_config_source(s->config, f->pool, f->domain, can_serve, &x);
    return other != NULL && can_serve(&x, other) ? NULL : relay;
}

static bool is_another(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return sched_shard_has_source(x->s, source) && strcmp(source->name, x->f->source) != 0;
}

static bool is_better(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return is_another(data, source) && !is_refused(x->s, x->f, x->destination, source->name);
}

/* The flow may have moved while the message was on its way; then its present source is another than the one that was refused. */
static bool has_other_source(const struct shard *s, const struct flow_entry *f)
{
    struct search x = {s, f, f->destination};
    pr_source_has_fn fits = is_refused(s, f, f->destination, f->source) ? is_better : is_another;
    const struct pr_conf_source *other = pr_config_source(s->config, f->pool, f->domain, fits, &x);
    return f->class_ == MAIL_CLASS_TRANSACTIONAL && other != NULL && fits(&x, other);
}

static bool has_other_way(const struct shard *s, const struct flow_entry *f)
{
    if (f != NULL && pr_config_pool_relay(s->config, pr_slice_str(f->source)) != NULL)
        return f->class_ == MAIL_CLASS_TRANSACTIONAL; /* the flow has overflowed since the attempt began */
    if (f == NULL || f->refusing != NULL)
        return false;
    return has_other_source(s, f) || (relay_of(s, f, f->destination) != NULL && s->config->delivery.blocked_after_ms == 0);
}

/* With a million messages for a host that takes a few, most keep their usual pauses, which grow. */
static bool may_hasten(struct shard *s)
{
    pr_mono now = sched_shard_now(s).mono;
    if (pr_mono_since(now, s->blocked->hastened_since) >= HASTENED_MS) {
        s->blocked->hastened_since = now;
        s->blocked->hastened = 0;
    }
    return s->blocked->hastened++ < HASTENED_MAX;
}

uint64_t sched_shard_due(struct shard *s, const struct pr_qread_group *g, const struct wire_result *r,
                         const struct pr_conf_source *failed_relay, uint64_t due_ms)
{
    uint64_t now_ms = sched_shard_now(s).wall.ms, again_ms = PR_MIN(r->again_ms, again_max_ms);
    const struct flow_entry *f = pr_map_get(&s->flow_ids, g->flow_id);
    if (r->source_slow && f != NULL && g->attempt < QUICK_MOVES && sched_shard_flow_has_quicker(s, f))
        return PR_MIN(due_ms, now_ms + AGAIN_MS);
    /* A relay's back-off holds the message until the relay or another source can take it. */
    if (failed_relay != NULL ? (r->source_refused && f->tried.len == 0) || sched_shard_flow_fails_over(s, f, failed_relay)
                             : r->source_refused && has_other_way(s, f))
        return PR_MIN(due_ms, now_ms + AGAIN_MS);
    if (again_ms == 0 || now_ms + again_ms >= due_ms || !may_hasten(s))
        return due_ms;
    return PR_MIN(due_ms, now_ms + again_ms + pr_rng_below(&s->rng, again_ms / 10 + 1)); /* not all at once */
}

void sched_shard_flow_list(struct shard *s, struct flow_entry *f)
{
    pr_list_remove(&f->of_movable);
    f->turn = s->blocked->turn;
    if (f->class_ == MAIL_CLASS_TRANSACTIONAL || may_be_relayed(s->config, f->class_) || pr_config_has_pool_relays(s->config))
        pr_list_push_back(&s->blocked->movable, &f->of_movable);
}

void sched_shard_blocked_arrange(struct shard *s) { s->blocked->turn++; }

void sched_shard_blocked_follow(struct shard *s)
{
    uint64_t mark = sched_silence_book_mark(s->o.silences);
    uint64_t changed = mark ^ s->blocked->mark;
    s->blocked->turn += sched_silence_mark_part(changed, SILENCE_MARK_SOURCES) != 0;
    s->blocked->mark = mark;
    if (sched_silence_mark_part(changed, SILENCE_MARK_MOVES) != 0)
        sched_shard_flows_configure(s);
    if (sched_silence_mark_part(changed, SILENCE_MARK_RATES) != 0)
        sched_quotas_configure(s->sched, sched_shard_now(s));
    for (unsigned i = 0; i < ARRANGED_MAX && !pr_list_empty(&s->blocked->movable); i++) {
        struct flow_entry *f = pr_list_entry(s->blocked->movable.next, struct flow_entry, of_movable);
        if (f->turn == s->blocked->turn)
            break;
        (void)sched_shard_flow_arrange(s, f);
    }
}

/* ---- what operators see ---- */

enum { WAYS_MAX = 16 };

struct ways {
    struct shard *s;
    struct admin_request *r;
};

static bool is_there(void *data, const struct pr_conf_source *source) { return sched_shard_has_source(((const struct search *)data)->s, source); }

static bool on_group(void *data, const struct pr_qread_group *g)
{
    const struct ways *w = data;
    struct admin_request *r = w->r;
    struct admin_way *way = &r->ways[r->n_ways];
    const struct flow_entry *f = g->n_pending == 0 ? NULL : pr_map_get(&w->s->flow_ids, g->flow_id);
    if (f == NULL)
        return true;
    const char *destination = f->refusing != NULL ? f->refusing : f->destination;
    struct search x = {w->s, f, destination};
    const struct pr_conf_source *drawn = pr_config_source(w->s->config, f->pool, f->domain, is_there, &x);
    struct pr_slice first = pr_slice_str(drawn == NULL ? "" : drawn->name);
    struct pr_buf name = {0};
    pr_mail_silence_of_domain(pr_mail_key_domain(f->domain), first, &name);
    bool found = sched_silence_book_read(w->s->o.silences, pr_slice_str(destination), first, &r->edit_arena, &way->refusal) ||
                 sched_silence_book_read(w->s->o.silences, pr_slice_str(destination), pr_buf_slice(&name), &r->edit_arena, &way->refusal);
    pr_buf_fini(&name);
    if (!found)
        return true;
    way->refusal.name = pr_arena_dup(&r->edit_arena, first);
    way->domain = pr_arena_dup(&r->edit_arena, f->domain);
    way->source = pr_arena_dup(&r->edit_arena, pr_slice_str(f->source));
    way->relay = f->refusing == NULL ? PR_SLICE_LIT("") : pr_arena_dup(&r->edit_arena, pr_slice_str(f->destination));
    way->waits = f->refusing == NULL && is_refused(w->s, f, destination, f->source);
    return ++r->n_ways < WAYS_MAX;
}

void sched_shard_ways(struct shard *s, struct admin_request *r)
{
    struct ways w = {s, r};
    r->ways = pr_arena_zalloc(&r->edit_arena, WAYS_MAX * sizeof *r->ways);
    sched_shard_admin_finish(r, pr_qread_groups(s->stage, r->ids[0], on_group, &w));
}

static void init(struct shard *s) { pr_list_init(&s->blocked->movable); }

const struct shard_part sched_shard_blocked_part = {SHARD_STATE(blocked), .init = init, .second = sched_shard_blocked_follow};
