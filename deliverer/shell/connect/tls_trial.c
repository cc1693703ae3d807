#include "deliverer/shell/connect/tls_trial.h"

#include <stdio.h>

#include "common/auth/login.h"
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/feedback.h"
#include "common/conf/load.h"
#include "deliverer/nexthop/published.h"
#include "deliverer/nexthop/tls_table.h"
#include "deliverer/shell/connect/access_tokens.h"
#include "deliverer/shell/connect/hop_tls.h"
#include "deliverer/shell/connect/next_hop.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/connect/sources.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/worker_state.h"

struct trial {
    const struct dlv_trial_options *o;
    uv_loop_t loop;
    uv_timer_t timer;
    struct settings *set;
    struct pr_resolver *resolver;
    struct pr_tables *tables;
    struct dlv_https *https;
    struct dlv_sts *sts;
    struct pr_rng rng;
    bool done; /* what is waited for */
    /* The present next hop. */
    const struct pr_conf_route *hop;
    struct pr_login *login;
    struct security base;
    struct dlv_lookup lookup;
    struct dlv_published published;
    bool proven_only, root_secure;
    /* The present session. */
    struct security security;
    struct dlv_tls_expect expect;
    struct pr_stream *stream;
    struct dlv_client *client;
    bool ready;
    enum dlv_close_reason reason;
    const char *flaw; /* of the certificate */
    struct pr_buf tls, failure;
    /* Of a rehearsal. */
    const struct source *source;
    struct dlv_tunnel tunnel;
    struct mail_rcpt rcpt;
    struct mail_group group;
    struct mail_envelope envelope;
    struct dlv_mail mail;
    struct dlv_trial_end end;
};

static void fact(struct trial *t, const char *what, const char *fmt, ...) PR_PRINTF(3, 4);
static void fact(struct trial *t, const char *what, const char *fmt, ...)
{
    struct pr_buf value = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&value, fmt, ap);
    va_end(ap);
    if (t->o->fact != NULL)
        t->o->fact(t->o->data, what, pr_buf_cstr(&value));
    pr_buf_fini(&value);
}

static void on_done(void *data) { ((struct trial *)data)->done = true; }

static void await(struct trial *t)
{
    while (!t->done)
        (void)uv_run(&t->loop, UV_RUN_ONCE);
    t->done = false;
}

static void report_end(struct trial *t, enum dlv_trial_step step, struct pr_slice text)
{
    t->end.hop = t->hop;
    if (t->base.credentials != NULL && t->base.credentials->oauth2_file != NULL)
        t->end.login = t->base.credentials->oauth2_file;
    else if (t->base.credentials != NULL)
        t->end.login = t->login != NULL ? "the table of logins" : t->base.credentials->password_file;
    t->end.step = step;
    t->end.text = pr_arena_cstr(&t->set->arena, text);
    if (t->o->rehearsal != NULL)
        t->o->rehearsal->ended(t->o->data, &t->end);
}

/* --- a session --- */

