#include "deliverer/shell/checkup/checkup.h"

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/net/causes.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "deliverer/shell/checkup/own_names.h"

enum { MINUTE_MS = 60000, HEALTHY_MS = 30 * MINUTE_MS, FAULTY_MS = 5 * MINUTE_MS, CONFIRM_MS = MINUTE_MS };
enum { EARLY_MS = CONFIRM_MS / 2 }; /* a check may come so much before its time */
enum record_state { RECORD_FINE, RECORD_SUSPECT, RECORD_REPORTED };

struct watched {
    uint64_t id;
    enum own_kind kind;
    char *name;
    pr_mono due;
    uint64_t round; /* the last in which the configuration had it */
    struct record {
        enum record_state state;
        pr_mono since; /* it has been suspect */
        bool was_good;
    } records[SENDER_CHECK_NR];
};

struct dlv_checkup {
    struct pr_log *log;
    pthread_t thread;
    bool joinable;
    _Atomic bool running, stop;
    /* While it is running, the rest belongs to the thread. */
    struct pr_config *config;
    uint64_t config_hash, round;
    bool is_new; /* the configuration */
    pr_mono due;
    struct own_checker checker;
    struct pr_map watched; /* by id */
};

/* text NULL: the problem ends. */
static void tell(struct pr_log *log, const struct watched *w, enum sender_check check, const char *text)
{
    static const char *const records[SENDER_CHECK_NR] = {
        [SENDER_DOMAIN] = "SOA",  [SENDER_REPLIES] = "MX",      [SENDER_SOURCE] = "SPF",
        [SENDER_SPF] = "SPF",     [SENDER_COVERED] = "SPF",     [SENDER_DKIM] = "DKIM",
        [SENDER_DMARC] = "DMARC", [SENDER_ALIGNMENT] = "DMARC", [SENDER_NAME] = "PTR"};
    const bool is_link = w->kind == OWN_LINK;
    char *subject = is_link ? pr_strdup(w->name) : pr_strdup_printf("%s %s", w->name, records[check]);
    const struct pr_cause c = {is_link ? PR_PROBLEM_LINK_BROKEN : PR_PROBLEM_DNS_RECORD_WRONG, pr_slice_str(subject),
                               .id = w->id + check, .severity = PR_WARNING};
    if (text == NULL)
        pr_cause_end(log, c.kind, c.subject, c.id);
    else if (is_link)
        pr_cause(log, c, "Recipients cannot unsubscribe: %s.", text);
    else
        pr_cause(log, c, "`postrider doctor%s%s` prints what to publish. Receivers find a fault in the %s %s %s: %s.",
                 w->kind == OWN_DOMAIN ? " --domain " : "", w->kind == OWN_DOMAIN ? w->name : "",
                 check == SENDER_NAME ? "reverse DNS" : records[check], check == SENDER_NAME ? "of" : "record of",
                 w->name, text);
    pr_free(subject);
}

/* Returns the time until the next check. */
static uint64_t take_result(struct pr_log *log, struct watched *w, const struct own_result *result)
{
    const pr_mono now = pr_clock_now().mono;
    uint64_t next_ms = HEALTHY_MS;
    for (enum sender_check check = 0; check < SENDER_CHECK_NR; check++) {
        struct record *r = &w->records[check];
        const enum own_state state = result->of[check].state;
        if (state == OWN_UNANSWERED || (state == OWN_NOT_CHECKED && result->incomplete)) {
            next_ms = PR_MIN(next_ms, (uint64_t)FAULTY_MS);
        } else if (state == OWN_BAD || (state == OWN_DOUBTFUL && r->was_good)) {
            if (r->state == RECORD_FINE)
                *r = (struct record){RECORD_SUSPECT, now, r->was_good};
            else if (pr_mono_since(now, r->since) >= CONFIRM_MS - EARLY_MS) /* a reload may bring a check at once */
                r->state = RECORD_REPORTED;
            next_ms = PR_MIN(next_ms, (uint64_t)(r->state == RECORD_SUSPECT ? CONFIRM_MS : FAULTY_MS));
            if (r->state == RECORD_REPORTED)
                tell(log, w, check, result->of[check].text);
        } else {
            if (r->state == RECORD_REPORTED)
                tell(log, w, check, NULL);
            *r = (struct record){RECORD_FINE, .was_good = r->was_good || state == OWN_GOOD};
        }
    }
    return next_ms;
}

