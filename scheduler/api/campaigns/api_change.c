/* POST /api/v1/campaigns. A cancellation is one row of shard 0, and the shards do the rest by themselves
 * (scheduler/shard/campaigns/shard_cancels.h). That row is all that keeps mail which is not deleted yet from being
 * sent, so it is removed only when every shard has said that none is left. */
#include <inttypes.h>

#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/http/workers.h"
#include "common/sys/clock.h"
#include "common/sys/wait.h"
#include "scheduler/api/campaigns/campaigns.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/tenant_access.h"

enum { ELECTION_MS = 5000, DELETION_MS = 5000, LOOK_MS = 50, TENANT_MAX = 100, CANCELLED_OF_TENANT_MAX = 100 };

enum verb { CANCEL, RESUME, COMPLETE, HOURS, VERB_NR };
static const char *const verbs[VERB_NR] = {
    [CANCEL] = "cancel", [RESUME] = "resume", [COMPLETE] = "complete", [HOURS] = "hours"};

struct change {
    struct node *node;
    const struct pr_http_request *req;
    struct pr_http_response *out;
    enum verb verb;
    struct pr_slice tenant, campaign, name, reason, hours, time_zone;
    bool dry_run, by_tenant;
    struct pr_arena arena;

    struct campaign_list list; /* as last read */
    struct campaign_entry now; /* in that list; all zero if it has none */
    struct campaign_facts before;
    uint64_t index; /* of its last write in shard 0 */
    bool changed, everywhere;
    const char *remaining; /* whose suspension goes on; or NULL */
};

static void read_campaigns(struct change *c, struct pr_slice tenant, struct campaign_list *ret)
{
    const struct campaign_query q = {tenant, c->campaign, .since_ms = sched_tenant_since_ms(c->node, c->req),
                                     .limit = CAMPAIGNS_PAGE_MAX};
    sched_api_campaigns_read(c->node, c->req, &q, ret);
}

static void look(struct change *c)
{
    sched_api_campaigns_fini(&c->list);
    read_campaigns(c, c->tenant, &c->list);
    c->now = c->list.n > 0 ? c->list.items[0] : (struct campaign_entry){0};
}

static const struct suspension *row_named(const struct change *c, struct pr_slice name)
{
    return sched_suspensions_find(&c->list.stops, SUSPENSION_CAMPAIGN, name);
}

static bool is_operators(const struct suspension *x)
{
    return x != NULL && sched_suspension_origin(x) == SUSPENSION_BY_OPERATOR &&
           !pr_slice_eq_str(x->limits, SUSPENSION_CANCELLED_BY_TENANT);
}

static uint64_t undeleted(const struct change *c)
{
    return c->now.facts.counts.recipients - PR_MIN(c->now.ending, c->now.facts.counts.recipients);
}

/* ---- waiting ---- */

/* False: the time is over. */
static bool pause_until(const struct change *c, pr_mono until)
{
    const struct pr_wait wait = pr_wait_begin(LOOK_MS);
    if (c->node->stopping || pr_clock_now().mono.ms >= until.ms)
        return false;
    pr_http_away(c->req, true);
    while (pr_wait_pause(&wait))
        continue;
    pr_http_away(c->req, false);
    return true;
}

static int catch_up(const struct change *c)
{
    const pr_mono until = pr_mono_add(pr_clock_now().mono, ELECTION_MS);
    int rc;
    do {
        pr_http_away(c->req, true);
        rc = sched_api_catch_up(c->node);
        pr_http_away(c->req, false);
    } while (rc != 0 && pause_until(c, until));
    if (rc != 0)
        pr_http_error(c->out, 503, "no_leader", "nothing was changed, because shard 0 has no leader: try again");
    return rc;
}

static bool all_have_leaders(struct node *n)
{
    const struct pr_bits retired = sched_api_retired(n);
    for (uint32_t s = 0; n->join != NULL && s < n->replicas.end; s++)
        if (!pr_bits_has(&retired, s) && sched_api_leader_of(n, s) == 0)
            return false;
    return true;
}

static void await_in_force(struct change *c)
{
    const pr_mono until = pr_mono_add(pr_clock_now().mono, ELECTION_MS);
    const struct committed_change change = {CHANGE_LIMITS, c->index, .published = PUBLISHED_STOPS};
    while (sched_api_wants_confirmation(c->req) && !all_have_leaders(c->node) && pause_until(c, until))
        continue;
    c->everywhere = sched_api_await_in_force(c->node, c->req, change);
}

