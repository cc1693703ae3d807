#include "deploy/cli/commands/doctor/rehearsal.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/conf/feedback.h"
#include "common/conf/parse/value.h"
#include "common/delivery/sender/facts.h"
#include "common/mail/routing_key.h"
#include "common/sys/ip_text.h"
#include "deliverer/shell/connect/tls_trial.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/commands/explain/explain.h"

enum { PROBE_MS = 3000, SESSION_MS = 20000, ALL_MS = 60000 };

struct run {
    struct doctor *d;
    struct pr_config *config;
    struct rehearsal *seen;
    struct pr_arena arena;
    struct dlv_rehearsal mail;
    uint64_t until_ms;
    size_t untried, elsewhere;
    /* Of the present source, by family: the end at the first next hop, and at the last. hop NULL: not tried. */
    struct dlv_trial_end first[2], last[2];
};

bool cli_doctor_delivers_here(const struct pr_config *c)
{
    const char *why;
    return !c->cluster.on ||
           cli_probe(&(struct pr_hostport){.unix_path = c->admin.deliverer_socket}, PROBE_MS, &why) == PR_OK;
}

const char *cli_doctor_recipient(const struct doctor *d)
{
    const struct pr_config *c = d->api.config;
    const char *to = cli_has(d->cli, CLI_TO) ? d->cli->values[CLI_TO] : c->delivery.rehearse_to,
               *set = c->cluster.stateful_set;
    bool here = cli_doctor_delivers_here(c), off = strcmp(to, "none") == 0;
    if (here && !off)
        return to;
    if (d->cli->output != CLI_TABLE)
        return NULL;
    struct pr_slice url = pr_slice_str(set != NULL ? set : ""); /* .../NAME-scheduler/scale */
    url = pr_slice_head(url, pr_slice_rfind(url, '-'));
    if (!here && set != NULL)
        cli_note("no delivery is rehearsed in this pod: kubectl exec deploy/%.*s-deliverer -- postrider doctor --to %s",
                 PR_SLICE_ARG(pr_slice_from(url, pr_slice_rfind(url, '/') + 1)), off ? "ADDRESS" : to);
    else
        cli_note("no delivery is rehearsed: %s",
                 here ? "add --to ADDRESS, or set delivery.rehearse_to" : "run this where a deliverer runs");
    return NULL;
}

static bool has_return_path(const struct run *r, const struct dlv_trial_end *e)
{
    return r->mail.return_path.len > 0 && pr_config_verp_via(r->config, e->hop);
}

static const char *envelope_advice(const struct run *r, const struct dlv_trial_end *e)
{
    if (e->hop->kind == PR_ROUTE_MX)
        return "correct the other faults first, then do what the reply says; --to names another recipient";
    if (e->login == NULL)
        return "add the login for this relay to delivery.credentials, or have its operator allow this server and "
               "sender";
    if (has_return_path(r, e))
        return "many relays refuse return paths: set feedback.verp.via_relay: false";
    return "send from an address that the relay allows for this login; --from tries one";
}

static const char *advice_for(struct run *r, const struct dlv_trial_end *e, bool ipv6)
{
    bool mx = e->hop->kind == PR_ROUTE_MX;
    bool of_host = e->step == DLV_TRIAL_DNS || e->step == DLV_TRIAL_CONNECT || e->step == DLV_TRIAL_GREETING ||
                   e->step == DLV_TRIAL_TLS;
    if (of_host && pr_config_pool_relay(r->config, r->mail.source) != NULL)
        return "check host and port in sources[].via, the name on the relay's certificate, and your firewall";
    switch (e->step) {
    case DLV_TRIAL_SOURCE:
        return "correct its address or its deliverers in sources; behind NAT, add the private address as bind_ipv4";
    case DLV_TRIAL_DNS:
        return mx ? "check the recipient's domain, and delivery.dns.servers or /etc/resolv.conf"
                  : "correct the host name in routes[].via, or check delivery.dns.servers";
    case DLV_TRIAL_PROXY:
        return "start the proxy, or correct its address and login in sources[].proxy";
    case DLV_TRIAL_CONNECT:
        return ipv6 ? "repair the route and the firewall for IPv6, or set delivery.ipv6: false"
               : mx ? "open outgoing port 25 in your firewall, ask your hosting provider to unblock it, or send "
                      "through a relay (docs/send/smarthost.md)"
                    : "correct host and port in routes[].via (relays usually take 587), or open that port in your "
                      "firewall";
    case DLV_TRIAL_GREETING:
        return e->code != 0
                   ? "the host refuses this address: correct the other faults first, then do what the reply says"
               : mx ? "a firewall or proxy may be intercepting port 25: ask your hosting provider"
                    : "correct the port in routes[].via; one that begins with TLS needs smtps: before the host";
    case DLV_TRIAL_TLS:
        return mx ? "postrider tls DOMAIN shows which policy demands this"
                  : "in routes[].via use the name on the relay's certificate, and smtps: only for a port that begins "
                    "with TLS; a private CA goes into delivery.tls_ca_file";
    case DLV_TRIAL_LOGIN:
        return pr_arena_printf(&r->arena, "correct the login, or the password in %s, and run postrider config apply",
                               e->login);
    case DLV_TRIAL_ENVELOPE:
        return envelope_advice(r, e);
    case DLV_TRIAL_DONE:
        break;
    }
    return NULL;
}

