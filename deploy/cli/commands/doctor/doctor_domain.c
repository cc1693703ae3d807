/* doctor_domain.c - asks the DNS what receivers ask it about the mail that leaves, compares that with the configuration
 * (common/delivery/sender), and says what to publish. */
#include "common/conf/parse/value.h"
#include "common/delivery/sender/facts.h"
#include "common/delivery/sender/own_domain.h"
#include "common/delivery/sender/record_list.h"
#include "common/net/dns/blocking.h"
#include "common/sys/ip_text.h"
#include "deploy/cli/commands/doctor/pool_relays.h"
#include "deploy/cli/commands/doctor/rehearsal.h"
#include "deploy/cli/commands/doctor/stored_domain.h"

enum { TIMEOUT_MS = 30000, SOURCE_MS = 1000, API_MS = 3000 };

struct exam {
    struct doctor *d;
    const struct pr_config *config;
    bool machine, rehearsed;
    struct rehearsal seen;
    struct pr_blocking_dns dns;
    struct pr_arena arena;
    const struct sender_facts *facts; /* of the domain that is being checked */
};

void cli_doctor_take(struct doctor *d, const char *label, const char *about, const struct sender_finding *f)
{
    static const enum doctor_verdict verdicts[] = {
        [SENDER_GOOD] = DOCTOR_GOOD, [SENDER_WARNING] = DOCTOR_WARNING, [SENDER_BAD] = DOCTOR_BAD};
    cli_doctor_find(d, label, verdicts[f->verdict], f->advice, "%s%s%s", about, about[0] == '\0' ? "" : ": ", f->text);
    if (f->publish != NULL)
        (void)json_object_set_new(json_array_get(d->findings, json_array_size(d->findings) - 1), "publish",
                                  json_string(f->publish));
}

static void take_mildly(struct doctor *d, const char *label, const char *about, struct sender_finding f)
{
    f.verdict = f.mild ? SENDER_WARNING : f.verdict;
    cli_doctor_take(d, label, about, &f);
}

static void check_names(struct doctor *d, const struct sender_facts *facts)
{
    struct sender_report report;
    pr_sender_check_record(facts, SENDER_NAME, &report);
    for (size_t i = 0; i < report.n; i++)
        take_mildly(d, "reverse dns", "", report.findings[i]);
    d->silent += report.silent;
    pr_sender_report_fini(&report);
}

/* Adds what the rehearsal has shown to what the configuration says. */
static void complete(struct exam *x, struct sender_facts *facts)
{
    struct sender_source *all = pr_arena_alloc(&x->arena, (facts->n_sources + REHEARSAL_ADDRESSES_MAX) * sizeof *all);
    const char *ehlo = x->rehearsed ? x->seen.route->own.ehlo : NULL;
    size_t n = 0;
    facts->ehlo = ehlo != NULL ? ehlo : facts->ehlo;
    for (; n < facts->n_sources; n++) {
        all[n] = facts->sources[n];
        all[n].ehlo = ehlo != NULL ? ehlo : all[n].ehlo;
    }
    for (size_t i = 0; i < x->seen.n; i++)
        all[n++] =
            (struct sender_source){"", pr_ip_text(&x->seen.chosen[i], pr_arena_alloc(&x->arena, INET6_ADDRSTRLEN)),
                                   facts->ehlo, x->seen.chosen[i], false};
    facts->sources = all;
    facts->n_sources = n;
    if (x->rehearsed)
        facts->relay = x->seen.route->kind == PR_ROUTE_MX ? NULL : x->seen.route->text;
    facts->ask = pr_blocking_dns_ask;
    facts->data = &x->dns;
}

/* Where the address that receivers see is unknown, the one of our name is the most likely. */
static void check_own_name(struct exam *x)
{
    const char *ehlo = x->config->delivery.ehlo == NULL ? x->config->hostname : x->config->delivery.ehlo;
    const struct policy_answer *a = pr_blocking_dns_ask(&x->dns, POLICY_A, pr_slice_str(ehlo));
    char text[INET6_ADDRSTRLEN];
    if (pr_sender_is_from_hosts_file(a))
        return;
    if (a->n == 0 && a->status != POLICY_FAILED)
        a = pr_blocking_dns_ask(&x->dns, POLICY_AAAA, pr_slice_str(ehlo));
    if (a->n > 0)
        cli_doctor_find(x->d, "dns", DOCTOR_GOOD, NULL, "%s is %s", ehlo, pr_ip_text(a->addrs, text));
    else if (a->status != POLICY_FAILED)
        cli_doctor_find(x->d, "dns", DOCTOR_BAD,
                        "publish its address, or set hostname (or delivery.ehlo) to a name that resolves",
                        "%s has no address", ehlo);
    else
        cli_doctor_find(x->d, "dns", DOCTOR_BAD,
                        "no mail can be sent without it: see delivery.dns.servers, or /etc/resolv.conf",
                        "no answer for %s: %s", ehlo, a->why);
    if (a->n == 0 || (x->rehearsed && pr_conf_is_private(&(struct pr_cidr){.net = a->addrs[0], .prefix = 128})))
        return;
    if ((x->seen.nat || x->seen.n + x->config->n_sources == 0) && x->seen.n < REHEARSAL_ADDRESSES_MAX)
        x->seen.chosen[x->seen.n++] = a->addrs[0];
}

