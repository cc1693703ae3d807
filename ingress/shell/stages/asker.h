/* asker.h - for a stage that waits for lookup tables: keeps a piece of the content and the envelope meanwhile, and
 * answers the queries of a core (ingress/core/envelope/query.h).
 *
 * Owns: the piece, look-ups under way, a reference to the tables. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_ASKER_H
#define PR_INGRESS_SHELL_ASKER_H

#include "common/table/transport_search.h"
#include "ingress/core/envelope/query.h"
#include "ingress/shell/checks/hosted.h"
#include "ingress/shell/stages/stage.h"

struct asker {
    struct stage stage;
    struct lookups *lookups;
    void (*resume)(struct asker *a);
    struct ing_query query;
    struct mail_envelope envelope;
    struct pr_buf piece;
    uint64_t lookup; /* look-up under way; 0: none */
    bool asking;     /* inside pr_table_find */
    struct pr_transport_search search;
    struct hosted hosted;
};

void ing_asker_join(struct asker *a, struct upload *u, const struct stage_type *type, struct lookups *lookups,
                    void (*resume)(struct asker *a));
void ing_asker_fini(struct asker *a);
/* Takes the bytes. envelope may be NULL. */
void ing_asker_keep(struct asker *a, const struct mail_envelope *envelope, struct pr_buf *piece);
struct pr_buf ing_asker_take(struct asker *a);
/* True: a->query is answered. False: `resume` is called when it is. */
bool ing_asker_ask(struct asker *a);
/* Logs query.why and ends the upload. */
void ing_asker_fail(struct asker *a, const char *where, enum ing_spool_status status);

#endif
