#include "scheduler/stats/counter.h"

#include "common/base/alloc.h"
#include "common/delivery/replies/pattern.h"
#include "common/delivery/replies/provider.h"
#include "common/mail/mentions.h"
#include "common/mail/suppression.h"
#include "scheduler/events/event_json.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/tracking/reader_log.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/stats/core/catalog.h"
#include "scheduler/stats/core/tally.h"
#include "scheduler/stats/reported.h"

enum {
    READ_BYTES = 4 << 20,
    ROW_BYTES = 192 * 1024,
    REPORTS_MAX = 256, /* in one count: each is a search in the log */
    OUTAGE_FAILURES = 3,
    BACKOFF_PAST_S = 60, /* bridges a change of leader */
};

struct counting {
    struct stats_counter *c;
    struct event_index *index;
    unsigned reports;
    struct stats_tally tally;
    struct tenure_cache tenures;
    struct pr_buf pattern, domain, campaign, tenant, tags;
};

static bool was_suppressed(const struct event *e) { return pr_mail_cause_of_text(e->reason) != MAIL_CAUSE_NR; }

/* STATS_COUNTS: it is not counted. */
static enum stats_figure figure_of(const struct event *e)
{
    static const struct {
        enum mail_event kind;
        enum stats_figure figure;
    } figures[] = {{MAIL_EVENT_ACCEPTED, STATS_ACCEPTED},
                   {MAIL_EVENT_DELIVERED, STATS_DELIVERED},
                   {MAIL_EVENT_DEFERRED, STATS_DEFERRED},
                   {MAIL_EVENT_BOUNCED, STATS_BOUNCED},
                   {MAIL_EVENT_BOUNCED_LATER, STATS_BOUNCED_LATER},
                   {MAIL_EVENT_EXPIRED, STATS_EXPIRED},
                   {MAIL_EVENT_UNSUBSCRIBED, STATS_UNSUBSCRIBED},
                   {MAIL_EVENT_OPENED, STATS_OPENED},
                   {MAIL_EVENT_CLICKED, STATS_CLICKED}};
    for (size_t i = 0; i < PR_ARRAY_LEN(figures); i++)
        if (figures[i].kind == e->kind)
            return figures[i].figure;
    if (e->kind == MAIL_EVENT_DELETED)
        return was_suppressed(e) ? STATS_SUPPRESSED : STATS_DELETED;
    return pr_event_is_complaint(e) ? STATS_COMPLAINED : STATS_COUNTS;
}

/* Mail that its sender has scheduled is not late while it waits for its time. */
static uint64_t delay_ms(const struct event *e)
{
    uint64_t due_ms = PR_MAX(e->received_ms, e->envelope->timing.release.ms);
    return e->time_ms - PR_MIN(e->time_ms, due_ms);
}

static bool has_room(struct stats_cells *cells)
{
    if (cells->bytes < ROW_BYTES)
        return true;
    sched_stats_cells_sort(cells);
    return cells->bytes < ROW_BYTES / 2;
}

/* mail_ms on the wall clock, if the statistics reach back so far; otherwise the time of the event. */
static uint64_t counted_at_s(const struct shard_log *log, const struct event *e, uint64_t mail_ms)
{
    bool is_kept = mail_ms <= e->time_ms && mail_ms / 1000 >= sched_stats_horizon_s(STATS_DAY, e->time_ms / 1000);
    return ((is_kept ? mail_ms : e->time_ms) + (uint64_t)log->ahead_ms) / 1000;
}

/* The provider of a hosted domain is not known at acceptance. Only the final event is sure to come once. */
static void move_accepted(struct counting *k, const struct shard_log *log, const struct event *e,
                          const struct stats_names *names, uint64_t first_s)
{
    struct stats_fact accepted = {counted_at_s(log, e, e->msg_id >> CMD_ID_TIME_SHIFT), STATS_OF_MAIL, *names};
    accepted.time_s = PR_MAX(accepted.time_s, first_s);
    accepted.names.of[STATS_SOURCE] = PR_SLICE_LIT("");
    accepted.names.of[STATS_PROVIDER] =
        sched_event_provider(k->c->rules, &(struct event){.recipient = e->recipient, .way = e->way});
    if (!pr_slice_eq(accepted.names.of[STATS_PROVIDER], names->of[STATS_PROVIDER]))
        sched_stats_tally_move(&k->tally, accepted, names->of[STATS_PROVIDER]);
}

