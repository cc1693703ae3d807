/* GET and POST /api/v1/suppressions. Every node has the list, in its replica of shard 0, so it reads alone. A change becomes events in shard 0;
 * the answer waits until the leaders of all shards have confirmed it.
 *
 * While shard 0 has no leader, a change goes to a shard that this node leads and spreads from its event log. */
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/base/map.h"
#include "common/base/scan.h"
#include "common/conf/suppression.h"
#include "common/json/tree.h"
#include "common/mail/address.h"
#include "common/sys/clock.h"
#include "scheduler/api/in_force.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/storage/queue/suppress_index.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/request.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/api/shares.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/events/position.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/reports/shard_list.h"

enum {
    LIMIT = 100,
    LIMIT_MAX = 10000,
    SCAN_ROWS = 100000, /* for one answer */
    ADDRESSES_MAX = 10000,
    LIFTED_SHOWN = 100,
    SAY_BYTES = 128 * 1024,
    TENANT_SAY_BYTES = 8 * 1024, /* many tenants may commit at once, and mail and operators wait behind them */
    APPLIED_MS = 5000,
    FOR_MAX_S = 10 * 365 * 24 * 3600,
};

/* UINT32_MAX: none. */
static uint32_t led_shard(const struct node *n)
{
    for (uint32_t i = 0; i < n->replicas.end; i++)
        if (sched_replicas_leads(&n->replicas, i))
            return i;
    return UINT32_MAX;
}

/* Gives the node's list some time to catch up. */
static struct list_facts await_list(struct node *n)
{
    const struct pr_wait wait = pr_wait_begin(APPLIED_MS);
    struct list_facts f;
    do
        f = sched_list_facts(&n->replicas);
    while (f.state == FRESHNESS_BEHIND && !n->stopping && pr_wait_pause(&wait));
    return f;
}

/* True if the request has its answer: that of the leader of shard 0, or an error. */
static bool ask_leader_instead(struct node *n, const struct list_facts *f, const struct pr_http_request *req, struct pr_http_response *out)
{
    if (sched_list_usable(f) && sched_replicas_has(&n->replicas, 0))
        return false;
    if (n->join == NULL)
        sched_api_error_reply(out, PR_EUNAVAIL);
    else
        sched_forward_to_leader(n, 0, req, out);
    return true;
}

/* With self-service a tenant may lift a bounce whatever its protections: the next one would list the address again. */
static enum mail_authority authority_over(const struct mail_suppression *e, enum mail_authority own, bool self_service)
{
    bool bounced = e->cause == MAIL_CAUSE_BOUNCE && e->authority == MAIL_AUTHORITY_USUAL;
    return self_service && bounced && own == MAIL_AUTHORITY_TENANT ? MAIL_AUTHORITY_USUAL : own;
}

/* A credential with the protection `suppressions` stays within its tenant, even if that shares its list. */
static struct own_tenants shared_with(const struct pr_config *c, enum mail_authority authority)
{
    return authority == MAIL_AUTHORITY_TENANT ? (struct own_tenants){0} : pr_conf_own_tenants(c);
}

/* ---- listing ---- */

struct listing {
    struct pr_slice contains, tenant, list;
    struct pr_slice caller; /* a tenant does not see the entries for all tenants: they come from others' mail too */
    enum mail_cause cause; /* MAIL_CAUSE_NR: any */
    enum mail_authority authority;
    uint32_t limit, n;
    bool self_service, explains;
    struct own_tenants own;
    struct tenure_cache tenures;
    int64_t ahead_ms;
    struct pr_buf *out;
};

/* People copy the whole value of List-Id: "News <news.example.com>". Mail has the name within the brackets. */
static struct pr_slice list_name(struct pr_slice text)
{
    size_t open = pr_slice_rfind(text, '<');
    return open != SIZE_MAX && open + 2 < text.len && text.ptr[text.len - 1] == '>' ? pr_slice(text.ptr + open + 1, text.len - open - 2) : text;
}

static void explain(const struct mail_suppression *e, bool removable, struct pr_buf *out)
{
    const char *origin = e->cause == MAIL_CAUSE_BOUNCE ? "receiver" : "recipient";
    if (e->authority == MAIL_AUTHORITY_OPERATOR || e->tenant.len == 0)
        origin = "operator";
    else if (e->authority == MAIL_AUTHORITY_TENANT || e->cause == MAIL_CAUSE_MANUAL)
        origin = "tenant";
    pr_json(out, J_STR("origin", origin),
            J_STR("lift", removable ? "POST /api/v2/suppressions with the action remove" : "ask the operator"));
}

