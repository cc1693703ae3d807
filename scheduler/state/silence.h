/* silence.h - silences that remote hosts have asked for, as they are stored: rows of the gate's column family, in the shard whose gate
 * keeps the destination. One refusal makes one row; it survives a change of leader.
 *
 * Owns: a list owns copies of its entries. Thread: one at a time. Errors: PR_EPARSE, PR_EVERSION, those of the store. */
#ifndef PR_SCHEDULER_SHARD_SILENCE_H
#define PR_SCHEDULER_SHARD_SILENCE_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/map.h"
#include "common/conf/config_values.h"
#include "common/mail/silence.h"
#include "scheduler/storage/store/stage.h"

enum {
    SILENCES_MAX = 1000, /* in one shard */
    SILENCE_AFTER_MS = 60000, /* a row outlives its silence by this, so that a new leader does not begin with all connections at once */
};

struct silence {
    enum mail_silence about;
    struct mail_heed heed;
    uint32_t eased; /* how often its rate has been doubled */
    struct pr_slice name; /* of the source, domain, tenant or recipient; may be empty */
    struct pr_slice destination;
    struct pr_slice rule, reply; /* the rule that matched the refusal, and the refusal */
    uint64_t since_ms, until_ms; /* stored in queue time */
    /* For the shard's leader: its row is committed; a command that removes it is on its way. */
    bool stored, gone;
};

/* Lowers the rate to the one that was asked for, but never raises it. */
void sched_silence_slow_down(const struct mail_heed *asked, struct pr_rate *rate);
/* Appends "mail of the tenant acme". */
void sched_silence_say(const struct silence *x, struct pr_buf *out);
void sched_silence_key(const struct silence *x, struct pr_buf *out);
void sched_silence_encode(const struct silence *x, struct pr_buf *out);
PR_MUST_USE int sched_silence_decode(struct pr_slice value, struct silence *ret);
/* Calls fn for each row of a shard, in the order of their keys, until it returns false. Rows of a newer version are left out. */
typedef bool (*silence_fn)(void *data, const struct silence *x);
PR_MUST_USE int sched_silence_each(struct stage *stage, silence_fn fn, void *data);

/* All zero is an empty list. */
struct silences {
    struct pr_map map; /* by key */
};
/* Takes a copy, in place of an entry with the same key. */
void sched_silences_put(struct silences *l, const struct silence *x);
/* NULL: there is none. */
struct silence *sched_silences_find(const struct silences *l, enum mail_silence about, struct pr_slice name, struct pr_slice destination);
/* The same for a rate, which is kept beside a silence about the same mail. */
struct silence *sched_silences_rate(const struct silences *l, enum mail_silence about, struct pr_slice name, struct pr_slice destination);
void sched_silences_remove(struct silences *l, const struct silence *x);
/* Iterates like pr_map_next; the entry may be removed. */
struct silence *sched_silences_next(const struct silences *l, size_t *it);
/* Adds the rows of a shard, with `add_ms` added to their times. Rows of a newer version are left out. */
PR_MUST_USE int sched_silences_read(struct silences *l, struct stage *stage, int64_t add_ms);
void sched_silences_fini(struct silences *l);

#endif
