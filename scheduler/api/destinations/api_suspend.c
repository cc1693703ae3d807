/* GET and POST /api/v1/suspensions, and /api/v1/overrides for those of limits. A suspension is an object with its
 * `scope`, and its name in the member of that name: {"scope": "tenant", "tenant": "acme", ...}. Each node counts only
 * the shards that it leads, because released clients ask all nodes and add up. What concerns all shards is written
 * to shard 0 first, from where the others copy it by themselves (shard_copies.c); the answer is what says that they have it. */
#include <inttypes.h>
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/load.h"
#include "common/conf/delivery/site.h"
#include "common/json/tree.h"
#include "common/mail/address.h"
#include "common/mail/site.h"
#include "common/sys/clock.h"
#include "common/conf/delivery/transport.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/resolve.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/api/routes/routes.h"

enum { TENANT_MAX = 100, ELECTION_MS = 3000 };
static const long long FOR_MAX_S = 10LL * 366 * 24 * 3600;

static void write_limits(struct pr_slice rest, struct pr_buf *b)
{
    struct pr_slice key, value;
    pr_json(b, J_OPEN_OBJECT("limits"));
    while (sched_suspension_limit_next(&rest, &key, &value)) {
        uint64_t n;
        pr_json(b, J_KEY(key), pr_parse_u64(value, UINT64_MAX, &n) == 0 ? J_UINT(NULL, n) : J_SLICE(NULL, value));
    }
    pr_json(b, J_CLOSE_OBJECT);
}

void sched_api_write_suspension(const struct suspension *x, struct pr_buf *b)
{
    bool campaign = x->scope == SUSPENSION_CAMPAIGN;
    const char *scope = sched_suspension_scopes[x->scope];
    struct pr_slice name = sched_suspension_subject(x->name);
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("scope", scope), J_SLICE(scope, campaign ? pr_mail_campaign_of(name) : name),
            J_IF(campaign, J_SLICE_IF("tenant", pr_mail_tenant_of(name))), J_UINT("since_ms", x->since_ms),
            J_OR_NULL(x->until_ms != UINT64_MAX, J_UINT("until_ms", x->until_ms)), J_SLICE("by", x->by), J_SLICE("reason", x->reason),
            J_IF(sched_suspension_origin(x) == SUSPENSION_BY_GUARD, J_STR("origin", "guard")));
    if (x->of == SUSPENSION_OF_LIMITS)
        write_limits(x->limits, b);
    else
        for (struct pr_slice rest = x->limits, key, value; sched_suspension_limit_next(&rest, &key, &value);)
            pr_json(b, J_KEY(key), J_SLICE(NULL, value));
    pr_json(b, J_CLOSE_OBJECT);
}

int sched_api_suspensions_add(struct node *n, uint32_t shard, struct suspensions *l)
{
    return sched_suspensions_read(l, sched_shard_stage(n->replicas.of[shard]),
                                  l->now_ms - (uint64_t)sched_shard_ahead_ms(n->replicas.of[shard]));
}

int sched_api_suspensions_read(struct node *n, enum suspension_of of, struct suspensions *ret)
{
    uint64_t unread;
    *ret = (struct suspensions){.of = of, .now_ms = pr_clock_now().wall.ms};
    return sched_api_known_suspensions(n, ret, &unread);
}

static void list(struct node *n, enum suspension_of of, const char *name, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct suspensions l;
    int rc = sched_api_suspensions_read(n, of, &l);
    for (uint32_t s = 0; l.n > 0 && s < n->replicas.homes; s++) /* what it lacks, the leaders add */
        if (sched_api_rows_in_doubt(n, s))
            sched_api_name_unconfirmed(req, s);
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY(name));
    for (size_t i = 0; i < l.n; i++)
        if (!sched_suspension_cancels(l.items[i]->limits))
            sched_api_write_suspension(l.items[i], &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    sched_suspensions_fini(&l);
    if (rc != 0)
        sched_api_error_reply(out, rc);
}

void sched_api_suspensions(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    list(data, SUSPENSION_OF_MAIL, "suspensions", req, out);
}

void sched_api_overrides(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    list(data, SUSPENSION_OF_LIMITS, "overrides", req, out);
}

/* ---- changes ---- */

