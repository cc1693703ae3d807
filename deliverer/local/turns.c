/* Keeps a recipient whose deliveries hang from using up the deliverer's connections.
 *
 * Each recipient has places in a sparse file. A job locks one until its process ends, and writes there when it began.
 * Other jobs wait while those are young, and are deferred at once when all are old. */
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "deliverer/local/job.h"

enum { RECIPIENTS = 1 << 16, PLACES = 64, STUCK_MS = 5000, WAIT_MS = 20 * 1000, LOOK_MS = 10 };

bool dlv_local_take_turn(struct local_job *j, const char *recipient)
{
    uint64_t first = pr_hash(pr_slice_str(recipient), 0) % RECIPIENTS * PLACES, start = pr_clock_now().mono.ms;
    /* It looks more than once, because a place is locked a moment before it has its time. */
    for (unsigned stuck = 0; stuck < 5 && pr_clock_now().mono.ms < start + WAIT_MS; (void)poll(NULL, 0, LOOK_MS)) {
        uint64_t now = pr_clock_now().mono.ms, latest = 0, began;
        for (unsigned i = 0; i < j->conf->concurrency; i++) {
            struct flock place = {.l_type = F_WRLCK, .l_start = (off_t)((first + i) * sizeof now), .l_len = sizeof now};
            if (fcntl(j->host->turns, F_SETLK, &place) == 0) {
                (void)!pwrite(j->host->turns, &now, sizeof now, place.l_start);
                return true;
            }
            if (pread(j->host->turns, &began, sizeof began, place.l_start) == sizeof began)
                latest = PR_MAX(latest, began);
        }
        stuck = latest + STUCK_MS < now ? stuck + 1 : 0;
    }
    dlv_local_say(j, "4.2.0", "Earlier deliveries to this recipient have not ended yet");
    return false;
}
