/* The bytes between DATA and its end, and whether they can be sent to this peer at all.
 *
 * Bare CR and LF become CRLF, NUL is dropped, dots are doubled. Content was converted for this peer before it came here
 * (dlv_mail_needs). Content that could not be converted fails permanently: 8-bit content without 8BITMIME (5.6.3, RFC
 * 6152), binary content without BINARYMIME (5.6.1, RFC 3030), UTF-8 addresses or headers without SMTPUTF8 (5.6.7, RFC
 * 6531). */
#include "common/base/scan.h"
#include "common/mail/client/client_internal.h"

static bool content_refuse(const char *enhanced, const char *text, struct dlv_verdict *ret)
{
    *ret = dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, enhanced, text);
    return false;
}

static bool plan_body(const struct dlv_client *c, const struct dlv_mail *m, const struct dlv_facts *f, struct content_plan *plan,
                      struct dlv_verdict *v)
{
    if (m->envelope->body == MAIL_BODY_BINARYMIME && cap(c, DLV_CAP_BINARYMIME)) {
        plan->bdat = true;
        plan->body = MAIL_BODY_BINARYMIME;
        return true;
    }
    if (f->binary)
        return content_refuse("5.6.1", "binary content, and the remote host does not offer BINARYMIME", v);
    if (f->eight_bit && !cap(c, DLV_CAP_8BITMIME))
        return content_refuse("5.6.3", "8-bit content, and the remote host does not offer 8BITMIME", v);
    plan->body = f->eight_bit ? MAIL_BODY_8BITMIME : MAIL_BODY_7BIT;
    return true;
}

bool dlv_content_plan(const struct dlv_client *c, const struct dlv_mail *m, struct content_plan *ret, struct dlv_verdict *ret_verdict)
{
    const struct mail_envelope *e = m->envelope;
    struct dlv_facts f = m->facts.known ? m->facts : dlv_mail_look(m);
    *ret = (struct content_plan){.bdat = false};
    if (c->caps.size_max > 0 && m->size_bytes + m->prefix.len > c->caps.size_max)
        return content_refuse("5.3.4", "the message is larger than the remote host takes", ret_verdict);
    if (e->smtputf8 || !pr_is_ascii(e->sender)) {
        ret->smtputf8 = cap(c, DLV_CAP_SMTPUTF8);
        if (!ret->smtputf8 && (!pr_is_ascii(e->sender) || (f.eight_bit_header && !c->o.lmtp)))
            return content_refuse("5.6.7", "internationalized mail, and the remote host does not offer SMTPUTF8", ret_verdict);
    }
    return plan_body(c, m, &f, ret, ret_verdict);
}

void dlv_content_init(struct txn *t)
{
    pr_mail_dot_encoder_init(&t->dot);
    t->begun = false;
}

static struct pr_slice prefix_of(const struct dlv_prepend *wanted, const struct txn *t)
{
    const struct dlv_mail *m = t->mail;
    if (!wanted->return_path && !wanted->original_to && !wanted->delivered_to)
        return m->prefix;
    const struct mail_rcpt *to = &m->group->rcpts[t->rcpts[0]];
    struct pr_slice original;
    struct pr_buf fields = {0};
    (void)pr_slice_cut(to->orcpt, ';', &original);
    if (wanted->return_path)
        pr_buf_printf(&fields, "Return-Path: <%.*s>\r\n", PR_SLICE_ARG(m->return_path.len > 0 ? m->return_path : m->envelope->sender));
    if (wanted->original_to)
        pr_buf_printf(&fields, "X-Original-To: %.*s\r\n", PR_SLICE_ARG(original.len > 0 && pr_no_controls(original) ? original : to->address));
    if (wanted->delivered_to)
        pr_buf_printf(&fields, "Delivered-To: %.*s\r\n", PR_SLICE_ARG(to->address));
    pr_buf_add(&fields, m->prefix);
    return pr_arena_take(m->arena, &fields);
}

void dlv_content_append(const struct dlv_client *c, struct txn *t, struct pr_slice bytes, bool last, struct pr_buf *out)
{
    struct pr_slice prefix = t->begun ? pr_slice(NULL, 0) : prefix_of(&c->o.prepend, t);
    t->begun = true;
    (void)pr_buf_reserve(out, prefix.len + bytes.len + bytes.len / 64 + 64);
    if (t->plan.bdat) {
        pr_buf_printf(out, "BDAT %zu%s\r\n", prefix.len + bytes.len, last ? " LAST" : "");
        pr_buf_add(out, prefix);
        pr_buf_add(out, bytes);
        return;
    }
    pr_mail_dot_encode(&t->dot, prefix, out);
    pr_mail_dot_encode(&t->dot, bytes, out);
    if (last)
        pr_mail_dot_finish(&t->dot, out);
}
