#include "common/mail/mime/marks.h"

#include "common/base/alloc.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/word_decode.h"

const char *const pr_mail_mark_names[MAIL_FIELD_NR] = {
    [MAIL_MARK_TENANT] = "tenant", [MAIL_MARK_CLASS] = "class", [MAIL_MARK_CAMPAIGN] = "campaign", [MAIL_MARK_POOL] = "pool",
    [MAIL_FIELD_METADATA] = "metadata", [MAIL_FIELD_TAGS] = "tags", [MAIL_FIELD_PLACEHOLDER] = "unsubscribe_placeholder",
    [MAIL_FIELD_OPTIONS] = "options", [MAIL_FIELD_COPIED] = "into_metadata"};

/* As in the configuration, and what the queue keeps of a campaign. */
const size_t pr_mail_mark_max[MAIL_MARK_NR] = {
    [MAIL_MARK_TENANT] = 64, [MAIL_MARK_CLASS] = 64, [MAIL_MARK_CAMPAIGN] = 100, [MAIL_MARK_POOL] = 64};

void pr_mail_mark_fields_add(struct mail_mark_fields *f, enum mail_mark mark, struct pr_slice name)
{
    if (f->n == PR_ARRAY_LEN(f->list) || name.len == 0 || name.len > MAIL_MARK_FIELD_LEN)
        return;
    f->initials |= 1u << ((unsigned char)name.ptr[0] & 31);
    f->list[f->n].name = name;
    f->list[f->n++].mark = mark;
}

static bool is_named(const struct mail_mark_fields *f, size_t i, struct pr_slice name)
{
    struct pr_slice listed = f->list[i].name;
    if (f->list[i].mark == MAIL_FIELD_HOSTED && listed.ptr[listed.len - 1] == '*')
        return pr_slice_istarts(name, pr_slice_head(listed, listed.len - 1));
    return pr_slice_ieq(listed, name);
}

size_t pr_mail_mark_field(const struct mail_mark_fields *f, struct pr_slice name)
{
    for (size_t i = 0; name.len > 0 && pr_mail_mark_field_may(f, name.ptr[0]) && i < f->n; i++)
        if (is_named(f, i, name))
            return i;
    return SIZE_MAX;
}

/* ---- signatures ---- */

/* RFC 6376 3.5: h= lists names with colons, and may be folded anywhere. */
static void cover(struct mail_marks_taker *t, struct pr_slice names)
{
    struct pr_buf name = {0};
    for (struct pr_slice one; names.len > 0;) {
        one = pr_slice_cut(names, ':', &names);
        pr_buf_clear(&name);
        for (size_t i = 0; i < one.len && name.len <= MAIL_MARK_FIELD_LEN; i++)
            if (one.ptr[i] > ' ')
                pr_buf_char(&name, one.ptr[i]);
        size_t field = pr_mail_mark_field(t->fields, pr_buf_slice(&name));
        if (field != SIZE_MAX)
            t->covered |= (uint64_t)1 << field;
    }
    pr_buf_fini(&name);
}

static struct pr_slice skip_blank(struct pr_slice s)
{
    while (s.len > 0 && (unsigned char)s.ptr[0] <= ' ')
        s = pr_slice_from(s, 1);
    return s;
}

static void read_signatures(struct mail_marks_taker *t, struct pr_slice piece)
{
    if (t->inside)
        (void)pr_slice_cut(piece, '\n', &piece);
    for (size_t n; (n = pr_mail_field_len(piece)) > 0; piece = pr_slice_from(piece, n)) {
        struct pr_slice tags, names, name = pr_slice_cut(pr_slice_head(piece, n), ':', &tags);
        if (pr_is_space(piece.ptr[0]) || !pr_slice_ieq_str(pr_slice_trim(name), "DKIM-Signature"))
            continue;
        while (tags.len > 0) {
            struct pr_slice tag = skip_blank(pr_slice_cut(pr_slice_cut(tags, ';', &tags), '=', &names));
            if (tag.len > 0 && tag.ptr[0] == 'h' && skip_blank(pr_slice_from(tag, 1)).len == 0)
                cover(t, names);
        }
    }
}

/* ---- fields ---- */

struct pr_slice *pr_mail_field_place(enum mail_mark kind, struct mail_marks *marks, struct mail_data_fields *data)
{
    if (kind < MAIL_MARK_NR)
        return &marks->of[kind];
    if (kind == MAIL_FIELD_OPTIONS)
        return &data->options;
    return kind == MAIL_FIELD_METADATA ? &data->metadata : kind == MAIL_FIELD_TAGS ? &data->tags : &data->placeholder;
}

