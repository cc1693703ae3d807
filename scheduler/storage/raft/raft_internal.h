/* raft_internal.h - shared by the raft_*.c files; only these files call libraft.
 *
 *   raft_host.c      lifecycle, leadership
 *   raft_propose.c   entries on their way into the log
 *   raft_settings.c  defaults and ranges of the settings
 *   raft_hooks.c     what is put between libraft and its disk (disk.h), and the network
 *   raft_machine.c   libraft's view of the state machine: apply, manifest snapshots, restore, load
 *   raft_fire.c      callbacks of what libraft has completed
 *   raft_flush.c     bringing RocksDB up to date so that the log can be shortened
 *   raft_compact.c   getting the bodies of finished mail off the disk
 *   raft_net.c       messages between members
 *   raft_codec.c     their bytes
 *   raft_install.c   an InstallSnapshot and the checkpoint it stands for; the host's side of bulk_*.c
 *   raft_members.c   who belongs to the group; changes of it, transfer of leadership
 *   raft_hash.c      hash of the state, backup of it
 *   raft_ring.c      sizes and terms of the entries in memory */
#ifndef PR_RAFT_RAFT_INTERNAL_H
#define PR_RAFT_RAFT_INTERNAL_H

#include <raft.h>
#include <stdatomic.h>
#include <uv.h>

#if RAFT_VERSION_NUMBER < 2200
#error "libraft 0.22 or later is needed: older ones can lose committed entries"
#endif

#include "common/base/list.h"
#include "common/base/sm.h"
#include "scheduler/storage/raftlog/disk.h"
#include "scheduler/storage/raft/raft_bulk_internal.h"
#include "scheduler/storage/raft/raft_codec.h"
#include "scheduler/storage/raft/raft_host.h"
#include "scheduler/storage/raft/raft_purge.h"
#include "scheduler/storage/raft/raft_repair.h"
#include "scheduler/storage/raft/raft_scrub.h"

/* Sizes and terms of the entries that libraft keeps in memory: a ring with one slot per index. */
struct log_slot {
    uint32_t bytes;
    uint64_t term;
};
struct log_ring {
    struct log_slot *slots; /* cap, a power of two */
    size_t cap;
    uint64_t first, next; /* indexes [first, next) are known */
    uint64_t bytes;
};
void pr_log_ring_fini(struct log_ring *r);
/* Empties it; the next push belongs to index `next`. */
void pr_log_ring_reset(struct log_ring *r, uint64_t next);
void pr_log_ring_push(struct log_ring *r, uint32_t bytes, uint64_t term);
/* truncate drops the entries from index on, trim those before it. */
void pr_log_ring_truncate(struct log_ring *r, uint64_t index);
void pr_log_ring_trim(struct log_ring *r, uint64_t index);
/* 0 when unknown. */
uint64_t pr_log_ring_term(const struct log_ring *r, uint64_t index);
/* Number of entries at the end that have at most `bytes` bytes together (at least 1). */
uint64_t pr_log_ring_worth(const struct log_ring *r, uint64_t bytes);
/* How many entries fit into so much of the disk if each is written alone, as in a quiet queue. */
uint64_t pr_log_lone_entries(uint64_t bytes);

/* A proposal that is not answered yet. */
struct proposal {
    struct pr_list link; /* in host->waiting or host->proposals */
    struct raft_apply req;
    struct raft_host *host;
    raft_host_done_fn on_done;
    void *data;
    struct raft_buffer buf; /* while waiting */
    uint64_t term;          /* term of its submission: an entry of another term may take its index */
    uint32_t bytes;
    bool answered;
};

/* A message that libraft gave us to send. Its callback runs from the loop, never inside the call. */
struct unsent {
    struct pr_list link;
    struct raft_io_send *req;
};

/* Another node, member or not. */
struct raft_peer {
    uint64_t node; /* 0: free */
    bool heard;
    uint64_t heard_ms;
    uint64_t answered_ms; /* when it last answered an AppendEntries; 0: never */
    uint64_t next_index; /* the one after the last entry sent to it */
    /* The last AppendEntries: the index before its entries, and its time. waits: it had entries, and no answer has come yet. */
    uint64_t asked_index, asked_ms;
    bool waits;
    uint64_t given_term, given_index; /* entries up to here were sent in this term, and it has rejected nothing since */
    uint64_t matched, stuck_ms; /* at the last watch; see struct raft_member */
    enum kv_health health; /* of its store, as it told its leader last */
};

