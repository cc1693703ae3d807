#include "ingress/inject/metadata.h"

#include <stdlib.h>

#include "common/json/read.h"
#include "common/mail/options.h"
#include "common/mail/sender_data.h"
#include "common/mail/text.h"
#include "ingress/dialects/dialect.h"

enum { DIGITS_FEWEST = 15, DIGITS_EXACT = 17, DELETE = 0x7f };

static const char no_object[] = "must be a JSON object without duplicate names";
static const char too_large[] = "must be at most 12288 octets as compact JSON";
static const char too_deep[] = "must be nested at most 8 deep";
_Static_assert(MAIL_METADATA_MAX == 12288 && MAIL_METADATA_DEPTH == 8, "the texts above");

/* The fewest digits that give the same number: 19.99, not 19.989999999999998. */
static int digits_of(double number)
{
    struct pr_buf text = {0};
    int digits = DIGITS_FEWEST;
    for (; digits < DIGITS_EXACT; digits++) {
        pr_buf_clear(&text);
        pr_buf_printf(&text, "%.*g", digits, number);
        if (strtod(pr_buf_cstr(&text), NULL) == number)
            break;
    }
    pr_buf_fini(&text);
    return digits;
}

/* False: it is nested too deeply. Raises *digits to what its numbers need. */
static bool survey(const json_t *value, unsigned depth, int *digits) // NOLINT(misc-no-recursion): bounded by depth
{
    json_t *v = (json_t *)(uintptr_t)value;
    bool ok = depth < MAIL_METADATA_DEPTH || !(json_is_object(v) || json_is_array(v));
    if (json_is_real(v) && digits_of(json_real_value(v)) > *digits)
        *digits = digits_of(json_real_value(v));
    for (void *it = json_object_iter(v); ok && it != NULL; it = json_object_iter_next(v, it))
        ok = survey(json_object_iter_value(it), depth + 1, digits);
    for (size_t i = 0; ok && i < json_array_size(v); i++)
        ok = survey(json_array_get(v, i), depth + 1, digits);
    return ok;
}

/* jansson writes whole characters, and leaves those controls as they are that JSON allows. */
static int add_escaped(const char *piece, size_t len, void *data)
{
    struct pr_buf *out = data;
    for (struct pr_slice text = pr_slice(piece, len); text.len > 0 && out->len <= MAIL_METADATA_MAX;) {
        uint32_t code = 0;
        size_t n = pr_utf8_first(text, &code);
        if (n == 0)
            return -1;
        if (code < DELETE || pr_mail_text_valid(pr_slice_head(text, n)))
            pr_buf_add(out, pr_slice_head(text, n));
        else
            pr_buf_printf(out, "\\u%04x", (unsigned)code);
        text = pr_slice_from(text, n);
    }
    return out->len > MAIL_METADATA_MAX ? -1 : 0;
}

const char *ing_metadata_write(const json_t *value, struct pr_buf *out)
{
    int digits = DIGITS_FEWEST;
    if (!json_is_object(value))
        return no_object;
    if (!survey(value, 0, &digits))
        return too_deep;
    size_t flags = JSON_COMPACT | JSON_SORT_KEYS | (size_t)JSON_REAL_PRECISION(digits);
    return json_object_size(value) == 0 || json_dump_callback(value, add_escaped, out, flags) == 0 ? NULL : too_large;
}

static json_t *load(struct pr_slice text)
{
    return text.len == 0 ? json_object() : pr_tree_read(text, JSON_REJECT_DUPLICATES, NULL);
}

const char *ing_metadata_read(struct pr_slice text, struct pr_buf *out)
{
    json_t *value = load(text);
    const char *fault = ing_metadata_write(value, out);
    json_decref(value);
    return fault;
}

const char *ing_metadata_merge(struct pr_slice under, struct pr_slice over, struct pr_buf *out)
{
    if (under.len == 0 || over.len == 0) {
        pr_buf_add(out, under.len == 0 ? over : under);
        return NULL;
    }
    json_t *value = load(under);
    const char *fault = json_object_update_new(value, load(over)) == 0 ? ing_metadata_write(value, out) : no_object;
    json_decref(value);
    return fault;
}

/* `request` has them as members of a native request. */
static const char *add_members(const json_t *request, struct mail_sender_data *data, struct mail_marks *said,
                               struct pr_arena *arena)
{
    const json_t *tags = json_object_get(request, "tags");
    const json_t *given = json_object_get(request, "metadata");
    struct pr_buf text = {0};
    bool fit = true;
    json_t *metadata = load(data->metadata);
    (void)json_object_update_missing(metadata, (json_t *)(uintptr_t)given);
    const char *fault = ing_metadata_write(metadata, &text);
    json_decref(metadata);
    data->metadata = pr_arena_take(arena, &text);
    pr_buf_add(&text, data->tags);
    for (size_t i = 0; fit && i < json_array_size(tags); i++)
        fit = pr_mail_tags_add(ing_dialect_text(json_array_get(tags, i)), &text);
    data->tags = pr_arena_take(arena, &text);
    const json_t *options = json_object_get(request, "options");
    for (size_t i = 0; i < json_array_size(options); i++)
        (void)!pr_mail_options_read(ing_dialect_text(json_array_get(options, i)), &data->options);
    struct pr_slice pool = ing_dialect_text(json_object_get(request, "pool"));
    if (said->of[MAIL_MARK_POOL].len == 0 && pr_mail_text_valid(pool))
        said->of[MAIL_MARK_POOL] = pr_arena_dup(arena, pool);
    if (said->of[MAIL_MARK_CLASS].len == 0)
        said->of[MAIL_MARK_CLASS] = pr_arena_dup(arena, ing_dialect_text(json_object_get(request, "class")));
    if (fault != NULL)
        return pr_arena_printf(arena, "the metadata of the header %s", fault);
    return fit ? NULL
               : pr_arena_printf(arena, "the header may have %d tags of up to %d octets", MAIL_TAGS_MAX, MAIL_TAG_MAX);
}

const char *ing_metadata_add_fields(const struct mail_listed_field *fields, struct mail_sender_data *data,
                                    struct mail_marks *said, struct pr_arena *arena)
{
    struct ing_translation t;
    bool ok = true;
    if (fields == NULL)
        return NULL;
    ing_translation_init(&t);
    for (const struct mail_listed_field *f = fields; ok && f != NULL; f = f->next)
        ok = f->kind == MAIL_FIELD_COPIED
                 ? ing_dialect_put(&t, ing_dialect_object(t.request, "metadata"), f->name, f->value)
                 : ing_dialect_read_field(&t, f->name, f->value);
    for (size_t i = 0; i < t.error.len; i++) /* it may quote the sender, and goes into an SMTP reply */
        if (t.error.ptr[i] < ' ' || t.error.ptr[i] > '~')
            t.error.ptr[i] = '?';
    const char *fault = ok ? add_members(t.request, data, said, arena) : pr_arena_cstr(arena, pr_buf_slice(&t.error));
    ing_translation_fini(&t);
    return fault;
}
