#include "ingress/shell/spool/token_lookup.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/wire/key_owners.h"
#include "ingress/shell/spool/spool_internal.h"

enum { ANSWER_MS = 2000 };

struct question {
    struct pr_list link;
    struct token_lookup *of;
    struct upload *upload;
    pr_mono until;
    size_t n;
    struct token_entry *entries[];
};

static void on_answer(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    struct question *q = owner;
    struct token_lookup *l = q->of;
    (void)id;
    pr_list_remove(&q->link);
    pr_free(q);
    l->incomplete |= status != ING_SPOOL_OK;
    if (--l->waiting == 0)
        l->done(l->data);
}

static void add_entry(struct spool *sp, struct token_lookup *l, struct question **slot, struct token_entry *e)
{
    static const struct spool_owner ops = {.committed = on_answer};
    struct question *q = *slot;
    if (q == NULL) {
        q = *slot = pr_calloc(1, sizeof *q + l->n * sizeof q->entries[0]);
        q->of = l;
        q->until = pr_mono_add(pr_clock_now().mono, ANSWER_MS);
        q->upload = ing_upload_open(sp, q, 0);
        q->upload->meta.looks_up = true;
        ing_upload_own(q->upload, &ops);
        pr_list_init(&q->link);
    }
    q->entries[q->n++] = e;
    pr_buf_append(&q->upload->meta.bytes, e->token.bytes, sizeof e->token.bytes);
}

/* A campaign that is run again and again keeps its readers for any time. */
static bool have_keys_moved(const struct wire_key_owners *k, enum wire_key_life life)
{
    bool lately =
        life == WIRE_KEY_READER ? k->until_ms != 0 : pr_clock_now().wall.ms < k->until_ms + WIRE_KEY_MAILING_MS;
    return life != WIRE_KEY_BRIEF && (!pr_bits_equal(&k->now, &k->before) || lately);
}

/* New mailings must not wait for a lost shard whose keys the others have taken over. A mailing counts as new if the
 * others know nothing of it. */
static void ask_shard(struct spool *sp, struct question *q, uint32_t shard)
{
    struct token_lookup *l = q->of;
    if (!ing_book_is_lost(&sp->book, shard, pr_clock_now().mono)) {
        l->waiting++;
        pr_list_push_back(&sp->token_questions, &q->link);
        ing_upload_tell(q->upload, shard);
        return;
    }
    l->skipped_lost = true;
    l->incomplete |=
        sp->book.shards.views[shard].closed || pr_wire_key_owners_need(&sp->layout.key_owners, sp->n_homes, shard);
    ing_upload_abort(q->upload);
    pr_free(q);
}

bool ing_token_lookup_begin(struct spool *sp, struct token_lookup *l)
{
    struct question *questions[ING_SHARDS_MAX] = {NULL};
    l->incomplete = sp->n_homes == 0;
    if (l->incomplete)
        return false;
    l->moved = have_keys_moved(&sp->layout.key_owners, l->life);
    for (struct token_entry *e = l->entries; e < l->entries + l->n; e++) {
        const struct wire_key_route r = pr_wire_key_route(&sp->layout.key_owners, sp->n_homes, &e->token);
        for (uint32_t s = 0; e->wanted && s < sp->book.shards.n; s++)
            if (s == r.owner || s == r.former || (l->moved && !pr_bits_has(&sp->layout.sealed, s)))
                add_entry(sp, l, &questions[s], e);
    }
    for (uint32_t s = 0; s < sp->book.shards.n; s++)
        if (questions[s] != NULL)
            ask_shard(sp, questions[s], s);
    return l->waiting > 0;
}

void ing_token_lookup_fill(const struct upload *u, struct wire_enqueue_item *ret)
{
    const struct question *q = u->owner;
    *ret = (struct wire_enqueue_item){.token = u->token,
                                      .only_asks = true,
                                      .key_life = q->of->life,
                                      .tenant = q->of->tenant,
                                      .campaign = q->of->campaign,
                                      .tokens = pr_buf_slice(&u->meta.bytes)};
}

void ing_token_lookup_hear(const struct upload *u, const struct wire_enqueue_ack_item *ack)
{
    const struct question *q = u->owner;
    struct pr_slice found = ack->found;
    uint32_t index;
    uint64_t msg_id, request;
    q->of->uncertain |= ack->uncertain;
    while (pr_get_le32(&found, &index) == 0 && index < q->n && pr_get_le64(&found, &msg_id) == 0 &&
           pr_get_le64(&found, &request) == 0) {
        pr_wire_queue_id_format(u->item.shard, msg_id, q->entries[index]->id);
        q->entries[index]->request = request;
        q->of->incomplete |= q->of->skipped_lost;
    }
}

void ing_token_lookups_tick(struct spool *sp, pr_mono now)
{
    struct pr_list *it, *next;
    pr_list_foreach (it, next, &sp->token_questions) {
        const struct question *q = pr_list_entry(it, struct question, link);
        if (now.ms >= q->until.ms)
            ing_upload_finish(q->upload, ING_SPOOL_UNKNOWN, 0);
    }
}
