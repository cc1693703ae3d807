/* raft_host.h - one Raft group (libraft) for one state machine, on one loop.
 *
 * A proposal is an entry of command.h. It is answered exactly once: with its effects after commit and apply, or with an
 * error. The state itself is in the fsm's store; libraft's snapshots are small manifests, and a member that lags beyond
 * the log gets a checkpoint of the store over the bulk link (raft_bulk.h). Every error that could make memory and disk
 * differ is reported by on_fatal: the owner must then stop the process, and nothing more is acknowledged. A damaged store
 * is the exception: the host replaces it by another member's checkpoint (raft_repair.c).
 *
 * Members have Raft ids: numbers above 0. The id of a member that lost its directory is never used again, because a
 * member that forgot its vote could vote twice. The owner manages names and addresses.
 *
 * Owns: struct raft, its disk backend, the log directory, its files in flush_dir. Borrows: loop, fsm and links, until
 * on_stopped.
 * Thread: the loop's, for every call. Flushes, checkpoints and their files are handled in the thread pool.
 * Reentrancy: callbacks may propose, and may stop the host but not free it (stop is asynchronous). Do not pass frames
 * in from inside a callback of the same host, nor from inside a link's send. */
#ifndef PR_RAFT_RAFT_HOST_H
#define PR_RAFT_RAFT_HOST_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/shared.h"
#include "scheduler/storage/queue/fsm.h"

struct uv_loop_s;
struct raft_host;
struct bulk_budget;
struct disk_writes;

enum {
    RAFT_MEMBERS_MAX = 128,            /* of a group, of any role */
    RAFT_FRAME_MAX = 36 * 1024 * 1024, /* longest Raft frame: 32 of the longest entries, with headers */
};

struct raft_host_settings {
    uint64_t node_id;              /* Raft id, > 0; use a new one after losing a directory */
    uint32_t election_timeout_ms;  /* 100..60000 */
    uint32_t heartbeat_ms;         /* 10..election/2 */
    uint64_t segment_bytes;        /* size of one file of the log, 2 MB..1 GB, whole MB; there are always at least three */
    uint32_t max_inflight;         /* 1..32 unconfirmed entries on their way to a member; must be equal on all members */
    uint32_t disk_retry_ms;        /* 10..60000 */
    uint64_t flush_bytes;          /* applied bytes between two flushes, 1 MB..1 GB; held in memory by libraft */
    uint64_t unflushed_bytes;      /* applied bytes at which the log takes no entries until the running flush has ended; >= flush_bytes */
    uint64_t left_least;           /* smaller bodies are written by the next flush, larger ones by the one after it; 1 byte..1 GB */
    uint64_t trailing_bytes;       /* log kept before a snapshot's index, 1 MB..1 GB; also held in memory */
    uint64_t fetch_log_bytes;      /* log kept for a member that fetches a checkpoint, so that it can continue from there; 1 MB..4 GB */
    uint64_t dead_bytes; /* disk used beyond twice the live mail before bodies are compacted, 1 MB..1 TB */
    /* Free space on the volume: below low_bytes, bodies are compacted even for a few MB. Compactions use at most half
     * of the space above floor_bytes, which all groups on the volume share. */
    uint64_t low_bytes, floor_bytes;
    uint32_t groups; /* number of groups on the volume; 0: 1 */
    uint64_t scrub_bytes_per_s, scrub_interval_ms; /* how fast and how often the whole store is read; 0 bytes: only on suspicion */
    uint32_t capacity_threshold_kb; /* proposals get PR_ENOSPC if the log has less free space than this */
};
void pr_raft_host_settings_default(struct raft_host_settings *s);

