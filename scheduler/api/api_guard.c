/* Access control. The permissions of its folder protect the unix socket: whoever can open it may do everything. Over
 * TCP a token, ours or an identity provider's, identifies the caller and gives the role. Only the sandbox admits
 * requests from this machine without one. A tenant's credential opens only the routes that are marked for it, whose
 * handlers keep to that tenant (tenant_access.h).
 *
 * A proxy on this machine may pass on requests of strangers: recognisably forwarded requests do not count as coming
 * from this machine. Browsers also send requests for other sites' pages. So over TCP the
 * headers that tell the origin are checked, and a request without a token must use a host name that nobody else can
 * point to this machine (DNS rebinding).
 *
 * ?node=NAME forwards the request to another node of the cluster after the same checks, because a page may contact one
 * address only; node=* asks all. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/member_admin.h"
#include "common/conf/own_token.h"
#include "common/conf/parse/lost.h"
#include "common/customers/credential.h"
#include "common/customers/rights.h"
#include "common/http/workers.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/names/known_names.h"
#include "scheduler/api/oidc.h"
#include "scheduler/api/routes/routes.h"
#include "scheduler/api/shares.h"
#include "scheduler/api/tenant_access.h"

enum { REFUSALS_EVERY_MS = 1000 };

static bool same_secret(struct pr_slice given, const char *secret)
{
    unsigned char differs = 0;
    size_t n = strlen(secret);
    /* Compares in the same number of steps for any text of this length; the length of a random token is no secret. */
    for (size_t i = 0; i < given.len; i++)
        differs |= (unsigned char)(given.ptr[i] ^ secret[i < n ? i : 0]);
    return given.len == n && differs == 0;
}

static const struct pr_conf_token *token_of(const struct pr_config *c, struct pr_slice given)
{
    const struct pr_conf_token *found = NULL;
    for (size_t i = 0; i < c->admin.n_tokens; i++)
        if (!pr_config_lacks(c, &c->admin.tokens[i]) && same_secret(given, c->admin.tokens[i].token))
            found = &c->admin.tokens[i];
    return found;
}

static bool is_open_sandbox(const struct pr_config *c)
{
    return getenv(PR_SANDBOX_VARIABLE) != NULL && !pr_config_admin_has_tokens(c);
}

static bool is_forwarded(const struct pr_http_request *req)
{
    static const char *const marks[] = {"X-Forwarded-For", "Forwarded", "Via", "X-Real-IP", "X-Forwarded-Host", "X-Forwarded-Proto"};
    for (size_t i = 0; i < PR_ARRAY_LEN(marks); i++)
        if (pr_http_header(req, marks[i]) != NULL)
            return true;
    return false;
}

/* Empty if the header has another scheme. */
static struct pr_slice bearer_in(const char *header)
{
    struct pr_slice given, word = pr_slice_cut(pr_slice_str(header), ' ', &given);
    return pr_slice_ieq_str(word, "Bearer") ? pr_slice_trim(given) : PR_SLICE_LIT("");
}

struct pr_slice sched_api_bearer(const struct pr_http_request *req) { return bearer_in(pr_http_header(req, "Authorization")); }

static const struct pr_conf_token *token_in(const struct pr_config *c, const char *header) { return token_of(c, bearer_in(header)); }

static bool is_cluster_token(struct node *n, const char *header)
{
    const char *ours = n->cluster_token;
    return ours != NULL && bearer_in(header).len > 0 && same_secret(bearer_in(header), ours);
}

static void caller_by_credential(struct node *n, const struct pr_http_request *req, struct sched_api_caller *ret)
{
    const struct cust_credential own = sched_tenant_credential(n, req);
    struct pr_slice id = {0};
    (void)pr_credential_split(sched_api_bearer(req), &id);
    ret->role = API_OPERATOR;
    ret->content = pr_credential_reads_content(&own);
    pr_buf_clear(&ret->who);
    pr_buf_printf(&ret->who, "tenant %.*s (credential %.*s)", PR_SLICE_ARG(ret->tenant), PR_SLICE_ARG(id));
}

static void caller_by_cluster(const struct pr_http_request *req, struct sched_api_caller *ret)
{
    const char *by = pr_http_header(req, "X-Postrider-By"), *rights = pr_http_header(req, API_RIGHTS_HEADER);
    bool valid = rights != NULL && strlen(rights) == 2 && rights[0] >= '0' && rights[0] <= '0' + API_ADMIN;
    ret->by_cluster = true;
    ret->role = rights == NULL ? API_ADMIN : valid ? (enum api_role)(rights[0] - '0') : API_OPEN;
    ret->content = rights == NULL || (valid && rights[1] == '1');
    if (by != NULL)
        pr_buf_printf(&ret->who, " for %s", by);
}