/* raft_install.c */
enum install_state { INSTALL_IDLE, INSTALL_FETCHING, INSTALL_STAGED, INSTALL_GIVEN };
struct raft_install {
    struct pr_sm sm;
    bool held; /* a message is held and belongs to us */
    struct raft_message message;
    struct bulk_fetch *fetch;
    char *path;        /* directory of the checkpoint that is being fetched, or is complete */
    char *left;        /* directory that an earlier fetch left, for the next one to continue */
    uint64_t left_ms;  /* when it was left */
    uint64_t index;    /* log index of the complete checkpoint */
    uint64_t since_ms; /* when it was complete */
    uint64_t not_before_ms;
    uint32_t failures; /* failed fetches in a row */
};
#define RAFT_SERVE_PREFIX "serve-"

/* raft_members.c: the change or transfer in progress. */
enum change_state { CHANGE_NONE, CHANGE_SUBMIT, CHANGE_WAIT, TRANSFER_DRAIN, TRANSFER_HAND };
struct raft_members_change {
    struct pr_sm sm;
    enum raft_change_op op;
    uint64_t node; /* for a transfer: 0 for any, until one is chosen */
    uint64_t deadline_ms;
    raft_host_changed_fn on_done;
    void *data;
    /* libraft's requests. They may be open after we stopped waiting. Embedded here, because libraft may keep a pointer
     * to a request that it has refused. */
    struct raft_change req;
    struct raft_transfer transfer_req;
    bool req_open, transfer_open;
};

/* The last large frame with entries, until the end of the turn: the next follower usually needs the same one. */
struct raft_large_frame {
    struct pr_shared *bytes; /* NULL: none */
    uint64_t term, prev_index, commit;
    unsigned n_entries;
};

struct raft_host {
    struct raft raft;
    struct raft_io io;
    struct disk *backend;
    struct raft_io disk; /* the disk's own functions, without our wrappers */
    struct raft_fsm machine;
    uv_loop_t *loop;
    struct fsm *fsm;
    struct raft_host_settings settings;
    struct raft_host_callbacks callbacks;
    struct raft_link *link, *bulk;
    struct bulk_budget *budget;
    bool budget_owned;
    raft_io_recv_cb recv; /* libraft's receive function, known after the start */
    raft_io_tick_cb tick; /* libraft's tick function */
    char *dir, *flush_dir, *flush_path;

    uv_prepare_t prepare; /* runs in each turn of the loop: submits, completes, watches */
    uv_idle_t idle;       /* runs while there is work for the next turn, so that the loop does not sleep */
    uv_timer_t timer;     /* once a second: notices a log volume that accepts no writes */
    uv_timer_t election;  /* for an election that is due before the next tick */
    unsigned open_handles;

    struct pr_list waiting;   /* proposed inside a callback of libraft; submitted in the next turn */
    struct pr_list proposals; /* submitted ones, ordered by index */
    uint32_t inflight;
    uint64_t inflight_bytes;
    struct pr_list unsent;
    struct pr_buf frame;
    struct raft_large_frame large;
    struct raft_peer peers[RAFT_MEMBERS_MAX];
    struct raft_install install;
    struct raft_repair repair;
    struct raft_scrub scrub;
    struct raft_purge purge;
    struct bulk_serve *serve;
    struct raft_members_change change;
    uint64_t members_hash; /* of the members last reported by on_members */
    unsigned removals;     /* directories being removed in the thread pool */
    struct log_ring log;
    uint64_t snapshot_index; /* of the last one stored */
    struct fsm_effects effects;

    /* Leadership. */
    struct raft_barrier barrier;
    bool barrier_open; /* a barrier is on its way */
    uint64_t led_term; /* announced by on_leader, 0 when not */
    uint64_t led_ms;   /* time of the last message from a leader of the present term */
    uint64_t seen_term;     /* the latest that has had a leader */
    uint64_t transfer_term; /* the latest that a leader has asked for */
    uint64_t led_commit; /* highest index that a leader has called committed; we may not have it yet */
    uint64_t turn_ms;  /* time of the last turn of the loop */
    uint64_t kept_ms;  /* of the last sign of life from within a turn */
    /* The last AppendEntries result that rejected nothing. */
    struct raft_message confirmation;
    bool reading;      /* after a pause: waiting messages are read before libraft checks its timeouts */
    uint64_t new_term; /* a term that is not stored yet, because it waits for its vote. 0: none */

