/* operation.h - a row of table.inc. Routes, access control, checks of the query, the answer for the cluster and the
 * OpenAPI document all follow from it.
 *
 * Thread: any; the table is constant. */
#ifndef PR_SCHEDULER_API_OPERATION_H
#define PR_SCHEDULER_API_OPERATION_H

#include "common/base/err.h"
#include "scheduler/api/merge/merge.h"

#define API_V1 "/api/v1/" /* a node answers for the shards that it leads */
#define API_V2 "/api/v2/" /* any node answers for the cluster */

/* In rising order. */
enum api_role { API_OPEN, API_VIEWER, API_OPERATOR, API_ADMIN };

/* Who runs the handler for a request to version 2. */
enum api_scope {
    API_NODE,   /* the node that is asked, and the answer is about that node */
    API_ANY,    /* the node that is asked, which knows the whole answer or fetches it */
    API_OWNER,  /* that node too; if it answers 421, the leader that it names */
    API_NODES,  /* every node; the parts are merged */
    API_SHARDS, /* likewise, and each part is about the shards that its node leads */
};

enum api_type { API_TEXT, API_NUMBER, API_BOOLEAN, API_PATH, API_HEADER, API_INTERNAL /* between nodes */ };

struct api_param {
    const char *name, *help;
    enum api_type type;
    const char *words;           /* the texts that it may be, with blanks between them; NULL: any */
    uint32_t least, most, usual; /* of a number */
    bool required;
    bool limits_rows; /* of the merged list */
};

struct survey;
struct api_operation {
    const char *id, *method, *path, *summary;
    enum api_role role;
    enum api_scope scope;
    bool tenants;                   /* a tenant's credential may use it; the handler must keep to sched_api_tenant */
    bool self_service;              /* likewise, if customers.self_service is on */
    bool content;                   /* it shows the content of messages */
    bool early;                     /* it can be answered before the queue is open */
    bool steps;                     /* a change that goes to all nodes at once if its body has a cursor */
    bool complete;                  /* the answer of version 1 is not limited to the node's shards */
    bool names;                     /* its body names a tenant or campaign: see names/known_names.h */
    bool one_node;                  /* in version 1, and with ?node=, its scope is API_NODE */
    const struct api_param *params; /* ended by one without a name; may be NULL */
    const struct merge *merge;
    void (*walk)(struct survey *s); /* whom to ask for what (survey.h); NULL: all nodes, once */
    /* Names in schemas.json, or media types. "200=Plan|Tenant 201=Tenant 204=" has several answers. NULL: any object.
     */
    const char *takes, *gives;
};

#define API_PARAMS_EACH(p, op) for (const struct api_param *p = (op)->params; (p) != NULL && (p)->name != NULL; (p)++)

/* In the order of the table; an OP has a row for each version. */
extern const struct api_operation sched_operations[];
/* NULL: there is none. */
const struct api_operation *sched_operation_find(struct pr_slice method, struct pr_slice target);
/* Appends the target without its parameter `node`. parameter: gets this value; may be NULL. */
void sched_operation_target(struct pr_slice target, bool as_v1, const char *parameter, const char *value,
                            struct pr_buf *out);

/* A place in the list of messages. */
struct api_cursor {
    uint32_t shard;
    uint64_t msg_id;
    bool end;
};
/* PR_EPARSE, also for NULL and "". */
PR_MUST_USE int sched_api_cursor_parse(const char *text, struct api_cursor *ret);

#endif
