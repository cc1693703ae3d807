/* A milter can be told everything at any time (ing_talk). So it is asked only when it has something to answer, and a
 * connection that was lost, or lent to another client, is replaced when it is needed. */
#include "ingress/shell/milter/milters.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "ingress/shell/worker_internal.h"

/* One milter's part. */
struct part {
    struct milters *all;
    struct milter_call call;
    struct ing_talk talk;
    bool talking;       /* talk belongs to the connection of call */
    bool over;          /* the client is accepted: nothing more to ask */
    bool passed;        /* the message is */
    struct pr_buf rule; /* "milter:NAME" */
};

struct milters {
    struct worker *worker;
    struct lookups *lookups;
    struct part *parts;
    size_t n;
    struct ing_milter_facts facts;
    struct in6_addr address;
    bool named; /* the client's name is known, or will not be */
    struct pr_access_run *name;
    char client_name[320];
    struct pr_arena mail; /* envelope */
    struct pr_slice *rcpts;
    size_t cap_rcpts, held;
    size_t held_body; /* of that, for a new body */
    struct ing_talk_source source;
    size_t body_max;
    /* The run. */
    enum ing_talk_stage stage;
    size_t at; /* the milter being asked */
    bool waits;
    pr_mono since;
    void (*done)(void *data);
    void *data;
    /* Its result. */
    const struct part *refuser;
    struct mail_reply refusal;
    bool closes, discards;
    struct pr_buf hold;
};

static bool go_on(struct milters *ms);

static struct budget *budget_of(const struct milters *ms)
{
    return (struct budget *)(uintptr_t)&ms->worker->shared->budget;
}

static void resume(struct milters *ms)
{
    if (!go_on(ms))
        return;
    ms->waits = false;
    ms->done(ms->data);
}

/* ---- results ---- */

static void count(const struct part *p, enum im_milter what)
{
    pr_metric_inc2(p->all->worker->shared->metrics, IM_MILTERS, ing_milter_pool_label(p->call.pool), what);
}

static const char *name_of(const struct part *p) { return ing_milter_pool_conf(p->call.pool)->name; }

static void say(const struct part *p, const char *verdict, struct pr_slice text)
{
    const struct milters *ms = p->all;
    pr_info(ms->worker->shared->log, "milter", PR_S("milter", name_of(p)), PR_S("verdict", verdict), PR_SL_IF("upload", ms->facts.id),
            PR_SL("client", ms->facts.client_address), PR_SL_IF("text", text));
}

static void refuse(struct part *p, struct mail_reply reply, bool closes)
{
    p->all->refuser = p;
    p->all->refusal = reply;
    p->all->closes = closes;
}

static void set_hold(struct part *p, struct pr_slice why)
{
    struct pr_buf *hold = &p->all->hold;
    if (hold->len == 0)
        pr_buf_printf(hold, "%s: %.*s", name_of(p), PR_SLICE_ARG(pr_slice_head(why, 400)));
}

/* The milter does not answer. Its default action concerns mail, so a connection without any goes on. */
static void fall_back(struct part *p, const char *why)
{
    enum pr_milter_default action = ing_milter_pool_conf(p->call.pool)->default_action;
    static const char *const names[] = {"accept", "tempfail", "reject", "quarantine"};
    p->talking = false;
    if (p->all->stage <= ING_TALK_HELO)
        return;
    if (p->all->source.message != NULL)
        ing_milter_message_undo(p->all->source.message);
    count(p, IM_MILTER_FAILED);
    pr_warn(p->all->worker->shared->log, "milter_default", PR_S("milter", name_of(p)), PR_S("action", names[action]), PR_S("error", why));
    if (action == PR_MILTER_TEMPFAIL)
        refuse(p, (struct mail_reply){451, "4.7.1", "Our mail filter does not answer, try again later"}, false);
    else if (action == PR_MILTER_REJECT)
        refuse(p, (struct mail_reply){550, "5.7.1", "Our mail filter does not answer"}, false);
    else
        p->passed = true;
    if (action == PR_MILTER_QUARANTINE)
        set_hold(p, pr_slice_str(why));
}

