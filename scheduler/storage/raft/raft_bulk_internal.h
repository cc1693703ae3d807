/* raft_bulk_internal.h - shared by bulk_*.c and the host that runs them. */
#ifndef PR_RAFT_RAFT_BULK_INTERNAL_H
#define PR_RAFT_RAFT_BULK_INTERNAL_H

#include <stdatomic.h>
#include <uv.h>

#include "scheduler/storage/raft/raft_bulk.h"

/* ---------------------------------------------------------------------------------------------------------- budget */

enum bulk_lane_kind { BULK_SERVE, BULK_FETCH, BULK_LANE_NR };

/* False: the maximum number of transfers is already running. */
PR_MUST_USE bool pr_bulk_budget_enter(struct bulk_budget *b, enum bulk_lane_kind kind);
void pr_bulk_budget_leave(struct bulk_budget *b, enum bulk_lane_kind kind);
/* Returns 0 if the bytes may be transferred now. Otherwise nothing is taken, and the caller should ask again after so many ms. */
PR_MUST_USE uint64_t pr_bulk_budget_take(struct bulk_budget *b, enum bulk_lane_kind kind, uint64_t bytes,
                                         uint64_t now_ms);
uint64_t pr_bulk_budget_reserve(const struct bulk_budget *b);

/* ---------------------------------------------------------------------------------------------------------- frames */

enum {
    BULK_PIECE = 256 * 1024,    /* files are transferred in pieces of this size; the last one of a file may be shorter */
    BULK_NAME_MAX = 64,         /* of a file */
    BULK_FILES_MAX = 64 * 1024, /* of a checkpoint */
    BULK_FILES_PER_FRAME = 1024,
    BULK_CHECK_SHARE = 8, /* a piece that is only compared costs this fraction of its size */
};

/* F: sent by the fetching side, S: by the serving side. */
enum bulk_type {
    BULK_OPEN = 1, /* F: asks for a checkpoint whose index is at least min_index */
    BULK_OPENED,   /* S: describes the checkpoint */
    BULK_REFUSED,  /* S: not possible now; may answer any frame */
    BULK_LIST,     /* F: asks for the list of files, from this one on */
    BULK_FILES,    /* S */
    BULK_READ,     /* F: asks for a piece of a file */
    BULK_DATA,     /* S */
    BULK_CLOSE,    /* F: the checkpoint is no longer needed */
    BULK_CHECK,    /* F: asks for a piece unless its hash is this one */
    BULK_SAME,     /* S: the hash is the same */
    BULK_TYPE_NR,
};
enum bulk_refusal {
    BULK_BUSY = 1, /* it is being made, or too many members are served: ask again later */
    BULK_BEHIND,   /* this member does not have min_index either */
    BULK_GONE,     /* no such checkpoint (any more) */
    BULK_BROKEN,   /* the checkpoint cannot be made or read */
    BULK_REFUSAL_NR,
};

struct bulk_file {
    uint64_t size;
    char name[BULK_NAME_MAX + 1];
};

struct bulk_frame {
    enum bulk_type type;
    uint64_t fetch;      /* chosen by the fetching side; answers with another number are outdated */
    uint64_t checkpoint; /* chosen by the serving side; 0 in OPEN */
    union {
        uint64_t min_index; /* OPEN */
        struct {
            uint64_t index, bytes;
            uint32_t n_files;
        } opened;
        enum bulk_refusal refused;
        uint32_t list_from; /* LIST */
        struct {
            uint32_t from, n;
            struct pr_slice encoded; /* decoded with pr_bulk_file_next */
        } files;
        struct {
            uint32_t file;
            uint64_t offset;
            uint32_t len;
            uint64_t hash; /* CHECK, not 0 */
        } read; /* READ, CHECK */
        struct {
            uint32_t file;
            uint64_t offset;
            uint64_t hash; /* hash of bytes, computed by the side that read them from the disk */
            struct pr_slice bytes;
        } data; /* DATA; SAME: without hash and bytes */
    };
};

/* Appends the frame. files.encoded comes from pr_bulk_file_put. */
void pr_bulk_frame_encode(const struct bulk_frame *f, struct pr_buf *out);
/* Slices borrow from `in`. PR_EPARSE, PR_EVERSION. */
PR_MUST_USE int pr_bulk_frame_decode(struct pr_slice in, struct bulk_frame *ret);
void pr_bulk_file_put(const struct bulk_file *f, struct pr_buf *out);
/* Takes the next one from the front of *encoded. PR_EPARSE also if pr_bulk_name_ok refuses the name. */
PR_MUST_USE int pr_bulk_file_next(struct pr_slice *encoded, struct bulk_file *ret);
/* Allows letters, digits, '.', '-' and '_', but no '.' at the start, and not the name of the completion mark. */
bool pr_bulk_name_ok(struct pr_slice name);
uint64_t pr_bulk_piece_hash(struct pr_slice bytes, uint64_t offset);

