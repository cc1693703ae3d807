/* sender_records.c - SPF, DKIM and DMARC. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mailauth/dkim/tags.h"
#include "common/mailauth/dkim/verify.h"
#include "common/mailauth/policy/dmarc.h"
#include "common/mailauth/policy/spf.h"
#include "common/delivery/sender/sender_internal.h"

enum { NAMED_MAX = 5 }; /* addresses in a text */

static struct sender_finding *latest(const struct sender_run *r) { return &r->out->findings[r->out->n - 1]; }

/* --- SPF --- */

struct spf_check {
    struct pr_slice records[3]; /* ours or nothing, and two published ones, as a third changes nothing */
    size_t n;
    struct in6_addr *missing; /* sources that do not pass */
    size_t n_missing, n_covered;
    const char *covered;
    struct pr_buf text; /* names them */
    struct pr_buf line; /* the record that would be right */
    const char *value;  /* of that record */
    bool silent;
    bool has_ours; /* it leads to the terms that we ask for */
    bool loop; /* it includes itself, perhaps by way of others */
};

static void ask_spf(struct sender_run *r, const struct sender_source *s, struct spf_answer *ret)
{
    struct spf_question q = {.domain = r->f->domain, .ask = pr_sender_ask, .data = r, .whole = s == NULL};
    q.client = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    if (s != NULL) {
        q.client = s->addr;
        q.helo = pr_slice_str(s->ehlo);
    }
    pr_spf_check(&q, ret);
}

static enum spf_result ask_with_our_terms(struct sender_run *r)
{
    struct spf_question q = {.domain = r->f->domain, .ask = pr_sender_ask, .data = r, .assumed = r->f->spf_terms};
    struct spf_answer a;
    q.client = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    pr_spf_check(&q, &a);
    return a.result;
}

static void find_missing(struct sender_run *r, struct spf_check *s)
{
    const struct sender_facts *f = r->f;
    struct spf_answer a;
    s->missing = pr_calloc(f->n_sources + 1, sizeof *s->missing);
    for (size_t i = 0; i < f->n_sources && f->relay == NULL; i++) {
        if (f->sources[i].private)
            continue;
        ask_spf(r, &f->sources[i], &a);
        s->silent = s->silent || a.result == SPF_TEMPERROR;
        if (a.result == SPF_PASS && s->n_covered++ == 0)
            s->covered = f->sources[i].address;
        if (a.result == SPF_PASS || a.result == SPF_TEMPERROR)
            continue;
        if (s->n_missing < NAMED_MAX)
            pr_buf_printf(&s->text, "%s%s (%s)", s->n_missing == 0 ? "" : ", ", f->sources[i].address, pr_spf_result_names[a.result]);
        s->missing[s->n_missing++] = f->sources[i].addr;
    }
    if (s->n_missing > NAMED_MAX)
        pr_buf_printf(&s->text, " and %zu more", s->n_missing - NAMED_MAX);
    if (f->spf_terms.len > 0 && (s->n_missing > 0 || s->n_covered == 0)) {
        enum spf_result result = ask_with_our_terms(r);
        s->has_ours = result == SPF_PASS;
        s->silent = s->silent || result == SPF_TEMPERROR;
    }
}

/* `without`: the term that makes the present record invalid, or "" */
static void propose(struct sender_run *r, struct spf_check *s, const char *without)
{
    const struct policy_answer *txt = pr_sender_ask(r, POLICY_TXT, r->f->domain);
    struct pr_buf record = {0}, name = {0};
    for (size_t i = 0; i < txt->n; i++)
        if (pr_spf_is_record(txt->texts[i]) && s->n < PR_ARRAY_LEN(s->records) - 1)
            s->records[++s->n] = txt->texts[i];
    const struct sender_facts *f = r->f;
    bool stored = f->spf_terms.len > 0, first = s->n == 0 && !stored && f->first_spf != NULL;
    bool by_name = !stored && f->relay == NULL && s->n_missing + s->n_covered == 0; /* no address is known */
    for (size_t i = 0; first && i < s->n_missing; i++)
        first = pr_sender_leads_back(r, pr_slice_str(f->hostname), &s->missing[i]) > 0;
    s->records[0] = pr_slice_str(first ? f->first_spf : "");
    if (stored)
        s->records[0] = pr_arena_format(&r->out->arena, "v=spf1 %.*s", PR_SLICE_ARG(f->spf_terms));
    else if (by_name && !first)
        s->records[0] = pr_arena_format(&r->out->arena, "v=spf1 a:%s", f->ehlo);
    (void)pr_spf_mend(s->records, s->n + 1, s->missing, first || stored ? 0 : s->n_missing, pr_slice_str(without),
                      &record);
    pr_buf_add(&name, f->domain);
    if (record.len > strlen("v=spf1 ~all")) { /* which would allow nobody */
        s->value = pr_arena_cstr(&r->out->arena, pr_buf_slice(&record));
        pr_sender_txt_line(pr_buf_cstr(&name), pr_buf_slice(&record), &s->line);
        (void)pr_buf_cstr(&s->line);
    }
    pr_buf_fini(&record);
    pr_buf_fini(&name);
}

