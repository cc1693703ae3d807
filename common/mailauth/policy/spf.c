/* spf.c - the evaluation (RFC 7208 4).
 *
 *   1. Get the TXT records of the domain; exactly one must begin with v=spf1.
 *   2. Parse all of it: an error anywhere is an error of the record.
 *   3. Go through the mechanisms; the first that matches gives the result.
 *   4. If none does, evaluate the domain of redirect=, or else the result is neutral.
 *
 * include and redirect evaluate another domain. How deep that goes is bounded by the limit of look-ups, and when the
 * whole record is counted by WHOLE_MAX. */
#include "common/mailauth/policy/spf.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mailauth/policy/spf_term.h"

enum { WHOLE_MAX = 60, NAME_MAX_LEN = 253 };

const char *const pr_spf_result_names[SPF_RESULT_NR] = {
    [SPF_NONE] = "none",           [SPF_NEUTRAL] = "neutral",   [SPF_PASS] = "pass",
    [SPF_FAIL] = "fail",           [SPF_SOFTFAIL] = "softfail", [SPF_TEMPERROR] = "temperror",
    [SPF_PERMERROR] = "permerror", [SPF_PENDING] = "pending",
};

struct run {
    const struct spf_question *q;
    struct spf_answer *answer;
    bool v4;
    unsigned included; /* how many includes are being evaluated */
};

/* What a mechanism gives: matched or not, or the result that ends everything. */
enum match { MATCH_NO, MATCH_YES, MATCH_TEMPERROR, MATCH_PERMERROR, MATCH_PENDING };

static void explain(struct run *r, struct pr_slice domain, struct pr_slice term, const char *why)
{
    (void)snprintf(r->answer->why, sizeof r->answer->why, "%.*s: %.*s%s%s", (int)PR_MIN(domain.len, (size_t)100),
                   domain.ptr == NULL ? "" : domain.ptr, (int)PR_MIN(term.len, (size_t)80),
                   term.ptr == NULL ? "" : term.ptr, term.len > 0 && why[0] != '\0' ? ": " : "", why);
}

static enum match stop(struct run *r, struct pr_slice domain, struct pr_slice term, enum match m, const char *why)
{
    explain(r, domain, term, why);
    return m;
}

/* --- the DNS --- */

static bool name_ok(struct pr_slice name)
{
    size_t label = 0;
    if (name.len == 0 || name.len > NAME_MAX_LEN)
        return false;
    for (size_t i = 0; i < name.len; i++) {
        label = name.ptr[i] == '.' ? 0 : label + 1;
        if (label > MAIL_LABEL_MAX || (label == 0 && (i == 0 || name.ptr[i - 1] == '.')))
            return false;
    }
    return label > 0;
}

/* NULL: pending. A name that cannot exist is not asked for (RFC 7208 4.8). */
static const struct policy_answer *ask(const struct run *r, enum policy_type type, struct pr_slice name)
{
    static const struct policy_answer nothing = {.status = POLICY_NO_NAME};
    return name_ok(name) ? r->q->ask(r->q->data, type, name) : &nothing;
}

/* Counts a term that needs look-ups. */
static bool may_look_up(struct run *r)
{
    r->answer->lookups++;
    return r->answer->lookups <= (unsigned)(r->q->whole ? WHOLE_MAX : SPF_LOOKUPS_MAX);
}

static bool may_be_void(struct run *r, const struct policy_answer *a)
{
    r->answer->voids += a->n == 0;
    return r->q->whole || r->answer->voids <= SPF_VOIDS_MAX;
}

/* --- mechanisms --- */

static bool in_network(const struct run *r, const struct in6_addr *net, unsigned prefix4, unsigned prefix6)
{
    const uint8_t *a = r->q->client.s6_addr, *b = net->s6_addr;
    unsigned bits = r->v4 ? 96 + prefix4 : prefix6, whole = bits / 8, rest = bits % 8;
    if (r->v4 != (bool)IN6_IS_ADDR_V4MAPPED(net))
        return false;
    return memcmp(a, b, whole) == 0 && (rest == 0 || ((a[whole] ^ b[whole]) >> (8 - rest)) == 0);
}

