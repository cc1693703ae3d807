/* SendGrid's POST /v3/mail/send, and the X-SMTPAPI field of its SMTP clients. */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/json/tree.h"
#include "common/mail/mime/word_decode.h"
#include "common/mail/suppression.h"
#include "ingress/dialects/literals.h"

/* Client libraries send the options that nobody has set as null, as empty, or with "enable": false. */
static bool is_on(const json_t *value)
{
    const json_t *settings = json_object_get(value, "settings");
    const json_t *enable = json_object_get(settings != NULL ? settings : value, "enable");
    if (enable != NULL)
        value = enable;
    if (json_is_string(value))
        return json_string_length(value) > 0 && !pr_slice_eq_str(ing_dialect_text(value), "0");
    return json_is_true(value) || json_number_value(value) != 0 || json_array_size(value) + json_object_size(value) > 0;
}

/* path: of the object, or empty. */
static bool admit(struct ing_translation *t, struct pr_buf *path,
                  json_t *o) // NOLINT(misc-no-recursion): as deep as the table
{
    size_t len = path->len;
    const char *key;
    json_t *value;
    if (!json_is_object(o))
        return !is_on(o) || ing_dialect_fail(t, "%s must be an object", pr_buf_cstr(path));
    json_object_foreach (o, key, value) {
        path->len = len;
        pr_buf_printf(path, "%s%s", len > 0 ? "." : "", key);
        if (!is_on(value))
            continue;
        const struct ing_option *option = ing_dialect_admit(t, ING_SENDGRID, pr_buf_slice(path), true);
        if (option == NULL)
            return false;
        if (strchr(key, '.') != NULL || (len == 0 && key[0] == 'X'))
            return ing_dialect_fail(t, "%.80s is not an option in this place", key);
        bool many = pr_slice_eq_str(pr_buf_slice(path), "personalizations");
        for (size_t i = 0; option->treatment == ING_OPTION_GROUP && i < (many ? json_array_size(value) : 1); i++)
            if (!admit(t, path, many ? json_array_get(value, i) : value))
                return false;
    }
    path->len = len;
    return true;
}

static bool admit_all(struct ing_translation *t, const char *name, json_t *o)
{
    struct pr_buf path = {0};
    pr_buf_str(&path, name);
    bool ok = admit(t, &path, o);
    pr_buf_fini(&path);
    return ok;
}

/* The native request checks the type. */
static void copy(json_t *to, const char *ours, const json_t *from, const char *theirs)
{
    const json_t *value = json_object_get(from, theirs);
    if (is_on(value) || json_is_string(value))
        pr_tree_put(to, ours, json_deep_copy(value));
}

/* ---- addresses ---- */

/* Anymail sends names as a header has them. */
static void add_name(struct pr_slice name, struct pr_buf *out)
{
    struct pr_buf plain = {0};
    bool quoted = name.len > 1 && name.ptr[0] == '"' && name.ptr[name.len - 1] == '"';
    for (size_t i = 1; quoted && i + 1 < name.len; i++) {
        quoted = name.ptr[i] != '"';
        i += name.ptr[i] == '\\' && i + 2 < name.len;
        pr_buf_char(&plain, name.ptr[i]);
    }
    pr_mail_words_decode(quoted ? pr_buf_slice(&plain) : name, out);
    pr_buf_fini(&plain);
}

static json_t *mailbox(const json_t *given)
{
    struct pr_buf name = {0};
    add_name(ing_dialect_text(json_object_get(given, "name")), &name);
    json_t *made = json_pack("{s:s,s:s}", "address",
                             json_is_string(given) ? json_string_value(given) : pr_tree_text(given, "email"), "name",
                             pr_buf_cstr(&name));
    pr_buf_fini(&name);
    return made;
}

static void add_mailboxes(json_t *to, const char *key, const json_t *given)
{
    for (size_t i = 0; is_on(given) && i < (json_is_array(given) ? json_array_size(given) : 1); i++)
        (void)json_array_append_new(ing_dialect_list(to, key),
                                    mailbox(json_is_array(given) ? json_array_get(given, i) : given));
}

/* ---- what the request and a personalization both have ---- */

