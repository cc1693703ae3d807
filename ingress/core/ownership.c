#include "ingress/core/ownership.h"

#include "common/base/scan.h"
#include "common/customers/rights.h"
#include "common/mail/address.h"

enum { TENANT_SHOWN = 64 };

static const char *const field_names[ING_FIELD_NR] = {"From", "Sender", "the envelope sender"};

void ing_ownership_begin(struct ing_ownership *o, const struct ing_ownership_case *of)
{
    bool has_credential = of->credential.len > 0;
    *o = (struct ing_ownership){.of = *of,
                                .class_ = of->class_,
                                .audience = of->audience,
                                .confined = has_credential || (of->returned && !of->in_file),
                                .asking = has_credential ? CUST_CREDENTIAL : CUST_TENANT};
    o->of.tenant = pr_arena_dup(&o->arena, of->tenant);
    o->of.credential = pr_arena_dup(&o->arena, of->credential);
    o->of.hash = pr_arena_dup(&o->arena, of->hash);
    o->of.granted = pr_arena_dup(&o->arena, of->granted);
    o->of.partners = pr_arena_dup(&o->arena, of->partners);
}

void ing_ownership_fini(struct ing_ownership *o) { pr_arena_fini(&o->arena); }

/* ---- what the message claims ---- */

void ing_ownership_malformed(struct ing_ownership *o, const char *why)
{
    if (o->malformed == NULL)
        o->malformed = why;
}

/* The first domain of From comes first, wherever a Sender field stands. */
static void add_claim(struct ing_ownership *o, enum ing_party_field field, struct pr_slice domain)
{
    size_t i = 0;
    while (i < o->n_claims && !pr_slice_eq(o->claims[i].domain, domain))
        i++;
    if (i == ING_CLAIMS_MAX) {
        ing_ownership_malformed(o, "From, Sender and the envelope sender name more than 8 domains");
        return;
    }
    bool leads = field == ING_FIELD_FROM && o->n_claims > 0 && o->claims[0].field != ING_FIELD_FROM;
    if (i == o->n_claims)
        o->claims[o->n_claims++] = (struct ing_claim){field, pr_arena_dup(&o->arena, domain)};
    if (leads) {
        const struct ing_claim first = {field, o->claims[i].domain};
        o->claims[i] = o->claims[0];
        o->claims[0] = first;
    }
}

static void claim(void *data, enum ing_party_field field, struct pr_slice written)
{
    struct ing_ownership *o = data;
    struct pr_buf normal = {0};
    if (written.len <= (size_t)4 * CUST_NAME_MAX && o->malformed == NULL)
        pr_mail_domain_normalize(written, &normal);
    struct pr_slice domain = pr_buf_slice(&normal);
    if (domain.len == 0 || !pr_mail_domain_valid(domain, false))
        ing_ownership_malformed(o, "An address in From, Sender or the envelope sender has no valid domain");
    else if (pr_domain_labels(domain) > ING_CLAIM_LABELS_MAX)
        ing_ownership_malformed(o, "A domain in From, Sender or the envelope sender has more than 16 labels");
    else
        add_claim(o, field, domain);
    pr_buf_fini(&normal);
}

void ing_ownership_header(struct ing_ownership *o, struct pr_slice header)
{
    ing_ownership_malformed(o, ing_authors_read(header, claim, o));
}

void ing_ownership_author(struct ing_ownership *o, struct pr_slice domain) { claim(o, ING_FIELD_FROM, domain); }

void ing_ownership_sender(struct ing_ownership *o, struct pr_slice address)
{
    size_t at = pr_slice_rfind(address, '@');
    if (address.len > 0)
        claim(o, ING_FIELD_ENVELOPE, pr_slice_from(address, at == SIZE_MAX ? address.len : at + 1));
}

/* ---- verdicts ---- */

/* Takes the text. */
static void refuse(struct ing_ownership *o, struct pr_buf *text)
{
    o->verdict = o->confined ? ING_OWNED_NO : ING_OWNED_UNCONCERNED;
    pr_buf_char(text, '\0');
    o->why = pr_arena_dup(&o->arena, pr_buf_slice(text));
    o->why.len--;
    pr_buf_fini(text);
}

/* The same words whether the domain is nobody's or another tenant's, who is none of the client's business. */
static void refuse_claim(struct ing_ownership *o)
{
    const struct ing_claim *c = &o->claims[o->at];
    struct pr_buf text = {0};
    if (o->pending.len > 0)
        pr_buf_printf(&text, "The sending domain %.*s (in %s) is not verified yet: publish its DNS records",
                      PR_SLICE_ARG(o->pending), field_names[c->field]);
    else
        pr_buf_printf(&text, "%.*s (in %s) is not a verified domain of the tenant %.*s: add and verify it first",
                      PR_SLICE_ARG(c->domain), field_names[c->field],
                      PR_SLICE_ARG(pr_slice_head(o->of.tenant, TENANT_SHOWN)));
    refuse(o, &text);
}

