/* What receivers want of a sending domain: findings for odd zones, and two properties over random ones: who publishes
 * the proposed lines has no fault left that a line could mend, and answers that come late change nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/delivery/sender/sender.h"
#include "tests/unit/policy/zone.h"

#define RECORD "v=DKIM1; k=rsa; p=" RSA
/* 1024 bits are enough for a reader of records. */
#define RSA                                                                                                                  \
    "MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDwIRP/UC3SBsEmGqZ9ZJW3/DkMoGeLnQg1fWn7/zYtIxN2SnFCjxOCKG9v3b4jYfcTNh5ijSsq631uBItLa7od" \
    "+v/RtdC2UzJ1lWT947qR+Rcac2gbto/NMqJ0fzfVjH4OuKhitdY9tf6mcwGjaNBcWToIMmPSPDdQPNUYckcQ2QIDAQAB"

static const struct sender_source sources[] = {
    {"a", "192.0.2.10", "a.shop.test", {{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 192, 0, 2, 10}}}, false},
    {"b", "192.0.2.11", "b.shop.test", {{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 192, 0, 2, 11}}}, false},
    {"in", "10.0.0.1", "in.shop.test", {{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 10, 0, 0, 1}}}, true},
};
static const struct sender_key keys[] = {{"s1", "/k.pem", "shop.test", RECORD, true}};

/* A zone that is right; each case replaces or adds lines. */
static const char *const right[] = {
    "shop.test SOA ns.shop.test",
    "shop.test MX a.shop.test",
    "a.shop.test A 192.0.2.10",
    "b.shop.test A 192.0.2.11",
    "10.2.0.192.in-addr.arpa PTR a.shop.test",
    "11.2.0.192.in-addr.arpa PTR b.shop.test",
    "shop.test TXT v=spf1 ip4:192.0.2.0/28 -all",
    "_dmarc.shop.test TXT v=DMARC1; p=none",
    "s1._domainkey.shop.test TXT " RECORD,
};

enum { LINES_MAX = 128 };
struct lines {
    char *list[LINES_MAX + 1];
    size_t n;
};

static void lines_add(struct lines *l, const char *text)
{
    assert_true(l->n < LINES_MAX);
    l->list[l->n++] = pr_strdup(text);
}

/* Removes the records with the name and type of the line. */
static void lines_drop(struct lines *l, const char *text)
{
    struct pr_slice rest, name = pr_slice_cut(pr_slice_str(text), ' ', &rest), type = pr_slice_cut(rest, ' ', &rest);
    size_t kept = 0;
    for (size_t i = 0; i < l->n; i++) {
        struct pr_slice n = pr_slice_cut(pr_slice_str(l->list[i]), ' ', &rest), t = pr_slice_cut(rest, ' ', &rest);
        if (pr_slice_ieq(n, name) && pr_slice_eq(t, type))
            pr_free(l->list[i]);
        else
            l->list[kept++] = l->list[i];
    }
    for (size_t i = kept; i < l->n; i++)
        l->list[i] = NULL;
    l->n = kept;
}

static void lines_clear(struct lines *l)
{
    for (size_t i = 0; i < l->n; i++)
        pr_free(l->list[i]);
    *l = (struct lines){.n = 0};
}

/* A proposed line ("a. IN TXT "x" "y"") as the zone of the tests has it. */
static void publish(struct lines *l, const char *line)
{
    struct pr_buf out = {0};
    struct pr_slice rest, name = pr_slice_cut(pr_slice_str(line), ' ', &rest);
    assert_true(name.len > 1 && name.ptr[name.len - 1] == '.');
    assert_true(pr_slice_eq_str(pr_slice_cut(rest, ' ', &rest), "IN"));
    struct pr_slice type = pr_slice_cut(rest, ' ', &rest);
    pr_buf_printf(&out, "%.*s %.*s ", (int)name.len - 1, name.ptr, PR_SLICE_ARG(type));
    if (pr_slice_eq_str(type, "MX"))
        (void)pr_slice_cut(rest, ' ', &rest);
    bool inside = false, text = pr_slice_eq_str(type, "TXT");
    for (size_t i = 0; i < rest.len; i++) {
        if (text && rest.ptr[i] == '"') {
            inside = !inside;
            continue;
        }
        if (text && inside && rest.ptr[i] == '\\')
            i++;
        if (!text || inside)
            pr_buf_char(&out, rest.ptr[i]);
    }
    while (!text && out.len > 0 && out.ptr[out.len - 1] == '.')
        out.len--;
    lines_drop(l, pr_buf_cstr(&out));
    lines_add(l, out.ptr);
    pr_buf_fini(&out);
}

struct asked {
    struct zone zone;
    struct pr_rng *rng; /* NULL: no answer is late */
    uint64_t late[512]; /* questions asked before */
    size_t n;
};

