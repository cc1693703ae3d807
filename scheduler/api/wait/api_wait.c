/* GET /api/v1/wait. The other nodes are asked twice: for their batches, then for the destinations that matter. */
#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/delivery/pool_rules.h"
#include "common/conf/tenant_terms.h"
#include "common/http/workers.h"
#include "common/sys/clock.h"
#include "scheduler/api/destinations/resolve.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/merge/merge.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/api/wait/wait.h"
#include "scheduler/core/message_times.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"

enum { DOMAINS_MAX = 51, LOOKUPS_MS = 5000, NAMES_BYTES = 3000, TOLERANCE_MS = 60 * 1000, NEGLIGIBLE_PART = 10 };
enum { FLOWS_PER_US = 8, BATCH_US = 50 }; /* roughly, on the shards' threads */

struct question {
    struct wait_facts facts;
    const struct pr_http_request *req;
    struct pr_slice id, destination, tenant, campaign, domains;
    uint32_t shard;
    uint64_t msg_id;
    bool incomplete; /* some mail could not be counted */
    struct pr_bits missing;
    uint64_t mixed; /* rows that may be the campaign's */
};

static struct pr_slice query(const struct question *q, const char *name)
{
    return pr_slice_str(pr_http_query(q->req, name));
}

/* ---- the nodes' parts ---- */

/* The destinations with these names, or without names the batches. Leaves the shards that it covers in *shards. */
static json_t *part_here(const struct question *q, struct pr_slice names, struct pr_bits *shards)
{
    struct node *n = q->facts.node;
    struct pr_bits covered = {0};
    json_t *part = names.len > 0 ? sched_api_wait_destinations(n, names) : json_object();
    for (uint32_t i = 0; part != NULL && i < n->replicas.end; i++) {
        if (!pr_bits_has(shards, i) || !sched_api_holds(n, i))
            continue;
        uint64_t msg_id = i == q->shard ? q->msg_id : 0;
        json_t *batches = names.len > 0 ? NULL : sched_wait_census(n->replicas.of[i], q->destination, msg_id);
        if (names.len > 0 || batches != NULL)
            pr_bits_add(&covered, i);
        sched_wait_add_batches(part, batches);
    }
    *shards = covered;
    return part == NULL ? json_array() : part;
}

static void add_destinations(json_t *by_name, json_t *part)
{
    size_t i;
    json_t *d;
    json_array_foreach (part, i, d) {
        json_t *known = json_object_get(by_name, pr_tree_text(d, "destination"));
        if (known == NULL)
            (void)json_object_set(by_name, pr_tree_text(d, "destination"), d);
        else
            sched_merge_into(&sched_merge_destination, known, d);
    }
    json_decref(part);
}

static json_t *gather(struct question *q, struct pr_slice names, void (*add)(json_t *whole, json_t *part))
{
    struct node *n = q->facts.node;
    struct pr_bits retired = sched_api_retired(n), done = sched_gather_uncovered(&retired, n->replicas.end);
    struct pr_buf target = {0};
    struct gathered g;
    json_t *whole = json_object();
    add(whole, part_here(q, names, &done));
    pr_bits_add_all(&done, &retired);
    pr_buf_str(&target, API_V1 "wait?id=");
    pr_percent_encode(q->id, &target);
    pr_buf_str(&target, names.len > 0 ? "&names=" : "&destination=");
    pr_percent_encode(names.len > 0 ? names : q->destination, &target);
    const struct gather_wish wish = {.shards = sched_gather_uncovered(&done, n->replicas.end),
                                     .target = pr_buf_slice(&target),
                                     .for_node = sched_api_tenant(q->req).len > 0};
    sched_gather_shards(n, q->req, &wish, &g);
    for (size_t i = 0; i < g.n; i++)
        add(whole, pr_tree_parse(pr_buf_slice(&g.parts[i]->pending.answer.body)));
    q->incomplete = q->incomplete || !pr_bits_empty(&g.missing);
    pr_bits_add_all(&q->missing, &g.missing);
    sched_gather_fini(&g);
    pr_buf_fini(&target);
    return whole;
}

/* ---- the mail in question ---- */

static struct pr_slice resolve(struct question *q, struct pr_slice typed)
{
    struct pr_buf plain = {0}, destination = {0};
    struct pr_slice name = sched_api_destination_plain(q->facts.config, typed, &plain);
    if (pr_clock_now().wall.ms > q->facts.now_ms + LOOKUPS_MS)
        (void)sched_api_resolve_route(q->facts.node, name, &destination);
    else
        (void)sched_api_resolve(q->facts.node, q->req, name, &destination);
    pr_buf_fini(&plain);
    return pr_slice_str(pr_arena_take_cstr(&q->facts.arena, &destination));
}

