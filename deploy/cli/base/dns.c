#include "deploy/cli/base/dns.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"

static void on_deadline(uv_timer_t *t) { pr_answers_give_up(t->data); }

static void on_fetched(void *loop) { uv_stop(loop); }

void cli_dns_init(struct cli_dns *d, const char *servers, uint64_t timeout_ms)
{
    const struct pr_resolver_options o = {.servers = &servers, .n_servers = servers[0] != '\0'};
    char *text = NULL;
    *d = (struct cli_dns){.failed = {.status = POLICY_FAILED, .why = "no answer in time"}};
    int rc = uv_loop_init(&d->loop);
    pr_assert(rc == 0);
    if (pr_resolver_new(&d->loop, &o, &d->resolver, &text) != 0) {
        d->resolver = NULL;
        d->failed.why = o.n_servers > 0 ? "not the address of a name server" : "the resolver cannot be set up";
    }
    pr_free(text);
    (void)uv_timer_init(&d->loop, &d->deadline);
    d->deadline.data = d->answers = pr_answers_new(d->resolver, SIZE_MAX);
    (void)uv_timer_start(&d->deadline, on_deadline, timeout_ms, 0);
}

void cli_dns_fini(struct cli_dns *d)
{
    pr_answers_free(d->answers);
    uv_close((uv_handle_t *)&d->deadline, NULL);
    if (d->resolver != NULL)
        pr_resolver_close(d->resolver, NULL, NULL);
    (void)uv_run(&d->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&d->loop);
}

const struct policy_answer *cli_dns_ask(void *dns, enum policy_type type, struct pr_slice name)
{
    struct cli_dns *d = dns;
    const struct policy_answer *a;
    name.len -= name.len > 0 && name.ptr[name.len - 1] == '.';
    while ((a = pr_answers_ask(d->answers, type, name)) == NULL) {
        pr_answers_fetch(d->answers, on_fetched, &d->loop);
        (void)uv_run(&d->loop, UV_RUN_DEFAULT);
    }
    return a->status == POLICY_FAILED && a->why == NULL ? &d->failed : a;
}

int cli_dns_txt(const char *servers, const char *name, uint64_t timeout_ms, struct pr_buf *out,
                const char **reterr_text)
{
    struct cli_dns d;
    int rc = 0;
    cli_dns_init(&d, servers, timeout_ms);
    const struct policy_answer *a = cli_dns_ask(&d, POLICY_TXT, pr_slice_str(name));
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
    cli_dns_fini(&d);
    return rc;
}
