/* fsm_events.c - writes the event log (event_rows.h) and the balances of tenants, in the entry that causes the events; EVENTS and HEARD. */
#include "common/base/endian.h"
#include "scheduler/storage/queue/apply/fsm_campaigns.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"
#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/balance_pages.h"
#include "scheduler/storage/queue/event_rows.h"

enum { ROW_BYTES = 64 * 1024 /* a row takes no further block */ };

int pr_fsm_events_load(struct fsm *f)
{
    struct key k = pr_key_events();
    struct pr_slice row;
    pr_event_writers_init(&f->log.writers);
    f->log.head = (struct event_head){.first = 1, .next = 1};
    int err = pr_stage_get(f->stage, KV_META, key_slice(&k), &row);
    return err == PR_ENOTFOUND ? 0 : err != 0 ? err : pr_event_head_decode(row, &f->log.head);
}

void pr_fsm_events_fini(struct fsm *f)
{
    pr_buf_fini(&f->log.row);
    pr_buf_fini(&f->log.account);
    pr_buf_fini(&f->log.record);
    pr_event_writers_fini(&f->log.writers);
}

static bool is_logged(const struct fsm *f, const struct fsm_msg *m) { return f->log.head.on && pr_mail_kind(m->rec.kind)->has_events; }

/* ---- balances ---- */

static void close_account(struct fsm *f)
{
    struct event_log *l = &f->log;
    if (l->account.len == 0)
        return;
    pr_event_balance_encode(&l->balance, &l->record);
    pr_stage_put(f->stage, KV_META, pr_buf_slice(&l->account), pr_buf_slice(&l->record));
    pr_buf_clear(&l->account);
}

/* The row of the tenant stays open for the next message, which mostly has the same. */
static struct event_balance *open_account(struct fsm *f, struct pr_slice tenant)
{
    struct event_log *l = &f->log;
    struct pr_slice row;
    if (l->account.len > 0 && pr_slice_eq(pr_key_balance_tenant(pr_buf_slice(&l->account)), tenant))
        return &l->balance;
    close_account(f);
    pr_key_balance(tenant, &l->account);
    /* meta is in memory, so the read cannot fail; a damaged row shows as a difference. */
    if (pr_stage_get(f->stage, KV_META, pr_buf_slice(&l->account), &row) != 0 || pr_event_balance_decode(row, &l->balance) != 0)
        l->balance = (struct event_balance){0};
    return &l->balance;
}

/* NULL: the message is older than the log. */
static struct event_balance *balance_of(struct fsm *f, const struct fsm_msg *m)
{
    return m->id <= f->log.head.since_id ? NULL : open_account(f, pr_mail_tenant_of(m->rec.tenant));
}

/* The totals stay as they are, and the name keeps only what still waits. */
static void move_to_deleted(struct fsm *f, struct pr_slice tenant)
{
    const struct event_balance old = *open_account(f, tenant);
    f->log.balance = (struct event_balance){.accepted = old.waiting, .waiting = old.waiting};
    close_account(f); /* only a row that exists can be removed */
    pr_key_balance(tenant, &f->name);
    if (old.waiting == 0)
        pr_stage_remove(f->stage, KV_META, pr_buf_slice(&f->name));
    if (old.accepted == old.waiting)
        return;
    struct event_balance *sum = open_account(f, PR_SLICE_LIT(BALANCE_OF_DELETED));
    sum->accepted += old.accepted - old.waiting;
    sum->delivered += old.delivered;
    sum->bounced += old.bounced;
    sum->expired += old.expired;
    sum->deleted += old.deleted;
}

void pr_fsm_count_waiting(struct fsm *f, const struct fsm_msg *m, int64_t more)
{
    pr_fsm_campaigns_waiting(f->campaigns, m, more);
    struct event_balance *b = more != 0 && is_logged(f, m) ? balance_of(f, m) : NULL;
    if (b != NULL)
        b->waiting += (uint64_t)more;
}

static void count_event(struct fsm *f, const struct fsm_msg *m, enum mail_event kind)
{
    struct event_balance *b = balance_of(f, m);
    if (b == NULL)
        return;
    b->accepted += kind == MAIL_EVENT_ACCEPTED;
    b->delivered += kind == MAIL_EVENT_DELIVERED;
    b->bounced += kind == MAIL_EVENT_BOUNCED;
    b->expired += kind == MAIL_EVENT_EXPIRED;
    b->deleted += kind == MAIL_EVENT_DELETED;
}

