/* Which refusals the lane takes for a limit of the host, and which for the fault of the mail. Also: who goes first. */
#include "deliverer/core/pushback.h"
#include "deliverer/core/results/group_rates.h"
#include "tests/unit/deliverer/lane_world.h"

#define TEXT PR_SLICE_LIT("451 4.7.0 not now")
enum { USUAL = 1, RARE = 2 };

static struct dlv_record record;

/* Names of different lengths. */
static struct dlv_subject mail(size_t recipient, size_t domain, size_t tenant)
{
    static const char text[] = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
    const struct dlv_trait_names names = {{[TRAIT_RECIPIENT] = {text, recipient},
                                           [TRAIT_DOMAIN] = {text, domain},
                                           [TRAIT_SENDER_DOMAIN] = {text, 0},
                                           [TRAIT_TENANT] = {text, tenant}}};
    return (struct dlv_subject){&record, names, dlv_traits_hash(&names)};
}

static bool passed(struct dlv_group_rates *x, const struct dlv_subject *m, bool paced)
{
    bool exempt = dlv_groups_passed(x, m, paced, (pr_mono){1});
    (void)dlv_record_add(&record, ENTRY_DELIVERED, &m->traits, 0, (pr_mono){1});
    return exempt;
}

static struct dlv_job *started(struct world *w)
{
    struct dlv_job *job = job_send(w, 0, 5);
    turn(w);
    assert_int_equal(job->phase, DLV_PHASE_STARTED);
    return job;
}

/* True: the job is tried again. */
static bool answer(struct world *w, struct dlv_job *job, struct dlv_reply r)
{
    struct dlv_conn *conn = job->conn;
    bool again = dlv_lane_replied(w->lane, job, &r, w->now);
    if (r.sign == DLV_SIGN_DELIVERED)
        (void)dlv_record_add(&record, ENTRY_DELIVERED, &r.mail.traits, 0, w->now);
    if (again)
        assert_true(dlv_lane_requeue(w->lane, job, true, w->now));
    else
        dlv_lane_done(w->lane, job, r.sign == DLV_SIGN_DELIVERED ? DLV_SITE_OK : DLV_SITE_UNTOUCHED, TEXT);
    dlv_lane_idle(w->lane, conn, w->now);
    turn(w);
    return again;
}

static bool reply(struct world *w, struct dlv_job *job, enum dlv_sign sign, uint16_t domain)
{
    return answer(w, job, (struct dlv_reply){sign, REFUSAL_UNKNOWN, TEXT, .mail = mail(0, domain, 0)});
}

static bool crowded(struct world *w, struct dlv_job *job, uint16_t domain)
{
    return answer(w, job, (struct dlv_reply){DLV_SIGN_DEFERRED, REFUSAL_CONNECTIONS, TEXT, .mail = mail(0, domain, 0)});
}

static void begin_working(struct world *w, uint32_t slots)
{
    world_open(w, slots);
    for (int i = 0; i < 20; i++)
        assert_false(reply(w, started(w), DLV_SIGN_DELIVERED, USUAL));
}

static struct mail_pushback told(struct world *w)
{
    pass(w, 1000);
    ask_gate(w);
    assert_int_equal(w->n_wants, 1);
    return w->wants[0].pushback;
}

static bool is_excused(struct world *w)
{
    struct dlv_lane_action a;
    struct dlv_conn conn;
    (void)job_send(w, 0, 5);
    assert_true(dlv_lane_next(w->lane, &a, w->now) && a.type == DLV_LANE_OPEN);
    dlv_lane_open(w->lane, &conn, a.dest, w->now);
    conn.answered = true;
    bool excused = dlv_lane_refused(w->lane, &conn, TEXT, w->now);
    dlv_lane_closed(w->lane, &conn, w->now);
    turn(w);
    return excused;
}

static void test_refused_connection(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 2);
    assert_false(is_excused(&w)); /* nothing works */
    assert_true(is_excused(&w));
    assert_int_equal(w.opened, 0);
    assert_int_equal(told(&w).refused, 1);
    world_end(&w);
}

