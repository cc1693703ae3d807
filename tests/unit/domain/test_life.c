/* A sending domain against a small DNS, from its first check to the removal of a retired key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/customers/domain/keys.h"
#include "common/customers/domain/life.h"
#include "common/mail/heard.h"
#include "tests/unit/policy/zone.h"

#define HOUR_MS UINT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)
#define SETTINGS "hostname: mx.service.test\n"
#define DELEGATED                                                                                                      \
    SETTINGS "dkim: {rotation: {program: [/bin/true]}}\ncustomers: {domains: {delegation_zone: keys.service.test}}\n"

enum { LINES_MAX = 32 };

struct world {
    struct pr_config *config;
    struct domain_rules rules;
    struct cust_object domain;
    struct cust_domain *d;
    pr_wall now;
    const char *lines[LINES_MAX + 1];
    size_t n_lines;
    struct zone zone;
    bool changed;
    struct pr_buf told;
    struct pr_arena arena;
};

static struct world *begin(const char *settings)
{
    struct world *w = pr_new(struct world);
    struct domain_fault fault;
    w->now.ms = 20000 * DAY_MS;
    const struct domain_wish wish = {.name = PR_SLICE_LIT("shop.test"), .tenant = PR_SLICE_LIT("shop"), .now = w->now};
    assert_int_equal(pr_config_parse(pr_slice_str(settings), "test.yaml", &w->config, NULL), 0);
    assert_int_equal(pr_domain_new(w->config, &wish, &w->arena, &w->domain, &fault), 0);
    w->domain.created = w->now;
    w->d = &w->domain.as_domain;
    w->rules = pr_domain_rules(w->config);
    w->zone.lines = w->lines;
    return w;
}

static void end(struct world *w)
{
    pr_config_unref(w->config);
    pr_buf_fini(&w->told);
    pr_arena_fini(&w->arena);
    pr_free(w);
}

static void add(struct world *w, const char *line)
{
    assert_true(w->n_lines < LINES_MAX);
    w->lines[w->n_lines++] = line;
    w->lines[w->n_lines] = NULL;
}

static void drop(struct world *w, const char *start)
{
    size_t kept = 0;
    for (size_t i = 0; i < w->n_lines; i++)
        if (!pr_slice_starts(pr_slice_str(w->lines[i]), pr_slice_str(start)))
            w->lines[kept++] = w->lines[i];
    w->n_lines = kept;
    w->lines[kept] = NULL;
}

/* As a resolver gives them: a key behind its alias, and an MX record as the name alone. */
static void publish(struct world *w)
{
    struct domain_record *r;
    size_t n = pr_domain_records(w->config, &w->domain, NULL, &w->arena, &r);
    drop(w, "");
    for (size_t i = 0; i < n; i++) {
        struct pr_slice value = r[i].type[0] == 'M' ? pr_slice(r[i].value.ptr + 3, r[i].value.len - 4) : r[i].value;
        if (r[i].purpose != CUST_RECORD_DKIM)
            add(w, pr_arena_printf(&w->arena, "%.*s %s %.*s", PR_SLICE_ARG(r[i].name), r[i].type, PR_SLICE_ARG(value)));
    }
    for (const struct cust_key *k = w->d->keys; k < w->d->keys + w->d->n_keys; k++)
        add(w, pr_arena_printf(&w->arena, "%s TXT %s", pr_domain_key_name(&w->domain, k->selector, &w->arena).ptr,
                               k->record.ptr));
    add(w, "mx.service.test A 192.0.2.1");
}

/* The events of the step, as "KIND:RECORD ". */
static const char *told(struct world *w, struct domain_step *step)
{
    struct mail_heard h;
    pr_buf_clear(&w->told);
    for (struct pr_slice items = pr_buf_slice(&step->events); items.len > 0;) {
        assert_int_equal(pr_mail_heard_next(&items, &h), 0);
        assert_true(pr_slice_eq(h.tenant, w->domain.tenant) && pr_slice_eq(h.remote, w->domain.name));
        pr_buf_printf(&w->told, "%s:%.*s ", pr_mail_event_names[h.kind] + strlen("domain_"), PR_SLICE_ARG(h.enhanced));
    }
    w->changed = step->changed;
    pr_buf_fini(&step->events);
    return pr_buf_cstr(&w->told);
}