static void tell(struct trial *t, enum dlv_client_event_type type, struct pr_slice bytes)
{
    struct pr_buf send = {0};
    struct dlv_client_out out = {.send = &send};
    bool quit = false, offer = false;
    if (dlv_client_closed(t->client))
        return;
    dlv_client_step(
        t->client,
        &(struct dlv_client_event){.type = type, .now = pr_clock_now().mono, .bytes = bytes, .mail = &t->mail}, &out);
    if (send.len > 0 && t->stream != NULL)
        pr_stream_write(t->stream, pr_buf_slice(&send));
    pr_buf_fini(&send);
    for (size_t i = 0; i < out.n; i++) {
        if (out.actions[i].type == DLV_DO_START_TLS)
            pr_stream_start_tls_to(t->stream, t->security.ctx, &t->expect.to);
        if (out.actions[i].type == DLV_DO_READY) {
            offer = t->mail.group != NULL;
            t->ready = quit = !offer;
            t->end.step = offer ? DLV_TRIAL_ENVELOPE : DLV_TRIAL_DONE;
        }
        if (out.actions[i].type == DLV_DO_REPORT) {
            t->end.code = t->mail.results->code;
            t->end.step = t->mail.results->outcome == MAIL_OUTCOME_DELIVERED ? DLV_TRIAL_DONE : DLV_TRIAL_ENVELOPE;
            t->ready = quit = true;
            if (t->failure.len == 0)
                pr_buf_add(&t->failure, t->mail.results->diagnostic);
        }
        if (out.actions[i].type != DLV_DO_CLOSE)
            continue;
        t->reason = dlv_client_close_reason(t->client);
        if (t->reason == DLV_CLOSE_TLS || t->reason == DLV_CLOSE_AUTH)
            t->end.step = t->reason == DLV_CLOSE_TLS ? DLV_TRIAL_TLS : DLV_TRIAL_LOGIN;
        if (t->o->rehearsal != NULL && !t->ready && t->failure.len == 0) {
            t->end.code = dlv_client_verdict(t->client)->code;
            pr_buf_add(&t->failure, dlv_verdict_diagnostic(dlv_client_verdict(t->client), &t->set->arena));
        }
        if (!t->ready && t->failure.len == 0)
            pr_buf_add(&t->failure, dlv_client_verdict(t->client)->text);
        if (t->stream != NULL)
            pr_stream_close(t->stream, 0);
    }
    if (quit || offer)
        tell(t, offer ? DLV_EV_MAIL : DLV_EV_QUIT, PR_SLICE_LIT(""));
}

static void on_timeout(uv_timer_t *timer);

static void begin_dialogue(struct trial *t)
{
    t->end.step = DLV_TRIAL_GREETING;
    if (t->o->rehearsal != NULL)
        (void)uv_timer_start(&t->timer, on_timeout, t->o->timeout_ms, 0);
    tell(t, DLV_EV_CONNECTED, PR_SLICE_LIT(""));
}

/* data NULL: the proxy has just taken the connection. */
static void talk_to_proxy(struct trial *t, struct pr_slice *data)
{
    struct pr_buf send = {0};
    const struct dlv_tunnel_options o = t->tunnel.o;
    enum dlv_tunnel_status status =
        data == NULL ? dlv_tunnel_start(&t->tunnel, &o, &send) : dlv_tunnel_take(&t->tunnel, data, &send);
    if (send.len > 0)
        pr_stream_write(t->stream, pr_buf_slice(&send));
    pr_buf_wipe(&send);
    t->end.step = t->tunnel.asked ? DLV_TRIAL_CONNECT : DLV_TRIAL_PROXY;
    if (status == DLV_TUNNEL_OPEN) {
        begin_dialogue(t);
    } else if (status == DLV_TUNNEL_FAILED) {
        pr_buf_str(&t->failure, t->tunnel.error);
        pr_stream_close(t->stream, 0);
    }
}

static void on_connect(struct pr_stream *s, int status)
{
    struct trial *t = pr_stream_data(s);
    if (status == 0 && t->end.step == DLV_TRIAL_PROXY)
        talk_to_proxy(t, NULL);
    else if (status == 0)
        begin_dialogue(t);
    else
        pr_buf_str(&t->failure, pr_stream_error_text(s)[0] == '\0' ? pr_strerror(status) : pr_stream_error_text(s));
}

static void on_data(struct pr_stream *s, struct pr_slice data)
{
    struct trial *t = pr_stream_data(s);
    if (t->end.step < DLV_TRIAL_GREETING)
        talk_to_proxy(t, &data);
    if (t->end.step >= DLV_TRIAL_GREETING && data.len > 0)
        tell(t, DLV_EV_BYTES, data);
}

static void on_eof(struct pr_stream *s) { tell(pr_stream_data(s), DLV_EV_EOF, PR_SLICE_LIT("")); }

