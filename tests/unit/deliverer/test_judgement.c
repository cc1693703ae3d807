/* What an attempt means, with the built-in rules for replies. The table shows what we do; the test after it crosses
 * all stages, replies, next hops, classes and histories, and checks what must hold for each. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/delivery/replies/replies.h"
#include "common/delivery/replies/treatment.h"
#include "deliverer/core/results/judgement.h"

#define TAKEN "250 2.0.0 Ok"
#define DEAD "550 5.1.1 User unknown"
#define FULL "554 5.2.2 Mailbox full"
#define QUOTA "554 5.7.1 Recipient address rejected: Policy Rejection- Quota Exceeded"
#define SPAM "550 5.7.1 Message rejected as spam"
#define TOO_BIG "552 5.3.4 Message too big"
#define GREYLISTED "450 4.2.0 Recipient address rejected: Greylisted"
#define LATER "451 4.7.1 Please try again later"
#define TOO_FAST "450 4.7.1 Error: too much mail from 192.0.2.1"
#define THROTTLED "451 4.7.650 The mail server [192.0.2.1] has been temporarily rate limited due to IP reputation"
#define BLOCKED "550 5.7.1 Unfortunately, messages from [192.0.2.1] weren't sent (S3150)"
#define CLOSING "421 4.3.2 Service shutting down"
#define SILENCE "connection timed out"

enum hop { MX, PROVIDER, SMARTHOST, POOL_RELAY, LMTP, HOP_NR };
enum { BULK = MAIL_CLASS_BULK, CODE = MAIL_CLASS_TRANSACTIONAL };
enum {
    CONNECT = MAIL_STAGE_CONNECT,
    GREETING = MAIL_STAGE_GREETING,
    MAIL = MAIL_STAGE_MAIL,
    RCPT = MAIL_STAGE_RCPT,
    BODY = MAIL_STAGE_BODY,
};
enum history {
    FIRST,    /* nothing is known */
    THIRD,    /* two unrelated messages have just got the same reply */
    REPAIRED, /* after those and this one, other mail was delivered; now this one is retried */
    HISTORY_NR
};

struct row {
    enum hop hop;
    unsigned class_;
    enum history history;
    unsigned stage;
    const char *reply, *means;
};

