/* TLS and logins for next hops: one TLS context for each set of parameters, however many policies use it.
 *
 * common/conf/delivery/policy.h chooses the policy for a next hop and domain. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/delivery/policy.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/route_options.h"
#include "common/table/table.h"
#include "common/table/table_problems.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/connect/ways.h"
#include "common/net/tls_expiry.h"
#include "deliverer/shell/connect/next_hop.h"

enum { EXPIRED_MS = 10 * 60 * 1000, SESSIONS_MAX = 1000 };

static void context_key(const struct pr_conf_tls *t, struct pr_buf *out)
{
    const char *trust = t->mode == PR_TLS_DANE_ONLY ? "dane" : t->mode != PR_TLS_VERIFIED ? "" : t->ca_file == NULL ? "system" : t->ca_file;
    const char *const texts[] = {trust, t->certificate, t->key, t->ciphers};
    pr_buf_char(out, t->tls_1_3 ? '3' : '2');
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++) {
        pr_buf_char(out, '\0');
        pr_buf_str(out, texts[i] == NULL ? "" : texts[i]);
    }
}

/* Everything else that the check of a certificate depends on. */
static void policy_key(const struct pr_conf_tls *t, struct pr_buf *out)
{
    pr_buf_printf(out, "policy %d %d ", (int)t->mode, t->own_version);
    context_key(t, out);
    pr_buf_printf(out, "%c%s", 0, t->ca_file == NULL ? "" : t->ca_file); /* MTA-STS may raise the mode */
    for (size_t i = 0; i < t->n_names; i++) {
        pr_buf_char(out, '\0');
        pr_buf_str(out, t->names[i]);
    }
}

/* A value in settings->tls: a context, or a policy that connections point to. Allocated in the arena of the settings. */
struct kept {
    struct pr_tls_ctx *ctx; /* NULL: the value is a policy */
    bool broken;            /* the context's files cannot be used, so it accepts no server */
    struct pr_conf_tls policy;
};

static struct kept *next_hop_find(const struct settings *s, void (*key_of)(const struct pr_conf_tls *, struct pr_buf *), const struct pr_conf_tls *t)
{
    struct pr_buf key = {0};
    key_of(t, &key);
    struct kept *k = pr_map_get_str(&s->tls, pr_buf_slice(&key));
    pr_buf_fini(&key);
    return k;
}

static struct kept *keep(struct settings *s, void (*key_of)(const struct pr_conf_tls *, struct pr_buf *), const struct pr_conf_tls *t)
{
    struct pr_buf key = {0};
    struct kept *k = pr_arena_zalloc(&s->arena, sizeof *k);
    k->policy = *t;
    /* A policy from the table does not outlive its look-up. */
    k->policy.destination = t->destination == NULL ? NULL : pr_arena_cstr(&s->arena, pr_slice_str(t->destination));
    k->policy.ca_file = t->ca_file == NULL ? NULL : pr_arena_cstr(&s->arena, pr_slice_str(t->ca_file));
    k->policy.ciphers = t->ciphers == NULL ? NULL : pr_arena_cstr(&s->arena, pr_slice_str(t->ciphers));
    k->policy.names = pr_arena_alloc(&s->arena, (t->n_names + 1) * sizeof *t->names);
    for (size_t i = 0; i < t->n_names; i++)
        k->policy.names[i] = pr_arena_cstr(&s->arena, pr_slice_str(t->names[i]));
    key_of(t, &key);
    (void)pr_map_put_str(&s->tls, pr_buf_slice(&key), k);
    pr_buf_fini(&key);
    return k;
}

/* If a file of the policy cannot be used, only mail under this policy waits: its context accepts no server. */
static struct kept *make_context(struct settings *s, const struct pr_conf_tls *t, struct pr_log *log)
{
    const struct pr_config *c = s->config;
    bool general_ca = pr_slice_eq(pr_slice_str(t->ca_file), pr_slice_str(c->delivery.tls_ca_file));
    const struct pr_tls_client_options o = {.verify = t->mode == PR_TLS_VERIFIED,
                                            .ca_file = t->ca_file,
                                            .ca_dir = general_ca ? c->delivery.tls_ca_dir : NULL,
                                            .algorithms = {t->ciphers, c->delivery.tls_curves, c->delivery.tls_1_2, false},
                                            .trusts_nobody = t->mode == PR_TLS_DANE_ONLY,
                                            .tls_1_3 = t->tls_1_3,
                                            .identity = {t->certificate, t->key},
                                            .sessions = SESSIONS_MAX};
    struct pr_tls_ctx *ctx = NULL;
    char *text = NULL;
    bool broken = pr_tls_client_make(&o, &ctx, &text) != 0;
    if (broken) {
        pr_error(log, EV_FAILED, PR_S("error", "TLS cannot be set up, so this mail waits"), PR_S("dest", t->destination),
                 PR_S("reason", text == NULL ? "" : text));
        int rc = pr_tls_client_make(&(struct pr_tls_client_options){.trusts_nobody = true}, &ctx, NULL);
        pr_assert(rc == 0);
    }
    pr_free(text);
    struct kept *k = keep(s, context_key, t);
    k->ctx = ctx;
    k->broken = broken;
    return k;
}

