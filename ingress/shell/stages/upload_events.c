/* upload_events.c - what the envelope says for the event log and for feedback: Message-ID and list, and whether each recipient gets a
 * return path and a link of its own. It sees the header as it is stored, after all stages that may change it. */
#include "common/base/alloc.h"
#include "common/conf/feedback.h"
#include "common/delivery/feedback/facts.h"
#include "common/mail/gather.h"
#include "ingress/shell/spool/spool_internal.h"

static bool is_on(const struct spool *sp) { return sp->config != NULL && pr_config_events_on(sp->config); }

static bool has_end(struct pr_slice header) { return pr_slice_find_slice(header, PR_SLICE_LIT("\r\n\r\n")) != SIZE_MAX; }

void ing_upload_events_look(struct upload *u, struct pr_slice bytes)
{
    u->top_complete = u->top_complete || !is_on(u->spool);
    if (u->top_complete)
        return;
    size_t before = u->top.cap, end = pr_slice_find_slice(bytes, PR_SLICE_LIT("\r\n\r\n"));
    pr_buf_add(&u->top, pr_slice_head(bytes, PR_MIN(end == SIZE_MAX ? bytes.len : end + 4, WIRE_CHUNK_MAX - u->top.len)));
    u->top_complete = u->top.len == WIRE_CHUNK_MAX || has_end(pr_buf_slice(&u->top));
    budget_force(u->spool->o.budget, u->top.cap - before);
    u->held += u->top.cap - before;
}

static void separate(const struct upload *u, struct mail_envelope *e, struct pr_arena *arena)
{
    size_t n = pr_mail_envelope_separate(e, PR_FEEDBACK_RCPTS_MAX, arena);
    if (n == e->n_groups)
        return;
    e->verp = e->unsubscribe = false;
    pr_warn(u->spool->o.log, "feedback_left_out", PR_SL("upload", ing_upload_token(u)), PR_U("rcpts", n),
            PR_S("hint", "the message leaves without return paths and unsubscribe links: send it to at most 4096 recipients at a time"));
}

/* Names of lists are like domains: their case does not count (RFC 2919 6). */
static struct pr_slice lowered(struct pr_slice s, struct pr_arena *arena)
{
    if (s.len == 0)
        return s;
    char *text = pr_arena_alloc(arena, s.len);
    for (size_t i = 0; i < s.len; i++)
        text[i] = pr_lower(s.ptr[i]);
    return pr_slice(text, s.len);
}

void ing_upload_events_describe(struct upload *u, struct pr_slice last, struct mail_envelope *e, struct pr_arena *arena)
{
    const struct pr_config *c = u->spool->config;
    struct feedback_facts facts;
    if (!is_on(u->spool) || e->callout) {
        e->list = pr_slice(NULL, 0);
        return;
    }
    if (u->next_seq > 0 && u->top.len == 0) /* a reload has switched the log on since its header went by */
        return;
    if (u->next_seq > 0)
        ing_upload_events_look(u, last);
    pr_feedback_facts(u->next_seq > 0 ? pr_buf_slice(&u->top) : last, &facts);
    e->message_id = facts.message_id;
    e->list = lowered(e->list.len > 0 ? e->list : facts.list, arena);
    /* Mail for a content filter gets both when it comes back. A report that we forward must not cause another one. */
    if (!e->submitted || e->sender.len == 0 || u->only_forwarded || (e->n_groups > 0 && pr_conf_is_filter(e->groups[0].domain)))
        return;
    e->verp = pr_config_wants_verp(c, e->tenant, e->class_);
    e->unsubscribe = !facts.unsubscribe_taken && pr_config_wants_unsubscribe(c, e->tenant, e->class_);
    if (e->verp || e->unsubscribe)
        separate(u, e, arena);
}