/* Reports an invalid record; false: there is a valid one. */
static bool report_invalid(struct sender_run *r, const struct spf_check *s, const struct spf_answer *whole)
{
    if (whole->result == SPF_TEMPERROR)
        pr_sender_silent(r, SENDER_SPF, r->f->domain);
    else if (whole->result == SPF_NONE)
        pr_sender_find(r, SENDER_SPF, SENDER_BAD,
                       s->value == NULL ? "publish the one that the operator of your relay names"
                                        : "publish one; add what else sends for you",
                       s->line.ptr, "no SPF record");
    else if (s->n > 1)
        pr_sender_find(r, SENDER_SPF, SENDER_BAD, "publish one instead of them", s->line.ptr, "several SPF records, so all are ignored");
    else if (whole->result == SPF_PERMERROR && s->loop)
        pr_sender_find(r, SENDER_SPF, SENDER_BAD, "publish the record without that term", s->line.ptr, "it includes itself by %s", whole->wrong);
    else if (whole->result == SPF_PERMERROR)
        pr_sender_find(r, SENDER_SPF, SENDER_BAD, "correct it, or publish the record without that term", s->line.ptr, "%s", whole->why);
    else
        return false;
    latest(r)->absent = whole->result == SPF_NONE;
    return true;
}

static void report_limits(struct sender_run *r, const struct spf_answer *whole)
{
    if (whole->lookups > SPF_LOOKUPS_MAX)
        pr_sender_find(r, SENDER_SPF, SENDER_BAD,
                       "replace include, a and mx by the addresses behind them (ip4, ip6), or remove services that no "
                       "longer send for you",
                       NULL, "needs %u look-ups: receivers stop after %d (RFC 7208 4.6.4)", whole->lookups, SPF_LOOKUPS_MAX);
    else if (whole->voids > SPF_VOIDS_MAX)
        pr_sender_find(r, SENDER_SPF, SENDER_BAD, "remove the terms whose names have no records", NULL,
                       "%u of its names have no records: receivers stop after %d (RFC 7208 4.6.4)", whole->voids, SPF_VOIDS_MAX);
    else if (whole->result == SPF_PASS)
        pr_sender_find(r, SENDER_SPF, SENDER_WARNING, "end the record with ~all or -all", NULL,
                       "lets everybody send as this domain (%s)", whole->why);
    else
        pr_sender_find(r, SENDER_SPF, SENDER_GOOD, NULL, NULL, "valid, %u of %d look-ups", whole->lookups, SPF_LOOKUPS_MAX);
}

static void report_coverage(struct sender_run *r, const struct spf_check *s)
{
    static const char anew[] = "publish a new record instead of the present one";
    struct pr_slice terms = r->f->spf_terms;
    if (s->n_missing > 0 && s->has_ours)
        pr_sender_find(r, SENDER_COVERED, SENDER_BAD, "add the sources to the record that customers include", NULL,
                       "does not cover %s, although it has %.*s: tell the operator of the service", s->text.ptr, PR_SLICE_ARG(terms));
    else if (s->n_missing > 0 && terms.len == 0)
        pr_sender_find(r, SENDER_COVERED, SENDER_BAD, anew, s->line.ptr, "does not cover %s", s->text.ptr);
    else if (s->n_missing == 0 && s->silent)
        pr_sender_silent(r, SENDER_COVERED, r->f->domain);
    else if (s->n_missing == 0 && s->n_covered > 0)
        pr_sender_find(r, SENDER_COVERED, SENDER_GOOD, NULL, NULL, "covers %s%s", s->n_covered == 1 ? "" : "all sources, like ", s->covered);
    else if (terms.len > 0 && !s->has_ours)
        pr_sender_find(r, SENDER_COVERED, SENDER_BAD, anew, s->line.ptr, "the SPF record lacks %.*s", PR_SLICE_ARG(terms));
}

