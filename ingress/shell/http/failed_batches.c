#include "ingress/shell/http/failed_batches.h"

#include <inttypes.h>

#include "common/base/hex.h"
#include "common/sys/clock.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"

#define NOTE "batch/%016" PRIx64 /* its value is "failed KEY" or "sent KEY" */

struct outcome {
    struct batch_key key;
    pr_mono at;
    bool failed;
};

static struct outcome outcome_here(struct inject *in, uint64_t request)
{
    pthread_mutex_lock(&in->lock);
    const struct outcome *found = pr_lru_peek(&in->failed_batches, pr_slice(&request, sizeof request));
    bool recent = found != NULL && pr_mono_since(pr_clock_now().mono, found->at) < INJECT_KEY_MS;
    struct outcome o = recent ? *found : (struct outcome){.failed = false};
    pthread_mutex_unlock(&in->lock);
    return o;
}

struct batch_key ing_batch_key(struct inject *in, uint64_t request)
{
    struct batch_key k = {.request = request, .repeated = true};
    struct pr_buf name = {0}, note = {0};
    unsigned char random[sizeof k.text / 2];
    struct pr_slice noted;
    pr_buf_printf(&name, NOTE, request);
    ing_errand_ask_note(in->workers[request % in->n_workers], pr_buf_slice(&name), &note);
    bool failed = pr_slice_eq_str(pr_slice_cut(pr_slice_str(pr_buf_cstr(&note)), ' ', &noted), "failed");
    const struct outcome here = outcome_here(in, request);
    bool same = pr_slice_eq_str(noted, here.key.text); /* then a success counts, wherever it is known */
    if (here.failed && (failed || !same)) {
        memcpy(k.text, here.key.text, sizeof k.text);
    } else if (failed && !same && noted.len == sizeof k.text - 1) {
        memcpy(k.text, noted.ptr, noted.len);
    } else {
        pr_random_bytes(random, sizeof random);
        pr_hex_write(random, sizeof random, k.text);
        k.repeated = false;
    }
    pr_buf_fini(&name);
    pr_buf_fini(&note);
    return k;
}

void ing_batch_ended(struct inject *in, const struct batch_key *k, bool failed)
{
    struct pr_buf name = {0}, note = {0};
    if (!failed && !k->repeated)
        return;
    pthread_mutex_lock(&in->lock);
    pr_lru_trim(&in->failed_batches, INJECT_KEYS_MAX, NULL);
    struct outcome *o = pr_lru_add(&in->failed_batches, pr_slice(&k->request, sizeof k->request), sizeof *o);
    *o = (struct outcome){*k, pr_clock_now().mono, failed};
    pthread_mutex_unlock(&in->lock);
    pr_buf_printf(&name, NOTE, k->request);
    pr_buf_printf(&note, "%s %s", failed ? "failed" : "sent", k->text);
    ing_errand_learn_note(in->workers[k->request % in->n_workers], pr_buf_slice(&name), pr_buf_slice(&note),
                          INJECT_KEY_MS);
    pr_buf_fini(&name);
    pr_buf_fini(&note);
}
