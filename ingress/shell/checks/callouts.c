/* callouts.c - an ask looks for the note of its address, and looks again from time to time once a callout is on its way: the
 * shard that gets the result writes the note (scheduler/shard/mail/shard_callouts.c).
 *
 *   note                                 then
 *   young enough, or newer than the ask  its answer counts
 *   yes, but old                         yes; a callout renews it meanwhile
 *   no, but old; or none                 a callout, and the ask waits for it, at most ingress.callouts.wait */
#include "ingress/shell/checks/callouts.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/sys/clock.h"
#include "common/wire/old_callout.h"
#include "ingress/cluster/callout.h"
#include "ingress/shell/stages/stages.h"
#include "ingress/shell/worker_internal.h"

enum { OPEN_MAX = 1000, PAUSE_MIN_MS = 50, PAUSE_MAX_MS = 2000 };

/* A message that is on its way, or was sent so recently that its answer may still come. */
struct callout {
    struct callouts *of;
    struct pr_list link;
    struct upload *upload; /* NULL: the queue has it */
    pr_mono began;
    struct pr_arena arena; /* of its envelope */
    struct pr_slice key; /* behind the struct */
};

struct callouts {
    struct worker *worker;
    struct pr_map open;     /* key -> struct callout */
    struct pr_list by_age;  /* the same */
    struct pr_list asks;    /* those that wait */
};

static void callout_free(struct callout *x)
{
    if (x->upload != NULL)
        ing_upload_abort(x->upload);
    (void)pr_map_del_str(&x->of->open, x->key);
    pr_list_remove(&x->link);
    pr_arena_fini(&x->arena);
    pr_free(x);
}

/* ---- messages ---- */

static void on_space(void *owner) { (void)owner; }

static void on_lost(void *owner, enum ing_spool_status status)
{
    (void)status;
    callout_free(owner);
}

/* If the queue did not take it, nobody need wait for an answer. */
static void on_committed(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    struct callout *x = owner;
    (void)id;
    x->upload = NULL;
    if (status == ING_SPOOL_OK || status == ING_SPOOL_MAY_EXPIRE)
        return;
    for (struct pr_list *it = x->of->asks.next; it != &x->of->asks; it = it->next) {
        struct callout_ask *a = pr_list_entry(it, struct callout_ask, link);
        if (pr_slice_eq(pr_buf_slice(&a->key), x->key))
            a->until = a->next = pr_clock_now().mono;
    }
    callout_free(x);
}

static void send_callout(struct callout *x, struct pr_slice address)
{
    static const struct spool_owner ops = {.space = on_space, .lost = on_lost, .committed = on_committed};
    struct worker *w = x->of->worker;
    const struct pr_config *c = w->policy->config;
    const struct mail_rcpt rcpt = {.address = pr_arena_dup(&x->arena, address), .notify = MAIL_NOTIFY_NEVER};
    struct pr_buf body = {0};
    struct mail_envelope e = {.kind = MAIL_KIND_CALLOUT,
                              .sender = pr_arena_dup(&x->arena, pr_slice_str(c->ingress.callouts.sender)),
                              .smtputf8 = !pr_is_ascii(address),
                              .tenant = PR_SLICE_LIT("default"),
                              .class_ = MAIL_CLASS_TRANSACTIONAL,
                              .pool = PR_SLICE_LIT("default"),
                              .protocol = PR_SLICE_LIT("callout"),
                              .arrival = pr_clock_now().wall,
                              .size_bytes = sizeof WIRE_CALLOUT_CONTENT - 1};
    pr_mail_envelope_group(&e, &rcpt, 1, pr_slice_str(c->hostname), &x->arena);
    pr_buf_str(&body, WIRE_CALLOUT_CONTENT);
    x->upload = ing_upload_open(w->spool, x, body.len);
    ing_upload_own(x->upload, &ops);
    ing_upload_place(x->upload, x->key);
    ing_upload_route(x->upload, w->lookups, "");
    ing_upload_commit(x->upload, &e, &body);
}

