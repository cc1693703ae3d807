/* 1. Finds the domain responsible for the message: that of From, or of the envelope sender. 2. Takes the keys of the
 *    most specific entry. 3. Takes the body hash from the envelope if the ingress made it (large messages); otherwise
 *    computes it from the content. 4. Writes one field per key. If any key of a domain fails, the message counts as
 *    failed. Fields of an earlier attempt are taken instead if they were made from the same. */
#include "deliverer/shell/message/signing.h"

#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/mailauth/dkim/author.h"
#include "common/mailauth/dkim/ring.h"
#include "common/mailauth/dkim/sign.h"
#include "common/mail/address.h"
#include "common/mail/mime/signers.h"
#include "common/mailauth/seal.h"
#include "common/sys/broker.h"
#include "common/sys/clock.h"
#include "deliverer/nexthop/events.h"
#include "deliverer/shell/message/domain_keys.h"
#include "deliverer/shell/message/kept_signatures.h"

struct dlv_signing {
    atomic_uint refs;
    struct dkim_ring *ring;
    uint64_t *fingerprints; /* for each key of the ring: a hash of its public key, its selector and the plan */
    struct dkim_plan plan;
    struct dkim_plan arc_plan;
    char *seal_as; /* NULL: no seals */
    char *service; /* dkim.also_sign_as, or NULL */
    uint64_t plan_hash;
    char *hostname;
    struct pr_map owners; /* has "DOMAIN" and "DOMAIN TENANT" for each domain that is given to a login of a tenant */
    enum pr_dkim_by by;
    bool send_unsigned;
};

static void load_keys(struct dlv_signing *s, const struct pr_config *c, const struct dlv_signing *before, struct pr_log *log)
{
    struct dkim_ring_spec *specs = pr_calloc(c->dkim.n_keys, sizeof *specs);
    for (size_t i = 0; i < c->dkim.n_keys; i++) {
        const struct pr_conf_dkim_key *k = &c->dkim.keys[i];
        specs[i] = (struct dkim_ring_spec){
            .pattern = k->domain,
            .selector = k->selector,
            .key_file = k->key_file,
            .domain = k->signing_domain,
            .typed = k->algorithm != PR_DKIM_ANY,
            .algorithm = k->algorithm == PR_DKIM_ED25519 ? DKIM_ED25519_SHA256 : DKIM_RSA_SHA256,
        };
    }
    s->ring = pr_dkim_ring_new(specs, c->dkim.n_keys, before == NULL ? NULL : before->ring);
    pr_free(specs);
    for (size_t i = 0; i < pr_dkim_ring_count(s->ring); i++) {
        const struct dkim_ring_key *k = pr_dkim_ring_at(s->ring, i);
        if (k->key == NULL)
            pr_error(log, EV_DKIM_KEY, PR_S("domain", k->pattern), PR_S("selector", k->selector),
                     PR_S("file", k->key_file), PR_S("reason", k->why));
    }
}

static void take_fingerprints(struct dlv_signing *s)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text, "%d %d %llu", (int)s->plan.header, (int)s->plan.body, (unsigned long long)s->plan.expire_s);
    for (size_t i = 0; i < s->plan.n_names; i++)
        pr_buf_printf(&text, " %s:%d", s->plan.names[i].name, s->plan.names[i].over);
    uint64_t plan = s->plan_hash = pr_hash(pr_buf_slice(&text), 0);
    s->fingerprints = pr_calloc(pr_dkim_ring_count(s->ring), sizeof *s->fingerprints);
    for (size_t i = 0; i < pr_dkim_ring_count(s->ring); i++) {
        const struct dkim_ring_key *k = pr_dkim_ring_at(s->ring, i);
        pr_buf_clear(&text);
        pr_buf_printf(&text, "%s ", k->selector);
        bool known = k->key != NULL && pr_dkim_key_record(k->key, &text) == 0;
        s->fingerprints[i] = known ? pr_hash(pr_buf_slice(&text), plan) : pr_random_seed();
    }
    pr_buf_fini(&text);
}