void pr_sender_check_spf(struct sender_run *r)
{
    struct spf_check s = {0};
    struct spf_answer whole;
    size_t before = r->out->n;
    ask_spf(r, NULL, &whole);
    s.loop = r->own_txt > 1;
    find_missing(r, &s);
    propose(r, &s, whole.wrong);
    /* Receivers stop at the first match, so a fault behind our terms concerns only a customer's other senders. */
    bool passes = r->f->spf_terms.len > 0 && s.n_missing == 0 && !s.silent && (s.n_covered > 0 || s.has_ours);
    bool valid = !report_invalid(r, &s, &whole);
    if (valid)
        report_limits(r, &whole);
    if (passes && latest(r)->verdict == SENDER_BAD) {
        latest(r)->verdict = SENDER_WARNING;
        r->out->bad--;
    }
    r->out->silent -= passes && whole.result == SPF_TEMPERROR;
    if (valid)
        report_coverage(r, &s);
    for (size_t i = before; i < r->out->n; i++)
        r->out->findings[i].spf = r->out->findings[i].publish == NULL ? NULL : s.value;
    pr_free(s.missing);
    pr_buf_fini(&s.text);
    pr_buf_fini(&s.line);
}

/* --- DKIM --- */

struct signatures {
    size_t n_rsa;
    bool aligned, silent;
    const char *domain; /* d= of one that is not aligned */
};

/* Strict: the same domain. Otherwise the same organization is enough (RFC 9989 4.4). */
static void align(struct sender_run *r, const struct dmarc_found *policy, const char *signing, struct signatures *s)
{
    struct dmarc_found other;
    if (pr_slice_ieq_str(r->f->domain, signing)) {
        s->aligned = true;
        return;
    }
    s->domain = signing;
    if (policy->status == DMARC_FOUND && policy->record.strict_dkim)
        return;
    pr_dmarc_find(pr_slice_str(signing), pr_sender_ask, r, &other);
    s->silent = s->silent || other.status == DMARC_FAILED;
    s->aligned = s->aligned || pr_slice_ieq(other.organization, policy->organization);
}

static bool same_octets(struct pr_slice a, struct pr_slice b)
{
    struct pr_buf x = {0}, y = {0};
    bool same = pr_dkim_base64_decode(a, &x) == 0 && pr_dkim_base64_decode(b, &y) == 0 && pr_slice_eq(pr_buf_slice(&x), pr_buf_slice(&y));
    pr_buf_fini(&x);
    pr_buf_fini(&y);
    return same;
}

/* What is wrong with the published record; NULL: it fits the key. The owner may choose whatever does not hinder. */
static const char *compare(const struct sender_key *key, struct pr_slice published)
{
    struct dkim_signature s = {.algorithm = key->rsa ? DKIM_RSA_SHA256 : DKIM_ED25519_SHA256, .domain = pr_slice_str(key->domain)};
    struct dkim_verdict v = {.why = NULL};
    struct dkim_record *record = NULL, *ours = NULL;
    struct dkim_tags wanted, found;
    if (pr_dkim_tags_parse(published, &found) != 0)
        return "malformed key record";
    const struct dkim_tag *version = pr_dkim_tags_find(&found, "v"), *p = pr_dkim_tags_find(&found, "p");
    if (version != NULL && !pr_slice_eq_str(version->value, "DKIM1"))
        return "the record there is not a DKIM record; does a wildcard (*) cover the name?";
    if (p == NULL || p->value.len == 0)
        return p == NULL ? "the record has no key" : "the key is revoked";
    if (key->record[0] == '\0')
        return NULL;
    bool same = pr_dkim_tags_parse(pr_slice_str(key->record), &wanted) != 0 || same_octets(p->value, pr_dkim_tags_find(&wanted, "p")->value);
    if (pr_dkim_record_parse(published, &s, &record, &v) && !same) /* an RSA key has two encodings */
        same = pr_dkim_record_parse(pr_slice_str(key->record), &s, &ours, &v) && pr_dkim_record_same_key(record, ours);
    pr_dkim_record_free(record);
    pr_dkim_record_free(ours);
    return same ? v.why : "another key is published";
}

