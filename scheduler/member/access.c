#include "scheduler/member/access.h"

struct change {
    const struct access_edit *e;
    struct wire_cluster *c;
    const char **refusal;
};

static int refuse(const struct change *x, int rc, const char *why)
{
    *x->refusal = why;
    return rc;
}

const struct wire_join_token *sched_access_token(const struct wire_cluster *c, const uint8_t *hash)
{
    const struct wire_join_token *found = NULL;
    for (size_t i = 0; i < c->n_tokens; i++)
        if (pr_slice_eq_secret(pr_slice(c->tokens[i].hash, WIRE_JOIN_HASH_BYTES), pr_slice(hash, WIRE_JOIN_HASH_BYTES)))
            found = &c->tokens[i];
    return found;
}

const char *sched_access_token_refusal(const struct wire_join_token *t, unsigned roles, uint64_t now_ms)
{
    if (t == NULL)
        return "the cluster does not know this token";
    if (now_ms >= t->expires_ms)
        return "this token has expired";
    if (t->uses == 0)
        return "this token has been used already";
    return (roles & ~t->roles) != 0 ? "this token is for another role" : NULL;
}

const struct wire_admitted *sched_access_scheduler(const struct wire_cluster *c, struct pr_slice name,
                                                   struct pr_slice key)
{
    for (size_t i = 0; i < c->n_keys; i++)
        if (c->keys[i].role == PR_ROLE_SCHEDULER && pr_slice_eq(c->keys[i].node, name) &&
            pr_slice_eq(c->keys[i].key, key))
            return &c->keys[i];
    return NULL;
}

/* A node may be unable to read its key from the list. And the path of a socket means nothing on other machines. */
static struct wire_member updated(const struct wire_member *entry, const struct wire_member *said)
{
    struct wire_member m = *entry;
    m.address = said->address;
    m.bulk_address = said->bulk_address;
    m.peer_address = said->peer_address;
    m.zone = said->zone;
    if (said->key.len > 0)
        m.key = said->key;
    if (entry->admin.len > 0 || !pr_slice_starts(said->admin, PR_SLICE_LIT("unix:")))
        m.admin = said->admin;
    return m;
}

bool sched_access_is_outdated(const struct wire_member *entry, const struct wire_member *said)
{
    const struct wire_member m = updated(entry, said);
    return !pr_slice_eq(m.address, entry->address) || !pr_slice_eq(m.bulk_address, entry->bulk_address) ||
           !pr_slice_eq(m.peer_address, entry->peer_address) || !pr_slice_eq(m.admin, entry->admin) ||
           !pr_slice_eq(m.key, entry->key) || !pr_slice_eq(m.zone, entry->zone);
}

static bool is_a_members(const struct wire_cluster *c, struct pr_slice key)
{
    for (size_t i = 0; i < c->n; i++)
        if (pr_slice_eq(c->members[i].key, key))
            return true;
    return false;
}

/* Leaves room for one more machine. */
static void copy_keys(struct wire_cluster *c, struct pr_arena *arena)
{
    struct wire_admitted *keys = pr_arena_alloc(arena, (c->n_keys + PR_ROLE_NR) * sizeof *keys);
    size_t n = 0;
    for (size_t i = 0; i < c->n_keys; i++)
        if (c->keys[i].role != PR_ROLE_SCHEDULER || !is_a_members(c, c->keys[i].key))
            keys[n++] = c->keys[i];
    c->keys = keys;
    c->n_keys = n;
}

void sched_access_tidy(struct wire_cluster *c, struct pr_arena *arena)
{
    if (c->n_keys > 0)
        copy_keys(c, arena);
}

static void copy_tokens(struct wire_cluster *c, uint64_t now_ms, struct pr_arena *arena)
{
    struct wire_join_token *tokens = pr_arena_alloc(arena, (c->n_tokens + 1) * sizeof *tokens);
    size_t n = 0;
    for (size_t i = 0; i < c->n_tokens; i++)
        if (now_ms < c->tokens[i].expires_ms + ACCESS_EXPIRED_MS)
            tokens[n++] = c->tokens[i];
    c->tokens = tokens;
    c->n_tokens = n;
}

static void drop_token_at(struct wire_cluster *c, size_t i)
{
    memmove(&c->tokens[i], &c->tokens[i + 1], (--c->n_tokens - i) * sizeof *c->tokens);
}

