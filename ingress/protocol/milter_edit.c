#include "ingress/protocol/milter_edit.h"

#include "common/mail/gather.h"
#include "common/mail/smtp/command.h"

enum {
    ANY_EXT = MAIL_EXT_SIZE | MAIL_EXT_8BITMIME | MAIL_EXT_SMTPUTF8 | MAIL_EXT_DSN | MAIL_EXT_BINARYMIME |
              MAIL_EXT_AUTH | MAIL_EXT_REQUIRETLS | MAIL_FORGIVE_UTF8
};

/* The command that the milter's address would have been given in; kept in the arena. */
static struct pr_slice as_command(const struct ing_milter_edit *edit, const char *verb, struct pr_slice address,
                                  struct pr_slice args)
{
    bool bare = edit->origin != NULL && address.len > 0 && pr_slice_find(address, '@') == SIZE_MAX;
    return pr_arena_format(edit->arena, "%s:<%.*s%s%s>%s%.*s", verb, PR_SLICE_ARG(address), bare ? "@" : "",
                           bare ? edit->origin : "", args.len > 0 ? " " : "", PR_SLICE_ARG(args));
}

static void change_sender(const struct ing_milter_edit *edit, const struct ing_milter_message *m)
{
    struct mail_from from;
    struct mail_reply refusal;
    if (!m->now.sender_changed)
        return;
    if (pr_mail_command_from(as_command(edit, "FROM", m->now.sender, m->now.sender_args), ANY_EXT, &from, &refusal) !=
            0 &&
        pr_mail_command_from(as_command(edit, "FROM", m->now.sender, pr_slice("", 0)), ANY_EXT, &from, &refusal) != 0) {
        edit->ignored(edit->data, "sender", m->now.sender);
        return;
    }
    edit->envelope->sender = from.path.text;
    if (from.ret != MAIL_RET_DEFAULT)
        edit->envelope->ret = from.ret;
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

static bool add_rcpt(const struct ing_milter_edit *edit, const struct ing_milter_rcpt_change *change,
                     struct mail_rcpt *ret)
{
    struct mail_to to;
    struct mail_reply refusal;
    if (pr_mail_command_to(as_command(edit, "TO", change->address, change->args), ANY_EXT, true, &to, &refusal) != 0 &&
        pr_mail_command_to(as_command(edit, "TO", change->address, pr_slice("", 0)), ANY_EXT, true, &to, &refusal) !=
            0) {
        edit->ignored(edit->data, "recipient", change->address);
        return false;
    }
    *ret = (struct mail_rcpt){.address = to.path.text, .notify = to.notify, .status = MAIL_RCPT_PENDING};
    return true;
}

static bool change_rcpts(const struct ing_milter_edit *edit, const struct ing_milter_message *m)
{
    struct mail_envelope *e = edit->envelope;
    size_t n;
    if (m->now.n_rcpts == 0)
        return true;
    struct mail_rcpt *list = pr_mail_envelope_rcpts(e, m->now.n_rcpts, edit->arena, &n);
    struct mail_rcpt *added = list + n;
    size_t n_added = 0;
    for (size_t i = 0; i < m->now.n_rcpts; i++) {
        if (m->rcpts[i].added) {
            n_added += add_rcpt(edit, &m->rcpts[i], &added[n_added]);
            continue;
        }
        n = delete_rcpt(list, n, m->rcpts[i].address);
        n_added = delete_rcpt(added, n_added, m->rcpts[i].address);
    }
    for (size_t i = 0; i < n_added; i++)
        edit->added(edit->data, added[i].address, added[i].notify);
    bool named = edit->own_domain != NULL && edit->own_domain[0] != '.' && edit->own_domain[0] != '*';
    pr_mail_envelope_group(e, list, n, pr_slice_str(named ? edit->own_domain : edit->hostname), edit->arena);
    return n + n_added > 0;
}

bool ing_milter_edit(const struct ing_milter_edit *edit, const struct ing_milter_message *m)
{
    if (!change_rcpts(edit, m))
        return false;
    change_sender(edit, m);
    return true;
}
