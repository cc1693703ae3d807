#include "deliverer/shell/message/tracked.h"

#include "common/conf/feedback.h"
#include "common/mail/options.h"
#include "deliverer/shell/checkup/link_hosts.h"
#include "deliverer/shell/job.h"
#include "deliverer/shell/process.h"
#include "deliverer/shell/worker_state.h"

/* A quoted or forwarded letter has our links already. */
static void make_link(void *data, struct pr_slice target, struct pr_buf *out)
{
    struct dlv_tracked *t = data;
    if (!pr_slice_starts(target, t->url) ||
        !pr_tracking_is_link(pr_slice_from(target, pr_slice_rfind(target, '/') + 1)))
        pr_tracking_link(&t->signer, t->url, t->mail, target, out);
}

/* Ours, or the same path on the tenant's host. */
static struct pr_slice url_for(const struct dlv_worker *w, struct job *job)
{
    const char *ours = w->set->config->feedback.unsubscribe.url, *host = ours + strcspn(ours, "/") + strlen("//");
    if (job->envelope.link_host.len > 0) {
        const struct pr_slice own = pr_arena_format(&job->arena, "https://%.*s%s",
                                                    PR_SLICE_ARG(job->envelope.link_host), host + strcspn(host, "/"));
        if (dlv_link_hosts_works(w->node->link_hosts, own))
            return own;
    }
    return pr_arena_dup(&job->arena, pr_slice_str(ours));
}

void dlv_job_track(const struct dlv_worker *w, struct job *job)
{
    const unsigned wanted = pr_mail_tracked(job->envelope.data.options);
    struct dlv_tracked *t = &job->tracked;
    struct verp_rules rules;
    struct pr_buf picture = {0};
    if (wanted == 0 || t->signer.mac != NULL || !pr_config_makes_links(w->set->config))
        return;
    pr_config_verp_rules(w->set->config, &rules);
    if (rules.keys.n == 0 || !pr_tracking_signer_init(&t->signer, rules.keys.secrets[0]))
        return;
    t->mail = (struct tracked_mail){(uint8_t)job->core.shard, job->core.ref.msg_id, (uint16_t)job->core.ref.group};
    t->url = url_for(w, job);
    if ((wanted & MAIL_TRACK_OPENS) != 0)
        pr_tracking_link(&t->signer, t->url, t->mail, PR_SLICE_LIT(""), &picture);
    t->tracker = (struct mail_tracker){(wanted & MAIL_TRACK_CLICKS) != 0 ? make_link : NULL, t,
                                       pr_arena_take(&job->arena, &picture)};
}