static void test_a_deferral_counts_if_the_message_passes_elsewhere(void **state)
{
    (void)state;
    for (unsigned passes = 0; passes < 2; passes++) {
        struct world w;
        begin_working(&w, 2);
        struct dlv_job *first = started(&w), *second = started(&w);
        assert_true(reply(&w, second, DLV_SIGN_DEFERRED, USUAL));
        assert_int_equal(w.n_conns, 1);
        assert_false(reply(&w, first, DLV_SIGN_DELIVERED, USUAL));
        assert_false(reply(&w, second, passes ? DLV_SIGN_DELIVERED : DLV_SIGN_DEFERRED, USUAL));
        assert_int_equal(told(&w).refused, passes);
        world_end(&w);
    }
}

static void test_a_connection_that_is_deferred_at_mail_is_not_accepted_yet(void **state)
{
    struct world w;
    const struct dlv_reply deferred = {DLV_SIGN_DEFERRED, REFUSAL_UNKNOWN, TEXT, mail(0, USUAL, 0),
                                       .before_rcpt = true};
    (void)state;
    world_open(&w, 2);
    (void)started(&w);
    (void)answer(&w, started(&w), deferred);
    (void)told(&w);
    assert_int_equal(w.wants[0].accepted, 1);
    assert_false(reply(&w, started(&w), DLV_SIGN_DELIVERED, USUAL));
    (void)told(&w);
    assert_int_equal(w.wants[0].accepted, 2);
    world_end(&w);
}

static void test_greylisting_refuses_no_connection(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 2);
    (void)started(&w);
    for (size_t i = 0; i < 20; i++) {
        const struct dlv_reply greylisted = {DLV_SIGN_DEFERRED, REFUSAL_MESSAGE, TEXT, .mail = mail(i, USUAL, 0)};
        assert_false(answer(&w, started(&w), greylisted));
        assert_int_equal(w.n_conns, 2);
    }
    const struct mail_pushback news = told(&w);
    assert_int_equal(news.refused, 0);
    assert_int_equal(news.answered, 20);
    world_end(&w);
}

static bool too_fast(struct world *w, struct dlv_subject m, bool retried)
{
    return answer(w, started(w), (struct dlv_reply){DLV_SIGN_DEFERRED, REFUSAL_VOLUME, TEXT, m, .retried = retried});
}

static void test_a_busy_mailbox_counts_once_and_its_retries_never(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 1);
    for (uint16_t i = 0; i < 20; i++) {
        assert_false(too_fast(&w, mail(30, USUAL, 0), false));
        assert_false(too_fast(&w, mail(i, USUAL, 0), true));
    }
    assert_int_equal(told(&w).throttled, 1);
    world_end(&w);
}

static void begin_paced(struct world *w)
{
    begin_working(w, 1);
    (void)told(w);
    grant_limited(w, 1, 10, 1000);
    pass(w, 500);
}

static void test_a_second_turn_under_a_rate_counts_too(void **state)
{
    struct world w;
    const struct dlv_reply deferred = {DLV_SIGN_DEFERRED, REFUSAL_VOLUME, TEXT, .mail = mail(1, USUAL, 0)};
    (void)state;
    begin_paced(&w);
    struct dlv_job *job = started(&w);
    assert_true(answer(&w, job, deferred));
    pass(&w, 500);
    assert_false(answer(&w, job, deferred));
    assert_int_equal(told(&w).throttled, 2);
    world_end(&w);
}

/* Or else two busy mailboxes in a row would pause the source. */
static void test_the_second_turn_of_a_retry_counts_only_before_rcpt(void **state)
{
    (void)state;
    for (uint32_t before_rcpt = 0; before_rcpt < 2; before_rcpt++) {
        struct world w;
        struct dlv_reply r = {DLV_SIGN_DELIVERED, REFUSAL_VOLUME, TEXT, mail(1, USUAL, 0), .retried = true};
        dlv_record_fini(&record);
        begin_paced(&w);
        assert_false(answer(&w, started(&w), r));
        pass(&w, 500);
        r.sign = DLV_SIGN_DEFERRED;
        r.before_rcpt = before_rcpt;
        struct dlv_job *job = started(&w);
        assert_true(answer(&w, job, r));
        pass(&w, 500);
        assert_false(answer(&w, job, r));
        assert_int_equal(told(&w).throttled, 1 + before_rcpt);
        world_end(&w);
    }
}

