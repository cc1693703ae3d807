/* Sends the mail in the maildrop to the ingress, oldest first. A file is removed after the ingress has answered 250. If
 * this process dies in between, the message is sent twice, but never lost.
 *
 * Recipients that the ingress refuses permanently are reported to the sender, because no program waits for an exit code
 * here. If even that is impossible, the message is set aside in the directory and reported. Recipients that are
 * deferred move to their own file, so no recipient and no message delays others. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/mail/smtp/command.h"
#include "common/mail/address.h"
#include "common/mail/dsn/dsn.h"
#include "common/table/ask.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/maildrop.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/sendmail/sendmail.h"
#include "deploy/cli/sendmail/showq.h"

enum { NAMES_MAX = 10000 };

struct drain {
    struct pr_config *config;
    struct pr_hostport to;
    struct pr_buf scratch;
    bool verbose;
    size_t sent, refused, waiting;
    bool down; /* the ingress takes no mail now */
};

static void on_line(void *data, bool ours, struct pr_slice text)
{
    (void)data;
    (void)fprintf(stderr, "%s %.*s\n", ours ? ">>>" : "<<<", PR_SLICE_ARG(text));
}

static int hand(struct drain *d, const struct smtp_envelope *e, struct pr_slice content, struct smtp_result *r)
{
    struct smtp_job job = {.to = &d->to,
                           .helo = d->config->hostname,
                           .content = content,
                           .deadline_ms = cli_now_ms() + cli_sendmail_patience_ms(d->config),
                           .line = d->verbose ? on_line : NULL,
                           .envelope = e};
    return cli_smtp_send(&job, r);
}

/* ---- reports to the sender ---- */

enum { ALL_EXT = MAIL_EXT_SIZE | MAIL_EXT_8BITMIME | MAIL_EXT_SMTPUTF8 | MAIL_EXT_DSN };

/* envid: scratch. */
static struct mail_envelope read_sender(const struct maildrop_file *f, struct pr_buf *envid)
{
    struct mail_from from;
    struct mail_reply refusal;
    if (pr_mail_command_from(pr_slice_str(f->mail + strlen("MAIL ")), ALL_EXT, &from, &refusal) != 0)
        return (struct mail_envelope){.sender = cli_maildrop_address(f->mail), .arrival = {f->since_ms}};
    if (pr_mail_xtext_decode(from.envid_xtext, envid) != 0)
        pr_buf_clear(envid);
    return (struct mail_envelope){
        .sender = from.path.text, .ret = from.ret, .envid = pr_buf_slice(envid), .arrival = {f->since_ms}};
}

static struct mail_rcpt read_recipient(const char *command, struct pr_slice refusal)
{
    struct mail_to to;
    struct mail_reply ignored;
    uint32_t code = 0;
    (void)!pr_parse_u32(pr_slice_head(refusal, 3), 999, &code);
    struct mail_rcpt r = {.status = MAIL_RCPT_FAILED, .code = (uint16_t)code,
                          .diagnostic = refusal.len > 4 ? pr_slice_from(refusal, 4) : refusal};
    bool good = pr_mail_command_to(pr_slice_str(command + strlen("RCPT ")), ALL_EXT, true, &to, &ignored) == 0;
    r.address = good ? to.path.text : cli_maildrop_address(command);
    r.notify = good ? to.notify : 0;
    return r;
}

static struct pr_slice header_of(struct pr_slice content)
{
    size_t end = pr_slice_find_slice(content, PR_SLICE_LIT("\r\n\r\n"));
    return pr_slice_head(content, end == SIZE_MAX ? content.len : end + 2);
}

static int keep(const struct drain *d, const char *mail, const char *const *rcpts, size_t n, struct pr_slice content, uint64_t since_ms)
{
    return cli_maildrop_add(d->config->sendmail.spool, mail, rcpts, n, content, since_ms);
}