static bool put_common(struct ing_translation *t, json_t *to, const json_t *from)
{
    const json_t *at = json_object_get(from, "send_at");
    json_t *headers = json_object_get(from, "headers"), *value;
    const char *name;
    if (is_on(json_object_get(from, "subject")) || to == t->request)
        copy(to, "subject", from, "subject");
    struct pr_slice subject = ing_dialect_text(json_object_get(from, "subject"));
    if (subject.len > 0 && !ing_dialect_put_line(t, to, PR_SLICE_LIT("subject"), subject, true))
        return false;
    copy(to, "metadata", from, "custom_args");
    (void)json_object_del(json_object_get(to, "metadata"), "sg_message_id");
    if (is_on(headers) && !json_is_object(headers))
        return ing_dialect_fail(t, "headers must be an object");
    json_object_foreach (headers, name, value) {
        struct pr_buf text = {0};
        ing_dialect_add_value(value, &text);
        bool ok = ing_dialect_put_header(t, to, pr_slice_str(name), pr_buf_slice(&text));
        pr_buf_fini(&text);
        if (!ok)
            return false;
    }
    if (is_on(at) && (json_integer_value(at) <= 0 || json_integer_value(at) > UINT32_MAX))
        return ing_dialect_fail(t, "send_at must be a Unix time in seconds");
    return !is_on(at) || ing_dialect_put_time(t, to, (pr_wall){(uint64_t)json_integer_value(at) * 1000});
}

/* ---- personalizations ---- */

/* Rights and signatures are decided once for a request, so only the name of the author can differ. */
static bool put_author(struct ing_translation *t, json_t *entry, const json_t *given)
{
    json_t *from = mailbox(given);
    bool same = pr_slice_ieq_str(pr_slice_str(pr_tree_text(from, "address")),
                                 pr_tree_text(json_object_get(t->request, "from"), "address"));
    (void)json_object_set(ing_dialect_object(entry, "substitutions"), "author", json_object_get(from, "name"));
    json_decref(from);
    return same || ing_dialect_fail(
                       t, "personalizations.from must have the address of from: send one request for each address");
}

static bool add_entry(struct ing_literals *l, const json_t *given)
{
    json_t *entry = json_object(), *values = json_object_get(given, "substitutions"), *value;
    const char *key;
    (void)json_array_append_new(ing_dialect_list(l->t->request, "recipients"), entry);
    add_mailboxes(entry, "to", json_object_get(given, "to"));
    add_mailboxes(entry, "cc", json_object_get(given, "cc"));
    add_mailboxes(entry, "bcc", json_object_get(given, "bcc"));
    if (json_object_get(entry, "to") == NULL || (is_on(values) && !json_is_object(values)))
        return ing_dialect_fail(l->t, "each personalization needs to, and its substitutions must be an object");
    json_t *data = json_object_get(given, "dynamic_template_data");
    if (is_on(data) &&
        (json_object_get(l->t->request, "template") == NULL || json_object_update(ing_dialect_data(entry), data) != 0))
        return ing_dialect_fail(l->t, "dynamic_template_data must be an object, and needs a template_id");
    json_object_foreach (values, key, value) {
        struct pr_buf text = {0};
        ing_dialect_add_value(value, &text);
        bool ok = ing_literals_set(l, entry, pr_slice_str(key), pr_buf_slice(&text));
        pr_buf_fini(&text);
        if (!ok)
            return false;
    }
    return put_common(l->t, entry, given) &&
           (!is_on(json_object_get(given, "from")) || put_author(l->t, entry, json_object_get(given, "from")));
}

static bool add_link(struct ing_literals *l, const json_t *given)
{
    const json_t *tracking = json_object_get(json_object_get(given, "tracking_settings"), "subscription_tracking");
    struct pr_slice tag = ing_dialect_text(json_object_get(tracking, "substitution_tag"));
    if (is_on(tracking) && tag.len == 0)
        return ing_dialect_fail(
            l->t, "subscription_tracking needs a substitution_tag in the content, for the unsubscribe link");
    return !is_on(tracking) || ing_literals_link(l, tag);
}

