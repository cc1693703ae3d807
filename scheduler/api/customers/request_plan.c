/* request_plan.c - compares a request with what is stored, and decides what is made, changed or refused. */
#include <inttypes.h>

#include "common/base/json.h"
#include "common/customers/changes.h"
#include "common/customers/claim.h"
#include "scheduler/api/customers/request.h"
#include "scheduler/events/webhooks/guard.h"

#define CONFLICT(q, item, code, field, ...)                                                                            \
    sched_customer_refuse(&(q)->fault, (struct customer_blame){409, (code), (item)->at, (field)}, __VA_ARGS__)

const size_t sched_customer_most[CUST_KIND_NR] = {
    1, TENANT_DOMAINS_MAX, TENANT_CREDENTIALS_MAX, WEBHOOKS_OF_TENANT_MAX, TENANT_TEMPLATES_MAX, TENANT_LISTS_MAX};

bool sched_request_revision_holds(uint64_t revision, const struct cust_object *stored, struct customer_fault *fault)
{
    const struct customer_blame blame = {412, "changed", "", "revision"};
    if (revision == 0 || (stored != NULL && (revision == CUST_ANY || revision == stored->revision)))
        return true;
    if (stored == NULL)
        return sched_customer_refuse(fault, blame, "the object does not exist");
    return sched_customer_refuse(fault, blame, "the object has revision %" PRIu64 " by now: read it again",
                                 stored->revision);
}

struct pr_slice sched_request_tenant(const struct customer_request *q)
{
    const struct request_item *top = q->items;
    return top->named.tenant.len == 0 && top->stored ? top->before.tenant : top->named.tenant;
}

void sched_request_choose_domain(const struct customer_request *q, struct request_item *item,
                                 const struct cust_object *claim)
{
    const struct cust_object *holder = &item->before;
    bool is_others = item->stored && !pr_slice_eq(holder->tenant, item->named.tenant);
    /* A 409 would let any tenant block a domain that is not its own. */
    bool may_claim = holder->as_domain.state != CUST_DOMAIN_VERIFIED || q->claim || q->caller.len > 0;
    item->moves = is_others && q->move && (q->applied_by.len == 0 || pr_slice_eq(q->applied_by, holder->applied_by));
    item->claims = !item->moves && (claim != NULL || (is_others && may_claim && q->method != REQUEST_PATCH));
    item->contests = item->claims && claim == NULL && holder->as_domain.state != CUST_DOMAIN_PENDING;
    if (!item->claims)
        return;
    item->stored = claim != NULL;
    item->before = claim != NULL ? *claim : (struct cust_object){.kind = CUST_DOMAIN};
}

static const char *name_field(const struct request_item *item)
{
    if (json_is_string(item->json))
        return NULL;
    return item->named.kind == CUST_TENANT || item->named.kind == CUST_DOMAIN ? "name" : "label";
}

/* A PUT that only names a tenant of the file, to give it stored objects. */
static bool only_carries(const struct customer_request *q, const struct request_item *item)
{
    const struct cust_object nothing = {.kind = CUST_TENANT};
    struct pr_buf unused = {0};
    bool carries = q->method == REQUEST_PUT && item->named.kind == CUST_TENANT &&
                   sched_fields_compare(&nothing, &item->after, &unused) == 0;
    pr_buf_fini(&unused);
    return carries;
}

static bool refuse_existing(struct customer_request *q, const struct request_item *item)
{
    enum cust_kind kind = item->named.kind;
    const char *title = sched_customer_title(&item->before, &q->arena);
    return CONFLICT(q, item, "exists", name_field(item),
                    "%s %s already exists. If an earlier attempt got no response, repeat it as PUT /api/v2/%s/%s%s",
                    pr_cust_kind_names[kind], title, sched_customer_plurals[kind], title,
                    kind == CUST_DOMAIN || kind == CUST_TEMPLATE || kind == CUST_LIST
                        ? ""
                        : ", with \"new_secret\": true for each secret that you lack");
}

static bool may_change(struct customer_request *q, const struct request_item *item)
{
    const struct cust_object *o = &item->before;
    const char *kind = pr_cust_kind_names[o->kind];
    if (!pr_slice_eq(o->tenant, sched_request_tenant(q)))
        return CONFLICT(q, item, "other_tenant",
                        q->method == REQUEST_POST || item != q->items ? name_field(item) : "tenant",
                        "%s %.*s belongs to tenant %.*s: %s", kind, PR_SLICE_ARG(o->name), PR_SLICE_ARG(o->tenant),
                        o->kind != CUST_DOMAIN ? "delete it there first"
                                               : "move=true (`postrider domain move`) moves it now, and "
                                                 "claim=true once the new tenant has proved it");
    if (item->named.label.len > 0 && !pr_slice_eq(item->named.label, sched_customer_label(o)))
        return CONFLICT(q, item, "fixed", "label", "it cannot be changed: create another %s", kind);
    if (q->method == REQUEST_POST)
        return refuse_existing(q, item);
    if (q->method == REQUEST_PUT && q->sets_applied_by && !q->take_over && o->applied_by.len > 0 &&
        !pr_slice_eq(o->applied_by, q->applied_by))
        return CONFLICT(q, item, "other_set", name_field(item),
                        "%s %s belongs to the set %.*s: take_over (--take-over) moves it to this one", kind,
                        sched_customer_title(o, &q->arena), PR_SLICE_ARG(o->applied_by));
    return true;
}