static void test_a_retry_under_a_rate_gets_two_more_turns(void **state)
{
    struct world w;
    const struct dlv_reply deferred = {DLV_SIGN_DEFERRED, REFUSAL_UNKNOWN, TEXT, mail(1, USUAL, 0), .retried = true};
    (void)state;
    begin_paced(&w);
    struct dlv_job *job = started(&w);
    for (int turns = 0; turns < 3; turns++) {
        assert_int_equal(answer(&w, job, deferred), turns < 2);
        pass(&w, 500);
    }
    world_end(&w);
}

static void test_early_retries_need_a_working_host_and_end(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 1);
    const struct dlv_dest *d = w.conns[0]->dest;
    const pr_mono stalled = pr_mono_add(w.now, 200000);
    assert_int_equal(dlv_dest_early_retry_ms(d, 1, 0, w.now), 15000);
    assert_int_equal(dlv_dest_early_retry_ms(d, 3, 900000, w.now), 240000);
    assert_int_equal(dlv_dest_early_retry_ms(d, 5, 1300000, w.now), 0);
    assert_int_equal(dlv_dest_early_retry_ms(d, 1, 5000, stalled), 0);
    assert_int_equal(dlv_dest_early_retry_ms(d, 2, 300000, stalled), 0);
    assert_int_equal(dlv_dest_early_retry_ms(d, 2, 16000, stalled), 60000);
    world_end(&w);
}

static bool without_reason(struct world *w, struct dlv_job *job, size_t recipient)
{
    return answer(w, job,
                  (struct dlv_reply){DLV_SIGN_DEFERRED, REFUSAL_UNKNOWN, TEXT, .mail = mail(recipient, USUAL, 0)});
}

static void test_a_second_turn_tells_a_limit_from_greylisting(void **state)
{
    (void)state;
    for (unsigned limit = 0; limit < 2; limit++) {
        struct world w;
        dlv_record_fini(&record);
        begin_working(&w, 1);
        assert_false(without_reason(&w, started(&w), 1));
        struct dlv_job *job = started(&w);
        const struct dlv_dest *d = job->dest;
        assert_true(without_reason(&w, job, 2));
        assert_int_equal(job->phase, DLV_PHASE_READY);
        pass(&w, 500);
        assert_false(limit ? reply(&w, job, DLV_SIGN_DELIVERED, USUAL) : without_reason(&w, job, 2));
        assert_int_equal(dlv_dest_means_volume(d, REFUSAL_UNKNOWN, w.now), limit);
        assert_false(dlv_dest_means_volume(d, REFUSAL_MESSAGE, w.now));
        assert_false(dlv_dest_means_volume(d, REFUSAL_UNKNOWN, pr_mono_add(w.now, 60000)));
        world_end(&w);
    }
}

static void test_a_host_that_greylists_all_costs_few_delays(void **state)
{
    struct world w;
    unsigned delays = 0;
    (void)state;
    world_open(&w, 1);
    for (size_t i = 1; i < 30; i++) {
        struct dlv_job *job = job_send(&w, 0, 5);
        turn(&w);
        if (job->phase == DLV_PHASE_READY) {
            delays++;
            pass(&w, 500);
        }
        assert_false(without_reason(&w, job, i));
    }
    assert_int_equal(delays, 5);
    world_end(&w);
}

static void test_the_gate_hears_of_a_login_code_in_a_pause(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 1);
    assert_false(too_fast(&w, mail(1, USUAL, 0), false));
    grant_limited(&w, 1, 60, UINT64_C(3600000));
    struct dlv_job *code = job_make(&w, 0, 5);
    code->urgent = true;
    assert_int_equal(job_arrives(&w, code), DLV_ADMIT_OK);
    (void)told(&w);
    assert_true(w.wants[0].urgent);
    world_end(&w);
}

