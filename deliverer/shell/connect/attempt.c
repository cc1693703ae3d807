/* From a destination to a connection that takes mail.
 *
 * 1. The route of the next job's domain gives the next hop: MX, a host, LMTP over TCP or a unix socket. 2. Names are
 *    resolved, and route.c orders the targets. 3. They are tried one after the other, each with its own connect
 *    timeout; only a few of them get as far as an SMTP session. 4. When a client is ready, it takes over
 *    (conn.c). 5. If none is, the next hop in the route's list of fallbacks is tried likewise. 6. At the end of the
 *    list the destination's next job fails with the collected verdict, which is temporary if any of them was.
 *
 * Steps 1 and 2 are in attempt_hop.c. */
#include <arpa/inet.h>
#include <stdio.h>
#include <sys/un.h>

#include "common/conf/delivery/local.h"
#include "common/base/alloc.h"
#include "common/conf/delivery/policy.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"
#include "common/table/table.h"
#include "deliverer/core/tunnel.h"
#include "deliverer/shell/connect/access_tokens.h"
#include "deliverer/shell/connect/agents.h"
#include "deliverer/shell/connect/attempt_internal.h"
#include "deliverer/shell/connect/family.h"
#include "deliverer/shell/connect/hop_tls.h"
#include "deliverer/shell/connect/other_host.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/connect/surplus.h"
#include "deliverer/shell/connect/visits.h"
#include "deliverer/shell/link/hearing.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/outages.h"
#include "deliverer/shell/link/refused_logins.h"
#include "deliverer/shell/link/own_faults.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/report.h"

enum {
    CONNECT_NOT_LAST_MS = 10000,
    PROBE_GREETING_MS = 30000, /* the longest wait for the greeting of a host that said nothing the last time */
    FALLBACK_FOR_MS = 5000, /* how long a connection to a fallback takes jobs; then the first next hop is tried again */
};

void dlv_attempt_free(struct conn *c)
{
    struct attempt *a = c->attempt;
    if (a == NULL)
        return;
    if (a->table != NULL && a->table == c->w->tables)
        pr_table_cancel(a->table, a->table_query);
    dlv_hop_tls_free(c);
    dlv_lookup_cancel(&a->lookup);
    pr_buf_fini(&a->recipient_domain);
    pr_buf_fini(&a->domain);
    pr_buf_fini(&a->site);
    pr_buf_fini(&a->route);
    pr_buf_fini(&a->keys);
    pr_buf_fini(&a->text);
    pr_free(a);
    c->attempt = NULL;
}

const char *dlv_attempt_host(const struct conn *c)
{
    struct attempt *a = c->attempt;
    /* Mail may go to the hosts that DNS names; a password, or mail with REQUIRETLS, may not (RFC 8689 4.2.1). */
    bool by_domain = c->hop->kind == PR_ROUTE_MX ? c->security.credentials != NULL || c->wish >= DLV_WISH_VERIFIED
                                                 : c->hop->kind == PR_ROUTE_HOST && c->hop->mx_of_host;
    return by_domain ? pr_buf_cstr(&a->domain) : NULL;
}

/* Keeps the latest failure, but never replaces a temporary one with a permanent one. */
void dlv_attempt_keep_verdict(struct attempt *a, const struct dlv_verdict *v)
{
    if (a->failed && a->verdict.outcome == MAIL_OUTCOME_TEMP && v->outcome != MAIL_OUTCOME_TEMP)
        return;
    struct pr_buf text = {0};
    pr_buf_add(&text, v->enhanced);
    pr_buf_add(&text, v->text);
    pr_buf_fini(&a->text);
    a->text = text;
    a->failed = true;
    a->verdict = *v;
    a->verdict.enhanced = pr_slice_head(pr_buf_slice(&a->text), v->enhanced.len);
    a->verdict.text = pr_slice_from(pr_buf_slice(&a->text), v->enhanced.len);
}

/* A fallback does not help if the recipient's own domain refuses for good: it takes no mail (null MX), or none from us.
 * It may help if the domain cannot be found, because other name servers may know it. */
