/* sign.c - the field is written with an empty b=, hashed after the fields that it signs, and then completed. So exactly
 * the octets that were hashed are sent (RFC 6376 3.7). */
#include "common/mailauth/dkim/sign.h"

#include <openssl/evp.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/mailauth/dkim/record.h"

enum { USUAL_FIELD_MAX = 1000 };

static void add_name(struct dkim_plan *p, struct pr_slice name, bool over)
{
    for (size_t i = 0; i < p->n_names; i++)
        if (pr_slice_ieq_str(name, p->names[i].name)) {
            p->names[i].over = p->names[i].over || over;
            return;
        }
    p->names[p->n_names++] = (struct dkim_plan_name){pr_strndup(name.ptr, name.len), over};
}

void pr_dkim_plan_init(struct dkim_plan *p, const char *const *names, size_t n_names, const char *const *over,
                       size_t n_over)
{
    *p = (struct dkim_plan){.header = DKIM_RELAXED, .body = DKIM_RELAXED};
    p->names = pr_calloc(n_names + n_over + 1, sizeof *p->names);
    add_name(p, PR_SLICE_LIT("From"), true);
    for (size_t i = 0; i < n_over; i++)
        add_name(p, pr_slice_str(over[i]), true);
    for (size_t i = 0; i < n_names; i++)
        add_name(p, pr_slice_str(names[i]), false);
}

void pr_dkim_plan_fini(struct dkim_plan *p)
{
    for (size_t i = 0; i < p->n_names; i++)
        pr_free(p->names[i].name);
    pr_free(p->names);
    *p = (struct dkim_plan){.n_names = 0};
}

/* --- folding --- */

struct line {
    struct pr_buf *out;
    size_t start; /* start of the present line in out */
};

static void new_line(struct line *l)
{
    pr_buf_append(l->out, "\r\n", 2);
    l->start = l->out->len;
    pr_buf_char(l->out, ' ');
}

/* Adds a word that must not be broken, after a space unless it begins a line. */
static void add_word(struct line *l, struct pr_slice word)
{
    size_t column = l->out->len - l->start;
    if (column + 1 + word.len > DKIM_COLUMNS)
        new_line(l);
    else
        pr_buf_char(l->out, ' ');
    pr_buf_add(l->out, word);
}

static void add_tag(struct line *l, const char *name, struct pr_slice value)
{
    struct pr_buf word = {0};
    pr_buf_str(&word, name);
    pr_buf_char(&word, '=');
    pr_buf_add(&word, value);
    pr_buf_char(&word, ';');
    add_word(l, pr_buf_slice(&word));
    pr_buf_fini(&word);
}

static void add_number(struct line *l, const char *name, uint64_t value)
{
    struct pr_buf word = {0};
    pr_buf_u64(&word, value);
    add_tag(l, name, pr_buf_slice(&word));
    pr_buf_fini(&word);
}

/* Base64 may be broken at any place. */
static void add_base64(struct line *l, struct pr_slice text)
{
    while (text.len > 0) {
        size_t column = l->out->len - l->start;
        if (column >= DKIM_COLUMNS) {
            new_line(l);
            column = 1;
        }
        struct pr_slice part = pr_slice_head(text, DKIM_COLUMNS - column);
        pr_buf_add(l->out, part);
        text = pr_slice_from(text, part.len);
    }
}

/* --- what is signed --- */

static int add_names(struct line *l, const struct dkim_plan *p, const struct dkim_header *h)
{
    size_t total = 0;
    bool first = true;
    add_word(l, PR_SLICE_LIT("h="));
    for (size_t i = 0; i < p->n_names; i++) {
        struct pr_slice name = pr_slice_str(p->names[i].name);
        size_t n = pr_dkim_header_count(h, name) + p->names[i].over;
        total += n;
        if (total > DKIM_SIGNED_MAX)
            return PR_ETOOBIG;
        for (; n > 0; n--) {
            size_t column = l->out->len - l->start;
            if (!first)
                pr_buf_char(l->out, ':');
            if (column + name.len + 2 > DKIM_COLUMNS)
                new_line(l);
            pr_buf_add(l->out, name);
            first = false;
        }
    }
    pr_buf_char(l->out, ';');
    return 0;
}

static void digest_field(EVP_MD_CTX *md, enum dkim_canon canon, const struct dkim_field *f, bool last,
                         struct pr_buf *scratch)
{
    pr_buf_clear(scratch);
    pr_dkim_canon_field(canon, f, scratch);
    if (!last)
        pr_buf_append(scratch, "\r\n", 2);
    (void)EVP_DigestUpdate(md, scratch->ptr, scratch->len);
}

/* RFC 6376 5.4.2: fields of the same name are signed from the bottom up; a name listed more often than it occurs adds nothing. */
static void digest_header(EVP_MD_CTX *md, const struct dkim_plan *p, const struct dkim_header *h,
                          struct pr_buf *scratch)
{
    for (size_t i = 0; i < p->n_names; i++) {
        const struct dkim_field *f;
        struct pr_slice name = pr_slice_str(p->names[i].name);
        for (size_t n = 0; (f = pr_dkim_header_from_bottom(h, name, n)) != NULL; n++)
            digest_field(md, p->header, f, false, scratch);
    }
}

