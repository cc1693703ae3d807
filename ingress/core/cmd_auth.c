/* AUTH mechanism [initial-response] (RFC 4954 section 4); any number of blanks may separate them. Refused without TLS
 * (unless auth_in_clear allows it), within a transaction, and after a successful AUTH. AUTH that is switched off gets
 * the same reply in every state, so this verb has one handler for all states. The exchange itself is in auth.c. */
#include "common/base/base64.h"
#include "common/base/scan.h"
#include "ingress/core/session_internal.h"

static enum ing_refusal_id why_not(const struct ing_session *s, struct pr_slice name)
{
    struct pr_slice mechanisms;
    if (s->o->auth == ING_AUTH_OFF)
        return ING_R_NO_AUTH;
    if (ing_state(s) == ING_START)
        return ING_R_NEED_EHLO; /* HELO is enough: some devices that log in cannot say EHLO */
    if (s->login.len > 0)
        return ING_R_AUTHENTICATED;
    if (ing_state(s) != ING_READY)
        return ING_R_AUTH_IN_MAIL;
    if (!s->tls_active && !s->o->auth_in_clear)
        return ING_R_AUTH_NEEDS_TLS;
    if (!ing_auth_offered(s, &mechanisms))
        return ING_R_AUTH_UNAVAILABLE;
    if (name.len == 0)
        return ING_R_NEED_ARGUMENT;
    return name.len > 0 && pr_has_iword(mechanisms, name) ? ING_R_NONE : ING_R_NO_MECHANISM;
}

static void start(struct ing_session *s, struct pr_slice name, bool has_initial, struct pr_slice initial)
{
    struct pr_buf decoded = {NULL, 0, 0};
    (void)pr_buf_reserve(&decoded, initial.len + 1);
    /* "=" is an empty response, which is not the same as none. */
    bool empty = pr_slice_eq_str(initial, "=");
    if (has_initial && !empty && (initial.len == 0 || pr_mail_base64_decode(initial, &decoded) != 0)) {
        ing_refuse(s, ING_AT_MAIL, ING_R_BAD_BASE64, pr_slice("", 0));
    } else {
        ing_set_text(&s->mechanism, name);
        s->until = pr_mono_add(s->now.mono, s->o->auth_timeout_ms);
        ing_move(s, ING_CHECKING, "auth");
        s->ops->auth_start(s->data, s->mechanism, has_initial ? pr_buf_slice(&decoded) : pr_slice(NULL, 0));
    }
    pr_buf_wipe(&decoded);
}

void ing_cmd_auth(struct ing_session *s, struct pr_slice args)
{
    struct pr_slice initial;
    struct pr_slice name = pr_slice_cut(pr_slice_trim(args), ' ', &initial);
    bool has_initial = initial.len > 0;
    initial = pr_slice_trim(initial);
    bool wipe = s->cur_is_in;
    enum ing_refusal_id refusal = why_not(s, name);
    if (refusal != ING_R_NONE)
        ing_refuse(s, ING_AT_MAIL, refusal, pr_slice("", 0)); /* the line may hold credentials */
    else
        start(s, name, has_initial, initial);
    if (wipe)
        pr_wipe((void *)(uintptr_t)initial.ptr, initial.len);
}
