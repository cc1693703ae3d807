#include "common/delivery/sender/record_list.h"

#include "common/delivery/sender/sender.h"

const char *pr_sender_mx(const struct pr_config *c)
{
    return c->customers.domains.mx != NULL ? c->customers.domains.mx : c->hostname;
}

struct sender_plan pr_sender_own_plan(const struct pr_config *c, const char *domain, bool relayed)
{
    bool used = c->feedback.verp.scope.n_classes > 0 && (!relayed || c->feedback.verp.via_relay);
    const char *path = used ? c->feedback.verp.domain : NULL;
    return (struct sender_plan){
        .domain = domain, .return_path = path != NULL && strcmp(path, domain) != 0 ? path : NULL, .relayed = relayed};
}

void pr_sender_records(const struct pr_config *c, const struct sender_plan *plan, struct pr_arena *arena,
                       struct sender_record ret[SENDER_RECORD_NR])
{
    const char *path = plan->return_path;
    const char *spf = plan->spf_terms != NULL ? pr_arena_printf(arena, "v=spf1 %s ~all", plan->spf_terms)
                                              : pr_arena_printf(arena, "v=spf1 a:%s ~all", c->hostname);
    ret[SENDER_PATH_MX] = (struct sender_record){path, "MX", pr_arena_printf(arena, "10 %s.", pr_sender_mx(c)),
                                                 "Bounces come to this server"};
    ret[SENDER_PATH_SPF] = (struct sender_record){plan->relayed ? NULL : path, "TXT", spf, "SPF of the return paths"};
    if (plan->spf_terms == NULL && path != NULL)
        spf = pr_arena_printf(arena, "v=spf1 include:%s ~all", path);
    ret[SENDER_DOMAIN_SPF] = (struct sender_record){plan->relayed ? NULL : plan->domain, "TXT", spf,
                                                    "SPF. If the domain has such a record, add the include to it"};
    ret[SENDER_DOMAIN_DMARC] = (struct sender_record){pr_arena_printf(arena, "_dmarc.%s", plan->domain), "TXT",
                                                      c->customers.domains.dmarc, "DMARC, unless the domain has it"};
}

void pr_sender_record_line(const struct sender_record *r, struct pr_buf *out)
{
    if (strcmp(r->type, "TXT") == 0)
        pr_sender_txt_line(r->name, pr_slice_str(r->value), out);
    else
        pr_buf_printf(out, "%s. IN %s %s", r->name, r->type, r->value);
}
