/* Counts a shard's waiting mail in batches, from its flows. One message of each batch is read as a sample. */
#include "common/base/json.h"
#include "common/conf/delivery/pool_rules.h"
#include "common/sys/clock.h"
#include "scheduler/api/merge/merge.h"
#include "scheduler/api/wait/wait.h"
#include "scheduler/core/message_times.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/mail/shard_lifetime.h"

enum {
    FEW_BATCHES = 256, /* beyond these, a new batch needs a provider or a large flow */
    LARGE_FLOW = 64,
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

static void describe_flow(json_t *batch, const char *key, const struct flow_entry *f)
{
    (void)json_object_update_new(batch, pr_tree_parse(pr_slice_str(key)));
    pr_tree_put(batch, "source", json_string(f->source));
}

static const char *receiver_of(const struct flow_entry *f)
{
    return f->refusing != NULL ? f->refusing : f->destination;
}

static void increase(json_t *batch, const char *member, uint64_t by)
{
    pr_tree_put(batch, member, json_integer(pr_tree_number(batch, member) + (json_int_t)by));
}

static void count(json_t *census, struct shard *s, const struct flow_entry *f, const struct sched_flow_info *info,
                  bool later)
{
    json_t *batches = json_object_get(census, "batches");
    const char *key = key_of(s, f, info, later, receiver_of(f));
    if (json_object_size(batches) >= FEW_BATCHES && info->rows < LARGE_FLOW && json_object_get(batches, key) == NULL &&
        strcmp(receiver_of(f), pr_tree_text(census, "destination")) != 0 &&
        pr_config_provider(s->config, pr_slice_str(receiver_of(f))) == NULL)
        key = key_of(s, f, info, later, WAIT_SMALL_DESTINATIONS);
    json_t *batch = json_object_get(batches, key);
    bool is_new = batch == NULL;
    if (is_new) {
        batch = json_object();
        describe_flow(batch, key, f);
        increase(batch, "shards", 1);
        (void)json_object_set_new_nocheck(batches, key, batch);
    }
    if (is_new || (later && info->last_due_ms + (uint64_t)sched_shard_ahead_ms(s) > wait_number(batch, "due_ms")))
        (void)json_object_update_new(batch, sched_wait_sample(s, f->flow_id, later ? info->last_due_ms : 0));
    increase(batch, "rows", later ? info->later : info->rows - info->later);
    (void)json_object_set(batch, "most_in_shard", json_object_get(batch, "rows"));
    increase(batch, "flows", 1);
    increase(batch, "issued", later ? 0 : info->issued);
    increase(batch, "earlier", later ? info->later - info->last : 0);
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

static void visit(void *census, struct shard *s, const struct flow_entry *f)
{
    const struct sched_flow_info info = sched_flow_info(s->sched, f->flow_id);
    json_t *message = json_object_get(json_object_get(census, "batches"), pr_arena_printf(&s->turn, "%u", f->flow_id));
    if (message != NULL) {
        describe_flow(message, key_of(s, f, &info, false, receiver_of(f)), f);
        pr_tree_put(message, "flushing", json_boolean(info.flushing));
        pr_tree_put(message, "drawn", json_string(drawn_source(s, f)));
        increase(message, "in_flow", wait_reason_of(message) == WAIT_NONE ? info.rows - info.later : info.rows);
    }
    if (info.rows > info.later || !info.counted)
        count(census, s, f, &info, false);
    if (info.later > 0)
        count(census, s, f, &info, true);
}

static void free_census(void *census) { json_decref(census); }

json_t *sched_wait_census(struct shard *s, struct pr_slice destination, uint64_t msg_id)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
    json_t *batches = json_object(), *census = json_pack("{s:o}", "batches", batches);
    pr_tree_put(census, "destination", json_stringn(destination.ptr, destination.len));
    add_message(s, msg_id, batches);
    r->listing.visitor = (struct admin_visitor){visit, free_census, census};
    batches = sched_admin_request_run(s, r, API_TIMEOUT_MS) == 0 ? json_incref(batches) : NULL;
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
        sched_merge_into(&(struct merge){.sum = "rows flows earlier issued shards", .most = "most_in_shard"}, known,
                         batch);
    }
    json_decref(more);
}