/* An unsubscribe group is a list. Without one, SendGrid's links leave all mail. */
static bool add_group(struct ing_literals *l, const json_t *group)
{
    json_t *request = l->t->request;
    json_int_t id = pr_tree_number(group, "group_id");
    bool ok = !is_on(group) || id > 0 || ing_dialect_fail(l->t, "asm.group_id must be a positive number");
    if (is_on(group))
        pr_tree_put(request, "list", json_sprintf(MAIL_GROUP_LIST "%lld", (long long)id));
    for (size_t i = 0; ok && i < ING_ASM_TAG_NR; i++)
        ok = ing_literals_link(l, pr_slice_str(ing_asm_tags[i].key));
    if (json_object_get(request, "template") != NULL) {
        pr_tree_put(ing_dialect_data(request), "unsubscribe", json_string(ing_asm_tags[0].key));
        pr_tree_put(ing_dialect_data(request), "unsubscribe_preferences", json_string(ing_asm_tags[2].key));
    }
    return ok;
}

/* A class that the message names wins. */
static void put_bypass(json_t *request, json_t *settings)
{
    const char *key;
    json_t *value;
    json_object_foreach (json_object_get(request, "headers"), key, value)
        if (pr_slice_ieq_str(pr_slice_str(key), "X-Class"))
            return;
    json_object_foreach (settings, key, value)
        if (pr_slice_starts(pr_slice_str(key), PR_SLICE_LIT("bypass_")) && is_on(value))
            pr_tree_put(request, "class", json_string("transactional"));
}

static void put_tracking(struct ing_translation *t, const json_t *settings, const char *of_opens, const char *of_clicks)
{
    const json_t *const given[] = {json_object_get(settings, of_opens), json_object_get(settings, of_clicks)};
    for (size_t i = 0; i < PR_ARRAY_LEN(given); i++) {
        const json_t *inner = json_object_get(given[i], "settings"),
                     *enable = json_object_get(inner != NULL ? inner : given[i], "enable");
        if (enable != NULL && !json_is_null(enable))
            ing_dialect_put_tracking(t, i == 0 ? "-opens" : "-clicks", is_on(given[i]));
    }
}

static bool personalize(struct ing_translation *t, const json_t *given)
{
    const json_t *all = json_object_get(given, "personalizations");
    json_t *from = json_object_get(t->request, "from"), *name = json_deep_copy(json_object_get(from, "name"));
    struct ing_literals l;
    bool has_authors = false;
    ing_literals_init(&l, t);
    bool ok = json_array_size(all) > 0 ? add_link(&l, given) && add_group(&l, json_object_get(given, "asm"))
                                       : ing_dialect_fail(t, "personalizations must be a list with at least one entry");
    for (size_t i = 0; ok && i < json_array_size(all); i++) {
        ok = add_entry(&l, json_array_get(all, i));
        has_authors |= is_on(json_object_get(json_array_get(all, i), "from"));
    }
    ok = ok && ing_literals_finish(&l);
    if (has_authors) {
        (void)json_object_set(ing_dialect_object(t->request, "substitutions"), "author", name);
        pr_tree_put(from, "name", json_string("{{{author}}}"));
    }
    t->batch = json_array_size(all) > 1;
    json_decref(name);
    ing_literals_fini(&l);
    return ok;
}

/* ---- the message ---- */

static bool put_content(struct ing_translation *t, const json_t *parts)
{
    size_t i;
    json_t *part;
    json_array_foreach (parts, i, part) {
        struct pr_slice rest,
            type = pr_slice_trim(pr_slice_cut(ing_dialect_text(json_object_get(part, "type")), ';', &rest));
        const char *key = pr_slice_ieq_str(type, "text/plain")  ? "text"
                          : pr_slice_ieq_str(type, "text/html") ? "html"
                                                                : NULL;
        if (pr_slice_ieq_str(type, "text/x-amp-html"))
            continue;
        if (key == NULL || json_object_get(t->request, key) != NULL)
            return ing_dialect_fail(
                t, "content may have text/plain and text/html, once each: send other types as attachments");
        copy(t->request, key, part, "value");
    }
    return json_array_size(parts) > 0 || ing_dialect_fail(t, "content must be a list with at least one entry");
}