/* A batch of a mailing that has not been submitted. */
static json_t *plan_batch(struct question *q, struct pr_slice domain, uint32_t rows, unsigned class_, uint64_t due_ms)
{
    struct wait_facts *f = &q->facts;
    struct pr_pool_ask ask = {.domains = &domain, .n_domains = 1};
    struct cust_object stored;
    struct pr_buf text = {0};
    ask.tenant = q->tenant.len > 0 ? q->tenant : PR_SLICE_LIT("default");
    if (sched_customers_get(f->node->customers, CUST_TENANT, ask.tenant, &f->arena, &stored) != 0)
        stored.as_tenant = (struct cust_tenant){0};
    (void)pr_slice_cut(query(q, "sender"), '@', &ask.sender_domain);
    ask.pool = pr_config_tenant_pool(f->config, ask.tenant, query(q, "sender"), query(q, "pool"),
                                     stored.as_tenant.pool[class_]);
    pr_config_draw(f->config, &ask, &text);
    const struct pr_conf_pool *pool = pr_config_pool_of(f->config, pr_arena_take(&f->arena, &text), domain);
    struct pr_slice to =
        domain.len > 0 ? resolve(q, domain) : pr_config_destination(f->config, PR_SLICE_LIT(WAIT_SMALL_DESTINATIONS));
    uint64_t life_ms = pr_config_tenant_lifetime(f->config, ask.tenant, class_, stored.as_tenant.lifetime_ms[class_]);
    pr_json(&text, J_OBJECT(NULL, J_SLICE("destination", to), J_SLICE("receiver", to), J_SLICE("tenant", ask.tenant),
                            J_SLICE("campaign", q->campaign), J_STR("pool", pool == NULL ? "" : pool->name),
                            J_UINT("class", class_), J_UINT("rows", rows),
                            J_UINT("reason", due_ms > f->now_ms ? WAIT_SCHEDULED : WAIT_NONE), J_UINT("due_ms", due_ms),
                            J_UINT("expiry_ms", due_ms + life_ms),
                            J_UINT("last_expiry_ms",
                                   sched_times_last_expiry(&(struct sched_times){0}, due_ms, due_ms + life_ms)),
                            J_BOOL("default_lifetime", sched_times_is_default(life_ms, f->config->queue.lifetime_ms)),
                            J_BOOL("needs_budget", true), J_BOOL("asked", true), J_BOOL("own", true)));
    return pr_tree_parse(pr_arena_take(&f->arena, &text));
}

static bool plan_mailing(struct question *q)
{
    size_t class_ = MAIL_CLASS_BULK;
    uint32_t start_s = sched_api_number(q->req, "start", 0), rows;
    if (query(q, "class").len > 0)
        class_ = pr_name_index(query(q, "class"), pr_mail_class_names, MAIL_CLASS_NR);
    uint64_t due_ms = PR_MAX(q->facts.now_ms, start_s * UINT64_C(1000));
    for (struct pr_slice rest = q->domains; rest.len > 0;) {
        struct pr_slice item = pr_slice_cut(rest, ',', &rest);
        size_t colon = pr_slice_rfind(item, ':');
        if (colon == SIZE_MAX || pr_parse_u32(pr_slice_from(item, colon + 1), UINT32_MAX, &rows) != 0 ||
            json_array_size(q->facts.batches) == DOMAINS_MAX)
            return false;
        if (rows > 0)
            (void)json_array_append_new(q->facts.batches,
                                        plan_batch(q, pr_slice_head(item, colon), rows, (unsigned)class_, due_ms));
    }
    return true;
}

/* A planned mailing may bring its own. Returns NULL, or what is wrong with them. */
static const char *read_hours(struct question *q)
{
    struct wait_facts *f = &q->facts;
    struct pr_slice tenant = q->tenant.len > 0 ? q->tenant : PR_SLICE_LIT("default");
    if (!sched_api_has_state(f->node, 0) ||
        sched_hours_book_read(&f->hours, sched_shard_stage(f->node->replicas.of[0])) != 0)
        q->incomplete = true;
    if (q->domains.len == 0 || query(q, "hours").len == 0)
        return NULL;
    return sched_hours_book_set(&f->hours, pr_campaign_name(tenant, q->campaign, &f->arena), query(q, "hours"),
                                query(q, "time_zone"));
}

static bool matches(struct pr_slice filter, struct pr_slice value)
{
    return filter.len == 0 || pr_slice_eq(filter, value);
}

