/* The whole evaluation of one message, with answers that come at once, late or never. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/rng.h"
#include "common/mailauth/dkim/sign.h"
#include "common/mailauth/mailauth.h"
#include "tests/unit/policy/zone.h"

/* RFC 8032 7.1, test 1 */
static const char pem[] = "-----BEGIN PRIVATE KEY-----\n"
                          "MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g\n"
                          "-----END PRIVATE KEY-----\n";
#define KEY "k=ed25519; p=11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo="

static const char *const zone[] = {
    "a.test TXT v=spf1 ip4:192.0.2.1 -all exp=why.a.test",
    "why.a.test TXT %{i} is not ours",
    /* What is left of earlier attempts stands before and after the key: no key at all, another key, a revoked one. */
    "s._domainkey.a.test TXT IaaPcHURo=",
    "s._domainkey.a.test TXT k=ed25519; p=PUAXw+hDiVqStwqnTRt+vJyYLM8uxJaMwM1V8Sr0Zgw=",
    "s._domainkey.a.test TXT " KEY,
    "s._domainkey.a.test TXT k=ed25519; p=",
    "_dmarc.a.test TXT v=DMARC1; p=reject",
    "b.test TXT v=spf1 +all",
    "_dmarc.b.test TXT v=DMARC1; p=quarantine",
    "helo.a.test TXT v=spf1 +all",
    "mute.a.test FAILED",
    "mute.b.test FAILED",
    NULL,
};

/* The questions from `known` on get no answer yet, and more of them next time. */
struct slow {
    struct zone *zone;
    size_t known, asked;
    bool failing;
};

static const struct policy_answer *ask(void *data, enum policy_type type, struct pr_slice name)
{
    static const struct policy_answer failed = {.status = POLICY_FAILED};
    struct slow *s = data;
    return s->asked++ < s->known ? zone_ask(s->zone, type, name) : s->failing ? &failed : NULL;
}

/* Signs with d=a.test. */
static void add_signature(struct pr_slice header, struct pr_slice body, struct pr_buf *out)
{
    struct dkim_header h;
    struct dkim_key *key;
    struct dkim_plan plan;
    uint8_t hash[DKIM_HASH_LEN];
    const char *text;
    assert_int_equal(pr_dkim_key_parse(PR_SLICE_LIT(pem), &key, &text), 0);
    assert_int_equal(pr_dkim_header_split(header, &h), 0);
    pr_dkim_plan_init(&plan, NULL, 0, NULL, 0);
    plan.header = plan.body = DKIM_RELAXED;
    assert_int_equal(pr_dkim_hash_of_body(plan.body, body, hash), 0);
    struct dkim_signer signer = {key, PR_SLICE_LIT("a.test"), PR_SLICE_LIT("s")};
    assert_int_equal(pr_dkim_sign(&plan, plan.body, hash, &h, &signer, 1, out), 0);
    pr_dkim_plan_fini(&plan);
    pr_dkim_header_fini(&h);
    pr_dkim_key_free(key);
}

struct message {
    const char *client, *sender, *header;
    bool sign;
};

static void evaluate(const struct message *msg, size_t known, size_t step, bool failing, struct pr_buf *out)
{
    static struct zone z;
    struct slow s = {.zone = &z, .known = known, .failing = failing};
    struct pr_slice body = PR_SLICE_LIT("hello\r\n");
    struct pr_buf header = {0};
    struct mailauth_envelope e = {.has_client = true,
                                  .client = zone_address(msg->client),
                                  .helo = PR_SLICE_LIT("helo.a.test"),
                                  .sender = pr_slice_str(msg->sender),
                                  .now_s = 2};
    z = (struct zone){.lines = zone};
    if (msg->sign)
        add_signature(pr_slice_str(msg->header), body, &header);
    pr_buf_str(&header, msg->header);
    struct mailauth *m = pr_mailauth_new(&e);
    pr_mailauth_header(m, pr_buf_slice(&header));
    for (size_t i = 0; i < body.len; i++)
        pr_mailauth_body(m, pr_slice(body.ptr + i, 1));
    unsigned rounds = 0;
    while (!pr_mailauth_judge(m, ask, &s)) {
        assert_true(++rounds < 100);
        s.known += step;
        s.asked = 0;
    }
    pr_mailauth_field(pr_mailauth_results(m), PR_SLICE_LIT("mx.test"), out);
    pr_mailauth_free(m);
    pr_buf_fini(&header);
}

