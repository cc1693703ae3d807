#include "scheduler/api/customers/names.h"

#include "common/base/scan.h"
#include "common/customers/claim.h"
#include "common/customers/credential.h"
#include "common/mail/address.h"

enum { WORD_MAX = 64, DOMAIN_TEXT_MAX = 1024 };

const char *const sched_customer_plurals[CUST_KIND_NR] = {"tenants",  "domains",   "credentials",
                                                          "webhooks", "templates", "lists"};

const char *sched_customer_word_problem(struct pr_slice text)
{
    if (text.len == 0 || text.len > WORD_MAX)
        return "it must have 1 to 64 characters";
    if (!pr_is_alnum(text.ptr[0]) || !pr_no_controls(text) || !pr_all_alnum(text, "-_."))
        return "it must consist of ASCII letters, digits, hyphens, dots and underscores, and begin with a letter or "
               "digit";
    return NULL;
}

const char *sched_customer_domain_name(struct pr_slice text, struct pr_arena *arena, struct pr_slice *ret)
{
    struct pr_buf name = {0};
    struct pr_buf unicode = {0};
    if (text.len <= DOMAIN_TEXT_MAX && pr_no_controls(text))
        pr_mail_domain_normalize(text, &name);
    *ret = pr_arena_dup(arena, pr_buf_slice(&name));
    bool valid = pr_mail_domain_valid(*ret, false) && pr_slice_find(*ret, '.') != SIZE_MAX &&
                 (!pr_mail_domain_has_alabel(*ret) || pr_mail_domain_unicode(*ret, &unicode) == 0);
    pr_buf_fini(&name);
    pr_buf_fini(&unicode);
    return valid ? NULL : "it must be a domain name, like example.com";
}

static const char *joined(struct pr_slice tenant, struct pr_slice label, struct pr_arena *arena)
{
    return pr_arena_printf(arena, "%.*s/%.*s", PR_SLICE_ARG(tenant), PR_SLICE_ARG(label));
}

void sched_customer_name_by_label(struct customer_name *n, struct pr_arena *arena)
{
    char id[CUST_ID_LEN];
    if (n->kind != CUST_CREDENTIAL) {
        n->name = pr_slice_str(joined(n->tenant, n->label, arena));
        return;
    }
    pr_credential_id(n->tenant, n->label, id);
    n->name = pr_arena_dup(arena, pr_slice(id, sizeof id));
}

const char *sched_customer_name_parse(enum cust_kind kind, struct pr_slice text, struct pr_arena *arena,
                                      struct customer_name *ret)
{
    *ret = (struct customer_name){.kind = kind, .name = text};
    if (kind == CUST_TENANT) {
        ret->tenant = text;
        return sched_customer_word_problem(text);
    }
    if (kind == CUST_DOMAIN)
        return sched_customer_domain_name(text, arena, &ret->name);
    if (kind == CUST_CREDENTIAL && pr_credential_is_id(text))
        return NULL;
    ret->tenant = pr_slice_cut(text, '/', &ret->label);
    if (sched_customer_word_problem(ret->tenant) != NULL || sched_customer_word_problem(ret->label) != NULL)
        return kind == CUST_CREDENTIAL ? "it must be an ID, or TENANT/LABEL" : "it must be TENANT/LABEL";
    sched_customer_name_by_label(ret, arena);
    return NULL;
}

struct pr_slice sched_customer_label(const struct cust_object *o)
{
    if (cust_has_label(o->kind) && o->kind != CUST_CREDENTIAL)
        return pr_slice_from(o->name, pr_slice_find(o->name, '/') + 1);
    return o->kind == CUST_CREDENTIAL ? o->as_credential.label : PR_SLICE_LIT("");
}

const char *sched_customer_title(const struct cust_object *o, struct pr_arena *arena)
{
    return o->kind == CUST_CREDENTIAL ? joined(o->tenant, o->as_credential.label, arena)
                                      : pr_arena_cstr(arena, pr_cust_plain_name(o));
}
