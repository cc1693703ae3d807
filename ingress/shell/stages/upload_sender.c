/* Decides whether the sender of an untrusted client's message may get a bounce. It may if SPF passes, because its
 * domain then vouches for the client (RFC 7208 8.3). The message is accepted either way. */
#include <uv.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"
#include "common/conf/receiving/domain_class.h"
#include "common/mail/address.h"
#include "common/mailauth/mailauth.h"
#include "common/net/dns/answers.h"
#include "common/sys/clock.h"
#include "ingress/shell/stages/asker.h"
#include "ingress/shell/worker_internal.h"

enum { SPF_WAIT_MS = 5000 };

struct upload_sender {
    struct asker asker;
    struct pr_slice client;
    bool passed_on; /* by a content filter, a .forward file or another MTA */
    struct mailauth *spf;
    struct pr_answers *answers;
    uv_timer_t *timer;
};

static struct upload_sender *of(struct stage *s) { return pr_container_of(s, struct upload_sender, asker.stage); }

static bool on_open(struct upload *u, const struct stage_origin *origin)
{
    if (origin->submitted || origin->permitted)
        return true;
    struct upload_sender *x = pr_new(struct upload_sender);
    x->client = origin->client;
    x->passed_on = origin->filtered || origin->imported;
    ing_asker_join(&x->asker, u, &ing_stage_sender, origin->lookups, NULL);
    return true;
}

/* Mail that is passed on no longer shows that it was submitted with a login. A filter without XFORWARD hides even the
 * client. */
static bool may_be_submitted(const struct upload_sender *x, const struct mail_envelope *e,
                             const struct in6_addr *client)
{
    const struct pr_config *c = x->asker.lookups->config;
    struct pr_buf domain = {0};
    pr_mail_domain_normalize(pr_slice_from(e->sender, pr_slice_rfind(e->sender, '@') + 1), &domain);
    bool ours = pr_conf_domain_class(c, NULL, pr_buf_slice(&domain)) != PR_DOMAIN_FOREIGN;
    pr_buf_fini(&domain);
    return ours || pr_config_trusted(c, client) || pr_slice_eq(e->client_address, x->client);
}

static void go_on(void *data)
{
    struct upload_sender *x = data;
    if (!pr_mailauth_spf(x->spf, pr_answers_ask, x->answers)) {
        pr_answers_fetch(x->answers, go_on, x);
        return;
    }
    uv_timer_stop(x->timer);
    x->asker.envelope.unverified = pr_mailauth_results(x->spf)->spf.result != SPF_PASS;
    struct pr_buf last = ing_asker_take(&x->asker);
    ing_stage_pass_last(&x->asker.stage, &x->asker.envelope, &last);
}

static void on_late(uv_timer_t *timer) { pr_answers_give_up(((struct upload_sender *)timer->data)->answers); }

static void on_finish(struct stage *s, const struct mail_envelope *e, struct pr_buf *last)
{
    struct upload_sender *x = of(s);
    const struct lookups *l = x->asker.lookups;
    struct mailauth_envelope asked = {.has_client = true,
                                      .helo = e->helo,
                                      .sender = e->sender,
                                      .receiver = pr_slice_str(l->config->hostname),
                                      .now_s = pr_clock_now().wall.ms / 1000};
    size_t tag = pr_slice_istarts(e->client_address, PR_SLICE_LIT("IPv6:")) ? strlen("IPv6:") : 0;
    bool is_local = !pr_conf_parse_address(pr_slice_from(e->client_address, tag), &asked.client);
    if (e->sender.len == 0 || is_local || (x->passed_on && may_be_submitted(x, e, &asked.client))) {
        ing_stage_pass_last(s, e, last);
        return;
    }
    ing_asker_keep(&x->asker, e, last);
    x->spf = pr_mailauth_new(&asked);
    x->answers = pr_answers_new(pr_access_resolver(l->access), ANSWERS_MAX);
    x->timer = pr_new(uv_timer_t);
    uv_timer_init(l->worker->loop, x->timer);
    x->timer->data = x;
    uv_timer_start(x->timer, on_late, PR_MIN((uint64_t)SPF_WAIT_MS, l->config->ingress.commit_timeout_ms / 2), 0);
    go_on(x);
}

static void on_closed(uv_handle_t *timer) { pr_free(timer); }

static void on_free(struct stage *s)
{
    struct upload_sender *x = of(s);
    if (x->timer != NULL)
        uv_close((uv_handle_t *)x->timer, on_closed);
    pr_answers_free(x->answers);
    pr_mailauth_free(x->spf);
    ing_asker_fini(&x->asker);
    pr_free(x);
}

const struct stage_type ing_stage_sender = {STAGE_SENDER, on_open, NULL, on_finish, on_free};