static bool fallback_helps(const struct conn *c)
{
    const struct attempt *a = c->attempt;
    const struct dlv_verdict *v = &a->verdict;
    return a->n_fallback > 0 && (v->outcome == MAIL_OUTCOME_TEMP || c->hop->kind != PR_ROUTE_MX ||
                                 (v->stage == MAIL_STAGE_DNS && v->code == 0));
}

/* Other mail for the destination has another login or other options, and may get through. */
static bool fails_by_options(const struct conn *c, const struct dlv_verdict *v)
{
    const struct pr_conf_route *hop = c->hop;
    struct pr_slice domain = pr_buf_slice(&c->attempt->recipient_domain);
    bool shared_mx = hop->kind == PR_ROUTE_MX && !pr_slice_ieq(pr_mail_key_domain(dlv_dest_name(c->core.dest)), domain);
    if (shared_mx && v->stage == MAIL_STAGE_STARTTLS &&
        (c->security.credentials != NULL || pr_config_domain_policy(c->set->config, domain) != NULL))
        return true;
    if (c->attempt->login_failed)
        return shared_mx || c->set->config->delivery.credentials_by_sender || hop->own.credentials_table != NULL;
    return hop->has_own && !hop->has_limits && (v->stage == MAIL_STAGE_STARTTLS || hop->own.ip_version == PR_IP_6);
}

void dlv_attempt_give_up(struct conn *c)
{
    struct attempt *a = c->attempt;
    struct dlv_verdict v = a->verdict;
    if (c->other_host != NULL) { /* another host has already answered for the mail */
        dlv_conn_over(c);
        return;
    }
    bool own = dlv_hop_tls_leave(c, &v) || fails_by_options(c, &v);
    if (((v.code == 0 && v.scope != MAIL_SCOPE_MESSAGE) || a->login_failed) && !c->core.aborted && !c->proxy_failed)
        dlv_outages_hop_failed(c, v.text);
    if (fallback_helps(c) && !c->core.aborted) {
        dlv_report_failed(c, &v);
        a->n_fallback--;
        a->by_fallback = true;
        dlv_attempt_try_hop(c, a->fallback++);
        return;
    }
    if (c->hop->kind != PR_ROUTE_MX && v.outcome == MAIL_OUTCOME_PERM && v.stage == MAIL_STAGE_DNS) {
        /* The operator configured a next hop that does not exist: defer the mail instead of bouncing it. */
        v.outcome = MAIL_OUTCOME_TEMP;
        v.scope = MAIL_SCOPE_SITE;
        v.enhanced = PR_SLICE_LIT("4.3.5");
    }
    if (!own && !a->lacks_means && dlv_surplus_connection(c, &v)) {
        dlv_report_failed(c, &v);
        dlv_conn_over(c);
        return;
    }
    enum dlv_fault fault = dlv_attempt_fault(c, &v);
    if (v.stage == MAIL_STAGE_DNS && a->lookup.route.n_hosts == 0 && pr_mail_is_site(pr_buf_slice(&a->site)))
        v.scope = MAIL_SCOPE_RCPT; /* the domain's name servers failed, not the exchangers that it shares with others */
    dlv_report_failed(c, &v);
    if (own || fault == DLV_FAULT_OWN || dlv_ways_own_failure(c->w, pr_buf_slice(&a->recipient_domain), c->hop, v.stage == MAIL_STAGE_STARTTLS))
        c->proxy_failed = true;
    struct dlv_job *core = fault == DLV_FAULT_UNKNOWN ? NULL : dlv_lane_failed(c->w->lane, &c->core, pr_clock_now().mono);
    if (core != NULL) {
        job_of(core)->conn = c;
        if (fault == DLV_FAULT_OWN)
            job_of(core)->again_ms = DLV_OWN_FAULT_AGAIN_MS;
        dlv_mail_decide_rest(&job_of(core)->mail, &v);
        dlv_job_report(c->w, job_of(core), c);
    }
    dlv_conn_over(c);
}

/* --- connecting --- */

