/* The manners of the trial sink that are those of large providers: their quota, what they count, and that the rules that come
 * with Postrider understand them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/delivery/replies/replies.h"
#include "deploy/cli/trial/sink_behaviour.h"

enum { START_MS = 1000000 };

static const struct mail_reply *ask(struct manners *m, const char *client, enum ing_stage stage, unsigned open, uint64_t now_ms)
{
    struct ing_question q = {.stage = stage};
    struct manner_client c = {.address = pr_slice_str(client), .open = open};
    return cli_manners_judge(m, &q, &c, now_ms)->reply;
}

/* How many messages are taken at that moment. */
static unsigned taken(struct manners *m, const char *client, uint64_t now_ms)
{
    unsigned n = 0;
    while (n < 10000 && ask(m, client, ING_AT_MAIL, 0, now_ms) == NULL)
        n++;
    return n;
}

static void test_quota(void **state)
{
    (void)state;
    for (unsigned i = MANNER_GMAIL; i < MANNER_NR; i++) {
        const struct provider *p = cli_manner_infos[i].provider;
        struct manners *m = pr_new(struct manners);
        struct manner_counts *n = &m->counts[i];
        bool shared = p->quotas[PROVIDER_OF_ADDRESS].messages == 0;
        unsigned most = p->quotas[shared ? PROVIDER_OF_SITE : PROVIDER_OF_ADDRESS].messages;
        atomic_store(&m->now, i);
        assert_int_equal(taken(m, "192.0.2.1", START_MS), most);
        assert_int_equal(taken(m, "192.0.2.2", START_MS), shared ? 0 : most); /* each address has its own */
        assert_int_equal(atomic_load(&n->refusals), 2);
        /* What was under way is refused, and breaks no silence. */
        assert_non_null(ask(m, "192.0.2.1", ING_AT_MAIL, 0, START_MS + 50));
        assert_int_equal(atomic_load(&n->early), 0);
        /* Who does not wait, waits longer. */
        assert_non_null(ask(m, "192.0.2.1", ING_AT_MAIL, 0, START_MS + 1000));
        assert_non_null(ask(m, "192.0.2.1", ING_AT_MAIL, 0, START_MS + 2000));
        assert_int_equal(atomic_load(&n->early), 2);
        assert_int_equal(atomic_load(&n->refusals), 5);
        assert_int_equal(taken(m, "192.0.2.1", START_MS + 4000), most);
        assert_int_equal(atomic_load(&n->early), 2);
        pr_free(m);
    }
}

static void test_quota_of_all(void **state)
{
    (void)state;
    struct manners *m = pr_new(struct manners);
    unsigned n = 0;
    atomic_store(&m->now, MANNER_YAHOO);
    for (unsigned i = 1; i <= 9; i++) {
        char client[] = "192.0.2.0";
        client[8] = (char)('0' + i);
        n += taken(m, client, START_MS);
    }
    assert_int_equal(n, cli_provider_yahoo.quotas[PROVIDER_OF_SITE].messages);
    pr_free(m);
}

static unsigned taken_from(struct manners *m, const char *domain, uint64_t now_ms)
{
    struct pr_buf mail = {0};
    unsigned n = 0;
    pr_buf_printf(&mail, "Subject: x\r\n%s%s%s\r\n\r\nx\r\n", domain[0] == '\0' ? "" : "DKIM-Signature: v=1; a=rsa-sha256; s=a;\r\n d=", domain,
                  domain[0] == '\0' ? "X: y" : "; h=from; bh=eA==; b=eA==");
    while (n < 1000 && cli_manners_judge_content(m, pr_buf_slice(&mail), now_ms)->reply == NULL)
        n++;
    pr_buf_fini(&mail);
    return n;
}

