/* change.c - POST, PUT and PATCH: looks objects up for request.h, makes keys and secrets, and commits all as one. */
#include "common/base/base64.h"
#include "common/base/json.h"
#include "common/customers/claim.h"
#include "common/customers/credential.h"
#include "common/customers/plan.h"
#include "common/http/workers.h"
#include "common/sys/clock.h"
#include "common/wire/version.h"
#include "scheduler/api/audit/request.h"
#include "scheduler/api/customers/life.h"
#include "scheduler/api/customers/ownership.h"
#include "scheduler/api/customers/reply.h"
#include "scheduler/api/customers/request.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/shares.h"
#include "scheduler/domains/key_maker.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/state/seal.h"

enum { WEBHOOK_KEY_BYTES = 32, COUNT_PAGE = 500 };

struct change {
    struct customer_call call;
    struct customer_request q;
    pr_mono began;
    const char **secrets; /* for each item: one that was made, or NULL */
};

/* ---- looking up ---- */

/* To compare it with the one that is given. One that cannot be decrypted differs from any, and so can be replaced. */
static void open_secret(struct change *x, struct request_item *item, const char *field, struct cust_secret *secret)
{
    struct pr_slice clear;
    if (secret->bytes.len > 0 && json_is_string(json_object_get(item->json, field)) &&
        sched_unseal(x->call.node->keyring, &item->before, secret, &x->q.arena, &clear) == 0)
        *secret = (struct cust_secret){.bytes = clear};
}

static int look_up(struct change *x, struct request_item *item)
{
    const struct customer_name *n = &item->named;
    struct cust_object unused;
    int rc = sched_customers_get(x->call.node->customers, n->kind, n->name, &x->q.arena, &item->before);
    item->stored = rc == 0;
    item->place = sched_in_file_find(&x->call.file, n->kind, n->name, &unused);
    if (!item->stored)
        item->before = (struct cust_object){.kind = n->kind};
    if (item->stored && n->kind == CUST_WEBHOOK) {
        open_secret(x, item, "secret", &item->before.as_webhook.secret);
        open_secret(x, item, "previous_secret", &item->before.as_webhook.previous_secret);
        open_secret(x, item, json_is_string(json_object_get(item->json, "token")) ? "token" : "basic_auth",
                    &item->before.as_webhook.authorization);
    }
    return rc == 0 || rc == PR_ENOTFOUND ? sched_ownership_look_up(x->call.node, &x->q, item) : rc;
}

static int count_held(struct change *x, enum cust_kind kind, size_t *ret)
{
    struct cust_query query = {.kind = kind,
                               .tenant = sched_request_tenant(&x->q),
                               .limit = kind == CUST_TEMPLATE ? TEMPLATES_PER_PAGE : COUNT_PAGE};
    struct cust_page page = {.more = true};
    int rc = 0;
    while (rc == 0 && page.more) {
        struct pr_arena arena = {0};
        rc = sched_customers_list(x->call.node->customers, &query, &arena, &page);
        if (rc == 0 && page.n > 0) {
            *ret += page.n;
            query.after = pr_arena_dup(&x->q.arena, page.items[page.n - 1].name);
        }
        pr_arena_fini(&arena);
    }
    return rc == 0 && !sched_shares_admit_object(x->call.node, x->call.caller, kind, *ret) ? PR_EDENIED : rc;
}

static int look_up_all(struct change *x)
{
    struct customer_request *q = &x->q;
    struct cust_object tenant;
    bool grows[CUST_KIND_NR] = {false};
    for (size_t i = 0; i < q->n; i++) {
        PR_TRY(look_up(x, &q->items[i]));
        grows[q->items[i].named.kind] |= !q->items[i].stored || q->items[i].moves;
    }
    struct pr_slice name = sched_request_tenant(q);
    memset(q->held, 0, sizeof q->held);
    if (name.len == 0)
        return 0;
    int rc = sched_customers_get(x->call.node->customers, CUST_TENANT, name, &q->arena, &tenant);
    if (rc != 0 && rc != PR_ENOTFOUND)
        return rc;
    q->tenant_stored = rc == 0;
    q->tenant_in_file =
        sched_in_file_find(&x->call.file, CUST_TENANT, name, &tenant) != NULL || pr_slice_eq_str(name, RESERVED_TENANT);
    for (unsigned kind = CUST_DOMAIN; kind < CUST_KIND_NR; kind++)
        if (grows[kind])
            PR_TRY(count_held(x, (enum cust_kind)kind, &q->held[kind]));
    return 0;
}