static void on_tls(struct pr_stream *s, const struct pr_tls_info *info, const char *error_text)
{
    struct trial *t = pr_stream_data(s);
    const char *text;
    t->flaw = pr_stream_tls_fault(s, &text) == PR_TLS_FAULT_NONE ? NULL : text;
    if (info != NULL)
        pr_buf_printf(&t->tls, "%s, %s, certificate %s", info->version, info->cipher, info->verified ? "verified" : "not verified");
    tell(t, info != NULL ? DLV_EV_TLS_UP : DLV_EV_TLS_FAILED, pr_slice_str(error_text));
}

static void on_close(struct pr_stream *s, int reason)
{
    struct trial *t = pr_stream_data(s);
    (void)reason;
    t->stream = NULL;
    tell(t, DLV_EV_ERROR, PR_SLICE_LIT(""));
    t->done = true;
}

static void on_timeout(uv_timer_t *timer)
{
    struct trial *t = timer->data;
    if (!t->ready && t->failure.len == 0)
        pr_buf_str(&t->failure, "no answer in time");
    if (t->stream != NULL)
        pr_stream_close(t->stream, 0);
}

static bool find_proxy(struct trial *t, struct dlv_target *ret)
{
    const struct pr_hostport *at = &t->source->conf->proxy.address;
    const struct dlv_route_options any = {.ipv4 = true, .ipv6 = true};
    struct dlv_lookup l = {.resolver = t->resolver, .rng = &t->rng, .options = &any, .done = on_done, .data = t};
    dlv_lookup_start(&l, pr_slice_str(at->host), false, at->port);
    await(t);
    *ret = l.route.targets[0];
    if (l.route.failed)
        pr_buf_add(&t->failure, l.route.verdict.text);
    dlv_lookup_cancel(&l);
    return !l.route.failed;
}

static void run_session(struct trial *t, struct dlv_target target, const struct pr_stream_ops *ops)
{
    enum { CONNECT_MS = 7000 };
    struct sockaddr_storage to, from;
    const struct sockaddr *own = NULL;
    uint64_t connect_ms =
        PR_MIN(pr_config_limit(t->set->config, PR_SLICE_LIT("*"))->timeouts.connect_ms, (uint64_t)CONNECT_MS);
    uint16_t port;
    t->end = (struct dlv_trial_end){.step = DLV_TRIAL_CONNECT, .host = t->end.host, .remote = target.addr};
    if (t->source != NULL && t->source->proxy != NULL) {
        t->end.step = DLV_TRIAL_PROXY;
        t->tunnel.o = dlv_proxy_tunnel(t->source->proxy, &target);
        if (!find_proxy(t, &target))
            return;
    } else if (t->source != NULL) {
        own = dlv_socket_address(dlv_addr_is_v4(&target.addr) ? &t->source->v4 : &t->source->v6, 0, &from);
    }
    t->stream = pr_stream_connect(&t->loop, dlv_socket_address(&target.addr, target.port, &to), own, ops, t);
    (void)pr_stream_local(t->stream, &t->end.local, &port);
    (void)uv_timer_start(&t->timer, on_timeout,
                         t->o->rehearsal == NULL ? t->o->timeout_ms : PR_MIN(t->o->timeout_ms, connect_ms), 0);
    await(t);
    (void)uv_timer_stop(&t->timer);
}

static bool try_session(struct trial *t, const struct dlv_target *target, enum dlv_tls_mode mode)
{
    static const struct pr_stream_ops ops = {.on_connect = on_connect, .on_data = on_data, .on_eof = on_eof, .on_tls = on_tls, .on_close = on_close};
    struct dlv_client_options o = dlv_settings_client(t->set, &pr_config_limit(t->set->config, PR_SLICE_LIT("*"))->timeouts);
    const struct dlv_rehearsal *r = t->o->rehearsal;
    struct pr_exchange *exchange = NULL;
    struct dlv_auth auth;
    if (r != NULL) {
        o.name = pr_slice_str(dlv_hop_ehlo(t->set->config, t->hop, t->source == NULL ? NULL : t->source->conf));
        o.auth = dlv_hop_login(&t->security, t->login, &exchange, &auth);
    }
    if (r != NULL && r->recipient.len > 0) {
        t->rcpt.address = r->recipient;
        t->group = (struct mail_group){t->o->domain, &t->rcpt, 1};
        t->envelope = (struct mail_envelope){.kind = MAIL_KIND_CALLOUT, .sender = r->sender};
        dlv_mail_init(&t->mail, &t->envelope, &t->group, &t->set->arena);
        t->mail.return_path = pr_config_verp_via(t->set->config, t->hop) ? r->return_path : PR_SLICE_LIT("");
    }
    o.lmtp = pr_route_kind(t->hop)->final;
    o.tls = mode;
    t->ready = false;
    t->flaw = NULL;
    pr_buf_clear(&t->tls);
    pr_buf_clear(&t->failure);
    t->client = dlv_client_new(&o);
    run_session(t, *target, &ops);
    dlv_client_free(t->client);
    pr_exchange_free(exchange);
    return t->ready;
}

