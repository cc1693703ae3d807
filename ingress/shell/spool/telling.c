#include "ingress/shell/spool/telling.h"

#include "common/base/alloc.h"
#include "common/wire/cluster.h"
#include "ingress/shell/spool/spool_internal.h"

struct telling {
    struct spool *spool;
    struct pr_list parts; /* those without an answer */
    uint64_t name;
    enum ing_spool_status status;
    void (*done)(void *data, enum ing_spool_status status);
    void *data;
};

struct telling_part {
    struct pr_list link;
    struct telling *of;
    struct upload *upload;
    uint32_t shard; /* as asked for */
};

struct telling *ing_telling_new(struct spool *sp, void (*done)(void *data, enum ing_spool_status status), void *data)
{
    struct telling *t = pr_new(struct telling);
    *t = (struct telling){.spool = sp, .status = ING_SPOOL_OK, .done = done, .data = data};
    pr_list_init(&t->parts);
    return t;
}

static void on_committed(void *owner, enum ing_spool_status status, struct pr_slice id)
{
    struct telling_part *p = owner;
    struct telling *t = p->of;
    (void)id;
    pr_list_remove(&p->link);
    pr_free(p);
    if (t->status == ING_SPOOL_OK) /* a sender who is told to try again loses no unsubscribe or bounce */
        t->status = status == ING_SPOOL_INVALID ? ING_SPOOL_UNAVAILABLE : status;
    if (pr_list_empty(&t->parts))
        t->done(t->data, t->status);
}

void ing_telling_name(struct telling *t, uint64_t name) { t->name = name; }

static void name_part(struct telling *t, struct upload *u)
{
    const uint64_t words[] = {pr_hash_u64(t->name), t->name};
    struct wire_token token;
    memcpy(token.bytes, words, sizeof token.bytes);
    t->name++;
    if (ing_upload_bind(u, &token, 0, WIRE_KEY_BRIEF))
        u->item.keyed = false; /* the token does not choose the shard */
}

static struct upload *open_part(struct telling *t, uint32_t shard)
{
    static const struct spool_owner ops = {.committed = on_committed};
    struct telling_part *p = pr_new(struct telling_part);
    p->of = t;
    p->shard = shard;
    pr_list_init(&p->link);
    pr_list_push_back(&t->parts, &p->link);
    p->upload = ing_upload_open(t->spool, p, 0);
    ing_upload_own(p->upload, &ops);
    if (t->name != 0)
        name_part(t, p->upload);
    return p->upload;
}

bool ing_telling_add(struct telling *t, uint32_t shard, const struct mail_heard *h)
{
    struct mail_heard for_heir = *h;
    if (shard >= t->spool->book.shards.n)
        return false;
    struct upload *u = open_part(t, shard);
    if (pr_bits_has(&t->spool->layout.sealed, shard)) {
        for_heir.former_shard = (uint8_t)shard;
        for_heir.look_up = false;
        h = &for_heir;
        shard = pr_wire_heir(shard, t->spool->n_homes);
    }
    pr_mail_heard_encode(h, &u->meta.bytes);
    ing_upload_tell(u, shard);
    return true;
}

enum ing_shard_ear ing_telling_ear(struct spool *sp, uint32_t shard)
{
    if (sp->n_homes > 0 && (shard >= sp->book.shards.n || pr_bits_has(&sp->layout.sealed, shard)))
        return ING_SHARD_GONE;
    return sp->n_homes > 0 && !sp->closing && ing_spool_leader(sp, shard) != NULL ? ING_SHARD_LISTENS : ING_SHARD_SILENT;
}

void ing_telling_add_items(struct telling *t, uint32_t shard, struct pr_slice items)
{
    struct upload *u = open_part(t, shard);
    pr_buf_add(&u->meta.bytes, items);
    ing_upload_tell(u, shard);
}

bool ing_telling_add_listed(struct telling *t, uint32_t shard, const struct mail_heard *h)
{
    struct mail_heard event = *h, entry = *h;
    if (shard == 0)
        return ing_telling_add(t, 0, h);
    event.elsewhere = true;
    entry.msg_id = entry.group = entry.index = 0;
    entry.look_up = false;
    entry.quiet = ing_telling_add(t, shard, &event);
    return ing_telling_add(t, 0, &entry);
}

bool ing_telling_waits_for(const struct telling *t, uint32_t shard)
{
    for (const struct pr_list *it = t->parts.next; it != &t->parts; it = it->next)
        if (pr_list_entry(it, const struct telling_part, link)->shard == shard)
            return true;
    return false;
}

void ing_telling_free(struct telling *t)
{
    if (t == NULL)
        return;
    for (struct pr_list *it; (it = pr_list_pop_front(&t->parts)) != NULL;) {
        struct telling_part *p = pr_list_entry(it, struct telling_part, link);
        ing_upload_abort(p->upload);
        pr_free(p);
    }
    pr_free(t);
}
