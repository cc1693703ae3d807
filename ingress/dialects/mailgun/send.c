/* Mailgun's POST /v3/DOMAIN/messages and messages.mime, and the X-Mailgun- fields of its SMTP clients. */
#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/json/tree.h"
#include "common/mail/mime/header.h"
#include "ingress/dialects/mailgun/batch.h"
#include "ingress/dialects/mailgun/events.h"

static bool is_on(struct pr_slice value)
{
    static const char *const off[] = {"", "no", "false", "0"};
    return !PR_IS_ONE_OF(pr_slice_strip(value), off);
}

static bool has_prefix(const struct ing_field *f, const char *prefix)
{
    return pr_slice_starts(f->name, pr_slice_str(prefix));
}

/* suffix: what follows the common beginning of the three names. */
static void put_tracking(struct ing_translation *t, struct pr_slice suffix, struct pr_slice value)
{
    static const char *const what[] = {"", "-opens", "-clicks"};
    const size_t i = pr_name_iindex(suffix, what, PR_ARRAY_LEN(what));
    if (i < PR_ARRAY_LEN(what) && pr_slice_strip(value).len > 0)
        ing_dialect_put_tracking(t, what[i], is_on(value));
}

static bool put_file(struct ing_translation *t, const struct ing_field *f)
{
    struct pr_buf content = {0};
    json_t *file = json_object();
    (void)json_array_append_new(ing_dialect_list(t->request, "attachments"), file);
    pr_mail_base64_encode(f->value, &content);
    pr_tree_put(file, "content", json_stringn_nocheck(pr_buf_cstr(&content), content.len));
    pr_buf_fini(&content);
    return ing_dialect_put_line(t, file, PR_SLICE_LIT("filename"), f->filename, true) &&
           ing_dialect_put(t, file, PR_SLICE_LIT("type"), f->type) &&
           (!has_prefix(f, "inline") || ing_dialect_put(t, file, PR_SLICE_LIT("content_id"), f->filename));
}

/* Mailgun's own address for unsubscribing has no counterpart. Ghost names it after its own link. */
static bool put_header(struct ing_translation *t, struct pr_slice name, struct pr_slice value)
{
    struct pr_buf kept = {0};
    if (!pr_slice_ieq_str(name, "List-Unsubscribe") ||
        pr_slice_find_slice(value, PR_SLICE_LIT("unsubscribe_email%")) == SIZE_MAX)
        return ing_dialect_put_header(t, t->request, name, value);
    while (value.len > 0) {
        struct pr_slice element = pr_slice_cut(value, ',', &value);
        if (pr_slice_find_slice(element, PR_SLICE_LIT("unsubscribe_email%")) == SIZE_MAX)
            pr_buf_printf(&kept, "%s%.*s", kept.len > 0 ? "," : "", PR_SLICE_ARG(element));
    }
    bool ok = ing_dialect_put_header(t, t->request, name, pr_buf_slice(&kept));
    pr_buf_fini(&kept);
    return ok;
}

static bool put_time(struct ing_translation *t, struct pr_slice value)
{
    pr_wall release;
    if (!ing_mailgun_time(value, &release))
        return ing_dialect_fail(t, "o:deliverytime must be a time like Mon, 4 Jan 2027 09:00:00 +0000");
    return ing_dialect_put_time(t, t->request, release);
}

