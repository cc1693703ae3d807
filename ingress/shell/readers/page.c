#include "ingress/shell/readers/page.h"

#include <stdlib.h>

#include "common/base/arena.h"
#include "common/base/embedded.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/json/tree.h"
#include "common/mail/mime/compose.h"
#include "common/mail/suppression.h"

extern const struct pr_embedded ing_readers_languages_json;

static const char head[] =
    "<!doctype html>\n<html lang=\"{{language}}\">\n<meta charset=\"utf-8\">\n"
    "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<title>{{unsubscribe}}</title>\n"
    "<style>\n:root{color-scheme:light}\n"
    "body{margin:0;padding:1rem;background:#f3f4f6;color:#1f2933;font:1rem/1.5 system-ui,sans-serif}\n"
    "main{max-width:32rem;margin:4vh auto;padding:1.5rem;background:#fff;border-top:.3rem solid {{colour}};"
    "border-radius:.4rem;overflow-wrap:anywhere}\n"
    "img{max-width:60%;max-height:4rem}\nh1{margin:.5rem 0 0;font-size:1.5rem}\nh2{margin:0;font-size:1.05rem}\n"
    "p{margin:.2rem 0;color:#4b5563}\na{color:inherit}\n"
    "[role=status]{margin:1rem 0;padding:.75rem;background:#f3f4f6;color:inherit;font-weight:600}\n"
    "form{margin:1rem 0 .5rem}\n"
    "section{display:flex;flex-wrap:wrap;gap:.5rem 1rem;align-items:center;padding:1rem 0;border-top:1px solid "
    "#d9dde3}\n"
    "section div{flex:1 1 12rem}\n"
    "button{min-height:2.75rem;padding:0 1.1rem;border:1px solid #1f293355;border-radius:.3rem;background:{{colour}};"
    "color:{{ink}};font:inherit;font-weight:600;cursor:pointer}\n"
    "button[name=undo]{background:#fff;color:inherit}\n"
    ":focus-visible{outline:3px solid #1f2933;outline-offset:2px}\n</style>\n";

/* The first of the best. A wish for "de-CH" gets "de". */
static const char *choose_language(const json_t *all, struct pr_slice wishes, struct pr_arena *arena)
{
    const char *best = "en";
    double best_weight = 0;
    while (wishes.len > 0) {
        struct pr_slice weight, region;
        struct pr_slice tag = pr_slice_trim(pr_slice_cut(pr_slice_cut(wishes, ',', &wishes), ';', &weight));
        const char *name = pr_arena_lower(arena, pr_slice_cut(tag, '-', &region));
        (void)pr_slice_cut(weight, '=', &weight);
        double q = weight.len == 0 ? 1 : strtod(pr_arena_cstr(arena, weight), NULL);
        if (q > best_weight && json_object_get(all, name) != NULL) {
            best = name;
            best_weight = q;
        }
    }
    return best;
}

static struct pr_slice value_of(void *values, struct pr_slice name)
{
    const char *value = json_string_value(json_object_getn(values, name.ptr, name.len));
    return pr_slice_str(value != NULL ? value : "");
}

static void set(json_t *values, const char *name, struct pr_slice text)
{
    pr_tree_put(values, name, json_stringn_nocheck(text.len > 0 ? text.ptr : "", text.len));
}

static void put(json_t *values, const char *html, struct pr_buf *out)
{
    struct pr_slice missing;
    (void)!pr_mail_substitute(pr_slice_str(html), true, SIZE_MAX, value_of, values, out, &missing);
}

/* A forwarded letter gives its link to a stranger. */
static struct pr_slice masked(struct pr_slice address, struct pr_arena *arena)
{
    size_t at = pr_slice_head(address, pr_slice_rfind(address, '@')).len;
    int shown = at > 2 && pr_is_alnum(address.ptr[0]);
    return pr_arena_format(arena, "%.*s•••%.*s", shown, address.ptr, PR_SLICE_ARG(pr_slice_from(address, at)));
}

/* Black or white, whichever has more contrast. */
static const char *ink_on(struct pr_slice colour)
{
    unsigned char c[3] = {0};
    (void)!pr_hex_read(pr_slice_from(colour, 1), sizeof c, c);
    return 0.2126 * c[0] * c[0] + 0.7152 * c[1] * c[1] + 0.0722 * c[2] * c[2] > 0.21 * 255 * 255 ? "#000" : "#fff";
}

