#include "deliverer/local/job.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "common/base/alloc.h"
#include "common/net/client/socket.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "common/sys/pass_fd.h"

enum { ORDER_MS = 30 * 1000 };

static int rank(struct pr_slice reply)
{
    return reply.len == 0 ? 0 : reply.ptr[0] == '2' ? 1 : reply.ptr[0] == '5' ? 2 : 3;
}

void dlv_local_note(struct local_job *j, struct pr_slice reply)
{
    if (rank(reply) <= rank(pr_buf_slice(&j->reply)))
        return;
    pr_buf_clear(&j->reply);
    pr_buf_add(&j->reply, reply);
    if (pr_slice_starts(reply, PR_SLICE_LIT("421"))) /* one user's command cannot close the connection for all */
        j->reply.ptr[1] = '5';
}

void dlv_local_say(struct local_job *j, const char *status, const char *fmt, ...)
{
    struct pr_buf words = {0}, reply = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&words, fmt, ap);
    va_end(ap);
    dlv_agent_say(&reply, status, "%s", pr_buf_cstr(&words));
    dlv_local_note(j, pr_buf_slice(&reply));
    pr_buf_fini(&words);
    pr_buf_fini(&reply);
}

char *dlv_local_tame(struct local_job *j, struct pr_slice text, const char *also)
{
    char *copy = pr_arena_cstr(&j->arena, text);
    for (char *p = copy; *p != '\0'; p++)
        if (!pr_is_alnum(*p) && (strchr("!@%-_=+:,./", *p) == NULL || strchr(also, *p) != NULL))
            *p = '_';
    return copy;
}

bool dlv_local_is_new(struct local_job *j)
{
    if (j->order.looped)
        dlv_local_say(j, "5.4.6", "Mail forwarding loop for %.*s", PR_SLICE_ARG(j->order.d.recipient));
    return !j->order.looped;
}

void dlv_local_transport(struct local_job *j, const char *hop)
{
    struct pr_conf_route r;
    if (!pr_conf_hop_read(hop, &j->arena, &r))
        dlv_local_say(j, "4.3.5", "%s is not a next hop", hop);
    else if (strcmp(r.text, "virtual:") == 0)
        dlv_local_virtual(j);
    else if (pr_route_kind(&r)->as_user)
        dlv_local_pipe(j, pr_slice_str(r.text));
    else if (pr_route_kind(&r)->refuses)
        dlv_local_note(j,
                       pr_slice_str(pr_arena_printf(&j->arena, "%d %s\r\n", r.target[0] == '5' ? 550 : 451, r.target)));
    else if (pr_route_kind(&r)->agent)
        dlv_local_say(j, "2.0.0", "Discarded");
    else if (!job_only_asks(j))
        dlv_local_relay(j, &r);
}

static struct pr_slice unquoted(struct local_job *j, struct pr_slice address)
{
    char *plain = pr_arena_alloc(&j->arena, address.len + 1);
    size_t n = 0;
    for (size_t i = 0; i < address.len; i++) {
        if (address.ptr[i] == '"')
            continue;
        i += address.ptr[i] == '\\' && i + 1 < address.len;
        plain[n++] = address.ptr[i];
    }
    return pr_slice(plain, n);
}

