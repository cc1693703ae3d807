/* seat.h - daemons that share one process. Each runs on a thread of its own. Its host, and no signal, tells it to stop, and the host
 * alone speaks to the service manager.
 *
 * What one of them binds at the bus, the others reach without a copy (pr_bus_hub). Thread: any, but for what daemon.c calls. */
#ifndef PR_NET_SEAT_H
#define PR_NET_SEAT_H

#include <stdbool.h>
#include <uv.h>

struct pr_bus_hub;

enum pr_seat_state { PR_SEAT_STARTING, PR_SEAT_STARTED, PR_SEAT_ENDED };

struct pr_seat;
typedef int pr_seat_run_fn(int argc, char **argv, struct pr_seat *seat);
/* Runs a daemon on a new thread. changed is called there after each change of state. hub is borrowed. */
struct pr_seat *pr_seat_new(struct pr_bus_hub *hub, pr_seat_run_fn *run, int argc, char **argv, void (*changed)(void *data), void *data);
/* ret_code: the exit code, once it has ended. */
enum pr_seat_state pr_seat_look(struct pr_seat *s, int *ret_code);
/* Like SIGTERM. Nothing happens if it is stopping already or has ended. */
void pr_seat_stop(struct pr_seat *s);
/* Waits for its end. */
void pr_seat_free(struct pr_seat *s);

/* For daemon.c, on the daemon's thread. */
struct pr_bus_hub *pr_seat_hub(const struct pr_seat *s);
void pr_seat_take(struct pr_seat *s, uv_loop_t *loop, void (*on_stop)(void *daemon), void *daemon);
void pr_seat_started(struct pr_seat *s);
/* From now on it cannot be told to stop. The loop has to turn once more. */
void pr_seat_leave(struct pr_seat *s);

#endif
