/* source_saslauthd.c - checks logins by saslauthd, which asks PAM, IMAP servers and others (Cyrus SASL). One connection per question.
 *
 * The question is four texts, each behind its length in two octets: login, password, service, realm. The answer is one such text, OK or
 * NO. As the SASL library does it, what follows the @ in a login is sent as the realm. */
#include "common/net/client/socket.h"
#include "common/table/remote.h"

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    (void)ret;
    for (size_t i = 0; i < s->n_servers; i++)
        if (s->servers[i].path == NULL) {
            pr_buf_str(reterr_why, "saslauthd has a unix socket: write unix:/run/saslauthd/mux");
            return PR_EPARSE;
        }
    return 0;
}

static void add_text(struct pr_buf *out, struct pr_slice s)
{
    s = pr_slice_head(s, UINT16_MAX);
    pr_buf_be16(out, (uint16_t)s.len);
    pr_buf_add(out, s);
}

/* False: there is more to come. */
static bool is_whole(struct pr_slice in, struct pr_slice *ret_text)
{
    uint16_t len;
    return pr_get_be16(&in, &len) == 0 && pr_get_bytes(&in, len, ret_text) == 0;
}

static void add_question(const struct remote_settings *s, const struct table_ask *ask, struct pr_buf *out)
{
    size_t at = pr_slice_rfind(ask->key, '@');
    (void)pr_buf_reserve(out, ask->key.len + ask->secret.len + 512);
    add_text(out, pr_slice_head(ask->key, at));
    add_text(out, ask->secret);
    add_text(out, s->query == NULL ? PR_SLICE_LIT("smtp") : pr_slice_head(pr_slice_str(s->query), 255));
    add_text(out, at == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(ask->key, at + 1));
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    const int *fd = l->handle;
    const char *text = "";
    struct pr_buf question = {0}, in = {0};
    struct pr_slice answer = {0};
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    add_question(l->set, ask, &question);
    bool ok = pr_socket_send(*fd, pr_buf_slice(&question), l->deadline_ms, &text) == 0;
    while (ok && !is_whole(pr_buf_slice(&in), &answer))
        ok = pr_socket_receive(*fd, &in, l->deadline_ms, &text) == 0;
    l->lost = !ok;
    if (!ok)
        status = pr_table_failed(scratch, ret_value, "%s", text);
    else if (pr_slice_starts(answer, PR_SLICE_LIT("OK"))) {
        pr_buf_clear(scratch);
        pr_buf_add(scratch, ask->key);
        *ret_value = pr_buf_slice(scratch);
        status = PR_TABLE_FOUND;
    }
    if (ok)
        pr_remote_socket_disconnect(l); /* the server has closed it */
    pr_buf_wipe(&question);
    pr_buf_fini(&in);
    return status;
}

static const struct remote_type type = {.prepare = prepare, .connect = pr_remote_socket_connect, .find = find,
                                        .disconnect = pr_remote_socket_disconnect};

const struct table_ops pr_table_saslauthd_ops = {.logins = true, .remote = &type};