static int forget_balances(struct fsm *f)
{
    int err = 0;
    close_account(f);
    pr_key_balance(PR_SLICE_LIT(""), &f->name);
    struct pr_slice prefix = pr_buf_slice(&f->name);
    for (bool found = true; found && err == 0;) {
        struct stage_iter *it = pr_stage_iter_new(f->stage, KV_META, prefix, PR_SLICE_LIT(""));
        found = pr_stage_iter_valid(it) && pr_slice_starts(pr_stage_iter_key(it), prefix);
        struct pr_slice key = found ? pr_arena_dup(&f->arena, pr_stage_iter_key(it)) : prefix;
        err = pr_stage_iter_error(it);
        pr_stage_iter_free(it);
        if (found)
            pr_stage_remove(f->stage, KV_META, key);
    }
    return err;
}

/* ---- rows ---- */

static uint64_t end_offset(const struct event_log *l) { return l->head.written + l->row.len; }

static void close_block(struct event_log *l)
{
    if (l->block_events == 0)
        return;
    char *at = l->row.ptr + l->block_at;
    pr_store_le(at + 1, l->block_kinds, 2);
    pr_store_le(at + 3, l->block_events, 4);
    pr_store_le(at + 7, l->row.len - l->block_at - EVENT_BLOCK_HEAD, 4);
    l->block_events = l->block_kinds = 0;
}

static void close_row(struct fsm *f)
{
    struct event_log *l = &f->log;
    if (l->row.len == 0)
        return;
    close_block(l);
    struct key k = pr_key_event(l->head.next - 1);
    pr_stage_insert(f->stage, KV_EVENT, key_slice(&k), pr_buf_slice(&l->row));
    l->head.written += l->row.len;
    l->changed = true;
    l->msg_id = 0;
    pr_buf_clear(&l->row);
}

static void make_room(struct fsm *f)
{
    struct event_log *l = &f->log;
    close_block(l);
    if (l->row.len >= ROW_BYTES)
        close_row(f);
    if (l->row.len > 0)
        return;
    pr_buf_u8(&l->row, EVENT_ROW_VERSION);
    pr_buf_le64(&l->row, l->head.next);
    pr_buf_le64(&l->row, f->counters.dedup_ms);
    pr_buf_le64(&l->row, l->head.written);
}

static void open_block(struct event_log *l, enum event_form form)
{
    l->block_at = l->row.len;
    memset(pr_buf_reserve(&l->row, EVENT_BLOCK_HEAD), 0, EVENT_BLOCK_HEAD);
    l->row.ptr[l->row.len] = (char)form;
    l->row.len += EVENT_BLOCK_HEAD;
}

static void number(struct event_log *l, enum mail_event kind)
{
    l->block_kinds |= pr_event_block_kinds(1U << kind);
    l->block_events++;
    l->head.next++;
}

static void open_group(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, const struct cmd_result *of)
{
    static const struct cmd_result none;
    struct event_log *l = &f->log;
    make_room(f);
    /* REPLACE gives a message another envelope within one command. */
    bool same = l->msg_id == m->id && pr_slice_eq(pr_slice(l->row.ptr + l->envelope_at, l->envelope_len), m->rec.envelope);
    open_block(l, same ? EVENT_OF_SAME : EVENT_OF_GROUP);
    pr_buf_le64(&l->row, m->id);
    pr_buf_le16(&l->row, g->index);
    pr_buf_le32(&l->row, g->rec.attempt + (of != NULL));
    pr_buf_le64(&l->row, m->rec.received_ms);
    if (!same) {
        pr_buf_len32(&l->row, m->rec.envelope);
        l->envelope_len = m->rec.envelope.len;
        l->envelope_at = l->row.len - l->envelope_len;
    }
    pr_buf_len32(&l->row, g->rec.encoded);
    of = of == NULL ? &none : of;
    pr_buf_len16(&l->row, of->source);
    pr_buf_len16(&l->row, of->local);
    pr_buf_len16(&l->row, of->tls);
    pr_buf_u8(&l->row, of->stage);
    l->msg_id = m->id;
    l->group = g->index;
    l->command = f->command;
}

void pr_fsm_event(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, const struct fsm_event *e)
{
    static const struct qread_rcpt silence;
    struct event_log *l = &f->log;
    pr_fsm_journal_event(f, m, g, e);
    if (e->kind == MAIL_EVENT_DELIVERED)
        pr_fsm_campaigns_delivered(f->campaigns, m);
    if (!is_logged(f, m))
        return;
    count_event(f, m, e->kind);
    if (f->replaying)
        return;
    const struct qread_rcpt *said = e->said == NULL ? &silence : e->said;
    uint64_t from = end_offset(l);
    if (l->block_events == 0 || l->msg_id != m->id || l->group != g->index || l->command != f->command)
        open_group(f, m, g, e->of);
    pr_buf_u8(&l->row, e->kind);
    pr_buf_le16(&l->row, (uint16_t)e->index);
    pr_buf_le16(&l->row, said->code);
    pr_buf_len16(&l->row, said->enhanced);
    pr_buf_len16(&l->row, said->diagnostic);
    pr_buf_len16(&l->row, said->remote);
    number(l, e->kind);
    pr_event_writers_note(&l->writers, pr_mail_tenant_of(m->rec.tenant), from, end_offset(l), f->now.ms);
}

