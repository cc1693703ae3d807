/* outlet.h - the far end of a consumer: files, a webhook or a Kafka topic.
 *
 * An outlet knows nothing of shards and positions, and does not log, because its thread may outlive the node. Thread: that of its
 * consumer; calls may block. */
#ifndef PR_SCHEDULER_EVENTS_OUTLET_H
#define PR_SCHEDULER_EVENTS_OUTLET_H

#include <stdatomic.h>

#include "common/base/buf.h"
#include "common/conf/config.h"

enum { OUTLET_LOOK_MS = 50 /* how often an outlet that waits looks at `interrupt` */ };

struct outlet_batch {
    uint64_t id[2];      /* random; the same for each attempt */
    struct pr_buf lines; /* one for each event, with its line end */
    struct pr_buf keys;  /* for an outlet with `keyed`: one for each event (pr_buf_len16) */
    size_t n;
};

struct outlet_setup {
    const struct pr_config *config; /* all three outlive the outlet */
    const struct pr_conf_consumer *conf;
    const _Atomic bool *interrupt; /* while it is true, calls return PR_ECLOSED as soon as they can */
};

struct outlet_failure {
    struct pr_buf why; /* without secrets */
    uint64_t wait_ms;  /* what the far end has asked for; 0: nothing */
    bool deleted;      /* also without a failure: earlier events were deleted to make room */
};

struct outlet_ops {
    bool keyed;
    /* Never fails: what is wrong shows in send. */
    void *(*open)(const struct outlet_setup *s);
    /* 0: all events are safe at the far end. PR_ETOOBIG: it wants fewer at a time. PR_EINVAL: it refuses one of them; PR_EDENIED:
     * and wants no further try. PR_EAGAIN: it wants fewer requests. PR_ETIMEOUT: it has them, and has not answered in time. After an error any of them may have arrived. */
    int (*send)(void *outlet, const struct outlet_batch *b, struct outlet_failure *reterr);
    /* Work between batches, on every node; running: the consumer runs on this one. */
    int (*tend)(void *outlet, bool running, struct pr_buf *reterr_why);
    /* Before close, if a reload has left nobody who sends to the same place. It is not interrupted. May be NULL. */
    int (*retire)(void *outlet, struct pr_buf *reterr_why);
    void (*close)(void *outlet);
};

extern const struct outlet_ops sched_outlet_file, sched_outlet_webhook, sched_outlet_kafka;

#endif
