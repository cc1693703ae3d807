#include "common/base/alloc.h"
#include "common/customers/master/master_file.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "scheduler/state/keyring_internal.h"

static void list_free(struct master_list *l)
{
    pr_wipe(l, sizeof *l);
    pr_free(l);
}

const struct master_key *sched_keyring_key(const struct keyring *k, uint64_t id)
{
    const struct master_key *key = pr_masters_find(&k->supplied, id);
    if (key == NULL || !key->has_bytes)
        key = pr_masters_find(&k->own, id);
    return key != NULL && key->has_bytes ? key : NULL;
}

const struct master_key *sched_keyring_encrypting(const struct keyring *k)
{
    if (k->supplied_path == NULL)
        return pr_masters_newest(&k->own, MASTER_USABLE);
    for (size_t i = 0; i < k->supplied.n; i++) {
        const struct master_key *known = pr_masters_find(&k->own, k->supplied.keys[i].id);
        if (k->supplied.keys[i].has_bytes && known != NULL && known->state >= MASTER_USABLE)
            return &k->supplied.keys[i];
    }
    return NULL;
}

void sched_keyring_wake(struct keyring *k)
{
    k->due = true;
    pthread_cond_signal(&k->wake);
}

/* ---- the files ---- */

struct storing {
    struct keyring *k;
    int (*edit)(void *data, struct master_list *l);
    void *data;
};

static int bring_together(void *data, struct master_list *l)
{
    const struct storing *s = data;
    struct keyring *k = s->k;
    pthread_mutex_lock(&k->lock);
    for (size_t i = 0; i < k->own.n; i++)
        (void)pr_masters_merge(l, &k->own.keys[i]);
    for (size_t i = 0; i < k->heard.n; i++)
        (void)pr_masters_merge(l, &k->heard.keys[i]);
    pr_wipe(k->heard.keys, k->heard.n * sizeof k->heard.keys[0]); /* if it cannot be stored, it is heard again */
    k->heard.n = 0;
    int rc = s->edit == NULL ? 0 : s->edit(s->data, l);
    pthread_mutex_unlock(&k->lock);
    return rc;
}

int sched_keyring_store(struct keyring *k, int (*edit)(void *data, struct master_list *l), void *data,
                        struct pr_buf *reterr)
{
    struct master_list *stored = pr_new(struct master_list);
    pthread_mutex_lock(&k->store_lock);
    int rc = pr_master_file_edit(k->dir, bring_together, &(struct storing){k, edit, data}, stored, reterr);
    pthread_mutex_lock(&k->lock);
    for (size_t i = 0; rc == 0 && i < stored->n; i++)
        k->changed = pr_masters_merge(&k->own, &stored->keys[i]) || k->changed;
    pthread_mutex_unlock(&k->lock);
    pthread_mutex_unlock(&k->store_lock);
    list_free(stored);
    return rc;
}

static bool same_keys(const struct master_list *a, const struct master_list *b)
{
    bool same = a->n == b->n;
    for (size_t i = 0; same && i < a->n; i++)
        same = a->keys[i].id == b->keys[i].id;
    return same;
}

/* After an error the keys that were read before stay in use. */
static int read_supplied(struct keyring *k, struct pr_buf *reterr)
{
    struct master_list *l = pr_new(struct master_list);
    int rc = pr_master_file_read(k->supplied_path, l, reterr);
    if (rc == 0 && pr_masters_newest(l, MASTER_NEW) == NULL) {
        pr_buf_printf(reterr, "%s has no master key", k->supplied_path);
        rc = PR_EPARSE;
    }
    pthread_mutex_lock(&k->lock);
    if ((rc == 0 || k->supplied.n == 0) && !same_keys(l, &k->supplied)) {
        k->supplied = *l;
        k->changed = true;
    }
    pthread_mutex_unlock(&k->lock);
    list_free(l);
    return rc;
}