static bool on_entry(void *data, const struct mail_suppression *e)
{
    struct listing *l = data;
    if ((l->contains.len > 0 && pr_slice_find_slice(e->address, l->contains) == SIZE_MAX) ||
        (l->tenant.len > 0 && e->tenant.len + l->caller.len > 0 &&
         !pr_own_tenants_share(l->own, e->tenant, l->tenant)) ||
        (l->list.len > 0 && !pr_slice_ieq(e->list, l->list)) || (l->cause != MAIL_CAUSE_NR && e->cause != l->cause))
        return true;
    if (l->caller.len > 0 && e->at_ms < sched_tenure_cached_ms(&l->tenures, e->tenant))
        return true;
    bool removable = pr_mail_suppression_yields(e, authority_over(e, l->authority, l->self_service));
    struct pr_slice reason =
        l->caller.len > 0 && e->authority == MAIL_AUTHORITY_OPERATOR ? PR_SLICE_LIT("") : e->reason;
    pr_json(l->out, J_OPEN_OBJECT(NULL), J_SLICE("address", e->address),
            J_OR_NULL(e->tenant.len > 0, J_SLICE("tenant", e->tenant)),
            J_OR_NULL(e->list.len > 0, J_SLICE("list", e->list)), J_STR("cause", pr_mail_cause_names[e->cause]),
            J_SLICE("reason", reason), J_UINT("since_ms", e->at_ms),
            J_BOOL("removable", removable),
            J_OR_NULL(e->until_ms != 0, J_INT("until_ms", (int64_t)e->until_ms + l->ahead_ms)));
    if (l->explains)
        explain(e, removable, l->out);
    pr_json(l->out, J_CLOSE_OBJECT);
    return ++l->n < l->limit;
}

/* It borrows from the configuration. */
static struct listing listing_for(struct node *n, const struct pr_config *c, const struct pr_http_request *req,
                                  struct pr_buf *out)
{
    enum mail_authority authority = sched_tenant_authority(n, req);
    return (struct listing){.tenant = sched_tenant_asked(req),
                            .caller = sched_api_tenant(req),
                            .cause = MAIL_CAUSE_NR,
                            .authority = authority,
                            .self_service = c->customers.self_service,
                            .own = shared_with(c, authority),
                            .tenures.replicas = &n->replicas,
                            .limit = LIMIT,
                            .out = out};
}

static bool read_cursor(struct node *n, const struct pr_http_request *req, struct pr_buf *out)
{
    return pr_hex_decode(pr_slice_str(pr_http_query(req, "cursor")), out) && sched_tenant_open_cursor(n, sched_api_tenant(req), out) &&
           (out->len == 0 || pr_slice_starts(pr_buf_slice(out), pr_row_prefix(ROW_SUPPRESSION)));
}

/* A whole domain may have any spelling. */
static void plain_text(struct pr_slice text, struct pr_buf *out)
{
    bool domain_alone = !pr_is_ascii(text) && pr_slice_find(text, '@') == SIZE_MAX && pr_slice_find(text, '.') != SIZE_MAX;
    if (domain_alone)
        pr_mail_domain_normalize(text, out);
    else if (!pr_is_ascii(text))
        pr_mail_suppression_address(text, out);
    for (size_t i = 0; pr_is_ascii(text) && i < text.len; i++)
        pr_buf_char(out, pr_lower(text.ptr[i]));
}

