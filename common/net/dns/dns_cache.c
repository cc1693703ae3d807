#include "common/net/dns/dns_cache.h"

#include <string.h>

#include "common/base/alloc.h"

static struct pr_dns_mx *copy_mx(const struct pr_dns_mx *mx, size_t n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += strlen(mx[i].host) + 1;
    struct pr_dns_mx *copy = pr_malloc(n * sizeof *copy + bytes);
    char *names = (char *)(copy + n);
    for (size_t i = 0; i < n; i++) {
        size_t len = strlen(mx[i].host) + 1;
        memcpy(names, mx[i].host, len);
        copy[i] = (struct pr_dns_mx){.preference = mx[i].preference, .host = names};
        names += len;
    }
    return copy;
}

static struct pr_slice *copy_texts(const struct pr_slice *texts, size_t n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += texts[i].len;
    struct pr_slice *copy = pr_malloc(n * sizeof *copy + bytes);
    char *at = (char *)(copy + n);
    for (size_t i = 0; i < n; i++) {
        memcpy(at, texts[i].ptr, texts[i].len);
        copy[i] = pr_slice(at, texts[i].len);
        at += texts[i].len;
    }
    return copy;
}

struct dns_record *pr_dns_record_new(const struct pr_dns_reply *reply, enum pr_dns_type type, uint64_t expires_ms)
{
    struct dns_record *r = pr_new(struct dns_record);
    r->refs = 1;
    r->status = reply->status;
    r->error = reply->error;
    r->expires_ms = expires_ms;
    r->n = reply->n;
    r->alias = reply->alias[0] == '\0' ? NULL : pr_strdup(reply->alias);
    if (reply->n > 0 && (type == PR_DNS_MX || type == PR_DNS_NS || type == PR_DNS_PTR || type == PR_DNS_SOA || type == PR_DNS_CNAME))
        r->mx = copy_mx(reply->mx, reply->n);
    else if (reply->n > 0 && (type == PR_DNS_TXT || type == PR_DNS_TLSA))
        r->texts = copy_texts(reply->texts, reply->n);
    else if (reply->n > 0)
        r->addrs = pr_memdup(reply->addrs, reply->n * sizeof *reply->addrs);
    return r;
}

struct dns_record *pr_dns_record_ref(struct dns_record *r)
{
    r->refs++;
    return r;
}

void pr_dns_record_unref(struct dns_record *r)
{
    if (r == NULL || --r->refs > 0)
        return;
    pr_free(r->alias);
    pr_free(r->mx);
    pr_free(r->addrs);
    pr_free(r->texts);
    pr_free(r);
}

static void release(void *entry) { pr_dns_record_unref(*(struct dns_record **)entry); }

void pr_dns_cache_init(struct dns_cache *c, size_t max, uint64_t seed)
{
    pr_lru_init(&c->records, seed, release);
    c->max = max;
}

void pr_dns_cache_fini(struct dns_cache *c)
{
    pr_lru_clear(&c->records);
}

struct dns_record *pr_dns_cache_get(struct dns_cache *c, struct pr_slice key, uint64_t now_ms)
{
    struct dns_record **e = pr_lru_get(&c->records, key);
    if (e != NULL && (*e)->expires_ms > now_ms)
        return *e;
    pr_lru_remove(&c->records, e);
    return NULL;
}

void pr_dns_cache_del(struct dns_cache *c, struct pr_slice key)
{
    pr_lru_remove(&c->records, pr_lru_peek(&c->records, key));
}

void pr_dns_cache_put(struct dns_cache *c, struct pr_slice key, struct dns_record *r)
{
    struct dns_record **e = pr_lru_add(&c->records, key, sizeof *e);
    *e = pr_dns_record_ref(r);
    pr_lru_trim(&c->records, c->max, NULL);
}