static struct security make_policy(struct settings *s, const struct pr_conf_tls *t, struct pr_log *log)
{
    struct kept *policy = next_hop_find(s, policy_key, t), *context;
    if (policy == NULL)
        policy = keep(s, policy_key, t);
    if (t->mode == PR_TLS_NONE)
        return (struct security){.tls = &policy->policy};
    const struct pr_conf_tls complete = pr_policy_complete(s->config, *t);
    t = &complete;
    context = next_hop_find(s, context_key, t);
    if (context == NULL)
        context = make_context(s, t, log);
    if (t->certificate != NULL && !context->broken)
        pr_tls_expiry_look(log, t->certificate, pr_tls_not_after(context->ctx, 0), EXPIRED_MS, "Replace the file and reload.");
    if (context->broken)
        policy->policy.mode = PR_MAX(t->mode, PR_TLS_VERIFIED); /* so that the mail does not go in clear instead */
    return (struct security){.tls = &policy->policy, .ctx = context->ctx};
}

/* If a login cannot be read, only the mail of its next hop waits. */
static void read_login(struct settings *s, const struct pr_conf_credentials *c, struct pr_log *log)
{
    struct pr_login *l;
    const char *text = "";
    if (pr_login_load(c->password_file, pr_slice_str(c->login), &l, &text) == 0)
        (void)pr_map_put_str(&s->logins, pr_slice_str(c->next_hop), l);
    else
        pr_error(log, EV_LOGIN_UNREADABLE, PR_S("dest", c->next_hop), PR_S("file", c->password_file), PR_S("reason", text));
}

/* The different TLS requirements of domains for their next hops: at most six. */
struct demands {
    const struct pr_conf_tls *list[6];
    size_t n;
};

static void note_demand(struct demands *d, const struct pr_conf_tls *t)
{
    if (t->mode < PR_TLS_REQUIRED || t->destination == NULL || strcmp(t->destination, "*") == 0)
        return;
    for (size_t i = 0; i < d->n; i++)
        if (d->list[i]->mode == t->mode && d->list[i]->tls_1_3 == t->tls_1_3)
            return;
    d->list[d->n++] = t;
}

/* Makes every context that mail may require for these next hops, so that an error shows now and not when mail needs it. */
static void make_for_hops(struct settings *s, const struct demands *d, const struct pr_conf_route *hops, size_t n, struct pr_log *log)
{
    const struct pr_config *c = s->config;
    bool logins = c->delivery.n_credentials > 0 || c->delivery.credentials_table != NULL;
    for (size_t i = 0; i < n; i++) {
        if (hops[i].kind == PR_ROUTE_MX || hops[i].text == NULL)
            continue;
        for (unsigned login = PR_HOP_NO_LOGIN; login <= (logins ? PR_HOP_LOGIN : PR_HOP_NO_LOGIN); login++) {
            struct pr_policy p = pr_config_hop_policy(c, pr_slice_str(hops[i].text), &hops[i], (enum pr_hop_login)login);
            make_policy(s, &p.tls, log);
            for (size_t k = 0; k < d->n; k++) {
                struct pr_policy raised = p;
                pr_policy_raise(&raised, &hops[i], d->list[k]);
                make_policy(s, &raised.tls, log);
            }
        }
    }
}

static void make_contexts(struct settings *s, struct pr_log *log)
{
    const struct pr_config *c = s->config;
    const struct pr_conf_tls login = {.mode = PR_TLS_VERIFIED, .ca_file = c->delivery.tls_ca_file};
    struct demands d = {.n = 0};
    bool named;
    make_policy(s, pr_config_tls(c, PR_SLICE_LIT("*"), &named), log);
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++) {
        make_policy(s, &c->delivery.tls_policies[i], log);
        note_demand(&d, &c->delivery.tls_policies[i]);
    }
    if (c->delivery.n_credentials > 0 || c->delivery.credentials_table != NULL)
        make_policy(s, &login, log);
    make_for_hops(s, &d, c->routes, c->n_routes, log);
    for (size_t i = 0; i < c->n_routes; i++)
        make_for_hops(s, &d, c->routes[i].fallback, c->routes[i].n_fallback, log);
    make_for_hops(s, &d, c->delivery.fallback_relays, c->delivery.n_fallback_relays, log);
    for (size_t i = 0; i < c->n_routes; i++)
        make_for_hops(s, &d, c->routes[i].when_blocked, c->routes[i].n_when_blocked, log);
    make_for_hops(s, &d, c->delivery.when_blocked, c->delivery.n_when_blocked, log);
    for (size_t i = 0; i < c->n_sources; i++)
        make_for_hops(s, &d, &c->sources[i].via, 1, log);
}