static int write_list(struct node *n, struct pr_slice address, struct listing *l, struct pr_buf *cursor)
{
    if (!sched_replicas_has(&n->replicas, 0))
        return PR_EUNAVAIL;
    struct shard *s = n->replicas.of[0];
    struct suppress_counts counts;
    uint64_t total = 0;
    l->ahead_ms = sched_shard_ahead_ms(s);
    pr_json(l->out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("suppressions"));
    if (l->caller.len > 0 && address.len == 0 && !pr_own_tenants_have(l->own, l->caller))
        PR_TRY(pr_suppress_scan_tenant(sched_shard_stage(s), l->caller, cursor, SCAN_ROWS, sched_shard_stored_now_ms(s), on_entry, l));
    else
        PR_TRY(pr_suppress_scan(sched_shard_stage(s), address, cursor, SCAN_ROWS, sched_shard_stored_now_ms(s), on_entry, l));
    PR_TRY(pr_suppress_read_counts(sched_shard_stage(s), &counts));
    PR_TRY(sched_tenant_hide_cursor(n, l->caller, cursor));
    for (unsigned i = 0; i < MAIL_CAUSE_NR; i++)
        total += counts.entries[i];
    struct pr_config *c = sched_node_config(n);
    struct pr_buf next = {0};
    pr_hex_encode(pr_buf_slice(cursor), &next);
    pr_json(l->out, J_CLOSE_ARRAY, J_BOOL("enabled", pr_conf_suppression_on(c)),
            J_BOOL("behind", !sched_customers_are_fresh(n->customers)), J_IF(l->caller.len == 0, J_UINT("total", total)),
            J_OR_NULL(next.len > 0, J_SLICE("next", pr_buf_slice(&next))), J_CLOSE_OBJECT, J_END_LINE);
    pr_config_unref(c);
    pr_buf_fini(&next);
    return 0;
}

void sched_api_suppressions(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const char *cause = pr_http_query(req, "cause"), *asked = pr_http_query(req, "address");
    struct pr_slice address = sched_term_address(pr_slice_str(asked));
    struct pr_slice part = sched_term_address(pr_slice_str(pr_http_query(req, "contains")));
    struct pr_buf cursor = {0}, contains = {0};
    plain_text(part, &contains);
    struct pr_config *config = sched_node_config(data);
    struct listing l = listing_for(data, config, req, &out->body);
    l.contains = pr_buf_slice(&contains);
    l.list = list_name(pr_slice_str(pr_http_query(req, "list")));
    l.cause = pr_mail_cause_named(pr_slice_str(cause));
    l.limit = sched_api_number(req, "limit", LIMIT);
    const struct list_facts facts = await_list(data);
    int rc = 0;
    if (asked != NULL && !pr_mail_suppression_address_valid(address))
        pr_http_error(out, 400, "bad_address", "that is not an address like ann@example.com");
    else if (!read_cursor(data, req, &cursor))
        pr_http_error(out, 400, "bad_cursor", "cursor is the \"next\" of an earlier answer");
    else if (!ask_leader_instead(data, &facts, req, out))
        rc = write_list(data, address, &l, &cursor);
    if (facts.state == FRESHNESS_UNLED)
        sched_api_name_unconfirmed(req, 0);
    if (rc != 0) {
        pr_buf_clear(&out->body);
        sched_api_error_reply(out, rc);
    }
    pr_buf_fini(&cursor);
    pr_buf_fini(&contains);
    pr_config_unref(config);
}

int sched_api_suppressions_of(struct node *n, const struct pr_http_request *req, struct pr_slice address,
                              struct pr_buf *out)
{
    if (!sched_replicas_has(&n->replicas, 0))
        return PR_EUNAVAIL;
    struct shard *s = n->replicas.of[0];
    struct pr_buf cursor = {0};
    struct pr_config *config = sched_node_config(n);
    struct listing l = listing_for(n, config, req, out);
    l.explains = true;
    l.limit = LIMIT_MAX;
    l.ahead_ms = sched_shard_ahead_ms(s);
    uint64_t now_ms = sched_shard_stored_now_ms(s);
    pr_json(out, J_OPEN_ARRAY("suppressions"));
    int rc = pr_suppress_scan(sched_shard_stage(s), address, &cursor, SCAN_ROWS, now_ms, on_entry, &l);
    pr_json(out, J_CLOSE_ARRAY);
    pr_config_unref(config);
    pr_buf_fini(&cursor);
    return rc;
}

/* ---- changes ---- */

struct change {
    const struct pr_config *config;
    struct list_facts facts;
    struct shard *shard; /* its list is read */
    uint64_t index;      /* of the last commit */
    struct pr_slice caller; /* as sched_api_tenant */
    enum mail_authority authority;
    struct tenure_cache tenures;
    json_t *body;
    struct pr_map seen; /* the wishes so far */
    struct pr_buf key;  /* of one of them */
    bool removes, dry_run;
    bool has_cause, by_operator, exact; /* they limit a removal */
    bool several_tenants;        /* have an opt-out of the present address and cause, and none of them is named */
    bool lifts_bounce;           /* of the present address, with more than its own authority */
    json_t *marks;               /* the time of each removal of the present address, by tenant and list */
    struct mail_suppression wish; /* of the present address; until_ms is the time that it lasts */
    struct pr_buf items, refused, lifted;
    size_t n_changed, n_left, n_spared, n_opt_outs, n_refused;
    const char *fault; /* the first */
};

