/* spool_internal.h - shared by the files of the spool: spool.c life and intake, link.c news from nodes, upload.c one
 * message, pipeline.c its way through the stages, parts.c its large body, batch.c hand-overs and their answers. The book
 * (ingress/cluster/handover.h) decides where each message goes and when it is sent again. */
#ifndef PR_INGRESS_SHELL_SPOOL_INTERNAL_H
#define PR_INGRESS_SHELL_SPOOL_INTERNAL_H

#include "common/base/list.h"
#include "common/base/map.h"
#include "common/base/rng.h"
#include "common/base/shared.h"
#include "common/link/link.h"
#include "common/mail/dot.h"
#include "common/mail/heard.h"
#include "common/wire/messages.h"
#include "ingress/shell/spool/packing.h"
#include "ingress/shell/spool/refused.h"
#include "ingress/shell/spool/shares.h"
#include "ingress/shell/stages/stage.h"

enum {
    SPOOL_PARTS_MAX = 4, /* parts of one upload under way */
    SPOOL_BATCH_BYTES = 1 << 20,
    SPOOL_BATCH_ITEMS = 256,
    SPOOL_PART_RETRY_MS = 200,
    SPOOL_PART_SILENT_MS = 5000,
    SPOOL_PARTS_TROUBLE_MS = 30000,
    SPOOL_TOKENS = 64,
};

/*
 *   OPEN --commit--> PARTS --all parts acknowledged--> BOOKED --> (answered, freed)
 *     |                                                  ^
 *     +-------------- commit, inline --------------------+
 */
enum upload_state { UPLOAD_OPEN, UPLOAD_PARTS, UPLOAD_BOOKED };

struct part {
    struct pr_shared *content;
    struct packed_chunk packed;
    uint32_t seq;
    bool sent; /* under way: neither acknowledged nor refused */
};

struct upload_group {
    size_t domain_at, domain_len, encoded_at, encoded_len; /* positions in meta */
    uint32_t n_rcpts;
};

/* pipeline.c */
struct upload_pipeline {
    struct stage_context context;
    struct stage *stages[STAGE_NR];
    bool committed; /* by its owner */
    void (*space)(struct stage *s); /* see ing_stage_feed */
    struct stage *feeder;
    struct pr_list later_link;
    void (*later)(struct upload *u);
    enum ing_spool_status failure;
};

/* describe.c: what is known of a content that is sent in parts. */
struct upload_facts {
    struct dkim_hash *hash; /* NULL: not wanted */
    struct pr_mail_line_check lines;
    bool header_seen, utf8_header, needs_words;
    bool top_packed;   /* the shard cannot read its header */
    struct pr_buf top; /* its header, while the event log is on or if it may be packed */
    bool top_complete;
};

/* parts.c */
struct upload_parts {
    struct pr_list link; /* in spool.with_parts while parts are not acknowledged */
    struct part list[SPOOL_PARTS_MAX + 1];
    unsigned n;
    uint32_t next_seq; /* number of parts made so far */
    uint64_t body_id;
    uint32_t node;    /* that the parts under way went to */
    uint64_t session; /* of the link they went over */
    bool wants_space, trouble;
    pr_mono trouble_since, retry_at, last_sign;
};

struct upload_packing {
    struct pr_buf scope;
    uint32_t pieces;          /* that its owner has cut */
    struct packed_chunk body; /* of an inline content */
};

/* The envelope as batch.c sends it. */
struct upload_meta {
    struct pr_buf bytes; /* encoded envelope, groups and domains, tenant, pool */
    size_t envelope_len, tenant_at, tenant_len, pool_at, pool_len, campaign_at, campaign_len;
    struct upload_group *groups, one_group;
    size_t n_groups;
    enum mail_class class_;
    bool api; /* arrived over HTTP */
    enum mail_kind kind;
    bool imported; /* with a key, so its client is told of a repeat */
    bool tells; /* there is no message: the bytes are heard events */
    bool looks_up; /* with tells: they are tokens instead (token_lookup.h) */
    bool hold;
};

