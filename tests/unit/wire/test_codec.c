/* Every message survives encode and decode; limits and references outside the payload are refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/wire/key_owners.h"
#include "common/wire/messages.h"

struct wire {
    struct pr_buf header, payload;
    struct pr_arena arena;
};

static int round_trip(struct wire *w, const struct wire_msg *in, struct wire_msg *out)
{
    pr_buf_clear(&w->header);
    pr_buf_clear(&w->payload);
    pr_wire_encode(in, &w->header, &w->payload);
    return pr_wire_decode(pr_buf_slice(&w->header), pr_buf_slice(&w->payload), &w->arena, out);
}

static void wire_fini(struct wire *w)
{
    pr_buf_fini(&w->header);
    pr_buf_fini(&w->payload);
    pr_arena_fini(&w->arena);
}

#define assert_slice(a, b) assert_true(pr_slice_eq((a), (b)))

static void test_enqueue(void **state)
{
    (void)state;
    struct wire w = {0};
    struct wire_enqueue_group groups[2] = {
        {PR_SLICE_LIT("a.example"), PR_SLICE_LIT("ga"), 1},
        {PR_SLICE_LIT("b.example"), PR_SLICE_LIT("gb"), 100},
    };
    struct wire_enqueue_item items[3] = {
        {.token = {{1, 2, 3}}, .tenant = PR_SLICE_LIT("t"), .pool = PR_SLICE_LIT("p"), .class_ = MAIL_CLASS_BULK,
         .envelope = PR_SLICE_LIT("env"), .groups = groups, .n_groups = 2, .body = PR_SLICE_LIT("hello"), .size_bytes = 5},
        {.token = {{9}}, .groups = groups, .n_groups = 1, .body_id = 77, .n_chunks = 200, .size_bytes = 50000000},
        {.token = {{8}}, .groups = groups + 1, .n_groups = 1, .body = PR_SLICE_LIT("second"), .size_bytes = 6},
    };
    struct wire_msg in = {.type = WIRE_ENQUEUE, .enqueue = {3, items, 3}}, out;
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.type, WIRE_ENQUEUE);
    assert_int_equal(out.enqueue.shard, 3);
    assert_int_equal(out.enqueue.n, 3);
    assert_memory_equal(out.enqueue.items[0].token.bytes, items[0].token.bytes, 16);
    assert_slice(out.enqueue.items[0].body, PR_SLICE_LIT("hello"));
    assert_slice(out.enqueue.items[0].groups[1].domain, groups[1].domain);
    assert_int_equal(out.enqueue.items[0].groups[1].n_rcpts, 100);
    assert_int_equal(out.enqueue.items[0].class_, MAIL_CLASS_BULK);
    assert_int_equal(out.enqueue.items[1].body_id, 77);
    assert_int_equal(out.enqueue.items[1].n_chunks, 200);
    assert_slice(out.enqueue.items[2].body, PR_SLICE_LIT("second"));
    /* The same header with a shorter payload points outside it. */
    assert_int_equal(
        pr_wire_decode(pr_buf_slice(&w.header), pr_slice_head(pr_buf_slice(&w.payload), 8), &w.arena, &out), PR_EPARSE);
    wire_fini(&w);
}

static void test_enqueue_refused(void **state)
{
    (void)state;
    struct wire_enqueue_group group = {PR_SLICE_LIT("a.example"), PR_SLICE_LIT("g"), 1};
    struct wire_enqueue_group crowd = {PR_SLICE_LIT("a.example"), PR_SLICE_LIT("g"), MAIL_GROUP_RCPTS_MAX + 1};
    struct wire_enqueue_group nowhere = {PR_SLICE_LIT(""), PR_SLICE_LIT("g"), 1};
    const struct wire_enqueue_item bad[] = {
        {.groups = &group, .n_groups = 0, .body = PR_SLICE_LIT("x"), .size_bytes = 1},
        {.groups = &crowd, .n_groups = 1, .body = PR_SLICE_LIT("x"), .size_bytes = 1},
        {.groups = &nowhere, .n_groups = 1, .body = PR_SLICE_LIT("x"), .size_bytes = 1},
        {.groups = &group, .n_groups = 1, .body = PR_SLICE_LIT("x"), .size_bytes = 2},
        {.groups = &group, .n_groups = 1, .body = PR_SLICE_LIT("x"), .size_bytes = 1, .body_id = 5, .n_chunks = 1},
        {.groups = &group, .n_groups = 1, .size_bytes = 9, .body_id = 5},
        {.groups = &group, .n_groups = 1, .body = PR_SLICE_LIT("x"), .size_bytes = 1, .class_ = MAIL_CLASS_NR},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++) {
        struct wire w = {0};
        struct wire_enqueue_item item = bad[i];
        struct wire_msg in = {.type = WIRE_ENQUEUE, .enqueue = {0, &item, 1}}, out;
        assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
        wire_fini(&w);
    }
}

