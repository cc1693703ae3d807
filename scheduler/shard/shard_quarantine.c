#include "scheduler/shard/shard_quarantine.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/in_hand.h"
#include "scheduler/shard/mail/shard_repeat.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_raft.h"

enum work_kind { WORK_COMMAND = 1, WORK_MESSAGE, WORK_TOKEN };
enum stage_of_message { STAGE_JOB, STAGE_RESULT }; /* success at one stage proves nothing about the other */
enum { THE_SLOT = 0, LOOK_ROWS = 256 };
static const struct in_hand_work NOTHING;

/* ---- the record ---- */

static struct pr_slice name_of(uint64_t msg_id, struct pr_arena *arena) { return pr_arena_format(arena, "%016" PRIx64, msg_id); }

int sched_quarantine_reason(struct stage *stage, uint64_t msg_id, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct pr_row row = {ROW_QUARANTINE, .name = name_of(msg_id, &arena)};
    int rc = pr_row_read(stage, &row, &arena);
    pr_buf_add(out, row.bytes);
    pr_arena_fini(&arena);
    return rc;
}

struct ids {
    uint64_t ids[LOOK_ROWS];
    size_t n, total;
};

static bool on_row(void *data, const struct pr_row *row)
{
    struct ids *x = data;
    uint64_t id;
    if (pr_parse_hex64(row->name, &id) == 0 && x->n < LOOK_ROWS)
        x->ids[x->n++] = id;
    x->total++;
    return true;
}

size_t sched_quarantine_count(struct stage *stage)
{
    struct ids x = {.n = 0};
    return pr_rows_each(stage, ROW_QUARANTINE, "", on_row, &x) == 0 ? x.total : 0;
}

struct each {
    quarantine_fn fn;
    void *data;
};

static bool on_each(void *data, const struct pr_row *row)
{
    const struct each *e = data;
    uint64_t id;
    if (pr_parse_hex64(row->name, &id) == 0)
        e->fn(e->data, id, row->bytes);
    return true;
}

void sched_quarantine_each(struct stage *stage, quarantine_fn fn, void *data)
{
    (void)!pr_rows_each(stage, ROW_QUARANTINE, "", on_each, &(struct each){fn, data}); /* they are in memory */
}

void sched_shard_quarantine(struct shard *s, uint64_t msg_id, uint32_t losses, const char *reason)
{
    char id[WIRE_QUEUE_ID_LEN + 1];
    struct cmd_attempt_ref ref = {.msg_id = msg_id};
    const struct pr_row row = {ROW_QUARANTINE, name_of(msg_id, &s->turn), .bytes = pr_slice_str(reason)};
    pr_wire_queue_id_format(s->o.id, msg_id, id);
    pr_error(s->o.log, "message_quarantined", PR_S("id", id), PR_U("losses", losses), PR_S("reason", reason),
             PR_S("hint", "look at it with msg get, and release or delete it"));
    s->o.has_quarantine = true;
    sched_shard_again_propose(s, CMD_HOLD, &ref);
    (void)!sched_shard_put(s, &row, NULL, NULL);
}

void sched_shard_quarantine_lost(void *data, const struct sched_row *row, uint32_t losses)
{
    sched_shard_quarantine(data, row->key.msg_id, losses, "each deliverer that had this message ended");
}

/* Removes records of messages that are gone, or that an operator has released. */
static void sweep(struct shard *s)
{
    struct ids x = {.n = 0};
    if (pr_rows_each(s->stage, ROW_QUARANTINE, "", on_row, &x) != 0)
        return;
    for (size_t i = 0; i < x.n; i++) {
        struct qread_msg msg;
        int rc = sched_shard_read_message(s, x.ids[i], &msg);
        if (rc == PR_ENOTFOUND || (rc == 0 && !msg.held))
            (void)!sched_shard_put(s, &(struct pr_row){ROW_QUARANTINE, name_of(x.ids[i], &s->turn), .gone = true}, NULL, NULL);
    }
}

static void look(struct shard *s)
{
    struct in_hand_work list[IN_HAND_KEPT];
    size_t n = pr_in_hand_list(s->o.in_hand, list);
    for (size_t i = 0; i < n; i++) {
        struct pr_buf reason = {0};
        struct qread_msg msg;
        if (list[i].kind != WORK_MESSAGE)
            continue;
        /* The record is stored in all replicas, so the note of this process is no longer needed. */
        bool known = sched_quarantine_reason(s->stage, list[i].a, &reason) == 0;
        if (known || (s->leading && sched_shard_read_message(s, list[i].a, &msg) == PR_ENOTFOUND))
            pr_in_hand_forgive(s->o.in_hand, list[i]);
        else if (s->leading)
            sched_shard_quarantine(s, list[i].a, IN_HAND_ENDS,
                                   "a scheduler ended again and again while it handled this message");
        pr_buf_fini(&reason);
    }
    s->o.has_quarantine = sched_quarantine_count(s->stage) > 0;
    if (s->leading)
        sweep(s);
}

