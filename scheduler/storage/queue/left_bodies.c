#include "scheduler/storage/queue/left_bodies.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/store/keyspace.h"
#include "scheduler/storage/store/left.h"

static bool has_key(uint64_t body_id, uint32_t chunk, struct pr_slice key)
{
    struct key k = pr_key_body(body_id, chunk);
    return pr_slice_eq(key_slice(&k), key);
}

/* The body that this command stores under the key. False: it stores none there. */
static bool body_of(const struct cmd *c, struct pr_slice key, struct pr_slice *ret)
{
    const struct cmd_enqueue *e = c->type == CMD_ENQUEUE  ? &c->enqueue
                                  : c->type == CMD_RESULT ? c->result.bounce
                                  : c->type == CMD_REPORT ? c->report.dsn
                                                          : NULL;
    if (e != NULL && e->body.len > 0 && has_key(e->msg_id, 0, key)) {
        *ret = e->body;
        return true;
    }
    if (c->type == CMD_DICTIONARY && has_key(c->dictionary.body_id, 0, key)) {
        *ret = c->dictionary.packed;
        return true;
    }
    if (c->type != CMD_PART || !has_key(c->part.body_id, c->part.seq, key))
        return false;
    *ret = c->part.bytes;
    return true;
}

static int find(struct pr_slice entry, struct pr_slice key, struct pr_slice *ret)
{
    struct cmd_reader reader;
    struct pr_arena arena = {0};
    bool more = true, found = false;
    int err = pr_cmd_reader_init(&reader, entry);
    while (err == 0 && more && !found) {
        struct cmd c;
        err = pr_cmd_reader_next(&reader, &arena, &c, &more);
        found = err == 0 && more && body_of(&c, key, ret);
    }
    pr_arena_fini(&arena);
    return found ? 0 : PR_ENOTFOUND;
}

int pr_left_bodies_read(struct stage *s, left_entry_fn entry_at, void *data, uint64_t *ret_index)
{
    const struct left_list *l = pr_stage_missing(s);
    struct pr_slice *bodies = pr_calloc(l->n, sizeof *bodies);
    int err = 0;
    for (size_t i = 0; err == 0 && i < l->n; i++) {
        *ret_index = l->items[i].index;
        err = find(entry_at(data, l->items[i].index), left_key(&l->items[i]), &bodies[i]);
    }
    if (err == 0) {
        pr_stage_lock(s);
        pr_stage_give_back(s, bodies);
        pr_stage_unlock(s);
    }
    pr_free(bodies);
    return err;
}
