#include "deliverer/shell/checkup/own_names.h"

#include "common/base/scan.h"
#include "common/conf/feedback.h"
#include "common/conf/networks.h"
#include "common/conf/parse/value.h"
#include "common/delivery/sender/facts.h"
#include "common/delivery/sender/record_list.h"
#include "common/sys/ip_text.h"
#include "deliverer/shell/checkup/link_visit.h"

enum { DNS_MS = 30000, SOURCE_MS = 1000, VISIT_MS = 10000 };

/* ---- which names ---- */

/* RFC 2606, 6761, 6762 and 8375, and what private networks commonly use. */
static bool is_public(const char *name)
{
    static const char *const reserved[] = {"test",        "example",     "invalid",     "localhost",  "local",
                                           "localdomain", "internal",    "lan",         "home",       "corp",
                                           "home.arpa",   "example.com", "example.net", "example.org"};
    for (size_t i = 0; i < PR_ARRAY_LEN(reserved); i++)
        if (pr_domain_within(pr_slice_str(name), pr_slice_str(reserved[i])))
            return false;
    return strchr(name, '.') != NULL;
}

static bool has_local_servers(const struct pr_config *c)
{
    for (size_t i = 0; i < c->delivery.n_dns_servers; i++) {
        const struct pr_slice server = pr_slice_str(c->delivery.dns_servers[i]);
        if (!pr_slice_starts(server, PR_SLICE_LIT("127.")) && !pr_slice_starts(server, PR_SLICE_LIT("[::1]")))
            return false;
    }
    return c->delivery.n_dns_servers > 0;
}

static const char *ehlo_of(const struct pr_config *c)
{
    return c->delivery.ehlo != NULL ? c->delivery.ehlo : c->hostname;
}

static void add_name(const struct pr_config *c, struct own_name name, struct own_name *all, size_t *n)
{
    struct in6_addr unused;
    bool is_name = name.name != NULL && name.name[0] != '[' && !pr_conf_parse_address(pr_slice_str(name.name), &unused);
    if (is_name && (is_public(name.name) || has_local_servers(c)))
        all[(*n)++] = name;
}

size_t dlv_own_names(const struct pr_config *c, struct pr_arena *arena, struct own_name **ret)
{
    struct own_name *all = *ret = pr_arena_alloc(arena, (OWN_DOMAIN + c->dkim.n_keys) * sizeof *all);
    const bool relayed = pr_sender_relay(c) != NULL;
    size_t n = 0;
    if (!relayed)
        add_name(c, (struct own_name){OWN_HOST, ehlo_of(c), "", NULL}, all, &n);
    add_name(c, (struct own_name){OWN_RETURN_PATH, pr_sender_own_plan(c, "", relayed).return_path, "", NULL}, all, &n);
    if (pr_config_makes_links(c)) {
        const char *host = pr_arena_cstr(arena, dlv_link_host(c->feedback.unsubscribe.url));
        add_name(c, (struct own_name){OWN_LINK, host, "", NULL}, all, &n);
    }
    for (size_t i = 0; i < c->dkim.n_keys; i++) {
        const struct pr_conf_dkim_key *key = &c->dkim.keys[i];
        add_name(c, (struct own_name){OWN_DOMAIN, pr_sender_signing_domain(key, NULL), key->domain, NULL}, all, &n);
    }
    return n;
}

/* ---- the name servers ---- */

static void open_dns(const struct own_checker *k, struct pr_blocking_dns *ret)
{
    pr_blocking_dns_init(ret, k->servers.ptr, DNS_MS + SOURCE_MS * (uint64_t)k->config->n_sources);
    ret->stop = k->stop;
}

/* Servers that do not know "com" are private, or deny every name. */
bool dlv_own_begin(struct own_checker *k)
{
    const struct pr_config *c = k->config;
    struct pr_blocking_dns dns;
    pr_buf_clear(&k->servers);
    for (size_t i = 0; i < c->delivery.n_dns_servers; i++)
        pr_buf_printf(&k->servers, "%s%s", i == 0 ? "" : ",", c->delivery.dns_servers[i]);
    (void)pr_buf_cstr(&k->servers);
    open_dns(k, &dns);
    const struct policy_answer *com = pr_blocking_dns_ask(&dns, POLICY_SOA, PR_SLICE_LIT("com"));
    k->knows_com = com->n > 0;
    k->knew_com = k->knew_com || k->knows_com;
    const bool works = k->knows_com || (!k->knew_com && com->status != POLICY_FAILED);
    if (works && k->servers.len == 0 && is_public(c->hostname) &&
        pr_sender_is_from_hosts_file(pr_blocking_dns_ask(&dns, POLICY_A, pr_slice_str(c->hostname))))
        pr_blocking_dns_upstream(&k->servers);
    pr_blocking_dns_fini(&dns);
    return works;
}

/* ---- one check ---- */

struct look {
    const struct pr_config *config;
    const struct own_name *name;
    struct pr_blocking_dns dns;
    struct pr_arena *arena;
    bool is_sure;  /* the name is public, and the name servers know the world */
    bool relayed;  /* the relay may replace the envelope sender */
    bool is_guess; /* receivers do not see the address that is checked */
    struct own_result *result;
};

static const struct policy_answer *ask(void *data, enum policy_type type, struct pr_slice name)
{
    struct look *l = data;
    const struct policy_answer *a = pr_blocking_dns_ask(&l->dns, type, name);
    l->result->incomplete = l->result->incomplete || a->status == POLICY_FAILED;
    return a;
}