/* Adds the cluster's batches to the facts, and marks those in question. */
static void select_batches(struct question *q, json_t *all)
{
    uint64_t since_ms = sched_tenant_since_ms(q->facts.node, q->req);
    json_t *asked_flows = json_object(), *b;
    const char *key;
    struct pr_slice typed = query(q, "destination"); /* a relay without brackets looks like a recipient domain */
    json_object_foreach (all, key, b)
        if (typed.len > 0 && pr_slice_eq(typed, wait_text(b, "destination")) &&
            pr_config_has_next_hop(q->facts.config, typed))
            q->destination = typed;
    json_object_foreach (all, key, b) {
        struct pr_slice campaign = pr_mail_campaign_of(wait_text(b, "tenant"));
        bool fits = q->domains.len == 0 && (q->id.len == 0 || json_object_get(b, "ahead") != NULL) &&
                    matches(q->tenant, wait_text(b, "owner")) && wait_number(b, "arrival_ms") >= since_ms &&
                    matches(q->destination, wait_text(b, "destination"));
        if (fits && q->campaign.len > 0 && pr_slice_eq_str(campaign, FLOW_MIXED_CAMPAIGNS))
            q->mixed += wait_number(b, "rows");
        const char *flow = pr_arena_printf(&q->facts.arena, "%lld %s %s", pr_tree_number(b, "class"),
                                           pr_tree_text(b, "receiver"), pr_tree_text(b, "tenant"));
        pr_tree_put(b, "flow", json_string(flow));
        pr_tree_put(b, "asked", json_boolean(fits && matches(q->campaign, campaign)));
        if (pr_tree_flag(b, "asked"))
            pr_tree_put(asked_flows, flow, json_true());
        q->incomplete = q->incomplete || pr_tree_flag(b, "uncounted");
        pr_http_charge(q->req, wait_number(b, "flows") / FLOWS_PER_US + wait_number(b, "shards") * BATCH_US);
        (void)json_array_append(q->facts.batches, b);
    }
    json_object_foreach (all, key, b)
        pr_tree_put(b, "own", json_boolean(pr_tree_flag(asked_flows, pr_tree_text(b, "flow"))));
    pr_tree_sort(q->facts.batches, pr_tree_by_members, "-rows flow");
    json_decref(asked_flows);
    json_decref(all);
}

static void read_facts(struct question *q)
{
    struct wait_facts *f = &q->facts;
    struct pr_buf names = {0};
    size_t i, n = 0;
    json_t *b;
    if (sched_api_suspensions_read(f->node, SUSPENSION_OF_MAIL, &f->suspensions) != 0 ||
        sched_api_suspensions_read(f->node, SUSPENSION_OF_LIMITS, &f->overrides) != 0)
        q->incomplete = true;
    select_batches(q, gather(q, PR_SLICE_LIT(""), sched_wait_add_batches));
    sched_wait_read_budgets(f);
    pr_buf_add(&names, q->destination);
    json_array_foreach (f->batches, i, b)
        if (pr_tree_flag(b, "asked") && n++ < WAIT_EXAMINED && names.len < NAMES_BYTES)
            pr_buf_printf(&names, "\n%s", pr_tree_text(b, "destination"));
    f->destinations = names.len == 0 ? NULL : gather(q, pr_buf_slice(&names), add_destinations);
    pr_buf_fini(&names);
}

/* ---- the answer ---- */

struct answer {
    struct wait_estimate estimate;
    const json_t *batch; /* that the estimate is of */
    uint64_t messages, unknown;
    bool too_large; /* our own limits would let some of the planned mailing expire */
};

/* A release time hides the limits that follow it. */
static bool waits_for_us(const struct wait_estimate *e)
{
    return e->reason == WAIT_SUSPENDED || e->reason == WAIT_SCHEDULED || e->reason == WAIT_WARMUP ||
           e->reason == WAIT_TENANT_LIMIT || e->reason == WAIT_LIMIT || e->reason == WAIT_HOURS;
}

/* Any lifetime pauses outside the sending hours. */
static uint64_t expiry_by_hours(const json_t *batch, const struct campaign_hours *h)
{
    uint64_t start_ms = wait_number(batch, wait_number(batch, "arrival_ms") != 0 ? "arrival_ms" : "due_ms");
    uint64_t expiry_ms = wait_number(batch, "expiry_ms"),
             last_ms = start_ms + (uint64_t)SCHED_AGE_MAX_DAYS * SCHED_DAY_MS;
    if (h == NULL || expiry_ms <= start_ms || expiry_ms >= last_ms)
        return expiry_ms;
    return PR_MIN(sched_hours_after(&h->hours, start_ms, expiry_ms - start_ms), last_ms);
}

