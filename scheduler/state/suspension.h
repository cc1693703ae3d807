/* suspension.h - suspensions by operators, as they are stored: rows of the gate's column family. The row of a
 * destination is in the shard whose gate keeps its limits; all other rows are in shard 0, and copied to every shard. Rows survive a change of
 * leader, but not the end of their time.
 *
 * A suspension stops either mail, which then waits, or limits of the configuration, which others replace meanwhile;
 * users know the second kind as an override.
 *
 * Borrows: decoded texts point into the row. Thread: any. Errors: PR_EPARSE, PR_EVERSION. */
#ifndef PR_SCHEDULER_SHARD_SUSPENSION_H
#define PR_SCHEDULER_SHARD_SUSPENSION_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/map.h"
#include "common/conf/config.h"
#include "scheduler/storage/queue/rows.h"
#include "scheduler/storage/store/stage.h"

enum { SUSPENSION_TEXT_MAX = 500, SUSPENSION_NAME_MAX = 255, SUSPENSIONS_MAX = 1000 };

enum suspension_scope {
    SUSPENSION_DESTINATION, /* "*": all destinations */
    SUSPENSION_SOURCE,
    SUSPENSION_TENANT,
    SUSPENSION_PROVIDER, /* all destinations that the configuration assigns to the provider */
    SUSPENSION_CAMPAIGN, /* its name is as pr_mail_flow_campaign makes it, with the tenant or without */
    SUSPENSION_SCOPE_NR,
};
extern const char *const sched_suspension_scopes[SUSPENSION_SCOPE_NR]; /* as used in the API and in the rows */

enum suspension_of { SUSPENSION_OF_MAIL, SUSPENSION_OF_LIMITS /* for destinations and providers */, SUSPENSION_OF_NR };

struct suspension {
    enum suspension_of of;
    enum suspension_scope scope;
    struct pr_slice name;
    uint64_t since_ms, until_ms; /* queue time; until UINT64_MAX: no end */
    struct pr_slice by, reason;
    struct pr_slice limits; /* for limits: the replacements, written like settings of limits[]: "connections=2 rate=10/min" */
};
/* The suspension of a tenant or campaign may let some mail pass. Its `limits` then say which. */
struct suspension_leeway {
    bool transactional;
    struct pr_rate rate; /* of the other mail; 0: it waits */
};
struct suspension_leeway sched_suspension_leeway(struct pr_slice limits);
/* Appends "rate=10/min except=transactional". */
void sched_suspension_leeway_text(const struct suspension_leeway *l, struct pr_buf *out);
/* A campaign's suspension may be a cancellation: its mail is then deleted, and new mail is refused. Its `limits` say
 * so, and who may end it. */
#define SUSPENSION_CANCELLED_BY_OPERATOR "cancelled=operator"
#define SUSPENSION_CANCELLED_BY_TENANT "cancelled=tenant"
static inline bool sched_suspension_cancels(struct pr_slice limits)
{
    return pr_slice_starts(limits, PR_SLICE_LIT("cancelled="));
}
/* Appends what people call it: "acme", "spring-sale", "spring-sale of acme". */
void sched_suspension_say(enum suspension_scope scope, struct pr_slice name, struct pr_buf *out);
/* The guard's suspension of a tenant or campaign has a name of its own, so that an operator's can exist beside it. In rows
 * of 0.3.0 only the author tells them apart. */
#define SUSPENSION_GUARD PR_SLICE_LIT("reputation guard")
enum suspension_origin { SUSPENSION_BY_OPERATOR, SUSPENSION_BY_GUARD, SUSPENSION_ORIGIN_NR };
extern const char *const sched_suspension_origins[SUSPENSION_ORIGIN_NR];
enum suspension_origin sched_suspension_origin(const struct suspension *x);
struct pr_slice sched_suspension_guard_name(struct pr_slice subject, struct pr_arena *arena);
struct pr_slice sched_suspension_subject(struct pr_slice name);
/* The rows of a tenant or campaign by their origin, also if they have expired; a missing one is all zero. */
void sched_suspension_read_both(struct stage *stage, struct pr_slice subject, struct pr_arena *arena,
                                struct suspension ret[SUSPENSION_ORIGIN_NR]);