/* RFC 8058 4: unsubscribe links count only if they are signed, whatever dkim.headers says. */
static void plan_signatures(struct dlv_signing *s, const struct pr_config *c)
{
    const char **names = pr_calloc(c->dkim.n_headers + 3, sizeof *names);
    size_t n = 0;
    for (; n < c->dkim.n_headers; n++)
        names[n] = c->dkim.headers[n];
    if (c->feedback.unsubscribe.url != NULL) {
        names[n++] = "List-Unsubscribe";
        names[n++] = "List-Unsubscribe-Post";
    }
    if (c->dkim.feedback_id != NULL)
        names[n++] = "Feedback-ID";
    pr_dkim_plan_init(&s->plan, names, n, (const char *const *)c->dkim.oversign, c->dkim.n_oversign);
    pr_free(names);
}

/* RFC 8617 4.1.2: it covers the author's signatures, and neither ARC fields nor Authentication-Results. */
static void plan_seals(struct dlv_signing *s, const char *domain)
{
    const char **names = pr_calloc(s->plan.n_names + 1, sizeof *names);
    size_t n = 0;
    for (size_t i = 0; i < s->plan.n_names; i++) {
        struct pr_slice name = pr_slice_str(s->plan.names[i].name);
        if (!pr_slice_istarts(name, PR_SLICE_LIT("ARC-")) && !pr_slice_ieq_str(name, "Authentication-Results"))
            names[n++] = name.ptr;
    }
    names[n++] = "DKIM-Signature";
    pr_dkim_plan_init(&s->arc_plan, names, n, NULL, 0);
    s->seal_as = pr_strdup(domain);
    pr_free(names);
}

static void note_owners(struct dlv_signing *s, const struct pr_config *c)
{
    struct pr_buf key = {0};
    pr_map_init(&s->owners, 0);
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++) {
        const struct pr_conf_login *l = &c->ingress.auth.logins[i];
        for (size_t k = 0; k < l->n_senders && l->marks.tenant != NULL; k++) {
            pr_buf_clear(&key);
            if (l->senders[k][0] != '@')
                continue;
            pr_mail_domain_normalize(pr_slice_str(l->senders[k] + 1), &key);
            (void)pr_map_put_str(&s->owners, pr_buf_slice(&key), s);
            pr_buf_printf(&key, " %s", l->marks.tenant);
            (void)pr_map_put_str(&s->owners, pr_buf_slice(&key), s);
        }
    }
    pr_buf_fini(&key);
}

struct dlv_signing *dlv_signing_new(const struct pr_config *c, const struct dlv_signing *before, struct pr_log *log)
{
    struct dlv_signing *s = pr_new(struct dlv_signing);
    atomic_init(&s->refs, 1);
    plan_signatures(s, c);
    s->plan.header = (enum dkim_canon)c->dkim.header_canon;
    s->plan.body = (enum dkim_canon)c->dkim.body_canon;
    s->plan.expire_s = c->dkim.expire_ms / 1000;
    s->by = c->dkim.by;
    s->send_unsigned = c->dkim.send_unsigned;
    if (c->dkim.forwarding.seal_as != NULL)
        plan_seals(s, c->dkim.forwarding.seal_as);
    s->service = c->dkim.also_sign_as == NULL ? NULL : pr_strdup(c->dkim.also_sign_as);
    s->hostname = pr_strdup(c->hostname);
    note_owners(s, c);
    load_keys(s, c, before, log);
    take_fingerprints(s);
    return s;
}

bool dlv_signing_is_bad(const struct dlv_signing *s)
{
    for (size_t i = 0; s != NULL && i < pr_dkim_ring_count(s->ring); i++) {
        const struct dkim_ring_key *k = pr_dkim_ring_at(s->ring, i);
        if (k->key == NULL && pr_readable(k->key_file))
            return true;
    }
    return false;
}

bool dlv_signing_loses_a_key(const struct dlv_signing *now, const struct dlv_signing *before)
{
    pr_assert(pr_dkim_ring_count(now->ring) == pr_dkim_ring_count(before->ring));
    for (size_t i = 0; i < pr_dkim_ring_count(now->ring); i++)
        if (pr_dkim_ring_at(now->ring, i)->key == NULL && pr_dkim_ring_at(before->ring, i)->key != NULL)
            return true;
    return false;
}

