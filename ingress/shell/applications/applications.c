#include "ingress/shell/applications/applications.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/lru.h"
#include "common/conf/suppression.h"
#include "common/net/causes.h"
#include "common/sys/clock.h"
#include "ingress/shell/applications/requests.h"
#include "ingress/shell/metrics.h"

enum { APPLICATIONS_MAX = 16384, SECRET_MS = 24 * 60 * 60 * 1000, TEXT_MAX = 240 };

struct known_secret {
    struct application app;
    pr_mono worked;
};

struct applications {
    struct pr_log *log;
    struct pr_metrics *metrics;
    uint64_t seed;
    pthread_mutex_t lock;
    struct pr_lru requests; /* by name */
    struct pr_lru secrets;  /* struct known_secret, by hash */
};

struct application ing_application_of(const struct pr_config *c, const struct principal *p)
{
    static const char *const kinds[] = {[PRINCIPAL_LISTENER] = "client",
                                        [PRINCIPAL_USER] = "login",
                                        [PRINCIPAL_TOKEN] = "token",
                                        [PRINCIPAL_CREDENTIAL] = "credential"};
    const bool stored = p->source == PRINCIPAL_CREDENTIAL;
    const struct pr_slice tenant = stored ? p->marks.of[MAIL_MARK_TENANT] : PR_SLICE_LIT("");
    struct application app = {.owner = APPLICATION_OWN};
    if (stored && !pr_own_tenants_have(pr_conf_own_tenants(c), tenant))
        app.owner =
            c->customers.self_service || c->customers.own_tenants.n > 0 ? APPLICATION_CUSTOMER : APPLICATION_TENANT;
    (void)snprintf(app.name, sizeof app.name, "%s %.*s%s%.*s", kinds[p->source], PR_SLICE_ARG(p->name),
                   stored ? " of the tenant " : "", PR_SLICE_ARG(tenant));
    return app;
}

struct applications *ing_applications_new(struct pr_log *log, struct pr_metrics *metrics, uint64_t seed)
{
    struct applications *all = pr_new(struct applications);
    *all = (struct applications){.log = log, .metrics = metrics, .seed = seed};
    pthread_mutex_init(&all->lock, NULL);
    pr_lru_init(&all->requests, seed, NULL);
    pr_lru_init(&all->secrets, seed, NULL);
    return all;
}

void ing_applications_free(struct applications *all)
{
    if (all == NULL)
        return;
    pr_lru_clear(&all->requests);
    pr_lru_clear(&all->secrets);
    pthread_mutex_destroy(&all->lock);
    pr_free(all);
}

uint64_t ing_applications_seed(const struct applications *all) { return all->seed; }

static void *entry_of(struct pr_lru *table, struct pr_slice key, size_t size_bytes)
{
    void *entry = pr_lru_get(table, key);
    if (entry != NULL)
        return entry;
    pr_lru_trim(table, APPLICATIONS_MAX, NULL);
    return pr_lru_add(table, key, size_bytes);
}

void ing_applications_remember(struct applications *all, uint64_t secret, const struct application *app)
{
    pthread_mutex_lock(&all->lock);
    struct known_secret *known = entry_of(&all->secrets, pr_slice(&secret, sizeof secret), sizeof *known);
    *known = (struct known_secret){*app, pr_clock_now().mono};
    pthread_mutex_unlock(&all->lock);
}

struct application ing_applications_recall(struct applications *all, uint64_t secret)
{
    struct application app = {0};
    pthread_mutex_lock(&all->lock);
    const struct known_secret *known = pr_lru_peek(&all->secrets, pr_slice(&secret, sizeof secret));
    if (known != NULL && pr_mono_since(pr_clock_now().mono, known->worked) < SECRET_MS)
        app = known->app;
    pthread_mutex_unlock(&all->lock);
    return app;
}

/* The operator has set a tenant's limits and revoked its secrets, and cannot repair a customer's program. */
static bool is_serious(const struct application *app, enum application_result refusal)
{
    if (app->owner == APPLICATION_OWN || refusal == APPLICATION_UNAVAILABLE)
        return true;
    return app->owner == APPLICATION_TENANT && refusal != APPLICATION_LIMIT && refusal != APPLICATION_CREDENTIAL;
}

/* The list of problems is short, and customers must not fill it. */
static struct pr_cause cause_of(const struct application *app)
{
    const struct pr_slice name = pr_slice_str(app->name);
    return (struct pr_cause){.kind = PR_PROBLEM_APPLICATION_REFUSED,
                             .subject = app->owner == APPLICATION_OWN ? name : PR_SLICE_LIT("other tenants"),
                             .id = pr_hash(name, 0),
                             .for_ms = REQUESTS_FAILING_MS};
}

static void report(const struct applications *all, const struct application *app, const struct requests *r,
                   const struct application_request *last)
{
    struct pr_cause cause = cause_of(app);
    cause.severity = is_serious(app, last->result) ? PR_SERIOUS : PR_WARNING;
    pr_cause(all->log, cause, "%" PRIu64 " of %" PRIu64 " recent %s of the %s were refused. The last reason: %.*s",
             r->refused, r->refused + r->accepted,
             last->protocol == APPLICATION_HTTP ? "requests" : "SMTP transactions", app->name,
             PR_SLICE_ARG(pr_slice_head(last->text, TEXT_MAX)));
}

void ing_applications_count(struct applications *all, const struct application *app, struct application_request request)
{
    const struct pr_slice name = pr_slice_str(app->name);
    if (name.len == 0)
        return;
    pr_metric_inc2(all->metrics, IM_APPLICATION_REQUESTS, request.protocol, request.result);
    pthread_mutex_lock(&all->lock);
    struct requests *r = entry_of(&all->requests, name, sizeof *r);
    bool failed = ing_requests_fail(r);
    ing_requests_count(r, request.result == APPLICATION_ACCEPTED, pr_clock_now().mono);
    if (ing_requests_fail(r) && request.result != APPLICATION_ACCEPTED) {
        report(all, app, r, &request);
    } else if (failed && !ing_requests_fail(r)) {
        const struct pr_cause cause = cause_of(app);
        pr_cause_end(all->log, cause.kind, cause.subject, cause.id);
    }
    pthread_mutex_unlock(&all->lock);
}
