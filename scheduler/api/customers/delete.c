/* delete.c - DELETE of an object, and of a tenant with all that it has.
 *
 * A tenant with more objects than one commit takes goes in several: its credentials first, and itself last, with its
 * tombstone (scheduler/removal/README.md). */
#include "common/base/assert.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/suppression.h"
#include "common/conf/tenant_terms.h"
#include "common/customers/claim.h"
#include "common/http/workers.h"
#include "common/mail/heard.h"
#include "scheduler/api/audit/request.h"
#include "scheduler/api/customers/life.h"
#include "scheduler/api/customers/names.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/customers/request.h"
#include "scheduler/api/in_force.h"
#include "scheduler/domains/claims.h"
#include "scheduler/shard/queued.h"

struct deletion {
    struct customer_call call;
    bool cascade, dry_run;
    uint64_t revision;
    /* For a tenant. */
    enum removal_mail mail;
    bool names_mail;
    bool removes; /* its mail and data; not while the configuration has it too */
    bool moves;   /* to the configuration, with its objects */
    bool own;     /* it shares the operator's suppression list and domains */
    uint64_t messages;
    struct cust_object object;
    struct cust_change *changes; /* the object itself is the last */
    size_t n;
    struct customer_fault fault;
};

static bool is_set(const struct pr_http_request *req, const char *name)
{
    return pr_slice_eq_str(pr_slice_str(pr_http_query(req, name)), "true");
}

static bool read_request(struct deletion *d, const struct pr_http_request *req)
{
    if (pr_http_body(req).len > 0 && !pr_slice_eq_str(pr_slice_trim(pr_http_body(req)), "{}"))
        return sched_customer_refuse(&d->fault, CUSTOMER_BLAME(400, "bad_request"),
                                     "a DELETE has no body: dry_run and the like belong in the query");
    const char *mail = pr_http_query(req, "mail");
    d->names_mail = mail != NULL;
    d->mail = REMOVAL_BOUNCE;
    if (d->names_mail)
        d->mail = (enum removal_mail)pr_name_index(pr_slice_str(mail), pr_removal_mail_names, REMOVAL_MAIL_NR);
    if (d->mail == REMOVAL_MAIL_NR)
        return sched_customer_refuse(&d->fault, CUSTOMER_BAD("", "mail"), "it must be delete, bounce or deliver");
    d->cascade = is_set(req, "cascade");
    d->dry_run = is_set(req, "dry_run");
    return sched_request_if_match(pr_http_header(req, "If-Match"), &d->revision, &d->fault);
}

static int collect(struct deletion *d)
{
    static const enum cust_kind order[] = {CUST_CREDENTIAL, CUST_WEBHOOK, CUST_TEMPLATE, CUST_LIST, CUST_DOMAIN};
    struct cust_page pages[PR_ARRAY_LEN(order)] = {{.n = 0}};
    size_t n = 1;
    for (size_t i = 0; d->call.kind == CUST_TENANT && !d->moves && i < PR_ARRAY_LEN(order); i++) {
        const struct cust_query q = {
            .kind = order[i], .tenant = d->object.name, .limit = d->cascade ? 2 * sched_customer_most[order[i]] : 1};
        PR_TRY(sched_customers_list(d->call.node->customers, &q, &d->call.arena, &pages[i]));
        n += pages[i].n;
    }
    d->changes = pr_arena_alloc(&d->call.arena, n * sizeof *d->changes);
    d->n = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(order); i++)
        for (const struct cust_object *o = pages[i].items; pages[i].n-- > 0; o++)
            d->changes[d->n++] = (struct cust_change){.op = CUST_DELETE, .expected = o->revision, .object = *o};
    d->changes[d->n++] = (struct cust_change){.op = CUST_DELETE, .expected = d->object.revision, .object = d->object};
    return 0;
}

static void plan_removal(struct deletion *d)
{
    bool in_file = pr_config_tenant_entry(d->call.config, d->object.name) != NULL;
    d->removes = !in_file;
    d->moves = in_file && !d->cascade;
    d->own = pr_own_tenants_have(pr_conf_own_tenants(d->call.config), d->object.name);
    d->messages = sched_queued_in_cluster(&d->call.node->replicas, d->object.name).messages;
}