static void describe_target(struct conn *c, const struct dlv_target *t)
{
    char ip[INET6_ADDRSTRLEN];
    const char *name = dlv_host_name(&c->attempt->lookup.route.hosts[t->host]);
    bool is_name = name != NULL;
    pr_addr_plain(&t->addr, ip);
    (void)snprintf(c->host, sizeof c->host, "%s", is_name ? name : c->security.tls->mode == PR_TLS_VERIFIED ? ip : "");
    if (t->port == 25)
        (void)snprintf(c->remote, sizeof c->remote, "%s%s[%s]", is_name ? name : "", is_name ? " " : "", ip);
    else
        (void)snprintf(c->remote, sizeof c->remote, "%s%s[%s]:%u", is_name ? name : "", is_name ? " " : "", ip, t->port);
}

/* Gives each connection its full time, whatever was left of the previous one. */
static void set_deadline(struct conn *c, uint64_t timeout_ms)
{
    pr_timerq_cancel(&c->w->timers, &c->timer);
    dlv_conn_arm(c, pr_mono_add(pr_clock_now().mono, timeout_ms));
}

static const struct pr_conf_timeouts *timeouts_of(const struct conn *c)
{
    return &pr_config_limit(c->set->config, dlv_dest_name(c->core.dest))->timeouts;
}

static void connect_target(struct conn *c)
{
    const struct attempt *a = c->attempt;
    const struct proxy *proxy = dlv_conn_proxy(c);
    struct sockaddr_storage to, from;
    const struct sockaddr *to_what, *from_where = NULL; /* NULL: the system chooses */
    uint64_t timeout = timeouts_of(c)->connect_ms;
    if (a->n_fallback == 0 && dlv_visit_must_wait(c))
        return;
    if (a->next < a->lookup.route.n_targets)
        timeout = PR_MIN(timeout, (uint64_t)CONNECT_NOT_LAST_MS);
    if (proxy != NULL) {
        to_what = dlv_proxy_address(proxy, &to);
    } else {
        to_what = dlv_socket_address(&c->target.addr, c->target.port, &to);
        if (c->source != NULL)
            from_where = dlv_socket_address(dlv_addr_is_v4(&c->target.addr) ? &c->source->v4 : &c->source->v6, 0, &from);
    }
    c->phase = CONN_CONNECTING;
    c->streams++;
    c->stream = pr_stream_connect(c->w->loop, to_what, from_where, &dlv_conn_stream_ops, c);
    c->local[0] = c->left_from[0] = '\0';
    dlv_attempt_tries(c);
    set_deadline(c, timeout);
}

void dlv_attempt_connect_unix(struct conn *c)
{
    const char *path = c->hop->next_hop.unix_path;
    (void)snprintf(c->remote, sizeof c->remote, "unix:%s", path);
    c->phase = CONN_CONNECTING;
    c->streams++;
    c->stream = pr_stream_connect_unix(c->w->loop, path, &dlv_conn_stream_ops, c);
    set_deadline(c, timeouts_of(c)->connect_ms);
}

/* If there is a fallback, skips hosts that did not answer a moment ago, because waiting for them again takes long. */
static void pass_over_silent(struct conn *c)
{
    struct attempt *a = c->attempt;
    const struct dlv_route *r = &a->lookup.route;
    pr_mono now = pr_clock_now().mono;
    while (a->n_fallback > 0 && a->next < r->n_targets &&
           dlv_dead_is_silent(dlv_conn_dead(c), &r->targets[a->next].addr, r->targets[a->next].port, now)) {
        struct pr_buf text = {0};
        describe_target(c, &r->targets[a->next++]);
        pr_buf_printf(&text, "connect to %s: did not answer a moment ago", c->remote);
        struct dlv_verdict v = dlv_verdict_make(MAIL_STAGE_CONNECT, 0, pr_buf_slice(&text));
        dlv_attempt_keep_verdict(a, &v);
        pr_buf_fini(&text);
    }
}

