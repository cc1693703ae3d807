#include "common/customers/copy.h"

/* Without memory it only counts. */
struct copying {
    char *memory;
    size_t used;
};

static void take(struct copying *c, struct pr_slice *text)
{
    if (c->memory != NULL && text->len > 0)
        text->ptr = memcpy(c->memory + c->used, text->ptr, text->len);
    else if (c->memory != NULL)
        text->ptr = "";
    c->used += text->len;
}

static void take_domain(struct copying *c, struct cust_domain *d)
{
    take(c, &d->return_path);
    take(c, &d->delegation);
    for (size_t i = 0; i < d->n_keys; i++) {
        take(c, &d->keys[i].selector);
        take(c, &d->keys[i].record);
        take(c, &d->keys[i].private_key.bytes);
    }
    for (size_t i = 0; i < CUST_RECORD_NR; i++)
        take(c, &d->checks[i].text);
}

/* The array comes first, where the memory is still aligned. */
static void take_webhook(struct copying *c, struct cust_webhook *w)
{
    size_t size = w->n_kinds * sizeof *w->kinds;
    if (c->memory != NULL && size > 0)
        w->kinds = memcpy(c->memory + c->used, w->kinds, size);
    c->used += size;
    for (size_t i = 0; i < w->n_kinds; i++)
        take(c, &w->kinds[i]);
    take(c, &w->url);
    take(c, &w->secret.bytes);
    take(c, &w->previous_secret.bytes);
    take(c, &w->authorization.bytes);
}

static void take_template(struct copying *c, struct cust_template *t)
{
    take(c, &t->subject);
    take(c, &t->text);
    take(c, &t->html);
}

static void take_list(struct copying *c, struct cust_list *l)
{
    struct pr_slice *const texts[] = {&l->title, &l->description, &l->logo, &l->colour, &l->done_url, &l->others};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        take(c, texts[i]);
}

static size_t take_all(struct cust_object *o, void *memory)
{
    struct copying c = {memory, sizeof *o};
    if (o->kind == CUST_WEBHOOK)
        take_webhook(&c, &o->as_webhook);
    else if (o->kind == CUST_DOMAIN)
        take_domain(&c, &o->as_domain);
    else if (o->kind == CUST_CREDENTIAL)
        take(&c, &o->as_credential.label);
    else if (o->kind == CUST_TEMPLATE)
        take_template(&c, &o->as_template);
    else if (o->kind == CUST_LIST)
        take_list(&c, &o->as_list);
    else
        take(&c, &o->as_tenant.link_host);
    for (size_t i = 0; o->kind == CUST_TENANT && i < MAIL_CLASS_NR; i++)
        take(&c, &o->as_tenant.pool[i]);
    take(&c, &o->name);
    take(&c, &o->tenant);
    take(&c, &o->applied_by);
    return c.used;
}

size_t pr_cust_size(const struct cust_object *o)
{
    struct cust_object counted = *o;
    return take_all(&counted, NULL);
}

struct cust_object *pr_cust_copy_to(const struct cust_object *o, void *memory)
{
    struct cust_object *copy = memory;
    *copy = *o;
    (void)take_all(copy, memory);
    return copy;
}
