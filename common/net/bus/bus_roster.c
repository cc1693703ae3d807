#include "common/net/bus/bus_roster.h"

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/net/bus/bus_internal.h"
#include "common/sys/clock.h"

static void clear_keys(struct pr_map *keys)
{
    pr_map_fini_all(keys);
    pr_map_init(keys, 0);
}

void pr_learned_init(struct bus_learned *l)
{
    (void)pthread_mutex_init(&l->learning, NULL);
    pr_map_init(&l->keys, 0);
}

void pr_learned_fini(struct bus_learned *l)
{
    clear_keys(&l->keys);
    pr_roster_unref(l->roster);
    pr_config_unref(l->config);
    pr_free(l->local_scheduler);
    (void)pthread_mutex_destroy(&l->learning);
}

bool pr_learned_key(const struct bus_learned *l, const char *key, struct pr_allowed *ret)
{
    for (size_t i = 0; l->roster != NULL && i < l->roster->n; i++) {
        const struct pr_conf_node *n = &l->roster->nodes[i];
        if (n->key != NULL && strcmp(n->key, key) == 0)
            return pr_allowed_make(PR_ROLE_SCHEDULER, pr_slice_str(n->name), pr_slice_str(key), ret);
    }
    const struct pr_allowed *a = pr_map_get_str(&l->keys, pr_slice_str(key));
    if (a != NULL)
        *ret = *a;
    return a != NULL;
}

bool pr_learned_endpoint(const struct bus_learned *l, const char *address, struct pr_secured_endpoint *ret)
{
    for (size_t i = 0; l->roster != NULL && i < l->roster->n; i++) {
        const struct pr_conf_node *n = &l->roster->nodes[i];
        if (n->key == NULL || (strcmp(n->address, address) != 0 && strcmp(n->bulk_address, address) != 0))
            continue;
        memcpy(ret->key, n->key, PR_KEY_TEXT);
        return true;
    }
    return false;
}

static void mirror(const struct bus_learned *l)
{
    struct pr_arena arena = {0};
    int err = pr_joined_mirror(l->config);
    if (err != 0)
        pr_warn(l->log, "membership_not_copied", PR_S("path", pr_joined_copy_dir(l->config, &arena)),
                PR_S("error", strerrordesc_np(err)),
                PR_S("hint", "let the daemons write this directory, and reload: or else this machine starts as a "
                             "single one when its data disk is lost"));
    pr_arena_fini(&arena);
}

void pr_bus_ctx_configure(struct pr_bus_ctx *c, struct pr_config *config, enum pr_role role, struct pr_log *log)
{
    struct bus_learned *l = &c->learned;
    struct pr_roster *stored = NULL;
    pthread_mutex_lock(&l->learning);
    if (l->config == NULL) {
        l->role = role;
        l->log = log;
        l->local_scheduler = config->cluster.on ? NULL : pr_strdup(config->hostname);
        if (pr_roster_parse(pr_slice_str(config->cluster.roster), &stored) == 0)
            l->roster = stored;
        l->stored = stored != NULL;
    }
    pr_config_unref(l->config);
    l->config = pr_config_ref(config);
    mirror(l);
    pthread_mutex_unlock(&l->learning);
}

void pr_bus_ctx_on_free(struct pr_bus_ctx *c, void (*stop)(void *data), void *data)
{
    c->learned.stop = stop;
    c->learned.stop_data = data;
}

static int secure_late(struct pr_bus_ctx *c, const struct pr_conf_node *self, struct pr_buf *reterr)
{
    const struct pr_config *config = c->learned.config;
    struct pr_key_pair own = {0};
    PR_TRY(pr_key_pair_read(config->cluster.dir, c->learned.role, &own, reterr));
    struct pr_security *s = pr_security_new(&own);
    if (self != NULL)
        pr_security_own_node(s, self);
    pr_security_plain_endpoint(s, config->bus.address);
    pr_security_plain_endpoint(s, config->bus.bulk_address);
    return pr_bus_ctx_secure(c, s);
}

int pr_bus_ctx_secure_late(struct pr_bus_ctx *c, const struct pr_conf_node *self, struct pr_buf *reterr)
{
    pthread_mutex_lock(&c->learned.learning);
    int rc = secure_late(c, self, reterr);
    pthread_mutex_unlock(&c->learned.learning);
    return rc;
}

