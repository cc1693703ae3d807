/* The value of an access table as a list of classes and of Postfix's restrictions: "permit_mynetworks, reject". As in
 * Postfix, a restriction that needs a table or a policy server has to be in a class. */
#include "common/base/scan.h"
#include "common/filter/access/access_internal.h"

enum { VALUE_WORDS_MAX = 100 };

bool pr_access_word(struct pr_slice *rest, struct pr_slice *ret)
{
    struct pr_slice word = pr_take_word(rest, ", \t\r\n");
    if (word.len > 0)
        *ret = word;
    return word.len > 0;
}

/* list.example or list.example=127.0.0.[2..11] */
static bool take_zone(struct pr_slice *rest, struct pr_arena *arena, struct pr_conf_rule *rule)
{
    struct pr_slice word, pattern;
    if (!pr_access_word(rest, &word))
        return false;
    struct pr_slice zone = pr_slice_cut(word, '=', &pattern);
    rule->zone = pr_arena_cstr(arena, zone);
    if (zone.len < word.len) {
        if (!pr_conf_reply_pattern_valid(pattern))
            return false;
        rule->replies = pr_arena_alloc(arena, sizeof *rule->replies);
        rule->replies[rule->n_replies++] = pr_arena_cstr(arena, pattern);
    }
    return pr_mail_domain_valid(zone, false);
}

static bool take_rule(const struct pr_config *config, struct pr_slice word, struct pr_slice *rest,
                      struct pr_arena *arena, struct pr_conf_rule *ret)
{
    if (pr_conf_has_class(config, word)) {
        *ret = (struct pr_conf_rule){.if_ = PR_IF_CLASS, .class_ = pr_arena_cstr(arena, word)};
        return true;
    }
    bool warns = pr_slice_ieq_str(word, "warn_if_reject") && pr_access_word(rest, &word);
    if (!pr_conf_rule_of_postfix(word, ret) || pr_conditions[ret->if_].table || ret->if_ == PR_IF_POLICY_SERVICE)
        return false;
    if (warns && !pr_slice_istarts(word, PR_SLICE_LIT("permit")))
        ret->then = PR_THEN_WARN;
    return !pr_conditions[ret->if_].zone || take_zone(rest, arena, ret);
}

const struct pr_conf_rules *pr_access_value_rules(const struct pr_config *config, struct pr_slice value,
                                                  struct pr_arena *arena)
{
    struct pr_slice word;
    size_t words = 0;
    for (struct pr_slice rest = value; pr_access_word(&rest, &word);)
        words++;
    if (words == 0 || words > VALUE_WORDS_MAX)
        return NULL;
    struct pr_conf_rules *list = pr_arena_zalloc(arena, sizeof *list);
    list->rules = pr_arena_alloc(arena, words * sizeof *list->rules);
    while (pr_access_word(&value, &word)) {
        if (pr_slice_ieq_str(word, "reject_unauth_pipelining")) /* the session always does that */
            continue;
        struct pr_conf_rule *rule = &list->rules[list->n++];
        if (!take_rule(config, word, &value, arena, rule))
            return NULL;
        rule->name = pr_arena_cstr(arena, PR_SLICE_LIT(""));
    }
    return list;
}
