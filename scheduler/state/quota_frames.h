/* quota_frames.h - what keepers and borrowers of quotas (scheduler/core/quota.h) say to each other, as frames between schedulers.
 *
 *   version 1   'Q', 1, type u8 (ask 1, grant 2), keeper u32, shard u32, epoch u64, session u64, seq u64, count u32, items
 *   version 2   'Q', 2, relayed u8, then the same with more in each item, and at the end the time u64 and an ask's complaint
 *
 * Integers are little-endian. The first octet tells them from frames of Raft, which begin with a small number. Members get version 1 from
 * WIRE_LEVEL_CAMPAIGN on, and version 2 from WIRE_LEVEL_ISOLATION on. Version 1 has no classes, reserves or calendars.
 *
 * Borrows: decoded names point into the frame, arrays are in the arena. Thread: any. Errors: PR_EPARSE, PR_EVERSION. */
#ifndef PR_SCHEDULER_SHARD_QUOTA_FRAMES_H
#define PR_SCHEDULER_SHARD_QUOTA_FRAMES_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/err.h"
#include "scheduler/core/quota.h"

enum { QUOTA_FRAME_MARK = 'Q', QUOTA_OLD_WARMUP_MARK = 'W' /* older members ask for warm-up budgets so, and get no answer */ };

struct quota_frame {
    bool old;     /* version 1 */
    bool relayed; /* a node that does not lead the shard has passed it on, so no other does */
    bool asks;
    struct quota_ask ask;
    struct quota_grant grant;
};

bool sched_is_quota_frame(struct pr_slice frame);
void sched_quota_frame_encode(const struct quota_frame *f, struct pr_buf *out);
PR_MUST_USE int sched_quota_frame_decode(struct pr_slice frame, struct pr_arena *arena, struct quota_frame *ret);

#endif
