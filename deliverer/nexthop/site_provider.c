#include "deliverer/nexthop/site_provider.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"

static struct pr_slice host_of(const struct dlv_site_provider *p)
{
    struct pr_slice hosts[PR_DNS_RECORDS_MAX];
    dlv_exchangers_list(p->exchangers, hosts);
    return hosts[p->at];
}

static void go_on(struct dlv_site_provider *p);

static void on_addr(void *data, uint64_t query_id, const struct pr_dns_answer *a)
{
    struct dlv_site_provider *p = data;
    (void)query_id;
    p->candidates &= pr_config_providers_of_host(p->config, host_of(p), a->addrs, a->status == PR_DNS_OK ? a->n : 0);
    p->ttl_s = PR_MIN(p->ttl_s, a->status == PR_DNS_TEMP ? 0 : a->ttl_s);
    p->at++;
    go_on(p);
}

/* One after the other: most sites are known to have no provider after the first. */
static void go_on(struct dlv_site_provider *p)
{
    if (p->candidates != 0 && p->at < p->exchangers->n) {
        (void)pr_resolver_addr(p->resolver, host_of(p), AF_UNSPEC, on_addr, p);
        return;
    }
    p->found = p->candidates == 0 ? NULL : &p->config->providers[__builtin_ctz(p->candidates)];
    p->done(p->data);
}

void dlv_site_provider_find(struct dlv_site_provider *p, struct pr_config *c, struct pr_resolver *resolver, const struct dlv_exchangers *e,
                            void (*done)(void *data), void *data)
{
    *p = (struct dlv_site_provider){.ttl_s = e->ttl_s, .config = pr_config_ref(c), .resolver = resolver, .exchangers = e,
                                    .candidates = e->n > 0 && pr_config_has_networks(c) ? UINT32_MAX : 0, .done = done, .data = data};
    go_on(p);
}

void dlv_site_provider_fini(struct dlv_site_provider *p) { pr_config_unref(p->config); }
