#include "common/customers/objects.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/map.h"

const char *const pr_cust_kind_names[CUST_KIND_NR] = {"tenant", "domain", "credential", "webhook", "template", "list"};

struct cust_id pr_tenant_id(struct pr_slice name, pr_wall created)
{
    const uint64_t mask = (UINT64_C(1) << 48) - 1;
    struct cust_id id;
    (void)snprintf(id.text, sizeof id.text, "tn_%012" PRIx64 "%012" PRIx64, created.ms & mask, pr_hash(name, 0) & mask);
    return id;
}

const char *const pr_cust_format_names[CUST_FORMAT_NR] = {"postrider", "mailgun", "sendgrid", "listmonk"};
