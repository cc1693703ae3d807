/* For smtp/connection.c, until it calls ing_stages_open. */
#include "ingress/shell/policy.h"
#include "ingress/shell/stages/stage.h"
#include "ingress/shell/stages/upload_checks.h"
#include "ingress/shell/stages/upload_heard.h"

void ing_upload_canonical(struct upload *u, struct lookups *lookups, bool utf8)
{
    (void)ing_stage_header.open(u, &(struct stage_origin){.lookups = lookups, .submitted = true, .utf8 = utf8});
}

void ing_upload_check(struct upload *u, struct lookups *lookups, struct pr_checks_rules *rules, struct pr_slice client)
{
    const struct policy p = {.checks = rules};
    (void)ing_stage_checks.open(u, &(struct stage_origin){.lookups = lookups, .policy = &p, .client = client});
}

void ing_upload_copy(struct upload *u, struct lookups *lookups)
{
    (void)ing_stage_copies.open(u, &(struct stage_origin){.lookups = lookups});
}

void ing_upload_find_hosted(struct upload *u, struct lookups *lookups)
{
    (void)ing_stage_copies.open(u, &(struct stage_origin){.lookups = lookups, .filtered = true});
}

bool ing_upload_hear(struct upload *u, struct lookups *lookups)
{
    return ing_stage_heard.open(u, &(struct stage_origin){.lookups = lookups, .feedback = true});
}

bool ing_upload_proxy(struct upload *u, struct lookups *lookups, const char *filter)
{
    return ing_stage_proxy.open(u, &(struct stage_origin){.lookups = lookups, .proxy_filter = filter});
}
