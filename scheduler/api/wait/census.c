/* Counts a shard's waiting mail in batches, from its flows. One message of each batch is read as a sample. There
 * may be a million flows, so only the first of each kind is looked at closely, and small destinations share a batch. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/conf/delivery/pool_rules.h"
#include "common/sys/clock.h"
#include "scheduler/api/merge/merge.h"
#include "scheduler/api/wait/wait.h"
#include "scheduler/core/message_times.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/mail/shard_lifetime.h"

enum {
    FEW = 256,          /* a campaign with so few flows has a batch for each, while there are so few batches */
    LARGE_ROWS = 64,    /* otherwise a batch needs a provider, or a path with so many rows */
    LARGE_PART = 256,   /* and with this part of the shard's */
    AHEAD_MAX = 200000, /* rows that are read to find a message's place in its flow */
};

/* ---- single messages ---- */

static enum wait_reason reason_to_be_later(const struct api_row *row, const struct qread_rcpt *last)
{
    if (last->diagnostic.len == 0)
        return row->envelope.timing.release.ms != 0 ? WAIT_SCHEDULED : WAIT_DEFERRED;
    bool untried = pr_slice_starts(last->diagnostic, PR_SLICE_LIT(MAIL_NOT_TRIED));
    struct pr_slice text = pr_slice_from(last->diagnostic, untried ? strlen(MAIL_NOT_TRIED) : 0);
    if (last->code == 0 && (pr_slice_eq_str(last->enhanced, "4.3.5") || pr_slice_starts(text, PR_SLICE_LIT("DKIM:"))))
        return WAIT_LOCAL_FAILURE;
    return untried ? WAIT_BACKOFF : WAIT_DEFERRED;
}

static json_t *describe_group(struct shard *s, const struct api_row *row, const struct pr_qread_group *g)
{
    struct qread_rcpt last = {0};
    struct pr_buf text = {0};
    for (uint32_t i = 0; g->rcpts != NULL && i < g->n_rcpts; i++)
        if (g->rcpts[i].status == MAIL_RCPT_PENDING)
            last = g->rcpts[i];
    uint64_t due_ms = g->due_ms + (uint64_t)sched_shard_ahead_ms(s);
    enum wait_reason reason = due_ms > pr_clock_now().wall.ms ? reason_to_be_later(row, &last) : WAIT_NONE;
    const struct sched_times t = sched_times_of(&row->envelope, row->msg.received_ms);
    pr_json(&text,
            J_OBJECT(NULL, J_UINT("reason", row->msg.held || g->parked ? WAIT_HELD : reason), J_UINT("due_ms", due_ms),
                     J_SLICE("reply", last.diagnostic), J_UINT("expiry_ms", row->msg.expiry_ms),
                     J_UINT("last_expiry_ms", sched_times_last_expiry(&t, row->msg.received_ms, row->msg.expiry_ms)),
                     J_UINT("arrival_ms", row->arrival_ms), J_SLICE("owner", row->envelope.tenant)));
    json_t *group = pr_tree_parse(pr_buf_slice(&text));
    pr_buf_fini(&text);
    return group;
}

static bool read_row(struct shard *s, uint64_t msg_id, struct pr_arena *arena, struct api_row *ret)
{
    struct qread_msg msg;
    return pr_qread_message(s->stage, msg_id, arena, &msg) == 0 && sched_api_read_row(s, &msg, arena, ret) == 0;
}

struct row_search {
    uint64_t msg_id, passed;
    struct fsm_row last;
};

static bool pass_row(void *data, const struct fsm_row *row)
{
    struct row_search *x = data;
    x->last = *row;
    x->passed += row->msg_id != x->msg_id;
    return row->msg_id != x->msg_id;
}