/* Greylisting only delays the mail. */
static bool is_good(const struct dlv_trial_end *e)
{
    return e->step == DLV_TRIAL_DONE ||
           (e->step == DLV_TRIAL_ENVELOPE && e->hop->kind == PR_ROUTE_MX && e->code / 100 == 4 &&
            (strcasestr(e->text, "greylist") != NULL || strcasestr(e->text, "graylist") != NULL));
}

static bool is_known(const struct in6_addr *a)
{
    return !IN6_IS_ADDR_UNSPECIFIED(a) && !(IN6_IS_ADDR_V4MAPPED(a) && a->s6_addr32[3] == 0);
}

static bool is_private(const struct in6_addr *a)
{
    return pr_conf_is_private(&(struct pr_cidr){.net = *a, .prefix = 128});
}

static bool is_bound(const struct pr_conf_source *s) { return s != NULL && pr_source_has_address(s); }

static void report(struct run *r, const struct pr_conf_source *s, bool ipv6, const struct dlv_trial_end *e,
                   bool avoidable)
{
    char text[INET6_ADDRSTRLEN];
    const char *from = is_bound(s)           ? (ipv6 ? s->ipv6 : s->ipv4)
                       : is_known(&e->local) ? pr_ip_text(&e->local, text)
                                             : "this machine";
    if (s != NULL)
        from = pr_arena_printf(&r->arena, "%s (source %s)", from, s->name);
    struct pr_slice sender = has_return_path(r, e) ? r->mail.return_path : r->mail.sender;
    const char *what = e->step == DLV_TRIAL_CONNECT ? "cannot connect: "
                       : e->step == DLV_TRIAL_PROXY ? "the proxy fails: "
                       : e->step == DLV_TRIAL_TLS   ? "TLS fails: "
                                                    : "";
    if (e->step >= DLV_TRIAL_ENVELOPE)
        what = r->mail.recipient.len == 0
                   ? "connected"
                   : pr_arena_printf(&r->arena, "mail from <%.*s> for <%.*s>: ", PR_SLICE_ARG(sender),
                                     PR_SLICE_ARG(r->mail.recipient));
    cli_doctor_find(r->d, "delivery",
                    is_good(e)  ? DOCTOR_GOOD
                    : avoidable ? DOCTOR_WARNING
                                : DOCTOR_BAD,
                    is_good(e) ? NULL : advice_for(r, e, ipv6), "%s to %s: %s%s", from, e->host, what, e->text);
}

static void note_address(struct run *r, const struct dlv_trial_end *e)
{
    char text[INET6_ADDRSTRLEN];
    if (e->hop->kind != PR_ROUTE_MX || !is_known(&e->local))
        return;
    if (!is_private(&e->local)) {
        r->seen->chosen[r->seen->n++] = e->local;
    } else if (!is_private(&e->remote)) {
        bool ipv4 = IN6_IS_ADDR_V4MAPPED(&e->local);
        r->seen->nat = true;
        cli_doctor_find(
            r->d, "source", DOCTOR_WARNING,
            pr_arena_printf(&r->arena,
                            "name the public address: sources: [{name: nat, ipv4: ADDRESS, %s%s}] and pools: [{name: "
                            "default, sources: [nat]}]",
                            ipv4 ? "bind_ipv4: " : "gateway: true", ipv4 ? pr_ip_text(&e->local, text) : ""),
            "%s is behind NAT, so the address that receivers see is unknown; the checks assume that of the host name",
            pr_ip_text(&e->local, text));
    }
}

/* This recipient has no IPv6 host, but others do. */
static void note_ipv6_addresses(struct rehearsal *seen)
{
    uv_interface_address_t *list;
    int n;
    if (uv_interface_addresses(&list, &n) != 0)
        return;
    for (int i = 0; i < n && seen->n < REHEARSAL_ADDRESSES_MAX; i++)
        if (list[i].address.address6.sin6_family == AF_INET6 && !is_private(&list[i].address.address6.sin6_addr))
            seen->chosen[seen->n++] = list[i].address.address6.sin6_addr;
    uv_free_interface_addresses(list, n);
}

