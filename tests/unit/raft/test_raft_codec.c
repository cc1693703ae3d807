/* Raft messages as frames: what is encoded comes back the same, any change of a frame is refused or harmless, nothing
 * leaks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/storage/raft/raft_codec.h"
#include "scheduler/storage/raft/raft_host.h"

enum { ENTRIES_MAX = 32, FROM = 7 };

static unsigned short u16(struct pr_rng *r) { return (unsigned short)pr_rng_next(r); }

static uint64_t index_of(struct pr_rng *r) { return 1 + pr_rng_below(r, 1ULL << pr_rng_below(r, 60)); }

/* A membership payload, as libraft makes them. */
static void members_payload(struct pr_rng *r, struct raft_buffer *buf)
{
    struct raft_configuration c;
    raft_configuration_init(&c);
    uint64_t n = 1 + pr_rng_below(r, RAFT_MEMBERS_MAX);
    for (uint64_t i = 0; i < n; i++) {
        char address[RAFT_ADDRESS_LEN];
        uint64_t id = i * 1000 + 1 + pr_rng_below(r, 1000);
        pr_raft_address(id, address);
        assert_int_equal(raft_configuration_add(&c, id, address, (int)pr_rng_below(r, 3)), 0);
    }
    assert_int_equal(raft_configuration_encode(&c, buf), 0);
    raft_configuration_close(&c);
}

static void make_entries(struct pr_rng *r, struct raft_append_entries *a)
{
    a->n_entries = (unsigned)pr_rng_below(r, ENTRIES_MAX + 1);
    if (a->n_entries == 0)
        return;
    a->entries = raft_calloc(a->n_entries, sizeof *a->entries);
    uint64_t term = a->prev_log_term == 0 ? 1 : a->prev_log_term;
    for (unsigned i = 0; i < a->n_entries; i++) {
        struct raft_entry *e = &a->entries[i];
        term += pr_rng_below(r, 2);
        term = PR_MIN(a->term, term);
        e->term = term;
        e->type = (enum raft_entry_type)(1 + pr_rng_below(r, 3));
        if (e->type == RAFT_CHANGE) {
            members_payload(r, &e->buf);
            continue;
        }
        e->buf.len = 8 * (1 + (size_t)pr_rng_below(r, 64));
        e->buf.base = raft_malloc(e->buf.len);
        pr_rng_fill(r, e->buf.base, e->buf.len);
    }
}

static void make_install(struct pr_rng *r, struct raft_install_snapshot *s)
{
    struct pr_buf manifest = {0};
    struct raft_buffer payload;
    s->term = 5 + pr_rng_below(r, 100);
    s->last_index = index_of(r);
    s->last_term = 1 + pr_rng_below(r, s->term);
    s->conf_index = 1 + pr_rng_below(r, s->last_index);
    members_payload(r, &payload);
    assert_int_equal(raft_configuration_decode(&payload, &s->conf), 0);
    raft_free(payload.base);
    pr_raft_manifest_encode(&(struct raft_manifest){s->last_index, s->last_term, pr_rng_next(r)}, &manifest);
    s->data.base = raft_malloc(manifest.len);
    s->data.len = manifest.len;
    memcpy(s->data.base, manifest.ptr, manifest.len);
    pr_buf_fini(&manifest);
}

static void make(struct pr_rng *r, enum raft_message_type type, struct raft_message *m)
{
    bool empty = pr_rng_below(r, 10) == 0;
    memset(m, 0, sizeof *m);
    m->type = type;
    m->server_id = FROM;
    switch (type) {
    case RAFT_APPEND_ENTRIES:
        m->append_entries.version = 0;
        m->append_entries.term = 3 + pr_rng_below(r, 1000);
        m->append_entries.prev_log_index = empty ? 0 : index_of(r);
        m->append_entries.prev_log_term = empty ? 0 : 1 + pr_rng_below(r, m->append_entries.term);
        m->append_entries.leader_commit = index_of(r);
        make_entries(r, &m->append_entries);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        m->append_entries_result.version = 2;
        m->append_entries_result.term = pr_rng_next(r);
        m->append_entries_result.rejected = empty ? 0 : index_of(r);
        m->append_entries_result.last_log_index =
            empty ? index_of(r) : pr_rng_below(r, m->append_entries_result.rejected);
        m->append_entries_result.features = u16(r);
        m->append_entries_result.capacity = u16(r);
        break;
    case RAFT_REQUEST_VOTE:
        m->request_vote.version = 2;
        m->request_vote.term = 3 + pr_rng_below(r, 1000);
        m->request_vote.candidate_id = FROM;
        m->request_vote.last_log_index = empty ? 0 : index_of(r);
        m->request_vote.last_log_term = empty ? 0 : 1 + pr_rng_below(r, 3);
        m->request_vote.disrupt_leader = pr_rng_below(r, 2) == 0;
        m->request_vote.pre_vote = pr_rng_below(r, 2) == 0;
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        m->request_vote_result.version = 2;
        m->request_vote_result.term = pr_rng_next(r);
        m->request_vote_result.vote_granted = pr_rng_below(r, 2) == 0;
        m->request_vote_result.pre_vote = pr_rng_below(r, 2) == 0;
        m->request_vote_result.features = u16(r);
        m->request_vote_result.capacity = u16(r);
        break;
    case RAFT_INSTALL_SNAPSHOT:
        make_install(r, &m->install_snapshot);
        break;
    case RAFT_TIMEOUT_NOW:
        m->timeout_now.term = 3 + pr_rng_below(r, 1000);
        m->timeout_now.last_log_index = index_of(r);
        m->timeout_now.last_log_term = 1 + pr_rng_below(r, 3);
        break;
    }
}