json_t *sched_wait_sample(struct shard *s, uint32_t flow, uint64_t from_ms)
{
    struct qread_sched_cursor cursor = {.due_ms = from_ms};
    struct row_search x = {0};
    struct pr_arena arena = {0};
    struct pr_qread_group group;
    struct api_row row;
    bool found = pr_qread_sched(s->stage, flow, &cursor, UINT64_MAX, 1, pass_row, &x, &(uint64_t){0}) == 0 &&
                 read_row(s, x.last.msg_id, &arena, &row) &&
                 pr_qread_group(s->stage, x.last.msg_id, x.last.group, &arena, &group) == 0;
    json_t *sample = found ? describe_group(s, &row, &group) : NULL;
    pr_arena_fini(&arena);
    return sample;
}

static void add_message(struct shard *s, uint64_t msg_id, json_t *batches)
{
    struct pr_arena arena = {0};
    struct pr_qread_group g;
    struct api_row row;
    uint32_t n = read_row(s, msg_id, &arena, &row) ? row.msg.n_groups : 0;
    for (uint32_t i = 0; i < n; i++) {
        struct row_search x = {.msg_id = msg_id};
        if (pr_qread_group(s->stage, msg_id, (uint16_t)i, &arena, &g) != 0 || g.n_pending == 0)
            continue;
        (void)!pr_qread_sched(s->stage, g.flow_id, &(struct qread_sched_cursor){0}, g.due_ms, AHEAD_MAX / n, pass_row,
                              &x, &(uint64_t){0});
        json_t *batch = describe_group(s, &row, &g);
        pr_tree_put(batch, "ahead", json_integer((json_int_t)x.passed));
        pr_tree_put(batch, "more_ahead", json_boolean(x.last.msg_id != msg_id));
        pr_tree_put(batch, "inflight", json_boolean(g.leased));
        pr_tree_put(batch, "campaign", json_string(pr_arena_cstr(&arena, row.envelope.campaign)));
        pr_tree_put(batches, pr_arena_printf(&arena, "%u", g.flow_id), batch);
    }
    pr_arena_fini(&arena);
}

/* ---- flows ---- */

/* The key is JSON, and has the members that all mail of the batch shares. */
static const char *key_of(struct shard *s, const struct flow_entry *f, const struct sched_flow_info *info, bool later,
                          const char *destination)
{
    const struct pr_conf_pool *pool = pr_config_pool_of(s->config, f->pool, f->domain);
    const struct pr_conf_source *source = pr_config_source_named(s->config, pr_slice_str(f->source));
    bool blocked = source != NULL && !sched_shard_has_source(s, source);
    struct pr_buf key = {0};
    pr_json(&key, J_OBJECT(NULL, J_STR("receiver", destination),
                           J_STR("destination", f->refusing != NULL ? f->destination : destination),
                           J_SLICE("tenant", f->tenant), J_UINT("class", f->class_), J_BOOL("later", later),
                           J_STR("pool", pool == NULL ? "" : pool->name), J_BOOL("blocked", blocked),
                           J_BOOL("needs_budget", !sched_shard_warmup_counted(s, f, f->source)),
                           J_BOOL("default_lifetime", sched_shard_has_default_lifetime(s, f->tenant, f->class_)),
                           J_BOOL("limited", info->limited), J_BOOL("at_quota", info->limited_everywhere),
                           J_BOOL("unanswered", info->unanswered), J_BOOL("uncounted", !info->counted)));
    return pr_arena_take_cstr(&s->turn, &key);
}

/* Empty: the pool's mail is not divided among its sources. */
static const char *drawn_source(const struct shard *s, const struct flow_entry *f)
{
    const struct pr_conf_pool *pool = pr_config_pool_of(s->config, f->pool, f->domain);
    const struct pr_conf_source *source = pr_config_source(s->config, f->pool, f->domain, NULL, NULL);
    size_t weighted = 0;
    for (size_t i = 0; pool != NULL && i < pool->n_members; i++)
        weighted += pool->members[i].weight > 0;
    return weighted > 1 && source != NULL ? source->name : "";
}