static bool may_create(struct customer_request *q, const struct request_item *item)
{
    enum cust_kind kind = item->named.kind;
    struct pr_slice tenant = item->named.tenant;
    if ((q->method == REQUEST_PATCH && !item->moves) ||
        (kind == CUST_CREDENTIAL && (tenant.len == 0 || item->named.label.len == 0)))
        return sched_customer_refuse(&q->fault, CUSTOMER_BLAME(404, "not_found"), "there is no such %s",
                                     pr_cust_kind_names[kind]);
    if (tenant.len == 0)
        return sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, "tenant"), "a new domain needs one");
    if (q->kind != CUST_TENANT && !q->tenant_stored && !q->tenant_in_file)
        return sched_customer_refuse(&q->fault, (struct customer_blame){404, "no_tenant", item->at, "tenant"},
                                     "there is no tenant %.*s", PR_SLICE_ARG(tenant));
    if (kind != CUST_TENANT && q->held[kind]++ >= sched_customer_most[kind])
        return CONFLICT(q, item, "too_many", NULL, "a tenant can have at most %zu %s: delete one first",
                        sched_customer_most[kind], sched_customer_plurals[kind]);
    return true;
}

/* A key that is brought along counts only for a new domain: later it may have been rotated. */
static bool plan_domain(struct customer_request *q, struct request_item *item)
{
    struct domain_fault why;
    struct cust_object fresh;
    if (pr_domain_check(q->config, &item->domain, &q->arena, &fresh, &why) != 0)
        return sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, json_is_string(item->json) ? NULL : why.field),
                                     "%s", why.text);
    if (item->claims && pr_claim_name(fresh.name, item->named.tenant, &q->arena).len > CUST_NAME_MAX)
        return sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, name_field(item)), "it is too long");
    struct pr_slice path = item->before.as_domain.return_path;
    if (item->stored && item->domain.return_path.len > 0 && !pr_slice_eq(fresh.as_domain.return_path, path))
        return CONFLICT(q, item, "fixed", "return_path", "it is %.*s; to change it, delete the domain and add it again",
                        PR_SLICE_ARG(path));
    return true;
}

static bool plan_template(struct customer_request *q, const struct request_item *item)
{
    const struct cust_template *t = &item->after.as_template;
    if (t->subject.len + t->text.len + t->html.len > CUST_TEMPLATE_MAX)
        return sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, t->html.len > t->text.len ? "html" : "text"),
                                     "a template may have %d KiB in all", CUST_TEMPLATE_MAX >> 10);
    return pr_slice_strip(t->text).len + pr_slice_strip(t->html).len > 0 ||
           sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, "html"), "a template needs html, text or both");
}

static bool plan_list(struct customer_request *q, const struct request_item *item)
{
    const struct cust_list *l = &item->after.as_list;
    struct pr_slice label = sched_customer_label(&item->after);
    bool is_all = pr_slice_eq_str(label, CUST_ALL_LISTS);
    if (!pr_slice_eq_str(label, pr_arena_lower(&q->arena, label)))
        return sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, "label"),
                                     "write it in lower case: mail may name the list in any case");
    if (!is_all && l->logo.len + l->colour.len + l->done_url.len > 0)
        return sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, "label"),
                                     "logo, colour and done_url belong to the list " CUST_ALL_LISTS);
    return is_all || pr_slice_strip(l->title).len > 0 ||
           sched_customer_refuse(&q->fault, CUSTOMER_BAD(item->at, "title"),
                                 "a list needs a name that readers understand");
}

