/* The senders and recipients of a request. Addresses are parsed as strictly as in SMTP. */
#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/mail/address.h"
#include "common/mail/mime/addrlist.h"
#include "common/mail/mime/word_decode.h"
#include "common/mail/text.h"
#include "ingress/inject/inject_members.h"

enum { ADDRESS_TEXT_MAX = 1000 };

static bool add_name(struct inject_request *r, const char *where, struct pr_slice name, struct pr_slice address, struct mail_name *ret)
{
    struct mail_address a;
    struct pr_slice rest;
    struct pr_text_fault fault;
    /* Addresses copied from web pages often contain invisible characters. */
    address = pr_text_trim(address);
    if (pr_text_check(address, address, &fault) != 0)
        return ing_inject_fail(r, 422, "%s: \"%.*s\", character %u: %s", where, (int)PR_MIN(address.len, (size_t)200), address.ptr,
                           fault.column, fault.text);
    if (pr_mail_address_parse(address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) != 0 ||
        a.kind == MAIL_ADDRESS_LOCAL || !pr_mail_text_valid(a.text))
        return ing_inject_fail(r, 422, "%s: \"%.*s\" is not an address", where, (int)PR_MIN(address.len, (size_t)200), address.ptr);
    if (!pr_mail_text_valid(name))
        return ing_inject_fail(r, 422, "%s: a name must be one line without control characters", where);
    *ret = (struct mail_name){pr_arena_dup(&r->arena, name), pr_arena_dup(&r->arena, a.text)};
    r->utf8 |= a.utf8;
    return true;
}

static bool push_name(struct inject_request *r, const char *where, struct pr_slice name, struct pr_slice address, struct inject_names *to)
{
    struct mail_name one;
    if (!add_name(r, where, name, address, &one))
        return false;
    if (to->n >= r->limits.recipients_max)
        return ing_inject_fail(r, 422, "%s: more than %zu recipients", where, r->limits.recipients_max);
    if (to->n == to->cap) {
        size_t cap = to->cap == 0 ? 4 : to->cap * 2;
        struct mail_name *more = pr_arena_alloc(&r->arena, cap * sizeof *more);
        if (to->n > 0)
            memcpy(more, to->list, to->n * sizeof *more);
        to->list = more;
        to->cap = cap;
    }
    to->list[to->n++] = one;
    return true;
}

bool ing_inject_read_list(struct inject_request *r, const char *where, struct pr_slice text, struct inject_names *to)
{
    struct pr_buf address = {NULL, 0, 0}, name = {NULL, 0, 0}, decoded = {NULL, 0, 0};
    int rc = 0;
    text = pr_text_trim(text);
    bool ok = pr_mail_text_valid(text) || ing_inject_fail(r, 422, "%s must be one line without control characters", where);
    bool is_author = strcmp(where, "from") == 0 || pr_slice_iends(pr_slice_str(where), PR_SLICE_LIT("sender"));
    if (ok && !is_author && pr_mail_addrlist_is_ambiguous(text))
        ok = ing_inject_fail(r, 422, "%s: " MAIL_ADDRLIST_AMBIGUOUS, where);
    while (ok && (rc = pr_mail_addrlist_next(&text, &address, &name)) == 0) {
        pr_buf_clear(&decoded);
        pr_mail_words_decode(pr_buf_slice(&name), &decoded);
        ok = push_name(r, where, pr_buf_slice(&decoded), pr_buf_slice(&address), to);
    }
    if (ok && rc != PR_ENOTFOUND)
        ok = ing_inject_fail(r, 422, "%s: a quote or bracket is not closed", where);
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    pr_buf_fini(&decoded);
    return ok;
}

bool ing_inject_read_sender(struct inject_request *r, const char *where, struct pr_slice text)
{
    struct inject_names from = {NULL, 0, 0};
    r->sender = pr_slice("", 0);
    text = pr_text_trim(text);
    if (text.len == 0 || pr_slice_eq_str(text, "<>"))
        return true;
    if (!ing_inject_read_list(r, where, text, &from))
        return false;
    if (from.n == 1)
        r->sender = from.list[0].address;
    return from.n == 1 || ing_inject_fail(r, 422, "%s must be one address", where);
}

/* The last column of a list from Windows often keeps its CR. */
static bool get_trimmed(struct inject_request *r, const json_t *o, const char *key, struct pr_slice *ret)
{
    const json_t *v = json_object_get(o, key);
    if (json_is_string(v))
        *ret = pr_text_trim(inject_text_of(v));
    return (json_is_string(v) && ret->len <= INJECT_LINE_TEXT_MAX && pr_mail_text_valid(*ret)) ||
           ing_inject_get_line(r, o, key, ret);
}

/* An entry of `recipients` may also have "substitutions" and data of its own, which are read elsewhere. */
static bool read_object(struct inject_request *r, const char *where, const json_t *v, struct inject_names *to)
{
    static const char *const known[] = {"address", "name", "substitutions", "metadata", "tags"};
    struct pr_slice name = {"", 0}, address = {"", 0};
    bool entry = strcmp(where, "recipients") == 0;
    return ing_inject_known(r, where, v, known, entry ? 5 : 2) && get_trimmed(r, v, "name", &name) &&
           get_trimmed(r, v, "address", &address) && push_name(r, where, name, address, to);
}

bool ing_inject_read_names(struct inject_request *r, const char *where, const json_t *v, struct inject_names *to)
{
    size_t i;
    json_t *one;
    if (v == NULL || json_is_null(v))
        return true;
    if (json_is_string(v) && json_string_length(v) > ADDRESS_TEXT_MAX * r->limits.recipients_max)
        return ing_inject_fail(r, 422, "%s is too long", where);
    if (json_is_string(v))
        return ing_inject_read_list(r, where, inject_text_of(v), to);
    if (json_is_object(v))
        return read_object(r, where, v, to);
    if (!json_is_array(v))
        return ing_inject_fail(r, 422, "%s must be an address or a list of addresses", where);
    json_array_foreach(v, i, one) {
        if (json_is_array(one))
            return ing_inject_fail(r, 422, "%s: a list in a list", where);
        if (!ing_inject_read_names(r, where, one, to))
            return false;
    }
    return true;
}

void ing_inject_make_rcpts(struct inject_request *r, const struct inject_names *lists, size_t n_lists, struct inject_message *m)
{
    size_t n = 0;
    for (size_t i = 0; i < n_lists; i++)
        n += lists[i].n;
    m->rcpts = pr_arena_zalloc(&r->arena, (n + 1) * sizeof *m->rcpts);
    for (size_t i = 0; i < n_lists; i++)
        for (size_t k = 0; k < lists[i].n; k++)
            m->rcpts[m->n_rcpts++] = (struct mail_rcpt){.address = lists[i].list[k].address, .notify = r->notify};
    r->n_rcpts += m->n_rcpts;
}