/* Appends the sender as the ingress would have rewritten it, or as it is if the tables do not answer. */
static void add_sender(struct pr_config *config, struct pr_slice sender, struct pr_buf *out)
{
    struct mail_rewrite_rules rules;
    size_t n;
    pr_config_rewrite_rules(config, &rules);
    struct pr_table_reader *tables = pr_table_reader_new(config);
    struct mail_rewrite *w = pr_mail_rewrite_new(&rules, MAIL_REWRITE_SENDER, sender, true);
    if (pr_table_rewrite(tables, w) == MAIL_REWRITE_DONE)
        sender = pr_mail_rewrite_results(w, &n)[0];
    if (pr_mail_mailbox_ascii(sender, out) != 0)
        pr_buf_add(out, sender);
    pr_mail_rewrite_free(w);
    pr_table_reader_free(tables);
}

/* Sends a report to the ingress, or stores it for the next run. False: the report cannot be sent. */
static bool send_report(struct drain *d, const struct mail_dsn *dsn)
{
    struct pr_buf out = {0}, to = {0};
    pr_mail_dsn_format(dsn, &out);
    pr_buf_str(&to, "RCPT TO:<");
    add_sender(d->config, dsn->original->sender, &to);
    pr_buf_char(&to, '>');
    const char *rcpt = pr_buf_cstr(&to);
    struct smtp_envelope e = {.mail =
                                  pr_mail_dsn_needs_utf8(dsn) ? "MAIL FROM:<> BODY=8BITMIME SMTPUTF8" : "MAIL FROM:<>",
                              .rcpts = &rcpt,
                              .n_rcpts = 1};
    struct smtp_result r;
    int rc = hand(d, &e, pr_buf_slice(&out), &r);
    bool ok = rc == PR_OK && (r.accepted || r.code / 100 == 5) ? r.accepted
                                                                : keep(d, e.mail, &rcpt, 1, pr_buf_slice(&out), cli_wall_ms()) == PR_OK;
    pr_buf_fini(&r.reply);
    pr_buf_fini(&out);
    pr_buf_fini(&to);
    return ok;
}

/* Returns what happened to the message; NULL: no report could be sent. */
static const char *return_to_sender(struct drain *d, const struct maildrop_file *f, const struct pr_buf *refusals)
{
    struct pr_buf envid = {0};
    struct mail_envelope original = read_sender(f, &envid);
    struct mail_rcpt *failed = pr_calloc(f->n_rcpts, sizeof *failed);
    const struct mail_rcpt **list = pr_calloc(f->n_rcpts, sizeof *list);
    size_t n = 0;
    for (size_t i = 0; i < f->n_rcpts; i++) {
        if (refusals[i].len == 0)
            continue;
        failed[n] = read_recipient(f->rcpts[i], pr_buf_slice(&refusals[i]));
        failed[n].remote = pr_slice_str(d->config->hostname);
        list[n] = &failed[n];
        n += pr_mail_dsn_wanted(&failed[n], MAIL_DSN_FAILURE);
    }
    const char *name = strrchr(f->path, '/') + 1;
    struct mail_dsn dsn = {.kind = MAIL_DSN_FAILURE,
                           .reporting_mta = pr_slice_str(d->config->hostname),
                           .queue_id = pr_slice_str(name),
                           .message_id = pr_slice_str(name),
                           .original = &original,
                           .rcpts = list,
                           .n_rcpts = n,
                           .now = {cli_wall_ms()},
                           .last_attempt = {cli_wall_ms()},
                           .header = header_of(f->content),
                           .content = f->content,
                           .content_complete = true};
    const char *said = n == 0                                                   ? "dropped, as its sender wants no reports"
                       : original.sender.len > 0 && send_report(d, &dsn) ? "returned to the sender"
                                                                          : NULL;
    pr_buf_fini(&envid);
    pr_free(failed);
    pr_free(list);
    return said;
}

bool cli_sendmail_bounce(struct pr_config *config, const struct maildrop_file *f, const struct pr_buf *refusals)
{
    struct drain d = {.config = config};
    d.to = cli_sendmail_ingress(config, &d.scratch);
    bool sent = return_to_sender(&d, f, refusals) != NULL;
    pr_buf_fini(&d.scratch);
    return sent;
}

/* ---- handing over ---- */

static bool is_temporary(const struct pr_buf *refusal)
{
    return refusal->len > 0 && refusal->ptr[0] == '4';
}

