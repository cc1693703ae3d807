/* Envelope addresses that mean one of our domains without naming it. The command is changed before any check sees it.
 */
#include "ingress/core/session_internal.h"

/* Puts "@domain" in place of the octets from..to. */
static void set_domain(struct ing_session *s, struct pr_slice *args, size_t from, size_t to, struct pr_slice domain)
{
    struct pr_buf changed = {0};
    pr_buf_add(&changed, pr_slice_head(*args, from));
    pr_buf_char(&changed, '@');
    pr_buf_add(&changed, domain);
    pr_buf_add(&changed, pr_slice_from(*args, to));
    pr_buf_fini(&s->held);
    s->held = changed;
    *args = pr_buf_slice(&s->held);
}

/* Not for untrusted clients, whose mail would then seem to come from one of our users. */
bool ing_path_add_origin(struct ing_session *s, struct pr_slice *args)
{
    size_t colon = pr_slice_find(*args, ':');
    if (!ing_relays(s) || s->o->strict_paths || s->o->origin.len == 0 || colon == SIZE_MAX)
        return false;
    size_t from = colon + 1;
    while (from < args->len && (args->ptr[from] == ' ' || args->ptr[from] == '<'))
        from++;
    size_t to = from;
    for (; to < args->len && args->ptr[to] != ' ' && args->ptr[to] != '>'; to++)
        if (args->ptr[to] == '@' || args->ptr[to] == '"' ||
            args->ptr[to] == '=') /* the last: a parameter, and no address */
            return false;
    if (to > from)
        set_domain(s, args, to, to, s->o->origin);
    return to > from;
}

/* RFC 1123 5.2.17 */
bool ing_path_replace_literal(struct ing_session *s, const struct mail_address *a, struct pr_slice *args)
{
    const struct pr_slice tag = PR_SLICE_LIT("IPv6:");
    if (a->kind != MAIL_ADDRESS_LITERAL || s->o->literal_domain.len == 0)
        return false;
    struct pr_slice address = pr_slice(a->domain.ptr + 1, a->domain.len - 2);
    if (!pr_slice_ieq(pr_slice_istarts(address, tag) ? pr_slice_from(address, tag.len) : address, s->server))
        return false;
    size_t at = (size_t)(a->domain.ptr - args->ptr);
    set_domain(s, args, at - 1, at + a->domain.len, s->o->literal_domain);
    return true;
}