/* A daemon without a cluster and without a key has only been pointed at a scheduler's socket. */
static bool may_learn(struct pr_bus_ctx *c)
{
    struct bus_learned *l = &c->learned;
    struct pr_buf why = {0};
    if (l->config == NULL || l->local_scheduler == NULL || pr_ctx_secured(c))
        return l->config != NULL;
    int rc = secure_late(c, NULL, &why);
    if (rc != 0 && !l->told_no_key)
        pr_error(l->log, "keys_unusable", PR_S("role", pr_role_names[l->role]), PR_SL("error", pr_buf_slice(&why)),
                 PR_S("hint", "this daemon reaches only the scheduler at bus.address: see postrider join --help"));
    l->told_no_key = rc != 0;
    pr_buf_fini(&why);
    return rc == 0;
}

static bool supersedes(const struct pr_roster *r, const struct pr_roster *old)
{
    if (r->n == 0 || old == NULL || old->cluster_id == 0)
        return r->n > 0;
    return r->cluster_id != 0 && (r->cluster_id != old->cluster_id || r->revision > old->revision);
}

static void store(struct bus_learned *l, const struct pr_roster *r)
{
    const struct pr_config *c = l->config;
    bool wanted = l->stored;
    for (size_t i = 0; i < r->n && !wanted; i++)
        wanted = pr_conf_node_named(c->cluster.listed, c->cluster.n_listed, r->nodes[i].name) == NULL;
    if (!wanted || r->cluster_id == 0)
        return;
    l->stored = true;
    int err = pr_joined_save_roster(c->cluster.dir, r);
    if (err != 0 && c->cluster.n_seeds == 0)
        pr_warn(l->log, "roster_not_saved", PR_S("path", c->cluster.dir), PR_S("error", strerrordesc_np(err)),
                PR_S("hint", "after a restart this daemon needs one of the schedulers that it knew before"));
    mirror(l);
}

void pr_bus_learn(struct pr_bus_ctx *c, struct pr_roster *r)
{
    struct bus_learned *l = &c->learned;
    pthread_mutex_lock(&l->learning);
    struct pr_roster *old = l->roster;
    bool taken = supersedes(r, old) && may_learn(c);
    if (taken) {
        pthread_mutex_lock(&c->lock);
        l->roster = r;
        pthread_mutex_unlock(&c->lock);
    }
    if (taken && (old == NULL || old->hash != r->hash || old->cluster_id != r->cluster_id)) {
        (void)atomic_fetch_add(&c->generation, 1);
        (void)atomic_fetch_add(&l->changes, 1);
        pr_info(l->log, "roster_changed", PR_U("schedulers", r->n), PR_U("revision", r->revision));
        store(l, r);
    }
    pthread_mutex_unlock(&l->learning);
    pr_roster_unref(taken ? old : r);
}

struct pr_roster *pr_bus_roster(struct pr_bus_ctx *c)
{
    pthread_mutex_lock(&c->lock);
    struct pr_roster *r = c->learned.roster == NULL ? NULL : pr_roster_ref(c->learned.roster);
    pthread_mutex_unlock(&c->lock);
    return r;
}

unsigned pr_bus_roster_changes(struct pr_bus_ctx *c) { return atomic_load(&c->learned.changes); }

const char *pr_bus_local_scheduler(const struct pr_bus_ctx *c) { return c->learned.local_scheduler; }

void pr_bus_ctx_await_keys(struct pr_bus_ctx *c, uint64_t wait_ms)
{
    c->learned.keys_due_ms = pr_clock_now().mono.ms + wait_ms;
}

void pr_bus_ctx_admit(struct pr_bus_ctx *c, const struct pr_allowed *list, size_t n)
{
    struct pr_map *keys = &c->learned.keys;
    pthread_mutex_lock(&c->lock);
    clear_keys(keys);
    for (size_t i = 0; i < n; i++)
        pr_free(pr_map_put_str(keys, pr_slice_str(list[i].key), pr_memdup(&list[i], sizeof list[i])));
    pthread_mutex_unlock(&c->lock);
    (void)atomic_fetch_add(&c->generation, 1);
}

bool pr_bus_own_pair(struct pr_bus_ctx *c, struct pr_key_pair *ret)
{
    pthread_mutex_lock(&c->lock);
    bool secured = c->security != NULL;
    if (secured)
        *ret = c->security->own;
    pthread_mutex_unlock(&c->lock);
    return secured;
}

bool pr_bus_own_key(struct pr_bus_ctx *c, char ret[PR_KEY_TEXT + 1])
{
    struct pr_key_pair own = {0};
    bool secured = pr_bus_own_pair(c, &own);
    memcpy(ret, own.public_key, PR_KEY_TEXT + 1);
    pr_key_pair_clear(&own);
    return secured;
}