/* The milter has heard what it wants, or has decided. */
static void conclude(struct part *p)
{
    struct milters *ms = p->all;
    struct ing_talk_verdict *v = &p->talk.verdict;
    bool end = ms->stage == ING_TALK_END;
    switch (v->kind) {
    case ING_TALK_GO_ON:
    case ING_TALK_ACCEPT_MESSAGE:
    case ING_TALK_ACCEPT_CLIENT:
        p->passed = v->kind == ING_TALK_ACCEPT_MESSAGE;
        p->over = v->kind == ING_TALK_ACCEPT_CLIENT;
        if (end)
            count(p, IM_MILTER_ACCEPTED);
        break;
    case ING_TALK_DISCARD:
        ms->discards = true;
        count(p, IM_MILTER_DISCARDED);
        say(p, "discard", pr_slice("", 0));
        break;
    case ING_TALK_REFUSE:
        refuse(p, (struct mail_reply){v->code, v->enhanced, pr_buf_cstr(&v->text)}, v->close);
        count(p, v->code < 500 ? IM_MILTER_DEFERRED : IM_MILTER_REJECTED);
        say(p, v->code < 500 ? "tempfail" : "reject", pr_buf_slice(&v->text));
        break;
    }
    if (end && ms->source.message->now.held && ms->hold.len == 0) {
        set_hold(p, ms->source.message->now.hold);
        count(p, IM_MILTER_QUARANTINED);
        say(p, "quarantine", ms->source.message->now.hold);
    }
    if (ms->source.unknown.len > 0)
        ing_talk_drop_unknown(&p->talk);
    if (end)
        pr_metric_observe(ms->worker->shared->metrics, IM_MILTER_TIME, ing_milter_pool_label(p->call.pool), 0, 0,
                          pr_mono_since(pr_clock_now().mono, ms->since) * 1000);
}

/* ---- one milter ---- */

static void end_call(struct part *p)
{
    struct pr_buf out = {NULL, 0, 0};
    if (p->talking && p->call.line != NULL && p->talk.waits == ING_TALK_NOTHING) {
        ing_talk_rewind(&p->talk, ING_TALK_HELO, &out);
        ing_milter_call_send(&p->call, pr_buf_slice(&out), 0);
    }
    pr_buf_fini(&out);
    ing_milter_call_end(&p->call, p->talking && p->talk.rests);
    p->talking = false;
}

static uint64_t patience(const struct part *p)
{
    const struct pr_conf_milter *c = ing_milter_pool_conf(p->call.pool);
    if (p->talk.waits == ING_TALK_OPTIONS)
        return c->connect_timeout_ms;
    return p->talk.waits == ING_TALK_END ? c->content_timeout_ms : c->command_timeout_ms;
}

/* A milter that has nothing to answer before the content needs no connection until the next message is complete. */
static bool speaks_last(const struct part *p)
{
    const struct ing_talk fresh = {.said = ING_TALK_NOTHING};
    return ing_talk_can_wait(&fresh, p->talk.options->version, p->talk.options->steps, ING_TALK_DATA);
}

/* Tells what the milter does not know yet. False: it has to answer first. */
static bool talk_on(struct part *p)
{
    struct milters *ms = p->all;
    struct pr_buf out = {NULL, 0, 0};
    enum ing_talk_next next;
    do {
        pr_buf_clear(&out);
        next = ing_talk_tell(&p->talk, &ms->source, ms->stage, ing_milter_pool_conf(p->call.pool)->protocol, &out);
        ing_milter_call_send(&p->call, pr_buf_slice(&out), next == ING_TALK_READY ? 0 : patience(p));
    } while (next == ING_TALK_MORE && !ing_milter_call_full(&p->call));
    pr_buf_fini(&out);
    if (next != ING_TALK_READY)
        return false;
    ing_milter_call_rest(&p->call);
    conclude(p);
    if (p->over || (p->talk.rests && speaks_last(p)))
        end_call(p);
    return true;
}

