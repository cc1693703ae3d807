/* Values of access tables and answers of policy servers: a list of rules has all that its conditions need, and never
 * allows relaying. */
#include "common/base/assert.h"
#include "common/filter/access/access_internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char name[] = "strict";
    struct pr_conf_rule of_class = {.name = name};
    const struct pr_config config = {.ingress.restrictions[PR_ACCESS_CLASSES] = {&of_class, 1}};
    struct pr_slice value = pr_slice((const char *)data, size);
    struct pr_arena arena = {0};
    struct access_action action;
    if (pr_access_action_parse(value, &action))
        pr_assert(action.code == 0 || (action.code >= 400 && action.code <= 599));
    const struct pr_conf_rules *list = pr_access_value_rules(&config, value, &arena);
    for (size_t i = 0; list != NULL && i < list->n; i++) {
        const struct pr_conf_rule *r = &list->rules[i];
        pr_assert(r->then != PR_THEN_RELAY && r->if_ != PR_IF_POLICY_SERVICE && !pr_conditions[r->if_].table);
        pr_assert(pr_conditions[r->if_].zone == (r->zone != NULL));
        pr_assert((r->if_ == PR_IF_CLASS) == (r->class_ != NULL));
    }
    pr_arena_fini(&arena);
    return 0;
}
