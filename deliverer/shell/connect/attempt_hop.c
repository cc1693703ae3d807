/* The beginning of an attempt, and of each of its next hops: login, TLS policy, addresses. */
#include "common/base/alloc.h"
#include "common/conf/delivery/route_options.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"
#include "deliverer/shell/connect/access_tokens.h"
#include "deliverer/shell/connect/attempt_internal.h"
#include "deliverer/shell/connect/family.h"
#include "deliverer/shell/connect/hop_tls.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/link/own_faults.h"
#include "deliverer/shell/link/sites.h"
#include "deliverer/nexthop/tls_table.h"
#include "deliverer/shell/report.h"

static void targets_known(void *data)
{
    struct conn *c = data;
    struct attempt *a = c->attempt;
    if (a->lookup.route.mx_is_address)
        pr_warn(c->w->node->log, EV_MX_IS_ADDRESS, PR_SL("domain", pr_buf_slice(&a->domain)));
    if (c->hop->kind == PR_ROUTE_MX && dlv_sites_moved(c, pr_buf_slice(&a->recipient_domain), pr_buf_slice(&a->site), &a->lookup.exchangers)) {
        dlv_conn_over(c);
    } else if (a->lookup.route.failed) {
        dlv_report_connect(c, DM_CONNECT_DNS);
        dlv_attempt_keep_verdict(a, &a->lookup.route.verdict);
        if (a->n_fallback > 0) /* forged answers must not lead mail around the domain's policy */
            dlv_hop_tls_discover(c, &a->lookup, dlv_attempt_give_up);
        else
            dlv_attempt_give_up(c);
    } else {
        dlv_family_choose(c, &a->lookup.route, 0);
        dlv_hop_tls_discover(c, &a->lookup, dlv_attempt_next_target);
    }
}

static void no_such_name(struct conn *c)
{
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, MAIL_STAGE_DNS, "5.1.2",
                                           "no valid internationalized domain name");
    dlv_attempt_keep_verdict(c->attempt, &v);
    dlv_attempt_give_up(c);
}

static void not_in_clear(struct conn *c)
{
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "5.7.30",
                                           "the message has REQUIRETLS, and the URL does not begin with https");
    dlv_attempt_keep_verdict(c->attempt, &v);
    dlv_attempt_give_up(c);
}

static void login_unknown(struct conn *c)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text, "the login at %s cannot be read from its file", c->hop->text);
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_CONNECT, "4.3.5", "");
    v.text = pr_buf_slice(&text);
    dlv_attempt_keep_verdict(c->attempt, &v);
    pr_buf_fini(&text);
    dlv_attempt_give_up(c);
}

static void enter_hop(struct conn *c);

static void table_failed(struct conn *c, struct pr_slice reason)
{
    struct pr_buf text = {0};
    pr_buf_str(&text, "the table of logins does not answer: ");
    pr_buf_add(&text, reason);
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_CONNECT, "4.3.5", "");
    v.text = pr_buf_slice(&text);
    dlv_attempt_keep_verdict(c->attempt, &v);
    pr_buf_fini(&text);
    dlv_attempt_give_up(c);
}

static void find_login(struct conn *c);

static void on_login(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct conn *c = data;
    struct attempt *a = c->attempt;
    a->table = NULL;
    if (status == PR_TABLE_NOT_FOUND) {
        pr_buf_consume(&a->keys, strlen(a->keys.ptr) + 1);
        find_login(c);
    } else if (status == PR_TABLE_FAILED) {
        table_failed(c, value);
    } else if (status == PR_TABLE_FOUND && pr_login_parse(value, PR_SLICE_LIT(""), &c->login) != 0) {
        a->login_failed = true;
        table_failed(c, PR_SLICE_LIT("the value is not login:password"));
    } else {
        enter_hop(c);
    }
}

static void find_login(struct conn *c)
{
    struct attempt *a = c->attempt;
    const char *table = pr_route_login_table(c->w->set->config, c->hop);
    if (a->keys.len == 0 || table == NULL || c->w->tables == NULL) {
        enter_hop(c);
        return;
    }
    a->table = c->w->tables;
    uint64_t id = pr_table_find(a->table, pr_slice_str(table), pr_slice_str(a->keys.ptr), on_login, c);
    if (id != 0)
        a->table_query = id; /* id 0: on_login has already run, and everything that follows it */
}

void dlv_attempt_try_hop(struct conn *c, const struct pr_conf_route *hop)
{
    struct attempt *a = c->attempt;
    c->hop = hop;
    a->next = 0;
    a->sessions = 0;
    c->downgraded = false;
    dlv_route_options_for(c->set->config, hop, &a->options);
    dlv_lookup_cancel(&a->lookup);
    a->lookup = (struct dlv_lookup){
        .resolver = c->w->resolver, .rng = &c->w->rng, .dead = dlv_conn_dead(c), .options = &a->options, .done = targets_known, .data = c};
    pr_buf_clear(&a->domain);
    c->has_target = false;
    c->phase = CONN_RESOLVING;
    c->lmtp = pr_route_kind(hop)->final;
    pr_login_unref(c->login);
    c->login = NULL;
    pr_buf_clear(&a->keys);
    pr_route_login_keys(c->set->config, hop, pr_buf_slice(&c->sender), &a->keys);
    find_login(c);
}

void dlv_attempts_ask_again(struct dlv_worker *w)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->conns)
    {
        struct conn *c = pr_list_entry(it, struct conn, link);
        struct attempt *a = c->attempt;
        if (a == NULL || a->table == NULL) {
            dlv_hop_tls_ask_again(c);
            continue;
        }
        a->table = NULL;
        find_login(c);
    }
}