/* Skips the host that has just deferred the mail. */
static void pass_over_known(struct conn *c)
{
    struct attempt *a = c->attempt;
    const struct dlv_route *r = &a->lookup.route;
    while (a->next < r->n_targets &&
           dlv_other_host_tried(c, r->hosts[r->targets[a->next].host].name, &r->targets[a->next].addr))
        a->next++;
}

static void mark_dead(struct conn *c, bool silent)
{
    if (c->has_target && !dlv_conn_doubts_source(&c->core))
        (silent ? dlv_dead_mark_silent : dlv_dead_mark)(dlv_conn_dead(c), &c->target.addr, c->target.port,
                                                         pr_mono_add(pr_clock_now().mono, DEAD_HOST_MS));
}

/* Only one connection a minute finds out whether a silent host answers again; the others go on to the fallback. */
static bool probe_silent(struct conn *c)
{
    /* Time 0: also if the minute is over. */
    if (c->attempt->n_fallback == 0 || !dlv_dead_is_silent(dlv_conn_dead(c), &c->target.addr, c->target.port, (pr_mono){0}))
        return false;
    mark_dead(c, true);
    return true;
}

/* Most refusals end soon, and all hosts of a domain give them. Further hosts are worth a connection when the mail has been deferred
 * already, or would bounce. */
static unsigned sessions_max(const struct conn *c)
{
    if (c->other_host != NULL)
        return 1;
    if (c->attempt->failed && c->attempt->verdict.outcome == MAIL_OUTCOME_PERM)
        return DLV_TARGETS_MAX;
    return c->for_retry ? DLV_HOSTS_MAX : DLV_SESSIONS_MAX;
}

void dlv_attempt_next_target(struct conn *c)
{
    struct attempt *a = c->attempt;
    struct dlv_verdict v;
    pass_over_known(c);
    pass_over_silent(c);
    if (a->next >= a->lookup.route.n_targets || a->sessions >= sessions_max(c) || c->core.aborted) {
        bool untried = a->next < a->lookup.route.n_targets || a->lookup.route.more || a->lookup.route.unsure;
        if (untried && a->verdict.outcome == MAIL_OUTCOME_PERM && a->verdict.rule.len == 0) {
            a->verdict.outcome = MAIL_OUTCOME_TEMP;
            a->verdict.enhanced = PR_SLICE_LIT("4.4.4");
        }
        dlv_attempt_give_up(c);
        return;
    }
    c->target = a->lookup.route.targets[a->next++];
    c->has_target = true;
    c->downgraded = false;
    describe_target(c, &c->target);
    if (!dlv_hop_tls_choose(c, &v)) {
        dlv_attempt_keep_verdict(a, &v);
        dlv_attempt_next_target(c);
        return;
    }
    a->probes = probe_silent(c);
    connect_target(c);
}

static void connect_failed(struct conn *c, const char *reason, bool silent)
{
    struct pr_buf text = {0};
    const struct proxy *proxy = dlv_conn_proxy(c);
    pr_buf_printf(&text, "connect to %s%s%s: %s", c->remote, proxy == NULL ? "" : " through ", proxy == NULL ? "" : dlv_proxy_name(proxy), reason);
    struct dlv_verdict v = dlv_verdict_make(MAIL_STAGE_CONNECT, 0, pr_buf_slice(&text));
    dlv_attempt_keep_verdict(c->attempt, &v);
    pr_buf_fini(&text);
    if (!c->attempt->lacks_means)
        mark_dead(c, silent);
    dlv_visit_heard(c, silent ? DLV_HEARD_NOTHING : DLV_HEARD_ANSWER);
    dlv_attempt_next_target(c);
}

void dlv_attempt_start_agent(struct conn *c)
{
    const char *why;
    (void)snprintf(c->remote, sizeof c->remote, "%s", c->hop->text);
    c->stream = dlv_agents_start(c, c->hop, pr_buf_slice(&c->attempt->recipient_domain), &why);
    if (c->stream == NULL) {
        connect_failed(c, why, false);
        return;
    }
    c->streams++;
    dlv_attempt_connected(c);
}

