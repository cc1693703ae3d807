/* Completes a request with the stored template that it names. A stream keeps the version that it began with. */
#include "ingress/dialects/literals.h"
#include "ingress/inject/inject_members.h"
#include "ingress/shell/customers/errands.h"
#include "ingress/shell/http/inject_internal.h"

static bool complete(struct delivery *d, struct pr_slice stored, bool replaces, struct pr_slice *text)
{
    struct ing_translation *t = d->manner != NULL ? d->manner->translation : NULL;
    if (stored.len == 0 || (pr_slice_strip(*text).len > 0 && !replaces))
        return true;
    *text = stored;
    d->template_bytes += stored.len;
    return t == NULL || ing_literals_rewrite_stored(t, text, text == &d->request.compose.html, &d->request.arena) ||
           ing_inject_fail(&d->request, 422, "%s", pr_buf_cstr(&t->error));
}

bool ing_inject_load_template(struct inject_request *r, struct pr_slice label)
{
    struct delivery *d = pr_container_of(r, struct delivery, request);
    struct ing_marked marked;
    struct cust_object stored;
    if (!ing_inject_decide_marks(r, d->token, d->policy->config, &marked))
        return false;
    struct pr_slice name =
        pr_arena_format(&r->arena, "%.*s/%.*s", PR_SLICE_ARG(marked.marks.of[MAIL_MARK_TENANT]), PR_SLICE_ARG(label));
    struct worker *w = d->in->workers[pr_hash(name, 0) % d->in->n_workers]; /* the one that has it in its cache */
    enum cust_answer answer = ing_errand_object(w, CUST_TEMPLATE, name, &r->arena, &stored);
    if (answer == CUST_NONE)
        return ing_inject_fail(
            r, 422, "there is no template %.200s: store it first, with `postrider template add` or the admin API",
            name.ptr);
    if (answer != CUST_FOUND)
        return ing_inject_fail(r, 503, "the template cannot be read now: try again");
    const struct cust_template t = stored.as_template;
    r->fixed_subject = t.subject.len > 0 && d->manner != NULL && d->manner->translation->prefers_stored_subject;
    r->as_mailgun = d->manner != NULL && d->manner->translation->renders_as_mailgun;
    return complete(d, t.subject, r->fixed_subject, &r->compose.subject) &&
           complete(d, t.text, false, &r->compose.text) && complete(d, t.html, false, &r->compose.html);
}