void pr_fsm_event_of_pending(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, enum mail_event kind, const char *why)
{
    const struct qread_rcpt said = {.diagnostic = pr_slice_str(why)};
    for (uint32_t i = 0; (is_logged(f, m) || f->journal.head.on) && i < g->rec.n_rcpts; i++)
        if (g->rec.rcpts == NULL || g->rec.rcpts[i].status == MAIL_RCPT_PENDING)
            pr_fsm_event(f, m, g, &(struct fsm_event){.kind = kind, .index = i, .said = &said});
}

void pr_fsm_events_end(struct fsm *f)
{
    struct event_log *l = &f->log;
    close_row(f);
    close_account(f);
    if (!l->changed)
        return;
    struct key k = pr_key_events();
    pr_event_head_encode(&l->head, &l->record);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&l->record));
    l->changed = false;
}

/* ---- commands ---- */

static void answer(struct fsm *f, enum cmd_type type, enum fsm_status status)
{
    pr_fsm_emit(f, FSM_ADMIN_DONE, status)->admin.type = type;
}

static void drop_rows(struct fsm *f, const struct cmd_events *c)
{
    struct event_head *h = &f->log.head;
    close_row(f);
    if (c->first <= h->first || c->first > h->next)
        return;
    struct key from = pr_key_event(0), to = pr_key_event(c->first);
    pr_stage_remove_range(f->stage, KV_EVENT, key_slice(&from), key_slice(&to));
    h->first = c->first;
    h->dropped = c->dropped;
}

static void jump(struct fsm *f, uint64_t to)
{
    struct event_head *h = &f->log.head;
    close_row(f);
    if (to <= h->next)
        return;
    if (h->n_jumps == EVENT_JUMPS_MAX) {
        h->jumps[1].from = h->jumps[0].from;
        memmove(h->jumps, h->jumps + 1, --h->n_jumps * sizeof *h->jumps);
    }
    h->jumps[h->n_jumps++] = (struct event_jump){h->next, to};
    h->first = h->first == h->next ? to : h->first;
    h->next = to;
}

int pr_fsm_apply_events(struct fsm *f, const struct cmd_events *c)
{
    struct event_head *h = &f->log.head;
    int err = 0;
    if (c->op == CMD_EVENTS_ON && !h->on) {
        h->since_id = f->counters.last_id;
        h->since_ms = f->counters.dedup_ms;
        err = forget_balances(f);
    }
    if (c->op == CMD_EVENTS_DROP)
        drop_rows(f, c);
    else if (c->op == CMD_EVENTS_JUMP)
        jump(f, c->first);
    else
        h->on = c->op == CMD_EVENTS_ON;
    f->log.changed = true;
    answer(f, CMD_EVENTS, FSM_OK);
    return err;
}

static void log_heard(struct fsm *f, const struct mail_heard *h)
{
    struct event_log *l = &f->log;
    uint64_t from = end_offset(l);
    make_room(f);
    open_block(l, EVENT_HEARD);
    pr_mail_heard_encode(h, &l->row);
    number(l, h->kind);
    pr_event_writers_note(&l->writers, h->tenant, from, end_offset(l), f->now.ms);
    l->msg_id = 0;
}

int pr_fsm_hear(struct fsm *f, struct pr_slice items)
{
    for (struct pr_slice rest = items; rest.len > 0;) {
        struct mail_heard h;
        int err = pr_mail_heard_next(&rest, &h);
        if (err == 0)
            err = pr_fsm_suppress(f, &h);
        if (err != 0)
            return err;
        if (h.quiet && h.kind == MAIL_EVENT_TENANT_DELETED) {
            move_to_deleted(f, h.tenant);
            pr_fsm_campaigns_forget_tenant(f->campaigns, h.tenant);
            pr_fsm_readers_forget_tenant(f, h.tenant);
        }
        if (!h.quiet && f->log.head.on && !f->replaying)
            log_heard(f, &h);
    }
    return 0;
}

int pr_fsm_apply_heard(struct fsm *f, const struct cmd_heard *c)
{
    if (!pr_fsm_take_token(f, &c->token)) {
        answer(f, CMD_HEARD, FSM_DUPLICATE);
        return 0;
    }
    PR_TRY(pr_fsm_hear(f, c->items));
    pr_fsm_journal_command(f, &(struct cmd){.type = CMD_HEARD, .heard = *c});
    answer(f, CMD_HEARD, FSM_OK);
    return 0;
}

const struct event_head *pr_fsm_events(const struct fsm *f) { return &f->log.head; }

struct event_writers *pr_fsm_event_writers(struct fsm *f) { return &f->log.writers; }
