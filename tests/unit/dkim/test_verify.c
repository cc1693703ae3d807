/* Signatures that others made (RFC 6376 A.2, RFC 8463 A.3), and everything that makes one worthless. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/mailauth/dkim/verify.h"
#include "tests/unit/mail/exact.h"

/* RFC 6376 A.2, C: the key was published in RFC 6376 C. */
static const char rfc6376[] = "DKIM-Signature: v=1; a=rsa-sha256; s=brisbane; d=example.com;\r\n"
                              "      c=simple/simple; q=dns/txt; i=joe@football.example.com;\r\n"
                              "      h=Received : From : To : Subject : Date : Message-ID;\r\n"
                              "      bh=2jUSOH9NhtVGCQWNr9BrIAPreKQjO6Sn7XIkfJVOzv8=;\r\n"
                              "      b=AuUoFEfDxTDkHlLXSZEpZj79LICEps6eda7W3deTVFOk4yAUoqOB\r\n"
                              "      4nujc7YopdG5dWLSdNg6xNAZpOPr+kHxt1IrE+NahM6L/LbvaHut\r\n"
                              "      KVdkLLkpVaVVQPzeRDI009SO2Il5Lu7rDNH6mZckBdrIx0orEtZV\r\n"
                              "      4bmp/YzhwvcubU4=;\r\n"
                              "Received: from client1.football.example.com  [192.0.2.1]\r\n"
                              "      by submitserver.example.com with SUBMISSION;\r\n"
                              "      Fri, 11 Jul 2003 21:01:54 -0700 (PDT)\r\n"
                              "From: Joe SixPack <joe@football.example.com>\r\n"
                              "To: Suzie Q <suzie@shopping.example.net>\r\n"
                              "Subject: Is dinner ready?\r\n"
                              "Date: Fri, 11 Jul 2003 21:00:37 -0700 (PDT)\r\n"
                              "Message-ID: <20030712040037.46341.5F8J@football.example.com>\r\n"
                              "\r\n"
                              "Hi.\r\n"
                              "\r\n"
                              "We lost the game. Are you hungry yet?\r\n"
                              "\r\n"
                              "Joe.\r\n";
static const char rfc6376_record[] =
    "v=DKIM1; "
    "p=MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDwIRP/UC3SBsEmGqZ9ZJW3/DkMoGeLnQg1fWn7/zYtIxN2SnFCjxOCKG9v3b4jYfcTNh5"
    "ijSsq631uBItLa7od+v/RtdC2UzJ1lWT947qR+Rcac2gbto/NMqJ0fzfVjH4OuKhitdY9tf6mcwGjaNBcWToIMmPSPDdQPNUYckcQ2QIDAQAB";

/* RFC 8463 A */
static const char rfc8463[] = "DKIM-Signature: v=1; a=ed25519-sha256; c=relaxed/relaxed;\r\n"
                              " d=football.example.com; i=@football.example.com;\r\n"
                              " q=dns/txt; s=brisbane; t=1528637909; h=from : to :\r\n"
                              " subject : date : message-id : from : subject : date;\r\n"
                              " bh=2jUSOH9NhtVGCQWNr9BrIAPreKQjO6Sn7XIkfJVOzv8=;\r\n"
                              " b=/gCrinpcQOoIfuHNQIbq4pgh9kyIK3AQUdt9OdqQehSwhEIug4D11Bus\r\n"
                              " Fa3bT3FY5OsU7ZbnKELq+eXdp1Q1Dw==\r\n"
                              "DKIM-Signature: v=1; a=rsa-sha256; c=relaxed/relaxed;\r\n"
                              " d=football.example.com; i=@football.example.com;\r\n"
                              " q=dns/txt; s=test; t=1528637909; h=from : to : subject :\r\n"
                              " date : message-id : from : subject : date;\r\n"
                              " bh=2jUSOH9NhtVGCQWNr9BrIAPreKQjO6Sn7XIkfJVOzv8=;\r\n"
                              " b=F45dVWDfMbQDGHJFlXUNB2HKfbCeLRyhDXgFpEL8GwpsRe0IeIixNTe3\r\n"
                              " DhCVlUrSjV4BwcVcOF6+FF3Zo9Rpo1tFOeS9mPYQTnGdaSGsgeefOsk2Jz\r\n"
                              " dA+L10TeYt9BgDfQNZtKdN1WO//KgIqXP7OdEFE4LjFYNcUxZQ4FADY+8=\r\n"
                              "From: Joe SixPack <joe@football.example.com>\r\n"
                              "To: Suzie Q <suzie@shopping.example.net>\r\n"
                              "Subject: Is dinner ready?\r\n"
                              "Date: Fri, 11 Jul 2003 21:00:37 -0700 (PDT)\r\n"
                              "Message-ID: <20030712040037.46341.5F8J@football.example.com>\r\n"
                              "\r\n"
                              "Hi.\r\n"
                              "\r\n"
                              "We lost the game.  Are you hungry yet?\r\n"
                              "\r\n"
                              "Joe.\r\n";