static void report_file(struct keyring *k, const char *subject, int rc, struct pr_buf *error)
{
    if (rc == 0)
        pr_problem_end(k->log, PR_PROBLEM_MASTER_KEY, pr_slice_str(subject));
    else
        pr_problem(k->log, PR_PROBLEM_MASTER_KEY, pr_slice_str(subject), 0,
                   "%s. Mail and webhooks that need a master key which this node lacks wait.",
                   error->len > 0 ? pr_buf_cstr(error) : pr_strerror(rc));
    pr_buf_fini(error);
}

void sched_keyring_refresh(struct keyring *k, int (*edit)(void *data, struct master_list *l), void *data)
{
    struct pr_buf error = {0};
    if (k->supplied_path != NULL)
        report_file(k, "customers.master_key_file", read_supplied(k, &error), &error);
    report_file(k, MASTER_FILE, sched_keyring_store(k, edit, data, &error), &error);
}

/* ---- the operator's changes ---- */

struct wish {
    struct keyring *k;
    uint64_t id;
    struct pr_buf *error;
};

static int keyring_refuse(const struct wish *w, int rc, const char *why)
{
    pr_buf_str(w->error, why);
    return rc;
}

static int add_key(void *data, struct master_list *l)
{
    struct wish *w = data;
    const struct master_key *newest = pr_masters_newest(l, MASTER_NEW);
    if (w->k->supplied_path != NULL)
        return keyring_refuse(
            w, PR_EDENIED,
            "you supply the master keys: put a new one on the first line of customers.master_key_file "
            "on every scheduler, and keep the old ones below it");
    if (newest != NULL && newest->state == MASTER_NEW) {
        w->id = newest->id;
        return 0;
    }
    int rc = pr_masters_make(l, &w->id);
    return rc == 0 ? 0
                   : keyring_refuse(w, rc, rc == PR_ETOOBIG ? "no more master keys can be made" : "no random numbers");
}

static int remove_key(void *data, struct master_list *l)
{
    const struct wish *w = data;
    const struct master_key *key = pr_masters_find(l, w->id), *current = sched_keyring_encrypting(w->k);
    if (pr_masters_find(&w->k->supplied, w->id) != NULL)
        return keyring_refuse(w, PR_EDENIED, "this key is in customers.master_key_file: take it out there");
    if (key == NULL || key->state == MASTER_REMOVED)
        return keyring_refuse(w, PR_ENOTFOUND, "there is no such master key");
    if (current == NULL || current->id == w->id || (w->k->supplied_path == NULL && key->order > current->order))
        return keyring_refuse(w, PR_ECONFLICT, "only a key that a newer one has replaced can be removed");
    if (current->id != w->k->stepped_current || pr_clock_now().mono.ms < w->k->settled.ms)
        return keyring_refuse(w, PR_ECONFLICT,
                              "changes may still be on their way with this key: try again in a minute");
    pr_masters_raise(l, w->id, MASTER_REMOVED);
    return 0;
}

static int fulfil(struct wish *w, int (*edit)(void *data, struct master_list *l))
{
    int rc = sched_keyring_store(w->k, edit, w, w->error);
    pthread_mutex_lock(&w->k->lock);
    sched_keyring_wake(w->k);
    pthread_mutex_unlock(&w->k->lock);
    return rc;
}

int sched_keyring_rotate(struct keyring *k, uint64_t *ret_id, struct pr_buf *reterr)
{
    struct wish w = {.k = k, .error = reterr};
    int rc = fulfil(&w, add_key);
    *ret_id = w.id;
    return rc;
}

int sched_keyring_remove(struct keyring *k, uint64_t id, struct pr_buf *reterr)
{
    return fulfil(&(struct wish){k, id, reterr}, remove_key);
}

/* ---- questions ---- */

uint64_t sched_keyring_current(struct keyring *k)
{
    pthread_mutex_lock(&k->lock);
    const struct master_key *key = sched_keyring_encrypting(k);
    uint64_t id = key == NULL ? 0 : key->id;
    pthread_mutex_unlock(&k->lock);
    return id;
}

