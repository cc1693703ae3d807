/* inject.h - accepts messages over HTTP: POST /api/v1/messages, and its description at /api/v1/openapi.json.
 *
 * Each connection has a thread of the HTTP library, which reads the request, makes the messages, gives them to a worker
 * and waits for the queue's answers. Owns: its server. Thread: call start, reload and stop from the node's thread. */
#ifndef PR_INGRESS_SHELL_INJECT_H
#define PR_INGRESS_SHELL_INJECT_H

#include "ingress/shell/worker.h"

struct inject;
/* local: it listens in runtime_dir, for those who may use the admin socket too. Otherwise *ret is NULL without
 * ingress.http.address. workers: all must be running; borrowed. Logs any errors. */
PR_MUST_USE int ing_inject_start(const struct shared *shared, struct policy *policy, struct worker *const *workers,
                             unsigned n_workers, bool local, struct inject **ret);
void ing_inject_set_policy(struct inject *in, struct policy *policy);
struct http_door *ing_inject_door(struct inject *in); /* NULL for NULL */
/* Refuses new requests; those under way finish. */
void ing_inject_drain(struct inject *in);
/* Waits for requests under way, so the workers must still run. All functions accept NULL. */
void ing_inject_stop(struct inject *in);

#endif
