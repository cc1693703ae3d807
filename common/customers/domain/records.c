#include "common/customers/domain/records.h"

#include "common/base/alloc.h"
#include "common/conf/tenant_terms.h"
#include "common/customers/domain/keys.h"
#include "common/delivery/sender/facts.h"
#include "common/delivery/sender/record_list.h"

enum { RECORDS_MAX = CUST_KEYS_MAX + 6 };

static void add_source(struct sender_source *all, size_t *n, const struct sender_source *source)
{
    for (size_t i = 0; i < *n; i++)
        if (IN6_ARE_ADDR_EQUAL(&all[i].addr, &source->addr))
            return;
    if (!source->private && *n <= DOMAIN_ADDRESSES_MAX)
        all[(*n)++] = *source;
}

static void find_sources(const struct pr_config *c, const struct cust_object *domain, const struct cust_tenant *tenant,
                         struct pr_arena *arena, struct domain_wanted *w)
{
    struct sender_source *all = pr_arena_alloc(arena, (DOMAIN_ADDRESSES_MAX + 1) * sizeof *all);
    for (size_t i = 0; i < (tenant == NULL ? 1 : MAIL_CLASS_NR); i++) {
        struct sender_mail mail = {
            .domain = domain->name, .tenant = domain->tenant, .sources_max = 4 * DOMAIN_ADDRESSES_MAX};
        struct sender_facts facts;
        if (tenant != NULL)
            mail.pool = pr_config_tenant_pool(c, domain->tenant, domain->name, mail.pool, tenant->pool[i]);
        pr_sender_sources(c, &mail, arena, &facts);
        for (size_t j = 0; j < facts.n_sources; j++)
            add_source(all, &w->n_sources, &facts.sources[j]);
    }
    w->sources = all;
}

void pr_domain_wanted(const struct pr_config *c, const struct cust_object *domain, const struct cust_tenant *tenant,
                      struct pr_arena *arena, struct domain_wanted *ret)
{
    const struct pr_conf_sending_domains *how = &c->customers.domains;
    const char *include = how->spf_include != NULL ? how->spf_include : c->feedback.verp.domain;
    struct pr_buf terms = {0};
    *ret = (struct domain_wanted){.mx = pr_sender_mx(c)};
    find_sources(c, domain, tenant, arena, ret);
    if (include != NULL || ret->n_sources > DOMAIN_ADDRESSES_MAX)
        pr_buf_printf(&terms, "include:%s", include != NULL ? include : ret->mx);
    else if (ret->n_sources == 0)
        pr_buf_printf(&terms, "a:%s", ret->mx);
    else
        for (size_t i = 0; i < ret->n_sources; i++)
            pr_buf_printf(&terms, "%sip%d:%s", i == 0 ? "" : " ", IN6_IS_ADDR_V4MAPPED(&ret->sources[i].addr) ? 4 : 6,
                          ret->sources[i].address);
    ret->spf_terms = pr_arena_take(arena, &terms);
}

struct domain_record pr_domain_key_record(const struct cust_object *domain, const struct cust_key *key,
                                          struct pr_arena *arena)
{
    const struct cust_domain *d = &domain->as_domain;
    bool delegated = pr_domain_is_delegated(d, key->selector);
    struct domain_record r = {
        .purpose = CUST_RECORD_DKIM,
        .type = delegated ? "CNAME" : "TXT",
        .name = pr_domain_key_name(domain, key->selector, arena),
        .value =
            delegated ? pr_arena_format(arena, "%s.", pr_domain_key_target(d, key->selector, arena).ptr) : key->record,
        .required = key->state == CUST_KEY_SIGNING};
    if (key->state == CUST_KEY_SIGNING) {
        r.finding = d->checks[CUST_RECORD_DKIM].finding;
        r.text = d->checks[CUST_RECORD_DKIM].text;
    } else if (key->state == CUST_KEY_NEXT) {
        r.finding = key->published.ms != 0 ? CUST_GOOD : CUST_MISSING;
    }
    return r;
}

static size_t list_keys(const struct cust_object *domain, struct pr_arena *arena, struct domain_record *out)
{
    static const enum cust_key_state order[] = {CUST_KEY_SIGNING, CUST_KEY_NEXT, CUST_KEY_RETIRED};
    const struct cust_domain *d = &domain->as_domain;
    size_t n = 0;
    for (size_t s = 0; s < PR_ARRAY_LEN(order); s++)
        for (size_t i = 0; i < d->n_keys; i++)
            if (d->keys[i].state == order[s])
                out[n++] = pr_domain_key_record(domain, &d->keys[i], arena);
    for (size_t s = 0; s < PR_ARRAY_LEN(pr_domain_delegated_selectors) && d->delegation.len > 0; s++) {
        struct cust_key idle = {.selector = pr_slice_str(pr_domain_delegated_selectors[s]), .state = CUST_KEY_RETIRED};
        bool listed = false;
        for (size_t i = 0; i < d->n_keys; i++)
            listed = listed || pr_slice_eq(d->keys[i].selector, idle.selector);
        if (!listed)
            out[n++] = pr_domain_key_record(domain, &idle, arena);
    }
    return n;
}

static struct domain_record record(const struct cust_domain *d, enum cust_record purpose, const struct sender_record *r)
{
    const struct cust_check *check = &d->checks[purpose];
    size_t at =
        strcmp(r->type, "TXT") == 0 ? pr_slice_find_slice(check->text, PR_SLICE_LIT(DOMAIN_PROPOSAL)) : SIZE_MAX;
    struct pr_slice value =
        at == SIZE_MAX ? pr_slice_str(r->value) : pr_slice_from(check->text, at + strlen(DOMAIN_PROPOSAL));
    return (struct domain_record){purpose, r->type, pr_slice_str(r->name), value, false, check->finding, check->text};
}

size_t pr_domain_records(const struct pr_config *c, const struct cust_object *domain, const struct cust_tenant *tenant,
                         struct pr_arena *arena, struct domain_record **ret)
{
    const struct cust_domain *d = &domain->as_domain;
    struct domain_record *out = pr_arena_alloc(arena, RECORDS_MAX * sizeof *out);
    struct domain_wanted w;
    pr_domain_wanted(c, domain, tenant, arena, &w);
    static const enum cust_record purposes[SENDER_RECORD_NR] = {CUST_RECORD_RETURN_PATH, CUST_RECORD_RETURN_PATH,
                                                                CUST_RECORD_SPF, CUST_RECORD_DMARC};
    const struct sender_plan plan = {.domain = pr_arena_cstr(arena, domain->name),
                                     .return_path = pr_arena_cstr(arena, d->return_path),
                                     .spf_terms = pr_arena_cstr(arena, w.spf_terms)};
    struct sender_record list[SENDER_RECORD_NR];
    pr_sender_records(c, &plan, arena, list);
    size_t n = list_keys(domain, arena, out);
    for (size_t i = 0; i < SENDER_RECORD_NR; i++)
        out[n++] = record(d, purposes[i], &list[i]);
    *ret = out;
    return n;
}