struct dlv_signing *dlv_signing_ref(struct dlv_signing *s)
{
    if (s != NULL)
        atomic_fetch_add_explicit(&s->refs, 1, memory_order_relaxed);
    return s;
}

void dlv_signing_unref(struct dlv_signing *s)
{
    if (s == NULL || atomic_fetch_sub_explicit(&s->refs, 1, memory_order_acq_rel) > 1)
        return;
    pr_dkim_ring_free(s->ring);
    pr_free(s->fingerprints);
    pr_dkim_plan_fini(&s->plan);
    pr_dkim_plan_fini(&s->arc_plan);
    pr_free(s->seal_as);
    pr_free(s->service);
    pr_free(s->hostname);
    pr_map_fini(&s->owners);
    pr_free(s);
}

enum dkim_canon dlv_signing_canon(const struct dlv_signing *s) { return s->plan.body; }

bool dlv_signing_may_sign(const struct dlv_signing *s, const struct dlv_domain *domain)
{
    return domain != NULL || pr_dkim_ring_count(s->ring) > 0;
}

static const struct dkim_ring_key *keys_for_exactly(const struct dlv_signing *s, struct pr_slice domain)
{
    const struct dkim_ring_key *k = pr_dkim_ring_find(s->ring, domain);
    return k != NULL && pr_slice_eq_str(domain, k->pattern) ? k : NULL;
}

bool dlv_signing_has_keys_for(const struct dlv_signing *s, struct pr_slice domain) { return keys_for_exactly(s, domain) != NULL; }

/* State of one signing. */
struct work {
    const struct dlv_signing *s;
    const struct mail_envelope *e;
    struct pr_slice content;
    bool complete, only_one;
    pr_wall now;
    struct pr_metrics *metrics;
    struct pr_buf joined; /* added fields, then the header; empty: none are added */
    struct dkim_header header;
    struct pr_buf domain; /* the responsible domain, in ASCII */
    const struct dkim_ring_key *keys;
    const struct dlv_domain *stored;     /* signs unless there are `keys` */
    const struct dkim_ring_key *service; /* sign last */
    bool withheld; /* there are keys, but not for this sender */
    enum dkim_canon canon;
    uint8_t hash[DKIM_HASH_LEN];
};

static struct dlv_signing_outcome unsigned_(enum dm_dkim result)
{
    return (struct dlv_signing_outcome){.result = result};
}

static struct dlv_signing_outcome failure(const struct work *w, enum dm_dkim result, bool lasting, const char *text)
{
    struct dlv_signing_outcome o = {.result = result, .failed = !w->s->send_unsigned || w->stored != NULL, .lasting = lasting};
    (void)snprintf(o.text, sizeof o.text, "DKIM: %s", text);
    return o;
}

static bool look_up(struct work *w, struct pr_slice domain)
{
    pr_buf_clear(&w->domain);
    if (pr_mail_domain_ascii(domain, &w->domain) == 0)
        w->keys = pr_dkim_ring_find(w->s->ring, pr_buf_slice(&w->domain));
    return w->keys != NULL;
}

static bool is_of_others(const struct work *w, struct pr_slice domain)
{
    struct pr_buf key = {0};
    pr_mail_domain_normalize(domain, &key);
    bool owned = pr_map_get_str(&w->s->owners, pr_buf_slice(&key)) != NULL;
    pr_buf_printf(&key, " %.*s", PR_SLICE_ARG(w->e->tenant));
    owned = owned && pr_map_get_str(&w->s->owners, pr_buf_slice(&key)) == NULL;
    pr_buf_fini(&key);
    return owned;
}

static bool may_use_for(const struct work *w, const struct dkim_ring_key *k, struct pr_slice domain)
{
    struct pr_slice signers = w->e->signers;
    struct pr_slice d = k->domain == NULL ? domain : pr_slice_str(k->domain);
    if (signers.len == 0 || pr_mail_signers_list(signers, domain) || pr_mail_signers_list(signers, d))
        return true;
    return pr_slice_starts(signers, PR_SLICE_LIT(MAIL_SIGNERS_NOT_OTHERS)) && !is_of_others(w, domain) && !is_of_others(w, d);
}

