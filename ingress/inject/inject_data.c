/* The sender's own data of a request and of its recipients, and the placeholder for the unsubscribe link. Members and
 * parameters go before header fields. */
#include "common/mail/mime/filler.h"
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
    if (ing_inject_varies(r, f->metadata) || ing_inject_varies(r, f->tags))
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
    return read_placeholder(r, f->placeholder);
}

/* ---- {{unsubscribe_url}} ---- */

/* The deliverer knows one spelling of the placeholder. Substitution writes it; in a text without any, this does. */
static void find_link(struct inject_request *r, struct pr_slice *text)
{
    struct pr_buf plain = {0};
    struct pr_slice rest = *text;
    bool found = false;
    for (struct mail_placeholder p; pr_mail_placeholder(rest, &p); rest = pr_slice_from(rest, p.end)) {
        bool link = pr_slice_eq_str(p.name, INJECT_LINK_NAME);
        found = found || link;
        if (r->templates)
            continue;
        pr_buf_add(&plain, pr_slice_head(rest, link ? p.begin : p.end));
        pr_buf_str(&plain, link ? INJECT_LINK : "");
    }
    if (found && !r->templates) {
        pr_buf_add(&plain, rest);
        *text = keep(r, &plain);
    }
    r->has_link = r->has_link || found;
    pr_buf_fini(&plain);
}

void ing_inject_find_link(struct inject_request *r)
{
    if (!r->limits.links || r->placeholder.len > 0)
        return;
    find_link(r, &r->compose.text);
    find_link(r, &r->compose.html);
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
    bool ours = r->has_link && ing_inject_value(&values, PR_SLICE_LIT(INJECT_LINK_NAME)).ptr == NULL;
    e->placeholder = ours ? PR_SLICE_LIT(INJECT_LINK) : r->placeholder;
    e->data = r->data;
    return m->data.metadata.len + m->data.tags.len == 0 || merge(r, &m->data, room, &e->data);
}
