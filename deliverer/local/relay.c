/* Passes the message on by SMTP or LMTP, as the daemons' user. A recipient is done only when the server has taken it.
 * Forwarded mail never counts as submitted: what may be signed has its signature already. */
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/mail/client/client.h"
#include "common/net/client/socket.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "deliverer/local/job.h"

enum { CONNECT_MS = 30 * 1000, REPLY_MS = 5 * 60 * 1000 };

struct relay {
    const struct pr_hostport *server;
    const char *name;
    bool lmtp, forwards, members;
    struct mail_group group;
};

/* Returns why recipients may be left without a result. */
static const char *talk(struct local_job *j, int fd, const struct relay *r, struct dlv_mail *mail)
{
    const struct dlv_client_options o = {.name = pr_slice_str(r->members ? PR_MEMBERS_HELO : j->host->config->hostname),
                                         .lmtp = r->lmtp,
                                         .greeting_ms = REPLY_MS,
                                         .command_ms = REPLY_MS,
                                         .data_ms = REPLY_MS,
                                         .block_ms = REPLY_MS,
                                         .dot_ms = REPLY_MS,
                                         .quit_ms = 1000};
    struct dlv_client *client = dlv_client_new(&o);
    struct pr_buf in = {0}, send = {0};
    struct dlv_client_out out = {.send = &send};
    const char *why = "";
    bool given = false, quits = false;
    for (struct dlv_client_event ev = {.type = DLV_EV_CONNECTED};; in.len = send.len = 0) {
        ev.now = pr_clock_now().mono;
        dlv_client_step(client, &ev, &out);
        int rc = pr_socket_send(fd, pr_buf_slice(&send), ev.now.ms + REPLY_MS, &why);
        if (dlv_client_closed(client))
            break;
        if (rc == 0 && !given && dlv_client_can_take(client)) {
            given = true;
            ev = (struct dlv_client_event){.type = DLV_EV_MAIL, .mail = mail};
        } else if (rc == 0 && given && !quits && dlv_client_idle(client)) {
            quits = true;
            ev = (struct dlv_client_event){.type = DLV_EV_QUIT};
        } else if (rc == 0 && pr_socket_receive(fd, &in, dlv_client_deadline(client).ms, &why) == 0) {
            ev = (struct dlv_client_event){.type = DLV_EV_BYTES, .bytes = pr_buf_slice(&in)};
        } else {
            ev = (struct dlv_client_event){.type = DLV_EV_ERROR, .bytes = pr_slice_str(why)};
        }
    }
    why = pr_arena_cstr(&j->arena, dlv_client_verdict(client)->text);
    dlv_client_free(client);
    pr_buf_fini(&in);
    pr_buf_fini(&send);
    return why;
}