struct wish {
    enum suspension_of of;
    bool resume;
    bool dry_run;
    enum suspension_scope scope;
    char *name; /* owned */
    uint64_t for_ms;
    const char *reason;
    /* Of a resume: see choose_origin. */
    const char *remaining; /* the origin of the other suspension, which goes on; NULL: none */
    bool leaves_row, ends_nothing;
    struct pr_buf routed; /* a provider's domains whose mail goes another way */
    char *limits;         /* in the form of suspension.h; NULL: no limits given; owned */
};

/* The names used for each kind. */
static const struct kind {
    const char *begin, *end; /* actions */
    const char *begin_act, *end_act; /* in the audit log */
    const char *too_many;
} kinds[SUSPENSION_OF_NR] = {
    [SUSPENSION_OF_MAIL] = {"suspend", "resume", "suspend", "resume",
                            "are suspended already: suspend the destination \"*\", or hold the mail"},
    [SUSPENSION_OF_LIMITS] = {"set", "unset", "set limits", "unset limits",
                              "have other limits already: change those of the configuration"},
};

static bool is_domain(struct pr_slice name)
{
    return name.len <= SUSPENSION_NAME_MAX && (pr_mail_domain_valid(name, true) || pr_mail_literal_valid(name));
}

static void refuse_name(const char *text, struct pr_http_response *out)
{
    const char *at = strrchr(text, '@');
    if (at != NULL && is_domain(pr_slice_str(at + 1)))
        pr_http_error(out, 400, "bad_destination", "%s is an address: its destination is %s", text, at + 1);
    else
        pr_http_error(out, 400, "bad_destination", "destination must be a domain, a next hop as in routes, or \"*\"");
}

/* The names of providers and sites look like destinations, but are some only with settings about mail exchangers. What is
 * said of them otherwise would have no effect. */
static bool is_idle_name(const struct pr_config *c, struct pr_slice name, struct pr_http_response *out)
{
    bool site = pr_mail_is_site(name);
    if (site ? strcmp(pr_config_limit(c, name)->destination, "*") != 0
             : pr_config_has_sites(c) || pr_config_provider_named(c, name) == NULL || pr_config_provider(c, name) != NULL)
        return false;
    if (site)
        pr_http_error(out, 400, "bad_destination", "%.*s is not a destination, because limits has no entry for mx:*: name the domains", PR_SLICE_ARG(name));
    else
        pr_http_error(out, 400, "bad_destination",
                      "%.*s is a provider: its domains are the destinations. `postrider provider` suspends all of them, or sets limits for each",
                      PR_SLICE_ARG(name));
    return true;
}

int sched_api_destination_named(const struct pr_config *c, const char *text, bool ends, struct pr_buf *ret,
                                struct pr_http_response *out)
{
    struct pr_slice hop = pr_slice_str(text);
    if (!ends && is_idle_name(c, hop, out))
        return PR_EPARSE;
    if (pr_mail_is_site(hop) && hop.len <= SUSPENSION_NAME_MAX) {
        pr_mail_site_normalize(hop, ret);
        return 0;
    }
    bool of_transport = hop.len <= SUSPENSION_NAME_MAX && pr_config_transport_limit(c, hop) != NULL;
    int rc = strcmp(text, "*") == 0 || of_transport ? 0 : pr_config_next_hop(c, hop, &hop);
    if (rc == 0) {
        pr_buf_add(ret, hop);
        return 0;
    }
    pr_mail_domain_normalize(pr_slice_str(text), ret);
    if (!is_domain(pr_buf_slice(ret))) {
        if (rc == PR_ENOTFOUND)
            pr_http_error(out, 404, "not_found", "no mail is sent through %s: no route names it", text);
        else
            refuse_name(text, out);
        return rc;
    }
    return 0;
}

/* A suspension or limit of a domain would have no effect if its mail waits at another destination. */
static int refuse_routed(struct node *n, const char *text, struct pr_slice name, struct pr_http_response *out)
{
    struct pr_buf way = {0};
    struct pr_config *c = sched_node_config(n);
    enum resolved_by by = sched_api_resolve_route(n, name, &way);
    struct pr_slice goes = pr_buf_slice(&way);
    bool hosted = by == RESOLVED_HOSTED, routed = hosted || by == RESOLVED_ROUTE;
    if (routed)
        pr_http_error(out, 409, "routed", "mail for %s is sent through %.*s (%s)%s: use that name", text, PR_SLICE_ARG(goes),
                      hosted ? "ingress.hosted.route" : "routes", pr_config_has_transports(c) ? ", unless a transport takes it elsewhere" : "");
    pr_config_unref(c);
    pr_buf_fini(&way);
    return routed ? PR_ECONFLICT : 0;
}

