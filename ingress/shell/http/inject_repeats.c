/* Finds the messages of a request that the queue has stored before. They are answered with their ids, and neither
 * admitted nor composed again. A dry run ends after this step and a look at the suppression list. */
#include "common/base/alloc.h"
#include "common/conf/suppression.h"
#include "common/sys/clock.h"
#include "ingress/inject/inject_lines.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"

/* All who send for a tenant get the same token, so one may go on where another has stopped. */
static bool derive_for_reader(const struct delivery *d, size_t i, uint64_t generation,
                              unsigned char ret[PR_TOKEN_HASH_LEN])
{
    const struct principal tenant = {.name = PR_SLICE_LIT(""), .marks = d->marked.marks, .generation = generation};
    struct pr_buf text = {0};
    pr_buf_printf(&text, "%.*s\n", PR_SLICE_ARG(d->key));
    pr_mail_suppression_address(d->request.messages[i].rcpts[0].address, &text);
    bool ok = pr_token_derive(&tenant, pr_buf_slice(&text), 0, ret);
    pr_buf_fini(&text);
    return ok;
}

/* In a stream the place of a recipient does not count, so that a client can send only the rest, or the list in another
 * order. */
static bool derive_token(const struct delivery *d, size_t i, uint64_t generation, unsigned char ret[PR_TOKEN_HASH_LEN])
{
    struct pr_buf text = {0};
    bool by_address = d->manner != NULL && d->manner->by_address;
    if (d->key_life == WIRE_KEY_READER)
        return derive_for_reader(d, i, generation, ret);
    if (!d->request.streamed && !by_address)
        return pr_token_derive(d->token, d->key, i, ret);
    pr_buf_printf(&text, "%.*s\n", PR_SLICE_ARG(d->key));
    if (by_address)
        pr_buf_add(&text, d->request.messages[i].rcpts[0].address);
    else
        ing_inject_identity(&d->request, i, &text);
    bool ok = pr_token_derive(d->token, pr_buf_slice(&text), 0, ret);
    pr_buf_fini(&text);
    return ok;
}

static const struct inject_outcome *look_up(struct delivery *d, struct token_entry *entries, size_t n, pr_mono until)
{
    static const struct inject_outcome unsure = {
        503, "unavailable", "a part of the queue does not answer, and may have these messages already"};
    do {
        struct token_lookup l = {.entries = entries, .n = n, .life = d->key_life};
        if (d->key_life == WIRE_KEY_READER) {
            l.tenant = d->marked.marks.of[MAIL_MARK_TENANT];
            l.campaign = pr_slice_head(d->key, MAIL_CAMPAIGN_MAX);
        }
        ing_errand_tokens(d->worker, &l);
        d->uncertain |= l.uncertain;
        if (!l.incomplete || (!l.moved && d->key_life != WIRE_KEY_READER))
            return NULL;
    } while (ing_inject_wait(d->in, until));
    return &unsure;
}

static const struct inject_outcome *find(struct delivery *d, uint64_t generation)
{
    const pr_mono until = pr_mono_add(pr_clock_now().mono, ING_LOST_MS);
    const struct inject_outcome *trouble = NULL;
    size_t n = d->request.n_messages;
    for (size_t i = 0; i < n; i++) {
        unsigned char hash[PR_TOKEN_HASH_LEN] = {0};
        d->tokens[i].wanted = d->request.messages[i].fault.status == 0 && derive_token(d, i, generation, hash);
        memcpy(d->tokens[i].token.bytes, hash, sizeof d->tokens[i].token.bytes);
    }
    for (size_t at = 0; at < n && trouble == NULL; at += TOKEN_LOOKUP_MAX)
        trouble = look_up(d, d->tokens + at, PR_MIN(n - at, (size_t)TOKEN_LOOKUP_MAX), until);
    return trouble;
}

const struct inject_outcome *ing_inject_find_repeats(struct delivery *d)
{
    const struct inject_outcome *trouble = NULL;
    if (d->key.len == 0)
        return NULL;
    pr_free(d->tokens);
    d->tokens = pr_calloc(d->request.n_messages, sizeof *d->tokens);
    /* Under a reused tenant name, 0.6.0 stored other tokens for the readers of a credential. */
    if (d->key_life == WIRE_KEY_READER && d->token->generation != 0)
        trouble = find(d, d->token->generation);
    return trouble != NULL ? trouble : find(d, 0);
}

bool ing_inject_is_repeat(const struct delivery *d, size_t i)
{
    return d->tokens != NULL && d->tokens[i].id[0] != '\0';
}

bool ing_inject_answer_repeat(struct delivery *d, size_t i)
{
    if (!ing_inject_is_repeat(d, i))
        return false;
    const struct token_entry *first = &d->tokens[i];
    d->list[i].status = first->request == 0 || first->request == d->fingerprint ? ING_SPOOL_OK : ING_SPOOL_TAKEN;
    memcpy(d->list[i].id, first->id, sizeof first->id);
    return true;
}

void ing_inject_dry_run(struct delivery *d)
{
    const struct inject_request *r = &d->request;
    const struct mail_suppress_query like = {.tenant = d->marked.marks.of[MAIL_MARK_TENANT],
                                             .list = r->list,
                                             .class_ = d->marked.class_,
                                             .tags = r->data.tags};
    struct pr_slice addresses[INJECT_BATCH];
    bool listed[INJECT_BATCH] = {false};
    for (size_t i = 0; i < r->n_messages; i++)
        addresses[i] = r->messages[i].n_rcpts > 0 ? r->messages[i].rcpts[0].address : PR_SLICE_LIT("");
    if (pr_conf_suppression_on(d->policy->config))
        ing_errand_suppressed(d->worker, &like, addresses, r->n_messages, listed);
    d->list = pr_calloc(r->n_messages, sizeof *d->list);
    d->n_given = r->n_messages;
    for (size_t i = 0; i < r->n_messages; i++) {
        if (ing_inject_answer_repeat(d, i))
            continue;
        d->list[i].status = listed[i] || r->messages[i].fault.status != 0 ? ING_SPOOL_INVALID : ING_SPOOL_OK;
        d->list[i].trouble = listed[i] ? INJECTION_SUPPRESSED : INJECTION_OK;
    }
    ing_inject_results_add(d);
    pr_free(d->list);
}
