/* Dictionaries live exactly as long as chunks need them, and packed content is read as it was received. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "scheduler/storage/queue/content_read.h"
#include "scheduler/storage/queue/dictionary_rows.h"
#include "scheduler/storage/queue/left_bodies.h"
#include "scheduler/storage/queue/records.h"
#include "tests/unit/queue/mailing_fixture.h"

enum { MAILINGS = 12, PLAIN = MAILINGS };
static const uint64_t MINUTE_MS = 60000;

static enum fsm_status put_part(struct world *w, uint64_t body_id, uint32_t seq, const struct mailing *m, bool packed)
{
    struct cmd c = {.type = CMD_PART, .part = {.body_id = body_id, .seq = seq, .reap_ms = w->now + 5 * MINUTE_MS}};
    c.part.bytes = pr_buf_slice(packed ? &m->packed : &m->original);
    c.part.packed_with = packed ? id_of(m) : PR_SLICE_LIT("");
    world_do(w, &c);
    return status_of(w, FSM_PART_STORED);
}

/* -1: the dictionary is not there. */
static int chunks_of(struct world *w, const struct mailing *m)
{
    struct dictionary_use u;
    int err = pr_dictionary_use_read(pr_fsm_stage(w->fsm), id_of(m), &u);
    assert_true(err == 0 || err == PR_ENOTFOUND);
    return err == 0 ? (int)u.chunks : -1;
}

static bool on_due(void *data, const struct pr_key_expq *row)
{
    if (row->kind == EXPQ_DICTIONARY)
        world_add(data, &(struct cmd){.type = CMD_DICTIONARY_REAP, .dictionary.id = {row->dictionary, PACK_ID_LEN}});
    if (row->kind == EXPQ_BODY)
        world_add(data, &(struct cmd){.type = CMD_BODY_REAP, .body_id = row->id});
    return true;
}

/* Time passes, and the leader reaps what is due. */
static void pass(struct world *w, uint64_t ms)
{
    w->now += ms;
    assert_int_equal(pr_qread_expq(pr_fsm_stage(w->fsm), key_minute(w->now) - 1, UINT32_MAX, on_due, w), 0);
    if (w->batch.count > 0)
        world_apply(w);
}

static int read_chunk(struct world *w, struct content_reader *r, uint64_t id, uint32_t chunk, const struct mailing *m)
{
    struct pr_arena arena = {0};
    struct pr_buf out = {0};
    struct qread_msg msg;
    assert_int_equal(pr_qread_message(pr_fsm_stage(w->fsm), id, &arena, &msg), 0);
    int err = pr_content_read(r, pr_fsm_stage(w->fsm), &msg, chunk, &out);
    assert_true(err == 0 ? pr_slice_eq(pr_buf_slice(&out), pr_buf_slice(&m->original)) : out.len == 0);
    pr_buf_fini(&out);
    pr_arena_fini(&arena);
    return err;
}

static void test_missing(void **state)
{
    struct world *w = *state;
    struct mailing m;
    mailing_init(&m, 0);
    assert_int_equal(put_packed(w, &m, 1), FSM_NO_DICTIONARY);
    assert_int_equal(put_part(w, ++w->id, 0, &m, true), FSM_NO_DICTIONARY);
    assert_queue_empty(w);
    assert_int_equal(put_dictionary(w, &m), FSM_OK);
    assert_int_equal(put_dictionary(w, &m), FSM_DUPLICATE);
    assert_int_equal(put_packed(w, &m, 1), FSM_OK); /* the refusal has not used up the token */
    assert_int_equal(do_admin(w, CMD_DELETE, w->id, 0), FSM_OK);
    pass(w, 2 * MINUTE_MS);
    assert_int_equal(chunks_of(w, &m), -1);
    assert_int_equal(put_packed(w, &m, 1), FSM_DUPLICATE);
    assert_queue_empty(w);
    mailing_fini(&m);
}