/* Some domain may go to its mail exchangers, although most go through a relay. */
static bool has_direct_routes(const struct pr_config *c)
{
    for (size_t i = 0; i < c->n_routes; i++)
        if (c->routes[i].kind == PR_ROUTE_MX)
            return true;
    return pr_config_has_transports(c);
}

/* Likewise for a provider. If only a part of its mail is routed, the answer says which. Domains that belong to it by
 * their mail exchangers have no names here, so one that no route names stands for them. */
static int refuse_routed_provider(struct node *n, const struct pr_config *c, const struct pr_conf_provider *p, struct wish *w,
                                  struct pr_http_response *out)
{
    struct pr_arena arena = {0};
    struct pr_buf way = {0};
    bool stops_some = false;
    for (size_t i = 0; i < PR_MAX(p->n_domains, (size_t)1); i++) {
        const char *entry = p->n_domains > 0 ? p->domains[i] : "its networks";
        bool by_hosts = p->n_domains == 0 || pr_mail_is_site(pr_slice_str(entry));
        struct pr_slice domain = pr_arena_format(&arena, "%s%s", entry[0] == '.' ? "any" : "", by_hosts ? "elsewhere.invalid" : entry);
        pr_buf_clear(&way);
        enum resolved_by by = sched_api_resolve_route(n, domain, &way);
        bool routed = (by == RESOLVED_ROUTE || by == RESOLVED_HOSTED) && pr_config_provider(c, pr_buf_slice(&way)) != p;
        if (routed)
            pr_buf_printf(&w->routed, "%s%s", w->routed.len == 0 ? "" : ", ", entry);
        stops_some = stops_some || !routed || (by_hosts && has_direct_routes(c));
    }
    if (!stops_some)
        pr_http_error(out, 409, "routed",
                      "mail for %s is sent through %s together with other mail, so this would have no effect: name that "
                      "destination, or hold the messages of single domains",
                      p->name, pr_buf_cstr(&way));
    pr_buf_fini(&way);
    pr_arena_fini(&arena);
    return stops_some ? 0 : PR_ECONFLICT;
}

/* A suspension in the list can always be ended, even if its name is no longer a destination, or never was one. */
static bool is_listed(struct node *n, const char *text, const struct wish *w)
{
    struct suspensions l;
    bool listed = sched_api_suspensions_read(n, w->of, &l) == 0 && sched_suspensions_find(&l, w->scope, pr_slice_str(text)) != NULL;
    sched_suspensions_fini(&l);
    return listed;
}

static int check_destination(struct node *n, const struct pr_config *c, const char *text, struct wish *w, struct pr_http_response *out)
{
    struct pr_buf name = {0};
    int rc = PR_EPARSE;
    if (w->resume && is_listed(n, text, w)) {
        pr_buf_str(&name, text);
        rc = 0;
    } else if (strcmp(text, "*") == 0 && w->of == SUSPENSION_OF_LIMITS)
        pr_http_error(out, 400, "bad_destination", "limits can be replaced only for a single destination: change those of all "
                                                   "destinations in the configuration");
    else
        rc = sched_api_destination_named(c, text, w->resume, &name, out);
    if (rc == 0 && !w->resume)
        rc = refuse_routed(n, text, pr_buf_slice(&name), out);
    if (rc == 0)
        w->name = pr_strndup(name.ptr, name.len);
    pr_buf_fini(&name);
    return rc;
}

static bool is_name(struct pr_slice text, size_t max) { return text.len > 0 && text.len <= max && pr_no_controls(text); }

/* Its row must stay until its mail is deleted (scheduler/api/campaigns). */
static int refuse_cancelled(struct node *n, const struct wish *w, struct pr_http_response *out)
{
    struct pr_arena arena = {0};
    struct suspension x = {.scope = SUSPENSION_CAMPAIGN, .name = pr_slice_str(w->name)};
    bool cancelled = sched_replicas_has(&n->replicas, 0) &&
                     sched_suspension_read(sched_shard_stage(n->replicas.of[0]), &x, &arena) == 0 &&
                     sched_suspension_cancels(x.limits);
    if (cancelled)
        pr_http_error(out, 409, "cancelled",
                      "this campaign is cancelled. `postrider campaign resume`, or POST " API_V2
                      "campaigns, ends that");
    pr_arena_fini(&arena);
    return cancelled ? PR_ECONFLICT : 0;
}

