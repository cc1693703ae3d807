/* upload_heard.c - the stage that reads later bounces, complaints and automatic replies.
 *
 *   1. It keeps the content, because only the whole envelope tells whether anybody still gets it.
 *   2. Recipients that are return paths or complaint addresses leave the envelope. Each may give an event.
 *   3. When the shards have committed these, the message goes on: to its other recipients, and to feedback.forward_to if it was not
 *      understood. If nobody is left, the client gets its 250 here.
 *
 * A client that gets a 451 after step 3 has begun sends the report again, so an event may be logged twice. */
#include "ingress/shell/stages/upload_heard.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/feedback.h"
#include "common/delivery/feedback/report.h"
#include "common/delivery/feedback/unsubscribe.h"
#include "common/sys/clock.h"
#include "ingress/shell/stages/pieces.h"
#include "ingress/shell/spool/telling.h"
#include "ingress/shell/stages/upload_copies.h"

struct upload_heard {
    struct pieces pieces;
    struct lookups *lookups;
    struct telling *telling;
    struct mail_envelope envelope;
    struct pr_arena arena;
    enum im_feedback result;
    bool told, forward;
    char id[WIRE_QUEUE_ID_LEN + 1]; /* of the message that it is about; empty: not known */
};

bool ing_upload_hear(struct upload *u, struct lookups *lookups)
{
    struct pieces p;
    pr_assert(u->state == UPLOAD_OPEN && u->next_seq == 0 && u->heard == NULL);
    if (!ing_pieces_open(&p, u, UPLOAD_HEARD))
        return false;
    u->heard = pr_new(struct upload_heard);
    u->heard->pieces = p;
    u->heard->lookups = ing_lookups_ref(lookups);
    return true;
}

void ing_upload_heard_free(struct upload *u)
{
    struct upload_heard *h = u->heard;
    if (h == NULL)
        return;
    u->heard = NULL;
    ing_telling_free(h->telling);
    ing_pieces_fini(&h->pieces);
    pr_arena_fini(&h->arena);
    ing_lookups_unref(h->lookups);
    pr_free(h);
}

void ing_upload_heard_append(struct upload *u, struct pr_buf *chunk) { ing_pieces_add(&u->heard->pieces, chunk); }

/* ---- what it says ---- */

static void read_report(const struct upload_heard *h, struct pr_report *ret)
{
    const struct kept *content = h->pieces.content;
    struct pr_buf top = {0};
    for (size_t i = 0; i < content->n; i++)
        pr_buf_add(&top, pr_slice_head(pr_buf_slice(&content->pieces[i]), PR_REPORT_READ_MAX - top.len));
    pr_report_read(pr_buf_slice(&top), h->envelope.sender.len == 0, ret);
    pr_buf_fini(&top);
}

