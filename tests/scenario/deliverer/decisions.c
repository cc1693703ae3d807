/* decisions.c - lines about what follows from replies, and from what hosts publish about TLS.
 *
 * Setting up:
 *   rule NAME ABOUT THEN [DURATION [MESSAGES_PER_MINUTE]] | rule none     applies to the replies that follow
 *   class defers|dead|none               of their words
 *   names ID NAME=VALUE...               domain, source, tenant, campaign, author, signer, path; submitted, verp
 *   evidence THRESHOLD DOMAINS           what a back-off needs
 * Events:
 *   REPLY ID STAGE CODE TEXT             decides the first open recipient; CODE 0: the connection was lost
 *   RETRY ID | LATER DURATION | OTHER ID replied|gone
 * Expected:
 *   BACKOFF ID none|ABOUT NAME           ends the attempt: weighs the evidence, and starts the back-off
 *   WAITS ID no|DURATION [REASON] | SITE ID ok|failed|untouched | AGAIN ID DURATION | OTHER ID yes|no
 *   PUBLISHED MODE [FACT...] => POLICY MODE RESULT [testing] [proven] [unsure] [left_out] [binds] */
#include "deliverer/core/results/judgement.h"
#include "deliverer/core/tls_choice.h"
#include "script.h"

#define ONE_OF(r, s, names) one_of(r, s, names, PR_ARRAY_LEN(names))
#define DESTINATION PR_SLICE_LIT("provider")

static unsigned one_of(const struct run *r, struct pr_slice s, const char *const *names, size_t n)
{
    for (unsigned i = 0; i < n; i++)
        if (pr_slice_eq_str(s, names[i]))
            return i;
    fail(r, "unknown word", s);
    return 0;
}

static struct letter *attempt(struct run *r, struct pr_slice *rest)
{
    struct letter *m = letter(r, word(rest));
    if (m->mail.results == NULL)
        dlv_mail_init(&m->mail, &m->envelope, &m->group, &r->arena);
    m->names.destination = DESTINATION;
    return m;
}

static void on_rule(struct run *r, struct pr_slice rest)
{
    static const char *const abouts[] = {"recipient", "message", "sender", "source",  "site",
                                         "tenant",    "dkim",    "domain", "campaign"};
    static const char *const thens[] = {"retry", "wait", "bounce", "hold", "slow", "alert", "other_source"};
    r->rule = (struct dlv_rule){.rate_per_ms = 60000};
    if (pr_slice_eq_str(rest, "none"))
        return;
    r->rule.name = word(&rest);
    r->rule.about = (enum pr_reply_about)ONE_OF(r, word(&rest), abouts);
    r->rule.then = (enum pr_reply_then)ONE_OF(r, word(&rest), thens);
    r->rule.for_ms = rest.len > 0 ? duration(r, word(&rest)) : 0;
    r->rule.rate_count = rest.len > 0 ? number(r, rest) : 0;
}

static void on_class(struct run *r, struct pr_slice rest) { r->class_ = rest; }

static void on_evidence(struct run *r, struct pr_slice rest)
{
    r->threshold = (unsigned)number(r, word(&rest));
    r->domains = (unsigned)number(r, rest);
}

static void on_names(struct run *r, struct pr_slice rest)
{
    static const char *const keys[] = {"domain", "source", "tenant", "campaign", "author", "path"};
    struct letter *m = letter(r, word(&rest));
    struct pr_slice *fields[] = {&m->group.domain,      &m->names.source, &m->envelope.tenant,
                                 &m->envelope.campaign, &m->names.author, &m->names.path};
    while (rest.len > 0) {
        struct pr_slice value, name = pr_slice_cut(word(&rest), '=', &value);
        if (pr_slice_eq_str(name, "submitted"))
            m->envelope.submitted = true;
        else if (pr_slice_eq_str(name, "verp"))
            m->envelope.verp = true;
        else if (pr_slice_eq_str(name, "signer"))
            dlv_names_add_signer(&m->names, value, &r->arena);
        else
            *fields[ONE_OF(r, name, keys)] = value;
    }
}