struct upload {
    struct spool *spool;
    void *owner;
    const struct spool_owner *ops;
    enum upload_state state;
    struct wire_token token;
    char token_text[2 * sizeof(struct wire_token)];
    struct ing_item item; /* with parts, the first part sets its shard before it is in the book */
    bool bound; /* only this shard can take it */
    uint64_t request; /* see ing_upload_bind */
    enum wire_key_life key_life; /* likewise */
    const char *filter; /* see ing_upload_filter */
    const char *listener;
    struct upload_pipeline pipeline;
    struct upload_facts facts;
    struct upload_parts parts;
    struct upload_packing packing;
    struct upload_meta meta;
    struct upload_share share;
    struct pr_buf body;       /* a small inline content */
    struct pr_shared *large;  /* or a large one */
    uint64_t committed_us; /* when the owner committed it */
    size_t held; /* memory taken from the budget */
};

struct spool {
    struct spool_options o;
    const struct pr_config *config;
    char *node_id;
    struct pr_links links;
    pr_mono faults_told[PR_LINKS_MAX]; /* when each node last got sender_faults */
    bool closing;
    enum ing_intake intake;
    struct ing_book book;
    struct packing packing;
    struct spool_shares shares;
    struct spool_refused refused;
    struct ing_backlogs *backlogs;
    uint32_t n_homes;          /* the divisor for names; 0: not known yet */
    struct wire_layout layout; /* the newest that a node has told */
    uint64_t resent; /* already added to the metrics */
    struct pr_note_counts notes_told; /* likewise */
    struct pr_map uploads; /* pending table: first half of the token -> struct upload */
    struct pr_list with_parts;
    struct pr_list token_questions; /* token_lookup.c */
    struct pr_list later; /* struct upload_pipeline.later_link: their owners must still be told something */
    bool dirty; /* there may be something to send */
    struct wire_token fresh[SPOOL_TOKENS]; /* random tokens not yet used, so that one system call makes many */
    unsigned n_fresh;
    void (*on_closed)(void *data);
    void *on_closed_data;
};

/* spool.c */
struct upload *ing_spool_find(struct spool *sp, const struct wire_token *token);
/* The link to the leader of a shard, or NULL. */
struct pr_link *ing_spool_leader(struct spool *sp, uint32_t shard);
struct ing_key_route ing_spool_key_route(const struct ing_item *it);
/* Call this after news from nodes: updates intake, parts and hand-overs. */
void ing_spool_news(struct spool *sp);

/* link.c */
extern const struct pr_link_role ing_spool_role;

/* batch.c */
void ing_batch_add(struct upload *u);
void ing_batch_flush(struct spool *sp);
void ing_batch_give_up(struct spool *sp, pr_mono now);
void ing_batch_on_ack(struct spool *sp, const struct pr_link *from, const struct wire_enqueue_ack *ack);

/* describe.c */
/* Sees each part before it is sent. */
void ing_describe_part(struct upload *u, struct pr_slice bytes);
/* Completes the envelope that is stored; it then borrows from the upload, last, the arena and hash. */
void ing_describe(struct upload *u, struct pr_slice last, struct mail_envelope *e, struct pr_arena *arena, uint8_t hash[DKIM_HASH_LEN]);

/* pipeline.c */
void ing_pipeline_init(struct upload *u, uint64_t size_hint);
void ing_pipeline_fini(struct upload *u);
void ing_uploads_flush(struct spool *sp);
/* From the loop only: ends a committed upload; tells the owner of an open one, who then aborts it. */
void ing_upload_lose(struct upload *u, enum ing_spool_status status);

/* parts.c */
void ing_parts_add(struct upload *u, struct pr_buf *bytes);
void ing_parts_on_ack(struct spool *sp, const struct pr_link *from, const struct wire_part_ack *ack);
void ing_parts_tick(struct spool *sp, pr_mono now);
/* Sends parts again that went to a former leader. */
void ing_parts_follow(struct spool *sp, pr_mono now);
/* l->bulk_up: the node knows our bulk socket now. Otherwise it does not know it any more and has dropped what arrived there. */
void ing_parts_on_bulk(struct spool *sp, const struct pr_link *l);
void ing_parts_free(struct upload *u);

/* upload.c */
/* What ing_upload_append and ing_upload_commit do, for a message that has passed all stages. */
bool ing_upload_store(struct upload *u, struct pr_buf *chunk);
void ing_upload_store_last(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last);
/* Call before an inline content is sent: unpacks it if it cannot go packed to that shard. */
void ing_upload_fit(struct upload *u, uint32_t shard);
/* In place of content and commit: the shard gets only the events in meta.bytes (telling.h). ING_NO_SHARD: any. */
void ing_upload_tell(struct upload *u, uint32_t shard);
/* Tells the owner the result and frees the upload. */
void ing_upload_finish(struct upload *u, enum ing_spool_status status, uint64_t msg_id);

#endif
