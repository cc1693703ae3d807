/* facts.h - what the header of a message says that its events and unsubscribe links need.
 *
 * Owns: nothing; the results borrow from the header. Thread: any. */
#ifndef PR_FEEDBACK_FACTS_H
#define PR_FEEDBACK_FACTS_H

#include "common/base/buf.h"

enum { FEEDBACK_MESSAGE_ID_MAX = 250, FEEDBACK_LIST_MAX = 200 };

struct feedback_facts {
    struct pr_slice message_id; /* without its angle brackets; empty: none, or none that is one word of printable text */
    struct pr_slice list;       /* the name in List-Id (RFC 2919); likewise */
    struct pr_slice unsubscribe; /* the value of List-Unsubscribe, as it is written */
    struct pr_slice subject;     /* likewise */
    bool unsubscribe_taken;     /* it has such a field of its own, or a signature that one of ours would break */
    unsigned protections;       /* by MAIL_PROTECTIONS_FIELD */
};

/* content: begins with the header. Longer values are cut. */
void pr_feedback_facts(struct pr_slice content, struct feedback_facts *ret);
/* A subject as events have it: decoded, and shortened. */
struct pr_arena;
struct pr_slice pr_feedback_subject(struct pr_slice written, struct pr_arena *arena);
/* Is it one word of printable text that fits? */
bool pr_feedback_list_valid(struct pr_slice list);

#endif
