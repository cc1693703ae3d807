#include "scheduler/node/reseal.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/shard/customers.h"
#include "scheduler/state/keyring.h"
#include "scheduler/state/seal.h"

enum { COMMIT_MS = 30000 };

static int list_stored(void *data, const struct cust_query *q, struct pr_arena *arena, struct cust_page *ret)
{
    const struct reseal *r = data;
    return *r->stopping ? PR_ECLOSED : sched_customers_list(r->node->customers, q, arena, ret);
}

/* One that cannot be decrypted stays as it is. */
static bool reseal_secret(const struct reseal *r, const struct cust_object *o, struct cust_secret *secret,
                          struct pr_arena *arena)
{
    struct keyring *k = r->node->keyring;
    struct pr_slice clear;
    if (secret->master == 0 || secret->master == r->current || sched_unseal(k, o, secret, arena, &clear) != 0)
        return false;
    struct cust_secret anew = {.bytes = clear};
    bool done = sched_seal(k, o, &anew, 0, arena) == 0;
    if (done)
        *secret = anew;
    pr_wipe((void *)(uintptr_t)clear.ptr, clear.len);
    return done;
}

static int commit_changes(struct reseal *r, const struct cust_change *changes, size_t n)
{
    struct cust_outcome outcome;
    PR_TRY(sched_customers_commit(r->node->customers, changes, n, COMMIT_MS, &outcome));
    *(outcome.verdict == CUST_DONE ? &r->changed : &r->conflicts) += n;
    return 0;
}

static int reseal_page(void *data, struct cust_page *page, struct pr_arena *arena)
{
    struct reseal *r = data;
    struct cust_change *changes = pr_arena_alloc(arena, (page->n + 1) * sizeof *changes);
    size_t n = 0;
    for (struct cust_object *o = page->items; o < page->items + page->n; o++) {
        struct cust_secret *secrets[CUST_KEYS_MAX];
        bool any = false;
        for (size_t i = 0, count = sched_secrets_of(o, secrets); i < count; i++)
            any = reseal_secret(r, o, secrets[i], arena) || any;
        /* Whatever its tenant is, the revision proves that it was valid. */
        if (any)
            changes[n++] = (struct cust_change){CUST_PUT, o->revision, .tenant_in_file = true, .object = *o};
    }
    int rc = n == 0 ? 0 : commit_changes(r, changes, n);
    if (rc != PR_ETOOBIG)
        return rc;
    for (size_t i = 0; i < n; i++)
        PR_TRY(commit_changes(r, &changes[i], 1));
    return 0;
}

static bool has_older(const struct reseal *r)
{
    return r->census.n > (sched_census_of(&r->census, r->current) > 0 ? 1U : 0U);
}

static void run_pass(struct reseal *r)
{
    struct secret_census *census = pr_new(struct secret_census);
    const struct census_source from = {list_stored, r->leads && r->current != 0 ? reseal_page : NULL, r};
    r->changed = r->conflicts = 0;
    int rc = sched_census_take(&from, census);
    if (rc == 0)
        r->census = *census;
    pr_free(census);
    r->counted = rc == 0 && r->changed + r->conflicts == 0;
    if (r->changed > 0) {
        char id[17];
        (void)snprintf(id, sizeof id, "%016" PRIx64, r->current);
        pr_info(r->node->log, "secrets_encrypted_again", PR_U("objects", r->changed), PR_S("master_key", id));
    }
}

static uint64_t hash_keys(struct keyring *k, uint64_t *ret_current)
{
    struct keyring_view *v = pr_new(struct keyring_view);
    sched_keyring_view(k, v);
    uint64_t hash = *ret_current = v->current;
    for (size_t i = 0; i < v->n; i++)
        hash = pr_hash_u64(hash + v->keys[i].id);
    pr_free(v);
    return hash;
}

static bool leads_first_shard(struct node *n)
{
    unsigned ticket = sched_replicas_enter(&n->replicas);
    bool leads = sched_replicas_leads(&n->replicas, 0);
    sched_replicas_leave(&n->replicas, ticket);
    return leads;
}

void sched_reseal_look(struct reseal *r)
{
    struct node *n = r->node;
    const uint64_t before = r->current, keys = hash_keys(n->keyring, &r->current);
    const bool led = r->leads;
    pr_mono now = pr_clock_now().mono;
    r->leads = leads_first_shard(n);
    if (keys != r->keys || (r->leads && !led && has_older(r)))
        r->counted = false;
    if (r->again.ms != 0 && now.ms >= r->again.ms) {
        r->counted = false;
        r->again.ms = 0;
    }
    r->keys = keys;
    if (before != 0 && before != r->current)
        r->again = pr_mono_add(now, KEYRING_SETTLE_MS);
    if (!r->counted && sched_customers_are_fresh(n->customers))
        run_pass(r);
    if (r->again.ms == 0 && has_older(r))
        r->again = pr_mono_add(pr_clock_now().mono, KEYRING_SETTLE_MS);
    for (size_t i = 0; i < r->census.n; i++)
        (void)sched_keyring_need(n->keyring, r->census.of[i].id);
}