const struct pr_conf_route *dlv_hops_of(const struct pr_config *c, struct pr_slice domain, const struct dlv_dest *dest,
                                        const struct pr_conf_route **ret_others, size_t *ret_n)
{
    size_t n;
    struct pr_slice destination = dlv_dest_name(dest);
    const struct pr_conf_source *member = pr_config_pool_relay(c, dlv_dest_pool(dest));
    if (member != NULL) { /* its fallback is the rest of the pool */
        *ret_others = NULL;
        *ret_n = 0;
        return &member->via;
    }
    const struct pr_conf_route *route = pr_config_route(c, domain), *relays = pr_config_when_blocked(c, route, &n);
    if (n > 0 && pr_slice_eq_str(destination, relays[0].text) && !pr_slice_eq(destination, pr_config_destination(c, domain))) {
        *ret_others = relays + 1;
        *ret_n = n - 1;
        return relays;
    }
    *ret_others = pr_config_fallback(c, route, ret_n);
    return route;
}

int dlv_hop_security_make(struct settings *s, struct pr_log *log)
{
    const struct pr_config *c = s->config;
    pr_map_init(&s->tls, 0);
    pr_map_init(&s->logins, 0);
    s->from_table = (struct pr_conf_credentials){.mechanisms = c->delivery.credentials_mechanisms.names,
                                                 .n_mechanisms = c->delivery.credentials_mechanisms.n,
                                                 .in_clear = c->delivery.credentials_tls == PR_CREDENTIALS_OPTIONAL};
    make_contexts(s, log);
    for (size_t i = 0; i < c->delivery.n_credentials; i++)
        if (c->delivery.credentials[i].password_file != NULL)
            read_login(s, &c->delivery.credentials[i], log);
    return 0;
}

void dlv_hop_security_free(struct settings *s)
{
    size_t it = 0;
    for (struct kept *k; (k = pr_map_next(&s->tls, &it, NULL)) != NULL;)
        pr_tls_unref(k->ctx);
    it = 0;
    for (struct pr_login *l; (l = pr_map_next(&s->logins, &it, NULL)) != NULL;)
        pr_login_unref(l);
    pr_map_fini(&s->tls);
    pr_map_fini(&s->logins);
}

enum dlv_wish dlv_wish_of(const struct pr_config *c, const struct mail_envelope *e)
{
    if (e->requiretls) /* RFC 8689 5: better a report to a host that does not know the extension than none */
        return e->sender.len == 0 ? DLV_WISH_VERIFIED : DLV_WISH_REQUIRETLS;
    return e->tls_optional && c->delivery.tls_required_header ? DLV_WISH_OPTIONAL : DLV_WISH_NOTHING;
}

/* A mailbox server is the end of the way, where REQUIRETLS has no meaning. An entry for the destination is stronger than the wish
 * for less. REQUIRETLS uses DANE and MTA-STS wherever they can be had (RFC 8689 4.2.1), unless an entry says whom to trust. */
static void grant_wish(const struct pr_config *c, struct pr_policy *p, const struct pr_conf_route *hop, enum dlv_wish wish)
{
    bool general = p->by == PR_POLICY_BY_HOP && (p->entry->destination == NULL || strcmp(p->entry->destination, "*") == 0);
    if (pr_route_kind(hop)->final || wish == DLV_WISH_NOTHING || (wish == DLV_WISH_OPTIONAL && (!general || hop->implicit_tls)))
        return;
    if (wish == DLV_WISH_OPTIONAL) {
        p->tls.mode = PR_MIN(PR_MAX(p->tls.mode, c->delivery.tls), PR_TLS_OPPORTUNISTIC);
        p->dane = p->tls.mta_sts = false;
        return;
    }
    if (general || p->tls.mode < PR_TLS_VERIFIED) {
        p->dane = p->dane || c->delivery.dns_trusted;
        p->tls.mta_sts = true;
    }
    p->tls.mode = PR_MAX(p->tls.mode, PR_TLS_VERIFIED);
}

