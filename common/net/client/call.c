#include "common/net/client/call.h"

#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"

static size_t body_max(const struct http_parser *p) { return p->body_max != 0 ? p->body_max : HTTP_BODY_MAX; }

/* "HTTP/1.1 200 OK" */
static int parse_status(struct pr_slice line, unsigned *ret)
{
    uint32_t status;
    if (line.len < 12 || !pr_slice_starts(line, PR_SLICE_LIT("HTTP/1.")) || line.ptr[8] != ' ' ||
        (line.len > 12 && line.ptr[12] != ' ') || pr_parse_u32(pr_slice(line.ptr + 9, 3), 999, &status) != PR_OK)
        return PR_EPARSE;
    *ret = status;
    return PR_OK;
}

void pr_http_answer_shards(struct pr_slice value, struct http_answer *r)
{
    struct pr_slice of, mask = pr_slice_cut(pr_slice_trim(value), '/', &of);
    uint32_t n;
    if (pr_bits_parse(mask, &r->shards) == PR_OK && pr_parse_u32(of, PR_BITS_MAX, &n) == PR_OK)
        r->n_shards = n;
}

static int parse_head(struct http_parser *p, struct pr_slice head)
{
    struct pr_slice line = pr_slice_trim(pr_slice_cut(head, '\n', &head));
    if (line.len > 0 && line.ptr[line.len - 1] == '\r')
        line.len--;
    int rc = parse_status(line, &p->answer.status);
    while (rc == PR_OK && head.len > 0) {
        line = pr_slice_cut(head, '\n', &head);
        if (line.len > 0 && line.ptr[line.len - 1] == '\r')
            line.len--;
        struct pr_slice value, name = pr_slice_cut(line, ':', &value);
        if (pr_slice_ieq_str(name, "postrider-shards") || pr_slice_ieq_str(name, "postrider-leads"))
            pr_http_answer_shards(value, &p->answer);
        if (pr_slice_ieq_str(name, "retry-after"))
            (void)!pr_parse_u32(pr_slice_trim(value), UINT32_MAX, &p->answer.retry_after_s);
        if (pr_slice_ieq_str(name, "content-type"))
            (void)snprintf(p->answer.type, sizeof p->answer.type, "%.*s", PR_SLICE_ARG(pr_slice_trim(value)));
        if (pr_slice_ieq_str(name, PR_HTTP_UNCONFIRMED))
            (void)snprintf(p->answer.unconfirmed, sizeof p->answer.unconfirmed, "%.*s",
                           PR_SLICE_ARG(pr_slice_trim(value)));
        if (pr_slice_ieq_str(name, "transfer-encoding"))
            rc = PR_EVERSION; /* our server never sends such an answer */
        if (pr_slice_ieq_str(name, "content-length")) {
            if (p->has_length || pr_parse_u64(pr_slice_trim(value), UINT64_MAX, &p->length) != PR_OK)
                rc = PR_EPARSE;
            else if (p->length > body_max(p) && !p->no_body)
                rc = PR_ETOOBIG;
            p->has_length = true;
        }
    }
    if (p->no_body || p->answer.status == 204 || p->answer.status == 304) {
        p->has_length = true;
        p->length = 0;
    }
    return rc;
}

/* Collects the header of the answer; *in is then what follows it. */
static int take_head(struct http_parser *p, struct pr_slice *in)
{
    size_t before = p->head.len;
    pr_buf_add(&p->head, *in);
    size_t from = before < 3 ? 0 : before - 3;
    size_t at = pr_slice_find_slice(pr_slice_from(pr_buf_slice(&p->head), from), PR_SLICE_LIT("\r\n\r\n"));
    if (at == SIZE_MAX) {
        *in = pr_slice_from(*in, in->len);
        return p->head.len > HTTP_HEAD_MAX ? PR_ETOOBIG : PR_OK;
    }
    size_t end = from + at + 4;
    *in = pr_slice_from(*in, end - before);
    p->head_done = true;
    return end > HTTP_HEAD_MAX ? PR_ETOOBIG : parse_head(p, pr_slice(p->head.ptr, end - 2));
}

int pr_http_answer_parse(struct http_parser *p, struct pr_slice in)
{
    if (!p->head_done) {
        int rc = take_head(p, &in);
        if (rc != PR_OK || !p->head_done)
            return rc;
    }
    struct pr_buf *body = &p->answer.body;
    if (p->has_length)
        in = pr_slice_head(in, (size_t)(p->length - body->len));
    pr_buf_add(body, in);
    p->done = p->has_length && body->len == p->length;
    return body->len > body_max(p) ? PR_ETOOBIG : PR_OK;
}

int pr_http_answer_parse_end(struct http_parser *p)
{
    if (!p->head_done || (p->has_length && !p->done))
        return PR_ECLOSED;
    p->done = true;
    return PR_OK;
}

bool pr_http_method_has_body(struct pr_slice method)
{
    return pr_slice_eq_str(method, "POST") || pr_slice_eq_str(method, "PUT") || pr_slice_eq_str(method, "PATCH");
}

bool pr_http_method_changes(struct pr_slice method) { return pr_http_method_has_body(method) || pr_slice_eq_str(method, "DELETE"); }

static void write_request(const struct pr_http_call *c, struct pr_buf *out)
{
    pr_buf_printf(out, "%.*s %.*s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n%.*s", PR_SLICE_ARG(c->method),
                  PR_SLICE_ARG(c->target), PR_SLICE_ARG(c->headers));
    if (c->body.len > 0 || pr_http_method_has_body(c->method))
        pr_buf_printf(out, "Content-Type: application/json\r\nContent-Length: %zu\r\n", c->body.len);
    pr_buf_str(out, "\r\n");
    pr_buf_add(out, c->body);
}

int pr_http_call(const struct pr_http_call *c, struct http_answer *ret, const char **reterr_text)
{
    struct http_parser p = {.body_max = c->body_max, .no_body = pr_slice_eq_str(c->method, "HEAD")};
    struct pr_buf bytes = {0};
    uint64_t connect_by_ms = c->connect_ms == 0 ? c->deadline_ms : PR_MIN(c->deadline_ms, pr_clock_now().mono.ms + c->connect_ms);
    int fd;
    *reterr_text = "";
    PR_TRY(pr_socket_connect(c->to, connect_by_ms, &fd, reterr_text));
    write_request(c, &bytes);
    struct admin_session *tls = NULL;
    int rc = c->tls.on && c->to.path == NULL ? pr_admin_tls_connect(&c->tls, c->to.host, fd, c->deadline_ms, &tls, reterr_text) : PR_OK;
    if (rc == PR_OK)
        rc = tls != NULL ? pr_admin_tls_send(tls, pr_buf_slice(&bytes), reterr_text)
                         : pr_socket_send(fd, pr_buf_slice(&bytes), c->deadline_ms, reterr_text);
    while (rc == PR_OK && !p.done) {
        pr_buf_clear(&bytes);
        rc = tls != NULL ? pr_admin_tls_receive(tls, &bytes, reterr_text) : pr_socket_receive(fd, &bytes, c->deadline_ms, reterr_text);
        if (rc == PR_OK)
            rc = pr_http_answer_parse(&p, pr_buf_slice(&bytes));
        else if (rc == PR_ECLOSED)
            rc = pr_http_answer_parse_end(&p);
    }
    pr_admin_tls_free(tls);
    (void)close(fd);
    pr_buf_fini(&bytes);
    pr_buf_fini(&p.head);
    if (rc == PR_OK)
        *ret = p.answer;
    else
        pr_buf_fini(&p.answer.body);
    return rc;
}
