#include "deploy/cli/dns_txt.h"

#include <arpa/inet.h>
#include <string.h>

#include "common/base/alloc.h"

enum { TRY_MS = 3000 };

struct asking {
    cli_dns_take_fn take;
    void *data;
    bool done;
    enum pr_dns_status status;
    const char *why;
};

static void on_answer(void *data, uint64_t id, const struct pr_dns_answer *answer)
{
    struct asking *a = data;
    (void)id;
    a->done = true;
    a->status = answer->status;
    a->why = answer->status == PR_DNS_TEMP       ? answer->error
             : answer->status == PR_DNS_NXDOMAIN ? "no such name"
             : answer->status == PR_DNS_NODATA   ? "no such record"
                                                 : "";
    if (answer->status == PR_DNS_OK)
        a->take(a->data, answer);
}

static void on_late(uv_timer_t *t)
{
    ((struct asking *)t->data)->done = true;
    uv_stop(t->loop);
}

enum pr_dns_status cli_dns_ask(const char *servers, enum pr_dns_type type, const char *name, uint64_t timeout_ms, cli_dns_take_fn take,
                               void *data, const char **reterr_text)
{
    struct pr_resolver_options o = {.servers = &servers, .n_servers = servers != NULL, .timeout_ms = TRY_MS, .cache_entries = 1};
    struct asking a = {take, data, .status = PR_DNS_TEMP, .why = "no answer in time"};
    struct pr_slice asked = pr_slice_str(name);
    struct pr_resolver *r;
    char *text = NULL;
    uv_loop_t loop;
    uv_timer_t late = {0};
    *reterr_text = "the resolver cannot be set up";
    if (uv_loop_init(&loop) != 0)
        return PR_DNS_TEMP;
    if (pr_resolver_new(&loop, &o, &r, &text) == 0) {
        (void)uv_timer_init(&loop, &late);
        late.data = &a;
        (void)uv_timer_start(&late, on_late, timeout_ms, 0);
        asked.len -= asked.len > 0 && name[asked.len - 1] == '.';
        (void)pr_resolver_records(r, type, asked, on_answer, &a);
        while (!a.done)
            (void)uv_run(&loop, UV_RUN_ONCE);
        uv_close((uv_handle_t *)&late, NULL);
        pr_resolver_close(r, NULL, NULL);
        (void)uv_run(&loop, UV_RUN_DEFAULT);
        *reterr_text = a.why;
    } else if (servers != NULL) {
        *reterr_text = "not the address of a name server";
    }
    pr_free(text);
    (void)uv_loop_close(&loop);
    return a.status;
}

static int code_of(enum pr_dns_status status) { return status == PR_DNS_OK ? 0 : status == PR_DNS_TEMP ? PR_EUNAVAIL : PR_ENOTFOUND; }

struct texts {
    struct pr_buf *out;
    size_t n;
};

static void take_text(void *data, const struct pr_dns_answer *answer)
{
    struct texts *t = data;
    t->n = answer->n;
    pr_buf_add(t->out, answer->texts[0]);
}

int cli_dns_txt(const char *servers, const char *name, uint64_t timeout_ms, struct pr_buf *out,
                const char **reterr_text)
{
    struct texts t = {out, 0};
    int rc = code_of(cli_dns_ask(servers, PR_DNS_TXT, name, timeout_ms, take_text, &t, reterr_text));
    if (t.n > 1)
        *reterr_text = "several TXT records";
    return t.n > 1 ? PR_ECONFLICT : rc;
}

static void take_name(void *out, const struct pr_dns_answer *answer) { pr_buf_str(out, answer->mx[0].host); }

int cli_dns_name_of(const char *servers, const char *address, uint64_t timeout_ms, struct pr_buf *out,
                    const char **reterr_text)
{
    struct in6_addr a = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    struct pr_buf name = {0};
    *reterr_text = "no address";
    if (inet_pton(AF_INET, address, &a.s6_addr[12]) != 1 && inet_pton(AF_INET6, address, &a) != 1)
        return PR_EPARSE;
    pr_dns_reverse(&a, IN6_IS_ADDR_V4MAPPED(&a) ? PR_SLICE_LIT("in-addr.arpa") : PR_SLICE_LIT("ip6.arpa"), &name);
    int rc = code_of(cli_dns_ask(servers, PR_DNS_PTR, pr_buf_cstr(&name), timeout_ms, take_name, out, reterr_text));
    pr_buf_fini(&name);
    return rc;
}

static void take_addresses(void *out, const struct pr_dns_answer *answer)
{
    char text[INET6_ADDRSTRLEN];
    for (size_t i = 0; i < answer->n; i++) {
        const struct in6_addr *a = &answer->addrs[i];
        bool four = IN6_IS_ADDR_V4MAPPED(a);
        if (inet_ntop(four ? AF_INET : AF_INET6, &a->s6_addr[four ? 12 : 0], text, sizeof text) != NULL)
            pr_buf_printf(out, "%s%s", i == 0 ? "" : " ", text);
    }
}

int cli_dns_addresses_of(const char *servers, const char *name, const char *like, uint64_t timeout_ms,
                         struct pr_buf *out, const char **reterr_text)
{
    return code_of(cli_dns_ask(servers, strchr(like, ':') != NULL ? PR_DNS_AAAA : PR_DNS_A, name, timeout_ms, take_addresses, out, reterr_text));
}