static void test_mail_before_the_reap(void **state)
{
    struct world *w = *state;
    struct mailing m;
    mailing_init(&m, 0);
    const struct cmd reap = {.type = CMD_DICTIONARY_REAP, .dictionary.id = id_of(&m)};
    (void)put_dictionary(w, &m);
    world_do(w, &reap);
    assert_int_equal(status_of(w, FSM_ADMIN_DONE), FSM_CONFLICT); /* too early */
    w->now += 3 * MINUTE_MS;
    assert_int_equal(put_packed(w, &m, 0), FSM_OK);
    world_do(w, &reap);
    assert_int_equal(chunks_of(w, &m), 1);
    w->now -= 3 * MINUTE_MS; /* a leader whose clock is behind must not bring a key of expq back */
    assert_int_equal(do_admin(w, CMD_DELETE, w->id, 0), FSM_OK);
    pass(w, 3 * MINUTE_MS);
    assert_int_equal(chunks_of(w, &m), 0);
    pass(w, 2 * MINUTE_MS);
    assert_queue_empty(w);
    mailing_fini(&m);
}

static void test_second_copy(void **state)
{
    struct world *w = *state;
    struct content_reader r = {0};
    struct mailing m;
    mailing_init(&m, 0);
    (void)put_dictionary(w, &m);
    struct key use = pr_key_dictionary_use(id_of(&m));
    pr_stage_put(pr_fsm_stage(w->fsm), dictionary_use_family(0), key_slice(&use), PR_SLICE_LIT("garbage"));
    assert_int_equal(put_packed(w, &m, 0), FSM_OK);
    spoil(w, 0, &m);
    assert_int_equal(read_chunk(w, &r, w->id, 0, &m), 0);
    assert_int_equal(pr_content_good_copies(&r, pr_fsm_stage(w->fsm), id_of(&m)), 1);
    pr_content_reader_fini(&r);
    spoil(w, 1, &m);
    assert_int_equal(read_chunk(w, &r, w->id, 0, &m), PR_ECORRUPT);
    assert_int_equal(put_dictionary(w, &m), FSM_DUPLICATE);
    assert_int_equal(pr_content_good_copies(&r, pr_fsm_stage(w->fsm), id_of(&m)), DICTIONARY_COPIES);
    assert_int_equal(read_chunk(w, &r, w->id, 0, &m), 0);
    assert_int_equal(chunks_of(w, &m), 1);
    pr_content_reader_fini(&r);
    mailing_fini(&m);
}

static struct pr_slice only_entry(void *entry, uint64_t index)
{
    (void)index;
    return pr_buf_slice(entry);
}

static void test_left_to_the_log(void **state)
{
    struct world *w = *state;
    struct content_reader r = {0};
    struct mailing m;
    uint64_t lacking = 0;
    mailing_init(&m, 0);
    pr_stage_set_log(pr_fsm_stage(w->fsm), &(struct stage_log){.index = 1, .from = 1, .stored = 1, .least = 1});
    world_add(w, &(struct cmd){.type = CMD_DICTIONARY, .dictionary = {id_of(&m), pr_buf_slice(&m.dictionary), 1}});
    assert_int_equal(pr_fsm_apply(w->fsm, 1, 1, pr_cmd_batch_finish(&w->batch, (pr_wall){w->now}), NULL), 0);
    world_reopen(w);
    assert_int_equal(pr_content_good_copies(&r, pr_fsm_stage(w->fsm), id_of(&m)), 1);
    assert_int_equal(pr_left_bodies_read(pr_fsm_stage(w->fsm), only_entry, &w->batch.buf, &lacking), 0);
    assert_int_equal(pr_content_good_copies(&r, pr_fsm_stage(w->fsm), id_of(&m)), DICTIONARY_COPIES);
    pr_content_reader_fini(&r);
    mailing_fini(&m);
}

/* Older versions refuse counters of another length. */
static void test_counters_keep_their_form_without_dictionaries(void **state)
{
    enum { OLD_LEN = 2 + 14 * 8 + 3 * 8 + 4 };
    struct rec_counters c = {0};
    struct pr_buf row = {0};
    (void)state;
    pr_rec_counters_encode(&c, &row);
    assert_int_equal(row.len, OLD_LEN);
    c.shown.packing.dictionaries = 1;
    pr_rec_counters_encode(&c, &row);
    assert_true(row.len > OLD_LEN);
    pr_buf_fini(&row);
}