static const char rfc8463_ed25519[] = "v=DKIM1; k=ed25519; p=11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=";
static const char rfc8463_rsa[] =
    "v=DKIM1; k=rsa; "
    "p=MIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDkHlOQoBTzWRiGs5V6NpP3idY6Wk08a5qhdR6wy5bdOKb2jLQiY/J16JYi0Qvx/"
    "byYzCNb3W91y3FutACDfzwQ/BC/e/8uBsCR+yz1Lxj+PL6lHvqMKrM3rG4hstT5QjvHO9PzoxZyVYLzBfO2EeC3Ip3G+2kryOTIKT+l/"
    "K4w3QIDAQAB";
/* The same key in the form of PKCS#1, which RFC 6376's text asks for. */
static const char rfc8463_rsa_pkcs1[] = "p=MIGJAoGBAOQeU5CgFPNZGIazlXo2k/eJ1jpaTTxrmqF1HrDLlt04pvaMtCJj8nXoliLRC/"
                                        "H9vJjMI1vdb3XLcW60AIN/PBD8EL97/y4GwJH7LPUvGP48vq"
                                        "Ue+owqszesbiGy1PlCO8c70/OjFnJVgvMF87YR4Lcincb7aSvI5MgpP6X8rjDdAgMBAAE=";

/* The nth signature of the message under the record. */
static struct dkim_verdict check(struct pr_slice message, size_t nth, const char *record, uint64_t now_s)
{
    struct dkim_header h;
    struct dkim_signature s;
    struct dkim_record *r = NULL;
    struct dkim_verdict v = {DKIM_RESULT_NR, "?"};
    uint8_t hash[DKIM_HASH_LEN];
    uint64_t octets = 0;
    size_t end = pr_dkim_header_end(message), at = 0;
    assert_true(end != SIZE_MAX);
    assert_int_equal(pr_dkim_header_split(pr_slice_head(message, end), &h), 0);
    while (!pr_slice_ieq_str(h.fields[at].name, "DKIM-Signature") || nth-- > 0)
        at++;
    bool fine = pr_dkim_signature_parse(&h.fields[at], &s, &v);
    if (fine)
        fine = pr_dkim_record_parse(pr_slice_str(record), &s, &r, &v);
    if (fine) {
        struct dkim_hash *b;
        assert_int_equal(pr_dkim_hash_new(s.body, s.has_limit ? s.limit : DKIM_NO_LIMIT, &b), 0);
        pr_dkim_hash_message(b, message);
        assert_int_equal(pr_dkim_hash_finish(b, hash, &octets), 0);
        pr_dkim_hash_free(b);
        v = pr_dkim_verify(&s, r, &h, hash, octets, now_s);
    }
    pr_dkim_record_free(r);
    pr_dkim_signature_fini(&s);
    pr_dkim_header_fini(&h);
    return v;
}

static void expect(struct dkim_verdict v, enum dkim_result result, const char *why)
{
    if (v.result != result || strstr(v.why, why) == NULL)
        fail_msg("%s (%s) instead of %s (%s)", pr_dkim_result_names[v.result], v.why, pr_dkim_result_names[result],
                 why);
}

static void vectors(void **state)
{
    (void)state;
    expect(check(pr_slice_str(rfc6376), 0, rfc6376_record, 0), DKIM_PASS, "");
    expect(check(pr_slice_str(rfc8463), 0, rfc8463_ed25519, 0), DKIM_PASS, "");
    expect(check(pr_slice_str(rfc8463), 1, rfc8463_rsa, 0), DKIM_PASS, "");
    expect(check(pr_slice_str(rfc8463), 1, rfc8463_rsa_pkcs1, 0), DKIM_PASS, "");
}

