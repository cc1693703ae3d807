/* Milters judge a message before the queue hears of it.
 *
 *   1. The content stays here, because a later milter reads it again and the header may still change.
 *   2. The end of the message starts the run. Its owner waits for `committed` as without milters.
 *   3. Refused or discarded: the upload ends here. Otherwise it continues as an ordinary one: header, body and envelope as
 *      the milters left them. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/smtp/command.h"
#include "common/mail/mime/header.h"
#include "ingress/shell/milter/milters.h"
#include "ingress/shell/stages/pieces.h"
#include "ingress/shell/stages/upload_copies.h"

struct upload_judge {
    struct upload *upload;
    struct milters *milters;
    const struct pr_config *config;
    struct pieces pieces;
    struct mail_envelope envelope;
    struct pr_arena arena;
    struct ing_milter_message message;
    struct pr_slice *body;
};

bool ing_upload_judge(struct upload *u, struct milters *milters, const struct pr_config *config)
{
    struct pieces p;
    if (!ing_pieces_open(&p, u, UPLOAD_JUDGED))
        return false;
    u->judge = pr_new(struct upload_judge);
    *u->judge = (struct upload_judge){.upload = u, .milters = milters, .config = config, .pieces = p};
    return true;
}

void ing_upload_judge_free(struct upload *u)
{
    struct upload_judge *j = u->judge;
    if (j == NULL)
        return;
    u->judge = NULL;
    ing_milters_stop(j->milters);
    ing_milters_forget(j->milters);
    ing_pieces_fini(&j->pieces);
    ing_milter_message_fini(&j->message);
    pr_arena_fini(&j->arena);
    pr_free(j->body);
    pr_free(j);
}

/* ---- the envelope ---- */

static void ignored(const struct upload_judge *j, const char *what, struct pr_slice address)
{
    pr_warn(j->upload->spool->o.log, "milter_address_ignored", PR_SL("upload", ing_upload_token(j->upload)), PR_S("where", what),
            PR_SL("address", address));
}

enum { ANY_EXT = MAIL_EXT_SIZE | MAIL_EXT_8BITMIME | MAIL_EXT_SMTPUTF8 | MAIL_EXT_DSN | MAIL_EXT_BINARYMIME | MAIL_EXT_AUTH | MAIL_EXT_REQUIRETLS | MAIL_FORGIVE_UTF8 };

/* The command that the milter's address would have been given in; kept in the arena. */
static struct pr_slice as_command(struct upload_judge *j, const char *verb, struct pr_slice address, struct pr_slice args)
{
    struct pr_buf b = {NULL, 0, 0};
    pr_buf_printf(&b, "%s:<%.*s>%s%.*s", verb, PR_SLICE_ARG(address), args.len > 0 ? " " : "", PR_SLICE_ARG(args));
    struct pr_slice text = pr_arena_dup(&j->arena, pr_buf_slice(&b));
    pr_buf_fini(&b);
    return text;
}

static void change_sender(struct upload_judge *j)
{
    const struct ing_milter_message *m = &j->message;
    struct mail_from from;
    struct mail_reply refusal;
    if (!m->now.sender_changed)
        return;
    if (pr_mail_command_from(as_command(j, "FROM", m->now.sender, m->now.sender_args), ANY_EXT, &from, &refusal) != 0 &&
        pr_mail_command_from(as_command(j, "FROM", m->now.sender, pr_slice("", 0)), ANY_EXT, &from, &refusal) != 0) {
        ignored(j, "sender", m->now.sender);
        return;
    }
    j->envelope.sender = from.path.text;
    if (from.ret != MAIL_RET_DEFAULT)
        j->envelope.ret = from.ret;
}

/* Does the milter mean this recipient? It knows the address that the client gave, which an alias may have replaced. */
static bool is_meant(const struct mail_rcpt *r, struct pr_slice address)
{
    return pr_slice_ieq(r->address, address) || pr_slice_ieq(r->given, address);
}

static size_t delete_rcpt(struct mail_rcpt *list, size_t n, struct pr_slice address)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++)
        if (!is_meant(&list[i], address))
            list[kept++] = list[i];
    return kept;
}

static bool add_rcpt(struct upload_judge *j, const struct ing_milter_rcpt_change *change, struct mail_rcpt *ret)
{
    struct mail_to to;
    struct mail_reply refusal;
    if (pr_mail_command_to(as_command(j, "TO", change->address, change->args), ANY_EXT, true, &to, &refusal) != 0 &&
        pr_mail_command_to(as_command(j, "TO", change->address, pr_slice("", 0)), ANY_EXT, true, &to, &refusal) != 0) {
        ignored(j, "recipient", change->address);
        return false;
    }
    *ret = (struct mail_rcpt){.address = to.path.text, .notify = to.notify, .status = MAIL_RCPT_PENDING};
    return true;
}

