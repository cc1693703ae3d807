/* remote.c - the threads of a table on another server.
 *
 *   pr_remote_ask queues a job and starts a thread if none is idle. A thread takes one job after the other: it drops those whose
 *   deadline has passed, connects if it must, asks, and sends the answer to the inbox of the loop. After IDLE_MS without a job it
 *   disconnects and ends.
 *
 * Choice of a server (choose): the first that has not failed. A failed one gets another chance after RETRY_MS; if all have failed,
 * after AGAIN_MS. The thread that takes the chance marks it as failed anew, so the others do not wait for a dead host too.
 *
 * A server that answers with an error is left for the next. The error counts against it only if another server then answers, because
 * the key may be the cause: it is then asked last for RETRY_MS.
 *
 * Closing: nobody waits for a thread that waits for a server. The last one to leave, user or thread, frees the memory. */
#include "common/table/remote.h"

#include <pthread.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/list.h"
#include "common/conf/shared.h"
#include "common/mail/address.h"
#include "common/sys/clock.h"
#include "common/net/tls_thread.h"
#include "common/sys/thread.h"
#include "common/table/inbox.h"
#include "common/table/template.h"

enum {
    JOBS_MAX = 100000,
    IDLE_MS = 60 * 1000,
    RETRY_MS = 10 * 1000,
    AGAIN_MS = 500,
    NAP_MS = 50,
    PROBE_MS = 1000,       /* to reach a better server while there is a connection */
    FAREWELL_MS = 200,     /* for idle threads to disconnect */
    TRY_MS = 3000,
    REPORT_MS = 200,       /* before the deadline, so that the reason of a failure still reaches the log */
    STACK_BYTES = 1 << 20,
};

struct job {
    struct pr_list link;
    struct remote_inbox *inbox;
    uint64_t id, deadline_ms;
    struct pr_slice key, secret;
};

struct remote {
    struct pr_arena arena;
    struct remote_settings set;
    const struct remote_type *type;
    void *prepared;
    uint64_t mark;
    pthread_mutex_t lock;
    pthread_cond_t work, left; /* there is a job, or the table closes; a thread has ended */
    struct pr_list jobs;
    size_t n_jobs;
    unsigned users, threads, busy; /* busy: threads with a job */
    bool closed, has_ended;
    pthread_t ended;     /* the thread that left last, if nobody has joined it yet */
    uint64_t *failed_ms; /* of each server; 0: it works, or nobody knows */
    uint64_t *erred_ms;  /* when it answered with an error and another one did not; 0: it has not */
    uint64_t down_ms;    /* since when no server works; 0: one does */
    struct pr_buf why;   /* the last of them failed */
};

static uint64_t now_ms(void) { return PR_MAX(pr_clock_now().mono.ms, (uint64_t)1); }

uint64_t pr_remote_left_ms(uint64_t deadline_ms)
{
    uint64_t now = now_ms();
    return deadline_ms > now ? deadline_ms - now : 0;
}

/* ---- values ---- */

bool pr_remote_value(struct remote_values *v, struct pr_slice value)
{
    const char *format = v->set->result_format;
    size_t before = v->out->len;
    if (v->n > 0)
        pr_buf_str(v->out, ", ");
    if (value.len == 0 || !pr_template_result(format == NULL ? PR_SLICE_LIT("%s") : pr_slice_str(format), v->key, value, v->out)) {
        v->out->len = before;
        return true;
    }
    v->n++;
    return (v->set->expansion_limit == 0 || v->n <= v->set->expansion_limit) && v->out->len <= PR_TABLE_VALUE_MAX;
}

enum pr_table_status pr_remote_found(const struct remote_values *v, struct pr_slice *ret_value)
{
    *ret_value = pr_buf_slice(v->out);
    return v->n > 0 ? PR_TABLE_FOUND : PR_TABLE_NOT_FOUND;
}