static struct watched *watched_of(struct dlv_checkup *u, const struct own_name *n)
{
    const uint64_t id = pr_hash(pr_slice_str(n->name), pr_hash(pr_slice_str(n->pattern), pr_hash_u64(n->kind)));
    struct watched *w = pr_map_get(&u->watched, id);
    if (w == NULL) {
        w = pr_new(struct watched);
        *w = (struct watched){.id = id, .kind = n->kind, .name = pr_strdup(n->name)};
        (void)pr_map_put(&u->watched, id, w);
    }
    return w;
}

static void forget_removed(struct dlv_checkup *u)
{
    size_t it = 0;
    for (struct watched *w; (w = pr_map_next(&u->watched, &it, NULL)) != NULL;) {
        if (w->round == u->round)
            continue;
        (void)take_result(u->log, w, &(struct own_result){.incomplete = false});
        (void)pr_map_del(&u->watched, w->id);
        pr_free(w->name);
        pr_free(w);
    }
}

static void check(struct dlv_checkup *u, const struct own_name *n, struct watched *w)
{
    struct pr_arena arena = {0};
    struct own_result result;
    dlv_own_check(&u->checker, n, &arena, &result);
    if (!u->stop)
        w->due = pr_mono_add(pr_clock_now().mono, take_result(u->log, w, &result));
    pr_arena_fini(&arena);
}

static void *run_round(void *data)
{
    struct dlv_checkup *u = data;
    struct pr_arena arena = {0};
    struct own_name *names;
    const size_t n = dlv_own_names(u->config, &arena, &names);
    const pr_mono began = pr_clock_now().mono;
    u->checker.config = u->config;
    const bool works = n > 0 && dlv_own_begin(&u->checker);
    u->round++;
    u->due = pr_mono_add(began, HEALTHY_MS);
    for (size_t i = 0; i < n; i++) {
        struct watched *w = watched_of(u, &names[i]);
        /* Names that are nearly due share this round. Several keys may have the same domain. */
        bool is_due = w->round != u->round && (u->is_new || w->due.ms < began.ms + EARLY_MS);
        w->round = u->round;
        if (is_due && works && !u->stop)
            check(u, &names[i], w);
        else if (is_due)
            w->due = pr_mono_add(began, FAULTY_MS);
        u->due.ms = PR_MIN(u->due.ms, w->due.ms);
    }
    forget_removed(u);
    pr_arena_fini(&arena);
    pr_config_unref(u->config);
    u->running = false;
    return NULL;
}

struct dlv_checkup *dlv_checkup_new(struct pr_log *log)
{
    struct dlv_checkup *u = pr_new(struct dlv_checkup);
    u->log = log;
    u->checker.stop = &u->stop;
    pr_map_init(&u->watched, 0);
    return u;
}

void dlv_checkup_free(struct dlv_checkup *u)
{
    if (u == NULL)
        return;
    u->stop = true;
    if (u->joinable)
        (void)pthread_join(u->thread, NULL);
    size_t it = 0;
    for (struct watched *w; (w = pr_map_next(&u->watched, &it, NULL)) != NULL;)
        pr_free(w->name);
    pr_map_fini_all(&u->watched);
    pr_buf_fini(&u->checker.servers);
    pr_free(u);
}

void dlv_checkup_tick(struct dlv_checkup *u, struct pr_config *c)
{
    if (u == NULL || u->running)
        return;
    if (u->joinable)
        (void)pthread_join(u->thread, NULL);
    u->joinable = false;
    u->is_new = c->text_hash != u->config_hash;
    if (!u->is_new && pr_clock_now().mono.ms < u->due.ms)
        return;
    u->config = pr_config_ref(c);
    u->running = true;
    u->joinable = pr_thread_start(&u->thread, NULL, run_round, u) == 0;
    if (u->joinable) {
        u->config_hash = c->text_hash;
    } else {
        pr_config_unref(c);
        u->running = false;
    }
}