static const char *check(struct world *w, uint64_t later_ms)
{
    struct domain_wanted wanted;
    struct domain_sight sight;
    w->now.ms += later_ms;
    struct domain_step step = {.domain = &w->domain, .now = w->now, .arena = &w->arena};
    pr_domain_wanted(w->config, &w->domain, NULL, &w->arena, &wanted);
    pr_domain_inspect(&(struct domain_question){&w->domain, &wanted, zone_ask, &w->zone}, &w->arena, &sight);
    assert_false(sight.pending);
    pr_domain_judge(&w->rules, &sight, &step);
    return told(w, &step);
}

static const char *rotate(struct world *w)
{
    struct domain_step step = {.domain = &w->domain, .now = w->now, .arena = &w->arena};
    struct cust_key key;
    assert_int_equal(pr_domain_key_make(2048, &w->arena, &key), 0);
    assert_true(pr_domain_begin_rotation(key, &step));
    return told(w, &step);
}

/* Does the chore, if it is one in our zone. */
static enum domain_chore chore(struct world *w, uint64_t later_ms)
{
    const struct cust_key *key;
    w->now.ms += later_ms;
    struct domain_step step = {.domain = &w->domain, .now = w->now, .arena = &w->arena};
    enum domain_chore kind = pr_domain_chore(&w->rules, &w->domain, w->now, &key);
    if (key != NULL)
        pr_domain_zone_changed(key->record, kind == DOMAIN_PUBLISH, &step);
    return kind;
}

static uint64_t delay(const struct world *w) { return pr_domain_plan(&w->rules, &w->domain, w->now).delay_ms; }

static void test_verified_broken_repaired(void **state)
{
    struct world *w = begin(SETTINGS);
    (void)state;
    assert_string_equal(check(w, 0), "");
    assert_int_equal(w->d->state, CUST_DOMAIN_PENDING);
    assert_int_equal(delay(w), 10000);
    assert_string_equal(check(w, HOUR_MS), "");
    assert_false(w->changed);
    assert_in_range(delay(w), 1, HOUR_MS / 4);

    publish(w);
    assert_string_equal(check(w, 1), "verified: ");
    for (size_t i = 0; i < CUST_RECORD_NR; i++)
        assert_int_equal(w->d->checks[i].finding, CUST_GOOD);
    assert_int_equal(pr_domain_plan(&w->rules, &w->domain, w->now).urgency, DOMAIN_ROUTINE);

    drop(w, "_dmarc");
    assert_string_equal(check(w, 1), "broken:dmarc ");
    assert_int_equal(w->d->state, CUST_DOMAIN_VERIFIED);
    drop(w, "pr");
    assert_string_equal(check(w, 1), "broken:dkim ");
    assert_int_equal(w->d->state, CUST_DOMAIN_BROKEN);
    assert_string_equal(check(w, 1), "");
    publish(w);
    assert_string_equal(check(w, 1), "repaired:dkim repaired:dmarc ");
    assert_int_equal(w->d->state, CUST_DOMAIN_VERIFIED);

    drop(w, "");
    add(w, "shop.test FAILED");
    add(w, "_dmarc.shop.test FAILED");
    add(w, "bounces.shop.test FAILED");
    add(w,
        pr_arena_printf(&w->arena, "%s FAILED", pr_domain_key_name(&w->domain, w->d->keys[0].selector, &w->arena).ptr));
    assert_string_equal(check(w, DAY_MS), "");
    assert_false(w->changed);
    end(w);
}

static void test_odd_records(void **state)
{
    static const struct {
        const char *instead_of, *line;
        enum cust_record purpose;
        enum cust_finding finding;
    } cases[] = {
        {"shop.test TXT", "shop.test TXT v=spf1 ip4:198.51.100.1 +A:MX.service.test -all", CUST_RECORD_SPF, CUST_GOOD},
        {"shop.test TXT", "shop.test TXT v=spf1 -a:mx.service.test ~all", CUST_RECORD_SPF, CUST_WRONG},
        {"shop.test TXT", "shop.test TXT v=spf1 -all a:mx.service.test", CUST_RECORD_SPF, CUST_WRONG},
        {"shop.test TXT", "shop.test TXT v=spf1 a:mx.service.test \x01\r\n", CUST_RECORD_SPF, CUST_WRONG},
        {"shop.test TXT", "shop.test TXT something else", CUST_RECORD_SPF, CUST_MISSING},
        {"nothing", "shop.test TXT v=spf1 -all", CUST_RECORD_SPF, CUST_WRONG},
        {"bounces.shop.test MX", "bounces.shop.test MX mx.other.test", CUST_RECORD_RETURN_PATH, CUST_WRONG},
        {"bounces.shop.test TXT", "other.test A 192.0.2.9", CUST_RECORD_RETURN_PATH, CUST_MISSING},
        {"_dmarc", "_dmarc.shop.test TXT v=DMARC1; p=reject", CUST_RECORD_DMARC, CUST_GOOD},
        {"nothing", "_dmarc.shop.test TXT v=DMARC1; p=reject", CUST_RECORD_DMARC, CUST_WRONG},
    };
    struct world *w = begin(SETTINGS);
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        const struct cust_check *found = &w->d->checks[cases[i].purpose];
        publish(w);
        drop(w, cases[i].instead_of);
        add(w, cases[i].line);
        (void)check(w, 1);
        if (found->finding != cases[i].finding)
            fail_msg("%s: %s", cases[i].line, pr_domain_finding_names[found->finding]);
        for (size_t j = 0; j < found->text.len; j++)
            assert_in_range(found->text.ptr[j], ' ', '~');
    }
    end(w);
}