/* Has the name an address in the network of the client? */
static enum match match_addresses(struct run *r, struct pr_slice name, const struct spf_term *t,
                                  const struct policy_answer **ret)
{
    const struct policy_answer *a = ask(r, r->v4 ? POLICY_A : POLICY_AAAA, name);
    *ret = a;
    if (a == NULL)
        return MATCH_PENDING;
    for (size_t i = 0; i < a->n; i++)
        if (in_network(r, &a->addrs[i], t->prefix4, t->prefix6))
            return MATCH_YES;
    return a->status == POLICY_FAILED ? MATCH_TEMPERROR : MATCH_NO;
}

static enum match match_a(struct run *r, struct pr_slice domain, struct pr_slice name, const struct spf_term *t)
{
    const struct policy_answer *a;
    enum match m = match_addresses(r, name, t, &a);
    if (m == MATCH_NO && !may_be_void(r, a))
        return stop(r, domain, t->text, MATCH_PERMERROR, "more than 2 names without records");
    return m == MATCH_TEMPERROR ? stop(r, name, t->text, m, "the DNS does not answer") : m;
}

static enum match match_mx(struct run *r, struct pr_slice domain, struct pr_slice name, const struct spf_term *t)
{
    const struct policy_answer *hosts = ask(r, POLICY_MX, name), *a;
    if (hosts == NULL)
        return MATCH_PENDING;
    if (hosts->status == POLICY_FAILED)
        return stop(r, name, t->text, MATCH_TEMPERROR, "the DNS does not answer");
    if (!may_be_void(r, hosts))
        return stop(r, domain, t->text, MATCH_PERMERROR, "more than 2 names without records");
    if (hosts->n > SPF_NAMES_MAX)
        return stop(r, domain, t->text, MATCH_PERMERROR, "more than 10 mail exchangers");
    for (size_t i = 0; i < hosts->n; i++) {
        enum match m = match_addresses(r, hosts->texts[i], t, &a);
        if (m == MATCH_TEMPERROR)
            return stop(r, hosts->texts[i], t->text, m, "the DNS does not answer");
        if (m != MATCH_NO)
            return m;
    }
    return MATCH_NO;
}

static const struct policy_answer *ask_pointers(const struct run *r)
{
    struct pr_buf reverse = {0};
    pr_policy_reverse(&r->q->client, &reverse);
    const struct policy_answer *names = ask(r, POLICY_PTR, pr_buf_slice(&reverse));
    pr_buf_fini(&reverse);
    return names;
}

/* RFC 7208 5.5: names that do not resolve back, and errors, do not count. */
static enum match match_ptr(struct run *r, struct pr_slice domain, struct pr_slice name, const struct spf_term *t)
{
    static const struct spf_term exact = {.prefix4 = 32, .prefix6 = 128};
    const struct policy_answer *a, *names = ask_pointers(r);
    if (names == NULL)
        return MATCH_PENDING;
    if (names->status != POLICY_FAILED && !may_be_void(r, names))
        return stop(r, domain, t->text, MATCH_PERMERROR, "more than 2 names without records");
    for (size_t i = 0; i < names->n && i < SPF_NAMES_MAX; i++) {
        if (!pr_domain_within(names->texts[i], name))
            continue;
        enum match m = match_addresses(r, names->texts[i], &exact, &a);
        if (m == MATCH_YES || m == MATCH_PENDING)
            return m;
    }
    return MATCH_NO;
}

static enum match match_exists(struct run *r, struct pr_slice domain, struct pr_slice name, const struct spf_term *t)
{
    const struct policy_answer *a = ask(r, POLICY_A, name); /* also for IPv6 clients (RFC 7208 5.7) */
    if (a == NULL)
        return MATCH_PENDING;
    if (a->status == POLICY_FAILED)
        return stop(r, name, t->text, MATCH_TEMPERROR, "the DNS does not answer");
    if (!may_be_void(r, a))
        return stop(r, domain, t->text, MATCH_PERMERROR, "more than 2 names without records");
    return a->n > 0 ? MATCH_YES : MATCH_NO;
}