/* Reports the failed recipients to the sender and removes the file. */
static void give_back(struct drain *d, struct maildrop_file *f, const struct pr_buf *refusals)
{
    size_t first = 0;
    while (refusals[first].len == 0)
        first++;
    d->refused++;
    const char *said = return_to_sender(d, f, refusals);
    cli_note("maildrop: %s refused (%.*s), %s", strrchr(f->path, '/') + 1, PR_SLICE_ARG(pr_buf_slice(&refusals[first])),
             said != NULL ? said : "set aside as .refused");
    if (said != NULL)
        cli_maildrop_close(f, true);
    else
        cli_maildrop_set_aside(f);
}

/* Moves deferred recipients from the refusals to a new file. False: it could not be written. */
static bool keep_rest(const struct drain *d, const struct maildrop_file *f, struct pr_buf *refusals, size_t n_later)
{
    const char **left = pr_calloc(n_later, sizeof *left);
    size_t n = 0;
    for (size_t i = 0; i < f->n_rcpts; i++)
        if (is_temporary(&refusals[i])) {
            left[n++] = f->rcpts[i];
            pr_buf_clear(&refusals[i]);
        }
    int rc = keep(d, f->mail, left, n, f->content, f->since_ms);
    pr_free(left);
    return rc == PR_OK;
}

/* True if the ingress defers all mail and not only this message (as with 450). A message that is deferred again and
 * again, or breaks the connection, must not stop the others. */
static bool is_down(int rc, const struct smtp_result *r)
{
    static const char *const late[] = {"RCPT", "DATA", "end of data"};
    for (size_t i = 0; i < PR_ARRAY_LEN(late); i++)
        if (strcmp(r->stage, late[i]) == 0)
            return rc == PR_OK && r->code == 421;
    return rc != PR_OK || (r->code / 100 == 4 && r->code != 450);
}

/* Completes the list of refusals: each recipient without the message gets its own reply, or the one to the whole
 * message. */
static void complete_refusals(const struct maildrop_file *f, struct pr_buf *refusals, int rc, const struct smtp_result *r)
{
    for (size_t i = 0; i < f->n_rcpts; i++) {
        if (rc == PR_OK && (r->accepted || refusals[i].len > 0))
            continue;
        pr_buf_clear(&refusals[i]);
        if (rc == PR_OK)
            pr_buf_add(&refusals[i], pr_buf_slice(&r->reply));
        else
            pr_buf_printf(&refusals[i], "451 4.4.2 %s: %s", r->stage, r->why);
    }
}

/* Acts on the replies of the ingress. */
static void settle(struct drain *d, struct maildrop_file *f, struct pr_buf *refusals)
{
    bool too_old = f->since_ms + d->config->queue.lifetime_ms < cli_wall_ms();
    size_t later = 0, failed = 0;
    for (size_t i = 0; i < f->n_rcpts; i++) {
        bool waits = is_temporary(&refusals[i]) && !too_old;
        later += waits;
        failed += refusals[i].len > 0 && !waits;
    }
    d->waiting += later > 0;
    if (later == f->n_rcpts || (later > 0 && !keep_rest(d, f, refusals, later)))
        cli_maildrop_close(f, false);
    else if (failed > 0)
        give_back(d, f, refusals);
    else
        cli_maildrop_close(f, true);
}

static void hand_over(struct drain *d, struct maildrop_file *f)
{
    size_t n = f->n_rcpts;
    struct pr_buf *refusals = pr_calloc(n, sizeof *refusals);
    struct smtp_envelope e = {.mail = f->mail,
                              .rcpts = (const char *const *)f->rcpts,
                              .n_rcpts = n,
                              .partial = true,
                              .ret_refusals = refusals};
    struct smtp_result r;
    int rc = hand(d, &e, f->content, &r);
    d->sent += rc == PR_OK && r.accepted;
    d->down = is_down(rc, &r);
    if (d->down) {
        d->waiting++;
        cli_maildrop_close(f, false);
    } else {
        complete_refusals(f, refusals, rc, &r);
        settle(d, f, refusals);
    }
    for (size_t i = 0; i < n; i++)
        pr_buf_fini(&refusals[i]);
    pr_free(refusals);
    pr_buf_fini(&r.reply);
}

