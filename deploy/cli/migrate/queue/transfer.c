#include "deploy/cli/migrate/queue/transfer.h"

#include <openssl/sha.h>

#include "common/base/array.h"
#include "common/base/hex.h"
#include "common/conf/parse/value.h"
#include "common/mail/mime/header.h"
#include "common/mail/rewrite/written.h"
#include "common/mail/smtp/command.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/smtp_client.h"
#include "deploy/cli/sendmail/sendmail.h"

enum { PAUSE_MS = 250, RCPT_TRIES = 3, ENVID_MAX = 100 };

struct transfer {
    struct transfer_job *job;
    struct queue_file *f;
    struct transfer_result *result;
    struct pr_arena arena;
    const char *origin;
    unsigned char digest[SHA256_DIGEST_LENGTH];
    struct mail_import import;
    struct mail_envelope envelope;
    bool expired; /* by postsuper -e */
};

/* ---- keys: these must stay the same in every version ---- */

static void make_digest(struct transfer *t)
{
    struct pr_buf b = {0};
    (void)SHA256((const unsigned char *)t->f->content.ptr, t->f->content.len, t->digest);
    pr_buf_append(&b, t->digest, sizeof t->digest);
    pr_buf_le64(&b, t->f->arrival_us);
    pr_buf_len32(&b, t->f->sender);
    for (size_t i = 0; i < t->f->n_rcpts; i++)
        pr_buf_len32(&b, t->f->rcpts[i].address);
    (void)SHA256((const unsigned char *)b.ptr, b.len, t->digest);
    pr_buf_fini(&b);
}

static struct pr_slice key_of(struct transfer *t, struct pr_slice part)
{
    struct pr_buf b = {0};
    unsigned char *key = pr_arena_alloc(&t->arena, SHA256_DIGEST_LENGTH);
    pr_buf_append(&b, t->digest, sizeof t->digest);
    pr_buf_add(&b, part);
    if (t->job->again)
        pr_buf_le64(&b, t->job->st.st_ino); /* the same until the file has been moved for good */
    (void)SHA256((const unsigned char *)b.ptr, b.len, key);
    pr_buf_fini(&b);
    return pr_slice(key, MAIL_IMPORT_KEY_LEN);
}

/* ---- one transaction ---- */

static const char *keep(struct transfer *t, struct pr_buf *b)
{
    const char *text = pr_arena_cstr(&t->arena, pr_buf_slice(b));
    pr_buf_fini(b);
    return text;
}

