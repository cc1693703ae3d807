#include "common/customers/domain/inspect.h"

#include "common/customers/domain/keys.h"

enum { PROPOSAL_MAX = 2048 };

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
    if (wrong == NULL && !ours.rsa)
        return fault(x, CUST_GOOD, name, "large providers do not verify Ed25519 signatures: use an RSA key");
    return wrong == NULL ? good : fault(x, txt->n == 0 ? CUST_MISSING : CUST_WRONG, name, wrong);
}

/* The worst of what `doctor` would find. A warning leaves the record good. */
static struct domain_seen inspect_record(struct inspection *x, struct pr_slice name, enum sender_check check)
{
    const struct domain_wanted *w = x->q->wanted;
    const struct sender_facts facts = {.domain = name,
                                       .hostname = w->mx,
                                       .sources = w->sources,
                                       .n_sources = w->n_sources,
                                       .spf_terms = w->spf_terms,
                                       .ask = ask,
                                       .data = x};
    struct sender_report report;
    struct domain_seen seen = good;
    pr_sender_check_record(&facts, check, &report);
    const struct sender_finding *worst = report.findings;
    for (size_t i = 1; i < report.n; i++)
        if (report.findings[i].verdict > worst->verdict)
            worst = &report.findings[i];
    if (check == SENDER_DMARC)
        name = pr_arena_format(x->arena, "_dmarc.%.*s", PR_SLICE_ARG(name));
    if (worst->verdict == SENDER_BAD && !worst->absent && worst->spf != NULL && strlen(worst->spf) <= PROPOSAL_MAX)
        seen =
            fault(x, CUST_WRONG, name, pr_arena_printf(x->arena, "%s" DOMAIN_PROPOSAL "%s", worst->text, worst->spf));
    else if (worst->verdict == SENDER_BAD)
        seen = fault(x, worst->absent ? CUST_MISSING : CUST_WRONG, name, worst->text);
    else if (report.silent > 0)
        seen = unanswered(x);
    else if (worst->verdict == SENDER_WARNING)
        seen = fault(x, CUST_GOOD, name, worst->text);
    pr_sender_report_fini(&report);
    return seen;
}

static struct domain_seen inspect_return_path(struct inspection *x)
{
    struct pr_slice name = x->q->domain->as_domain.return_path;
    struct domain_seen mx = inspect_record(x, name, SENDER_REPLIES), spf = inspect_record(x, name, SENDER_SPF);
    return mx.finding == CUST_GOOD ? spf : mx;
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
    ret->records[CUST_RECORD_SPF] = inspect_record(&x, q->domain->name, SENDER_SPF);
    ret->records[CUST_RECORD_DMARC] = inspect_record(&x, q->domain->name, SENDER_DMARC);
}
