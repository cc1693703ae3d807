/* doctor_domain.c - asks the DNS what receivers ask it about the mail that leaves, compares that with the configuration
 * (common/delivery/sender), and says what to publish. */
#include "common/base/text.h"
#include "common/conf/feedback.h"
#include "common/conf/parse/value.h"
#include "common/delivery/sender/facts.h"
#include "common/delivery/sender/record_list.h"
#include "common/sys/ip_text.h"
#include "deploy/cli/base/dns.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/commands/doctor/pool_relays.h"
#include "deploy/cli/commands/doctor/rehearsal.h"
#include "deploy/cli/commands/doctor/stored_domain.h"

enum { TIMEOUT_MS = 30000, SOURCE_MS = 1000, API_MS = 3000, RESOLV_CONF_MAX = 65536 };

struct exam {
    struct doctor *d;
    const struct pr_config *config;
    bool machine, rehearsed;
    struct rehearsal seen;
    struct cli_dns dns;
    struct pr_arena arena;
};

static void take(struct doctor *d, const char *label, const char *about, const struct sender_finding *f)
{
    static const enum doctor_verdict verdicts[] = {
        [SENDER_GOOD] = DOCTOR_GOOD, [SENDER_WARNING] = DOCTOR_WARNING, [SENDER_BAD] = DOCTOR_BAD};
    cli_doctor_find(d, label, verdicts[f->verdict], f->advice, "%s%s%s", about, about[0] == '\0' ? "" : ": ", f->text);
    if (f->publish != NULL)
        (void)json_object_set_new(json_array_get(d->findings, json_array_size(d->findings) - 1), "publish",
                                  json_string(f->publish));
}

static void check_one(struct doctor *d, const char *label, const struct sender_facts *facts, enum sender_check check)
{
    struct sender_report report;
    pr_sender_check_record(facts, check, &report);
    for (size_t i = 0; i < report.n; i++) {
        if (report.findings[i].mild)
            report.findings[i].verdict = SENDER_WARNING;
        take(d, label, check == SENDER_NAME ? "" : facts->domain.ptr, &report.findings[i]);
    }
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
    facts->ask = cli_dns_ask;
    facts->data = &x->dns;
}

