/* source_socketmap.c - look-ups by the socketmap protocol (Postfix: socketmap_table(5); Sendmail has it too). The query is the name
 * of the map on the server. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/table/dial.h"
#include "common/table/netstring.h"

struct connection {
    int fd;
};

static int prepare(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why)
{
    (void)ret;
    for (size_t i = 0; i < s->n_servers; i++)
        if (s->servers[i].path == NULL && s->servers[i].port == 0) {
            pr_buf_printf(reterr_why, "%s: there is no port", s->servers[i].text);
            return PR_EPARSE;
        }
    if (s->query != NULL && strchr(s->query, ' ') == NULL)
        return 0;
    pr_buf_str(reterr_why, "the query must be the name of a map on the server");
    return PR_EPARSE;
}

static bool connect_socketmap(struct remote_link *l, struct pr_buf *reterr_why)
{
    struct connection c = {-1};
    if (pr_dial(&l->set->servers[l->server], 0, l->deadline_ms, &c.fd, reterr_why) != 0)
        return false;
    l->handle = pr_memdup(&c, sizeof c);
    return true;
}

static void disconnect(struct remote_link *l)
{
    const struct connection *c = l->handle;
    (void)close(c->fd);
    pr_free(l->handle);
}

/* Appends the reply to `in`; PR_E* with the reason. */
static int talk(struct remote_link *l, struct pr_slice request, struct pr_buf *in, struct pr_slice *ret_reply, struct pr_buf *why)
{
    const struct connection *c = l->handle;
    int rc = pr_dial_send(c->fd, request, l->deadline_ms, why) ? PR_EAGAIN : PR_EIO;
    while (rc == PR_EAGAIN) {
        rc = pr_dial_receive(c->fd, in, l->deadline_ms, why) ? 0 : PR_EIO;
        if (rc == 0)
            rc = pr_netstring_parse(pr_buf_slice(in), PR_TABLE_VALUE_MAX, ret_reply);
    }
    if (rc == PR_EPARSE)
        pr_buf_str(why, "the reply is no netstring, or too long");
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

static const struct remote_type type = {.prepare = prepare, .connect = connect_socketmap, .find = find, .disconnect = disconnect};

const struct table_ops pr_table_socketmap_ops = {.folds = true, .remote = &type};
