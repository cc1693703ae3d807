/* Two cursors over one list of commands: sent and answered. Without PIPELINING one command at a time is under way. With
 * it a whole envelope is, and the next one after a final dot (RFC 2920 3.1: DATA ends a group, the dot begins one). */
#include "common/base/assert.h"
#include "common/mail/client/client_internal.h"

static bool of_txn(enum cmd_kind kind)
{
    return kind >= CMD_MAIL && kind <= CMD_CONFIRM;
}

void dlv_pipeline_push(struct dlv_client *c, enum cmd_kind kind, const struct txn *t, size_t slot)
{
    struct pipeline *p = &c->p;
    pr_assert(p->queued - p->answered < PIPELINE_MAX);
    p->list[p->queued % PIPELINE_MAX] =
        (struct cmd){(uint8_t)kind, t == NULL ? (uint8_t)0 : txn_index(c, t), (uint8_t)slot};
    p->queued++;
    if (t != NULL)
        c->txns[txn_index(c, t)].pending++;
}

void dlv_pipeline_push_sent(struct dlv_client *c, enum cmd_kind kind, const struct txn *t)
{
    pr_assert(c->p.sent == c->p.queued);
    if (pipeline_outstanding(&c->p) == 0)
        client_touch(c);
    dlv_pipeline_push(c, kind, t, 0);
    c->p.sent++;
}

void dlv_pipeline_answered(struct dlv_client *c)
{
    const struct cmd *cmd = pipeline_head(&c->p);
    pr_assert(c->p.answered < c->p.sent);
    if (of_txn((enum cmd_kind)cmd->kind))
        c->txns[cmd->txn].pending--;
    c->p.answered++;
    client_touch(c);
}

/* After a refusal the unsent commands of an envelope are not needed. */
static bool pointless(const struct dlv_client *c, const struct cmd *cmd)
{
    if (!of_txn((enum cmd_kind)cmd->kind) || cmd->kind == CMD_CONFIRM)
        return false;
    const struct txn *t = &c->txns[cmd->txn];
    return t->refused || (cmd->kind == CMD_DATA && t->answered == t->n && t->accepted == 0);
}

static void drop_unsent(struct dlv_client *c)
{
    struct pipeline *p = &c->p;
    while (p->queued > p->sent) {
        const struct cmd *cmd = &p->list[--p->queued % PIPELINE_MAX];
        if (of_txn((enum cmd_kind)cmd->kind))
            c->txns[cmd->txn].pending--;
    }
}

static bool send_next(struct dlv_client *c)
{
    struct pipeline *p = &c->p;
    if (p->sent == p->queued || (pipeline_outstanding(p) > 0 && !cap(c, DLV_CAP_PIPELINING)))
        return false;
    const struct cmd *cmd = &p->list[p->sent % PIPELINE_MAX];
    if (pipeline_outstanding(p) == 0) {
        client_touch(c);
        if (pointless(c, cmd)) {
            drop_unsent(c);
            return true;
        }
    }
    p->sent++;
    dlv_client_enter(c, cmd);
    return true;
}

/* When the envelope is answered, the transaction continues with its content or ends. */
static bool move_front(struct dlv_client *c)
{
    struct txn *t = front_txn(c);
    if (t->state != TXN_ENVELOPE || t->pending > 0)
        return false;
    if (t->refused || t->accepted == 0)
        dlv_txn_finish(c, t, false);
    else
        dlv_txn_content(c, t);
    return true;
}

/* A command may follow a final dot if that ends the present mail and its accepted recipients are known. */
bool dlv_pipeline_room_behind(const struct dlv_client *c, const struct txn *front)
{
    if (cap(c, DLV_CAP_AGENT)) /* one recipient's command may hang, and no other mail may wait behind it */
        return false;
    return cap(c, DLV_CAP_PIPELINING) && front->doubted && !front->refused && !dlv_step_needs_proof(c, front) &&
           front->accepted > 0 && front->pending == 1 && dlv_mail_open_count(front->mail) == front->accepted;
}

/* Behind the last final dot QUIT needs no write and no round trip of its own. */
static bool quit_behind_dot(struct dlv_client *c)
{
    const struct txn *t = front_txn(c);
    if (t->state != TXN_DOT || !(c->quitting || t->mail->last) || c->said_quit || back_txn(c)->state != TXN_FREE ||
        !dlv_pipeline_room_behind(c, t))
        return false;
    c->quitting = c->said_quit = true;
    dlv_pipeline_push(c, CMD_QUIT, NULL, 0);
    return true;
}

static bool say_goodbye(struct dlv_client *c)
{
    if (!c->quitting || pr_sm_state(&c->sm) != ST_READY || front_txn(c)->state != TXN_FREE)
        return false;
    pr_sm_move(&c->sm, ST_QUIT, "no more mails");
    if (!c->said_quit)
        dlv_pipeline_push(c, CMD_QUIT, NULL, 0);
    return true;
}

void dlv_pipeline_advance(struct dlv_client *c)
{
    bool moved = true;
    while (moved && !closed(c))
        moved = send_next(c) || move_front(c) || quit_behind_dot(c) || say_goodbye(c);
}
