/* own_names.h - the names of ours that receivers and recipients look up, and one check of such a name.
 *
 * Owns: nothing. Thread: one that may block. */
#ifndef PR_DELIVERER_SHELL_CHECKUP_OWN_NAMES_H
#define PR_DELIVERER_SHELL_CHECKUP_OWN_NAMES_H

#include "common/conf/config.h"
#include "common/delivery/sender/sender.h"

enum own_kind { OWN_HOST, OWN_RETURN_PATH, OWN_LINK, OWN_DOMAIN };

struct own_name {
    enum own_kind kind;
    const char *name;
    const char *pattern; /* of a domain: the entry of dkim.keys that signs as it; otherwise "" */
    const char *url;     /* of a link host; NULL: feedback.unsubscribe.url */
};

/* From best to worst. A doubtful record may be meant so: it is a fault only if it has been good before. */
enum own_state { OWN_NOT_CHECKED, OWN_GOOD, OWN_UNANSWERED, OWN_DOUBTFUL, OWN_BAD };

struct own_result {
    struct {
        enum own_state state;
        const char *text; /* of a fault: what is wrong, and what to do */
    } of[SENDER_CHECK_NR];
    bool incomplete; /* a question has had no answer, so checks may be missing */
};

/* What all checks share. */
struct own_checker {
    const struct pr_config *config;
    const _Atomic bool *stop;
    bool knew_com;         /* the name servers have once known that domain */
    struct pr_buf servers; /* these two are set by dlv_own_begin */
    bool knows_com;
};

/* Returns their number; the array is in the arena. A name that is not public is left out, unless
 * delivery.dns.servers are all on this machine. */
size_t dlv_own_names(const struct pr_config *c, struct pr_arena *arena, struct own_name **ret);
/* Call it before a series of checks. False: the name servers do not work, and nothing can be checked. */
bool dlv_own_begin(struct own_checker *k);
void dlv_own_check(const struct own_checker *k, const struct own_name *n, struct pr_arena *arena,
                   struct own_result *ret);

#endif
