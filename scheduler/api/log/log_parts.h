/* log_parts.h - an answer about the event log is put together from one part for each shard. The same function makes the
 * parts on this node and on others, where the request has `shards`.
 *
 * Owns: the parts, until sched_log_parts_fini. Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_LOG_PARTS_H
#define PR_SCHEDULER_API_LOG_PARTS_H

#include "scheduler/api/gather.h"
#include "scheduler/storage/queue/event.h"

struct log_reader {
    /* Calls sched_log_part_add for each of these shards that it can read. All have a replica here. */
    int (*read)(void *data, const struct pr_bits *shards, struct pr_buf *out);
    void *data;
};
void sched_log_part_add(uint32_t shard, const uint64_t *numbers, size_t n, struct pr_slice rest, struct pr_buf *out);
enum { LOG_PART_HEAD = 8 }; /* octets of its shard and length, before the part itself */
/* Returns the rest. */
struct pr_slice sched_log_part_open(struct pr_slice part, uint64_t *ret_numbers, size_t n);

/* True: the request is another node's, and has been answered. */
bool sched_log_parts_serve(struct node *n, const struct pr_http_request *req, struct log_reader reader,
                           struct pr_http_response *out);

struct log_parts {
    struct pr_slice of[WIRE_SHARDS_MAX];
    struct pr_bits have, missing; /* a retired shard is in neither */
    struct pr_buf own[2];
    struct gathered others;
};
struct pr_bits sched_log_shards_below(uint32_t end);
/* Leaves out retired shards. target: what other nodes are asked; empty: the request's own. An error of
 * the reader is returned only where every node has every shard; elsewhere the shard is missing. */
PR_MUST_USE int sched_log_parts_read(struct node *n, const struct pr_http_request *req, struct pr_slice target,
                                     struct log_reader reader, struct pr_bits shards, struct log_parts *ret);
void sched_log_parts_fini(struct log_parts *p);
/* Appends the member "missing_shards", unless there are none. */
void sched_log_write_missing(const struct pr_bits *missing, struct pr_buf *b);

/* True for a report that the statistics ignore, because the log has an earlier one for the same recipient. */
bool sched_log_is_repeat(struct shard *s, const struct event *e);
/* The replica here may lack more than the last moments. */
bool sched_log_is_behind(struct node *n, uint32_t shard);
/* It has a number for each home at least, and may be older or newer than this node's record. */
PR_MUST_USE int sched_log_parse_position(struct node *n, struct pr_slice text, struct event_position *ret);

/* An event in a part. */
struct log_item {
    uint64_t number, time_ms;
    struct pr_slice json;
};
void sched_log_item_add(const struct log_item *item, struct pr_buf *out);
/* number is 0 at the end. */
struct log_item sched_log_item_next(struct pr_slice *in);

/* api_log.c: replaces each entry by the number of an event that is kept, or of the next one; `now` means the next one
 * everywhere. A shard that cannot be asked keeps its entry. PR_ERANGE: one is beyond the end of its log. */
PR_MUST_USE int sched_log_resolve(struct node *n, const struct pr_http_request *req, bool now, struct event_position *p,
                                  struct pr_bits *ret_missing);

#endif
