#include "deliverer/shell/link/resolver_watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/net/problems.h"
#include "common/sys/clock.h"

enum { SUSPECT_AFTER = 3, PROBLEM_MS = 5000, ANSWER_MS = 500, FIRST_DOWN_MS = 60000 };

void dlv_resolver_watch_note(struct dlv_resolver_watch *w, enum pr_dns_status status)
{
    if (status != PR_DNS_TEMP)
        *w = (struct dlv_resolver_watch){.named = w->named, .asking = w->asking, .has_answered = true};
    else if (w->failures < SUSPECT_AFTER)
        w->failures++;
}

static void on_probe(void *data, uint64_t query_id, const struct pr_dns_answer *answer)
{
    struct dlv_resolver_watch *w = data;
    (void)query_id;
    w->asking = false;
    if (pr_clock_now().mono.ms < w->silent_at.ms) /* so quick a failure is an answer */
        w->silent_at = (pr_mono){0};
    w->dead = answer->status == PR_DNS_TEMP && w->failures == SUSPECT_AFTER;
}

static void probe(struct dlv_resolver_watch *w, struct pr_resolver *resolver)
{
    char name[40];
    if (w->asking)
        return;
    (void)snprintf(name, sizeof name, "postrider-probe-%016" PRIx64, pr_random_seed());
    w->asking = true;
    (void)pr_resolver_records(resolver, PR_DNS_TXT, pr_slice_str(name), on_probe, w);
}

void dlv_resolver_watch_doubt(struct dlv_resolver_watch *w, struct pr_resolver *resolver, pr_mono now)
{
    if (w->silent_at.ms == 0)
        w->silent_at = pr_mono_add(now, ANSWER_MS);
    probe(w, resolver);
}

bool dlv_resolver_watch_is_silent(const struct dlv_resolver_watch *w, pr_mono now)
{
    return w->silent_at.ms != 0 && now.ms >= w->silent_at.ms;
}

void dlv_resolver_watch_second(struct dlv_resolver_watch *w, struct pr_resolver *resolver, struct pr_log *log)
{
    const struct pr_slice subject = PR_SLICE_LIT("resolver");
    bool silent = dlv_resolver_watch_is_silent(w, pr_clock_now().mono);
    if (w->dead || silent)
        pr_problem(log, PR_PROBLEM_DELIVERER_FAILING, subject, PROBLEM_MS,
                   "This deliverer's name servers do not respond. Other deliverers, if there are any, send the mail.");
    else if (w->named)
        pr_problem_end(log, PR_PROBLEM_DELIVERER_FAILING, subject);
    w->named = w->dead || silent;
    if (pr_resolver_first_is_down(resolver))
        pr_problem(log, PR_PROBLEM_NAME_SERVER_DOWN, subject, FIRST_DOWN_MS,
                   "The first name server of delivery.dns.servers or /etc/resolv.conf does not answer. The others do, "
                   "so mail is not delayed.");
    if (w->failures > 0 && !w->has_answered) /* this deliverer may get no mail whose look-up would stall */
        dlv_resolver_watch_doubt(w, resolver, pr_clock_now().mono);
    else if (w->failures == SUSPECT_AFTER || silent)
        probe(w, resolver);
}