static const json_t *member(const struct change *c, const json_t *one, const char *name)
{
    const json_t *own = json_object_get(one, name);
    return own != NULL && !json_is_null(own) ? own : json_object_get(c->body, name);
}

static bool read_name(const json_t *value, struct pr_slice *ret)
{
    *ret = pr_slice(json_string_value(value), json_string_length(value));
    return value == NULL || (ret->len > 0 && ret->len <= MAIL_SUPPRESS_NAME_MAX && pr_no_controls(*ret));
}

static bool has_other_members(const json_t *one)
{
    static const char *const known[] = {"address", "tenant", "list", "cause", "for_s", "reason"};
    size_t n = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(known); i++)
        n += json_object_get(one, known[i]) != NULL;
    return n != json_object_size(one);
}

/* Returns what is wrong with it, or NULL. */
static const char *read_wish(struct change *c, const json_t *one)
{
    struct mail_suppression *e = &c->wish;
    const json_t *cause = member(c, one, "cause"), *seconds = member(c, one, "for_s");
    *e = (struct mail_suppression){.cause = cause == NULL ? MAIL_CAUSE_MANUAL : pr_mail_cause_named(pr_slice_str(json_string_value(cause))),
                                   .reason = pr_slice_head(pr_slice_str(json_string_value(member(c, one, "reason"))), MAIL_SUPPRESS_REASON_MAX)};
    c->has_cause = cause != NULL;
    if (has_other_members(one))
        return "known fields are: address tenant list cause for_s reason";
    if (!read_name(json_is_object(one) ? json_object_get(one, "address") : one, &e->address) || !pr_mail_suppression_address_valid(e->address))
        return "that is not an address like ann@example.com";
    if (!read_name(member(c, one, "tenant"), &e->tenant) || pr_slice_eq_str(e->tenant, "*"))
        return "the tenant is a name; leave it out to mean all tenants";
    if (c->caller.len > 0 && e->tenant.len > 0 && !pr_slice_eq(e->tenant, c->caller))
        return "the tenant does not match the credential";
    e->tenant = c->caller.len > 0 ? c->caller : e->tenant;
    if (!read_name(member(c, one, "list"), &e->list))
        return "the list is a name of 1 to 255 octets; leave it out to mean all lists";
    e->list = list_name(e->list);
    if (e->cause == MAIL_CAUSE_NR)
        return "cause must be bounce, complaint, unsubscribe or manual";
    if (c->exact && !c->has_cause)
        return "an exact removal needs the entry's cause";
    if (seconds != NULL && (!json_is_integer(seconds) || json_integer_value(seconds) < 0 || json_integer_value(seconds) > FOR_MAX_S))
        return "for_s must be a number of seconds up to ten years, or 0 for ever";
    e->until_ms = seconds == NULL ? pr_conf_suppression_of(c->config, e->cause).keep_ms
                                  : (uint64_t)json_integer_value(seconds) * 1000;
    return NULL;
}

static bool have_one_list(const struct change *c, struct pr_slice a, struct pr_slice b)
{
    return pr_own_tenants_share(shared_with(c->config, c->authority), a, b);
}

static bool is_of_earlier_holder(struct change *c, const struct mail_suppression *e)
{
    return e->at_ms < sched_tenure_cached_ms(&c->tenures, e->tenant);
}

static bool on_inherited(void *data, const struct mail_suppression *e)
{
    struct change *c = data;
    if (have_one_list(c, e->tenant, c->caller) && is_of_earlier_holder(c, e) &&
        e->authority != MAIL_AUTHORITY_OPERATOR) {
        struct mail_heard h = pr_mail_suppression_item(e);
        h.authority = MAIL_AUTHORITY_OPERATOR;
        h.quiet = true;
        pr_mail_heard_encode(&h, &c->items);
    }
    return true;
}

