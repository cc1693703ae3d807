/* When one host of a domain defers a mail, the next one gets it in the same attempt (RFC 5321 5.1).
 *
 * 1. This applies if all recipients are decided and none was accepted, some were deferred before the content (4xx to
 *    MAIL, RCPT or DATA), and the domain has another host. 2. The connection ends its session and goes to that host,
 *    keeping the mail and its slot. 3. The other host's answer counts; where it gives none, the first refusal stands.
 *    4. The connection ends after this mail, so others begin at the preferred host.
 *
 * This happens once in an attempt. If the other host defers the mail as well, as with greylisting, mails deferred by
 * the first one are not offered to others for a while. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "deliverer/shell/connect/attempt.h"
#include "deliverer/shell/connect/other_host.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/link/jobs.h"

enum { GOODBYE_MS = 1000 };

struct other_host {
    struct job *job; /* NULL: the other host has it, or it is decided */
    bool left;       /* the session with the first host is over; the fields below describe that host */
    const struct pr_conf_route *hop;
    struct dlv_result *results;
    struct dlv_target target;
    char host[NAME_MAX_LEN], remote[NAME_MAX_LEN + 64];
};

static bool put_off(const struct dlv_result *r)
{
    return r->decided && r->outcome == MAIL_OUTCOME_TEMP && r->code >= 400;
}

static bool worthwhile(const struct conn *c, const struct job *job)
{
    const struct dlv_mail *m = &job->mail;
    bool any = false;
    if (!c->others || m->rule.len > 0 || m->stage < MAIL_STAGE_MAIL || m->stage > MAIL_STAGE_DATA || c->core.aborted || c->w->stopping ||
        !dlv_client_idle(c->client) || dlv_habits_agree(&c->w->habits, &c->target.addr, c->target.port, pr_clock_now().mono))
        return false;
    for (size_t i = 0; i < m->group->n_rcpts; i++) {
        if (m->results[i].decided && m->results[i].outcome == MAIL_OUTCOME_DELIVERED)
            return false;
        any = any || put_off(&m->results[i]);
    }
    return any;
}

/* Restores the first host's answer for recipients where the other one gave none. */
static void take_back(const struct other_host *e, struct job *job)
{
    for (size_t i = 0; i < job->group.n_rcpts; i++) {
        struct dlv_result *r = &job->mail.results[i];
        if (put_off(&e->results[i]) && (!r->decided || (r->code == 0 && r->outcome == MAIL_OUTCOME_TEMP)))
            *r = e->results[i];
    }
}

static void compare(struct conn *c, struct job *job)
{
    const struct other_host *e = c->other_host;
    bool again = false;
    for (size_t i = 0; i < job->group.n_rcpts; i++)
        again = again || put_off(&job->mail.results[i]);
    if (again)
        dlv_habits_agreed(&c->w->habits, &e->target.addr, e->target.port, pr_clock_now().mono);
    take_back(e, job);
}

bool dlv_other_host_take(struct conn *c, struct job *job)
{
    if (c->other_host != NULL) {
        compare(c, job);
        return false;
    }
    if (!worthwhile(c, job))
        return false;
    struct other_host *e = c->other_host = pr_new(struct other_host);
    size_t size = job->group.n_rcpts * sizeof *e->results;
    e->job = job;
    e->hop = c->hop;
    e->target = c->target;
    (void)snprintf(e->host, sizeof e->host, "%s", c->host);
    (void)snprintf(e->remote, sizeof e->remote, "%s", c->remote);
    e->results = pr_arena_alloc(&job->arena, size);
    memcpy(e->results, job->mail.results, size);
    return true;
}

void dlv_other_host_return(struct conn *c, struct job *job) { c->other_host->job = job; }

static void say_goodbye(struct conn *c)
{
    struct pr_slice quit = PR_SLICE_LIT("QUIT\r\n");
    pr_dialogue_said(c->w->node->dialogues, &c->dialogue, true, c->remote, quit);
    pr_stream_write(c->stream, quit);
    pr_stream_close(c->stream, GOODBYE_MS);
    pr_metric_observe(c->w->node->metrics, DM_MAILS_PER_CONNECTION, 0, 0, 0, dlv_client_mails(c->client));
    dlv_client_free(c->client);
    c->stream = NULL;
    c->client = NULL;
}

bool dlv_other_host_go(struct conn *c)
{
    struct other_host *e = c->other_host;
    if (e == NULL || e->left)
        return false;
    struct job *job = e->job;
    e->left = true;
    if (job->mail.scope == MAIL_SCOPE_SITE)
        dlv_dead_mark(dlv_conn_dead(c), &e->target.addr, e->target.port, pr_mono_add(pr_clock_now().mono, DEAD_HOST_MS));
    for (size_t i = 0; i < job->group.n_rcpts; i++)
        if (put_off(&job->mail.results[i]))
            job->mail.results[i].decided = false;
    dlv_lane_no_dot(c->w->lane, &job->core);
    say_goodbye(c);
    dlv_attempt_again(c, job->group.domain, e->hop);
    return true;
}

struct job *dlv_other_host_bring(struct conn *c)
{
    struct other_host *e = c->other_host;
    struct job *job = e == NULL || c->client == NULL || !dlv_client_can_take(c->client) ? NULL : e->job;
    if (job != NULL)
        e->job = NULL;
    return job;
}

bool dlv_other_host_tried(const struct conn *c, const char *host, const struct in6_addr *addr)
{
    const struct other_host *e = c->other_host;
    return e != NULL && (memcmp(addr, &e->target.addr, sizeof *addr) == 0 ||
                         pr_mail_domain_eq(pr_slice_str(host), pr_slice_str(e->host)));
}

void dlv_other_host_end(struct conn *c)
{
    struct other_host *e = c->other_host;
    if (e == NULL)
        return;
    if (e->job != NULL) {
        (void)snprintf(c->remote, sizeof c->remote, "%s", e->remote);
        take_back(e, e->job);
        dlv_job_report(c->w, e->job, c);
    }
    c->other_host = NULL;
    pr_free(e);
}