/* Contexts that few messages need are made now, because the certificates of all authorities take memory. */
struct security dlv_hop_security_for(struct settings *s, struct pr_slice domain, const struct pr_conf_route *hop,
                                     struct pr_login *login, enum dlv_wish wish, struct pr_policy_found found, struct pr_log *log)
{
    const struct pr_conf_credentials *credentials = login != NULL ? &s->from_table : pr_route_credentials(s->config, hop, domain);
    enum pr_hop_login how = credentials == NULL ? PR_HOP_NO_LOGIN : credentials->in_clear ? PR_HOP_LOGIN_IN_CLEAR : PR_HOP_LOGIN;
    struct pr_policy p = pr_config_policy_with(s->config, domain, hop, login != NULL ? pr_config_table_login(s->config) : how, found);
    if (wish != DLV_WISH_OPTIONAL || credentials == NULL) /* a sender cannot give our password away */
        grant_wish(s->config, &p, hop, wish);
    struct security m = make_policy(s, &p.tls, log);
    m.credentials = credentials;
    if (credentials != NULL)
        m.login = login != NULL ? login : pr_map_get_str(&s->logins, pr_slice_str(credentials->next_hop));
    m.dane = p.dane || pr_policy_by_dane(&p.tls);
    m.sts = pr_policy_by_sts(&p.tls) && (hop->kind == PR_ROUTE_MX || hop->mx_of_host);
    return m;
}

struct security dlv_hop_security_as(struct settings *s, const struct security *base, enum pr_tls_mode mode, struct pr_log *log)
{
    struct pr_conf_tls t = *base->tls;
    t.mode = mode;
    struct security m = *base, made = make_policy(s, &t, log);
    m.tls = made.tls;
    m.ctx = made.ctx;
    return m;
}

static void on_table_report(void *data, bool failed, const char *table, const char *text)
{
    struct dlv_worker *w = data;
    if (failed && w->index == 0)
        pr_error(w->node->log, EV_TABLE_FAILED, PR_S("table", table), PR_S("reason", text));
}

static void on_tables_closed(void *data)
{
    struct dlv_worker *w = data;
    w->handles--;
}

void dlv_tables_close(struct dlv_worker *w)
{
    if (w->tables != NULL)
        pr_tables_close(w->tables, on_tables_closed, w);
    w->tables = NULL;
}

void dlv_tables_open(struct dlv_worker *w)
{
    struct pr_config *c = w->set->config;
    dlv_tables_close(w);
    bool needed = c->delivery.credentials_table != NULL || c->delivery.tls_table != NULL;
    for (size_t i = 0; i < c->n_routes; i++)
        needed = needed || c->routes[i].own.credentials_table != NULL;
    if (needed) {
        w->tables = pr_tables_new(w->loop, c);
        pr_tables_report_problems(w->tables, w->node->log, true);
        pr_tables_on_report(w->tables, on_table_report, w);
        w->handles++;
    }
}

/* The client's names of the mechanisms, and those of common/auth. */
static const enum pr_sasl_mechanism mechanisms[DLV_MECHANISM_NR] = {
    [DLV_SCRAM_SHA_256] = PR_SASL_SCRAM_SHA_256,
    [DLV_PLAIN] = PR_SASL_PLAIN,
    [DLV_LOGIN] = PR_SASL_LOGIN,
};

static bool on_respond(void *data, enum dlv_mechanism m, struct pr_slice challenge, struct pr_buf *out)
{
    if (m == DLV_XOAUTH2)
        return pr_exchange_xoauth2(data, challenge, out);
    return pr_exchange_respond(data, mechanisms[m], challenge, out);
}

static bool on_accept(void *data, enum dlv_mechanism m)
{
    return m == DLV_XOAUTH2 || pr_exchange_accept(data, mechanisms[m]);
}

const struct dlv_auth *dlv_hop_login(const struct security *s, struct pr_login *token, struct pr_exchange **exchange,
                                     struct dlv_auth *ret)
{
    const struct pr_conf_credentials *conf = s->credentials;
    pr_exchange_free(*exchange);
    *exchange = NULL;
    if (conf == NULL)
        return NULL;
    *exchange = pr_exchange_new(conf->oauth2_file != NULL ? token : s->login);
    *ret = (struct dlv_auth){.in_clear = conf->in_clear, .data = *exchange, .respond = on_respond, .accept = on_accept};
    if (conf->oauth2_file != NULL) {
        ret->mechanisms = 1u << DLV_XOAUTH2;
        return ret;
    }
    if (conf->n_mechanisms == 0)
        ret->mechanisms = (1u << DLV_XOAUTH2) - 1;
    for (size_t i = 0; i < conf->n_mechanisms; i++)
        for (unsigned m = 0; m < DLV_MECHANISM_NR; m++)
            if (strcmp(conf->mechanisms[i], dlv_mechanism_names[m]) == 0)
                ret->mechanisms |= 1u << m;
    return ret;
}

const char *dlv_hop_ehlo(const struct pr_config *c, const struct pr_conf_route *hop,
                         const struct pr_conf_source *source)
{
    if (hop->own.ehlo != NULL)
        return hop->own.ehlo;
    return source != NULL && source->ehlo != NULL ? source->ehlo
           : c->delivery.ehlo != NULL             ? c->delivery.ehlo
                                                  : c->hostname;
}