static const enum api_role roles[] = {
    [PR_ADMIN_VIEWER] = API_VIEWER, [PR_ADMIN_OPERATOR] = API_OPERATOR, [PR_ADMIN_ADMIN] = API_ADMIN, [PR_ADMIN_NOBODY] = API_OPEN};

static void caller_by_token(struct node *n, const struct pr_config *c, const char *header, struct sched_api_caller *ret)
{
    const struct pr_conf_token *t = token_in(c, header);
    struct oidc_rights rights = {.role = PR_ADMIN_NOBODY};
    struct pr_buf user = {0};
    if (t != NULL) {
        rights = (struct oidc_rights){t->role, t->content};
        pr_buf_str(&user, t->name);
    } else if (c->admin.own_token[0] != '\0' && same_secret(bearer_in(header), c->admin.own_token)) {
        rights = (struct oidc_rights){PR_ADMIN_ADMIN, true};
        ret->by_own_token = true;
        pr_buf_str(&user, PR_OWN_TOKEN_FILE);
    } else if (sched_oidc_applies(c, bearer_in(header))) {
        ret->refusal = sched_oidc_open(n->oidc, c, bearer_in(header), &user, &rights);
        ret->by_provider = ret->refusal == NULL;
    }
    ret->role = roles[rights.role];
    ret->content = rights.content;
    ret->wrong_token = t == NULL && !ret->by_own_token && !ret->by_provider;
    if (!ret->wrong_token) {
        pr_buf_clear(&ret->who);
        pr_buf_add(&ret->who, pr_buf_slice(&user));
    }
    pr_buf_fini(&user);
}

void sched_api_pass_init(struct sched_api_pass *p, const struct pr_http_request *req)
{
    const char *header = pr_http_header(req, "Authorization");
    struct pr_buf who = {0};
    p->peer = pr_http_peer(req, &who);
    p->token = header == NULL ? NULL : pr_strdup(header);
    p->tenant = pr_strdup(sched_api_tenant(req).ptr);
    pr_buf_fini(&who);
}

void sched_api_pass_fini(struct sched_api_pass *p)
{
    pr_free(p->token);
    pr_free(p->tenant);
}

static bool credential_holds(struct node *n, const struct sched_api_pass *p)
{
    struct pr_buf tenant = {0};
    bool holds = sched_tenant_of_secret(n, bearer_in(p->token), &tenant) == TENANT_ADMITTED && pr_slice_eq_str(pr_buf_slice(&tenant), p->tenant);
    pr_buf_fini(&tenant);
    return holds;
}

bool sched_api_pass_holds(struct node *n, const struct sched_api_pass *p)
{
    if (p->tenant[0] != '\0')
        return credential_holds(n, p);
    struct pr_config *c = sched_node_config(n);
    struct sched_api_caller caller = {.role = API_OPEN};
    if (p->token != NULL)
        caller_by_token(n, c, p->token, &caller);
    bool holds = p->token != NULL ? caller.role != API_OPEN || is_cluster_token(n, p->token)
                                  : p->peer == PR_HTTP_PEER_UNIX || is_open_sandbox(c);
    sched_api_caller_fini(&caller);
    pr_config_unref(c);
    return holds;
}

struct pr_slice sched_api_tenant(const struct pr_http_request *req) { return pr_http_scope(req); }

void sched_api_caller(struct node *n, const struct pr_http_request *req, struct sched_api_caller *ret)
{
    const char *header = pr_http_header(req, "Authorization");
    struct pr_config *c = sched_node_config(n);
    *ret = (struct sched_api_caller){.role = API_OPEN, .tenant = sched_api_tenant(req)};
    ret->peer = pr_http_peer(req, &ret->who);
    if (ret->tenant.len > 0) {
        caller_by_credential(n, req, ret);
    } else if (ret->peer == PR_HTTP_PEER_ROLE) { /* an operator's token does not count there */
        ret->wrong_token = header != NULL;
    } else if (is_cluster_token(n, header)) {
        caller_by_cluster(req, ret);
    } else if (header != NULL) {
        caller_by_token(n, c, header, ret);
    } else if (ret->peer == PR_HTTP_PEER_UNIX) {
        ret->role = API_ADMIN;
        ret->content = true;
        /* Another node, or our own proxy, has checked the caller. */
        const char *by = pr_http_header(req, "X-Postrider-By");
        if (by != NULL)
            pr_buf_printf(&ret->who, " for %s", by);
    } else if (ret->peer == PR_HTTP_PEER_LOOPBACK && is_open_sandbox(c) && !is_forwarded(req)) {
        ret->role = API_ADMIN;
        ret->ambient = true;
    }
    ret->tokens = pr_config_admin_has_tokens(c);
    pr_config_unref(c);
}