static void on_security(struct conn *c, const char *failure)
{
    struct attempt *a = c->attempt;
    const struct pr_conf_route *hop = c->hop;
    if (failure != NULL) {
        struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_MESSAGE, MAIL_STAGE_CONNECT, "4.3.5", failure);
        dlv_attempt_keep_verdict(a, &v);
        a->n_fallback = 0;
        dlv_attempt_give_up(c);
        return;
    }
    if (c->security.credentials != NULL && c->security.login == NULL && c->login == NULL) {
        (c->security.credentials->oauth2_file != NULL ? dlv_attempt_get_token : login_unknown)(c);
        return;
    }
    if (hop->kind == PR_ROUTE_MX) {
        if (pr_mail_domain_ascii(pr_buf_slice(&a->recipient_domain), &a->domain) != 0) {
            no_such_name(c);
            return;
        }
    } else if (dlv_is_clear_url(hop) && c->wish >= DLV_WISH_VERIFIED) {
        not_in_clear(c);
        return;
    } else if (pr_route_kind(hop)->agent) {
        dlv_attempt_start_agent(c);
        return;
    } else if (hop->next_hop.host == NULL) {
        dlv_attempt_connect_unix(c);
        return;
    } else {
        pr_buf_str(&a->domain, hop->next_hop.host);
    }
    bool mx = hop->kind == PR_ROUTE_MX || hop->mx_of_host;
    if (pr_route_is_native(c->set->config, hop, c->security.dane))
        a->lookup.native = c->w->loop;
    dlv_attempt_tries(c);
    dlv_lookup_start(&a->lookup, pr_buf_slice(&a->domain), mx, hop->kind == PR_ROUTE_MX ? 0 : hop->next_hop.port);
}

void dlv_attempt_get_token(struct conn *c)
{
    enum { POLL_MS = 20 };
    struct pr_buf text = {0};
    pr_buf_printf(&text, "no access token for %s: ", c->hop->text);
    int rc = dlv_tokens_login(c->w->node->tokens, c->security.credentials, &c->login, &text);
    pr_timerq_cancel(&c->w->timers, &c->timer);
    c->phase = rc == PR_EAGAIN ? CONN_AWAITING_TOKEN : CONN_RESOLVING;
    if (rc == PR_EAGAIN) {
        dlv_conn_arm(c, pr_mono_add(pr_clock_now().mono, POLL_MS));
    } else if (rc == 0) {
        on_security(c, NULL);
    } else { /* with this status the scheduler probes, and sends the mail as soon as there is a token */
        struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_CONNECT, "4.4.0", "");
        v.text = pr_buf_slice(&text);
        dlv_attempt_keep_verdict(c->attempt, &v);
        dlv_attempt_give_up(c);
    }
    pr_buf_fini(&text);
}

static void enter_hop(struct conn *c)
{
    dlv_hop_tls_enter(c, pr_buf_slice(&c->attempt->recipient_domain), c->hop, on_security);
}

static struct attempt *attempt_new(struct conn *c)
{
    struct attempt *a = c->attempt = pr_new(struct attempt);
    a->options = c->set->route;
    if (c->source != NULL) {
        a->options.source_lacks_ipv4 = c->source->conf->ipv4 == NULL;
        a->options.source_lacks_ipv6 = c->source->conf->ipv6 == NULL;
    }
    return a;
}

void dlv_attempt_again(struct conn *c, struct pr_slice domain, const struct pr_conf_route *hop)
{
    pr_mail_domain_normalize(domain, &attempt_new(c)->recipient_domain);
    dlv_attempt_try_hop(c, hop);
}

void dlv_attempt_done(struct conn *c)
{
    const struct dlv_route *r = &c->attempt->lookup.route;
    (void)dlv_hop_tls_ended(c, NULL);
    c->others = false;
    for (size_t i = 0; c->has_target && i < r->n_targets; i++)
        c->others = c->others || r->targets[i].host != c->target.host;
    dlv_attempt_free(c);
}

void dlv_conn_open(struct dlv_worker *w, struct dlv_dest *dest)
{
    struct conn *c = pr_new(struct conn);
    struct dlv_job *first = dlv_dest_peek(dest);
    struct pr_slice key, site;
    c->w = w;
    c->set = dlv_settings_ref(w->set);
    pr_list_init(&c->link);
    pr_list_init(&c->fetch.link);
    pr_list_push_back(&w->conns, &c->link);
    pr_timer_init(&c->timer);
    dlv_lane_open(w->lane, &c->core, dest, pr_clock_now().mono);
    first = c->core.probe ? NULL : first;
    c->for_retry = first != NULL && job_of(first)->attempt > 1;
    c->source = dlv_source_to_bind(c->set, dlv_dest_pool(dest));
    c->wish = first == NULL ? DLV_WISH_NOTHING : dlv_wish_of(c->set->config, &job_of(first)->envelope);
    if (first != NULL && c->set->config->delivery.credentials_by_sender)
        pr_buf_add(&c->sender, job_of(first)->envelope.sender);
    struct attempt *a = attempt_new(c);
    dlv_attempt_route(c, first == NULL ? NULL : job_of(first), &key, &site);
    pr_mail_domain_normalize(pr_mail_key_domain(key), &a->recipient_domain);
    pr_buf_add(&a->site, site);
    dlv_attempt_try_hop(c, dlv_hops_of(c->set->config, key, dest, &a->fallback, &a->n_fallback));
}
