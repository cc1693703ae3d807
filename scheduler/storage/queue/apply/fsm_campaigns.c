#include "scheduler/storage/queue/apply/fsm_campaigns.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"
#include "scheduler/storage/queue/rows.h"

enum ring { RING_OF_SINGLES, RING_OF_SEVERAL };

struct account {
    struct pr_slice name; /* in the entry's arena; empty: there is none */
    struct wire_campaign is;
    bool stored;
};

struct fsm_campaigns {
    struct fsm *f;
    uint64_t counted;
    struct account open; /* for the next message, which mostly has the same campaign */
    uint64_t msg_id;     /* a message of that campaign; or 0 */
    struct pr_buf key;
    int error;
};

struct fsm_campaigns *pr_fsm_campaigns_new(struct fsm *f)
{
    struct fsm_campaigns *c = pr_new(struct fsm_campaigns);
    c->f = f;
    return c;
}

void pr_fsm_campaigns_free(struct fsm_campaigns *c)
{
    pr_buf_fini(&c->key);
    pr_free(c);
}

/* ---- rows ---- */

static void note_error(struct fsm_campaigns *c, int error)
{
    if (c->error == 0 && error != PR_ENOTFOUND)
        c->error = error;
}

/* Empty: there is no such row. */
static struct pr_slice get(struct fsm_campaigns *c, enum pr_row_kind kind, struct pr_slice name)
{
    struct pr_slice value;
    int err = pr_stage_peek(c->f->stage, pr_row_family(kind), pr_row_key(kind, name, &c->key), &value);
    note_error(c, err);
    return err == 0 ? pr_arena_dup(&c->f->arena, value) : PR_SLICE_LIT("");
}

static uint64_t get_number(struct fsm_campaigns *c, enum pr_row_kind kind, struct pr_slice name)
{
    struct pr_slice value = get(c, kind, name);
    uint64_t number;
    return pr_get_le64(&value, &number) == 0 ? number : 0;
}

static void put(struct fsm_campaigns *c, enum pr_row_kind kind, struct pr_slice name, struct pr_slice value)
{
    pr_stage_put(c->f->stage, pr_row_family(kind), pr_row_key(kind, name, &c->key), value);
}

static void drop(struct fsm_campaigns *c, enum pr_row_kind kind, struct pr_slice name)
{
    pr_stage_remove(c->f->stage, pr_row_family(kind), pr_row_key(kind, name, &c->key));
}

static struct pr_slice text_of(struct fsm_campaigns *c, uint64_t number)
{
    struct pr_buf text = {0};
    pr_buf_le64(&text, number);
    return pr_arena_take(&c->f->arena, &text);
}

static struct account read_account(struct fsm_campaigns *c, struct pr_slice name)
{
    struct pr_slice value = get(c, ROW_CAMPAIGN, name);
    struct account a = {.name = name, .stored = value.len > 0};
    if (a.stored && pr_wire_row_decode(&pr_wire_row_campaign, value, &c->f->arena, &a.is) != 0)
        note_error(c, PR_ECORRUPT);
    return a;
}

static void write_account(struct fsm_campaigns *c, const struct account *a)
{
    if (a->is.messages > 0 || a->is.place != 0)
        put(c, ROW_CAMPAIGN, a->name, pr_wire_row_encode(&pr_wire_row_campaign, &a->is, &c->f->arena));
    else if (a->stored)
        drop(c, ROW_CAMPAIGN, a->name);
}

static void close_account(struct fsm_campaigns *c)
{
    if (c->open.name.len > 0)
        write_account(c, &c->open);
    c->open = (struct account){0};
    c->msg_id = 0;
}

/* NULL: the message has no campaign, or is not counted yet. */
static struct wire_campaign *campaign_of(struct fsm_campaigns *c, const struct fsm_msg *m)
{
    if (m->id > c->counted)
        return NULL;
    if (m->id == c->msg_id)
        return &c->open.is;
    struct pr_slice name = pr_campaign_of_message(m->rec.tenant, m->rec.envelope, &c->f->arena);
    if (name.len == 0)
        return NULL;
    if (!pr_slice_eq(name, c->open.name)) {
        close_account(c);
        c->open = read_account(c, name);
    }
    c->msg_id = m->id;
    return &c->open.is;
}