static int check_campaign(struct node *n, json_t *body, struct wish *w, struct pr_http_response *out)
{
    struct pr_slice name = pr_slice_str(pr_tree_text(body, "campaign")), tenant = pr_slice_str(pr_tree_text(body, "tenant"));
    struct pr_buf both = {0};
    if (!is_name(name, MAIL_CAMPAIGN_MAX) || (json_object_get(body, "tenant") != NULL && !is_name(tenant, TENANT_MAX))) {
        pr_http_error(out, 400, "bad_name", "the name of a campaign has 1 to %d octets, that of a tenant 1 to %d, without control characters",
                      MAIL_CAMPAIGN_MAX, TENANT_MAX);
        return PR_EPARSE;
    }
    pr_mail_flow_campaign(tenant, name, &both);
    w->name = pr_buf_steal(&both, NULL);
    return refuse_cancelled(n, w, out);
}

/* People say "gmail" for google. */
static const struct pr_conf_provider *provider_named(struct node *n, const struct pr_config *c, struct pr_slice name)
{
    const struct pr_conf_provider *p = pr_config_provider_named(c, name);
    if (p != NULL)
        return p;
    struct pr_replies *rules = sched_api_rules(n);
    p = pr_config_provider_named(c, sched_term_provider(rules, name));
    pr_replies_free(rules);
    return p;
}

static int check_name(struct node *n, const struct pr_config *c, const char *text, struct wish *w,
                      struct pr_http_response *out)
{
    struct pr_slice name = pr_slice_str(text);
    if (w->scope == SUSPENSION_DESTINATION)
        return check_destination(n, c, text, w, out);
    const struct pr_conf_provider *provider = w->scope == SUSPENSION_PROVIDER ? provider_named(n, c, name) : NULL;
    bool known = w->scope == SUSPENSION_SOURCE     ? pr_config_source_named(c, name) != NULL
                 : w->scope == SUSPENSION_PROVIDER ? provider != NULL
                                                   : w->resume || strcmp(text, "*") != 0;
    if (name.len == 0 || name.len > SUSPENSION_NAME_MAX || sched_suspension_subject(name).len != name.len) {
        pr_http_error(out, 400, "bad_name", "the name of a %s has 1 to %d characters", sched_suspension_scopes[w->scope],
                      SUSPENSION_NAME_MAX);
        return PR_EPARSE;
    }
    if (!known && w->scope == SUSPENSION_TENANT) {
        pr_http_error(out, 400, "bad_name", "for the mail of all tenants suspend the destination \"*\"");
        return PR_EPARSE;
    }
    if (!known && !(w->resume && is_listed(n, text, w))) {
        pr_http_error(out, 404, "not_found", "the configuration has no %s \"%s\"", sched_suspension_scopes[w->scope],
                      text);
        return PR_ENOTFOUND;
    }
    if (provider != NULL && !w->resume)
        PR_TRY(refuse_routed_provider(n, c, provider, w, out));
    w->name = pr_strdup(provider != NULL && !(w->resume && is_listed(n, text, w)) ? provider->name : text);
    return 0;
}

static int read_scope(json_t *body, struct wish *w, struct pr_http_response *out)
{
    bool limits = w->of == SUSPENSION_OF_LIMITS;
    size_t named = 0;
    for (int i = 0; i < SUSPENSION_SCOPE_NR; i++)
        if (json_object_get(body, sched_suspension_scopes[i]) != NULL) {
            w->scope = (enum suspension_scope)i;
            named++;
        }
    if (w->scope == SUSPENSION_CAMPAIGN && json_object_get(body, "tenant") != NULL)
        named--; /* whose campaign it is */
    if (named == 1 && (!limits || w->scope == SUSPENSION_DESTINATION || w->scope == SUSPENSION_PROVIDER))
        return 0;
    pr_http_error(out, 400, "bad_scope", limits ? "name one destination or provider" : "name one destination, source, tenant, provider or campaign");
    return PR_EPARSE;
}