static void describe_flow(const struct shard *s, json_t *batch, const char *key, const struct flow_entry *f)
{
    (void)json_object_update_new(batch, pr_tree_parse(pr_slice_str(key)));
    pr_tree_put(batch, "source", json_string(f->source));
    pr_tree_put(batch, "drawn", json_string(drawn_source(s, f)));
}

struct tally {
    json_t *batch; /* borrowed */
    uint64_t rows, flows, issued, earlier, due_ms;
    uint64_t in_flow; /* the rows of the longest one */
};

struct census {
    json_t *batches;
    struct pr_map by_key, by_kind; /* -> struct tally; the first owns them */
    uint64_t asked;                /* as receiver_of returns it */
    uint64_t large_rows;
    bool begun;
};

static uint64_t receiver_of(const struct shard *s, const struct sched_listed_flow *f)
{
    if (!f->label.diverted)
        return f->dest_hash;
    return sched_admin_hash(pr_slice_str(sched_shard_flow_receiver(pr_map_get(&s->flow_ids, f->flow))));
}

static bool has_own_batch(const struct census *c, const struct shard *s, const struct sched_listed_flow *f)
{
    return f->label.provider || (f->label.diverted ? f->info.rows : f->dest_rows) >= c->large_rows ||
           receiver_of(s, f) == c->asked;
}

/* Flows of the same kind have the same key. */
static uint64_t kind_of(const struct shard *s, const struct sched_listed_flow *f, bool later, bool own)
{
    const struct sched_flow_info *info = &f->info;
    const bool flags[] = {later, own, info->limited, info->limited_everywhere, info->unanswered, info->counted};
    uint64_t kind = f->campaign_id * MAIL_CLASS_NR + f->class_;
    for (size_t i = 0; i < PR_ARRAY_LEN(flags); i++)
        kind = kind << 1 | flags[i];
    return pr_hash_u64(kind) ^ f->label.way ^ (own ? receiver_of(s, f) : 0);
}

static void take_sample(struct tally *t, struct shard *s, const struct sched_listed_flow *f, bool later)
{
    (void)json_object_update_new(t->batch, sched_wait_sample(s, f->flow, later ? f->info.last_due_ms : 0));
    t->due_ms = wait_number(t->batch, "due_ms");
}

static struct tally *open_tally(struct census *c, struct shard *s, const struct sched_listed_flow *f, bool later,
                                bool own)
{
    const struct flow_entry *entry = pr_map_get(&s->flow_ids, f->flow);
    const char *key =
        key_of(s, entry, &f->info, later, own ? sched_shard_flow_receiver(entry) : WAIT_SMALL_DESTINATIONS);
    struct tally *t = pr_map_get_str(&c->by_key, pr_slice_str(key));
    if (t == NULL) {
        t = pr_new(struct tally);
        t->batch = json_object();
        describe_flow(s, t->batch, key, entry);
        take_sample(t, s, f, later);
        (void)json_object_set_new_nocheck(c->batches, key, t->batch);
        (void)pr_map_put_str(&c->by_key, pr_slice_str(key), t);
    }
    (void)pr_map_put(&c->by_kind, kind_of(s, f, later, own), t);
    return t;
}

static struct tally *tally_of(struct census *c, struct shard *s, const struct sched_listed_flow *f, bool later)
{
    bool of_few = f->campaign_flows <= FEW, own = has_own_batch(c, s, f);
    struct tally *t = pr_map_get(&c->by_kind, kind_of(s, f, later, own || of_few));
    if (t == NULL && of_few && !own) {
        own = pr_map_count(&c->by_key) < FEW;
        t = own ? NULL : pr_map_get(&c->by_kind, kind_of(s, f, later, false));
    }
    return t != NULL ? t : open_tally(c, s, f, later, own);
}