static void put_choice(json_t *values, const struct reader_choice *c, struct pr_buf *out)
{
    bool is_all = pr_slice_eq_str(c->value, READER_ALL);
    set(values, "value", c->value);
    set(values, "title", c->title.len > 0 ? c->title : value_of(values, pr_slice_str(is_all ? "all" : "this")));
    set(values, "description", c->description);
    put(values, "<section><div><h2 id=\"t{{value}}\">{{title}}</h2>", out);
    if (c->description.len > 0)
        put(values, "<p>{{description}}</p>", out);
    put(values, c->final ? "<p>{{left}} {{final}}</p></div>" : c->left ? "<p>{{left}}</p></div>" : "</div>", out);
    if (!c->final)
        put(values,
            c->left
                ? "<button name=\"undo\" value=\"{{value}}\" aria-describedby=\"t{{value}}\">{{undo}}</button>"
                : "<button name=\"leave\" value=\"{{value}}\" aria-describedby=\"t{{value}}\">{{unsubscribe}}</button>",
            out);
    pr_buf_str(out, "</section>\n");
}

static void put_choices(json_t *values, const struct reader_page *p, struct pr_buf *out)
{
    bool has_left_all = p->choices[p->n - 1].left;
    pr_buf_str(out, UNSUBSCRIBE_FORM "\n");
    for (size_t i = has_left_all ? p->n - 1 : 0; i < p->n; i++)
        put_choice(values, &p->choices[i], out);
    pr_buf_str(out, "</form>\n");
    if (p->has_more && !has_left_all)
        put(values, "<p><a href=\"" MAIL_LISTS_QUERY "\">{{lists}}</a></p>\n", out);
    if (p->is_done && p->look.done_url.len > 0)
        put(values, "<p><a href=\"{{done_url}}\">{{continue}}</a></p>\n", out);
}

void ing_reader_page(const struct reader_page *p, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    json_t *all = pr_tree_parse(pr_slice(ing_readers_languages_json.bytes, ing_readers_languages_json.len));
    const char *language = choose_language(all, p->languages, &arena);
    json_t *values = json_object_get(all, language);
    struct pr_slice colour = p->look.colour.len > 0 ? p->look.colour : PR_SLICE_LIT("#1f4e79");
    struct pr_slice sender = p->look.title.len > 0 ? p->look.title : p->sender;
    set(values, "language", pr_slice_str(language));
    set(values, "colour", colour);
    set(values, "ink", pr_slice_str(ink_on(colour)));
    set(values, "logo", p->look.logo);
    set(values, "done_url", p->look.done_url);
    set(values, "sender",
        sender.len > 0 ? sender : value_of(values, pr_slice_str(p->target.len > 0 ? "continue" : "unsubscribe")));
    set(values, "notice", value_of(values, pr_slice_str(p->notice != NULL ? p->notice : "")));
    put(values, head, out);
    if (p->is_done && p->look.done_url.len > 0)
        put(values, "<meta http-equiv=\"refresh\" content=\"0; url={{done_url}}\">\n", out);
    put(values, p->look.logo.len > 0 ? "<main>\n<img src=\"{{logo}}\" alt=\"\">\n" : "<main>\n", out);
    put(values, "<h1>{{sender}}</h1>\n", out);
    if (p->n > 0) {
        set(values, "address", masked(p->address, &arena));
        put(values, "<p>{{mail_to}} {{address}}</p>\n", out);
    }
    if (p->notice != NULL)
        put(values, "<p role=\"status\">{{notice}}</p>\n", out);
    if (p->target.len > 0) {
        set(values, "target", p->target);
        put(values,
            "<p style=\"overflow-wrap: anywhere\"><a href=\"{{target}}\" rel=\"nofollow "
            "noreferrer\">{{target}}</a></p>\n",
            out);
    }
    if (p->n > 0)
        put_choices(values, p, out);
    pr_buf_str(out, "</main>\n</html>\n");
    json_decref(all);
    pr_arena_fini(&arena);
}