struct stats_names sched_stats_names_of(const struct stats_counter *c, const struct event *e, struct pr_buf *room)
{
    return (struct stats_names){{[STATS_TENANT] = e->envelope->tenant,
                                 [STATS_PROVIDER] = sched_event_provider(c->rules, e),
                                 [STATS_CAMPAIGN] = e->envelope->campaign,
                                 [STATS_SOURCE] = e->source,
                                 [STATS_DOMAIN] = sched_event_sending_domain(e, room),
                                 [STATS_CLASS] = pr_slice_str(pr_mail_class_names[e->envelope->class_])}};
}

static void note_attempt(struct stats_counter *c, const struct event *e, struct pr_slice provider)
{
    uint64_t *failures = pr_map_get_str(&c->outages, provider);
    if (failures == NULL) {
        failures = pr_new(uint64_t);
        (void)pr_map_put_str(&c->outages, provider, failures);
    }
    *failures = e->kind == MAIL_EVENT_DEFERRED && e->stage < MAIL_STAGE_MAIL ? *failures + 1 : 0;
}

bool sched_stats_is_unreachable(const struct stats_counter *c, struct pr_slice provider)
{
    const uint64_t *failures = pr_map_get_str(&c->outages, provider);
    return failures != NULL && *failures >= OUTAGE_FAILURES;
}

void sched_stats_counter_fini(struct stats_counter *c)
{
    pr_map_fini_all(&c->outages);
    pr_buf_fini(&c->cells);
}

/* The statistics outlast an erasure. */
static struct pr_slice tags_of(struct counting *k, const struct event *e)
{
    pr_buf_clear(&k->tags);
    if (k->c->counts_tags)
        pr_buf_add(&k->tags, e->envelope->data.tags);
    if (pr_slice_find(pr_buf_slice(&k->tags), '@') != SIZE_MAX)
        pr_mail_mask_text(pr_buf_slice(&k->tags), e->recipient);
    return pr_buf_slice(&k->tags);
}

static void count_read(struct counting *k, const struct event *e, struct stats_outcome *o)
{
    const bool is_click = e->kind == MAIL_EVENT_CLICKED;
    uint64_t *people = &o->counts[is_click ? STATS_CLICKED : STATS_OPENED];
    uint64_t *all = is_click ? &o->clicked_with_machines : &o->opened_with_machines;
    *people = (e->marks & MAIL_FIRST) != 0;
    *all = (e->marks & MAIL_FIRST_OF_ALL) != 0;
    if (*people + *all > 0)
        sched_stats_tally_outcome(&k->tally, o);
    *people = (e->marks & MAIL_FIRST_ON_LINK) != 0;
    *all = (e->marks & MAIL_FIRST_ON_LINK_OF_ALL) != 0;
    if (is_click && *people + *all > 0)
        sched_stats_tally_link(&k->tally, o, sched_link_name(e->diagnostic));
}

/* first_s: it is counted no earlier. former: its tenant has been renamed, so its acceptance is under another name. */
static enum log_verdict count(struct counting *k, const struct shard_log *log, const struct event *e, uint64_t first_s,
                              bool former)
{
    enum stats_figure figure = figure_of(e);
    if (figure == STATS_COUNTS || !sched_event_counts(e) ||
        (pr_mail_event_is_read(e->kind) && (e->marks & ~MAIL_BY_MACHINE) == 0))
        return LOG_NEXT;
    struct reported mail = {.time_ms = e->time_ms};
    if (e->kind >= MAIL_EVENT_BOUNCED_LATER) {
        mail = sched_stats_reported(log->stage, k->index, e);
        k->reports++;
    }
    struct stats_outcome o = {.time_s = counted_at_s(log, e, mail.time_ms),
                              .names = sched_stats_names_of(k->c, e, &k->domain),
                              .delay_ms = delay_ms(e),
                              .failure = sched_event_failure(k->c->rules, e)};
    o.time_s = PR_MAX(o.time_s, first_s);
    pr_buf_clear(&k->pattern);
    if (o.failure != PR_FAILURE_NONE)
        sched_event_pattern(e, &k->pattern);
    o.pattern = pr_buf_slice(&k->pattern);
    o.names.of[STATS_CAMPAIGN] = sched_event_campaign(e, &k->campaign);
    o.tags = tags_of(k, e);
    o.counts[STATS_ACCEPTED] = sched_event_counts_as_accepted(e);
    o.counts[figure] = !mail.before;
    if (pr_mail_event_is_read(e->kind))
        count_read(k, e, &o);
    else
        sched_stats_tally_outcome(&k->tally, &o);
    if (pr_mail_event_is_final(e->kind) && !former)
        move_accepted(k, log, e, &o.names, first_s);
    if ((STATS_ATTEMPTS >> figure & 1) != 0 && o.names.of[STATS_PROVIDER].len > 0)
        note_attempt(k->c, e, o.names.of[STATS_PROVIDER]);
    return sched_usage_take(&k->c->usage, log, e) && k->reports < REPORTS_MAX && has_room(&k->tally.cells) ? LOG_NEXT
                                                                                                           : LOG_FULL;
}

