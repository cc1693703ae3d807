/* upload_copies.c - recipients that nobody named: copies (rewrite.always_bcc, sender_bcc, recipient_bcc, rules and
 * milters), and the one who gets a message instead of its recipients. Each address is looked up as if a client had given it,
 * one after the other, when the content is complete: first in the aliases, then its domain in ingress.hosted. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "ingress/shell/checks/hosted.h"
#include "ingress/shell/lookups.h"
#include "ingress/shell/spool/spool_internal.h"
#include "ingress/shell/stages/upload_copies.h"
#include "ingress/shell/worker_internal.h"

struct ask {
    enum mail_rewrite_what what;
    struct pr_slice address;
    unsigned notify;
};

struct upload_copies {
    struct upload *upload;
    struct lookups *lookups;
    struct mail_rewrite_rules rules;
    struct pr_arena arena;
    struct ask *asks;
    size_t n, cap, next;
    struct mail_rewrite *machine;
    uint64_t lookup; /* look-up under way; 0: none */
    bool asking;     /* inside pr_table_find */
    struct mail_rcpt *rcpts;
    size_t n_rcpts, cap_rcpts;
    size_t n_placed;       /* of them are known to be hosted or not */
    struct hosted hosted;
    bool returned;         /* from a filter */
    struct pr_slice instead; /* of all recipients; empty: nobody */
    struct mail_envelope envelope;
    struct pr_buf last;
};

static void want(struct upload_copies *c, enum mail_rewrite_what what, struct pr_slice address, unsigned notify)
{
    if (c->n == c->cap) {
        c->cap = c->cap == 0 ? 8 : c->cap * 2;
        c->asks = pr_realloc(c->asks, c->cap * sizeof *c->asks);
    }
    c->asks[c->n++] = (struct ask){what, pr_arena_dup(&c->arena, address), notify};
}

static struct upload_copies *copies_of(struct upload *u, struct lookups *lookups)
{
    if (u->copies == NULL) {
        u->copies = pr_new(struct upload_copies);
        u->copies->upload = u;
        u->copies->lookups = ing_lookups_ref(lookups);
        ing_lookups_rules(lookups, &u->copies->rules);
    }
    return u->copies;
}

void ing_upload_copy(struct upload *u, struct lookups *lookups)
{
    const struct pr_config *c = lookups->config;
    if (c->rewrite.always_bcc != NULL)
        ing_upload_copy_to(u, lookups, pr_slice_str(c->rewrite.always_bcc));
    else if (c->rewrite.maps[MAIL_MAP_SENDER_BCC].n + c->rewrite.maps[MAIL_MAP_RECIPIENT_BCC].n > 0)
        (void)copies_of(u, lookups);
}

void ing_upload_add_rcpt(struct upload *u, struct lookups *lookups, struct pr_slice address, unsigned notify)
{
    want(copies_of(u, lookups), MAIL_REWRITE_RECIPIENT, address, notify);
}

/* Whoever sent the message hears nothing of copies. */
void ing_upload_copy_to(struct upload *u, struct lookups *lookups, struct pr_slice address)
{
    ing_upload_add_rcpt(u, lookups, address, MAIL_NOTIFY_NEVER);
}

void ing_upload_find_hosted(struct upload *u, struct lookups *lookups)
{
    if (lookups->config->ingress.hosted.route != NULL)
        copies_of(u, lookups)->returned = true;
}

void ing_upload_redirect(struct upload *u, struct lookups *lookups, struct pr_slice address)
{
    struct upload_copies *c = copies_of(u, lookups);
    c->instead = pr_arena_dup(&c->arena, address);
}

void ing_upload_copies_free(struct upload *u)
{
    struct upload_copies *c = u->copies;
    if (c == NULL)
        return;
    u->copies = NULL;
    pr_table_cancel(c->lookups->tables, c->lookup);
    ing_hosted_clear(&c->hosted);
    pr_mail_rewrite_free(c->machine);
    pr_arena_fini(&c->arena);
    pr_buf_fini(&c->last);
    pr_free(c->asks);
    pr_free(c->rcpts);
    ing_lookups_unref(c->lookups);
    pr_free(c);
}

/* ---- the list ---- */

static void add(struct upload_copies *c, struct mail_rcpt rcpt)
{
    if (c->n_rcpts == c->cap_rcpts) {
        c->cap_rcpts = c->cap_rcpts == 0 ? 8 : c->cap_rcpts * 2;
        c->rcpts = pr_realloc(c->rcpts, c->cap_rcpts * sizeof *c->rcpts);
    }
    c->rcpts[c->n_rcpts++] = rcpt;
}

/* The address that the client gave; an alias may have replaced it. */
static struct pr_slice given(const struct mail_rcpt *r)
{
    return r->given.len > 0 ? r->given : r->address;
}