static void on_ended(void *data, const struct dlv_trial_end *end)
{
    struct run *r = data;
    struct dlv_trial_end *e = &r->last[r->mail.ipv6];
    *e = *end;
    e->host = pr_arena_cstr(&r->arena, pr_slice_str(end->host));
    e->text = pr_arena_cstr(&r->arena, pr_slice_str(end->text));
    if (r->first[r->mail.ipv6].hop == NULL)
        r->first[r->mail.ipv6] = *e;
}

static void on_log(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log;
    (void)level;
    cli_note("%s%.*s", event, PR_SLICE_ARG(fields));
}

static void judge_family(struct run *r, const struct pr_conf_source *s, bool ipv6)
{
    const struct dlv_trial_end *first = &r->first[ipv6], *last = &r->last[ipv6], *other = &r->last[!ipv6];
    bool unreached = first->step == DLV_TRIAL_CONNECT, spare = unreached && other->step > DLV_TRIAL_CONNECT;
    if (first->hop == NULL || (!is_bound(s) && unreached && !is_known(&first->local) && is_known(&other->local)))
        return; /* the next hop or this machine lacks the family */
    if (first->step == DLV_TRIAL_SOURCE && r->config->cluster.on) {
        r->elsewhere++;
        return;
    }
    /* Most mail exchangers have only IPv4. */
    spare = spare && (ipv6 || first->hop->kind != PR_ROUTE_MX);
    report(r, s, ipv6, first, spare || is_good(last));
    if (last->hop != first->hop)
        report(r, s, ipv6, last, spare);
    if (s == NULL && !spare)
        note_address(r, first);
}

/* s NULL: the system chooses. */
static void try_source(struct run *r, const struct pr_conf_source *s)
{
    const struct cli *c = r->d->cli;
    struct pr_log log = {.level = PR_LOG_ERROR, .emit = on_log};
    const struct dlv_trial_options o = {.config = r->config,
                                        .log = &log,
                                        .domain = pr_mail_key_domain(r->mail.key),
                                        .timeout_ms = c->timeout_ms != 0 ? c->timeout_ms : SESSION_MS,
                                        .data = r,
                                        .rehearsal = &r->mail};
    if (cli_has(c, CLI_SOURCE) && (s == NULL || strcmp(s->name, c->values[CLI_SOURCE]) != 0))
        return;
    if (cli_now_ms() >= r->until_ms) {
        r->untried++;
        return;
    }
    r->mail.source = pr_slice_str(s == NULL ? "" : s->name);
    for (int v6 = 0; v6 <= 1; v6++) {
        r->first[v6] = r->last[v6] = (struct dlv_trial_end){0};
        r->mail.ipv6 = v6;
        bool same_fault =
            r->last[0].hop != NULL && (r->last[0].step <= DLV_TRIAL_PROXY || r->last[0].step == DLV_TRIAL_LOGIN);
        if (!same_fault && (s == NULL || !is_bound(s) || (v6 ? s->ipv6 : s->ipv4) != NULL))
            (void)dlv_tls_trial(&o);
    }
    judge_family(r, s, false);
    judge_family(r, s, true);
    if (r->first[0].hop == NULL && r->first[1].hop == NULL)
        cli_doctor_find(r->d, "delivery", DOCTOR_BAD, "postrider explain --to ADDRESS shows its hosts and sources",
                        "no host for %.*s can be tried from %s", PR_SLICE_ARG(o.domain),
                        s == NULL ? "this machine" : s->name);
    else if (s == NULL && r->first[1].hop == NULL && r->config->delivery.ipv6 &&
             r->seen->route->own.ip_version != PR_IP_4 && !cli_has(c, CLI_TO))
        note_ipv6_addresses(r->seen);
}