enum pr_table_status pr_remote_too_many(struct remote_values *v, struct pr_slice *ret_value)
{
    if (v->out->len > PR_TABLE_VALUE_MAX)
        return pr_table_failed(v->out, ret_value, "a value of more than %d bytes", PR_TABLE_VALUE_MAX);
    return pr_table_failed(v->out, ret_value, "more than %llu values (expansion_limit)", (unsigned long long)v->set->expansion_limit);
}

/* ---- servers ---- */

/* Writes a reason with the server's name. Libraries write several lines; the first one tells. */
static void blame(const struct remote *r, size_t server, struct pr_slice reason, struct pr_buf *why)
{
    struct pr_slice rest;
    pr_buf_clear(why);
    pr_buf_printf(why, "%s: %.*s", r->set.servers[server].text,
                  PR_SLICE_ARG(pr_slice_trim(pr_slice_cut(pr_slice_trim(reason), '\n', &rest))));
}

static bool is_recent(uint64_t then_ms, uint64_t now) { return then_ms != 0 && now < then_ms + RETRY_MS; }

/* Returns SIZE_MAX if none may be tried now. erred: for each server, whether it has answered this look-up with an error; NULL: none has. */
static size_t choose(struct remote *r, const bool *erred)
{
    uint64_t now = now_ms();
    size_t oldest = SIZE_MAX, erring = SIZE_MAX, found = SIZE_MAX;
    (void)pthread_mutex_lock(&r->lock);
    for (size_t i = 0; i < r->set.n_servers && found == SIZE_MAX; i++) {
        if (erred != NULL && erred[i])
            continue;
        if (is_recent(r->failed_ms[i], now))
            oldest = oldest == SIZE_MAX || r->failed_ms[i] < r->failed_ms[oldest] ? i : oldest;
        else if (is_recent(r->erred_ms[i], now))
            erring = PR_MIN(erring, i);
        else
            found = i;
    }
    if (found == SIZE_MAX)
        found = erring;
    if (found == SIZE_MAX && erred == NULL && now >= r->failed_ms[oldest] + AGAIN_MS)
        found = oldest;
    if (found != SIZE_MAX && r->failed_ms[found] != 0)
        r->failed_ms[found] = now;
    (void)pthread_mutex_unlock(&r->lock);
    return found;
}

/* why: empty if it works. */
static void set_failed(struct remote *r, size_t server, struct pr_slice why)
{
    uint64_t now = now_ms();
    bool failed = why.len > 0;
    (void)pthread_mutex_lock(&r->lock);
    r->failed_ms[server] = failed ? now : 0;
    bool down = failed;
    for (size_t i = 0; i < r->set.n_servers; i++)
        down = down && r->failed_ms[i] != 0;
    r->down_ms = !down ? 0 : r->down_ms != 0 ? r->down_ms : now;
    pr_buf_clear(&r->why);
    pr_buf_add(&r->why, why);
    (void)pthread_mutex_unlock(&r->lock);
}

/* While an outage is young, a look-up waits for its end: a server that restarts is back in a moment. */
static bool worth_waiting(struct remote *r)
{
    (void)pthread_mutex_lock(&r->lock);
    bool worth = r->down_ms == 0 || now_ms() - r->down_ms < r->set.timeout_ms;
    worth = worth && !r->closed;
    (void)pthread_mutex_unlock(&r->lock);
    return worth;
}

static void leave_server(const struct remote *r, struct remote_link *l)
{
    if (l->handle != NULL)
        r->type->disconnect(l);
    l->handle = NULL;
    l->lost = false;
}

/* The server has answered the look-up that others may have answered with an error. */
static void set_erred(struct remote *r, size_t server, const bool *erred)
{
    (void)pthread_mutex_lock(&r->lock);
    for (size_t i = 0; erred != NULL && i < r->set.n_servers; i++)
        r->erred_ms[i] = erred[i] ? now_ms() : r->erred_ms[i];
    r->erred_ms[server] = 0;
    (void)pthread_mutex_unlock(&r->lock);
}

