#include "deliverer/shell/message/forwarded.h"

#include "common/conf/receiving/forwarding.h"
#include "common/mailauth/srs.h"
#include "deliverer/shell/message/personal.h"

void dlv_job_forward(const struct dlv_worker *w, struct job *job)
{
    const struct pr_conf_forwarding *f = &w->set->config->dkim.forwarding;
    struct mail_envelope *e = &job->envelope;
    struct pr_buf domain = {0}, sender = {0};
    struct mail_address a;
    struct pr_slice rest;
    if (f->srs.domain == NULL || pr_mail_address_parse(e->sender, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0)
        return;
    struct srs_rules rules = {.domain = pr_slice_str(f->srs.domain), .secret = pr_slice_str(f->srs.secret), .hash_length = f->srs.hash_length};
    pr_mail_domain_normalize(a.domain, &domain);
    if (pr_config_rewrites_sender(w->set->config, e->submitted, pr_buf_slice(&domain), job->group.domain) &&
        pr_srs_forward(&rules, &a, dlv_return_path_date(e, f->srs.max_age_ms), &sender))
        e->sender = pr_arena_dup(&job->arena, pr_buf_slice(&sender));
    pr_buf_fini(&domain);
    pr_buf_fini(&sender);
}