static void try_sources(struct run *r, const struct pr_conf_pool *pool, bool all)
{
    const struct pr_config *c = r->config;
    struct pr_slice recipient = r->mail.recipient;
    bool relays = pr_route_uses_pool_relays(r->seen->route), any = false;
    for (size_t k = 0; pool != NULL && k < pool->n_members; k++)
        any = any || relays || !pr_source_is_relay(pool->members[k].source);
    if (!any)
        try_source(r, NULL);
    else if (pool->n_members == 0 || pool->members[0].source->nobody)
        cli_doctor_find(r->d, "delivery", DOCTOR_BAD, "add one in pools", "the pool %s has no sources", pool->name);
    for (size_t i = 0; i < c->n_sources; i++) {
        bool used = false;
        for (size_t k = 0; pool != NULL && k < pool->n_members; k++)
            used = used || pool->members[k].source == &c->sources[i];
        used = used && (relays || !pr_source_is_relay(&c->sources[i]));
        r->mail.recipient = used ? recipient : PR_SLICE_LIT(""); /* the sender's SPF record need not cover the others */
        if (used || (all && c->sources[i].pool != NULL) || cli_has(r->d->cli, CLI_SOURCE))
            try_source(r, &c->sources[i]);
    }
    if (r->untried > 0)
        cli_doctor_find(r->d, "delivery", DOCTOR_WARNING, "name one with --source", "sources not tried in time: %zu",
                        r->untried);
    if (r->elsewhere > 0)
        cli_note("sources that this machine does not have: %zu. Run doctor on their deliverers too", r->elsewhere);
}

/* Many relays take only the address of the login. */
static const char *usual_sender(struct run *r, const char *domain)
{
    const char *relay = pr_sender_relay(r->config);
    const struct pr_conf_credentials *login =
        relay == NULL ? NULL : pr_config_credentials(r->config, pr_slice_str(relay));
    const char *at = login == NULL || login->login == NULL ? NULL : strrchr(login->login, '@');
    if (at != NULL && (domain == NULL || pr_slice_ieq_str(pr_slice_str(at + 1), domain)))
        return login->login;
    return pr_arena_printf(&r->arena, "postmaster@%s", domain != NULL ? domain : r->config->hostname);
}

static struct pr_slice return_path(struct run *r)
{
    const struct rehearsal *s = r->seen;
    struct pr_slice domain = pr_slice_str(s->path_domain != NULL ? s->path_domain : r->config->feedback.verp.domain);
    struct verp_rules rules;
    struct pr_buf path = {0};
    if (domain.len == 0)
        domain = pr_slice_from(r->mail.sender, pr_slice_rfind(r->mail.sender, '@') + 1);
    pr_config_verp_rules(r->config, &rules);
    if (r->mail.sender.len > 0 &&
        pr_config_wants_verp(r->config, pr_slice_str(s->tenant != NULL ? s->tenant : "default"), MAIL_CLASS_NORMAL))
        (void)!pr_verp_address(&rules, &(struct verp_name){0}, (pr_wall){cli_wall_ms()}, domain, &path);
    return pr_arena_take(&r->arena, &path);
}

bool cli_doctor_rehearse(struct doctor *d, const char *to, const char *domain, bool all_sources, struct rehearsal *seen)
{
    struct run r = {.d = d,
                    .config = d->api.config,
                    .seen = seen,
                    .until_ms = cli_now_ms() + PR_MAX(d->cli->timeout_ms, (uint64_t)ALL_MS)};
    const char *from = cli_has(d->cli, CLI_FROM) ? d->cli->values[CLI_FROM] : usual_sender(&r, domain);
    const struct cli mail = {.values = {[CLI_TO] = to, [CLI_FROM] = from, [CLI_TENANT] = seen->tenant}};
    const struct pr_conf_pool *pool;
    struct pr_buf key = {0};
    struct pr_slice rest;
    seen->route =
        cli_explain_route(&mail, r.config, &key, &pool) ? pr_config_route(r.config, pr_buf_slice(&key)) : NULL;
    r.mail = (struct dlv_rehearsal){
        .key = pr_buf_slice(&key), .sender = pr_slice_str(from), .recipient = pr_slice_str(to), .ended = on_ended};
    if (cli_has(d->cli, CLI_DNS))
        r.mail.name_server = pr_arena_cstr(&r.arena, pr_slice_cut(pr_buf_slice(&d->servers), ',', &rest));
    if (seen->route == NULL) {
        cli_doctor_find(d, "delivery", DOCTOR_BAD,
                        "check delivery.rehearse_to; postrider explain --to ADDRESS names the table",
                        "\"%s\" is not an address, or a routing table fails", to);
    } else if (seen->route->kind != PR_ROUTE_MX && seen->route->next_hop.host == NULL) {
        cli_doctor_find(d, "delivery", DOCTOR_WARNING, "name another recipient with --to or delivery.rehearse_to",
                        "mail for %s goes to %s, which cannot be rehearsed", to, seen->route->text);
    } else {
        r.mail.return_path = return_path(&r);
        try_sources(&r, pool, seen->route->kind == PR_ROUTE_MX && (all_sources || seen->tenant != NULL));
    }
    pr_buf_fini(&key);
    pr_arena_fini(&r.arena);
    return seen->route != NULL;
}
