#include "deploy/cli/client/pace.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/request.h"

static const char *bound_text(const json_t *o)
{
    static const char *const texts[][2] = {
        {"none", ""},
        {"suspended", "suspension"},
        {"backoff", "back-off"},
        {"connections", "connection ceiling"},
        {"rate", "rate limit"},
        {"learning", "ramp-up"},
        {"learned_connections", "learned connection limit"},
        {"learned_network", "learned limit for all sources"},
        {"learned_rate", "learned rate limit"},
    };
    const char *bound = cli_api_str(o, "bound");
    for (size_t i = 0; i < PR_ARRAY_LEN(texts); i++)
        if (strcmp(bound, texts[i][0]) == 0)
            return texts[i][1];
    return bound;
}

static const char *name_of(const json_t *source)
{
    const char *name = cli_api_str(source, "source");
    return name[0] == '\0' ? "(default)" : name;
}

static void put_evidence(const json_t *e, struct pr_buf *out)
{
    uint64_t now = cli_wall_ms();
    if (e != NULL)
        pr_buf_printf(out, " (%s ago: %s; next probe in %s)",
                      cli_duration(now - PR_MIN(now, cli_api_num(e, "at_ms"))).text, cli_api_str(e, "text"),
                      cli_duration(PR_MAX(now, cli_api_num(e, "next_probe_ms")) - now).text);
}

/* "7 connections (5s ago: 421 too many connections; next probe in 3s), 600 messages/h (...)" */
static void put_learned(const json_t *source, struct pr_buf *out)
{
    static const char *const kinds[][3] = {{"connections", "connection", ""},
                                           {"network_connections", "connection", " from all sources"},
                                           {"messages_per_connection", "message", " per connection"},
                                           {"per_hour", "message", "/h"}};
    size_t start = out->len;
    for (size_t i = 0; i < PR_ARRAY_LEN(kinds); i++) {
        uint64_t n = cli_api_num(json_object_get(source, "learned"), kinds[i][0]);
        if (n > 0)
            pr_buf_printf(out, "%s%" PRIu64 " %s%s%s", out->len > start ? ", " : "", n, kinds[i][1], n == 1 ? "" : "s",
                          kinds[i][2]);
        put_evidence(json_object_get(json_object_get(source, "evidence_by_limit"), kinds[i][0]), out);
    }
    const json_t *groups = json_object_get(source, "group_rates"), *g;
    for (size_t i = 0; (g = json_array_get(groups, i)) != NULL; i++) {
        pr_buf_printf(out, "%s%" PRIu64 " messages/h for %s", out->len > start ? ", " : "", cli_api_num(g, "per_hour"),
                      cli_api_str(g, "group"));
        put_evidence(g, out);
    }
}

void cli_pace_facts(const json_t *d, size_t sources, void (*say)(void *data, const char *what, const char *value),
                    void *data)
{
    struct pr_buf text = {0};
    size_t i, n = 0;
    json_t *s;
    if (cli_api_num(d, "done_in_ms") > 0) {
        pr_buf_printf(&text, "%" PRIu64 " messages/h", cli_api_num(d, "per_hour"));
        say(data, "throughput", pr_buf_cstr(&text));
    }
    if (bound_text(d)[0] != '\0')
        say(data, "bottleneck", bound_text(d));
    json_array_foreach (json_object_get(d, "sources"), i, s) {
        if (json_object_size(json_object_get(s, "learned")) == 0 || ++n > sources)
            continue;
        pr_buf_clear(&text);
        pr_buf_printf(&text, "%s: ", name_of(s));
        put_learned(s, &text);
        say(data, "learned", pr_buf_cstr(&text));
    }
    if (sources > 0 && n > sources)
        say(data, "learned", "`postrider dest show` lists more sources");
    pr_buf_fini(&text);
}

void cli_pace_table(const json_t *d, size_t sources, struct pr_buf *out)
{
    static const char *const headers[] = {"SOURCE", ">CONNS", ">MSGS/H", "BOTTLENECK", "LEARNED", NULL};
    const json_t *list = json_object_get(d, "sources");
    size_t n = json_array_size(list), shown = sources == 0 ? n : PR_MIN(n, sources);
    struct cli_table t;
    if (n == 0)
        return;
    cli_table_init(&t, headers, true);
    for (size_t i = 0; i < shown; i++) {
        const json_t *s = json_array_get(list, i);
        struct pr_buf learned = {0};
        put_learned(s, &learned);
        cli_table_row(&t);
        cli_table_cell(&t, "%s", name_of(s));
        cli_table_cell(&t, "%" PRIu64 "/%" PRIu64, cli_api_num(s, "connections"), cli_api_num(s, "window"));
        cli_table_cell(&t, "%" PRIu64, cli_api_num(s, "per_hour"));
        cli_table_cell(&t, "%s", bound_text(s));
        cli_table_cell(&t, "%s", pr_buf_cstr(&learned));
        pr_buf_fini(&learned);
    }
    pr_buf_char(out, '\n');
    cli_table_end(&t, out);
    if (shown < n)
        pr_buf_printf(out, "%zu of %zu sources shown (--limit 0: all)\n", shown, n);
}

uint64_t cli_api_destination_ready(const json_t *d) { return cli_api_num(d, "ready") + cli_api_num(d, "suspended"); }

uint64_t cli_api_destination_inflight(const json_t *d) { return cli_api_num(d, "inflight") + cli_api_num(d, "held"); }

uint64_t cli_api_destination_limit(const json_t *d)
{
    return cli_api_num(d, cli_api_num(d, "limit") > 0 ? "limit" : "allowed");
}

const char *cli_api_destination_state(const json_t *d)
{
    if (json_object_get(d, "mx_unknown") != NULL && strcmp(cli_api_str(d, "state"), "normal") == 0)
        return "unknown";
    bool by_itself =
        strcmp(cli_api_str(d, "state"), "suspended") == 0 && !json_is_object(json_object_get(d, "suspension"));
    return by_itself ? "backing off" : cli_api_str(d, "state");
}