struct raft_host_callbacks {
    void *data;
    /* This node leads and has applied its barrier: ids, leases and rows may be read, and work may be dispatched. */
    void (*on_leader)(void *data, uint64_t term);
    /* Leadership is lost; open proposals are answered with PR_EUNKNOWN, before or after this call. */
    void (*on_follower)(void *data);
    /* The process must stop; text says what happened, where, and what to do. Called at most once. */
    void (*on_fatal)(void *data, const char *text);
    /* Reports something degraded or noteworthy, once per fact. May be NULL. */
    void (*on_notice)(void *data, const char *text);
    /* The state was replaced by a checkpoint of another member, so anything remembered about its rows is invalid. This
     * node does not lead. May be NULL. */
    void (*on_installed)(void *data, uint64_t applied_index);
    /* The members have changed (also without a request on this node), or became known. May be NULL. */
    void (*on_members)(void *data);
    /* The entry of one of this node's proposals is applied next; on_done follows. May be NULL. */
    void (*on_apply)(void *proposal_data, struct pr_slice entry);
    /* Reports how long a write of the log took to reach the disk. Called from the log's own thread. May be NULL. */
    void (*on_log_write)(void *data, uint64_t took_us);
};

/* Sends frames to other members; NULL if there are none (one voter). The link need not understand frames. They may be
 * lost, repeated and reordered, but Raft frames to one member should stay in order, or progress is slow. */
struct raft_link {
    void *data;
    /* Copies the frame, or drops it. Must not block and must not call the host. */
    void (*send)(void *data, uint64_t to_node, struct pr_slice frame);
    /* Likewise, for a large Raft frame that several members get: the link may take a reference. Not used for checkpoints. */
    void (*share)(void *data, uint64_t to_node, struct pr_shared *frame);
};

struct raft_host_config {
    struct uv_loop_s *loop;
    const char *dir;       /* of the log; created if missing */
    const char *flush_dir; /* temporary directory for flush checkpoints, on the filesystem of the kv's directory; created if missing */
    struct fsm *fsm;
    struct raft_host_settings settings;
    struct raft_host_callbacks callbacks;
    struct raft_link *link;     /* Raft frames: small and urgent, except entries */
    struct raft_link *bulk;     /* checkpoints; must not share a socket with Raft frames. NULL: they are neither served nor fetched */
    struct bulk_budget *budget; /* shared by the hosts of a process; NULL: this host has a default one of its own */
    struct disk_writes *writes; /* gets the times of the log's running writes; may be NULL */
    /* Only for a new directory. n_voters 0: this node is the only member. Otherwise the ids of the first members, all
     * voters: the same list on each of them, including this node. */
    const uint64_t *voters;
    size_t n_voters;
    bool join; /* a new directory is not bootstrapped, but waits until a leader adds this node */
};

/* Checks the log (disk.h), loads and replays it. A new directory is bootstrapped, or waits to be added. A one-voter
 * group leads at once: on_leader follows soon, from the loop. On failure nothing keeps running, and *reterr names file,
 * offset and index and says what to do. */
PR_MUST_USE int pr_raft_host_start(const struct raft_host_config *config, struct raft_host **ret_host,
                                   struct pr_buf *reterr);
/* Does not flush, because the log has everything. on_stopped is the last callback; the host is freed after
 * it. */
void pr_raft_host_stop(struct raft_host *h, void (*on_stopped)(void *data), void *data);

/* status: 0 committed and applied (effects are valid during the call). PR_EUNKNOWN: leadership was lost, or the host
 * stops; the entry may still be committed or not. PR_ENOTLEADER, PR_ENOSPC, PR_ECLOSED: not proposed, and will never be
 * committed. PR_EIO: on_fatal follows. */
typedef void (*raft_host_done_fn)(void *data, int status, uint64_t index, const struct fsm_effects *effects);
/* Takes the entry's memory and leaves the buffer empty, also when it fails. PR_ENOTLEADER, PR_ENOSPC, PR_ECLOSED,
 * PR_ETOOBIG: not proposed, on_done is not called. */
PR_MUST_USE int pr_raft_host_propose(struct raft_host *h, struct pr_buf *entry, raft_host_done_fn on_done, void *data);
/* Number of proposals without an answer. Gather more commands while it is at your own limit (1 to 4 is best). */
uint32_t pr_raft_host_inflight(const struct raft_host *h);

