#include "common/net/bus/security.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/conf/parse/lost.h"

struct pr_security *pr_security_new(struct pr_key_pair *own)
{
    struct pr_security *s = pr_new(struct pr_security);
    s->own = *own;
    pr_key_pair_clear(own);
    pr_map_init(&s->endpoints, 0);
    pr_map_init(&s->allowed, 0);
    s->frames_per_s = PR_BUS_FRAMES_PER_S;
    return s;
}

void pr_security_free(struct pr_security *s)
{
    if (s == NULL)
        return;
    pr_map_fini_all(&s->endpoints);
    pr_map_fini_all(&s->allowed);
    pr_key_pair_clear(&s->own);
    pr_free(s);
}

void pr_security_endpoint(struct pr_security *s, const char *address, const char *key, unsigned roles)
{
    struct pr_secured_endpoint *e = pr_new(struct pr_secured_endpoint);
    memcpy(e->key, key, PR_KEY_TEXT);
    e->roles = roles;
    pr_free(pr_map_put_str(&s->endpoints, pr_slice_str(address), e));
}

void pr_security_plain_endpoint(struct pr_security *s, const char *address)
{
    struct pr_secured_endpoint *e = pr_new(struct pr_secured_endpoint);
    e->plain = true;
    pr_free(pr_map_put_str(&s->endpoints, pr_slice_str(address), e));
}

static void add_endpoints(struct pr_security *s, const struct pr_conf_node *n, const char *key)
{
    const unsigned lanes = PR_ROLE_BIT(PR_ROLE_INGRESS) | PR_ROLE_BIT(PR_ROLE_DELIVERER);
    const unsigned schedulers = PR_ROLE_BIT(PR_ROLE_SCHEDULER);
    pr_security_endpoint(s, n->address, key, lanes | schedulers);
    pr_security_endpoint(s, n->bulk_address, key, lanes | schedulers);
    pr_security_endpoint(s, n->peer_address, key, schedulers);
}

void pr_security_own_node(struct pr_security *s, const struct pr_conf_node *n) { add_endpoints(s, n, s->own.public_key); }

int pr_security_allow(struct pr_security *s, const struct pr_allowed *a)
{
    const struct pr_allowed *old = pr_map_get_str(&s->allowed, pr_slice_str(a->key));
    if (old != NULL)
        return old->role == a->role && strcmp(old->node, a->node) == 0 ? 0 : PR_EEXIST;
    (void)pr_map_put_str(&s->allowed, pr_slice_str(a->key), pr_memdup(a, sizeof *a));
    return 0;
}

static int conflict(const struct pr_allowed *a, struct pr_buf *reterr)
{
    pr_buf_printf(reterr, "the key of the %s %s is bound to another role or node already", pr_role_names[a->role], a->node);
    return PR_ECONFLICT;
}

/* Our list has lost the key of this node. Its addresses get a key that nobody has, so that they are neither used in clear
 * nor with somebody else behind them. */
static int bar(struct pr_security *s, const struct pr_conf_node *n)
{
    struct pr_key_pair nobody = {0};
    int rc = pr_key_pair_make(PR_ROLE_SCHEDULER, PR_SLICE_LIT("nobody"), &nobody);
    if (rc != 0)
        return rc;
    add_endpoints(s, n, nobody.public_key);
    const char *const lanes[] = {n->address, n->bulk_address};
    for (size_t i = 0; i < PR_ARRAY_LEN(lanes); i++)
        ((struct pr_secured_endpoint *)pr_map_get_str(&s->endpoints, pr_slice_str(lanes[i])))->barred = true;
    pr_key_pair_clear(&nobody);
    return 0;
}

