#include "scheduler/journal/stored.h"

#include "common/backup/catalog.h"

enum { AT_ONCE = 64 };

static int decode(struct storage_object *o, struct segment *ret, struct pr_buf *reterr)
{
    if (o->rc == 0 && (o->rc = sched_segment_decode(pr_buf_slice(&o->content), ret)) == PR_EVERSION)
        pr_buf_printf(&o->error, "%s was written by a later version: restore with that version", o->name);
    const int rc = pr_storage_lacks(o->rc) ? 0 : o->rc;
    if (rc != 0)
        pr_buf_add(reterr, pr_buf_slice(&o->error));
    return rc;
}

int sched_stored_head(struct pr_storage *s, uint64_t cluster_id, uint32_t shard, struct stored_head *ret,
                      struct pr_buf *reterr)
{
    struct pr_buf name = {0};
    struct segment head = {0};
    struct storage_object o = {
        .name = sched_segment_name_format(&(struct segment_name){cluster_id, shard, .idle = true}, &name)};
    pr_storage_get_many(s, &o, 1);
    int rc = decode(&o, &head, reterr);
    pr_buf_fini(&head.rows);
    *ret = (struct stored_head){.rc = o.rc};
    if (o.rc == 0)
        ret->segment = head;
    pr_buf_fini(&o.content);
    pr_buf_fini(&o.error);
    pr_buf_fini(&name);
    return rc;
}

int sched_stored_heads(struct stored_journal *j, struct pr_buf *reterr)
{
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        j->heads[i] = (struct stored_head){.rc = PR_ENOTFOUND};
        if (i == 0 || i < j->n_shards)
            PR_TRY(sched_stored_head(j->storage, j->cluster_id, i, &j->heads[i], reterr));
        j->n_shards = PR_MAX(j->n_shards, j->heads[i].segment.n_shards);
    }
    return 0;
}

int sched_stored_read(struct stored_journal *j, struct pr_buf *reterr)
{
    PR_TRY(sched_stored_heads(j, reterr));
    return pr_storage_list(j->storage, JOURNAL_FOLDER, &j->names, reterr);
}

bool sched_stored_is_of(const struct stored_journal *j, size_t i, uint32_t shard, struct segment_name *ret)
{
    return sched_segment_name_parse(j->names.names[i], ret) && ret->cluster_id == j->cluster_id &&
           ret->shard == shard && !ret->idle;
}

void sched_stored_seek(const struct stored_journal *j, struct replay *p, uint64_t since_ms, uint64_t next)
{
    struct segment_name n, end = {.since_ms = since_ms, .end = next};
    for (size_t i = 0; i < j->names.n; i++)
        if (sched_stored_is_of(j, i, p->shard, &n) && n.since_ms == since_ms && n.end <= next)
            end.term = n.term;
    if (since_ms != 0)
        sched_replay_seek(p, &end);
}

static int apply(struct replay *p, struct storage_object *o, struct pr_buf *reterr)
{
    struct segment s = {0};
    int rc = decode(o, &s, reterr);
    if (rc == 0 && o->rc != 0)
        sched_replay_damaged(p);
    else if (rc == 0 && (rc = sched_replay_segment(p, &s)) != 0)
        pr_buf_printf(reterr, "%s cannot be applied: %s %s", o->name, pr_strerror(rc),
                      p->fsm == NULL ? "" : pr_fsm_error(p->fsm));
    pr_buf_fini(&s.rows);
    return rc;
}

int sched_stored_replay(const struct stored_journal *j, struct replay *p, struct pr_buf *reterr)
{
    struct storage_object objects[AT_ONCE];
    struct segment_name names[AT_ONCE];
    int rc = 0;
    for (size_t at = 0; rc == 0 && at < j->names.n;) {
        size_t n = 0;
        for (; at < j->names.n && n < AT_ONCE; at++)
            if (sched_stored_is_of(j, at, p->shard, &names[n]) && sched_replay_wants(p, &names[n]))
                objects[n++].name = j->names.names[at];
        pr_storage_get_many(j->storage, objects, n);
        for (size_t i = 0; i < n; i++) {
            if (rc == 0 && sched_replay_wants(p, &names[i]))
                rc = apply(p, &objects[i], reterr);
            pr_buf_fini(&objects[i].content);
            pr_buf_fini(&objects[i].error);
        }
    }
    return rc != 0 || j->heads[p->shard].rc != 0 ? rc : sched_replay_segment(p, &j->heads[p->shard].segment);
}

int sched_stored_watch(struct writer_watch *w, struct pr_now now, struct pr_buf *reterr)
{
    struct stored_journal j = {.storage = w->storage, .cluster_id = w->cluster_id};
    uint64_t last_ms = 0;
    PR_TRY(sched_stored_heads(&j, reterr));
    for (uint32_t i = 0; i < j.n_shards; i++)
        if (!j.heads[i].segment.writer.stopped)
            last_ms = PR_MAX(last_ms, j.heads[i].segment.until_ms);
    if (w->written_ms == 0)
        w->began = now.mono;
    else if (last_ms > w->written_ms)
        return PR_ECONFLICT;
    w->written_ms = last_ms;
    const bool silent = last_ms / 1000 + JOURNAL_SILENT_S < now.wall.ms / 1000;
    return silent || pr_mono_since(now.mono, w->began) / 1000 >= JOURNAL_SILENT_S ? 0 : PR_EAGAIN;
}

int sched_stored_backup(struct pr_storage *s, const char *name, struct pr_arena *arena, struct wire_backup *ret,
                        struct pr_buf *reterr)
{
    struct pr_buf bytes = {0};
    *ret = (struct wire_backup){0};
    int rc = pr_catalog_read_record(s, name, &bytes, reterr);
    if (rc == 0 && pr_wire_row_decode(&pr_wire_row_backup, pr_buf_slice(&bytes), arena, ret) != 0)
        rc = PR_ECORRUPT;
    pr_buf_wipe(&bytes);
    return rc;
}
