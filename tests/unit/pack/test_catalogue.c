#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/pack/catalogue.h"
#include "common/pack/sketch.h"
#include "tests/unit/pack/letters.h"

enum { MIB = 1 << 20, SECTIONS = 20 };

struct kit {
    struct catalogue *catalogue;
    struct unpacker *unpacker;
    struct pr_buf chunk, dictionary, out;
    const char *scope;
    pr_mono now;
    uint64_t readers;
    struct pr_rng rng;
    /* Of the last chunk that was packed. */
    struct pack_id id;
    /* Since count_anew. */
    unsigned n[PACK_OUTCOME_NR];
    size_t original_bytes, stored_bytes;
};

static int make(void **state)
{
    struct kit *k = *state = pr_new(struct kit);
    k->catalogue = pr_catalogue_new((size_t)16 * MIB, 1);
    k->unpacker = pr_unpacker_new();
    k->scope = "a";
    k->now.ms = 1000000;
    pr_rng_init(&k->rng, 1);
    return 0;
}

static int unmake(void **state)
{
    struct kit *k = *state;
    pr_catalogue_free(k->catalogue);
    pr_unpacker_free(k->unpacker);
    pr_buf_fini(&k->chunk);
    pr_buf_fini(&k->dictionary);
    pr_buf_fini(&k->out);
    pr_free(k);
    return 0;
}

static void count_anew(struct kit *k)
{
    memset(k->n, 0, sizeof k->n);
    k->original_bytes = k->stored_bytes = 0;
}

static void pass(struct kit *k, uint64_t ms)
{
    k->now.ms += ms;
    pr_catalogue_tick(k->catalogue, k->now);
}

/* Whatever is packed must unpack with what a shard would get, and its dictionary must be named in its scope. */
static enum pack_outcome offer(struct kit *k, struct pr_slice chunk)
{
    struct catalogue_packed p;
    pass(k, 1);
    enum pack_outcome outcome = pr_catalogue_pack(k->catalogue, pr_slice_str(k->scope), chunk, k->now, &p);
    assert_int_equal(p.entry != NULL, outcome == PACK_DIFFERENCE || outcome == PACK_DICTIONARY);
    k->n[outcome]++;
    k->original_bytes += chunk.len;
    k->stored_bytes += p.entry != NULL ? p.bytes.len : chunk.len;
    if (p.entry == NULL)
        return outcome;
    pr_buf_clear(&k->dictionary);
    pr_buf_clear(&k->out);
    assert_int_equal(pr_unpack(k->unpacker, pr_slice(NULL, 0), pr_catalogue_dictionary(p.entry), &k->dictionary), 0);
    assert_int_equal(pr_unpack(k->unpacker, pr_buf_slice(&k->dictionary), pr_buf_slice(&p.bytes), &k->out), 0);
    assert_true(pr_slice_eq(pr_buf_slice(&k->out), chunk));
    k->id = pr_pack_id(pr_slice_str(k->scope), pr_buf_slice(&k->dictionary));
    assert_memory_equal(k->id.bytes, pr_catalogue_id(p.entry).ptr, PACK_ID_LEN);
    pr_catalogue_release(k->catalogue, p.entry);
    pr_buf_fini(&p.bytes);
    return outcome;
}

static enum pack_outcome send_letter(struct kit *k, uint64_t mailing, size_t layout_len)
{
    letter_write(
        &k->chunk,
        (struct letter){.mailing = mailing, .reader = k->readers++, .layout_len = layout_len, .sections = SECTIONS});
    return offer(k, pr_buf_slice(&k->chunk));
}

static void send_mixed(struct kit *k, unsigned n, unsigned mailings, size_t layout_len)
{
    count_anew(k);
    for (unsigned i = 0; i < n; i++)
        (void)send_letter(k, pr_rng_below(&k->rng, mailings), layout_len);
}

static void the_second_becomes_the_dictionary(void **state)
{
    struct kit *k = *state;
    assert_int_equal(send_letter(k, 0, 0), PACK_UNIQUE);
    assert_int_equal(send_letter(k, 0, 0), PACK_DICTIONARY);
    assert_true(pr_slice_eq(pr_buf_slice(&k->dictionary), pr_buf_slice(&k->chunk)));
    send_mixed(k, 500, 1, 0);
    assert_in_range(k->n[PACK_DIFFERENCE], 495, 500);
    assert_true(k->stored_bytes < k->original_bytes / 5);
}

static void unique_mail_stays_plain(void **state)
{
    struct kit *k = *state;
    for (unsigned i = 0; i < 500; i++)
        assert_int_equal(send_letter(k, i, 0), PACK_UNIQUE);
}

static void a_mailing_is_found_after_much_unique_mail(void **state)
{
    struct kit *k = *state;
    unsigned missed = 0;
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < 1100; i++)
            (void)send_letter(k, 10 + k->readers, 0);
        count_anew(k);
        while (k->n[PACK_UNIQUE] < 60 && send_letter(k, 1 + round, 0) == PACK_UNIQUE)
            missed++;
        for (unsigned i = 0; i < 20; i++)
            assert_int_equal(send_letter(k, 1 + round, 0), PACK_DIFFERENCE);
    }
    assert_in_range(missed, 4, 60); /* 3 if every chunk were looked at */
}