static void test_a_throttled_group_is_slowed_alone(void **state)
{
    (void)state;
    static const char *const names[] = {"domain loud", "sender loud", "tenant loud"};
    static const enum dlv_trait traits[] = {TRAIT_DOMAIN, TRAIT_SENDER_DOMAIN, TRAIT_TENANT};
    for (size_t t = 0; t < DLV_GROUP_KINDS; t++) {
        struct dlv_group_rates x = {0};
        dlv_record_fini(&record);
        struct dlv_subject loud, clean = mail(0, 0, 0);
        unsigned tried = 0;
        const char *found = "";
        for (size_t i = 0; i < 10; i++) {
            loud = mail(i, 0, 0);
            loud.names.of[traits[t]] = PR_SLICE_LIT("loud");
            loud.traits = dlv_traits_hash(&loud.names);
            (void)passed(&x, &clean, false);
            assert_int_equal(dlv_groups_deferred(&x, &loud, true, (pr_mono){1}), i < 2);
        }
        const struct gate_groups told = dlv_groups_report(&x);
        assert_true(told.n == 1 && told.items[0].throttled == 8);
        told.items[0].per_hour = 3600;
        dlv_groups_granted(&x, told);
        for (pr_mono now = {1000}; now.ms < 61000; now.ms += 100) {
            assert_int_equal(dlv_groups_wait_ms(&x, &clean.names, now, &found), 0);
            tried += dlv_groups_wait_ms(&x, &loud.names, now, &found) == 0;
        }
        assert_string_equal(found, names[t]);
        assert_in_range(tried, 60, 63);
        pr_free(x.groups);
    }
}

static void test_the_gate_hears_that_a_new_group_has_passed_before(void **state)
{
    (void)state;
    for (unsigned has_passed = 0; has_passed < 2; has_passed++) {
        struct dlv_group_rates x = {0};
        dlv_record_fini(&record);
        const struct dlv_subject first = mail(30, 0, has_passed), clean = mail(0, 0, 0);
        (void)passed(&x, &first, false);
        for (size_t i = 0; i < 10; i++) {
            const struct dlv_subject loud = mail(i, 0, 1);
            (void)passed(&x, &clean, false);
            (void)dlv_groups_deferred(&x, &loud, false, (pr_mono){1});
        }
        const struct gate_groups told = dlv_groups_report(&x);
        assert_true(told.n == 1 && told.items[0].deferred > 0);
        assert_int_equal(told.items[0].ok, has_passed);
        pr_free(x.groups);
    }
}

static void test_a_newcomer_is_exempt_unless_the_limit_is_shared(void **state)
{
    (void)state;
    for (uint16_t tenants = 1; tenants <= 2; tenants++) {
        struct dlv_group_rates x = {0};
        dlv_record_fini(&record);
        const struct dlv_subject newcomer = mail(0, 0, 9);
        bool exempt = false;
        for (uint16_t i = 0; i < 30; i++) {
            const struct dlv_subject m = mail(i, 0, i % tenants);
            assert_false(passed(&x, &m, true));
            assert_true(dlv_groups_deferred(&x, &m, true, (pr_mono){1}));
        }
        for (int i = 0; i < 6; i++)
            exempt = passed(&x, &newcomer, true);
        assert_int_equal(exempt, tenants == 1);
    }
}

/* Two tenants have met the host's limit alike. Then the mail of one ends, and the limit is met again. */
static void test_mail_that_has_ended_is_not_taken_for_spared(void **state)
{
    (void)state;
    for (unsigned goes_on = 0; goes_on < 2; goes_on++) {
        struct dlv_group_rates x = {0};
        bool counts_for_all = true;
        dlv_record_fini(&record);
        for (uint16_t i = 0; i < 6; i++) {
            const struct dlv_subject m = mail(i, 0, 1 + i % 2);
            assert_true(dlv_groups_deferred(&x, &m, true, (pr_mono){1}));
        }
        const struct dlv_subject other = mail(0, 0, 3);
        for (int i = 0; i < 24; i++)
            (void)passed(&x, &other, true);
        for (uint16_t i = 6; i < 12; i++) {
            const struct dlv_subject m = mail(i, 0, 1);
            if (goes_on)
                (void)dlv_record_add(&record, ENTRY_DELIVERED, &other.traits, 0, (pr_mono){i});
            counts_for_all = dlv_groups_deferred(&x, &m, true, (pr_mono){i});
        }
        assert_int_equal(counts_for_all, !goes_on);
        pr_free(x.groups);
    }
}

