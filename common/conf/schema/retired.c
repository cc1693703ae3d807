#include "common/conf/schema/retired.h"

#include <string.h>

#include "common/base/alloc.h"

/* Sorted. */
const char *const pr_conf_retired[] = {
    "adaptive_replies",
    "admin.loopback",
    "backup.fencing",
    "cluster.limit_failover",
    "count_refusals",
    "customers.deletion_notices",
    "customers.domain_claims",
    "customers.narrow_credentials",
    "customers.own_tenants_shared",
    "customers.protect_domains",
    "customers.purge_deleted",
    "customers.refuse_ambiguous_delete",
    "customers.webhooks.skip_refused",
    "delivery.credentials_any_spelling",
    "delivery.mta_sts.enabled",
    "delivery.source_by_domain",
    "delivery.warmup_by_volume",
    "events.refusals",
    "fair_shares.admin_api",
    "fair_shares.event_log",
    "fair_shares.mail",
    "feedback.verp.keep_aligned",
    "feedback.verp.with_notify",
    "ingress.detect_list_mail",
    "ingress.hosted_fields",
    "ingress.http.deduplicate_batches",
    "ingress.http.remember_mailings",
    "ingress.http.strict_substitutions",
    "ingress.http.tags_in_header",
    "ingress.http.whole_batches",
    "ingress.rates_by_credential",
    "ingress.strict_placeholders",
    "local.destination_per_user",
    "queue.probe_unreachable",
    "reputation.guard.by_class",
    "routing.follow_changes",
    "suppression.import_needs_cause",
    "suppression.null_sender",
    "written_for",
};
const size_t pr_conf_n_retired = PR_ARRAY_LEN(pr_conf_retired);

bool pr_conf_is_retired(const char *path)
{
    size_t len = strlen(path);
    for (size_t i = 0; i < pr_conf_n_retired; i++) {
        const char *name = pr_conf_retired[i];
        if (strncmp(name, path, len) != 0)
            continue;
        if (name[len] == '\0' || (name[len] == '.' && pr_conf_schema_find(&pr_conf_schema, path) == NULL))
            return true;
    }
    return false;
}