static void a_small_common_part_is_soon_left_alone(void **state)
{
    struct kit *k = *state;
    struct pr_rng rng;
    for (unsigned i = 0; i < 500; i++) {
        pr_buf_clear(&k->chunk);
        pr_rng_init(&rng, 0);
        pr_rng_fill(&rng, pr_buf_reserve(&k->chunk, 10000), 3000);
        pr_rng_fill(&k->rng, k->chunk.ptr + 3000, 7000);
        (void)offer(k, pr_slice(k->chunk.ptr, 10000));
    }
    assert_int_equal(k->n[PACK_DIFFERENCE], 0);
    assert_in_range(k->n[PACK_DICTIONARY], 0, 15);
}

static void mailings_interleave(void **state)
{
    struct kit *k = *state;
    send_mixed(k, 1200, 200, 0);
    send_mixed(k, 400, 200, 0);
    assert_in_range(k->n[PACK_DIFFERENCE], 390, 400);
    assert_true(k->stored_bytes < k->original_bytes / 5);
}

static void mailings_of_one_layout_get_their_own(void **state)
{
    struct kit *k = *state;
    send_mixed(k, 300, 10, 400);
    assert_in_range(k->n[PACK_DICTIONARY], 10, 15);
    send_mixed(k, 100, 10, 400);
    assert_true(k->stored_bytes < k->original_bytes / 8);
}

/* A pair looks like a mailing with tiny differences, beside which all other letters seem to fit poorly. */
static void letters_that_come_twice_are_one_mailing(void **state)
{
    struct kit *k = *state;
    for (unsigned i = 0; i < 1000; i++) {
        letter_write(&k->chunk, (struct letter){.reader = i, .sections = SECTIONS});
        (void)offer(k, pr_buf_slice(&k->chunk));
        (void)offer(k, pr_buf_slice(&k->chunk));
    }
    assert_in_range(k->n[PACK_DICTIONARY], 1, 20);
}

/* Each is like the one before, so each could claim a dictionary. */
static void a_drift_is_followed_at_a_distance(void **state)
{
    enum { STEP = 400, LEN = 16000, N = 400 };
    struct kit *k = *state;
    letter_noise(&k->chunk, 1, LEN + N * STEP);
    for (size_t i = 0; i < N; i++)
        (void)offer(k, pr_slice(k->chunk.ptr + i * STEP, LEN));
    assert_in_range(k->n[PACK_DICTIONARY], 10, N / 8);
    assert_true(k->stored_bytes < k->original_bytes / 4);
}

static void scopes_never_meet(void **state)
{
    struct kit *k = *state;
    send_mixed(k, 3, 1, 0);
    struct pr_slice same = pr_buf_slice(&k->chunk);
    k->scope = "b";
    assert_int_equal(offer(k, same), PACK_UNIQUE);
    k->scope = "c";
    assert_int_equal(offer(k, same), PACK_UNIQUE);
    assert_int_equal(offer(k, same), PACK_DICTIONARY);
    struct pack_id theirs = k->id;
    k->scope = "b";
    assert_int_equal(offer(k, same), PACK_DICTIONARY);
    assert_memory_not_equal(&theirs, &k->id, sizeof theirs);
}

static void a_full_catalogue_does_not_thrash(void **state)
{
    enum { LIMIT = MIB, MAILINGS = 150, N = 900 };
    struct kit *k = *state;
    pr_catalogue_free(k->catalogue);
    k->catalogue = pr_catalogue_new(LIMIT, 1);
    send_mixed(k, 1500, MAILINGS, 0);
    send_mixed(k, N, MAILINGS, 0);
    assert_true(pr_catalogue_memory(k->catalogue) <= LIMIT);
    assert_true(k->n[PACK_NO_ROOM] > 0 && k->n[PACK_DIFFERENCE] > N / 3);
    assert_in_range(k->n[PACK_DICTIONARY], 0, N / 25);
    pass(k, 1000); /* a busy mailing still gets in */
    for (unsigned i = 0; i < 100; i++)
        (void)send_letter(k, MAILINGS, 0);
    assert_int_equal(send_letter(k, MAILINGS, 0), PACK_DIFFERENCE);
}

static void a_dictionary_serves_for_an_hour(void **state)
{
    struct kit *k = *state;
    size_t empty = pr_catalogue_memory(k->catalogue);
    send_mixed(k, 2, 1, 0);
    struct pack_id first = k->id;
    for (unsigned minute = 1; minute <= 63; minute++) {
        pass(k, 60000);
        bool packed = send_letter(k, 0, 0) <= PACK_DICTIONARY;
        assert_true(packed || minute == 60);
        if (minute == 1 || minute >= 60)
            assert_int_equal(packed && memcmp(&first, &k->id, sizeof first) == 0, minute == 1);
    }
    pass(k, CATALOGUE_IDLE_MS);
    assert_int_equal(pr_catalogue_memory(k->catalogue), empty);
    assert_int_equal(send_letter(k, 0, 0), PACK_UNIQUE);
}

