/* The message under way: its envelope, its memory, and the hand-over to the spool.
 *
 *   1. MAIL begins it; strings go into its arena.
 *   2. RCPT adds recipients in an array that grows; each growth must fit the memory budget.
 *   3. DATA or BDAT opens the spool (body.c).
 *   4. The end of the content builds the envelope, groups recipients by domain and commits.
 *   5. COMMITTED: the session answers 250 only for OK. If the outcome is in doubt it answers 451, and the client sends
 *      the message again (RFC 5321 4.2.5). */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "ingress/core/expiry_warning.h"
#include "ingress/core/list_mail.h"
#include "ingress/core/session_internal.h"

enum { RCPTS_FIRST = 4, PAGE = 4096, RCPT_BYTES_MAX = 512 * 1024 };

bool ing_tx_reserve(struct ing_session *s, size_t body)
{
    const struct ing_tx *tx = s->tx;
    size_t want = sizeof *tx + tx->arena.size_bytes + tx->cap_rcpts * sizeof *tx->rcpts + body;
    want = (want + PAGE - 1) & ~(size_t)(PAGE - 1);
    if (want == s->reserved)
        return true;
    if (!s->ops->reserve(s->data, want))
        return false;
    s->reserved = want;
    return true;
}

void ing_tx_begin(struct ing_session *s, const struct mail_from *from, struct pr_slice sender)
{
    pr_assert(s->tx == NULL);
    struct ing_tx *tx = pr_new(struct ing_tx);
    struct pr_buf envid = {NULL, 0, 0};
    tx->started = s->now.mono;
    tx->from = pr_arena_dup(&tx->arena, from->path.text);
    tx->sender = sender.ptr == from->path.text.ptr ? tx->from : pr_arena_dup(&tx->arena, sender);
    if (from->envid_xtext.len > 0 && pr_mail_xtext_decode(from->envid_xtext, &envid) == 0)
        tx->envid = pr_arena_dup(&tx->arena, pr_buf_slice(&envid));
    pr_buf_clear(&envid);
    /* RFC 4954 5: only an authenticated client may name a submitter; from others it counts as <>. */
    if (s->login.len > 0 && from->auth_xtext.len > 0 && pr_mail_xtext_decode(from->auth_xtext, &envid) == 0)
        tx->submitter = pr_arena_dup(&tx->arena, pr_buf_slice(&envid));
    pr_buf_fini(&envid);
    tx->ret = from->ret;
    tx->body = from->body;
    tx->smtputf8 = from->smtputf8;
    tx->requiretls = from->requiretls;
    tx->size_hint = from->has_size ? from->size_bytes : 0;
    s->tx = tx;
}

/* A recipient that is the only one in its domain needs its own group. */
static size_t rcpt_size(struct pr_slice mailbox, size_t orcpt_len)
{
    enum { GROUP_BYTES = 64 };
    return mailbox.len * 2 + orcpt_len + GROUP_BYTES;
}

bool ing_tx_is_full(const struct ing_session *s, const struct mail_to *to, const struct pr_slice *mailboxes, size_t n)
{
    size_t orcpt = PR_MAX(to->orcpt_xtext.len, to->path.text.len), more = n == 0 ? rcpt_size(to->path.text, orcpt) : 0;
    for (size_t i = 0; i < n; i++)
        more += rcpt_size(mailboxes[i], orcpt);
    return s->tx->n_rcpts > 0 && s->tx->rcpt_bytes + more > RCPT_BYTES_MAX;
}

static bool grow_rcpts(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    size_t before = tx->cap_rcpts;
    tx->cap_rcpts = before == 0 ? RCPTS_FIRST : before * 2;
    if (!ing_tx_reserve(s, 0)) {
        tx->cap_rcpts = before;
        return false;
    }
    tx->rcpts = pr_realloc(tx->rcpts, tx->cap_rcpts * sizeof *tx->rcpts);
    return true;
}

