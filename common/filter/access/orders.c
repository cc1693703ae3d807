/* orders.c - what actions order for a message, added up over rules and lists. */
#include "common/filter/access/access_internal.h"

#include "common/mail/mime/mime.h"

enum { TEXTS_MAX = 8 * 1024 /* of header fields, and of addresses for copies */ };

static void replace(struct pr_buf *b, struct pr_slice text)
{
    if (text.len == 0)
        return;
    pr_buf_clear(b);
    pr_buf_add(b, text);
}

static void add_copy(struct pr_access_orders *o, struct pr_slice address)
{
    for (struct pr_slice rest = pr_buf_slice(&o->bcc); rest.len > 0;)
        if (pr_slice_eq(pr_slice_cut(rest, '\n', &rest), address))
            return;
    if (o->bcc.len + address.len < TEXTS_MAX)
        pr_buf_printf(&o->bcc, "%.*s\n", PR_SLICE_ARG(address));
}

void pr_access_order(struct pr_access_orders *o, enum access_extra what, struct pr_slice text)
{
    struct pr_slice name = pr_slice_head(text, pr_slice_find(text, ':'));
    o->discard = o->discard || what == ACCESS_DISCARD;
    if (what == ACCESS_HOLD && o->hold.len == 0)
        pr_buf_add(&o->hold, text);
    if (what == ACCESS_PREPEND && name.len < text.len && pr_mail_field_name_valid(name) && o->prepend.len + text.len < TEXTS_MAX)
        pr_buf_printf(&o->prepend, "%.*s\r\n", PR_SLICE_ARG(text));
    if (what == ACCESS_REDIRECT)
        replace(&o->redirect, text);
    if (what == ACCESS_FILTER)
        replace(&o->filter, text);
    if (what == ACCESS_BCC)
        add_copy(o, text);
}

void pr_access_orders_add(struct pr_access_orders *o, const struct pr_access_orders *later)
{
    o->discard = o->discard || later->discard;
    if (o->hold.len == 0)
        pr_buf_add(&o->hold, pr_buf_slice(&later->hold));
    if (o->prepend.len + later->prepend.len <= TEXTS_MAX)
        pr_buf_add(&o->prepend, pr_buf_slice(&later->prepend));
    replace(&o->redirect, pr_buf_slice(&later->redirect));
    replace(&o->filter, pr_buf_slice(&later->filter));
    for (struct pr_slice rest = pr_buf_slice(&later->bcc); rest.len > 0;)
        add_copy(o, pr_slice_cut(rest, '\n', &rest));
}

bool pr_access_orders_any(const struct pr_access_orders *o)
{
    return o->discard || o->hold.len + o->prepend.len + o->redirect.len + o->filter.len + o->bcc.len > 0;
}

void pr_access_orders_fini(struct pr_access_orders *o)
{
    pr_buf_fini(&o->hold);
    pr_buf_fini(&o->prepend);
    pr_buf_fini(&o->redirect);
    pr_buf_fini(&o->filter);
    pr_buf_fini(&o->bcc);
    *o = (struct pr_access_orders){.discard = false};
}