/* --- names in terms --- */

/* The client's name for the macro p (RFC 7208 7.3): one that resolves back to it, best the current domain or one below.
 * False: pending. */
static bool find_name(struct run *r, struct pr_slice domain, struct pr_slice *ret)
{
    static const struct spf_term exact = {.prefix4 = 32, .prefix6 = 128};
    const struct policy_answer *a, *names = ask_pointers(r);
    enum { SAME, BELOW, OTHER, NR };
    for (int rank = SAME; names != NULL && rank < NR; rank++)
        for (size_t i = 0; i < names->n && i < SPF_NAMES_MAX; i++) {
            struct pr_slice name = names->texts[i];
            if (rank != (pr_slice_ieq(name, domain) ? SAME : pr_domain_within(name, domain) ? BELOW : OTHER))
                continue;
            enum match m = match_addresses(r, name, &exact, &a);
            if (m == MATCH_YES)
                *ret = name;
            if (m == MATCH_YES || m == MATCH_PENDING)
                return m == MATCH_YES;
        }
    return names != NULL;
}

/* Appends the text with its macros replaced. False: pending. */
static bool expand(struct run *r, struct pr_slice domain, struct pr_slice text, struct pr_buf *out)
{
    struct spf_macros m = {.q = r->q, .domain = domain};
    if (!r->q->whole && pr_spf_needs_name(text) && !find_name(r, domain, &m.name))
        return false;
    pr_spf_expand(&m, text, out);
    return true;
}

/* The domain of a term, or the current one. A long name loses labels on its left (RFC 7208 7.3). False: pending. */
static bool target(struct run *r, struct pr_slice domain, struct pr_slice spec, struct pr_buf *room,
                   struct pr_slice *ret)
{
    *ret = domain;
    if (spec.len == 0)
        return true;
    if (!expand(r, domain, spec, room))
        return false;
    struct pr_slice name = pr_buf_slice(room), rest;
    if (name.len > 0 && name.ptr[name.len - 1] == '.')
        name.len--;
    while (name.len > NAME_MAX_LEN) {
        (void)pr_slice_cut(name, '.', &rest);
        name = rest;
    }
    *ret = name;
    return true;
}

/* --- include and the choice of a mechanism --- */

static enum spf_result check_domain(struct run *r, struct pr_slice domain);

/* RFC 7208 5.2 */
static enum match match_include(struct run *r, struct pr_slice domain, struct pr_slice name, const struct spf_term *t)
{
    static const enum match gives[SPF_RESULT_NR] = {
        [SPF_NONE] = MATCH_PERMERROR,
        [SPF_NEUTRAL] = MATCH_NO,
        [SPF_PASS] = MATCH_YES,
        [SPF_FAIL] = MATCH_NO,
        [SPF_SOFTFAIL] = MATCH_NO,
        [SPF_TEMPERROR] = MATCH_TEMPERROR,
        [SPF_PERMERROR] = MATCH_PERMERROR,
        [SPF_PENDING] = MATCH_PENDING,
    };
    r->included++;
    enum spf_result result = check_domain(r, name);
    r->included--;
    if (result == SPF_NONE)
        explain(r, domain, t->text, "that domain has no SPF record");
    return gives[result];
}

/* Does the name depend on the message or the client? Then it says nothing about the record as a whole. */
static bool varies(const struct spf_term *t)
{
    for (size_t i = 0; i + 2 < t->domain.len; i++)
        if (t->domain.ptr[i] == '%' && t->domain.ptr[i + 1] == '{' &&
            strchr("do", pr_lower(t->domain.ptr[i + 2])) == NULL)
            return true;
    return t->kind == SPF_PTR;
}

static bool is_assumed(const struct run *r, enum spf_kind kind, struct pr_slice name)
{
    struct pr_slice rest = r->q->assumed;
    struct spf_term t;
    const char *why;
    return rest.len > 0 && pr_spf_term_next(&rest, &t, &why) && t.kind == kind && pr_slice_ieq(t.domain, name);
}

