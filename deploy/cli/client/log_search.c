#include "deploy/cli/client/log_search.h"

#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/request.h"

enum { PAGES_PER_NOTE = 25 };

static void note_time(const char *before, uint64_t ms, const char *after)
{
    (void)fprintf(stderr, "%s %s UTC%s\n", before, cli_time(ms).text, after);
}

int cli_log_age(const struct cli *c, enum cli_option option, uint64_t *age_s)
{
    uint64_t ms;
    if (!cli_has(c, option))
        return CLI_OK;
    if (!cli_parse_duration(c->values[option], &ms))
        return cli_fail(CLI_USAGE, "--%s must be a time like 30m or 2h", cli_options[option].name);
    *age_s = ms >= cli_wall_ms() - 1000 ? cli_wall_ms() / 1000 : (ms + 999) / 1000;
    return CLI_OK;
}

int cli_log_filter(const struct cli *c, struct pr_buf *query)
{
    static const struct {
        enum cli_option option;
        const char *key;
    } asked[] = {{CLI_RECIPIENT, "recipient"},   {CLI_DOMAIN, "domain"},   {CLI_SENDER, "sender"},
                 {CLI_MESSAGE_ID, "message_id"}, {CLI_TENANT, "tenant"},   {CLI_CAMPAIGN, "campaign"},
                 {CLI_PROVIDER, "provider"},     {CLI_SOURCE, "source"},   {CLI_SENDING_DOMAIN, "sending_domain"},
                 {CLI_CLASS, "class"},           {CLI_FAILURE, "failure"}, {CLI_PATTERN, "pattern"},
                 {CLI_EVENT, "event"}};
    uint64_t until_s = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(asked); i++) {
        const char *value = c->values[asked[i].option];
        bool empty = value != NULL && value[0] == '\0';
        /* An empty variable in a script must not bring the events of all tenants. */
        if (empty && asked[i].option != CLI_SENDER)
            return cli_fail(CLI_USAGE, "--%s is empty: give it a value, or leave it out", cli_options[asked[i].option].name);
        cli_http_parameter(asked[i].key, empty ? "<>" : value, query);
    }
    PR_TRY(cli_log_age(c, CLI_UNTIL, &until_s));
    if (cli_has(c, CLI_UNTIL))
        pr_buf_printf(query, "&to=%llu", (unsigned long long)(cli_wall_ms() / 1000 - until_s + 1));
    return CLI_OK;
}

uint64_t cli_log_aged_ms(const json_t *answer) { return cli_api_num(answer, "whole_ms"); }

bool cli_log_expects_all(const struct cli *c)
{
    return cli_has(c, CLI_SINCE) || cli_has(c, CLI_UNTIL) || cli_has(c, CLI_CAMPAIGN);
}

int cli_log_fail_aged(uint64_t aged_ms)
{
    return cli_fail(CLI_PARTIAL,
                    "events before %s UTC may be missing: the log has dropped them (events.keep, events.size), was off, "
                    "or was restored",
                    cli_time(aged_ms).text);
}

void cli_note_missing_shards(const json_t *shards, const char *consequence)
{
    size_t i;
    json_t *shard;
    json_array_foreach(shards, i, shard)
        cli_note("shard %lld does not answer: %s", (long long)json_integer_value(shard), consequence);
}

struct cli_search cli_search_log(const struct api *a, const char *query, cli_search_fn on_event, void *data)
{
    struct cli_search s = {.on = false};
    struct pr_buf path = {0};
    struct api quiet = *a;
    size_t i;
    json_t *page, *e;
    pr_buf_printf(&path, "/api/v2/log/search?%s&cursor=", query);
    size_t fixed = path.len;
    quiet.quiet = true;
    for (unsigned pages = 1; !s.whole && cli_api_one(&quiet, "GET", pr_buf_cstr(&path), NULL, &page) == CLI_OK; pages++) {
        bool wanted = true;
        s.on = cli_api_bool(page, "on");
        s.behind = s.behind || cli_api_bool(page, "behind");
        const json_t *missing = json_object_get(page, "missing_shards");
        cli_note_missing_shards(s.lacks ? NULL : missing, "its events were not searched");
        s.lacks = s.lacks || missing != NULL;
        s.aged_ms = cli_log_aged_ms(page);
        s.since_ms = cli_api_num(page, "since_ms");
        s.searched_ms = cli_api_num(page, "searched_ms");
        json_array_foreach(json_object_get(page, "events"), i, e)
            wanted = wanted && on_event(data, e);
        s.whole = !wanted || cli_api_str(page, "next")[0] == '\0';
        path.len = fixed;
        pr_buf_str(&path, cli_api_str(page, "next"));
        json_decref(page);
        if (!s.whole && pages % PAGES_PER_NOTE == 0 && isatty(STDERR_FILENO))
            note_time("searched back to", s.searched_ms, " so far");
    }
    s.whole = s.whole && !s.behind;
    pr_buf_fini(&path);
    return s;
}

void cli_search_end(const struct cli_search *s, struct api *a)
{
    if (!s->on)
        return;
    a->missing = !s->whole; /* the log has what a lost node remembered */
    if (s->lacks)
        return;
    if (s->behind)
        (void)fprintf(stderr, "no node that answers is up to date, so the latest events may be missing: see `postrider cluster status`\n");
    else if (!s->whole)
        note_time("no node answers any more; the event log was searched only back to", s->searched_ms, "");
}