static bool add_rcpt(struct ing_session *s, struct mail_rcpt rcpt, struct pr_slice mailbox)
{
    struct ing_tx *tx = s->tx;
    if (tx->n_rcpts == tx->cap_rcpts && !grow_rcpts(s))
        return false;
    if (!ing_tx_reserve(s, mailbox.len + rcpt.owner.len))
        return false;
    rcpt.address = pr_arena_dup(&tx->arena, mailbox);
    if (rcpt.owner.len > 0)
        rcpt.owner = pr_arena_dup(&tx->arena, rcpt.owner);
    tx->rcpt_bytes += rcpt_size(mailbox, rcpt.orcpt.len + rcpt.owner.len);
    tx->rcpts[tx->n_rcpts++] = rcpt;
    return true;
}

/* The address by which the sender knows the recipient. If other mailboxes replace it, this is the one written in RCPT
 * (RFC 3461 5.2.1), so that reports do not name addresses the sender has never seen. */
static struct pr_slice original(struct ing_tx *tx, const struct mail_to *to, bool replaced)
{
    struct pr_buf text = {NULL, 0, 0};
    if (to->orcpt_xtext.len > 0) {
        if (pr_mail_orcpt_decode(to->orcpt_xtext, &text) != 0)
            pr_buf_clear(&text);
    } else if (replaced) {
        pr_buf_str(&text, to->path.utf8 ? "utf-8;" : "rfc822;");
        pr_buf_add(&text, to->path.text);
    }
    return pr_arena_take(&tx->arena, &text);
}

bool ing_tx_add_rcpts(struct ing_session *s, const struct mail_to *to, const struct pr_slice *mailboxes,
                      const struct pr_slice *owners, size_t n)
{
    struct ing_tx *tx = s->tx;
    size_t before = tx->n_rcpts, bytes = tx->rcpt_bytes;
    if (!ing_tx_reserve(s, to->path.text.len * 3 + to->orcpt_xtext.len))
        return false;
    struct mail_rcpt rcpt = {.notify = to->notify, .status = MAIL_RCPT_PENDING, .orcpt = original(tx, to, n > 0)};
    if (n > 0)
        rcpt.given = pr_arena_dup(&tx->arena, to->path.text);
    bool ok = n > 0 || add_rcpt(s, rcpt, to->path.text);
    for (size_t i = 0; i < n && ok; i++) {
        rcpt.owner = owners == NULL ? rcpt.owner : owners[i];
        ok = add_rcpt(s, rcpt, mailboxes[i]);
    }
    if (!ok) {
        tx->n_rcpts = before;
        tx->rcpt_bytes = bytes;
        return false;
    }
    if (tx->n_given++ == 0)
        tx->given = n == 0 ? tx->rcpts[before].address : pr_arena_dup(&tx->arena, to->path.text);
    return true;
}

void ing_tx_drop(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    if (tx == NULL)
        return;
    if (tx->open)
        s->ops->spool_abort(s->data);
    pr_arena_fini(&tx->arena);
    pr_buf_fini(&tx->chunk);
    pr_buf_fini(&tx->prepend);
    pr_free(tx->rcpts);
    pr_free(tx);
    s->tx = NULL;
    ing_forward_forget(s);
    if (s->reserved > 0) {
        (void)s->ops->reserve(s->data, 0);
        s->reserved = 0;
    }
}

/* RFC 3848, RFC 6531 4.3 */
struct pr_slice ing_protocol(const struct ing_session *s)
{
    bool utf8 = s->tx != NULL && s->tx->smtputf8;
    static const char *const names[2][2][2] = {
        {{"ESMTP", "ESMTPA"}, {"ESMTPS", "ESMTPSA"}},
        {{"UTF8SMTP", "UTF8SMTPA"}, {"UTF8SMTPS", "UTF8SMTPSA"}},
    };
    if (!s->extended)
        return PR_SLICE_LIT("SMTP");
    return pr_slice_str(names[utf8][s->tls_active][s->login.len > 0]);
}