/* False: there is no room, or the queue takes no mail. */
static bool call(struct callouts *c, const struct callout_ask *a, pr_mono now)
{
    struct pr_slice key = pr_buf_slice(&a->key);
    if (pr_map_get_str(&c->open, key) != NULL)
        return true;
    if (pr_map_count(&c->open) >= OPEN_MAX || c->worker->draining || ing_spool_intake(c->worker->spool) != ING_INTAKE_OPEN)
        return false;
    struct callout *x = pr_calloc(1, sizeof *x + key.len);
    memcpy(x + 1, key.ptr, key.len);
    x->key = pr_slice(x + 1, key.len);
    x->of = c;
    x->began = now;
    pr_list_init(&x->link);
    pr_list_push_back(&c->by_age, &x->link);
    (void)pr_map_put_str(&c->open, x->key, x);
    send_callout(x, pr_buf_slice(&a->address));
    return true;
}

/* A note that is newer than the callout is its answer. If the callout stayed open, the next ask would wait for it in vain. */
static void close_answered(struct callouts *c, struct pr_slice key, uint64_t age_ms, pr_mono now)
{
    struct callout *x = pr_map_get_str(&c->open, key);
    if (x != NULL && x->upload == NULL && age_ms <= pr_mono_since(now, x->began))
        callout_free(x);
}

/* ---- asks ---- */

static void on_note(struct pr_note_ask *note);

/* Sets the state from the note, or decides to wait. An old refusal never counts: the mailbox may be new. */
static void hear(struct callout_ask *a)
{
    static const enum callout_state states[MAIL_CALLOUT_NR] = {CALLOUT_YES, CALLOUT_NO, CALLOUT_LATER};
    const struct pr_config *conf = a->of->worker->policy->config;
    const struct ing_callout_ages ages = {conf->ingress.callouts.positive_refresh_ms,
                                          a->negative_ms > 0 ? a->negative_ms : conf->ingress.callouts.negative_refresh_ms};
    pr_mono now = pr_clock_now().mono;
    enum ing_callout_then then = ING_CALLOUT_ASK;
    pr_buf_clear(&a->text);
    pr_buf_add(&a->text, a->note.value);
    if (a->note.state == PR_NOTE_FOUND && pr_mail_callout_parse(pr_buf_slice(&a->text), &a->answer)) {
        then = ing_callout_judge(a->answer.says, a->note.age_ms, &ages, a->called ? pr_mono_since(now, a->began) : 0);
        close_answered(a->of, pr_buf_slice(&a->key), a->note.age_ms, now);
    }
    a->state = then == ING_CALLOUT_ASK ? CALLOUT_WAIT : states[a->answer.says];
    if (then == ING_CALLOUT_USE)
        return;
    if (!a->called && a->note.state != PR_NOTE_UNKNOWN)
        a->called = call(a->of, a, now);
    if (a->state == CALLOUT_WAIT && (!a->called || a->note.state == PR_NOTE_UNKNOWN || now.ms >= a->until.ms))
        a->state = CALLOUT_UNKNOWN;
    a->next = pr_mono_add(now, a->pause_ms);
    a->pause_ms = PR_MIN(a->pause_ms * 2, (uint64_t)PAUSE_MAX_MS);
}

static void look(struct callout_ask *a)
{
    a->note = (struct pr_note_ask){.answered = on_note, .owner = a, .fresh = a->called};
    a->noting = true;
    if (pr_notes_ask(a->of->worker->notes, pr_buf_slice(&a->key), &a->note) == PR_NOTE_WAIT)
        return;
    a->noting = false;
    hear(a);
}

static void tell(struct callout_ask *a)
{
    if (a->state == CALLOUT_WAIT)
        return;
    pr_list_remove(&a->link);
    a->of = NULL;
    a->done(a->owner);
}