/* Reads numbers and texts in the form of the configuration, with the same checks. */
static int read_limits(json_t *limits, struct wish *w, struct pr_http_response *out)
{
    struct pr_conf_limit scratch = {.destination = NULL};
    struct pr_buf problem = {0}, text = {0}, all = {0};
    const char *key;
    json_t *value;
    int rc = 0;
    json_object_foreach(limits, key, value) {
        pr_buf_clear(&text);
        if (json_is_integer(value))
            pr_buf_printf(&text, "%lld", (long long)json_integer_value(value));
        else if (json_is_string(value))
            pr_buf_str(&text, json_string_value(value));
        rc = pr_config_limit_set(&scratch, key, pr_buf_slice(&text), &problem);
        if (rc != 0)
            break;
        pr_buf_printf(&all, "%s%s=", all.len == 0 ? "" : " ", key);
        pr_config_limit_text(&scratch, key, &all);
    }
    if (rc == 0 && all.len == 0) {
        rc = PR_EPARSE;
        pr_buf_str(&problem, "limits has none: an object with settings of limits[], like {\"connections\": 2, \"rate\": \"10/min\"}");
    }
    if (rc != 0)
        pr_http_error(out, 400, "bad_limits", "%s", pr_buf_cstr(&problem));
    else
        w->limits = pr_strdup(pr_buf_cstr(&all));
    pr_buf_fini(&all);
    pr_buf_fini(&problem);
    pr_buf_fini(&text);
    return rc;
}

static int read_time(json_t *seconds, struct wish *w, struct pr_http_response *out)
{
    if (seconds != NULL && !json_is_null(seconds) &&
        (!json_is_integer(seconds) || json_integer_value(seconds) <= 0 || json_integer_value(seconds) > FOR_MAX_S)) {
        pr_http_error(out, 400, "bad_time", "for_s must be a number of seconds up to %lld (ten years), or null for no end", FOR_MAX_S);
        return PR_EPARSE;
    }
    w->for_ms = json_is_integer(seconds) ? (uint64_t)json_integer_value(seconds) * 1000 : UINT64_MAX;
    return 0;
}

static int read_wish(struct node *n, enum suspension_of of, json_t *body, struct wish *w, struct pr_http_response *out)
{
    const struct kind *kind = &kinds[of];
    const char *action = pr_tree_text(body, "action");
    *w = (struct wish){.of = of,
                       .resume = strcmp(action, kind->end) == 0,
                       .dry_run = json_is_true(json_object_get(body, "dry_run")),
                       .reason = pr_tree_text(body, "reason")};
    if (!w->resume && strcmp(action, kind->begin) != 0) {
        pr_http_error(out, 400, "bad_action", "action must be %s or %s", kind->begin, kind->end);
        return PR_EPARSE;
    }
    int rc = read_time(json_object_get(body, "for_s"), w, out);
    if (rc == 0)
        rc = read_scope(body, w, out);
    if (rc == 0 && of == SUSPENSION_OF_LIMITS && !w->resume)
        rc = read_limits(json_object_get(body, "limits"), w, out);
    if (rc != 0)
        return rc;
    if (w->scope == SUSPENSION_CAMPAIGN)
        return check_campaign(n, body, w, out);
    struct pr_config *c = sched_node_config(n);
    rc = check_name(n, c, pr_tree_text(body, sched_suspension_scopes[w->scope]), w, out);
    pr_config_unref(c);
    return rc;
}

/* A resume ends one suspension of a tenant or campaign: unless it names the origin, the operator's if there is one. Clients send
 * it to every node, and the second must not go on to end the guard's. So the first leaves an expired row behind. */
static int choose_origin(struct node *n, json_t *body, struct wish *w, struct pr_http_response *out)
{
    struct suspension both[SUSPENSION_ORIGIN_NR], *own = &both[SUSPENSION_BY_OPERATOR];
    struct pr_arena arena = {0};
    size_t origin = pr_name_index(pr_slice_str(pr_tree_text(body, "origin")), sched_suspension_origins, SUSPENSION_ORIGIN_NR);
    bool applies = w->resume && sched_suspension_is_of_core(w->scope), named = json_object_get(body, "origin") != NULL;
    if (named && (!applies || origin == SUSPENSION_ORIGIN_NR)) {
        pr_http_error(out, 400, "bad_origin", "origin must be operator or guard, and is only for resuming a tenant or campaign");
        return PR_EPARSE;
    }
    if (!applies || !sched_replicas_has(&n->replicas, 0))
        return 0;
    uint64_t now_ms = sched_shard_stored_now_ms(n->replicas.of[0]);
    sched_suspension_read_both(sched_shard_stage(n->replicas.of[0]), pr_slice_str(w->name), &arena, both);
    struct pr_slice guards = both[SUSPENSION_BY_GUARD].name;
    bool left_behind = own->since_ms == own->until_ms, by_operator = !left_behind && own->until_ms > now_ms;
    bool repeated = !named && left_behind && own->until_ms + SUSPENSION_KEPT_MS > now_ms;
    if (named ? origin == SUSPENSION_BY_GUARD : guards.len > 0 && !by_operator && !repeated) {
        w->remaining = by_operator ? "operator" : NULL;
        w->ends_nothing = guards.len == 0;
        if (guards.len > 0) {
            pr_free(w->name);
            w->name = pr_strndup(guards.ptr, guards.len);
        }
    } else if (guards.len > 0) {
        w->remaining = "guard";
        w->ends_nothing = !by_operator;
        w->leaves_row = !named && n->join != NULL;
    }
    pr_arena_fini(&arena);
    return 0;
}