    /* Flush and snapshot. */
    uv_work_t flush_work;
    bool flushing, flush_wanted, snapshot_wanted, snapshot_running;
    int flush_error;
    uint64_t flush_index;   /* applied index when the flush began */
    uint64_t applied_bytes; /* since the last flush began */
    uint64_t durable;
    /* Bodies that the store leaves to the log (store/stage.h): the next flush writes those of entries before `generation`. The flushed
     * store needs the log from store_needs on, or UINT64_MAX. */
    uint64_t generation, store_needs, flush_needs;
    uint64_t least_packed;  /* the fewest octets of packed mail that were queued since then */
    uint64_t flushed_ms; /* when the last flush began */
    unsigned quiet_flushes; /* by age alone, since the bodies were last compacted for them */
    bool whole; /* the flushed store has all bodies itself, and nothing was left to the log since */
    bool checkpoint_wanted; /* the next flush keeps its checkpoint for a member */
    char *checkpoint_path;  /* where the present flush keeps it, or NULL */
    struct hash_job *hashing;

    /* Compaction of bodies runs in a thread of its own, because it may take minutes. */
    uv_thread_t compact_thread;
    bool compacting, compact_begins; /* compact_begins: RocksDB is still flushing, and nothing may spill until that has reached the disk */
    atomic_bool compacted; /* set by the thread when it is done */
    uint64_t compact_next_ms;
    uint64_t compact_live, compact_room; /* arguments of the compaction that starts next */
    bool compact_scarce;                 /* the volume is nearly full */
    uint64_t events_freed;               /* the offset in the event log below which no space is left to free */

    /* Number of running appends and the time of the last progress, to notice a stuck disk. */
    uint32_t appends;
    uint64_t append_progress_ms;
    bool stall_told;

    unsigned calls; /* above 0 while a call of libraft runs: no other may be made */
    bool stopping;  /* a stop was requested: no new work is accepted */
    bool closing;   /* closing has started */
    bool raft_open, dead;
    struct pr_buf *start_error; /* during pr_raft_host_start: receives the text of the first failure */
    void (*on_stopped)(void *data);
    void *stopped_data;
    struct pr_raft_host_stats stats;
};

/* Reports a fatal error once. Afterwards every call is refused. */
void pr_raft_host_fatal(struct raft_host *h, const char *fmt, ...) PR_PRINTF(2, 3);
void pr_raft_host_notice(struct raft_host *h, const char *fmt, ...) PR_PRINTF(2, 3);
void pr_raft_host_maybe_stopped(struct raft_host *h);
/* There is work for the next turn, so the loop must not sleep before it. */
void pr_raft_host_wake(struct raft_host *h);

/* raft_propose.c */
void pr_raft_host_answer(struct proposal *p, int status, uint64_t index, const struct fsm_effects *effects);
/* pr_raft_propose_waiting submits the proposals that waited for this turn; pr_raft_propose_drop answers them with PR_ECLOSED. */
void pr_raft_propose_waiting(struct raft_host *h);
void pr_raft_propose_drop(struct raft_host *h);

/* raft_hooks.c */
void pr_raft_hooks_install(struct raft_host *h);
/* Makes sure that the present term is on the disk. Call it before anything that depends on the term is sent or written. */
void pr_raft_hooks_settle_term(struct raft_host *h);
/* The loop stood still for longer than usual, so silence says nothing about the other members. */
bool pr_raft_hooks_was_away(const struct raft_host *h);

/* raft_net.c */
int pr_raft_net_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *message,
                     raft_io_send_cb cb);
/* Runs the callbacks of all messages that libraft gave us to send. Call it from the loop, outside of libraft. */
void pr_raft_net_complete_sends(struct raft_host *h, int status);
/* Passes the message to libraft, which then owns it. */
void pr_raft_net_give(struct raft_host *h, struct raft_message *m);
/* NULL if the node is no member and all places are taken. */
/* This term has a leader. */
void pr_raft_net_note_term(struct raft_host *h, uint64_t term);
struct raft_peer *pr_raft_net_peer(struct raft_host *h, uint64_t node);
uint64_t pr_raft_net_silence_ms(struct raft_host *h, uint64_t node);

