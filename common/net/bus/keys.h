/* keys.h - CURVE keys in files. A directory (cluster.keys) holds
 *
 *   ROLE.key   our secret key for that role, mode 0600 (0640 where a service group reads it)
 *   allowed    keys accepted besides those of the configured nodes: one line "PUBLIC-KEY ROLE NODE" each, # comments
 *
 * Keys are written in Z85 (ZeroMQ RFC 32): 40 characters. A key is bound to one role and one node name; what its holder
 * says of itself on the bus must agree.
 *
 * Owns: nothing, results are the caller's. Thread: any. Errors: PR_E* and a text that never holds a secret. */
#ifndef PR_KEYS_KEYS_H
#define PR_KEYS_KEYS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"

enum pr_role { PR_ROLE_SCHEDULER, PR_ROLE_INGRESS, PR_ROLE_DELIVERER, PR_ROLE_ADMIN, PR_ROLE_NR };
extern const char *const pr_role_names[PR_ROLE_NR];
#define PR_ROLE_BIT(role) (1u << (role))
bool pr_role_parse(struct pr_slice name, enum pr_role *ret);

enum { PR_KEY_TEXT = 40, PR_KEY_NODE_MAX = 63, PR_ALLOWED_MAX = 1024 };

struct pr_key_pair {
    enum pr_role role;
    char node[PR_KEY_NODE_MAX + 1];
    char public_key[PR_KEY_TEXT + 1];
    char secret_key[PR_KEY_TEXT + 1]; /* wipe with pr_key_pair_clear */
};
/* Creates a new pair. PR_EINVAL: bad node name; PR_EUNAVAIL: ZeroMQ without CURVE. */
PR_MUST_USE int pr_key_pair_make(enum pr_role role, struct pr_slice node, struct pr_key_pair *ret);
void pr_key_pair_clear(struct pr_key_pair *k);
/* Writes DIR/ROLE.key, but never replaces one: PR_EEXIST. Creates the directory (0700) if it is missing. If root writes
 * the file, it gets the owner of the directory. */
PR_MUST_USE int pr_key_pair_write(const char *dir, const struct pr_key_pair *k, struct pr_buf *reterr);
/* PR_ENOTFOUND; PR_EDENIED: other users may read or change it; PR_EPARSE: damaged, or public and secret key do not match. */
PR_MUST_USE int pr_key_pair_read(const char *dir, enum pr_role role, struct pr_key_pair *ret, struct pr_buf *reterr);
/* Parses the text of a key file; PR_EPARSE. */
PR_MUST_USE int pr_key_pair_parse(struct pr_slice text, struct pr_key_pair *ret);

struct pr_allowed {
    enum pr_role role;
    char node[PR_KEY_NODE_MAX + 1];
    char key[PR_KEY_TEXT + 1];
};
/* False: the name or the key is not valid. */
bool pr_allowed_make(enum pr_role role, struct pr_slice node, struct pr_slice key, struct pr_allowed *ret);
struct pr_allow_list {
    struct pr_allowed *items;
    size_t n;
    struct pr_buf notes; /* a line "N: what is wrong" for each line that was ignored */
};
void pr_allow_list_fini(struct pr_allow_list *l);
/* Parses one entry; PR_EPARSE. */
PR_MUST_USE int pr_allowed_parse(struct pr_slice line, struct pr_allowed *ret);
/* A wrong line is ignored and does not affect the others. If a key is listed twice, the first line counts. PR_ETOOBIG. */
PR_MUST_USE int pr_allow_list_parse(struct pr_slice text, struct pr_allow_list *ret);
/* Reads DIR/allowed; a missing file is an empty list. PR_EDENIED: other users may change it. If it returns 0, reterr
 * may still have a line "FILE:N: what is wrong" for each ignored line. */
PR_MUST_USE int pr_allow_list_read(const char *dir, struct pr_allow_list *ret, struct pr_buf *reterr);
/* Adds a line, which is on disk when the call returns. PR_EEXIST: the key is listed already. */
PR_MUST_USE int pr_allow_list_add(const char *dir, const struct pr_allowed *a, struct pr_buf *reterr);
/* Removes the line of a key; PR_ENOTFOUND. Comments stay. */
PR_MUST_USE int pr_allow_list_remove(const char *dir, struct pr_slice key, struct pr_buf *reterr);

/* Checks the directory's mode, and that each key file in it is readable and has the right mode. PR_EDENIED, PR_EPARSE:
 * *reterr has a line for each fault. */
PR_MUST_USE int pr_keys_check(const char *dir, struct pr_buf *reterr);

/* 40 characters that decode to 32 octets. */
bool pr_key_valid(struct pr_slice key);
/* 1-63 letters, digits, hyphens, dots, underscores. */
bool pr_key_node_valid(struct pr_slice node);

#endif