struct pr_slice sched_stats_former_name(struct pr_slice tenant, struct pr_buf *room)
{
    pr_buf_clear(room);
    pr_buf_printf(room, "%.*s" MAIL_DELETED_TENANT, PR_SLICE_ARG(tenant));
    return pr_buf_slice(room);
}

static enum log_verdict on_event(void *data, const struct shard_log *log, const struct event *e)
{
    struct counting *k = data;
    uint64_t start_ms = sched_tenure_cached_ms(&k->tenures, e->envelope->tenant);
    if (tenure_date_of_event(e) >= start_ms)
        return count(k, log, e, tenure_first_minute_s(start_ms), false);
    struct mail_envelope envelope = *e->envelope;
    struct event renamed = *e;
    envelope.tenant = sched_stats_former_name(envelope.tenant, &k->tenant);
    renamed.envelope = &envelope;
    return count(k, log, &renamed, 0, true);
}

static struct pr_slice finish(struct counting *k, struct pr_buf *out)
{
    sched_stats_cells_sort(&k->tally.cells);
    (void)sched_stats_cells_page(&k->tally.cells, 0, SIZE_MAX, out);
    sched_stats_tally_fini(&k->tally);
    pr_buf_fini(&k->pattern);
    pr_buf_fini(&k->domain);
    pr_buf_fini(&k->campaign);
    pr_buf_fini(&k->tenant);
    pr_buf_fini(&k->tags);
    return pr_buf_slice(out);
}

int sched_stats_count_events(struct stats_counter *c, struct replicas *shards, uint32_t shard, uint64_t from,
                             struct cmd_stats *ret, bool *ret_more)
{
    struct counting k = {.c = c, .index = sched_shard_event_index(shards->of[shard]), .tenures.replicas = shards};
    struct log_step step = {.take = on_event, .data = &k, .max_bytes = READ_BYTES};
    uint64_t to = from;
    int rc = sched_follow_log(&step, shards, shard, &to);
    *ret = (struct cmd_stats){CMD_STATS_EVENTS,
                              (uint8_t)shard,
                              from,
                              to,
                              from == POSITION_OLDEST ? 0 : step.missed,
                              .bytes = finish(&k, &c->cells)};
    *ret_more = step.more;
    return rc;
}

bool sched_stats_backoff_scope(const struct silence *x, struct stats_names *names)
{
    if (x->about == MAIL_SILENCE_SOURCE)
        names->of[STATS_SOURCE] = x->name;
    else if (x->about == MAIL_SILENCE_DOMAIN) /* one customer of a provider does not speak for it */
        return pr_provider_owns(pr_slice_cut(x->name, '/', &names->of[STATS_SOURCE]));
    else if (x->about == MAIL_SILENCE_TENANT || x->about == MAIL_SILENCE_CAMPAIGN)
        names->of[STATS_TENANT] = pr_slice_cut(x->name, '/', &names->of[STATS_CAMPAIGN]);
    else if (x->about == MAIL_SILENCE_SENDER || x->about == MAIL_SILENCE_DKIM)
        names->of[STATS_DOMAIN] = x->name;
    else
        return x->about == MAIL_SILENCE_SITE;
    return true;
}

struct cmd_stats sched_stats_count_backoffs(struct stats_counter *c, const struct silences *l, uint64_t now_s)
{
    struct counting k = {.c = c};
    size_t it = 0;
    for (const struct silence *x;
         k.tally.cells.bytes < CMD_ENTRY_HARD_MAX / 2 && (x = sched_silences_next(l, &it)) != NULL;) {
        struct stats_names names = {.of[STATS_PROVIDER] = pr_provider_of_destination(c->rules, x->destination)};
        if (names.of[STATS_PROVIDER].len == 0 || !sched_stats_backoff_scope(x, &names))
            continue;
        if (x->since_ms < sched_tenure_start_ms(c->shards, names.of[STATS_TENANT]))
            names.of[STATS_TENANT] = sched_stats_former_name(names.of[STATS_TENANT], &k.tenant);
        pr_buf_clear(&k.pattern);
        pr_reply_pattern(x->reply, &k.pattern);
        names.of[STATS_TEXT] = pr_buf_slice(&k.pattern);
        sched_stats_tally_backoff(&k.tally, &names, PR_MAX(x->since_ms / 1000, now_s - BACKOFF_PAST_S),
                                  (x->until_ms + 999) / 1000, now_s);
    }
    return (struct cmd_stats){CMD_STATS_ADD, .bytes = finish(&k, &c->cells)};
}
