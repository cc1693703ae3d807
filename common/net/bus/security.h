/* security.h - our identity on the bus, the nodes we connect to, and the keys we accept: an immutable table, made from
 * the configuration and its directory of keys, for the context of the bus.
 *
 * Owns: copies of everything. Thread: one while it is made; afterwards it belongs to the context. */
#ifndef PR_NET_SECURITY_H
#define PR_NET_SECURITY_H

#include "common/base/map.h"
#include "common/conf/config.h"
#include "common/net/bus/keys.h"

/* A socket address: the key of the node that listens there, and the roles that it accepts. */
struct pr_secured_endpoint {
    char key[PR_KEY_TEXT + 1];
    unsigned roles; /* PR_ROLE_BIT */
    bool barred;    /* the list has lost its key, so only that of the roster leads there */
    bool plain;     /* a local socket of a machine that began without keys */
};

struct pr_security {
    struct pr_key_pair own;
    struct pr_map endpoints; /* address -> struct pr_secured_endpoint */
    struct pr_map allowed;   /* public key -> struct pr_allowed */
    uint32_t frames_per_s;   /* limit for one process on one socket */
};

enum { PR_BUS_FRAMES_PER_S = 100000 };

/* Takes over the pair and wipes *own. */
struct pr_security *pr_security_new(struct pr_key_pair *own);
void pr_security_free(struct pr_security *s);
void pr_security_endpoint(struct pr_security *s, const char *address, const char *key, unsigned roles);
void pr_security_plain_endpoint(struct pr_security *s, const char *address);
/* The three addresses of our own scheduler. */
void pr_security_own_node(struct pr_security *s, const struct pr_conf_node *n);
/* PR_EEXIST: the key is bound to another role or node. */
PR_MUST_USE int pr_security_allow(struct pr_security *s, const struct pr_allowed *a);

/* Creates the table for a daemon of that role; *ret is NULL if the configuration has no keys. Only a scheduler reads
 * the allow-list. *reterr has a text for operators. */
PR_MUST_USE int pr_security_load(const struct pr_config *c, enum pr_role role, struct pr_security **ret,
                                 struct pr_buf *reterr);
/* The same with this key, which it takes over. */
PR_MUST_USE int pr_security_make(const struct pr_config *c, struct pr_key_pair *own, struct pr_security **ret,
                                 struct pr_buf *reterr);
/* Reads our key from cluster.keys, or else from cluster.dir. Errors as for pr_key_pair_read. */
PR_MUST_USE int pr_security_own_key(const struct pr_config *c, enum pr_role role, struct pr_key_pair *ret,
                                    struct pr_buf *reterr);

#endif
