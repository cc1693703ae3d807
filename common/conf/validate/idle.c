/* idle.c - warns about settings that have no effect, though each is right by itself. */
#include "common/conf/validate/check.h"
#include "common/mail/address.h"

/* Notes the senders or tenants of a pool. Those of an earlier pool use that one. */
static void check_owners(const struct conf_check *k, const struct pr_conf_pool *p, const char *path, char *const *names,
                         size_t n, struct pr_map *seen)
{
    const struct conf_origin *o = origin(k, path, p);
    for (size_t i = 0; i < n; i++) {
        const struct pr_conf_pool *first = pr_map_get_str(seen, pr_slice_str(names[i]));
        if (first == NULL)
            (void)pr_map_put_str(seen, pr_slice_str(names[i]), (void *)(uintptr_t)p);
        else if (first != p)
            conf_warning(k->report,
                         o == NULL || o->member_marks == NULL ? CONF_NO_MARK : o->member_marks[i],
                         "name it in one pool only", "mail of %s uses the pool %s already", names[i], first->name);
    }
}

/* Mail without a pool of its own uses the one with exactly this name. */
static void check_default_pool(const struct conf_check *k)
{
    const struct pr_conf_pool *similar = NULL;
    for (size_t i = 0; i < k->c->n_pools; i++) {
        const struct pr_conf_pool *p = &k->c->pools[i];
        if (p->name != NULL && strcmp(p->name, "default") == 0)
            return;
        if (p->name != NULL && pr_slice_ieq(pr_slice_str(p->name), PR_SLICE_LIT("default")))
            similar = p;
    }
    if (similar != NULL)
        conf_warning(k->report, place(k, "pools[].name", similar), "name: default",
                     "%s is a pool like others: the one for all other mail is called default", similar->name);
}

static void check_pools(const struct conf_check *k)
{
    struct pr_map senders, tenants, used;
    pr_map_init(&senders, 0);
    pr_map_init(&tenants, 0);
    pr_map_init(&used, 0);
    for (size_t i = 0; i < k->c->n_pools; i++) {
        const struct pr_conf_pool *p = &k->c->pools[i];
        if (p->name == NULL)
            continue; /* reported already */
        check_owners(k, p, "pools[].senders", p->senders, p->n_senders, &senders);
        check_owners(k, p, "pools[].tenants", p->tenants, p->n_tenants, &tenants);
        for (size_t j = 0; j < p->n_sources; j++) {
            struct pr_slice name;
            unsigned weight;
            if (pr_conf_pool_member(pr_slice_str(p->sources[j]), &name, &weight))
                (void)pr_map_put_str(&used, name, (void *)(uintptr_t)p);
        }
    }
    for (size_t i = 0; i < k->c->n_sources; i++) {
        const struct pr_conf_source *s = &k->c->sources[i];
        if (s->name != NULL && pr_map_get_str(&used, pr_slice_str(s->name)) == NULL)
            conf_warning(k->report, place(k, "sources[].name", s), "name it in the sources of a pool",
                         "no mail leaves from the source %s: it is in no pool", s->name);
    }
    pr_map_fini(&senders);
    pr_map_fini(&tenants);
    pr_map_fini(&used);
}

/* In a domain one word is rare, in the name of a provider it is the rule. */
static void check_provider_known(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->n_limits; i++) {
        const char *name = k->c->limits[i].destination;
        if (name != NULL && k->c->n_providers > 0 && strpbrk(name, "*.:[/") == NULL &&
            pr_config_provider_named(k->c, pr_slice_str(name)) == NULL)
            conf_warning(k->report, place(k, "limits[].destination", &k->c->limits[i]), "write it as in providers",
                         "no provider has the name %s: this entry is for a domain of that name", name);
    }
}

/* A provider is a destination itself only where some setting is about mail exchangers (site.h). */
static void check_provider_limits(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    bool sites = pr_conf_names_sites(c);
    for (size_t i = 0; i < c->n_limits && !sites; i++) {
        const char *name = c->limits[i].destination;
        const struct pr_conf_provider *p = name == NULL ? NULL : pr_config_provider_named(c, pr_slice_str(name));
        bool domain = false;
        for (size_t d = 0; p != NULL && d < p->n_domains; d++)
            domain = domain || strcmp(p->domains[d], name) == 0;
        if (p != NULL && !domain)
            conf_warning(k->report, place(k, "limits[].destination", &c->limits[i]),
                         "add an entry for \"mx:*\", or one for each domain",
                         "%s is a provider, whose domains share no limits: this entry has no effect", name);
    }
}