static void on_finding(void *data, const char *path, const struct sender_finding *f)
{
    struct exam *x = data;
    const char *domain = x->facts->domain.ptr;
    bool told = f->check == SENDER_NAME ? x->machine
                                        : f->check == SENDER_SOURCE && (x->seen.nat || (x->rehearsed && x->facts->relay != NULL));
    if (path != NULL)
        take_mildly(x->d, "return path", path, *f);
    else if (!told)
        cli_doctor_take(x->d, pr_sender_check_names[f->check], x->machine && strstr(f->text, domain) == NULL ? domain : "", f);
}

static void check_domain(struct exam *x, struct sender_facts *facts)
{
    complete(x, facts);
    x->facts = facts;
    x->d->silent += pr_sender_check_own_domain(x->config, *facts, (struct sender_listener){on_finding, x});
    const char *path = pr_sender_own_plan(x->config, facts->domain.ptr, facts->relay != NULL).return_path;
    cli_doctor_pool_relays(x->d, facts, x->seen.tenant, x->seen.path_domain != NULL ? x->seen.path_domain : path);
}

static const char *own_domain(const struct pr_config *c)
{
    const char *domain = c->dkim.also_sign_as;
    for (size_t i = 0; domain == NULL && i < c->dkim.n_keys; i++)
        domain = c->dkim.keys[i].domain[0] == '.' ? NULL : pr_sender_signing_domain(&c->dkim.keys[i], NULL);
    return domain;
}

static void open_dns(struct exam *x)
{
    uint64_t timeout_ms = x->d->cli->timeout_ms;
    pr_blocking_dns_init(&x->dns, pr_buf_cstr(&x->d->servers),
                 timeout_ms != 0 ? timeout_ms : TIMEOUT_MS + SOURCE_MS * (uint64_t)x->config->n_sources);
}

/* systemd-resolved answers for this machine's name from /etc/hosts. The servers behind it say what receivers see. */
static void bypass_hosts_file(struct exam *x)
{
    if (x->d->servers.len == 0 &&
        pr_sender_is_from_hosts_file(pr_blocking_dns_ask(&x->dns, POLICY_A, pr_slice_str(x->config->hostname))))
        pr_blocking_dns_upstream(&x->d->servers);
}

static void gather(struct exam *x, const char *domain, bool direct, struct sender_facts *ret)
{
    struct api *api = &x->d->api;
    uint64_t timeout_ms = api->timeout_ms;
    pr_sender_facts(x->config, &(struct sender_mail){.domain = pr_slice_str(domain), .direct = direct}, &x->arena, ret);
    ret->ask = pr_blocking_dns_ask;
    ret->data = &x->dns;
    api->quiet = api->may_lack = true;
    api->timeout_ms = API_MS;
    cli_doctor_stored_domain(x->d, &x->arena, ret, &x->seen);
    api->quiet = api->may_lack = false;
    api->timeout_ms = timeout_ms;
}

const char *cli_doctor_mail(struct doctor *d, bool machine)
{
    struct exam x = {.d = d, .config = d->api.config, .machine = machine};
    const char *to = cli_doctor_recipient(d),
               *domain = d->domain != NULL || to == NULL ? d->domain : own_domain(x.config);
    struct sender_facts facts, all;
    unsigned bad = d->bad;
    open_dns(&x);
    bypass_hosts_file(&x);
    if (domain != NULL)
        gather(&x, domain, to != NULL, &facts);
    x.rehearsed = to != NULL && cli_doctor_rehearse(d, to, domain, machine, &x.seen);
    bool direct = x.rehearsed ? x.seen.route->kind == PR_ROUTE_MX : pr_sender_relay(x.config) == NULL;
    const char *path = pr_sender_own_plan(x.config, "", !direct).return_path;
    if (to != NULL && d->running)
        cli_doctor_visit(d, path != NULL && x.seen.path_domain != NULL ? x.seen.path_domain : path);
    pr_blocking_dns_fini(&x.dns); /* the connections may have used up its time */
    open_dns(&x);
    size_t doubts = d->bad + d->silent;
    if (direct ? machine || x.seen.nat : machine && !x.rehearsed)
        check_own_name(&x);
    pr_sender_sources(x.config, &(struct sender_mail){.all_pools = true, .direct = direct}, &x.arena, &all);
    complete(&x, &all);
    if ((machine || domain == NULL) && all.n_sources > 0)
        check_names(d, &all);
    if (domain != NULL)
        check_domain(&x, &facts);
    else if (x.rehearsed && direct)
        cli_doctor_find(d, "dkim", DOCTOR_WARNING, "postrider doctor --domain DOMAIN checks one that you send from",
                        "dkim.keys names no domain, so SPF, DKIM and DMARC are not checked");
    pr_blocking_dns_fini(&x.dns);
    pr_arena_fini(&x.arena);
    d->mail_fails = d->bad > bad;
    return d->bad + d->silent == doubts ? domain : NULL;
}