static bool fill(struct customer_request *q, struct request_item *item)
{
    const struct field_reader r = {q->config, &q->arena, item->at, &q->fault};
    const struct customer_name *n = &item->named;
    struct cust_object *o = &item->after;
    bool kept = item->stored && item->place == NULL;
    *o = kept ? item->before : (struct cust_object){.kind = n->kind, .name = n->name, .tenant = n->tenant};
    bool inherits = n->kind == CUST_CREDENTIAL && q->caller.len > 0;
    if (item->moves)
        o->tenant = n->tenant;
    if (!kept && inherits)
        o->as_credential = q->own;
    if (!kept && n->kind == CUST_CREDENTIAL)
        o->as_credential.label = n->label;
    /* What somebody else has made joins a set only on request, because `postrider apply` removes what leaves its set.
     */
    if (q->sets_applied_by && (!kept || q->take_over || q->method == REQUEST_PATCH))
        o->applied_by = q->applied_by;
    return sched_fields_read(&r, item->json, q->method != REQUEST_PATCH && !inherits, o);
}

static void decide(struct customer_request *q, struct request_item *item)
{
    struct cust_object *o = &item->after;
    struct pr_buf fields = {0};
    bool has_secret = item->stored || json_is_string(json_object_get(item->json, "secret"));
    item->needs_secret = item->new_secret || (o->kind == CUST_CREDENTIAL && !has_secret) ||
                         (o->kind == CUST_WEBHOOK && o->as_webhook.secret.bytes.len == 0);
    item->action = REQUEST_CREATE;
    if (!item->stored)
        return;
    /* Receivers need time to learn the new secret. */
    if (item->new_secret && o->kind == CUST_WEBHOOK && json_object_get(item->json, "previous_secret") == NULL)
        o->as_webhook.previous_secret = o->as_webhook.secret;
    (void)sched_fields_compare(&item->before, o, &fields);
    if (item->moves)
        pr_json(&fields, J_OBJECT("tenant", J_SLICE("old", item->before.tenant), J_SLICE("new", o->tenant)));
    if (item->new_secret)
        pr_json(&fields, J_OBJECT("secret", J_STR("old", "(hidden)"), J_STR("new", "(hidden)")));
    if (!pr_slice_eq(item->before.applied_by, o->applied_by))
        pr_json(&fields, J_OBJECT("applied_by",
                                  J_OR_NULL(item->before.applied_by.len > 0, J_SLICE("old", item->before.applied_by)),
                                  J_OR_NULL(o->applied_by.len > 0, J_SLICE("new", o->applied_by))));
    item->action = fields.len > 0 ? REQUEST_CHANGE : REQUEST_KEEP;
    item->fields = pr_arena_take(&q->arena, &fields);
}

static bool plan_item(struct customer_request *q, struct request_item *item)
{
    item->action = REQUEST_KEEP;
    item->needs_secret = false;
    item->fields = PR_SLICE_LIT("");
    if (!fill(q, item) || (q->caller.len > 0 && !sched_request_tenant_may(q, item)))
        return false;
    if (item->place != NULL)
        return only_carries(q, item) ||
               CONFLICT(q, item, "read_only", name_field(item), "%s %.*s is defined in %s: change it there",
                        pr_cust_kind_names[item->named.kind], PR_SLICE_ARG(item->named.name), item->place);
    if (item == q->items && (item->stored || q->method == REQUEST_PUT) &&
        !sched_request_revision_holds(q->revision, item->stored ? &item->before : NULL, &q->fault))
        return false;
    if (!(item->stored && !item->moves ? may_change(q, item) : may_create(q, item)))
        return false;
    if (item->named.kind == CUST_DOMAIN && !plan_domain(q, item))
        return false;
    if (item->named.kind == CUST_TEMPLATE && !plan_template(q, item))
        return false;
    if (item->named.kind == CUST_LIST && !plan_list(q, item))
        return false;
    if (item->named.kind == CUST_WEBHOOK && !item->stored && !pr_config_events_on(q->config))
        return CONFLICT(q, item, "no_event_log", NULL,
                        "a webhook needs the event log, which is off: set events.enabled: true and reload");
    decide(q, item);
    return true;
}

bool sched_request_plan(struct customer_request *q)
{
    for (size_t i = 0; i < q->n; i++)
        if (!plan_item(q, &q->items[i]))
            return false;
    return true;
}

void sched_request_write_plan(struct customer_request *q, struct pr_buf *out)
{
    static const char *const actions[] = {"keep", "create", "change"};
    pr_json(out, J_OPEN_OBJECT(NULL), J_BOOL("dry_run", true), J_OPEN_ARRAY("changes"));
    for (const struct request_item *item = q->items; item < q->items + q->n; item++) {
        pr_json(out, J_OPEN_OBJECT(NULL), J_STR("action", actions[item->action]),
                J_STR("kind", pr_cust_kind_names[item->after.kind]),
                J_STR("name", sched_customer_title(&item->after, &q->arena)), J_OPEN_OBJECT("fields"));
        pr_buf_add(out, item->fields);
        pr_json(out, J_CLOSE_OBJECT, J_CLOSE_OBJECT);
    }
    pr_json(out, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}
