#include "ingress/core/scope.h"

#include "ingress/core/session_internal.h"

enum { WHOLE_TENANT = 't' };

void ing_scope_write(struct pr_slice tenant, enum ing_sender_kind kind, struct pr_slice name, struct pr_buf *out)
{
    bool whole = kind != ING_SENDER_OUTSIDE && !pr_slice_eq_str(tenant, "default");
    if (!whole && name.len == 0)
        return;
    pr_buf_u8(out, whole ? (unsigned)WHOLE_TENANT : (unsigned)kind);
    pr_buf_len32(out, tenant);
    if (!whole)
        pr_buf_add(out, name);
}

struct pr_slice ing_session_tenant(struct ing_session *s)
{
    ing_tx_decide_marks(s);
    return s->tx->marked.marks.of[MAIL_MARK_TENANT];
}

bool ing_session_is_new(const struct ing_session *s) { return s->tx->is_new; }

void ing_session_scope(struct ing_session *s, struct pr_buf *out)
{
    const struct ing_tx *tx = s->tx;
    if (!tx->amended)
        return;
    struct pr_slice tenant = ing_session_tenant(s);
    size_t at = pr_slice_rfind(tx->sender, '@');
    struct pr_slice domain = pr_slice_from(tx->sender, at == SIZE_MAX ? tx->sender.len : at + 1);
    if (s->o->filtered || s->forwarded.said != 0) {
        /* The peer passes on the mail of many. Of what returns from our own filter we know the tenant, and no more. */
        if (s->o->filtered && ing_session_submits(s))
            ing_scope_write(tenant, ING_SENDER_NETWORK, PR_SLICE_LIT(""), out);
    } else if (!ing_session_submits(s)) {
        ing_scope_write(tenant, ING_SENDER_OUTSIDE, s->address, out);
    } else if (s->login.len > 0) {
        ing_scope_write(tenant, ING_SENDER_LOGIN, s->login, out);
    } else {
        ing_scope_write(tenant, ING_SENDER_NETWORK, domain, out);
    }
}
