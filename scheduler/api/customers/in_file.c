#include "scheduler/api/customers/in_file.h"

#include "common/auth/tokens.h"
#include "common/base/alloc.h"
#include "common/conf/consumers.h"
#include "common/conf/load.h"
#include "common/conf/receiving/principal.h"
#include "common/conf/tenant_terms.h"

void sched_in_file_fini(struct in_file *f)
{
    pr_tokens_unref(f->tokens);
    pr_map_fini(&f->domains);
    pr_arena_fini(&f->arena);
}

static const char *place(struct in_file *f, const char *path, const void *element)
{
    struct pr_buf text = {0};
    if (!pr_config_where(f->config, path, element, &text))
        pr_buf_str(&text, "the configuration");
    return pr_arena_take_cstr(&f->arena, &text);
}

/* ---- tenants ---- */

static const char *overrides(struct in_file *f, struct pr_slice tenant, struct cust_tenant *ret)
{
    struct pr_buf where = {0};
    return pr_config_tenant_overrides(f->config, tenant, ret, &where) ? pr_arena_take_cstr(&f->arena, &where) : NULL;
}

static const char *of_tenant(struct in_file *f, const struct pr_conf_tenant *t, struct cust_object *ret)
{
    ret->name = ret->tenant = pr_slice_str(t->name);
    const char *where = overrides(f, ret->name, &ret->as_tenant);
    return where != NULL ? where : "the configuration";
}

/* ---- domains ---- */

/* A domain may have several keys; the first stands for it. */
static const struct pr_conf_dkim_key *first_key(struct in_file *f, struct pr_slice domain)
{
    const struct pr_conf_dkim *dkim = &f->config->dkim;
    for (size_t i = dkim->n_keys; !f->has_domains && i-- > 0;)
        (void)pr_map_put_str(&f->domains, pr_slice_str(dkim->keys[i].domain), &dkim->keys[i]);
    f->has_domains = true;
    return pr_map_get_str(&f->domains, domain);
}

static const char *of_key(struct in_file *f, const struct pr_conf_dkim_key *key, struct cust_object *ret)
{
    ret->name = pr_slice_str(key->domain);
    return place(f, "dkim.keys[].domain", key);
}

/* ---- credentials ---- */

static size_t count_tokens(struct in_file *f)
{
    const char *path = f->config->ingress.http.tokens;
    char *why = NULL;
    if (!f->has_tokens && path != NULL && pr_tokens_load(path, &f->tokens, &why) != 0)
        f->tokens = NULL;
    f->has_tokens = true;
    pr_free(why);
    return f->tokens == NULL ? 0 : pr_tokens_count(f->tokens);
}

static void as_credential(struct in_file *f, const struct principal *p, struct cust_object *ret)
{
    enum mail_class class_ = pr_mail_class_named(p->marks.of[MAIL_MARK_CLASS]);
    struct pr_buf id = {0};
    pr_buf_printf(&id, "%s:%.*s", p->source == PRINCIPAL_USER ? "login" : "token", PR_SLICE_ARG(p->name));
    ret->name = pr_slice_str(pr_arena_take_cstr(&f->arena, &id));
    ret->tenant = p->marks.of[MAIL_MARK_TENANT];
    ret->as_credential = (struct cust_credential){
        .label = p->name, .may_send = true, .has_class = class_ != MAIL_CLASS_NR, .class_ = class_};
    if (p->rules)
        ret->as_credential.limits.denied_marks = ((p->may & 1U << MAIL_MARK_CLASS) == 0 ? CUST_MARK_CLASS : 0U) |
                                                 ((p->may & 1U << MAIL_MARK_CAMPAIGN) == 0 ? CUST_MARK_CAMPAIGN : 0U);
}

static const char *of_login(struct in_file *f, const struct pr_conf_login *login, struct cust_object *ret)
{
    const struct principal user = pr_config_user(f->config, pr_slice_str(login->login));
    as_credential(f, &user, ret);
    return place(f, "ingress.auth.logins[].login", login);
}

static const char *of_token(struct in_file *f, const struct principal *token, struct cust_object *ret)
{
    as_credential(f, token, ret);
    return f->config->ingress.http.tokens;
}

static const char *find_credential(struct in_file *f, struct pr_slice id, struct cust_object *ret)
{
    struct pr_slice name;
    struct pr_slice prefix = pr_slice_cut(id, ':', &name);
    const struct pr_conf_login *login = pr_slice_eq_str(prefix, "login") ? pr_config_login(f->config, name) : NULL;
    size_t n = pr_slice_eq_str(prefix, "token") ? count_tokens(f) : 0;
    for (size_t i = 0; i < n; i++)
        if (pr_slice_eq(pr_tokens_at(f->tokens, i)->name, name))
            return of_token(f, pr_tokens_at(f->tokens, i), ret);
    return login == NULL ? NULL : of_login(f, login, ret);
}

