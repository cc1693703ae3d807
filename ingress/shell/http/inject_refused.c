#include "common/json/tree.h"
#include "common/mail/mime/header.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"
#include "ingress/shell/spool/refused.h"

static struct pr_slice subject_of(const struct inject_request *r, const struct inject_message *m)
{
    if (r->raw.ptr != NULL)
        return pr_mail_header_value(pr_buf_slice(&r->raw), "Subject");
    return m->own != NULL && m->own->subject.ptr != NULL ? m->own->subject : r->compose.subject;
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
    if (first == end)
        ing_refused_encode(d->policy->config, h, NULL, 0, &d->refused);
    for (size_t i = first; i < end; i++) {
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