void dlv_attempt_waited(struct conn *c, bool may_try)
{
    if (may_try)
        connect_target(c);
    else
        connect_failed(c, "did not answer a moment ago", true);
}

/* The proxy failed, which says nothing about the next hops. Skips the remaining addresses and fallbacks, because they
 * would go through the same proxy. */
static void proxy_failed(struct conn *c, const char *reason)
{
    struct attempt *a = c->attempt;
    struct proxy *proxy = dlv_conn_proxy(c);
    struct pr_buf text = {0};
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_CONNECT, "4.4.0", "");
    dlv_report_connect(c, DM_CONNECT_PROXY);
    if (dlv_proxy_is_down(proxy)) {
        dlv_conn_over(c); /* this failure is reported already: the remaining jobs are given back without an attempt */
        return;
    }
    pr_buf_printf(&text, "the proxy of our source %s (%s): %s", c->source->conf->name, dlv_proxy_name(proxy), reason);
    v.text = pr_buf_slice(&text);
    dlv_attempt_keep_verdict(a, &v);
    pr_buf_fini(&text);
    c->proxy_failed = true;
    dlv_proxy_down(proxy, c->w, reason);
    a->next = a->lookup.route.n_targets;
    a->n_fallback = 0;
    dlv_attempt_next_target(c);
}

static void drop_stream(struct conn *c)
{
    struct pr_stream *s = c->stream;
    c->stream = NULL;
    if (s != NULL)
        pr_stream_close(s, 0);
}

void dlv_attempt_tunnel_failed(struct conn *c, const char *reason)
{
    bool asked = c->tunnel->asked;
    pr_free(c->tunnel);
    c->tunnel = NULL;
    drop_stream(c);
    if (!asked) {
        proxy_failed(c, reason);
        return;
    }
    dlv_report_connect(c, DM_CONNECT_REFUSED);
    connect_failed(c, reason, false);
}

void dlv_attempt_timeout(struct conn *c)
{
    if (dlv_conn_proxy(c) != NULL && (c->tunnel == NULL || !c->tunnel->asked)) {
        pr_free(c->tunnel);
        c->tunnel = NULL;
        drop_stream(c);
        proxy_failed(c, "no answer in time");
        return;
    }
    pr_free(c->tunnel);
    c->tunnel = NULL;
    dlv_report_connect(c, DM_CONNECT_TIMEOUT);
    drop_stream(c);
    connect_failed(c, "timed out", true);
}

void dlv_attempt_connected(struct conn *c)
{
    c->attempt->sessions++;
    c->attempt->connected = pr_clock_now().mono;
    dlv_lane_answered(&c->core);
    dlv_family_connected(c, &c->attempt->lookup.route);
    dlv_conn_talk(c);
}

void dlv_conn_on_connect(struct pr_stream *s, int status)
{
    struct conn *c = pr_stream_data(s);
    if (s != c->stream)
        return;
    if (status == 0) {
        dlv_attempt_tunnel(c, dlv_conn_proxy(c) != NULL ? dlv_tunnel_begin(c) : DLV_TUNNEL_OPEN);
        return;
    }
    const char *text = pr_stream_error_text(s)[0] == '\0' ? pr_strerror(status) : pr_stream_error_text(s);
    c->stream = NULL;
    c->attempt->lacks_means = pr_stream_lacked_means(s);
    if (dlv_conn_proxy(c) != NULL) {
        proxy_failed(c, text);
        return;
    }
    if (c->source != NULL)
        c->w->set->next_sources = (pr_mono){0}; /* check the sources soon: this machine may have lost the address */
    dlv_report_connect(c, status == PR_ETIMEOUT ? DM_CONNECT_TIMEOUT : DM_CONNECT_REFUSED);
    connect_failed(c, text, status == PR_ETIMEOUT);
}

/* The TLS mode of this session; each session has its own client. */
static enum dlv_tls_mode tls_mode(const struct conn *c)
{
    if (c->downgraded || !c->has_target)
        return DLV_TLS_NEVER;
    return dlv_hop_tls_mode(c, c->hop->implicit_tls);
}