static void test_jobs_and_results(void **state)
{
    (void)state;
    struct wire w = {0};
    struct wire_job jobs[2] = {
        {.msg_id = 1, .group = 2, .attempt_id = 3, .attempt = 1, .destination = PR_SLICE_LIT("d"), .size_bytes = 3,
         .envelope = PR_SLICE_LIT("e"), .recipients = PR_SLICE_LIT("r"), .body = PR_SLICE_LIT("abc"), .alone = true},
        {.msg_id = 4, .group = 0, .attempt_id = 5, .attempt = 9, .destination = PR_SLICE_LIT("[127.0.0.1]:25"),
         .size_bytes = 900000, .body_id = 4, .n_chunks = 4},
    };
    struct wire_msg in = {.type = WIRE_JOB, .jobs = {1, 7, jobs, 2}}, out;
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.jobs.term, 7);
    assert_slice(out.jobs.items[0].body, PR_SLICE_LIT("abc"));
    assert_int_equal(out.jobs.items[1].n_chunks, 4);
    assert_true(out.jobs.items[0].alone && !out.jobs.items[1].alone);
    assert_slice(out.jobs.items[1].destination, jobs[1].destination);

    struct wire_rcpt_result rcpt = {1, MAIL_OUTCOME_PERM, 550, PR_SLICE_LIT("5.1.1"), PR_SLICE_LIT("no such user"),
                                    MAIL_TAKEN_RELAYED};
    struct wire_result result = {.ref = {1, 2, 3}, .rcpts = &rcpt, .n_rcpts = 1, .scope = MAIL_SCOPE_SITE,
                                 .stage = MAIL_STAGE_RCPT, .remote = PR_SLICE_LIT("mx [::1]"), .duration_ms = 12,
                                 .hold = true, .source_refused = true, .again_ms = 60000};
    in = (struct wire_msg){.type = WIRE_RESULT, .results = {1, 7, &result, 1, .interim = true}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_true(out.results.interim && out.results.n == 1 && out.results.items[0].rcpts[0].code == 550);
    in.results.interim = false;
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_false(out.results.interim);
    assert_int_equal(out.results.items[0].rcpts[0].code, 550);
    assert_int_equal(out.results.items[0].rcpts[0].taken, MAIL_TAKEN_RELAYED);
    assert_slice(out.results.items[0].rcpts[0].diagnostic, rcpt.diagnostic);
    assert_int_equal(out.results.items[0].stage, MAIL_STAGE_RCPT);
    assert_int_equal(out.results.items[0].ref.attempt_id, 3);
    assert_true(out.results.items[0].source_refused && out.results.items[0].hold && out.results.items[0].again_ms == 60000);
    wire_fini(&w);
}

static void test_silences(void **state)
{
    struct wire w = {0};
    struct wire_silence s[2] = {{MAIL_SILENCE_NR, PR_SLICE_LIT("later"), PR_SLICE_LIT("a.example"), 1, PR_SLICE_LIT(""), PR_SLICE_LIT(""), {.how = MAIL_HEED_WAIT}},
                                {MAIL_SILENCE_TENANT, PR_SLICE_LIT("acme"), PR_SLICE_LIT("a.example"), 600000, PR_SLICE_LIT("r"), PR_SLICE_LIT("421 no"),
                                 {MAIL_HEED_SLOW, 10, 60000}}};
    struct wire_msg in = {.type = WIRE_DEMAND, .demand = {.shard = 1, .term = 2, .silences = s, .n_silences = 2}}, out;
    (void)state;
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.demand.n_silences, 1); /* the other one is of a kind that we do not know */
    assert_int_equal(out.demand.silences[0].about, MAIL_SILENCE_TENANT);
    assert_int_equal(out.demand.silences[0].left_ms, 600000);
    in = (struct wire_msg){.type = WIRE_CREDIT, .credit = {.shard = 1, .term = 2, .silences = s + 1, .n_silences = 1}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_slice(out.credit.silences[0].reply, s[1].reply);
    assert_true(out.credit.silences[0].heed.how == MAIL_HEED_SLOW && out.credit.silences[0].heed.rate_per_ms == 60000);
    s[1].heed.rate_count = 0;
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.credit.n_silences, 0);
    s[1].destination = PR_SLICE_LIT("");
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    wire_fini(&w);
}

