#include "scheduler/api/customers/reply.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/delivery/formats/signature.h"
#include "scheduler/api/customers/life.h"
#include "scheduler/api/customers/names.h"
#include "scheduler/api/customers/view.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/domains/claims.h"
#include "scheduler/domains/key_maker.h"
#include "scheduler/state/seal.h"

#define PREFIX "/api/v1/"

void sched_customer_call_init(struct customer_call *c, struct node *n, const struct pr_http_request *req)
{
    *c = (struct customer_call){.node = n, .config = sched_node_config(n), .caller = sched_api_tenant(req)};
    struct pr_slice plural = pr_slice_cut(pr_slice_from(pr_http_path(req), strlen(PREFIX)), '/', &c->name);
    c->kind = (enum cust_kind)pr_name_index(plural, sched_customer_plurals, CUST_KIND_NR);
    c->tenant = sched_tenant_asked(req);
    c->v2 = pr_slice_starts(pr_http_path(req), PR_SLICE_LIT(API_V2));
    if (c->caller.len > 0 && c->kind == CUST_CREDENTIAL)
        c->own = sched_tenant_credential(n, req);
    c->file.config = c->config;
    pr_assert(c->kind < CUST_KIND_NR);
}

void sched_customer_call_fini(struct customer_call *c)
{
    sched_in_file_fini(&c->file);
    pr_arena_fini(&c->arena);
    pr_config_unref(c->config);
}

static int find(struct customer_call *c, struct pr_slice name, struct cust_object *ret)
{
    if (c->kind == CUST_DOMAIN)
        return sched_domain_find(c->node->customers, name, c->tenant, &c->arena, ret);
    return sched_customers_get(c->node->customers, c->kind, name, &c->arena, ret);
}

int sched_customer_named(struct customer_call *c, struct cust_object *ret, const char **ret_place)
{
    struct customer_name named;
    bool valid = sched_customer_name_parse(c->kind, c->name, &c->arena, &named) == NULL;
    int rc = valid ? find(c, named.name, ret) : PR_ENOTFOUND;
    *ret_place = NULL;
    if (rc == 0 && sched_customer_is_left_over(c, ret))
        rc = PR_ENOTFOUND;
    if (rc == PR_ENOTFOUND && (c->caller.len == 0 || c->kind == CUST_TENANT))
        *ret_place = sched_in_file_find(&c->file, c->kind, valid ? named.name : c->name, ret);
    if ((rc == 0 || *ret_place != NULL) && c->caller.len > 0 && !pr_slice_eq(ret->tenant, c->caller)) {
        *ret_place = NULL;
        return PR_ENOTFOUND;
    }
    return rc;
}

/* Left out while this node lacks the master key. */
static void write_public_key(struct customer_call *c, const struct cust_object *o, struct pr_buf *out)
{
    struct pr_slice secret = o->as_webhook.secret.bytes;
    struct pr_buf key = {0};
    if ((o->as_webhook.secret.master == 0 ||
         sched_unseal(c->node->keyring, o, &o->as_webhook.secret, &c->arena, &secret) == 0) &&
        secret.len > 0 && pr_sendgrid_public_key(secret, &key))
        pr_json(out, J_SLICE("public_key", pr_buf_slice(&key)));
    pr_buf_fini(&key);
}

void sched_customer_write(struct customer_call *c, const struct cust_object *o, const char *defined_in,
                          const char *new_secret, struct pr_buf *out)
{
    struct customer_view v = {
        .config = c->config, .defined_in = defined_in, .new_secret = new_secret, .for_tenant = c->caller.len > 0};
    struct cust_object owner;
    if (defined_in == NULL && !v.for_tenant)
        v.shadowed_by = sched_in_file_shadow(&c->file, o);
    if (defined_in == NULL && o->kind == CUST_DOMAIN &&
        sched_customers_get(c->node->customers, CUST_TENANT, o->tenant, &c->arena, &owner) == 0)
        v.owner = &owner.as_tenant;
    const struct cust_object plain = pr_cust_plain(o);
    sched_customer_view(&plain, &v, out);
    pr_json(out, J_IF(pr_cust_is_claim(o) && !v.for_tenant, J_BOOL("claim", true)));
    if (o->kind == CUST_WEBHOOK && o->as_webhook.format == CUST_FORMAT_SENDGRID)
        write_public_key(c, o, out);
    if (o->kind == CUST_TENANT)
        sched_tenant_write_state(c, o, out);
}