static struct pr_slice replaced(struct pr_slice text, const char *from, const char *to, struct pr_buf *out)
{
    size_t at = pr_slice_find_slice(text, pr_slice_str(from));
    if (at == SIZE_MAX)
        fail_msg("not there: %s", from);
    pr_buf_clear(out);
    pr_buf_add(out, pr_slice_head(text, at));
    pr_buf_str(out, to);
    pr_buf_add(out, pr_slice_from(text, at + strlen(from)));
    return pr_buf_slice(out);
}

static void changes(void **state)
{
    (void)state;
    static const struct {
        const char *from, *to;
        enum dkim_result result;
        const char *why;
    } rows[] = {
        {"hungry", "thirsty", DKIM_FAIL, "body"},
        {"Is dinner", "Was dinner", DKIM_FAIL, "header was changed"},
        /* oversigned: From, Subject and Date are twice in h= */
        {"From: Joe", "From: Eve <eve@evil.example>\r\nFrom: Joe", DKIM_FAIL, "header was changed"},
        {"To: Suzie", "Subject: Other\r\nTo: Suzie", DKIM_FAIL, "header was changed"},
        {"t=1528637909", "t=1528637908", DKIM_FAIL, "header was changed"},
        {"b=/gCrinpc", "b=/gCrinpd", DKIM_FAIL, "header was changed"},
        /* relaxed: white space and case of names, unsigned fields, empty lines at the end */
        {"To: Suzie Q", "TO:   Suzie\r\n\tQ", DKIM_PASS, ""},
        {"From: Joe", "X-Other: z\r\nFrom: Joe", DKIM_PASS, ""},
        {"Joe.\r\n", "Joe. \r\n\r\n\r\n", DKIM_PASS, ""},
        {"hungry", " hungry", DKIM_PASS, ""},
        /* tags */
        {"v=1", "v=2", DKIM_PERMERROR, "version"},
        {"v=1; ", "", DKIM_PERMERROR, "missing"},
        {"v=1", "v=1; v=1", DKIM_PERMERROR, "malformed tag list"},
        {"a=ed25519-sha256", "a=rsa-sha1", DKIM_PERMERROR, "rsa-sha1"},
        {"a=ed25519-sha256", "a=rsa-sha256", DKIM_PERMERROR, "another type"},
        {"a=ed25519-sha256", "a=x", DKIM_PERMERROR, "algorithm"},
        {"c=relaxed/relaxed", "c=relaxed/other", DKIM_PERMERROR, "canonicalization"},
        {"c=relaxed/relaxed", "c=relaxed", DKIM_FAIL, "body"},
        {"d=football.example.com", "d=football..com", DKIM_PERMERROR, "d="},
        {"d=football.example.com", "d=ball.example.com", DKIM_PERMERROR, "i= is not within"},
        {"d=football.example.com", "d=otherfootball.example.com", DKIM_PERMERROR, "i= is not within"},
        {"i=@football.example.com", "i=football.example.com", DKIM_PERMERROR, "i="},
        {"i=@football.example.com", "i=x@a.football.example.com", DKIM_FAIL, "header was changed"},
        {"s=brisbane", "s=bris bane", DKIM_PERMERROR, "s="},
        {"s=brisbane", "s=b..e", DKIM_PERMERROR, "s="},
        {"q=dns/txt", "q=http", DKIM_PERMERROR, "q="},
        {"h=from : to", "h=to : to", DKIM_PERMERROR, "" /* from is there again further on */},
        {"h=from :", "h=from : : ", DKIM_PERMERROR, "empty name"},
        {"bh=2jUS", "bh=2jU", DKIM_PERMERROR, "bh="},
        {"b=/gCr", "b=/gC", DKIM_PERMERROR, "b="},
        {"t=1528637909", "t=x", DKIM_PERMERROR, "number"},
        {"t=1528637909", "t=5; x=5", DKIM_PERMERROR, "x="},
        {"t=1528637909", "x=99", DKIM_FAIL, "expired"},
        {"q=dns/txt", "l=3", DKIM_FAIL, "body"},
        {"q=dns/txt", "l=99999", DKIM_PERMERROR, "l="},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf text = {0};
        struct pr_slice changed = exact(replaced(pr_slice_str(rfc8463), rows[i].from, rows[i].to, &text));
        if (strcmp(rows[i].from, "h=from : to") == 0)
            expect(check(changed, 0, rfc8463_ed25519, 100), DKIM_FAIL, "header was changed");
        else
            expect(check(changed, 0, rfc8463_ed25519, 100), rows[i].result, rows[i].why);
        exact_free(changed);
        pr_buf_fini(&text);
    }
}