static void await_deletion(struct change *c, bool of_all_shards)
{
    const pr_mono until = pr_mono_add(pr_clock_now().mono, DELETION_MS);
    do
        look(c);
    while (c->now.facts.cancelled && (undeleted(c) > 0 || (of_all_shards && c->now.facts.partial)) &&
           pause_until(c, until));
}

/* ---- writing ---- */

static int write_row(struct change *c, const struct pr_row *row)
{
    if (c->dry_run)
        return 0;
    const struct write_wish wish = {.row = row, .timeout_ms = API_TIMEOUT_MS / 2};
    struct write *w = sched_write_start(c->node->writes, &wish);
    int rc = sched_write_wait(w, &c->index);
    sched_write_free(w);
    if (rc != 0)
        sched_api_error_reply(c->out, rc);
    return rc;
}

/* until_ms: how long it lasts. */
static int write_stop(struct change *c, struct suspension x, bool gone)
{
    x.scope = SUSPENSION_CAMPAIGN;
    x.since_ms = 0;
    const struct pr_row row = sched_suspension_row(&x, gone, &c->arena);
    return write_row(c, &row);
}

/* ---- cancel ---- */

static bool has_too_many(struct change *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->list.stops.n; i++)
        n += sched_suspension_cancels(c->list.stops.items[i]->limits) &&
             pr_slice_eq(pr_mail_tenant_of(c->list.stops.items[i]->name), c->tenant);
    if (n >= CANCELLED_OF_TENANT_MAX)
        pr_http_error(c->out, 409, "too_many", "%zu of your campaigns are cancelled: resume an old one first", n);
    return n >= CANCELLED_OF_TENANT_MAX;
}

/* A tenant must not get rid of an operator's suspension by cancelling and resuming. */
static int write_cancellation(struct change *c)
{
    struct sched_api_caller caller;
    bool may_end_it = c->by_tenant && !is_operators(row_named(c, c->name));
    sched_api_caller(c->node, c->req, &caller);
    const struct suspension x = {
        .name = c->name,
        .until_ms = UINT64_MAX,
        .by = pr_buf_slice(&caller.who),
        .reason = c->reason,
        .limits = pr_slice_str(may_end_it ? SUSPENSION_CANCELLED_BY_TENANT : SUSPENSION_CANCELLED_BY_OPERATOR)};
    int rc = write_stop(c, x, false);
    sched_api_caller_fini(&caller);
    return rc;
}

static int cancel(struct change *c)
{
    c->changed = !c->now.facts.cancelled || (!c->by_tenant && !is_operators(c->now.stop));
    if (c->changed && c->by_tenant && has_too_many(c))
        return PR_ETOOBIG;
    if (c->changed)
        PR_TRY(write_cancellation(c));
    if (c->dry_run)
        return 0;
    await_in_force(c);
    if (sched_api_wants_confirmation(c->req))
        await_deletion(c, false);
    else
        look(c);
    return 0;
}

/* ---- resume ---- */

static int refuse_missing(const struct change *c)
{
    pr_http_error(c->out, 503, "no_leader",
                  "it was not resumed, because a shard that may have such mail does not answer: try again when all "
                  "have a leader");
    return PR_ENOTLEADER;
}

static int require_deletion(struct change *c)
{
    await_deletion(c, true);
    if (!c->now.facts.cancelled)
        return 0;
    if (c->now.facts.partial)
        return refuse_missing(c);
    if (undeleted(c) == 0)
        return 0;
    pr_http_error(c->out, 409, "deleting",
                  "it was not resumed, because its mail to %" PRIu64 " recipients is still being deleted: try again",
                  undeleted(c));
    return PR_EAGAIN;
}

static int suspend_others(struct change *c, const struct campaign_list *others, struct suspension x)
{
    if (others->more || !pr_bits_empty(&others->missing))
        return refuse_missing(c);
    if (x.until_ms != UINT64_MAX)
        x.until_ms -= c->list.stops.now_ms;
    for (size_t i = 0; i < others->n; i++) {
        const struct suspension *own = row_named(c, others->items[i].name);
        x.name = others->items[i].name;
        if (!pr_slice_eq(x.name, c->name) && (own == NULL || own->until_ms - c->list.stops.now_ms < x.until_ms))
            PR_TRY(write_stop(c, x, false));
    }
    return 0;
}

/* Each other tenant's campaign of that name gets a suspension of its own. */
static int split(struct change *c, const struct suspension *of_all)
{
    struct campaign_list others;
    read_campaigns(c, PR_SLICE_LIT(""), &others);
    int rc = suspend_others(c, &others, *of_all);
    sched_api_campaigns_fini(&others);
    return rc != 0 ? rc : write_stop(c, *of_all, true);
}

