/* Waiting mail. An edit is refused during a delivery attempt, so each edited message is examined again until nothing
 * is left to do. A second round covers the bounces that were written during the first. */
#include "common/base/alloc.h"
#include "common/wire/texts.h"
#include "scheduler/erasure/pass.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/queue/records.h"

struct mail {
    struct pass *p;
    struct qread_msg msg;
    struct mail_envelope envelope;
    struct pr_slice content;     /* its first chunk, if that was read */
    bool is_report;              /* one that we have written */
    struct pr_slice person;      /* whose message it is as a whole; empty: it is not */
    uint32_t recipients, others; /* all that have a record; those of them that stay in the queue */
    bool edited;
};

static int read_content(struct mail *x)
{
    struct pr_buf content = {0};
    if (x->content.len > 0 || x->msg.n_chunks == 0)
        return 0;
    int rc = pr_content_read(&x->p->reader, x->p->stage, &x->msg, 0, &content);
    x->content = pr_arena_take(&x->p->arena, &content);
    return rc;
}

static int read_row(struct pass *p, enum kv_cf family, struct key key, struct pr_slice *ret)
{
    pr_stage_lock(p->stage);
    int rc = pr_stage_peek(p->stage, family, key_slice(&key), ret);
    if (rc == 0)
        *ret = pr_arena_dup(&p->arena, *ret);
    pr_stage_unlock(p->stage);
    return rc;
}

/* Of "rfc822; ann@example.org". */
static struct pr_slice without_type(struct pr_slice typed)
{
    (void)pr_slice_cut(typed, ';', &typed);
    return pr_slice_strip(typed);
}

/* The erased person that a report is about; empty if it is also about somebody else (RFC 3464 2.3). */
static struct pr_slice reported_person(struct match *m, struct pr_slice content)
{
    struct pr_slice person = {0}, original = {0};
    while (content.len > 0) {
        struct pr_slice line = pr_slice_cut(content, '\n', &content);
        if (pr_slice_istarts(line, PR_SLICE_LIT("Original-Recipient:")))
            original = without_type(line);
        if (!pr_slice_istarts(line, PR_SLICE_LIT("Final-Recipient:")))
            continue;
        person = sched_match_is(m, original) ? original : without_type(line);
        original.len = 0;
        if (!sched_match_is(m, person))
            return PR_SLICE_LIT("");
    }
    return person;
}

/* False: no order concerns it. */
static bool begin(const struct mail *x)
{
    uint64_t at_ms = x->is_report ? 0 : sched_pass_time_ms(x->p, x->msg.msg_id >> CMD_ID_TIME_SHIFT);
    return sched_match_begin(&x->p->match, (struct match_record){.tenant = x->envelope.tenant,
                                                                 .at_ms = at_ms,
                                                                 .date_ms = tenure_date_of_message(x->msg.msg_id),
                                                                 .is_waiting = true});
}

static int find_person(struct mail *x)
{
    if (sched_match_is(&x->p->match, x->envelope.sender)) {
        x->person = x->envelope.sender;
    } else if (x->is_report || x->envelope.sender.len == 0) {
        PR_TRY(read_content(x));
        x->person = reported_person(&x->p->match, x->content);
    }
    return 0;
}

static struct wire_numbers find_recipients(struct mail *x, const struct rec_group *g, const struct mail_group *names)
{
    struct match *m = &x->p->match;
    uint64_t *ended = pr_arena_alloc(&x->p->arena, g->n_rcpts * sizeof *ended);
    size_t n = 0;
    (void)begin(x);
    for (size_t i = 0; i < g->n_rcpts && i < names->n_rcpts; i++) {
        bool pending = g->rcpts == NULL || g->rcpts[i].status == MAIL_RCPT_PENDING;
        (void)sched_match_is(m, x->person);
        (void)sched_match_is(m, names->rcpts[i].address);
        (void)sched_match_is(m, without_type(names->rcpts[i].orcpt));
        bool open = pending || (g->rcpts[i].status != MAIL_RCPT_DELIVERED && !g->rcpts[i].reported);
        if (!sched_match_count(m, ERASED_RECIPIENTS, x->p->fresh && pending))
            x->others += open;
        else if (open)
            ended[n++] = i;
    }
    x->recipients += g->n_rcpts;
    return (struct wire_numbers){n, ended};
}

static int edit_group(struct mail *x, uint16_t index)
{
    struct pass *p = x->p;
    struct wire_edit e = {.op = ERASE_RECIPIENTS, .msg_id = x->msg.msg_id, .part = index};
    struct rec_group g;
    struct mail_group names = {0};
    int rc = read_row(p, KV_RCPT, pr_key_rcpt(e.msg_id, index), &e.value);
    if (rc != 0)
        return rc == PR_ENOTFOUND ? 0 : rc;
    PR_TRY(pr_rec_group_decode(e.value, &p->arena, &g));
    (void)!pr_wire_group_decode(g.encoded, &p->arena, &names);
    e.seen = pr_hash(e.value, 0);
    e.recipients = find_recipients(x, &g, &names);
    pr_wire_group_texts(g.encoded, sched_match_mask_field, &p->match);
    for (size_t i = 0; g.rcpts != NULL && i < g.n_rcpts; i++)
        (void)sched_match_mask(&p->match, g.rcpts[i].diagnostic);
    if (pr_hash(e.value, 0) != e.seen || e.recipients.n > 0) {
        x->edited = true;
        sched_pass_edit(p, &e);
    }
    return 0;
}