/* Providers remove the recipient from the original, so only what we have signed can name it. */
static bool find_original(const struct pr_config *c, const struct pr_report *r, pr_wall now, struct verp_name *ret)
{
    struct verp_rules rules;
    pr_config_verp_rules(c, &rules);
    return pr_verp_read_field(&rules, pr_report_original_field(r, VERP_FIELD), now, ret) == VERP_OK ||
           pr_verp_read_address(&rules, r->return_path, now, ret) == VERP_OK || pr_verp_read_address(&rules, r->mail_from, now, ret) == VERP_OK;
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

/* For a recipient whom the log does not find. The link in the returned header is ours, and counts only if it is of this recipient. */
static void name_by_link(const struct pr_config *c, const struct pr_report *r, const struct verp_name *name, struct pr_buf *room,
                         struct mail_heard *e)
{
    struct pr_slice rest, link = pr_slice_cut(pr_report_original_field(r, "List-Unsubscribe"), '>', &rest);
    size_t slash = pr_slice_rfind(link, '/');
    struct unsubscribe_wish w;
    struct verp_rules rules;
    pr_config_verp_rules(c, &rules);
    if (slash == SIZE_MAX || !pr_unsubscribe_read(&rules.keys, pr_slice_from(link, slash + 1), room, &w) || w.shard != name->shard ||
        w.msg_id != name->msg_id || w.group != name->group)
        return;
    e->recipient = w.address;
    e->tenant = w.tenant;
    e->campaign = w.campaign;
    e->list = w.list;
    e->class_ = w.class_;
}

static enum im_feedback hear(struct upload_heard *h, const struct pr_report *r, enum pr_feedback_address to, struct verp_name *name, pr_wall now)
{
    static const enum im_feedback results[PR_REPORT_KIND_NR] = {
        [PR_REPORT_OTHER] = IM_FEEDBACK_UNKNOWN,   [PR_REPORT_FAILURE] = IM_FEEDBACK_BOUNCE,      [PR_REPORT_DELAY] = IM_FEEDBACK_DELAY,
        [PR_REPORT_SUCCESS] = IM_FEEDBACK_SUCCESS, [PR_REPORT_COMPLAINT] = IM_FEEDBACK_COMPLAINT, [PR_REPORT_AUTO_REPLY] = IM_FEEDBACK_REPLY};
    if (r->kind == PR_REPORT_OTHER || (to == PR_FEEDBACK_COMPLAINTS && r->kind != PR_REPORT_COMPLAINT))
        return IM_FEEDBACK_UNKNOWN;
    if (to == PR_FEEDBACK_COMPLAINTS ? !find_original(h->lookups->config, r, now, name) : to != PR_FEEDBACK_RETURN_PATH)
        return IM_FEEDBACK_UNMATCHED;
    pr_wire_queue_id_format(name->shard, name->msg_id, h->id);
    if (r->kind == PR_REPORT_DELAY || r->kind == PR_REPORT_SUCCESS)
        return results[r->kind];
    struct mail_heard event = event_of(r, name);
    struct pr_buf room = {0};
    name_by_link(h->lookups->config, r, name, &room, &event);
    bool added = ing_telling_add(h->telling, name->shard, &event);
    pr_buf_fini(&room);
    if (!added)
        return IM_FEEDBACK_UNMATCHED;
    h->told = true;
    return results[r->kind];
}

/* Takes our addresses out of the envelope. False: there are none. */
static bool sort_out(struct upload_heard *h)
{
    struct mail_envelope *e = &h->envelope;
    struct mail_group *groups = pr_arena_alloc(&h->arena, (e->n_groups + 1) * sizeof *groups);
    struct pr_report report = {.kind = PR_REPORT_OTHER};
    pr_wall now = pr_clock_now().wall;
    size_t n = 0;
    bool any = false;
    for (size_t g = 0; g < e->n_groups; g++) {
        const struct mail_group *old = &e->groups[g];
        struct mail_group rest = {.domain = old->domain, .rcpts = pr_arena_alloc(&h->arena, old->n_rcpts * sizeof *old->rcpts)};
        for (size_t i = 0; i < old->n_rcpts; i++) {
            struct verp_name name = {0};
            enum pr_feedback_address to = pr_config_feedback_address(h->lookups->config, old->rcpts[i].address, now, &name);
            if (to == PR_FEEDBACK_NONE) {
                rest.rcpts[rest.n_rcpts++] = old->rcpts[i];
                continue;
            }
            if (!any)
                read_report(h, &report);
            any = true;
            enum im_feedback result = hear(h, &report, to, &name, now);
            if (!h->forward)
                h->result = result;
            h->forward = h->forward || result == IM_FEEDBACK_UNKNOWN || result == IM_FEEDBACK_UNMATCHED;
        }
        if (rest.n_rcpts > 0)
            groups[n++] = rest;
    }
    if (any)
        pr_report_fini(&report);
    e->groups = groups;
    e->n_groups = n;
    return any;
}

/* ---- where it goes ---- */

/* From the loop only: it may end the upload. */
static void go_on(struct upload *u)
{
    struct upload_heard *h = u->heard;
    const struct pr_config *c = h->lookups->config;
    struct pr_buf to = {0};
    if (h->forward || c->feedback.forward_all) {
        pr_config_feedback_forward_to(c, &to);
        ing_upload_add_rcpt(u, h->lookups, pr_buf_slice(&to), 0);
    }
    pr_metric_inc1(u->spool->o.metrics, IM_FEEDBACK, h->result);
    pr_info(u->spool->o.log, "feedback", PR_SL("upload", ing_upload_token(u)), PR_S("result", ing_im_feedback_names[h->result]),
            PR_SL_IF("about", pr_slice_str(h->id)), PR_SL_IF("forwarded", pr_buf_slice(&to)));
    u->only_forwarded = h->envelope.n_groups == 0;
    bool wanted = to.len > 0 || h->envelope.n_groups > 0;
    pr_buf_fini(&to);
    if (wanted)
        ing_pieces_go_on(&h->pieces, &h->envelope);
    else
        ing_upload_discard(u);
}

static void on_told(void *data, enum ing_spool_status status)
{
    if (status == ING_SPOOL_OK)
        go_on(data);
    else
        ing_upload_finish(data, status, 0);
}

void ing_upload_heard_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_heard *h = u->heard;
    ing_pieces_add(&h->pieces, last);
    ing_pieces_complete(&h->pieces);
    h->envelope = *envelope;
    h->telling = ing_telling_new(u->spool, on_told, u);
    if (!sort_out(h))
        ing_pieces_go_on(&h->pieces, &h->envelope);
    else if (!h->told)
        ing_upload_later(u, go_on);
}
