#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/pack/pack.h"

struct kit {
    struct packer *packer;
    struct unpacker *unpacker;
    struct pr_buf first, second, packed, out;
};

static int make(void **state)
{
    struct kit *k = *state = pr_new(struct kit);
    k->packer = pr_packer_new();
    k->unpacker = pr_unpacker_new();
    return 0;
}

static int unmake(void **state)
{
    struct kit *k = *state;
    pr_packer_free(k->packer);
    pr_unpacker_free(k->unpacker);
    pr_buf_fini(&k->first);
    pr_buf_fini(&k->second);
    pr_buf_fini(&k->packed);
    pr_buf_fini(&k->out);
    pr_free(k);
    return 0;
}

static void fill(struct pr_buf *b, size_t len, uint64_t seed)
{
    struct pr_rng rng;
    pr_rng_init(&rng, seed);
    while (b->len < len)
        pr_buf_u8(b, (unsigned)(pr_rng_next(&rng) & 255));
}

/* Packs a copy of `first` that has another greeting. */
static void pack_second(struct kit *k)
{
    pr_buf_str(&k->second, "Dear reader");
    pr_buf_add(&k->second, pr_slice_from(pr_buf_slice(&k->first), 20));
    struct pack_dictionary *d = pr_pack_dictionary_new(pr_buf_slice(&k->first));
    assert_true(pr_pack(k->packer, d, pr_buf_slice(&k->second), 200, &k->packed));
    pr_pack_dictionary_free(d);
    assert_int_equal(pr_unpack(k->unpacker, pr_buf_slice(&k->first), pr_buf_slice(&k->packed), &k->out), 0);
    assert_true(pr_slice_eq(pr_buf_slice(&k->out), pr_buf_slice(&k->second)));
    pr_buf_clear(&k->out);
}

static void the_largest_chunk_becomes_its_difference(void **state)
{
    struct kit *k = *state;
    size_t size = 0;
    fill(&k->first, PACK_ORIGINAL_MAX, 1);
    pack_second(k);
    assert_int_equal(pr_pack_size(pr_buf_slice(&k->packed), &size), 0);
    assert_int_equal(size, k->second.len);
}

static void a_dictionary_may_begin_with_the_magic_number_of_zstd(void **state)
{
    struct kit *k = *state;
    pr_buf_le32(&k->first, 0xEC30A437);
    fill(&k->first, 5000, 2);
    pack_second(k);
}

static void a_random_dictionary_fits_its_packed_form(void **state)
{
    struct kit *k = *state;
    fill(&k->first, PACK_ORIGINAL_MAX, 3);
    assert_false(pr_pack(k->packer, NULL, pr_buf_slice(&k->first), k->first.len, &k->packed));
    assert_int_equal(k->packed.len, 0);
    assert_true(pr_pack(k->packer, NULL, pr_buf_slice(&k->first), PACK_PACKED_MAX, &k->packed));
    assert_int_equal(pr_unpack(k->unpacker, pr_slice(NULL, 0), pr_buf_slice(&k->packed), &k->out), 0);
    assert_true(pr_slice_eq(pr_buf_slice(&k->out), pr_buf_slice(&k->first)));
}

static void damage_never_gives_other_content(void **state)
{
    struct kit *k = *state;
    fill(&k->first, 5000, 4);
    pack_second(k);
    for (size_t bit = 0; bit < 8 * k->packed.len; bit++) {
        ((unsigned char *)k->packed.ptr)[bit / 8] ^= (unsigned char)(1U << bit % 8);
        int rc = pr_unpack(k->unpacker, pr_buf_slice(&k->first), pr_buf_slice(&k->packed), &k->out);
        assert_true(rc == 0 ? pr_slice_eq(pr_buf_slice(&k->out), pr_buf_slice(&k->second))
                            : rc == PR_ECORRUPT && k->out.len == 0);
        ((unsigned char *)k->packed.ptr)[bit / 8] ^= (unsigned char)(1U << bit % 8);
        pr_buf_clear(&k->out);
    }
    for (size_t len = 0; len < k->packed.len; len++)
        assert_int_equal(pr_unpack(k->unpacker, pr_buf_slice(&k->first), pr_slice(k->packed.ptr, len), &k->out),
                         PR_ECORRUPT);
    k->first.ptr[3000] ^= 1;
    assert_int_equal(pr_unpack(k->unpacker, pr_buf_slice(&k->first), pr_buf_slice(&k->packed), &k->out), PR_ECORRUPT);
    assert_int_equal(pr_unpack(k->unpacker, pr_slice(NULL, 0), pr_buf_slice(&k->packed), &k->out), PR_ECORRUPT);
}

static void a_stated_size_above_the_bound_takes_no_memory(void **state)
{
    struct kit *k = *state;
    pr_buf_u8(&k->packed, 1);
    pr_buf_le32(&k->packed, PACK_ORIGINAL_MAX + 1);
    fill(&k->packed, 100, 5);
    assert_int_equal(pr_unpack(k->unpacker, pr_slice(NULL, 0), pr_buf_slice(&k->packed), &k->out), PR_ECORRUPT);
    assert_int_equal(k->out.cap, 0);
}

static void scopes_have_different_names(void **state)
{
    (void)state;
    struct pack_id a = pr_pack_id(PR_SLICE_LIT("ab"), PR_SLICE_LIT("c")),
                   again = pr_pack_id(PR_SLICE_LIT("ab"), PR_SLICE_LIT("c"));
    struct pack_id shifted = pr_pack_id(PR_SLICE_LIT("a"), PR_SLICE_LIT("bc")),
                   other = pr_pack_id(PR_SLICE_LIT("ba"), PR_SLICE_LIT("c"));
    assert_memory_equal(a.bytes, again.bytes, PACK_ID_LEN);
    assert_memory_not_equal(a.bytes, shifted.bytes, PACK_ID_LEN);
    assert_memory_not_equal(a.bytes, other.bytes, PACK_ID_LEN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_largest_chunk_becomes_its_difference, make, unmake),
        cmocka_unit_test_setup_teardown(a_dictionary_may_begin_with_the_magic_number_of_zstd, make, unmake),
        cmocka_unit_test_setup_teardown(a_random_dictionary_fits_its_packed_form, make, unmake),
        cmocka_unit_test_setup_teardown(damage_never_gives_other_content, make, unmake),
        cmocka_unit_test_setup_teardown(a_stated_size_above_the_bound_takes_no_memory, make, unmake),
        cmocka_unit_test(scopes_have_different_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
