/* The header fields that a request adds. A value never holds a control character, so it cannot end its field. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/mail/mime/mime.h"
#include "ingress/inject/inject_members.h"

enum { EXTRAS_MAX = 100, MESSAGE_ID_MAX = 250 };

/* Postrider writes the last two unless the request has them. Each may occur once. */
static const char *const checked[] = {"Sender", "Message-ID", "Date"};
enum { SENDER, MESSAGE_ID, DATE, UNCHECKED };

static size_t kind_of(struct pr_slice name) { return pr_name_iindex(name, checked, PR_ARRAY_LEN(checked)); }

/* For some of the fields that Postrider writes itself, the error names the member to use. */
static bool refuse_header(struct inject_request *r, const char *name)
{
    static const char *const members[][2] = {
        {"From", "from"},       {"Reply-To", "reply_to"},        {"To", "to"}, {"Cc", "cc"}, {"Bcc", "bcc"},
        {"Subject", "subject"}, {"Return-Path", "envelope_from"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(members); i++)
        if (pr_slice_ieq_str(pr_slice_str(name), members[i][0]))
            return ing_inject_fail(r, 422, "headers: %s has its own JSON field: \"%s\"", name, members[i][1]);
    return ing_inject_fail(r, 422, "headers: \"%.80s\" is not a field that can be added", name);
}

/* Programs often leave out the angle brackets. */
static bool finish_message_id(struct inject_request *r, struct pr_slice *value, struct pr_arena *arena)
{
    struct pr_slice id = pr_slice_trim(*value);
    if (id.len > 1 && id.ptr[0] == '<' && id.ptr[id.len - 1] == '>')
        id = pr_slice(id.ptr + 1, id.len - 2);
    size_t at = pr_slice_rfind(id, '@');
    if (at == SIZE_MAX || at == 0 || at + 1 == id.len || id.len > MESSAGE_ID_MAX || !pr_all_printable(id, " <>"))
        return ing_inject_fail(r, 422, "headers: Message-ID is like <1234@example.com>, with at most %d octets",
                               MESSAGE_ID_MAX);
    *value = pr_arena_format(arena, "<%.*s>", PR_SLICE_ARG(id));
    return true;
}

static bool finish_sender(struct inject_request *r, struct pr_slice *value, struct pr_arena *arena)
{
    struct inject_names names = {0};
    struct pr_buf folded = {0}, line = {0};
    size_t column = 0;
    if (!ing_inject_read_list(r, "headers: Sender", *value, &names))
        return false;
    if (names.n != 1)
        return ing_inject_fail(r, 422, "headers: Sender must be one address");
    pr_mail_mailbox(names.list[0].name, names.list[0].address, true, &column, &folded);
    for (size_t i = 0; i < folded.len; i++)
        if (folded.ptr[i] != '\r' && folded.ptr[i] != '\n')
            pr_buf_char(&line, folded.ptr[i]);
    pr_buf_fini(&folded);
    *value = pr_arena_take(arena, &line);
    return true;
}

bool ing_inject_finish_field(struct inject_request *r, struct mail_extra *field, struct pr_arena *arena)
{
    const char *name = pr_arena_cstr(arena, field->name);
    size_t kind = kind_of(field->name);
    struct pr_buf plain = {0};
    pr_wall date;
    if (!field->structured)
        return true;
    if (kind == DATE && !pr_mail_date_parse(field->value, true, &date))
        return ing_inject_fail(r, 422, "headers: Date is like Mon, 4 Jan 2027 09:00:00 +0000");
    if ((kind == MESSAGE_ID && !finish_message_id(r, &field->value, arena)) ||
        (kind == SENDER && !finish_sender(r, &field->value, arena)))
        return false;
    bool ok = pr_mail_field_plain_value(name, field->value, &plain);
    field->value = pr_arena_take(arena, &plain);
    return ok ||
           ing_inject_fail(r, 422,
                           "headers: %s is a structured field: it must be ASCII (in a URL, %%C3%%BC is a u with an "
                           "umlaut), and no word may be longer than a line of 998 octets",
                           name);
}

static bool read_header(struct inject_request *r, const char *name, const json_t *value, struct mail_extra *ret)
{
    *ret = (struct mail_extra){.name = pr_slice_str(name), .structured = pr_mail_field_structured(pr_slice_str(name))};
    if (!pr_mail_field_free(ret->name) && kind_of(ret->name) == UNCHECKED)
        return refuse_header(r, name);
    if (!ing_inject_value_text(r, value, &ret->value))
        return ing_inject_fail(r, 422, "headers: the value of %s is not a string", name);
    if (ret->value.len > INJECT_LINE_TEXT_MAX)
        return ing_inject_fail(r, 422, "headers: the value of %s is too long: %zu octets, and %d are allowed", name,
                               ret->value.len, INJECT_LINE_TEXT_MAX);
    if (!pr_mail_text_valid(ret->value))
        return ing_inject_fail(r, 422, "headers: the value of %s must be one line without control characters", name);
    /* A value with substitutions is finished for each message. */
    return ing_inject_find_link_in(r, ret) || ing_inject_varies(r, ret->value) ||
           ing_inject_finish_field(r, ret, &r->arena);
}

bool ing_inject_read_headers(struct inject_request *r, const json_t *o, struct mail_extra **ret, size_t *ret_n)
{
    json_t *headers = (json_t *)(uintptr_t)ing_inject_member(o, "headers");
    unsigned seen = 0;
    const char *key;
    json_t *value;
    if (headers != NULL && !json_is_object(headers))
        return ing_inject_fail(r, 422, "headers must be an object of names and values");
    if (json_object_size(headers) > EXTRAS_MAX)
        return ing_inject_fail(r, 422, "headers: more than %d", EXTRAS_MAX);
    *ret = pr_arena_zalloc(&r->arena, json_object_size(headers) * sizeof **ret);
    *ret_n = 0;
    json_object_foreach (headers, key, value) {
        struct mail_extra *field = *ret + *ret_n;
        if (json_is_null(value))
            continue;
        if (!read_header(r, key, value, field))
            return false;
        size_t kind = kind_of(field->name);
        if (kind != UNCHECKED && (seen >> kind & 1) != 0)
            return ing_inject_fail(r, 422, "headers: %s appears twice", key);
        seen |= 1U << kind;
        if (o != r->root && pr_mail_mark_field(r->limits.mark_fields, field->name) != SIZE_MAX)
            return ing_inject_fail(r, 422, "headers: %s is the same for all recipients, so it belongs to the request",
                                   key);
        *ret_n += o != r->root || !ing_inject_header_mark(r, field->name, field->value);
    }
    return true;
}
