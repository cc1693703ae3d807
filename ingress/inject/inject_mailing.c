/* What only a request with many messages needs: its options, the parts that its messages share, the faults of single
 * recipients. */
#include "common/base/alloc.h"
#include "common/mail/mime/mime.h"
#include "ingress/inject/inject_members.h"

enum { NAME_SHOWN_MAX = 80 };

static bool get_flag(struct inject_request *r, const char *key, bool *ret)
{
    const json_t *v = json_object_get(r->root, key);
    *ret = json_is_boolean(v) ? json_is_true(v) : r->streamed;
    return v == NULL || json_is_null(v) || json_is_boolean(v) ||
           ing_inject_fail(r, 422, "%s must be true or false", key);
}

bool ing_inject_read_options(struct inject_request *r)
{
    if (!get_flag(r, "skip_invalid", &r->lenient) || !get_flag(r, "substitute_headers", &r->in_fields))
        return false;
    const json_t *missing = ing_inject_member(r->root, "allow_missing");
    if (missing != NULL && !json_is_boolean(missing))
        return ing_inject_fail(r, 422, "allow_missing must be true or false");
    r->allow_missing = json_is_true(missing);
    r->templates = r->allow_missing || r->streamed || r->in_fields;
    if (r->streamed)
        return r->lenient ||
               ing_inject_fail(r, 422,
                               "skip_invalid: a stream is sent while it is read, so it cannot be refused as a whole");
    return !r->lenient || json_is_array(json_object_get(r->root, "recipients")) ||
           ing_inject_fail(r, 422, "skip_invalid needs recipients");
}

/* Permissions, signatures and limits are decided once for the request. */
static bool check_constants(struct inject_request *r)
{
    const char *wrong = NULL;
    if (ing_inject_varies(r, r->sender))
        wrong = "envelope_from";
    if (ing_inject_varies(r, r->from))
        wrong = "the address of from";
    for (unsigned i = 0; i < MAIL_MARK_NR; i++)
        if (ing_inject_varies(r, r->in_header.of[i]))
            wrong = pr_mail_mark_names[i];
    return wrong == NULL ||
           ing_inject_fail(r, 422, "%s is the same for all recipients: it cannot have a substitution", wrong);
}

size_t ing_inject_attachment_bytes(const struct inject_request *r)
{
    size_t bytes = 0;
    for (size_t i = 0; i < r->compose.n_attachments; i++) {
        const struct mail_attachment *a = &r->compose.attachments[i];
        bytes += a->encoded ? pr_mail_base64_wrapped_len(a->content.len) : a->content.len;
    }
    return bytes;
}

bool ing_inject_prepare(struct inject_request *r)
{
    if (!check_constants(r) || (r->handlebars != NULL && !ing_inject_parse_handlebars(r)))
        return false;
    if (r->n_messages == 1)
        return true;
    r->common = pr_arena_zalloc(&r->arena, sizeof *r->common);
    if (r->handlebars == NULL) {
        r->common->text = pr_mail_template_make(r->compose.text, false, r->templates, &r->arena);
        r->common->html = pr_mail_template_make(r->compose.html, true, r->templates, &r->arena);
    }
    size_t bytes = ing_inject_attachment_bytes(r) + r->common->text.encoded_bytes + r->common->html.encoded_bytes;
    return !r->lenient || bytes <= r->limits.message_size_max ||
           ing_inject_fail(r, 413, "the message is larger than %llu octets",
                           (unsigned long long)r->limits.message_size_max);
}

void ing_inject_blame(struct inject_request *r, struct inject_message *m)
{
    const struct pr_slice list = PR_SLICE_LIT("recipients: ");
    struct pr_slice text = pr_buf_slice(&r->error);
    struct pr_buf field = {0};
    pr_buf_str(&field, r->wrong_value.len > 0 ? "substitutions." : "");
    pr_buf_add(&field, pr_slice_head(r->wrong_value.len > 0 ? r->wrong_value : r->wrong_member, NAME_SHOWN_MAX));
    m->fault =
        (struct inject_fault){r->status, pr_arena_dup(&r->arena, pr_buf_slice(&field)),
                              pr_arena_dup(&r->arena, pr_slice_from(text, pr_slice_starts(text, list) ? list.len : 0))};
    pr_buf_fini(&field);
    r->wrong_member = r->wrong_value = pr_slice("", 0);
}
