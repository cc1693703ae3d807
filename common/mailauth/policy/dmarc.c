#include "common/mailauth/policy/dmarc.h"

#include "common/base/buf.h"
#include "common/base/scan.h"

enum { LABELS_MAX = 7, STEPS_MAX = LABELS_MAX + 1 }; /* RFC 9989 4.10: at most 8 questions */

const char *const pr_dmarc_policy_names[DMARC_POLICY_NR] = {"", "none", "quarantine", "reject"};

/* --- records --- */

static enum dmarc_policy policy_of(struct pr_slice value)
{
    for (int p = DMARC_NO_ACTION; p < DMARC_POLICY_NR; p++)
        if (pr_slice_ieq_str(value, pr_dmarc_policy_names[p]))
            return (enum dmarc_policy)p;
    return DMARC_NOT_SAID;
}

/* Does the list have a URI at all (RFC 3986 3.1)? */
static bool has_uri(struct pr_slice list)
{
    while (list.ptr != NULL) {
        struct pr_slice rest, uri = pr_slice_trim(pr_slice_cut(list, ',', &list)),
                              scheme = pr_slice_cut(uri, ':', &rest);
        bool good = rest.len > 0 && scheme.len > 0 && pr_is_alpha(scheme.ptr[0]);
        for (size_t i = 0; good && i < scheme.len; i++)
            good = pr_is_alnum(scheme.ptr[i]) || strchr("+-.", scheme.ptr[i]) != NULL;
        if (good)
            return true;
    }
    return false;
}

static enum dmarc_policy take_policy(struct pr_slice value, struct dmarc_record *r)
{
    enum dmarc_policy p = policy_of(value);
    r->faulty = r->faulty || p == DMARC_NOT_SAID;
    return p;
}

static void take_pct(struct pr_slice value, struct dmarc_record *r)
{
    r->has_pct = true;
    r->pct_zero = value.len > 0;
    for (size_t i = 0; i < value.len; i++)
        r->pct_zero = r->pct_zero && value.ptr[i] == '0';
}

static void take_tag(struct pr_slice name, struct pr_slice value, struct dmarc_record *r)
{
    if (pr_slice_ieq_str(name, "p"))
        r->p = take_policy(value, r);
    else if (pr_slice_ieq_str(name, "sp"))
        r->sp = take_policy(value, r);
    else if (pr_slice_ieq_str(name, "np"))
        r->np = take_policy(value, r);
    else if (pr_slice_ieq_str(name, "rua"))
        r->reports = has_uri(value);
    else if (pr_slice_ieq_str(name, "adkim"))
        r->strict_dkim = pr_slice_ieq_str(value, "s");
    else if (pr_slice_ieq_str(name, "aspf"))
        r->strict_spf = pr_slice_ieq_str(value, "s");
    else if (pr_slice_ieq_str(name, "t"))
        r->testing = pr_slice_ieq_str(value, "y");
    else if (pr_slice_ieq_str(name, "pct"))
        take_pct(value, r);
    else if (pr_slice_ieq_str(name, "psd") && value.len == 1 && strchr("ynu", pr_lower(value.ptr[0])) != NULL)
        r->psd = pr_lower(value.ptr[0]);
}

bool pr_dmarc_parse(struct pr_slice text, struct dmarc_record *ret)
{
    struct pr_slice rest, value, name = pr_slice_trim(pr_slice_cut(pr_slice_cut(text, ';', &rest), '=', &value));
    if (!pr_slice_ieq_str(name, "v") || !pr_slice_eq_str(pr_slice_trim(value), "DMARC1"))
        return false;
    *ret = (struct dmarc_record){.psd = 'u'};
    while (rest.len > 0) {
        name = pr_slice_trim(pr_slice_cut(pr_slice_cut(rest, ';', &rest), '=', &value));
        take_tag(name, pr_slice_trim(value), ret);
    }
    ret->faulty = ret->faulty || ret->p == DMARC_NOT_SAID;
    return true;
}

/* --- the walk --- */

struct step {
    struct pr_slice domain;
    bool has_record;
    struct dmarc_record record;
};

/* Several records at one name count as none (RFC 9989 4.10). */
static enum dmarc_status look_up(struct step *s, policy_ask_fn ask, void *data)
{
    struct pr_buf name = {0};
    struct dmarc_record record;
    size_t n = 0;
    pr_buf_str(&name, "_dmarc.");
    pr_buf_add(&name, s->domain);
    const struct policy_answer *a = ask(data, POLICY_TXT, pr_buf_slice(&name));
    pr_buf_fini(&name);
    if (a == NULL || a->status == POLICY_FAILED)
        return a == NULL ? DMARC_PENDING : DMARC_FAILED;
    for (size_t i = 0; i < a->n; i++)
        if (pr_dmarc_parse(a->texts[i], &record)) {
            s->record = record;
            n++;
        }
    s->has_record = n == 1;
    return n == 1 ? DMARC_FOUND : n == 0 ? DMARC_ABSENT : DMARC_SEVERAL;
}