/* The host of "host:port" or "[v6]:port". */
static struct pr_slice host_of(const char *header)
{
    struct pr_slice s = pr_slice_str(header), rest;
    if (s.len > 0 && s.ptr[0] == '[')
        return pr_slice_head(s, pr_slice_find(s, ']') + 1);
    return pr_slice_cut(s, ':', &rest);
}

static bool names_this_machine(const char *host)
{
    static const char *const names[] = {"localhost", "127.0.0.1", "[::1]"};
    struct pr_slice h = host == NULL ? (struct pr_slice){NULL, 0} : host_of(host);
    return PR_IS_ONE_OF(h, names);
}

/* True for "http://HOST" or "https://HOST" with the request's own Host. */
static bool same_origin(const char *origin, const char *host)
{
    const char *at = strstr(origin, "://");
    return at != NULL && host != NULL && strcmp(at + 3, host) == 0;
}

/* True if a page of another site caused the request. */
static bool is_cross_site(const struct pr_http_request *req)
{
    const char *site = pr_http_header(req, "Sec-Fetch-Site"), *origin = pr_http_header(req, "Origin");
    return (site != NULL && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0) ||
           (origin != NULL && !same_origin(origin, pr_http_header(req, "Host")));
}

static bool is_json(const struct pr_http_request *req)
{
    const char *type = pr_http_header(req, "Content-Type");
    return type != NULL && pr_slice_starts(pr_slice_str(type), PR_SLICE_LIT("application/json"));
}

static bool refuse_browser(const struct pr_http_request *req, const struct sched_api_caller *c,
                           struct pr_http_response *out)
{
    if (c->peer == PR_HTTP_PEER_UNIX)
        return false;
    if (is_cross_site(req))
        pr_http_error(out, 403, "cross_site", "cross-site requests are not allowed");
    else if (c->ambient && !names_this_machine(pr_http_header(req, "Host")))
        pr_http_error(out, 403, "bad_host", "without a token this address answers to localhost, 127.0.0.1 and [::1] only");
    else if (pr_http_method_has_body(pr_http_method(req)) && !is_json(req))
        pr_http_error(out, 415, "not_json", "Content-Type must be application/json");
    else
        return false;
    return true;
}

static bool refuse_caller(const struct sched_api_caller *c, const struct api_operation *right, struct pr_http_response *out)
{
    static const char *const names[] = {"", "viewer", "operator", "admin"};
    static const struct pr_http_header_line challenge[] = {{"WWW-Authenticate", "Bearer"}, {NULL, NULL}};
    if ((c->role >= right->role || (c->tenant.len > 0 && right->self_service)) && (!right->content || c->content))
        return false;
    if (c->refusal != NULL)
        pr_http_error(out, 401, "token", "%s", c->refusal);
    else if (c->by_provider && c->role == API_OPEN)
        pr_http_error(out, 403, "role", "none of the token's groups is in admin.oidc.groups");
    else if (c->wrong_token)
        pr_http_error(out, 401, "token", "the token is not valid%s",
                      c->tokens ? "" : ": this scheduler's is in <data_dir>/" PR_OWN_TOKEN_FILE
                                       ", and a cluster with cluster.nodes needs admin.tokens");
    else if (c->role == API_OPEN)
        pr_http_error(out, 401, "token", "a token is needed, such as the one in <data_dir>/" PR_OWN_TOKEN_FILE
                                         ": Authorization: Bearer TOKEN");
    else if (c->role < right->role)
        pr_http_error(out, 403, "role", "this requires the role %s", names[right->role]);
    else if (c->tenant.len > 0)
        pr_http_error(out, 403, "content", "a credential that may send cannot read mail: use one with may_send: false");
    else
        pr_http_error(out, 403, "content", "message content is available only through the unix socket, and with tokens that have "
                                           "content: true");
    if (out->status == 401)
        out->headers = challenge;
    return true;
}

/* One that is unknown may just have been made through another node. */
static enum tenant_verdict judge_credential(struct node *n, const struct pr_http_request *req,
                                            struct pr_buf *ret_tenant)
{
    struct pr_slice secret = sched_api_bearer(req), id;
    enum tenant_verdict verdict = sched_tenant_of_secret(n, secret, ret_tenant);
    if (verdict != TENANT_WRONG || !pr_credential_split(secret, &id))
        return verdict;
    pr_http_away(req, true);
    int rc = sched_api_catch_up(n);
    pr_http_away(req, false);
    return rc == 0 ? sched_tenant_of_secret(n, secret, ret_tenant) : TENANT_UNKNOWN;
}