static void test_quota_of_a_domain(void **state)
{
    (void)state;
    struct manners *m = pr_new(struct manners);
    unsigned most = cli_provider_gmail.quotas[PROVIDER_OF_DOMAIN].messages;
    assert_int_equal(taken_from(m, "a.example", START_MS), 1000); /* a good sink */
    atomic_store(&m->now, MANNER_GMAIL);
    assert_int_equal(taken_from(m, "a.example", START_MS), most);
    assert_int_equal(taken_from(m, "b.example", START_MS), most);
    assert_int_equal(taken_from(m, "a.example", START_MS + 500), 0);
    assert_int_equal(atomic_load(&m->counts[MANNER_GMAIL].early), 1);
    assert_int_equal(taken_from(m, "a.example", START_MS + 3000), most);
    assert_int_equal(taken_from(m, "", START_MS), 1000);
    pr_free(m);
}

static void test_quota_is_for_a_time(void **state)
{
    (void)state;
    struct manners *m = pr_new(struct manners);
    atomic_store(&m->now, MANNER_GMAIL);
    unsigned most = cli_provider_gmail.quotas[PROVIDER_OF_ADDRESS].messages;
    for (unsigned i = 0; i < 10 * most; i++)
        assert_null(ask(m, "192.0.2.1", ING_AT_MAIL, 0, START_MS + i * PROVIDER_SPAN_MS / most));
    pr_free(m);
}

static void test_connections(void **state)
{
    (void)state;
    struct manners *m = pr_new(struct manners);
    for (unsigned i = MANNER_GMAIL; i < MANNER_NR; i++) {
        const struct provider *p = cli_manner_infos[i].provider;
        atomic_store(&m->now, i);
        assert_null(ask(m, "192.0.2.1", ING_AT_CONNECT, p->connections - 1, START_MS));
        assert_non_null(ask(m, "192.0.2.1", ING_AT_CONNECT, p->connections, START_MS));
        (void)taken(m, "192.0.2.1", START_MS);
        assert_int_equal(ask(m, "192.0.2.1", ING_AT_CONNECT, 0, START_MS + 500) != NULL, p->greets_with_it);
        assert_int_equal(atomic_load(&m->counts[i].early), p->greets_with_it);
    }
    pr_free(m);
}

static void on_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)data;
    (void)rule;
    (void)file;
    fail_msg("%s", text);
}

/* The shipped rules answer each refusal for too much mail with silence, for that which it is about. */
static void test_rules_know_them(void **state)
{
    (void)state;
    static const enum pr_reply_about abouts[] = {[PROVIDER_OF_ADDRESS] = PR_ABOUT_SOURCE, [PROVIDER_OF_DOMAIN] = PR_ABOUT_SENDER, [PROVIDER_OF_SITE] = PR_ABOUT_SITE};
    struct pr_config *c;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: mail.example.org"), NULL, &c, NULL), 0);
    struct pr_replies *rules = pr_replies_new(c, on_fault, NULL);
    for (unsigned i = MANNER_GMAIL * PROVIDER_OF_NR; i < MANNER_NR * PROVIDER_OF_NR; i++) {
        const struct provider_quota *q = &cli_manner_infos[i / PROVIDER_OF_NR].provider->quotas[i % PROVIDER_OF_NR];
        const struct mail_reply *r = q->refusal.reply;
        struct pr_buf text = {0};
        if (q->messages == 0)
            continue;
        pr_buf_printf(&text, "%s %s", r->enhanced, r->text);
        const struct pr_conf_reply *rule = pr_replies_find(rules, PR_SLICE_LIT("mx01.mail.icloud.com"), r->code, pr_buf_slice(&text), NULL);
        if (rule == NULL || rule->then != PR_REPLY_WAIT || rule->about != abouts[i % PROVIDER_OF_NR])
            fail_msg("%s: %s for %s", cli_manner_infos[i / PROVIDER_OF_NR].name, rule == NULL ? "no rule" : rule->name, pr_buf_cstr(&text));
        pr_buf_fini(&text);
    }
    pr_replies_free(rules);
    pr_config_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_quota),
        cmocka_unit_test(test_quota_of_all),
        cmocka_unit_test(test_quota_of_a_domain),
        cmocka_unit_test(test_quota_is_for_a_time),
        cmocka_unit_test(test_connections),
        cmocka_unit_test(test_rules_know_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