/* raft_install.c */
void pr_raft_install_init(struct raft_host *h);
/* Before libraft loads the log: finds the checkpoints that earlier runs have left. */
void pr_raft_install_collect(struct raft_host *h);
void pr_raft_install_message(struct raft_host *h, struct raft_message *m);
void pr_raft_install_turn(struct raft_host *h);
/* Fetches a checkpoint that nobody has offered. False: another fetch runs, or it is too early. */
bool pr_raft_install_ask(struct raft_host *h, uint64_t node, uint64_t min_index);
/* Leaves the complete checkpoint to the next fetch. */
void pr_raft_install_outdated(struct raft_host *h);
/* True while a message is held for a complete checkpoint, or processed: libraft will drop its log. */
bool pr_raft_install_pending(const struct raft_host *h);
/* The same, once the store does not need that log any more: no snapshot of our own may start. */
bool pr_raft_install_busy(const struct raft_host *h);
/* True if there is a complete checkpoint whose index is at least `index`. */
bool pr_raft_install_reaches(const struct raft_host *h, uint64_t index);
/* Makes the checkpoint the database. An error is fatal and already reported. */
PR_MUST_USE int pr_raft_install_adopt(struct raft_host *h, uint64_t snapshot_index);
/* False: our database did not start as a checkpoint. Otherwise ret has the checkpoint's index, and in min_index the
 * index of the snapshot after which the log started anew. */
PR_MUST_USE bool pr_raft_install_origin(const struct raft_host *h, struct bulk_mark *ret);
void pr_raft_install_restored(struct raft_host *h);
/* Called instead if libraft restored a snapshot that our state already contained. */
void pr_raft_install_spared(struct raft_host *h);
void pr_raft_install_stop(struct raft_host *h);
void pr_raft_install_fini(struct raft_host *h);
void pr_raft_serve_init(struct raft_host *h);
void pr_raft_serve_stop(struct raft_host *h);

/* raft_members.c */
void pr_raft_members_init(struct raft_host *h);
/* libraft's committed members are older than the last applied entry. */
bool pr_raft_members_are_outdated(const struct raft_host *h);
void pr_raft_members_restore(struct raft_host *h); /* after raft_start */
void pr_raft_members_turn(struct raft_host *h);
void pr_raft_members_watch(struct raft_host *h, uint64_t passed_ms);
/* For a leader that does not serve: transfers leadership, unless a change or transfer is under way. */
void pr_raft_members_yield(struct raft_host *h, uint64_t node);
/* Ends open changes with this status. */
void pr_raft_members_end(struct raft_host *h, int status);
/* Index up to which the member is known to have the log on its disk; 0 if this node does not lead. */
uint64_t pr_raft_members_match(const struct raft_host *h, uint64_t node);
/* True during a transfer: proposals must wait. */
bool pr_raft_members_paused(const struct raft_host *h);

/* raft_machine.c */
void pr_raft_machine_init(struct raft_host *h);
void pr_raft_machine_drop_loaded(struct raft_snapshot *snapshot, struct raft_entry *entries, size_t n);
/* By how much the end of the log may be below the state's index `applied`, in a group with several voters. */
uint64_t pr_raft_machine_may_be_ahead(const struct raft_host *h, uint64_t applied);
int pr_raft_machine_load(struct raft_io *io, raft_term *term, raft_id *voted_for, struct raft_snapshot **snapshot,
                         raft_index *start_index, struct raft_entry *entries[], size_t *n_entries);

/* raft_fire.c. Called in each turn of the loop. */
void pr_raft_fire_completed(struct raft_host *h);

/* raft_compact.c. The first is called by the timer, the second before closing. */
void pr_raft_compact_maybe(struct raft_host *h);
void pr_raft_compact_stop(struct raft_host *h);
void pr_raft_compact_turn(struct raft_host *h);
/* Runs other work in place of a compaction, if one could begin now. It sets `compacted` when it is done. */
bool pr_raft_compact_with(struct raft_host *h, uv_thread_cb work);
/* This group's part of the free space. */
uint64_t pr_raft_compact_room(const struct raft_host *h);

/* raft_flush.c */
/* True while so much waits for the disk that further entries would exceed the memory. It ends without them. */
bool pr_raft_flush_is_behind(const struct raft_host *h);
void pr_raft_flush_maybe(struct raft_host *h);
/* Called once a second. */
void pr_raft_flush_watch(struct raft_host *h);
/* Tells the stage what it may leave to the log. Before each entry and each spill. stored: last entry on our disk. */
void pr_raft_flush_tell(struct raft_host *h, uint64_t index, uint64_t stored);
/* Lets all following spills write everything, until pr_raft_flush_tell. */
void pr_raft_flush_whole(struct raft_host *h);

#endif
