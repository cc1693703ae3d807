#include "deliverer/agent/order.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"

enum { VERSION = 1, TEXT_MAX = 1024 };

/* NULL after the last one. */
static struct pr_slice *text_at(struct agent_order *o, size_t i)
{
    struct agent_delivery *d = &o->d;
    struct pr_slice *const all[] = {&o->hop,         &d->sender,   &d->recipient,
                                    &d->original,    &d->queue_id, &d->client_address,
                                    &d->client_name, &d->helo,     &d->protocol};
    return i < PR_ARRAY_LEN(all) ? all[i] : NULL;
}

void dlv_order_encode(struct agent_order o, struct pr_buf *out)
{
    const struct pr_slice *text;
    pr_buf_u8(out, VERSION);
    pr_buf_u8(out, o.looped);
    pr_buf_u8(out, o.d.notify);
    for (size_t i = 0; (text = text_at(&o, i)) != NULL; i++)
        pr_buf_len16(out, pr_slice_head(*text, TEXT_MAX));
}

static bool is_text(struct pr_slice s) { return pr_no_controls(s) && s.len <= TEXT_MAX; }

int dlv_order_decode(struct pr_slice in, struct agent_order *ret)
{
    uint8_t version, looped, notify;
    struct pr_slice *text;
    if (pr_get_u8(&in, &version) != 0 || pr_get_u8(&in, &looped) != 0 || pr_get_u8(&in, &notify) != 0 ||
        version != VERSION || looped > 1)
        return PR_EPARSE;
    *ret = (struct agent_order){.looped = looped != 0, .d = {.notify = notify, .content = -1}};
    for (size_t i = 0; (text = text_at(ret, i)) != NULL; i++)
        if (pr_get_len16(&in, text) != 0 || !is_text(*text))
            return PR_EPARSE;
    return in.len == 0 && ret->d.recipient.len > 0 ? 0 : PR_EPARSE;
}