/* clang-format off */
static const struct row table[] = {
    /* An MX host or mailbox server knows its mailboxes. */
    {MX,         BULK, FIRST,    BODY,     TAKEN,      "delivered"},
    {MX,         BULK, FIRST,    RCPT,     DEAD,       "bounced"},
    {MX,         BULK, THIRD,    RCPT,     DEAD,       "bounced"},
    {MX,         BULK, THIRD,    BODY,     FULL,       "bounced"},
    {PROVIDER,   BULK, THIRD,    RCPT,     DEAD,       "bounced"},
    {LMTP,       BULK, THIRD,    BODY,     DEAD,       "bounced"},
    {LMTP,       BULK, THIRD,    BODY,     SPAM,       "bounced"},
    /* Another rejection is believed while it is a stray one. */
    {MX,         BULK, FIRST,    BODY,     SPAM,       "bounced"},
    {PROVIDER,   BULK, FIRST,    BODY,     SPAM,       "deferred for 10 s"},
    {MX,         BULK, THIRD,    BODY,     SPAM,       "deferred; the operator is told"},
    {MX,         BULK, REPAIRED, BODY,     SPAM,       "bounced"},
    /* What a relay refuses alike is kept, whatever its words, until the relay takes other mail. */
    {SMARTHOST,  BULK, FIRST,    BODY,     FULL,       "deferred for 10 s"},
    {SMARTHOST,  BULK, THIRD,    BODY,     FULL,       "deferred; the operator is told"},
    {SMARTHOST,  BULK, REPAIRED, BODY,     FULL,       "bounced"},
    {SMARTHOST,  BULK, FIRST,    RCPT,     QUOTA,      "deferred for 10 s"},
    {SMARTHOST,  BULK, THIRD,    RCPT,     QUOTA,      "deferred; the operator is told"},
    {SMARTHOST,  BULK, FIRST,    RCPT,     DEAD,       "bounced"},
    {SMARTHOST,  BULK, THIRD,    RCPT,     DEAD,       "deferred for 10 s; the operator is told"},
    {SMARTHOST,  BULK, REPAIRED, RCPT,     DEAD,       "bounced"},
    {SMARTHOST,  BULK, FIRST,    MAIL,     TOO_BIG,    "bounced"},
    {SMARTHOST,  BULK, THIRD,    MAIL,     TOO_BIG,    "deferred for 10 s; the operator is told"},
    {SMARTHOST,  BULK, THIRD,    BODY,     SILENCE,    "in doubt; the operator is told"},
    /* A relay in a pool leaves all but dead addresses to the other sources. */
    {POOL_RELAY, BULK, FIRST,    BODY,     SPAM,       "deferred"},
    {POOL_RELAY, BULK, FIRST,    RCPT,     DEAD,       "bounced"},
    {POOL_RELAY, BULK, THIRD,    RCPT,     DEAD,       "deferred for 10 s; the operator is told"},
    {POOL_RELAY, BULK, FIRST,    CONNECT,  SILENCE,    "deferred; the destination fails; source backs off for 30 s"},
    /* Only transactional mail leaves a source that is throttled or gets nowhere. */
    {MX,         BULK, FIRST,    MAIL,     TOO_FAST,   "deferred for 15 s"},
    {MX,         CODE, FIRST,    MAIL,     TOO_FAST,   "deferred for 15 s; another source"},
    {PROVIDER,   BULK, FIRST,    MAIL,     THROTTLED,  "deferred for 15 s"},
    {PROVIDER,   CODE, FIRST,    MAIL,     THROTTLED,  "deferred for 15 s; another source"},
    {MX,         BULK, FIRST,    CONNECT,  SILENCE,    "deferred; the destination fails"},
    {MX,         CODE, FIRST,    CONNECT,  SILENCE,    "deferred; the destination fails; another source"},
    {MX,         CODE, FIRST,    GREETING, CLOSING,    "deferred; the destination fails; another source"},
    /* Greylisted mail keeps its source, and so does mail that may be. */
    {MX,         CODE, FIRST,    RCPT,     GREYLISTED, "deferred"},
    {PROVIDER,   CODE, THIRD,    RCPT,     GREYLISTED, "deferred"},
    {MX,         CODE, FIRST,    RCPT,     LATER,      "deferred"},
    {PROVIDER,   CODE, FIRST,    RCPT,     LATER,      "deferred; another source"},
    /* A block bounces nothing. */
    {PROVIDER,   BULK, FIRST,    MAIL,     BLOCKED,    "deferred; the destination fails; source backs off for 7200 s"},
    /* One message cannot make a destination fail. */
    {MX,         BULK, FIRST,    RCPT,     CLOSING,    "deferred"},
    {MX,         BULK, THIRD,    RCPT,     CLOSING,    "deferred; the destination fails"},
    {MX,         BULK, FIRST,    BODY,     SILENCE,    "in doubt"},
};
/* clang-format on */

struct world {
    struct pr_replies *rules;
    struct pr_arena arena;
    struct dlv_record record;
    pr_mono now;
    bool one_sender; /* of all mail; otherwise unrelated messages have nothing in common */
};

static struct dlv_verdict hear(const struct world *w, enum mail_stage stage, const char *reply, struct dlv_rule *rule)
{
    struct pr_slice text = pr_slice_str(reply), host = PR_SLICE_LIT("mx.olc.protection.outlook.com");
    uint16_t code = 0;
    (void)pr_reply_parse(text, &code, &text);
    struct dlv_verdict v = dlv_verdict_make(stage, code, text);
    if (code < 400)
        return v;
    if (dlv_refusal_needs_class(&v)) {
        enum pr_failure f = pr_failure_at(w->rules, stage, host, code, PR_SLICE_LIT(""), text);
        dlv_refusal_class(&v, pr_failure_is_dead_address(f), pr_failure_defers(f));
    }
    const struct pr_conf_reply *r = pr_replies_find(w->rules, host, code, text, NULL);
    if (r != NULL) {
        *rule = (struct dlv_rule){pr_slice_str(r->name),
                                  r->about,
                                  r->adaptive ? PR_REPLY_RETRY : r->then,
                                  r->for_ms,
                                  .threshold = r->threshold,
                                  r->domains,
                                  true};
        (void)dlv_refusal_rule(&v, rule);
    }
    return v;
}