static int add_nodes(struct pr_security *s, const struct pr_config *c, struct pr_buf *reterr)
{
    for (size_t i = 0; i < c->cluster.n_listed; i++) {
        const struct pr_conf_node *n = &c->cluster.listed[i];
        struct pr_allowed a = {.role = PR_ROLE_SCHEDULER};
        if (n->key == NULL && pr_config_lacks(c, n)) {
            int rc = bar(s, n);
            if (rc != 0)
                return rc;
            continue;
        }
        if (n->key == NULL || !pr_key_valid(pr_slice_str(n->key)) || !pr_key_node_valid(pr_slice_str(n->name))) {
            pr_buf_printf(reterr, "the node %s has no valid key", n->name);
            return PR_EINVAL;
        }
        memcpy(a.key, n->key, PR_KEY_TEXT);
        memcpy(a.node, n->name, strlen(n->name));
        if (pr_security_allow(s, &a) != 0)
            return conflict(&a, reterr);
        add_endpoints(s, n, n->key);
    }
    return 0;
}

static int add_list(struct pr_security *s, const char *dir, struct pr_buf *reterr)
{
    struct pr_allow_list l = {0};
    int rc = pr_allow_list_read(dir, &l, reterr);
    for (size_t i = 0; rc == 0 && i < l.n; i++)
        if (pr_security_allow(s, &l.items[i]) != 0)
            rc = conflict(&l.items[i], reterr);
    pr_allow_list_fini(&l);
    return rc;
}

/* Other nodes know us by the key in the list of nodes, so our own key must be the same. */
static int check_own(const struct pr_security *s, const struct pr_config *c, struct pr_buf *reterr)
{
    if (c->cluster.self == SIZE_MAX)
        return 0; /* then the scheduler passes the peers' keys itself (pr_bus_ctx_peers) */
    const struct pr_conf_node *n = &c->cluster.nodes[c->cluster.self];
    if ((n->key == NULL || strcmp(n->key, s->own.public_key) == 0) && strcmp(n->name, s->own.node) == 0)
        return 0;
    if (n->unlisted) {
        pr_buf_printf(reterr, "scheduler.key is the key of %s, but this node is called %s", s->own.node, n->name);
        return PR_ECONFLICT;
    }
    pr_buf_printf(reterr, "%s/scheduler.key is the key of %s with the public key %s, which does not match cluster.nodes for %s",
                  c->cluster.keys != NULL ? c->cluster.keys : c->cluster.dir, s->own.node, s->own.public_key, n->name);
    return PR_ECONFLICT;
}

int pr_security_own_key(const struct pr_config *c, enum pr_role role, struct pr_key_pair *ret, struct pr_buf *reterr)
{
    bool joined = (c->cluster.joined & PR_ROLE_BIT(role)) != 0;
    int rc = c->cluster.keys == NULL || joined ? PR_ENOTFOUND : pr_key_pair_read(c->cluster.keys, role, ret, reterr);
    if (rc != PR_ENOTFOUND || (c->cluster.keys != NULL && !joined && c->cluster.n_seeds == 0))
        return rc;
    pr_buf_clear(reterr);
    return pr_key_pair_read(c->cluster.dir, role, ret, reterr);
}

int pr_security_make(const struct pr_config *c, struct pr_key_pair *own, struct pr_security **ret, struct pr_buf *reterr)
{
    struct pr_security *s = pr_security_new(own);
    bool scheduler = s->own.role == PR_ROLE_SCHEDULER;
    int rc = add_nodes(s, c, reterr);
    if (rc == 0 && scheduler && c->cluster.keys != NULL)
        rc = add_list(s, c->cluster.keys, reterr);
    if (rc == 0 && scheduler && (c->cluster.joined != 0 || c->cluster.n_seeds > 0))
        rc = add_list(s, c->cluster.dir, reterr);
    if (rc == 0 && scheduler)
        rc = check_own(s, c, reterr);
    if (rc == 0 && scheduler && c->cluster.self != SIZE_MAX && c->cluster.nodes[c->cluster.self].unlisted)
        pr_security_own_node(s, &c->cluster.nodes[c->cluster.self]);
    if (rc == 0)
        *ret = s;
    else
        pr_security_free(s);
    return rc;
}

int pr_security_load(const struct pr_config *c, enum pr_role role, struct pr_security **ret, struct pr_buf *reterr)
{
    struct pr_key_pair own = {0};
    *ret = NULL;
    if (!pr_config_has_bus_keys(c))
        return 0;
    PR_TRY(pr_security_own_key(c, role, &own, reterr));
    return pr_security_make(c, &own, ret, reterr);
}