/* --- a host --- */

static void say_tlsa(struct trial *t, size_t host)
{
    static const char *const states[] = {[DLV_TLSA_UNSIGNED] = "none that count: the name is not signed", [DLV_TLSA_ABSENT] = "none",
                                         [DLV_TLSA_FAILED] = "the look-up fails"};
    const struct dlv_tlsa *tlsa = &t->published.tlsa[host];
    struct pr_buf text = {0};
    if (tlsa->state < DLV_TLSA_UNUSABLE)
        fact(t, "tlsa", "%s", states[tlsa->state]);
    dlv_published_lines(&t->published, host, &(struct dlv_tls_choice){.by = PR_TLSRPT_TLSA}, &text);
    struct pr_slice lines = pr_buf_slice(&text);
    for (size_t i = 0; i < tlsa->n; i++) {
        struct pr_slice line = pr_slice_cut(lines, '|', &lines);
        fact(t, "tlsa", "%.*s at %s%s", PR_SLICE_ARG(line), tlsa->base, pr_tls_tlsa_usable(tlsa->records[i]) ? "" : ", of no use for SMTP");
    }
    pr_buf_fini(&text);
}

static void say_demand(struct trial *t, const struct dlv_tls_choice *c)
{
    static const char *const demands[PR_TLS_MODE_NR] = {
        [PR_TLS_NONE] = "no TLS", [PR_TLS_OPPORTUNISTIC] = "TLS if it is offered", [PR_TLS_REQUIRED] = "TLS, with any certificate",
        [PR_TLS_VERIFIED] = "TLS, with a valid certificate", [PR_TLS_DANE_ONLY] = "TLS, with a certificate that matches a TLSA record"};
    bool published = c->by == PR_TLSRPT_TLSA || (c->by == PR_TLSRPT_STS && t->published.policy.policy.mode == PR_STS_ENFORCE);
    fact(t, "demand", "%s, by %s", demands[c->mode], !published ? "the settings" : c->by == PR_TLSRPT_TLSA ? "DANE" : "MTA-STS");
    if (c->why != NULL)
        fact(t, "fault", "%s", c->why);
}