/* message: its number. before: the code of its last attempt, or 0. */
static struct dlv_judgement attempt(struct world *w, const struct row *row, unsigned message, uint16_t before)
{
    static const enum dlv_hop hops[] = {DLV_HOP_MX, DLV_HOP_PROVIDER, DLV_HOP_RELAY, DLV_HOP_RELAY, DLV_HOP_MAILBOXES};
    struct mail_rcpt rcpt = {.address = pr_arena_format(&w->arena, "reader%u@firm.example", message), .code = before};
    const struct mail_group group = {.domain = PR_SLICE_LIT("firm.example"), .rcpts = &rcpt, .n_rcpts = 1};
    const struct mail_envelope envelope = {
        .sender = PR_SLICE_LIT("news@shop.example"), .class_ = (enum mail_class)row->class_, .submitted = true};
    struct dlv_mail m = {0};
    struct dlv_attempt a = {
        &m,
        .names.source = PR_SLICE_LIT("out1"),
        .traits.of = {[TRAIT_MESSAGE] = message, [TRAIT_SENDER] = w->one_sender ? 1 : message, [TRAIT_HOST] = 1},
        .number = before == 0 ? 1 : 2,
        .age_ms = before == 0 ? 0 : 60000,
        .started = w->now = pr_mono_add(w->now, 1000),
        .hop = hops[row->hop],
        .in_pool = row->hop == POOL_RELAY,
        .learns = row->hop != LMTP,
        .early_retry_ms = 15000};
    dlv_mail_init(&m, &envelope, &group, &w->arena);
    const struct dlv_verdict v = hear(w, (enum mail_stage)row->stage, row->reply, &a.rule);
    dlv_mail_decide_rest(&m, &v);
    const struct dlv_result *r = m.results;
    const struct refusal_facts facts =
        pr_refusal_read(w->rules, &(struct pr_refusal){r->stage, r->code, PR_SLICE_LIT("mx.olc.protection.outlook.com"),
                                                       r->enhanced, r->diagnostic, rcpt.address});
    a.refusals = r->code < 400 ? NULL : &facts;
    return dlv_judge(&a, &w->record, w->now);
}

static struct dlv_judgement play(struct world *w, const struct row *row)
{
    dlv_record_fini(&w->record);
    for (unsigned message = 1; row->history != FIRST && message <= 2; message++)
        (void)attempt(w, row, message, 0);
    struct dlv_judgement j = attempt(w, row, 3, 0);
    if (row->history != REPAIRED)
        return j;
    struct dlv_judgement other = attempt(w, &(struct row){row->hop, row->class_, FIRST, BODY, .reply = TAKEN}, 4, 0);
    assert_true(other.streak_ended || j.culprit != DLV_CULPRIT_SENDER || j.backoff.for_ms > 0);
    return attempt(w, row, 3, j.results[0].code);
}

static void describe(const struct dlv_judgement *j, struct pr_buf *out)
{
    static const char *const outcomes[MAIL_OUTCOME_NR] = {[MAIL_OUTCOME_DELIVERED] = "delivered",
                                                          [MAIL_OUTCOME_TEMP] = "deferred",
                                                          [MAIL_OUTCOME_PERM] = "bounced",
                                                          [MAIL_OUTCOME_UNKNOWN] = "in doubt"};
    pr_buf_str(out, outcomes[j->results[0].outcome]);
    if (j->again_ms > 0)
        pr_buf_printf(out, " for %u s", (unsigned)(j->again_ms / 1000));
    if (j->culprit == DLV_CULPRIT_SENDER)
        pr_buf_str(out, "; the operator is told");
    if (j->culprit == DLV_CULPRIT_DESTINATION)
        pr_buf_str(out, "; the destination fails");
    if (j->backoff.for_ms > 0)
        pr_buf_printf(out, "; %s backs off for %u s", pr_mail_silences[j->backoff.of.about],
                      (unsigned)(j->backoff.for_ms / 1000));
    if (j->source_slow)
        pr_buf_str(out, "; another source");
}

