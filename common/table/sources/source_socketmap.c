/* source_socketmap.c - look-ups by the socketmap protocol (Postfix: socketmap_table(5); Sendmail has it too). The query is the name
 * of the map on the server. */
#include "common/net/client/socket.h"
#include "common/table/netstring.h"
#include "common/table/remote.h"

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    (void)ret;
    if (!pr_remote_has_ports(s, reterr_why))
        return PR_EPARSE;
    if (s->query != NULL && strchr(s->query, ' ') == NULL)
        return 0;
    pr_buf_str(reterr_why, "the query must be the name of a map on the server");
    return PR_EPARSE;
}

/* Appends the reply to `in`; PR_E* with the reason. */
static int talk(struct remote_link *l, struct pr_slice request, struct pr_buf *in, struct pr_slice *ret_reply, struct pr_buf *why)
{
    const int *fd = l->handle;
    const char *text = "";
    int rc = pr_socket_send(*fd, request, l->deadline_ms, &text) == 0 ? PR_EAGAIN : PR_EIO;
    while (rc == PR_EAGAIN) {
        rc = pr_socket_receive(*fd, in, l->deadline_ms, &text) == 0 ? 0 : PR_EIO;
        if (rc == 0)
            rc = pr_netstring_parse(pr_buf_slice(in), PR_TABLE_VALUE_MAX, ret_reply);
    }
    if (rc != 0)
        pr_buf_str(why, rc == PR_EPARSE ? "the reply is not a netstring, or too long" : text);
    return rc;
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch, struct pr_slice *ret_value)
{
    struct pr_buf text = {0}, request = {0}, in = {0}, why = {0};
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    struct pr_slice reply = {0}, data;
    enum pr_table_status status;
    pr_buf_printf(&text, "%s ", l->set->query);
    pr_buf_add(&text, ask->key);
    pr_netstring_add(pr_buf_slice(&text), &request);
    l->lost = talk(l, pr_buf_slice(&request), &in, &reply, &why) != 0;
    struct pr_slice word = pr_slice_cut(reply, ' ', &data);
    if (l->lost)
        status = pr_table_failed(scratch, ret_value, "%s", pr_buf_cstr(&why));
    else if (pr_slice_eq_str(word, "NOTFOUND"))
        status = PR_TABLE_NOT_FOUND;
    else if (!pr_slice_eq_str(word, "OK"))
        status = pr_table_failed(scratch, ret_value, "%.*s", PR_SLICE_ARG(pr_slice_head(reply, 200)));
    else
        status = pr_remote_value(&v, data) ? pr_remote_found(&v, ret_value) : pr_remote_too_many(&v, ret_value);
    pr_buf_fini(&text);
    pr_buf_fini(&request);
    pr_buf_fini(&in);
    pr_buf_fini(&why);
    return status;
}

static const struct remote_type type = {.prepare = prepare, .connect = pr_remote_socket_connect, .find = find,
                                        .disconnect = pr_remote_socket_disconnect};

const struct table_ops pr_table_socketmap_ops = {.folds = true, .remote = &type};