static bool plan(struct change *x)
{
    if (x->q.kind == CUST_TENANT && x->q.method != REQUEST_PATCH &&
        !sched_tenant_await_name(&x->call, x->q.items->named.name, x->q.dry_run, x->began, &x->q.fault))
        return false;
    if ((x->q.kind == CUST_LIST || x->q.has_list[CUST_LIST]) && !sched_node_may_use(x->call.node, WIRE_LEVEL_0_7))
        return sched_customer_refuse(&x->q.fault, CUSTOMER_BLAME(409, "not_upgraded"),
                                     "lists can be stored once all schedulers are upgraded and none has rollback_to");
    int rc = look_up_all(x);
    return rc == 0 ? sched_request_plan(&x->q) : sched_customer_fail(rc, &x->q.fault);
}

/* ---- making ---- */

static int make_domain(struct change *x, struct request_item *item)
{
    struct pr_slice applied_by = item->after.applied_by;
    struct domain_fault unused;
    if (item->domain.private_key.len == 0 && item->domain.made == NULL) { /* it is kept for further tries */
        struct cust_key *key = pr_arena_zalloc(&x->q.arena, sizeof *key);
        PR_TRY(sched_key_maker_make(x->call.node->key_maker, sched_shares_user(x->call.node, x->call.caller),
                                    x->q.config->customers.domains.key_bits, &x->q.arena, key));
        item->domain.made = key;
    }
    item->domain.tenant = item->after.tenant;
    item->domain.new_targets =
        item->claims || x->q.caller.len > 0 || sched_tenant_tombstone(&x->call, ROW_FORMER, item->after.tenant, NULL);
    item->domain.now = pr_clock_now().wall;
    PR_TRY(pr_domain_new(x->q.config, &item->domain, &x->q.arena, &item->after, &unused));
    item->after.applied_by = applied_by;
    if (item->claims)
        item->after.name = pr_claim_name(item->after.name, item->after.tenant, &x->q.arena);
    return 0;
}

static int make_secret(struct cust_object *o, struct pr_arena *arena, const char **ret)
{
    unsigned char key[WEBHOOK_KEY_BYTES];
    struct pr_buf text = {0};
    if (o->kind == CUST_CREDENTIAL) {
        char *secret = pr_arena_alloc(arena, CUST_SECRET_LEN + 1);
        *ret = secret;
        PR_TRY(pr_credential_make(o->name, secret));
        return pr_credential_hash(pr_slice_str(secret), o->as_credential.hash);
    }
    pr_random_bytes(key, sizeof key);
    pr_buf_str(&text, "whsec_");
    pr_mail_base64_encode(pr_slice(key, sizeof key), &text);
    *ret = pr_arena_cstr(arena, pr_buf_slice(&text));
    o->as_webhook.secret = (struct cust_secret){.bytes = pr_arena_dup(arena, pr_buf_slice(&text))};
    pr_wipe(key, sizeof key);
    pr_buf_wipe(&text);
    return 0;
}