static enum match match_term(struct run *r, struct pr_slice domain, const struct spf_term *t)
{
    static enum match (*const look_up[])(struct run *, struct pr_slice, struct pr_slice, const struct spf_term *) = {
        [SPF_INCLUDE] = match_include, [SPF_A] = match_a,           [SPF_MX] = match_mx,
        [SPF_PTR] = match_ptr,         [SPF_EXISTS] = match_exists,
    };
    if (t->kind == SPF_ALL)
        return MATCH_YES;
    if (t->kind == SPF_IP4 || t->kind == SPF_IP6)
        return !r->q->whole && in_network(r, &t->net, t->prefix4, t->prefix6) ? MATCH_YES : MATCH_NO;
    if (!may_look_up(r))
        return stop(r, domain, t->text, MATCH_PERMERROR, "more than 10 look-ups");
    if (r->q->whole && varies(t))
        return MATCH_NO;
    struct pr_buf room = {0};
    struct pr_slice name;
    enum match m = target(r, domain, t->domain, &room, &name) ? look_up[t->kind](r, domain, name, t) : MATCH_PENDING;
    if (m == MATCH_NO && is_assumed(r, t->kind, name))
        m = MATCH_YES;
    pr_buf_fini(&room);
    return m == MATCH_YES && r->q->whole ? MATCH_NO : m;
}

/* --- records --- */

bool pr_spf_is_record(struct pr_slice text)
{
    struct pr_slice version = PR_SLICE_LIT("v=spf1");
    return pr_slice_istarts(text, version) && (text.len == version.len || text.ptr[version.len] == ' ');
}

/* Sets *ret_terms to what follows the version of the only record. SPF_PASS: there is one. */
static enum spf_result find_record(struct run *r, struct pr_slice domain, struct pr_slice *ret_terms)
{
    const struct policy_answer *a = ask(r, POLICY_TXT, domain);
    size_t n = 0;
    if (a == NULL)
        return SPF_PENDING;
    if (a->status == POLICY_FAILED) {
        explain(r, domain, (struct pr_slice){0}, "the DNS does not answer");
        return SPF_TEMPERROR;
    }
    for (size_t i = 0; i < a->n; i++)
        if (pr_spf_is_record(a->texts[i])) {
            *ret_terms = pr_slice_from(a->texts[i], strlen("v=spf1"));
            n++;
        }
    if (n > 1)
        explain(r, domain, (struct pr_slice){0}, "several SPF records");
    return n == 0 ? SPF_NONE : n > 1 ? SPF_PERMERROR : SPF_PASS;
}

/* Checks the syntax of all terms, and finds redirect= and exp=. */
static bool check_terms(struct run *r, struct pr_slice domain, struct pr_slice terms, struct spf_term *ret_redirect,
                        struct spf_term *ret_exp)
{
    struct spf_term t = {0};
    const char *why;
    unsigned redirects = 0, explanations = 0;
    *ret_redirect = *ret_exp = (struct spf_term){0};
    while (pr_spf_term_next(&terms, &t, &why)) {
        redirects += t.kind == SPF_REDIRECT;
        explanations += t.kind == SPF_EXP;
        if (t.kind == SPF_REDIRECT)
            *ret_redirect = t;
        if (t.kind == SPF_EXP)
            *ret_exp = t;
        if (redirects > 1 || explanations > 1) {
            explain(r, domain, t.text, "only one of these may be there");
            return false;
        }
    }
    if (why != NULL)
        explain(r, domain, t.text, why);
    return why == NULL;
}