static void on_note(struct pr_note_ask *note)
{
    struct callout_ask *a = note->owner;
    a->noting = false;
    hear(a);
    tell(a);
}

/* RFC 5321 4.5.1; and the sender of our own callouts, whom the other server may ask us about. */
static bool always_exists(const struct pr_config *c, struct pr_slice address)
{
    const char *sender = c->ingress.callouts.sender;
    return address.len == 0 || pr_slice_ieq_str(pr_slice_head(address, pr_slice_rfind(address, '@')), "postmaster") ||
           (sender != NULL && pr_slice_ieq_str(address, sender));
}

enum callout_state ing_callout(struct callouts *c, struct callout_ask *a, struct pr_slice address)
{
    const struct pr_config *conf = c->worker->policy->config;
    pr_mono now = pr_clock_now().mono;
    pr_assert(a->of == NULL);
    if (always_exists(conf, address))
        return a->state = CALLOUT_YES;
    pr_buf_clear(&a->address);
    pr_buf_clear(&a->key);
    pr_buf_add(&a->address, address);
    pr_mail_callout_key(address, &a->key);
    a->of = c;
    a->began = now;
    a->until = pr_mono_add(now, conf->ingress.callouts.wait_ms);
    a->pause_ms = PAUSE_MIN_MS;
    a->called = false;
    a->state = CALLOUT_WAIT;
    pr_list_init(&a->link);
    look(a);
    if (a->state == CALLOUT_WAIT)
        pr_list_push_back(&c->asks, &a->link);
    else
        a->of = NULL;
    return a->state;
}

void ing_callout_abort(struct callout_ask *a)
{
    if (a->of == NULL)
        return;
    if (a->noting)
        pr_notes_cancel(a->of->worker->notes, &a->note);
    pr_list_remove(&a->link);
    a->noting = false;
    a->of = NULL;
}

void ing_callout_fini(struct callout_ask *a)
{
    ing_callout_abort(a);
    pr_buf_fini(&a->address);
    pr_buf_fini(&a->key);
    pr_buf_fini(&a->text);
}

/* ---- life ---- */

void ing_callouts_tick(struct callouts *c)
{
    pr_mono now = pr_clock_now().mono;
    struct pr_list due, *it, *tmp;
    pr_list_init(&due);
    pr_list_foreach(it, tmp, &c->asks) {
        const struct callout_ask *a = pr_list_entry(it, struct callout_ask, link);
        if (a->noting || a->next.ms > now.ms)
            continue;
        pr_list_remove(it);
        pr_list_push_back(&due, it);
    }
    /* What is told may abort any other ask. */
    while ((it = pr_list_pop_front(&due)) != NULL) {
        struct callout_ask *a = pr_list_entry(it, struct callout_ask, link);
        pr_list_push_back(&c->asks, it);
        look(a);
        tell(a);
    }
    while ((it = pr_list_first(&c->by_age)) != NULL) {
        struct callout *x = pr_list_entry(it, struct callout, link);
        if (x->upload != NULL || pr_mono_since(now, x->began) < pr_mail_kind(MAIL_KIND_CALLOUT)->lifetime_ms)
            break;
        callout_free(x);
    }
}

struct callouts *ing_callouts_new(struct worker *w)
{
    struct callouts *c = pr_new(struct callouts);
    c->worker = w;
    pr_map_init(&c->open, pr_random_seed());
    pr_list_init(&c->by_age);
    pr_list_init(&c->asks);
    return c;
}

void ing_callouts_stop(struct callouts *c)
{
    pr_assert(pr_list_empty(&c->asks));
    for (struct pr_list *it; (it = pr_list_first(&c->by_age)) != NULL;)
        callout_free(pr_list_entry(it, struct callout, link));
}

void ing_callouts_free(struct callouts *c)
{
    if (c == NULL)
        return;
    ing_callouts_stop(c);
    pr_map_fini(&c->open);
    pr_free(c);
}