static int prepare(struct change *x, size_t i, struct cust_change *ret)
{
    struct request_item *item = &x->q.items[i];
    *ret = (struct cust_change){.op = item->action == REQUEST_KEEP ? CUST_EXPECT : CUST_PUT,
                                .expected = item->stored ? item->before.revision : CUST_ABSENT,
                                .tenant_in_file = x->q.tenant_in_file};
    x->secrets[i] = NULL;
    if (item->action == REQUEST_CREATE && item->after.kind == CUST_DOMAIN)
        PR_TRY(make_domain(x, item));
    struct wire_tombstone former;
    if (item->action == REQUEST_CREATE && item->after.kind == CUST_CREDENTIAL &&
        sched_tenant_tombstone(&x->call, ROW_FORMER, item->after.tenant, &former))
        item->after.as_credential.generation = PR_MAX(former.deleted_ms, former.created_ms);
    if (item->needs_secret)
        PR_TRY(make_secret(&item->after, &x->q.arena, &x->secrets[i]));
    if (item->action != REQUEST_KEEP)
        PR_TRY(sched_seal_object(x->call.node->keyring, &item->after, SEAL_WAIT_MS, &x->q.arena));
    ret->object = item->after;
    return 0;
}

/* Objects that stay as they are take part too: then the answer is true even if this node was behind. */
static int commit(struct change *x)
{
    struct cust_change *changes = pr_arena_alloc(&x->q.arena, x->q.n * sizeof *changes);
    struct cust_outcome outcome;
    x->secrets = pr_arena_alloc(&x->q.arena, x->q.n * sizeof *x->secrets);
    for (size_t i = 0; i < x->q.n; i++)
        PR_TRY(prepare(x, i, &changes[i]));
    if (x->q.tenant_in_file && !pr_slice_eq_str(sched_request_tenant(&x->q), RESERVED_TENANT))
        PR_TRY(sched_tenant_store_tenure(&x->call, sched_request_tenant(&x->q)));
    PR_TRY(sched_ownership_commit(x->call.node, &x->q, changes, &outcome));
    if (outcome.verdict != CUST_DONE)
        return PR_ECONFLICT;
    /* Each put has taken the next revision. Reading them back could show a later change. */
    for (size_t i = x->q.n; i-- > 0;)
        if (changes[i].op == CUST_PUT)
            x->q.items[i].after.revision = outcome.revision--;
    return 0;
}

static bool run(struct change *x)
{
    struct customer_request *q = &x->q;
    int rc = PR_ECONFLICT;
    if (q->dry_run)
        return sched_customers_are_fresh(x->call.node->customers) ? plan(x) : sched_customer_fail(PR_EAGAIN, &q->fault);
    for (unsigned tries = 0; rc == PR_ECONFLICT && tries < CUSTOMER_TRIES; tries++) {
        if (plan(x))
            rc = commit(x);
        else if (tries > 0 || q->fault.status == 400 || q->fault.status >= 500)
            return false;
        else if ((rc = sched_api_catch_up(x->call.node)) == 0)
            rc = PR_ECONFLICT;
    }
    return rc == 0 || sched_customer_fail(rc, &q->fault);
}

/* ---- answering ---- */

/* The store has set its times. */
static void write_item(struct change *x, size_t i, struct pr_buf *out)
{
    struct request_item *item = &x->q.items[i];
    struct cust_object *o = &item->after;
    struct cust_object now;
    if (item->place != NULL) {
        (void)sched_in_file_find(&x->call.file, o->kind, o->name, o);
    } else if (item->action != REQUEST_KEEP &&
               sched_customers_get(x->call.node->customers, o->kind, o->name, &x->q.arena, &now) == 0) {
        o->created = now.created;
        o->changed = now.changed;
    }
    sched_customer_write(&x->call, o, item->place, x->secrets[i], out);
}

static void answer(struct change *x, struct pr_http_response *out)
{
    const struct customer_request *q = &x->q;
    out->status = q->items->action == REQUEST_CREATE ? 201 : 200;
    pr_json(&out->body, J_OPEN_OBJECT(NULL));
    write_item(x, 0, &out->body);
    for (size_t kind = CUST_DOMAIN, i = 1; kind < CUST_KIND_NR; kind++) {
        if (q->kind != CUST_TENANT || !(q->has_list[kind] || (q->method == REQUEST_POST && kind < CUST_TEMPLATE)))
            continue;
        pr_json(&out->body, J_OPEN_ARRAY(sched_customer_plurals[kind]));
        for (; i < q->n && q->items[i].named.kind == kind; i++) {
            pr_json(&out->body, J_OPEN_OBJECT(NULL));
            write_item(x, i, &out->body);
            pr_json(&out->body, J_CLOSE_OBJECT);
        }
        pr_json(&out->body, J_CLOSE_ARRAY);
    }
    pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
    sched_customer_set_tag(&q->items->after, out);
}