/* Ends the field that begins at `start` in l->out with its signature. md has the fields that it covers. */
static int add_signature(EVP_MD_CTX *md, enum dkim_canon canon, const struct dkim_key *key, size_t start, struct line *l)
{
    struct pr_buf scratch = {0}, signature = {0};
    struct dkim_header mine = {0};
    uint8_t hash[DKIM_HASH_LEN];
    new_line(l);
    pr_buf_str(l->out, "b=");
    int rc = pr_dkim_header_split(pr_slice_from(pr_buf_slice(l->out), start), &mine) == 0 ? 0 : PR_EIO;
    if (rc == 0) {
        digest_field(md, canon, &mine.fields[0], true, &scratch);
        rc = EVP_DigestFinal_ex(md, hash, NULL) == 1 ? pr_dkim_key_sign(key, hash, &signature) : PR_EIO;
    }
    if (rc == 0) {
        pr_buf_clear(&scratch);
        pr_mail_base64_encode(pr_slice(signature.ptr, signature.len), &scratch);
        add_base64(l, pr_buf_slice(&scratch));
        pr_buf_append(l->out, "\r\n", 2);
    }
    pr_dkim_header_fini(&mine);
    pr_buf_fini(&scratch);
    pr_buf_fini(&signature);
    return rc;
}

static int write_tags(const struct dkim_plan *p, enum dkim_canon body_canon, const uint8_t body[DKIM_HASH_LEN],
                      const struct dkim_header *h, const struct dkim_signer *signer, uint64_t now_s, struct line *l)
{
    struct pr_buf text = {0};
    add_tag(l, "a", pr_slice_str(pr_dkim_algorithm_names[pr_dkim_key_algorithm(signer->key)]));
    pr_buf_printf(&text, "%s/%s", pr_dkim_canon_names[p->header], pr_dkim_canon_names[body_canon]);
    add_tag(l, "c", pr_buf_slice(&text));
    add_tag(l, "d", signer->domain);
    add_tag(l, "s", signer->selector);
    add_number(l, "t", now_s);
    if (p->expire_s > 0)
        add_number(l, "x", now_s + p->expire_s);
    int rc = add_names(l, p, h);
    pr_buf_clear(&text);
    pr_mail_base64_encode(pr_slice(body, DKIM_HASH_LEN), &text);
    add_tag(l, "bh", pr_buf_slice(&text));
    pr_buf_fini(&text);
    return rc;
}

/* instance 0: a DKIM-Signature. */
int pr_dkim_sign_arc(unsigned instance, const struct dkim_plan *p, enum dkim_canon body_canon, const uint8_t body[DKIM_HASH_LEN],
                        const struct dkim_header *h, const struct dkim_signer *signer, uint64_t now_s, struct pr_buf *out)
{
    size_t before = out->len;
    struct line l = {out, before};
    struct pr_buf scratch = {0};
    if (h->loose)
        return PR_EPARSE;
    EVP_MD_CTX *md = pr_dkim_digest_begin();
    (void)pr_buf_reserve(out, USUAL_FIELD_MAX);
    (void)pr_buf_reserve(&scratch, USUAL_FIELD_MAX);
    pr_buf_str(out, instance == 0 ? "DKIM-Signature:" : "ARC-Message-Signature:");
    add_number(&l, instance == 0 ? "v" : "i", instance == 0 ? 1 : instance);
    int rc = md == NULL ? PR_EIO : write_tags(p, body_canon, body, h, signer, now_s, &l);
    if (rc == 0) {
        digest_header(md, p, h, &scratch);
        rc = add_signature(md, p->header, signer->key, before, &l);
    }
    if (rc != 0)
        out->len = before;
    EVP_MD_CTX_free(md);
    pr_buf_fini(&scratch);
    return rc;
}

int pr_dkim_sign(const struct dkim_plan *p, enum dkim_canon body_canon, const uint8_t body[DKIM_HASH_LEN],
                 const struct dkim_header *h, const struct dkim_signer *signer, uint64_t now_s, struct pr_buf *out)
{
    return pr_dkim_sign_arc(0, p, body_canon, body, h, signer, now_s, out);
}

int pr_dkim_seal(unsigned instance, const char *chain, const struct dkim_field *const *fields, size_t n,
                 const struct dkim_signer *signer, uint64_t now_s, struct pr_buf *out)
{
    size_t before = out->len;
    struct line l = {out, before};
    struct pr_buf scratch = {0};
    EVP_MD_CTX *md = pr_dkim_digest_begin();
    if (md == NULL)
        return PR_EIO;
    for (size_t i = 0; i < n; i++)
        digest_field(md, DKIM_RELAXED, fields[i], false, &scratch);
    pr_buf_str(out, "ARC-Seal:");
    add_number(&l, "i", instance);
    add_tag(&l, "a", pr_slice_str(pr_dkim_algorithm_names[pr_dkim_key_algorithm(signer->key)]));
    add_tag(&l, "cv", pr_slice_str(chain));
    add_tag(&l, "d", signer->domain);
    add_tag(&l, "s", signer->selector);
    add_number(&l, "t", now_s);
    int rc = add_signature(md, DKIM_RELAXED, signer->key, before, &l);
    if (rc != 0)
        out->len = before;
    EVP_MD_CTX_free(md);
    pr_buf_fini(&scratch);
    return rc;
}
