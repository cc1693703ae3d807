/* explain.c - explains a setting, found by its own name or by that of Postfix's parameter. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/conditions.h"
#include "common/conf/load.h"
#include "common/conf/schema/retired.h"
#include "common/conf/schema/postfix_names.h"
#include "common/conf/schema/schema.h"

static void describe(const struct conf_item *item, struct pr_buf *out)
{
    pr_buf_printf(out, "  %s\n", item->help);
    if (item->choices != NULL)
        pr_buf_printf(out, "  one of: %s\n", item->choices);
    else if (item->type != CONF_SECTION && item->type != CONF_ENTRIES && pr_conf_types[item->type].example != NULL)
        pr_buf_printf(out, "  value: %s\n", pr_conf_types[item->type].example);
    const char *def = item->def != NULL ? item->def : item->def_help;
    if (def != NULL)
        pr_buf_printf(out, "  default: %s\n", def[0] == '\0' ? "none" : def);
    if (item->reload == PR_CONF_RESTART && item->type != CONF_SECTION)
        pr_buf_str(out, "  takes effect after a restart\n");
    const char *before = "  Postfix: ";
    for (size_t i = 0; i < pr_conf_n_postfix_names; i++) {
        const struct conf_postfix_name *p = &pr_conf_postfix_names[i];
        if (p->ours == NULL || strcmp(p->ours, item->path) != 0 || strchr(p->name, '*') != NULL)
            continue;
        pr_buf_printf(out, "%s%s", before, p->name);
        before = ", ";
    }
    if (before[0] == ',')
        pr_buf_char(out, '\n');
}

/* Restrictions of Postfix that are not simply one of our conditions (conditions.inc). */
static const struct {
    const char *name;
    const char *rule; /* NULL: there is none */
    const char *note;
} restrictions[] = {
    {"defer_if_permit", NULL, "Use `then: defer` in the rule, or DEFER_IF_PERMIT in an access table."},
    {"defer_if_reject", NULL, "Not supported: a rule that refuses does so with its own code."},
    {"sleep", NULL, "Not supported: ingress.limits.error_delay slows down clients that make errors."},
    {"permit_inet_interfaces", "{if: client_table, table: NAME}", "List this machine's addresses, or put them into trusted_networks."},
    {"permit_mx_backup", NULL, "Not supported: list the domains in ingress.relay_domains."},
    {"reject_unauth_pipelining", NULL, "Not needed: clients that do not wait for the reply to EHLO or DATA are always refused."},
    {"reject_maps_rbl", "{if: dnsbl}", "With the lists in ingress.dnsbl."},
    {"check_etrn_access", NULL, "ETRN is not supported."},
    {"warn_if_reject", "{if: ..., then: warn}", "`then: warn` works in any rule."},
};

static bool explain_condition(struct pr_slice name, struct pr_buf *out)
{
    struct pr_conf_rule r;
    if (!pr_conf_rule_of_postfix(name, &r))
        return false;
    const struct pr_condition *c = &pr_conditions[r.if_];
    pr_buf_printf(out, "%.*s (Postfix): ingress.restrictions.rcpt\n  A rule in this list: {if: %s", PR_SLICE_ARG(name), pr_access_if_names[r.if_]);
    pr_buf_str(out, c->table ? ", table: NAME" : c->zone ? ", zone: NAME" : r.if_ == PR_IF_POLICY_SERVICE ? ", service: NAME" : "");
    if (r.lookup != PR_LOOKUP_NAME)
        pr_buf_printf(out, ", lookup: %s", pr_access_lookup_names[r.lookup]);
    if (r.then != PR_THEN_AUTO)
        pr_buf_printf(out, ", then: %s", pr_access_then_names[r.then]);
    if (r.code != 0)
        pr_buf_printf(out, ", code: %u", r.code);
    pr_buf_str(out, "}\n");
    if (c->postfix_note != NULL)
        pr_buf_printf(out, "  %s\n", c->postfix_note);
    return true;
}

static bool explain_restriction(struct pr_slice name, struct pr_buf *out)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(restrictions); i++) {
        if (!pr_slice_ieq_str(name, restrictions[i].name))
            continue;
        pr_buf_printf(out, "%s (Postfix): ", restrictions[i].name);
        if (restrictions[i].rule == NULL)
            pr_buf_str(out, "no such rule\n");
        else
            pr_buf_printf(out, "ingress.restrictions.rcpt\n  A rule in this list: %s\n", restrictions[i].rule);
        if (restrictions[i].note != NULL)
            pr_buf_printf(out, "  %s\n", restrictions[i].note);
        return true;
    }
    return false;
}

bool pr_conf_explain(struct pr_slice name, struct pr_buf *out)
{
    if (explain_condition(name, out) || explain_restriction(name, out))
        return true;
    struct pr_buf path = {0};
    pr_buf_add(&path, name);
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, pr_buf_cstr(&path));
    bool retired = pr_conf_is_retired(pr_buf_cstr(&path));
    pr_buf_fini(&path);
    if (retired) {
        pr_buf_printf(out, "%.*s " PR_CONF_RETIRED_TEXT ": " PR_CONF_RETIRED_HINT "\n", PR_SLICE_ARG(name));
        return true;
    }
    const struct conf_postfix_name *p = item == NULL ? pr_conf_postfix_name_find(name) : NULL;
    if (item == NULL && p == NULL)
        return false;
    if (p != NULL && p->ours != NULL)
        item = pr_conf_schema_find(&pr_conf_schema, p->ours);
    if (p != NULL)
        pr_buf_printf(out, "%.*s (Postfix): ", PR_SLICE_ARG(pr_slice_ieq_str(name, p->name) ? pr_slice_str(p->name) : name));
    pr_buf_printf(out, "%s\n", item == NULL ? "no such setting" : item->path);
    if (p != NULL && p->note != NULL)
        pr_buf_printf(out, "  %s\n", p->note);
    if (item != NULL)
        describe(item, out);
    return true;
}

void pr_conf_postfix_names_print(struct pr_buf *out)
{
    pr_buf_str(out, "| Postfix | Postrider | |\n|---|---|---|\n");
    for (size_t i = 0; i < pr_conf_n_postfix_names; i++) {
        const struct conf_postfix_name *p = &pr_conf_postfix_names[i];
        pr_buf_printf(out, "| `%s` | %s%s%s | %s |\n", p->name, p->ours == NULL ? "" : "`", p->ours == NULL ? "–" : p->ours,
                      p->ours == NULL ? "" : "`", p->note == NULL ? "" : p->note);
    }
}