/* Half of the time is for this server if another one could be asked after it. */
static uint64_t share(struct remote *r, size_t server, const bool *erred, uint64_t deadline_ms)
{
    bool other = false;
    (void)pthread_mutex_lock(&r->lock);
    for (size_t i = 0; i < r->set.n_servers; i++)
        other = other || (i != server && (erred == NULL || !erred[i]) && !is_recent(r->failed_ms[i], now_ms()));
    (void)pthread_mutex_unlock(&r->lock);
    return deadline_ms - (other ? pr_remote_left_ms(deadline_ms) / 2 : 0);
}

static bool enter_server(struct remote *r, struct remote_link *l, size_t server, uint64_t deadline_ms, struct pr_buf *why)
{
    struct pr_buf reason = {0};
    l->server = server;
    l->deadline_ms = deadline_ms;
    l->refused = false;
    (void)pthread_mutex_lock(&r->lock);
    bool again = r->failed_ms[server] != 0;
    (void)pthread_mutex_unlock(&r->lock);
    bool ok = r->type->connect(l, &reason);
    /* A repeated attempt that the deadline has cut short tells less than the one before. */
    if (!ok && !(again && why->len > 0 && pr_remote_left_ms(deadline_ms) == 0)) {
        blame(r, server, pr_buf_slice(&reason), why);
        if (r->set.servers[server].raised)
            pr_buf_str(why, " (it gets a password, so it needs TLS and a valid certificate: see tls_ca and tls of the table)");
    }
    if (!ok)
        leave_server(r, l);
    set_failed(r, server, ok ? pr_slice("", 0) : pr_buf_slice(why));
    pr_buf_fini(&reason);
    return ok;
}

/* If a server earlier in the list is back, changes to it. */
static void prefer_earlier(struct remote *r, struct remote_link *l, uint64_t deadline_ms)
{
    struct remote_link other = *l;
    struct pr_buf why = {0};
    if (l->handle == NULL || l->server == 0)
        return;
    size_t server = choose(r, NULL);
    uint64_t probe_ms = PR_MIN(pr_remote_left_ms(deadline_ms) / 2, (uint64_t)PROBE_MS);
    other.handle = NULL;
    if (server < l->server && enter_server(r, &other, server, now_ms() + probe_ms, &why)) {
        leave_server(r, l);
        *l = other;
    }
    pr_buf_fini(&why);
}

/* ---- one look-up ---- */

static enum pr_table_status find_spelled(struct remote *r, struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch,
                                         struct pr_slice *ret_value)
{
    struct table_spellings s;
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    pr_table_spellings_init(&s, ask->key);
    for (unsigned i = 0; i < s.n && status == PR_TABLE_NOT_FOUND; i++) {
        struct table_ask one = {s.keys[i], ask->secret, ask->deadline_ms};
        pr_buf_clear(scratch);
        status = r->type->find(l, &one, scratch, ret_value);
    }
    pr_table_spellings_fini(&s);
    return status;
}

/* False: no server can be asked now. */
static bool reach_server(struct remote *r, struct remote_link *l, const bool *erred, uint64_t deadline_ms, struct pr_buf *why)
{
    while (l->handle == NULL && pr_remote_left_ms(deadline_ms) > 0) {
        size_t server = choose(r, erred);
        if (server != SIZE_MAX)
            (void)enter_server(r, l, server, share(r, server, erred, deadline_ms), why);
        else if (erred == NULL && !l->refused && worth_waiting(r))
            (void)usleep(NAP_MS * 1000);
        else
            break;
    }
    return l->handle != NULL;
}