static bool try_host(struct trial *t, const struct dlv_target *target)
{
    const char *name = dlv_host_name(&t->lookup.route.hosts[target->host]);
    struct dlv_tls_choice c = dlv_published_choose(&t->published, target->host);
    char ip[INET6_ADDRSTRLEN];
    pr_addr_plain(&target->addr, ip);
    t->end.host = pr_arena_printf(&t->set->arena, "%s%s[%s]:%u", name == NULL ? "" : name, name == NULL ? "" : " ", ip,
                                  target->port);
    fact(t, "host", "%s", t->end.host);
    if (t->base.dane)
        say_tlsa(t, target->host);
    if (c.left_out) {
        fact(t, "result", "not used: %s", c.why);
        t->end.step = DLV_TRIAL_TLS;
        pr_buf_clear(&t->failure);
        pr_buf_str(&t->failure, c.why);
        return false;
    }
    say_demand(t, &c);
    t->security = dlv_hop_security_as(t->set, &t->base, c.testing ? PR_TLS_VERIFIED : c.mode, t->o->log);
    bool by_domain = t->hop->kind == PR_ROUTE_MX ? t->base.credentials != NULL : t->hop->mx_of_host;
    dlv_tls_expect(&t->expect, &t->security, t->hop, name != NULL ? name : ip, by_domain ? t->published.name : NULL, &t->published, target->host, &c);
    enum dlv_tls_mode mode = dlv_tls_mode_of(c.mode, t->hop->implicit_tls);
    bool ok = try_session(t, target, mode);
    if (!ok && mode == DLV_TLS_OPPORTUNISTIC && t->reason == DLV_CLOSE_TLS) {
        fact(t, "fault", "%s", pr_buf_cstr(&t->failure));
        ok = try_session(t, target, DLV_TLS_NEVER);
    }
    if (ok && c.testing && (t->flaw != NULL || t->tls.len == 0))
        fact(t, "fault", "%s: mail would wait if the policy were enforced", t->flaw != NULL ? t->flaw : "no TLS");
    fact(t, "result", "%s: %s", ok ? "used" : "not used", !ok ? pr_buf_cstr(&t->failure) : t->tls.len > 0 ? pr_buf_cstr(&t->tls) : "without TLS");
    return ok;
}

/* --- a next hop --- */

static void on_root(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    (void)query_id;
    ((struct trial *)data)->root_secure = a->secure;
    on_done(data);
}

static void say_dnssec(struct trial *t)
{
    if (!t->base.dane) {
        fact(t, "dane", "not used with this mode");
    } else if (t->lookup.route.by_mx ? t->lookup.mx_secure : t->lookup.secure[0]) {
        fact(t, "dane", "the name is signed");
    } else {
        (void)pr_resolver_root(t->resolver, on_root, t);
        await(t);
        fact(t, "dane", "%s", t->root_secure ? "the name is not signed" : "the name servers do not validate, so DANE protects nothing");
    }
}

static void say_policy(struct trial *t)
{
    const struct dlv_published *p = &t->published;
    const struct dlv_sts_ask *a = &p->policy;
    if (!p->asked_policy)
        fact(t, "mta_sts", "%s", !t->base.sts ? "not used with these settings" : p->dane ? "not needed" : "does not apply");
    else if (a->state == DLV_STS_FOUND)
        fact(t, "mta_sts", "%s for%.*s (id %s, max_age %u, fetched %llu s ago)", pr_sts_mode_names[a->policy.mode],
             PR_SLICE_ARG(pr_buf_slice(&a->policy.hosts)), a->policy.id, a->policy.max_age_s, (unsigned long long)a->age_ms / 1000);
    else if (a->state == DLV_STS_ABSENT)
        fact(t, "mta_sts", "%s", a->dns_failed ? "none is known, and the name servers give no answer" : "the domain has no policy");
    else
        fact(t, "mta_sts", "the policy cannot be fetched: %s", a->why);
    for (struct pr_slice to = pr_slice_from(pr_buf_slice(&p->report_to), p->report_to.len > 0); to.len > 0;) {
        struct pr_slice uri = pr_slice_cut(to, '|', &to);
        fact(t, "reports", "%.*s%s", PR_SLICE_ARG(uri), t->o->config->delivery.tls_reports.from == NULL ? " asks for them, but they are off" : "");
    }
}

static void on_login(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct trial *t = data;
    if (status == PR_TABLE_FOUND && pr_login_parse(value, PR_SLICE_LIT(""), &t->login) != 0)
        t->login = NULL;
    on_done(t);
}

/* A login changes the mode. */
static void find_login(struct trial *t)
{
    const struct pr_config *c = t->o->config;
    struct pr_buf keys = {0};
    pr_login_unref(t->login);
    t->login = NULL;
    pr_route_login_keys(c, t->hop,
                        t->o->rehearsal != NULL && c->delivery.credentials_by_sender ? t->o->rehearsal->sender
                                                                                     : PR_SLICE_LIT(""),
                        &keys);
    for (struct pr_slice rest = pr_buf_slice(&keys); rest.len > 0 && t->login == NULL;) {
        (void)pr_table_find(t->tables, pr_slice_str(pr_route_login_table(c, t->hop)), pr_slice_cut(rest, '\0', &rest), on_login, t);
        await(t);
    }
    pr_buf_fini(&keys);
}