/* ---- webhooks ---- */

static const char *of_consumer(struct in_file *f, const struct pr_conf_consumer *k, struct cust_object *ret)
{
    struct cust_webhook *w = &ret->as_webhook;
    struct pr_buf url = {0};
    if (k->type != PR_CONSUMER_WEBHOOK)
        return NULL;
    pr_conf_consumer_target(f->config, k, &url);
    ret->name = pr_slice_str(k->name);
    ret->tenant = pr_slice_str(k->n_tenants == 1 ? k->tenants[0] : NULL);
    w->url = pr_slice_str(pr_arena_take_cstr(&f->arena, &url));
    w->format = k->webhook.format;
    w->batch_events = k->batch_events;
    w->secret.bytes =
        pr_slice_str(w->format == CUST_FORMAT_SENDGRID ? k->webhook.secret : NULL); /* for the public key */
    w->authorization.bytes =
        pr_slice_str(k->webhook.token != NULL || k->webhook.basic_auth != NULL ? "(hidden)" : NULL);
    w->kinds = pr_arena_alloc(&f->arena, (k->n_kinds + 1) * sizeof *w->kinds);
    for (; w->n_kinds < k->n_kinds; w->n_kinds++)
        w->kinds[w->n_kinds] = pr_slice_str(k->kinds[w->n_kinds]);
    return place(f, "events.consumers[].name", k);
}

/* ---- all ---- */

size_t sched_in_file_end(struct in_file *f, enum cust_kind kind)
{
    const struct pr_config *c = f->config;
    if (kind == CUST_CREDENTIAL)
        return c->ingress.auth.n_logins + count_tokens(f);
    if (kind == CUST_TENANT)
        return c->n_tenants;
    return kind == CUST_DOMAIN ? c->dkim.n_keys : kind == CUST_WEBHOOK ? c->events.n_consumers : 0;
}

static bool fits(struct pr_slice wanted, struct pr_slice tenant)
{
    return wanted.len == 0 || pr_slice_eq(wanted, tenant);
}

static const char *credential_at(struct in_file *f, size_t i, struct pr_slice tenant, struct cust_object *ret)
{
    const struct pr_conf_ingress *ingress = &f->config->ingress;
    if (i < ingress->auth.n_logins) {
        const struct pr_conf_login *login = &ingress->auth.logins[i];
        return fits(tenant, pr_slice_str(login->marks.tenant)) ? of_login(f, login, ret) : NULL;
    }
    const struct principal *token = pr_tokens_at(f->tokens, i - ingress->auth.n_logins);
    return fits(tenant, token->marks.of[MAIL_MARK_TENANT]) ? of_token(f, token, ret) : NULL;
}

const char *sched_in_file_at(struct in_file *f, enum cust_kind kind, size_t i, struct pr_slice tenant,
                             struct cust_object *ret)
{
    const struct pr_config *c = f->config;
    *ret = (struct cust_object){.kind = kind};
    if (kind == CUST_TENANT)
        return fits(tenant, pr_slice_str(c->tenants[i].name)) ? of_tenant(f, &c->tenants[i], ret) : NULL;
    if (kind == CUST_CREDENTIAL)
        return credential_at(f, i, tenant, ret);
    if (kind == CUST_DOMAIN) {
        const struct pr_conf_dkim_key *key = &c->dkim.keys[i];
        return tenant.len == 0 && first_key(f, pr_slice_str(key->domain)) == key ? of_key(f, key, ret) : NULL;
    }
    const char *where = of_consumer(f, &c->events.consumers[i], ret);
    return fits(tenant, ret->tenant) ? where : NULL;
}

const char *sched_in_file_find(struct in_file *f, enum cust_kind kind, struct pr_slice name, struct cust_object *ret)
{
    const struct pr_config *c = f->config;
    *ret = (struct cust_object){.kind = kind};
    if (kind == CUST_TENANT) {
        const struct pr_conf_tenant *t = pr_config_tenant_entry(c, name);
        return t != NULL ? of_tenant(f, t, ret) : NULL;
    }
    if (kind == CUST_CREDENTIAL)
        return find_credential(f, name, ret);
    if (kind == CUST_DOMAIN) {
        const struct pr_conf_dkim_key *key = first_key(f, name);
        return key == NULL ? NULL : of_key(f, key, ret);
    }
    for (size_t i = 0; kind == CUST_WEBHOOK && i < c->events.n_consumers; i++)
        if (pr_slice_eq(name, pr_slice_str(c->events.consumers[i].name)))
            return of_consumer(f, &c->events.consumers[i], ret);
    return NULL;
}

const char *sched_in_file_shadow(struct in_file *f, const struct cust_object *o)
{
    struct cust_object unused;
    return o->kind == CUST_TENANT ? overrides(f, o->name, &unused.as_tenant)
                                  : sched_in_file_find(f, o->kind, o->name, &unused);
}