static int resume(struct change *c)
{
    if (c->now.facts.cancelled && !c->dry_run && !(c->by_tenant && is_operators(c->now.stop)))
        PR_TRY(require_deletion(c));
    const struct suspension *own = row_named(c, c->name);
    const struct suspension *of_all = row_named(c, pr_campaign_name(PR_SLICE_LIT(""), c->campaign, &c->arena));
    bool by_guard = row_named(c, sched_suspension_guard_name(c->name, &c->arena)) != NULL;
    if (own != NULL && sched_suspension_origin(own) == SUSPENSION_BY_GUARD) {
        own = NULL;
        by_guard = true;
    }
    if (c->by_tenant && (is_operators(own) || (own == NULL && of_all != NULL))) {
        pr_http_error(c->out, 403, "operators_only",
                      "an operator has stopped this campaign, and only one can resume it");
        return PR_ECONFLICT;
    }
    c->remaining = c->by_tenant && of_all != NULL ? "operator" : by_guard ? "guard" : NULL;
    c->changed = own != NULL || of_all != NULL;
    if (of_all != NULL && !c->by_tenant)
        PR_TRY(split(c, of_all));
    if (own != NULL)
        PR_TRY(write_stop(c, *own, true));
    if (!c->dry_run)
        await_in_force(c);
    return 0;
}

/* ---- complete ---- */

static int complete(struct change *c)
{
    const struct pr_row row = sched_api_campaign_submitted(c->name, c->now.facts.counts.accepted, &c->arena);
    c->changed = sched_campaign_expects_more(&c->now.facts, c->list.stops.now_ms);
    if (c->changed)
        PR_TRY(write_row(c, &row));
    if (c->index != 0)
        c->everywhere = sched_api_await_in_force(c->node, c->req, (struct committed_change){.revision = c->index});
    return 0;
}

/* ---- hours ---- */

static bool hours_differ(const struct campaign_hours *a, const struct campaign_hours *b)
{
    if (a == NULL || b == NULL)
        return a != b;
    return a->hours.from != b->hours.from || a->hours.to != b->hours.to || !pr_slice_eq(a->time_zone, b->time_zone);
}

static int set_hours(struct change *c)
{
    if (c->by_tenant) {
        pr_http_error(c->out, 403, "operators_only", "only an operator can set the hours of a campaign");
        return PR_ECONFLICT;
    }
    const char *wrong = sched_hours_book_set(&c->list.hours, c->name, c->hours, c->time_zone);
    if (wrong != NULL) {
        pr_http_error(c->out, 400, "bad_hours", "%s", wrong);
        return PR_EPARSE;
    }
    const struct campaign_hours *h = sched_hours_book_find(&c->list.hours, c->name);
    struct pr_row row = {ROW_HOURS, c->name, .gone = h == NULL};
    if (h != NULL)
        row.hours = (struct wire_hours){h->hours.from, h->hours.to, h->time_zone, c->list.stops.now_ms};
    c->changed = hours_differ(c->now.hours, h);
    c->now.hours = h;
    PR_TRY(write_row(c, &row));
    if (c->dry_run)
        return 0;
    sched_api_drop_old_hours(c->node, c->req, &c->list);
    await_in_force(c);
    return 0;
}

/* ---- the request ---- */

static bool is_name(struct pr_slice text, size_t max)
{
    return text.len > 0 && text.len <= max && pr_no_controls(text);
}

static int read_wish(json_t *body, struct change *c)
{
    c->verb = (enum verb)pr_name_index(pr_slice_str(pr_tree_text(body, "action")), verbs, VERB_NR);
    c->campaign = pr_slice_str(pr_tree_text(body, "campaign"));
    c->tenant = pr_slice_str(pr_tree_text(body, "tenant"));
    c->reason = pr_slice_str(pr_tree_text(body, "reason"));
    c->hours = pr_slice_str(pr_tree_text(body, "hours"));
    c->time_zone = pr_slice_str(pr_tree_text(body, "time_zone"));
    c->dry_run = pr_tree_flag(body, "dry_run");
    c->by_tenant = sched_api_tenant(c->req).len > 0;
    if (c->verb == VERB_NR) {
        pr_http_error(c->out, 400, "bad_action", "action must be cancel, resume, complete or hours");
        return PR_EPARSE;
    }
    if (!is_name(c->campaign, MAIL_CAMPAIGN_MAX) ||
        (json_object_get(body, "tenant") != NULL && !is_name(c->tenant, TENANT_MAX))) {
        pr_http_error(c->out, 400, "bad_name",
                      "the name of a campaign has 1 to %d octets, and that of a tenant 1 to %d, without control "
                      "characters",
                      MAIL_CAMPAIGN_MAX, TENANT_MAX);
        return PR_EPARSE;
    }
    if (sched_tenant_refuse_other(c->req, c->tenant, c->out))
        return PR_EPARSE;
    if (c->by_tenant)
        c->tenant = sched_api_tenant(c->req);
    return 0;
}