static void downgrade(struct conn *c, struct pr_slice reason)
{
    pr_warn(c->w->node->log, EV_TLS_FALLBACK, PR_SL("dest", dlv_dest_name(c->core.dest)), PR_S("remote", c->remote),
            PR_SL("reason", reason));
    c->downgraded = true;
}

static bool changes_family(struct conn *c, const struct dlv_verdict *v)
{
    struct attempt *a = c->attempt;
    struct pr_arena arena = {0};
    bool changes = dlv_cause_of(c, v->stage, v->code, v->text) == REFUSAL_ADDRESS &&
                   dlv_family_refused(c, v->rule, v->wait_ms, dlv_verdict_diagnostic(v, &arena));
    pr_arena_fini(&arena);
    if (changes) {
        dlv_family_choose(c, &a->lookup.route, a->next);
        a->verdict.wait_ms = 0;
        a->sessions--;
    }
    return changes;
}

/* An access token may have been revoked before its time. */
static bool tries_new_token(struct conn *c, struct dlv_verdict v)
{
    const struct pr_conf_credentials *entry = c->security.credentials;
    if (entry == NULL || entry->oauth2_file == NULL || c->attempt->token_renewed || c->core.aborted)
        return false;
    c->attempt->token_renewed = true;
    dlv_tokens_renew(c->w->node->tokens, entry, 1);
    (void)dlv_hop_tls_leave(c, &v);
    dlv_attempt_try_hop(c, c->hop);
    return true;
}

void dlv_attempt_session_failed(struct conn *c, enum dlv_close_reason reason, const struct dlv_verdict *v)
{
    struct attempt *a = c->attempt;
    if (dlv_conn_proxy(c) != NULL && reason == DLV_CLOSE_LOST && v->stage == MAIL_STAGE_GREETING) {
        /* A proxy that cannot connect, and cannot say so, closes the connection like this. */
        dlv_report_connect(c, DM_CONNECT_REFUSED);
        dlv_proxy_hung_up(c);
        a->sessions--;
        connect_failed(c, "closed before the greeting", false);
        return;
    }
    if (v->code != 0 || v->stage != MAIL_STAGE_GREETING)
        dlv_proxy_spoke(c);
    dlv_report_connect(c, reason == DLV_CLOSE_TLS       ? DM_CONNECT_TLS
                         : reason == DLV_CLOSE_AUTH    ? DM_CONNECT_AUTH
                         : reason == DLV_CLOSE_TIMEOUT ? DM_CONNECT_TIMEOUT
                                                       : DM_CONNECT_BANNER);
    if (reason == DLV_CLOSE_AUTH) {
        if (tries_new_token(c, *v))
            return;
        const struct pr_login *login = c->login != NULL ? c->login : c->security.login;
        a->login_failed = true;
        dlv_refused_logins_note(c->w, dlv_dest_name(c->core.dest), c->set != c->w->set);
        /* Only an operator can fix the login; the host's other addresses would refuse it too. */
        pr_error(c->w->node->log, EV_LOGIN_FAILED, PR_SL("dest", dlv_dest_name(c->core.dest)),
                 PR_S("remote", c->remote),
                 PR_SL("login", login == NULL ? PR_SLICE_LIT("") : pr_login_name(login)),
                 PR_SL("reason", v->text));
        a->next = a->lookup.route.n_targets;
        dlv_attempt_keep_verdict(a, v);
        dlv_attempt_next_target(c);
        return;
    }
    struct dlv_verdict heard = reason == DLV_CLOSE_TLS ? dlv_hop_tls_ended(c, v) : *v;
    bool our_delay = reason == DLV_CLOSE_TLS && v->code == 0 && tls_mode(c) == DLV_TLS_OPPORTUNISTIC &&
                     dlv_lag_has_stalled(dlv_lane_lag(c->w->lane), a->connected, pr_clock_now().mono);
    if (our_delay && a->sessions < DLV_HOSTS_MAX && !c->core.aborted) { /* the host may have lost patience with us */
        (c->has_target ? connect_target : dlv_attempt_connect_unix)(c);
        return;
    }
    if (reason == DLV_CLOSE_TLS && !our_delay && tls_mode(c) == DLV_TLS_OPPORTUNISTIC && !c->core.aborted) {
        /* RFC 7435: mail without TLS is better than none, but it needs a new connection. */
        downgrade(c, v->text);
        (c->has_target ? connect_target : dlv_attempt_connect_unix)(c);
        return;
    }
    dlv_attempt_keep_verdict(a, &heard);
    if (v->rule.len > 0 && !changes_family(c, v))
        a->next = a->lookup.route.n_targets; /* the domain's other hosts would say the same */
    else if (v->rule.len == 0 && heard.scope == v->scope) /* otherwise only this message's wish has failed */
        mark_dead(c, reason == DLV_CLOSE_TIMEOUT);
    dlv_attempt_next_target(c);
}