static void start_talk(struct part *p)
{
    ing_talk_fini(&p->talk);
    ing_talk_init(&p->talk, ing_milter_call_options(&p->call));
    p->talking = true;
}

static bool can_wait(struct part *p)
{
    const struct ing_talk fresh = {.said = ING_TALK_NOTHING};
    uint32_t version, wishes = ing_milter_pool_wishes(p->call.pool, &version);
    if (p->all->source.unknown.len > 0)
        return !ing_talk_hears_unknown(version, wishes);
    return ing_talk_can_wait(p->talking ? &p->talk : &fresh, version, wishes, p->all->stage);
}

static bool ask(struct part *p)
{
    if (p->over || p->passed)
        return true;
    p->talking = p->talking && p->call.line != NULL; /* the pool may have taken it */
    if (can_wait(p))
        return true;
    if (p->talking)
        return talk_on(p);
    switch (ing_milter_call_begin(&p->call)) {
    case ING_MILTER_CALL_READY:
        start_talk(p);
        return talk_on(p);
    case ING_MILTER_CALL_WAIT:
        return false;
    case ING_MILTER_CALL_FAILED:
        break;
    }
    fall_back(p, "it did not answer a moment ago");
    return true;
}

static void next_part(struct milters *ms)
{
    ms->at++;
    resume(ms);
}

static void on_began(struct milter_call *c)
{
    struct part *p = pr_container_of(c, struct part, call);
    start_talk(p);
    if (talk_on(p))
        next_part(p->all);
}

/* A new body uses the budget too. */
static bool has_room(struct milters *ms)
{
    const struct ing_milter_message *m = ms->source.message;
    size_t cap = m == NULL ? 0 : m->body.cap + m->new_body.cap;
    if (cap <= ms->held_body)
        return true;
    if (!budget_take(budget_of(ms), cap - ms->held_body, true))
        return false;
    ms->held += cap - ms->held_body;
    ms->held_body = cap;
    return true;
}

static int on_packet(struct milter_call *c, struct pr_slice packet)
{
    struct part *p = pr_container_of(c, struct part, call);
    struct milters *ms = p->all;
    if (!p->talking)
        return PR_EPARSE;
    int rc = ing_talk_hear(&p->talk, packet, ms->source.message, ms->body_max);
    if (rc == 0 && !has_room(ms))
        rc = PR_ENOMEM;
    if (rc != 0)
        return rc;
    if (p->talk.waits != ING_TALK_NOTHING)
        ing_milter_call_send(c, pr_slice("", 0), patience(p)); /* a change, or a sign of progress */
    else if (talk_on(p))
        next_part(ms);
    return 0;
}

static void on_drained(struct milter_call *c)
{
    struct part *p = pr_container_of(c, struct part, call);
    if (c->waits && p->talking && p->talk.waits == ING_TALK_NOTHING && talk_on(p))
        next_part(p->all);
}

/* libmilter hangs up on such a field. The default action would defer the message for ever, or let it pass unseen. */
static void refuse_long_field(struct part *p, const char *why)
{
    p->talking = false;
    ing_milter_message_undo(p->all->source.message);
    refuse(p, (struct mail_reply){552, "5.3.4", "A header field is too long for our mail filter"}, false);
    count(p, IM_MILTER_REJECTED);
    say(p, "reject", pr_slice_str(why));
}

static void on_lost(struct milter_call *c, const char *why)
{
    struct part *p = pr_container_of(c, struct part, call);
    if (p->talking && p->talk.told_long && p->all->source.message != NULL)
        refuse_long_field(p, why);
    else
        fall_back(p, why);
    next_part(p->all);
}