static bool is_mailbox(struct pr_slice text)
{
    struct mail_address a;
    struct pr_slice rest;
    return pr_mail_address_parse(text, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0;
}

static const char *mail_command(struct transfer *t, const struct mail_envelope *e, const struct mail_import *m)
{
    struct pr_buf b = {0};
    struct pr_buf envid = {0};
    pr_buf_printf(&b, "MAIL FROM:<%.*s>%s", PR_SLICE_ARG(e->sender), e->smtputf8 ? " SMTPUTF8" : "");
    if (e->ret != MAIL_RET_DEFAULT)
        pr_buf_str(&b, e->ret == MAIL_RET_FULL ? " RET=FULL" : " RET=HDRS");
    pr_mail_xtext_encode(e->envid, &envid);
    if (envid.len > 0 && envid.len <= ENVID_MAX)
        pr_buf_printf(&b, " ENVID=%s", pr_buf_cstr(&envid));
    pr_buf_fini(&envid);
    pr_buf_str(&b, " XIMPORT=");
    pr_mail_import_format(m, &b);
    return keep(t, &b);
}

/* A malformed address becomes <>, which the listener rejects; a malformed ORCPT is left out. */
static const char *rcpt_command(struct transfer *t, const struct mail_rcpt *r)
{
    static const char *const words[] = {"NEVER", "SUCCESS", "FAILURE", "DELAY"};
    struct pr_buf b = {0};
    struct mail_to to;
    struct mail_reply refusal;
    unsigned notify = (r->notify & MAIL_NOTIFY_NEVER) != 0 ? MAIL_NOTIFY_NEVER : r->notify;
    pr_buf_printf(&b, "RCPT TO:<%.*s>", is_mailbox(r->address) ? (int)r->address.len : 0, r->address.ptr);
    for (unsigned i = 0; i < PR_ARRAY_LEN(words); i++)
        if ((notify & 1u << i) != 0)
            pr_buf_printf(&b, "%s%s", (notify & ((1u << i) - 1)) == 0 ? " NOTIFY=" : ",", words[i]);
    size_t plain = b.len;
    if (r->orcpt.len > 0) {
        pr_buf_str(&b, " ORCPT=");
        pr_mail_orcpt_encode(r->orcpt, &b);
    }
    if (pr_mail_command_to(pr_slice_from(pr_buf_slice(&b), strlen("RCPT ")), MAIL_EXT_DSN, true, &to, &refusal) != 0)
        b.len = plain;
    return keep(t, &b);
}

/* True: each recipient is stored or rejected. */
static bool deliver(struct transfer *t, const struct smtp_envelope *e, struct pr_slice content)
{
    struct transfer_result *result = t->result;
    uint64_t until = cli_now_ms() + t->job->patience_ms;
    for (unsigned tries = 1;; tries++) {
        struct smtp_job job = {.to = t->job->to,
                               .helo = t->job->config->hostname,
                               .content = content,
                               .envelope = e,
                               .deadline_ms = cli_now_ms() + cli_sendmail_patience_ms(t->job->config)};
        struct smtp_result r;
        for (size_t i = 0; i < e->n_rcpts; i++)
            pr_buf_clear(&e->ret_refusals[i]);
        bool answered = cli_smtp_send(&job, &r) == PR_OK;
        bool rejected = answered && r.code / 100 == 5;
        bool at_rcpt = answered && r.code != 421 && strcmp(r.stage, "RCPT") == 0;
        result->touched |= !rejected && strcmp(r.stage, "end of data") == 0;
        pr_buf_clear(&result->why);
        pr_buf_printf(&result->why, "%s: %s", r.stage, answered ? pr_buf_cstr(&r.reply) : r.why);
        if (r.accepted && tries == 1 && pr_slice_iends(pr_buf_slice(&r.reply), PR_SLICE_LIT(MAIL_IMPORT_KNOWN)))
            result->known = true;
        pr_buf_fini(&r.reply);
        if (r.accepted || (rejected && at_rcpt))
            return true;
        if (rejected || (at_rcpt && tries >= RCPT_TRIES) || cli_now_ms() >= until) {
            result->unavailable = !rejected && !at_rcpt;
            return false;
        }
        cli_sleep_ms(PAUSE_MS);
    }
}

/* Rejected recipients become MAIL_RCPT_FAILED. */
static bool transact(struct transfer *t, const char *mail, struct mail_rcpt *rcpts, size_t n, struct pr_slice content)
{
    const char **commands = pr_calloc(n, sizeof *commands);
    struct pr_buf *refusals = pr_calloc(n, sizeof *refusals);
    const struct smtp_envelope e = {
        .mail = mail, .rcpts = commands, .n_rcpts = n, .skips_rejected = true, .ret_refusals = refusals};
    for (size_t i = 0; i < n; i++)
        commands[i] = rcpt_command(t, &rcpts[i]);
    bool ok = t->job->to == NULL || deliver(t, &e, content);
    for (size_t i = 0; i < n; i++) {
        if (refusals[i].len > 0)
            rcpts[i].status = MAIL_RCPT_FAILED;
        rcpts[i].diagnostic = pr_slice_str(keep(t, &refusals[i]));
    }
    pr_free(commands);
    pr_free(refusals);
    return ok;
}

/* ---- reports ---- */

/* The envelope as this recipient gets it (Postfix: VERP_README). */
static struct mail_envelope envelope_for(struct transfer *t, struct pr_slice rcpt)
{
    struct mail_envelope e = t->envelope;
    struct pr_buf b = {0};
    size_t at = pr_slice_rfind(rcpt, '@');
    if (t->f->verp.len == 0 || at == SIZE_MAX)
        return e;
    struct pr_slice local = pr_slice_head(t->f->sender, pr_slice_rfind(t->f->sender, '@'));
    pr_buf_printf(&b, "%.*s%c%.*s%c%.*s%.*s", PR_SLICE_ARG(local), t->f->verp.ptr[0], (int)at, rcpt.ptr,
                  t->f->verp.ptr[1], PR_SLICE_ARG(pr_slice_from(rcpt, at + 1)),
                  PR_SLICE_ARG(pr_slice_from(t->f->sender, local.len)));
    struct pr_slice sender = cli_queue_mailbox(pr_slice_str(keep(t, &b)), t->origin, &t->arena);
    e.sender = is_mailbox(sender) ? sender : e.sender;
    return e;
}

static bool send_report(struct transfer *t, enum mail_dsn_kind kind, const struct mail_rcpt *const *rcpts, size_t n)
{
    struct pr_buf b = {0};
    char id[2 * MAIL_IMPORT_KEY_LEN];
    struct pr_slice content = pr_buf_slice(&t->f->content);
    size_t end = pr_slice_find_slice(content, PR_SLICE_LIT("\r\n\r\n"));
    const struct mail_envelope original = envelope_for(t, rcpts[0]->address);
    pr_buf_printf(&b, "report %u", (unsigned)kind);
    for (size_t i = 0; i < n; i++)
        pr_buf_len32(&b, rcpts[i]->address);
    const struct mail_import m = {.key = key_of(t, pr_buf_slice(&b)),
                                  .arrival = {cli_wall_ms()},
                                  .is = {[MAIL_IMPORT_SUBMITTED] = true,
                                         [MAIL_IMPORT_UNEXPANDED] = true,
                                         [MAIL_IMPORT_REQUIRETLS] = t->f->requiretls},
                                  .texts = {[MAIL_IMPORT_HOLD] = t->import.texts[MAIL_IMPORT_HOLD]}};
    pr_hex_write(m.key.ptr, m.key.len, id);
    const struct mail_dsn dsn = {.kind = kind,
                                 .reporting_mta = pr_slice_str(t->job->config->hostname),
                                 .queue_id = pr_slice_str(t->job->entry->id),
                                 .message_id = pr_slice(id, sizeof id),
                                 .original = &original,
                                 .rcpts = rcpts,
                                 .n_rcpts = n,
                                 .now = m.arrival,
                                 .header = pr_slice_head(content, end == SIZE_MAX ? end : end + 2),
                                 .content = content,
                                 .content_complete = true};
    const struct mail_envelope e = {.sender = PR_SLICE_LIT(""), .smtputf8 = pr_mail_dsn_needs_utf8(&dsn)};
    struct mail_rcpt to = {.address = original.sender, .notify = MAIL_NOTIFY_NEVER};
    pr_buf_clear(&b);
    pr_mail_dsn_format(&dsn, &b);
    bool ok = transact(t, mail_command(t, &e, &m), &to, 1, pr_buf_slice(&b));
    t->result->reports += to.status == MAIL_RCPT_PENDING;
    pr_buf_fini(&b);
    return ok;
}

/* A diagnostic that is an SMTP reply gives its code. */
static void split_reply(struct mail_rcpt *r)
{
    uint32_t code = 0;
    if (r->diagnostic.len > 4 && pr_parse_u32(pr_slice_head(r->diagnostic, 3), 599, &code) == 0) {
        r->code = (uint16_t)code;
        r->diagnostic = pr_slice_from(r->diagnostic, 4);
    }
}

/* Of those that are not pending. */
static bool report(struct transfer *t, enum mail_dsn_kind kind, struct mail_rcpt *rcpts, size_t n)
{
    const struct mail_rcpt **list = pr_calloc(n + 1, sizeof(const struct mail_rcpt *));
    bool ok = true;
    for (size_t i = 0; ok && i < n && t->envelope.sender.len > 0;) {
        size_t room = pr_mail_dsn_room(t->f->content.len);
        size_t taken = 0;
        for (; i < n && (taken == 0 || t->f->verp.len == 0); i++) {
            if (rcpts[i].status == MAIL_RCPT_PENDING || !pr_mail_dsn_wanted(&rcpts[i], kind))
                continue;
            if (!pr_mail_dsn_take(&room, &rcpts[i]) && taken > 0)
                break;
            split_reply(&rcpts[i]);
            list[taken++] = &rcpts[i];
        }
        ok = taken == 0 || send_report(t, kind, list, taken);
    }
    pr_free(list);
    return ok;
}

static bool is_open(const struct queue_file *f, uint64_t offset)
{
    for (size_t i = 0; i < f->n_rcpts; i++)
        if (f->rcpts[i].offset == offset)
            return !f->rcpts[i].done;
    return false;
}

/* A recipient that is logged but still open gets another attempt, and its report after that. */
static bool report_logged(struct transfer *t, enum mail_dsn_kind kind)
{
    struct mail_rcpt *rcpts = NULL;
    size_t n = 0;
    size_t cap = 0;
    struct queue_log_entry e;
    for (struct pr_slice log = pr_buf_slice(&t->job->log); cli_queue_log_next(&log, &e);) {
        if (e.kind != kind || is_open(t->f, e.offset))
            continue;
        e.rcpt.status = kind == MAIL_DSN_FAILURE ? MAIL_RCPT_FAILED : MAIL_RCPT_DELIVERED;
        PR_ARRAY_GROW(rcpts, n, cap, 4);
        rcpts[n++] = e.rcpt;
    }
    bool ok = report(t, kind, rcpts, n);
    pr_free(rcpts);
    return ok;
}

/* ---- the message ---- */

static struct mail_rcpt recipient_of(struct transfer *t, const struct queue_rcpt *q)
{
    struct mail_rcpt r = {
        .address = cli_queue_mailbox(q->address, t->origin, &t->arena), .orcpt = q->orcpt, .notify = q->notify};
    if (t->expired) {
        r.status = MAIL_RCPT_FAILED;
        r.enhanced = PR_SLICE_LIT("5.4.7");
        r.diagnostic = PR_SLICE_LIT("the administrator has expired this message");
    }
    return r;
}

/* The open ones among the recipients from `first` to before `end`. */
static bool send_part(struct transfer *t, size_t first, size_t end)
{
    const struct queue_rcpt *q = t->f->rcpts;
    struct mail_rcpt *rcpts = pr_calloc(end - first, sizeof *rcpts);
    struct mail_envelope e = envelope_for(t, q[first].original.len > 0 ? q[first].original : q[first].address);
    struct pr_buf part = {0};
    size_t n = 0;
    for (size_t i = first; i < end; i++)
        if (!q[i].done)
            rcpts[n++] = recipient_of(t, &q[i]);
    pr_buf_printf(&part, "recipients %zu", first);
    t->import.key = key_of(t, pr_slice_str(keep(t, &part)));
    bool ok =
        n == 0 || t->expired || transact(t, mail_command(t, &e, &t->import), rcpts, n, pr_buf_slice(&t->f->content));
    for (size_t i = 0; i < n; i++) {
        t->result->recipients += rcpts[i].status == MAIL_RCPT_PENDING;
        t->result->returned += rcpts[i].status != MAIL_RCPT_PENDING;
    }
    t->result->finished += end - first - n;
    ok = ok && report(t, MAIL_DSN_FAILURE, rcpts, n);
    pr_free(rcpts);
    return ok;
}

/* One copy replaces those of all recipients. */
static void redirect(struct queue_file *f)
{
    bool found = false;
    for (size_t i = 0; i < f->n_rcpts; i++) {
        f->rcpts[i].address = f->redirect;
        f->rcpts[i].done |= found;
        found |= !f->rcpts[i].done;
    }
    f->texts[MAIL_IMPORT_FILTER].len = 0;
}

/* Completes the header, as Postfix's cleanup would have. */
static bool complete(struct transfer *t)
{
    char anybody[] = "postmaster";
    char id[MAIL_IMPORT_KEY_LEN * 2];
    struct sendmail_message m;
    pr_hex_write(t->digest, sizeof id / 2, id);
    const struct sendmail_args args = {
        .sender = pr_arena_cstr(&t->arena, t->envelope.sender), .recipients = (char *[]){anybody}, .n_recipients = 1};
    const struct sendmail_origin o = {.hostname = pr_slice_str(t->job->config->hostname),
                                      .domain = pr_slice_str(t->origin),
                                      .full_name = t->f->full_name,
                                      .uid = t->job->st.st_uid,
                                      .now_ms = t->import.arrival.ms,
                                      .id = pr_slice(id, sizeof id)};
    if (cli_sendmail_make(&args, &o, pr_buf_slice(&t->f->content), &m, &t->result->why) != 0)
        return false;
    pr_buf_clear(&t->f->content);
    pr_buf_add(&t->f->content, pr_buf_slice(&m.content));
    cli_sendmail_message_fini(&m);
    return true;
}

/* Outside mail that a filter or a .forward has passed on also has a local client, but more than one Received field. */
static bool is_submitted(const struct transfer *t)
{
    const struct queue_file *f = t->f;
    struct pr_mail_header_scan header;
    struct in6_addr client;
    if (!f->cleaned || f->submitted || f->login.len > 0)
        return true;
    pr_mail_header_scan_init(&header);
    pr_mail_header_scan(&header, pr_buf_slice(&f->content));
    struct pr_slice address = f->texts[MAIL_IMPORT_ADDRESS];
    if (header.received > 1 || f->texts[MAIL_IMPORT_TENANT].len > 0) /* an exported file says so itself */
        return false;
    if (pr_slice_istarts(address, PR_SLICE_LIT("IPv6:")))
        address = pr_slice_from(address, strlen("IPv6:"));
    return address.len == 0 ? f->local
                            : pr_conf_parse_address(address, &client) && pr_config_trusted(t->job->config, &client);
}

/* Many set-ups apply virtual aliases only after the filter. The file does not say so, but then no address has changed.
 */
static bool awaits_aliases(const struct queue_file *f)
{
    for (size_t i = 0; i < f->n_rcpts; i++)
        if (!pr_slice_ieq(f->rcpts[i].address, f->rcpts[i].original))
            return false;
    return f->texts[MAIL_IMPORT_FILTER].len > 0;
}

static void describe(struct transfer *t)
{
    struct queue_file *f = t->f;
    struct mail_import *m = &t->import;
    const char *queue = t->job->entry->queue;
    bool is_new = !f->cleaned || strcmp(queue, "maildrop") == 0;
    if (is_new) /* postsuper -r discards both */
        f->redirect.len = f->texts[MAIL_IMPORT_FILTER].len = 0;
    if (f->redirect.len > 0)
        redirect(f);
    if (f->verp.len != 2 || f->sender.len == 0)
        f->verp.len = 0;
    *m = (struct mail_import){.arrival = {f->arrival_us / 1000},
                              .is = {[MAIL_IMPORT_WARNED] = f->warned,
                                     [MAIL_IMPORT_SUBMITTED] = is_submitted(t),
                                     [MAIL_IMPORT_UNEXPANDED] = is_new || awaits_aliases(f),
                                     [MAIL_IMPORT_NEW] = is_new,
                                     [MAIL_IMPORT_REQUIRETLS] = f->requiretls}};
    memcpy(m->texts, f->texts, sizeof m->texts);
    t->result->held = strcmp(queue, "hold") == 0;
    m->texts[MAIL_IMPORT_HOLD] = pr_slice_str(t->result->held ? "on hold in Postfix" : "");
    if (strcmp(queue, "deferred") == 0 && t->job->st.st_mtime > 0)
        m->retry.ms = (uint64_t)t->job->st.st_mtime * 1000;
    t->expired = (t->job->st.st_mode & (S_IRWXG | S_IRWXO)) == S_IXGRP;
    t->envelope = (struct mail_envelope){.sender = cli_queue_mailbox(f->sender, t->origin, &t->arena),
                                         .envid = f->envid,
                                         .ret = f->ret,
                                         .smtputf8 = f->smtputf8,
                                         .arrival = m->arrival};
    if (!f->cleaned && pr_mail_is_daemon(t->envelope.sender, pr_slice_str(t->origin)))
        t->envelope.sender = PR_SLICE_LIT("");
}

static bool check(struct transfer *t)
{
    struct pr_slice filter = t->f->texts[MAIL_IMPORT_FILTER];
    if (t->envelope.sender.len > 0 && !is_mailbox(t->envelope.sender))
        pr_buf_printf(&t->result->why, "the sender <%.*s> is not a valid address", PR_SLICE_ARG(t->envelope.sender));
    else if (filter.len > 0 && pr_config_filter(t->job->config, filter) == NULL)
        pr_buf_printf(&t->result->why,
                      "it has yet to pass the content filter %.*s: add a route filter:NAME with that next hop",
                      PR_SLICE_ARG(filter));
    return t->result->why.len == 0;
}

bool cli_transfer(struct transfer_job *job, struct transfer_result *ret)
{
    struct mail_rewrite_rules rules;
    pr_config_rewrite_rules(job->config, &rules);
    struct transfer t = {.job = job, .f = &job->file, .result = ret, .origin = rules.origin};
    make_digest(&t);
    describe(&t);
    bool ok = check(&t) && (t.f->cleaned || complete(&t));
    size_t step = t.f->verp.len > 0 ? 1 : MAIL_IMPORT_RCPTS;
    for (size_t i = 0; ok && i < t.f->n_rcpts; i += step)
        ok = send_part(&t, i, PR_MIN(i + step, t.f->n_rcpts));
    for (unsigned kind = 0; ok && kind < MAIL_DSN_KIND_NR; kind++)
        ok = kind == MAIL_DSN_DELAY || report_logged(&t, (enum mail_dsn_kind)kind);
    pr_arena_fini(&t.arena);
    return ok;
}