static void begin(struct upload_copies *c)
{
    const struct mail_envelope *e = &c->envelope;
    bool by_rcpt = !c->returned && pr_mail_rewrite_needed(&c->rules, MAIL_REWRITE_RECIPIENT_BCC), instead = c->instead.len > 0;
    if (instead)
        want(c, MAIL_REWRITE_RECIPIENT, c->instead, 0);
    if (!c->returned && e->sender.len > 0 && pr_mail_rewrite_needed(&c->rules, MAIL_REWRITE_SENDER_BCC))
        want(c, MAIL_REWRITE_SENDER_BCC, e->sender, MAIL_NOTIFY_NEVER);
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++) {
            const struct mail_rcpt *r = &e->groups[g].rcpts[i];
            if (!instead)
                add(c, *r);
            if (by_rcpt)
                want(c, MAIL_REWRITE_RECIPIENT_BCC, given(r), MAIL_NOTIFY_NEVER);
        }
    c->n_placed = c->returned ? 0 : c->n_rcpts;
}

static void take_results(struct upload_copies *c, const struct ask *a)
{
    size_t n;
    const struct pr_slice *results = pr_mail_rewrite_results(c->machine, &n);
    bool found = a->what == MAIL_REWRITE_RECIPIENT || pr_mail_rewrite_changed(c->machine);
    for (size_t i = 0; i < n && found; i++)
        add(c, (struct mail_rcpt){.address = pr_arena_dup(&c->arena, results[i]), .notify = a->notify, .status = MAIL_RCPT_PENDING});
}

/* ---- look-ups ---- */

static void on_found(void *data, enum pr_table_status status, struct pr_slice value);

static void go_on(void *data);

static enum mail_rewrite_state place(struct upload_copies *c)
{
    const struct lookups *l = c->lookups;
    for (; c->n_placed < c->n_rcpts && l->config->ingress.hosted.route != NULL; c->n_placed++) {
        struct mail_address a;
        struct pr_slice rest;
        if (pr_mail_address_parse(c->rcpts[c->n_placed].address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0)
            continue;
        enum known_state state = ing_hosted_find(&c->hosted, l->config, l->worker->policy->relay, l->tables, &a, go_on, c);
        if (state == KNOWN_SOUGHT || state == KNOWN_FAILED)
            return state == KNOWN_SOUGHT ? MAIL_REWRITE_ASK : MAIL_REWRITE_FAILED;
    }
    return MAIL_REWRITE_DONE;
}

/* DONE: all addresses are known. ASK: a table will answer later. */
static enum mail_rewrite_state advance(struct upload_copies *c)
{
    struct mail_rewrite_question q;
    for (; c->next < c->n; c->next++) {
        const struct ask *a = &c->asks[c->next];
        enum mail_rewrite_state state;
        if (c->machine == NULL)
            c->machine = pr_mail_rewrite_new(&c->rules, a->what, a->address, c->envelope.smtputf8);
        while ((state = pr_mail_rewrite_next(c->machine, &q)) == MAIL_REWRITE_ASK) {
            c->asking = true;
            c->lookup = pr_table_find(c->lookups->tables, q.table, q.key, on_found, c);
            c->asking = false;
            if (c->lookup != 0)
                return state;
        }
        if (state != MAIL_REWRITE_DONE) {
            pr_warn(c->upload->spool->o.log, "rewrite_failed", PR_SL("upload", ing_upload_token(c->upload)), PR_S("where", "copies"),
                    PR_SL("error", pr_mail_rewrite_why(c->machine)));
            return state;
        }
        take_results(c, a);
        pr_mail_rewrite_free(c->machine);
        c->machine = NULL;
    }
    return place(c);
}

static void pass_on(struct upload_copies *c)
{
    struct pr_buf last = c->last;
    pr_buf_init(&c->last);
    budget_give(c->upload->spool->o.budget, last.cap);
    c->upload->held -= last.cap;
    pr_mail_envelope_group(&c->envelope, c->rcpts, c->n_rcpts, pr_slice_str(c->rules.origin), &c->arena);
    ing_hosted_route(&c->hosted, c->lookups->config, c->envelope.groups, c->envelope.n_groups);
    ing_upload_pass_last(c->upload, UPLOAD_COPIED, &c->envelope, &last);
}

static void tell_failure(struct upload *u) { ing_upload_finish(u, ING_SPOOL_LOOKUP, 0); }

static void on_found(void *data, enum pr_table_status status, struct pr_slice value)
{
    struct upload_copies *c = data;
    if (status == PR_TABLE_FOUND)
        pr_mail_rewrite_found(c->machine, value);
    else if (status == PR_TABLE_NOT_FOUND)
        pr_mail_rewrite_not_found(c->machine);
    else
        pr_mail_rewrite_failed(c->machine, value);
    if (c->asking)
        return; /* the loop in advance continues */
    c->lookup = 0;
    go_on(c);
}

static void go_on(void *data)
{
    struct upload_copies *c = data;
    enum mail_rewrite_state state = advance(c);
    if (state == MAIL_REWRITE_DONE)
        pass_on(c);
    else if (state != MAIL_REWRITE_ASK)
        tell_failure(c->upload);
}

void ing_upload_copies_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_copies *c = u->copies;
    c->envelope = *envelope;
    c->last = *last;
    pr_buf_init(last);
    budget_force(u->spool->o.budget, c->last.cap);
    u->held += c->last.cap;
    begin(c);
    enum mail_rewrite_state state = advance(c);
    if (state == MAIL_REWRITE_DONE)
        pass_on(c);
    else if (state != MAIL_REWRITE_ASK)
        ing_upload_later(u, tell_failure);
}