const char *pr_sender_key_fault(const struct sender_key *key, const struct policy_answer *txt)
{
    if (txt->status == POLICY_NO_NAME)
        return "no such name";
    if (txt->n != 1)
        return txt->n == 0 ? "no TXT record" : "several TXT records";
    return compare(key, txt->texts[0]);
}

static void check_key(struct sender_run *r, const struct sender_key *key)
{
    struct pr_buf name = {0}, line = {0};
    pr_buf_printf(&name, "%s._domainkey.%s", key->selector, key->domain);
    const struct policy_answer *a = pr_sender_ask(r, POLICY_TXT, pr_buf_slice(&name));
    const char *wrong = pr_sender_key_fault(key, a);
    if (key->record[0] != '\0')
        pr_sender_txt_line(pr_buf_cstr(&name), pr_slice_str(key->record), &line);
    if (a->status == POLICY_FAILED)
        pr_sender_silent(r, SENDER_DKIM, pr_buf_slice(&name));
    else if (wrong != NULL)
        pr_sender_find(r, SENDER_DKIM, SENDER_BAD, a->n > 1 ? "publish this one alone" : "publish it",
                       line.len == 0 ? NULL : pr_buf_cstr(&line), "%s: %s",
                       pr_buf_cstr(&name), wrong);
    else
        pr_sender_find(r, SENDER_DKIM, SENDER_GOOD, NULL, NULL, "%s is published", pr_buf_cstr(&name));
    pr_buf_fini(&name);
    pr_buf_fini(&line);
}

static void check_keys(struct sender_run *r, const struct dmarc_found *policy, struct signatures *s)
{
    const struct sender_facts *f = r->f;
    struct pr_buf advice = {0};
    for (size_t i = 0; i < f->n_keys; i++) {
        s->n_rsa += f->keys[i].rsa;
        align(r, policy, f->keys[i].domain, s);
        if (f->keys[i].record != NULL)
            check_key(r, &f->keys[i]);
        else
            pr_sender_find(r, SENDER_DKIM, SENDER_BAD, "see postrider config check", NULL, "the key %s cannot be read", f->keys[i].file);
    }
    pr_buf_printf(
        &advice,
        "make an RSA key, add it to dkim.keys and publish its record: postrider dkim new --domain %.*s --selector NAME",
        PR_SLICE_ARG(f->domain));
    if (f->n_keys == 0)
        pr_sender_find(r, SENDER_DKIM, SENDER_BAD, pr_buf_cstr(&advice), NULL, "no key of the configuration signs this domain's mail");
    else if (s->n_rsa == 0)
        pr_sender_find(r, SENDER_DKIM, SENDER_BAD, pr_buf_cstr(&advice), NULL, "only Ed25519 keys, which several providers cannot verify");
    pr_buf_fini(&advice);
}

/* --- DMARC --- */

/* Keeps what is valid in the records that are there, such as a policy and the addresses for reports. */
static void propose_policy(struct sender_run *r, struct pr_slice domain, struct pr_buf *out)
{
    struct pr_slice name = pr_arena_format(&r->out->arena, "_dmarc.%.*s", PR_SLICE_ARG(domain)),
                    policy = PR_SLICE_LIT("none");
    const struct policy_answer *txt = pr_sender_ask(r, POLICY_TXT, name);
    struct pr_buf tags = {0}, seen = {0};
    for (size_t i = 0; i < txt->n; i++)
        for (struct pr_slice rest = txt->texts[i], value; rest.len > 0;) {
            struct pr_slice tag = pr_slice_trim(pr_slice_cut(pr_slice_cut(rest, ';', &rest), '=', &value));
            value = pr_slice_trim(value);
            bool valid = pr_has_iword(PR_SLICE_LIT("p sp np"), tag)
                             ? pr_has_iword(PR_SLICE_LIT("none quarantine reject"), value)
                             : pr_has_iword(PR_SLICE_LIT("rua ruf adkim aspf fo pct psd t"), tag);
            if (!valid || value.len == 0 || pr_has_iword(pr_buf_slice(&seen), tag))
                continue;
            pr_buf_printf(&seen, "%.*s ", PR_SLICE_ARG(tag));
            if (pr_slice_ieq_str(tag, "p"))
                policy = value;
            else
                pr_buf_printf(&tags, "; %.*s=%.*s", PR_SLICE_ARG(tag), PR_SLICE_ARG(value));
        }
    pr_sender_txt_line(
        name.ptr, pr_arena_format(&r->out->arena, "v=DMARC1; p=%.*s%s", PR_SLICE_ARG(policy), pr_buf_cstr(&tags)), out);
    pr_buf_fini(&tags);
    pr_buf_fini(&seen);
}

