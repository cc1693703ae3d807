#include "ingress/core/marks.h"

#define BIT(mark) (1u << (mark))

enum { ALL = BIT(MAIL_MARK_NR) - 1 };

static bool is_none(struct pr_slice tenant)
{
    return tenant.len == 0 || pr_slice_eq_str(tenant, "default");
}

unsigned ing_marks_may(const struct principal *listener, const struct principal *login)
{
    bool ruled = listener != NULL && listener->rules;
    if (login == NULL)
        return ruled ? listener->may : ALL;
    if (login->rules)
        return login->may;
    unsigned may = ruled ? listener->may : BIT(MAIL_MARK_TENANT) | BIT(MAIL_MARK_CLASS) | BIT(MAIL_MARK_CAMPAIGN);
    return is_none(login->marks.of[MAIL_MARK_TENANT]) ? may : may & ~BIT(MAIL_MARK_TENANT);
}

static bool is_denied(const struct principal *login, enum mail_class class_)
{
    return login != NULL && (login->denied_classes & BIT(class_)) != 0;
}

enum mail_class ing_marks_top_class(const struct principal *listener, const struct principal *login)
{
    enum mail_class top = (ing_marks_may(listener, login) & BIT(MAIL_MARK_CLASS)) != 0 ? MAIL_CLASS_TRANSACTIONAL : MAIL_CLASS_NR;
    while (top < MAIL_CLASS_NR && is_denied(login, top))
        top++;
    return top;
}

const char *ing_mark_fault(enum mail_mark mark, struct pr_slice value, const struct ing_pools *pools)
{
    if (value.len > pr_mail_mark_max[mark])
        return "the name is too long";
    if (mark == MAIL_MARK_CLASS && pr_mail_class_named(value) == MAIL_CLASS_NR)
        return "the classes are transactional, normal and bulk";
    if (mark == MAIL_MARK_POOL && !pr_slice_eq_str(value, "default") && (pools == NULL || !pools->has(pools->data, value)))
        return "there is no such pool";
    return NULL;
}

/* Leaving the class out must not give a tenant more than it could get by naming one. */
static bool may_bypass(const struct ing_marked *m, struct pr_slice asked, enum mail_class top)
{
    if (m->class_ == MAIL_CLASS_TRANSACTIONAL)
        return true;
    if (m->class_ == MAIL_CLASS_BULK || (asked.len > 0 && pr_mail_class_named(asked) != MAIL_CLASS_TRANSACTIONAL))
        return false;
    return top == MAIL_CLASS_TRANSACTIONAL || is_none(m->marks.of[MAIL_MARK_TENANT]);
}

void ing_marks_decide(const struct mail_marks *said, const struct principal *listener, const struct principal *login,
                      const struct ing_pools *pools, struct ing_marked *ret)
{
    static const struct mail_marks defaults = {{[MAIL_MARK_TENANT] = PR_SLICE_LIT("default"),
                                                [MAIL_MARK_CLASS] = PR_SLICE_LIT("normal"),
                                                [MAIL_MARK_CAMPAIGN] = PR_SLICE_LIT(""),
                                                [MAIL_MARK_POOL] = PR_SLICE_LIT("default")}};
    *ret = (struct ing_marked){.marks = defaults, .class_ = MAIL_CLASS_NORMAL};
    for (unsigned i = 0; i < MAIL_MARK_NR; i++) {
        struct pr_slice *is = &ret->marks.of[i], named = said == NULL ? pr_slice("", 0) : said->of[i];
        if (listener != NULL && listener->marks.of[i].len > 0)
            *is = listener->marks.of[i];
        if (login != NULL && login->marks.of[i].len > 0)
            *is = login->marks.of[i];
        if (named.len == 0 || pr_slice_eq(named, *is))
            continue;
        ret->why[i] = (ing_marks_may(listener, login) & BIT(i)) == 0 ? "the client may not name it (may_set)"
                                                                     : ing_mark_fault((enum mail_mark)i, named, pools);
        if (ret->why[i] == NULL && i == MAIL_MARK_CLASS && is_denied(login, pr_mail_class_named(named)))
            ret->why[i] = "the credential may not use this class (classes)";
        if (ret->why[i] == NULL)
            *is = named;
        else
            ret->passed_over[i] = named;
    }
    ret->class_ = pr_mail_class_named(ret->marks.of[MAIL_MARK_CLASS]);
    struct pr_slice asked = said == NULL ? pr_slice("", 0) : said->of[MAIL_MARK_CLASS];
    enum mail_class top = ing_marks_top_class(listener, login);
    ret->class_named = asked.len > 0 && top != MAIL_CLASS_NR && ret->why[MAIL_MARK_CLASS] == NULL;
    ret->may_bypass = may_bypass(ret, asked, top);
}