/* Mail that names no tenant is the operator's. */
static int find_tenant(struct change *c)
{
    enum { NAMED_MAX = 5 };
    struct pr_buf names = {0};
    size_t found = 0;
    c->tenant = PR_SLICE_LIT("default");
    read_campaigns(c, PR_SLICE_LIT(""), &c->list);
    for (size_t i = 0; i < c->list.n; i++) {
        const struct campaign_entry *e = &c->list.items[i];
        if (c->verb == RESUME && e->stop == NULL)
            continue;
        c->tenant = pr_arena_dup(&c->arena, pr_mail_tenant_of(e->name));
        if (found++ < NAMED_MAX)
            pr_buf_printf(&names, "%s%.*s", found > 1 ? ", " : "", PR_SLICE_ARG(c->tenant));
    }
    bool unknown = found == 0 && !pr_bits_empty(&c->list.missing);
    if (found > 1)
        pr_http_error(c->out, 409, "ambiguous", "%zu tenants have a campaign of this name (%s%s): name the tenant",
                      found, pr_buf_cstr(&names), found > NAMED_MAX ? ", ..." : "");
    else if (unknown)
        pr_http_error(c->out, 503, "no_leader",
                      "the shards that answer have no such campaign: name its tenant, or try again");
    pr_buf_fini(&names);
    return found > 1 || unknown ? PR_ECONFLICT : 0;
}

static void write_answer(const struct change *c, struct pr_buf *b)
{
    bool cancelled = c->verb == CANCEL && !c->dry_run;
    pr_json(b, J_OPEN_OBJECT(NULL), J_SLICE("tenant", c->tenant), J_SLICE("campaign", c->campaign),
            J_BOOL("changed", c->changed), J_UINT("messages", c->before.counts.messages),
            J_UINT("recipients", c->before.counts.recipients),
            J_BOOL("submitting", sched_campaign_expects_more(&c->before, c->list.stops.now_ms)));
    pr_json(b, J_IF(cancelled, J_UINT("in_delivery", c->now.ending)), J_IF(cancelled, J_UINT("deleting", undeleted(c))),
            J_IF(!c->dry_run && c->verb != COMPLETE, J_BOOL("everywhere", c->everywhere)),
            J_SLICE_IF("remaining", pr_slice_str(c->remaining)));
    sched_api_campaign_write_hours(c->now.hours, c->list.stops.now_ms, b);
    sched_api_campaigns_write_missing(&c->list, b);
    pr_json(b, J_CLOSE_OBJECT, J_END_LINE);
}

static void audit(struct change *c)
{
    struct pr_buf target = {0};
    pr_buf_str(&target, "campaign ");
    sched_suspension_say(SUSPENSION_CAMPAIGN, c->name, &target);
    if (c->verb == HOURS && c->changed)
        pr_buf_printf(&target, ": %.*s %.*s", PR_SLICE_ARG(c->hours),
                      PR_SLICE_ARG(c->now.hours != NULL ? c->time_zone : PR_SLICE_LIT("time")));
    sched_api_audit(c->node, c->req, verbs[c->verb], pr_buf_slice(&target), c->reason, c->out->status);
    pr_buf_fini(&target);
}

static void act(struct change *c)
{
    static int (*const acts[VERB_NR])(struct change *) = {
        [CANCEL] = cancel, [RESUME] = resume, [COMPLETE] = complete, [HOURS] = set_hours};
    if (!sched_api_has_campaigns(c->node, c->out) || catch_up(c) != 0 || (c->tenant.len == 0 && find_tenant(c) != 0))
        return;
    c->name = pr_campaign_name(c->tenant, c->campaign, &c->arena);
    look(c);
    c->before = c->now.facts;
    int rc = acts[c->verb](c);
    if (rc == 0)
        write_answer(c, &c->out->body);
    if (!c->dry_run && c->verb != COMPLETE && (c->changed || rc != 0))
        audit(c);
}

void sched_api_campaign_change(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct change c = {.node = data, .req = req, .out = out};
    json_t *body = sched_api_read_json(req, "action campaign tenant reason dry_run new_name hours time_zone", out);
    if (body != NULL && read_wish(body, &c) == 0)
        act(&c);
    sched_api_campaigns_fini(&c.list);
    pr_arena_fini(&c.arena);
    json_decref(body);
}