static const struct milter_call_ops call_ops = {.began = on_began, .packet = on_packet, .drained = on_drained, .lost = on_lost};

/* ---- the client's name ---- */

static void take_name(struct milters *ms)
{
    struct pr_access_client c = pr_access_client_found(ms->name);
    ms->named = true;
    ms->facts.client_resolve = pr_slice_str(c.resolve);
    ms->facts.client_pointer = pr_slice_str(c.pointer);
    if (c.name[0] != '\0')
        ms->facts.client_name = pr_slice_str(c.name);
}

static void on_named(void *data)
{
    struct milters *ms = data;
    take_name(ms);
    if (ms->waits)
        resume(ms);
}

/* False: the DNS will answer. Milters judge a client by its name, so they are not asked before. */
static bool has_name(struct milters *ms)
{
    static const struct pr_access_ops ops = {.done = on_named};
    if (ms->named)
        return true;
    if (ms->name != NULL)
        return false;
    ms->name = pr_access_client_new(ms->lookups->access, &ms->address, &ops, ms);
    if (!pr_access_client_start(ms->name))
        return false;
    take_name(ms);
    return true;
}

/* ---- the run ---- */

static bool go_on(struct milters *ms)
{
    for (; ms->at < ms->n && ms->refuser == NULL && !ms->discards; ms->at++)
        if ((!can_wait(&ms->parts[ms->at]) && !has_name(ms)) || !ask(&ms->parts[ms->at]))
            return false;
    return true;
}

static bool run(struct milters *ms, enum ing_talk_stage stage, const struct milters_content *content, struct pr_slice unknown,
                void (*done)(void *data), void *data)
{
    pr_assert(!ms->waits);
    ms->stage = stage;
    ms->at = 0;
    ms->refuser = NULL;
    ms->closes = false;
    ms->since = pr_clock_now().mono;
    ms->done = done;
    ms->data = data;
    ms->source.message = content == NULL ? NULL : content->message;
    ms->source.body = content == NULL ? NULL : content->body;
    ms->source.n_body = content == NULL ? 0 : content->n_body;
    ms->body_max = content == NULL ? 0 : content->body_max;
    ms->source.unknown = unknown;
    ms->waits = !go_on(ms);
    return !ms->waits;
}

bool ing_milters_run(struct milters *ms, enum ing_talk_stage stage, const struct milters_content *content, void (*done)(void *data),
                     void *data)
{
    return run(ms, stage, content, pr_slice("", 0), done, data);
}

bool ing_milters_unknown(struct milters *ms, struct pr_slice command, void (*done)(void *data), void *data)
{
    return run(ms, ING_TALK_CONNECT, NULL, command, done, data);
}

void ing_milters_stop(struct milters *ms)
{
    if (ms->waits && ms->at < ms->n)
        end_call(&ms->parts[ms->at]);
    ms->waits = false;
    ms->source.message = NULL;
}

struct ing_verdict ing_milters_verdict(const struct milters *ms)
{
    if (ms->refuser == NULL)
        return (struct ing_verdict){.reply = NULL};
    return (struct ing_verdict){
        .reply = &ms->refusal, .close = ms->closes, .reason = ING_WHY_POLICY, .rule = pr_buf_slice(&ms->refuser->rule)};
}

bool ing_milters_discards(const struct milters *ms) { return ms->discards; }
struct pr_slice ing_milters_hold(const struct milters *ms) { return pr_buf_slice(&ms->hold); }

/* ---- the client's dialogue ---- */

static void rewind_all(struct milters *ms, enum ing_talk_stage stage)
{
    struct pr_buf out = {NULL, 0, 0};
    for (size_t i = 0; i < ms->n; i++) {
        struct part *p = &ms->parts[i];
        p->passed = false;
        if (!p->talking || p->call.line == NULL)
            continue;
        pr_buf_clear(&out);
        ing_talk_rewind(&p->talk, stage, &out);
        if (out.len > 0)
            ing_milter_call_send(&p->call, pr_buf_slice(&out), 0);
    }
    pr_buf_fini(&out);
}

