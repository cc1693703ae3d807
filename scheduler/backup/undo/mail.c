/* The recipients of a message that have ended together come back as a new message. A recipient ends only once, so the
 * first one's place is the token by which the shard recognises a repeat, as it does for imported mail.
 * It is put on hold, because the journal does not say which deletions were meant. */
#include "common/base/array.h"
#include "common/base/endian.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/backup/undo/undo.h"
#include "scheduler/shard/writes.h"
#include "scheduler/storage/queue/content_read.h"

struct ended_message {
    uint64_t id, ended_ms;
    struct cmd_token token;
    bool wanted, deleted;
    struct qread_msg stored;
    struct mail_envelope envelope;
    struct pr_slice *chunks; /* NULL: it cannot come back */
    struct ended_group {
        uint16_t index;
        struct pr_slice routing_key;
        struct mail_group all, ended;
    } * groups;
    size_t n_groups, cap;
    struct pr_arena arena;
};

struct mail_pass {
    struct replay replay;
    struct undo *u;
    uint64_t since_ms, until_ms;
    struct content_reader reader;
    struct ended_message message;
};

static void forget(struct ended_message *m)
{
    pr_free(m->groups);
    pr_arena_fini(&m->arena);
    *m = (struct ended_message){0};
}

static struct pr_slice *read_chunks(struct mail_pass *p, struct ended_message *m)
{
    struct pr_slice *chunks = pr_arena_zalloc(&m->arena, (m->stored.n_chunks + 1) * sizeof *chunks);
    for (uint32_t i = 0; i < m->stored.n_chunks; i++) {
        struct pr_buf chunk = {0};
        const int rc = pr_content_read(&p->reader, pr_fsm_stage(p->replay.fsm), &m->stored, i, &chunk);
        chunks[i] = pr_arena_take(&m->arena, &chunk);
        if (rc != 0)
            return NULL;
    }
    return chunks;
}

static void open_message(struct mail_pass *p, struct ended_message *m, const struct journal_record *x)
{
    const char *campaign = p->u->options->campaign;
    m->id = x->msg_id;
    m->deleted = x->event == MAIL_EVENT_DELETED;
    pr_store_le(m->token.bytes, x->msg_id, 8);
    pr_store_le(m->token.bytes + 8, (uint64_t)p->replay.shard << 32 | (uint64_t)x->group << 16 | x->index, 8);
    if (p->replay.fsm == NULL || pr_qread_message(pr_fsm_stage(p->replay.fsm), m->id, &m->arena, &m->stored) != 0)
        m->stored =
            (struct qread_msg){.envelope = pr_arena_dup(&m->arena, sched_lost_group(&p->replay.lost, x).envelope)};
    m->wanted = m->stored.envelope.len > 0 &&
                sched_lost_envelope(&p->u->erased, m->id, m->stored.envelope, &m->arena, &m->envelope) &&
                sched_undo_includes(p->u, m->envelope.tenant) &&
                (campaign[0] == '\0' || pr_slice_eq_str(m->envelope.campaign, campaign));
    if (m->wanted && x->event != MAIL_EVENT_EXPIRED && m->stored.expiry_ms > pr_clock_now().wall.ms)
        m->chunks = read_chunks(p, m);
}

static void open_group(struct mail_pass *p, struct ended_message *m, const struct journal_record *x)
{
    struct pr_qread_group stored;
    struct ended_group g = {.index = x->group};
    if (p->replay.fsm == NULL ||
        pr_qread_group(pr_fsm_stage(p->replay.fsm), m->id, x->group, &m->arena, &stored) != 0) {
        stored =
            (struct pr_qread_group){.encoded = pr_arena_dup(&m->arena, sched_lost_group(&p->replay.lost, x).bytes)};
        m->chunks = NULL;
    }
    if (pr_wire_group_decode(stored.encoded, &m->arena, &g.all) != 0)
        g.all.n_rcpts = 0;
    g.routing_key = stored.domain;
    g.ended = (struct mail_group){g.all.domain, pr_arena_alloc(&m->arena, g.all.n_rcpts * sizeof *g.all.rcpts), 0};
    PR_ARRAY_GROW(m->groups, m->n_groups, m->cap, 4);
    m->groups[m->n_groups++] = g;
}

static int list_lost(struct mail_pass *p, const struct ended_message *m)
{
    struct pr_buf lines = {0};
    for (size_t g = 0; g < m->n_groups; g++)
        for (size_t i = 0; i < m->groups[g].ended.n_rcpts; i++, p->u->lost++)
            sched_lost_line(p->replay.shard, m->id, &m->envelope, m->groups[g].ended.rcpts[i].address, &lines);
    const int err = pr_file_write(p->u->lost_fd, pr_buf_slice(&lines));
    pr_buf_fini(&lines);
    return err == 0 ? 0 : PR_EIO;
}

static int write_message(struct undo *u, struct cmd_enqueue e, const struct pr_slice *chunks, uint32_t n_chunks)
{
    u->found++;
    if (n_chunks <= 1) {
        e.body = chunks[0];
        return sched_undo_write(u, (struct cmd){CMD_ENQUEUE, .enqueue = e});
    }
    for (e.body_id = 1; e.n_chunks < n_chunks; e.n_chunks++) {
        PR_TRY(
            sched_undo_write(u, (struct cmd){CMD_PART, .part = {e.body_id, e.n_chunks, .bytes = chunks[e.n_chunks]}}));
        PR_TRY(sched_undo_flush(u));
    }
    PR_TRY(sched_undo_write(u, (struct cmd){CMD_ENQUEUE, .enqueue = e}));
    return sched_undo_flush(u); /* before the next upload begins */
}

