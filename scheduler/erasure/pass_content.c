/* A dictionary is somebody's message. One that names the person is retired, and the chunks that need it are compressed
 * again, against the first of them. */
#include "common/base/alloc.h"
#include "common/pack/catalogue.h"
#include "scheduler/erasure/pass.h"
#include "scheduler/storage/queue/dictionary_rows.h"

struct retired {
    struct pack_id id, successor; /* the second is zero at first */
};

static struct pr_slice id_of(const struct pack_id *id) { return pr_slice(id->bytes, sizeof id->bytes); }

void sched_pass_content_fini(struct pass *p)
{
    pr_map_fini_all(&p->retired);
    pr_content_reader_fini(&p->reader);
    pr_packer_free(p->packer);
}

/* An ingress would send the dictionary again. The last write waits for those that were accepted before the ban. */
int sched_pass_ban_dictionaries(struct pass *p)
{
    for (const struct order *o = p->match.orders; o != NULL; o = o->next) {
        const struct wire_edit note = {.op = ERASE_NOTE,
                                       .key = pr_arena_format(&p->arena, ERASURE_NOTE "%.*s/%.*s",
                                                              PR_SLICE_ARG(o->subject), PR_SLICE_ARG(o->tenant)),
                                       .part = CATALOGUE_AGE_MS + CATALOGUE_IDLE_MS};
        if (o->subject.len > 0)
            sched_pass_edit(p, &note);
    }
    PR_TRY(sched_pass_commit(p));
    const struct cmd barrier = pr_row_command(&(struct pr_row){ROW_NOTHING, .gone = true}, &p->arena);
    sched_pass_write(p, &barrier);
    return 0;
}

static int read_use(struct pass *p, struct pr_slice id, struct dictionary_use *ret)
{
    pr_stage_lock(p->stage);
    int rc = pr_dictionary_use_read(p->stage, id, ret);
    pr_stage_unlock(p->stage);
    return rc;
}

/* It becomes the reader's last one. */
static int read_dictionary(struct pass *p, struct pr_slice id)
{
    struct pr_buf packed = {0};
    int rc = pr_content_dictionary(&p->reader, p->stage, id, &packed);
    pr_buf_fini(&packed);
    return rc;
}

static int on_dictionary(struct pass *p, struct pr_slice key, struct pr_slice value)
{
    struct pr_slice id = pr_row_name(ROW_DICTIONARY_USE, key);
    (void)value;
    int rc = read_dictionary(p, id);
    if (rc != 0)
        return rc == PR_ENOTFOUND ? 0 : rc;
    struct pr_slice content = pr_content_last(&p->reader);
    if (sched_match_begin(&p->match, (struct match_record){OF_DICTIONARY, .id = id, .content = content}) &&
        sched_match_mentions(&p->match, content) && !p->dry_run) {
        struct retired *r = pr_new(struct retired);
        memcpy(r->id.bytes, id.ptr, PACK_ID_LEN);
        pr_free(pr_map_put_str(&p->retired, id, r));
    }
    (void)sched_match_is_deleted(&p->match);
    if (sched_match_count(&p->match, ERASED_DICTIONARIES, 1))
        sched_pass_edit(p, &(struct wire_edit){.op = ERASE_DICTIONARY, .key = id});
    return 0;
}

int sched_pass_dictionaries(struct pass *p) { return sched_pass_walk_kind(p, ROW_DICTIONARY_USE, on_dictionary); }

/* Empty: it would be too large. */
static struct pr_slice pack(struct pass *p, struct pr_slice dictionary, struct pr_slice chunk, size_t most)
{
    struct pack_dictionary *d = dictionary.len == 0 ? NULL : pr_pack_dictionary_new(dictionary);
    struct pr_buf packed = {0};
    if (p->packer == NULL)
        p->packer = pr_packer_new();
    (void)!pr_pack(p->packer, d, chunk, most, &packed);
    pr_pack_dictionary_free(d);
    return pr_arena_take(&p->arena, &packed);
}

static int read_successor(struct pass *p, struct retired *r, struct pr_slice tenant, struct pr_slice chunk)
{
    if (read_dictionary(p, id_of(&r->successor)) == 0)
        return 0;
    struct pr_slice content = pr_arena_dup(&p->arena, chunk);
    (void)sched_match_begin(&p->match, (struct match_record){.owner = OF_NOBODY});
    (void)sched_match_mask(&p->match, content);
    r->successor = pr_pack_tenant_id(tenant, content);
    struct pr_slice packed = pack(p, PR_SLICE_LIT(""), content, PACK_PACKED_MAX);
    sched_pass_write(p, &(struct cmd){.type = CMD_DICTIONARY, .dictionary = {id_of(&r->successor), packed, 1}});
    PR_TRY(sched_pass_commit(p));
    return read_dictionary(p, id_of(&r->successor));
}

static int repack_chunk(struct pass *p, const struct qread_msg *m, uint32_t index, struct retired *r)
{
    struct pr_buf content = {0};
    int rc = pr_content_read(&p->reader, p->stage, m, index, &content);
    struct wire_edit e = {.op = ERASE_CHUNK,
                          .value = pr_arena_take(&p->arena, &content),
                          .seen = m->body_id,
                          .msg_id = m->msg_id,
                          .part = index};
    PR_TRY(rc);
    PR_TRY(read_successor(p, r, pr_mail_tenant_of(m->tenant), e.value));
    struct pr_slice packed = pack(p, pr_content_last(&p->reader), e.value, e.value.len);
    if (packed.len > 0) {
        e.key = id_of(&r->successor);
        e.value = packed;
    }
    sched_pass_edit(p, &e);
    p->write_bytes += m->stored_bytes; /* applying copies the other chunks */
    return PR_EAGAIN;
}

int sched_pass_repack(struct pass *p, const struct qread_msg *m)
{
    for (uint32_t i = 0; i < m->packed_with.len / PACK_ID_LEN; i++) {
        struct retired *r = pr_map_get_str(&p->retired, pr_dictionary_of(m->packed_with, i));
        if (r != NULL)
            return repack_chunk(p, m, i, r);
    }
    return 0;
}

int sched_pass_drop_retired(struct pass *p)
{
    size_t it = 0;
    for (struct retired *r; (r = pr_map_next(&p->retired, &it, NULL)) != NULL;) {
        struct dictionary_use u = {0};
        int rc = read_use(p, id_of(&r->id), &u);
        if (rc != 0 && rc != PR_ENOTFOUND)
            return rc;
        sched_pass_edit(p, &(struct wire_edit){.op = ERASE_DICTIONARY, .key = id_of(&r->id)});
        if (u.chunks == 0)
            pr_free(pr_map_del_str(&p->retired, id_of(&r->id)));
    }
    return pr_map_count(&p->retired) == 0 ? 0 : PR_EAGAIN;
}