static void look_up_own(struct work *w, struct pr_slice domain)
{
    (void)look_up(w, domain);
    for (const struct dkim_ring_key *k = w->keys; k != NULL; k = k->next)
        if (!may_use_for(w, k, pr_buf_slice(&w->domain))) {
            w->withheld = true;
            w->keys = NULL;
        }
}

/* Written by the queue. One that was led through a listener is known by its addresses. */
static bool is_report(const struct work *w, struct pr_slice author)
{
    const struct mail_envelope *e = w->e;
    bool automatic = e->sender.len == 0 || pr_slice_istarts(e->sender, PR_SLICE_LIT("double-bounce@"));
    return pr_slice_eq_str(e->protocol, "local") || (automatic && pr_mail_domain_eq(author, pr_slice_str(w->s->hostname)));
}

/* False: neither From nor the envelope sender names a domain. */
static bool choose_keys(struct work *w)
{
    struct pr_buf author = {0};
    bool named = pr_dkim_author_domain(&w->header, &author) == 0;
    bool report = named && is_report(w, pr_buf_slice(&author));
    named = named && (report || w->s->by != PR_DKIM_BY_SENDER);
    if (named)
        look_up_own(w, pr_buf_slice(&author));
    /* Reports come from the host's name. DMARC accepts the signature of a domain above it (RFC 7489 3.1.1). */
    for (struct pr_slice above = pr_buf_slice(&author); report && w->keys == NULL && pr_slice_find(above, '.') != SIZE_MAX;) {
        above = pr_slice_from(above, pr_slice_find(above, '.') + 1);
        look_up_own(w, above);
    }
    size_t at = pr_slice_rfind(w->e->sender, '@');
    if (w->keys == NULL && w->s->by != PR_DKIM_BY_FROM && at != SIZE_MAX) {
        named = true;
        pr_buf_clear(&author);
        pr_mail_domain_normalize(pr_slice_from(w->e->sender, at + 1), &author);
        look_up_own(w, pr_buf_slice(&author));
    }
    pr_buf_fini(&author);
    return named;
}

/* Of the configuration's keys, mail of a sending domain gets only those for that domain or for names below it, and none
 * that the configuration gives to another tenant. */
static void choose_stored(struct work *w)
{
    struct pr_buf author = {0};
    if (pr_dkim_ring_count(w->s->ring) > 0 && pr_dkim_author_domain(&w->header, &author) == 0 && look_up(w, pr_buf_slice(&author))) {
        struct pr_slice pattern = pr_slice_str(w->keys->pattern), own = w->stored->name;
        bool below = pattern.len > own.len && pr_slice_iends(pattern, own) && pattern.ptr[pattern.len - own.len - 1] == '.';
        w->keys = below ? w->keys : NULL;
    }
    if (w->keys == NULL)
        w->keys = keys_for_exactly(w->s, w->stored->name);
    for (const struct dkim_ring_key *k = w->keys; k != NULL; k = k->next)
        if (is_of_others(w, pr_slice_str(k->pattern + (k->pattern[0] == '.'))) || (k->domain != NULL && is_of_others(w, pr_slice_str(k->domain))))
            w->keys = NULL;
    pr_buf_fini(&author);
}

static bool find_hash(struct work *w, size_t end)
{
    const struct mail_envelope *e = w->e;
    w->canon = w->s->plan.body;
    if (e->body_hash.len == DKIM_HASH_LEN && e->body_canon < DKIM_CANON_NR) {
        w->canon = (enum dkim_canon)e->body_canon;
        memcpy(w->hash, e->body_hash.ptr, DKIM_HASH_LEN);
        return true;
    }
    struct pr_slice body = end == SIZE_MAX ? pr_slice(NULL, 0) : pr_slice_from(w->content, end);
    return w->complete && pr_dkim_hash_of_body(w->canon, body, w->hash) == 0;
}

static struct pr_slice signing_domain(const struct work *w, const struct dkim_ring_key *k)
{
    return k->domain == NULL ? pr_buf_slice(&w->domain) : pr_slice_str(k->domain);
}

