/* stages.h - gives an upload the stages that its origin and the configuration ask for. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_STAGES_H
#define PR_INGRESS_SHELL_STAGES_H

#include "common/base/err.h"
#include "common/base/slice.h"

struct upload;

struct stage_origin {
    const struct policy *policy;
    struct lookups *lookups;
    const char *listener;
    const char *proxy_filter; /* a domain of routes[], borrowed until the upload has ended; NULL: none */
    struct pr_slice client;   /* its address, for the log */
    bool submitted;           /* the client may relay */
    bool utf8;                /* addresses may hold UTF-8 */
    bool filtered;            /* the message returns from a content filter */
    bool own_report;          /* we wrote it; it quotes what a filter may have refused */
};

/* Call before the first byte. What the envelope of the commit points to is then borrowed until the upload has ended.
 * False: no memory for a message of the announced size. */
PR_MUST_USE bool ing_stages_open(struct upload *u, const struct stage_origin *origin);

#endif
