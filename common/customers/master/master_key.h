/* master_key.h - the master keys that a scheduler knows, and their form as text.
 *
 * The same text is the scheduler's file, what schedulers send each other, an export, and the file that an operator
 * supplies. Each line is `KEY` or `KEY ID ORDER VERSION STATE`; KEY is 64 hexadecimal digits, or `+` if the writer has
 * the key and does not show it, or `-` if it lacks it. `#` begins a comment.
 *
 * Owns: nothing; wipe a list after use. Thread: any. Errors: see each. */
#ifndef PR_CUSTOMERS_MASTER_KEY_H
#define PR_CUSTOMERS_MASTER_KEY_H

#include "common/base/buf.h"

enum { MASTER_KEY_BYTES = 32, MASTER_KEYS_MAX = 256, MASTER_TEXT_MAX = 64 << 10 };

enum master_state {
    MASTER_NEW,     /* too few nodes have stored it: nothing may be encrypted with it yet */
    MASTER_USABLE,  /* the newest of these encrypts */
    MASTER_REMOVED, /* only its id is kept, so that no other node brings it back */
    MASTER_STATE_NR,
};
extern const char *const pr_master_state_names[MASTER_STATE_NR];

struct master_key {
    uint64_t id;      /* a hash of the key; never 0 */
    uint32_t order;   /* the newer key has the higher one */
    uint32_t version; /* grows when a removed key is imported again; then the state begins anew */
    enum master_state state;
    bool held;      /* whoever wrote the list has the key */
    bool has_bytes; /* and it is in the list */
    unsigned char bytes[MASTER_KEY_BYTES];
};

struct master_list {
    size_t n;
    struct master_key keys[MASTER_KEYS_MAX];
};

/* Reads all lines that are valid. Returns the number of the first that is not, or 0. */
size_t pr_masters_parse(struct pr_slice text, struct master_list *ret);
void pr_master_write(const struct master_key *key, bool with_bytes, struct pr_buf *out);
/* The keys alone, newest first, for `import` or customers.master_key_file. Returns how many. */
size_t pr_masters_export(const struct master_list *l, struct pr_buf *out);

/* NULL: not listed. */
const struct master_key *pr_masters_find(const struct master_list *l, uint64_t id);
/* The newest key with bytes that has got at least as far as `state`; NULL: none. */
const struct master_key *pr_masters_newest(const struct master_list *l, enum master_state state);

/* Adds what another list knows of a key. The result does not depend on the order of calls. True: l has changed. */
bool pr_masters_merge(struct master_list *l, const struct master_key *key);
/* Adds a random key as the newest. PR_ETOOBIG; PR_EIO: no entropy. */
PR_MUST_USE int pr_masters_make(struct master_list *l, uint64_t *ret_id);
/* Adds the keys of an export, also removed ones. They count as older than those that l has. PR_ETOOBIG. */
PR_MUST_USE int pr_masters_import(struct master_list *l, const struct master_list *from, size_t *ret_added);
/* States only rise; a removed key is wiped. */
void pr_masters_raise(struct master_list *l, uint64_t id, enum master_state state);

#endif
