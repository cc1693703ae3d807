/* The leader knows how many rows each flow has. Some rows of the largest flows are read, and each stands for those
 * behind it, so the reading does not grow with the queue. */
#include "scheduler/stats/waiting.h"

#include "common/base/alloc.h"
#include "common/mail/routing_key.h"
#include "common/wire/messages.h"
#include "scheduler/events/event_traits.h"
#include "scheduler/shard/admin/admin_request.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/stats/core/precedence.h"
#include "scheduler/stats/core/tally.h"

enum { FLOWS_MAX = 2000, SAMPLES = 2000, SAMPLE_ROWS_MAX = 50, PAGE_BYTES = 256 * 1024, ASK_MS = 3000 };

struct census {
    const struct stats_counter *c;
    const struct silences *backoffs;
    struct stage *stage;
    uint64_t now_ms;
    struct stats_tally tally;
    struct tenure_cache tenures;
    struct pr_buf domain, name;
    struct pr_slice destination, source; /* of the present flow */
};

static bool has_backoff(const struct census *k, enum mail_silence about, struct pr_slice name)
{
    return sched_silences_find(k->backoffs, about, name, k->destination) != NULL ||
           sched_silences_rate(k->backoffs, about, name, k->destination) != NULL;
}

/* A deliverer applies the other back-offs, and gives the mail back untried. A missing DKIM key is our own fault. */
static bool is_held_back(struct census *k, const struct pr_qread_group *g, const struct event *e,
                         struct pr_slice provider)
{
    pr_buf_clear(&k->name);
    pr_mail_silence_of_domain(pr_mail_key_domain(g->domain), k->source, &k->name);
    if (g->due_ms > k->now_ms && pr_slice_starts(e->diagnostic, PR_SLICE_LIT(MAIL_NOT_TRIED)))
        return !pr_slice_starts(e->diagnostic, PR_SLICE_LIT(MAIL_NOT_TRIED "DKIM:"));
    return has_backoff(k, MAIL_SILENCE_SITE, PR_SLICE_LIT("")) || has_backoff(k, MAIL_SILENCE_SOURCE, k->source) ||
           has_backoff(k, MAIL_SILENCE_TENANT, e->envelope->tenant) ||
           has_backoff(k, MAIL_SILENCE_DOMAIN, pr_mail_key_domain(g->domain)) ||
           has_backoff(k, MAIL_SILENCE_DOMAIN, pr_buf_slice(&k->name)) || sched_stats_is_unreachable(k->c, provider);
}

static void count_like(struct census *k, const struct fsm_row *row, uint64_t recipients, struct pr_arena *arena)
{
    struct pr_qread_job job;
    struct mail_envelope envelope;
    struct mail_group group;
    if (pr_qread_job(k->stage, row->msg_id, row->group, 0, arena, NULL, &job) != 0 || job.group.n_pending == 0 ||
        pr_wire_envelope_decode(job.msg.envelope, arena, &envelope) != 0 ||
        pr_qread_group_decode(&job.group, arena, &group) != 0)
        return; /* it has just left */
    struct event e = {.kind = MAIL_EVENT_DEFERRED, .envelope = &envelope, .way = group.domain, .source = k->source};
    for (const struct mail_rcpt *to = group.rcpts; to < group.rcpts + group.n_rcpts; to++) {
        if (to->status != MAIL_RCPT_PENDING)
            continue;
        e.recipient = to->address;
        e.remote = to->remote;
        e.diagnostic = to->diagnostic;
    }
    bool is_scheduled = envelope.timing.release.ms != 0 && job.group.rcpts == NULL && row->due_ms > k->now_ms;
    if (is_scheduled || !pr_mail_kind(envelope.kind)->counted || !sched_event_counts(&e))
        return;
    struct stats_outcome o = {.names = sched_stats_names_of(k->c, &e, &k->domain), .counts[STATS_WAITING] = recipients};
    if (o.names.of[STATS_PROVIDER].len == 0)
        o.names.of[STATS_PROVIDER] = pr_provider_of_destination(k->c->rules, k->destination);
    o.counts[STATS_HELD_BACK] = is_held_back(k, &job.group, &e, o.names.of[STATS_PROVIDER]) ? recipients : 0;
    if (o.counts[STATS_HELD_BACK] == 0 && o.names.of[STATS_PROVIDER].len == 0) /* no relay holds it back */
        o.names.of[STATS_PROVIDER] =
            sched_event_provider(k->c->rules, &(struct event){.recipient = e.recipient, .way = e.way});
    if (tenure_date_of_message(row->msg_id) < sched_tenure_cached_ms(&k->tenures, envelope.tenant))
        o.names.of[STATS_TENANT] = sched_stats_former_name(envelope.tenant, &k->name);
    sched_stats_tally_outcome(&k->tally, &o);
}

