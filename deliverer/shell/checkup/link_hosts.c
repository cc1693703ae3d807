#include "deliverer/shell/checkup/link_hosts.h"

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/conf/feedback.h"
#include "common/net/causes.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "deliverer/shell/checkup/link_visit.h"
#include "deliverer/shell/checkup/own_names.h"

enum { AGAIN_MS = 120000, VALID_MS = 3 * AGAIN_MS, WATCHED_MS = 24 * 3600 * 1000, HOSTS_MAX = 10000 };

struct host {
    pr_mono used, due, works_until;
};

struct dlv_link_hosts {
    struct pr_log *log;
    pthread_mutex_t lock;
    struct pr_lru hosts; /* by URL */
    pr_mono due;         /* of the earliest */
    pthread_t thread;
    bool joinable;
    _Atomic bool running, stop;
    struct pr_config *config; /* these two belong to the thread while it runs */
    struct own_checker checker;
};

/* NULL: none is due. The most recently used comes first. */
static char *take_due(struct dlv_link_hosts *all)
{
    const pr_mono now = pr_clock_now().mono;
    char *url = NULL;
    pthread_mutex_lock(&all->lock);
    all->due = PR_MONO_NEVER;
    for (struct host *h = NULL; url == NULL && (h = pr_lru_older(&all->hosts, h)) != NULL;) {
        if (pr_mono_since(now, h->used) > WATCHED_MS)
            break;
        if (h->due.ms <= now.ms) {
            h->due = pr_mono_add(now, AGAIN_MS);
            url = pr_strdup_printf("%.*s", PR_SLICE_ARG(pr_lru_key(h)));
        }
        all->due.ms = PR_MIN(all->due.ms, h->due.ms);
    }
    pthread_mutex_unlock(&all->lock);
    return url;
}

static void visit(struct dlv_link_hosts *all, const char *url)
{
    struct pr_arena arena = {0};
    struct own_result result;
    const struct own_name name = {OWN_LINK, pr_arena_cstr(&arena, dlv_link_host(url)), "", url};
    dlv_own_check(&all->checker, &name, &arena, &result);
    const bool works = result.of[0].state == OWN_GOOD;
    const struct pr_cause cause = {PR_PROBLEM_TRACKING_UNAVAILABLE, pr_slice_str(name.name), .for_ms = VALID_MS,
                                   .severity = PR_WARNING};
    pthread_mutex_lock(&all->lock);
    struct host *h = pr_lru_peek(&all->hosts, pr_slice_str(url));
    if (h != NULL)
        h->works_until = works ? pr_mono_add(pr_clock_now().mono, VALID_MS) : (pr_mono){0};
    pthread_mutex_unlock(&all->lock);
    if (works)
        pr_cause_end(all->log, cause.kind, cause.subject, cause.id);
    else if (!all->stop)
        pr_cause(all->log, cause, "A tenant's link_host does not work, so its tracked links use our own host: %s.",
                 result.of[0].text != NULL ? result.of[0].text : "its name is not public");
    pr_arena_fini(&arena);
}

static void *run(void *data)
{
    struct dlv_link_hosts *all = data;
    all->checker.config = all->config;
    (void)dlv_own_begin(&all->checker); /* without name servers, each visit fails */
    for (char *url; !all->stop && (url = take_due(all)) != NULL; pr_free(url))
        visit(all, url);
    pr_config_unref(all->config);
    all->running = false;
    return NULL;
}

struct dlv_link_hosts *dlv_link_hosts_new(struct pr_log *log)
{
    struct dlv_link_hosts *all = pr_new(struct dlv_link_hosts);
    all->log = log;
    all->due = PR_MONO_NEVER;
    all->checker.stop = &all->stop;
    pthread_mutex_init(&all->lock, NULL);
    pr_lru_init(&all->hosts, 0, NULL);
    return all;
}

void dlv_link_hosts_free(struct dlv_link_hosts *all)
{
    if (all == NULL)
        return;
    all->stop = true;
    if (all->joinable)
        (void)pthread_join(all->thread, NULL);
    pr_lru_clear(&all->hosts);
    pr_buf_fini(&all->checker.servers);
    pthread_mutex_destroy(&all->lock);
    pr_free(all);
}

void dlv_link_hosts_tick(struct dlv_link_hosts *all, struct pr_config *c)
{
    if (all == NULL || all->running)
        return;
    if (all->joinable)
        (void)pthread_join(all->thread, NULL);
    pthread_mutex_lock(&all->lock);
    all->joinable = all->due.ms <= pr_clock_now().mono.ms && pr_config_makes_links(c);
    pthread_mutex_unlock(&all->lock);
    if (!all->joinable)
        return;
    all->config = pr_config_ref(c);
    all->running = true;
    all->joinable = pr_thread_start(&all->thread, NULL, run, all) == 0;
    if (!all->joinable) {
        pr_config_unref(c);
        all->running = false;
    }
}

bool dlv_link_hosts_works(struct dlv_link_hosts *all, struct pr_slice url)
{
    const pr_mono now = pr_clock_now().mono;
    if (all == NULL)
        return false;
    pthread_mutex_lock(&all->lock);
    struct host *h = pr_lru_get(&all->hosts, url);
    if (h == NULL) {
        pr_lru_trim(&all->hosts, HOSTS_MAX, NULL);
        h = pr_lru_add(&all->hosts, url, sizeof *h);
    }
    h->used = now;
    all->due.ms = PR_MIN(all->due.ms, h->due.ms);
    const bool works = now.ms < h->works_until.ms;
    pthread_mutex_unlock(&all->lock);
    return works;
}