static void a_held_entry_outlives_its_service(void **state)
{
    struct kit *k = *state;
    struct catalogue_packed p;
    send_mixed(k, 2, 1, 0);
    assert_int_equal(pr_catalogue_pack(k->catalogue, PR_SLICE_LIT("a"), pr_buf_slice(&k->chunk), k->now, &p),
                     PACK_DIFFERENCE);
    assert_true(pr_catalogue_introduce(p.entry, 3, k->now));
    assert_true(pr_catalogue_introduce(p.entry, 200, k->now));
    for (unsigned i = 0; i < 5; i++) {
        pass(k, CATALOGUE_HOLDS_MS / 2);
        assert_false(pr_catalogue_introduce(p.entry, 3, k->now));
    }
    assert_true(pr_catalogue_introduce(p.entry, 200, k->now));
    pr_catalogue_set_limit(k->catalogue, 0);
    pass(k, CATALOGUE_HOLDS_MS);
    assert_true(pr_catalogue_introduce(p.entry, 3, k->now));
    assert_int_equal(send_letter(k, 1, 0), PACK_UNIQUE);
    assert_int_equal(send_letter(k, 1, 0), PACK_NO_ROOM);
    pr_buf_clear(&k->out);
    assert_int_equal(pr_catalogue_unpack(k->catalogue, p.entry, pr_buf_slice(&p.bytes), &k->out), 0);
    assert_true(pr_slice_eq(pr_buf_slice(&k->out), pr_buf_slice(&k->dictionary)));
    pr_catalogue_release(k->catalogue, p.entry);
    pr_buf_fini(&p.bytes);
}

static void one_other_octet_makes_another_chunk(void **state)
{
    struct kit *k = *state;
    send_mixed(k, 2, 1, 0);
    for (unsigned i = 0; i < 6; i++) {
        if (i % 3 != 0) /* only its packed form is left */
            pass(k, CATALOGUE_IDLE_MS / 2);
        k->chunk.ptr[5000] ^= 1;
        assert_int_equal(offer(k, pr_buf_slice(&k->chunk)), PACK_DIFFERENCE);
    }
}

static void an_attachment_is_cut_alike(void **state)
{
    enum { N = 12 };
    struct kit *k = *state;
    struct pr_buf attachment = {0};
    letter_attach(&attachment, 1, (size_t)2 * MIB);
    for (unsigned i = 0; i < N; i++) {
        if (i == 2)
            count_anew(k);
        letter_write(&k->chunk, (struct letter){.reader = i, .sections = 20 + pr_rng_below(&k->rng, 20)});
        pr_buf_add(&k->chunk, pr_buf_slice(&attachment));
        struct pr_slice rest = pr_buf_slice(&k->chunk);
        for (size_t n; rest.len > PACK_ORIGINAL_MAX; rest = pr_slice_from(rest, n)) {
            n = pr_sketch_cut(pr_slice_head(rest, PACK_ORIGINAL_MAX - i));
            assert_in_range(n, SKETCH_CUT_FROM, SKETCH_CUT_TO);
            (void)offer(k, pr_slice_head(rest, n));
        }
        (void)offer(k, rest);
    }
    assert_true(k->stored_bytes < (size_t)(N - 2) * 20000);
    pr_buf_fini(&attachment);
}

static void any_content_will_do(void **state)
{
    static const size_t lengths[] = {1, 95, 96, 97, 4095, 16384, PACK_ORIGINAL_MAX};
    struct kit *k = *state;
    for (unsigned i = 0; i < 3 * 256; i++) {
        size_t len = lengths[i % 64 == 0 ? PR_ARRAY_LEN(lengths) - 1 : i % (PR_ARRAY_LEN(lengths) - 1)];
        char *text = pr_malloc(len); /* of its own, so that a read behind its end is seen */
        memset(text, (int)(i / 3), len);
        (void)offer(k, pr_slice(text, len));
        assert_in_range(pr_sketch_cut(pr_slice(text, len)), PR_MIN(len, (size_t)SKETCH_CUT_FROM), len);
        pr_free(text);
    }
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, make, unmake)
    const struct CMUnitTest tests[] = {
        T(the_second_becomes_the_dictionary),
        T(unique_mail_stays_plain),
        T(a_mailing_is_found_after_much_unique_mail),
        T(a_small_common_part_is_soon_left_alone),
        T(mailings_interleave),
        T(mailings_of_one_layout_get_their_own),
        T(letters_that_come_twice_are_one_mailing),
        T(a_drift_is_followed_at_a_distance),
        T(scopes_never_meet),
        T(a_full_catalogue_does_not_thrash),
        T(a_dictionary_serves_for_an_hour),
        T(a_held_entry_outlives_its_service),
        T(one_other_octet_makes_another_chunk),
        T(an_attachment_is_cut_alike),
        T(any_content_will_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