static void test_a_low_rate_opens_one_connection(void **state)
{
    struct world w;
    struct dlv_lane_action a;
    struct dlv_conn conn;
    (void)state;
    world_open(&w, 10);
    grant_limited(&w, 10, 600, UINT64_C(3600000));
    for (int i = 0; i < 10; i++)
        (void)job_send(&w, 0, 5);
    assert_true(dlv_lane_next(w.lane, &a, w.now) && a.type == DLV_LANE_OPEN);
    dlv_lane_open(w.lane, &conn, a.dest, w.now);
    assert_false(dlv_lane_next(w.lane, &a, w.now));
    dlv_lane_closed(w.lane, &conn, w.now);
    world_end(&w);
}

static void test_mail_that_is_not_tried_uses_no_turn(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    grant_limited(&w, 1, 60, UINT64_C(3600000));
    struct dlv_job *paused = started(&w), *probe = job_send(&w, 0, 5), *third = job_send(&w, 0, 5);
    struct dlv_conn *conn = paused->conn;
    dlv_lane_done(w.lane, paused, DLV_SITE_UNTOUCHED, TEXT);
    dlv_lane_refund_turn(w.lane, conn);
    grant_limited(&w, 1, 30, UINT64_C(3600000));
    dlv_lane_idle(w.lane, conn, w.now);
    turn(&w);
    assert_int_equal(probe->phase, DLV_PHASE_STARTED);
    assert_false(reply(&w, probe, DLV_SIGN_DELIVERED, USUAL));
    assert_int_equal(third->phase, DLV_PHASE_READY);
    world_end(&w);
}

static void test_one_crowded_domain_closes_no_working_connection(void **state)
{
    struct world w;
    (void)state;
    begin_working(&w, 2);
    struct dlv_job *first = started(&w);
    (void)started(&w);
    assert_false(crowded(&w, first, RARE));
    assert_int_equal(told(&w).refused, 0);
    assert_true(crowded(&w, started(&w), USUAL));
    world_end(&w);
}

/* The second 421 comes on a new connection, which the host might not have wanted. */
static void test_mail_that_ends_connections_leaves_no_slot_unused(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        const bool same_sender = i % 2, same_domain = i / 2;
        struct world w;
        struct dlv_reply closed = {DLV_SIGN_CLOSED, REFUSAL_UNKNOWN, TEXT, .mail = mail(0, RARE, 0)};
        begin_working(&w, 3);
        struct dlv_job *first = started(&w), *second = started(&w);
        closed.mail.traits.of[TRAIT_SENDER_DOMAIN] = 7;
        (void)dlv_lane_replied(w.lane, first, &closed, w.now);
        closed.mail.traits.of[TRAIT_SENDER_DOMAIN] = same_sender ? 7 : 8;
        closed.mail.traits.of[TRAIT_DOMAIN] += !same_domain;
        (void)dlv_lane_replied(w.lane, second, &closed, w.now);
        assert_int_equal(second->conn->use.refused, !same_sender && !same_domain);
        world_end(&w);
    }
}

static void test_login_codes_overtake_but_not_for_ever(void **state)
{
    struct world w;
    (void)state;
    world_open(&w, 1);
    struct dlv_job *running = started(&w), *bulk = job_send(&w, 0, 5);
    for (int i = 0; i <= 16; i++) {
        struct dlv_job *code = job_make(&w, 0, 5);
        code->urgent = true;
        assert_int_equal(job_arrives(&w, code), DLV_ADMIT_OK);
        assert_false(reply(&w, running, DLV_SIGN_DELIVERED, USUAL));
        running = i < 16 ? code : bulk;
        assert_int_equal(running->phase, DLV_PHASE_STARTED);
    }
    world_end(&w);
}