/* Those made here own each payload by itself. */
static void drop_made(struct raft_message *m)
{
    if (m->type != RAFT_APPEND_ENTRIES) {
        pr_raft_codec_drop(m);
        return;
    }
    for (unsigned i = 0; i < m->append_entries.n_entries; i++)
        raft_free(m->append_entries.entries[i].buf.base);
    raft_free(m->append_entries.entries);
}

static void want_same_entries(const struct raft_append_entries *a, const struct raft_append_entries *b)
{
    assert_int_equal(a->n_entries, b->n_entries);
    assert_true(a->n_entries > 0 || b->entries == NULL);
    for (unsigned i = 0; i < a->n_entries; i++) {
        assert_int_equal(a->entries[i].term, b->entries[i].term);
        assert_int_equal(a->entries[i].type, b->entries[i].type);
        assert_int_equal(a->entries[i].buf.len, b->entries[i].buf.len);
        assert_memory_equal(a->entries[i].buf.base, b->entries[i].buf.base, a->entries[i].buf.len);
        assert_ptr_equal(b->entries[i].batch, b->entries[0].buf.base); /* one block for all */
        assert_int_equal((uintptr_t)b->entries[i].buf.base % 8, 0);
    }
}

static void want_same(const struct raft_message *a, const struct raft_message *b)
{
    struct pr_buf again = {0}, first = {0};
    assert_int_equal(a->type, b->type);
    assert_int_equal(b->server_id, FROM);
    pr_raft_codec_encode(a, &first);
    pr_raft_codec_encode(b, &again);
    assert_int_equal(first.len, again.len);
    assert_memory_equal(first.ptr, again.ptr, first.len);
    if (a->type == RAFT_APPEND_ENTRIES)
        want_same_entries(&a->append_entries, &b->append_entries);
    if (a->type == RAFT_APPEND_ENTRIES_RESULT)
        assert_memory_equal(&a->append_entries_result, &b->append_entries_result, sizeof a->append_entries_result);
    if (a->type == RAFT_REQUEST_VOTE_RESULT)
        assert_memory_equal(&a->request_vote_result, &b->request_vote_result, sizeof a->request_vote_result);
    for (unsigned i = 0; a->type == RAFT_INSTALL_SNAPSHOT && i < a->install_snapshot.conf.n; i++)
        assert_string_equal(a->install_snapshot.conf.servers[i].address, b->install_snapshot.conf.servers[i].address);
    pr_buf_fini(&first);
    pr_buf_fini(&again);
}

static void test_round_trip(void **state)
{
    struct pr_rng r;
    (void)state;
    pr_rng_init(&r, 1);
    for (unsigned i = 0; i < 6000; i++) {
        struct raft_message m, back;
        struct pr_buf frame = {0};
        make(&r, (enum raft_message_type)(1 + i % 6), &m);
        pr_raft_codec_encode(&m, &frame);
        assert_int_equal(pr_raft_codec_decode(pr_buf_slice(&frame), FROM, ENTRIES_MAX, &back), 0);
        want_same(&m, &back);
        pr_raft_codec_drop(&back);
        drop_made(&m);
        pr_buf_fini(&frame);
    }
}

/* Cut at each byte, or with a byte more: never taken. */
static void test_other_lengths(void **state)
{
    struct pr_rng r;
    (void)state;
    pr_rng_init(&r, 2);
    for (unsigned type = 1; type <= 6; type++) {
        struct raft_message m, back;
        struct pr_buf frame = {0};
        make(&r, (enum raft_message_type)type, &m);
        pr_raft_codec_encode(&m, &frame);
        for (size_t len = 0; len < frame.len; len++)
            assert_int_not_equal(pr_raft_codec_decode(pr_slice(frame.ptr, len), FROM, ENTRIES_MAX, &back), 0);
        pr_buf_char(&frame, 0);
        assert_int_not_equal(pr_raft_codec_decode(pr_buf_slice(&frame), FROM, ENTRIES_MAX, &back), 0);
        drop_made(&m);
        pr_buf_fini(&frame);
    }
}

