/* event_fill - adds delivered messages to the event log of a stopped single scheduler, through the queue's state
 * machine.
 *
 *   event_fill SHARD_FOLDER/db FIRST COUNT
 *
 * Message N goes to userN@dM.example, where M is N % 1000, and has the Message-ID N@fill.example. Its campaign is cK,
 * where K is N / 5000; but that of every 997th is "rare". */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/wire/messages.h"
#include "scheduler/storage/queue/fsm.h"
#include "scheduler/storage/store/keyspace.h"
#include "scheduler/storage/store/kv_rocks.h"

#define BODY "From: <news@fill.example>\r\nSubject: News\r\n\r\nNothing new.\r\n"

enum { PER_ENTRY = 50 };

static int add_message(struct cmd_batch *batch, unsigned long long n, uint64_t id, uint64_t now_ms, struct pr_buf *room)
{
    char address[64], message_id[64], campaign[32] = "rare", tenant[32];
    (void)snprintf(address, sizeof address, "user%llu@d%llu.example", n, n % 1000);
    (void)snprintf(message_id, sizeof message_id, "%llu@fill.example", n);
    (void)snprintf(tenant, sizeof tenant, "t%llu", n / 5000 % 100);
    if (n % 997 != 0)
        (void)snprintf(campaign, sizeof campaign, "c%llu", n / 5000);
    const struct mail_envelope v = {.sender = PR_SLICE_LIT("news@fill.example"),
                                    .tenant = pr_slice_str(tenant),
                                    .campaign = pr_slice_str(campaign),
                                    .class_ = MAIL_CLASS_BULK,
                                    .pool = PR_SLICE_LIT("default"),
                                    .client_address = PR_SLICE_LIT("192.0.2.10"),
                                    .helo = PR_SLICE_LIT("app.fill.example"),
                                    .protocol = PR_SLICE_LIT("ESMTPSA"),
                                    .arrival = {now_ms},
                                    .size_bytes = strlen(BODY),
                                    .message_id = pr_slice_str(message_id)};
    struct mail_rcpt to = {.address = pr_slice_str(address)};
    struct cmd_group group = {.domain = PR_SLICE_LIT("hoster.example"), .n_rcpts = 1, .due_ms = now_ms};
    pr_buf_clear(room);
    pr_wire_envelope_encode(&v, room);
    size_t envelope_len = room->len;
    pr_wire_group_encode(&(struct mail_group){group.domain, &to, 1}, room);
    group.encoded = pr_slice_from(pr_buf_slice(room), envelope_len);
    const struct cmd c = {.type = CMD_ENQUEUE,
                          .enqueue = {.msg_id = id,
                                      .received_ms = now_ms,
                                      .expiry_ms = now_ms + 86400000,
                                      .check_ms = now_ms + 3600000,
                                      .class_ = v.class_,
                                      .tenant = v.tenant,
                                      .pool = v.pool,
                                      .envelope = pr_slice(room->ptr, envelope_len),
                                      .size_bytes = v.size_bytes,
                                      .body = PR_SLICE_LIT(BODY),
                                      .groups = &group,
                                      .n_groups = 1}};
    return pr_cmd_batch_add(batch, &c);
}

static int add_delivery(struct cmd_batch *batch, uint64_t id)
{
    struct cmd_rcpt_result to = {.outcome = MAIL_OUTCOME_DELIVERED,
                                 .code = 250,
                                 .enhanced = PR_SLICE_LIT("2.0.0"),
                                 .diagnostic = PR_SLICE_LIT("250 2.0.0 Ok: queued as 4XyZ1k2mNpz9sRt")};
    const struct cmd c = {.type = CMD_RESULT,
                          .result = {.ref = {id, 0, 1},
                                     .rcpts = &to,
                                     .n_rcpts = 1,
                                     .remote = PR_SLICE_LIT("mx.hoster.example [192.0.2.25]:25"),
                                     .for_events = true,
                                     .source = PR_SLICE_LIT("ip1"),
                                     .local = PR_SLICE_LIT("192.0.2.1"),
                                     .tls = PR_SLICE_LIT("TLSv1.3"),
                                     .stage = MAIL_STAGE_BODY}};
    return pr_cmd_batch_add(batch, &c);
}

static int apply_entry(struct fsm *f, uint64_t first, uint64_t count, struct cmd_batch *batch, struct pr_buf *room)
{
    pr_wall now = pr_clock_now().wall;
    uint64_t id = PR_MAX(pr_fsm_last_id(f) + 1, now.ms << CMD_ID_TIME_SHIFT);
    pr_cmd_batch_clear(batch);
    for (uint64_t i = 0; i < count; i++)
        PR_TRY(add_message(batch, first + i, id + i, now.ms, room));
    for (uint64_t i = 0; i < count; i++)
        PR_TRY(add_delivery(batch, id + i));
    return pr_fsm_apply(f, pr_fsm_applied(f) + 1, pr_fsm_applied_term(f), pr_cmd_batch_finish(batch, now), NULL);
}

/* The Raft log knows nothing of these entries, so the applied index is put back. */
static int fill(struct fsm *f, uint64_t first, uint64_t count)
{
    struct stage *stage = pr_fsm_stage(f);
    struct key key = pr_key_applied();
    struct cmd_batch batch = {0};
    struct pr_buf applied = {0}, room = {0};
    struct pr_slice row = {0};
    pr_stage_lock(stage);
    int rc = pr_stage_peek(stage, KV_META, key_slice(&key), &row);
    pr_buf_add(&applied, row);
    pr_stage_unlock(stage);
    for (uint64_t done = 0; rc == 0 && done < count; done += PER_ENTRY)
        rc = apply_entry(f, first + done, PR_MIN(count - done, (uint64_t)PER_ENTRY), &batch, &room);
    if (rc == 0 && (rc = pr_fsm_spill(f)) == 0) {
        pr_stage_lock(stage);
        pr_stage_put(stage, KV_META, key_slice(&key), pr_buf_slice(&applied));
        rc = pr_stage_spill(stage);
        pr_stage_unlock(stage);
    }
    pr_buf_fini(&batch.buf);
    pr_buf_fini(&applied);
    pr_buf_fini(&room);
    return rc;
}

int main(int argc, char **argv)
{
    struct kv_rocks_settings settings;
    struct pr_buf error = {0};
    struct kv *kv = NULL;
    struct fsm *f = NULL;
    uint64_t first, count;
    if (argc != 4 || pr_parse_u64(pr_slice_str(argv[2]), UINT32_MAX, &first) != 0 ||
        pr_parse_u64(pr_slice_str(argv[3]), UINT32_MAX, &count) != 0) {
        (void)fprintf(stderr, "usage: event_fill SHARD_FOLDER/db FIRST COUNT\n");
        return 2;
    }
    pr_kv_rocks_settings_default(&settings);
    int rc = pr_kv_rocks_open(argv[1], &settings, &kv, &error);
    if (rc == 0 && (rc = pr_fsm_open(kv, &f, &error)) == 0)
        rc = fill(f, first, count);
    if (rc != 0)
        (void)fprintf(stderr, "event_fill: %s %s\n", pr_strerror(rc), pr_buf_cstr(&error));
    pr_fsm_free(f);
    kv_close(kv);
    pr_buf_fini(&error);
    return rc != 0;
}
