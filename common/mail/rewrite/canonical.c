/* canonical.c - visits the addresses one by one. The text between them is copied only once an address has changed. */
#include "common/mail/rewrite/canonical.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/field_mend.h"
#include "common/mail/mime/header_rewrite.h"

/* More addresses than any real header has. With tables that answer at once the loop would block its thread for too
 * long. */
enum { ADDRESSES_MAX = 10000 };

struct mail_canonical {
    const struct mail_rewrite_rules *rules;
    struct pr_slice content;
    size_t size_max;
    bool utf8;
    enum mail_rewrite_state state;
    struct mail_header_addresses walk;
    struct pr_slice address;      /* the address being looked up */
    struct mail_rewrite *machine; /* rewrites the address; NULL: begin with the next one */
    size_t n;                     /* number of addresses looked up so far */
    struct pr_buf out;            /* empty: nothing has changed yet */
    size_t copied;                /* length of the content that out covers */
};

static enum mail_rewrite_what use_of(enum mail_header_party party)
{
    return party == MAIL_HEADER_SENDER ? MAIL_REWRITE_HEADER_SENDER : MAIL_REWRITE_HEADER_RECIPIENT;
}

bool pr_mail_canonical_needed(const struct mail_rewrite_rules *rules)
{
    return pr_mail_rewrite_needed(rules, MAIL_REWRITE_HEADER_SENDER) ||
           pr_mail_rewrite_needed(rules, MAIL_REWRITE_HEADER_RECIPIENT);
}

struct mail_canonical *pr_mail_canonical_new(const struct mail_rewrite_rules *rules, struct pr_slice content,
                                             size_t size_max, bool utf8)
{
    struct mail_canonical *c = pr_new(struct mail_canonical);
    c->rules = rules;
    c->content = content;
    c->size_max = size_max;
    c->utf8 = utf8;
    c->state = MAIL_REWRITE_ASK;
    pr_mail_header_addresses_init(&c->walk, content);
    return c;
}

void pr_mail_canonical_free(struct mail_canonical *c)
{
    if (c == NULL)
        return;
    pr_mail_rewrite_free(c->machine);
    pr_buf_fini(&c->out);
    pr_free(c);
}

/* Begins with the next address; false: there is none. */
static bool begin(struct mail_canonical *c)
{
    while (pr_mail_header_addresses_next(&c->walk, &c->address)) {
        enum mail_rewrite_what what = use_of(c->walk.party);
        if (!pr_mail_rewrite_needed(c->rules, what))
            continue;
        c->machine = pr_mail_rewrite_new(c->rules, what, c->address, c->utf8);
        c->n++;
        return true;
    }
    return false;
}

/* Replaces the address by the result; false: the header becomes too long. */
static bool replace(struct mail_canonical *c)
{
    size_t n, at = (size_t)(c->address.ptr - c->content.ptr);
    struct pr_slice result = pr_mail_rewrite_results(c->machine, &n)[0];
    size_t left = c->content.len - at - c->address.len;
    if (c->out.len + (at - c->copied) + result.len + left > c->size_max)
        return false;
    pr_buf_append(&c->out, c->content.ptr + c->copied, at - c->copied);
    pr_buf_add(&c->out, result);
    c->copied = at + c->address.len;
    return true;
}

enum mail_rewrite_state pr_mail_canonical_next(struct mail_canonical *c, struct mail_rewrite_question *ret)
{
    while (c->state == MAIL_REWRITE_ASK) {
        if (c->machine == NULL && !begin(c)) {
            c->state = MAIL_REWRITE_DONE;
            break;
        }
        if (c->n > ADDRESSES_MAX) {
            c->state = MAIL_REWRITE_TOO_MANY;
            break;
        }
        enum mail_rewrite_state state = pr_mail_rewrite_next(c->machine, ret);
        if (state != MAIL_REWRITE_DONE) {
            c->state = state;
            break;
        }
        if (pr_mail_rewrite_changed(c->machine) && !replace(c)) {
            c->state = MAIL_REWRITE_TOO_MANY;
            break;
        }
        pr_mail_rewrite_free(c->machine);
        c->machine = NULL;
    }
    return c->state;
}

struct mail_rewrite *pr_mail_canonical_asks(const struct mail_canonical *c)
{
    pr_assert(c->state == MAIL_REWRITE_ASK && c->machine != NULL);
    return c->machine;
}

bool pr_mail_canonical_result(const struct mail_canonical *c, struct pr_buf *out)
{
    pr_assert(c->state == MAIL_REWRITE_DONE);
    if (c->copied == 0)
        return false;
    struct pr_buf header = {NULL, 0, 0};
    pr_buf_add(&header, pr_buf_slice(&c->out));
    pr_buf_add(&header, pr_slice_from(c->content, c->copied));
    pr_mail_header_fold(pr_buf_slice(&header), out); /* longer addresses may need other line breaks */
    pr_buf_fini(&header);
    return true;
}

struct pr_slice pr_mail_canonical_why(const struct mail_canonical *c)
{
    if (c->state != MAIL_REWRITE_TOO_MANY)
        return pr_mail_rewrite_why(c->machine);
    return c->n > ADDRESSES_MAX ? PR_SLICE_LIT("more than 10000 addresses in the header")
                                : PR_SLICE_LIT("the header would become too long");
}