static struct dlv_signing_outcome sign_one(struct work *w, const struct dkim_signer *signer, struct pr_buf *out)
{
    if (signer->key == NULL) {
        struct dlv_signing_outcome o = failure(w, DM_DKIM_KEY, false, "");
        (void)snprintf(o.text, sizeof o.text, "DKIM: the key %.*s of %.*s cannot be used", PR_SLICE_ARG(pr_slice_head(signer->selector, 60)),
                       PR_SLICE_ARG(pr_slice_head(signer->domain, 80)));
        return o;
    }
    unsigned algorithm = pr_dkim_key_algorithm(signer->key);
    uint64_t start = pr_clock_us();
    int rc = pr_dkim_sign(&w->s->plan, w->canon, w->hash, &w->header, signer, w->now.ms / 1000, out);
    pr_metric_inc2(w->metrics, DM_DKIM_SIGNATURES, algorithm, rc == 0 ? 0 : 1);
    pr_metric_observe(w->metrics, DM_DKIM_DURATION, algorithm, 0, 0, pr_clock_us() - start);
    if (rc == PR_ETOOBIG)
        return failure(w, DM_DKIM_HEADER, true, "too many header fields to sign");
    if (rc == PR_EPARSE)
        return failure(w, DM_DKIM_HEADER, true, "the header does not begin with a field");
    return rc != 0 ? failure(w, DM_DKIM_CRYPTO, false, "the signature could not be made") : unsigned_(DM_DKIM_SIGNED);
}

static const struct dkim_ring_key *first_rsa(const struct dkim_ring_key *k)
{
    while (k != NULL && (k->key == NULL || pr_dkim_key_algorithm(k->key) != DKIM_RSA_SHA256))
        k = k->next;
    return k;
}

static struct dlv_signing_outcome sign_chain(struct work *w, const struct dkim_ring_key *k, struct pr_buf *out)
{
    struct dlv_signing_outcome o = unsigned_(DM_DKIM_SIGNED);
    if (w->only_one && first_rsa(k) != NULL) /* not all receivers verify Ed25519 */
        k = first_rsa(k);
    for (; k != NULL && o.result == DM_DKIM_SIGNED; k = w->only_one ? NULL : k->next)
        o = sign_one(w, &(struct dkim_signer){k->key, signing_domain(w, k), pr_slice_str(k->selector)}, out);
    return o;
}

/* The author's signatures come first, because some receivers look only at the first. */
static struct dlv_signing_outcome sign_all(struct work *w, struct pr_buf *out)
{
    const struct dlv_domain *d = w->keys == NULL ? w->stored : NULL;
    struct dlv_signing_outcome o =
        d == NULL ? sign_chain(w, w->keys, out) : sign_one(w, &(struct dkim_signer){d->key, d->name, d->selector}, out);
    return o.result == DM_DKIM_SIGNED ? sign_chain(w, w->service, out) : o;
}

static uint64_t cover_chain(const struct work *w, const struct dkim_ring_key *k, uint64_t h)
{
    for (; k != NULL; k = k->next)
        h = pr_hash(signing_domain(w, k), h ^ w->s->fingerprints[k - pr_dkim_ring_at(w->s->ring, 0)]);
    return h;
}

/* All that the signatures depend on, except the time. */
static uint64_t covered(const struct work *w, struct pr_slice header)
{
    uint64_t h = pr_hash(header, pr_hash(pr_slice(w->hash, sizeof w->hash), w->canon));
    if (w->keys == NULL && w->stored != NULL)
        h = pr_hash(w->stored->name, h ^ pr_hash_u64(w->stored->fingerprint) ^ w->s->plan_hash);
    return cover_chain(w, w->service, cover_chain(w, w->keys, h + w->only_one));
}

