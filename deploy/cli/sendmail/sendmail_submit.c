/* Sends the message to the ingress; 250 means that the queue has it. If the ingress does not answer or cannot take it
 * now, the message is stored in the maildrop and synced before this reports success. A permanent refusal is returned to
 * the caller; then nothing was sent, unless the text says otherwise. But if only some recipients are refused, the
 * others get the message and the sender a bounce, as with Postfix.
 *
 * If the connection breaks after the final dot, nobody knows whether the queue has the message. So it is stored in the
 * maildrop too, and may arrive twice. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/mail/address.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/maildrop.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/sendmail/sendmail.h"


struct commands {
    struct pr_arena arena;
    char *mail;
    char **rcpts;
    size_t n_rcpts;
};

struct pr_hostport cli_sendmail_ingress(const struct pr_config *config, struct pr_buf *scratch)
{
    if (config->sendmail.address.host != NULL || config->sendmail.address.unix_path != NULL)
        return config->sendmail.address;
    pr_buf_clear(scratch);
    pr_buf_printf(scratch, "%s/submit", config->sendmail.spool);
    (void)pr_buf_cstr(scratch);
    return (struct pr_hostport){.unix_path = scratch->ptr};
}

bool cli_sendmail_is_off(const struct pr_config *config)
{
    return !config->sendmail.enabled && config->sendmail.address.host == NULL && config->sendmail.address.unix_path == NULL;
}

uint64_t cli_sendmail_patience_ms(const struct pr_config *config) { return config->ingress.commit_timeout_ms + 30000; }

static char *finish_line(struct pr_arena *arena, struct pr_buf *b)
{
    char *line = pr_arena_cstr(arena, pr_buf_slice(b));
    pr_buf_clear(b);
    return line;
}

static void make_commands(const struct sendmail_envelope *e, struct commands *c)
{
    struct pr_buf b = {0};
    *c = (struct commands){.rcpts = pr_calloc(e->n_rcpts + 1, sizeof *c->rcpts), .n_rcpts = e->n_rcpts};
    pr_buf_printf(&b, "MAIL FROM:<%s>%s%s", e->sender, e->eight_bit || e->utf8 ? " BODY=8BITMIME" : "",
                  e->utf8 ? " SMTPUTF8" : "");
    if (e->ret != NULL)
        pr_buf_printf(&b, " RET=%s", e->ret);
    if (e->envid != NULL) {
        pr_buf_str(&b, " ENVID=");
        pr_mail_xtext_encode(pr_slice_str(e->envid), &b);
    }
    c->mail = finish_line(&c->arena, &b);
    for (size_t i = 0; i < e->n_rcpts; i++) {
        pr_buf_printf(&b, "RCPT TO:<%s>", e->rcpts[i]);
        if (e->notify != NULL)
            pr_buf_printf(&b, " NOTIFY=%s", e->notify);
        c->rcpts[i] = finish_line(&c->arena, &b);
    }
    pr_buf_fini(&b);
}

static void commands_fini(struct commands *c)
{
    pr_arena_fini(&c->arena);
    pr_free(c->rcpts);
}

static void on_line(void *data, bool ours, struct pr_slice text)
{
    (void)data;
    (void)fprintf(stderr, "%s %.*s\n", ours ? ">>>" : "<<<", PR_SLICE_ARG(text));
}

/* Converts RFC 5321 codes to sysexits codes. */
static int exit_of(const struct smtp_result *r)
{
    if (strcmp(r->stage, "RCPT") == 0)
        return r->code == 550 || r->code == 551 || r->code == 553 ? EX_NOUSER : EX_UNAVAILABLE;
    return r->code == 552 || r->code == 554 || strcmp(r->stage, "MAIL") == 0 ? EX_DATAERR : EX_UNAVAILABLE;
}

static int keep(const struct pr_config *config, const struct commands *c, size_t from, size_t n, struct pr_slice content,
                const char *why, struct pr_buf *ret_text)
{
    const char *dir = config->sendmail.spool;
    int rc = cli_maildrop_add(dir, c->mail, (const char *const *)c->rcpts + from, n, content, cli_wall_ms());
    if (rc == PR_OK)
        return 0;
    pr_buf_printf(ret_text, "not sent: %s, and %s cannot take it: %s%s", why, dir, strerrordesc_np(errno),
                  errno == ENOENT || errno == EACCES ? " (`postrider run` makes it; see sendmail.spool)" : "");
    return EX_TEMPFAIL;
}

static void bounce(struct pr_config *config, const struct commands *c, size_t from, size_t n, struct pr_slice content, struct pr_buf *refusals)
{
    struct pr_buf name = {0};
    pr_buf_printf(&name, "/%llx.%x.%zx", (unsigned long long)cli_wall_ms(), (unsigned)getpid(), from);
    const struct maildrop_file f = {.path = pr_buf_steal(&name, NULL), .mail = c->mail, .rcpts = c->rcpts + from, .n_rcpts = n,
                                    .content = content, .since_ms = cli_wall_ms()};
    bool told = cli_sendmail_bounce(config, &f, refusals);
    for (size_t i = 0; i < n && !told; i++)
        if (refusals[i].len > 0)
            (void)cli_sendmail_fail("sendmail", 0, "not sent to %.*s: %s", PR_SLICE_ARG(cli_maildrop_address(f.rcpts[i])), pr_buf_cstr(&refusals[i]));
    pr_free(f.path);
}

