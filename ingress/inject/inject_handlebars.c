/* A request whose texts are Handlebars: its own, or those of a stored template. */
#include "common/handlebars/handlebars.h"
#include "common/mail/mime/mime.h"
#include "common/mail/options.h"
#include "ingress/dialects/literals.h"
#include "ingress/inject/inject_members.h"

struct inject_handlebars {
    struct hb_template bodies[2]; /* text, html */
    struct mail_piece *pieces[2]; /* a mailing encodes each when it first needs it */
    struct pr_arena arena;        /* of the pieces, which outlast the batches of a stream */
};

struct filling {
    struct inject_request *r;
    struct inject_values *v;
    bool takes_link, lacks_link;
    struct mail_piece *pieces;
    struct pr_buf pending, *out;
};

bool ing_inject_read_syntax(struct inject_request *r)
{
    struct pr_slice syntax = {0};
    if (!ing_inject_get_line(r, r->root, "syntax", &syntax))
        return false;
    if (syntax.ptr == NULL && ing_inject_member(r->root, "template") == NULL)
        return true;
    r->handlebars = pr_arena_zalloc(&r->arena, sizeof *r->handlebars);
    r->templates = true;
    return syntax.ptr == NULL || pr_slice_eq_str(syntax, "handlebars") ||
           pr_slice_eq_str(syntax, HB_SYNTAX_WITH_CELLS) ||
           ing_inject_fail(r, 422, "syntax must be \"handlebars\"; omit it for plain substitutions");
}

void ing_inject_free_handlebars(struct inject_request *r)
{
    if (r->handlebars != NULL)
        pr_arena_fini(&r->handlebars->arena);
}

static bool parse(struct inject_request *r, const char *where, struct pr_slice text, struct pr_arena *arena,
                  struct hb_template *ret)
{
    struct hb_error error;
    return pr_handlebars_parse(text, arena, ret, &error) == 0 || ing_inject_fail(r, 422, "%s: %s", where, error.text);
}

bool ing_inject_parse_handlebars(struct inject_request *r)
{
    struct inject_handlebars *h = r->handlebars;
    struct hb_template subject;
    for (size_t html = 0; html < 2; html++) {
        if (!parse(r, html ? "html" : "text", html ? r->compose.html : r->compose.text, &r->arena, &h->bodies[html]))
            return false;
        h->pieces[html] = pr_arena_zalloc(&r->arena, h->bodies[html].n_texts * sizeof *h->pieces[html]);
    }
    return parse(r, "subject", r->compose.subject, &r->arena, &subject);
}

/* The link and a dialect's literal keys are found inside #each and #with too. */
static struct pr_slice on_missing(void *data, struct pr_slice name)
{
    struct filling *f = data;
    if (f->r->translated && name.ptr[0] == ING_LITERAL_SIGN)
        return ing_inject_value(f->v, pr_slice_from(name, 1));
    if (f->r->has_view && pr_slice_eq_str(name, MAIL_VIEW_NAME))
        return ing_inject_value(f->v, name);
    if (!pr_slice_eq_str(name, INJECT_LINK_NAME))
        return pr_slice(NULL, 0);
    struct pr_slice link = ing_inject_value(f->v, name);
    f->lacks_link |= link.ptr == NULL;
    return link;
}

static void measure_pending(struct filling *f)
{
    f->v->measured += f->pending.len;
    pr_buf_clear(&f->pending);
}

static struct pr_slice on_value(void *data, struct pr_slice value)
{
    struct filling *f = data;
    if (f->out == NULL)
        measure_pending(f);
    f->v->wrote_delimiter |= ing_inject_has_delimiter(value);
    return f->takes_link ? ing_inject_link_in_value(f->v, value) : value;
}

static void on_text(void *data, size_t index, struct pr_slice text)
{
    struct filling *f = data;
    if (f->out == NULL) {
        f->v->measured += text.len;
        return;
    }
    if (f->pieces[index].head.ptr == NULL)
        f->pieces[index] = pr_mail_piece_make(text, &f->r->handlebars->arena);
    pr_mail_piece_add(&f->pieces[index], &f->pending, f->out);
}

static const json_t *data_of(const struct inject_request *r, const json_t *substitutions)
{
    return r->translated ? json_object_get(substitutions, ING_TEMPLATE_DATA) : substitutions;
}

static bool render(struct filling *f, const char *where, const struct hb_template *t, bool html, size_t max)
{
    struct inject_request *r = f->r;
    bool in_pieces = f->pieces != NULL || f->out == NULL;
    const struct hb_input in = {.values = {data_of(r, f->v->own), data_of(r, f->v->common)},
                                .html = html,
                                .allow_missing = r->allow_missing,
                                .as_mailgun = r->as_mailgun,
                                .max_bytes = max,
                                .on_missing = on_missing,
                                .on_value = on_value,
                                .on_text = in_pieces ? on_text : NULL,
                                .data = f};
    struct hb_error error;
    int rc = pr_handlebars_render(t, &in, in_pieces ? &f->pending : f->out, &error);
    if (f->lacks_link)
        return ing_inject_filled(r, where, PR_ENOTFOUND, PR_SLICE_LIT(INJECT_LINK_NAME));
    r->wrong_value = rc == 0 ? PR_SLICE_LIT("") : error.name;
    return rc == 0 || ing_inject_fail(r, rc == PR_ETOOBIG ? 413 : 422, "%s: %s", where, error.text);
}

bool ing_inject_render_body(struct inject_request *r, struct inject_values *v, bool html, struct pr_buf *out)
{
    struct filling f = {r, v, true, .pieces = r->common != NULL ? r->handlebars->pieces[html] : NULL, .out = out};
    v->link = r->limits.links;
    bool ok = render(&f, html ? "html" : "text", &r->handlebars->bodies[html], html, r->limits.message_size_max);
    if (out == NULL)
        measure_pending(&f);
    else if (ok)
        pr_mail_quoted_printable(pr_buf_slice(&f.pending), out);
    pr_buf_fini(&f.pending);
    return ok;
}

bool ing_inject_render_line(struct inject_request *r, struct inject_values *v, const char *where, struct pr_slice text,
                            size_t max, struct pr_buf *out)
{
    struct filling f = {r, v, pr_slice_ieq_str(pr_slice_str(where), "List-Unsubscribe"), .out = out};
    struct hb_template t;
    v->wrote_delimiter = false;
    return parse(r, where, text, v->arena, &t) && render(&f, where, &t, false, max);
}
