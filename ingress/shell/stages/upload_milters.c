/* Milters judge a message before the queue hears of it.
 *
 *   1. The content stays here, because a later milter reads it again and the header may still change.
 *   2. The end of the message starts the run. Its owner waits for `committed` as without milters.
 *   3. Refused or discarded: the upload ends here. Otherwise it continues as an ordinary one: header, body and envelope as
 *      the milters left them. */
#include "common/base/alloc.h"
#include "ingress/inject/marks.h"
#include "ingress/protocol/milter_edit.h"
#include "ingress/shell/milter/milters.h"
#include "ingress/shell/stages/pieces.h"

struct upload_judge {
    struct milters *milters;
    const struct pr_config *config;
    struct pieces pieces;
    struct pr_arena arena;
    struct ing_milter_message message;
    struct pr_slice *body;
};

static struct upload_judge *of(struct stage *s) { return pr_container_of(s, struct upload_judge, pieces.stage); }

bool ing_upload_judge(struct upload *u, struct milters *milters, const struct pr_config *config)
{
    if (!ing_upload_reserve(u))
        return false;
    struct upload_judge *j = pr_new(struct upload_judge);
    j->milters = milters;
    j->config = config;
    ing_pieces_join(&j->pieces, u, &ing_stage_milters);
    return true;
}

static void on_free(struct stage *s)
{
    struct upload_judge *j = of(s);
    ing_milters_stop(j->milters);
    ing_milters_forget(j->milters);
    ing_pieces_fini(&j->pieces);
    ing_milter_message_fini(&j->message);
    pr_arena_fini(&j->arena);
    pr_free(j->body);
    pr_free(j);
}

/* ---- the envelope ---- */

static void on_ignored(void *data, const char *what, struct pr_slice address)
{
    const struct stage *s = data;
    pr_warn(s->context->log, "milter_address_ignored", PR_SL("upload", ing_upload_token(s->upload)), PR_S("where", what),
            PR_SL("address", address));
}

static void on_added(void *data, struct pr_slice address, unsigned notify)
{
    struct stage *s = data;
    ing_upload_add_rcpt(s->upload, ing_milters_lookups(of(s)->milters), address, notify);
}

/* False: no recipient is left. */
static bool change_envelope(struct upload_judge *j)
{
    const struct pr_config *c = j->config;
    struct mail_rewrite_rules rules;
    pr_config_rewrite_rules(c, &rules);
    const struct ing_milter_edit edit = {.envelope = &j->pieces.envelope, .arena = &j->arena, .hostname = c->hostname, .origin = rules.origin,
                                         .own_domain = c->ingress.n_own_domains > 0 ? c->ingress.own_domains[0] : NULL,
                                         .added = on_added, .ignored = on_ignored, .data = &j->pieces.stage};
    return ing_milter_edit(&edit, &j->message);
}

/* ---- the content ---- */

/* Removes the fields that name marks, and returns what they say. */
static struct mail_marks take_marks(struct upload_judge *j, struct pr_buf *header)
{
    struct mail_mark_fields fields = {.n = 0};
    for (unsigned mark = 0; mark < MAIL_MARK_NR; mark++)
        for (size_t i = 0; i < j->config->ingress.mark_fields[mark].n; i++)
            pr_mail_mark_fields_add(&fields, (enum mail_mark)mark, pr_slice_str(j->config->ingress.mark_fields[mark].names[i]));
    struct mail_marks_taker taker = {.fields = &fields, .arena = &j->arena};
    header->len = pr_mail_marks_take(&taker, header->ptr, header->len);
    pr_mail_marks_end(&taker);
    return taker.said;
}

/* A milter may name class, campaign and pool. The client's own fields are gone by now, unless a signature covers them;
 * those have been judged by the client's rights. The tenant stays, because ownership has been checked for it. */
static void follow_marks(struct upload_judge *j, struct pr_buf *header)
{
    struct mail_envelope *e = &j->pieces.envelope;
    const struct ing_pools pools = ing_marks_pools(j->config);
    struct pr_buf before = {NULL, 0, 0};
    pr_buf_add(&before, pr_slice_head(pr_buf_slice(&j->pieces.content->pieces[0]), ing_milter_message_body(&j->message)));
    const struct mail_marks was = take_marks(j, &before), said = take_marks(j, header);
    pr_buf_fini(&before);
    for (enum mail_mark mark = 0; mark < MAIL_MARK_NR; mark++) {
        struct pr_slice value = said.of[mark];
        if (value.len == 0 || pr_slice_eq(value, was.of[mark]))
            continue;
        const char *why = mark == MAIL_MARK_TENANT ? "a milter cannot name it" : ing_mark_fault(mark, value, &pools);
        if (why != NULL)
            ing_marks_warn(j->pieces.stage.context->log, ing_upload_token(j->pieces.stage.upload), "milter", pr_slice("", 0), mark, value, why);
        else if (mark == MAIL_MARK_CLASS)
            e->class_ = pr_mail_class_named(value);
        else
            *(mark == MAIL_MARK_POOL ? &e->pool : &e->campaign) = value;
        if (why == NULL && mark == MAIL_MARK_CLASS)
            e->audience = MAIL_AUDIENCE_BY_CLASS;
    }
}

