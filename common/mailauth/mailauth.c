#include "common/mailauth/mailauth.h"

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/mail/address.h"
#include "common/mail/mime/addrlist.h"
#include "common/mailauth/authres.h"

enum { HASHES_MAX = DKIM_VERIFY_MAX + 1, NAME_MAX_LEN = 253, KEYS_MAX = 4 /* tried for one signature */ };

/* One hash of the body serves all signatures with the same canonicalization and limit. */
struct body_hash {
    enum dkim_canon canon;
    uint64_t limit, octets;
    struct dkim_hash *hash; /* NULL: finished, or failed */
    bool fine;
    uint8_t digest[DKIM_HASH_LEN];
};

struct mailauth {
    struct mailauth_results results;
    struct pr_arena arena;
    struct spf_question spf;
    struct spf_answer spf_answer;
    uint64_t now_s;
    struct dkim_header header;
    struct body_hash hashes[HASHES_MAX];
    size_t n_hashes, arc_hash;
    struct pr_slice authors[MAILAUTH_AUTHORS_MAX];
    size_t n_authors;
    bool odd_from; /* beside these authors it has something else */
    bool arc_done, dmarc_done;
};

/* --- SPF --- */

struct mailauth *pr_mailauth_new(const struct mailauth_envelope *e)
{
    struct mailauth *m = pr_new(struct mailauth);
    struct mailauth_spf *spf = &m->results.spf;
    struct pr_slice sender = pr_arena_dup(&m->arena, e->sender), local = {NULL, 0},
                    helo = pr_arena_dup(&m->arena, e->helo);
    struct pr_buf ascii = {0};
    size_t at = pr_slice_rfind(sender, '@');
    /* RFC 7208 2.4: without a sender the identity is postmaster at the EHLO name. */
    spf->helo = sender.len == 0;
    spf->domain = spf->helo ? helo : at == SIZE_MAX ? pr_slice(NULL, 0) : pr_slice_from(sender, at + 1);
    if (at != SIZE_MAX)
        local = pr_slice_head(sender, at);
    if (!pr_is_ascii(spf->domain) && pr_mail_domain_ascii(spf->domain, &ascii) == 0)
        spf->domain = pr_arena_dup(&m->arena, pr_buf_slice(&ascii));
    pr_buf_fini(&ascii);
    m->now_s = e->now_s;
    m->spf = (struct spf_question){.client = e->client,
                                   .domain = spf->domain,
                                   .local = local,
                                   .helo = helo,
                                   .receiver = pr_arena_dup(&m->arena, e->receiver),
                                   .now_s = e->now_s,
                                   .explain = true};
    spf->asked = e->has_client;
    spf->result = e->has_client && pr_mail_domain_valid(spf->domain, false) ? SPF_PENDING : SPF_NONE;
    spf->why = spf->explanation = "";
    m->results.arc.why = m->results.dmarc.why = "";
    m->arc_done = m->dmarc_done = true; /* until there is a header */
    return m;
}

bool pr_mailauth_spf(struct mailauth *m, policy_ask_fn ask, void *data)
{
    struct mailauth_spf *spf = &m->results.spf;
    if (spf->result != SPF_PENDING)
        return true;
    m->spf.ask = ask;
    m->spf.data = data;
    pr_spf_check(&m->spf, &m->spf_answer);
    spf->result = m->spf_answer.result;
    spf->why = m->spf_answer.why;
    spf->explanation = m->spf_answer.explanation;
    return spf->result != SPF_PENDING;
}

/* --- header and body --- */

static size_t need_hash(struct mailauth *m, const struct dkim_signature *s)
{
    uint64_t limit = s->has_limit ? s->limit : DKIM_NO_LIMIT;
    size_t i = 0;
    while (i < m->n_hashes && (m->hashes[i].canon != s->body || m->hashes[i].limit != limit))
        i++;
    if (i < m->n_hashes)
        return i;
    struct body_hash *h = &m->hashes[m->n_hashes++];
    *h = (struct body_hash){.canon = s->body, .limit = limit};
    if (pr_dkim_hash_new(s->body, limit, &h->hash) != 0)
        h->hash = NULL;
    return i;
}

static void read_signatures(struct mailauth *m)
{
    struct mailauth_results *r = &m->results;
    for (size_t i = 0; i < m->header.n; i++) {
        if (!pr_slice_ieq_str(m->header.fields[i].name, "DKIM-Signature") || r->n_signatures++ >= DKIM_VERIFY_MAX)
            continue;
        struct mailauth_signature *s = &r->signatures[r->n_signatures - 1];
        s->done = !pr_dkim_signature_parse(&m->header.fields[i], &s->s, &s->verdict);
        if (!s->done)
            s->hash = need_hash(m, &s->s);
    }
}

