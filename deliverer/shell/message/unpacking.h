/* unpacking.h - turns packed chunks into what is sent, and gets their dictionaries from the queue.
 *
 * Whatever goes wrong here, the shard can send the chunk unpacked. Thread: the lane's. */
#ifndef PR_DELIVERER_SHELL_UNPACKING_H
#define PR_DELIVERER_SHELL_UNPACKING_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

struct dlv_unpacking *dlv_unpacking_new(struct dlv_worker *w);
void dlv_unpacking_free(struct dlv_unpacking *u);
void dlv_unpacking_tick(struct dlv_worker *w, pr_mono now);

/* The job has arrived: asks for the dictionaries that it will need. */
void dlv_unpacking_expect(struct dlv_worker *w, const struct job *job);
/* Takes the answer to such a request. */
void dlv_unpacking_arrived(struct dlv_worker *w, const struct wire_body_chunk *answer);
bool dlv_unpacking_is_packed(const struct job *job, uint32_t seq);
/* True: the chunk is packed, and can be unpacked here. */
bool dlv_unpacking_can(const struct dlv_worker *w, const struct job *job, uint32_t seq);
/* Asks the shard for the chunk: packed if it can be unpacked here. */
void dlv_unpacking_ask(struct dlv_worker *w, const struct job *job, uint32_t seq);
/* The job waits with a packed content. Until it stops watching, it lacks its content whenever its dictionary is not
 * here. */
void dlv_unpacking_watch(struct dlv_worker *w, struct job *job);

/* The original of a chunk, borrowed until the next call. Empty: it must be asked for again, and will come unpacked. */
struct pr_slice dlv_unpacking_chunk(struct dlv_worker *w, struct job *job, uint32_t seq, struct pr_slice packed);
/* Likewise for the packed content of a job, into job->packing.original. */
bool dlv_unpacking_open(struct dlv_worker *w, struct job *job);
/* The job gives up its content in both forms. */
void dlv_unpacking_close(struct dlv_worker *w, struct job *job);
/* The content of a job that may not have been opened, borrowed until the next call. Empty: it is not at hand. */
struct pr_slice dlv_unpacking_look(const struct dlv_worker *w, const struct job *job);

#endif