static void test_a_proposal_extends_the_record(void **state)
{
    struct world *w = begin(SETTINGS);
    (void)state;
    add(w, "shop.test TXT v=spf1 ip4:198.51.100.1 -all");
    (void)check(w, 1);
    publish(w);
    assert_string_equal(w->lines[2], "shop.test TXT v=spf1 a:mx.service.test ip4:198.51.100.1 -all");
    (void)check(w, 1);
    assert_int_equal(w->d->checks[CUST_RECORD_SPF].finding, CUST_GOOD);
    end(w);
}

#define INCLUDED SETTINGS "customers: {domains: {spf_include: spf.service.test}}\n"
#define FROM(address) INCLUDED "sources: [{name: a, ipv4: " address "}]\npools: [{name: default, sources: [a]}]\n"

static void test_spf_as_a_receiver_judges(void **state)
{
    static const char *const settings[] = {INCLUDED, FROM("192.0.2.1"), FROM("192.0.2.99")};
    static const struct {
        const char *terms;
        bool passes[PR_ARRAY_LEN(settings)];
    } cases[] = {
        {"include:spf.service.test ~all", {true, true, false}},
        {"include:SPF.service.test. ~all", {true, true, false}},
        {"redirect=spf.service.test", {true, true, false}},
        {"redirect=group.test", {true, true, false}},
        {"include:group.test include:gone.test -all", {true, true, false}},
        {"include:gone.test include:group.test -all", {false, false, false}},
        {"a:a.test a:b.test a:c.test include:group.test -all", {false, false, false}},
        {"~include:group.test -all", {false, false, false}},
        {"-all redirect=group.test", {false, false, false}},
        {"-ip4:192.0.2.1 include:spf.service.test -all", {true, false, false}},
        {"ip4:192.0.2.0/24 -all", {false, true, true}},
    };
    (void)state;
    for (size_t s = 0; s < PR_ARRAY_LEN(settings); s++) {
        struct world *w = begin(settings[s]);
        add(w, "spf.service.test TXT v=spf1 ip4:192.0.2.0/28 -all");
        add(w, "group.test TXT v=spf1 include:spf.service.test ~all");
        for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
            drop(w, "shop.test");
            add(w, pr_arena_printf(&w->arena, "shop.test TXT v=spf1 %s", cases[i].terms));
            (void)check(w, 1);
            if (w->d->checks[CUST_RECORD_SPF].finding != (cases[i].passes[s] ? CUST_GOOD : CUST_WRONG))
                fail_msg("settings %zu: %s", s, cases[i].terms);
        }
        end(w);
    }
}

static void test_another_key_proves_nothing(void **state)
{
    struct world *w = begin(SETTINGS);
    struct cust_key other;
    (void)state;
    assert_int_equal(pr_domain_key_make(2048, &w->arena, &other), 0);
    publish(w);
    w->d->keys[0].record = other.record;
    assert_string_equal(check(w, 1), "");
    assert_int_equal(w->d->state, CUST_DOMAIN_PENDING);
    assert_int_equal(w->d->checks[CUST_RECORD_DKIM].finding, CUST_WRONG);
    end(w);
}

