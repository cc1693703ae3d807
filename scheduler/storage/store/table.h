/* table.h - an ordered map of byte strings in memory, used by the stage and by kv_mem.
 *
 * A skip list gives the order. Most rows are asked for by their whole key, and are found by its hash. Keys that arrive
 * in order, such as those made of times and ids, are appended without a search, and no node is searched for to remove it.
 *
 * Invariants: nodes ascend by key, no key twice; a node's level depends on its key alone, so equal histories give equal
 * tables. Node pointers stay valid until that node is erased. Owns: keys and values. Thread: one at a time. */
#ifndef PR_STORE_TABLE_H
#define PR_STORE_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/shared.h"
#include "common/base/slice.h"

enum { TABLE_LEVELS = 12 };

struct table_node {
    uint64_t prefix;    /* first eight key bytes, big-endian: decides most comparisons */
    char *value;        /* inside the node, or allocated when it was replaced by a longer one */
    uint32_t value_len;
    uint32_t value_room;
    uint16_t key_len;
    uint8_t levels;
    bool shared;        /* the value is a struct pr_shared's, whose address is where the first value would be */
    uint8_t tag[2];     /* for the caller's own use */
    uint32_t hash;
    struct table_node *chain;  /* next node in the same bucket */
    struct table_node *next[]; /* `levels` of them, as many links back, then the key, then the first value */
};

struct table {
    struct table_node *head[TABLE_LEVELS];
    struct table_node *tail[TABLE_LEVELS]; /* last node of each level, or NULL */
    struct table_node **buckets;
    size_t n_buckets; /* 0 or a power of two */
    size_t count;
    size_t bytes; /* of nodes and values */
};

void pr_store_table_init(struct table *t);
void pr_store_table_fini(struct table *t);

struct pr_slice pr_store_table_key(const struct table_node *n);
static inline struct pr_slice table_value(const struct table_node *n) { return pr_slice(n->value, n->value_len); }

/* Node of the key, or NULL. */
struct table_node *pr_store_table_find(const struct table *t, struct pr_slice key);
/* First node with a key >= key, or NULL. */
struct table_node *pr_store_table_seek(const struct table *t, struct pr_slice key);
struct table_node *pr_store_table_first(const struct table *t);
struct table_node *pr_store_table_next(const struct table_node *n);

/* Adds a node with room for value_len bytes (uninitialised; tags 0), or sets the value's length of the existing one. */
struct table_node *pr_store_table_put(struct table *t, struct pr_slice key, size_t value_len, bool *ret_existed);
/* Adds a node with a reference to the value, which cannot be changed later. The key must be absent. */
struct table_node *pr_store_table_share(struct table *t, struct pr_slice key, struct pr_shared *value);
/* The node's value, if it was put that way; else NULL. Borrowed. */
struct pr_shared *pr_store_table_shared(const struct table_node *n);
void pr_store_table_remove(struct table *t, struct table_node *n);
/* True if there was one. */
bool pr_store_table_erase(struct table *t, struct pr_slice key);
/* Empties the value and frees its memory if it was allocated outside the node. */
void pr_store_table_drop_value(struct table *t, struct table_node *n);

#endif