static bool concerns(struct node *n, const struct wish *w, uint32_t shard)
{
    struct pr_slice name = pr_slice_str(w->name);
    if (!sched_suspension_is_everywhere(w->scope, name))
        return pr_wire_gate_shard(name, n->replicas.homes) == shard;
    struct pr_bits retired = sched_api_retired(n);
    return !pr_bits_has(&retired, shard);
}

struct done {
    size_t of;      /* shards affected in the whole cluster */
    size_t shards;  /* those of them that this node leads */
    size_t changed; /* those in which something changed */
    uint64_t index; /* of the change in the log of shard 0; 0: it is not known to be there */
    bool awaited, in_force;
};

/* Without a leader of shard 0 the other shards still take it, each for itself. */
static int edit_original(struct node *n, const struct wish *w, const char *by, struct done *ret)
{
    struct pr_arena arena = {0};
    if (n->join != NULL && sched_api_leader_of(n, 0) == 0)
        return 0;
    const struct suspension x = {w->of, w->scope, pr_slice_str(w->name), 0, w->resume ? 0 : w->for_ms, pr_slice_str(by), pr_slice_str(w->reason),
                                 pr_slice_str(w->limits)};
    const struct pr_row row = sched_suspension_row(&x, w->resume && !w->leaves_row, &arena);
    struct write *write = sched_write_start(n->writes, &(struct write_wish){.row = &row, .timeout_ms = API_TIMEOUT_MS / 2});
    int rc = sched_api_wait_while_led(n, 0, write, ELECTION_MS, &ret->index);
    bool here = sched_api_holds(n, 0);
    ret->shards += rc == 0 && here;
    ret->changed += rc == 0 && (here || w->resume) && sched_write_changed(write); /* a row is removed by the first node that is asked */
    sched_write_free(write);
    pr_arena_fini(&arena);
    return n->join != NULL && (rc == PR_ENOTLEADER || (rc == PR_ETIMEOUT && !here)) ? 0 : rc;
}

static int edit(struct node *n, const struct pr_http_request *req, const struct wish *w, const char *by,
                struct done *ret)
{
    bool everywhere = n->replicas.end > 0 && sched_suspension_is_everywhere(w->scope, pr_slice_str(w->name));
    if (everywhere && !w->ends_nothing)
        PR_TRY(edit_original(n, w, by, ret));
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        ret->of += concerns(n, w, s);
        ret->shards += w->ends_nothing && concerns(n, w, s) && sched_api_holds(n, s);
        if (w->ends_nothing || !concerns(n, w, s) || !sched_api_holds(n, s) || (everywhere && s == 0))
            continue;
        struct admin_request *r = sched_admin_request_new(w->resume ? ADMIN_RESUME : ADMIN_SUSPEND);
        r->suspension.of = w->of;
        r->suspension.scope = w->scope;
        r->destination = pr_strdup(w->name);
        r->suspension.for_ms = w->for_ms;
        r->suspension.index = ret->index;
        r->suspension.limits = w->limits == NULL ? NULL : pr_strdup(w->limits);
        r->by = pr_strdup(by);
        r->reason = pr_strdup(w->reason);
        int rc = sched_admin_request_run(n->replicas.of[s], r, API_TIMEOUT_MS);
        ret->shards += rc == 0;
        ret->changed += rc == 0 ? r->changed : 0;
        sched_admin_request_unref(r);
        if (rc != 0 && (rc != PR_ENOTLEADER || n->join == NULL))
            return rc;
    }
    uint32_t home = everywhere || ret->shards == 0 ? 0 : pr_wire_gate_shard(pr_slice_str(w->name), n->replicas.homes);
    ret->awaited = ret->shards > 0 || ret->index != 0;
    const struct committed_change change = {CHANGE_LIMITS, ret->index, home, .published = PUBLISHED_STOPS};
    bool lacks_original = everywhere && !w->ends_nothing && ret->index == 0; /* then no shard copies it */
    ret->in_force = ret->awaited && sched_api_await_in_force(n, req, change) && !lacks_original;
    return 0;
}

