#include "ingress/shell/customers/errands.h"

#include <pthread.h>

#include "common/customers/copy.h"
#include "common/link/customers.h"
#include "common/link/notes.h"
#include "ingress/shell/checks/suppressed.h"
#include "ingress/shell/customers/inquiry.h"
#include "ingress/shell/spool/refused.h"
#include "ingress/shell/worker_internal.h"

struct errand {
    void (*begin)(struct errand *e);
    struct worker *worker;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool over;
};

static void wake(struct errand *e)
{
    pthread_mutex_lock(&e->lock);
    e->over = true;
    pthread_cond_signal(&e->changed);
    pthread_mutex_unlock(&e->lock);
}

static void finish(struct errand *e)
{
    struct worker *w = e->worker;
    wake(e);
    w->n_injections--;
    w->released(w);
}

/* It counts as an injection, so the worker does not stop before the answer, which comes within seconds. */
static void on_posted(struct worker *w, void *data)
{
    struct errand *e = data;
    if (w->stopping) {
        wake(e);
        return;
    }
    e->worker = w;
    w->n_injections++;
    e->begin(e);
}

static void run(struct worker *w, struct errand *e)
{
    pthread_mutex_init(&e->lock, NULL);
    pthread_cond_init(&e->changed, NULL);
    bool posted = ing_worker_call(w, on_posted, e);
    pthread_mutex_lock(&e->lock);
    while (posted && !e->over)
        pthread_cond_wait(&e->changed, &e->lock);
    pthread_mutex_unlock(&e->lock);
    pthread_cond_destroy(&e->changed);
    pthread_mutex_destroy(&e->lock);
}

/* ---- a credential ---- */

struct holder_errand {
    struct errand errand;
    struct pr_slice id, secret;
    struct cust_ask ask;
    struct holder *holder;
};

static void on_credential(struct cust_ask *ask)
{
    struct holder_errand *h = ask->owner;
    ing_holder_judge(ask, h->secret, h->holder);
    finish(&h->errand);
}

static void ask_credential(struct errand *e)
{
    struct holder_errand *h = pr_container_of(e, struct holder_errand, errand);
    h->ask = (struct cust_ask){.answered = on_credential, .owner = h};
    if (pr_customers_ask(e->worker->customers, CUST_CREDENTIAL, h->id, &h->ask) != CUST_WAIT)
        on_credential(&h->ask);
}

void ing_errand_holder(struct worker *w, struct pr_slice secret, struct holder *ret)
{
    struct holder_errand h = {.errand.begin = ask_credential, .secret = secret, .holder = ret};
    bool well_formed = pr_credential_split(secret, &h.id);
    *ret = (struct holder){.access = well_formed ? HOLDER_UNKNOWN : HOLDER_STRANGER};
    if (well_formed)
        run(w, &h.errand);
}

/* ---- a template, or a tenant's lists ---- */

struct object_errand {
    struct errand errand;
    enum cust_kind kind;
    struct pr_slice name;
    struct cust_ask ask;
    struct pr_arena *arena;
    struct cust_object *object;
};

static void on_object(struct cust_ask *ask)
{
    struct object_errand *o = ask->owner;
    if (ask->state == CUST_FOUND)
        *o->object = *pr_cust_copy_to(ask->object, pr_arena_alloc(o->arena, pr_cust_size(ask->object)));
    finish(&o->errand);
}

static void ask_object(struct errand *e)
{
    struct object_errand *o = pr_container_of(e, struct object_errand, errand);
    o->ask = (struct cust_ask){.answered = on_object, .owner = o};
    if (pr_customers_ask(e->worker->customers, o->kind, o->name, &o->ask) != CUST_WAIT)
        on_object(&o->ask);
}

enum cust_answer ing_errand_object(struct worker *w, enum cust_kind kind, struct pr_slice name, struct pr_arena *arena,
                                   struct cust_object *ret)
{
    struct object_errand o = {.errand.begin = ask_object,
                              .kind = kind,
                              .name = name,
                              .ask.state = CUST_UNKNOWN,
                              .arena = arena,
                              .object = ret};
    run(w, &o.errand);
    return o.ask.state;
}

/* ---- a domain ---- */

struct domain_errand {
    struct errand errand;
    struct pr_slice tenant, author;
    struct inquiry inquiry;
    bool stored;
};

static void on_verdict(void *data)
{
    struct domain_errand *d = data;
    d->stored = d->inquiry.core.verdict != ING_OWNED_UNCONCERNED;
    ing_inquiry_fini(&d->inquiry);
    finish(&d->errand);
}

static void ask_domain(struct errand *e)
{
    struct domain_errand *d = pr_container_of(e, struct domain_errand, errand);
    const struct ing_ownership_case of = {.tenant = d->tenant};
    ing_inquiry_begin(&d->inquiry, e->worker, e->worker->policy->config, of);
    ing_ownership_author(&d->inquiry.core, d->author);
    if (ing_inquiry_run(&d->inquiry, on_verdict, d))
        on_verdict(d);
}

bool ing_errand_is_stored(struct worker *w, struct pr_slice tenant, struct pr_slice author)
{
    struct domain_errand d = {.errand.begin = ask_domain, .tenant = tenant, .author = author};
    if (atomic_load_explicit(&ing_worker_state(w)->has_domains, memory_order_relaxed))
        run(w, &d.errand);
    return d.stored;
}

/* ---- admission ---- */

struct intake_errand {
    struct errand errand;
    struct intake *intake;
    struct pr_buf *room;
};