/* The type found in the content, not the one the client declared: delivery depends on it (RFC 6152). */
static enum mail_body_type body_type(const struct ing_tx *tx)
{
    if (tx->body == MAIL_BODY_BINARYMIME)
        return tx->body;
    return tx->dot.eight_bit || tx->lines.eight_bit ? MAIL_BODY_8BITMIME : MAIL_BODY_7BIT;
}

/* With the "@"; empty for the null sender. */
static struct pr_slice domain_of(struct pr_slice address)
{
    size_t at = pr_slice_rfind(address, '@');
    return at == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(address, at);
}

enum mail_class ing_top_class(const struct ing_session *s)
{
    return ing_session_submits(s) ? ing_marks_top_class(s->o->party, s->login.len > 0 ? &s->party : NULL) : MAIL_CLASS_NR;
}

void ing_tx_decide_marks(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    struct mail_marks said = tx->marks == NULL ? (struct mail_marks){0} : tx->marks->said;
    if (tx->timing.priority != 0 && said.of[MAIL_MARK_CLASS].len == 0 && ing_top_class(s) != MAIL_CLASS_NR)
        said.of[MAIL_MARK_CLASS] = pr_mail_priority_class(tx->timing.priority);
    if (tx->import != NULL)
        ing_import_marks(tx->import, &said);
    ing_marks_decide(&said, s->o->party, s->login.len > 0 ? &s->party : NULL, &s->o->pools, &tx->marked);
    bool by_application = s->login.len > 0 && s->party.source == PRINCIPAL_CREDENTIAL;
    const struct ing_list_signs signs = {.header = tx->header.seen,
                                         .recipients = by_application ? tx->n_given : 0,
                                         .wants_link = tx->marks != NULL && tx->marks->data.placeholder.len > 0};
    if (ing_session_submits(s))
        ing_list_mail_classify(&tx->marked, &signs);
}

/* From whom the message came first, if a filter has said so. */
static void set_origin(const struct ing_session *s, struct mail_envelope *e)
{
    const struct mail_forwarded *f = &s->forwarded;
    if (f->said == 0)
        return;
    e->client_name = f->of[MAIL_FORWARD_NAME];
    e->client_address = f->of[MAIL_FORWARD_ADDR].len > 0 ? f->of[MAIL_FORWARD_ADDR] : e->client_address;
    e->helo = f->of[MAIL_FORWARD_HELO].len > 0 ? f->of[MAIL_FORWARD_HELO] : e->helo;
    e->protocol = f->of[MAIL_FORWARD_PROTO].len > 0 ? f->of[MAIL_FORWARD_PROTO] : e->protocol;
}

void ing_tx_commit(struct ing_session *s)
{
    struct ing_tx *tx = s->tx;
    const struct mail_marks *is = &tx->marked.marks;
    struct mail_envelope e = {
        .sender = tx->sender,
        .envid = tx->envid,
        .ret = tx->ret,
        .body = body_type(tx),
        .smtputf8 = tx->smtputf8,
        .requiretls = tx->requiretls,
        .tls_optional = !tx->requiretls && (tx->header.seen & MAIL_HEADER_TLS_OPTIONAL) != 0,
        .tenant = is->of[MAIL_MARK_TENANT],
        .sharer = s->login.len > 0 ? s->login : ing_session_submits(s) ? domain_of(tx->sender) : pr_slice("", 0),
        .campaign = is->of[MAIL_MARK_CAMPAIGN],
        .class_ = tx->marked.class_,
        .audience = tx->marked.audience,
        .pool = is->of[MAIL_MARK_POOL],
        .client_name = s->name,
        .client_address = s->address,
        .helo = s->helo,
        .protocol = ing_protocol(s),
        .arrival = s->now.wall,
        .size_bytes = tx->total_bytes,
        .submitted = ing_session_submits(s),
        .signers = tx->signers,
        .hold = tx->hold,
        .timing = tx->timing,
    };
    set_origin(s, &e);
    if (tx->import != NULL)
        ing_import_describe(tx->import, &e);
    if (tx->marks != NULL) {
        e.data = (struct mail_sender_data){tx->marks->data.metadata, tx->marks->data.tags, tx->marks->data.option_bits};
        e.placeholder = tx->marks->data.placeholder;
    }
    struct pr_slice postmaster = s->o->postmaster_domain.len > 0 ? s->o->postmaster_domain : s->o->hostname;
    pr_mail_envelope_group(&e, tx->rcpts, tx->n_rcpts, postmaster, &tx->arena);
    s->until = pr_mono_add(s->now.mono, s->o->commit_timeout_ms + s->o->judge_timeout_ms);
    ing_move(s, ING_COMMIT, "content complete");
    s->ops->spool_commit(s->data, &e, &tx->chunk);
    /* The bytes and their place in the budget belong to the spool now. */
    (void)ing_tx_reserve(s, 0);
}