/* For a dry run: finds what would change. Every node knows that. */
static int api_suspend_look(struct node *n, const struct wish *w, struct done *ret)
{
    struct suspensions l;
    int rc = sched_api_suspensions_read(n, w->of, &l);
    for (uint32_t s = 0; s < n->replicas.end; s++)
        ret->of += concerns(n, w, s);
    ret->shards = ret->of;
    ret->changed = !w->resume || (!w->ends_nothing && sched_suspensions_find(&l, w->scope, pr_slice_str(w->name)) != NULL) ? ret->of : 0;
    sched_suspensions_fini(&l);
    return rc;
}

/* The destination whose limits count for the domain until it has its own. Without its MX hosts, only the most general
 * ones are known, unless providers name the domain. True: it is such a guess. */
static bool name_before(struct node *n, const struct pr_http_request *req, const struct pr_config *c, const char *name,
                        struct pr_buf *out)
{
    const struct pr_conf_provider *p = pr_config_provider(c, pr_slice_str(name));
    if (sched_api_resolve(n, req, pr_slice_str(name), out) < RESOLVED_NO_HOSTS)
        return false;
    pr_buf_clear(out);
    if (p != NULL)
        pr_mail_domain_normalize(pr_slice_str(p->name), out);
    else
        pr_buf_str(out, "mx:*");
    return true;
}

/* Writes the present values of the limits to be changed, and who else they are for. */
static int write_before(struct node *n, const struct pr_http_request *req, const struct wish *w, struct pr_buf *b)
{
    struct pr_buf shared = {0};
    struct suspensions l;
    struct pr_conf_limit now;
    struct pr_buf text = {0};
    struct pr_slice rest = pr_slice_str(w->limits), name, value;
    int rc = sched_api_suspensions_read(n, SUSPENSION_OF_LIMITS, &l);
    struct pr_config *c = sched_node_config(n);
    bool own = sched_suspensions_find(&l, SUSPENSION_DESTINATION, pr_slice_str(w->name)) != NULL;
    if (own)
        pr_buf_str(&shared, w->name);
    else if (name_before(n, req, c, w->name, &shared))
        pr_json(b, J_BOOL("guessed", true));
    sched_suspensions_limits(&l, c, pr_buf_slice(&shared), &now);
    while (sched_suspension_limit_next(&rest, &name, &value)) {
        struct pr_buf key = {0};
        pr_buf_add(&key, name);
        pr_buf_printf(&text, "%s%s=", text.len == 0 ? "" : " ", pr_buf_cstr(&key));
        pr_config_limit_text(&now, pr_buf_cstr(&key), &text);
        pr_buf_fini(&key);
    }
    write_limits(pr_buf_slice(&text), b);
    if (own && pr_slice_eq_str(pr_buf_slice(&text), w->limits))
        pr_json(b, J_BOOL("repeated", true));
    if (!pr_slice_eq_str(pr_buf_slice(&shared), w->name) && !pr_slice_eq_str(pr_buf_slice(&shared), "mx:*"))
        pr_json(b, J_SLICE("shared_with", pr_buf_slice(&shared)));
    pr_buf_fini(&shared);
    pr_buf_fini(&text);
    pr_config_unref(c);
    sched_suspensions_fini(&l);
    return rc;
}

static void audit(struct node *n, const struct pr_http_request *req, const struct wish *w, unsigned status)
{
    struct pr_buf target = {0};
    if (w->scope != SUSPENSION_DESTINATION)
        pr_buf_printf(&target, "%s ", sched_suspension_scopes[w->scope]);
    sched_suspension_say(w->scope, pr_slice_str(w->name), &target);
    if (w->limits != NULL)
        pr_buf_printf(&target, " %s", w->limits);
    if (!w->resume && w->for_ms == UINT64_MAX)
        pr_buf_str(&target, " for ever");
    else if (!w->resume)
        pr_buf_printf(&target, " for %" PRIu64 " s", w->for_ms / 1000);
    const char *act = w->resume ? kinds[w->of].end_act : kinds[w->of].begin_act;
    sched_api_audit(n, req, act, pr_buf_slice(&target), pr_slice_str(w->reason), status);
    pr_buf_fini(&target);
}