/* Gives links to a host that was started without them. */
void pr_raft_host_connect(struct raft_host *h, struct raft_link *link, struct raft_link *bulk);

/* The leader as far as this node knows: an id or 0; *ret_term is the current term. If it is this node, wait for on_leader before acting. */
uint64_t pr_raft_host_leader(const struct raft_host *h, uint64_t *ret_term);
/* The next heartbeat goes at once, so that followers apply what is committed. */
void pr_raft_host_tell_commit(struct raft_host *h);
/* Work that may keep the loop busy for an election timeout calls this often, also from within a callback. */
void pr_raft_host_keep_alive(struct raft_host *h);

/* Passes in a frame from this member. The link must have authenticated it and checked cluster and shard. Malformed
 * frames are dropped and counted. */
void pr_raft_host_receive(struct raft_host *h, uint64_t from_node, struct pr_slice frame);
void pr_raft_host_receive_bulk(struct raft_host *h, uint64_t from_node, struct pr_slice frame);

/* The owner could not read a damaged store. vital: it cannot lead without those rows. True: this node stops leading, and
 * on_follower follows soon. False: no other member can take over, so the owner must do without them. */
bool pr_raft_host_unreadable(struct raft_host *h, bool vital);

/* --------------------------------------------------------------------------------------------------------- members */

enum raft_member_role {
    RAFT_MEMBER_SPARE,   /* known, but gets no log */
    RAFT_MEMBER_LEARNER, /* gets the log, but does not vote */
    RAFT_MEMBER_VOTER,
    RAFT_MEMBER_ROLE_NR,
};
extern const char *const pr_raft_member_role_names[RAFT_MEMBER_ROLE_NR];

struct raft_member {
    uint64_t node;
    enum raft_member_role role;
    bool is_self, is_leader;
    /* Only the leader knows the rest, else 0 (except each node's own match_index). */
    uint64_t match_index; /* the member has the log on its disk up to here */
    uint64_t next_index;  /* entries before this index were sent to it */
    uint64_t contact_ms;  /* time since the last message from it; UINT64_MAX: never */
    bool fetching;        /* it is fetching a checkpoint, or needs one because its store is damaged */
    uint64_t stuck_ms;    /* for so long it has stored nothing, although it lacks committed entries */
};
struct raft_members {
    struct raft_member items[RAFT_MEMBERS_MAX];
    size_t n;      /* 0: this node was never added to a group */
    bool changing; /* the last change is not known to be committed yet */
    uint64_t changed_at; /* its index: a new voter gives no vote before it has that entry */
};
/* The members in effect now. */
void pr_raft_host_members(const struct raft_host *h, struct raft_members *ret);

enum raft_change_op {
    RAFT_CHANGE_ADD,     /* as a learner: it gets the log, and a checkpoint if it needs one */
    RAFT_CHANGE_PROMOTE, /* learner to voter: waits until the learner has caught up */
    RAFT_CHANGE_DEMOTE,  /* voter to learner */
    RAFT_CHANGE_REMOVE,
};
/* status: 0 committed. PR_EUNKNOWN: leadership was lost; look at the members to see the result. PR_ETIMEOUT: the member
 * did not catch up, and nothing has changed. PR_ENOSPC, PR_ENOTLEADER, PR_ECLOSED: nothing has changed. */
typedef void (*raft_host_changed_fn)(void *data, int status);
/* One change at a time. These refusals come at once, without a call of on_done: PR_ENOTLEADER; PR_EAGAIN: another change
 * or a transfer runs; PR_ENOTFOUND: no such member; PR_EEXIST: already a member, or already in that role; PR_ETOOBIG: too
 * many members; PR_EUNAVAIL: the member is silent, or the voters that are not silent would be no majority afterwards;
 * PR_ECONFLICT: it is this node (transfer leadership first) or the last voter; PR_EINVAL: id 0; PR_ECLOSED. */