/* The deletion has freed a reader for the next `campaign send`. Whichever comes first, that or the undo, gives the
 * reader the one copy. The token must outlast the message, or it would not recognise a repeated undo; one of 0.6.0 may
 * not. */
static void use_readers_token(const struct qread_msg *s, struct cmd_enqueue *e)
{
    bool outlasts = pr_slice_starts(s->reader_key, pr_row_prefix(ROW_READER)) ||
                    s->expiry_ms - s->received_ms <= WIRE_KEY_READER_MS;
    if (s->reader_key.len < sizeof e->token.bytes || !outlasts)
        return;
    memcpy(e->token.bytes, s->reader_key.ptr + s->reader_key.len - sizeof e->token.bytes, sizeof e->token.bytes);
    e->lasting = false;
    e->key_life = WIRE_KEY_READER;
    e->request = WIRE_KEY_READER_REQUEST;
    e->request_row = true;
}

static int enqueue(struct undo *u, struct ended_message *m)
{
    const struct qread_msg *s = &m->stored;
    struct cmd_enqueue e = {.msg_id = WRITE_ON_HOLD,
                            .token = m->token,
                            .lasting = true,
                            .states_kind = true,
                            .received_ms = s->received_ms,
                            .expiry_ms = s->expiry_ms,
                            .check_ms = s->check_ms,
                            .class_ = s->class_,
                            .tenant = s->tenant,
                            .pool = s->pool,
                            .envelope = s->envelope,
                            .size_bytes = s->size_bytes,
                            .groups = pr_arena_alloc(&m->arena, m->n_groups * sizeof *e.groups)};
    for (const struct ended_group *g = m->groups; g < m->groups + m->n_groups; g++) {
        struct pr_buf encoded = {0};
        if (g->ended.n_rcpts == 0)
            continue;
        pr_wire_group_encode(&g->ended, &encoded);
        e.groups[e.n_groups++] = (struct cmd_group){g->routing_key, pr_arena_take(&m->arena, &encoded),
                                                    .n_rcpts = (uint32_t)g->ended.n_rcpts};
    }
    if (m->deleted)
        use_readers_token(s, &e);
    u->held_before += e.n_groups > 0 && s->held;
    return e.n_groups == 0 ? 0 : write_message(u, e, m->chunks, s->n_chunks);
}

static int close_message(struct mail_pass *p)
{
    const int rc = p->message.chunks == NULL ? list_lost(p, &p->message) : enqueue(p->u, &p->message);
    forget(&p->message);
    return rc;
}

static int on_record(struct replay *r, const struct journal_record *x, uint64_t time_ms)
{
    struct mail_pass *p = pr_container_of(r, struct mail_pass, replay);
    struct ended_message *m = &p->message;
    if (x->msg_id != m->id || time_ms != m->ended_ms)
        PR_TRY(close_message(p));
    if (x->type == JOURNAL_COMMAND && r->fsm != NULL && time_ms >= p->since_ms)
        PR_TRY(sched_undo_readers(p->u, pr_fsm_stage(r->fsm), x->bytes, time_ms));
    if (x->type == JOURNAL_ACCEPTED) /* requeued or redirected: other recipients have taken their place */
        forget(m);
    if (x->type != JOURNAL_FINISHED || x->event == MAIL_EVENT_DELIVERED || time_ms < p->since_ms)
        return 0;
    m->ended_ms = time_ms;
    if (m->id == 0)
        open_message(p, m, x);
    if (!m->wanted)
        return 0;
    if (m->n_groups == 0 || m->groups[m->n_groups - 1].index != x->group)
        open_group(p, m, x);
    struct ended_group *g = &m->groups[m->n_groups - 1];
    if (PR_MAX((size_t)x->index, g->ended.n_rcpts) < g->all.n_rcpts &&
        !sched_lost_is_erased(&p->u->erased, &g->all.rcpts[x->index]))
        g->ended.rcpts[g->ended.n_rcpts++] = g->all.rcpts[x->index];
    return 0;
}

static bool is_later(struct replay *r, uint64_t number, const struct journal_row *row)
{
    (void)number;
    return row->time_ms > pr_container_of(r, struct mail_pass, replay)->until_ms;
}

static int run(struct mail_pass *p)
{
    PR_TRY(sched_replay_begin(&p->replay));
    PR_TRY(sched_stored_replay(&p->u->journal, &p->replay, p->u->error));
    PR_TRY(close_message(p));
    return sched_undo_flush(p->u);
}

int sched_undo_mail(struct undo *u, const struct replay *p, uint64_t since_ms, uint64_t until_ms)
{
    struct mail_pass pass = {*p, u, .since_ms = since_ms, .until_ms = until_ms};
    pass.replay.skips = is_later;
    pass.replay.observe = on_record;
    u->writes_to = p->shard;
    const int rc = run(&pass);
    forget(&pass.message);
    pr_content_reader_fini(&pass.reader);
    sched_replay_fini(&pass.replay);
    return rc;
}
