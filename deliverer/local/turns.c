/* Keeps deliveries that hang from using up the deliverer's connections: those of one recipient, and those of all.
 *
 * Each limit has places in a sparse file. A job locks one until its process ends, and writes there when it began.
 * Other jobs wait while those are young, and go back to the queue when all are old. That counts as no attempt. */
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "deliverer/agent/agent.h"
#include "deliverer/local/job.h"

enum { RECIPIENTS = 1 << 16, PLACES = 64, STUCK_MS = 1000, WAIT_MS = 5000, LOOK_MS = 10, AGAIN_MAX_S = 60 };
enum { SHARED_MAX = 400, FIRST_OF_ALL = RECIPIENTS * PLACES, FIRST_OF_COMMANDS = FIRST_OF_ALL + SHARED_MAX };

static bool take_place(struct local_job *j, uint64_t first, unsigned n)
{
    uint64_t start = pr_clock_now().mono.ms, now = start, latest = start, began;
    /* It looks more than once, because a place is locked a moment before it has its time. */
    for (unsigned stuck = 0; stuck < 5 && now < start + WAIT_MS; (void)poll(NULL, 0, LOOK_MS)) {
        now = pr_clock_now().mono.ms;
        latest = 0;
        for (unsigned i = 0; i < n; i++) {
            struct flock place = {.l_type = F_WRLCK, .l_start = (off_t)((first + i) * sizeof now), .l_len = sizeof now};
            if (fcntl(j->host->turns, F_SETLK, &place) == 0) {
                (void)!pwrite(j->host->turns, &now, sizeof now, place.l_start);
                return true;
            }
            if (pread(j->host->turns, &began, sizeof began, place.l_start) == sizeof began)
                latest = PR_MAX(latest, PR_MIN(began, now));
        }
        stuck = latest + STUCK_MS < now ? stuck + 1 : 0;
    }
    dlv_local_say(j, "4.2.0", DLV_AGENT_NO_TURN "%u s",
                  (unsigned)PR_MIN(1 + (now - latest) / 4000, (uint64_t)AGAIN_MAX_S));
    return false;
}

/* Each user is a destination, so nothing else keeps them from taking the connections of all other mail. */
static bool take_shared(struct local_job *j, uint64_t first, unsigned fifths)
{
    const struct pr_config *c = j->host->config;
    unsigned all = PR_MIN(c->delivery.connections_max, SHARED_MAX * 5U / 2);
    return !pr_slice_eq_str(j->order.hop, PR_LOCAL_HOP) || take_place(j, first, PR_MAX(all * fifths / 5, fifths));
}

bool dlv_local_take_turn(struct local_job *j, const char *recipient)
{
    return take_place(j, pr_hash(pr_slice_str(recipient), 0) % RECIPIENTS * PLACES, j->conf->concurrency) &&
           take_shared(j, FIRST_OF_ALL, 2);
}

bool dlv_local_take_command_turn(struct local_job *j) { return take_shared(j, FIRST_OF_COMMANDS, 1); }