static void read_arc(struct mailauth *m)
{
    struct mailauth_arc *arc = &m->results.arc;
    const char *why;
    bool fine = pr_arc_read(&m->header, &arc->chain, &why);
    m->arc_done = !fine || arc->chain.n == 0;
    arc->result = fine ? ARC_NONE : ARC_FAIL;
    arc->why = fine ? "" : why;
    if (!m->arc_done)
        m->arc_hash = need_hash(m, &arc->chain.sets[arc->chain.n - 1].message);
}

#define ODD_FROM "From has no address, or a malformed one, or too many"

/* Adds the domain of an address in From. False: there is none, or there are too many. */
static bool add_author(struct mailauth *m, struct pr_slice address)
{
    struct pr_buf domain = {0};
    size_t at = pr_slice_rfind(address, '@');
    if (at == SIZE_MAX || !pr_mail_domain_valid(pr_slice_from(address, at + 1), true))
        return false;
    pr_mail_domain_normalize(pr_slice_from(address, at + 1), &domain);
    size_t i = 0;
    while (i < m->n_authors && !pr_slice_eq(m->authors[i], pr_buf_slice(&domain)))
        i++;
    bool fine = i < MAILAUTH_AUTHORS_MAX;
    if (fine && i == m->n_authors)
        m->authors[m->n_authors++] = pr_arena_dup(&m->arena, pr_buf_slice(&domain));
    pr_buf_fini(&domain);
    return fine;
}

/* A message may have several authors, and a forged one several From fields. Readers show any of them, so each domain
 * must pass (RFC 9989 11.5), also if something malformed stands beside it. False: there is no author. */
static bool read_authors(struct mailauth *m)
{
    struct pr_buf address = {0}, name = {0};
    int rc = PR_ENOTFOUND;
    bool fine = true;
    for (size_t i = 0; i < m->header.n; i++) {
        struct pr_slice list = m->header.fields[i].value;
        if (!pr_slice_ieq_str(m->header.fields[i].name, "From"))
            continue;
        while ((rc = pr_mail_addrlist_next(&list, &address, &name)) == 0) {
            struct pr_slice a = pr_buf_slice(&address);
            bool dotted = a.len > 0 && a.ptr[a.len - 1] == '.';
            fine = add_author(m, pr_slice_head(a, a.len - dotted)) && !dotted && fine;
        }
        fine = fine && rc == PR_ENOTFOUND;
    }
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    m->odd_from = !fine;
    return m->n_authors > 0;
}

void pr_mailauth_header(struct mailauth *m, struct pr_slice header)
{
    struct mailauth_dmarc *dmarc = &m->results.dmarc;
    bool fine = pr_dkim_header_split(header, &m->header) == 0;
    if (fine) {
        read_signatures(m);
        read_arc(m);
        fine = read_authors(m);
    }
    m->dmarc_done = !fine;
    dmarc->result = fine ? DMARC_IS_NONE : DMARC_IS_PERMERROR;
    dmarc->why = fine ? "" : ODD_FROM;
}

void pr_mailauth_body(struct mailauth *m, struct pr_slice bytes)
{
    for (size_t i = 0; i < m->n_hashes; i++)
        if (m->hashes[i].hash != NULL)
            pr_dkim_hash_body(m->hashes[i].hash, bytes);
}

static void finish_hashes(struct mailauth *m)
{
    for (size_t i = 0; i < m->n_hashes; i++) {
        struct body_hash *h = &m->hashes[i];
        if (h->hash == NULL)
            continue;
        h->fine = pr_dkim_hash_finish(h->hash, h->digest, &h->octets) == 0;
        pr_dkim_hash_free(h->hash);
        h->hash = NULL;
    }
}

/* --- DKIM and ARC --- */

/* The records at the name of the signature's key. NULL: pending. */
static const struct policy_answer *fetch_keys(const struct dkim_signature *s, policy_ask_fn ask, void *data)
{
    static const struct policy_answer impossible = {.status = POLICY_NO_NAME};
    struct pr_buf name = {0};
    pr_dkim_signature_name(s, &name);
    const struct policy_answer *a = name.len > NAME_MAX_LEN ? &impossible : ask(data, POLICY_TXT, pr_buf_slice(&name));
    pr_buf_fini(&name);
    return a;
}

static struct dkim_verdict verify(const struct mailauth *m, const struct dkim_signature *s, size_t hash,
                                  const struct dkim_record *r)
{
    const struct body_hash *h = &m->hashes[hash];
    if (!h->fine)
        return (struct dkim_verdict){DKIM_TEMPERROR, "no digest could be made"};
    return pr_dkim_verify(s, r, &m->header, h->digest, h->octets, m->now_s);
}