static int edit_record(struct mail *x, bool purges)
{
    struct key key = pr_key_msg(x->msg.msg_id);
    struct wire_edit e = {.op = ERASE_ROW, .family = KV_MSG, .key = key_slice(&key)};
    struct rec_msg rec;
    struct pr_buf value = {0};
    PR_TRY(read_row(x->p, KV_MSG, key, &e.value));
    PR_TRY(pr_rec_msg_decode(e.value, &rec));
    e.seen = pr_hash(e.value, 0);
    pr_wire_envelope_texts(rec.envelope, sched_match_mask_field, &x->p->match);
    if (pr_hash(e.value, 0) == e.seen && (rec.purges || !purges))
        return 0;
    rec.purges = rec.purges || purges;
    pr_rec_msg_encode(&rec, &value);
    e.value = pr_arena_take(&x->p->arena, &value);
    x->edited = true;
    sched_pass_edit(x->p, &e);
    return 0;
}

/* Content may be signed, so only that of our own reports is changed. */
static int edit_for_others(struct mail *x)
{
    struct pass *p = x->p;
    if (x->recipients > 1 || x->msg.n_groups > 1)
        PR_TRY(read_content(x));
    (void)begin(x);
    bool named = sched_match_mask(&p->match, x->content);
    (void)sched_match_count(&p->match, ERASED_KEPT, p->fresh && !x->is_report);
    if (named && x->is_report) {
        x->edited = true;
        sched_pass_edit(p,
                        &(struct wire_edit){
                            .op = ERASE_CHUNK, .value = x->content, .seen = x->msg.body_id, .msg_id = x->msg.msg_id});
    }
    return edit_record(x, named && !x->is_report);
}

/* PR_EAGAIN: it has needed an edit. */
static int edit_message(struct pass *p, uint64_t msg_id)
{
    struct mail x = {.p = p};
    PR_TRY(pr_qread_message(p->stage, msg_id, &p->arena, &x.msg));
    (void)!pr_wire_envelope_decode(x.msg.envelope, &p->arena, &x.envelope);
    x.is_report = pr_slice_eq_str(x.envelope.protocol, "local") && x.envelope.client_address.len == 0 &&
                  (x.envelope.sender.len == 0 || pr_slice_starts(x.envelope.sender, PR_SLICE_LIT("double-bounce@")));
    if (begin(&x)) {
        PR_TRY(find_person(&x));
        for (uint32_t i = 0; i < x.msg.n_groups; i++)
            PR_TRY(edit_group(&x, (uint16_t)i));
    }
    if (x.others > 0)
        PR_TRY(edit_for_others(&x));
    return x.edited ? PR_EAGAIN : sched_pass_repack(p, &x.msg);
}

static int examine(struct pass *p, struct pr_slice key)
{
    uint64_t msg_id;
    PR_TRY(pr_key_msg_parse(key, &msg_id));
    int rc = edit_message(p, msg_id);
    if (rc == PR_EAGAIN && !p->dry_run)
        pr_buf_be64(&p->unsettled, msg_id);
    return rc == PR_EAGAIN || rc == PR_ENOTFOUND ? 0 : rc;
}

static int on_message(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    struct rec_msg rec;
    PR_TRY(pr_rec_msg_decode(value, &rec));
    bool wanted = sched_match_begin(&p->match, (struct match_record){.tenant = sched_envelope_tenant(rec.envelope)});
    return wanted || (rec.packed_with.len > 0 && pr_map_count(&p->retired) > 0) ? examine(p, key) : 0;
}

static int settle(struct pass *p)
{
    size_t end = p->unsettled.len, at = 0;
    p->fresh = false;
    for (; at < end && (at == 0 || !sched_pass_is_full(p)); at += sizeof(uint64_t))
        PR_TRY(examine(p, pr_slice(p->unsettled.ptr + at, sizeof(uint64_t))));
    if (at > 0)
        pr_buf_consume(&p->unsettled, at);
    p->waits = end > 0 && p->unsettled.len == end;
    return p->unsettled.len == 0 ? 0 : PR_EAGAIN;
}

int sched_pass_mail(struct pass *p)
{
    if (p->end == 0)
        p->end = (sched_shard_stored_now_ms(p->replica) + 1) << CMD_ID_TIME_SHIFT;
    struct key end = pr_key_msg(p->end);
    if (sched_match_has_people(&p->match)) /* a deleted tenant has none */
        PR_TRY(sched_pass_walk(p, KV_MSG, key_slice(&end), on_message));
    PR_TRY(sched_pass_commit(p));
    PR_TRY(settle(p));
    PR_TRY(sched_pass_kept(p));
    PR_TRY(sched_pass_commit(p));
    p->end = 0;
    if (++p->rounds == 1)
        return PR_EAGAIN;
    int rc = sched_pass_drop_retired(p);
    p->waits = rc == PR_EAGAIN; /* for an upload */
    return rc;
}