static int add_token(const struct change *x)
{
    struct wire_cluster *c = x->c;
    if (sched_access_token(c, x->e->token.hash) != NULL)
        return refuse(x, PR_EEXIST, "this token exists already");
    for (size_t i = 0; i < c->n_tokens && c->n_tokens == WIRE_JOIN_TOKENS_MAX; i++)
        if (sched_access_token_refusal(&c->tokens[i], 0, x->e->now_ms) != NULL)
            drop_token_at(c, i);
    if (c->n_tokens == WIRE_JOIN_TOKENS_MAX)
        return refuse(x, PR_ETOOBIG, "too many tokens are valid: revoke some");
    c->tokens[c->n_tokens++] = x->e->token;
    return 0;
}

static int drop_token(const struct change *x)
{
    const struct wire_join_token *t = sched_access_token(x->c, x->e->token.hash);
    if (t == NULL)
        return refuse(x, PR_ENOTFOUND, "there is no such token");
    drop_token_at(x->c, (size_t)(t - x->c->tokens));
    return 0;
}

/* A scheduler that never started is superseded by the next one with its name. */
static int admit_key(const struct change *x, const struct wire_admitted *k)
{
    struct wire_cluster *c = x->c;
    size_t n = 0;
    bool taken = is_a_members(c, k->key);
    for (size_t i = 0; i < c->n_keys; i++) {
        if (k->role == PR_ROLE_SCHEDULER && c->keys[i].role == k->role && pr_slice_eq(c->keys[i].node, k->node))
            continue;
        taken = taken || pr_slice_eq(c->keys[i].key, k->key);
        c->keys[n++] = c->keys[i];
    }
    if (taken)
        return refuse(x, PR_EEXIST, "this key is in use already");
    if (n == WIRE_ADMITTED_MAX)
        return refuse(x, PR_ETOOBIG, "too many keys have joined: revoke those of former machines");
    c->keys[n] = *k;
    c->n_keys = n + 1;
    return 0;
}

static int admit(const struct change *x)
{
    unsigned roles = 0;
    for (size_t i = 0; i < x->e->n_keys; i++)
        roles |= PR_ROLE_BIT(x->e->keys[i].role);
    if (x->e->by_token) {
        const struct wire_join_token *t = sched_access_token(x->c, x->e->token.hash);
        const char *why = sched_access_token_refusal(t, roles, x->e->now_ms);
        if (why != NULL)
            return refuse(x, PR_EDENIED, why);
        x->c->tokens[t - x->c->tokens].uses--;
    }
    for (size_t i = 0; i < x->e->n_keys; i++)
        PR_TRY(admit_key(x, &x->e->keys[i]));
    return 0;
}

static int revoke_keys(const struct change *x)
{
    struct wire_cluster *c = x->c;
    size_t n = 0;
    for (size_t i = 0; i < c->n_keys; i++)
        if (!pr_slice_eq(c->keys[i].key, x->e->name) && !pr_slice_eq(c->keys[i].node, x->e->name))
            c->keys[n++] = c->keys[i];
    if (n == c->n_keys)
        return refuse(x, PR_ENOTFOUND, "no such key has joined, and no machine with this name has one");
    c->n_keys = n;
    return 0;
}

static int update(const struct change *x)
{
    const struct wire_member *said = &x->e->member;
    for (size_t i = 0; i < x->c->n; i++) {
        struct wire_member *m = &x->c->members[i];
        if (pr_slice_eq(m->name, said->name) && m->incarnation == said->incarnation) {
            *m = updated(m, said);
            return 0;
        }
    }
    return refuse(x, PR_ENOTFOUND, "there is no such member");
}

int sched_access_apply(const struct access_edit *e, struct wire_cluster *c, struct pr_arena *arena,
                       const char **ret_refusal)
{
    const struct change x = {e, c, ret_refusal};
    copy_keys(c, arena);
    copy_tokens(c, e->now_ms, arena);
    switch (e->op) {
    case ACCESS_ADD_TOKEN:
        return add_token(&x);
    case ACCESS_DROP_TOKEN:
        return drop_token(&x);
    case ACCESS_ADMIT:
        return admit(&x);
    case ACCESS_REVOKE:
        return revoke_keys(&x);
    case ACCESS_UPDATE:
        return update(&x);
    }
    return refuse(&x, PR_EINVAL, "there is no such change");
}