static void note_marks(struct ing_session *s, struct pr_slice id)
{
    const struct ing_marked *m = &s->tx->marked;
    for (unsigned i = 0; i < MAIL_MARK_NR; i++) {
        struct ing_note n = {.kind = ING_NOTE_MARK, .id = id, .mark = (enum mail_mark)i, .subject = m->passed_over[i], .text = m->why[i]};
        if (m->why[i] != NULL)
            s->ops->note(s->data, &n);
    }
}

static void accepted(struct ing_session *s, struct pr_slice id, enum ing_spool_status status)
{
    s->accepted++;
    s->errors = 0;
    s->harmless = 0;
    /* Clients take the queue id from the end of the reply, so a warning comes first. */
    bool warns = status == ING_SPOOL_MAY_EXPIRE && ing_session_submits(s);
    pr_mail_reply_printf(&s->out, 250, "2.0.0", "%sOk: queued as %.*s%s", warns ? "Warning: " ING_EXPIRY_WARNING "\n" : "",
                         PR_SLICE_ARG(id), status == ING_SPOOL_KNOWN ? MAIL_IMPORT_KNOWN : "");
    ing_note_command(s, 250);
    if (s->ops->note != NULL) {
        const struct ing_tx *tx = s->tx;
        struct ing_note n = {
            .kind = ING_NOTE_ACCEPTED,
            .verb = s->verb,
            .code = 250,
            .sender = tx->sender,
            .has_sender = true,
            .id = id,
            .rcpts = tx->rcpts,
            .n_rcpts = tx->n_rcpts,
            .size_bytes = tx->total_bytes,
            .duration_ms = pr_mono_since(s->now.mono, tx->started),
            .submitter = tx->submitter,
            .marked = &tx->marked,
        };
        s->ops->note(s->data, &n);
        note_marks(s, id);
    }
}

void ing_tx_committed(struct ing_session *s, const struct ing_event *ev)
{
    struct pr_slice nothing = pr_slice("", 0);
    s->tx->open = false; /* answered: nothing is left to abort */
    if (ev->status == ING_SPOOL_REFUSED && ev->verdict != NULL)
        ing_refuse_verdict(s, ING_AT_EOD, ev->verdict, nothing);
    else if (ev->reply != NULL && ev->reply->code >= 400)
        ing_refuse_reply(s, ING_AT_EOD, ING_WHY_POLICY, ev->reply, nothing);
    else if (ev->status != ING_SPOOL_OK && ev->status != ING_SPOOL_KNOWN && ev->status != ING_SPOOL_MAY_EXPIRE)
        ing_refuse(s, ING_AT_EOD, ing_refusal_of_spool(ev->status), nothing);
    else
        accepted(s, ev->id, ev->status);
    ing_tx_drop(s);
    if (!s->closing)
        ing_move(s, ING_READY, "answered");
}