/* A token that the configuration lacks may be a tenant's credential; then the caller becomes that tenant. True after an error reply. */
static bool refuse_credential(struct node *n, const struct pr_http_request *req, const struct api_operation *right, struct sched_api_caller *c,
                              struct pr_http_response *out)
{
    struct pr_buf tenant = {0};
    enum tenant_verdict verdict = c->wrong_token ? judge_credential(n, req, &tenant) : TENANT_WRONG;
    if (verdict == TENANT_WRONG)
        return false;
    c->wrong_token = false;
    if (verdict == TENANT_ADMITTED) {
        pr_http_set_scope(req, pr_buf_slice(&tenant));
        sched_api_caller_fini(c);
        sched_api_caller(n, req, c);
    }
    pr_buf_fini(&tenant);
    if (verdict == TENANT_UNKNOWN)
        pr_http_error(out, 503, "behind", "this node cannot check credentials now: try again, or ask another node");
    else if (verdict == TENANT_SENDS_ONLY)
        pr_http_error(out, 403, "sends_only", "this credential may only send mail: it lacks may_manage");
    else if (!sched_tenant_may_use(n, right))
        pr_http_error(out, 403, "operators_only", "a tenant's credential cannot be used here: this is for operators");
    else
        return sched_tenant_refuse_other(req, pr_slice_str(pr_http_query(req, "tenant")), out);
    return true;
}

/* Makes sure that an identity provider's token can be judged. True after an error reply. */
static bool refuse_unjudged(struct node *n, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct pr_config *c = sched_node_config(n);
    struct pr_slice token = sched_api_bearer(req);
    bool refused = sched_oidc_applies(c, token) && token_of(c, token) == NULL && !sched_oidc_refresh(n->oidc, c, token);
    pr_config_unref(c);
    if (refused)
        pr_http_error(out, 503, "oidc_keys", "the identity provider's keys cannot be loaded: see oidc_keys_failed in the log");
    return refused;
}

/* Logs requests with a wrong token, and changes that the caller may not make. Opening a page without a token is normal
 * and not logged. */
static void log_refusal(struct node *n, const struct pr_http_request *req, const struct sched_api_caller *c,
                        unsigned status)
{
    uint64_t now = pr_clock_now().mono.ms, last = atomic_load(&n->refusal_logged_ms);
    if (!c->wrong_token && !pr_http_method_changes(pr_http_method(req)))
        return;
    if (now - last < REFUSALS_EVERY_MS || !atomic_compare_exchange_strong(&n->refusal_logged_ms, &last, now))
        return;
    pr_warn(n->log, "admin_refused", PR_SL("who", pr_buf_slice(&c->who)), PR_SL("path", pr_http_path(req)), PR_U("status", status),
            PR_S("why", c->refusal != NULL ? c->refusal : c->wrong_token ? "nobody has this token" : "not allowed"));
}

void sched_api_caller_fini(struct sched_api_caller *c) { pr_buf_fini(&c->who); }

/* After a start the node reads its log again, which may take minutes. Until then "no messages" would be wrong, so queue
 * requests get a 503. A node that still waits for its place in the cluster really has none. */
static bool refuse_early(struct node *n, const struct pr_http_route *route, struct pr_http_response *out)
{
    bool waits_for_place = n->join != NULL && !n->placed && !n->placed_before;
    if (n->replicas.end > 0 || waits_for_place || sched_operation_of(route)->early)
        return false;
    pr_http_error(out, 503, "starting", "the scheduler is still reading its log: /startupz says how far it is");
    return true;
}

/* The shards that this node answers for. Every node does so for the retired ones, or clients would miss them. */
static struct pr_bits shards_held(struct node *n)
{
    struct pr_bits held = sched_api_retired(n);
    REPLICAS_EACH(i, &n->replicas)
        if (sched_api_holds(n, i))
            pr_bits_add(&held, i);
    return held;
}

static bool refuse_misdirected(const struct node *n, const struct pr_http_request *req, struct pr_http_response *out)
{
    const char *meant = pr_http_header(req, PR_HTTP_FOR_NODE);
    if (meant == NULL || pr_slice_ieq_str(pr_slice_str(meant), n->node_id))
        return false;
    pr_http_error(out, 503, "wrong_node", "the admin address of %s leads to %s: give it one that other machines can reach", meant, n->node_id);
    return true;
}

