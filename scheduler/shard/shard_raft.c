/* The shard's Raft host: its start, and the frames to and from the replicas on other nodes. */
#include "scheduler/shard/shard_raft.h"

#include "common/base/plant.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/shard/limits/shard_quota.h"
#include "scheduler/shard/limits/shard_walls.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_disk.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_stats.h"
#include "scheduler/shard/shard_takeover.h"
#include "scheduler/shard/shard_writes.h"
#include "scheduler/storage/raftlog/disk_writes.h"

enum { HUNG_MS = 10000, PROBLEM_MS = 3000 };
enum { FLAPPING_ELECTIONS = 4, FLAPPING_MINUTES = 15, FLAPPING_PROBLEM_MS = 5 * 60 * 1000 };

struct shard_raft {
    struct raft_link link, bulk;
    struct pr_buf log_dir, flush_dir;
    struct disk_writes writes;
    _Atomic bool muted;
    uint64_t elections;
    pr_mono elected_at[FLAPPING_ELECTIONS]; /* the latest is last */
};

uint64_t sched_shard_write_ms(const struct shard *s) { return pr_disk_writes_oldest_ms(&s->host->writes); }

void sched_shard_mute(struct shard *s, bool muted) { s->host->muted = muted; }

static void on_raft_fatal(void *data, const char *text) { sched_shard_fatal(data, text); }

static void on_notice(void *data, const char *text)
{
    struct shard *s = data;
    pr_warn(s->o.log, "raft_notice", PR_U("shard", s->o.id), PR_S("text", text));
}

static void on_installed(void *data, uint64_t applied)
{
    struct shard *s = data;
    pr_info(s->o.log, "shard_installed", PR_U("shard", s->o.id), PR_U("applied", applied));
}

static void send_raft(void *data, uint64_t to, struct pr_slice frame)
{
    struct shard *s = data;
    if (!s->host->muted)
        s->o.to_peer(s->o.data, to, PR_PEER_RAFT, s->o.id, frame);
}

static void share_raft(void *data, uint64_t to, struct pr_shared *frame)
{
    struct shard *s = data;
    if (s->o.share_with_peer == NULL)
        send_raft(s, to, frame->bytes);
    else if (!s->host->muted)
        s->o.share_with_peer(s->o.data, to, s->o.id, frame);
}

static void send_bulk(void *data, uint64_t to, struct pr_slice frame)
{
    struct shard *s = data;
    s->o.to_peer(s->o.data, to, PR_PEER_BULK, s->o.id, frame);
}

static void on_log_write(void *data, uint64_t took_us)
{
    const struct shard *s = data;
    pr_metric_observe(s->o.metrics, SM_RAFT_FSYNC_DURATION, 0, 0, 0, took_us);
}

int sched_shard_raft_start(struct shard *s, uv_loop_t *loop)
{
    struct pr_buf text = {0};
    bool lone = s->o.to_peer == NULL;
    struct raft_host_config c = {
        .loop = loop,
        .dir = pr_buf_cstr(&s->host->log_dir),
        .flush_dir = pr_buf_cstr(&s->host->flush_dir),
        .fsm = s->fsm,
        .callbacks = {.data = s,
                      .on_leader = sched_shard_on_leader,
                      .on_follower = sched_shard_on_follower,
                      .on_fatal = on_raft_fatal,
                      .on_notice = on_notice,
                      .on_installed = on_installed,
                      .on_apply = sched_shard_batch_offer,
                      .on_log_write = on_log_write},
        .link = lone ? NULL : &s->host->link,
        .bulk = lone ? NULL : &s->host->bulk,
        .budget = s->o.budget,
        .writes = &s->host->writes,
        .voters = s->o.voters,
        .n_voters = s->o.n_voters,
        .join = s->o.join,
    };
    pr_raft_host_settings_default(&c.settings);
    if (pr_test_asks("POSTRIDER_SMALL_SEGMENTS"))
        c.settings.segment_bytes /= 4;
    c.settings.node_id = s->o.raft_id;
    c.settings.flush_bytes = s->shares.snapshot_bytes;
    c.settings.trailing_bytes = s->shares.trailing_bytes;
    c.settings.unflushed_bytes = s->shares.unflushed_bytes;
    c.settings.fetch_log_bytes = s->shares.fetch_log_bytes;
    c.settings.low_bytes = s->config->queue.free_space_low + s->config->queue.free_space_low / 4; /* reached before mail is refused */
    c.settings.floor_bytes = s->config->queue.free_space_floor;
    c.settings.scrub_bytes_per_s = (s->config->queue.scrub_bytes_per_s + s->o.n_local - 1) / s->o.n_local;
    c.settings.scrub_interval_ms = s->config->queue.scrub_interval_ms;
    c.settings.groups = s->o.n_local;
    uint64_t stored = pr_fsm_applied(s->fsm);
    sched_shard_aside_watch(s);
    int rc = pr_raft_host_start(&c, &s->raft, &text);
    if (rc != 0)
        sched_shard_fatal(s, pr_buf_cstr(&text));
    else
        sched_shard_note_replay(s, stored);
    sched_shard_clock_start(s);
    pr_buf_fini(&text);
    return rc;
}

