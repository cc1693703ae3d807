#include "deliverer/nexthop/published.h"

#include <stdlib.h>

#include "common/mail/address.h"

const char *const dlv_published_names[PR_TLSRPT_POLICY_NR] = {"", "dane", "mta-sts"};

static bool has_domain(const struct dlv_published *p)
{
    return p->lookup->route.by_mx && pr_mail_domain_valid(p->lookup->name, false);
}

/* Whoever forges the MX records can name a host with TLSA records of their own, so these must not replace a policy. */
static bool is_forgeable(const struct dlv_published *p) { return p->lookup->route.by_mx && !p->lookup->mx_secure; }

/* The policy is not fetched if TLSA records decide for all hosts. */
static bool needs_policy(const struct dlv_published *p)
{
    const struct dlv_route *r = &p->lookup->route;
    if (p->sts == NULL || !has_domain(p))
        return false;
    for (size_t i = 0; i < r->n_targets; i++)
        if (is_forgeable(p) || !dlv_tlsa_decides(p->tlsa[r->targets[i].host].state))
            return true;
    return r->failed;
}

static void one_less(struct dlv_published *p)
{
    if (--p->open > 0)
        return;
    p->asked_policy = needs_policy(p);
    p->policy.done = p->done;
    p->policy.data = p->data;
    if (p->asked_policy)
        dlv_sts_ask(p->sts, p->lookup->name, &p->policy);
    else
        p->done(p->data);
}

/* --- TLSA records (RFC 7672 2.2) --- */

static const char *name_of(const struct dlv_tlsa *t) { return t->of->lookup->route.hosts[t - t->of->tlsa].name; }

static int by_octets(const void *a, const void *b) { return pr_slice_cmp(*(const struct pr_slice *)a, *(const struct pr_slice *)b); }

static void keep_records(struct dlv_tlsa *t, const struct pr_dns_answer *a)
{
    t->state = DLV_TLSA_UNUSABLE;
    t->records = pr_arena_alloc(&t->of->arena, a->n * sizeof *t->records);
    for (t->n = 0; t->n < a->n; t->n++) {
        t->records[t->n] = pr_arena_dup(&t->of->arena, a->texts[t->n]);
        if (pr_tls_tlsa_usable(a->texts[t->n]))
            t->state = DLV_TLSA_USABLE;
    }
    qsort(t->records, t->n, sizeof *t->records, by_octets);
}

static void ask_tlsa(struct dlv_tlsa *t, const char *base);

static void on_tlsa(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct dlv_tlsa *t = data;
    (void)query_id;
    if (a->status == PR_DNS_TEMP) {
        t->state = DLV_TLSA_FAILED;
    } else if (a->status == PR_DNS_OK && a->secure) {
        keep_records(t, a);
    } else if (t->base != name_of(t)) {
        ask_tlsa(t, name_of(t));
        return;
    } else {
        t->state = a->secure ? DLV_TLSA_ABSENT : DLV_TLSA_UNSIGNED;
    }
    one_less(t->of);
}

static void ask_tlsa(struct dlv_tlsa *t, const char *base)
{
    const struct dlv_lookup *l = t->of->lookup;
    struct pr_buf name = {0};
    t->base = base;
    pr_buf_printf(&name, "_%u._tcp.%s", l->route.port, base);
    t->query = pr_resolver_records(l->resolver, PR_DNS_TLSA, pr_buf_slice(&name), on_tlsa, t);
    pr_buf_fini(&name);
}

/* A signed CNAME that leads into an unsigned zone: the host's own name may have records. */
static void on_cname(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct dlv_tlsa *t = data;
    (void)query_id;
    if (a->secure) {
        ask_tlsa(t, name_of(t));
        return;
    }
    t->state = a->status == PR_DNS_TEMP ? DLV_TLSA_FAILED : DLV_TLSA_UNSIGNED;
    one_less(t->of);
}

/* Unsigned zones are not asked, because some of their servers fail at questions for TLSA (RFC 7672 2.2.2). */
static void find_tlsa(struct dlv_published *p, size_t host)
{
    const struct dlv_lookup *l = p->lookup;
    struct dlv_tlsa *t = &p->tlsa[host];
    const char *alias = l->aliases[host];
    bool counts = !is_forgeable(p) || (p->unsigned_mx && p->settings->mode == PR_TLS_DANE);
    t->of = p;
    if (l->route.hosts[host].n_addrs == 0 || !counts || (!l->secure[host] && alias == NULL))
        return;
    p->open++;
    if (l->secure[host])
        ask_tlsa(t, alias != NULL ? alias : name_of(t));
    else
        t->query = pr_resolver_records(l->resolver, PR_DNS_CNAME, pr_slice_str(name_of(t)), on_cname, t);
}

static void on_report_record(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct dlv_published *p = data;
    (void)query_id;
    p->wants_reports = a->status == PR_DNS_TEMP || (a->status == PR_DNS_OK && pr_tlsrpt_record(a->texts, a->n, &p->report_to));
    one_less(p);
}