/* The first of two entries counts whose names are the same in another spelling. */
static void check_spelling(const struct conf_check *k, struct pr_map *seen, struct pr_slice name, const char *path, const void *element)
{
    const void *first = pr_map_get_str(seen, name);
    if (first == NULL) {
        (void)pr_map_put_str(seen, name, (void *)(uintptr_t)element);
        return;
    }
    struct pr_buf where = {0};
    pr_conf_mark_text(k->report, place(k, path, first), place(k, path, element), &where);
    conf_warning(k->report, place(k, path, element), "keep one of them", "the entry of %s means the same and takes precedence", pr_buf_cstr(&where));
    pr_buf_fini(&where);
}

static void check_names(const struct conf_check *k)
{
    struct pr_map seen;
    struct pr_buf name = {0};
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < k->c->ingress.auth.n_logins; i++) {
        const struct pr_conf_login *l = &k->c->ingress.auth.logins[i];
        if (l->login == NULL)
            continue;
        pr_buf_clear(&name);
        pr_mail_mailbox_normalize(pr_slice_str(l->login), &name);
        check_spelling(k, &seen, pr_buf_slice(&name), "ingress.auth.logins[].login", l);
    }
    for (size_t i = 0; i < k->c->ingress.n_rates; i++) {
        const struct pr_conf_ingress_rate *r = &k->c->ingress.rates[i];
        if (r->match == NULL || r->by == PR_RATE_CLIENT || r->by == PR_RATE_TENANT)
            continue;
        pr_buf_clear(&name);
        pr_buf_printf(&name, "\n%u %u ", r->of, r->by);
        if (r->by == PR_RATE_SENDER_DOMAIN)
            pr_mail_domain_normalize(pr_slice_str(r->match), &name);
        else
            pr_mail_mailbox_normalize(pr_slice_str(r->match), &name);
        check_spelling(k, &seen, pr_buf_slice(&name), "ingress.rates[].match", r);
    }
    pr_buf_fini(&name);
    pr_map_fini(&seen);
}

/* One message says it for all logins. */
static void check_senders(const struct conf_check *k)
{
    bool judged = k->c->ingress.auth.sender_login != PR_SENDER_LOGIN_OFF;
    for (unsigned stage = 0; stage < PR_ACCESS_LIST_NR; stage++)
        for (size_t i = 0; i < k->c->ingress.restrictions[stage].n; i++)
            judged = judged || k->c->ingress.restrictions[stage].rules[i].if_ == PR_IF_SENDER_LOGIN_MISMATCH;
    for (size_t i = 0; i < k->c->ingress.auth.n_logins && !judged; i++)
        if (k->c->ingress.auth.logins[i].n_senders > 0) {
            conf_warning(k->report, place(k, "ingress.auth.logins[].senders", &k->c->ingress.auth.logins[i]), "ingress.auth.sender_login: reject",
                         "a login may use any sender: nothing checks them");
            judged = true;
        }
}

/* The last one decides what the caller may do. */
static void check_tokens(const struct conf_check *k)
{
    struct pr_map seen;
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < k->c->admin.n_tokens; i++) {
        const struct pr_conf_token *t = &k->c->admin.tokens[i];
        if (t->name == NULL || t->token == NULL || pr_config_lacks(k->c, t))
            continue;
        const struct pr_conf_token *first = pr_map_get_str(&seen, pr_slice_str(t->token));
        if (first == NULL)
            (void)pr_map_put_str(&seen, pr_slice_str(t->token), (void *)(uintptr_t)t);
        else
            conf_warning(k->report, place(k, "admin.tokens[].token", t), "openssl rand -hex 24",
                         "it is the token of %s too: whoever has it counts as %s", first->name, t->name);
    }
    pr_map_fini(&seen);
}

void pr_conf_idle_check(const struct conf_check *k)
{
    check_pools(k);
    check_default_pool(k);
    check_provider_limits(k);
    check_provider_known(k);
    pr_conf_idle_sending_check(k);
    check_tokens(k);
    check_names(k);
    check_senders(k);
}