static void test_only_a_silent_host_is_given_up_early(void **state)
{
    (void)state;
    for (unsigned heard = 0; heard < 2; heard++) {
        struct world w;
        struct dlv_conn conn;
        unsigned aborts = 0;
        begin_working(&w, 2);
        dlv_lane_open(w.lane, &conn, w.conns[0]->dest, w.now);
        if (heard)
            dlv_lane_heard(&conn);
        for (int second = 0; second < 7; second++) {
            assert_false(reply(&w, started(&w), DLV_SIGN_DELIVERED, USUAL));
            pass(&w, 1000);
            aborts += w.aborts;
        }
        assert_int_equal(aborts, !heard);
        dlv_lane_closed(w.lane, &conn, w.now);
        world_end(&w);
    }
}

static unsigned aborts_of_a_silent_connection(struct world *w)
{
    struct dlv_lane_action a;
    struct dlv_conn conn;
    unsigned aborts = 0;
    assert_true(dlv_lane_next(w->lane, &a, w->now) && a.type == DLV_LANE_OPEN);
    dlv_lane_open(w->lane, &conn, a.dest, w->now);
    conn.answered = true;
    for (int second = 0; second < 28 && aborts == 0; second++) {
        renew(w);
        pass(w, 1000);
        aborts += w->aborts;
    }
    assert_true(aborts == 0 || dlv_lane_refused(w->lane, &conn, TEXT, w->now));
    dlv_lane_closed(w->lane, &conn, w->now);
    return aborts;
}

static void test_silence_beside_other_lanes_is_a_refusal_once(void **state)
{
    (void)state;
    for (unsigned others = 0; others < 2; others++) {
        struct world w;
        world_open(&w, 2);
        const struct dlv_grant g = {
            .destination = DEST, .pool = POOL, .seq = ++w.next_seq, .slots = 2, .others_work = others};
        assert_true(dlv_lane_gate_grant(w.lane, 0, w.epoch, w.t_seq, 30000, &g, 1, w.now));
        (void)job_send(&w, 0, 5);
        assert_int_equal(aborts_of_a_silent_connection(&w), others);
        assert_int_equal(aborts_of_a_silent_connection(&w), 0);
        world_end(&w);
    }
}

static int teardown(void **state)
{
    (void)state;
    dlv_record_fini(&record);
    return 0;
}

#define TEST(fn) cmocka_unit_test_teardown(fn, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_refused_connection),
        TEST(test_a_deferral_counts_if_the_message_passes_elsewhere),
        TEST(test_greylisting_refuses_no_connection),
        TEST(test_a_connection_that_is_deferred_at_mail_is_not_accepted_yet),
        TEST(test_a_busy_mailbox_counts_once_and_its_retries_never),
        TEST(test_a_second_turn_under_a_rate_counts_too),
        TEST(test_the_second_turn_of_a_retry_counts_only_before_rcpt),
        TEST(test_a_retry_under_a_rate_gets_two_more_turns),
        TEST(test_early_retries_need_a_working_host_and_end),
        TEST(test_a_second_turn_tells_a_limit_from_greylisting),
        TEST(test_a_host_that_greylists_all_costs_few_delays),
        TEST(test_the_gate_hears_of_a_login_code_in_a_pause),
        TEST(test_a_throttled_group_is_slowed_alone),
        TEST(test_the_gate_hears_that_a_new_group_has_passed_before),
        TEST(test_a_newcomer_is_exempt_unless_the_limit_is_shared),
        TEST(test_mail_that_has_ended_is_not_taken_for_spared),
        TEST(test_a_low_rate_opens_one_connection),
        TEST(test_mail_that_is_not_tried_uses_no_turn),
        TEST(test_mail_that_ends_connections_leaves_no_slot_unused),
        TEST(test_login_codes_overtake_but_not_for_ever),
        TEST(test_silence_beside_other_lanes_is_a_refusal_once),
        TEST(test_only_a_silent_host_is_given_up_early),
        TEST(test_one_crowded_domain_closes_no_working_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
