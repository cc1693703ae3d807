#include "scheduler/shard/admin/shard_erase.h"

#include "common/mail/mentions.h"
#include "common/pack/pack.h"
#include "scheduler/shard/limits/shard_silence.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/storage/queue/erasure_rows.h"

static void caused(struct shard *s, void *data, const struct fsm_effect *f)
{
    (void)data;
    sched_shard_note_effect(s, f, 0, SM_END_DELETED, true);
}

static int propose(struct shard *s, struct admin_request *r)
{
    static const struct waiter_ops ops = {
        .size = sizeof(struct admin_request *), .caused = caused, .ended = sched_shard_admin_ended};
    struct cmd c = *r->command;
    struct wire_edit e;
    if (c.type == CMD_DICTIONARY)
        c.dictionary.body_id = sched_shard_next_id(s, sched_shard_now(s).wall);
    if (c.type == CMD_ERASE) {
        if (pr_wire_row_decode(&pr_wire_row_edit, c.erase, &s->turn, &e) != 0 || e.op >= ERASE_OP_NR)
            return PR_EPARSE;
        if (e.op == ERASE_CHUNK)
            e.body_id = sched_shard_next_id(s, sched_shard_now(s).wall);
        if (e.op == ERASE_ROW && e.family == KV_GATE)
            sched_shard_silence_masked(s, e.key, e.value);
        c = pr_erasure_command(&e, &s->turn);
    }
    return sched_shard_propose(s, &c, &ops, (const void *)&r);
}

void sched_shard_erase_write(struct shard *s, struct admin_request *r)
{
    int rc = propose(s, sched_admin_request_ref(r));
    if (rc != 0)
        sched_shard_admin_ended(s, (void *)&r, rc);
}

/* ---- dictionaries ---- */

enum { LOOKS_MAX = 256 }; /* in one dictionary, on the shard's thread. Its recipients come first */

struct check {
    struct shard *s;
    struct pr_slice key, id, content;
    struct pr_buf subject;
    unsigned looks;
    bool refused;
};

static bool on_note(void *data, struct pr_slice key, struct pr_slice value, const struct pr_qread_note *n)
{
    struct check *c = data;
    (void)value;
    (void)n;
    c->refused = pr_pack_may_belong(c->id, c->content, pr_slice_from(key, sizeof ERASURE_NOTE + ERASURE_SUBJECT_LEN));
    return !c->refused;
}

static bool on_address(void *data, struct pr_slice address)
{
    struct check *c = data;
    if (c->refused || c->looks++ >= LOOKS_MAX)
        return false;
    struct pr_slice subject = pr_erasure_subject(c->key, address, &c->subject);
    struct pr_slice prefix = pr_arena_format(&c->s->turn, ERASURE_NOTE "%.*s/", PR_SLICE_ARG(subject));
    (void)!pr_qread_notes(c->s->stage, prefix, PR_SLICE_LIT(""), sched_shard_now(c->s).wall.ms, on_note, c);
    return c->refused;
}

bool sched_shard_erase_refuses(struct shard *s, struct pr_slice id, struct pr_slice content)
{
    struct pr_row key = {.kind = ROW_HASH_KEY};
    if (pr_row_read(s->stage, &key, &s->turn) != 0)
        return false;
    struct check c = {.s = s, .key = key.bytes, .id = id, .content = content};
    (void)pr_mail_mentions(&(struct mail_mentions){on_address, &c, true}, content);
    pr_buf_fini(&c.subject);
    return c.refused;
}
