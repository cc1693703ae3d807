/* Substitutions, and what they may bring into the header: a value is text, and cannot add a field, an address or a
 * link. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/address.h"
#include "common/mail/mime/mime.h"
#include "common/mail/options.h"
#include "ingress/inject/inject_members.h"

enum { FIELD_MAX = 64 << 10 };

static bool is_handlebars(struct pr_slice name)
{
    struct pr_slice rest, word = pr_slice_cut(name, ' ', &rest);
    return (name.len > 0 && strchr("#/^>~@", name.ptr[0]) != NULL) || pr_slice_eq_str(word, "else") ||
           (rest.len > 0 && pr_has_word(PR_SLICE_LIT("insert formatDate"), word));
}

/* Such a name may run on to the next tag, and has the text between them. */
static bool lacks_brace(struct pr_slice name)
{
    return pr_slice_find(name, '{') != SIZE_MAX || pr_slice_find(name, '}') != SIZE_MAX ||
           pr_slice_find(pr_slice_strip(name), '\n') != SIZE_MAX;
}

struct pr_slice ing_inject_value(void *values, struct pr_slice name)
{
    const struct inject_values *v = values;
    const json_t *found = json_object_getn(v->own, name.ptr, name.len);
    if (!json_is_string(found))
        found = json_object_getn(v->common, name.ptr, name.len);
    if (!json_is_string(found) && v->link && pr_slice_eq_str(name, INJECT_LINK_NAME))
        return PR_SLICE_LIT(INJECT_LINK);
    if (!json_is_string(found) && v->request != NULL && v->request->has_view && pr_slice_eq_str(name, MAIL_VIEW_NAME))
        return PR_SLICE_LIT(MAIL_VIEW_PLACEHOLDER);
    if (!json_is_string(found) && v->allow_missing && !pr_slice_eq_str(name, INJECT_LINK_NAME) &&
        !is_handlebars(name) && !lacks_brace(name))
        return PR_SLICE_LIT("");
    return !json_is_string(found) ? pr_slice(NULL, 0) : inject_text_of(found);
}

bool ing_inject_filled(struct inject_request *r, const char *where, int rc, struct pr_slice name)
{
    r->wrong_value = rc == PR_ENOTFOUND ? name : pr_slice("", 0);
    if (rc == PR_ENOTFOUND && pr_slice_eq_str(name, INJECT_LINK_NAME))
        return ing_inject_fail(r, 422,
                               "%s: there is no substitution for " INJECT_LINK "; Postrider's own link needs "
                               "feedback.unsubscribe.url, and goes into text, html and List-Unsubscribe only",
                               where);
    struct pr_slice line = pr_utf8_head(pr_slice_head(name, pr_slice_find(name, '\n')), 40);
    if (rc == PR_ENOTFOUND && lacks_brace(name))
        return ing_inject_fail(r, 422, "%s: the tag that begins {{%.*s lacks a closing brace", where,
                               PR_SLICE_ARG(line));
    if (rc == PR_ENOTFOUND)
        return ing_inject_fail(r, 422, "%s: there is no substitution for {{%.*s}}%s", where,
                               (int)PR_MIN(name.len, (size_t)80), name.ptr,
                               pr_slice_eq_str(name, MAIL_VIEW_NAME)
                                   ? "; Postrider's own link needs keep.mail and feedback.unsubscribe.url"
                               : is_handlebars(name) ? "; for a template, add \"syntax\": \"handlebars\""
                                                     : "");
    return rc == 0 || ing_inject_fail(r, 413, "%s is too large", where);
}

bool ing_inject_varies(const struct inject_request *r, struct pr_slice text)
{
    struct mail_placeholder p;
    return r->in_fields && pr_mail_placeholder(text, &p);
}

struct filler {
    struct inject_request *r;
    struct inject_values *values;
    struct pr_arena *arena;
    struct pr_buf text;
};

bool ing_inject_has_delimiter(struct pr_slice value)
{
    for (const char *c = "<>\","; *c != '\0'; c++)
        if (pr_slice_find(value, *c) != SIZE_MAX)
            return true;
    return false;
}

static bool value_fits(struct filler *f, const char *where, struct pr_slice value, bool splits_field)
{
    if (!pr_mail_text_valid(value))
        return ing_inject_fail(f->r, 422, "%s: a substitution contains a line break or another control character",
                               where);
    return !splits_field ||
           ing_inject_fail(f->r, 422, "%s: a partial substitution must not contain < > \" or a comma", where);
}