static bool is_ignored(const struct look *l, enum sender_check check)
{
    static const enum pr_fault faults[SENDER_CHECK_NR] = {
        [SENDER_DOMAIN] = PR_FAULT_DOMAIN, [SENDER_REPLIES] = PR_FAULT_DOMAIN,  [SENDER_SOURCE] = PR_FAULT_SPF,
        [SENDER_SPF] = PR_FAULT_SPF,       [SENDER_COVERED] = PR_FAULT_SPF,     [SENDER_DKIM] = PR_FAULT_DKIM,
        [SENDER_DMARC] = PR_FAULT_DMARC,   [SENDER_ALIGNMENT] = PR_FAULT_DMARC, [SENDER_NAME] = PR_FAULT_NAMES};
    const enum pr_fault fault = l->name->kind == OWN_LINK ? PR_FAULT_UNSUBSCRIBE : faults[check];
    return l->name->url == NULL && l->config->ingress.faults[fault] == PR_FAULT_IGNORE;
}

static enum own_state state_of(const struct look *l, const struct sender_finding *f)
{
    if (f->unanswered || (f->mild && l->result->incomplete))
        return OWN_UNANSWERED;
    if (f->verdict != SENDER_BAD)
        return OWN_GOOD;
    bool of_address = f->check == SENDER_COVERED || f->check == SENDER_NAME;
    bool may_be_meant = f->mild || f->check == SENDER_ALIGNMENT || (l->relayed && f->check == SENDER_SPF) ||
                        (l->is_guess && of_address);
    return l->is_sure && !may_be_meant ? OWN_BAD : OWN_DOUBTFUL;
}

static void on_finding(void *data, const char *path, const struct sender_finding *f)
{
    struct look *l = data;
    const bool of_another = l->name->kind == OWN_DOMAIN && (path != NULL || f->check == SENDER_NAME);
    const enum own_state state = state_of(l, f);
    if (of_another || is_ignored(l, f->check) || state <= l->result->of[f->check].state)
        return;
    l->result->of[f->check].state = state;
    l->result->of[f->check].text =
        pr_arena_printf(l->arena, "%s%s%s", f->text, f->advice == NULL ? "" : "; ", f->advice == NULL ? "" : f->advice);
}

/* Where the address that receivers see is unknown, the one of our name is the most likely. */
static void guess_source(struct look *l, struct sender_facts *facts)
{
    if (facts->relay != NULL || l->config->n_sources > 0 || (!is_public(facts->ehlo) && !has_local_servers(l->config)))
        return;
    const struct policy_answer *a = ask(l, POLICY_A, pr_slice_str(facts->ehlo));
    if (a->n == 0 || pr_sender_is_from_hosts_file(a))
        return;
    struct sender_source *s = pr_arena_alloc(l->arena, sizeof *s);
    const char *address = pr_ip_text(a->addrs, pr_arena_alloc(l->arena, INET6_ADDRSTRLEN));
    *s = (struct sender_source){"", address, facts->ehlo, a->addrs[0], false};
    facts->sources = s;
    facts->n_sources = 1;
    l->is_guess = !is_public(facts->ehlo) || pr_conf_is_private(&(struct pr_cidr){.net = s->addr, .prefix = 128});
}

static void gather(struct look *l, struct sender_facts *ret)
{
    const struct own_name *n = l->name;
    if (n->kind == OWN_DOMAIN) {
        /* The keys of a pattern are those of any name that it matches. */
        const struct pr_slice from = pr_arena_format(l->arena, "%s%s", n->pattern[0] == '.' ? "any" : "", n->pattern);
        pr_sender_facts(l->config, &(struct sender_mail){.domain = from, .keys_elsewhere = true}, l->arena, ret);
    } else {
        pr_sender_sources(l->config, &(struct sender_mail){.all_pools = true}, l->arena, ret);
    }
    ret->domain = pr_slice_str(n->name);
    ret->ask = ask;
    ret->data = l;
    l->relayed = ret->relay != NULL;
    guess_source(l, ret);
}

static void check_records(struct look *l)
{
    const struct sender_listener to = {on_finding, l};
    struct sender_facts facts;
    struct sender_report report = {.n = 0};
    gather(l, &facts);
    if (l->name->kind == OWN_DOMAIN)
        (void)pr_sender_check_own_domain(l->config, facts, to);
    else if (l->name->kind == OWN_RETURN_PATH)
        (void)pr_sender_check_return_path(l->config, facts, to);
    else
        pr_sender_check_record(&facts, SENDER_NAME, &report);
    for (size_t i = 0; i < report.n; i++)
        on_finding(l, NULL, &report.findings[i]);
    pr_sender_report_fini(&report);
}

void dlv_own_check(const struct own_checker *k, const struct own_name *n, struct pr_arena *arena,
                   struct own_result *ret)
{
    struct look l = {.config = k->config, .name = n, .arena = arena, .result = ret};
    *ret = (struct own_result){.incomplete = false};
    l.is_sure = k->knows_com && is_public(n->name);
    open_dns(k, &l.dns);
    if (n->kind != OWN_LINK)
        check_records(&l);
    else if (!is_ignored(&l, SENDER_DOMAIN))
        dlv_link_visit(
            &(struct dlv_link_visit){k->config, &l.dns, VISIT_MS, !is_public(n->name), {on_finding, &l}, n->url});
    pr_blocking_dns_fini(&l.dns);
}
