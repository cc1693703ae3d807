/* describe.c - what the envelope says about the content, as it is stored after all stages that may change it. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/conf/feedback.h"
#include "common/conf/suppression.h"
#include "common/delivery/feedback/facts.h"
#include "common/mail/gather.h"
#include "common/mail/mime/header_words.h"
#include "common/mail/options.h"
#include "common/net/problems.h"
#include "common/mail/protections.h"
#include "common/mail/suppression.h"
#include "ingress/shell/spool/spool_internal.h"

_Static_assert((int)MAIL_BODY_HASH_LEN == (int)DKIM_HASH_LEN, "the envelope carries what DKIM needs");

void ing_upload_hash(struct upload *u, enum dkim_canon canon)
{
    pr_assert(u->state == UPLOAD_OPEN && u->parts.next_seq == 0 && u->facts.hash == NULL);
    if (pr_dkim_hash_new(canon, DKIM_NO_LIMIT, &u->facts.hash) != 0)
        u->facts.hash = NULL; /* the message is sent unsigned, and the deliverer counts that */
}

/* ---- properties of a large content ----
 *
 * The deliverer inspects small contents itself. For large ones, which it fetches in chunks, the envelope must say what
 * they contain; that may be less than the client has declared. */

static void upload_look(struct upload *u, struct pr_slice bytes)
{
    if (!u->facts.header_seen) {
        struct pr_slice header = pr_slice_head(bytes, pr_slice_find_slice(bytes, PR_SLICE_LIT("\r\n\r\n")));
        u->facts.utf8_header = !pr_is_ascii(header);
        u->facts.needs_words = pr_mail_header_needs_words(header);
    }
    u->facts.header_seen = true;
    pr_mail_line_check(&u->facts.lines, bytes);
}

static bool has_utf8_address(const struct mail_envelope *e)
{
    bool ascii = pr_is_ascii(e->sender);
    for (size_t i = 0; i < e->n_groups; i++)
        for (size_t k = 0; k < e->groups[i].n_rcpts; k++)
            ascii = ascii && pr_is_ascii(e->groups[i].rcpts[k].address);
    return !ascii;
}

static void describe(const struct upload *u, struct mail_envelope *e)
{
    if (e->body != MAIL_BODY_BINARYMIME)
        e->body = u->facts.lines.eight_bit ? MAIL_BODY_8BITMIME : MAIL_BODY_7BIT;
    e->needs_words = !e->smtputf8 && e->submitted && u->facts.needs_words;
    e->smtputf8 = e->smtputf8 && (u->facts.utf8_header || has_utf8_address(e));
    e->long_lines = u->facts.lines.longest_line > MAIL_LINE_MAX;
}

/* ---- for the event log and for feedback ----
 *
 * Message-ID and list, and whether each recipient gets a return path and a link of its own. */

static bool is_on(const struct spool *sp) { return sp->config != NULL && pr_config_events_on(sp->config); }

static bool has_end(struct pr_slice header)
{
    return pr_slice_find_slice(header, PR_SLICE_LIT("\r\n\r\n")) != SIZE_MAX;
}

static void keep_header(struct upload *u, struct pr_slice bytes)
{
    u->facts.top_complete = u->facts.top_complete || (!is_on(u->spool) && u->packing.scope.len == 0);
    if (u->facts.top_complete)
        return;
    size_t before = u->facts.top.cap, end = pr_slice_find_slice(bytes, PR_SLICE_LIT("\r\n\r\n"));
    pr_buf_add(&u->facts.top,
               pr_slice_head(bytes, PR_MIN(end == SIZE_MAX ? bytes.len : end + 4, WIRE_CHUNK_MAX - u->facts.top.len)));
    u->facts.top_complete = u->facts.top.len == WIRE_CHUNK_MAX || has_end(pr_buf_slice(&u->facts.top));
    ing_upload_hold(u, u->facts.top.cap - before);
}

static void separate(const struct upload *u, struct mail_envelope *e, struct pr_arena *arena)
{
    size_t n = pr_mail_envelope_separate(e, PR_FEEDBACK_RCPTS_MAX, arena);
    if (n == e->n_groups)
        return;
    e->verp = e->unsubscribe = false;
    e->placeholder = e->view_key = pr_slice(NULL, 0);
    pr_warn(u->spool->o.log, "feedback_left_out", PR_SL("upload", ing_upload_token(u)), PR_U("rcpts", n),
            PR_S("hint", "the message leaves without return paths and unsubscribe links: send it to at most 4096 "
                         "recipients at a time"));
}

/* Names of lists are like domains: their case does not count (RFC 2919 6). */
static struct pr_slice lowered(struct pr_slice s, struct pr_arena *arena)
{
    return s.len == 0 ? s : pr_slice(pr_arena_lower(arena, s), s.len);
}

static unsigned scope_of(struct pr_slice link)
{
    if (pr_slice_find_slice(link, PR_SLICE_LIT(MAIL_ALL_QUERY ">")) != SIZE_MAX)
        return MAIL_LINK_FOR_ALL;
    bool for_tags = pr_slice_find_slice(link, PR_SLICE_LIT(MAIL_TAG_QUERY ">")) != SIZE_MAX ||
                    pr_slice_find_slice(link, PR_SLICE_LIT(MAIL_TAG_PLACEHOLDER)) != SIZE_MAX;
    return for_tags ? MAIL_LINK_FOR_TAGS : 0;
}

