#include "scheduler/api/tenant_access.h"

#include "common/customers/credential.h"
#include "common/mail/protections.h"
#include "scheduler/shard/customers.h"
#include "scheduler/state/keyring.h"
#include "scheduler/state/seal.h"
#include "scheduler/storage/queue/kept/kept_rows.h"

enum tenant_verdict sched_tenant_of_secret(struct node *n, struct pr_slice secret, struct pr_buf *ret_tenant)
{
    struct pr_arena arena = {0};
    struct cust_object o;
    struct pr_slice id;
    if (!pr_credential_split(secret, &id))
        return TENANT_WRONG;
    if (!sched_customers_await_fresh(n->customers))
        return TENANT_UNKNOWN;
    int rc = sched_customers_get(n->customers, CUST_CREDENTIAL, id, &arena, &o);
    enum tenant_verdict verdict = rc == 0 || rc == PR_ENOTFOUND ? TENANT_WRONG : TENANT_UNKNOWN;
    if (rc == 0 && o.tenant.len > 0 && pr_credential_check(&o.as_credential, secret))
        verdict = o.as_credential.may_manage ? TENANT_ADMITTED : TENANT_SENDS_ONLY;
    if (verdict == TENANT_ADMITTED)
        pr_buf_add(ret_tenant, o.tenant);
    pr_arena_fini(&arena);
    return verdict;
}

void sched_tenant_guess(struct node *n, struct pr_slice secret, struct pr_buf *ret_tenant)
{
    struct pr_arena arena = {0};
    struct cust_object o;
    struct pr_slice id;
    if (pr_credential_split(secret, &id) && sched_customers_get(n->customers, CUST_CREDENTIAL, id, &arena, &o) == 0 &&
        pr_credential_check(&o.as_credential, secret))
        pr_buf_add(ret_tenant, o.tenant);
    pr_arena_fini(&arena);
}

bool sched_tenant_may_use(struct node *n, const struct api_operation *op)
{
    struct pr_config *c = sched_node_config(n);
    bool may = op->tenants || (op->self_service && c->customers.self_service);
    pr_config_unref(c);
    return may;
}

struct cust_credential sched_tenant_credential(struct node *n, const struct pr_http_request *req)
{
    struct pr_arena arena = {0};
    struct cust_credential own = {.limits.protections = (1U << MAIL_PROTECTION_NR) - 1};
    struct cust_object o;
    struct pr_slice id;
    if (pr_credential_split(sched_api_bearer(req), &id) &&
        sched_customers_get(n->customers, CUST_CREDENTIAL, id, &arena, &o) == 0)
        own = o.as_credential;
    own.label = PR_SLICE_LIT("");
    pr_arena_fini(&arena);
    return own;
}

enum mail_authority sched_tenant_authority(struct node *n, const struct pr_http_request *req)
{
    if (sched_api_tenant(req).len == 0)
        return MAIL_AUTHORITY_OPERATOR;
    bool full = (sched_tenant_credential(n, req).limits.protections & MAIL_PROTECT_SUPPRESSIONS) == 0;
    return full ? MAIL_AUTHORITY_USUAL : MAIL_AUTHORITY_TENANT;
}

uint64_t sched_tenant_since_ms(struct node *n, const struct pr_http_request *req)
{
    return sched_tenure_start_ms(&n->replicas, sched_api_tenant(req));
}

struct pr_slice sched_tenant_asked(const struct pr_http_request *req)
{
    struct pr_slice caller = sched_api_tenant(req);
    return caller.len > 0 ? caller : pr_slice_str(pr_http_query(req, "tenant"));
}

bool sched_tenant_refuse_other(const struct pr_http_request *req, struct pr_slice named, struct pr_http_response *out)
{
    struct pr_slice caller = sched_api_tenant(req);
    if (caller.len == 0 || named.len == 0 || pr_slice_eq(named, caller))
        return false;
    pr_http_error(out, 403, "other_tenant", "tenant: this credential is for %.*s only", PR_SLICE_ARG(caller));
    return true;
}

/* ---- messages ---- */

/* Empty: it is not known. */
static struct pr_slice remembered_envelope(struct history *h, uint64_t msg_id, struct pr_arena *arena)
{
    struct pr_buf events = {0};
    struct pr_slice envelope = {0};
    struct history_event e;
    uint64_t since_ms;
    sched_history_of(h, msg_id, &events, &since_ms);
    for (struct pr_slice in = pr_buf_slice(&events); envelope.len == 0 && sched_history_next(&in, &e);)
        if (e.kind == HISTORY_RECEIVED)
            envelope = pr_arena_dup(arena, e.text[0]);
    pr_buf_fini(&events);
    return envelope;
}

bool sched_tenant_owns(struct node *n, struct pr_slice tenant, uint32_t shard, uint64_t msg_id)
{
    struct pr_arena arena = {0};
    struct mail_envelope envelope;
    struct qread_msg msg;
    if (tenant.len == 0 || !sched_replicas_has(&n->replicas, shard))
        return tenant.len == 0;
    if (tenure_date_of_message(msg_id) < sched_tenure_start_ms(&n->replicas, tenant))
        return false;
    struct shard *s = n->replicas.of[shard];
    struct kept_mail kept;
    struct pr_slice encoded = pr_kept_or_queued(sched_shard_stage(s), msg_id, &arena, &msg, &kept) == 0
                                  ? msg.envelope
                                  : remembered_envelope(sched_shard_history(s), msg_id, &arena);
    bool owns = encoded.len > 0 && pr_wire_envelope_decode(encoded, &arena, &envelope) == 0 &&
                pr_slice_eq(envelope.tenant, tenant);
    pr_arena_fini(&arena);
    return owns;
}

/* ---- cursors ---- */

static struct cust_object cursor_owner(struct pr_slice tenant)
{
    return (struct cust_object){.kind = CUST_TENANT, .name = tenant, .tenant = tenant};
}

int sched_tenant_hide_cursor(struct node *n, struct pr_slice tenant, struct pr_buf *cursor)
{
    if (tenant.len == 0 || cursor->len == 0)
        return 0;
    struct pr_arena arena = {0};
    const struct cust_object owner = cursor_owner(tenant);
    struct cust_secret secret = {.bytes = pr_buf_slice(cursor)};
    int rc = sched_seal(n->keyring, &owner, &secret, SEAL_WAIT_MS, &arena);
    pr_buf_clear(cursor);
    if (rc == 0)
        pr_buf_add(cursor, secret.bytes);
    pr_arena_fini(&arena);
    return rc == 0 ? 0 : PR_EAGAIN;
}

/* The cursor does not name its master key: one that the caller made up would be reported as missing. */
bool sched_tenant_open_cursor(struct node *n, struct pr_slice tenant, struct pr_buf *cursor)
{
    if (tenant.len == 0 || cursor->len == 0)
        return true;
    struct pr_arena arena = {0};
    const struct cust_object owner = cursor_owner(tenant);
    const struct cust_secret secret = {sched_keyring_current(n->keyring), pr_buf_slice(cursor)};
    struct pr_slice clear;
    bool good = secret.master != 0 && sched_unseal(n->keyring, &owner, &secret, &arena, &clear) == 0;
    pr_buf_clear(cursor);
    if (good)
        pr_buf_add(cursor, clear);
    pr_arena_fini(&arena);
    return good;
}