/* Tries each record that is a key, until one verifies (RFC 6376 6.1.2). seal: its place in the ARC chain; SIZE_MAX: s
 * signs the message, whose body has this hash. *ret_key: the key that the verdict is about, or NULL; free it. */
static struct dkim_verdict try_keys(const struct mailauth *m, const struct dkim_signature *s, size_t hash, size_t seal,
                                    const struct policy_answer *a, struct dkim_record **ret_key)
{
    /* A missing key is a permanent error, a missing answer a temporary one. */
    struct dkim_verdict best = {DKIM_PERMERROR, "there is no key record"}, v;
    *ret_key = NULL;
    if (a->status == POLICY_FAILED)
        return (struct dkim_verdict){DKIM_TEMPERROR, "the DNS does not answer"};
    for (size_t i = 0, tried = 0; i < a->n && tried < KEYS_MAX; i++) {
        struct dkim_record *key = NULL;
        if (!pr_dkim_record_parse(a->texts[i], s, &key, &v)) {
            best = tried == 0 ? v : best;
            continue;
        }
        tried++;
        best = seal == SIZE_MAX ? verify(m, s, hash, key) : pr_arc_verify_seal(&m->results.arc.chain, seal, key);
        pr_dkim_record_free(*ret_key);
        *ret_key = key;
        if (best.result != DKIM_FAIL)
            break;
    }
    return best;
}

static bool judge_signature(struct mailauth *m, struct mailauth_signature *s, policy_ask_fn ask, void *data)
{
    const struct policy_answer *a = s->done ? NULL : fetch_keys(&s->s, ask, data);
    struct dkim_record *key;
    if (a == NULL)
        return s->done;
    s->done = true;
    s->verdict = try_keys(m, &s->s, s->hash, SIZE_MAX, a, &key);
    if (key != NULL) {
        s->bits = pr_dkim_record_bits(key);
        s->testing = pr_dkim_record_testing(key);
    }
    pr_dkim_record_free(key);
    return true;
}

/* Verifies the newest signature over the message (at == n) or the seal sets[at]. False: pending. */
static bool judge_arc_part(const struct mailauth *m, size_t at, policy_ask_fn ask, void *data, struct dkim_verdict *ret)
{
    const struct arc_chain *c = &m->results.arc.chain;
    const struct dkim_signature *s = at == c->n ? &c->sets[at - 1].message : &c->sets[at].seal;
    const struct policy_answer *a = fetch_keys(s, ask, data);
    struct dkim_record *key;
    if (a == NULL)
        return false;
    *ret = try_keys(m, s, m->arc_hash, at == c->n ? SIZE_MAX : at, a, &key);
    pr_dkim_record_free(key);
    return true;
}

/* RFC 8617 5.2, steps 4 to 6: from the newest to the oldest. */
static bool judge_arc(struct mailauth *m, policy_ask_fn ask, void *data)
{
    struct mailauth_arc *arc = &m->results.arc;
    struct dkim_verdict v = {DKIM_PASS, ""};
    while (!m->arc_done) {
        if (!judge_arc_part(m, arc->chain.n - arc->sealed, ask, data, &v))
            break;
        m->arc_done = v.result != DKIM_PASS || arc->sealed == arc->chain.n;
        arc->sealed++;
        arc->result = v.result == DKIM_PASS ? ARC_PASS : v.result == DKIM_TEMPERROR ? ARC_TEMPERROR : ARC_FAIL;
        arc->why = v.why;
    }
    /* Learn of all keys at once, not one after the other. */
    for (size_t i = 0; !m->arc_done && i < arc->chain.n - PR_MIN(arc->sealed, arc->chain.n); i++)
        (void)fetch_keys(&arc->chain.sets[i].seal, ask, data);
    return m->arc_done;
}

/* --- DMARC --- */

static size_t identifiers(const struct mailauth_results *r, struct dmarc_identifier ids[])
{
    size_t n = 0;
    if (r->spf.result == SPF_PASS)
        ids[n++] = (struct dmarc_identifier){r->spf.domain, false};
    for (size_t i = 0; i < r->n_signatures && i < DKIM_VERIFY_MAX; i++)
        if (r->signatures[i].done && r->signatures[i].verdict.result == DKIM_PASS)
            ids[n++] = (struct dmarc_identifier){r->signatures[i].s.domain, true};
    return n;
}

/* RFC 9989 5.3.6: without an answer from the DNS a message neither passes nor fails. Only answers of the author's own
 * organization count, so that nobody else can excuse a forgery. */