static void test_mutations(void **state)
{
    struct pr_rng r;
    unsigned taken = 0, refused = 0;
    (void)state;
    pr_rng_init(&r, 3);
    for (unsigned i = 0; i < 20000; i++) {
        struct raft_message m, back;
        struct pr_buf frame = {0};
        make(&r, (enum raft_message_type)(1 + i % 6), &m);
        pr_raft_codec_encode(&m, &frame);
        for (uint64_t k = 0; k <= pr_rng_below(&r, 3); k++)
            frame.ptr[pr_rng_below(&r, frame.len)] = (char)pr_rng_next(&r);
        if (pr_raft_codec_decode(pr_buf_slice(&frame), FROM, ENTRIES_MAX, &back) == 0) {
            pr_raft_codec_drop(&back);
            taken++;
        } else {
            refused++;
        }
        drop_made(&m);
        pr_buf_fini(&frame);
    }
    assert_true(taken > 1000 && refused > 1000);
}

static int decode_as(struct raft_message *m, uint64_t from, uint32_t max_entries)
{
    struct pr_buf frame = {0};
    struct raft_message back;
    pr_raft_codec_encode(m, &frame);
    int rv = pr_raft_codec_decode(pr_buf_slice(&frame), from, max_entries, &back);
    if (rv == 0)
        pr_raft_codec_drop(&back);
    pr_buf_fini(&frame);
    return rv;
}

/* Faults that libraft would only assert. */
static void test_refusals(void **state)
{
    (void)state;
    struct raft_message m = {.type = RAFT_REQUEST_VOTE,
                             .request_vote = {.version = 2, .term = 2, .candidate_id = FROM}};
    assert_int_equal(decode_as(&m, FROM, 1), 0);
    assert_int_equal(decode_as(&m, FROM + 1, 1), PR_EPARSE); /* for somebody else */
    m.request_vote.last_log_index = 5;                       /* an index without a term */
    assert_int_equal(decode_as(&m, FROM, 1), PR_EPARSE);
    m.request_vote.last_log_term = 3; /* of the future */
    assert_int_equal(decode_as(&m, FROM, 1), PR_EPARSE);

    struct raft_entry entries[3] = {{0}};
    char bytes[16] = {0};
    for (size_t i = 0; i < 3; i++)
        entries[i] =
            (struct raft_entry){.term = 2, .type = RAFT_COMMAND, .buf = {.base = bytes, .len = 16}, .batch = bytes};
    m = (struct raft_message){.type = RAFT_APPEND_ENTRIES,
                              .append_entries = {.term = 2, .entries = entries, .n_entries = 3}};
    assert_int_equal(decode_as(&m, FROM, 3), 0);
    assert_int_equal(decode_as(&m, FROM, 2), PR_EPARSE); /* more than may be under way */
    entries[1].buf.len = 12;
    assert_int_equal(decode_as(&m, FROM, 3), PR_EPARSE);
    entries[1].buf.len = 0;
    assert_int_equal(decode_as(&m, FROM, 3), PR_EPARSE);
    entries[1].buf.len = 16;
    entries[1].term = 3;
    assert_int_equal(decode_as(&m, FROM, 3), PR_EPARSE);
    entries[1].term = 2;
    entries[2].term = 1; /* terms never fall */
    assert_int_equal(decode_as(&m, FROM, 3), PR_EPARSE);
    entries[2].term = 2;
    entries[0].type = RAFT_CHANGE; /* with a payload that is none */
    assert_int_equal(decode_as(&m, FROM, 3), PR_EPARSE);
    m.append_entries.n_entries = 0;
    m.append_entries.term = 0;
    assert_int_equal(decode_as(&m, FROM, 3), PR_EPARSE);
}

/* An answer to an old term: libraft has not set the index. It must come through, for the term in it. */
static void test_unset_index(void **state)
{
    (void)state;
    struct raft_message back,
        m = {.type = RAFT_APPEND_ENTRIES_RESULT,
             .append_entries_result = {.version = 2, .term = 9, .rejected = 4, .last_log_index = 0xdeadbeefdeadbeef}};
    struct pr_buf frame = {0};
    pr_raft_codec_encode(&m, &frame);
    assert_int_equal(pr_raft_codec_decode(pr_buf_slice(&frame), FROM, 1, &back), 0);
    assert_int_equal(back.append_entries_result.term, 9);
    assert_true(back.append_entries_result.last_log_index < back.append_entries_result.rejected);
    pr_buf_fini(&frame);
}

static void test_members(void **state)
{
    struct pr_rng r;
    (void)state;
    pr_rng_init(&r, 5);
    for (unsigned i = 0; i < 2000; i++) {
        struct raft_buffer buf;
        members_payload(&r, &buf);
        assert_int_equal(pr_raft_codec_check_members(pr_slice(buf.base, buf.len)), 0);
        char *p = buf.base;
        p[pr_rng_below(&r, buf.len)] ^= (char)(1 << pr_rng_below(&r, 8));
        /* Whatever is accepted, libraft reads within its bounds. */
        if (pr_raft_codec_check_members(pr_slice(buf.base, buf.len)) == 0) {
            struct raft_configuration c;
            assert_int_equal(raft_configuration_decode(&buf, &c), 0);
            raft_configuration_close(&c);
        }
        raft_free(buf.base);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_round_trip), cmocka_unit_test(test_other_lengths), cmocka_unit_test(test_mutations),
        cmocka_unit_test(test_refusals),   cmocka_unit_test(test_unset_index),   cmocka_unit_test(test_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
