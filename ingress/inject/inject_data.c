/* The sender's own data of a request and of its recipients, and the placeholder for the unsubscribe link. Members and
 * parameters go before header fields. */
#include "common/mail/mime/filler.h"
#include "common/mail/options.h"
#include "common/mail/sender_data.h"
#include "ingress/inject/inject_members.h"
#include "ingress/inject/metadata.h"

static bool fail_tags(struct inject_request *r)
{
    r->wrong_member = PR_SLICE_LIT("tags");
    return ing_inject_fail(r, 422, "tags must be a list of at most %d words of 1 to %d octets, without commas",
                           MAIL_TAGS_MAX, MAIL_TAG_MAX);
}

static bool fail_metadata(struct inject_request *r, const char *fault)
{
    r->wrong_member = PR_SLICE_LIT("metadata");
    return ing_inject_fail(r, 422, "metadata %s", fault);
}

static struct pr_slice keep(struct inject_request *r, struct pr_buf *text)
{
    struct pr_slice kept = text->len == 0 ? pr_slice(NULL, 0) : pr_arena_dup(&r->arena, pr_buf_slice(text));
    pr_buf_fini(text);
    return kept;
}

static bool add_tag_list(const json_t *list, struct pr_buf *tags)
{
    bool ok = json_is_array(list) && json_array_size(list) <= MAIL_TAGS_MAX;
    for (size_t i = 0; ok && i < json_array_size(list); i++) {
        struct pr_slice tag = inject_text_of(json_array_get(list, i));
        ok = tag.len <= MAIL_TAG_MAX && pr_mail_text_valid(tag) && pr_slice_trim(tag).len > 0 &&
             pr_slice_find(tag, ',') == SIZE_MAX && pr_mail_tags_add(tag, tags);
    }
    return ok;
}

bool ing_inject_read_data(struct inject_request *r, const json_t *o, struct mail_sender_data *ret)
{
    const json_t *metadata = ing_inject_member(o, "metadata");
    const json_t *tags = ing_inject_member(o, "tags");
    struct pr_buf text = {0};
    const char *fault = metadata == NULL ? NULL : ing_metadata_write(metadata, &text);
    ret->metadata = keep(r, &text);
    bool tags_ok = tags == NULL || add_tag_list(tags, &text);
    ret->tags = keep(r, &text);
    return fault != NULL ? fail_metadata(r, fault) : tags_ok || fail_tags(r);
}

static bool add_options(struct inject_request *r, struct pr_slice words)
{
    if (pr_mail_options_read(words, &r->data.options))
        return true;
    r->wrong_member = PR_SLICE_LIT("options");
    return ing_inject_fail(r, 422, "options is a list with some of " MAIL_OPTION_WORDS);
}

bool ing_inject_read_option_list(struct inject_request *r, const json_t *o)
{
    const json_t *list = ing_inject_member(o, "options");
    bool ok = list == NULL || json_is_array(list) || add_options(r, PR_SLICE_LIT("?"));
    for (size_t i = 0; ok && i < json_array_size(list); i++)
        ok = add_options(r, json_is_string(json_array_get(list, i)) ? inject_text_of(json_array_get(list, i))
                                                                    : PR_SLICE_LIT("?"));
    return ok;
}

static bool read_placeholder(struct inject_request *r, struct pr_slice text)
{
    r->placeholder = text;
    if (text.len > 0 && !r->limits.links)
        return ing_inject_fail(r, 422, "the header names a placeholder, but feedback.unsubscribe.url is not set");
    return text.len == 0 || pr_mail_placeholder_valid(text) ||
           ing_inject_fail(r, 422, "the placeholder must be one word of %d to %d ASCII characters",
                           MAIL_PLACEHOLDER_MIN, MAIL_PLACEHOLDER_MAX);
}

bool ing_inject_read_data_fields(struct inject_request *r, const struct mail_data_fields *f)
{
    struct pr_buf text = {0};
    if (f->too_long)
        return ing_inject_fail(r, 422, "a header field with metadata or tags has more than %d octets",
                               MAIL_DATA_FIELD_MAX);
    bool varies = ing_inject_varies(r, f->metadata) || ing_inject_varies(r, f->tags);
    for (const struct mail_listed_field *one = f->listed; one != NULL; one = one->next)
        varies = varies || ing_inject_varies(r, one->value);
    if (varies)
        return ing_inject_fail(r, 422, "headers: metadata and tags take no substitutions; set them for each recipient");
    if (r->data.metadata.len == 0 && f->metadata.len > 0) {
        const char *fault = ing_metadata_read(f->metadata, &text);
        r->data.metadata = keep(r, &text);
        if (fault != NULL)
            return fail_metadata(r, fault);
    }
    if (r->data.tags.len == 0) {
        bool ok = pr_mail_tags_add(f->tags, &text);
        r->data.tags = keep(r, &text);
        if (!ok)
            return fail_tags(r);
    }
    const char *fault = ing_metadata_add_fields(f->listed, &r->data, &r->in_header, &r->arena);
    return fault != NULL ? ing_inject_fail(r, 422, "%s", fault)
                         : add_options(r, f->options) && read_placeholder(r, f->placeholder);
}

