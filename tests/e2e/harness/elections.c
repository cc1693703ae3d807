/* Preloaded into the schedulers of a cluster (elections.py). While the file TEST_NO_ELECTIONS exists, the election
 * timeout does not run for a leader, or for a follower that knows its leader. Transfers work as usual. */
#include <dlfcn.h>
#include <raft.h>
#include <stdlib.h>
#include <unistd.h>

static __typeof__(&raft_step) next_step;
static const char *flag;

int raft_step(struct raft *r, struct raft_event *event, struct raft_update *update)
{
    bool led = r->state == RAFT_LEADER || (r->state == RAFT_FOLLOWER && r->follower_state.current_leader.id != 0);
    if (event->type == RAFT_TIMEOUT && led && flag != NULL && access(flag, F_OK) == 0)
        r->election_timer_start = event->time;
    return next_step(r, event, update);
}

__attribute__((constructor)) static void start(void)
{
    next_step = (__typeof__(&raft_step))dlsym(RTLD_NEXT, "raft_step");
    flag = getenv("TEST_NO_ELECTIONS");
}
