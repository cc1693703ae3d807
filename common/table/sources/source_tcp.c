/* source_tcp.c - look-ups by Postfix's tcp_table(5): "get KEY" is answered by 200 and the value, 500 (not found) or
 * 400. */
#include "common/base/hex.h"
#include "common/net/client/socket.h"
#include "common/table/remote.h"

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    (void)ret;
    return pr_remote_has_ports(s, reterr_why) ? 0 : PR_EPARSE;
}

static void add_request(struct pr_slice key, struct pr_buf *out)
{
    pr_buf_str(out, "get ");
    for (size_t i = 0; i < key.len; i++) {
        unsigned char c = (unsigned char)key.ptr[i];
        pr_buf_printf(out, c <= ' ' || c > '~' || c == '%' ? "%%%02X" : "%c", c);
    }
    pr_buf_char(out, '\n');
}

static bool decode(struct pr_slice text, struct pr_buf *out)
{
    for (size_t at; (at = pr_slice_find(text, '%')) != SIZE_MAX; text = pr_slice_from(text, at + 3)) {
        char c;
        if (!pr_hex_unescape('%', pr_slice_from(text, at), &c))
            return false;
        pr_buf_add(out, pr_slice_head(text, at));
        pr_buf_char(out, c);
    }
    pr_buf_add(out, text);
    return true;
}

/* Returns NULL with the reply in `in`, without its line end; or why the connection is of no more use. */
static const char *talk(struct remote_link *l, struct pr_slice request, struct pr_buf *in)
{
    const int *fd = l->handle;
    const char *why = "";
    size_t end;
    if (pr_socket_send(*fd, request, l->deadline_ms, &why) != 0)
        return why;
    while ((end = pr_slice_find(pr_buf_slice(in), '\n')) == SIZE_MAX) {
        if (in->len > PR_TABLE_VALUE_MAX)
            return "the reply is too long";
        if (pr_socket_receive(*fd, in, l->deadline_ms, &why) != 0)
            return why;
    }
    if (end + 1 < in->len)
        return "the reply has more than one line";
    in->len = end - (end > 0 && in->ptr[end - 1] == '\r');
    return NULL;
}

static enum pr_table_status find(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch,
                                 struct pr_slice *ret_value)
{
    struct pr_buf request = {0}, in = {0}, value = {0};
    struct remote_values v = {.set = l->set, .key = ask->key, .out = scratch};
    enum pr_table_status status;
    add_request(ask->key, &request);
    const char *why = talk(l, pr_buf_slice(&request), &in);
    struct pr_slice text, code = pr_slice_cut(pr_buf_slice(&in), ' ', &text);
    l->lost = why != NULL;
    if (why != NULL)
        status = pr_table_failed(scratch, ret_value, "%s", why);
    else if (code.len == 3 && code.ptr[0] == '5')
        status = PR_TABLE_NOT_FOUND;
    else if (code.len != 3 || code.ptr[0] != '2')
        status = pr_table_failed(scratch, ret_value, "the server answers \"%.200s\"", pr_buf_cstr(&in));
    else if (!decode(pr_slice_trim(text), &value))
        status = pr_table_failed(scratch, ret_value, "the value has a %% without two hexadecimal digits");
    else
        status = pr_remote_value(&v, pr_buf_slice(&value)) ? pr_remote_found(&v, ret_value)
                                                           : pr_remote_too_many(&v, ret_value);
    pr_buf_fini(&request);
    pr_buf_fini(&in);
    pr_buf_fini(&value);
    return status;
}

static const struct remote_type type = {
    .prepare = prepare, .connect = pr_remote_socket_connect, .find = find, .disconnect = pr_remote_socket_disconnect};

/* The key keeps its case, which an SRS server needs. */
const struct table_ops pr_table_tcp_ops = {.remote = &type};
