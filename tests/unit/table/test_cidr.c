/* CIDR tables, with a search line by line as the oracle. */
#include "tests/unit/table/fixture.h"

#include "common/base/rng.h"
#include "common/table/ask.h"

enum { LINES = 30, HOSTS = 16, HOST_BITS = 4 };

struct rule {
    enum { PLAIN, IF, ENDIF } kind;
    bool v4, negated;
    unsigned host, free_bits;
};

static void write_address(bool v4, unsigned host, struct pr_buf *out)
{
    pr_buf_printf(out, v4 ? "192.0.2.%u" : "2001:db8::%x", host);
}

static void random_table(struct pr_rng *rng, struct rule rules[LINES], struct pr_buf *out)
{
    unsigned open = 0;
    for (unsigned i = 0; i < LINES; i++) {
        struct rule *r = &rules[i];
        uint64_t kind = pr_rng_below(rng, 10);
        *r = (struct rule){kind == 0               ? IF
                           : kind <= 2 && open > 0 ? ENDIF
                                                   : PLAIN,
                           pr_rng_below(rng, 3) > 0, pr_rng_below(rng, 20) == 0, (unsigned)pr_rng_below(rng, HOSTS),
                           (unsigned)pr_rng_below(rng, HOST_BITS)};
        open = open + (r->kind == IF) - (r->kind == ENDIF);
        if (r->kind == ENDIF) {
            pr_buf_str(out, "endif\n");
            continue;
        }
        pr_buf_printf(out, "%s%s", r->kind == IF ? "if " : "", r->negated ? "!" : "");
        write_address(r->v4, r->host, out);
        pr_buf_printf(out, "/%u", (r->v4 ? 32 : 128) - r->free_bits);
        if (r->kind == PLAIN)
            pr_buf_printf(out, " %u", i);
        pr_buf_char(out, '\n');
    }
    for (; open > 0; open--)
        pr_buf_str(out, "endif\n");
}

/* LINES: none. */
static unsigned first_match(const struct rule rules[LINES], bool v4, unsigned host)
{
    unsigned i = 0, skipped = 0;
    for (; i < LINES; i++) {
        const struct rule *r = &rules[i];
        bool matches = skipped == 0 && r->v4 == v4 && (r->host >> r->free_bits == host >> r->free_bits) != r->negated;
        if (r->kind == PLAIN && matches)
            break;
        skipped = skipped + (r->kind == IF && !matches) - (r->kind == ENDIF && skipped > 0);
    }
    return i;
}

static void test_the_first_line_decides(void **state)
{
    struct world w;
    struct pr_rng rng;
    struct rule rules[LINES];
    struct pr_buf text = {0}, key = {0}, value = {0};
    (void)state;
    pr_rng_init(&rng, 101);
    world_dir(&w);
    world_write(&w, "t", "");
    world_start(&w, "  - {name: t, type: cidr, file: %s/t}\n");
    for (unsigned round = 0; round < 300; round++) {
        pr_buf_clear(&text);
        random_table(&rng, rules, &text);
        world_write(&w, "t", pr_buf_cstr(&text));
        struct pr_table_reader *r = pr_table_reader_new(w.config);
        for (unsigned i = 0; i < 2 * HOSTS; i++) {
            uint32_t line = LINES;
            pr_buf_clear(&key);
            write_address(i < HOSTS, i % HOSTS, &key);
            if (pr_table_ask(r, PR_SLICE_LIT("t"), pr_buf_slice(&key), &value) != PR_TABLE_NOT_FOUND)
                assert_int_equal(pr_parse_u32(pr_buf_slice(&value), LINES, &line), 0);
            if (line != first_match(rules, i < HOSTS, i % HOSTS))
                fail_msg("round %u: %s gives %u in\n%s", round, pr_buf_cstr(&key), line, pr_buf_cstr(&text));
        }
        pr_table_reader_free(r);
    }
    pr_buf_fini(&text);
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_first_line_decides)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
