/* Rows of the event log (event_rows.h) keep their length, so numbers, offsets and the positions of readers stay valid.
 */
#include "common/base/bits.h"
#include "common/conf/suppression.h"
#include "common/mail/mentions.h"
#include "common/wire/texts.h"
#include "scheduler/erasure/free_text.h"
#include "scheduler/erasure/pass.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/storage/queue/event_rows.h"

/* The numbers before the first text. */
enum { GROUP_NUMBERS = 8 + 2 + 4 + 8, FORM_AND_KINDS = 1 + 2 };

struct row {
    struct pass *p;
    uint64_t at_ms;
    uint64_t unfed;         /* the first event that the suppression list has not had */
    bool deleted, searched; /* the last envelope's tenant */
    struct pr_slice envelope;
    bool has_erased, has_others; /* among the recipients that share it */
    struct pr_bits erased;       /* of the last group */
    uint32_t n_rcpts;
};

static void begin(struct row *r, struct pr_slice tenant, uint64_t date_ms)
{
    (void)sched_match_begin(&r->p->match, (struct match_record){.tenant = tenant, .at_ms = r->at_ms});
    r->deleted = sched_match_is_deleted(&r->p->match);
    r->searched =
        !r->deleted && sched_match_begin(&r->p->match, (struct match_record){.tenant = tenant, .date_ms = date_ms});
}

static int mask_heard(struct row *r, struct pr_slice in)
{
    struct mail_heard h;
    PR_TRY(pr_mail_heard_next(&in, &h));
    const struct pr_slice texts[] = {h.recipient,  h.orcpt,  h.sender, h.campaign,      h.list,      h.message_id,
                                     h.diagnostic, h.remote, h.reason, h.data.metadata, h.data.tags, h.subject};
    begin(r, h.tenant, h.msg_id != 0 ? tenure_date_of_message(h.msg_id) : h.time_ms);
    r->deleted = r->deleted && h.kind != MAIL_EVENT_TENANT_DELETED;
    for (size_t i = 0; r->searched && i < PR_ARRAY_LEN(texts); i++)
        (void)sched_match_mask(&r->p->match, texts[i]);
    if (!r->searched || !pr_mail_is_masked(h.recipient))
        return 0;
    sched_clear_field(NULL, "subject", h.subject);
    sched_clear_field(NULL, "message_id", h.message_id);
    sched_clear_field(NULL, "campaign", h.campaign);
    sched_clear_field(NULL, "metadata", h.data.metadata);
    sched_clear_field(NULL, "tags", h.data.tags);
    bool of_list = h.kind == MAIL_EVENT_SUPPRESSED || h.kind == MAIL_EVENT_UNSUPPRESSED;
    if (pr_mail_event_is_read(h.kind))
        sched_clear_field(NULL, "subject", h.diagnostic);
    else
        sched_clear_reply(of_list ? h.reason : h.diagnostic, h.code, h.enhanced);
    return 0;
}

static int mask_three(struct match *m, struct pr_slice *in, struct pr_slice ret[3])
{
    for (unsigned i = 0; i < 3; i++) {
        PR_TRY(pr_get_len16(in, &ret[i]));
        (void)sched_match_mask(m, ret[i]);
    }
    return 0;
}

static int mask_replies(struct row *r, struct pr_slice in)
{
    struct pr_slice texts[3];
    uint8_t stage, kind;
    uint16_t index, code;
    PR_TRY(mask_three(&r->p->match, &in, texts));
    PR_TRY(pr_get_u8(&in, &stage));
    while (pr_get_u8(&in, &kind) == 0 && pr_get_le16(&in, &index) == 0 && pr_get_le16(&in, &code) == 0) {
        PR_TRY(mask_three(&r->p->match, &in, texts));
        if (kind != MAIL_EVENT_DELETED && index < MAIL_GROUP_RCPTS_MAX && pr_bits_has(&r->erased, index))
            sched_clear_reply(texts[1], code, texts[0]);
    }
    return 0;
}

/* A recipient who was still waiting has been masked before its last event. */
static void mask_recipient(void *row, const char *field, struct pr_slice text)
{
    struct row *r = row;
    sched_match_mask_field(&r->p->match, field, text);
    if (strcmp(field, "address") != 0)
        return;
    bool erased = pr_mail_is_masked(text);
    r->has_erased |= erased;
    r->has_others |= !erased;
    if (erased && r->n_rcpts < MAIL_GROUP_RCPTS_MAX)
        pr_bits_add(&r->erased, r->n_rcpts);
    r->n_rcpts++;
}