static bool is_granted(const struct ing_ownership *o, struct pr_slice domain)
{
    for (struct pr_slice rest = o->of.granted; rest.len > 0;)
        if (pr_slice_ieq(pr_slice_cut(rest, ' ', &rest), domain))
            return true;
    return false;
}

static void begin_claim(struct ing_ownership *o, size_t at)
{
    while (at < o->n_claims && is_granted(o, o->claims[at].domain))
        at++;
    o->at = at;
    o->pending = pr_slice("", 0);
    if (at == o->n_claims || (at > 0 && !o->confined))
        o->verdict = ING_OWNED_YES;
    else
        o->above = o->claims[at].domain;
}

static void begin_domains(struct ing_ownership *o)
{
    struct pr_buf text = {0};
    o->asking = CUST_DOMAIN;
    if (o->confined ? o->malformed == NULL : o->n_claims > 0 && o->claims[0].field == ING_FIELD_FROM) {
        begin_claim(o, 0);
        return;
    }
    pr_buf_printf(&text, "%s: send as an address in one of your sending domains",
                  o->malformed == NULL ? "" : o->malformed);
    refuse(o, &text);
}

/* ---- answers; NULL: there is no such object ---- */

static void confine(struct ing_ownership *o, const struct cust_credential *c)
{
    bool is_narrow =
        c->limits.protections != 0 || pr_credential_confine(c, MAIL_CLASS_TRANSACTIONAL) != MAIL_CLASS_TRANSACTIONAL;
    o->limits = c->limits;
    if (o->audience != MAIL_AUDIENCE_LIST) /* or a credential without bulk would carry it past opt-outs */
        o->class_ = pr_credential_confine(c, o->class_);
    if (o->audience == MAIL_AUDIENCE_INDIVIDUAL && o->class_ != MAIL_CLASS_TRANSACTIONAL && is_narrow)
        o->audience = MAIL_AUDIENCE_UNKNOWN;
}

static void take_credential(struct ing_ownership *o, const struct cust_object *credential)
{
    o->asking = CUST_TENANT;
    if (credential != NULL && credential->as_credential.may_send && pr_slice_eq(credential->tenant, o->of.tenant) &&
        pr_slice_eq(pr_slice(credential->as_credential.hash, CUST_HASH_LEN), o->of.hash)) {
        confine(o, &credential->as_credential);
        return;
    }
    o->verdict = ING_OWNED_REVOKED;
    o->why = PR_SLICE_LIT("The credential has been revoked");
}

static void take_tenant(struct ing_ownership *o, const struct cust_object *tenant)
{
    if (tenant != NULL && !o->of.in_file) {
        o->confined = true;
        o->pool = pr_arena_dup(&o->arena, tenant->as_tenant.pool[o->class_]);
        o->link_host = pr_arena_dup(&o->arena, tenant->as_tenant.link_host);
        o->track = tenant->as_tenant.track;
    }
    if (o->confined || o->of.in_file)
        begin_domains(o);
    else
        o->verdict = ING_OWNED_UNCONCERNED;
}

static void take_domain(struct ing_ownership *o, const struct cust_object *domain)
{
    bool is_own =
        domain != NULL && (pr_slice_eq(domain->tenant, o->of.tenant) || pr_has_word(o->of.partners, domain->tenant));
    bool is_proved = domain != NULL && domain->as_domain.state != CUST_DOMAIN_PENDING;
    if (is_own && is_proved) {
        if (o->at == 0 && o->claims[0].field == ING_FIELD_FROM)
            o->signer = o->above;
        begin_claim(o, o->at + 1);
        return;
    }
    if (is_own && o->pending.len == 0)
        o->pending = o->above;
    if (is_proved || pr_domain_labels(o->above) <= 2)
        refuse_claim(o);
    else
        o->above = pr_slice_from(o->above, pr_slice_find(o->above, '.') + 1);
}

bool ing_ownership_next(struct ing_ownership *o, enum cust_kind *ret_kind, struct pr_slice *ret_name)
{
    *ret_kind = o->asking;
    *ret_name = o->asking == CUST_CREDENTIAL ? o->of.credential : o->asking == CUST_TENANT ? o->of.tenant : o->above;
    return o->verdict == ING_OWNED_OPEN;
}

void ing_ownership_answer(struct ing_ownership *o, enum cust_answer answer, const struct cust_object *object)
{
    const struct cust_object *found = answer == CUST_FOUND ? object : NULL;
    if (answer == CUST_UNKNOWN)
        o->verdict = ING_OWNED_UNKNOWN;
    else if (o->asking == CUST_CREDENTIAL)
        take_credential(o, found);
    else if (o->asking == CUST_TENANT)
        take_tenant(o, found);
    else
        take_domain(o, found);
}