/* ---- random histories, beside a model ---- */

enum { BODIES = 10, CHUNKS = 4, STEPS = 1500, SEEDS = 4 };

struct body {
    uint64_t upload, message; /* ids; both 0: unused */
    uint32_t n;
    unsigned chunks[CHUNKS]; /* mailings, or PLAIN */
};

struct model {
    struct world *world;
    struct pr_rng rng;
    struct content_reader reader;
    struct mailing mailings[MAILINGS + 1];
    uint64_t needed_ms[MAILINGS]; /* when it was last stored or in use; 0: never */
    struct body bodies[BODIES];
};

static unsigned below(struct model *d, unsigned n) { return (unsigned)pr_rng_below(&d->rng, n); }

static void add_chunk(struct model *d, struct body *b, bool inlined)
{
    struct world *w = d->world;
    unsigned k = below(d, inlined ? MAILINGS : MAILINGS + 1);
    const struct mailing *m = &d->mailings[k];
    if (k != PLAIN && below(d, 3) == 0) {
        (void)put_dictionary(w, m);
        d->needed_ms[k] = w->now;
    }
    enum fsm_status want = k == PLAIN || chunks_of(w, m) >= 0 ? FSM_OK : FSM_NO_DICTIONARY;
    uint64_t upload = inlined ? 0 : b->n > 0 ? b->upload : pr_fsm_last_id(w->fsm) + 1;
    assert_int_equal(inlined ? put_packed(w, m, 0) : put_part(w, upload, b->n, m, k != PLAIN), want);
    if (want != FSM_OK)
        return;
    if (!inlined && below(d, 4) == 0)
        assert_int_equal(put_part(w, upload, b->n, m, k != PLAIN), FSM_DUPLICATE);
    b->upload = upload;
    b->message = inlined ? w->id : 0;
    b->chunks[b->n++] = k;
}

static size_t size_of(const struct model *d, const struct body *b, bool stored)
{
    size_t n = 0;
    for (uint32_t i = 0; i < b->n; i++) {
        const struct mailing *m = &d->mailings[b->chunks[i]];
        n += stored && b->chunks[i] != PLAIN ? m->packed.len : m->original.len;
    }
    return n;
}

static void end_upload(struct model *d, struct body *b)
{
    struct mail mail;
    mail_init(&mail, d->world, 1, 1);
    mail.cmd.enqueue.body = PR_SLICE_LIT("");
    mail.cmd.enqueue.body_id = b->upload;
    mail.cmd.enqueue.n_chunks = b->n;
    mail.cmd.enqueue.size_bytes = size_of(d, b, false);
    world_do(d->world, &mail.cmd);
    assert_int_equal(status_of(d->world, FSM_MSG_STORED), FSM_OK);
    b->upload = 0;
    b->message = d->world->id;
}

static void end_message(struct model *d, struct body *b)
{
    struct world *w = d->world;
    unsigned how = below(d, 4);
    (void)do_admin(w, CMD_HOLD, b->message, 0); /* the record is written again */
    (void)do_admin(w, CMD_UNHOLD, b->message, w->now);
    if (how == 0) {
        (void)do_admin(w, CMD_DELETE, b->message, 0);
    } else if (how == 1) {
        (void)do_report(w, b->message, CMD_REPORT_EXPIRE, 0, 1, 0);
    } else {
        (void)do_issue(w, b->message, 0, 7);
        do_result(w, b->message, 0, 7, how == 2 ? MAIL_OUTCOME_DELIVERED : MAIL_OUTCOME_PERM, 1);
        (void)do_report(w, b->message, CMD_REPORT_FAILURE, 0, 1, 0);
    }
    assert_false(exists(w, b->message));
    *b = (struct body){0};
}

static void note_needs(struct model *d)
{
    for (const struct body *b = d->bodies; b < d->bodies + BODIES; b++)
        for (uint32_t i = 0; i < b->n; i++)
            if (b->chunks[i] != PLAIN)
                d->needed_ms[b->chunks[i]] = d->world->now;
}