/* The events of other recipients keep what the sender needs to match them. */
static void clear_field(void *row, const char *field, struct pr_slice text)
{
    if (!((const struct row *)row)->has_others || strcmp(field, "subject") == 0)
        sched_clear_field(NULL, field, text);
}

static void end_envelope(struct row *r)
{
    if (r->has_erased)
        pr_wire_envelope_texts(r->envelope, clear_field, r);
    r->has_erased = r->has_others = false;
}

static int mask_group(struct row *r, struct pr_slice in, bool has_envelope)
{
    struct pr_slice skipped, envelope = {0}, group;
    uint64_t msg_id;
    PR_TRY(pr_get_le64(&in, &msg_id));
    PR_TRY(pr_get_bytes(&in, GROUP_NUMBERS - sizeof msg_id, &skipped));
    if (has_envelope) {
        PR_TRY(pr_get_len32(&in, &envelope));
        end_envelope(r);
        r->envelope = envelope;
        begin(r, sched_envelope_tenant(envelope), tenure_date_of_message(msg_id));
    }
    if (!r->searched)
        return 0;
    PR_TRY(pr_get_len32(&in, &group));
    pr_wire_envelope_texts(envelope, sched_match_mask_field, &r->p->match);
    r->erased = (struct pr_bits){0};
    r->n_rcpts = 0;
    pr_wire_group_texts(group, mask_recipient, r);
    return mask_replies(r, in);
}

static int edit_block(struct row *r, struct pr_slice *rest)
{
    char *block = (char *)(uintptr_t)rest->ptr;
    struct pr_slice in;
    uint32_t count;
    if (pr_get_bytes(rest, FORM_AND_KINDS, &in) != 0 || pr_get_le32(rest, &count) != 0 || pr_get_len32(rest, &in) != 0)
        return PR_ECORRUPT;
    if (block[0] == EVENT_ERASED)
        return 0;
    PR_TRY(block[0] == EVENT_HEARD ? mask_heard(r, in) : mask_group(r, in, block[0] == EVENT_OF_GROUP));
    if (r->deleted) {
        memset(block, 0, FORM_AND_KINDS);
        memset(block + EVENT_BLOCK_HEAD, 0, in.len);
        block[0] = EVENT_ERASED;
    }
    return 0;
}

/* Counts it. A bounce or complaint must reach the suppression list before it loses its address. */
static bool on_stored(void *data, const struct event *e)
{
    struct row *r = data;
    struct pass *p = r->p;
    const struct pr_slice texts[] = {e->recipient, e->orcpt, e->envelope->sender, e->diagnostic, e->reason};
    begin(r, e->envelope->tenant, tenure_date_of_event(e));
    for (size_t i = 0; r->searched && i < PR_ARRAY_LEN(texts); i++)
        (void)sched_match_mentions(&p->match, texts[i]);
    if (sched_match_count(&p->match, ERASED_EVENTS, p->fresh) && !p->dry_run && e->number >= r->unfed)
        p->waits = p->waits || e->kind == MAIL_EVENT_BOUNCED || e->kind >= MAIL_EVENT_BOUNCED_LATER;
    return true;
}

static uint64_t first_unfed(const struct pass *p)
{
    struct event_position at;
    if (!pr_conf_suppression_on(p->config))
        return UINT64_MAX;
    return sched_position_read(p->replica, POSITION_OF_SUPPRESSION, &at) == 0 && p->shard < at.n ? at.next[p->shard]
                                                                                                 : 0;
}

static int on_row(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    struct wire_edit e = {.op = ERASE_ROW, .family = KV_EVENT, .key = key, .value = value, .seen = pr_hash(value, 0)};
    struct event_mark at;
    uint64_t last;
    PR_TRY(pr_key_event_parse(key, &last));
    PR_TRY(pr_events_row_start(&value, &at));
    struct row r = {.p = p, .at_ms = sched_pass_time_ms(p, at.time_ms)};
    while (value.len > 0)
        PR_TRY(edit_block(&r, &value));
    end_envelope(&r);
    if (pr_hash(e.value, 0) == e.seen)
        return 0;
    r.unfed = first_unfed(p);
    e.part = at.number;
    PR_TRY(pr_events_read(p->stage, &(struct event_query){.from = at.number, .until = last + 1}, on_stored, &r));
    if (!p->waits)
        sched_pass_edit(p, &e);
    return p->dry_run ? 0 : PR_EAGAIN;
}

int sched_pass_events(struct pass *p)
{
    struct event_head head;
    PR_TRY(pr_events_head(p->stage, &head));
    p->end = p->end == 0 ? head.next : p->end;
    struct key end = pr_key_event(p->end);
    return sched_pass_walk(p, KV_EVENT, key_slice(&end), on_row);
}
