#include "scheduler/journal/lost_mail.h"

#include "common/base/alloc.h"
#include "common/base/endian.h"
#include "common/base/json.h"
#include "common/mail/sender_data.h"
#include "common/sys/file.h"
#include "common/wire/messages.h"
#include "common/wire/texts.h"
#include "scheduler/events/event_json.h"

enum { WRITE_BYTES = 1 << 20 };

struct lost_group {
    struct pr_list link;
    uint64_t msg_id;
    uint16_t group, n, left;
    struct pr_slice envelope, encoded;
    char ended[]; /* one for each recipient; then the bytes of the two slices */
};

struct place {
    char bytes[10];
};

static struct pr_slice key_of(uint64_t msg_id, uint16_t group, struct place *p)
{
    pr_store_le(p->bytes, msg_id, 8);
    pr_store_le(p->bytes + 8, group, 2);
    return pr_slice(p->bytes, sizeof p->bytes);
}

static void forget(struct lost_mail *l, struct lost_group *g)
{
    (void)pr_map_del_str(&l->by_place, key_of(g->msg_id, g->group, &(struct place){0}));
    pr_list_remove(&g->link);
    pr_free(g);
}

void sched_lost_init(struct lost_mail *l)
{
    pr_map_init(&l->by_place, 0);
    pr_list_init(&l->in_order);
}

void sched_lost_fini(struct lost_mail *l) { pr_map_fini_all(&l->by_place); }

static struct pr_slice copy_to(char *at, struct pr_slice text)
{
    if (text.len > 0)
        memcpy(at, text.ptr, text.len);
    return pr_slice(at, text.len);
}

void sched_lost_accepted(struct lost_mail *l, const struct journal_record *r)
{
    struct place place;
    struct pr_slice key = key_of(r->msg_id, r->group, &place);
    if (pr_map_get_str(&l->by_place, key) != NULL)
        return;
    struct lost_group *g = pr_calloc(1, sizeof *g + r->index + r->envelope.len + r->bytes.len);
    g->msg_id = r->msg_id;
    g->group = r->group;
    g->n = g->left = r->index;
    g->envelope = copy_to(g->ended + g->n, r->envelope);
    g->encoded = copy_to(g->ended + g->n + r->envelope.len, r->bytes);
    (void)pr_map_put_str(&l->by_place, key, g);
    pr_list_push_back(&l->in_order, &g->link);
}

void sched_lost_finished(struct lost_mail *l, const struct journal_record *r)
{
    struct lost_group *g = pr_map_get_str(&l->by_place, key_of(r->msg_id, r->group, &(struct place){0}));
    if (g == NULL || r->index >= g->n || g->ended[r->index] != 0)
        return;
    g->ended[r->index] = 1;
    if (--g->left == 0)
        forget(l, g);
}

struct journal_record sched_lost_group(const struct lost_mail *l, const struct journal_record *r)
{
    const struct lost_group *g = pr_map_get_str(&l->by_place, key_of(r->msg_id, r->group, &(struct place){0}));
    return g == NULL ? (struct journal_record){0}
                     : (struct journal_record){.envelope = g->envelope, .bytes = g->encoded};
}

void sched_lost_line(uint32_t shard, uint64_t msg_id, const struct mail_envelope *v, struct pr_slice recipient,
                     struct pr_buf *out)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(shard, msg_id, id);
    pr_json(out, J_OPEN_OBJECT(NULL), J_STR("id", id));
    size_t begin = pr_json_begin_string(out, "received");
    sched_event_time(msg_id >> CMD_ID_TIME_SHIFT, out);
    pr_json_end_string(out, begin);
    pr_json(out, J_SLICE("tenant", v->tenant), J_SLICE("sender", v->sender), J_SLICE("recipient", recipient),
            J_SLICE_IF("campaign", v->campaign), J_SLICE_IF("message_id", v->message_id),
            J_SLICE_IF("envid", v->envid));
    pr_mail_sender_data_json(&v->data, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

bool sched_lost_is_erased(struct match *erased, const struct mail_rcpt *to)
{
    return sched_match_is(erased, to->address) || sched_match_mentions(erased, to->orcpt);
}

bool sched_lost_envelope(struct match *erased, uint64_t msg_id, struct pr_slice envelope, struct pr_arena *arena,
                         struct mail_envelope *ret)
{
    (void)sched_match_begin(
        erased, (struct match_record){.tenant = sched_envelope_tenant(envelope), .at_ms = msg_id >> CMD_ID_TIME_SHIFT});
    if (sched_match_is_deleted(erased) ||
        (pr_wire_envelope_decode(envelope, arena, ret) == 0 && sched_match_is(erased, ret->sender)))
        return false;
    pr_wire_envelope_texts(envelope, sched_match_mask_field, erased);
    if (pr_wire_envelope_decode(envelope, arena, ret) != 0)
        *ret = (struct mail_envelope){0};
    return true;
}

/* What cannot be decoded is listed without names. */
static uint64_t write_group(struct lost_group *g, uint32_t shard, struct match *erased, struct pr_arena *arena,
                            struct pr_buf *out)
{
    static const struct mail_rcpt unknown;
    struct mail_envelope envelope;
    struct mail_group names;
    uint64_t n = 0;
    if (!sched_lost_envelope(erased, g->msg_id, g->envelope, arena, &envelope))
        return 0;
    if (pr_wire_group_decode(g->encoded, arena, &names) != 0)
        names = (struct mail_group){0};
    for (size_t i = 0; i < g->n; i++) {
        const struct mail_rcpt *to = i < names.n_rcpts ? &names.rcpts[i] : &unknown;
        if (g->ended[i] != 0 || sched_lost_is_erased(erased, to))
            continue;
        sched_lost_line(shard, g->msg_id, &envelope, to->address, out);
        n++;
    }
    return n;
}

bool sched_lost_next(struct lost_mail *l, uint32_t shard, struct match *erased, struct pr_buf *out, uint64_t *count)
{
    struct pr_arena arena = {0};
    if (pr_list_empty(&l->in_order))
        return false;
    struct lost_group *g = pr_list_entry(l->in_order.next, struct lost_group, link);
    *count += write_group(g, shard, erased, &arena, out);
    pr_arena_fini(&arena);
    forget(l, g);
    return true;
}

int sched_lost_write(struct lost_mail *l, uint32_t shard, struct match *erased, int fd, uint64_t *count)
{
    struct pr_buf lines = {0};
    int err = 0;
    for (bool more = true; more && err == 0;) {
        more = sched_lost_next(l, shard, erased, &lines, count);
        if (more && lines.len < WRITE_BYTES)
            continue;
        err = pr_file_write(fd, pr_buf_slice(&lines));
        pr_buf_clear(&lines);
    }
    pr_buf_fini(&lines);
    return err;
}

static bool add_order(void *erased, const struct pr_row *row)
{
    if (!row->malformed && (row->erasure.flags & ERASURE_DRY_RUN) == 0)
        (void)sched_match_add(erased, row, 0);
    return true;
}

int sched_lost_read_erasures(struct stage *zero, struct match *out)
{
    struct pr_row key = {.kind = ROW_HASH_KEY};
    out->key = pr_row_read(zero, &key, &out->arena) == 0 ? key.bytes : PR_SLICE_LIT("");
    return pr_rows_each(zero, ROW_ERASURE, "", add_order, out);
}