PR_MUST_USE int pr_raft_host_change(struct raft_host *h, enum raft_change_op op, uint64_t node,
                                    raft_host_changed_fn on_done, void *data);

/* Transfers leadership to that voter, or (0) to the one with the most log. Proposals wait meanwhile; after success they
 * are answered with PR_ENOTLEADER, otherwise they continue. on_done: 0 another member leads; PR_ETIMEOUT: this node
 * still leads; PR_EUNKNOWN: another or no member leads; PR_ECLOSED. Refused at once: PR_ENOTLEADER; PR_EAGAIN;
 * PR_ENOTFOUND: no such voter, or no other voter; PR_EUNAVAIL: it is silent; PR_ECONFLICT: it is this node;
 * PR_ECLOSED. */
PR_MUST_USE int pr_raft_host_transfer(struct raft_host *h, uint64_t node, raft_host_changed_fn on_done, void *data);

/* ---------------------------------------------------------------------------------------------------------- status */

struct pr_raft_host_stats {
    uint64_t term, last_index, commit_index, applied_index, durable_index;
    uint64_t last_term;    /* of the last entry in the log, or in the state if that is later */
    uint64_t group_commit; /* commit index of the group as the leader reports it; commit_index is limited by this node's own log */
    uint64_t unled_ms;     /* since the last message from a leader; 0 on the leader; UINT64_MAX: there was none */
    uint64_t elections;    /* leaderships seen after the first, except those that a leader has transferred */
    uint64_t log_bytes; /* entries kept in memory */
    uint64_t appended_bytes, flushes, snapshots, snapshots_failed;
    uint64_t inflight_bytes;
    uint64_t compactions; /* forced compactions of bodies that were started */
    uint64_t log_writes, log_written_bytes; /* writes of the log; each is on the disk when it is counted */
    uint64_t log_prepared_bytes;            /* written to prepare its files, once per file */
    uint64_t log_file_bytes;                /* on the disk */
    uint64_t frames_sent;
    uint64_t frames_dropped; /* received, but malformed or unexpected */
    uint64_t snapshots_sent; /* manifests sent, including repeated ones */
    uint64_t installs;       /* checkpoints of other members that replaced this state */
    uint64_t fetches, fetches_failed;
    uint64_t bulk_bytes_received;
    uint64_t scrubbed_bytes, scrubs; /* scrubs: those that have read the whole store without an error */
    uint64_t repairs;                /* installs that replaced a damaged store */
    uint64_t purged;          /* no file has what was erased up to this index (raft_purge.h) */
    bool purge_needs_entries; /* it goes on only while the log grows */
    uint64_t installs_held; /* manifests that came while another one was being handled */
};
void pr_raft_host_stats(const struct raft_host *h, struct pr_raft_host_stats *ret);
/* Starts a flush now (before an orderly stop, or to shorten the next start). No-op while one runs. */
void pr_raft_host_flush(struct raft_host *h);

/* status 0: hash of all rows as they were after the entry `applied`. Replicas with the same `applied` have the same hash. */
typedef void (*raft_host_hash_fn)(void *data, int status, uint64_t applied, uint64_t hash);
/* Writes the stage to the store now, and reads the store in the thread pool, so that the loop can continue. PR_EAGAIN:
 * one runs already, or the state is being replaced; PR_ECLOSED. */
PR_MUST_USE int pr_raft_host_hash(struct raft_host *h, raft_host_hash_fn on_done, void *data);

/* Prefix of backups in flush_dir: the next start removes what is left of them. */
#define RAFT_BACKUP_PREFIX "backup-"
/* Makes a checkpoint of the store in the directory `path`, which must not exist. It holds the state after the entry
 * `applied`, or a later one (hash is 0). Works on followers too. Errors as with pr_raft_host_hash. */
PR_MUST_USE int pr_raft_host_backup(struct raft_host *h, const char *path, raft_host_hash_fn on_done, void *data);
/* Does the state have everything up to that entry? Its own index does not count changes of members. */
bool pr_raft_host_reached(struct raft_host *h, uint64_t index);

#endif