void sched_customer_set_tag(const struct cust_object *o, struct pr_http_response *out)
{
    if (o->revision == 0)
        return;
    out->mark = "ETag";
    (void)snprintf(out->mark_value, sizeof out->mark_value, "\"%" PRIu64 "\"", o->revision);
}

static void answer(struct customer_call *c, const struct cust_object *o, const char *defined_in,
                   struct pr_http_response *out)
{
    pr_json(&out->body, J_OPEN_OBJECT(NULL));
    sched_customer_write(c, o, defined_in, NULL, &out->body);
    pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
    sched_customer_set_tag(o, out);
}

void sched_api_customer_reply(struct node *n, const struct pr_http_request *req, const struct cust_object *o,
                              struct pr_http_response *out)
{
    struct customer_call c;
    sched_customer_call_init(&c, n, req);
    answer(&c, o, NULL, out);
    sched_customer_call_fini(&c);
}

void sched_api_customers_get(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct customer_call c;
    struct cust_object o;
    const char *place;
    sched_customer_call_init(&c, data, req);
    int rc = sched_customer_named(&c, &o, &place);
    const char *deleted =
        rc != 0 && c.kind == CUST_TENANT && c.caller.len == 0 ? sched_tenant_say_deleted(&c, c.name) : NULL;
    if (rc == 0 && !sched_customers_are_fresh(c.node->customers))
        sched_api_name_unconfirmed(req, 0);
    if (rc == 0 || place != NULL)
        answer(&c, &o, place, out);
    else if (rc != PR_ENOTFOUND)
        sched_api_customer_error(rc, out);
    else if (!sched_customers_are_fresh(c.node->customers))
        sched_api_customer_error(PR_EAGAIN, out);
    else if (deleted != NULL)
        pr_http_error(out, 404, "not_found", "%s", deleted);
    else
        pr_http_error(out, 404, "not_found", "there is no such %s", pr_cust_kind_names[c.kind]);
    sched_customer_call_fini(&c);
}

#define UNKNOWN                                                                                                        \
    "no majority of the schedulers has confirmed the change, which may still be made: see `postrider cluster "         \
    "status`, then repeat the request. PUT, PATCH and DELETE can be repeated safely; a POST that was made gets 409"

bool sched_customer_fail(int rc, struct customer_fault *f)
{
    static const struct {
        int rc;
        unsigned status;
        const char *code, *text;
    } table[] = {
        {PR_EAGAIN, 503, "behind", "this scheduler has not caught up with the cluster yet: try again, or ask another"},
        {PR_ETIMEOUT, 503, "outcome_unknown", UNKNOWN},
        {PR_EUNKNOWN, 503, "outcome_unknown", UNKNOWN},
        {PR_ECLOSED, 503, "outcome_unknown", UNKNOWN},
        {PR_ENOTLEADER, 503, "no_leader", "shard 0 has no leader: see `postrider cluster status`, and try again"},
        {PR_EUNAVAIL, 503, "no_master_key",
         "there is no master key to encrypt secrets with yet, and nothing was changed: see `postrider status`, and try "
         "again"},
        {PR_ENOMEM, 503, "keys_busy",
         "too many requests wait for new keys, and nothing was changed: try again, or ask another scheduler"},
        {PR_EDENIED, 429, "over_share",
         "this tenant has used its share of key generation or stored objects: try again later"},
        {PR_ECONFLICT, 409, "busy",
         "concurrent requests keep changing the same objects, and nothing was changed: try again"},
        {PR_ETOOBIG, 413, "too_large", "this change is too large: send it in several requests"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(table); i++)
        if (table[i].rc == rc)
            return sched_customer_refuse(f, CUSTOMER_BLAME(table[i].status, table[i].code), "%s", table[i].text);
    return sched_customer_refuse(f, CUSTOMER_BLAME(500, "internal"), "%s", pr_strerror(rc));
}

void sched_customer_say_fault(const struct customer_fault *f, struct pr_http_response *out)
{
    out->status = f->status;
    out->retry_after_s = f->status == 429 ? KEY_MAKER_HALF_LIFE_S : f->status == 503;
    pr_buf_clear(&out->body);
    pr_json(&out->body,
            J_OBJECT(NULL, J_OBJECT("error", J_STR("code", f->code), J_STR("message", f->message),
                                    J_SLICE_IF("field", pr_slice_str(f->field)))),
            J_END_LINE);
}

void sched_api_customer_error(int rc, struct pr_http_response *out)
{
    struct customer_fault f;
    (void)sched_customer_fail(rc, &f);
    sched_customer_say_fault(&f, out);
}