static enum pr_table_status ask_servers(struct remote *r, struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch,
                                        struct pr_slice *ret_value)
{
    struct pr_buf why = {0}, error = {0};
    enum pr_table_status status = PR_TABLE_FAILED;
    bool *erred = NULL, used = l->handle != NULL;
    prefer_earlier(r, l, ask->deadline_ms);
    while (reach_server(r, l, erred, ask->deadline_ms, &why)) {
        l->deadline_ms = share(r, l->server, erred, ask->deadline_ms);
        status = find_spelled(r, l, ask, scratch, ret_value);
        if (status != PR_TABLE_FAILED) {
            set_erred(r, l->server, erred);
            break;
        }
        blame(r, l->server, *ret_value, l->lost ? &why : &error);
        if (!l->lost) {
            erred = erred != NULL ? erred : pr_calloc(r->set.n_servers, sizeof *erred);
            erred[l->server] = true;
        } else if (!used || pr_remote_left_ms(l->deadline_ms) == 0) { /* an old connection may have ended because nobody used it */
            set_failed(r, l->server, pr_buf_slice(&why));
        }
        leave_server(r, l);
        used = false;
    }
    pr_free(erred);
    if (error.len > 0) { /* it tells more than that another server is down */
        pr_buf_clear(&why);
        pr_buf_add(&why, pr_buf_slice(&error));
    }
    pr_buf_fini(&error);
    if (status != PR_TABLE_FAILED) {
        pr_buf_fini(&why);
        return status;
    }
    if (why.len == 0) { /* no server was worth a try */
        (void)pthread_mutex_lock(&r->lock);
        pr_buf_add(&why, pr_buf_slice(&r->why));
        (void)pthread_mutex_unlock(&r->lock);
    }
    (void)pr_table_failed(scratch, ret_value, "%s", why.len > 0 ? pr_buf_cstr(&why) : "no answer in time");
    pr_buf_fini(&why);
    return PR_TABLE_FAILED;
}

/* Only addresses in these domains are looked up. */
static bool concerns(const struct remote_settings *s, struct pr_slice key)
{
    size_t at = pr_slice_rfind(key, '@');
    for (size_t i = 0; i < s->domains.n && at != SIZE_MAX && at > 0; i++)
        if (pr_mail_domain_eq(pr_slice_from(key, at + 1), pr_slice_str(s->domains.items[i])))
            return true;
    return s->domains.n == 0;
}

/* ---- threads ---- */

static void remote_free(struct remote *r)
{
    if (r->prepared != NULL && r->type->release != NULL)
        r->type->release(r->prepared);
    (void)pthread_cond_destroy(&r->work);
    (void)pthread_cond_destroy(&r->left);
    (void)pthread_mutex_destroy(&r->lock);
    pr_arena_fini(&r->arena);
    pr_buf_fini(&r->why);
    pr_free(r->failed_ms);
    pr_free(r->erred_ms);
    pr_free(r);
}

/* Called with the lock. NULL: nothing to do for a long time, or the table is closed. */
static struct job *next_job(struct remote *r)
{
    struct timespec until = pr_cond_deadline(IDLE_MS);
    int rc = 0;
    while (pr_list_empty(&r->jobs) && !r->closed && rc == 0)
        rc = pthread_cond_timedwait(&r->work, &r->lock, &until);
    if (pr_list_empty(&r->jobs))
        return NULL;
    r->n_jobs--;
    r->busy++;
    return pr_list_entry(pr_list_pop_front(&r->jobs), struct job, link);
}

static void job_free(struct job *j)
{
    pr_wipe((void *)(uintptr_t)j->secret.ptr, j->secret.len);
    pr_free(j);
}

static void do_job(struct remote *r, struct remote_link *l, struct job *j)
{
    struct pr_buf scratch = {0};
    struct pr_slice value = {0};
    uint64_t left = pr_remote_left_ms(j->deadline_ms);
    struct table_ask ask = {j->key, j->secret, j->deadline_ms - PR_MIN(left / 10, (uint64_t)REPORT_MS)};
    bool wanted = left > 0 && !pr_inbox_is_closed(j->inbox);
    enum pr_table_status status = wanted && concerns(&r->set, j->key) ? ask_servers(r, l, &ask, &scratch, &value) : PR_TABLE_NOT_FOUND;
    (void)pthread_mutex_lock(&r->lock);
    r->busy--; /* first, because whoever gets the answer may close the table, and then waits only for idle threads */
    (void)pthread_mutex_unlock(&r->lock);
    if (wanted)
        pr_inbox_put(j->inbox, j->id, status, value);
    pr_inbox_unref(j->inbox);
    pr_buf_fini(&scratch);
    job_free(j);
}