/* ---- {{unsubscribe_url}} ---- */

/* Editors of HTML and URL builders encode the braces. */
static const char *const opening[] = {"{", "%7B", "&#123;", "&#x7B;", NULL};
static const char *const closing[] = {"}", "%7D", "&#125;", "&#x7D;", NULL};
static const char *const blank[] = {" ", "\t", "%20", NULL};

/* Takes up to `most` of these spellings from one end of the text, and returns their number. */
static unsigned strip(struct pr_slice *text, bool at_end, const char *const *spellings, unsigned most)
{
    unsigned n = 0;
    for (const char *const *s = spellings; *s != NULL && n < most;) {
        struct pr_slice one = pr_slice_str(*s++);
        if (!(at_end ? pr_slice_iends(*text, one) : pr_slice_istarts(*text, one)))
            continue;
        *text = at_end ? pr_slice_head(*text, text->len - one.len) : pr_slice_from(*text, one.len);
        s = spellings;
        n++;
    }
    return n;
}

/* Replaces each spelling of the link's name; those with three braces by `raw`. True: the text has one. */
static bool replace_link(struct pr_slice *text, struct pr_slice name, struct pr_slice link, struct pr_slice raw,
                         struct pr_arena *arena)
{
    enum { BLANKS_MAX = 100, RAW = 3, GROWTH_MAX = 64 << 10 };
    struct pr_buf plain = {0};
    struct pr_slice rest = *text;
    bool found = false;
    for (size_t at; plain.len < 2 * text->len + GROWTH_MAX && (at = pr_slice_find_slice(rest, name)) != SIZE_MAX;) {
        struct pr_slice before = pr_slice_head(rest, at), after = pr_slice_from(rest, at + name.len);
        (void)strip(&before, true, blank, BLANKS_MAX);
        (void)strip(&after, false, blank, BLANKS_MAX);
        struct pr_slice left = before, right = after;
        unsigned opened = strip(&left, true, opening, RAW), braces = strip(&right, false, closing, opened);
        if (braces < 2) {
            pr_buf_add(&plain, pr_slice_head(rest, at + name.len));
            rest = pr_slice_from(rest, at + name.len);
            continue;
        }
        (void)strip(&before, true, opening, braces);
        pr_buf_add(&plain, before);
        pr_buf_add(&plain, braces == RAW ? raw : link);
        rest = right;
        found = true;
    }
    if (found) {
        pr_buf_add(&plain, rest);
        *text = pr_arena_take(arena, &plain);
    }
    pr_buf_fini(&plain);
    return found;
}

/* The deliverer knows one spelling of the placeholder. */
static bool find_link(struct inject_request *r, struct pr_slice *text)
{
    const char *raw = r->templates ? "{" INJECT_LINK "}" : INJECT_LINK;
    return replace_link(text, PR_SLICE_LIT(INJECT_LINK_NAME), PR_SLICE_LIT(INJECT_LINK), pr_slice_str(raw),
                        &r->arena) ||
           (r->handlebars != NULL && pr_slice_find_slice(*text, PR_SLICE_LIT("@root." INJECT_LINK_NAME)) != SIZE_MAX);
}

bool ing_inject_refuse_dead_link(struct inject_request *r)
{
    return ing_inject_fail(r, 422, "the unsubscribe placeholder cannot be replaced: %s",
                           r->limits.links ? "the header names another one" : "feedback.unsubscribe.url is not set");
}

static bool find_view(struct inject_request *r, struct pr_slice *text)
{
    const char *raw = r->templates ? "{" MAIL_VIEW_PLACEHOLDER "}" : MAIL_VIEW_PLACEHOLDER;
    return replace_link(text, PR_SLICE_LIT(MAIL_VIEW_NAME), PR_SLICE_LIT(MAIL_VIEW_PLACEHOLDER), pr_slice_str(raw),
                        &r->arena);
}