void ing_milters_greet(struct milters *ms)
{
    rewind_all(ms, ING_TALK_CONNECT);
}

void ing_milters_forget(struct milters *ms)
{
    budget_give(budget_of(ms), ms->held);
    ms->held = ms->held_body = 0;
    pr_arena_fini(&ms->mail);
    ms->source.mail = pr_slice("", 0);
    ms->source.n_rcpts = 0;
    ms->facts.id = ms->facts.submitter = pr_slice("", 0);
    ms->discards = false;
    pr_buf_clear(&ms->hold);
}

void ing_milters_mail(struct milters *ms, const struct mail_from *from)
{
    struct pr_buf b = {NULL, 0, 0};
    rewind_all(ms, ING_TALK_HELO);
    ing_milters_forget(ms);
    ing_milter_put_mail(from, &b);
    ms->source.mail = pr_arena_take(&ms->mail, &b);
    if (ms->facts.login.len > 0) /* only they are believed (RFC 4954 5) */
        ms->facts.submitter = pr_arena_dup(&ms->mail, from->auth_xtext);
}

bool ing_milters_rcpt(struct milters *ms, const struct mail_to *to)
{
    enum { OVERHEAD = 64 };
    struct pr_buf b = {NULL, 0, 0};
    size_t bytes = to->path.text.len + to->orcpt_xtext.len + OVERHEAD;
    if (!budget_take(budget_of(ms), bytes, true))
        return false;
    ms->held += bytes;
    if (ms->source.n_rcpts == ms->cap_rcpts) {
        ms->cap_rcpts = ms->cap_rcpts == 0 ? 4 : ms->cap_rcpts * 2;
        ms->rcpts = pr_realloc(ms->rcpts, ms->cap_rcpts * sizeof *ms->rcpts);
        ms->source.rcpts = ms->rcpts;
    }
    ing_milter_put_rcpt(to, &b);
    ms->rcpts[ms->source.n_rcpts++] = pr_arena_take(&ms->mail, &b);
    return true;
}

void ing_milters_drop_rcpt(struct milters *ms)
{
    ms->source.n_rcpts--;
    for (size_t i = 0; i < ms->n; i++)
        ing_talk_drop_rcpt(&ms->parts[i].talk, ms->source.n_rcpts);
}

struct ing_milter_facts *ing_milters_facts(struct milters *ms) { return &ms->facts; }
struct lookups *ing_milters_lookups(const struct milters *ms) { return ms->lookups; }

/* ---- life ---- */

static void set_address(struct milters *ms, const struct in6_addr *address)
{
    char text[INET6_ADDRSTRLEN] = "127.0.0.1";
    bool here = address == NULL || IN6_IS_ADDR_LOOPBACK(address) || (IN6_IS_ADDR_V4MAPPED(address) && address->s6_addr[12] == 127);
    if (address != NULL) {
        ms->address = *address;
        pr_addr_plain(address, text);
    }
    ms->named = here;
    size_t len = strlen(text);
    (void)snprintf(ms->client_name, sizeof ms->client_name, "[%s]", text);
    ms->facts.client_name = here ? PR_SLICE_LIT("localhost") : pr_slice(ms->client_name, len + 2);
    ms->facts.client_address = pr_slice(ms->client_name + 1, len);
    ms->facts.client_resolve = pr_slice_str(here ? "OK" : "");
}

void ing_milters_name(struct milters *ms, struct pr_slice name)
{
    ms->named = true;
    ms->facts.client_name = name.len > 0 ? name : pr_slice_str(ms->client_name);
    ms->facts.client_pointer = name;
    ms->facts.client_resolve = pr_slice_str(name.len > 0 ? "OK" : "FAIL");
}