static void test_rotation_waits_for_the_owner(void **state)
{
    struct world *w = begin(SETTINGS);
    (void)state;
    assert_int_equal(chore(w, 200 * DAY_MS), DOMAIN_NO_CHORE); /* it is pending */
    w->d->keys[0].since = w->now;
    publish(w);
    assert_string_equal(check(w, 0), "verified: ");
    assert_int_equal(chore(w, 179 * DAY_MS), DOMAIN_NO_CHORE);
    assert_int_equal(chore(w, 11 * DAY_MS), DOMAIN_MAKE_KEY);
    assert_string_equal(rotate(w), "key_pending:dkim ");
    assert_int_equal(chore(w, 0), DOMAIN_NO_CHORE);
    assert_string_equal(check(w, 400 * DAY_MS), "");

    publish(w);
    assert_string_equal(check(w, 1), "");
    assert_in_range(delay(w), 1, w->rules.settle_ms);
    drop(w, pr_arena_cstr(&w->arena, w->d->keys[1].selector));
    assert_string_equal(check(w, w->rules.settle_ms), "");
    publish(w);
    assert_string_equal(check(w, 1), ""); /* it settles anew */
    assert_int_equal(w->d->keys[0].state, CUST_KEY_SIGNING);
    assert_string_equal(check(w, w->rules.settle_ms), "key_rotated:dkim ");
    assert_ptr_equal(pr_domain_key(w->d, CUST_KEY_SIGNING), &w->d->keys[1]);
    assert_int_equal(w->d->keys[0].private_key.bytes.len, 0);
    assert_string_equal(check(w, w->rules.keep_ms - 1), "");
    assert_string_equal(check(w, 1), "key_removed:dkim ");
    assert_int_equal(w->d->n_keys, 1);
    end(w);
}

static void test_delegated_selectors_take_turns(void **state)
{
    struct world *w = begin(DELEGATED);
    (void)state;
    assert_int_equal(chore(w, 0), DOMAIN_PUBLISH);
    publish(w);
    assert_string_equal(check(w, 1), "verified: ");
    assert_string_equal(rotate(w), "");
    assert_int_equal(chore(w, 0), DOMAIN_PUBLISH);
    assert_string_equal(check(w, DAY_MS), "key_pending:dkim "); /* the second alias is missing */
    assert_string_equal(check(w, DAY_MS), "");
    publish(w);
    assert_string_equal(check(w, 1), "");
    assert_string_equal(check(w, w->rules.settle_ms), "key_rotated:dkim ");
    assert_int_equal(chore(w, w->rules.keep_ms - 1), DOMAIN_NO_CHORE);
    assert_int_equal(chore(w, 1), DOMAIN_WITHDRAW);
    assert_string_equal(check(w, w->rules.ttl_ms - 1), "");
    assert_false(pr_domain_has_room(w->d));
    assert_string_equal(check(w, 1), "");
    assert_string_equal(rotate(w), "");
    assert_true(pr_slice_eq_str(pr_domain_key(w->d, CUST_KEY_NEXT)->selector, "pr1"));
    end(w);
}

static void test_bad_wishes(void **state)
{
    static const char *const cases[][5] = {
        {"test", "", "", "", "name"},
        {"192.0.2.1", "", "", "", "name"},
        {"a b.test", "", "", "", "name"},
        {"a.test", "b.other.test", "", "", "return_path"},
        {"a.test", "b\nsend", "", "", "return_path"},
        {"a.test", "", "s1", "", "private_key"},
        {"a.test", "", "s1", "no key", "private_key"},
        {"a.test", "", "", "no key", "selector"},
        {"a.test", "", "s 1", "no key", "selector"},
    };
    struct world *w = begin(SETTINGS);
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
        const struct domain_wish wish = {.name = pr_slice_str(cases[i][0]),
                                         .return_path = pr_slice_str(cases[i][1]),
                                         .selector = pr_slice_str(cases[i][2]),
                                         .private_key = pr_slice_str(cases[i][3])};
        struct cust_object made;
        struct domain_fault fault;
        assert_int_equal(pr_domain_new(w->config, &wish, &w->arena, &made, &fault), PR_EPARSE);
        assert_string_equal(fault.field, cases[i][4]);
    }
    end(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_verified_broken_repaired),
        cmocka_unit_test(test_odd_records),
        cmocka_unit_test(test_a_proposal_extends_the_record),
        cmocka_unit_test(test_another_key_proves_nothing),
        cmocka_unit_test(test_rotation_waits_for_the_owner),
        cmocka_unit_test(test_delegated_selectors_take_turns),
        cmocka_unit_test(test_bad_wishes),
        cmocka_unit_test(test_spf_as_a_receiver_judges),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
