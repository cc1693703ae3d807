#include "common/customers/domain/inspect.h"

#include "common/customers/domain/keys.h"
#include "common/mailauth/policy/dmarc.h"
#include "common/mailauth/policy/spf.h"

struct inspection {
    const struct domain_question *q;
    struct pr_arena *arena;
    struct domain_sight *sight;
};

static const struct domain_seen good = {.finding = CUST_GOOD};

/* An answer still to come counts as none, so that all questions that do not depend on it are asked meanwhile. */
static const struct policy_answer *ask(void *data, enum policy_type type, struct pr_slice name)
{
    static const struct policy_answer none = {.status = POLICY_FAILED};
    struct inspection *x = data;
    const struct policy_answer *answer = x->q->ask(x->q->data, type, name);
    x->sight->pending = x->sight->pending || answer == NULL;
    x->sight->answered = x->sight->answered || (answer != NULL && answer->status != POLICY_FAILED);
    return answer == NULL ? &none : answer;
}

static struct domain_seen unanswered(struct inspection *x)
{
    x->sight->silent = true;
    return (struct domain_seen){.finding = CUST_UNCHECKED};
}

/* `what` may quote the record. */
static struct domain_seen fault(struct inspection *x, enum cust_finding finding, struct pr_slice name, const char *what)
{
    struct pr_slice text = pr_arena_format(x->arena, "%.*s: %s", PR_SLICE_ARG(name), what);
    char *plain = pr_arena_cstr(x->arena, text);
    for (size_t i = 0; i < text.len; i++)
        if (plain[i] < ' ' || plain[i] > '~')
            plain[i] = '?';
    return (struct domain_seen){finding, pr_slice(plain, text.len)};
}

static struct domain_seen inspect_key(struct inspection *x, const struct cust_key *key)
{
    const struct cust_object *domain = x->q->domain;
    /* Asked too early, resolvers would remember that there is no such name. */
    if (key->state == CUST_KEY_RETIRED || (pr_domain_is_delegated(&domain->as_domain, key->selector) && !key->in_zone))
        return (struct domain_seen){.finding = CUST_UNCHECKED};
    struct pr_slice name = pr_domain_key_name(domain, key->selector, x->arena);
    const struct policy_answer *txt = ask(x, POLICY_TXT, name);
    if (txt->status == POLICY_FAILED) {
        x->sight->key_silent = x->sight->key_silent || key->state == CUST_KEY_SIGNING;
        return unanswered(x);
    }
    const struct sender_key ours = {.domain = pr_arena_cstr(x->arena, domain->name),
                                    .record = pr_arena_cstr(x->arena, key->record),
                                    .rsa = pr_slice_find_slice(key->record, PR_SLICE_LIT("k=rsa;")) != SIZE_MAX};
    const char *wrong = pr_sender_key_fault(&ours, txt);
    return wrong == NULL ? good : fault(x, txt->n == 0 ? CUST_MISSING : CUST_WRONG, name, wrong);
}

/* ---- SPF ---- */

static bool has_term(struct pr_slice record, struct pr_slice wanted)
{
    while (record.ptr != NULL) {
        struct pr_slice term = pr_slice_cut(record, ' ', &record);
        struct pr_slice bare = term.len > 0 && !pr_is_alpha(term.ptr[0]) ? pr_slice_from(term, 1) : term;
        if (pr_slice_ieq_str(bare, "all"))
            return false;
        if (pr_slice_ieq(bare, wanted))
            return bare.len == term.len || term.ptr[0] == '+';
    }
    return false;
}

static bool has_terms(struct pr_slice record, struct pr_slice terms)
{
    while (terms.ptr != NULL)
        if (!has_term(record, pr_slice_cut(terms, ' ', &terms)))
            return false;
    return true;
}

/* The owner may let our sources pass in another way than the one that we propose. */
static enum spf_result try_sources(struct inspection *x, struct pr_slice name)
{
    const struct domain_wanted *wanted = x->q->wanted;
    struct spf_answer answer = {.result = SPF_NONE};
    for (size_t i = 0; i < wanted->n_sources && (i == 0 || answer.result == SPF_PASS); i++) {
        const struct sender_source *source = &wanted->sources[i];
        const struct spf_question question = {
            .client = source->addr, .domain = name, .helo = pr_slice_str(source->ehlo), .ask = ask, .data = x};
        pr_spf_check(&question, &answer);
    }
    return answer.result;
}

