/* Conditions about results of SPF, DKIM, ARC and DMARC. SPF needs only the envelope, so it is evaluated here when a
 * rule asks for it; the others are known at the end of the message, when the host has checked it. */
#include "common/base/scan.h"
#include "common/filter/access/access_internal.h"
#include "common/sys/clock.h"

static enum answer one_of(struct pr_access_run *r, const struct pr_conf_rule *rule, const char *result, const char *why)
{
    pr_buf_printf(&r->detail, "%s%s%s", result, why[0] == '\0' ? "" : ": ", why);
    return pr_name_listed(pr_slice_str(result), rule->results, rule->n_results) ? ANSWER_YES : ANSWER_NO;
}

/* In `postrider explain`, and for clients whose mail is not checked. */
static enum answer no_message(struct pr_access_run *r)
{
    pr_buf_str(&r->detail, "only for mail from untrusted clients: see postrider mailauth");
    return ANSWER_NO;
}

static void on_answers(void *data)
{
    struct pr_access_run *r = data;
    r->spf_asked = false;
    pr_access_heard(r);
}

static void begin_spf(struct pr_access_run *r)
{
    const struct pr_access_facts *f = &r->facts;
    struct mailauth_envelope e = {.has_client = true,
                                  .client = *f->address,
                                  .helo = f->helo,
                                  .sender = f->sender->text,
                                  .receiver = pr_slice_str(r->access->config->hostname),
                                  .now_s = pr_clock_now().wall.ms / 1000};
    r->spf = pr_mailauth_new(&e);
    r->answers = pr_answers_new(r->access->resolver, ANSWERS_MAX);
}

enum answer pr_condition_spf(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    const struct mailauth_results *known = r->facts.mailauth;
    if (r->spf_asked)
        return ANSWER_WAIT;
    if (known == NULL) {
        if (r->facts.address == NULL || r->facts.sender == NULL)
            return ANSWER_NO;
        if (r->spf == NULL)
            begin_spf(r);
        if (!pr_mailauth_spf(r->spf, pr_answers_ask, r->answers)) {
            r->spf_asked = true;
            pr_answers_fetch(r->answers, on_answers, r);
            return ANSWER_WAIT;
        }
        known = pr_mailauth_results(r->spf);
    }
    const struct mailauth_spf *s = &known->spf;
    return one_of(r, rule, pr_spf_result_names[s->result], s->explanation[0] != '\0' ? s->explanation : s->why);
}

enum answer pr_condition_dkim(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    const struct mailauth_results *known = r->facts.mailauth;
    if (known == NULL)
        return no_message(r);
    if (known->n_signatures == 0)
        return one_of(r, rule, "none", "");
    /* One valid signature is enough. */
    const struct dkim_verdict *best = &known->signatures[0].verdict;
    for (size_t i = 1; i < known->n_signatures && i < DKIM_VERIFY_MAX; i++)
        if (known->signatures[i].verdict.result == DKIM_PASS)
            best = &known->signatures[i].verdict;
    return one_of(r, rule, pr_dkim_result_names[best->result], best->why);
}

enum answer pr_condition_arc(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    const struct mailauth_results *known = r->facts.mailauth;
    return known == NULL ? no_message(r) : one_of(r, rule, pr_arc_result_names[known->arc.result], known->arc.why);
}

enum answer pr_condition_dmarc(struct pr_access_run *r, const struct pr_conf_rule *rule)
{
    const struct mailauth_results *known = r->facts.mailauth;
    return known == NULL ? no_message(r)
                         : one_of(r, rule, pr_dmarc_result_names[known->dmarc.result], known->dmarc.why);
}

void pr_access_sender_fini(struct pr_access_run *r)
{
    pr_answers_free(r->answers);
    pr_mailauth_free(r->spf);
}