/* Returns 0 or an errno. */
static int read_content(const struct agent_delivery *d, bool forwards, struct pr_buf *out)
{
    int fd = memfd_create("message", MFD_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = dlv_agent_write_message(d, forwards ? "D\r" : "\r", fd);
    if (error == 0)
        error = lseek(fd, 0, SEEK_SET) == 0 ? pr_file_read_fd(fd, INT32_MAX, out) : errno;
    (void)close(fd);
    return error;
}

static void say_result(struct local_job *j, const struct relay *r, const struct dlv_result *result, struct pr_buf *out)
{
    const char *status = result->outcome == MAIL_OUTCOME_DELIVERED ? "2.0.0"
                         : result->outcome == MAIL_OUTCOME_PERM    ? "5.0.0"
                                                                   : "4.3.0";
    if (result->enhanced.len > 0 && result->enhanced.ptr[0] == status[0])
        status = pr_arena_cstr(&j->arena, result->enhanced);
    dlv_agent_say(out, status, "%s %s: %.*s", status[0] == '2' ? "Forwarded to" : "Cannot forward to", r->name,
                  PR_SLICE_ARG(result->diagnostic));
}

/* The result is a reply for each recipient. */
static void send_mail(struct local_job *j, const void *data, struct pr_buf *out)
{
    const struct relay *r = data;
    const struct agent_delivery *d = &j->order.d;
    const struct pr_socket_address to = {r->server->unix_path, r->server->host, r->server->port, r->forwards};
    struct pr_buf content = {0};
    struct dlv_mail mail = {0};
    int fd, error = read_content(d, r->forwards, &content);
    const char *why = strerror(error);
    struct mail_envelope e = {.sender = d->sender,
                              .smtputf8 = !pr_is_ascii(d->sender),
                              .body = pr_is_ascii(pr_buf_slice(&content)) ? MAIL_BODY_7BIT : MAIL_BODY_8BITMIME,
                              .client_name = d->client_name,
                              .client_address = d->client_address,
                              .helo = d->helo,
                              .protocol = d->protocol,
                              .size_bytes = content.len};
    for (size_t i = 0; i < r->group.n_rcpts; i++)
        e.smtputf8 = e.smtputf8 || !pr_is_ascii(r->group.rcpts[i].address);
    dlv_mail_init(&mail, &e, &r->group, &j->arena);
    mail.complete = true;
    mail.content = pr_buf_slice(&content);
    mail.size_bytes = content.len;
    mail.ident = r->forwards ? d->queue_id : mail.ident;
    /* The content goes as it came; a server that cannot take it says so. */
    mail.facts = (struct dlv_facts){.known = true};
    if (error == 0 && pr_socket_connect(to, pr_clock_now().mono.ms + CONNECT_MS, &fd, &why) == 0) {
        why = talk(j, fd, r, &mail);
        (void)close(fd);
    }
    const struct dlv_result open = {.outcome = MAIL_OUTCOME_TEMP, .diagnostic = pr_slice_str(why)};
    for (size_t i = 0; i < r->group.n_rcpts; i++)
        say_result(j, r, mail.results[i].decided ? &mail.results[i] : &open, out);
    pr_buf_fini(&content);
}

static void send_all(struct local_job *j, struct relay r, const struct pr_slice *addresses, size_t n)
{
    const struct agent_delivery *d = &j->order.d;
    const char *orcpt =
        pr_arena_printf(&j->arena, "%s;%.*s", pr_is_ascii(d->original) ? "rfc822" : "utf-8", PR_SLICE_ARG(d->original));
    /* The deliverer reports the success. */
    unsigned notify = d->notify == MAIL_NOTIFY_SUCCESS ? MAIL_NOTIFY_NEVER : d->notify & ~(unsigned)MAIL_NOTIFY_SUCCESS;
    struct mail_rcpt rcpts[DLV_RCPTS_MAX];
    uint64_t steps[DLV_RCPTS_MAX];
    for (size_t next = 0; next < n;) {
        size_t taken = 0;
        for (; next < n && taken < DLV_RCPTS_MAX; next++) {
            steps[taken] = dlv_local_step(j, r.name, addresses[next]);
            if (steps[taken] != 0)
                rcpts[taken++] =
                    (struct mail_rcpt){.address = addresses[next], .orcpt = pr_slice_str(orcpt), .notify = notify};
        }
        if (taken == 0)
            return;
        r.group = (struct mail_group){.rcpts = rcpts, .n_rcpts = taken};
        struct pr_slice replies = dlv_local_run(j, &j->host->daemons, send_mail, &r, false);
        for (size_t i = 0; i < taken; i++) {
            struct pr_slice line = pr_slice_head(replies, pr_slice_find(replies, '\n') + 1);
            dlv_local_step_ended(j, steps[i], line);
            replies = pr_slice_from(replies, line.len);
        }
    }
}

void dlv_local_relay(struct local_job *j, const struct pr_conf_route *hop)
{
    send_all(j, (struct relay){.server = &hop->next_hop, .name = hop->text, .lmtp = pr_route_kind(hop)->final},
             &j->order.d.recipient, 1);
}

void dlv_local_forward(struct local_job *j)
{
    const struct pr_conf_listener *door = j->host->config->ingress.forward;
    if (door != NULL) {
        struct relay r = {.server = &door->address, .name = "the ingress", .forwards = true};
        send_all(j, r, j->forwards.of, j->forwards.n);
        r.members = true;
        send_all(j, r, j->members.of, j->members.n);
    } else if (j->forwards.n + j->members.n > 0) {
        dlv_local_say(j, "4.3.5", "Forwarding needs an entry of routes with via: local");
    }
}
