#include "scheduler/storage/store/table.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

void pr_store_table_init(struct table *t) { memset(t, 0, sizeof *t); }

static char *node_key(const struct table_node *n)
{
    return (char *)(uintptr_t)(const void *)(n->next + 2 * (size_t)n->levels);
}

/* The node before it on each level; NULL: the head. */
static struct table_node **node_prev(struct table_node *n) { return n->next + n->levels; }

static char *node_room(const struct table_node *n)
{
    return node_key(n) + n->key_len;
}

struct pr_shared *pr_store_table_shared(const struct table_node *n)
{
    struct pr_shared *s = NULL;
    if (n->shared)
        memcpy(&s, node_room(n), sizeof s);
    return s;
}

/* Frees a value that is outside the node. */
static void value_free(struct table_node *n)
{
    if (n->shared)
        pr_shared_unref(pr_store_table_shared(n));
    else if (n->value != node_room(n))
        pr_free(n->value);
    n->shared = false;
}

static void node_free(struct table_node *n)
{
    value_free(n);
    pr_free(n);
}

void pr_store_table_fini(struct table *t)
{
    struct table_node *n = t->head[0];
    while (n != NULL) {
        struct table_node *next = n->next[0];
        node_free(n);
        n = next;
    }
    pr_free(t->buckets);
    pr_store_table_init(t);
}

struct pr_slice pr_store_table_key(const struct table_node *n) { return pr_slice(node_key(n), n->key_len); }

static uint64_t prefix_of(struct pr_slice key)
{
    unsigned char b[8] = {0};
    if (key.len > 0)
        memcpy(b, key.ptr, key.len < 8 ? key.len : 8);
    uint64_t v = 0;
    for (int i = 0; i < 8; i++)
        v = v << 8 | b[i];
    return v;
}

/* Is the node's key smaller than key? The prefix pads short keys with zeros, so equal prefixes need a full comparison. */
static bool node_below(const struct table_node *n, uint64_t prefix, struct pr_slice key)
{
    if (n->prefix != prefix)
        return n->prefix < prefix;
    return pr_slice_cmp(pr_store_table_key(n), key) < 0;
}

/* The first node >= key. Fills before[] with the last node below it on each level. */
static struct table_node *locate(const struct table *t, struct pr_slice key, struct table_node *before[TABLE_LEVELS])
{
    uint64_t prefix = prefix_of(key);
    struct table_node *const *links = t->head;
    struct table_node *at = NULL;
    for (int level = TABLE_LEVELS - 1; level >= 0; level--) {
        while (links[level] != NULL && node_below(links[level], prefix, key)) {
            at = links[level];
            links = at->next;
        }
        before[level] = at;
    }
    return links[0];
}

struct table_node *pr_store_table_seek(const struct table *t, struct pr_slice key)
{
    struct table_node *before[TABLE_LEVELS];
    return locate(t, key, before);
}

/* ---- by hash ---- */

static uint64_t hash_of(struct pr_slice key)
{
    return pr_hash(key, 0x7461626c65ULL);
}

/* A node's level comes from the low bits of its hash, its bucket from the high ones. */
static uint32_t bucket_hash(uint64_t hash)
{
    return (uint32_t)(hash >> 32);
}

static struct table_node **bucket_of(const struct table *t, uint32_t hash)
{
    return &t->buckets[hash & (t->n_buckets - 1)];
}

static struct table_node *find(const struct table *t, struct pr_slice key, uint32_t hash)
{
    if (t->n_buckets == 0)
        return NULL;
    struct table_node *n = *bucket_of(t, hash);
    while (n != NULL && (n->hash != hash || !pr_slice_eq(pr_store_table_key(n), key)))
        n = n->chain;
    return n;
}

static void chain_add(struct table *t, struct table_node *n)
{
    struct table_node **bucket = bucket_of(t, n->hash);
    n->chain = *bucket;
    *bucket = n;
}

static void chain_remove(struct table *t, const struct table_node *n)
{
    struct table_node **at = bucket_of(t, n->hash);
    while (*at != n)
        at = &(*at)->chain;
    *at = n->chain;
}

static void grow_buckets(struct table *t)
{
    enum { BUCKETS_MIN = 64 };
    pr_free(t->buckets);
    t->n_buckets = t->n_buckets == 0 ? BUCKETS_MIN : t->n_buckets * 2;
    t->buckets = pr_calloc(t->n_buckets, sizeof *t->buckets);
    for (struct table_node *n = t->head[0]; n != NULL; n = n->next[0])
        chain_add(t, n);
}

struct table_node *pr_store_table_find(const struct table *t, struct pr_slice key)
{
    return find(t, key, bucket_hash(hash_of(key)));
}