static bool expires_first(const json_t *batch, const struct wait_estimate *e)
{
    bool pauses = waits_for_us(e) && pr_tree_flag(batch, "default_lifetime");
    uint64_t expiry_ms = PR_MAX(pauses ? wait_number(batch, "last_expiry_ms") : 0, expiry_by_hours(batch, e->hours));
    return expiry_ms != 0 && e->earliest_ms > expiry_ms && (e->stop == NULL || e->stop->until_ms != UINT64_MAX);
}

/* The batch that ends last decides. Nearly every mailing has a few deferred messages, which are left out. */
static struct answer conclude(struct question *q)
{
    const struct wait_estimate *all = sched_wait_estimate(&q->facts);
    struct answer a = {.estimate.why = sched_reasons[WAIT_NONE].summary};
    size_t i, last = SIZE_MAX, largest_unknown = SIZE_MAX;
    uint64_t earliest_ms = 0;
    json_t *b;
    json_array_foreach (q->facts.batches, i, b) {
        if (!pr_tree_flag(b, "asked"))
            continue;
        a.messages += wait_number(b, "rows");
        a.too_large = a.too_large || (q->domains.len > 0 && waits_for_us(&all[i]) && expires_first(b, &all[i]));
        if (all[i].latest_ms == UINT64_MAX) {
            a.unknown += wait_number(b, "rows");
            largest_unknown = PR_MIN(largest_unknown, i);
            continue;
        }
        earliest_ms = PR_MAX(earliest_ms, all[i].earliest_ms);
        if (last == SIZE_MAX || all[i].latest_ms > all[last].latest_ms)
            last = i;
    }
    if (largest_unknown != SIZE_MAX && a.unknown * NEGLIGIBLE_PART >= a.messages)
        last = largest_unknown;
    a.batch = json_array_get(q->facts.batches, last);
    if (a.batch != NULL)
        a.estimate = all[last];
    a.estimate.earliest_ms = earliest_ms;
    return a;
}

static const char *how_to_resume(const struct suspension *stop, struct pr_arena *arena)
{
    static const char *const nouns[SUSPENSION_SCOPE_NR] = {"dest", "sources", "tenant", "provider", "campaign"};
    struct pr_slice name = sched_suspension_subject(stop->name);
    bool campaign = stop->scope == SUSPENSION_CAMPAIGN;
    struct pr_buf text = {0};
    pr_buf_printf(&text, "`postrider %s resume '", nouns[stop->scope]);
    pr_buf_add(&text, campaign ? pr_mail_campaign_of(name) : name);
    if (campaign && pr_mail_tenant_of(name).len > 0)
        pr_buf_printf(&text, "' --tenant '%.*s", PR_SLICE_ARG(pr_mail_tenant_of(name)));
    pr_buf_printf(&text, "'%s` resumes it.",
                  sched_suspension_origin(stop) == SUSPENSION_BY_GUARD ? " --origin guard" : "");
    return pr_arena_take_cstr(arena, &text);
}

/* A name with a quote is left out, because the command must be safe to paste. */
static const char *cure_of(struct question *q, const struct answer *a)
{
    const struct wait_estimate *e = &a->estimate;
    if (e->reason == WAIT_SUSPENDED && e->stop != NULL && pr_slice_find(e->stop->name, '\'') == SIZE_MAX)
        return how_to_resume(e->stop, &q->facts.arena);
    struct pr_slice name = e->reason == WAIT_HELD ? q->id : wait_text(a->batch, "destination"), rest;
    struct pr_buf text = {0};
    pr_buf_add(&text, pr_slice_cut(pr_slice_str(sched_reasons[e->reason].cure), '$', &rest));
    if (rest.len > 0 && !pr_slice_eq_str(name, WAIT_SMALL_DESTINATIONS) && pr_slice_find(name, '\'') == SIZE_MAX)
        pr_buf_printf(&text, "'%.*s'", PR_SLICE_ARG(name));
    pr_buf_add(&text, rest);
    return pr_arena_take_cstr(&q->facts.arena, &text);
}

/* Why no time can be given although there may be an estimate; NULL: one can. */
static const char *caveat_of(struct question *q, const struct answer *a)
{
    if (q->incomplete)
        return " Some shards do not answer, or have not counted their mail yet.";
    if (q->mixed * NEGLIGIBLE_PART > a->messages)
        return " The tenant has too many campaigns in the queue to count them separately.";
    if (a->estimate.latest_ms == UINT64_MAX || !expires_first(a->batch, &a->estimate))
        return a->too_large ? " Some of the mail would expire first." : NULL;
    return pr_arena_printf(&q->facts.arena, " Delivery would take %.1f days, so mail will expire first.",
                           (double)(a->estimate.earliest_ms - q->facts.now_ms) / (double)warmup_day_ms);
}