/* Writes the changed content behind the old one, and drops that. */
static void rewrite(struct upload_judge *j)
{
    const struct ing_milter_message *m = &j->message;
    struct pr_buf header = {NULL, 0, 0};
    struct pieces *p = &j->pieces;
    size_t old = p->content->n;
    if (!m->now.header_changed && !m->body_changed)
        return;
    ing_milter_message_header(m, &header);
    if (m->now.header_changed && p->envelope.submitted)
        follow_marks(j, &header);
    ing_pieces_append(p, old, pr_buf_slice(&header));
    pr_buf_fini(&header);
    if (m->body_changed)
        ing_pieces_append(p, old, pr_buf_slice(&m->body));
    for (size_t i = 0; i < old; i++) {
        struct pr_buf piece = ing_pieces_take(p, i);
        if (i == 0 && !m->body_changed)
            ing_pieces_append(p, old, pr_slice_from(pr_buf_slice(&piece), ing_milter_message_body(m)));
        else if (!m->body_changed)
            ing_pieces_add(p, &piece);
        pr_buf_fini(&piece);
    }
    p->next = old;
    if (m->body_changed && !pr_is_ascii(pr_buf_slice(&m->body)) && j->pieces.envelope.body == MAIL_BODY_7BIT)
        j->pieces.envelope.body = MAIL_BODY_8BITMIME;
}

/* ---- on to the queue ---- */

static void hand_over(struct upload_judge *j)
{
    uint64_t size = 0;
    rewrite(j);
    ing_milter_message_fini(&j->message);
    for (size_t i = j->pieces.next; i < j->pieces.content->n; i++)
        size += j->pieces.content->pieces[i].len;
    j->pieces.envelope.size_bytes = (uint64_t)((int64_t)size - j->pieces.stage.context->grown); /* commit adds that */
    if (ing_milters_hold(j->milters).len > 0)
        j->pieces.envelope.hold = ing_milters_hold(j->milters);
    ing_pieces_go_on(&j->pieces);
}

/* ---- the verdict ---- */

/* Call this from the loop only; it may free the upload. */
static void tell(struct upload *u)
{
    const struct upload_judge *j = of(ing_stage_find(u, STAGE_MILTERS));
    const struct ing_verdict refusal = ing_milters_verdict(j->milters);
    if (refusal.reply != NULL)
        ing_upload_refuse(u, &refusal);
    else
        ing_upload_discard(u);
}

/* True: the message goes on to the queue. */
static bool passes(struct upload_judge *j)
{
    if (ing_milters_verdict(j->milters).reply != NULL || ing_milters_discards(j->milters))
        return false;
    return change_envelope(j);
}

static void on_judged(void *data)
{
    struct upload_judge *j = data;
    if (!passes(j)) {
        tell(j->pieces.stage.upload);
        return;
    }
    ing_stage_agreed(j->pieces.stage.upload);
    hand_over(j);
}

static void on_finish(struct stage *s, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_judge *j = of(s);
    ing_pieces_complete(&j->pieces, envelope, last);
    ing_pieces_join_header(&j->pieces);
    const struct kept *k = j->pieces.content;
    struct pr_slice content = pr_buf_slice(&k->pieces[0]);
    ing_milter_message_init(&j->message, content, !s->context->trace_gone && pr_slice_istarts(content, PR_SLICE_LIT("Received:")));
    j->message.binary = envelope->body == MAIL_BODY_BINARYMIME;
    j->body = pr_calloc(k->n, sizeof *j->body);
    for (size_t i = 0; i < k->n; i++)
        j->body[i] = pr_buf_slice(&k->pieces[i]);
    j->body[0] = pr_slice_from(content, ing_milter_message_body(&j->message));
    const struct milters_content c = {&j->message, j->body, k->n, (size_t)j->config->ingress.message_size_max};
    if (!s->context->exempt && !ing_milters_run(j->milters, ING_TALK_END, &c, on_judged, j))
        return;
    if (passes(j))
        hand_over(j);
    else
        ing_upload_later(s->upload, tell);
}

const struct stage_type ing_stage_milters = {STAGE_MILTERS, NULL, ing_pieces_keep, on_finish, on_free};