/* Removes the first label, and so many that at most LABELS_MAX remain. */
static struct pr_slice parent(struct pr_slice domain)
{
    do
        (void)pr_slice_cut(domain, '.', &domain);
    while (pr_domain_labels(domain) > LABELS_MAX);
    return domain;
}

/* RFC 9989 4.10.2. Returns the step of the organization's record in *ret_at, or SIZE_MAX. */
static struct pr_slice organization(const struct step *steps, size_t n, struct pr_slice domain)
{
    struct pr_slice found = domain;
    for (size_t i = 0; i < n; i++) {
        if (!steps[i].has_record)
            continue;
        if (steps[i].record.psd == 'n')
            return steps[i].domain;
        if (steps[i].record.psd == 'y' && i > 0) {
            /* One label below the public suffix, on the way to the domain. */
            size_t start = domain.len - steps[i].domain.len - 1;
            while (start > 0 && domain.ptr[start - 1] != '.')
                start--;
            return pr_slice_from(domain, start);
        }
        found = steps[i].domain;
    }
    return found;
}

/* The policy is that of the domain, else of the organization, else of the public suffix (RFC 9989 4.10.1). */
static void choose(const struct step *steps, size_t n, struct dmarc_found *ret)
{
    for (size_t i = 0; i < n; i++) {
        bool suffix = i > 0 && steps[i].record.psd == 'y';
        if (!steps[i].has_record || (i > 0 && !suffix && steps[i].domain.len != ret->organization.len))
            continue;
        ret->status = DMARC_FOUND;
        ret->record = steps[i].record;
        ret->at = steps[i].domain;
        return;
    }
}

/* RFC 9989 3.2.13: a domain does not exist if the answer is NXDOMAIN. */
static void look_for_domain(struct pr_slice domain, policy_ask_fn ask, void *data, struct dmarc_found *f)
{
    if (f->status != DMARC_FOUND || f->at.len == domain.len || f->record.np == DMARC_NOT_SAID)
        return;
    const struct policy_answer *a = ask(data, POLICY_A, domain);
    if (a == NULL || a->status == POLICY_FAILED)
        f->status = a == NULL ? DMARC_PENDING : DMARC_FAILED;
    else
        f->missing = a->status == POLICY_NO_NAME;
}

void pr_dmarc_walk(struct pr_slice domain, policy_ask_fn ask, void *data, struct dmarc_found *ret)
{
    struct step steps[STEPS_MAX] = {0};
    size_t n = 0, known = 0; /* known: the steps before the first one without an answer */
    bool any = false;
    *ret = (struct dmarc_found){.organization = domain, .widest = domain};
    for (struct pr_slice at = domain; at.len > 0 && n < STEPS_MAX; at = parent(at)) {
        steps[n].domain = at;
        enum dmarc_status status = look_up(&steps[n++], ask, data);
        if (status == DMARC_PENDING || status == DMARC_FAILED) {
            if (!any) {
                ret->status = status;
                return;
            }
            ret->above = ret->above == DMARC_PENDING ? DMARC_PENDING : status;
            steps[n - 1] = (struct step){at, true, {.psd = 'u'}}; /* it may have a record */
        }
        known += ret->above == DMARC_ABSENT;
        any = any || status == DMARC_FOUND;
        if (status == DMARC_SEVERAL && n == 1)
            ret->status = status;
        if (status == DMARC_FOUND && steps[n - 1].record.psd != 'u')
            break;
    }
    ret->organization = organization(steps, known, domain);
    ret->widest = organization(steps, n, domain);
    choose(steps, known, ret);
    look_for_domain(domain, ask, data, ret);
}

void pr_dmarc_find(struct pr_slice domain, policy_ask_fn ask, void *data, struct dmarc_found *ret)
{
    pr_dmarc_walk(domain, ask, data, ret);
    if (ret->above != DMARC_ABSENT && ret->status != DMARC_PENDING)
        ret->status = ret->above;
}

bool pr_dmarc_applies(const struct dmarc_found *f)
{
    return f->status == DMARC_FOUND && (!f->record.faulty || f->record.reports);
}

enum dmarc_policy pr_dmarc_policy(const struct dmarc_found *f, struct pr_slice domain)
{
    const struct dmarc_record *r = &f->record;
    if (f->status != DMARC_FOUND)
        return DMARC_NOT_SAID;
    if (r->faulty)
        return DMARC_NO_ACTION;
    if (f->missing)
        return r->np;
    return f->at.len < domain.len && r->sp != DMARC_NOT_SAID ? r->sp : r->p;
}
