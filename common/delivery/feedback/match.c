#include "common/delivery/feedback/match.h"

#include "common/delivery/feedback/unsubscribe.h"

/* Providers remove the recipient from the original, so only what we have signed can name it. */
static bool find_original(const struct verp_rules *rules, const struct pr_report *r, pr_wall now, struct verp_name *ret)
{
    return pr_verp_read_field(rules, pr_report_original_field(r, VERP_FIELD), now, ret) == VERP_OK ||
           pr_verp_read_address(rules, r->return_path, now, ret) == VERP_OK ||
           pr_verp_read_address(rules, r->mail_from, now, ret) == VERP_OK;
}

static struct mail_heard event_of(const struct pr_report *r, const struct verp_name *name)
{
    struct mail_heard e = {.look_up = true, .msg_id = name->msg_id, .group = name->group, .index = name->index};
    if (r->kind != PR_REPORT_FAILURE) {
        e.kind = r->kind == PR_REPORT_COMPLAINT ? MAIL_EVENT_COMPLAINED : MAIL_EVENT_REPLIED;
        e.reason = r->feedback_type;
        return e;
    }
    /* Several failures are members of an alias at the other side: they are one recipient of ours. */
    const struct pr_report_rcpt *failed = r->rcpts;
    while (failed->action != PR_REPORT_FAILED && failed + 1 < r->rcpts + r->n_rcpts)
        failed++;
    e.kind = MAIL_EVENT_BOUNCED_LATER;
    e.code = failed->code;
    e.enhanced = failed->enhanced;
    e.diagnostic = failed->diagnostic;
    e.remote = failed->remote;
    e.reason = failed->original.len > 0 ? failed->original : failed->address;
    e.orcpt = failed->address; /* the leader compares it with our recipient, and puts the log's ORCPT in its place */
    return e;
}

static struct pr_slice token_of_link(const struct pr_report *r)
{
    struct pr_slice rest, link = pr_slice_cut(pr_report_original_field(r, "List-Unsubscribe"), '>', &rest);
    size_t slash = pr_slice_rfind(link, '/');
    return slash == SIZE_MAX ? PR_SLICE_LIT("") : pr_slice_cut(pr_slice_from(link, slash + 1), '?', &rest);
}

static bool is_for(const struct unsubscribe_wish *w, const struct verp_name *name)
{
    return w->shard == name->shard && w->msg_id == name->msg_id && w->group == name->group;
}

/* Names a recipient whom the log may not find. A token counts only beside the signed name of the same delivery, which
 * expires. Mail that 0.5.0 has sent has only the link. */
static void name_by_token(const struct feedback_keys *keys, const struct pr_report *r, const struct verp_name *name,
                          struct pr_buf *room, struct mail_heard *e)
{
    struct unsubscribe_wish w;
    struct pr_slice field = pr_report_original_field(r, RECIPIENT_FIELD);
    bool proved = (pr_recipient_field_read(keys, field, room, &w) && is_for(&w, name)) ||
                  (pr_unsubscribe_read(keys, token_of_link(r), room, &w) && is_for(&w, name));
    if (!proved)
        return;
    e->recipient = w.address;
    e->tenant = w.tenant;
    e->campaign = w.campaign;
    e->list = w.list;
    e->class_ = w.class_;
}

enum pr_match pr_report_match(const struct pr_report *r, const struct verp_rules *rules, bool complaint_address,
                              bool return_path, pr_wall now, struct verp_name *name)
{
    if (r->kind == PR_REPORT_OTHER || (complaint_address && r->kind != PR_REPORT_COMPLAINT))
        return PR_MATCH_NO_REPORT;
    bool found = complaint_address ? find_original(rules, r, now, name) : return_path;
    return found ? PR_MATCH_FOUND : PR_MATCH_NONE;
}

bool pr_report_event(const struct pr_report *r, const struct verp_rules *rules, const struct verp_name *name,
                     struct pr_buf *room, struct mail_heard *ret)
{
    if (r->kind == PR_REPORT_DELAY || r->kind == PR_REPORT_SUCCESS)
        return false;
    *ret = event_of(r, name);
    name_by_token(&rules->keys, r, name, room, ret);
    return true;
}