void pr_fsm_campaigns_load(struct fsm_campaigns *c)
{
    *c = (struct fsm_campaigns){.f = c->f, .key = c->key};
    c->counted = get_number(c, ROW_CAMPAIGNS_COUNTED, PR_SLICE_LIT(""));
}

int pr_fsm_campaigns_end(struct fsm_campaigns *c)
{
    close_account(c);
    return c->error;
}

/* ---- places ---- */

static void leave_place(struct fsm_campaigns *c, struct account *a)
{
    if (a->is.place != 0)
        drop(c, ROW_CAMPAIGN_PLACE, text_of(c, a->is.place));
    a->is.place = 0;
}

static void take_place(struct fsm_campaigns *c, struct account *a, enum ring ring)
{
    uint64_t turn = get_number(c, ROW_CAMPAIGN_TURN, text_of(c, ring));
    put(c, ROW_CAMPAIGN_TURN, text_of(c, ring), text_of(c, turn + 1));
    leave_place(c, a);
    a->is.place = (uint64_t)ring * CAMPAIGN_RING_PLACES + turn % CAMPAIGN_RING_PLACES + 1;
    struct pr_slice place = text_of(c, a->is.place);
    struct pr_slice holder = turn < CAMPAIGN_RING_PLACES ? PR_SLICE_LIT("") : get(c, ROW_CAMPAIGN_PLACE, place);
    if (holder.len > 0) {
        struct account displaced = read_account(c, holder);
        displaced.is.place = 0;
        write_account(c, &displaced);
    }
    put(c, ROW_CAMPAIGN_PLACE, place, a->name);
}

/* A name that may hold an address must not outlast its mail, or erasing a person would have to find it. */
static void remember(struct fsm_campaigns *c, struct account *a)
{
    if (a->is.place <= CAMPAIGN_RING_PLACES && pr_slice_find(pr_mail_campaign_of(a->name), '@') == SIZE_MAX)
        take_place(c, a, a->is.first_ms == 0 ? RING_OF_SINGLES : RING_OF_SEVERAL);
}

/* ---- counting ---- */

static void move(uint64_t *total, int64_t by)
{
    *total = by >= 0 ? *total + (uint64_t)by : *total - PR_MIN(*total, (uint64_t)-by);
}

static void accept_message(struct fsm_campaigns *c, const struct fsm_msg *m, uint64_t recipients, uint64_t start_ms)
{
    struct wire_campaign *is = &c->open.is;
    uint64_t at_ms = PR_MAX(m->id >> CMD_ID_TIME_SHIFT, (uint64_t)1);
    remember(c, &c->open);
    is->first_ms = is->first_ms == 0 ? at_ms : is->first_ms;
    is->last_ms = PR_MAX(is->last_ms, at_ms);
    is->start_ms = is->messages == 0 ? start_ms : PR_MIN(is->start_ms, start_ms);
    is->accepted += recipients;
    is->messages++;
}

void pr_fsm_campaigns_accept(struct fsm_campaigns *c, const struct fsm_msg *m, const struct cmd_enqueue *e)
{
    uint64_t recipients = 0;
    if (campaign_of(c, m) == NULL)
        return;
    for (uint32_t i = 0; i < e->n_groups; i++)
        recipients += e->groups[i].n_rcpts;
    accept_message(c, m, recipients, e->groups[0].due_ms);
}

void pr_fsm_campaigns_waiting(struct fsm_campaigns *c, const struct fsm_msg *m, int64_t more_recipients)
{
    struct wire_campaign *is = more_recipients == 0 ? NULL : campaign_of(c, m);
    if (is != NULL)
        move(&is->recipients, more_recipients);
}