#define FROM_A "From: Joe <joe@a.test>\r\n"

static void test_field(void **state)
{
    static const struct {
        struct message m;
        const char *says[4];
    } cases[] = {
        {{"192.0.2.1", "joe@a.test", FROM_A, true},
         {"spf=pass smtp.mailfrom=a.test;", "dkim=pass header.d=a.test header.s=s header.a=ed25519-sha256 header.b=",
          "dmarc=pass header.from=a.test\r\n"}},
        {{"192.0.2.2", "joe@a.test", FROM_A, false},
         {"spf=fail smtp.mailfrom=a.test;", "dkim=none;", "dmarc=fail (p=reject) header.from=a.test"}},
        {{"192.0.2.2", "", FROM_A, false}, {"spf=pass smtp.helo=helo.a.test;", "dmarc=pass"}},
        {{"192.0.2.2", "x@b.test", FROM_A, false}, {"spf=pass smtp.mailfrom=b.test;", "dmarc=fail (p=reject)"}},
        /* Each author counts, in whichever field, and the strictest policy. */
        {{"192.0.2.1", "x@a.test", "From: x@a.test, y@b.test\r\n", false},
         {"dmarc=fail (p=quarantine) header.from=b.test"}},
        {{"192.0.2.2", "x@b.test", FROM_A "From: y@b.test\r\n", false}, {"dmarc=fail (p=reject) header.from=a.test"}},
        /* Only silence of the author's own domains is an excuse. */
        {{"192.0.2.2", "x@mute.a.test", FROM_A, false}, {"spf=temperror", "dmarc=temperror"}},
        {{"192.0.2.2", "x@mute.b.test", FROM_A, false}, {"spf=temperror", "dmarc=fail (p=reject)"}},
        {{"192.0.2.2", "x@b.test", "From: nobody\r\n", false}, {"dmarc=permerror reason=\"From has no address,"}},
        {{"192.0.2.2", "x@b.test", "Subject: x\r\n", false}, {"dmarc=permerror"}},
        {{"192.0.2.2", "x@b.test", "From: a@c.test\r\nDKIM-Signature: d=\"x;dmarc=pass\r\n", false},
         {"dkim=permerror reason=\"a required tag is missing\";", "dmarc=none header.from=c.test"}},
        {{"192.0.2.2", "x@b.test", FROM_A "ARC-Seal: i=1\r\n", false}, {"arc=fail reason=\"a field is malformed"}},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct pr_buf field = {0};
        evaluate(&cases[i].m, SIZE_MAX, 0, false, &field);
        for (size_t k = 0; k < 4 && cases[i].says[k] != NULL; k++)
            if (strstr(pr_buf_cstr(&field), cases[i].says[k]) == NULL)
                fail_msg("%zu: %s", i, pr_buf_cstr(&field));
        pr_buf_fini(&field);
    }
}

/* However the answers come, the result is the same. */
static void test_late(void **state)
{
    static const struct message m = {"192.0.2.2", "x@a.test", FROM_A, true};
    struct pr_buf at_once = {0};
    struct pr_rng rng;
    (void)state;
    evaluate(&m, SIZE_MAX, 0, false, &at_once);
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct pr_buf later = {0};
        pr_rng_init(&rng, seed);
        evaluate(&m, pr_rng_below(&rng, 4), 1 + pr_rng_below(&rng, 3), false, &later);
        if (!pr_slice_eq(pr_buf_slice(&at_once), pr_buf_slice(&later)))
            fail_msg("seed %llu: %s", (unsigned long long)seed, pr_buf_cstr(&later));
        pr_buf_fini(&later);
    }
    pr_buf_fini(&at_once);
}

/* Without answers nothing passes, and nothing fails for good. */
static void test_silence(void **state)
{
    static const struct message m = {"192.0.2.1", "x@a.test", FROM_A, true};
    struct pr_buf field = {0};
    (void)state;
    evaluate(&m, 0, 0, true, &field);
    assert_non_null(strstr(pr_buf_cstr(&field), "spf=temperror"));
    assert_non_null(strstr(field.ptr, "dkim=temperror"));
    assert_non_null(strstr(field.ptr, "dmarc=temperror"));
    pr_buf_fini(&field);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_field), cmocka_unit_test(test_late),
                                       cmocka_unit_test(test_silence)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