static void say_mode(struct trial *t, struct pr_policy_found found)
{
    const struct pr_config *c = t->o->config;
    const struct pr_conf_credentials *login = t->base.credentials;
    enum pr_hop_login how = login == NULL ? PR_HOP_NO_LOGIN : login->in_clear ? PR_HOP_LOGIN_IN_CLEAR : PR_HOP_LOGIN;
    struct pr_policy p = pr_config_policy_with(c, t->o->domain, t->hop, t->login != NULL ? pr_config_table_login(c) : how, found);
    struct pr_buf by = {0};
    if (p.by == PR_POLICY_BY_LOGIN)
        pr_buf_str(&by, "there is a login");
    else if (p.by == PR_POLICY_BY_ROUTE)
        pr_buf_str(&by, "tls.mode of the route");
    else if (p.entry == found.of_domain || p.entry == found.of_hop)
        pr_buf_str(&by, "delivery.tls_table");
    else if (p.entry->destination == NULL)
        pr_buf_str(&by, "the domain's own hosts have to prove who they are");
    else if (!pr_config_where(c, "delivery.tls_policies[].mode", p.entry, &by))
        pr_buf_str(&by, "delivery.tls");
    fact(t, "mode", "%s (%s)", pr_tls_mode_names[p.tls.mode], pr_buf_cstr(&by));
    pr_buf_fini(&by);
}

static bool settle(struct trial *t)
{
    struct dlv_tls_table table = {.tables = t->tables, .config = t->o->config, .domain = t->o->domain, .hop = t->hop, .done = on_done, .data = t};
    find_login(t);
    dlv_tls_table_ask(&table);
    await(t);
    bool ok = table.failure == NULL;
    table.found.proven_only = t->proven_only;
    t->base = dlv_hop_security_for(t->set, t->o->domain, t->hop, t->login, DLV_WISH_NOTHING, table.found, t->o->log);
    if (ok)
        say_mode(t, table.found);
    else
        fact(t, "fault", "%s", table.failure);
    if (!ok)
        report_end(t, DLV_TRIAL_TLS, pr_slice_str(table.failure));
    dlv_tls_table_fini(&table);
    return ok;
}

static void get_token(struct trial *t)
{
    struct pr_buf why = {0};
    t->login = dlv_token_login_once(t->o->config, t->base.credentials, &why);
    if (t->login == NULL)
        report_end(t, DLV_TRIAL_LOGIN, pr_buf_slice(&why));
    pr_buf_fini(&why);
}

static bool rehearse_hosts(struct trial *t)
{
    const struct dlv_route *r = &t->lookup.route;
    unsigned tried = 0;
    bool used = false;
    if (r->failed)
        report_end(t, DLV_TRIAL_DNS, r->verdict.text);
    else if (t->base.credentials != NULL && t->base.credentials->oauth2_file != NULL)
        get_token(t);
    else if (t->base.credentials != NULL && t->base.login == NULL)
        report_end(t, DLV_TRIAL_LOGIN, PR_SLICE_LIT("the login cannot be read from its file"));
    for (size_t i = 0; i < r->n_targets && tried < DLV_SESSIONS_MAX && t->end.step < DLV_TRIAL_LOGIN; i++) {
        if (dlv_addr_is_v4(&r->targets[i].addr) == t->o->rehearsal->ipv6)
            continue;
        used = try_host(t, &r->targets[i]);
        tried++;
    }
    if (tried > 0)
        report_end(t, t->end.step, pr_buf_slice(&t->failure));
    return used || t->end.hop == NULL; /* the other family serves this next hop, so no fallback is due */
}