/* A client of version 1 may ask only this node, so the one that keeps the destination is told too. If the client asks that one
 * as well, a suspension is counted there, but its end can only be counted here. */
static void tell_keeper(struct node *n, const struct pr_http_request *req, const struct wish *w, struct pr_http_response *out)
{
    struct pr_http_response theirs = {0};
    sched_forward_to_leader(n, pr_wire_gate_shard(pr_slice_str(w->name), n->replicas.homes), req, &theirs);
    json_t *ours = pr_tree_parse(pr_buf_slice(&out->body)), *answer = pr_tree_parse(pr_buf_slice(&theirs.body));
    sched_merge_take(ours, answer, w->resume ? "everywhere changed" : "everywhere");
    pr_buf_clear(&out->body);
    pr_tree_write(theirs.status == 200 ? ours : answer, &out->body);
    out->status = theirs.status;
    if (theirs.status == 200 && pr_tree_number(answer, "shards") == 0)
        sched_api_error_reply(out, PR_ENOTLEADER);
    json_decref(ours);
    json_decref(answer);
    pr_buf_fini(&theirs.body);
}

static bool may_be_only_one_asked(const struct pr_http_request *req)
{
    return pr_slice_starts(pr_http_path(req), PR_SLICE_LIT(API_V1)) && pr_http_query(req, "node") == NULL && pr_http_header(req, PR_HTTP_FOR_NODE) == NULL;
}

/* Read `before` first, because afterwards it would have the new values. */
static void answer(struct node *n, const struct pr_http_request *req, const struct wish *w, struct pr_http_response *out)
{
    struct sched_api_caller c;
    struct done done = {0};
    struct pr_buf before = {0};
    bool tell = w->limits != NULL && w->scope == SUSPENSION_DESTINATION;
    int rc = tell ? write_before(n, req, w, &before) : 0;
    sched_api_caller(n, req, &c);
    if (rc == 0)
        rc = w->dry_run ? api_suspend_look(n, w, &done) : edit(n, req, w, pr_buf_cstr(&c.who), &done);
    sched_api_caller_fini(&c);
    if (rc == 0)
        pr_json(&out->body,
                J_OBJECT(NULL, J_UINT("shards", done.shards), J_UINT("of", done.of), J_UINT("changed", done.changed),
                         J_SLICE_IF("remaining", pr_slice_str(w->remaining)),
                         J_SLICE_IF("routed", pr_buf_slice(&w->routed)),
                         J_IF(done.awaited, J_BOOL("everywhere", done.in_force)),
                         J_IF(before.len > 0, J_RAW(NULL, pr_buf_slice(&before)))),
                J_END_LINE);
    else if (rc == PR_ETOOBIG)
        pr_http_error(out, 409, "too_many", "%d %s", SUSPENSIONS_MAX, kinds[w->of].too_many);
    else
        sched_api_error_reply(out, rc);
    pr_buf_fini(&before);
    /* Do not log when nothing changed: this node leads none of the shards, or there was nothing to end. */
    if (!w->dry_run && (rc != 0 || done.changed > 0 || (done.index != 0 && !w->resume)))
        audit(n, req, w, out->status);
    if (rc == 0 && done.shards < done.of && !sched_suspension_is_everywhere(w->scope, pr_slice_str(w->name)) && may_be_only_one_asked(req))
        tell_keeper(n, req, w, out);
}

static void change(struct node *n, enum suspension_of of, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct wish w = {.name = NULL};
    json_t *body = sched_api_read_json(
        req,
        of == SUSPENSION_OF_LIMITS
            ? "action destination provider limits for_s dry_run reason"
            : "action destination source tenant provider campaign origin for_s dry_run reason new_name",
        out);
    if (body == NULL)
        return;
    if (read_wish(n, of, body, &w, out) == 0 && choose_origin(n, body, &w, out) == 0)
        answer(n, req, &w, out);
    pr_free(w.name);
    pr_free(w.limits);
    pr_buf_fini(&w.routed);
    json_decref(body);
}

void sched_api_suspend(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    change(data, SUSPENSION_OF_MAIL, req, out);
}

void sched_api_override(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    change(data, SUSPENSION_OF_LIMITS, req, out);
}