struct sample {
    struct fsm_row last;
    uint64_t rows, recipients;
};

static bool on_row(void *data, const struct fsm_row *row)
{
    struct sample *s = data;
    *s = (struct sample){*row, s->rows + 1, s->recipients + row->n_rcpts};
    return true;
}

static int count_flow(struct census *k, struct admin_size flow, uint64_t rows_per_sample)
{
    struct qread_sched_cursor cursor = {0};
    for (uint64_t left = flow.rows, next_ms = 0; left > 0 && next_ms != UINT64_MAX;) {
        uint64_t rows = PR_MIN(left, rows_per_sample), read = PR_MIN(rows, (uint64_t)SAMPLE_ROWS_MAX);
        struct sample s = {0};
        struct pr_arena arena = {0};
        PR_TRY(pr_qread_sched(k->stage, flow.flow, &cursor, UINT64_MAX, (uint32_t)read, on_row, &s, &next_ms));
        if (s.rows > 0)
            count_like(k, &s.last, s.recipients * rows / read, &arena);
        pr_arena_fini(&arena);
        left -= rows;
    }
    return 0;
}

static struct stats_candidate *order_of(const struct admin_listing *flows)
{
    struct stats_candidate *order = pr_calloc(flows->n_sizes, sizeof *order);
    for (uint32_t i = 0; i < flows->n_sizes; i++)
        order[i] = (struct stats_candidate){
            .tenant = flows->sizes[i].destination, .weight = flows->sizes[i].rows, .cost = 1, .index = i};
    sched_stats_precedence(order, flows->n_sizes);
    return order;
}

static int count_flows(struct census *k, struct shard *s, const struct admin_listing *flows)
{
    struct admin_request *paths = sched_admin_request_new(ADMIN_DESTINATIONS);
    struct stats_outcome rest = {0};
    struct stats_candidate *order = order_of(flows);
    paths->listing.paths_of_flows = true;
    paths->n_ids = PR_MIN(flows->n_sizes, (size_t)FLOWS_MAX);
    paths->ids = pr_calloc(paths->n_ids, sizeof *paths->ids);
    for (size_t i = 0; i < paths->n_ids; i++)
        paths->ids[i] = flows->sizes[order[i].index].flow;
    int rc = sched_admin_request_run(s, paths, ASK_MS);
    for (size_t i = 0; rc == 0 && i < paths->n_ids; i++) {
        k->destination = pr_slice_str(paths->listing.destinations[i].destination);
        k->source = pr_slice_str(paths->listing.destinations[i].source);
        rc = count_flow(k, flows->sizes[order[i].index], 1 + flows->rows / SAMPLES);
    }
    for (size_t i = paths->n_ids; i < flows->n_sizes; i++)
        rest.counts[STATS_WAITING] += order[i].weight;
    for (unsigned d = 0; d < STATS_PUBLIC_DIMENSIONS; d++)
        rest.names.of[d] = PR_SLICE_LIT(STATS_OTHER);
    sched_stats_tally_outcome(&k->tally, &rest);
    pr_free(order);
    sched_admin_request_unref(paths);
    return rc;
}

int sched_stats_count_waiting(const struct stats_counter *c, struct shard *s, const struct silences *backoffs,
                              struct pr_buf *out)
{
    struct census k = {.c = c,
                       .backoffs = backoffs,
                       .stage = sched_shard_stage(s),
                       .now_ms = sched_shard_stored_now_ms(s),
                       .tenures.replicas = c->shards};
    struct admin_request *flows = sched_admin_request_new(ADMIN_DESTINATIONS);
    flows->listing.sizes_only = true;
    flows->listing.flows = ADMIN_FLOWS_BY_TENANT;
    int rc = sched_admin_request_run(s, flows, ASK_MS);
    if (rc == 0 && flows->listing.n_sizes > 0)
        rc = count_flows(&k, s, &flows->listing);
    sched_admin_request_unref(flows);
    sched_stats_cells_sort(&k.tally.cells);
    sched_stats_facts_trim(&k.tally.cells, PAGE_BYTES);
    (void)sched_stats_cells_page(&k.tally.cells, 0, SIZE_MAX, out);
    sched_stats_tally_fini(&k.tally);
    pr_buf_fini(&k.domain);
    pr_buf_fini(&k.name);
    return rc;
}
