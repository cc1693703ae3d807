/* cubes.h - the dimensions of the statistics, and the combinations of them ("cubes") that are stored.
 *
 * The key of a cell in a segment is the number of its cube and that cube's names, each ended by a NUL. In the journal
 * it is the minute, the subject and all names. Thread: any. */
#ifndef PR_SCHEDULER_STATS_CUBES_H
#define PR_SCHEDULER_STATS_CUBES_H

#include "common/base/buf.h"

#define STATS_OTHER "(other)"

/* Stored: never reorder, here and below. */
enum stats_dimension {
    STATS_TENANT,
    STATS_PROVIDER,
    STATS_CAMPAIGN,
    STATS_SOURCE,
    STATS_DOMAIN,
    STATS_CLASS,
    STATS_PUBLIC_DIMENSIONS,
    STATS_REFUSAL = STATS_PUBLIC_DIMENSIONS, /* a hash of the text, which is too long to repeat for each tenant */
    STATS_TEXT,                              /* a tag, a link, or a refusal's class, a blank and its pattern */
    STATS_DIMENSIONS,
};
extern const char *const sched_stats_dimension_names[STATS_PUBLIC_DIMENSIONS];

enum stats_subject { STATS_OF_MAIL, STATS_OF_REFUSALS, STATS_OF_BACKOFFS, STATS_OF_TAGS, STATS_OF_LINKS };

enum { STATS_CUBES = 16, STATS_NAME_MAX = 320, STATS_KEY_MAX = 5 + STATS_DIMENSIONS * (STATS_NAME_MAX + 1) };

struct stats_names {
    struct pr_slice of[STATS_DIMENSIONS];
};

struct stats_cube {
    enum stats_subject subject;
    unsigned share; /* of a segment that is too large; 0: it is always kept whole */
    unsigned n;
    enum stats_dimension dimensions[6];
};
extern const struct stats_cube sched_stats_cubes[STATS_CUBES];

/* The cube that answers fastest. Both sets are bits of dimensions. STATS_CUBES: none has them all. */
unsigned sched_stats_cube_for(enum stats_subject subject, unsigned filtered, unsigned grouped);
/* Replaces `out` by the key, or by its start if n is less than the cube's. */
void sched_stats_key(unsigned cube, const struct stats_names *names, unsigned n, struct pr_buf *out);
/* Sets the cube's names, which borrow from the key. False: it is malformed. */
bool sched_stats_key_read(struct pr_slice key, struct stats_names *ret);

struct stats_fact {
    uint64_t time_s;
    enum stats_subject subject;
    struct stats_names names;
};
/* The same for the journal. Long names are cut, and the time is rounded down to its minute. */
void sched_stats_fact_key(const struct stats_fact *fact, struct pr_buf *out);
bool sched_stats_fact_read(struct pr_slice key, struct stats_fact *ret);
/* Much quicker than reading it. */
bool sched_stats_fact_is_of(struct pr_slice key, struct pr_slice tenant);

#endif