static struct audit_object audited(struct change *x, const struct request_item *item)
{
    const struct customer_name *n = &item->named;
    const struct cust_object named = {
        .kind = n->kind, .name = n->name, .tenant = n->tenant, .as_credential.label = n->label};
    const char *title = sched_customer_title(item->stored ? &item->before : &named, &x->q.arena);
    bool adds = x->q.method == REQUEST_POST || (x->q.method == REQUEST_PUT && !item->stored);
    const char *verb = adds ? "add" : item->new_secret ? "new_secret" : "set";
    return (struct audit_object){pr_arena_printf(&x->q.arena, "%s_%s", pr_cust_kind_names[n->kind], verb), title};
}

static void audit(struct change *x, const struct pr_http_request *req, bool done, unsigned status)
{
    struct customer_request *q = &x->q;
    struct audit_object *objects = pr_arena_alloc(&q->arena, (q->n + 1) * sizeof *objects);
    size_t n = 0;
    for (size_t i = 0; i < (done ? q->n : 1); i++)
        if (!done || q->items[i].action != REQUEST_KEEP)
            objects[n++] = audited(x, &q->items[i]);
    sched_api_audit_objects(x->call.node, req, objects, n, q->reason, status);
}

static void carry_out(struct change *x, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct customer_request *q = &x->q;
    pr_http_away(req, true);
    bool done = run(x);
    pr_http_away(req, false);
    if (!done)
        sched_customer_say_fault(&q->fault, out);
    else if (q->dry_run)
        sched_request_write_plan(q, &out->body);
    else
        answer(x, out);
    if (!q->dry_run)
        audit(x, req, done, out->status);
    if (done && !q->dry_run)
        (void)sched_api_await_in_force(x->call.node, req, (struct committed_change){.kinds = CHANGE_CUSTOMERS});
}

/* Objects of the configuration have names that no stored one can have, like "*". */
static bool may_be_stored(struct change *x)
{
    struct customer_call *c = &x->call;
    struct customer_name named;
    struct cust_object unused;
    bool odd = c->name.len > 0 && sched_customer_name_parse(c->kind, c->name, &c->arena, &named) != NULL;
    const char *place = odd && c->caller.len == 0 ? sched_in_file_find(&c->file, c->kind, c->name, &unused) : NULL;
    if (place != NULL)
        return sched_customer_refuse(&x->q.fault, CUSTOMER_BLAME(409, "read_only"),
                                     "this %s is defined in %s: change it there", pr_cust_kind_names[c->kind], place);
    return true;
}

void sched_api_customers_change(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct change x = {.began = pr_clock_now().mono};
    sched_customer_call_init(&x.call, data, req);
    x.q = (struct customer_request){.config = x.call.config,
                                    .kind = x.call.kind,
                                    .path_name = x.call.name,
                                    .caller = x.call.caller,
                                    .own = x.call.own};
    if (!pr_slice_eq_str(pr_http_method(req), "POST"))
        x.q.method = pr_slice_eq_str(pr_http_method(req), "PUT") ? REQUEST_PUT : REQUEST_PATCH;
    if (may_be_stored(&x) && sched_request_if_match(pr_http_header(req, "If-Match"), &x.q.revision, &x.q.fault) &&
        sched_request_read(&x.q, pr_http_body(req)))
        carry_out(&x, req, out);
    else
        sched_customer_say_fault(&x.q.fault, out);
    sched_request_fini(&x.q);
    sched_customer_call_fini(&x.call);
}