bool ing_inject_find_link(struct inject_request *r)
{
    if (r->limits.keeps && r->limits.links) {
        r->has_view = find_view(r, &r->compose.text);
        r->has_view |= find_view(r, &r->compose.html);
    }
    bool ours = r->limits.links && (r->placeholder.len == 0 || pr_slice_eq_str(r->placeholder, INJECT_LINK));
    struct pr_slice text = r->compose.text, html = r->compose.html;
    bool in_text = find_link(r, &text), in_html = find_link(r, &html);
    if (!ours && !r->templates)
        return !(in_text || in_html) || ing_inject_refuse_dead_link(r);
    r->compose.text = text;
    r->compose.html = html;
    r->has_link = ours && (in_text || in_html);
    return true;
}

struct pr_slice ing_inject_link_value(void *values, struct pr_slice name)
{
    return ing_inject_link_in_value(values, ing_inject_value(values, name));
}

struct pr_slice ing_inject_link_in_value(struct inject_values *v, struct pr_slice value)
{
    const struct pr_slice link_name = PR_SLICE_LIT(INJECT_LINK_NAME);
    const struct inject_request *r = v->request;
    if (pr_slice_find_slice(value, link_name) == SIZE_MAX || ++v->n_links > MAIL_FILLINGS_MAX)
        return value;
    struct pr_slice link = ing_inject_value(&(struct inject_values){.own = v->own, .common = v->common}, link_name);
    bool ours = link.ptr == NULL || pr_slice_eq_str(link, INJECT_LINK);
    if (ours)
        link = r->placeholder.len > 0 ? r->placeholder : PR_SLICE_LIT(INJECT_LINK);
    v->message->has_link |= replace_link(&value, link_name, link, link, v->arena) && ours;
    return value;
}

bool ing_inject_find_link_in(struct inject_request *r, struct mail_extra *field)
{
    return pr_slice_ieq_str(field->name, "List-Unsubscribe") && find_link(r, &field->value);
}

bool ing_inject_field_has_link(const struct mail_extra *field)
{
    return pr_slice_ieq_str(field->name, "List-Unsubscribe") &&
           pr_slice_find_slice(field->value, PR_SLICE_LIT(INJECT_LINK)) != SIZE_MAX;
}

static bool fields_have_link(const struct mail_extra *list, size_t n)
{
    while (n > 0 && !ing_inject_field_has_link(&list[n - 1]))
        n--;
    return n > 0;
}

/* ---- one message ---- */

static bool merge(struct inject_request *r, const struct mail_sender_data *own, struct pr_buf *room,
                  struct mail_sender_data *ret)
{
    struct pr_buf tags = {0};
    const char *fault = ing_metadata_merge(r->data.metadata, own->metadata, room);
    size_t metadata_len = room->len;
    pr_buf_add(&tags, r->data.tags);
    bool tags_ok = pr_mail_tags_add(own->tags, &tags);
    pr_buf_add(room, pr_buf_slice(&tags));
    pr_buf_fini(&tags);
    ret->metadata = pr_slice_head(pr_buf_slice(room), metadata_len);
    ret->tags = pr_slice_from(pr_buf_slice(room), metadata_len);
    return fault != NULL ? fail_metadata(r, fault) : tags_ok || fail_tags(r);
}

bool ing_inject_data(struct inject_request *r, size_t i, struct pr_buf *room, struct mail_envelope *e)
{
    const struct inject_message *m = &r->messages[i];
    struct inject_values values = {.own = m->values, .common = r->values};
    bool in_header = fields_have_link(r->compose.extras, r->compose.n_extras) ||
                     (m->own != NULL && fields_have_link(m->own->extras, m->own->n_extras));
    bool ours = ((r->has_link && r->handlebars == NULL) || (in_header && r->placeholder.len == 0)) &&
                ing_inject_value(&values, PR_SLICE_LIT(INJECT_LINK_NAME)).ptr == NULL;
    ours |= m->has_link && r->limits.links && r->placeholder.len == 0;
    e->placeholder = ours ? PR_SLICE_LIT(INJECT_LINK) : r->placeholder;
    e->data = r->data;
    if (r->has_view && ing_inject_value(&values, PR_SLICE_LIT(MAIL_VIEW_NAME)).ptr == NULL)
        e->data.options |= MAIL_VIEW_LINK;
    return m->data.metadata.len + m->data.tags.len == 0 || merge(r, &m->data, room, &e->data);
}