void pr_fsm_campaigns_delivered(struct fsm_campaigns *c, const struct fsm_msg *m)
{
    struct wire_campaign *is = campaign_of(c, m);
    if (is != NULL)
        is->delivered++;
}

void pr_fsm_campaigns_gone(struct fsm_campaigns *c, const struct fsm_msg *m)
{
    struct wire_campaign *is = campaign_of(c, m);
    if (is != NULL)
        move(&is->messages, -1);
}

void pr_fsm_campaigns_recount(struct fsm_campaigns *c, uint64_t msg_id, bool in)
{
    struct fsm_msg m;
    struct fsm_group g;
    uint64_t pending = 0, start_ms = UINT64_MAX;
    int err = pr_fsm_load_msg(c->f, msg_id, &m);
    note_error(c, err);
    if (err != 0 || campaign_of(c, &m) == NULL)
        return;
    for (uint16_t i = 0; i < m.rec.n_groups; i++) {
        err = pr_fsm_load_group(c->f, msg_id, i, &g);
        note_error(c, err);
        if (err != 0)
            continue;
        pending += g.rec.n_pending;
        start_ms = PR_MIN(start_ms, g.rec.attempt == 0 ? g.rec.due_ms : 0);
    }
    move(&c->open.is.recipients, in ? (int64_t)pending : -(int64_t)pending);
    if (in) {
        accept_message(c, &m, pending, start_ms == UINT64_MAX ? 0 : start_ms);
    } else {
        move(&c->open.is.accepted, -(int64_t)pending);
        move(&c->open.is.messages, -1);
    }
    c->msg_id = 0;
}

/* ---- many rows ---- */

/* The keys in [from, to), in the entry's arena. An iterator would not survive the changes that follow. */
static struct pr_slice keys_between(struct fsm_campaigns *c, enum kv_cf family, struct pr_slice from,
                                    struct pr_slice to)
{
    struct pr_buf keys = {0};
    struct stage_iter *it = pr_stage_iter_new(c->f->stage, family, from, to);
    for (; pr_stage_iter_valid(it); pr_stage_iter_next(it))
        pr_buf_len16(&keys, pr_stage_iter_key(it));
    note_error(c, pr_stage_iter_error(it));
    pr_stage_iter_free(it);
    return pr_arena_take(&c->f->arena, &keys);
}

void pr_fsm_campaigns_follow(struct fsm_campaigns *c, const struct cmd_gate *row)
{
    struct pr_slice value = row->value, key;
    uint64_t last_id, msg_id;
    if (!pr_slice_eq(row->key, pr_row_prefix(ROW_CAMPAIGNS_COUNTED)) || pr_get_le64(&value, &last_id) != 0)
        return;
    if (last_id <= c->counted) { /* it was proposed before an earlier one had been applied */
        put(c, ROW_CAMPAIGNS_COUNTED, PR_SLICE_LIT(""), text_of(c, c->counted));
        return;
    }
    const struct key from = pr_key_msg(c->counted + 1), to = pr_key_msg(last_id + (last_id < UINT64_MAX));
    c->counted = last_id;
    struct pr_slice keys = keys_between(c, KV_MSG, key_slice(&from), key_slice(&to));
    while (pr_get_len16(&keys, &key) == 0 && pr_key_msg_parse(key, &msg_id) == 0)
        pr_fsm_campaigns_recount(c, msg_id, true);
}

void pr_fsm_campaigns_forget_tenant(struct fsm_campaigns *c, struct pr_slice tenant)
{
    struct pr_slice from, to, key;
    if (tenant.len == 0)
        return;
    close_account(c);
    pr_campaign_keys(tenant, &c->f->arena, &from, &to);
    struct pr_slice keys = keys_between(c, pr_row_family(ROW_CAMPAIGN), from, to);
    while (pr_get_len16(&keys, &key) == 0) {
        struct account a = read_account(c, pr_row_name(ROW_CAMPAIGN, key));
        leave_place(c, &a);
        write_account(c, &a);
    }
}
