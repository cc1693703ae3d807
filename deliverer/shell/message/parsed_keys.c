#include "deliverer/shell/message/parsed_keys.h"

#include "common/base/alloc.h"

struct entry {
    struct dlv_domain domain;
    unsigned refs;
    uint64_t revision;
    char texts[];
};

static void entry_unref(struct entry *e)
{
    if (--e->refs > 0)
        return;
    pr_dkim_key_free(e->domain.key);
    pr_free(e);
}

static void release(void *slot) { entry_unref(*(struct entry **)slot); }

static struct pr_slice copy_text(struct pr_slice text, char **at)
{
    struct pr_slice copy = pr_slice(*at, text.len);
    if (text.len > 0)
        memcpy(*at, text.ptr, text.len);
    *at += text.len;
    return copy;
}

static const struct cust_key *signing_key(const struct cust_domain *d)
{
    static const struct cust_key none = {.state = CUST_KEY_SIGNING};
    for (size_t i = 0; i < d->n_keys; i++)
        if (d->keys[i].state == CUST_KEY_SIGNING)
            return &d->keys[i];
    return &none;
}

/* before: NULL, or what was made of an earlier revision. */
static struct entry *entry_new(const struct cust_object *o, const struct entry *before)
{
    const struct cust_domain *d = &o->as_domain;
    const struct cust_key *key = signing_key(d);
    struct pr_slice path = d->checks[CUST_RECORD_RETURN_PATH].finding == CUST_GOOD ? d->return_path : pr_slice("", 0);
    struct entry *e = pr_calloc(1, sizeof *e + o->name.len + key->selector.len + path.len);
    char *at = e->texts;
    const char *why;
    e->refs = 1;
    e->revision = o->revision;
    e->domain.name = copy_text(o->name, &at);
    e->domain.selector = copy_text(key->selector, &at);
    e->domain.return_path = copy_text(path, &at);
    e->domain.fingerprint = pr_hash(key->record, pr_hash(key->selector, 0));
    if (before != NULL && before->domain.fingerprint == e->domain.fingerprint)
        e->domain.key = pr_dkim_key_ref(before->domain.key);
    if (e->domain.key == NULL && key->private_key.master == 0 && key->private_key.bytes.len > 0 &&
        pr_dkim_key_parse_published(key->private_key.bytes, &e->domain.key, &why) != 0)
        e->domain.key = NULL;
    return e;
}

const struct dlv_domain *dlv_parsed_keys_get(struct dlv_parsed_keys *k, const struct cust_object *domain,
                                             size_t keys_max)
{
    struct entry **slot = pr_lru_get(&k->by_name, domain->name);
    struct entry *e = slot == NULL ? NULL : *slot;
    if (e == NULL || e->revision != domain->revision || e->domain.key == NULL) {
        e = entry_new(domain, e);
        slot = pr_lru_add(&k->by_name, domain->name, sizeof(struct entry *));
        *slot = e;
        pr_lru_trim(&k->by_name, keys_max, NULL);
    }
    e->refs++;
    return &e->domain;
}

void dlv_domain_unref(const struct dlv_domain *domain)
{
    if (domain != NULL)
        entry_unref(pr_container_of(domain, struct entry, domain));
}

void dlv_parsed_keys_init(struct dlv_parsed_keys *k, uint64_t seed) { pr_lru_init(&k->by_name, seed, release); }

void dlv_parsed_keys_fini(struct dlv_parsed_keys *k) { pr_lru_clear(&k->by_name); }
