/* raft_model.h - Raft as a pure module: one replica of one group, driven by messages, finished writes and the time.
 *
 * It keeps these rules of the library that runs in production: one leader per term, votes and term stored before they
 * are used, followers answer for what is on their disk only, a leader counts its own entries only once they are on its
 * disk, only entries of the present term are committed by counting (Raft paper 5.4.2), pre-vote, a leader without a
 * majority in reach steps down, followers that lag behind the log get an image of the state. It leaves out changes of
 * membership and transfer of leadership.
 *
 * The disk is a struct of its own that survives a crash; what was written but not yet synced is lost from some point on.
 * Owns: messages it makes until given to send. Borrows: the disk for life. Thread: one. Errors: contradictions assert. */
#ifndef SIM_RAFT_MODEL_H
#define SIM_RAFT_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/rng.h"
#include "common/base/slice.h"

enum { RM_VOTERS_MAX = 5, RM_BATCH = 16 };

/* Bytes that replicas and messages share. */
struct rm_bytes {
    unsigned refs;
    size_t len;
    char data[];
};
struct rm_bytes *rm_bytes_new(struct pr_slice s);
struct rm_bytes *rm_bytes_ref(struct rm_bytes *b);
void rm_bytes_unref(struct rm_bytes *b);

/* bytes NULL: the empty entry that a new leader writes first. */
struct rm_entry {
    uint64_t term;
    struct rm_bytes *bytes;
};

struct rm_disk {
    uint64_t term, vote; /* vote: voter + 1, 0 for none */
    uint64_t first;      /* index of log[0]; first - 1 and its term: */
    uint64_t before_term;
    struct rm_entry *log;
    size_t n, cap;
    uint64_t synced; /* entries up to here survive a crash for certain */
};
void rm_disk_init(struct rm_disk *d);
void rm_disk_fini(struct rm_disk *d);
uint64_t rm_disk_last(const struct rm_disk *d);
/* Term of an index that is in the log or right before it; 0: unknown. */
uint64_t rm_disk_term(const struct rm_disk *d, uint64_t index);
/* A power failure: a random part of the entries after `synced` is lost. */
void rm_disk_crash(struct rm_disk *d, struct pr_rng *rng);
/* Drops the entries up to index, because the state contains them. */
void rm_disk_trim(struct rm_disk *d, uint64_t index);
/* The log starts anew after an image. */
void rm_disk_reset(struct rm_disk *d, uint64_t index, uint64_t term);

enum rm_type { RM_PRE_VOTE, RM_PRE_VOTE_OK, RM_VOTE, RM_VOTE_OK, RM_APPEND, RM_APPEND_OK, RM_INSTALL };
struct rm_msg {
    enum rm_type type;
    unsigned from, to;
    uint64_t term;
    bool yes;             /* *_OK */
    uint64_t index, at_term; /* last of the log (votes), before the entries (APPEND), matched or hinted (APPEND_OK) */
    uint64_t commit;
    uint64_t seq;         /* APPEND: of the round, echoed */
    size_t n;
    struct rm_entry entries[RM_BATCH];
};
void rm_msg_free(struct rm_msg *m);

enum rm_role { RM_FOLLOWER, RM_ASKING /* pre-vote */, RM_CANDIDATE, RM_LEADER };

/* Rules that a mutation switches off; normally all false. */
struct rm_broken {
    bool ack_before_sync; /* entries count before they are on the disk */
    bool count_old_terms; /* entries of earlier terms are committed by counting */
    bool forget_vote;     /* the vote is not stored */
};

struct rm_io {
    void *data;
    void (*send)(void *data, struct rm_msg *m); /* takes it */
    /* Sync the log up to index; rm_synced when done. Terms and votes are synced at once. */
    void (*sync)(void *data, uint64_t index);
    /* The follower `to` needs an image; the owner sends one (at most one at a time is its business). */
    void (*need_image)(void *data, unsigned to);
    void (*committed)(void *data);              /* rm->commit has increased */
    void (*changed)(void *data);                /* role or term has changed */
};

struct rm {
    struct rm_disk *disk;
    struct rm_io io;
    struct rm_broken broken;
    struct pr_rng rng;
    unsigned me, n;
    uint64_t election_ms, heartbeat_ms;
    size_t batch; /* entries of one message, <= RM_BATCH */

    enum rm_role role;
    uint64_t commit;
    unsigned leader; /* of the term, n for unknown */
    uint64_t heard_ms, timeout_ms; /* follower: heard_ms: last message of the leader; timeout_ms: when to ask for votes */
    uint64_t beat_ms;
    bool votes[RM_VOTERS_MAX];
    bool probing[RM_VOTERS_MAX]; /* where the logs meet is not known; probed: the last place that was tried */
    uint64_t probed[RM_VOTERS_MAX];
    uint64_t next[RM_VOTERS_MAX], match[RM_VOTERS_MAX], contact_ms[RM_VOTERS_MAX], progress_ms[RM_VOTERS_MAX];
    /* Follower: the answer that waits until the entries are on the disk. */
    unsigned answer_to;
    uint64_t answer_index, answer_seq;
    bool answer_waits;
};

void rm_start(struct rm *r, struct rm_disk *disk, const struct rm_io *io, unsigned me, unsigned n, uint64_t commit,
              uint64_t seed, uint64_t now_ms);
void rm_tick(struct rm *r, uint64_t now_ms);
/* The leader has asked this follower to stand for election at once. */
void rm_take_over(struct rm *r, uint64_t now_ms);
uint64_t rm_deadline(const struct rm *r);
/* Borrows the message. */
void rm_receive(struct rm *r, const struct rm_msg *m, uint64_t now_ms);
/* The log is on the disk up to index, as far as it still has those entries. `term` is the term of the entry at index
 * when the write started. */
void rm_synced(struct rm *r, uint64_t index, uint64_t term, uint64_t now_ms);
/* Leader only: appends; the index, or 0. */
uint64_t rm_propose(struct rm *r, struct rm_bytes *bytes, uint64_t now_ms);
/* The owner has replaced the state by an image of this index. */
void rm_installed(struct rm *r, unsigned from, uint64_t index, uint64_t now_ms);

#endif