bool sched_keyring_need(struct keyring *k, uint64_t id)
{
    struct keyring_missing *m = NULL;
    pthread_mutex_lock(&k->lock);
    bool here = sched_keyring_key(k, id) != NULL;
    for (size_t i = 0; !here && i < KEYRING_MISSING_MAX; i++)
        if (k->missing[i].id == id || (m == NULL && k->missing[i].id == 0))
            m = &k->missing[i];
    if (m != NULL) {
        pr_mono now = pr_clock_now().mono;
        *m = (struct keyring_missing){id, m->id == id ? m->first : now, now};
    }
    pthread_mutex_unlock(&k->lock);
    return here;
}

void sched_keyring_view(struct keyring *k, struct keyring_view *ret)
{
    pthread_mutex_lock(&k->lock);
    const struct master_key *current = sched_keyring_encrypting(k);
    ret->current = current == NULL ? 0 : current->id;
    ret->n = 0;
    for (size_t i = 0; i < k->supplied.n; i++) {
        const struct master_key *key = &k->supplied.keys[i], *known = pr_masters_find(&k->own, key->id);
        bool usable = known != NULL && known->state >= MASTER_USABLE;
        ret->keys[ret->n++] = (struct keyring_key){key->id, UINT32_MAX - (uint32_t)i,
                                                   usable ? MASTER_USABLE : MASTER_NEW, key->has_bytes, true};
    }
    for (size_t i = 0; i < k->own.n; i++) {
        const struct master_key *key = &k->own.keys[i];
        if (key->has_bytes && pr_masters_find(&k->supplied, key->id) == NULL)
            ret->keys[ret->n++] = (struct keyring_key){key->id, key->order, key->state, true, false};
    }
    pthread_mutex_unlock(&k->lock);
}

void sched_keyring_copy(struct keyring *k, struct master_list *ret)
{
    ret->n = 0;
    pthread_mutex_lock(&k->lock);
    for (size_t i = 0; i < k->own.n; i++)
        if (k->own.keys[i].has_bytes)
            (void)pr_masters_merge(ret, &k->own.keys[i]);
    for (size_t i = 0; i < k->supplied.n; i++)
        if (k->supplied.keys[i].has_bytes)
            (void)pr_masters_merge(ret, &k->supplied.keys[i]);
    pthread_mutex_unlock(&k->lock);
}

/* ---- life ---- */

struct keyring *sched_keyring_new(const char *data_dir, const char *supplied, struct pr_log *log)
{
    struct keyring *k = pr_new(struct keyring);
    k->dir = pr_strdup(data_dir);
    k->supplied_path = supplied == NULL ? NULL : pr_strdup(supplied);
    k->log = log;
    k->due = true;
    pthread_mutex_init(&k->store_lock, NULL);
    pthread_mutex_init(&k->lock, NULL);
    pr_cond_init(&k->wake);
    pr_cond_init(&k->stepped);
    sched_keyring_refresh(k, NULL, NULL);
    k->stepped_current = sched_keyring_current(k);
    return k;
}

bool sched_keyring_rest(struct keyring *k)
{
    struct timespec until = pr_cond_deadline(KEYRING_TELL_MS);
    pthread_mutex_lock(&k->lock);
    while (!k->due && !k->closed && pthread_cond_timedwait(&k->wake, &k->lock, &until) == 0)
        continue;
    k->due = false;
    bool open = !k->closed;
    pthread_mutex_unlock(&k->lock);
    return open;
}

void sched_keyring_close(struct keyring *k)
{
    pthread_mutex_lock(&k->lock);
    k->closed = true;
    pthread_cond_signal(&k->wake);
    pthread_cond_broadcast(&k->stepped);
    pthread_mutex_unlock(&k->lock);
}

void sched_keyring_free(struct keyring *k)
{
    if (k == NULL)
        return;
    for (size_t i = 0; i < WIRE_MEMBERS_MAX; i++)
        pr_free(k->peers[i].held);
    pthread_cond_destroy(&k->wake);
    pthread_cond_destroy(&k->stepped);
    pthread_mutex_destroy(&k->lock);
    pthread_mutex_destroy(&k->store_lock);
    pr_free(k->dir);
    pr_free(k->supplied_path);
    pr_wipe(k, sizeof *k);
    pr_free(k);
}