static bool put_field(struct ing_translation *t, const struct ing_field *f)
{
    static const char *const lists[] = {"to", "cc", "bcc"};
    static const char *const texts[] = {"from", "subject", "text", "html"};
    enum { FROM, SUBJECT };
    size_t list = pr_name_index(f->name, lists, PR_ARRAY_LEN(lists)),
           text = pr_name_index(f->name, texts, PR_ARRAY_LEN(texts));
    if (list < PR_ARRAY_LEN(lists))
        return ing_dialect_put_line(t, ing_dialect_list(t->request, lists[list]), f->name, f->value, false);
    if (text < PR_ARRAY_LEN(texts) && json_object_get(t->request, texts[text]) != NULL)
        return ing_dialect_fail(t, "%s appears twice", texts[text]);
    if (text == FROM || text == SUBJECT)
        return ing_dialect_put_line(t, t->request, f->name, f->value, text == SUBJECT);
    if (text < PR_ARRAY_LEN(texts))
        return ing_dialect_put(t, t->request, f->name, f->value);
    if (has_prefix(f, "attachment") || has_prefix(f, "inline"))
        return put_file(t, f);
    if (has_prefix(f, "h:"))
        return put_header(t, pr_slice_from(f->name, 2), f->value);
    if (has_prefix(f, "v:"))
        return ing_dialect_put(t, ing_dialect_object(t->request, "metadata"), pr_slice_from(f->name, 2), f->value);
    if (pr_slice_eq_str(f->name, "o:tag"))
        return f->value.len == 0 || ing_dialect_put(t, ing_dialect_list(t->request, "tags"), f->name, f->value);
    if (pr_slice_eq_str(f->name, "o:deliverytime"))
        return f->value.len == 0 || put_time(t, f->value);
    if (pr_slice_eq_str(f->name, "o:sending-ip-pool"))
        return ing_dialect_put(t, t->request, PR_SLICE_LIT("pool"), f->value);
    if (has_prefix(f, "o:tracking"))
        put_tracking(t, pr_slice_from(f->name, strlen("o:tracking")), f->value);
    if (pr_slice_eq_str(f->name, "o:testmode"))
        t->test |= is_on(f->value);
    return true;
}

/* The last one; NULL: there is none with a value. */
static const struct ing_field *find(const struct ing_call *call, const char *name)
{
    for (size_t i = call->n_fields; i-- > 0;)
        if (pr_slice_eq_str(call->fields[i].name, name) && call->fields[i].value.len > 0)
            return &call->fields[i];
    return NULL;
}

/* The query of a complete message has texts: lists with commas, and metadata as JSON. */
static bool flatten(struct ing_translation *t, const char *key)
{
    const json_t *value = json_object_get(t->request, key);
    struct pr_buf text = {0};
    for (size_t i = 0; i < json_array_size(value); i++)
        pr_buf_printf(&text, "%s%s", i > 0 ? "," : "", json_string_value(json_array_get(value, i)));
    if (json_is_object(value))
        ing_dialect_add_value(value, &text);
    bool ok = value == NULL || ing_dialect_put(t, t->request, pr_slice_str(key), pr_buf_slice(&text));
    pr_buf_fini(&text);
    return ok;
}

static bool finish_complete(struct ing_translation *t, const struct ing_call *call)
{
    static const char *const parts[] = {"text", "html", "attachments", "headers", "reply_to", "envelope_from"};
    const struct ing_field *message = find(call, "message");
    bool has_parts = find(call, "recipient-variables") != NULL || find(call, "template") != NULL;
    for (size_t i = 0; i < PR_ARRAY_LEN(parts); i++)
        has_parts |= json_object_get(t->request, parts[i]) != NULL;
    if (message == NULL || has_parts)
        return ing_dialect_fail(t, "messages.mime takes the file \"message\" as it is, without text, html, "
                                   "template, attachments, h: or recipient-variables");
    (void)json_object_del(t->request, "from"); /* the message says both */
    (void)json_object_del(t->request, "subject");
    pr_tree_put(t->request, "envelope", json_string("header"));
    pr_buf_add(&t->message, message->value);
    return flatten(t, "to") && flatten(t, "cc") && flatten(t, "bcc") && flatten(t, "tags") && flatten(t, "options") &&
           flatten(t, "metadata");
}

/* Ghost sends a batch again, with new contents, after any error and for longer than requests are remembered. */
static struct pr_slice mailing_of(const struct ing_call *call)
{
    const struct ing_field *id = find(call, "v:email-id");
    for (size_t i = 0; id != NULL && i < call->n_fields; i++)
        if (pr_slice_eq_str(call->fields[i].name, "o:tag") && pr_slice_eq_str(call->fields[i].value, "bulk-email"))
            return id->value;
    return PR_SLICE_LIT("");
}