struct table_node *pr_store_table_first(const struct table *t) { return t->head[0]; }

struct table_node *pr_store_table_next(const struct table_node *n) { return n->next[0]; }

/* ---- changes ---- */

static uint8_t level_of(uint64_t h)
{
    uint8_t level = 1;
    while (level < TABLE_LEVELS && (h & 3) == 0) {
        level++;
        h >>= 2;
    }
    return level;
}

static size_t node_size(const struct table_node *n)
{
    return sizeof *n + 2 * sizeof n->next[0] * n->levels + n->key_len + n->value_room;
}

static struct table_node *node_new(struct pr_slice key, uint64_t hash, size_t value_len)
{
    uint8_t levels = level_of(hash);
    size_t size = sizeof(struct table_node) + 2 * sizeof(struct table_node *) * levels + key.len + value_len;
    struct table_node *n = pr_malloc(size);
    memset(n, 0, sizeof *n);
    n->prefix = prefix_of(key);
    n->hash = bucket_hash(hash);
    n->key_len = (uint16_t)key.len;
    n->levels = levels;
    n->value_room = (uint32_t)value_len;
    n->value_len = (uint32_t)value_len;
    if (key.len > 0)
        memcpy(node_key(n), key.ptr, key.len);
    n->value = node_room(n);
    return n;
}

static void grow_value(struct table *t, struct table_node *n, size_t value_len)
{
    pr_assert(!n->shared);
    if (value_len > n->value_room) {
        value_free(n);
        n->value = pr_malloc(value_len);
        t->bytes += value_len - n->value_room;
        n->value_room = (uint32_t)value_len;
    }
    n->value_len = (uint32_t)value_len;
}

/* Makes two nodes neighbours on a level; NULL stands for the table's two ends. */
static void join(struct table *t, size_t level, struct table_node *left, struct table_node *right)
{
    *(left == NULL ? &t->head[level] : &left->next[level]) = right;
    *(right == NULL ? &t->tail[level] : &node_prev(right)[level]) = left;
}

struct table_node *pr_store_table_put(struct table *t, struct pr_slice key, size_t value_len, bool *ret_existed)
{
    pr_assert(key.len <= UINT16_MAX && value_len <= UINT32_MAX / 2);
    uint64_t hash = hash_of(key);
    struct table_node *before[TABLE_LEVELS];
    bool last = t->tail[0] != NULL && node_below(t->tail[0], prefix_of(key), key);
    struct table_node *n = last ? NULL : find(t, key, bucket_hash(hash));
    *ret_existed = n != NULL;
    if (n != NULL) {
        grow_value(t, n, value_len);
        return n;
    }
    if (!last)
        (void)locate(t, key, before);
    n = node_new(key, hash, value_len);
    for (size_t i = 0; i < n->levels; i++) {
        struct table_node *left = last ? t->tail[i] : before[i];
        join(t, i, n, left == NULL ? t->head[i] : left->next[i]);
        join(t, i, left, n);
    }
    t->count++;
    t->bytes += node_size(n);
    if (t->count * 2 > t->n_buckets) /* half full at most: each other node in a bucket costs a cache miss */
        grow_buckets(t);
    else
        chain_add(t, n);
    return n;
}

struct table_node *pr_store_table_share(struct table *t, struct pr_slice key, struct pr_shared *value)
{
    bool existed;
    struct table_node *n = pr_store_table_put(t, key, sizeof value, &existed);
    pr_assert(!existed && value->bytes.len <= UINT32_MAX / 2);
    value = pr_shared_ref(value);
    memcpy(n->value, &value, sizeof value);
    t->bytes += value->bytes.len - n->value_room;
    n->shared = true;
    n->value = pr_shared_view(value).ptr;
    n->value_len = n->value_room = (uint32_t)value->bytes.len;
    return n;
}

void pr_store_table_remove(struct table *t, struct table_node *n)
{
    for (size_t i = 0; i < n->levels; i++)
        join(t, i, node_prev(n)[i], n->next[i]);
    chain_remove(t, n);
    t->count--;
    t->bytes -= node_size(n);
    node_free(n);
}

bool pr_store_table_erase(struct table *t, struct pr_slice key)
{
    struct table_node *n = pr_store_table_find(t, key);
    if (n != NULL)
        pr_store_table_remove(t, n);
    return n != NULL;
}

void pr_store_table_drop_value(struct table *t, struct table_node *n)
{
    if (n->value != node_room(n)) {
        value_free(n);
        n->value = node_room(n);
        t->bytes -= n->value_room;
        n->value_room = 0;
    }
    n->value_len = 0;
}