/* Why the message gets no signature for its author; DM_DKIM_SIGNED: it does. */
static struct dlv_signing_outcome choose(struct work *w)
{
    if (w->stored != NULL)
        choose_stored(w);
    else if (!choose_keys(w))
        return unsigned_(DM_DKIM_NO_AUTHOR);
    else if (w->keys == NULL && w->withheld)
        return (struct dlv_signing_outcome){.result = DM_DKIM_FOREIGN, .text = "DKIM: the login or token may not send as this domain"};
    return unsigned_(w->keys != NULL || w->stored != NULL ? DM_DKIM_SIGNED : DM_DKIM_NO_KEY);
}

static struct pr_slice last_two_labels(struct pr_slice domain)
{
    return pr_slice_from(domain, pr_slice_rfind(pr_slice_head(domain, pr_slice_rfind(domain, '.')), '.') + 1);
}

/* True if DMARC may take a signature of one for the other (RFC 7489 3.1.1); below a suffix such as co.uk, also if not. */
static bool are_aligned(struct pr_slice a, struct pr_slice b) { return pr_slice_ieq(last_two_labels(a), last_two_labels(b)); }

/* A client that may not send as the service's domain does not get that signature by naming it in From. */
static void choose_service(struct work *w)
{
    struct pr_buf author = {0};
    const struct dkim_ring_key *k = w->s->service == NULL ? NULL : keys_for_exactly(w->s, pr_slice_str(w->s->service));
    if (k == NULL || k == w->keys)
        return;
    bool limited = w->stored == NULL && !may_use_for(w, k, pr_slice_str(k->pattern));
    if (!limited || (pr_dkim_author_domain(&w->header, &author) == 0 && !are_aligned(pr_buf_slice(&author), signing_domain(w, k))))
        w->service = k;
    pr_buf_fini(&author);
}

static struct dlv_signing_outcome reuse_or_sign(struct work *w, uint64_t covers, struct dlv_kept *kept, struct pr_buf *out)
{
    size_t start = out->len;
    struct pr_slice fields = dlv_kept_fields(kept->before, covers, w->now.ms / 1000, w->s->plan.expire_s);
    if (fields.len > 0) {
        pr_buf_add(out, fields);
        pr_buf_add(&kept->after, kept->before);
        pr_metric_inc(w->metrics, DM_DKIM_REUSED);
        return unsigned_(DM_DKIM_SIGNED);
    }
    struct dlv_signing_outcome o = sign_all(w, out);
    if (o.result == DM_DKIM_SIGNED)
        dlv_kept_make(covers, w->now.ms / 1000, pr_slice_from(pr_buf_slice(out), start), &kept->after);
    return o;
}

static struct dlv_signing_outcome sign(struct work *w, struct dlv_kept *kept, struct pr_buf *out)
{
    if (!w->e->submitted)
        return unsigned_(DM_DKIM_FOREIGN);
    size_t end = pr_dkim_header_end(w->content);
    struct pr_slice header = pr_slice_head(w->content, end);
    if (w->joined.len > 0) {
        pr_buf_add(&w->joined, pr_slice_head(header, DKIM_HEADER_MAX));
        header = pr_buf_slice(&w->joined);
    }
    if (pr_dkim_header_split(header, &w->header) != 0)
        return failure(w, DM_DKIM_HEADER, true, "the header is too large to sign");
    struct dlv_signing_outcome author = choose(w);
    if (!w->only_one || author.result != DM_DKIM_SIGNED)
        choose_service(w);
    if (author.result != DM_DKIM_SIGNED && w->service == NULL)
        return author;
    if (!find_hash(w, end))
        return w->stored == NULL ? unsigned_(DM_DKIM_UNHASHED) : failure(w, DM_DKIM_UNHASHED, false, "the body could not be hashed");
    size_t before = out->len;
    struct dlv_signing_outcome o = reuse_or_sign(w, covered(w, header), kept, out);
    if (o.result == DM_DKIM_SIGNED)
        return author;
    out->len = before;
    return o;
}