static void on_intake(void *data)
{
    struct intake_errand *i = data;
    struct mail_reply *reply = &i->intake->denial.reply;
    if (reply->text != NULL) {
        pr_buf_clear(i->room);
        pr_buf_str(i->room, reply->text);
        reply->text = pr_buf_cstr(i->room);
    }
    ing_intake_fini(i->intake);
    finish(&i->errand);
}

static void ask_intake(struct errand *e)
{
    struct intake_errand *i = pr_container_of(e, struct intake_errand, errand);
    struct mail_rewrite_rules rules;
    ing_lookups_rules(e->worker->lookups, &rules);
    if (pr_mail_rewrite_needed(&rules, MAIL_REWRITE_SENDER)) /* the sender is not final yet */
        i->intake->credential = NULL;
    i->intake->done = on_intake;
    i->intake->data = i;
    if (ing_intake_take(i->intake))
        on_intake(i);
}

void ing_errand_intake(struct intake *in, struct pr_buf *room)
{
    struct intake_errand i = {.errand.begin = ask_intake, .intake = in, .room = room};
    run(in->worker, &i.errand);
}

struct refused_errand {
    struct errand errand;
    struct pr_slice events;
};

static void record_refused(struct errand *e)
{
    ing_refused_record(e->worker->spool, pr_container_of(e, struct refused_errand, errand)->events);
    finish(e);
}

void ing_errand_refused(struct worker *w, struct pr_slice events)
{
    struct refused_errand r = {.errand.begin = record_refused, .events = events};
    run(w, &r.errand);
}

/* ---- what the queue knows of a batch ---- */

struct tokens_errand {
    struct errand errand;
    struct token_lookup *lookup;
};

static void on_tokens(void *errand) { finish(errand); }

static void ask_tokens(struct errand *e)
{
    if (!ing_token_lookup_begin(e->worker->spool, pr_container_of(e, struct tokens_errand, errand)->lookup))
        finish(e);
}

void ing_errand_tokens(struct worker *w, struct token_lookup *l)
{
    struct tokens_errand t = {.errand.begin = ask_tokens, .lookup = l};
    l->done = on_tokens;
    l->data = &t.errand;
    run(w, &t.errand);
    l->data = NULL;
}

struct suppressed_errand {
    struct errand errand;
    const struct mail_suppress_query *like;
    const struct pr_slice *addresses;
    size_t n;
    bool *listed;
    struct suppressed *questions;
};

static void on_suppressed(void *data)
{
    struct suppressed_errand *s = data;
    for (size_t i = 0; i < s->n; i++)
        s->listed[i] = ing_suppressed_facts(s->questions, i).suppressed;
    ing_suppressed_free(s->questions);
    finish(&s->errand);
}

static void ask_suppressed(struct errand *e)
{
    struct suppressed_errand *s = pr_container_of(e, struct suppressed_errand, errand);
    s->questions = ing_suppressed_ask(e->worker, s->like, s->addresses, s->n, on_suppressed, s);
    if (!ing_suppressed_waits(s->questions))
        on_suppressed(s);
}

void ing_errand_suppressed(struct worker *w, const struct mail_suppress_query *like, const struct pr_slice *addresses,
                           size_t n, bool *ret_listed)
{
    struct suppressed_errand s = {{.begin = ask_suppressed}, like, addresses, n, ret_listed, NULL};
    run(w, &s.errand);
}

/* ---- a note ---- */

struct notes_errand {
    struct errand errand;
    struct errand_note *notes;
    struct pr_note_ask *asks;
    size_t n, waiting;
    struct pr_arena *arena;
};

static void on_note(struct pr_note_ask *ask)
{
    struct notes_errand *n = ask->owner;
    struct errand_note *note = &n->notes[ask - n->asks];
    note->answered = ask->state != PR_NOTE_UNKNOWN;
    if (ask->state == PR_NOTE_FOUND)
        note->value = pr_arena_dup(n->arena, ask->value);
    if (--n->waiting == 0)
        finish(&n->errand);
}

static void ask_notes(struct errand *e)
{
    struct notes_errand *n = pr_container_of(e, struct notes_errand, errand);
    for (size_t i = 0, end = n->n; i < end; i++) { /* the last answer ends the errand */
        n->asks[i] = (struct pr_note_ask){.answered = on_note, .owner = n, .fresh = true};
        if (pr_notes_ask(e->worker->notes, n->notes[i].key, &n->asks[i]) != PR_NOTE_WAIT)
            on_note(&n->asks[i]);
    }
}

void ing_errand_ask_notes(struct worker *w, struct errand_note *notes, size_t n, struct pr_arena *arena)
{
    struct notes_errand e = {{.begin = ask_notes}, notes, pr_arena_alloc(arena, n * sizeof *e.asks), n, n, arena};
    if (n > 0)
        run(w, &e.errand);
}

void ing_errand_ask_note(struct worker *w, struct pr_slice key, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct errand_note note = {.key = key};
    ing_errand_ask_notes(w, &note, 1, &arena);
    pr_buf_add(out, note.value);
    pr_arena_fini(&arena);
}

struct note_errand {
    struct errand errand;
    struct pr_note_item note;
};

static void learn_note(struct errand *e)
{
    const struct note_errand *n = pr_container_of(e, struct note_errand, errand);
    pr_notes_learn(e->worker->notes, n->note.key, n->note.value, n->note.left_ms);
    finish(e);
}

void ing_errand_learn_note(struct worker *w, struct pr_slice key, struct pr_slice value, uint64_t lifetime_ms)
{
    struct note_errand n = {.errand.begin = learn_note, .note = {.key = key, .value = value, .left_ms = lifetime_ms}};
    run(w, &n.errand);
}