void pr_mail_field_list(struct mail_data_fields *data, struct mail_listed_field field, struct pr_arena *arena)
{
    enum { LISTED_MAX = 100 };
    data->too_long |= ++data->n_listed > LISTED_MAX;
    if (data->too_long)
        return;
    struct mail_listed_field *kept = pr_arena_alloc(arena, sizeof *kept);
    *kept = (struct mail_listed_field){NULL, field.kind, field.name, pr_arena_dup(arena, field.value)};
    *(data->last == NULL ? &data->listed : &data->last->next) = kept;
    data->last = kept;
}

bool pr_mail_field_is_foreign(enum mail_mark kind, struct pr_slice value)
{
    value = skip_blank(value);
    return kind == MAIL_FIELD_METADATA && value.len > 0 && value.ptr[0] != '{' && value.ptr[0] != '=' /* an encoded word */;
}

static void end_field(struct mail_marks_taker *t)
{
    struct pr_buf text = {0};
    if (t->open == 0)
        return;
    enum mail_mark kind = t->fields->list[t->open - 1].mark;
    struct pr_slice *said = pr_mail_field_place(kind, &t->said, &t->data);
    struct pr_slice name = t->fields->list[t->open - 1].name;
    t->open = 0;
    if (kind < MAIL_FIELD_COPIED && said->len > 0)
        return;
    pr_mail_words_decode(pr_slice(t->value_len > sizeof t->value ? t->long_value : t->value, t->value_len), &text);
    if (kind >= MAIL_FIELD_COPIED)
        pr_mail_field_list(&t->data, (struct mail_listed_field){NULL, kind, name, pr_buf_slice(&text)}, t->arena);
    else if (text.len > 0 && !pr_mail_field_is_foreign(kind, pr_buf_slice(&text)))
        *said = pr_arena_dup(t->arena, pr_buf_slice(&text));
    pr_buf_fini(&text);
}

static void begin_line(struct mail_marks_taker *t, struct pr_slice line)
{
    if (line.ptr[0] == ' ' || line.ptr[0] == '\t')
        return; /* a continuation */
    end_field(t);
    t->ended = line.ptr[0] == '\n' || pr_slice_eq_str(line, "\r\n");
    size_t colon = pr_mail_mark_field_may(t->fields, line.ptr[0]) ? pr_slice_find(line, ':') : SIZE_MAX;
    if (colon > MAIL_MARK_FIELD_LEN) /* with the blanks before the colon, as the scan of the header counts */
        return;
    size_t field = pr_mail_mark_field(t->fields, pr_slice_trim(pr_slice_head(line, colon)));
    t->open = field == SIZE_MAX || pr_mail_field_is_foreign(t->fields->list[field].mark, pr_slice_from(line, colon + 1)) ? 0 : field + 1;
    t->value_len = 0;
}

static void add_value(struct mail_marks_taker *t, struct pr_slice line)
{
    if (!t->inside && line.ptr[0] != ' ' && line.ptr[0] != '\t')
        line = pr_slice_from(line, pr_slice_find(line, ':') + 1);
    bool is_mark = t->fields->list[t->open - 1].mark < MAIL_MARK_NR;
    size_t n = PR_MIN(line.len, (is_mark ? sizeof t->value : (size_t)MAIL_DATA_FIELD_MAX) - t->value_len);
    bool is_long = t->value_len + n > sizeof t->value;
    t->data.too_long |= !is_mark && n < line.len;
    if (is_long && t->long_value == NULL)
        t->long_value = pr_arena_alloc(t->arena, MAIL_DATA_FIELD_MAX);
    if (is_long && t->value_len <= sizeof t->value)
        memcpy(t->long_value, t->value, t->value_len);
    memcpy((is_long ? t->long_value : t->value) + t->value_len, line.ptr, n);
    t->value_len += n;
}

size_t pr_mail_marks_take(struct mail_marks_taker *t, char *content, size_t len)
{
    size_t at = 0, kept = 0;
    if (!t->ended)
        read_signatures(t, pr_slice(content, len));
    while (at < len && !t->ended) {
        size_t n = pr_slice_find(pr_slice(content + at, len - at), '\n');
        bool whole = n != SIZE_MAX;
        struct pr_slice line = pr_slice(content + at, whole ? n + 1 : len - at);
        if (!t->inside)
            begin_line(t, line);
        if (t->open != 0)
            add_value(t, line);
        if (t->open == 0 || (t->covered >> (t->open - 1) & 1) != 0 || t->fields->list[t->open - 1].mark == MAIL_FIELD_COPIED) {
            memmove(content + kept, line.ptr, line.len);
            kept += line.len;
        }
        t->inside = !whole;
        at += line.len;
    }
    if (kept < at)
        memmove(content + kept, content + at, len - at);
    return kept + len - at;
}

void pr_mail_marks_end(struct mail_marks_taker *t)
{
    end_field(t);
}