/* A tenant's change would replace what an earlier holder of its name has for the address, so that goes to the operator. */
static int protect_inherited(struct change *c)
{
    struct pr_buf cursor = {0};
    bool reaches_others = c->removes && pr_own_tenants_have(shared_with(c->config, c->authority), c->caller);
    if (!reaches_others && sched_tenure_cached_ms(&c->tenures, c->caller) == 0)
        return 0;
    uint64_t now_ms = sched_shard_stored_now_ms(c->shard);
    int rc = pr_suppress_scan(sched_shard_stage(c->shard), c->wish.address, &cursor, SIZE_MAX, now_ms, on_inherited, c);
    pr_buf_fini(&cursor);
    return rc;
}

/* An operator's change must win over what the list has, even if that came from a leader whose clock is ahead. */
static int add(struct change *c)
{
    struct mail_suppression e = c->wish;
    e.authority = c->authority;
    PR_TRY(pr_suppress_latest(sched_shard_stage(c->shard), e.address, e.tenant, &e.at_ms));
    e.at_ms = PR_MAX(e.at_ms + 1, sched_shard_stored_now_ms(c->shard));
    uint64_t start_ms = sched_tenure_cached_ms(&c->tenures, e.tenant);
    if (start_ms == TENURE_UNKNOWN)
        return PR_EIO;
    e.at_ms = PR_MAX(e.at_ms, start_ms);
    e.until_ms = e.until_ms == 0 ? 0 : e.at_ms + e.until_ms;
    pr_mail_suppression_encode(&e, &c->items);
    c->n_changed++;
    return 0;
}

static json_t *mark_of(struct change *c, const struct mail_suppression *e, bool set)
{
    struct pr_buf key = {0};
    pr_buf_printf(&key, "%.*s\n%.*s", PR_SLICE_ARG(e->tenant), PR_SLICE_ARG(e->list));
    for (size_t i = e->tenant.len; i < key.len; i++)
        key.ptr[i] = pr_lower(key.ptr[i]);
    if (set && (json_int_t)e->at_ms >= json_integer_value(json_object_get(c->marks, pr_buf_cstr(&key))))
        (void)json_object_set_new_nocheck(c->marks, pr_buf_cstr(&key), json_integer((json_int_t)e->at_ms));
    json_t *mark = json_object_get(c->marks, pr_buf_cstr(&key));
    pr_buf_fini(&key);
    return mark;
}

static bool is_opt_out(enum mail_cause cause) { return cause == MAIL_CAUSE_UNSUBSCRIBE || cause == MAIL_CAUSE_COMPLAINT; }

/* What a recipient has asked for is not lifted along with something else. */
static bool is_unnamed_opt_out(const struct change *c, const struct mail_suppression *e)
{
    return is_opt_out(e->cause) && (!c->has_cause || (c->several_tenants && e->cause == c->wish.cause));
}

/* Only operators add entries for all tenants, even those from before authors were stored. */
static bool is_spared(const struct change *c, const struct mail_suppression *e)
{
    bool operators = e->tenant.len == 0 || e->authority == MAIL_AUTHORITY_OPERATOR;
    return (c->has_cause && e->cause != c->wish.cause) || (c->by_operator && !operators) || is_unnamed_opt_out(c, e);
}

static bool covers(const struct change *c, const struct mail_suppression *wide, const struct mail_suppression *e)
{
    return (wide->tenant.len == 0 || have_one_list(c, wide->tenant, e->tenant)) &&
           (wide->list.len == 0 || pr_slice_ieq(wide->list, e->list));
}

/* A removal overrules all causes of its tenant and list, so the others are added again after it. */
static bool on_other_cause(void *data, const struct mail_suppression *found)
{
    struct change *c = data;
    struct mail_suppression e = *found;
    if (c->caller.len > 0 && is_of_earlier_holder(c, &e))
        return true;
    const json_t *mark = mark_of(c, &e, false);
    enum mail_authority over = authority_over(&e, c->authority, c->config->customers.self_service);
    bool stays = is_spared(c, &e) || !pr_mail_suppression_yields(&e, over);
    if (mark != NULL && stays &&
        pr_mail_suppression_yields(&e, c->lifts_bounce ? MAIL_AUTHORITY_USUAL : c->authority)) {
        e.at_ms = PR_MAX(e.at_ms, (uint64_t)json_integer_value(mark) + 1);
        pr_mail_suppression_encode(&e, &c->items);
    }
    return true;
}

