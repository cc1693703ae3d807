/* upload_heard.c - the stage that reads later bounces, complaints and automatic replies.
 *
 *   1. It keeps the content, because only the whole envelope tells whether anybody still gets it.
 *   2. Recipients that are return paths or complaint addresses leave the envelope. Each may give an event.
 *   3. When the shards have committed these, the message goes on: to its other recipients, and to feedback.forward_to if it was not
 *      understood. If nobody is left, the client gets its 250 here.
 *
 * A client that gets a 451 after step 3 has begun sends the report again, so an event may be logged twice. */
#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/delivery/feedback/match.h"
#include "common/sys/clock.h"
#include "ingress/shell/stages/pieces.h"
#include "ingress/shell/spool/telling.h"

struct upload_heard {
    struct pieces pieces;
    struct lookups *lookups;
    struct telling *telling;
    struct pr_arena arena;
    enum im_feedback result;
    bool told, forward;
    char id[WIRE_QUEUE_ID_LEN + 1]; /* of the message that it is about; empty: not known */
};

static struct upload_heard *of(struct stage *s) { return pr_container_of(s, struct upload_heard, pieces.stage); }

bool ing_upload_hear(struct upload *u, struct lookups *lookups)
{
    if (!ing_upload_reserve(u))
        return false;
    struct upload_heard *h = pr_new(struct upload_heard);
    h->lookups = ing_lookups_ref(lookups);
    ing_pieces_join(&h->pieces, u, &ing_stage_heard);
    return true;
}

static void on_free(struct stage *s)
{
    struct upload_heard *h = of(s);
    ing_telling_free(h->telling);
    ing_pieces_fini(&h->pieces);
    pr_arena_fini(&h->arena);
    ing_lookups_unref(h->lookups);
    pr_free(h);
}

/* ---- what it says ---- */

static void read_report(const struct upload_heard *h, struct pr_report *ret)
{
    const struct kept *content = h->pieces.content;
    struct pr_buf top = {0};
    for (size_t i = 0; i < content->n; i++)
        pr_buf_add(&top, pr_slice_head(pr_buf_slice(&content->pieces[i]), PR_REPORT_READ_MAX - top.len));
    pr_report_read(pr_buf_slice(&top), h->pieces.envelope.sender.len == 0, ret);
    pr_buf_fini(&top);
}

static enum im_feedback hear(struct upload_heard *h, const struct pr_report *r, enum pr_feedback_address to, struct verp_name *name, pr_wall now)
{
    static const enum im_feedback results[PR_REPORT_KIND_NR] = {
        [PR_REPORT_OTHER] = IM_FEEDBACK_UNKNOWN,   [PR_REPORT_FAILURE] = IM_FEEDBACK_BOUNCE,      [PR_REPORT_DELAY] = IM_FEEDBACK_DELAY,
        [PR_REPORT_SUCCESS] = IM_FEEDBACK_SUCCESS, [PR_REPORT_COMPLAINT] = IM_FEEDBACK_COMPLAINT, [PR_REPORT_AUTO_REPLY] = IM_FEEDBACK_REPLY};
    struct verp_rules rules;
    struct mail_heard event;
    struct pr_buf room = {0};
    pr_config_verp_rules(h->lookups->config, &rules);
    enum pr_match match = pr_report_match(r, &rules, to == PR_FEEDBACK_COMPLAINTS, to == PR_FEEDBACK_RETURN_PATH, now, name);
    if (match != PR_MATCH_FOUND)
        return match == PR_MATCH_NO_REPORT ? IM_FEEDBACK_UNKNOWN : IM_FEEDBACK_UNMATCHED;
    pr_wire_queue_id_format(name->shard, name->msg_id, h->id);
    if (!pr_report_event(r, &rules, name, &room, &event))
        return results[r->kind];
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
    struct mail_envelope *e = &h->pieces.envelope;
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
    struct upload_heard *h = of(ing_stage_find(u, STAGE_HEARD));
    struct stage_context *context = h->pieces.stage.context;
    const struct pr_config *c = h->lookups->config;
    struct pr_buf to = {0};
    if (h->forward || c->feedback.forward_all) {
        pr_config_feedback_forward_to(c, &to);
        ing_upload_add_rcpt(u, h->lookups, pr_buf_slice(&to), 0);
    }
    pr_metric_inc1(context->metrics, IM_FEEDBACK, h->result);
    pr_info(context->log, "feedback", PR_SL("upload", ing_upload_token(u)), PR_S("result", ing_im_feedback_names[h->result]),
            PR_SL_IF("about", pr_slice_str(h->id)), PR_SL_IF("forwarded", pr_buf_slice(&to)));
    context->only_forwarded = h->pieces.envelope.n_groups == 0;
    bool wanted = to.len > 0 || h->pieces.envelope.n_groups > 0;
    pr_buf_fini(&to);
    if (wanted)
        ing_pieces_go_on(&h->pieces);
    else
        ing_upload_discard(u);
}

static void on_told(void *data, enum ing_spool_status status)
{
    if (status == ING_SPOOL_OK)
        go_on(data);
    else
        ing_upload_fail(data, status);
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_heard *h = of(s);
    ing_pieces_complete(&h->pieces, envelope, last);
    h->telling = ing_telling_new(s->context->spool, on_told, s->upload);
    if (!sort_out(h))
        ing_pieces_go_on(&h->pieces);
    else if (!h->told)
        ing_upload_later(s->upload, go_on);
}

const struct stage_type ing_stage_heard = {STAGE_HEARD, NULL, ing_pieces_keep, on_finish, on_free};