/* One transaction. */
static int submit(struct pr_config *config, const struct commands *c, size_t from, size_t n, struct pr_slice content,
                  bool verbose, struct pr_buf *ret_text)
{
    struct pr_buf scratch = {0};
    struct pr_hostport to = cli_sendmail_ingress(config, &scratch);
    struct pr_buf *refusals = pr_calloc(n, sizeof *refusals);
    struct smtp_envelope envelope = {.mail = c->mail, .rcpts = (const char *const *)c->rcpts + from, .n_rcpts = n,
                                     .skips_rejected = true, .ret_refusals = refusals};
    struct smtp_job job = {.to = &to,
                           .helo = config->hostname,
                           .content = content,
                           .deadline_ms = cli_now_ms() + cli_sendmail_patience_ms(config),
                           .line = verbose ? on_line : NULL,
                           .envelope = &envelope};
    struct smtp_result r;
    int rc = cli_smtp_send(&job, &r), code = 0;
    if (rc == PR_OK && (r.accepted || (n < c->n_rcpts && r.code / 100 == 5 && strcmp(r.stage, "RCPT") == 0))) {
        bounce(config, c, from, n, content, refusals);
        pr_buf_add(ret_text, pr_buf_slice(&r.reply));
    } else if (rc == PR_OK && r.code / 100 == 5) {
        pr_buf_printf(ret_text, "refused: %s", pr_buf_cstr(&r.reply));
        code = exit_of(&r);
    } else {
        code = keep(config, c, from, n, content, rc == PR_OK ? pr_buf_cstr(&r.reply) : r.why, ret_text);
    }
    for (size_t i = 0; i < n; i++)
        pr_buf_fini(&refusals[i]);
    pr_free(refusals);
    pr_buf_fini(&r.reply);
    pr_buf_fini(&scratch);
    return code;
}

int cli_sendmail_submit(struct pr_config *config, const struct sendmail_envelope *e, struct pr_slice content,
                        bool verbose, struct pr_buf *ret_text)
{
    struct commands c;
    int code = 0;
    if (cli_sendmail_is_off(config)) {
        pr_buf_str(ret_text, "not sent: sendmail.enabled is false in the configuration");
        return EX_UNAVAILABLE;
    }
    make_commands(e, &c);
    for (size_t from = 0, n; from < e->n_rcpts && code == 0; from += n) {
        n = PR_MIN(e->n_rcpts - from, (size_t)config->ingress.recipients_max);
        pr_buf_clear(ret_text);
        code = submit(config, &c, from, n, content, verbose, ret_text);
        if (code != 0 && from > 0)
            pr_buf_printf(ret_text, " (the first %zu recipients were taken)", from);
    }
    commands_fini(&c);
    return code;
}

int cli_sendmail_verify(const struct pr_config *config, const struct sendmail_envelope *e)
{
    struct pr_buf scratch = {0};
    struct pr_hostport to = cli_sendmail_ingress(config, &scratch);
    struct commands c;
    struct pr_buf *refusals = pr_calloc(e->n_rcpts + 1, sizeof *refusals);
    make_commands(e, &c);
    struct smtp_envelope envelope = {
        .mail = c.mail, .rcpts = (const char *const *)c.rcpts, .n_rcpts = e->n_rcpts, .verify = true, .ret_refusals = refusals};
    struct smtp_job job = {.to = &to,
                           .helo = config->hostname,
                           .deadline_ms = cli_now_ms() + cli_sendmail_patience_ms(config),
                           .envelope = &envelope};
    struct smtp_result r;
    int code = 0, rc = cli_smtp_send(&job, &r);
    if (rc != PR_OK || (r.code / 100 != 2 && strcmp(r.stage, "RCPT") != 0))
        code = cli_sendmail_fail("sendmail", EX_TEMPFAIL, "cannot ask the ingress: %s",
                                 rc == PR_OK ? pr_buf_cstr(&r.reply) : r.why);
    bool asked = code == 0;
    for (size_t i = 0; i < e->n_rcpts; i++) {
        bool taken = refusals[i].len == 0;
        if (asked) {
            (void)printf("%s: %s\n", e->rcpts[i], taken ? "deliverable" : pr_buf_cstr(&refusals[i]));
            if (!taken && code != EX_NOUSER)
                code = refusals[i].ptr[0] == '4' ? EX_TEMPFAIL : EX_NOUSER;
        }
        pr_buf_fini(&refusals[i]);
    }
    pr_buf_fini(&r.reply);
    pr_free(refusals);
    commands_fini(&c);
    pr_buf_fini(&scratch);
    return code;
}