static bool passes_as_individual(const struct mail_envelope *e)
{
    return e->audience == MAIL_AUDIENCE_INDIVIDUAL && e->class_ == MAIL_CLASS_NORMAL;
}

/* A service puts links into normal mail because of its customers, and not for the operator's own password resets. */
static bool gets_link_by_class(const struct pr_config *c, const struct mail_envelope *e)
{
    if (passes_as_individual(e) && c->customers.self_service && pr_own_tenants_have(pr_conf_own_tenants(c), e->tenant))
        return false;
    return pr_config_wants_unsubscribe(c, e->tenant, e->class_);
}

static void forgo_tracking(struct upload *u, struct mail_envelope *e)
{
    enum { PROBLEM_MS = 3600 * 1000 };
    e->data.options &= ~(unsigned)MAIL_TRACK;
    pr_problem(u->spool->o.log, PR_PROBLEM_TRACKING_UNAVAILABLE, PR_SLICE_LIT("configuration"), PROBLEM_MS,
               "Mail of %.*s asks for tracking, which needs feedback.unsubscribe.url and the event log. It leaves with its links unchanged.",
               PR_SLICE_ARG(pr_mail_tenant_of(e->tenant)));
}

static void describe_events(struct upload *u, struct pr_slice last, struct mail_envelope *e, struct pr_arena *arena)
{
    const struct pr_config *c = u->spool->config;
    struct feedback_facts facts;
    if (!is_on(u->spool) || !pr_mail_kind(e->kind)->has_events) {
        e->list = pr_slice(NULL, 0);
        if (!u->facts.top_packed)
            return;
        pr_feedback_facts(u->parts.next_seq > 0 ? pr_buf_slice(&u->facts.top) : last, &facts);
        e->message_id = facts.message_id; /* for the shard's history */
        return;
    }
    if (u->parts.next_seq > 0 && u->facts.top.len == 0) /* a reload has switched the log on since its header went by */
        return;
    if (u->parts.next_seq > 0)
        keep_header(u, last);
    pr_feedback_facts(u->parts.next_seq > 0 ? pr_buf_slice(&u->facts.top) : last, &facts);
    e->message_id = facts.message_id;
    if (c->events.subjects && e->submitted)
        e->subject = pr_feedback_subject(facts.subject, arena);
    e->list = lowered(e->list.len > 0 ? e->list : facts.list, arena);
    if (pr_mail_tracked(e->data.options) != 0 && !pr_config_can_track(c))
        forgo_tracking(u, e);
    /* Mail for a content filter gets both when it comes back. A report that we forward must not cause another one. */
    bool in_body = e->placeholder.len > 0;
    if (!e->submitted || (pr_mail_is_bounce(e) && !in_body) || u->pipeline.context.only_forwarded ||
        (e->n_groups > 0 && pr_conf_is_filter(e->groups[0].domain)))
        return;
    e->protections |= facts.protections;
    if (in_body && pr_slice_find_slice(facts.unsubscribe, e->placeholder) != SIZE_MAX) /* only the body gets the link */
        e->protections |= MAIL_PROTECT_LINK | scope_of(facts.unsubscribe);
    bool keeps_own = facts.unsubscribe_taken && (e->protections & MAIL_PROTECT_LINK) == 0;
    e->verp = !pr_mail_is_bounce(e) && pr_config_wants_verp(c, e->tenant, e->class_);
    e->unsubscribe = !keeps_own && (in_body || gets_link_by_class(c, e));
    /* Our link must stop the kind of mail that has it. */
    if (passes_as_individual(e) && (e->unsubscribe || e->protections != 0))
        e->audience = MAIL_AUDIENCE_UNKNOWN;
    if (e->verp || e->unsubscribe || pr_mail_has_own_links(e))
        separate(u, e, arena);
}

/* ---- both ---- */

void ing_describe_part(struct upload *u, struct pr_slice bytes)
{
    upload_look(u, bytes);
    keep_header(u, bytes);
    if (u->facts.hash != NULL)
        pr_dkim_hash_message(u->facts.hash, bytes);
}

void ing_describe(struct upload *u, struct pr_slice last, struct mail_envelope *e, struct pr_arena *arena,
                  uint8_t hash[DKIM_HASH_LEN])
{
    describe_events(u, last, e, arena);
    if (u->parts.next_seq == 0 && last.len <= WIRE_DESCRIBED_MIN)
        return; /* such a body travels with its jobs, so the signer computes its hash */
    if (u->parts.next_seq > 0 || !pr_mail_is_plain(last))
        upload_look(u, last);
    describe(u, e);
    if (u->facts.hash == NULL)
        return;
    pr_dkim_hash_message(u->facts.hash, last);
    if (pr_dkim_hash_finish(u->facts.hash, hash, NULL) == 0) {
        e->body_hash = pr_slice((const char *)hash, DKIM_HASH_LEN);
        e->body_canon = pr_dkim_hash_canon(u->facts.hash);
    }
}