/* ------------------------------------------------------------------------------------------------------------ mark */

/* Written into a fetched directory when all files are there, checked and synced. */
#define BULK_MARK "complete"
struct bulk_mark {
    uint64_t index;     /* log index of the checkpoint */
    uint64_t min_index; /* log index that was asked for */
};
PR_MUST_USE int pr_bulk_mark_write(const char *dir, const struct bulk_mark *m);
/* PR_ENOTFOUND: not complete. */
PR_MUST_USE int pr_bulk_mark_read(const char *dir, struct bulk_mark *ret);

int pr_bulk_sync_directory(const char *path);
/* Removes the mark, and the files that `keep` refuses. */
PR_MUST_USE int pr_bulk_dir_tidy(const char *path, bool (*keep)(void *data, struct pr_slice name), void *data);
/* Space that its files take on the disk. */
uint64_t pr_bulk_dir_bytes(const char *path);
PR_MUST_USE int pr_bulk_file_write(int fd, struct pr_slice bytes, uint64_t offset);
/* Syncs the file and reads it again: its pieces must have these hashes. */
PR_MUST_USE int pr_bulk_file_finish(int fd, uint64_t size, const uint64_t *hashes);
/* Translates errno: PR_ENOSPC or PR_EIO. */
int pr_bulk_error_of_errno(void);

/* ----------------------------------------------------------------------------------------------------------- fetch */

struct bulk_fetch_config {
    uv_loop_t *loop;
    struct bulk_budget *budget;
    const char *dir; /* created if missing; pieces that an earlier fetch left there are reused if they are the same */
    uint64_t from_node, min_index;
    uint64_t stall_ms; /* the fetch fails after so long without progress; 0: the default */
    uint64_t nonce; /* different for each fetch of this node, also after a restart */
    void *data;
    void (*send)(void *data, uint64_t to_node, struct pr_slice frame);
    /* Checks the content of the directory before it counts as complete; in the thread pool. May be NULL. */
    int (*verify)(const char *dir, const atomic_bool *cancel, struct pr_buf *reterr);
    /* The last call; the fetch is freed after it. status 0: the directory is complete and marked, and has the state of
     * log index `index`. PR_ETIMEOUT (no progress), PR_EUNAVAIL (refused), PR_ECLOSED (stopped): the partial directory
     * stays for the next fetch. PR_ENOSPC, PR_EIO, PR_ECORRUPT: the directory was removed. */
    void (*on_end)(void *data, int status, uint64_t index, const char *text);
};
struct bulk_fetch;
struct bulk_fetch *pr_bulk_fetch_new(const struct bulk_fetch_config *config);
void pr_bulk_fetch_receive(struct bulk_fetch *f, uint64_t from_node, const struct bulk_frame *frame);
/* Asynchronous: on_end follows with PR_ECLOSED. */
void pr_bulk_fetch_stop(struct bulk_fetch *f);
/* Does the partial directory stay after a fetch ended with this status? */
bool pr_bulk_fetch_stays(int status);
/* True if no checkpoint was offered for so long. */
bool pr_bulk_fetch_is_unanswered(const struct bulk_fetch *f, uint64_t for_ms);
/* Log index of the checkpoint being fetched; 0 while unknown. */
uint64_t pr_bulk_fetch_index(const struct bulk_fetch *f);

/* ----------------------------------------------------------------------------------------------------------- serve */

struct bulk_serve_config {
    uv_loop_t *loop;
    struct bulk_budget *budget;
    void *data;
    void (*send)(void *data, uint64_t to_node, struct pr_slice frame);
    /* Present log index of the state machine. */
    uint64_t (*applied)(void *data);
    /* Index up to which that member is known to have the log. */
    uint64_t (*match)(void *data, uint64_t node);
    /* True: the store is damaged, and nobody gets a copy of it. May be NULL. */
    bool (*damaged)(void *data);
    /* Asks for a checkpoint in a directory of its own; the host answers later with pr_bulk_serve_made. */
    void (*make)(void *data);
    void (*on_stopped)(void *data);
};
struct bulk_serve;
struct bulk_serve *pr_bulk_serve_new(const struct bulk_serve_config *config);
void pr_bulk_serve_receive(struct bulk_serve *s, uint64_t from_node, const struct bulk_frame *frame);
/* dir: directory of the new checkpoint, which now belongs to the server and is removed by it. NULL: it could not be made. */
void pr_bulk_serve_made(struct bulk_serve *s, const char *dir, uint64_t index);
/* Lowest log index that members need after their fetch, including those that have just finished; UINT64_MAX for none. */
uint64_t pr_bulk_serve_needs(const struct bulk_serve *s);
bool pr_bulk_serve_is_fetching(const struct bulk_serve *s, uint64_t node);
uint64_t pr_bulk_serve_bytes(const struct bulk_serve *s);
/* Asynchronous: on_stopped is the last call, the server is freed after it. */
void pr_bulk_serve_stop(struct bulk_serve *s);

#endif
