#include "scheduler/backup/saved_keys.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/backup/catalog.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/writes.h"
#include "scheduler/state/keyring.h"
#include "scheduler/state/secret_census.h"

#define SUBJECT PR_SLICE_LIT("master keys")

enum { NOTE_MS = 1000, CENSUS_PAUSE_MS = 1000, CENSUS_SHARE = 1000 /* it takes this fraction of the time */ };

static bool is_stored(const struct saved_keys *k, uint64_t id)
{
    for (size_t i = 0; i < k->n; i++)
        if (k->stored[i] == id)
            return true;
    return false;
}

static void add_stored(struct saved_keys *k, uint64_t id)
{
    if (k->n < MASTER_KEYS_MAX)
        k->stored[k->n++] = id;
}

bool sched_saved_keys_lack(const struct saved_keys *k, struct keyring *ring)
{
    struct keyring_view view;
    sched_keyring_view(ring, &view);
    for (size_t i = 0; i < view.n; i++)
        if (view.keys[i].here && !is_stored(k, view.keys[i].id))
            return k->n < MASTER_KEYS_MAX;
    return false;
}

int sched_saved_keys_store(struct saved_keys *k, struct keyring *ring, struct pr_storage *s, struct pr_buf *text,
                           struct pr_buf *reterr)
{
    struct master_list *l = pr_calloc(2, sizeof *l), *there = &l[1];
    const size_t said = reterr->len;
    sched_keyring_copy(ring, l);
    int rc = pr_catalog_read_keys(s, there, reterr);
    if (rc == PR_ECORRUPT) { /* it is written again, if it still exists */
        reterr->len = said;
        rc = 0;
    }
    k->n = 0;
    for (size_t i = 0; i < there->n; i++)
        add_stored(k, there->keys[i].id);
    for (size_t i = 0; rc == 0 && i < l->n; i++) {
        if (is_stored(k, l->keys[i].id))
            continue;
        rc = pr_catalog_put_key(s, &l->keys[i], reterr);
        if (rc == 0)
            add_stored(k, l->keys[i].id);
        (void)pr_masters_merge(there, &l->keys[i]);
    }
    for (size_t i = 0; text != NULL && i < there->n; i++)
        pr_master_write(&there->keys[i], true, text);
    pr_wipe(l, 2 * sizeof *l);
    pr_free(l);
    return rc;
}

/* ---- the rows, and the problem ---- */

static struct pr_row row_of(uint64_t id, char name[17])
{
    (void)snprintf(name, 17, "%016" PRIx64, id);
    return (struct pr_row){ROW_KEY_SAVED, pr_slice_str(name), .mark = {1}};
}

int sched_saved_keys_note(struct writes *writes, uint64_t id, uint64_t timeout_ms)
{
    char name[17];
    struct pr_row row = row_of(id, name);
    return sched_write_row(writes, 0, &row, timeout_ms);
}

static bool is_saved(const struct saved_keys *k, const struct event_node *n, const struct keyring_key *key)
{
    char name[17];
    struct pr_arena arena = {0};
    struct pr_row row = row_of(key->id, name);
    bool noted = key->supplied || pr_row_read(sched_shard_stage(n->shards->of[0]), &row, &arena) == 0;
    pr_arena_fini(&arena);
    if (!noted && is_stored(k, key->id))
        (void)!sched_saved_keys_note(n->writes, key->id, NOTE_MS);
    return noted || is_stored(k, key->id);
}

static int list_objects(void *data, const struct cust_query *q, struct pr_arena *arena, struct cust_page *ret)
{
    return sched_customers_list(data, q, arena, ret);
}

/* The first of the keys that encrypts something; 0: none. */
static uint64_t first_in_use(struct saved_keys *k, const struct event_node *n, const struct keyring_view *keys)
{
    struct secret_census *census = pr_new(struct secret_census);
    pr_mono began = pr_clock_now().mono;
    uint64_t id = 0;
    (void)!sched_census_take(&(struct census_source){.list = list_objects, .data = n->customers}, census);
    for (size_t i = 0; id == 0 && i < keys->n; i++)
        id = sched_census_of(census, keys->keys[i].id) > 0 ? keys->keys[i].id : 0;
    k->next_census = pr_mono_add(began, CENSUS_PAUSE_MS + CENSUS_SHARE * pr_mono_since(pr_clock_now().mono, began));
    pr_free(census);
    return id;
}

void sched_saved_keys_watch(struct saved_keys *k, const struct event_node *n)
{
    struct keyring_view view = {0};
    size_t unsaved = 0;
    bool still = false;
    if (sched_replicas_leads(n->shards, 0))
        sched_keyring_view(n->keyring, &view);
    for (size_t i = 0; i < view.n; i++) {
        if (is_saved(k, n, &view.keys[i]))
            continue;
        still = still || view.keys[i].id == k->reported;
        view.keys[unsaved++] = view.keys[i];
    }
    view.n = unsaved;
    if (unsaved == 0)
        k->reported = k->next_census.ms = 0;
    else if (pr_clock_now().mono.ms >= k->next_census.ms || (k->reported != 0 && !still))
        k->reported = first_in_use(k, n, &view);
    if (k->reported == 0)
        pr_problem_end(n->log, PR_PROBLEM_MASTER_KEY_UNSAVED, SUBJECT);
    else
        pr_problem(n->log, PR_PROBLEM_MASTER_KEY_UNSAVED, SUBJECT, 0,
                   "The master key %016" PRIx64 " exists only on the schedulers' disks. Without it, stored DKIM keys "
                   "and webhook secrets cannot be restored: set backup.to, or keep the output of `postrider secrets "
                   "export` elsewhere.",
                   k->reported);
}