/* Where the address that receivers see is unknown, the one of our name is the most likely. */
static void check_own_name(struct exam *x)
{
    const char *ehlo = x->config->delivery.ehlo == NULL ? x->config->hostname : x->config->delivery.ehlo;
    const struct policy_answer *a = cli_dns_ask(&x->dns, POLICY_A, pr_slice_str(ehlo));
    char text[INET6_ADDRSTRLEN];
    if (pr_sender_is_from_hosts_file(a))
        return;
    if (a->n == 0 && a->status != POLICY_FAILED)
        a = cli_dns_ask(&x->dns, POLICY_AAAA, pr_slice_str(ehlo));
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

/* An MX record may have another name for our address. */
static const char *own_exchanger(struct exam *x, const struct sender_facts *f)
{
    const char *ours = pr_sender_mx(x->config);
    const struct policy_answer *mx = cli_dns_ask(&x->dns, POLICY_MX, f->domain),
                               *own = cli_dns_ask(&x->dns, POLICY_A, pr_slice_str(ours));
    for (size_t i = 0; i < mx->n; i++) {
        const struct policy_answer *a = cli_dns_ask(&x->dns, POLICY_A, mx->texts[i]);
        for (size_t k = 0; a->n > 0 && k < own->n + f->n_sources; k++)
            if (memcmp(a->addrs, k < own->n ? &own->addrs[k] : &f->sources[k - own->n].addr, sizeof *a->addrs) == 0)
                return pr_arena_cstr(&x->arena, mx->texts[i]);
    }
    return ours;
}

/* Receivers check SPF for the envelope sender, so they ignore the record of a domain whose mail has return paths. */
static bool needs_spf(const struct pr_config *c, const struct sender_facts *f, const struct sender_plan *plan)
{
    bool needs = plan->return_path == NULL || f->spf_terms.len > 0 || f->n_keys == 0;
    for (enum mail_class k = 0; k < MAIL_CLASS_NR; k++)
        needs = needs || !pr_config_wants_verp(c, PR_SLICE_LIT(""), k);
    return needs;
}

static void check_return_path(struct exam *x, struct sender_facts facts, const struct sender_record *list)
{
    facts.domain = pr_slice_str(list[SENDER_PATH_MX].name);
    facts.first_spf = list[SENDER_PATH_SPF].name == NULL ? NULL : list[SENDER_PATH_SPF].value;
    check_one(x->d, "return path", &facts, SENDER_SPF);
    facts.hostname = own_exchanger(x, &facts);
    check_one(x->d, "return path", &facts, SENDER_REPLIES);
}

static void check_domain(struct exam *x, struct sender_facts *facts)
{
    struct sender_record list[SENDER_RECORD_NR];
    struct sender_report report;
    complete(x, facts);
    const struct sender_plan plan = pr_sender_own_plan(x->config, facts->domain.ptr, facts->relay != NULL);
    pr_sender_records(x->config, &plan, &x->arena, list);
    facts->first_spf = plan.relayed ? NULL : list[SENDER_DOMAIN_SPF].value;
    pr_sender_check(facts, &report);
    unsigned bad = x->d->bad;
    if (plan.return_path != NULL && facts->spf_terms.len == 0 && report.n > 1)
        check_return_path(x, *facts, list);
    const char *broken =
        x->d->bad > bad ? plan.return_path : NULL; /* once that is mended, so is a record that includes it */
    for (const struct sender_finding *f = report.findings; f < report.findings + report.n; f++) {
        bool told = f->check == SENDER_NAME ? x->machine
                    : f->check == SENDER_SOURCE
                        ? x->seen.nat || (x->rehearsed && plan.relayed)
                        : f->check == SENDER_SPF && broken != NULL && strstr(f->text, broken) != NULL;
        bool uncovered = f->check == SENDER_SPF ? f->absent : f->check == SENDER_COVERED && f->verdict == SENDER_BAD;
        if (uncovered && !needs_spf(x->config, facts, &plan))
            cli_doctor_find(x->d, "spf", DOCTOR_GOOD, NULL, "receivers check the record of %s instead of %s",
                            plan.return_path, plan.domain);
        else if (!told)
            take(x->d, pr_sender_check_names[f->check],
                 x->machine && strstr(f->text, plan.domain) == NULL ? plan.domain : "", f);
    }
    cli_doctor_pool_relays(x->d, facts, x->seen.tenant, x->seen.path_domain != NULL ? x->seen.path_domain : plan.return_path);
    x->d->silent += report.silent;
    pr_sender_report_fini(&report);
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
    cli_dns_init(&x->dns, pr_buf_cstr(&x->d->servers),
                 timeout_ms != 0 ? timeout_ms : TIMEOUT_MS + SOURCE_MS * (uint64_t)x->config->n_sources);
}

/* systemd-resolved answers for this machine's name from /etc/hosts. The servers behind it say what receivers see. */
static void bypass_hosts_file(struct exam *x)
{
    struct pr_buf text = {0}, *servers = &x->d->servers;
    if (servers->len > 0 ||
        !pr_sender_is_from_hosts_file(cli_dns_ask(&x->dns, POLICY_A, pr_slice_str(x->config->hostname))))
        return;
    (void)cli_read_file("/run/systemd/resolve/resolv.conf", RESOLV_CONF_MAX, &text, NULL);
    for (struct pr_slice rest = pr_buf_slice(&text), line; servers->len == 0 && pr_text_line(&rest, &line);)
        if (pr_slice_eq_str(pr_slice_cut(line, ' ', &line), "nameserver"))
            pr_buf_add(servers, line);
    pr_buf_fini(&text);
}

static void gather(struct exam *x, const char *domain, bool direct, struct sender_facts *ret)
{
    struct api *api = &x->d->api;
    uint64_t timeout_ms = api->timeout_ms;
    pr_sender_facts(x->config, &(struct sender_mail){.domain = pr_slice_str(domain), .direct = direct}, &x->arena, ret);
    ret->ask = cli_dns_ask;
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
    cli_dns_fini(&x.dns); /* the connections may have used up its time */
    open_dns(&x);
    size_t doubts = d->bad + d->silent;
    if (direct ? machine || x.seen.nat : machine && !x.rehearsed)
        check_own_name(&x);
    pr_sender_sources(x.config, &(struct sender_mail){.all_pools = true, .direct = direct}, &x.arena, &all);
    complete(&x, &all);
    if ((machine || domain == NULL) && all.n_sources > 0)
        check_one(d, "reverse dns", &all, SENDER_NAME);
    if (domain != NULL)
        check_domain(&x, &facts);
    else if (x.rehearsed && direct)
        cli_doctor_find(d, "dkim", DOCTOR_WARNING, "postrider doctor --domain DOMAIN checks one that you send from",
                        "dkim.keys names no domain, so SPF, DKIM and DMARC are not checked");
    cli_dns_fini(&x.dns);
    pr_arena_fini(&x.arena);
    d->mail_fails = d->bad > bad;
    return d->bad + d->silent == doubts ? domain : NULL;
}
