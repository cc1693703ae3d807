/* Takes a deferred message to another host of its domain (core/other_host.h), once in an attempt. The connection ends its session
 * and keeps the message and its slot. It ends after this message, so others begin at the preferred host. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "deliverer/core/other_host.h"
#include "deliverer/core/pushback.h"
#include "deliverer/shell/connect/attempt.h"
#include "deliverer/shell/connect/other_host.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/connect/surplus.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/report.h"

enum { GOODBYE_MS = 1000 };

struct other_host {
    struct job *job; /* NULL: the other host has it, or it is decided */
    bool left;       /* the session with the first host is over; the fields below describe that host */
    const struct pr_conf_route *hop;
    struct dlv_first_answer first;
    char host[NAME_MAX_LEN], remote[NAME_MAX_LEN + 64];
};

static bool has_left(const struct conn *c) { return c->other_host != NULL && c->other_host->left; }

static bool may_go(const struct conn *c, const struct job *job)
{
    if (!c->others || c->core.aborted || c->w->stopping)
        return false;
    const struct dlv_result *r = dlv_first_answer_to_content(&job->mail);
    if (r == NULL)
        return dlv_client_idle(c->client);
    return !c->lmtp && dlv_first_answer_may_resend(r, dlv_cause_of(c, r->stage, r->code, r->diagnostic), job->attempt > 1);
}

/* The job was pipelined behind the one that this connection takes to the other host, so it needs another connection. */
static bool start_over(struct conn *c, struct job *job)
{
    if (job->core.spared >= DLV_SPARED_MAX)
        return false;
    dlv_report_retry(c, job, job->mail.results, c->remote);
    dlv_mail_reopen(&job->mail);
    dlv_job_requeue(c->w, job, c, true);
    return true;
}

bool dlv_other_host_take(struct conn *c, struct job *job)
{
    struct dlv_first_answer first;
    if (has_left(c)) {
        dlv_first_answer_compare(&c->other_host->first, &job->mail, &c->w->habits, pr_clock_now().mono);
        dlv_report_retry(c, job, c->other_host->first.results, c->other_host->remote);
        return false;
    }
    if (!may_go(c, job) || !dlv_first_answer_keep(&job->mail, &c->w->habits, &c->target, pr_clock_now().mono, &first))
        return false;
    if (c->other_host != NULL)
        return start_over(c, job);
    dlv_lane_no_dot(c->w->lane, &job->core);
    struct other_host *e = c->other_host = pr_new(struct other_host);
    e->job = job;
    e->hop = c->hop;
    e->first = first;
    (void)snprintf(e->host, sizeof e->host, "%s", c->host);
    (void)snprintf(e->remote, sizeof e->remote, "%s", c->remote);
    return true;
}

bool dlv_other_host_return(struct conn *c, struct job *job)
{
    if (has_left(c))
        c->other_host->job = job;
    return has_left(c);
}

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
    if (e == NULL || e->left || c->core.stranded)
        return false;
    if (c->client == NULL ? c->core.aborted || c->core.draining : !dlv_client_idle(c->client))
        return false;
    struct job *job = e->job;
    e->left = true;
    const struct dlv_result *r = &job->mail.results[dlv_first_with(job->mail.results, job->group.n_rcpts, MAIL_OUTCOME_TEMP)];
    if (job->mail.scope == MAIL_SCOPE_SITE && dlv_cause_of(c, r->stage, r->code, r->diagnostic) != REFUSAL_VOLUME)
        dlv_dead_mark(dlv_conn_dead(c), &e->first.target.addr, e->first.target.port, pr_mono_add(pr_clock_now().mono, DEAD_HOST_MS));
    dlv_first_answer_reopen(&job->mail);
    if (c->client != NULL)
        say_goodbye(c);
    dlv_attempt_again(c, job->group.domain, e->hop);
    return true;
}

struct job *dlv_other_host_bring(struct conn *c)
{
    struct other_host *e = c->other_host;
    struct job *job = !has_left(c) || c->client == NULL || !dlv_client_can_take(c->client) ? NULL : e->job;
    if (job != NULL)
        e->job = NULL;
    return job;
}

bool dlv_other_host_tried(const struct conn *c, const char *host, const struct in6_addr *addr)
{
    const struct other_host *e = c->other_host;
    return e != NULL && (memcmp(addr, &e->first.target.addr, sizeof *addr) == 0 ||
                         pr_mail_domain_eq(pr_slice_str(host), pr_slice_str(e->host)));
}

void dlv_other_host_end(struct conn *c)
{
    struct other_host *e = c->other_host;
    if (e == NULL)
        return;
    if (e->job != NULL) {
        (void)snprintf(c->remote, sizeof c->remote, "%s", e->remote);
        dlv_first_answer_restore(&e->first, &e->job->mail);
        dlv_job_report(c->w, e->job, c);
    }
    c->other_host = NULL;
    pr_free(e);
}