static enum mail_outcome try_hosts(struct trial *t)
{
    bool mx = t->hop->kind == PR_ROUTE_MX, used = false;
    const struct dlv_route *r = &t->lookup.route;
    t->lookup = (struct dlv_lookup){.resolver = t->resolver, .rng = &t->rng, .options = &t->set->route, .done = on_done, .data = t};
    dlv_route_options_for(t->o->config, t->hop, &t->set->route);
    t->lookup.native = pr_route_is_native(t->o->config, t->hop, t->base.dane) ? &t->loop : NULL;
    dlv_lookup_start(&t->lookup, mx ? t->o->domain : pr_slice_str(t->hop->next_hop.host), mx || t->hop->mx_of_host, mx ? 0 : t->hop->next_hop.port);
    await(t);
    bool maybe_bogus = r->failed && r->verdict.outcome == MAIL_OUTCOME_TEMP && t->base.dane;
    if (r->failed)
        fact(t, "fault", "%.*s%s", PR_SLICE_ARG(r->verdict.text), maybe_bogus ? "; a wrong DNSSEC signature looks like this too" : "");
    t->published = (struct dlv_published){.lookup = &t->lookup, .settings = t->base.tls, .dane = t->base.dane, .reports = t->base.dane || t->base.sts,
                                          .sts = t->base.sts ? t->sts : NULL, .done = on_done, .data = t};
    t->published.unsigned_mx = t->o->config->delivery.dane_unsigned_mx;
    dlv_published_start(&t->published);
    await(t);
    if (!r->failed)
        say_dnssec(t);
    say_policy(t);
    used = t->o->rehearsal != NULL && rehearse_hosts(t);
    for (size_t i = 0; i < r->n_targets && t->o->rehearsal == NULL; i++)
        used = try_host(t, &r->targets[i]) || used;
    t->proven_only = t->proven_only || (mx && (maybe_bogus || dlv_published_binds(&t->published)));
    dlv_published_fini(&t->published);
    return used ? MAIL_OUTCOME_DELIVERED : mx && r->failed ? r->verdict.outcome : MAIL_OUTCOME_TEMP;
}

static enum mail_outcome try_url(struct trial *t)
{
    struct dlv_tls_table table = {.tables = t->tables, .config = t->o->config, .domain = t->o->domain, .hop = t->hop, .done = on_done, .data = t};
    const struct pr_conf_tls *own = pr_config_domain_policy(t->o->config, t->o->domain);
    bool clear = dlv_is_clear_url(t->hop);
    dlv_tls_table_ask(&table);
    await(t);
    const char *fault = clear && own != NULL && own->mode >= PR_TLS_REQUIRED ? DLV_CLEAR_URL : table.failure;
    enum mail_outcome outcome = fault == NULL ? MAIL_OUTCOME_DELIVERED : MAIL_OUTCOME_TEMP;
    if (fault != NULL)
        fact(t, "fault", "%s", fault);
    else
        fact(t, "result", "used: %s; the URL was not tried", clear ? "without TLS" : "with a valid certificate only");
    dlv_tls_table_fini(&table);
    return outcome;
}

