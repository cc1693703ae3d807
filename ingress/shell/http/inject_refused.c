#include "common/json/tree.h"
#include "common/mail/mime/addrlist.h"
#include "common/mail/mime/header.h"
#include "common/mail/suppression.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"
#include "ingress/shell/spool/refused.h"

static struct pr_slice subject_of(const struct inject_request *r, const struct inject_message *m)
{
    if (r->raw.ptr != NULL)
        return pr_mail_header_value(pr_buf_slice(&r->raw), "Subject");
    return m->own != NULL && m->own->subject.ptr != NULL ? m->own->subject : r->compose.subject;
}

void ing_inject_note_field(struct delivery *d, struct pr_slice name, struct pr_slice value)
{
    if (!pr_slice_eq_str(name, "to") && !pr_slice_eq_str(name, "cc") && !pr_slice_eq_str(name, "bcc"))
        return;
    if (d->addressed == NULL)
        d->addressed = json_array();
    (void)json_array_append_new(d->addressed, json_stringn(value.ptr, value.len));
}

static void note_addresses(struct delivery *d, const struct mail_heard *h, struct pr_slice list)
{
    struct pr_buf address = {0}, name = {0};
    while (pr_mail_addrlist_next(&list, &address, &name) == 0) {
        const struct mail_rcpt to = {.address = pr_buf_slice(&address)};
        if (pr_mail_suppression_address_valid(to.address))
            ing_refused_encode(d->policy->config, *h, &to, 1, &d->refused);
    }
    pr_buf_fini(&address);
    pr_buf_fini(&name);
}

/* Finds the recipients of a request that could not be parsed, by our names for them and by SendGrid's. */
static void note_unparsed(struct delivery *d, const struct mail_heard *h, const json_t *v, unsigned depth)
{
    static const char *const names[] = {"recipients", "personalizations", "to", "cc", "bcc", "address", "email"};
    enum { DEPTH_MAX = 5 };
    if (v == NULL || depth > DEPTH_MAX)
        return;
    note_addresses(d, h, pr_slice_str(json_string_value(v)));
    for (size_t i = 0; i < json_array_size(v); i++)
        note_unparsed(d, h, json_array_get(v, i), depth + 1);
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        note_unparsed(d, h, json_object_get(v, names[i]), depth + 1);
}

void ing_inject_note_refused(struct delivery *d, size_t first, size_t end, const char *code, struct pr_slice text)
{
    const struct inject_request *r = &d->request;
    bool marked = d->marked.marks.of[MAIL_MARK_TENANT].len > 0;
    struct mail_heard h = {.tenant = marked ? d->marked.marks.of[MAIL_MARK_TENANT] : d->use->tenant,
                           .class_ = marked ? d->marked.class_ : MAIL_CLASS_NORMAL,
                           .campaign = d->marked.marks.of[MAIL_MARK_CAMPAIGN],
                           .sender = r->sender,
                           .reason = pr_slice_str(code),
                           .diagnostic = text};
    if (d->dry_run)
        return;
    if (!d->parsed) {
        const json_t *request = r->root != NULL ? r->root : d->addressed;
        h.subject = pr_slice_str(pr_tree_text(request, "subject"));
        note_unparsed(d, &h, request, 0);
        if (request == NULL && r->raw.ptr != NULL)
            note_addresses(d, &h, pr_mail_header_value(pr_buf_slice(&r->raw), "To"));
    }
    if (first == end && d->refused.len == 0)
        ing_refused_encode(d->policy->config, h, NULL, 0, &d->refused);
    for (size_t i = first; i < end; i++) {
        if (ing_inject_is_repeat(d, i) && d->tokens[i].request == d->fingerprint)
            continue;
        h.subject = subject_of(r, &r->messages[i]);
        ing_refused_encode(d->policy->config, h, r->messages[i].rcpts, r->messages[i].n_rcpts, &d->refused);
    }
}

void ing_inject_record_refused(struct delivery *d, const struct pr_http_response *out)
{
    bool authenticated = d->token != NULL || d->use->tenant.len > 0;
    if (out != NULL && out->status >= 400 && authenticated && d->results.accepted + d->results.refused == 0) {
        json_t *body = pr_tree_parse(pr_buf_slice(&out->body)), *error = json_object_get(body, "error");
        ing_inject_note_refused(d, 0, d->parsed ? d->request.n_messages : 0, pr_tree_text(error, "code"),
                                pr_slice_str(pr_tree_text(error, "message")));
        json_decref(body);
    }
    if (d->refused.len > 0)
        ing_errand_refused(d->in->workers[pr_hash(d->use->tenant, 0) % d->in->n_workers], pr_buf_slice(&d->refused));
    pr_buf_fini(&d->refused);
}