static void test_table(void **state)
{
    struct world *w = *state;
    unsigned wrong = 0;
    for (const struct row *row = table; row < table + PR_ARRAY_LEN(table); row++) {
        w->one_sender = row->history == REPAIRED;
        struct pr_buf means = {0};
        const struct dlv_judgement j = play(w, row);
        describe(&j, &means);
        if (strcmp(pr_buf_cstr(&means), row->means) != 0) {
            print_error("row %td, %s: %s; expected: %s\n", row - table, row->reply, pr_buf_cstr(&means), row->means);
            wrong++;
        }
        pr_buf_fini(&means);
    }
    assert_int_equal(wrong, 0);
}

static const char *broken_rule(const struct row *row, const struct dlv_judgement *j)
{
    bool bounced = j->results[0].outcome == MAIL_OUTCOME_PERM, relay = row->hop == SMARTHOST || row->hop == POOL_RELAY;
    bool rejected = row->reply[0] == '5', after_mail = row->stage >= MAIL;
    if (bounced && !rejected)
        return "only a rejection bounces";
    if (relay && row->history == THIRD && bounced)
        return "what a relay refuses alike is kept";
    if (relay && row->history == THIRD && rejected && j->culprit != DLV_CULPRIT_SENDER && j->backoff.for_ms == 0)
        return "the operator is told of it";
    if (row->hop == SMARTHOST && row->history == REPAIRED && rejected && after_mail && !bounced &&
        strcmp(row->reply, BLOCKED) != 0)
        return "it bounces when the relay takes other mail";
    if (!relay && strcmp(row->reply, DEAD) == 0 && row->stage >= RCPT && !bounced)
        return "a dead address bounces at once";
    if (j->source_slow && (row->class_ != CODE || strcmp(row->reply, GREYLISTED) == 0))
        return "bulk mail and greylisted mail keep their source";
    return j->reason.len == 0 ? "a failure has a reason" : NULL;
}

static void test_all_combinations(void **state)
{
    static const char *const replies[] = {DEAD,  FULL,     QUOTA,     SPAM,    TOO_BIG, GREYLISTED,
                                          LATER, TOO_FAST, THROTTLED, BLOCKED, CLOSING, SILENCE};
    static const unsigned stages[] = {GREETING, MAIL, RCPT, MAIL_STAGE_DATA, BODY}, classes[] = {BULK, CODE};
    struct world *w = *state;
    unsigned wrong = 0;
    w->one_sender = true;
    for (size_t i = 0; i < (size_t)HOP_NR * 2 * HISTORY_NR * PR_ARRAY_LEN(stages) * PR_ARRAY_LEN(replies); i++) {
        size_t rest = i / HOP_NR / 2 / HISTORY_NR;
        const struct row row = {(enum hop)(i % HOP_NR), classes[i / HOP_NR % 2],
                                (enum history)(i / HOP_NR / 2 % HISTORY_NR), stages[rest % PR_ARRAY_LEN(stages)],
                                .reply = replies[rest / PR_ARRAY_LEN(stages)]};
        const struct dlv_judgement j = play(w, &row);
        const char *rule = broken_rule(&row, &j);
        if (rule != NULL) {
            print_error("hop %u, history %u, %s, %s: %s\n", row.hop, row.history, pr_mail_stage_names[row.stage],
                        row.reply, rule);
            wrong++;
        }
    }
    assert_int_equal(wrong, 0);
}

static int setup(void **state)
{
    struct world *w = *state = pr_new(struct world);
    struct pr_config *c;
    if (pr_config_parse(PR_SLICE_LIT("hostname: mail.example.org"), NULL, &c, NULL) != 0)
        return 1;
    w->rules = pr_replies_new(c, NULL, NULL);
    pr_config_unref(c);
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    dlv_record_fini(&w->record);
    pr_arena_fini(&w->arena);
    pr_replies_free(w->rules);
    pr_free(w);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_table), cmocka_unit_test(test_all_combinations)};
    return cmocka_run_group_tests(tests, setup, teardown);
}
