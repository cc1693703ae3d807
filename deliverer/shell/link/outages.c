#include "deliverer/shell/link/outages.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/net/failures.h"
#include "deliverer/core/outage.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/report.h"

/* Apart, so that deliveries to our own mailboxes do not hide a blocked port 25. */
enum { DEFAULT_ROUTE, MAILBOXES, SINGLE_DOMAINS, POOL_RELAYS };
static const char *const routes[] = {"the default route", "the routes to mailboxes", "the routes of single domains",
                                     "the relays in pools"};

struct dlv_outages {
    pthread_mutex_t lock;
    struct dlv_outage of[PR_ARRAY_LEN(routes)];
};

struct dlv_outages *dlv_outages_new(void)
{
    struct dlv_outages *o = pr_new(struct dlv_outages);
    (void)pthread_mutex_init(&o->lock, NULL);
    for (size_t i = 0; i < PR_ARRAY_LEN(routes); i++)
        o->of[i].since = pr_clock_now().wall;
    return o;
}

void dlv_outages_free(struct dlv_outages *o)
{
    (void)pthread_mutex_destroy(&o->lock);
    pr_free(o);
}

void dlv_outages_hop_failed(const struct conn *c, struct pr_slice error)
{
    bool current = c->set == c->w->set; /* a reload may have removed the hop, and then nothing would end its problem */
    if (current && c->hop->kind != PR_ROUTE_MX && c->hop->text != NULL)
        pr_server_failed(c->w->node->log, PR_NEXT_HOP, c->hop->text, error);
}

static void note_hop(const struct conn *c, const struct dlv_judgement *j)
{
    if (j->culprit == DLV_CULPRIT_AGENT)
        dlv_outages_hop_failed(c, j->reason);
    else if (c->hop->kind != PR_ROUTE_MX && c->hop->text != NULL && j->results[0].code != 0 &&
             j->results[0].stage >= MAIL_STAGE_MAIL)
        pr_server_works(c->w->node->log, PR_NEXT_HOP, c->hop->text);
}

void dlv_outages_note_cause(const struct dlv_worker *w, const struct job *job, const struct conn *conn,
                            enum dlv_hop hop)
{
    const struct dlv_judgement *j = &job->judged;
    const struct pr_failure f = {PR_PROBLEM_MAIL_STUCK, PR_SLICE_LIT("configuration"), "deferrals",
                                 .for_ms = PR_FAILURE_KEPT_MS,
                                 .cause = pr_hash(job->envelope.sender, pr_hash(job->key, 0))};
    if (conn != NULL)
        note_hop(conn, j);
    if (j->streak_ended)
        dlv_report_accepting(w, job);
    if (j->culprit == DLV_CULPRIT_SENDER)
        dlv_report_refusing(w, job, hop != DLV_HOP_MX, j->reason);
    if (j->culprit == DLV_CULPRIT_SETTINGS)
        pr_failure(w->node->log, f,
                   "Mail for %.*s waits for a cause on our side: %.*s. Correct that, and run `postrider queue flush`.",
                   PR_SLICE_ARG(dlv_dest_name(job->core.dest)), PR_SLICE_ARG(j->reason));
    else if (j->results[0].code != 0)
        pr_cause_end(w->node->log, f.kind, f.subject, f.cause);
}

void dlv_outages_note(const struct dlv_worker *w, const struct job *job)
{
    struct dlv_outages *o = w->node->outages;
    const struct pr_conf_route *route = pr_config_route(w->set->config, job->key);
    struct pr_slice destination = dlv_dest_name(job->core.dest);
    struct outage_mail m = {OUTAGE_OWN_HOP, pr_hash(destination, 0),
                            pr_hash_u64(job->core.ref.msg_id) + job->core.shard, job->envelope.arrival};
    if (route->kind == PR_ROUTE_MX)
        m.to = pr_config_provider(w->set->config, destination) != NULL ? OUTAGE_PROVIDER : OUTAGE_ANY_DOMAIN;
    bool single = route->kind != PR_ROUTE_MX && !pr_slice_eq_str(pr_slice_str(route->domain), "*");
    size_t kind = !single ? DEFAULT_ROUTE : pr_route_kind(route)->final ? MAILBOXES : SINGLE_DOMAINS;
    if (pr_config_pool_relay(w->set->config, dlv_dest_pool(job->core.dest)) != NULL) {
        m.to = OUTAGE_OWN_HOP;
        kind = POOL_RELAYS;
    }
    pr_wall now = pr_clock_now().wall;
    (void)pthread_mutex_lock(&o->lock);
    for (const struct dlv_result *r = job->mail.results; r < job->mail.results + job->group.n_rcpts; r++)
        if (r->decided && (!single || r->stage < MAIL_STAGE_MAIL || r->outcome == MAIL_OUTCOME_DELIVERED))
            dlv_outage_note(&o->of[kind], &m, r, now);
    (void)pthread_mutex_unlock(&o->lock);
}

void dlv_outages_tell(const struct dlv_worker *w)
{
    struct dlv_outages *o = w->node->outages;
    for (size_t i = 0; i < PR_ARRAY_LEN(routes) && w->index == 0; i++) {
        (void)pthread_mutex_lock(&o->lock);
        const struct dlv_outage now = o->of[i];
        /* Beside a default route that is in use, a partner's dead host is like any dead domain. */
        bool matters = i == POOL_RELAYS ? pr_config_has_pool_relays(w->set->config)
                                        : i != SINGLE_DOMAINS || !o->of[DEFAULT_ROUTE].delivered;
        (void)pthread_mutex_unlock(&o->lock);
        if (matters && dlv_outage_lasts(&now, pr_clock_now().wall))
            pr_problem(w->node->log, PR_PROBLEM_NO_DELIVERY, pr_slice_str(routes[i]), 0,
                       "No mail leaves by %s. `postrider doctor --to ADDRESS` looks for the cause. Last failure: %s",
                       routes[i], now.reply);
        else
            pr_problem_end(w->node->log, PR_PROBLEM_NO_DELIVERY, pr_slice_str(routes[i]));
    }
}
