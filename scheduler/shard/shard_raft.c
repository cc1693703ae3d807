/* The shard's Raft host: its start, and the frames to and from the replicas on other nodes. */
#include "common/base/alloc.h"
#include "scheduler/state/quota_frames.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_internal.h"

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
    s->o.to_peer(s->o.data, to, PR_PEER_RAFT, s->o.id, frame);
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

/* Notes the entries that the log has and the store has not. */
static void note_replay(struct shard *s)
{
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(s->raft, &stats);
    s->replay_until = stats.last_index;
}

int sched_shard_raft_start(struct shard *s)
{
    struct pr_buf text = {0};
    bool lone = s->o.to_peer == NULL;
    s->link = (struct raft_link){s, send_raft};
    s->bulk = (struct raft_link){s, send_bulk};
    struct raft_host_config c = {
        .loop = s->loop,
        .dir = s->log_dir,
        .flush_dir = s->flush_dir,
        .fsm = s->fsm,
        .callbacks = {.data = s,
                      .on_leader = sched_shard_on_leader,
                      .on_follower = sched_shard_on_follower,
                      .on_fatal = on_raft_fatal,
                      .on_notice = on_notice,
                      .on_installed = on_installed,
                      .on_apply = sched_shard_batch_offer,
                      .on_log_write = on_log_write},
        .link = lone ? NULL : &s->link,
        .bulk = lone ? NULL : &s->bulk,
        .budget = s->o.budget,
        .voters = s->o.voters,
        .n_voters = s->o.n_voters,
        .join = s->o.join,
    };
    pr_raft_host_settings_default(&c.settings);
    c.settings.node_id = s->o.raft_id;
    c.settings.flush_bytes = s->shares.snapshot_bytes;
    c.settings.trailing_bytes = s->shares.trailing_bytes;
    c.settings.unflushed_bytes = s->shares.unflushed_bytes;
    c.settings.fetch_log_bytes = s->shares.fetch_log_bytes;
    c.settings.low_bytes = s->config->queue.free_space_low + s->config->queue.free_space_low / 4; /* reached before mail is refused */
    c.settings.floor_bytes = s->config->queue.free_space_floor;
    c.settings.scrub_bytes_per_s = (s->config->queue.scrub_bytes_per_s + s->o.n_shards - 1) / s->o.n_shards;
    c.settings.scrub_interval_ms = s->config->queue.scrub_interval_ms;
    c.settings.groups = s->o.n_shards;
    s->replay_from = pr_fsm_applied(s->fsm);
    sched_shard_aside_watch(s);
    int rc = pr_raft_host_start(&c, &s->raft, &text);
    if (rc != 0)
        sched_shard_fatal(s, pr_buf_cstr(&text));
    else
        note_replay(s);
    sched_shard_clock_start(s);
    pr_buf_fini(&text);
    return rc;
}

void sched_shard_raft_count(struct shard *s, const struct sched_shard_view *v)
{
    const struct pr_raft_host_stats *r = &v->raft;
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 0, 0, r->snapshots, &s->told_snapshots[0]);
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 0, 1, r->snapshots_failed, &s->told_snapshots[1]);
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 1, 0, r->installs, &s->told_snapshots[2]);
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 1, 1, r->fetches_failed, &s->told_snapshots[3]);
    sched_shard_add_growth(s, SM_RAFT_LOG_WRITTEN, 0, 0, r->log_written_bytes, &s->told_written);
    sched_shard_add_growth(s, SM_RAFT_LOG_WRITTEN, 1, 0, r->log_prepared_bytes, &s->told_prepared);
}

void sched_shard_on_peer(struct shard *s, const struct pr_peer_frame *f)
{
    if (s->raft == NULL || (f->channel == PR_PEER_RAFT && sched_shard_walls_frame(s, f->from, f->bytes)))
        return;
    if (f->channel == PR_PEER_BULK)
        pr_raft_host_receive_bulk(s->raft, f->from, f->bytes);
    else if (sched_is_quota_frame(f->bytes))
        sched_shard_quota_frame(s, f->from, f->bytes);
    else
        pr_raft_host_receive(s->raft, f->from, f->bytes);
}

void sched_shard_raft_view(struct shard *s, struct sched_shard_view *v)
{
    if (s->raft == NULL)
        return;
    v->leader_id = pr_raft_host_leader(s->raft, &v->term);
    pr_raft_host_stats(s->raft, &v->raft);
    pr_raft_host_members(s->raft, &v->members);
}
