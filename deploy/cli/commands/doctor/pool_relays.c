#include "deploy/cli/commands/doctor/pool_relays.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/conf/feedback.h"

/* The addresses from which a relay sends are unknown, but hosted ones publish them for an include. Empty: none. */
static struct pr_slice foreign_include(const struct policy_answer *txt, struct pr_slice ours)
{
    for (size_t i = 0; i < txt->n; i++)
        for (struct pr_slice rest = txt->texts[i];
             rest.len > 0 && pr_slice_istarts(txt->texts[i], PR_SLICE_LIT("v=spf1 "));) {
            struct pr_slice name, kind = pr_slice_cut(pr_slice_cut(rest, ' ', &rest), ':', &name);
            if ((pr_slice_ieq_str(kind, "include") || pr_slice_ieq_str(kind, "+include")) && !pr_slice_ieq(name, ours))
                return name;
        }
    return PR_SLICE_LIT("");
}

static bool is_relay(void *data, const struct pr_conf_source *s)
{
    (void)data;
    return pr_source_is_relay(s);
}

void cli_doctor_pool_relays(struct doctor *d, const struct sender_facts *f, const char *tenant, const char *return_path)
{
    const struct pr_config *c = d->api.config;
    struct pr_buf drawn = {0};
    pr_config_draw(c, &(struct pr_pool_ask){.sender_domain = f->domain, .tenant = pr_slice_str(tenant)}, &drawn);
    const struct pr_conf_source *s =
        pr_config_source(c, pr_buf_slice(&drawn), PR_SLICE_LIT("gmail.com"), is_relay, NULL);
    pr_buf_fini(&drawn);
    if (!pr_source_is_relay(s))
        return;
    struct pr_slice sender = c->feedback.verp.via_relay && return_path != NULL ? pr_slice_str(return_path) : f->domain;
    const struct policy_answer *txt = f->ask(f->data, POLICY_TXT, sender);
    struct pr_slice include = foreign_include(txt, pr_slice_str(c->feedback.verp.domain));
    if (include.len > 0)
        cli_doctor_find(d, "relay", DOCTOR_GOOD, NULL, "the SPF record of %.*s includes %.*s, taken to be for %s",
                        PR_SLICE_ARG(sender), PR_SLICE_ARG(include), s->via.text);
    else if (txt->status != POLICY_FAILED)
        cli_doctor_find(d, "relay", DOCTOR_WARNING,
                        "add the include that its operator names, unless it replaces the envelope sender; keep its "
                        "DKIM records too",
                        "the SPF record of %.*s has no include for %s", PR_SLICE_ARG(sender), s->via.text);
    if (!c->feedback.verp.via_relay && pr_config_feedback_relay(c, pr_slice_str(s->name)) == NULL)
        cli_doctor_find(
            d, "relay", DOCTOR_WARNING,
            "add it to feedback.relays, load its lists with postrider suppress import, or set feedback.verp.via_relay",
            "mail that bounces after %s has accepted it suppresses nobody here", s->via.text);
}
