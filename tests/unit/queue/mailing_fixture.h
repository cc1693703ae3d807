/* mailing_fixture.h - a dictionary, and a chunk that is packed with it. Included after <cmocka.h>. */
#ifndef TESTS_QUEUE_MAILING_FIXTURE_H
#define TESTS_QUEUE_MAILING_FIXTURE_H

#include "scheduler/storage/queue/dictionary_rows.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { TEXT_LEN = 600 };

struct mailing {
    struct pack_id id;
    struct pr_buf dictionary, original, packed;
};

static inline void mailing_init(struct mailing *m, unsigned number)
{
    struct packer *p = pr_packer_new();
    *m = (struct mailing){0};
    for (unsigned i = 0; m->original.len < TEXT_LEN; i++)
        pr_buf_printf(&m->original, "%llx ", (unsigned long long)pr_hash_u64(number * TEXT_LEN + i));
    struct pack_dictionary *d = pr_pack_dictionary_new(pr_buf_slice(&m->original));
    m->id = pr_pack_id(PR_SLICE_LIT("tenant"), pr_buf_slice(&m->original));
    assert_true(pr_pack(p, NULL, pr_buf_slice(&m->original), PACK_PACKED_MAX, &m->dictionary));
    pr_buf_str(&m->original, "Dear reader");
    assert_true(pr_pack(p, d, pr_buf_slice(&m->original), PACK_PACKED_MAX, &m->packed));
    pr_pack_dictionary_free(d);
    pr_packer_free(p);
}

static inline void mailing_fini(struct mailing *m)
{
    pr_buf_fini(&m->dictionary);
    pr_buf_fini(&m->original);
    pr_buf_fini(&m->packed);
}

static inline struct pr_slice id_of(const struct mailing *m) { return pr_slice(m->id.bytes, PACK_ID_LEN); }

static inline enum fsm_status put_dictionary(struct world *w, const struct mailing *m)
{
    struct cmd_dictionary d = {id_of(m), pr_buf_slice(&m->dictionary), pr_fsm_last_id(w->fsm) + 1};
    world_do(w, &(struct cmd){.type = CMD_DICTIONARY, .dictionary = d});
    return status_of(w, FSM_ADMIN_DONE);
}

/* The message has the id w->id. */
static inline enum fsm_status put_packed(struct world *w, const struct mailing *m, uint8_t token)
{
    struct mail mail;
    mail_init(&mail, w, 1, 1);
    mail.cmd.enqueue.token.bytes[0] = token;
    mail.cmd.enqueue.body = pr_buf_slice(&m->packed);
    mail.cmd.enqueue.packed_with = id_of(m);
    mail.cmd.enqueue.size_bytes = m->original.len;
    world_do(w, &mail.cmd);
    return status_of(w, FSM_MSG_STORED);
}

/* The first copy gets a new key, because one of body is written only once. */
static inline void spoil(struct world *w, unsigned copy, const struct mailing *m)
{
    struct stage *s = pr_fsm_stage(w->fsm);
    struct key k = pr_key_dictionary(id_of(m));
    struct dictionary_use u;
    struct pr_buf row = {0};
    if (copy > 0) {
        pr_stage_put(s, KV_RCPT, key_slice(&k), PR_SLICE_LIT("garbage"));
        return;
    }
    assert_int_equal(pr_dictionary_use_read(s, id_of(m), &u), 0);
    u.body_id = UINT64_MAX;
    k = pr_key_body(u.body_id, 0);
    pr_stage_insert(s, KV_BODY, key_slice(&k), PR_SLICE_LIT("garbage"));
    k = pr_key_dictionary_use(id_of(m));
    pr_dictionary_use_encode(&u, &row);
    pr_stage_put(s, dictionary_use_family(0), key_slice(&k), pr_buf_slice(&row));
    pr_buf_fini(&row);
}

#endif