static void test_sites(void **state)
{
    struct wire w = {0};
    struct pr_slice find[2] = {PR_SLICE_LIT("a.example"), PR_SLICE_LIT("b.example")};
    struct pr_slice hosts[65] = {PR_SLICE_LIT("mx1.example"), PR_SLICE_LIT("mx2.example")};
    struct wire_site sites[2] = {{find[0], hosts, 2, 300, PR_SLICE_LIT("big")}, {.domain = find[1]}};
    struct wire_msg in = {.type = WIRE_DEMAND, .demand = {.shard = 1, .term = 2, .find = find, .n_find = 2}}, out;
    (void)state;
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.demand.n + out.demand.n_find, 2);
    assert_slice(out.demand.find[1], find[1]);
    in = (struct wire_msg){.type = WIRE_CREDIT, .credit = {.shard = 1, .term = 2, .sites = sites, .n_sites = 2}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.credit.n_sites, 2);
    assert_int_equal(out.credit.sites[0].ttl_s, 300);
    assert_int_equal(out.credit.sites[0].n_hosts, 2);
    assert_slice(out.credit.sites[0].hosts[1], hosts[1]);
    assert_int_equal(out.credit.sites[1].n_hosts, 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(hosts); i++)
        hosts[i] = PR_SLICE_LIT("mx.example");
    sites[0].n_hosts = PR_ARRAY_LEN(hosts);
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    wire_fini(&w);
}

static void test_session_and_gate(void **state)
{
    (void)state;
    struct wire w = {0};
    struct pr_slice sources[] = {PR_SLICE_LIT("ip-1"), PR_SLICE_LIT("ip-2")};
    struct wire_msg out, in = {.type = WIRE_HELLO,
                               .hello = {WIRE_ROLE_DELIVERER, PR_SLICE_LIT("node"), 99, 3, 1000, true, true, 0, 0, sources, 2, 0, PR_SLICE_LIT("mx:7106")}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.hello.boot_id, 99);
    assert_true(out.hello.bulk && out.hello.fetches);
    assert_slice(out.hello.http, PR_SLICE_LIT("mx:7106"));
    assert_true(out.hello.n_sources == 2 && pr_slice_eq_str(out.hello.sources[1], "ip-2"));
    sources[0].len = 0;
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    in.hello.n_sources = 0;
    in.hello.node_id = pr_slice(NULL, 0);
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);

    struct wire_shard_state shard = {2, 5, true, 1, 12345, 1 << 20, true, true};
    in = (struct wire_msg){.type = WIRE_HELLO_OK,
                           .hello_ok = {.node_id = PR_SLICE_LIT("s"), .boot_id = 7, .shards = &shard, .n_shards = 1,
                                        .frames = 4711, .unknown = true}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.hello_ok.shards[0].queued, 12345);
    assert_int_equal(out.hello_ok.frames, 4711);
    assert_true(out.hello_ok.unknown && out.hello_ok.shards[0].closed && out.hello_ok.layout.revision == 0);
    struct wire_shard_state further = {.shard = 255, .term = 1, .leader = true};
    in.hello_ok.further = &further;
    in.hello_ok.n_further = 1;
    in.hello_ok.zone = PR_SLICE_LIT("b");
    in.hello_ok.layout = (struct wire_layout){9, 256, {{6, 0, 1}}, {{2}}, {7, 1234, {{1, 0, 0, 1ULL << 63}}, {{0, 4}}}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    const struct wire_layout *sent = &in.hello_ok.layout, *got = &out.hello_ok.layout;
    assert_true(out.hello_ok.n_shards == 1 && out.hello_ok.further[0].shard == 255 && pr_slice_eq_str(out.hello_ok.zone, "b"));
    assert_true(got->end == 256 && pr_bits_equal(&got->sealed, &sent->sealed) && pr_bits_equal(&got->retired, &sent->retired));
    assert_memory_equal(&got->key_owners, &sent->key_owners, sizeof got->key_owners);
    further.shard = 256;
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    further.shard = 0; /* a home */
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);

    struct gate_group group = {"tenant shop", 1, 2, 3, 4};
    struct gate_want want = {PR_SLICE_LIT("d"), PR_SLICE_LIT("p"), 3, 20, 11, 5, 1, PR_SLICE_LIT("refused"), 90000, true, true, MAIL_REACH_PROBING, 2,
                                  3, {1, 2, 3, 4, 5, 6, 7, 8, 9, true, {&group, 1}, 10}};
    in = (struct wire_msg){.type = WIRE_GATE_REQ, .gate_req = {11, 1ULL << 40, 6, true, &want, 1}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.gate_req.shard, 11);
    assert_int_equal(out.gate_req.items[0].reach, MAIL_REACH_PROBING);
    assert_int_equal(out.gate_req.items[0].accepted, 3);
    assert_memory_equal(&out.gate_req.items[0].pushback, &want.pushback, offsetof(struct mail_pushback, busy) + sizeof(bool));
    assert_memory_equal(out.gate_req.items[0].pushback.groups.items, &group, sizeof group);
    assert_int_equal(out.gate_req.gate_epoch, 1ULL << 40);
    assert_int_equal(out.gate_req.items[0].wants, 20);
    assert_slice(out.gate_req.items[0].last_error, want.last_error);
    in.gate_req.shard = WIRE_HOMES_MAX;
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);

    struct gate_slot slot = {PR_SLICE_LIT("d"), PR_SLICE_LIT("p"), 12, 10, 100, 50, 100, 1000, 7, true, true, MAIL_STANDING_OUTDONE, {0}, {&group, 1}};
    in = (struct wire_msg){.type = WIRE_GATE_GRANT, .gate_grant = {11, 1ULL << 40, 6, 30000, &slot, 1}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.gate_grant.items[0].rate_per_ms, 1000);
    assert_int_equal(out.gate_grant.items[0].standing, MAIL_STANDING_OUTDONE);
    assert_true(out.gate_grant.items[0].others_work);
    assert_memory_equal(out.gate_grant.items[0].groups.items, &group, sizeof group);
    assert_int_equal(out.gate_grant.shard, 11);
    assert_int_equal(out.gate_grant.gate_epoch, 1ULL << 40);
    wire_fini(&w);
}