/* ---- work in progress ---- */

static bool begin(struct shard *s, struct in_hand_work w)
{
    sched_shard_keep_alive(s);
    if (pr_in_hand_harmful(s->o.in_hand, w))
        return false;
    (void)pr_in_hand_take(s->o.in_hand, THE_SLOT, w);
    return true;
}

static struct in_hand_work token_work(const struct cmd_token *t)
{
    struct in_hand_work w = {.kind = WORK_TOKEN};
    memcpy(&w.a, t->bytes, sizeof w.a);
    memcpy(&w.b, t->bytes + sizeof w.a, sizeof w.b);
    return w;
}

bool sched_shard_begin_message(struct shard *s, uint64_t msg_id)
{
    return begin(s, (struct in_hand_work){WORK_MESSAGE, msg_id, STAGE_JOB});
}

void sched_shard_end_work(struct shard *s) { pr_in_hand_back(s->o.in_hand, THE_SLOT, NOTHING); }

bool sched_shard_begin_enqueue(struct shard *s, const struct wire_token *token)
{
    struct cmd_token t;
    memcpy(t.bytes, token->bytes, sizeof t.bytes);
    return begin(s, token_work(&t));
}

static bool is_aside(struct shard *s, uint64_t msg_id)
{
    struct pr_buf reason = {0};
    bool yes = s->o.has_quarantine && sched_quarantine_reason(s->stage, msg_id, &reason) == 0 &&
               !pr_slice_eq_str(pr_buf_slice(&reason), SHARD_DAMAGE_REASON);
    pr_buf_fini(&reason);
    return yes || pr_in_hand_harmful(s->o.in_hand, (struct in_hand_work){WORK_MESSAGE, msg_id, STAGE_JOB});
}

bool sched_shard_begin_result(struct shard *s, uint64_t msg_id)
{
    return !is_aside(s, msg_id) && begin(s, (struct in_hand_work){WORK_MESSAGE, msg_id, STAGE_RESULT});
}

/* ---- the log ---- */

static bool begin_command(void *data, uint64_t index, uint32_t command)
{
    struct shard *s = data;
    sched_shard_end_work(s); /* end the previous command */
    return begin(s, (struct in_hand_work){WORK_COMMAND, index, command});
}

static void end_entry(void *data) { sched_shard_end_work(data); }

/* PR_EEXIST: an earlier process has saved them; the log is applied again from the last state of the store. */
static int keep_octets(const char *path, struct pr_slice octets)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno == EEXIST ? PR_EEXIST : PR_EIO;
    bool ok = write(fd, octets.ptr, octets.len) == (ssize_t)octets.len && fsync(fd) == 0;
    return close(fd) == 0 && ok ? 0 : PR_EIO;
}

static void tell_left_out(struct shard *s, uint64_t index, uint32_t command, enum cmd_type type, const char *kept)
{
    pr_error(s->o.log, "command_set_aside", PR_U("shard", s->o.id), PR_U("index", index), PR_U("command", command),
             PR_S("type", pr_cmd_type_names[type]), PR_S("kept", kept),
             PR_S("hint", "the scheduler ended each time it carried this out; please report it with the file"));
    pr_metric_inc1(s->o.metrics, SM_SET_ASIDE, 0);
}

static void left_out(void *data, uint64_t index, uint32_t command, enum cmd_type type, struct pr_slice payload)
{
    struct shard *s = data;
    struct pr_buf path = {0};
    uint64_t msg_id = pr_cmd_subject(type, payload);
    pr_buf_printf(&path, "%s/log-set-aside", s->o.dir);
    (void)mkdir(pr_buf_cstr(&path), 0700);
    pr_buf_printf(&path, "/%" PRIu64 "-%u-%s", index, command, pr_cmd_type_names[type]);
    int rc = keep_octets(pr_buf_cstr(&path), payload);
    if (rc != PR_EEXIST)
        tell_left_out(s, index, command, type, rc == 0 ? pr_buf_cstr(&path) : "no: the file cannot be written");
    pr_buf_fini(&path);
    if (type == CMD_ENQUEUE && payload.len >= 8 + sizeof(struct cmd_token)) {
        struct cmd_token t;
        memcpy(t.bytes, payload.ptr + 8, sizeof t.bytes);
        pr_in_hand_blame(s->o.in_hand, token_work(&t)); /* the ingress hands the message over again and again */
    } else if (msg_id != 0) {
        pr_in_hand_blame(s->o.in_hand, (struct in_hand_work){WORK_MESSAGE, msg_id, 0});
    }
}

void sched_shard_aside_watch(struct shard *s)
{
    const struct fsm_watch w = {.data = s, .begin = begin_command, .left_out = left_out, .end = end_entry};
    if (s->o.in_hand != NULL)
        pr_fsm_set_watch(s->fsm, &w);
}

const struct shard_part sched_shard_quarantine_part = {.watch = look, .taken_over = look};