/* The domain that a reply names is written in brackets. */
static void on_reply(struct run *r, struct pr_slice rest)
{
    struct dlv_mail *m = &attempt(r, &rest)->mail;
    enum mail_stage stage = (enum mail_stage)ONE_OF(r, word(&rest), pr_mail_stage_names);
    uint16_t code = (uint16_t)number(r, word(&rest));
    enum mail_outcome lost = stage == MAIL_STAGE_BODY ? MAIL_OUTCOME_UNKNOWN : MAIL_OUTCOME_TEMP;
    struct dlv_verdict v = code == 0 ? dlv_verdict_own(lost, MAIL_SCOPE_SITE, stage, "4.4.2", "lost")
                                     : dlv_verdict_make(stage, code, rest);
    size_t i = 0;
    if (code >= 400 && dlv_refusal_needs_class(&v))
        dlv_refusal_class(&v, pr_slice_eq_str(r->class_, "dead"), pr_slice_eq_str(r->class_, "defers"));
    if (code >= 400 && r->rule.name.len > 0 && dlv_refusal_rule(&v, &r->rule)) {
        (void)pr_slice_cut(rest, '[', &rest);
        v.named = pr_slice_cut(rest, ']', &rest);
    }
    while (i < m->group->n_rcpts && !dlv_mail_open(m, i))
        i++;
    if (i == m->group->n_rcpts)
        fail(r, "no recipient is open", rest);
    dlv_mail_decide(m, i, &v, dlv_verdict_diagnostic(&v, m->arena));
}

static void on_retry(struct run *r, struct pr_slice rest)
{
    letter(r, rest)->mail = (struct dlv_mail){.results = NULL};
    letter(r, rest)->judged.results = NULL;
}
static void on_later(struct run *r, struct pr_slice rest) { r->now = pr_mono_add(r->now, duration(r, rest)); }

/* An attempt is judged once, when the first line asks for it. */
static const struct dlv_judgement *judged(struct run *r, struct letter *m)
{
    static const struct refusal_facts about_mail[RCPTS] = {{.about_mail = true}};
    const struct dlv_trait_names names = {{[TRAIT_DOMAIN] = m->group.domain, [TRAIT_SENDER] = m->envelope.sender}};
    struct dlv_attempt a = {
        &m->mail,          about_mail,          r->rule, m->names, dlv_traits_hash(&names), 1, .started = r->now,
        .hop = DLV_HOP_MX, .many_domains = true};
    a.rule.threshold = r->threshold;
    a.rule.domains = r->domains;
    a.traits.of[TRAIT_MESSAGE] = pr_hash_u64((uint64_t)(m - r->mails) + 1);
    if (m->judged.results == NULL)
        m->judged = dlv_judge(&a, &r->record, r->now);
    m->mail.scope = m->judged.scope;
    return &m->judged;
}

static void on_backoff(struct run *r, struct pr_slice rest)
{
    const struct dlv_backoff *b = &judged(r, attempt(r, &rest))->backoff;
    pr_mono until;
    match(r, "back-off", word(&rest), pr_slice_str(b->for_ms == 0 ? "none" : pr_mail_silences[b->of.about]));
    match(r, "name", rest, b->of.name);
    if (b->for_ms > 0)
        (void)dlv_backoff_note(&r->quiet, b, r->now, &until);
}

static void on_waits(struct run *r, struct pr_slice rest)
{
    struct letter *m = attempt(r, &rest);
    struct pr_slice want = word(&rest);
    struct pr_buf why = {0};
    uint64_t ms = 0;
    bool waits = dlv_backoff_find(&r->quiet, &m->mail, &m->names, DLV_LOOK_GOES, r->now, &ms, &why);
    if (pr_slice_eq_str(want, "no") ? waits : ms != duration(r, want))
        fail(r, waits ? "it waits" : "it does not wait", pr_buf_slice(&why));
    match(r, "reason", rest, pr_buf_slice(&why));
    pr_buf_fini(&why);
}

static void on_site(struct run *r, struct pr_slice rest)
{
    static const char *const names[] = {"ok", "failed", "untouched"};
    enum dlv_site site = judged(r, attempt(r, &rest))->site;
    match(r, "site", rest, pr_slice_str(names[site]));
}