static bool on_removable(void *data, const struct mail_suppression *found)
{
    struct change *c = data;
    struct mail_suppression e = *found;
    bool inherited = is_of_earlier_holder(c, &e);
    if (inherited && c->caller.len > 0)
        return true;
    if (is_unnamed_opt_out(c, &e) && covers(c, &c->wish, &e)) {
        c->n_opt_outs++;
        return true;
    }
    if (c->by_operator && is_spared(c, &e))
        return true;
    bool of_tenant = c->wish.tenant.len == 0 || have_one_list(c, e.tenant, c->wish.tenant);
    bool meant = c->by_operator ? covers(c, &e, &c->wish) : covers(c, &c->wish, &e);
    if (c->exact)
        meant = pr_slice_eq(e.tenant, c->wish.tenant) && pr_slice_ieq(e.list, c->wish.list);
    enum mail_authority over = authority_over(&e, c->authority, c->config->customers.self_service);
    if (!meant || is_spared(c, &e) || !pr_mail_suppression_yields(&e, over)) {
        size_t *count = is_spared(c, &e) ? &c->n_spared : &c->n_left;
        *count += (of_tenant || e.tenant.len == 0) && (c->wish.list.len == 0 || e.list.len == 0 || pr_slice_ieq(e.list, c->wish.list));
        return true;
    }
    c->lifts_bounce |= over != c->authority;
    e.removed = true;
    e.authority = over;
    e.reason = c->wish.reason;
    if (!inherited) /* or the present holder would get the event */
        e.at_ms = PR_MAX(e.at_ms, sched_shard_stored_now_ms(c->shard));
    e.until_ms = 0;
    pr_mail_suppression_encode(&e, &c->items);
    (void)mark_of(c, &e, true);
    if (c->n_changed++ < LIFTED_SHOWN)
        pr_json(&c->lifted, J_OBJECT(NULL, J_SLICE("address", e.address), J_OR_NULL(e.tenant.len > 0, J_SLICE("tenant", e.tenant)),
                                     J_OR_NULL(e.list.len > 0, J_SLICE("list", e.list)), J_STR("cause", pr_mail_cause_names[e.cause])));
    return true;
}

struct holders {
    struct change *change;
    struct pr_buf first;
    bool any;
};

static bool on_holder(void *data, const struct mail_suppression *e)
{
    struct holders *h = data;
    struct change *c = h->change;
    if (e->cause != c->wish.cause || !covers(c, &c->wish, e))
        return true;
    if (!h->any)
        pr_buf_add(&h->first, e->tenant);
    h->any = true;
    c->several_tenants = c->several_tenants || !have_one_list(c, pr_buf_slice(&h->first), e->tenant);
    return true;
}

static int count_holders(struct change *c, uint64_t now_ms)
{
    struct holders h = {.change = c};
    struct pr_buf cursor = {0};
    c->several_tenants = false;
    if (!c->has_cause || !is_opt_out(c->wish.cause) || c->wish.tenant.len > 0 || c->exact || c->by_operator)
        return 0;
    int rc = pr_suppress_scan(sched_shard_stage(c->shard), c->wish.address, &cursor, SIZE_MAX, now_ms, on_holder, &h);
    pr_buf_fini(&cursor);
    pr_buf_fini(&h.first);
    return rc;
}

static int remove_all(struct change *c)
{
    struct pr_buf cursor = {0};
    uint64_t now_ms = sched_shard_stored_now_ms(c->shard);
    PR_TRY(count_holders(c, now_ms));
    c->marks = json_object();
    c->lifts_bounce = false;
    int rc = pr_suppress_scan(sched_shard_stage(c->shard), c->wish.address, &cursor, SIZE_MAX, now_ms, on_removable, c);
    pr_buf_clear(&cursor);
    if (rc == 0 && json_object_size(c->marks) > 0)
        rc = pr_suppress_scan(sched_shard_stage(c->shard), c->wish.address, &cursor, SIZE_MAX, now_ms, on_other_cause, c);
    json_decref(c->marks);
    pr_buf_fini(&cursor);
    return rc;
}