/* Libraries clean up for a thread after its function has returned. So each thread that leaves is joined, by the next one or by
 * whoever closes the table. */
static void unlock_and_join(struct remote *r, bool leaving)
{
    bool had = r->has_ended;
    pthread_t before = r->ended;
    r->has_ended = leaving;
    r->ended = pthread_self();
    (void)pthread_mutex_unlock(&r->lock);
    if (had)
        (void)pthread_join(before, NULL);
}

static void *run(void *data)
{
    struct remote *r = data;
    struct remote_link link = {.set = &r->set, .prepared = r->prepared};
    (void)pthread_mutex_lock(&r->lock);
    for (struct job *j; (j = next_job(r)) != NULL;) {
        (void)pthread_mutex_unlock(&r->lock);
        do_job(r, &link, j);
        (void)pthread_mutex_lock(&r->lock);
    }
    (void)pthread_mutex_unlock(&r->lock);
    leave_server(r, &link);
    if (r->type->thread_end != NULL)
        r->type->thread_end(r->prepared);
    pr_tls_thread_end();
    (void)pthread_mutex_lock(&r->lock);
    bool last = --r->threads == 0 && r->users == 0;
    (void)pthread_cond_broadcast(&r->left);
    unlock_and_join(r, !last);
    if (last) {
        (void)pthread_detach(pthread_self());
        remote_free(r);
    }
    return NULL;
}

/* Called with the lock. */
static void start_thread(struct remote *r)
{
    pthread_attr_t attr;
    pthread_t thread;
    (void)pthread_attr_init(&attr);
    (void)pthread_attr_setstacksize(&attr, STACK_BYTES);
    r->threads += pr_thread_start(&thread, &attr, run, r) == 0;
    (void)pthread_attr_destroy(&attr);
}

void pr_remote_ask(struct remote *r, struct remote_inbox *b, uint64_t id, struct pr_slice key, struct pr_slice secret,
                   uint64_t deadline_ms)
{
    struct job *j = pr_malloc(sizeof *j + key.len + secret.len);
    char *copy = (char *)(j + 1);
    if (key.len > 0)
        memcpy(copy, key.ptr, key.len);
    if (secret.len > 0)
        memcpy(copy + key.len, secret.ptr, secret.len);
    *j = (struct job){.inbox = b, .id = id, .deadline_ms = deadline_ms, .key = pr_slice(copy, key.len),
                      .secret = pr_slice(copy + key.len, secret.len)};
    pr_list_init(&j->link);
    (void)pthread_mutex_lock(&r->lock);
    if (r->threads - r->busy <= r->n_jobs && r->threads < r->set.connections)
        start_thread(r);
    bool taken = r->threads > 0 && r->n_jobs < JOBS_MAX;
    if (taken) {
        pr_inbox_ref(b);
        pr_list_push_back(&r->jobs, &j->link);
        r->n_jobs++;
        (void)pthread_cond_signal(&r->work);
    }
    (void)pthread_mutex_unlock(&r->lock);
    if (!taken) {
        job_free(j);
        pr_inbox_put(b, id, PR_TABLE_FAILED, PR_SLICE_LIT("too many look-ups wait"));
    }
}

/* A thread that is busy in a library cannot report in time, though an earlier attempt may have found the cause. */
void pr_remote_why_late(struct remote *r, struct pr_buf *out)
{
    (void)pthread_mutex_lock(&r->lock);
    pr_buf_add(out, r->down_ms != 0 ? pr_buf_slice(&r->why) : PR_SLICE_LIT("no answer in time"));
    (void)pthread_mutex_unlock(&r->lock);
}

/* ---- opening, closing ---- */

static void *ref(struct remote *r)
{
    (void)pthread_mutex_lock(&r->lock);
    r->users++;
    (void)pthread_mutex_unlock(&r->lock);
    return r;
}

