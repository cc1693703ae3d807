#include "deploy/cli/trial/bench_follow.h"

#include <poll.h>

#include "common/base/json.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/trial/bench.h"

enum { LOOK_MS = 100, ANSWER_MS = 5000, EMPTY_LOOKS = 3 };

int cli_bench_follow_begin(const struct bench_follow *f, uint64_t messages)
{
    struct pr_buf body = {0};
    unsigned status;
    pr_json(&body, J_OPEN_OBJECT(NULL));
    pr_json_printf(&body, "run", "%llx", (unsigned long long)f->run);
    pr_json(&body, J_UINT("messages", messages), J_CLOSE_OBJECT);
    json_decref(cli_api_peek(f->sink, NULL, "POST", "/api/v1/tally", pr_buf_slice(&body), &status));
    pr_buf_fini(&body);
    return status == 200 ? CLI_OK
                         : cli_fail(CLI_UNAVAILABLE, "the sandbox's sink does not answer at %s", f->sink->unix_path);
}

bool cli_bench_follow_look(struct bench_follow *f)
{
    struct pr_buf path = {0};
    unsigned status;
    pr_buf_printf(&path, "/api/v1/tally/%llx", (unsigned long long)f->run);
    json_t *o = cli_api_peek(f->sink, NULL, "GET", pr_buf_cstr(&path), (struct pr_slice){NULL, 0}, &status);
    f->known = status == 200;
    if (f->known)
        f->count = (struct tally_count){cli_api_num(o, "messages"), cli_api_num(o, "arrived"), cli_api_num(o, "again"),
                                        cli_api_num(o, "returned"), cli_api_num(o, "last_ms")};
    json_decref(o);
    pr_buf_fini(&path);
    return f->known;
}

/* True if all nodes and shards answer, and none has mail for the domain. */
static bool has_no_mail(const struct bench_follow *f, const char *domain)
{
    struct api a = {.config = f->api->config, .timeout_ms = ANSWER_MS, .quiet = true};
    struct pr_buf path = {0};
    json_t *o = NULL;
    pr_buf_str(&path, "/api/v2/messages?limit=1");
    cli_http_parameter("domain", domain, &path);
    bool empty = cli_api_pages(&a, pr_buf_cstr(&path), "messages", 1, &o) == CLI_OK && a.missing == 0 &&
                 json_array_size(json_object_get(o, "messages")) == 0;
    json_decref(o);
    pr_buf_fini(&path);
    return empty;
}

/* Also checks the senders' domain, which gets the reports. */
static bool queue_is_empty(const struct bench_follow *f)
{
    return has_no_mail(f, f->domain) && has_no_mail(f, TALLY_DOMAIN);
}

void cli_bench_follow_end(struct bench_follow *f)
{
    uint64_t moved_ms = cli_now_ms();
    unsigned looks = 0;
    for (;;) {
        uint64_t before = f->count.arrived + f->count.again + f->count.returned;
        if (!cli_bench_follow_look(f))
            return;
        uint64_t now = cli_now_ms();
        f->tick(f->data, &f->count);
        if (f->count.arrived + f->count.again + f->count.returned != before)
            moved_ms = now;
        /* While something is queued, further copies may arrive. During an election no node reports the shard's mail, so
         * check several times before counting messages as lost. */
        looks = queue_is_empty(f) ? looks + 1 : 0;
        bool all = f->count.arrived + f->count.returned >= f->taken;
        f->settled = looks >= (all ? 1 : EMPTY_LOOKS) && cli_bench_follow_look(f);
        struct pollfd p = {.fd = f->stop_fd, .events = POLLIN};
        if (f->settled || now >= f->deadline_ms || now - moved_ms >= BENCH_STALL_MS || poll(&p, 1, LOOK_MS) > 0)
            return;
    }
}
