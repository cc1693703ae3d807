#include "ingress/core/envelope/copies.h"

#include "common/base/array.h"

struct ing_copy {
    enum mail_rewrite_what what;
    struct pr_slice address;
    unsigned notify;
};

static void want(struct ing_copies *c, enum mail_rewrite_what what, struct pr_slice address, unsigned notify)
{
    PR_ARRAY_GROW(c->wanted, c->n, c->cap, 8);
    c->wanted[c->n++] = (struct ing_copy){what, pr_arena_dup(&c->arena, address), notify};
}

static void add(struct ing_copies *c, struct mail_rcpt rcpt)
{
    PR_ARRAY_GROW(c->rcpts, c->n_rcpts, c->cap_rcpts, 8);
    c->rcpts[c->n_rcpts++] = rcpt;
}

void ing_copies_add(struct ing_copies *c, struct pr_slice address, unsigned notify)
{
    want(c, MAIL_REWRITE_RECIPIENT, address, notify);
}

void ing_copies_redirect(struct ing_copies *c, struct pr_slice address)
{
    c->instead = pr_arena_dup(&c->arena, address);
}

void ing_copies_begin(struct ing_copies *c, struct mail_envelope *e)
{
    bool alone = c->instead.len > 0 && c->rules.as_postfix;
    bool by_rcpt = !c->returned && !alone && pr_mail_rewrite_needed(&c->rules, MAIL_REWRITE_RECIPIENT_BCC);
    c->envelope = e;
    if (alone)
        c->n = 0;
    if (c->instead.len > 0)
        want(c, MAIL_REWRITE_RECIPIENT, c->instead, 0);
    if (!c->returned && !alone && e->sender.len > 0 && pr_mail_rewrite_needed(&c->rules, MAIL_REWRITE_SENDER_BCC))
        want(c, MAIL_REWRITE_SENDER_BCC, e->sender, MAIL_NOTIFY_NEVER);
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++) {
            const struct mail_rcpt *r = &e->groups[g].rcpts[i];
            if (c->instead.len == 0)
                add(c, *r);
            if (by_rcpt) /* by the address that the client gave; an alias may have replaced it */
                want(c, MAIL_REWRITE_RECIPIENT_BCC, r->given.len > 0 ? r->given : r->address, MAIL_NOTIFY_NEVER);
        }
    c->n_placed = c->returned ? 0 : c->n_rcpts;
}

static enum ing_progress expand(struct ing_copies *c, struct ing_query *q)
{
    const struct ing_copy *w = &c->wanted[c->next];
    size_t n;
    if (c->machine == NULL)
        c->machine = pr_mail_rewrite_new(&c->rules, w->what, w->address, c->envelope->smtputf8);
    enum mail_rewrite_state state = ing_query_rewrite(q, c->machine);
    if (state == MAIL_REWRITE_ASK)
        return ING_PROGRESS_ASK;
    bool nobody = state == MAIL_REWRITE_UNKNOWN && c->rules.as_postfix; /* such a copy bounces later */
    if (state != MAIL_REWRITE_DONE && !nobody) {
        q->why = pr_mail_rewrite_why(c->machine);
        return ING_PROGRESS_FAILED;
    }
    const struct pr_slice *results = pr_mail_rewrite_results(c->machine, &n);
    bool found = w->what == MAIL_REWRITE_RECIPIENT || pr_mail_rewrite_changed(c->machine);
    for (size_t i = 0; i < n && found; i++)
        add(c, (struct mail_rcpt){.address = pr_arena_dup(&c->arena, results[i]), .notify = w->notify});
    pr_mail_rewrite_free(c->machine);
    c->machine = NULL;
    return ING_PROGRESS_DONE;
}

enum ing_progress ing_copies_next(struct ing_copies *c, struct ing_query *q)
{
    for (; c->next < c->n; c->next++) {
        enum ing_progress progress = expand(c, q);
        if (progress != ING_PROGRESS_DONE)
            return progress;
    }
    for (; c->hosts && c->n_placed < c->n_rcpts; c->n_placed++) {
        struct pr_slice address = c->rcpts[c->n_placed].address;
        if (!ing_query_address(q, address))
            continue;
        if (!ing_query_get(q, ING_QUERY_HOSTED, address))
            return ING_PROGRESS_ASK;
        if (q->result == ING_QUERY_FAILED)
            return ING_PROGRESS_FAILED;
    }
    pr_mail_envelope_group(c->envelope, c->rcpts, c->n_rcpts, pr_slice_str(c->rules.origin), &c->arena);
    return ING_PROGRESS_DONE;
}

void ing_copies_fini(struct ing_copies *c)
{
    pr_mail_rewrite_free(c->machine);
    pr_arena_fini(&c->arena);
    pr_free(c->wanted);
    pr_free(c->rcpts);
}