static void set_macros(struct local_job *j)
{
    const struct agent_delivery *d = &j->order.d;
    struct pr_slice *of = j->macros.of, to = unquoted(j, d->recipient);
    size_t at = pr_slice_rfind(to, '@');
    struct pr_slice local = pr_slice_head(to, at);
    size_t user = PR_MIN(local.len, (size_t)1);
    while (user < local.len && pr_slice_find(pr_slice_str(d->o->delimiters), local.ptr[user]) == SIZE_MAX)
        user++;
    of[PR_MACRO_USER] = pr_slice_head(local, user);
    of[PR_MACRO_DELIMITER] = pr_slice_head(pr_slice_from(local, user), 1);
    of[PR_MACRO_EXTENSION] = pr_slice_from(local, PR_MIN(user + 1, local.len));
    of[PR_MACRO_LOCAL] = of[PR_MACRO_MAILBOX] = local;
    of[PR_MACRO_DOMAIN] = at == SIZE_MAX ? pr_slice_str(d->o->hostname) : pr_slice_from(to, at + 1);
    of[PR_MACRO_RECIPIENT] = to;
    of[PR_MACRO_ORIGINAL] = unquoted(j, d->original);
    of[PR_MACRO_SENDER] = unquoted(j, d->sender);
    of[PR_MACRO_QUEUE_ID] = d->queue_id;
    of[PR_MACRO_SIZE] = pr_slice_str(pr_arena_printf(&j->arena, "%llu", (unsigned long long)d->size));
    of[PR_MACRO_CLIENT_ADDRESS] = d->client_address;
    of[PR_MACRO_CLIENT_HOSTNAME] = d->client_name;
    of[PR_MACRO_CLIENT_HELO] = d->helo;
    of[PR_MACRO_CLIENT_PROTOCOL] = d->protocol;
    j->local = pr_arena_lower(&j->arena, local);
    j->user = pr_arena_lower(&j->arena, of[PR_MACRO_USER]);
}

static bool receive(int fd, struct pr_buf *bytes, struct agent_order *ret)
{
    uint64_t deadline = pr_clock_now().mono.ms + ORDER_MS;
    const char *why;
    struct stat st;
    int content;
    /* Without its content an order would be taken for a question, and the answer for a delivery. */
    if (!pr_socket_wait(fd, POLLIN, deadline) || pr_fd_receive(fd, pr_buf_reserve(bytes, 1), 1, &content) != 1)
        return false;
    bytes->len = 1;
    while (bytes->len <= AGENT_ORDER_MAX && pr_socket_receive(fd, bytes, deadline, &why) == 0)
        continue;
    if (dlv_order_decode(pr_buf_slice(bytes), ret) != 0)
        return false;
    if (content < 0)
        return true;
    ret->d.content = content;
    if (fcntl(ret->d.content, F_GET_SEALS) < 0 || fstat(ret->d.content, &st) != 0) /* only a file in memory */
        return false;
    ret->d.size = (uint64_t)st.st_size;
    return true;
}

static void carry_out(struct local_job *j)
{
    bool unix_user = pr_slice_eq_str(j->order.hop, "local:");
    const char *domain = pr_arena_lower(&j->arena, j->macros.of[PR_MACRO_DOMAIN]);
    if (!job_only_asks(j) &&
        !dlv_local_take_turn(j, unix_user ? j->user : pr_arena_printf(&j->arena, "%s@%s", j->user, domain)))
        return;
    j->deadline_ms = pr_clock_now().mono.ms + j->conf->timeout_ms;
    if (!job_only_asks(j))
        dlv_local_progress_read(j);
    if (unix_user)
        dlv_local_user(j);
    else if (pr_slice_eq_str(j->order.hop, "virtual:"))
        dlv_local_virtual(j);
    else
        dlv_local_pipe(j, j->order.hop);
    dlv_local_say(j, "2.0.0", "Ok");
}

void dlv_local_serve(const struct local_host *host, int connection)
{
    const struct agent_options options = {.hostname = host->config->hostname,
                                          .delimiters = host->config->rewrite.recipient_delimiter};
    struct local_job j = {.host = host, .conf = &host->config->local};
    struct pr_buf bytes = {0};
    if (receive(connection, &bytes, &j.order)) {
        j.order.d.o = &options;
        set_macros(&j);
        carry_out(&j);
    } else {
        dlv_local_say(&j, "4.3.5", "postrider-local does not understand the deliverer: restart both");
    }
    bool heard = pr_file_write(connection, pr_buf_slice(&j.reply)) == 0;
    if (j.done.len > 0)
        dlv_local_progress_end(&j, heard);
    pr_buf_fini(&bytes);
    pr_buf_fini(&j.reply);
    pr_buf_fini(&j.done);
    pr_map_fini(&j.steps);
    pr_free(j.forwards.of);
    pr_free(j.members.of);
    pr_arena_fini(&j.arena);
}