static void let_time_pass(struct model *d)
{
    struct pr_arena arena = {0};
    struct pr_slice list;
    pass(d->world, pr_rng_below(&d->rng, MINUTE_MS));
    note_needs(d);
    for (struct body *b = d->bodies; b < d->bodies + BODIES; b++)
        if (b->upload != 0 && pr_qread_upload(pr_fsm_stage(d->world->fsm), b->upload, &arena, &list) == PR_ENOTFOUND)
            *b = (struct body){0};
    pr_arena_fini(&arena);
}

static void step(struct model *d)
{
    struct body *b = &d->bodies[below(d, BODIES)];
    unsigned what = below(d, 20);
    if (what == 0)
        world_reopen(d->world);
    else if (what < 6)
        let_time_pass(d);
    else if (b->message != 0)
        end_message(d, b);
    else if (b->n == CHUNKS || (b->n > 0 && what < 10))
        end_upload(d, b);
    else
        add_chunk(d, b, b->n == 0 && what < 14);
    note_needs(d);
}

static void check(struct model *d)
{
    struct world *w = d->world;
    int users[MAILINGS + 1] = {0};
    uint64_t stored = 0;
    struct pr_fsm_packing want = {0};
    for (const struct body *b = d->bodies; b < d->bodies + BODIES; b++) {
        stored += b->message != 0 ? size_of(d, b, true) : 0;
        for (uint32_t i = 0; i < b->n; i++) {
            users[b->chunks[i]]++;
            if (b->message != 0)
                assert_int_equal(read_chunk(w, &d->reader, b->message, i, &d->mailings[b->chunks[i]]), 0);
        }
    }
    for (unsigned k = 0; k < MAILINGS; k++) {
        int chunks = chunks_of(w, &d->mailings[k]);
        uint64_t unused_ms = w->now - d->needed_ms[k];
        if (chunks < 0)
            assert_true(users[k] == 0 && unused_ms >= FSM_DICTIONARY_KEEP_MS);
        else
            assert_true(chunks == users[k] && unused_ms < FSM_DICTIONARY_KEEP_MS + MINUTE_MS);
        want.dictionaries += chunks >= 0;
        want.dictionary_bytes += chunks >= 0 ? d->mailings[k].dictionary.len : 0;
    }
    const struct pr_fsm_counters *c = pr_fsm_counters(w->fsm);
    assert_int_equal(c->packing.dictionaries, want.dictionaries);
    assert_int_equal(c->packing.dictionary_bytes, want.dictionary_bytes);
    assert_int_equal(fsm_stored_bytes(c), stored);
}

/* Returns the hash of the state before the queue is emptied. */
static uint64_t run(uint64_t seed, bool spill_always)
{
    struct model d = {.world = world_new(spill_always)};
    pr_rng_init(&d.rng, seed);
    for (unsigned k = 0; k <= MAILINGS; k++)
        mailing_init(&d.mailings[k], k);
    for (unsigned i = 0; i < STEPS; i++) {
        step(&d);
        check(&d);
    }
    uint64_t hash = world_hash(d.world);
    for (struct body *b = d.bodies; b < d.bodies + BODIES; b++)
        if (b->message != 0)
            end_message(&d, b);
    pass(d.world, 7 * MINUTE_MS);
    pass(d.world, 2 * MINUTE_MS);
    assert_queue_empty(d.world);
    assert_int_equal(count_rows(d.world, KV_DEDUP), 0);
    for (unsigned k = 0; k <= MAILINGS; k++)
        mailing_fini(&d.mailings[k]);
    pr_content_reader_fini(&d.reader);
    world_free(d.world);
    return hash;
}

static void test_random_histories(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        assert_true(run(seed, false) == run(seed, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_missing),
        CASE(test_mail_before_the_reap),
        CASE(test_second_copy),
        cmocka_unit_test_setup_teardown(test_left_to_the_log, setup, teardown),
        cmocka_unit_test(test_counters_keep_their_form_without_dictionaries),
        cmocka_unit_test(test_random_histories),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