static void add_part(struct milters *ms, size_t i)
{
    struct part *p = &ms->parts[ms->n++];
    struct milter_pool *pool = ing_milter_pool_ref(ing_milters_pool(ms->lookups, i));
    p->all = ms;
    ing_milter_call_init(&p->call, pool, &call_ops);
    pr_buf_printf(&p->rule, "milter:%s", name_of(p));
}

/* NULL: sendmail or http. */
static const struct pr_conf_listener *listener_named(const struct pr_config *c, const char *name)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (pr_slice_eq_str(pr_slice_str(c->ingress.listeners[i].name), name))
            return &c->ingress.listeners[i];
    return NULL;
}

struct milters *ing_milters_new(struct lookups *lookups, const char *listener, const struct in6_addr *address)
{
    const struct pr_config *c = lookups->config;
    const struct pr_conf_listener *l = listener_named(c, listener);
    const char *name = l != NULL && l->milter_daemon_name != NULL ? l->milter_daemon_name : c->ingress.milter_daemon_name;
    struct milters *ms = NULL;
    for (size_t i = 0; i < c->ingress.n_milters; i++) {
        if (!pr_conf_milter_applies(&c->ingress.milters[i], listener) || (l != NULL && l->filtered && !c->ingress.milters[i].after_filter))
            continue;
        if (ms == NULL) {
            ms = pr_new(struct milters);
            ms->worker = lookups->worker;
            ms->lookups = ing_lookups_ref(lookups);
            ms->parts = pr_calloc(c->ingress.n_milters, sizeof *ms->parts);
        }
        add_part(ms, i);
    }
    if (ms == NULL)
        return NULL;
    ms->source.facts = &ms->facts;
    ms->facts.hostname = pr_slice_str(c->hostname);
    ms->facts.version = PR_SLICE_LIT("Postrider " POSTRIDER_VERSION);
    /* rspamd writes it into the Authentication-Results of incoming mail; signers select submitted mail by it. */
    ms->facts.daemon_name = pr_slice_str(name != NULL ? name : l != NULL && l->kind == PR_LISTENER_SMTP ? c->hostname : listener);
    set_address(ms, address);
    return ms;
}

void ing_milters_free(struct milters *ms)
{
    if (ms == NULL)
        return;
    for (size_t i = 0; i < ms->n; i++) {
        struct part *p = &ms->parts[i];
        end_call(p);
        ing_talk_fini(&p->talk);
        pr_buf_fini(&p->rule);
        ing_milter_pool_unref(p->call.pool);
    }
    pr_access_run_free(ms->name);
    ing_milters_forget(ms);
    pr_buf_fini(&ms->hold);
    pr_free(ms->rcpts);
    pr_free(ms->parts);
    ing_lookups_unref(ms->lookups);
    pr_free(ms);
}

uint64_t ing_milters_command_ms(const struct pr_config *c, const char *listener)
{
    uint64_t ms = 0;
    for (size_t i = 0; i < c->ingress.n_services; i++)
        ms += c->ingress.services[i].connect_timeout_ms + 2 * c->ingress.services[i].command_timeout_ms;
    for (size_t i = 0; i < c->ingress.n_milters; i++)
        if (pr_conf_milter_applies(&c->ingress.milters[i], listener))
            ms += 2 * c->ingress.milters[i].connect_timeout_ms + 3 * c->ingress.milters[i].command_timeout_ms;
    return ms;
}

uint64_t ing_milters_content_ms(const struct pr_config *c, const char *listener)
{
    uint64_t ms = ing_milters_command_ms(c, listener);
    for (size_t i = 0; i < c->ingress.n_milters; i++)
        if (pr_conf_milter_applies(&c->ingress.milters[i], listener))
            ms += c->ingress.milters[i].content_timeout_ms;
    return ms;
}