void pr_remote_close(struct remote *r)
{
    struct timespec until = pr_cond_deadline(FAREWELL_MS);
    int rc = 0;
    (void)pthread_mutex_lock(&r->lock);
    if (r->users == 1) {
        r->closed = true;
        (void)pthread_cond_broadcast(&r->work);
        /* Idle threads end at once. A process that exits must not do so while a library is at work. */
        while (r->threads > r->busy && rc == 0)
            rc = pthread_cond_timedwait(&r->left, &r->lock, &until);
    }
    bool last = --r->users == 0 && r->threads == 0;
    unlock_and_join(r, false);
    if (last)
        remote_free(r);
}

static void close_shared(void *object) { pr_remote_close(object); }

/* Returns the table that other threads have opened with the same settings, or shares this one. */
static struct remote *shared(struct pr_conf_shared *s, struct remote *r)
{
    struct remote *old = NULL;
    if (s == NULL)
        return r;
    (void)pthread_mutex_lock(&s->lock);
    struct remote *now = s->object;
    if (now != NULL && now->mark == r->mark) {
        old = r;
        r = ref(now);
    } else {
        old = now;
        s->object = ref(r);
        s->close = close_shared;
    }
    (void)pthread_mutex_unlock(&s->lock);
    if (old != NULL)
        pr_remote_close(old);
    return r;
}

int pr_remote_open(const struct pr_conf_table *conf, const struct remote_type *type, struct remote **ret, struct pr_table_notes *notes)
{
    struct remote *r = pr_new(struct remote);
    struct pr_buf why = {0};
    r->type = type;
    r->users = 1;
    pr_list_init(&r->jobs);
    pr_arena_init(&r->arena);
    (void)pthread_mutex_init(&r->lock, NULL);
    pr_cond_init(&r->work);
    pr_cond_init(&r->left);
    int rc = pr_remote_settings(conf, &r->arena, &r->set, notes);
    if (rc == 0 && (rc = type->prepare(&r->set, &r->prepared, &why)) != 0)
        pr_buf_printf(&notes->text, "%s%s: %s", notes->text.len > 0 ? "\n" : "", conf->file != NULL ? conf->file : conf->name,
                      pr_buf_cstr(&why));
    pr_buf_fini(&why);
    if (rc != 0) {
        remote_free(r);
        return rc;
    }
    r->failed_ms = pr_calloc(r->set.n_servers, sizeof *r->failed_ms);
    r->erred_ms = pr_calloc(r->set.n_servers, sizeof *r->erred_ms);
    r->mark = pr_remote_mark(&r->set);
    *ret = shared(conf->shared, r);
    return 0;
}

void pr_remote_try(struct remote *r, struct pr_table_notes *notes)
{
    struct remote_link l = {.set = &r->set, .prepared = r->prepared};
    for (size_t i = 0; i < r->set.n_servers; i++) {
        struct pr_buf why = {0}, scratch = {0};
        struct pr_slice value = {0};
        struct table_ask ask = {PR_SLICE_LIT("postmaster@postrider.invalid"), PR_SLICE_LIT("x"), now_ms() + PR_MIN(r->set.timeout_ms, (uint64_t)TRY_MS)};
        bool reached = enter_server(r, &l, i, ask.deadline_ms, &why);
        if (reached && r->type->find(&l, &ask, &scratch, &value) == PR_TABLE_FAILED) {
            blame(r, i, value, &why);
            reached = !l.lost;
        }
        if (why.len > 0) {
            pr_buf_printf(&notes->text, "%s%s%s%s", notes->text.len > 0 ? "\n" : "", r->set.name, reached ? ": " : PR_TABLE_WARNING,
                          pr_buf_cstr(&why));
            notes->wrong += reached;
            notes->warnings += !reached;
        }
        leave_server(r, &l);
        pr_buf_fini(&scratch);
        pr_buf_fini(&why);
    }
    if (r->type->thread_end != NULL)
        r->type->thread_end(r->prepared);
}