bool sched_api_begin(struct node *n, const struct pr_http_route *route, struct pr_http_response *out)
{
    out->kept = shards_held(n);
    return !refuse_early(n, route, out);
}

static bool is_for_handler(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route, struct pr_http_response *out)
{
    if (sched_names_refuse(n, req, sched_operation_of(route), out))
        return false;
    if (!sched_operation_is_v2(route) || sched_operation_of(route)->scope < API_OWNER)
        return sched_api_begin(n, route, out);
    sched_survey_answer(n, req, route, out);
    return false;
}

bool sched_api_guard(void *data, const struct pr_http_request *req, const struct pr_http_route *route,
                     struct pr_http_response *out)
{
    struct node *n = data;
    const struct api_operation *right = sched_operation_of(route);
    struct sched_api_caller c;
    if (right->role == API_OPEN)
        return true;
    if (refuse_unjudged(n, req, out))
        return false;
    sched_api_caller(n, req, &c);
    bool go_on = !refuse_credential(n, req, right, &c, out) && !refuse_caller(&c, right, out) && !refuse_browser(req, &c, out);
    const char *node = pr_http_query(req, "node");
    if (!go_on)
        log_refusal(n, req, &c, out->status);
    sched_api_caller_fini(&c);
    if (!go_on || refuse_misdirected(n, req, out) || sched_shares_refuse_change(n, req, right, out))
        return false;
    /* A forwarded request may still have the word in another spelling, and "*" would then multiply without end. */
    if (node == NULL || strcmp(node, n->node_id) == 0 || pr_http_header(req, PR_HTTP_FOR_NODE) != NULL)
        return !sched_operation_refuse_query(req, route, out) && is_for_handler(n, req, route, out);
    if (route->handler == sched_api_event_stream)
        pr_http_error(out, 400, "bad_query", "a stream cannot be forwarded: ask that node itself");
    else if (strcmp(node, "*") != 0)
        sched_forward_answer(n, &(struct forward_wish){.node = pr_slice_str(node), .same_version = true}, req, out);
    else if (sched_operation_is_v2(route))
        pr_http_error(out, 400, "bad_query", "version 2 answers for the whole cluster: omit node=*");
    else if (right->content)
        pr_http_error(out, 400, "bad_query", "this cannot be asked of all nodes at once: name one");
    else if (!sched_operation_refuse_query(req, route, out))
        sched_survey_unmerged(n, req, route, out);
    if (right->early && right->scope == API_SHARDS)
        out->mark = NULL; /* see sched_api_finish */
    return false;
}

/* Counts only shards that this node held during the whole request, because the answer may lack others. */
void sched_api_finish(void *data, const struct pr_http_route *route, struct pr_http_response *out)
{
    struct node *n = data;
    const struct api_operation *op = sched_operation_of(route);
    if ((op->early && op->scope != API_SHARDS) || op->role == API_OPEN || out->mark != NULL)
        return;
    struct pr_bits held = shards_held(n);
    pr_bits_keep(&held, &out->kept);
    sched_gather_say_covered(&held, n->replicas.end, out);
    if (op->early)
        out->mark = "Postrider-Leads";
    struct pr_bits missing = sched_gather_uncovered(&held, n->replicas.end);
    if (op->scope != API_SHARDS || op->complete || out->status != 200 || pr_bits_empty(&missing) ||
        !pr_slice_starts(pr_buf_slice(&out->body), PR_SLICE_LIT("{")))
        return;
    out->body.len = pr_slice_rfind(pr_buf_slice(&out->body), '}');
    sched_gather_write_shards("missing_shards", &missing, &out->body);
    pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
}

/* What was not found may just have been made through another node. */
void sched_api_conclude(void *data, const struct pr_http_request *req, const struct pr_http_route *route,
                        struct pr_http_response *out)
{
    struct node *n = data;
    if (out->status == 404 && n->join != NULL && sched_operation_of(route)->scope == API_ANY &&
        !pr_http_method_changes(pr_http_method(req))) {
        pr_http_away(req, true);
        (void)!sched_api_catch_up(n); /* the handler knows whether a node that is behind may answer */
        pr_http_away(req, false);
        pr_buf_fini(&out->body);
        *out = (struct pr_http_response){.status = 200, .kept = out->kept};
        route->handler(n, req, out);
    }
    sched_api_finish(n, route, out);
}

bool sched_api_waits(const struct pr_http_route *route)
{
    return sched_operation_of(route)->role != API_OPEN || sched_operation_of(route)->content;
}
