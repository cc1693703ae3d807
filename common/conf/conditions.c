#include "common/conf/conditions.h"

#include "common/base/alloc.h"

static const struct {
    const char *name;
    enum pr_access_if if_;
    enum pr_access_then then;
    unsigned code;
} variants[] = {
    {"permit", PR_IF_ANY, PR_THEN_PERMIT, 0},
    {"reject", PR_IF_ANY, PR_THEN_REJECT, 0},
    {"defer", PR_IF_ANY, PR_THEN_DEFER, 0},
    {"defer_unauth_destination", PR_IF_FOREIGN_DESTINATION, PR_THEN_AUTO, 454},
};

/* check_sender_access also exists as check_sender_mx_access, and so on. PR_LOOKUP_NR: it is another name. */
static enum pr_access_lookup lookup_of(struct pr_slice name, struct pr_slice known, bool has_lookups)
{
    static const char *const endings[PR_LOOKUP_NR] = {"access", "mx_access", "ns_access", "a_access"};
    if (!has_lookups)
        return pr_slice_ieq(name, known) ? PR_LOOKUP_NAME : PR_LOOKUP_NR;
    struct pr_slice stem = pr_slice_head(known, known.len - strlen(endings[PR_LOOKUP_NAME]));
    for (unsigned i = 0; i < PR_LOOKUP_NR && pr_slice_istarts(name, stem); i++)
        if (pr_slice_ieq_str(pr_slice_from(name, stem.len), endings[i]))
            return (enum pr_access_lookup)i;
    return PR_LOOKUP_NR;
}

bool pr_conf_rule_of_postfix(struct pr_slice name, struct pr_conf_rule *ret)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(variants); i++)
        if (pr_slice_ieq_str(name, variants[i].name)) {
            *ret = (struct pr_conf_rule){.if_ = variants[i].if_, .then = variants[i].then, .code = variants[i].code};
            return true;
        }
    for (unsigned i = 0; i < PR_IF_NR; i++) {
        const struct pr_condition *c = &pr_conditions[i];
        for (struct pr_slice rest = pr_slice_str(c->postfix); rest.len > 0;) {
            enum pr_access_lookup lookup = lookup_of(name, pr_slice_cut(rest, '|', &rest), c->lookup);
            if (lookup == PR_LOOKUP_NR)
                continue;
            *ret = (struct pr_conf_rule){.if_ = (enum pr_access_if)i, .lookup = lookup, .code = c->postfix_code};
            return true;
        }
    }
    return false;
}
