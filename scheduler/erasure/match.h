/* match.h - a set of orders, and which of them concern a record. Orders have only hashes, so every address in a record
 * is hashed; the cost does not depend on the number of orders.
 *
 * Owns: copies of the orders. Thread: one at a time. No I/O. All zero is an empty set. */
#ifndef PR_SCHEDULER_ERASURE_MATCH_H
#define PR_SCHEDULER_ERASURE_MATCH_H

#include "common/base/map.h"
#include "scheduler/storage/queue/erasure_rows.h"

struct order {
    struct order *next;
    struct pr_slice name, subject, tenant;
    uint64_t flags, until_ms;
    uint64_t since_ms; /* a tenant's order spares the records of earlier holders of its name */
    uint64_t counts[ERASED_NR];
    bool purged_here;

    /* For match.c. */
    struct order *same, *next_hit;
    bool hit;
};

struct match_record {
    enum {
        OF_TENANT,
        OF_NOBODY,    /* a cache: every order applies */
        OF_OPERATOR,  /* the orders of tenants do not */
        OF_DICTIONARY /* its id and content tell the tenant */
    } owner;
    struct pr_slice tenant, id, content;
    uint64_t at_ms;   /* by the clock of until_ms; 0: its age does not matter */
    uint64_t date_ms; /* as in tenure.h; 0: not known */
    bool is_waiting;  /* mail still depends on its addresses, so nothing that only resembles one is masked */
};

struct match {
    struct order *orders;
    struct pr_slice key; /* set by the caller, in the arena */
    struct pr_arena arena;
    struct pr_buf subject; /* of the last address */

    /* For match.c. */
    struct pr_map people, tenants, scopes;
    struct match_record record;
    struct order *hits;
};
void sched_match_fini(struct match *m);
/* tenure_ms: sched_tenure_start_ms of the order's tenant. */
struct order *sched_match_add(struct match *m, const struct pr_row *row, uint64_t tenure_ms);
static inline bool sched_match_has_people(const struct match *m) { return pr_map_count(&m->people) > 0; }

/* The other functions are about this record. False: no person is looked for in it. */
bool sched_match_begin(struct match *m, struct match_record record);
/* Does it belong to a deleted tenant? */
bool sched_match_is_deleted(struct match *m);
bool sched_match_is(struct match *m, struct pr_slice address);
bool sched_match_mentions(struct match *m, struct pr_slice text);
/* These overwrite the text, which must be writable. The second is a wire_text_fn. */
bool sched_match_mask(struct match *m, struct pr_slice text);
void sched_match_mask_field(void *match, const char *field, struct pr_slice text);
/* Adds n for each order that has matched since the last call, or since begin. False: there is none. */
bool sched_match_count(struct match *m, enum erasure_count what, uint64_t n);

/* Of an encoded envelope, which may be cut short. */
struct pr_slice sched_envelope_tenant(struct pr_slice envelope);

#endif