static void test_rates(void **state)
{
    (void)state;
    struct wire w = {0};
    struct wire_rate_item item = {PR_SLICE_LIT("messages client 192.0.2.1"), 50, 3600000, 10, 1, 3, 8, true, 2, 4, 9};
    struct wire_msg out, in = {.type = WIRE_RATE_REQ, .rate_req = {3, 1ULL << 40, 1ULL << 50, &item, 1, true}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.rate_req.shard, 3);
    assert_int_equal(out.rate_req.term, 1ULL << 40);
    assert_int_equal(out.rate_req.asked_ms, 1ULL << 50);
    const struct wire_rate_item *got = &out.rate_req.items[0];
    assert_slice(got->name, item.name);
    assert_true(got->count == 50 && got->per_ms == 3600000 && got->burst == 10 && got->first == 1 && got->all == 3);
    assert_true(got->ahead == 8 && got->asks && got->back == 2 && got->refused == 4 && got->level == 9);
    const struct wire_rate_item bad[] = {
        {.name = {NULL, 0}, .count = 1, .per_ms = 1, .burst = 1},
        {.name = PR_SLICE_LIT("x"), .count = 0, .per_ms = 1, .burst = 1},
        {.name = PR_SLICE_LIT("x"), .count = 1, .per_ms = 0, .burst = 1},
        {.name = PR_SLICE_LIT("x"), .count = 1, .per_ms = 1, .burst = 0},
        {.name = PR_SLICE_LIT("x"), .count = 1, .per_ms = 1, .burst = UINT64_MAX},
        {.name = PR_SLICE_LIT("x"), .count = 1, .per_ms = 1, .burst = 1, .first = 2, .all = 1},
        {.name = PR_SLICE_LIT("x"), .count = 1, .per_ms = 1, .burst = 1, .level = UINT64_MAX},
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        item = bad[i];
        assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    }
    struct wire_rate_share share = {PR_SLICE_LIT("x"), 7, 1500, 12};
    in = (struct wire_msg){.type = WIRE_RATE_GRANT, .rate_grant = {3, 5, 6, &share, 1}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_int_equal(out.rate_grant.asked_ms, 6);
    assert_true(out.rate_grant.items[0].granted == 7 && out.rate_grant.items[0].wait_ms == 1500 &&
                out.rate_grant.items[0].level == 12);
    in.rate_grant.shard = WIRE_HOMES_MAX;
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    wire_fini(&w);
}

static void test_notes(void **state)
{
    (void)state;
    struct wire w = {0};
    struct pr_slice keys[] = {PR_SLICE_LIT("a"), PR_SLICE_LIT("b")};
    struct wire_note note = {PR_SLICE_LIT("k"), PR_SLICE_LIT("v"), 5, 1ULL << 40};
    struct wire_msg out, in = {.type = WIRE_NOTES_REQ, .notes_req = {3, 1ULL << 40, keys, 2, &note, 1}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_true(out.notes_req.shard == 3 && out.notes_req.term == 1ULL << 40 && out.notes_req.n_asked == 2);
    assert_slice(out.notes_req.asked[1], keys[1]);
    assert_slice(out.notes_req.learned[0].value, note.value);
    assert_true(out.notes_req.learned[0].age_ms == 5 && out.notes_req.learned[0].left_ms == 1ULL << 40);
    keys[1] = PR_SLICE_LIT("");
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    in = (struct wire_msg){.type = WIRE_NOTES, .notes = {4, 5, &note, 1}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_true(out.notes.shard == 4 && out.notes.term == 5 && out.notes.n == 1);
    char long_[WIRE_NOTE_VALUE_MAX + 1] = {0};
    note.value = pr_slice(long_, sizeof long_);
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    note = (struct wire_note){.key = pr_slice(long_, WIRE_NOTE_KEY_MAX + 1)};
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    wire_fini(&w);
}

/* Fixed for ever: nodes and deliverers of different versions must agree on the gate of a destination. */
static void test_gate_shard(void **state)
{
    (void)state;
    assert_int_equal(pr_wire_gate_shard(pr_slice(NULL, 0), 12), 2166136261u % 12);
    assert_int_equal(pr_wire_gate_shard(PR_SLICE_LIT("a"), 1u << 31), 0xe40c292cu & 0x7fffffffu);
    assert_int_equal(pr_wire_gate_shard(PR_SLICE_LIT("foobar"), 1u << 31), 0xbf9cf968u & 0x7fffffffu);
    assert_int_equal(pr_wire_gate_shard(PR_SLICE_LIT("example.com"), 1), 0);
    assert_int_equal(pr_wire_gate_shard(PR_SLICE_LIT("example.com"), 0), 0);
}

/* Processes of all versions must find the same owner. */
static void test_key_owner(void **state)
{
    (void)state;
    const struct wire_key_owners moving = {.since = 1, .now = {{0xf0, 0, 0, 1}}};
    char owners[64] = "";
    for (uint8_t i = 0; i < 8; i++) {
        struct wire_key_route r = pr_wire_key_route(&moving, 12, &(struct wire_token){{i}});
        assert_int_equal(r.former, pr_hash_u64(i) % 12);
        (void)snprintf(owners + strlen(owners), sizeof owners - strlen(owners), " %u", r.owner);
    }
    assert_string_equal(owners, " 5 5 5 5 6 6 5 192");
}

static void test_parts_and_bodies(void **state)
{
    (void)state;
    struct wire w = {0};
    struct wire_msg out, in = {.type = WIRE_PART, .part = {1, {{5}}, 0, 0, .bytes = PR_SLICE_LIT("chunk")}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_slice(out.part.bytes, PR_SLICE_LIT("chunk"));
    in.part.seq = 3; /* only the first part may come without a body id */
    assert_int_equal(round_trip(&w, &in, &out), PR_EPARSE);
    in = (struct wire_msg){.type = WIRE_BODY_CHUNK, .body_chunk = {1, 2, 3, 4, true, .bytes = PR_SLICE_LIT("bytes")}};
    assert_int_equal(round_trip(&w, &in, &out), 0);
    assert_slice(out.body_chunk.bytes, PR_SLICE_LIT("bytes"));
    assert_int_equal(out.body_chunk.seq, 4);
    wire_fini(&w);
}

static void test_envelope(void **state)
{
    (void)state;
    struct pr_buf b = {0};
    struct pr_arena arena = {0};
    struct mail_rcpt rcpts[2] = {
        {.address = PR_SLICE_LIT("a@b"), .orcpt = PR_SLICE_LIT("rfc822;a@b"), .notify = MAIL_NOTIFY_DELAY},
        {.address = PR_SLICE_LIT("c@b"), .status = MAIL_RCPT_FAILED, .reported = true, .code = 550,
         .enhanced = PR_SLICE_LIT("5.1.1"), .diagnostic = PR_SLICE_LIT("no"), .remote = PR_SLICE_LIT("mx")},
    };
    struct mail_group g = {PR_SLICE_LIT("b"), rcpts, 2}, g2;
    pr_wire_group_encode(&g, &b);
    assert_int_equal(pr_wire_group_decode(pr_buf_slice(&b), &arena, &g2), 0);
    assert_int_equal(g2.n_rcpts, 2);
    assert_int_equal(g2.rcpts[1].status, MAIL_RCPT_FAILED);
    assert_true(g2.rcpts[1].reported);
    assert_slice(g2.rcpts[0].orcpt, rcpts[0].orcpt);

    struct mail_envelope e2, e = {.sender = PR_SLICE_LIT("s@x"), .envid = PR_SLICE_LIT("id"), .ret = MAIL_RET_HDRS,
                                  .body = MAIL_BODY_8BITMIME, .smtputf8 = true, .arrival = {1234567890123},
                                  .class_ = MAIL_CLASS_NORMAL, .size_bytes = 77, .submitted = true, .campaign = pr_slice_str("spring"),
                                  .body_hash = PR_SLICE_LIT("0123456789abcdef0123456789abcdef"), .body_canon = 1, .long_lines = true};
    pr_buf_clear(&b);
    pr_wire_envelope_encode(&e, &b);
    assert_int_equal(pr_wire_envelope_decode(pr_buf_slice(&b), &arena, &e2), 0);
    assert_slice(e2.sender, e.sender);
    assert_int_equal(e2.ret, MAIL_RET_HDRS);
    assert_true(e2.smtputf8);
    assert_true(e2.arrival.ms == 1234567890123);
    assert_true(e2.submitted);
    assert_true(pr_slice_eq(e2.campaign, pr_slice_str("spring")));
    assert_slice(e2.body_hash, e.body_hash);
    assert_int_equal(e2.body_canon, 1);
    assert_true(e2.long_lines);
    e.body_hash.len--;
    pr_buf_clear(&b);
    pr_wire_envelope_encode(&e, &b);
    assert_int_equal(pr_wire_envelope_decode(pr_buf_slice(&b), &arena, &e2), PR_EPARSE);
    pr_arena_fini(&arena);
    pr_buf_fini(&b);
}

static void test_queue_id(void **state)
{
    (void)state;
    struct pr_rng rng;
    char text[WIRE_QUEUE_ID_LEN + 1];
    uint32_t shard;
    uint64_t id;
    pr_rng_init(&rng, 1);
    for (int i = 0; i < 1000; i++) {
        uint32_t s = (uint32_t)pr_rng_below(&rng, 65536);
        uint64_t v = pr_rng_next(&rng) | 1;
        pr_wire_queue_id_format(s, v, text);
        assert_int_equal(pr_wire_queue_id_parse(pr_slice_str(text), &shard, &id), 0);
        assert_int_equal(shard, s);
        assert_true(id == v);
    }
    assert_int_equal(pr_wire_queue_id_parse(PR_SLICE_LIT("000O0000000i000l"), &shard, &id), 0);
    assert_int_equal(pr_wire_queue_id_parse(PR_SLICE_LIT("0000000000000000"), &shard, &id), PR_EPARSE);
    assert_int_equal(pr_wire_queue_id_parse(PR_SLICE_LIT("00000000000001"), &shard, &id), PR_EPARSE);
    assert_int_equal(pr_wire_queue_id_parse(PR_SLICE_LIT("000000000000001U"), &shard, &id), PR_EPARSE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_enqueue),          cmocka_unit_test(test_enqueue_refused),
        cmocka_unit_test(test_jobs_and_results), cmocka_unit_test(test_session_and_gate), cmocka_unit_test(test_rates), cmocka_unit_test(test_notes),
        cmocka_unit_test(test_gate_shard),
        cmocka_unit_test(test_key_owner),       cmocka_unit_test(test_silences), cmocka_unit_test(test_sites),
        cmocka_unit_test(test_parts_and_bodies), cmocka_unit_test(test_envelope),
        cmocka_unit_test(test_queue_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