static struct domain_seen inspect_spf(struct inspection *x, struct pr_slice name, enum cust_record purpose)
{
    const struct policy_answer *txt = ask(x, POLICY_TXT, name);
    struct spf_question question = {.domain = name, .ask = ask, .data = x, .whole = true};
    struct pr_slice record = {0}, terms = x->q->wanted->spf_terms;
    struct spf_answer whole;
    if (txt->status == POLICY_FAILED)
        return unanswered(x);
    for (size_t i = 0; i < txt->n; i++)
        if (pr_spf_is_record(txt->texts[i]))
            record = txt->texts[i];
    if (record.len == 0)
        return fault(x, CUST_MISSING, name, "no SPF record");
    question.client = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    pr_spf_check(&question, &whole);
    if (whole.result == SPF_PERMERROR)
        return fault(x, CUST_WRONG, name, whole.why);
    if (whole.lookups > SPF_LOOKUPS_MAX)
        return fault(x, CUST_WRONG, name, "the SPF record needs more than 10 look-ups");
    if (whole.result == SPF_TEMPERROR && x->q->domain->as_domain.checks[purpose].finding == CUST_WRONG)
        return unanswered(x); /* the fault may lie in what has no answer now */
    enum spf_result result = has_terms(record, terms) ? SPF_PASS : try_sources(x, name);
    if (result == SPF_PASS || result == SPF_TEMPERROR)
        return result == SPF_PASS ? good : unanswered(x);
    return fault(x, CUST_WRONG, name, pr_arena_printf(x->arena, "the SPF record lacks %.*s", PR_SLICE_ARG(terms)));
}

/* ---- the others ---- */

static struct domain_seen inspect_return_path(struct inspection *x)
{
    struct pr_slice name = x->q->domain->as_domain.return_path;
    const char *ours = x->q->wanted->mx;
    const struct policy_answer *mx = ask(x, POLICY_MX, name);
    struct domain_seen spf = inspect_spf(x, name, CUST_RECORD_RETURN_PATH);
    if (mx->status == POLICY_FAILED)
        return unanswered(x);
    if (mx->n == 0)
        return fault(x, CUST_MISSING, name, "no MX record");
    for (size_t i = 0; i < mx->n; i++)
        if (pr_slice_ieq_str(mx->texts[i], ours))
            return spf;
    return fault(x, CUST_WRONG, name, pr_arena_printf(x->arena, "no MX record names %s", ours));
}

static struct domain_seen inspect_dmarc(struct inspection *x)
{
    struct pr_slice name = x->q->domain->name;
    struct dmarc_found found;
    pr_dmarc_walk(name, ask, x, &found);
    name = pr_arena_format(x->arena, "_dmarc.%.*s", PR_SLICE_ARG(found.status == DMARC_FOUND ? found.at : name));
    if (found.status == DMARC_FOUND)
        return found.record.faulty ? fault(x, CUST_WRONG, name, "the DMARC record has no valid policy") : good;
    if (found.status == DMARC_SEVERAL)
        return fault(x, CUST_WRONG, name, "several DMARC records, so all are ignored");
    return found.status == DMARC_ABSENT ? fault(x, CUST_MISSING, name, "no DMARC record") : unanswered(x);
}

void pr_domain_inspect(const struct domain_question *q, struct pr_arena *arena, struct domain_sight *ret)
{
    const struct cust_domain *d = &q->domain->as_domain;
    struct inspection x = {q, arena, ret};
    *ret = (struct domain_sight){.pending = false};
    for (size_t i = 0; i < d->n_keys; i++) {
        ret->keys[i] = inspect_key(&x, &d->keys[i]);
        if (d->keys[i].state == CUST_KEY_SIGNING)
            ret->records[CUST_RECORD_DKIM] = ret->keys[i];
    }
    ret->records[CUST_RECORD_RETURN_PATH] = inspect_return_path(&x);
    ret->records[CUST_RECORD_SPF] = inspect_spf(&x, q->domain->name, CUST_RECORD_SPF);
    ret->records[CUST_RECORD_DMARC] = inspect_dmarc(&x);
}
