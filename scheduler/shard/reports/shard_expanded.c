/* Mail to an alias with several members, when its sender asked for reports of success (RFC 3461 5.2.7.3). The sender
 * gets one report that the address was expanded, and none about deliveries to the members. The ingress gives each
 * member the alias as original recipient, so members are the recipients that share one. */
#include "scheduler/shard/reports/shard_expanded.h"

#include "common/base/alloc.h"
#include "scheduler/shard/mail/shard_unpack.h"
#include "scheduler/shard/reports/shard_dsn.h"

/* A recipient with an original recipient, for whom a report of success was requested. */
struct member {
    struct mail_rcpt *rcpt;
    bool shared;
};

struct members {
    struct member *list;
    size_t n;
};

static bool wants_success(const struct mail_rcpt *r)
{
    return r->orcpt.len > 0 && pr_mail_dsn_wanted(r, MAIL_DSN_EXPANDED);
}

/* Collects the members. Looks first for texts that every member has in its encoded form, because most mail has none and
 * need not be decoded. */
static void collect(struct shard *s, const struct wire_enqueue_item *it, struct mail_group *groups, struct members *out)
{
    size_t max = 0;
    for (size_t g = 0; g < it->n_groups; g++) {
        if (pr_slice_find(it->groups[g].encoded, ';') == SIZE_MAX ||
            pr_wire_group_decode(it->groups[g].encoded, &s->turn, &groups[g]) != 0)
            groups[g] = (struct mail_group){.n_rcpts = 0};
        for (size_t i = 0; i < groups[g].n_rcpts; i++)
            max += wants_success(&groups[g].rcpts[i]);
    }
    out->list = max == 0 ? NULL : pr_arena_zalloc(&s->turn, max * sizeof *out->list);
    for (size_t g = 0; g < it->n_groups && max > 0; g++)
        for (size_t i = 0; i < groups[g].n_rcpts; i++)
            if (wants_success(&groups[g].rcpts[i]))
                out->list[out->n++] = (struct member){.rcpt = &groups[g].rcpts[i]};
}

/* Finds the originals shared by several members, and marks these members. */
static size_t find_shared(struct shard *s, struct members *m, const struct mail_rcpt **originals)
{
    struct pr_map first;
    size_t n = 0;
    pr_map_init(&first, pr_rng_next(&s->rng));
    for (size_t i = 0; i < m->n; i++) {
        struct member *x = &m->list[i], *before = pr_map_get_str(&first, x->rcpt->orcpt);
        if (before == NULL) {
            (void)pr_map_put_str(&first, x->rcpt->orcpt, x);
            continue;
        }
        if (!before->shared) {
            struct mail_rcpt *r = pr_arena_alloc(&s->turn, sizeof *r);
            *r = *x->rcpt;
            (void)pr_slice_cut(r->orcpt, ';', &r->address);
            originals[n++] = r;
        }
        before->shared = x->shared = true;
    }
    pr_map_fini(&first);
    return n;
}

size_t sched_shard_expand(struct shard *s, const struct wire_enqueue_item *it, struct cmd_group *commands,
                          const struct mail_rcpt ***ret_originals)
{
    struct mail_group *groups = pr_arena_alloc(&s->turn, it->n_groups * sizeof *groups);
    struct members m = {.n = 0};
    collect(s, it, groups, &m);
    if (m.n < 2)
        return 0;
    *ret_originals = pr_arena_alloc(&s->turn, m.n * sizeof **ret_originals);
    size_t n = find_shared(s, &m, *ret_originals);
    for (size_t i = 0; i < m.n; i++) {
        struct mail_rcpt *r = m.list[i].rcpt;
        if (!m.list[i].shared)
            continue;
        /* 0 would mean that the sender did not set NOTIFY, so use NEVER. */
        r->notify &= ~(unsigned)MAIL_NOTIFY_SUCCESS;
        r->notify = r->notify == 0 ? MAIL_NOTIFY_NEVER : r->notify;
    }
    for (size_t g = 0; g < it->n_groups && n > 0; g++) {
        struct pr_buf b = {0};
        if (groups[g].n_rcpts == 0)
            continue;
        pr_wire_group_encode(&groups[g], &b);
        commands[g].encoded = pr_arena_take(&s->turn, &b);
    }
    return n;
}

void sched_shard_report_expanded(struct shard *s, const struct cmd_enqueue *c, const struct mail_rcpt *const *originals,
                                 size_t n)
{
    struct qread_msg msg = {.msg_id = c->msg_id,
                            .class_ = c->class_,
                            .tenant = c->tenant,
                            .pool = c->pool,
                            .envelope = c->envelope,
                            .size_bytes = c->size_bytes,
                            .body_id = c->body_id,
                            .n_chunks = c->n_chunks};
    if (n == 0 || (c->body_id != 0 && pr_qread_upload(s->stage, c->body_id, &s->turn, &msg.packed_with) != 0))
        return; /* without its upload the message is refused, or was stored and reported before */
    struct pr_slice body = sched_shard_original(s, c->packed_with, c->body);
    for (size_t at = 0, took; at < n; at += took) {
        size_t room = pr_mail_dsn_room(c->size_bytes);
        for (took = 0; at + took < n && pr_mail_dsn_take(&room, originals[at + took]);)
            took++;
        took = PR_MAX(took, (size_t)1);
        /* Derive the report's token from the message's, because the message may be handed over again. */
        struct cmd_token token = c->token;
        token.bytes[0] ^= 0x80;
        token.bytes[1] = (unsigned char)(token.bytes[1] + at);
        sched_shard_report_success(s, &msg, body, &token, originals + at, took, MAIL_DSN_EXPANDED);
    }
}