static void names_without_from(void **state)
{
    (void)state;
    struct dkim_field f = {.raw = PR_SLICE_LIT(":v=1; a=rsa-sha256; d=a.b; s=c; h=to:subject:xfrom; b=AAAA; "
                                               "bh=2jUSOH9NhtVGCQWNr9BrIAPreKQjO6Sn7XIkfJVOzv8=")};
    struct dkim_signature s;
    struct dkim_verdict v;
    f.value = pr_slice_from(f.raw, 1);
    assert_false(pr_dkim_signature_parse(&f, &s, &v));
    expect(v, DKIM_PERMERROR, "From");
    pr_dkim_signature_fini(&s);
}

static void records(void **state)
{
    (void)state;
#define P "p=11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo="
    static const struct {
        const char *record;
        enum dkim_result result;
        const char *why;
    } rows[] = {
        {"k=ed25519; " P, DKIM_PASS, ""},
        {"v=DKIM1; k=ed25519; t=s; s=*; h=sha1:sha256; n=a note; x=y; " P ";", DKIM_PASS, ""},
        {"v=DKIM1; k=ed25519; s=other:email; " P, DKIM_PASS, ""},
        {"v=DKIM2; k=ed25519; " P, DKIM_PERMERROR, "DKIM1"},
        {"k=ed25519; v=DKIM1; " P, DKIM_PERMERROR, "DKIM1"},
        {"v=DKIM1; " P, DKIM_PERMERROR, "another type"},
        {"v=DKIM1; k=rsa; " P, DKIM_PERMERROR, "another type"},
        {"v=DKIM1; k=ed25519; h=sha1; " P, DKIM_PERMERROR, "SHA-256"},
        {"v=DKIM1; k=ed25519; s=tlsrpt; " P, DKIM_PERMERROR, "not for mail"},
        {"v=DKIM1; k=ed25519; p=", DKIM_PERMERROR, "revoked"},
        {"v=DKIM1; k=ed25519", DKIM_PERMERROR, "no key"},
        {"v=DKIM1; k=ed25519; p=AAAA", DKIM_PERMERROR, "does not parse"},
        {"v=DKIM1; k=ed25519; p=%%", DKIM_PERMERROR, "does not parse"},
        {"spf1 all", DKIM_PERMERROR, "malformed"},
        {"", DKIM_PERMERROR, "malformed"},
        {"k=ed25519; p=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", DKIM_FAIL, "header was changed"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        expect(check(pr_slice_str(rfc8463), 0, rows[i].record, 0), rows[i].result, rows[i].why);
    /* t=s with i= below d=, and keys that are too short: 512 bits. */
    expect(check(pr_slice_str(rfc6376), 0,
                 "p=MFwwDQYJKoZIhvcNAQEBBQADSwAwSAJBAOTIR1l6yNvvjFfbKdgh2vD7Xu/oQWPuPHDoIjbu4KX1hYxzmj5DEw6qy0lM/"
                 "zMlckEr6WyTD9iTnX"
                 "xqWxp3OMECAwEAAQ==",
                 0),
           DKIM_PERMERROR, "1024");
    struct pr_buf with_flag = {0};
    pr_buf_str(&with_flag, rfc6376_record);
    pr_buf_str(&with_flag, "; t=y:s");
    expect(check(pr_slice_str(rfc6376), 0, pr_buf_cstr(&with_flag), 0), DKIM_PERMERROR, "subdomains");
    pr_buf_fini(&with_flag);
#undef P
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(vectors),
        cmocka_unit_test(changes),
        cmocka_unit_test(names_without_from),
        cmocka_unit_test(records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