/* Sends everything that is there now. */
static int drain_once(struct drain *d)
{
    const char *dir = d->config->sendmail.spool;
    char **names = NULL;
    size_t n = 0;
    int rc = cli_maildrop_list(dir, NAMES_MAX, &names, &n);
    d->sent = d->refused = d->waiting = 0;
    d->down = false;
    for (size_t i = 0; i < n && !d->down; i++) {
        struct maildrop_file f;
        int opened = cli_maildrop_open(dir, names[i], d->config->ingress.message_size_max, &f);
        if (opened == PR_OK)
            hand_over(d, &f);
        else if (opened == PR_ECORRUPT)
            cli_note("maildrop: %s/%s is not a message of sendmail: set aside as .refused", dir, names[i]);
    }
    if (n > 0)
        cli_maildrop_list_free(names, n);
    else
        pr_free(names);
    if (d->sent > 0)
        cli_note("maildrop: %zu message%s handed over", d->sent, d->sent == 1 ? "" : "s");
    return rc;
}

/* Handles a signal; false: stop. SIGHUP reads the file again; if it has errors, the old configuration stays. */
static bool heed_signal(struct drain *d, int fd, const char *file, struct pr_config **own)
{
    struct signalfd_siginfo info;
    struct pr_config *now = NULL;
    if (read(fd, &info, sizeof info) != (ssize_t)sizeof info || info.ssi_signo != SIGHUP)
        return false;
    if (cli_sendmail_config(file, &now) != 0)
        return true;
    pr_config_unref(*own);
    d->config = *own = now;
    pr_buf_clear(&d->scratch);
    d->to = cli_sendmail_ingress(now, &d->scratch);
    return true;
}

/* Answers mailq meanwhile. True: a signal has come. */
static bool pause_for(uint64_t ms, int signals, struct showq *showq, const char *file)
{
    for (uint64_t now = cli_now_ms(), until = now + ms; now < until; now = cli_now_ms()) {
        struct pollfd p[] = {{.fd = signals, .events = POLLIN}, {.fd = showq->fd, .events = POLLIN}};
        if (poll(p, PR_ARRAY_LEN(p), (int)(until - now)) > 0 && p[0].revents != 0)
            return true;
        if (p[1].revents != 0)
            cli_showq_accept(showq, file);
    }
    cli_showq_reap(showq);
    return false;
}

/* Until SIGTERM or SIGINT. */
static void repeat(struct drain *d, const char *file, uint64_t every_ms)
{
    struct pr_config *own = NULL;
    sigset_t mask;
    (void)sigemptyset(&mask);
    (void)sigaddset(&mask, SIGTERM);
    (void)sigaddset(&mask, SIGINT);
    (void)sigaddset(&mask, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &mask, NULL);
    int signals = signalfd(-1, &mask, SFD_CLOEXEC);
    struct showq showq = {.fd = -1};
    do {
        cli_showq_listen(&showq, d->config);
        (void)drain_once(d);
    } while (!pause_for(PR_MIN(every_ms, (uint64_t)86400000), signals, &showq, file) || heed_signal(d, signals, file, &own));
    (void)close(signals);
    if (showq.fd >= 0)
        (void)close(showq.fd);
    pr_config_unref(own);
}

int cli_sendmail_drain(struct pr_config *config, const char *file, uint64_t every_ms, bool verbose)
{
    struct drain d = {.config = config, .verbose = verbose};
    int code = 0;
    d.to = cli_sendmail_ingress(config, &d.scratch);
    if (every_ms > 0) {
        repeat(&d, file, every_ms);
    } else {
        int rc = drain_once(&d);
        if (cli_sendmail_is_off(config) && d.waiting > 0)
            code = cli_sendmail_fail("sendmail", EX_UNAVAILABLE, "sendmail.enabled is false: waiting mail stays in %s",
                                     config->sendmail.spool);
        else if (rc == PR_EDENIED)
            code = cli_sendmail_fail("sendmail", EX_NOPERM, "only root and the daemons' user may see %s",
                                     config->sendmail.spool);
        else if (d.down)
            code = cli_sendmail_fail("sendmail", EX_TEMPFAIL, "the ingress takes no mail now; it stays in %s",
                                     config->sendmail.spool);
        else if (d.waiting > 0)
            cli_note("maildrop: %zu message%s in %s, because the ingress defers the recipients", d.waiting,
                     d.waiting == 1 ? " stays" : "s stay", config->sendmail.spool);
    }
    pr_buf_fini(&d.scratch);
    return code;
}