static void count(struct census *c, struct shard *s, const struct sched_listed_flow *f, bool later)
{
    const struct sched_flow_info *info = &f->info;
    struct tally *t = tally_of(c, s, f, later);
    if (later && info->last_due_ms + (uint64_t)sched_shard_ahead_ms(s) > t->due_ms)
        take_sample(t, s, f, true);
    uint64_t rows = later ? info->later : info->rows - info->later;
    t->rows += rows;
    t->in_flow = PR_MAX(t->in_flow, rows);
    t->flows++;
    t->issued += later ? 0 : info->issued;
    t->earlier += later ? info->later - info->last : 0;
}

static void write_tallies(const struct census *c)
{
    size_t it = 0;
    for (const struct tally *t; (t = pr_map_next(&c->by_key, &it, NULL)) != NULL;)
        (void)json_object_update_new(t->batch,
                                     json_pack("{s:i,s:I,s:I,s:I,s:I,s:I,s:I}", "shards", 1, "rows",
                                               (json_int_t)t->rows, "most_in_shard", (json_int_t)t->rows, "flows",
                                               (json_int_t)t->flows, "issued", (json_int_t)t->issued, "earlier",
                                               (json_int_t)t->earlier, "in_flow", (json_int_t)t->in_flow));
}

/* So far the batches are those of add_message. */
static void describe_message(struct shard *s, json_t *batches)
{
    const char *key;
    json_t *message;
    json_object_foreach (batches, key, message) {
        uint32_t flow = 0;
        const struct flow_entry *f =
            pr_parse_u32(pr_slice_str(key), UINT32_MAX, &flow) == 0 ? pr_map_get(&s->flow_ids, flow) : NULL;
        if (f == NULL)
            continue;
        const struct sched_flow_info info = sched_flow_info(s->sched, flow);
        uint64_t in_flow = wait_reason_of(message) == WAIT_NONE ? info.rows - info.later : info.rows;
        describe_flow(s, message, key_of(s, f, &info, false, sched_shard_flow_receiver(f)), f);
        pr_tree_put(message, "flushing", json_boolean(info.flushing));
        pr_tree_put(message, "in_flow", json_integer((json_int_t)in_flow));
    }
}

static void visit(void *census, struct shard *s, const struct sched_listed_flow *f)
{
    struct census *c = census;
    if (!c->begun) {
        describe_message(s, c->batches);
        c->large_rows = PR_MAX(pr_fsm_counters(s->fsm)->groups_waiting / LARGE_PART, (uint64_t)LARGE_ROWS);
        c->begun = true;
    }
    if (f->info.rows > f->info.later || !f->info.counted)
        count(c, s, f, false);
    if (f->info.later > 0)
        count(c, s, f, true);
}

static void free_census(void *census)
{
    struct census *c = census;
    json_decref(c->batches);
    pr_map_fini_all(&c->by_key);
    pr_map_fini(&c->by_kind);
    pr_free(c);
}

json_t *sched_wait_census(struct shard *s, struct pr_slice destination, uint64_t msg_id)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
    struct census *c = pr_new(struct census);
    json_t *batches = NULL;
    *c = (struct census){json_object(), .asked = sched_admin_hash(destination)};
    add_message(s, msg_id, c->batches);
    r->listing.visitor = (struct admin_visitor){visit, free_census, c};
    if (sched_admin_request_run(s, r, API_TIMEOUT_MS) == 0) {
        write_tallies(c);
        batches = c->batches;
        c->batches = NULL; /* the shard's thread may free the rest */
    }
    sched_admin_request_unref(r);
    return batches;
}

void sched_wait_add_batches(json_t *batches, json_t *more)
{
    const char *key;
    json_t *batch;
    json_object_foreach (more, key, batch) {
        json_t *known = json_object_get(batches, key);
        if (known == NULL) {
            (void)json_object_set(batches, key, batch);
            continue;
        }
        if (wait_number(batch, "due_ms") > wait_number(known, "due_ms"))
            sched_merge_take(known, batch, "reason due_ms reply expiry_ms last_expiry_ms");
        sched_merge_into(&(struct merge){.sum = "rows flows earlier issued shards", .most = "most_in_shard in_flow"},
                         known, batch);
    }
    json_decref(more);
}