static bool put_attachments(struct ing_translation *t, const json_t *files)
{
    size_t i;
    json_t *given;
    if (is_on(files) && !json_is_array(files))
        return ing_dialect_fail(t, "attachments must be a list");
    json_array_foreach (files, i, given) {
        struct pr_slice id = ing_dialect_text(json_object_get(given, "content_id"));
        json_t *file = json_object();
        (void)json_array_append_new(ing_dialect_list(t->request, "attachments"), file);
        (void)json_object_set(file, "content", json_object_get(given, "content"));
        copy(file, "filename", given, "filename");
        copy(file, "type", given, "type");
        if (id.len > 1 && id.ptr[0] == '<' && id.ptr[id.len - 1] == '>')
            id = pr_slice(id.ptr + 1, id.len - 2);
        if (strcmp(pr_tree_text(given, "disposition"), "inline") == 0 &&
            !ing_dialect_put(t, file, PR_SLICE_LIT("content_id"), id))
            return false;
    }
    return true;
}

static bool put_message(struct ing_translation *t, const json_t *given)
{
    json_t *request = t->request;
    const json_t *from = json_object_get(given, "from");
    pr_tree_put(request, "from",
                mailbox(is_on(from)
                            ? from
                            : json_object_get(json_array_get(json_object_get(given, "personalizations"), 0), "from")));
    add_mailboxes(request, "reply_to", json_object_get(given, "reply_to"));
    add_mailboxes(request, "reply_to", json_object_get(given, "reply_to_list"));
    copy(request, "tags", given, "categories");
    copy(request, "pool", given, "ip_pool_name");
    copy(request, "campaign", given, "batch_id");
    pr_tree_put(request, "notify", json_string("never"));
    t->test = is_on(json_object_get(json_object_get(given, "mail_settings"), "sandbox_mode"));
    bool has_template = is_on(json_object_get(given, "template_id"));
    if (has_template) {
        copy(request, "template", given, "template_id");
        pr_tree_put(request, "allow_missing", json_true());
        t->prefers_stored_subject = true;
    }
    return put_common(t, request, given) && (has_template || put_content(t, json_object_get(given, "content"))) &&
           put_attachments(t, json_object_get(given, "attachments"));
}

static bool translate(struct ing_translation *t, const struct ing_call *call)
{
    json_t *given = ing_dialect_parse(t, "the body", call->body);
    bool ok = given != NULL && admit_all(t, "", given) && put_message(t, given) && personalize(t, given);
    put_bypass(t->request, json_object_get(given, "mail_settings"));
    put_tracking(t, json_object_get(given, "tracking_settings"), "open_tracking", "click_tracking");
    json_decref(given);
    return ok;
}

static void identify(struct ing_translation *t, struct pr_slice unique, struct pr_slice hostname, struct pr_buf *out)
{
    json_t *metadata = ing_dialect_object(t->request, "metadata");
    (void)hostname;
    (void)out;
    if (json_is_object(metadata))
        (void)ing_dialect_put(t, metadata, PR_SLICE_LIT("sg_message_id"), unique);
}

static void write_error(struct pr_slice text, struct pr_buf *out)
{
    pr_json(
        out,
        J_OBJECT(NULL, J_ARRAY("errors", J_OBJECT(NULL, J_SLICE("message", text), J_NULL("field"), J_NULL("help")))),
        J_END_LINE);
}

static bool read_field(struct ing_translation *t, struct pr_slice name, struct pr_slice value)
{
    json_t *given = value.len == 0 ? json_object() : ing_dialect_parse(t, "X-SMTPAPI", value);
    const json_t *categories = json_object_get(given, "category");
    bool ok = given != NULL && admit_all(t, "X-SMTPAPI", given);
    for (size_t i = 0; ok && i < PR_MAX(json_array_size(categories), (size_t)1); i++)
        ok = ing_dialect_put(t, ing_dialect_list(t->request, "tags"), name,
                             ing_dialect_text(json_is_array(categories) ? json_array_get(categories, i) : categories));
    (void)json_object_update(ing_dialect_object(t->request, "metadata"), json_object_get(given, "unique_args"));
    copy(t->request, "pool", given, "ip_pool");
    put_bypass(t->request, json_object_get(given, "filters"));
    put_tracking(t, json_object_get(given, "filters"), "opentrack", "clicktrack");
    json_decref(given);
    return ok;
}

const struct ing_dialect ing_sendgrid = {.status = 202,
                                         .test_status = 200,
                                         .id_field = "X-Message-Id",
                                         .translate = translate,
                                         .identify = identify,
                                         .write_error = write_error,
                                         .read_field = read_field};