void dlv_conn_talk(struct conn *c)
{
    const struct pr_conf_timeouts *timeouts = timeouts_of(c);
    struct dlv_client_options o = dlv_settings_client(c->set, timeouts);
    struct dlv_client_event ev = {.type = DLV_EV_CONNECTED};
    o.lmtp = c->lmtp;
    o.name = pr_slice_str(dlv_hop_ehlo(c->set->config, c->hop, c->source == NULL ? NULL : c->source->conf));
    const struct pr_conf_route_options *own = &c->hop->own;
    if (!pr_route_kind(c->hop)->agent)
        o.prepend = (struct dlv_prepend){own->prepend.return_path, own->prepend.original_to, own->prepend.delivered_to};
    o.requiretls = c->wish == DLV_WISH_REQUIRETLS && !c->lmtp;
    if (c->attempt->probes ||
        (c->has_target && dlv_dead_probe_briefly(dlv_conn_dead(c), &c->target.addr, c->target.port, pr_clock_now().mono)))
        o.greeting_ms = PR_MIN(o.greeting_ms, (uint64_t)PROBE_GREETING_MS);
    o.auth = dlv_hop_login(&c->security, c->login, &c->exchange, &c->auth);
    o.mails_max = dlv_dest_mails_max(c->core.dest);
    if (c->for_retry && o.auth == NULL && tls_mode(c) == DLV_TLS_OPPORTUNISTIC &&
        dlv_habits_take_broken_tls(&c->w->habits, &c->target.addr, c->target.port)) {
        downgrade(c, PR_SLICE_LIT("the last session broke after the handshake"));
        o.mails_max = 1; /* TLS may not have been the cause, so other mail tries it again */
    }
    o.tls = tls_mode(c);
    o.rcpts_max = dlv_dest_rcpts_max(c->core.dest);
    o.without = c->has_target ? dlv_habits_without(&c->w->habits, &c->target.addr, c->target.port, pr_clock_now().mono) : 0;
    dlv_lane_limit(&c->core, c->attempt->by_fallback ? FALLBACK_FOR_MS : 0);
    dlv_lane_keep(&c->core, timeouts->idle_ms);
    dlv_hop_tls_begin(c, c->downgraded);
    c->phase = CONN_TALKING;
    c->tls[0] = '\0';
    o.hear = pr_route_kind(c->hop)->agent ? dlv_hear_agent : dlv_hear;
    if (pr_route_kind(c->hop)->agent) /* the agent keeps the time itself, and says what took too long */
        o.dot_ms += pr_route_kind(c->hop)->as_user ? pr_config_local_timeout_ms(c->set->config) : c->hop->timeout_ms;
    o.hear_data = c;
    c->client = dlv_client_new(&o);
    dlv_conn_event(c, &ev);
}

void dlv_attempt_tunnel(struct conn *c, enum dlv_tunnel_status status)
{
    if (status == DLV_TUNNEL_FAILED)
        dlv_attempt_tunnel_failed(c, c->tunnel->error);
    else if (status == DLV_TUNNEL_OPEN)
        dlv_attempt_connected(c);
}
