#include "common/net/dns/blocking.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/sys/file.h"

enum { TICK_MS = 100, RESOLV_CONF_MAX = 65536 };

static void on_tick(uv_timer_t *t)
{
    struct pr_blocking_dns *d = t->data;
    if (uv_now(&d->loop) < d->deadline_ms && (d->stop == NULL || !*d->stop))
        return;
    (void)uv_timer_stop(t);
    pr_answers_give_up(d->answers);
}

static void on_fetched(void *loop) { uv_stop(loop); }

void pr_blocking_dns_init(struct pr_blocking_dns *d, const char *servers, uint64_t timeout_ms)
{
    const struct pr_resolver_options o = {.servers = &servers, .n_servers = servers[0] != '\0'};
    char *text = NULL;
    *d = (struct pr_blocking_dns){.failed = {.status = POLICY_FAILED, .why = "no answer in time"}};
    int rc = uv_loop_init(&d->loop);
    pr_assert(rc == 0);
    if (pr_resolver_new(&d->loop, &o, &d->resolver, &text) != 0) {
        d->resolver = NULL;
        d->failed.why = o.n_servers > 0 ? "not the address of a name server" : "the resolver cannot be set up";
    }
    pr_free(text);
    (void)uv_timer_init(&d->loop, &d->timer);
    d->timer.data = d;
    d->answers = pr_answers_new(d->resolver, SIZE_MAX);
    d->deadline_ms = uv_now(&d->loop) + timeout_ms;
    (void)uv_timer_start(&d->timer, on_tick, TICK_MS, TICK_MS);
}

void pr_blocking_dns_fini(struct pr_blocking_dns *d)
{
    pr_answers_free(d->answers);
    uv_close((uv_handle_t *)&d->timer, NULL);
    if (d->resolver != NULL)
        pr_resolver_close(d->resolver, NULL, NULL);
    (void)uv_run(&d->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&d->loop);
}

const struct policy_answer *pr_blocking_dns_ask(void *dns, enum policy_type type, struct pr_slice name)
{
    struct pr_blocking_dns *d = dns;
    const struct policy_answer *a;
    name.len -= name.len > 0 && name.ptr[name.len - 1] == '.';
    while ((a = pr_answers_ask(d->answers, type, name)) == NULL) {
        pr_answers_fetch(d->answers, on_fetched, &d->loop);
        (void)uv_run(&d->loop, UV_RUN_DEFAULT);
    }
    return a->status == POLICY_FAILED && a->why == NULL ? &d->failed : a;
}

void pr_blocking_dns_upstream(struct pr_buf *out)
{
    struct pr_buf text = {0};
    const size_t before = out->len;
    (void)!pr_file_read("/run/systemd/resolve/resolv.conf", RESOLV_CONF_MAX, &text);
    for (struct pr_slice rest = pr_buf_slice(&text), line; out->len == before && pr_text_line(&rest, &line);)
        if (pr_slice_eq_str(pr_slice_cut(line, ' ', &line), "nameserver"))
            pr_buf_add(out, line);
    (void)pr_buf_cstr(out);
    pr_buf_fini(&text);
}

int pr_blocking_dns_txt(const char *servers, const char *name, uint64_t timeout_ms, struct pr_buf *out,
                        const char **reterr_text)
{
    struct pr_blocking_dns d;
    int rc = 0;
    pr_blocking_dns_init(&d, servers, timeout_ms);
    const struct policy_answer *a = pr_blocking_dns_ask(&d, POLICY_TXT, pr_slice_str(name));
    *reterr_text = "";
    if (a->status == POLICY_FAILED) {
        *reterr_text = a->why;
        rc = PR_EUNAVAIL;
    } else if (a->n == 0) {
        *reterr_text = a->status == POLICY_NO_NAME ? "no such name" : "no such record";
        rc = PR_ENOTFOUND;
    } else if (a->n > 1) {
        *reterr_text = "several TXT records";
        rc = PR_ECONFLICT;
    } else {
        pr_buf_add(out, a->texts[0]);
    }
    pr_blocking_dns_fini(&d);
    return rc;
}