/* Leaves the last name in wrong_value, for a failure that only the whole text shows. */
static bool values_fit(struct filler *f, const char *where, struct pr_slice text, bool structured)
{
    size_t whole = pr_slice_trim(text).len;
    for (struct mail_placeholder p; pr_mail_placeholder(text, &p); text = pr_slice_from(text, p.end)) {
        struct pr_slice value = ing_inject_value(f->values, p.name);
        f->r->wrong_value = p.name;
        if (!value_fits(f, where, value, structured && p.end - p.begin < whole && ing_inject_has_delimiter(value)))
            return false;
    }
    return true;
}

static bool render_line(struct filler *f, const char *where, bool structured, struct pr_slice *text)
{
    struct mail_placeholder p;
    bool partial = structured && pr_mail_placeholder(*text, &p) && p.end - p.begin < pr_slice_trim(*text).len;
    pr_buf_clear(&f->text);
    if (!ing_inject_render_line(f->r, f->values, where, *text, FIELD_MAX, &f->text))
        return false;
    *text = pr_arena_dup(f->arena, pr_buf_slice(&f->text));
    return value_fits(f, where, *text, partial && f->values->wrote_delimiter);
}

static bool fill_line(struct filler *f, const char *where, size_t max, bool structured, struct pr_slice *text)
{
    struct pr_slice name = {"", 0};
    if (f->r->handlebars != NULL && (!f->r->translated || strcmp(where, "subject") == 0))
        return render_line(f, where, structured, text);
    pr_buf_clear(&f->text);
    bool may_link = pr_slice_ieq_str(pr_slice_str(where), "List-Unsubscribe");
    int rc = pr_mail_substitute(*text, false, max, may_link ? ing_inject_link_value : ing_inject_value, f->values,
                                &f->text, &name);
    if (!ing_inject_filled(f->r, where, rc, name) || !values_fit(f, where, *text, structured))
        return false;
    *text = pr_arena_dup(f->arena, pr_buf_slice(&f->text));
    return true;
}

static bool fill_mailbox(struct filler *f, const char *where, struct mail_name *m)
{
    struct mail_address a;
    struct pr_slice rest;
    if (ing_inject_varies(f->r, m->name) && !fill_line(f, where, FIELD_MAX, false, &m->name))
        return false;
    if (!ing_inject_varies(f->r, m->address))
        return true;
    if (!fill_line(f, where, FIELD_MAX, false, &m->address))
        return false;
    if (pr_mail_address_parse(m->address, MAIL_ADDRESS_BARE | (f->r->utf8 ? MAIL_ADDRESS_ALLOW_UTF8 : 0), &a, &rest) !=
            0 ||
        a.kind == MAIL_ADDRESS_LOCAL)
        return ing_inject_fail(f->r, 422, "%s: \"%.*s\" is not an address", where,
                               (int)PR_MIN(m->address.len, (size_t)200), m->address.ptr);
    m->address = a.text;
    return true;
}

/* Without a value the placeholder of the link stays, and the deliverer replaces the whole field. */
static bool fill_extra(struct filler *f, struct mail_extra *e)
{
    bool link = ing_inject_field_has_link(e);
    if ((!link && !ing_inject_varies(f->r, e->value)) || pr_slice_istarts(e->name, PR_SLICE_LIT("X-Postrider-")))
        return true; /* tags are not templates */
    f->values->link =
        link && f->r->limits.links && (f->r->placeholder.len == 0 || pr_slice_eq_str(f->r->placeholder, INJECT_LINK));
    return fill_line(f, pr_arena_cstr(f->arena, e->name), FIELD_MAX, e->structured, &e->value) &&
           ing_inject_finish_field(f->r, e, f->arena);
}

static bool fill_fields(struct filler *f, struct pr_mail_compose *c)
{
    struct mail_name *reply_to = pr_arena_alloc(f->arena, c->reply_to.n * sizeof *reply_to);
    struct mail_extra *extras = pr_arena_alloc(f->arena, c->n_extras * sizeof *extras);
    bool ok = fill_mailbox(f, "from", &c->from);
    for (size_t i = 0; ok && i < c->reply_to.n; i++) {
        reply_to[i] = c->reply_to.list[i];
        ok = fill_mailbox(f, "reply_to", &reply_to[i]);
    }
    for (size_t i = 0; ok && i < c->n_extras; i++) {
        extras[i] = c->extras[i];
        ok = fill_extra(f, &extras[i]);
    }
    c->reply_to.list = reply_to;
    c->extras = extras;
    return ok;
}

bool ing_inject_fill_header(struct inject_request *r, struct inject_values *v, struct pr_mail_compose *c,
                            struct pr_arena *arena)
{
    struct filler f = {.r = r, .values = v, .arena = arena};
    bool ok = (!r->templates || fill_line(&f, "subject", r->limits.message_size_max, false, &c->subject)) &&
              fill_fields(&f, c);
    if (ok)
        r->wrong_value = pr_slice("", 0);
    pr_buf_fini(&f.text);
    return ok;
}