static const struct policy_answer *ask(void *data, enum policy_type type, struct pr_slice name)
{
    struct asked *a = data;
    uint64_t hash = pr_hash(name, type);
    size_t i = 0;
    while (i < a->n && a->late[i] != hash)
        i++;
    if (i == a->n && a->rng != NULL && a->n < PR_ARRAY_LEN(a->late)) {
        a->late[a->n++] = hash;
        return NULL;
    }
    return zone_ask(&a->zone, type, name);
}

static void check(const struct lines *l, struct pr_rng *rng, struct sender_report *ret)
{
    static struct asked a;
    struct sender_facts f = {.domain = PR_SLICE_LIT("shop.test"), .hostname = "a.shop.test", .ehlo = "a.shop.test", .ask = ask, .data = &a};
    f.sources = sources;
    f.n_sources = PR_ARRAY_LEN(sources);
    f.keys = keys;
    f.n_keys = PR_ARRAY_LEN(keys);
    a = (struct asked){.zone = {.lines = (const char *const *)l->list}, .rng = rng};
    pr_sender_check(&f, ret);
    for (unsigned rounds = 0; ret->pending && rounds < 500; rounds++) {
        pr_sender_report_fini(ret);
        pr_sender_check(&f, ret);
    }
    assert_false(ret->pending);
}

static const struct sender_finding *find(const struct sender_report *r, enum sender_verdict v, const char *text)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->findings[i].verdict == v && strstr(r->findings[i].text, text) != NULL)
            return &r->findings[i];
    return NULL;
}

/* One line instead of those with its name and type; with "+" beside them, with "-" they only go. */
static void change(struct lines *l, const char *line)
{
    if (line[0] != '+')
        lines_drop(l, line + (line[0] == '-'));
    if (line[0] != '-')
        lines_add(l, line + (line[0] == '+'));
}

static void test_right(void **state)
{
    struct lines l = {.n = 0};
    struct sender_report r;
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(right); i++)
        lines_add(&l, right[i]);
    check(&l, NULL, &r);
    for (size_t i = 0; i < r.n; i++)
        if (r.findings[i].verdict != SENDER_GOOD && r.findings[i].check != SENDER_SOURCE)
            fail_msg("%s: %s", pr_sender_check_names[r.findings[i].check], r.findings[i].text);
    assert_non_null(find(&r, SENDER_WARNING, "10.0.0.1 of source in is a private address"));
    assert_non_null(find(&r, SENDER_GOOD, "covers all sources"));
    pr_sender_report_fini(&r);
    lines_clear(&l);
}

static void test_faults(void **state)
{
    static const struct {
        const char *line, *text;
        enum sender_verdict verdict;
    } cases[] = {
        {"+shop.test TXT v=spf1 ip4:198.51.100.1 ~all", "several SPF records", SENDER_BAD},
        {"shop.test TXT V=SPF1 IP4:192.0.2.0/28 -ALL", "valid, 0 of 10", SENDER_GOOD},
        {"shop.test TXT v=spf1 a:a.shop.test. a:b.shop.test. -all", "valid, 2 of 10", SENDER_GOOD},
        {"shop.test TXT v=spf1 ip4:192.0.2.0/28 +all", "lets everybody send", SENDER_WARNING},
        {"shop.test TXT v=spf1 ip4:192.0.2.10 -all", "does not cover 192.0.2.11 (fail)", SENDER_BAD},
        {"shop.test TXT v=spf1 include:shop.test -all", "includes itself by include:shop.test", SENDER_BAD},
        {"shop.test TXT v=spf1 ip4:192.0.2.0/28 a a a a a a a a a a a -all", "needs 11 look-ups", SENDER_BAD},
        {"s1._domainkey.shop.test TXT v=DKIM1; k=rsa; p=", "revoked", SENDER_BAD},
        {"s1._domainkey.shop.test TXT v=DKIM1; k=rsa; p=AAAA", "another key", SENDER_BAD},
        {"s1._domainkey.shop.test TXT v=DKIM1;k=rsa;t=s;p= " RSA " ;", "is published", SENDER_GOOD},
        {"s1._domainkey.shop.test TXT k=rsa; h=sha1; p=" RSA, "SHA-256", SENDER_BAD},
        {"s1._domainkey.shop.test TXT v=spf1 -all", "wildcard", SENDER_BAD},
        {"s1._domainkey.shop.test TXT " RSA, "malformed", SENDER_BAD},
        {"+s1._domainkey.shop.test TXT " RECORD, "several TXT records", SENDER_BAD},
        {"-s1._domainkey.shop.test TXT", "no such name", SENDER_BAD},
        {"_dmarc.shop.test TXT v=DMARC1; P=Reject; RUA=mailto:x@shop.test", "is reject", SENDER_GOOD},
        {"_dmarc.shop.test TXT v=spf1 -all", "no DMARC record", SENDER_BAD},
        {"_dmarc.shop.test TXT v=DMARC1; rua=mailto:x@shop.test", "no valid policy", SENDER_BAD},
        {"_dmarc.shop.test TXT v=DMARC1; p=reject; sp=refuse", "no valid policy", SENDER_BAD},
        {"+_dmarc.shop.test TXT v=DMARC1; p=none", "several DMARC records", SENDER_BAD},
        {"shop.test MX .", "takes no mail", SENDER_BAD},
        {"-shop.test SOA", "no SOA record", SENDER_BAD},
        {"-10.2.0.192.in-addr.arpa PTR", "has no name", SENDER_BAD},
        {"11.2.0.192.in-addr.arpa PTR a.shop.test", "does not resolve back", SENDER_BAD},
        {"+shop.test FAILED", "no answer for shop.test", SENDER_WARNING},
    };
    (void)state;
    for (size_t c = 0; c < PR_ARRAY_LEN(cases); c++) {
        struct lines l = {.n = 0};
        struct sender_report r;
        for (size_t i = 0; i < PR_ARRAY_LEN(right); i++)
            lines_add(&l, right[i]);
        change(&l, cases[c].line);
        check(&l, NULL, &r);
        if (find(&r, cases[c].verdict, cases[c].text) == NULL) {
            for (size_t i = 0; i < r.n; i++)
                print_message("%s: %s\n", pr_sender_check_names[r.findings[i].check], r.findings[i].text);
            fail_msg("%s: not found: %s", cases[c].line, cases[c].text);
        }
        if (cases[c].verdict != SENDER_BAD && r.bad > 0)
            fail_msg("%s is a fault", cases[c].line);
        pr_sender_report_fini(&r);
        lines_clear(&l);
    }
}

