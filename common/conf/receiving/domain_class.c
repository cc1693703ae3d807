#include "common/conf/receiving/domain_class.h"

#include "common/base/scan.h"
#include "common/conf/impl.h"
#include "common/mail/address.h"

/* Of the longest parent domain that is looked up: a client must not cause a query for each of 127 labels. */
enum { PARENT_LABELS_MAX = 8 };

/* The aliases may name thousands of them. */
static bool is_virtual(const struct pr_config *c, struct pr_slice domain)
{
    struct pr_buf name = {0};
    if (c->rewrite.n_virtual_domains == 0)
        return false;
    pr_mail_domain_normalize(domain, &name);
    bool is = (uintptr_t)pr_conf_most_specific(&conf_impl(c)->roles, pr_buf_slice(&name)) == MAIL_DOMAIN_VIRTUAL;
    pr_buf_fini(&name);
    return is;
}

enum pr_domain_class pr_conf_domain_class(const struct pr_config *c, const struct pr_virtual *virtuals,
                                          struct pr_slice domain)
{
    if (pr_conf_owns(c, domain))
        return PR_DOMAIN_OWN;
    if (virtuals != NULL ? pr_virtual_has(virtuals, domain) : is_virtual(c, domain))
        return PR_DOMAIN_ALIAS;
    return pr_conf_domain_listed(domain, c->ingress.relay_domains, c->ingress.n_relay_domains) ? PR_DOMAIN_RELAY
                                                                                               : PR_DOMAIN_FOREIGN;
}

static bool parent_query(const struct pr_config *c, struct pr_slice domain, size_t i, struct pr_domain_query *ret)
{
    const struct pr_conf_names *tables = &c->ingress.relay_domain_tables;
    size_t dot = pr_conf_matches_subdomains(c, "relay_domain_tables") ? 1 : 0;
    for (size_t t = 0; t < tables->n; t++) {
        size_t at = domain.len, parents = pr_conf_table_takes_parts(c, tables->names[t]) ? PARENT_LABELS_MAX : 0;
        for (; parents > 0 && (at = pr_slice_rfind(pr_slice_head(domain, at), '.')) != SIZE_MAX; parents--, i--)
            if (i == 0) {
                *ret = (struct pr_domain_query){pr_slice_str(tables->names[t]), pr_slice_from(domain, at + dot),
                                                PR_DOMAIN_RELAY};
                return true;
            }
    }
    return false;
}

bool pr_conf_domain_query(const struct pr_config *c, struct pr_slice domain, size_t i, struct pr_domain_query *ret)
{
    const struct pr_conf_names tables[] = {
        [PR_DOMAIN_HOSTED] = {c->ingress.hosted.tables, c->ingress.hosted.n_tables},
        [PR_DOMAIN_ALIAS] = c->ingress.alias_domain_tables,
        [PR_DOMAIN_RELAY] = c->ingress.relay_domain_tables,
    };
    for (unsigned class_ = PR_DOMAIN_HOSTED; class_ <= PR_DOMAIN_RELAY; class_++) {
        if (i < tables[class_].n) {
            *ret =
                (struct pr_domain_query){pr_slice_str(tables[class_].names[i]), domain, (enum pr_domain_class)class_};
            return true;
        }
        i -= tables[class_].n;
    }
    return parent_query(c, domain, i, ret);
}

bool pr_conf_has_domain_tables(const struct pr_config *c)
{
    return c->ingress.hosted.n_tables + c->ingress.alias_domain_tables.n + c->ingress.relay_domain_tables.n > 0;
}

bool pr_conf_matches_subdomains(const struct pr_config *c, const char *tables)
{
    return pr_name_listed(pr_slice_str(tables), c->ingress.match_subdomains.names, c->ingress.match_subdomains.n);
}

enum pr_table_type pr_conf_table_type(const struct pr_config *c, const char *table)
{
    for (size_t i = 0; i < c->n_tables; i++)
        if (c->tables[i].name != NULL && strcmp(c->tables[i].name, table) == 0)
            return c->tables[i].type;
    return PR_TABLE_INLINE;
}

bool pr_conf_table_takes_parts(const struct pr_config *c, const char *table)
{
    const struct pr_conf_table *t = pr_config_table(c, pr_slice_str(table));
    return t == NULL || (!t->whole_keys && t->type != PR_TABLE_CIDR);
}