/* Those whom milters add are left to the next stage, which knows aliases. False: no recipient is left. */
static bool change_rcpts(struct upload_judge *j)
{
    const struct ing_milter_message *m = &j->message;
    const struct pr_config *c = j->config;
    struct mail_envelope *e = &j->envelope;
    size_t n = 0;
    if (m->now.n_rcpts == 0)
        return true;
    for (size_t g = 0; g < e->n_groups; g++)
        n += e->groups[g].n_rcpts;
    struct mail_rcpt *list = pr_arena_alloc(&j->arena, (n + m->now.n_rcpts) * sizeof *list);
    n = 0;
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            list[n++] = e->groups[g].rcpts[i];
    struct mail_rcpt *added = list + n;
    size_t n_added = 0;
    for (size_t i = 0; i < m->now.n_rcpts; i++) {
        if (m->rcpts[i].added) {
            n_added += add_rcpt(j, &m->rcpts[i], &added[n_added]);
            continue;
        }
        n = delete_rcpt(list, n, m->rcpts[i].address);
        n_added = delete_rcpt(added, n_added, m->rcpts[i].address);
    }
    for (size_t i = 0; i < n_added; i++)
        ing_upload_add_rcpt(j->upload, ing_milters_lookups(j->milters), added[i].address, added[i].notify);
    bool named = c->ingress.n_own_domains > 0 && c->ingress.own_domains[0][0] != '.' && c->ingress.own_domains[0][0] != '*';
    pr_mail_envelope_group(e, list, n, pr_slice_str(named ? c->ingress.own_domains[0] : c->hostname), &j->arena);
    return n + n_added > 0;
}

/* ---- the content ---- */

/* Writes the changed content behind the old one, and drops that. */
static void rewrite(struct upload_judge *j)
{
    const struct ing_milter_message *m = &j->message;
    struct pr_buf header = {NULL, 0, 0};
    struct pieces *p = &j->pieces;
    size_t old = p->content->n;
    if (!m->now.header_changed && !m->body_changed)
        return;
    ing_milter_message_header(m, &header);
    ing_pieces_append(p, old, pr_buf_slice(&header));
    pr_buf_fini(&header);
    if (m->body_changed)
        ing_pieces_append(p, old, pr_buf_slice(&m->body));
    for (size_t i = 0; i < old; i++) {
        struct pr_buf piece = ing_pieces_take(p, i);
        if (i == 0 && !m->body_changed)
            ing_pieces_append(p, old, pr_slice_from(pr_buf_slice(&piece), ing_milter_message_body(m)));
        else if (!m->body_changed)
            ing_pieces_add(p, &piece);
        pr_buf_fini(&piece);
    }
    p->next = old;
    if (m->body_changed && !pr_is_ascii(pr_buf_slice(&m->body)) && j->envelope.body == MAIL_BODY_7BIT)
        j->envelope.body = MAIL_BODY_8BITMIME;
}

/* ---- on to the queue ---- */

static void hand_over(struct upload_judge *j)
{
    struct upload *u = j->upload;
    uint64_t size = 0;
    change_sender(j);
    rewrite(j);
    ing_milter_message_fini(&j->message);
    for (size_t i = j->pieces.next; i < j->pieces.content->n; i++)
        size += j->pieces.content->pieces[i].len;
    j->envelope.size_bytes = (uint64_t)((int64_t)size - u->grown); /* commit adds that */
    if (ing_milters_hold(j->milters).len > 0)
        j->envelope.hold = ing_milters_hold(j->milters);
    ing_pieces_go_on(&j->pieces, &j->envelope);
}

/* ---- the verdict ---- */

/* In the middle of an upgrade: an older scheduler would send the message. */
static bool cannot_hold(const struct upload_judge *j)
{
    return ing_milters_hold(j->milters).len > 0 && !ing_milters_discards(j->milters) && !ing_spool_can_hold(j->upload->spool);
}

/* Call this from the loop only; it may free the upload. */
static void tell(struct upload *u)
{
    const struct upload_judge *j = u->judge;
    const struct ing_verdict refusal = ing_milters_verdict(j->milters);
    if (refusal.reply != NULL)
        ing_upload_refuse(u, &refusal);
    else if (cannot_hold(j))
        ing_upload_finish(u, ING_SPOOL_UNAVAILABLE, 0);
    else
        ing_upload_discard(u);
}

/* True: the message goes on to the queue. */
static bool passes(struct upload_judge *j)
{
    if (ing_milters_verdict(j->milters).reply != NULL || ing_milters_discards(j->milters) || cannot_hold(j))
        return false;
    return change_rcpts(j);
}

static void on_judged(void *data)
{
    struct upload_judge *j = data;
    if (!passes(j)) {
        tell(j->upload);
        return;
    }
    if (j->upload->ops->agreed != NULL)
        j->upload->ops->agreed(j->upload->owner);
    hand_over(j);
}

void ing_upload_judge_append(struct upload *u, struct pr_buf *chunk) { ing_pieces_add(&u->judge->pieces, chunk); }

void ing_upload_judge_commit(struct upload *u, const struct mail_envelope *envelope, struct pr_buf *last)
{
    struct upload_judge *j = u->judge;
    j->envelope = *envelope;
    ing_pieces_add(&j->pieces, last);
    ing_pieces_complete(&j->pieces);
    ing_pieces_join_header(&j->pieces);
    const struct kept *k = j->pieces.content;
    struct pr_slice content = pr_buf_slice(&k->pieces[0]);
    ing_milter_message_init(&j->message, content, !u->trace_gone && pr_slice_istarts(content, PR_SLICE_LIT("Received:")));
    j->message.binary = envelope->body == MAIL_BODY_BINARYMIME;
    j->body = pr_calloc(k->n, sizeof *j->body);
    for (size_t i = 0; i < k->n; i++)
        j->body[i] = pr_buf_slice(&k->pieces[i]);
    j->body[0] = pr_slice_from(content, ing_milter_message_body(&j->message));
    const struct milters_content c = {&j->message, j->body, k->n, (size_t)j->config->ingress.message_size_max};
    if (!u->exempt && !ing_milters_run(j->milters, ING_TALK_END, &c, on_judged, j))
        return;
    if (passes(j))
        hand_over(j);
    else
        ing_upload_later(u, tell);
}