static bool translate(struct ing_translation *t, const struct ing_call *call)
{
    for (size_t i = 0; i < call->n_fields; i++) {
        const struct ing_field *f = &call->fields[i];
        bool is_header = has_prefix(f, "X-"); /* these rows are not for forms */
        const struct ing_option *o = is_header ? NULL : ing_dialect_admit(t, ING_MAILGUN, f->name, is_on(f->value));
        if (is_header)
            return ing_dialect_fail(t, "a header field needs h: before its name");
        if (o == NULL || (o->treatment == ING_OPTION_HONOURED && !put_field(t, f)))
            return false;
    }
    pr_tree_put(t->request, "notify", json_string("never"));
    if (call->complete)
        return finish_complete(t, call);
    if (find(call, "message") != NULL)
        return ing_dialect_fail(t, "a complete message goes to messages.mime");
    if (json_object_get(t->request, "attachments") != NULL && json_object_get(t->request, "text") == NULL)
        pr_tree_put(t->request, "text", json_string(""));
    const struct ing_field *template = find(call, "template"), *values = find(call, "t:variables");
    if (template == NULL && values != NULL && is_on(values->value))
        return ing_dialect_fail(t, "t:variables needs a template");
    if (template != NULL && is_on(template->value) &&
        !ing_mailgun_use_template(t, template->value, values == NULL ? PR_SLICE_LIT("") : values->value))
        return false;
    const struct ing_field *variables = find(call, "recipient-variables");
    if (variables != NULL)
        t->mailing = mailing_of(call);
    return ing_mailgun_personalize(t, variables == NULL ? NULL : &variables->value, call->batch_max);
}

/* NULL: the request names none. */
static const json_t *given_id(const struct ing_translation *t)
{
    const char *name;
    json_t *value;
    json_object_foreach (json_object_get(t->request, "headers"), name, value)
        if (pr_slice_ieq_str(pr_slice_str(name), "Message-ID"))
            return value;
    return NULL;
}

/* The id is the Message-ID of all messages of the request. */
static void identify(struct ing_translation *t, struct pr_slice unique, struct pr_slice hostname, struct pr_buf *out)
{
    struct pr_slice given = t->message.len > 0 ? pr_mail_header_value(pr_buf_slice(&t->message), "Message-ID")
                                               : ing_dialect_text(given_id(t));
    struct pr_buf id = {0}, message = {0};
    given = pr_slice_strip(given);
    if (given.len == 0 ||
        pr_slice_find_slice(given, PR_SLICE_LIT("{{")) != SIZE_MAX) /* or each recipient has another */
        pr_buf_printf(&id, "<%.*s@%.*s>", PR_SLICE_ARG(unique), PR_SLICE_ARG(hostname));
    else
        pr_buf_printf(&id, given.ptr[0] == '<' ? "%.*s" : "<%.*s>", PR_SLICE_ARG(given));
    if (given.len == 0 && t->message.len == 0) {
        (void)ing_dialect_put_header(t, t->request, PR_SLICE_LIT("Message-ID"), pr_buf_slice(&id));
    } else if (given.len == 0) {
        pr_buf_printf(&message, "Message-ID: %s\r\n", pr_buf_cstr(&id));
        pr_buf_add(&message, pr_buf_slice(&t->message));
        pr_buf_fini(&t->message);
        t->message = message;
    }
    pr_json(out, J_OBJECT(NULL, J_SLICE("id", pr_buf_slice(&id)), J_STR("message", "Queued. Thank you.")), J_END_LINE);
    pr_buf_fini(&id);
}

static void write_error(struct pr_slice text, struct pr_buf *out)
{
    pr_json(out, J_OBJECT(NULL, J_SLICE("message", text)), J_END_LINE);
}

static bool read_field(struct ing_translation *t, struct pr_slice name, struct pr_slice value)
{
    if (ing_dialect_admit(t, ING_MAILGUN, name, is_on(value)) == NULL)
        return false;
    if (pr_slice_starts(name, PR_SLICE_LIT("X-Mailgun-Track")))
        put_tracking(t, pr_slice_from(name, strlen("X-Mailgun-Track")), value);
    if (pr_slice_eq_str(name, "X-Mailgun-Tag"))
        return ing_dialect_put(t, ing_dialect_list(t->request, "tags"), name, value);
    if (pr_slice_eq_str(name, "X-Mailgun-Sending-Ip-Pool"))
        return ing_dialect_put(t, t->request, PR_SLICE_LIT("pool"), value);
    if (!pr_slice_eq_str(name, "X-Mailgun-Variables") || value.len == 0)
        return true;
    json_t *variables = ing_dialect_parse(t, "X-Mailgun-Variables", value);
    return variables != NULL && json_object_update_new(ing_dialect_object(t->request, "metadata"), variables) == 0;
}

const struct ing_dialect ing_mailgun = {.takes_form = true,
                                        .status = 200,
                                        .test_status = 200,
                                        .translate = translate,
                                        .identify = identify,
                                        .write_error = write_error,
                                        .read_field = read_field};