/* --- random zones --- */

static const char *const menu[] = {
    "-shop.test SOA",
    "-shop.test MX",
    "-shop.test TXT",
    "-a.shop.test A",
    "-_dmarc.shop.test TXT",
    "-s1._domainkey.shop.test TXT",
    "-10.2.0.192.in-addr.arpa PTR",
    "shop.test MX .",
    "shop.test MX gone.shop.test",
    "+shop.test TXT google=1",
    "+shop.test TXT v=spf1 ip4:198.51.100.1 ?all",
    "+shop.test TXT v=spf1 mx \"quoted\" ~all",
    "shop.test TXT v=spf1 ipv4:192.0.2.10 -all",
    "shop.test TXT v=spf1 include:gone.test redirect=shop.test",
    "shop.test TXT v=spf1 include:shop.test a mx -all",
    "shop.test TXT v=spf1 redirect=shop.test",
    "shop.test TXT v=spf1 include:net.test -all",
    "net.test TXT v=spf1 ip4:192.0.2.11 -all",
    "net.test TXT v=spf1 a:gone.test -all",
    "_dmarc.shop.test TXT v=DMARC1; sp=none",
    "+_dmarc.shop.test TXT v=DMARC1; p=none",
    "_dmarc.test TXT v=DMARC1; p=reject; psd=y",
    "s1._domainkey.shop.test TXT p=",
    "+s1._domainkey.shop.test TXT v=spf1",
    "10.2.0.192.in-addr.arpa PTR x.test",
    "11.2.0.192.in-addr.arpa PTR a.shop.test",
};

static void assert_same(const struct sender_report *a, const struct sender_report *b, uint64_t seed)
{
    bool same = a->n == b->n;
    for (size_t i = 0; same && i < a->n; i++)
        same = a->findings[i].verdict == b->findings[i].verdict && strcmp(a->findings[i].text, b->findings[i].text) == 0;
    if (!same)
        fail_msg("seed %llu: late answers change the report", (unsigned long long)seed);
}

/* Publishes each proposed line, and returns their number. */
static size_t publish_all(struct lines *l, const struct sender_report *r)
{
    size_t n = 0;
    for (size_t i = 0; i < r->n; i++)
        if (r->findings[i].verdict == SENDER_BAD && r->findings[i].publish != NULL) {
            publish(l, r->findings[i].publish);
            n++;
        }
    return n;
}

static void test_random_zones(void **state)
{
    enum { SEEDS = 300, ROUNDS = 4 };
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct lines l = {.n = 0};
        struct sender_report r, late;
        struct pr_rng rng;
        pr_rng_init(&rng, seed);
        for (size_t i = 0; i < PR_ARRAY_LEN(right); i++)
            lines_add(&l, right[i]);
        for (uint64_t n = pr_rng_below(&rng, 6); n > 0; n--)
            change(&l, menu[pr_rng_below(&rng, PR_ARRAY_LEN(menu))]);
        check(&l, NULL, &r);
        check(&l, &rng, &late);
        assert_same(&r, &late, seed);
        pr_sender_report_fini(&late);
        for (unsigned round = 0; publish_all(&l, &r) > 0; round++) {
            if (round == ROUNDS)
                fail_msg("seed %llu: published, and still wrong: %s", (unsigned long long)seed, r.findings[0].text);
            pr_sender_report_fini(&r);
            check(&l, NULL, &r);
        }
        pr_sender_report_fini(&r);
        lines_clear(&l);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_right),
        cmocka_unit_test(test_faults),
        cmocka_unit_test(test_random_zones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