static int commit(struct node *n, uint32_t shard, struct change *c)
{
    struct pr_slice rest = pr_buf_slice(&c->items);
    while (rest.len > 0) {
        struct pr_slice part = rest;
        struct mail_heard h;
        while (rest.len > 0 && part.len - rest.len < (c->caller.len > 0 ? TENANT_SAY_BYTES : SAY_BYTES))
            PR_TRY(pr_mail_heard_next(&rest, &h));
        const struct cmd heard = {.type = CMD_HEARD, .heard = {.items = pr_slice_head(part, part.len - rest.len)}};
        PR_TRY(sched_write(n->writes, shard, &heard, API_TIMEOUT_MS, &c->index));
    }
    return 0;
}

static bool is_everywhere(struct node *n, const struct pr_http_request *req, uint32_t shard, const struct change *c)
{
    if (c->dry_run || c->n_changed == 0)
        return true;
    if (shard == 0)
        return sched_api_await_in_force(n, req, (struct committed_change){CHANGE_SUPPRESSIONS, .revision = c->index});
    sched_api_name_unconfirmed(req, 0);
    return false;
}

/* A wish that a request repeats, in any spelling, counts once. */
static bool is_repeated(struct change *c)
{
    const struct mail_suppression *e = &c->wish;
    pr_buf_clear(&c->key);
    pr_buf_u8(&c->key, e->cause);
    pr_buf_le64(&c->key, e->until_ms);
    pr_buf_len16(&c->key, e->tenant);
    pr_buf_len16(&c->key, e->list);
    pr_mail_suppression_address(e->address, &c->key);
    return pr_map_put_str(&c->seen, pr_buf_slice(&c->key), c) != NULL;
}

static int gather(struct change *c, const json_t *addresses)
{
    size_t i;
    json_t *one;
    json_array_foreach(addresses, i, one) {
        const char *fault = read_wish(c, one);
        if (fault == NULL) {
            PR_TRY(protect_inherited(c));
            PR_TRY(is_repeated(c) ? 0 : c->removes ? remove_all(c) : add(c));
            continue;
        }
        c->fault = c->fault == NULL ? fault : c->fault;
        c->n_refused++;
        pr_json(&c->refused, J_OBJECT(NULL, J_UINT("index", i), J_STR("error", fault)));
    }
    return 0;
}

static void audit(struct node *n, const struct pr_http_request *req, const struct change *c, const json_t *addresses, unsigned status)
{
    const json_t *first = json_array_get(addresses, 0);
    struct pr_buf target = {0};
    const char *address = json_is_string(first) ? json_string_value(first) : pr_tree_text(first, "address");
    const json_t *one = json_array_size(addresses) == 1 ? first : NULL;
    const struct pr_slice tenant = pr_slice_str(json_string_value(member(c, one, "tenant")));
    const struct pr_slice list = pr_slice_str(json_string_value(member(c, one, "list")));
    uint64_t count = json_array_size(addresses);
    if (tenant.len > 0)
        pr_buf_printf(&target, " of tenant %.*s", PR_SLICE_ARG(tenant));
    if (list.len > 0)
        pr_buf_printf(&target, " on list %.*s", PR_SLICE_ARG(list));
    const struct wire_audit part = {.act = pr_slice_str(c->removes ? "unsuppress" : "suppress"), .target = pr_buf_slice(&target),
                                    .reason = pr_slice_str(pr_tree_text(c->body, "reason")), .status = status, .form = AUDIT_LIST,
                                    .counts = {1, &count}, .sample = pr_slice_str(address), .about = tenant};
    sched_api_audit_counted(n, req, part, PR_SLICE_LIT(""));
    pr_buf_fini(&target);
}

