/* arc.c - RFC 8617 5.2, steps 1 to 3: each instance from 1 on has exactly one field of each kind, and no seal but the
 * newest reports a failure. */
#include "common/mailauth/arc.h"

#include "common/base/alloc.h"
#include "common/mailauth/dkim/tags.h"

const char *const pr_arc_result_names[ARC_RESULT_NR] = {"none", "pass", "fail", "temperror"};

static const char *const names[] = {"ARC-Authentication-Results", "ARC-Message-Signature", "ARC-Seal"};

/* The tag i= at the front of an ARC-Authentication-Results field. 0: there is none. */
static unsigned instance_of(struct pr_slice value, struct pr_slice *ret_rest)
{
    uint32_t i;
    struct pr_slice number, tag = pr_slice_strip(pr_slice_cut(value, ';', ret_rest));
    tag = pr_slice_strip(pr_slice_cut(tag, '=', &number));
    if (!pr_slice_eq_str(tag, "i") || pr_parse_u32(pr_slice_strip(number), ARC_SETS_MAX, &i) != 0)
        return 0;
    return i;
}

static bool take_results(struct arc_chain *c, const struct dkim_field *f)
{
    struct pr_slice rest;
    unsigned i = instance_of(f->value, &rest);
    if (i == 0 || c->sets[i - 1].results != NULL)
        return false;
    c->sets[i - 1].results = f;
    c->n = PR_MAX(c->n, (size_t)i);
    return true;
}

static bool take_signature(struct arc_chain *c, enum dkim_kind kind, const struct dkim_field *f)
{
    struct dkim_signature s;
    struct dkim_verdict v;
    bool fine = pr_dkim_signature_parse_as(kind, f, &s, &v);
    if (fine) {
        struct arc_set *set = &c->sets[s.instance - 1];
        struct dkim_signature *to = kind == DKIM_OF_ARC_SEAL ? &set->seal : &set->message;
        fine = to->field == NULL;
        c->n = PR_MAX(c->n, (size_t)s.instance);
        if (fine)
            *to = s;
    }
    if (!fine)
        pr_dkim_signature_fini(&s);
    return fine;
}

static const char *check(const struct arc_chain *c)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct arc_set *s = &c->sets[i];
        if (s->results == NULL || s->message.field == NULL || s->seal.field == NULL)
            return "a set is not complete";
        if (i + 1 == c->n && pr_slice_eq_str(s->seal.chain, "fail"))
            return "the last seal reports a failure";
        if (!pr_slice_eq_str(s->seal.chain, i == 0 ? "none" : "pass"))
            return "a seal has the wrong cv=";
    }
    return NULL;
}

bool pr_arc_read(const struct dkim_header *h, struct arc_chain *ret, const char **ret_why)
{
    *ret = (struct arc_chain){NULL, 0};
    *ret_why = NULL;
    for (size_t i = 0; i < h->n && *ret_why == NULL; i++) {
        size_t kind = 0;
        while (kind < PR_ARRAY_LEN(names) && !pr_slice_ieq_str(h->fields[i].name, names[kind]))
            kind++;
        if (kind == PR_ARRAY_LEN(names))
            continue;
        if (ret->sets == NULL)
            ret->sets = pr_calloc(ARC_SETS_MAX, sizeof *ret->sets);
        if (!(kind == 0 ? take_results(ret, &h->fields[i]) : take_signature(ret, (enum dkim_kind)kind, &h->fields[i])))
            *ret_why = "a field is malformed, or there twice";
    }
    if (*ret_why == NULL)
        *ret_why = check(ret);
    return *ret_why == NULL;
}

void pr_arc_fini(struct arc_chain *c)
{
    for (size_t i = 0; c->sets != NULL && i < ARC_SETS_MAX; i++) {
        pr_dkim_signature_fini(&c->sets[i].message);
        pr_dkim_signature_fini(&c->sets[i].seal);
    }
    pr_free(c->sets);
    *c = (struct arc_chain){NULL, 0};
}

struct pr_slice pr_arc_results(const struct arc_set *s)
{
    struct pr_slice rest;
    (void)instance_of(s->results->value, &rest);
    return rest;
}

struct dkim_verdict pr_arc_verify_seal(const struct arc_chain *c, size_t i, const struct dkim_record *r)
{
    const struct dkim_field *fields[ARC_SETS_MAX * 3];
    size_t n = 0;
    for (size_t k = 0; k <= i; k++) {
        fields[n++] = c->sets[k].results;
        fields[n++] = c->sets[k].message.field;
        if (k < i)
            fields[n++] = c->sets[k].seal.field;
    }
    return pr_dkim_verify_seal(&c->sets[i].seal, r, fields, n);
}