static void on_again(struct run *r, struct pr_slice rest)
{
    uint64_t ms = judged(r, attempt(r, &rest))->again_ms;
    if (ms != duration(r, rest))
        fail(r, "another pause than", rest);
}

static void on_other(struct run *r, struct pr_slice rest)
{
    struct dlv_mail *m = &attempt(r, &rest)->mail;
    const struct dlv_target first = {address(r, PR_SLICE_LIT("192.0.2.1")), 25, 0};
    if (pr_slice_eq_str(rest, "replied")) {
        dlv_first_answer_compare(&r->first, m, &r->habits, r->now);
    } else if (pr_slice_eq_str(rest, "gone")) {
        dlv_first_answer_restore(&r->first, m);
    } else {
        bool tried = dlv_first_answer_keep(m, &r->habits, &first, r->now, &r->first);
        match(r, "another host", rest, pr_slice_str(tried ? "yes" : "no"));
        if (tried)
            dlv_first_answer_reopen(m);
    }
}

static void add_fact(const struct run *r, struct pr_slice text, struct dlv_tls_facts *f)
{
    static const char *const tlsa[] = {"unsigned", "absent", "failed", "unusable", "usable"};
    static const char *const sts[] = {"absent", "found", "broken", "unknown"}, *const modes[] = {"none", "testing",
                                                                                                 "enforce"};
    static const char *const flags[] = {"mx_secure", "named", "dns_failed"};
    bool *fields[] = {&f->mx_secure, &f->names_host, &f->dns_failed};
    struct pr_slice value, name = pr_slice_cut(text, '=', &value);
    if (pr_slice_eq_str(name, "tlsa")) {
        f->tlsa = (enum dlv_tlsa_state)ONE_OF(r, value, tlsa);
    } else if (pr_slice_eq_str(name, "sts")) {
        f->sts_asked = true;
        f->sts = (enum dlv_sts_state)ONE_OF(r, value, sts);
    } else if (pr_slice_eq_str(name, "policy")) {
        f->sts_mode = (enum pr_sts_mode)ONE_OF(r, value, modes);
    } else {
        *fields[ONE_OF(r, name, flags)] = true;
    }
}

static void on_published(struct run *r, struct pr_slice rest)
{
    static const char *const modes[] = {"none", "opportunistic", "dane", "required", "verified", "dane-only"};
    static const char *const policies[] = {"-", "dane", "mta-sts"};
    struct dlv_tls_facts f = {.mode = (enum pr_tls_mode)ONE_OF(r, word(&rest), modes),
                              .fault = PR_TLSRPT_STS_FETCH_ERROR};
    struct pr_buf have = {0};
    for (struct pr_slice fact = word(&rest); !pr_slice_eq_str(fact, "=>"); fact = word(&rest))
        add_fact(r, fact, &f);
    struct dlv_tls_choice c = dlv_tls_choose(&f);
    pr_buf_printf(&have, "%s %s %s%s%s%s%s%s", policies[c.by], modes[c.mode], pr_tlsrpt_result_names[c.fault],
                  c.testing ? " testing" : "", c.host_proven ? " proven" : "", c.unsure ? " unsure" : "",
                  c.left_out ? " left_out" : "", dlv_tls_binds(&f) ? " binds" : "");
    match(r, "choice", rest, pr_buf_slice(&have));
    pr_buf_fini(&have);
}

bool on_decision(struct run *r, struct pr_slice line)
{
    static const struct {
        const char *name;
        void (*run)(struct run *r, struct pr_slice rest);
    } verbs[] = {{"rule", on_rule},          {"class", on_class}, {"names", on_names}, {"evidence", on_evidence},
                 {"REPLY", on_reply},        {"RETRY", on_retry}, {"LATER", on_later}, {"BACKOFF", on_backoff},
                 {"WAITS", on_waits},        {"SITE", on_site},   {"AGAIN", on_again}, {"OTHER", on_other},
                 {"PUBLISHED", on_published}};
    struct pr_slice verb = word(&line);
    for (size_t i = 0; i < PR_ARRAY_LEN(verbs); i++)
        if (pr_slice_eq_str(verb, verbs[i].name)) {
            verbs[i].run(r, line);
            return true;
        }
    return false;
}