static void change_list(struct node *n, uint32_t shard, const struct pr_http_request *req, struct change *c, struct pr_http_response *out)
{
    const json_t *addresses = json_object_get(c->body, "addresses");
    struct event_head head;
    c->shard = n->replicas.of[0];
    int rc = pr_events_head(sched_shard_stage(n->replicas.of[shard]), &head);
    if (rc == 0 && !head.on) {
        pr_http_error(out, 503, "no_log", "the event log is not on yet: try again");
        return;
    }
    if (rc == 0)
        rc = gather(c, addresses);
    if (rc == 0 && !c->removes && sched_shares_refuse_suppressions(n, req, c->shard, c->items.len + c->n_changed * SUPPRESS_ROW_OVERHEAD, out))
        return;
    if (rc == 0 && !c->dry_run) {
        sched_shares_charge_commits(req, c->n_changed);
        rc = commit(n, shard, c);
    }
    if (rc != 0)
        sched_api_error_reply(out, rc);
    else if (c->n_refused == json_array_size(addresses))
        pr_http_error(out, 400, "invalid", "%s", c->fault);
    else
        pr_json(&out->body,
                J_OBJECT(NULL, J_UINT("changed", c->n_changed), J_UINT("left", c->n_left),
                         J_IF(c->n_spared > 0, J_UINT("spared", c->n_spared)),
                         J_IF(c->n_opt_outs > 0, J_UINT("opt_outs", c->n_opt_outs)),
                         J_IF(c->removes, J_ARRAY("entries", J_RAW(NULL, pr_buf_slice(&c->lifted)))),
                         J_BOOL("everywhere", is_everywhere(n, req, shard, c)),
                         J_ARRAY("refused", J_RAW(NULL, pr_buf_slice(&c->refused)))),
                J_END_LINE);
    if (!c->dry_run)
        audit(n, req, c, addresses, out->status);
}

/* This node leads no shard. */
static void pass_on(struct node *n, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    const struct wire_member *to = NULL;
    for (uint32_t i = 0; map != NULL && to == NULL && i < n->replicas.end; i++) {
        to = sched_cluster_by_id(&map->c, sched_api_leader_of(n, i));
        to = to != NULL && pr_slice_eq_str(to->name, n->node_id) ? NULL : to;
    }
    if (to == NULL || pr_http_header(req, "X-Postrider-By") != NULL) {
        sched_api_error_reply(out, PR_ENOTLEADER);
    } else {
        sched_forward_answer(n, &(struct forward_wish){.node = to->name}, req, out);
    }
    sched_cluster_map_unref(map);
}

void sched_api_suppress(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    json_t *body = sched_api_read_json(req, "action addresses tenant list cause for_s dry_run reason by_operator exact new_name", out);
    if (body == NULL)
        return;
    struct pr_config *config = sched_node_config(n);
    struct change c = {.config = config,
                       .facts = await_list(n),
                       .caller = sched_api_tenant(req),
                       .authority = sched_tenant_authority(n, req),
                       .tenures.replicas = &n->replicas,
                       .body = body,
                       .removes = strcmp(pr_tree_text(body, "action"), "remove") == 0,
                       .by_operator = json_is_true(json_object_get(body, "by_operator")),
                       .exact = json_is_true(json_object_get(body, "exact")),
                       .dry_run = json_is_true(json_object_get(body, "dry_run"))};
    pr_map_init(&c.seen, pr_random_seed());
    size_t count = json_array_size(json_object_get(body, "addresses"));
    uint32_t shard = c.facts.state != FRESHNESS_UNLED ? 0 : led_shard(n);
    if (!c.removes && strcmp(pr_tree_text(body, "action"), "add") != 0)
        pr_http_error(out, 400, "bad_action", "action must be add or remove");
    else if (count == 0 || count > ADDRESSES_MAX)
        pr_http_error(out, 400, "bad_addresses", "addresses must be a list of 1 to %d addresses", ADDRESSES_MAX);
    else if (c.removes && json_object_get(body, "for_s") != NULL)
        pr_http_error(out, 400, "invalid", "for_s is for add only");
    else if (c.by_operator && (!c.removes || c.caller.len > 0))
        pr_http_error(out, 400, "invalid", "by_operator is for an operator's removals only");
    else if (json_object_get(body, "exact") != NULL && (!c.removes || !json_is_boolean(json_object_get(body, "exact"))))
        pr_http_error(out, 400, "invalid", "exact is true or false, and for remove only");
    else if (!pr_conf_suppression_on(config))
        pr_http_error(out, 409, "not_enabled", "there is no suppression list: set suppression.enabled to true and reload");
    else if (shard == UINT32_MAX)
        pass_on(n, req, out);
    else if (!ask_leader_instead(n, &c.facts, req, out))
        change_list(n, shard, req, &c, out);
    pr_buf_fini(&c.items);
    pr_buf_fini(&c.refused);
    pr_buf_fini(&c.lifted);
    pr_config_unref(config);
    pr_map_fini(&c.seen);
    pr_buf_fini(&c.key);
    json_decref(body);
}