static void write_answer(struct question *q, struct answer a, struct pr_buf *out)
{
    struct wait_estimate *e = &a.estimate;
    const json_t *d = json_object_get(q->facts.destinations, q->destination.ptr);
    const char *caveat = caveat_of(q, &a);
    bool for_tenant = sched_api_tenant(q->req).len > 0; /* the details name settings, operators and others' mail */
    if (d != NULL && q->tenant.len + q->campaign.len + q->id.len + q->domains.len == 0) { /* as in the list */
        e->reason = wait_reason_of(d);
        e->why = pr_tree_text(d, "why");
    }
    if (caveat != NULL && (e->reason == WAIT_NONE || e->reason == WAIT_DELIVERING))
        *e = (struct wait_estimate){WAIT_UNKNOWN, .why = sched_reasons[WAIT_UNKNOWN].summary};
    bool bounded = a.batch != NULL && caveat == NULL && e->latest_ms != UINT64_MAX;
    bool known = bounded && e->latest_ms - e->earliest_ms <= (e->earliest_ms - q->facts.now_ms) / 4 + TOLERANCE_MS;
    const struct reason_texts *texts = &sched_reasons[e->reason];
    uint64_t messages = q->id.len > 0 ? 1 : a.messages;
    pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("messages", messages), J_STR("reason", texts->name),
            J_STR("side", texts->side));
    pr_json_printf(out, "why", "%s%s", for_tenant ? texts->summary : e->why, caveat == NULL ? "" : caveat);
    pr_json(out, J_STR("cure", for_tenant ? "" : cure_of(q, &a)), J_OR_NULL(known, J_UINT("expected_ms", e->latest_ms)),
            J_OR_NULL(bounded, J_UINT("latest_ms", e->latest_ms)),
            J_UINT("unknown_messages", bounded ? a.unknown : messages), J_IF(a.too_large, J_BOOL("too_large", true)));
    if (!pr_bits_empty(&q->missing))
        sched_gather_write_shards("missing_shards", &q->missing, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

static void answer(struct question *q, struct pr_http_response *out)
{
    if (!plan_mailing(q)) {
        pr_http_error(out, 400, "bad_query",
                      "a mailing has up to 50 domains, like domains=gmail.com:1200,:300&class=bulk&start=1800000000");
        return;
    }
    const char *wrong = read_hours(q);
    if (wrong != NULL) {
        pr_http_error(out, 400, "bad_hours", "%s", wrong);
        return;
    }
    if (q->destination.len > 0)
        q->destination = resolve(q, q->destination);
    read_facts(q);
    const struct answer a = conclude(q);
    if (q->id.len > 0 && a.batch == NULL && !q->incomplete)
        pr_http_error(out, 404, "not_found", "no such message waits in the queue");
    else
        write_answer(q, a, &out->body);
}

void sched_api_wait(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct question q = {.facts = {data, .now_ms = pr_clock_now().wall.ms}, req, .tenant = sched_tenant_asked(req)};
    struct pr_bits shards;
    bool wants_part = sched_gather_is_asked(req, &shards);
    q.id = query(&q, "id");
    q.destination = query(&q, "destination");
    q.campaign = query(&q, "campaign");
    q.domains = query(&q, "domains");
    if (sched_api_tenant(req).len > 0 && (wants_part || q.domains.len + q.destination.len > 0)) {
        pr_http_error(out, 403, "role", "a tenant's credential may ask only about its messages and campaigns");
        return;
    }
    if (q.id.len > 0 && sched_api_parse_id(data, q.id, &q.shard, &q.msg_id, out) != 0)
        return;
    if (wants_part) {
        json_t *part = part_here(&q, query(&q, "names"), &shards);
        pr_tree_write(part, &out->body);
        sched_gather_say_covered(&shards, q.facts.node->replicas.end, out);
        json_decref(part);
        return;
    }
    q.facts.config = sched_node_config(data);
    q.facts.batches = json_array();
    answer(&q, out);
    json_decref(q.facts.batches);
    json_decref(q.facts.destinations);
    sched_suspensions_fini(&q.facts.suspensions);
    sched_suspensions_fini(&q.facts.overrides);
    sched_hours_book_fini(&q.facts.hours);
    pr_arena_fini(&q.facts.arena);
    pr_config_unref(q.facts.config);
}
