#include "scheduler/api/customers/view.h"

#include "common/base/json.h"
#include "common/customers/domain/domain.h"
#include "common/mail/address.h"
#include "scheduler/api/customers/fields.h"
#include "scheduler/api/customers/names.h"

#define J_SLICE_OR_NULL(key, text) J_OR_NULL((text).len > 0, J_SLICE(key, text))

static void write_records(const struct cust_object *o, const struct customer_view *v, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct domain_record *records = NULL;
    size_t n = v->defined_in != NULL ? 0 : pr_domain_records(v->config, o, v->owner, &arena, &records);
    pr_json(out, J_OPEN_ARRAY("records"));
    for (size_t i = 0; i < n; i++) {
        const struct domain_record *r = &records[i];
        pr_json(out,
                J_OBJECT(NULL, J_STR("purpose", pr_domain_record_names[r->purpose]), J_STR("type", r->type),
                         J_SLICE("name", r->name), J_SLICE("value", r->value), J_BOOL("required", r->required),
                         J_STR("finding", pr_domain_finding_names[r->finding]), J_SLICE_OR_NULL("problem", r->text)));
    }
    pr_json(out, J_CLOSE_ARRAY);
    pr_arena_fini(&arena);
}

static void write_domain(const struct cust_object *o, const struct customer_view *v, struct pr_buf *out)
{
    const struct cust_domain *d = &o->as_domain;
    struct pr_buf unicode = {0};
    if (pr_mail_domain_has_alabel(o->name) && pr_mail_domain_unicode(o->name, &unicode) == 0)
        pr_json(out, J_SLICE("unicode_name", pr_buf_slice(&unicode)));
    pr_buf_fini(&unicode);
    pr_json(out, J_OR_NULL(v->defined_in == NULL, J_STR("state", pr_domain_state_names[d->state])),
            J_SLICE_OR_NULL("return_path", d->return_path));
    write_records(o, v, out);
    pr_json(out, J_OPEN_ARRAY("keys"));
    for (size_t i = 0; i < d->n_keys; i++) {
        const struct cust_key *k = &d->keys[i];
        pr_json(out,
                J_OBJECT(NULL, J_SLICE("selector", k->selector), J_STR("state", pr_domain_key_state_names[k->state]),
                         J_UINT("created_ms", k->created.ms), J_UINT("since_ms", k->since.ms)));
    }
    pr_json(out, J_CLOSE_ARRAY);
}

void sched_customer_view(const struct cust_object *o, const struct customer_view *v, struct pr_buf *out)
{
    bool stored = v->defined_in == NULL;
    pr_json(out, J_SLICE(o->kind == CUST_CREDENTIAL ? "id" : "name", o->name),
            J_IF(o->kind != CUST_TENANT, J_SLICE_OR_NULL("tenant", o->tenant)),
            J_SLICE_IF("label", sched_customer_label(o)), J_SLICE_IF("secret", pr_slice_str(v->new_secret)));
    sched_fields_write(o, out);
    if (o->kind == CUST_DOMAIN)
        write_domain(o, v, out);
    if (o->kind == CUST_WEBHOOK)
        pr_json(out, J_BOOL("has_previous_secret", o->as_webhook.previous_secret.bytes.len > 0),
                J_BOOL("has_authorization", o->as_webhook.authorization.bytes.len > 0));
    pr_json(out, J_OR_NULL(stored, J_UINT("revision", o->revision)),
            J_OR_NULL(stored, J_UINT("created_ms", o->created.ms)),
            J_OR_NULL(stored, J_UINT("changed_ms", o->changed.ms)), J_BOOL("read_only", !stored));
    if (!v->for_tenant)
        pr_json(out, J_SLICE_OR_NULL("applied_by", o->applied_by), J_STR_OR_NULL("defined_in", v->defined_in),
                J_STR_OR_NULL("shadowed_by", v->shadowed_by));
}
