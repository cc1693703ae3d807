#include "ingress/shell/http/failed_batches.h"

#include <inttypes.h>

#include "common/base/hex.h"
#include "common/http/hangup.h"
#include "common/sys/clock.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"

#define NOTE "batch/%016" PRIx64 /* its value is "failed KEY" or "sent KEY" */

struct outcome {
    struct batch_key key;
    pr_mono at;
    bool failed;
};

/* ---- with the lock held ---- */

static struct outcome recall(struct pr_lru *outcomes, uint64_t request)
{
    const struct outcome *found = pr_lru_peek(outcomes, pr_slice(&request, sizeof request));
    bool recent = found != NULL && pr_mono_since(pr_clock_now().mono, found->at) < INJECT_KEY_MS;
    return recent ? *found : (struct outcome){.failed = false};
}

static void remember(struct pr_lru *outcomes, const struct batch_key *k, bool failed)
{
    pr_lru_trim(outcomes, INJECT_KEYS_MAX, NULL);
    struct outcome *o = pr_lru_add(outcomes, pr_slice(&k->request, sizeof k->request), sizeof *o);
    *o = (struct outcome){*k, pr_clock_now().mono, failed};
}

/* Of two equal batches that overlap, one is the retry of the other if that one's client has hung up. */
static bool take_overlapping_key(struct inject *in, struct open_batch *b)
{
    bool abandoned = pr_http_has_hung_up(b->http);
    for (struct open_batch *other = in->open_batches; other != NULL; other = other->next) {
        if (other->key.request != b->key.request || other->superseded)
            continue;
        other->superseded = pr_http_has_hung_up(other->http);
        b->superseded = !other->superseded && abandoned;
        if (other->superseded || b->superseded) {
            other->key.repeated = true;
            b->key = other->key;
            return true;
        }
    }
    const struct outcome answered = recall(&in->answered_batches, b->key.request);
    b->superseded = abandoned && answered.at.ms >= b->arrived.ms;
    if (b->superseded)
        b->key = answered.key;
    return b->superseded;
}

static bool take_failed_key(struct inject *in, struct pr_slice note, struct batch_key *k)
{
    struct pr_slice noted;
    bool failed = pr_slice_eq_str(pr_slice_cut(note, ' ', &noted), "failed");
    const struct outcome here = recall(&in->failed_batches, k->request);
    bool same = pr_slice_eq_str(noted, here.key.text); /* then a success counts, wherever it is known */
    if (here.failed && (failed || !same))
        memcpy(k->text, here.key.text, sizeof k->text);
    else if (failed && !same && noted.len == sizeof k->text - 1)
        memcpy(k->text, noted.ptr, noted.len);
    else
        return false;
    k->repeated = true;
    return true;
}

static void unlink_batch(struct inject *in, const struct open_batch *b)
{
    struct open_batch **link = &in->open_batches;
    while (*link != b)
        link = &(*link)->next;
    *link = b->next;
}

/* ---- a request ---- */

void ing_batch_begin(struct inject *in, struct open_batch *b)
{
    struct pr_buf name = {0}, note = {0};
    unsigned char random[sizeof b->key.text / 2];
    pr_random_bytes(random, sizeof random);
    pr_buf_printf(&name, NOTE, b->key.request);
    ing_errand_ask_note(in->workers[b->key.request % in->n_workers], pr_buf_slice(&name), &note);
    pthread_mutex_lock(&in->lock);
    if (!take_overlapping_key(in, b) && !take_failed_key(in, pr_slice_str(pr_buf_cstr(&note)), &b->key))
        pr_hex_write(random, sizeof random, b->key.text);
    b->next = in->open_batches;
    in->open_batches = b;
    pthread_mutex_unlock(&in->lock);
    pr_buf_fini(&name);
    pr_buf_fini(&note);
}

static void tell_others(struct inject *in, const struct batch_key *k, bool failed)
{
    struct pr_buf name = {0}, note = {0};
    pr_buf_printf(&name, NOTE, k->request);
    pr_buf_printf(&note, "%s %s", failed ? "failed" : "sent", k->text);
    ing_errand_learn_note(in->workers[k->request % in->n_workers], pr_buf_slice(&name), pr_buf_slice(&note),
                          INJECT_KEY_MS);
    pr_buf_fini(&name);
    pr_buf_fini(&note);
}

void ing_batch_end(struct inject *in, struct open_batch *b, bool stored, bool refused)
{
    pthread_mutex_lock(&in->lock);
    bool failed = refused || pr_http_has_hung_up(b->http);
    bool matters = !b->superseded && (b->key.repeated || (failed && stored));
    unlink_batch(in, b);
    if (matters)
        remember(&in->failed_batches, &b->key, failed);
    if (!failed)
        remember(&in->answered_batches, &b->key, false);
    pthread_mutex_unlock(&in->lock);
    if (matters)
        tell_others(in, &b->key, failed);
}