void dlv_published_start(struct dlv_published *p)
{
    p->open = 1;
    p->name = pr_arena_cstr(&p->arena, p->lookup->name);
    for (size_t i = 0; p->dane && i < p->lookup->route.n_hosts; i++)
        find_tlsa(p, i);
    if (p->reports && has_domain(p)) {
        struct pr_buf name = {0};
        pr_buf_printf(&name, PR_TLSRPT_RECORD "%.*s", PR_SLICE_ARG(p->lookup->name));
        p->open++;
        p->report_query = pr_resolver_records(p->lookup->resolver, PR_DNS_TXT, pr_buf_slice(&name), on_report_record, p);
        pr_buf_fini(&name);
    }
    one_less(p);
}

void dlv_published_fini(struct dlv_published *p)
{
    for (size_t i = 0; i < DLV_HOSTS_MAX; i++)
        if (p->tlsa[i].query != 0)
            pr_resolver_cancel(p->lookup->resolver, p->tlsa[i].query);
    if (p->report_query != 0)
        pr_resolver_cancel(p->lookup->resolver, p->report_query);
    dlv_sts_ask_fini(&p->policy);
    pr_buf_fini(&p->report_to);
    pr_arena_fini(&p->arena);
    memset(p, 0, sizeof *p);
}

/* --- what follows --- */

struct dlv_tls_choice dlv_published_choose(const struct dlv_published *p, size_t host)
{
    const struct dlv_sts_ask *a = &p->policy;
    bool named = a->state == DLV_STS_FOUND && pr_sts_allows(&a->policy, pr_slice_str(p->lookup->route.hosts[host].name));
    bool enforced = dlv_tls_binds(&(struct dlv_tls_facts){.sts = a->state, .sts_mode = a->policy.mode});
    enum dlv_tlsa_state tlsa = is_forgeable(p) && enforced ? DLV_TLSA_UNSIGNED : p->tlsa[host].state;
    return dlv_tls_choose(&(struct dlv_tls_facts){.mode = p->settings->mode, .mx_secure = p->lookup->mx_secure, .tlsa = tlsa,
                                                  .sts_asked = p->asked_policy, .sts = a->state, .sts_mode = a->policy.mode, .names_host = named,
                                                  .dns_failed = a->dns_failed, .fault = a->fault, .why = a->why});
}

bool dlv_published_binds(const struct dlv_published *p)
{
    for (size_t i = 0; i < DLV_HOSTS_MAX; i++)
        if (dlv_tls_binds(&(struct dlv_tls_facts){.tlsa = p->tlsa[i].state, .sts = p->policy.state, .sts_mode = p->policy.policy.mode}))
            return true;
    return false;
}

void dlv_published_expect(const struct dlv_published *p, size_t host, const struct dlv_tls_choice *c, char *names[3], struct pr_tls_to *to)
{
    const struct dlv_tlsa *t = &p->tlsa[host];
    const struct dlv_lookup *l = p->lookup;
    to->lenient = c->testing;
    if (c->mode != PR_TLS_DANE_ONLY)
        return;
    /* RFC 7672 3.2.2: with DANE-TA the certificate may name the domain too. */
    to->server_name = t->base;
    to->tlsa = t->records;
    to->n_tlsa = t->n;
    to->names = names;
    to->n_names = 0;
    names[to->n_names++] = (char *)(uintptr_t)t->base;
    names[to->n_names++] = p->name;
    if (l->mx_alias != NULL)
        names[to->n_names++] = l->mx_alias;
}

void dlv_published_lines(const struct dlv_published *p, size_t host, const struct dlv_tls_choice *c, struct pr_buf *out)
{
    const struct dlv_tlsa *t = &p->tlsa[host];
    if (c->by == PR_TLSRPT_STS && p->policy.state == DLV_STS_FOUND)
        pr_sts_lines(&p->policy.policy, '|', out);
    for (size_t i = 0; c->by == PR_TLSRPT_TLSA && i < t->n; i++) {
        pr_buf_str(out, i > 0 ? "|" : "");
        for (size_t k = 0; k < t->records[i].len; k++)
            pr_buf_printf(out, k < 3 ? "%u " : "%02X", (unsigned char)t->records[i].ptr[k]);
    }
}

enum pr_tlsrpt_result dlv_published_result(enum pr_tls_fault fault)
{
    static const enum pr_tlsrpt_result results[] = {
        [PR_TLS_FAULT_NONE] = PR_TLSRPT_SUCCESS,          [PR_TLS_FAULT_NAME] = PR_TLSRPT_HOST_MISMATCH, [PR_TLS_FAULT_EXPIRED] = PR_TLSRPT_EXPIRED,
        [PR_TLS_FAULT_UNTRUSTED] = PR_TLSRPT_NOT_TRUSTED, [PR_TLS_FAULT_TLSA] = PR_TLSRPT_TLSA_INVALID};
    return results[fault];
}