/* Nothing records which of the operator's applications use a domain, so the operator decides what becomes of it. */
static bool spares_shared_domains(struct deletion *d)
{
    const struct own_tenants own = pr_conf_own_tenants(d->call.config);
    const struct cust_object *domain = NULL;
    for (size_t i = 0; d->own && i < d->n; i++)
        if (d->changes[i].object.kind == CUST_DOMAIN && !pr_cust_is_claim(&d->changes[i].object))
            domain = &d->changes[i].object;
    for (size_t i = 0; domain != NULL && i < own.count; i++) {
        struct pr_slice name = pr_own_tenant_at(own, i);
        struct cust_object other;
        if (!pr_slice_eq(name, d->object.name) &&
            sched_customers_get(d->call.node->customers, CUST_TENANT, name, &d->call.arena, &other) != PR_ENOTFOUND)
            return sched_customer_refuse(&d->fault, CUSTOMER_BLAME(409, "has_objects"),
                                         "your other applications may use its domain: first run `postrider domain "
                                         "move %.*s %.*s`, or delete the domain",
                                         PR_SLICE_ARG(domain->name), PR_SLICE_ARG(name));
    }
    return true;
}

static bool plan(struct deletion *d)
{
    const char *kind = pr_cust_kind_names[d->call.kind];
    const char *place;
    int rc = sched_customer_named(&d->call, &d->object, &place);
    if (place != NULL)
        return sched_customer_refuse(&d->fault, CUSTOMER_BLAME(409, "read_only"),
                                     "this %s is defined in %s: remove it there", kind, place);
    if (rc == PR_ENOTFOUND)
        return sched_customer_refuse(&d->fault, CUSTOMER_BLAME(404, "not_found"), "there is no such %s", kind);
    /* Or repeating the deletion of a domain would delete another tenant's claim. */
    if (rc == 0 && pr_cust_is_claim(&d->object) && d->call.tenant.len == 0)
        return sched_customer_refuse(&d->fault, CUSTOMER_BLAME(404, "not_found"),
                                     "nobody holds this domain: to delete a claim on it, name its tenant");
    struct cust_page claims = {0};
    bool of_any_tenant = rc == 0 && d->call.kind == CUST_DOMAIN && d->call.tenant.len == 0;
    if (of_any_tenant)
        rc = sched_domain_claims(d->call.node->customers, d->object.name, &d->call.arena, &claims);
    if (of_any_tenant && (claims.n > 0 || d->object.as_domain.taken_over))
        return sched_customer_refuse(&d->fault, (struct customer_blame){409, "other_tenant", "", "tenant"},
                                     "several tenants have added this domain: name one with ?tenant= (--tenant)");
    /* Revoking a leaked secret gains no rights, but it must not lock out a manager with more of them. */
    if (rc == 0 && d->call.kind == CUST_CREDENTIAL && d->call.caller.len > 0 && d->object.as_credential.may_manage &&
        !sched_request_rights_hold(&d->call.own, &d->object.as_credential, &d->fault))
        return false;
    if (rc == 0 && d->call.kind == CUST_TENANT)
        plan_removal(d);
    if (rc == 0)
        rc = collect(d);
    if (rc != 0)
        return sched_customer_fail(rc, &d->fault);
    if (d->n > 1 && !d->cascade)
        return sched_customer_refuse(
            &d->fault, (struct customer_blame){409, "has_objects", "", "cascade"},
            "tenant %.*s still has %s; with cascade=true (--cascade) all of its objects are deleted too",
            PR_SLICE_ARG(d->object.name), sched_customer_plurals[d->changes->object.kind]);
    return spares_shared_domains(d) && sched_request_revision_holds(d->revision, &d->object, &d->fault);
}

/* Leaves what the last mail needs to the remover. */
static void prepare_removal(struct deletion *d)
{
    for (struct cust_change *x = d->changes; x < d->changes + d->n; x++)
        if (x->object.kind == CUST_WEBHOOK || (x->object.kind == CUST_DOMAIN && d->mail == REMOVAL_DELIVER))
            x->op = CUST_EXPECT;
    d->changes[d->n - 1].tombstone = sched_tenant_new_tombstone(&d->call, d->object.created, d->mail, d->own);
}

static struct pr_slice event_of(struct deletion *d)
{
    const struct cust_id id = pr_tenant_id(d->object.name, d->object.created);
    struct pr_buf event = {0};
    pr_mail_heard_encode(
        &(struct mail_heard){MAIL_EVENT_TENANT_DELETED, .tenant = d->object.name, .remote = pr_slice_str(id.text)},
        &event);
    return pr_arena_take(&d->call.arena, &event);
}

