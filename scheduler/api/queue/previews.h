/* previews.h - the recipients that dry runs have counted in this node's shards, so that the action which follows takes
 * no others. They are only in memory, for a while, and the oldest make room.
 *
 * Thread: any. A preview does not change once it is whole. */
#ifndef PR_SCHEDULER_API_QUEUE_PREVIEWS_H
#define PR_SCHEDULER_API_QUEUE_PREVIEWS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { PREVIEW_KEEP_MS = 15 * 60 * 1000, PREVIEW_RECIPIENTS_MAX = 8 * 1000 * 1000 };

/* In ascending order. */
struct preview_list {
    struct preview_item {
        uint64_t msg_id;
        uint32_t place; /* rcpt_place */
    } * items;
    size_t n, cap;
};
/* Beyond PREVIEW_RECIPIENTS_MAX the list is too long to be kept, and stops growing. */
void sched_preview_list_add(struct preview_list *l, uint64_t msg_id, uint32_t place);

struct previews;
struct previews *sched_previews_new(void);
void sched_previews_free(struct previews *all);
void sched_previews_expire(struct previews *all, uint64_t now_ms);

/* Tenants share a smaller room of their own, so they cannot displace the previews of operators. */
struct preview_name {
    uint64_t key;
    bool of_tenant;
};
/* What one step has found in the messages after that one. Without all earlier steps, nothing is kept. */
struct preview_step {
    uint64_t after, until;
    struct preview_list found;
    bool last;
};
void sched_previews_extend(struct previews *all, struct preview_name name, const struct preview_step *step,
                           uint64_t now_ms);

/* A reference; NULL: it is not here, or not whole. */
struct preview *sched_previews_find(struct previews *all, struct preview_name name, uint64_t now_ms);
/* Both accept NULL. */
struct preview *sched_preview_ref(struct preview *p);
void sched_preview_unref(struct preview *p);
bool sched_preview_has(const struct preview *p, uint64_t msg_id, uint32_t place);

#endif