static enum spf_result follow(struct run *r, struct pr_slice domain, const struct spf_term *redirect)
{
    struct pr_buf room = {0};
    struct pr_slice name = {0};
    enum spf_result result = SPF_PERMERROR;
    if (r->q->whole && varies(redirect))
        result = may_look_up(r) ? SPF_NEUTRAL : SPF_PERMERROR;
    else if (may_look_up(r))
        result = target(r, domain, redirect->domain, &room, &name) ? check_domain(r, name) : SPF_PENDING;
    else
        explain(r, domain, redirect->text, "more than 10 look-ups");
    if ((result == SPF_NEUTRAL || result == SPF_FAIL || result == SPF_SOFTFAIL) && is_assumed(r, SPF_INCLUDE, name))
        result = SPF_PASS;
    if (result == SPF_NONE) {
        explain(r, domain, redirect->text, "that domain has no SPF record");
        result = SPF_PERMERROR;
    }
    pr_buf_fini(&room);
    return result;
}

/* Keeps the term that leads to an error, unless it is in another domain's record. */
static enum spf_result blame(struct run *r, struct pr_slice domain, struct pr_slice term, enum spf_result result)
{
    if (result == SPF_PERMERROR && domain.ptr == r->q->domain.ptr && term.len < sizeof r->answer->wrong) {
        memcpy(r->answer->wrong, term.ptr, term.len);
        r->answer->wrong[term.len] = '\0';
    }
    return result;
}

/* RFC 7208 6.2: the text at the name in exp=. Whatever is wrong with it means that there is none; only an answer that
 * is still to come changes the result. */
static enum spf_result fetch_explanation(struct run *r, struct pr_slice domain, const struct spf_term *exp)
{
    struct pr_buf room = {0}, text = {0};
    struct pr_slice name;
    const struct policy_answer *a = NULL;
    bool known = target(r, domain, exp->domain, &room, &name) && (a = ask(r, POLICY_TXT, name)) != NULL;
    if (known && a->n == 1 && pr_spf_explanation_ok(a->texts[0]))
        known = expand(r, domain, a->texts[0], &text);
    /* The macros l and h can be anything that the client has said. */
    for (size_t i = 0; known && i < text.len && i + 1 < sizeof r->answer->explanation; i++)
        r->answer->explanation[i] = text.ptr[i] >= ' ' && text.ptr[i] <= '~' ? text.ptr[i] : '?';
    pr_buf_fini(&room);
    pr_buf_fini(&text);
    return known ? SPF_FAIL : SPF_PENDING;
}

static enum spf_result check_domain(struct run *r, struct pr_slice domain)
{
    static const enum spf_result ends[] = {
        [MATCH_TEMPERROR] = SPF_TEMPERROR, [MATCH_PERMERROR] = SPF_PERMERROR, [MATCH_PENDING] = SPF_PENDING};
    struct pr_slice terms;
    struct spf_term t, redirect, exp;
    const char *why;
    enum spf_result found = find_record(r, domain, &terms);
    if (found != SPF_PASS)
        return found;
    if (!check_terms(r, domain, terms, &redirect, &exp))
        return SPF_PERMERROR;
    while (pr_spf_term_next(&terms, &t, &why)) {
        enum match m = t.kind >= SPF_REDIRECT ? MATCH_NO : match_term(r, domain, &t);
        if (m == MATCH_YES)
            explain(r, domain, t.text, "");
        if (m == MATCH_YES && t.result == SPF_FAIL && exp.text.len > 0 && r->q->explain && r->included == 0)
            return fetch_explanation(r, domain, &exp);
        if (m != MATCH_NO)
            return m == MATCH_YES ? t.result : blame(r, domain, t.text, ends[m]);
    }
    return redirect.text.len > 0 ? blame(r, domain, redirect.text, follow(r, domain, &redirect)) : SPF_NEUTRAL;
}

void pr_spf_check(const struct spf_question *q, struct spf_answer *ret)
{
    struct run r = {.q = q, .answer = ret, .v4 = IN6_IS_ADDR_V4MAPPED(&q->client)};
    *ret = (struct spf_answer){.result = SPF_NONE};
    /* RFC 7208 4.3: a name of one label is nobody's mail domain. */
    if (name_ok(q->domain) && pr_slice_find(q->domain, '.') != SIZE_MAX)
        ret->result = check_domain(&r, q->domain);
}