void sched_shard_raft_connect(struct shard *s, const struct shard_options *o)
{
    s->o.directory = o->directory;
    s->o.founding = sched_cluster_map_ref(o->founding);
    s->o.to_peer = o->to_peer;
    s->o.share_with_peer = o->share_with_peer;
    s->o.cluster = o->cluster;
    s->o.level = o->level;
    s->o.counts_on = o->counts_on;
    s->o.all_led = o->all_led;
    s->o.asking = o->asking;
    s->o.outdated = o->outdated;
    s->o.on_cluster = o->on_cluster;
    if (s->raft != NULL)
        pr_raft_host_connect(s->raft, &s->host->link, &s->host->bulk);
}

void sched_shard_on_peer_msg(struct shard *s, uint64_t from, struct pr_slice frame)
{
    struct wire_peer_msg m;
    if (pr_wire_peer_decode(frame, &s->turn, &m) != 0)
        return;
    if (m.type == WIRE_PEER_CLOCK) {
        sched_shard_walls_tell(s, from);
        sched_shard_walls_heard(s, from, &m.clock);
    } else if (m.type == WIRE_PEER_WRITE || m.type == WIRE_PEER_WRITTEN) {
        sched_shard_writes_heard(s, from, &m);
    } else {
        sched_shard_quota_heard(s, from, &m);
    }
}

void sched_shard_on_peer(struct shard *s, const struct pr_peer_frame *f)
{
    if (s->raft == NULL || s->o.to_peer == NULL)
        return;
    uint64_t replica = pr_wire_replica_id(f->from, f->from_generation);
    bool for_me = f->to_generation == pr_wire_generation_of(s->o.raft_id); /* else for one that was deleted */
    if (f->channel == PR_PEER_BULK) {
        if (for_me)
            pr_raft_host_receive_bulk(s->raft, replica, f->bytes);
        return;
    }
    if (pr_wire_is_peer_msg(f->bytes)) {
        sched_shard_on_peer_msg(s, f->from, f->bytes);
        return;
    }
    sched_shard_walls_tell(s, f->from); /* before the answer, so a candidate has the clocks of its voters before it leads */
    if (for_me && !s->host->muted)
        pr_raft_host_receive(s->raft, replica, f->bytes);
}

/* The node's watch names a scheduler only if it is slower than most, so it misses two of three that stall. */
static void watch_elections(struct shard *s)
{
    struct shard_raft *x = s->host;
    if (s->view.raft.elections == x->elections)
        return;
    const pr_mono now = pr_clock_now().mono;
    x->elections = s->view.raft.elections;
    memmove(x->elected_at, x->elected_at + 1, sizeof x->elected_at - sizeof *x->elected_at);
    x->elected_at[FLAPPING_ELECTIONS - 1] = now;
    if (x->elected_at[0].ms != 0 && pr_mono_since(now, x->elected_at[0]) < (uint64_t)FLAPPING_MINUTES * 60 * 1000)
        pr_problem(s->o.log, PR_PROBLEM_LEADER_FLAPPING, PR_SLICE_LIT("elections"), FLAPPING_PROBLEM_MS,
                   "Shard %u has lost its leader %d times within %d minutes, and its mail waits each time. Check the "
                   "schedulers for crashes, CPU limits, slow disks and packet loss.",
                   s->o.id, FLAPPING_ELECTIONS, FLAPPING_MINUTES);
}

static void watch(struct shard *s)
{
    watch_elections(s);
    /* A muted replica is named by the node's watch, which needs better peers for that. */
    if (!s->host->muted && sched_shard_write_ms(s) >= HUNG_MS)
        pr_problem(s->o.log, PR_PROBLEM_SCHEDULER_SLOW, PR_SLICE_LIT("disk"), PROBLEM_MS,
                   "A write to %s has not finished for over %d seconds, so this scheduler stores no mail. Check that disk.",
                   s->config->data_dir, HUNG_MS / 1000);
}

static void init(struct shard *s)
{
    *s->host = (struct shard_raft){.link = {s, send_raft, share_raft}, .bulk = {s, .send = send_bulk}};
    pr_buf_printf(&s->host->log_dir, "%s/log", s->o.dir);
    pr_buf_printf(&s->host->flush_dir, "%s/flush", s->o.dir);
}

static void fini(struct shard *s)
{
    pr_buf_fini(&s->host->log_dir);
    pr_buf_fini(&s->host->flush_dir);
}

const struct shard_part sched_shard_raft_part = {SHARD_STATE(host), .init = init, .fini = fini, .watch = watch};