static void report_policy(struct sender_run *r, const struct dmarc_found *f)
{
    struct pr_slice domain = r->f->domain;
    struct pr_buf line = {0};
    bool found = f->status == DMARC_FOUND;
    propose_policy(r, found ? f->at : domain, &line);
    if (f->status == DMARC_FAILED)
        pr_sender_silent(r, SENDER_DMARC, domain);
    else if (!found)
        pr_sender_find(r, SENDER_DMARC, SENDER_BAD,
                       f->status == DMARC_SEVERAL ? "publish this one alone" : "publish it", pr_buf_cstr(&line), "%s",
                       f->status == DMARC_SEVERAL ? "several DMARC records, so all are ignored" : "no DMARC record");
    else if (f->record.faulty)
        pr_sender_find(r, SENDER_DMARC, SENDER_BAD, "publish a new record instead of the present one",
                       pr_buf_cstr(&line), "the record at _dmarc.%.*s has no valid policy (p=, sp=, np=)",
                       PR_SLICE_ARG(f->at));
    else
        pr_sender_find(r, SENDER_DMARC, SENDER_GOOD, NULL, NULL, "the policy at _dmarc.%.*s is %s%s", PR_SLICE_ARG(f->at),
                       pr_dmarc_policy_names[pr_dmarc_policy(f, domain)],
                       f->record.pct_zero  ? "; pct=0 asks for the next milder treatment, which RFC 9989 writes as t=y"
                       : f->record.has_pct ? "; pct= has no meaning any more (RFC 9989)"
                                           : "");
    latest(r)->absent = f->status == DMARC_ABSENT;
    if (found && f->record.strict_dkim && r->f->spf_terms.len > 0)
        pr_sender_find(r, SENDER_DMARC, SENDER_WARNING, NULL, NULL,
                       "with strict alignment (adkim=s), each subdomain in From must be a sending domain of its own");
    pr_buf_fini(&line);
}

void pr_sender_check_dmarc(struct sender_run *r)
{
    struct dmarc_found policy;
    pr_dmarc_walk(r->f->domain, pr_sender_ask, r, &policy);
    report_policy(r, &policy);
}

void pr_sender_check_dkim_dmarc(struct sender_run *r)
{
    struct pr_slice domain = r->f->domain;
    struct dmarc_found policy;
    struct signatures s = {0};
    pr_dmarc_find(domain, pr_sender_ask, r, &policy);
    check_keys(r, &policy, &s);
    report_policy(r, &policy);
    if (s.aligned)
        pr_sender_find(r, SENDER_ALIGNMENT, SENDER_GOOD, NULL, NULL,
                       "signatures are of the same %s as From; so is SPF, if the envelope sender is of %.*s too",
                       s.domain == NULL ? "domain" : "organization", PR_SLICE_ARG(domain));
    else if (s.silent)
        pr_sender_silent(r, SENDER_ALIGNMENT, pr_slice_str(s.domain));
    else if (r->f->n_keys > 0)
        pr_sender_find(r, SENDER_ALIGNMENT, SENDER_BAD,
                       r->f->spf_terms.len > 0 ? "add it as a sending domain" : "remove signing_domain of the key, or add a key for this domain", NULL,
                       "signatures are of %s, which DMARC does not accept for %.*s", s.domain, PR_SLICE_ARG(domain));
}