static enum mail_outcome try_hops(struct trial *t)
{
    size_t n;
    const struct pr_conf_route *route =
        pr_config_route(t->o->config, t->o->rehearsal == NULL ? t->o->domain : t->o->rehearsal->key);
    const struct pr_conf_route *others = pr_config_fallback(t->o->config, route, &n);
    const struct pr_conf_source *relay =
        t->o->rehearsal == NULL ? NULL : pr_config_pool_relay(t->o->config, t->o->rehearsal->source);
    if (relay != NULL) {
        route = &relay->via;
        n = 0;
    }
    enum mail_outcome outcome = MAIL_OUTCOME_PERM;
    for (size_t i = 0; i <= n; i++) {
        t->hop = i == 0 ? route : &others[i - 1];
        t->end = (struct dlv_trial_end){
            .host = t->hop->kind == PR_ROUTE_MX ? pr_arena_cstr(&t->set->arena, t->o->domain) : t->hop->text};
        if (t->source != NULL && !dlv_source_is_here(t->set, t->source)) {
            report_end(t, DLV_TRIAL_SOURCE,
                       PR_SLICE_LIT("this machine lacks the address of the source, or may not use it"));
            return MAIL_OUTCOME_TEMP;
        }
        if (t->hop->kind == PR_ROUTE_MX)
            fact(t, i == 0 ? "next_hop" : "fallback", "mail exchangers of %.*s", PR_SLICE_ARG(t->o->domain));
        else
            fact(t, i == 0 ? "next_hop" : "fallback", "%s", t->hop->text);
        if (pr_route_kind(t->hop)->agent && pr_route_kind(t->hop)->tls != PR_HOP_TLS_NONE)
            return try_url(t);
        if (t->hop->kind != PR_ROUTE_MX && t->hop->next_hop.host == NULL) {
            fact(t, "result", "used: it is not a mail server on the network, so TLS does not apply");
            return MAIL_OUTCOME_DELIVERED;
        }
        if (!settle(t))
            return MAIL_OUTCOME_TEMP;
        enum mail_outcome here = try_hosts(t);
        bool null_mx = t->lookup.route.failed && t->lookup.route.verdict.code != 0;
        dlv_lookup_cancel(&t->lookup);
        outcome = here == MAIL_OUTCOME_PERM ? outcome : here;
        if (here == MAIL_OUTCOME_DELIVERED || null_mx)
            break;
    }
    return outcome;
}

static void keep_nothing(void *data, const struct wire_note *note)
{
    (void)data;
    (void)note;
}

static void know_nothing(void *data, struct pr_slice key, dlv_note_fn fn, void *fn_data)
{
    (void)data;
    fn(fn_data, &(struct wire_note){.key = key});
}

enum mail_outcome dlv_tls_trial(const struct dlv_trial_options *o)
{
    struct pr_resolver_options dns = {.servers = (const char *const *)o->config->delivery.dns_servers,
                                      .n_servers = o->config->delivery.n_dns_servers};
    if (o->rehearsal != NULL && o->rehearsal->name_server != NULL)
        dns = (struct pr_resolver_options){.servers = &o->rehearsal->name_server, .n_servers = 1};
    struct trial *t = pr_new(struct trial);
    enum mail_outcome outcome = MAIL_OUTCOME_TEMP;
    char *text = NULL;
    t->o = o;
    int rc = uv_loop_init(&t->loop);
    pr_assert(rc == 0);
    if (dlv_settings_new(o->config, NULL, NULL, 1, o->log, &t->set) != 0 || pr_resolver_new(&t->loop, &dns, &t->resolver, &text) != 0) {
        fact(t, "fault", "%s", text == NULL ? "the settings cannot be used" : text);
    } else {
        pr_resolver_trust(t->resolver, o->config->delivery.dns_trusted);
        pr_rng_init(&t->rng, pr_random_seed());
        (void)uv_timer_init(&t->loop, &t->timer);
        t->timer.data = t;
        t->tables = pr_tables_new(&t->loop, o->config);
        t->https = dlv_https_new(&t->loop, t->resolver);
        t->sts = dlv_sts_new(&(struct dlv_sts_options){t->resolver, t->https, NULL,
                                                       o->ask_cluster != NULL ? o->ask_cluster : know_nothing,
                                                       keep_nothing, o->data, NULL},
                             o->config);
        t->source = o->rehearsal == NULL ? NULL : dlv_source_to_bind(t->set, o->rehearsal->source);
        outcome = try_hops(t);
        dlv_https_stop(t->https);
        pr_tables_close(t->tables, NULL, NULL);
        pr_resolver_close(t->resolver, NULL, NULL);
        uv_close((uv_handle_t *)&t->timer, NULL);
    }
    (void)uv_run(&t->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&t->loop);
    dlv_sts_free(t->sts);
    dlv_https_free(t->https);
    dlv_settings_unref(t->set);
    pr_login_unref(t->login);
    pr_buf_fini(&t->tls);
    pr_buf_fini(&t->failure);
    pr_free(text);
    pr_free(t);
    return outcome;
}