static bool may_have_passed(const struct mailauth_results *r, const struct dmarc_found *author)
{
    if (r->spf.result == SPF_TEMPERROR && pr_dmarc_may_align(author, r->spf.domain))
        return true;
    for (size_t i = 0; i < r->n_signatures && i < DKIM_VERIFY_MAX; i++)
        if (r->signatures[i].verdict.result == DKIM_TEMPERROR && pr_dmarc_may_align(author, r->signatures[i].s.domain))
            return true;
    return false;
}

/* From the least to the most serious. */
static unsigned gravity(enum dmarc_result result, enum dmarc_policy policy)
{
    static const unsigned ranks[DMARC_RESULT_NR] = {[DMARC_IS_PASS] = 0,
                                                    [DMARC_IS_NONE] = 1,
                                                    [DMARC_IS_TEMPERROR] = 2,
                                                    [DMARC_IS_FAIL] = 3,
                                                    [DMARC_IS_PENDING] = 99};
    return ranks[result] + (result == DMARC_IS_FAIL ? (unsigned)policy : 0);
}

/* The worst result of all authors counts. */
static bool judge_dmarc(struct mailauth *m, bool identified, policy_ask_fn ask, void *data)
{
    struct mailauth_dmarc *dmarc = &m->results.dmarc;
    struct dmarc_identifier ids[DKIM_VERIFY_MAX + 1];
    size_t n = identifiers(&m->results, ids);
    struct dmarc_verdict v;
    if (m->dmarc_done)
        return true;
    for (size_t i = 0; i < m->n_authors; i++) {
        pr_dmarc_check(m->authors[i], ids, n, ask, data, &v);
        if (v.result == DMARC_IS_FAIL && may_have_passed(&m->results, &v.found))
            v.result = v.found.above == DMARC_PENDING ? DMARC_IS_PENDING : DMARC_IS_TEMPERROR;
        if (i > 0 && gravity(v.result, v.policy) <= gravity(dmarc->result, dmarc->policy))
            continue;
        *dmarc = (struct mailauth_dmarc){.result = v.result,
                                         .policy = v.policy,
                                         .why = v.result == DMARC_IS_TEMPERROR ? "the DNS does not answer" : "",
                                         .author = m->authors[i]};
        if (v.result == DMARC_IS_PASS) {
            dmarc->by = ids[v.by].domain;
            dmarc->by_dkim = ids[v.by].dkim;
        }
    }
    m->dmarc_done = identified && dmarc->result != DMARC_IS_PENDING;
    if (m->odd_from && gravity(dmarc->result, dmarc->policy) <= gravity(DMARC_IS_FAIL, DMARC_NO_ACTION))
        *dmarc = (struct mailauth_dmarc){.result = DMARC_IS_PERMERROR, .why = ODD_FROM};
    dmarc->several = m->n_authors > 1;
    return m->dmarc_done;
}

bool pr_mailauth_judge(struct mailauth *m, policy_ask_fn ask, void *data)
{
    struct mailauth_results *r = &m->results;
    finish_hashes(m);
    bool identified = pr_mailauth_spf(m, ask, data);
    for (size_t i = 0; i < r->n_signatures && i < DKIM_VERIFY_MAX; i++)
        identified = judge_signature(m, &r->signatures[i], ask, data) && identified;
    bool sealed = judge_arc(m, ask, data);
    return judge_dmarc(m, identified, ask, data) && identified && sealed;
}

const struct mailauth_results *pr_mailauth_results(const struct mailauth *m) { return &m->results; }

void pr_mailauth_free(struct mailauth *m)
{
    if (m == NULL)
        return;
    for (size_t i = 0; i < DKIM_VERIFY_MAX; i++)
        pr_dkim_signature_fini(&m->results.signatures[i].s);
    for (size_t i = 0; i < m->n_hashes; i++)
        pr_dkim_hash_free(m->hashes[i].hash);
    pr_arc_fini(&m->results.arc.chain);
    pr_dkim_header_fini(&m->header);
    pr_arena_fini(&m->arena);
    pr_free(m);
}

bool pr_mailauth_vouched(const struct mailauth_results *r, const char *const *sealers, size_t n)
{
    const struct arc_chain *c = &r->arc.chain;
    if (r->arc.result != ARC_PASS)
        return false;
    for (size_t i = c->n; i-- > 0;) {
        size_t k = 0;
        while (k < n && !pr_mail_domain_match(c->sets[i].seal.domain, pr_slice_str(sealers[k])))
            k++;
        if (k == n)
            return false;
        if (pr_authres_says(pr_arc_results(&c->sets[i]), "dmarc", "pass"))
            return true;
    }
    return false;
}