enum { SUSPENSION_KEPT_MS = 5000 }; /* the row of an expired one stays at least so long */
/* Tenants and campaigns: the core stops them, and their number has no limit. All others are the gate's. */
static inline bool sched_suspension_is_of_core(enum suspension_scope scope) { return scope == SUSPENSION_TENANT || scope == SUSPENSION_CAMPAIGN; }
/* "*": all mail. */
bool sched_suspension_is_all(enum suspension_scope scope, struct pr_slice name);
/* True if every shard has the row. */
bool sched_suspension_is_everywhere(enum suspension_scope scope, struct pr_slice name);

/* The row that stores it, or deletes it; in the arena. */
struct pr_row sched_suspension_row(const struct suspension *x, bool gone, struct pr_arena *arena);
/* Fills in the rest for `of`, `scope` and `name`. PR_ENOTFOUND. */
PR_MUST_USE int sched_suspension_read(struct stage *stage, struct suspension *x, struct pr_arena *arena);
void sched_suspension_key(enum suspension_of of, enum suspension_scope scope, struct pr_slice name, struct pr_buf *out);
void sched_suspension_encode(const struct suspension *x, struct pr_buf *out);
PR_MUST_USE int sched_suspension_decode(struct pr_slice key, struct pr_slice value, struct suspension *ret);
/* Sets only `of`, `scope` and `name`. */
PR_MUST_USE int sched_suspension_decode_key(struct pr_slice key, struct suspension *x);
/* Calls fn for each suspension of a shard, including expired ones, until it returns false. Slices are valid during the
 * call. */
typedef bool (*suspension_fn)(void *data, const struct suspension *x);
PR_MUST_USE int sched_suspension_each(struct stage *stage, enum suspension_of of, suspension_fn fn, void *data);
/* The same for the gate's. */
PR_MUST_USE int sched_suspension_each_of_gate(struct stage *stage, enum suspension_of of, suspension_fn fn, void *data);
/* The same for those with the `of` and `scope` of `like`, whose names begin with its name. */
PR_MUST_USE int sched_suspension_each_like(struct stage *stage, const struct suspension *like, suspension_fn fn, void *data);

/* Takes the first setting from *rest, a text as in `limits`. False: there is none. */
bool sched_suspension_limit_next(struct pr_slice *rest, struct pr_slice *ret_key, struct pr_slice *ret_value);

/* Copies of the suspensions in force, from several shards. Each occurs once; if shards differ, the latest one counts.
 * All zero is an empty list for mail; set `of` and `now_ms` before reading the first shard. Ends in the list use the
 * clock of now_ms. */
struct suspensions {
    enum suspension_of of;
    bool only_of_gate;
    uint64_t now_ms; /* may be advanced later: expired ones are then no longer found */
    struct pr_arena arena;
    struct pr_map map; /* key -> struct suspension */
    struct suspension **items; /* in the order they were found */
    size_t n, cap;
};
/* queue_ms: the shard's time at now_ms. */
PR_MUST_USE int sched_suspensions_read(struct suspensions *l, struct stage *stage, uint64_t queue_ms);
void sched_suspensions_add(struct suspensions *l, const struct suspension *x, uint64_t queue_ms);
const struct suspension *sched_suspensions_find(const struct suspensions *l, enum suspension_scope scope,
                                                struct pr_slice name);
/* Does one of them stop mail for the destination from this source (may be empty)? */
bool sched_suspensions_stop(const struct suspensions *l, const struct pr_config *c, struct pr_slice destination,
                            struct pr_slice source);
/* When the next one expires; UINT64_MAX: none does. */
uint64_t sched_suspensions_next(const struct suspensions *l);
void sched_suspensions_fini(struct suspensions *l);

/* In a list of limits: the override that sets this limit for the destination, directly or through its provider; NULL:
 * the configuration's limit applies. */
const struct suspension *sched_suspensions_limit_by(const struct suspensions *l, const struct pr_config *c,
                                                    struct pr_slice destination, const char *key);
/* The limits that apply to the destination now. */
void sched_suspensions_limits(const struct suspensions *l, const struct pr_config *c, struct pr_slice destination,
                              struct pr_conf_limit *ret);

#endif