static int commit(struct deletion *d)
{
    struct pr_slice event = d->removes ? event_of(d) : PR_SLICE_LIT("");
    for (size_t i = 0; i < d->n; i++)
        PR_TRY(sched_domain_note_holder(d->call.node->customers, &d->changes[i].object));
    if (d->removes)
        prepare_removal(d);
    else if (pr_config_tenant_entry(d->call.config, d->object.tenant) != NULL)
        PR_TRY(sched_tenant_store_tenure(&d->call, d->object.tenant));
    d->changes[d->n - 1].tenant_in_file = d->moves;
    for (size_t done = 0; done < d->n; done += CUST_CHANGES_MAX) {
        struct cust_outcome outcome;
        size_t n = PR_MIN(d->n - done, (size_t)CUST_CHANGES_MAX);
        PR_TRY(sched_customers_commit_heard(d->call.node->customers, d->changes + done, n,
                                            done + n == d->n ? event : PR_SLICE_LIT(""), CUSTOMER_COMMIT_MS, &outcome));
        if (outcome.verdict != CUST_DONE)
            return PR_ECONFLICT;
    }
    return 0;
}

static bool run(struct deletion *d)
{
    int rc = PR_ECONFLICT;
    if (d->dry_run)
        return sched_customers_are_fresh(d->call.node->customers) ? plan(d) : sched_customer_fail(PR_EAGAIN, &d->fault);
    for (unsigned tries = 0; rc == PR_ECONFLICT && tries < CUSTOMER_TRIES; tries++) {
        if (plan(d))
            rc = commit(d);
        else if (tries > 0 || d->fault.status >= 500)
            return false;
        else if ((rc = sched_api_catch_up(d->call.node)) == 0)
            rc = PR_ECONFLICT;
    }
    return rc == 0 || sched_customer_fail(rc, &d->fault);
}

static void write_plan(struct deletion *d, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(NULL), J_BOOL("dry_run", d->dry_run), J_OPEN_ARRAY("changes"));
    for (size_t i = 0; i < d->n; i++) {
        const struct cust_object *o = &d->changes[i].object;
        pr_json(out, J_OBJECT(NULL, J_STR("action", "delete"), J_STR("kind", pr_cust_kind_names[o->kind]),
                              J_STR("name", sched_customer_title(o, &d->call.arena))));
    }
    pr_json(out, J_CLOSE_ARRAY);
    if (d->call.kind == CUST_TENANT)
        pr_json(out, J_OBJECT("mail", J_UINT("messages", d->messages),
                              J_STR("action", d->removes ? pr_removal_mail_names[d->mail] : "keep")));
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

static struct audit_object audited(struct deletion *d, enum cust_kind kind, const char *title)
{
    return (struct audit_object){pr_arena_printf(&d->call.arena, "%s_delete", pr_cust_kind_names[kind]), title};
}

/* Only for an object that was found: any other text may be a secret, given in place of its ID. A tenant comes last in
 * the changes, and first here. */
static void audit(struct deletion *d, const struct pr_http_request *req, bool done, unsigned status)
{
    struct audit_object *objects = pr_arena_alloc(&d->call.arena, (d->n + 1) * sizeof *objects);
    size_t n = 0;
    for (size_t i = d->n; done && i-- > 0;) {
        const struct cust_object *o = &d->changes[i].object;
        objects[n++] = audited(d, o->kind, sched_customer_title(o, &d->call.arena));
    }
    if (!done && d->n > 0)
        objects[n++] = audited(d, d->call.kind, pr_arena_cstr(&d->call.arena, d->call.name));
    sched_api_audit_objects(d->call.node, req, objects, n, pr_slice_str(pr_http_query(req, "reason")), status);
}

void sched_api_customers_delete(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct deletion d = {.n = 0};
    sched_customer_call_init(&d.call, data, req);
    bool understood = read_request(&d, req);
    pr_http_away(req, true);
    bool done = understood && run(&d);
    pr_http_away(req, false);
    if (!done)
        sched_customer_say_fault(&d.fault, out);
    else if (d.dry_run || d.names_mail || (d.call.kind == CUST_TENANT && d.call.v2))
        write_plan(&d, &out->body);
    else
        out->status = 204;
    if (!d.dry_run)
        audit(&d, req, done, out->status);
    if (done && !d.dry_run)
        (void)sched_api_await_in_force(d.call.node, req, (struct committed_change){.kinds = CHANGE_CUSTOMERS});
    sched_customer_call_fini(&d.call);
}