struct dlv_signing_outcome dlv_sign(const struct dlv_signing *s, const struct dlv_unsigned *m, pr_wall now, struct pr_metrics *metrics,
                                    struct dlv_kept *kept, struct pr_buf *out)
{
    struct work w = {.s = s, .e = m->envelope, .stored = m->domain, .content = m->content, .complete = m->complete, .now = now, .metrics = metrics};
    w.only_one = m->only_one;
    pr_buf_add(&w.joined, m->added);
    struct dlv_signing_outcome o = sign(&w, kept, out);
    pr_metric_inc1(metrics, DM_DKIM_MESSAGES, o.result);
    pr_buf_fini(&w.joined);
    pr_dkim_header_fini(&w.header);
    pr_buf_fini(&w.domain);
    return o;
}

/* RFC 8617 knows RSA only. *ret_closed: the chain takes no more sets, which is no failure of ours. */
static const char *seal(struct work *w, bool *ret_closed, struct pr_buf *out)
{
    const struct dkim_ring_key *k = look_up(w, pr_slice_str(w->s->seal_as)) ? first_rsa(w->keys) : NULL;
    size_t end = pr_dkim_header_end(w->content);
    if (k == NULL)
        return "ARC: the RSA key of forwarding.seal_as cannot be used";
    if (pr_dkim_header_split(pr_slice_head(w->content, end), &w->header) != 0)
        return "ARC: the header is too large to seal";
    if (!find_hash(w, end))
        return "ARC: the body was not hashed when it arrived";
    struct dkim_signer signer = {k->key, pr_slice_str(k->domain != NULL ? k->domain : w->s->seal_as), pr_slice_str(k->selector)};
    struct arc_sealing what = {&w->s->arc_plan, &signer, w->e->verified, &w->header, w->canon, w->hash, w->now.ms / 1000};
    int rc = pr_arc_seal(&what, out);
    *ret_closed = rc == PR_ECLOSED;
    return rc == 0 || *ret_closed ? NULL : rc == PR_ETOOBIG ? "ARC: too many header fields to sign" : "ARC: the seal could not be made";
}

const char *dlv_arc_seal(const struct dlv_signing *s, const struct mail_envelope *e, struct pr_slice content, bool complete, pr_wall now,
                         struct pr_metrics *metrics, struct pr_buf *out)
{
    struct work w = {.s = s, .e = e, .content = content, .complete = complete, .now = now, .metrics = metrics};
    bool closed = false;
    if (s->seal_as == NULL)
        return NULL;
    const char *why = seal(&w, &closed, out);
    pr_metric_inc1(metrics, DM_ARC, why != NULL ? 2 : closed ? 1 : 0);
    pr_dkim_header_fini(&w.header);
    pr_buf_fini(&w.domain);
    return why;
}

bool dlv_domains_are_nested(struct pr_slice a, struct pr_slice b)
{
    struct pr_slice inner = a.len > b.len ? a : b, outer = a.len > b.len ? b : a;
    return pr_slice_iends(inner, outer) && (a.len == b.len || inner.ptr[inner.len - outer.len - 1] == '.');
}

/* Only the DNS can say whether siblings, such as a.co.uk and b.co.uk, are aligned. In doubt, the sender is needed. */
bool dlv_signing_needs_sender(const struct dlv_signing *s, const struct mail_envelope *e, struct pr_slice author,
                              struct pr_slice path)
{
    struct work w = {.s = s, .e = e};
    struct pr_buf sender = {0};
    pr_mail_domain_normalize(pr_slice_from(e->sender, pr_slice_rfind(e->sender, '@') + 1), &sender);
    if (author.len == 0)
        author = pr_buf_slice(&sender);
    bool needed = are_aligned(pr_buf_slice(&sender), author) && !dlv_domains_are_nested(path, author);
    if (needed && dlv_signing_may_sign(s, NULL)) {
        if (s->by != PR_DKIM_BY_SENDER)
            look_up_own(&w, author);
        if (w.keys == NULL && s->by != PR_DKIM_BY_FROM)
            look_up_own(&w, pr_buf_slice(&sender));
        if (w.keys == NULL && s->service != NULL)
            look_up_own(&w, pr_slice_str(s->service));
    }
    for (const struct dkim_ring_key *k = w.keys; k != NULL; k = k->next)
        needed = needed && (k->key == NULL || !dlv_domains_are_nested(signing_domain(&w, k), author));
    pr_buf_fini(&sender);
    pr_buf_fini(&w.domain);
    return needed;
}
