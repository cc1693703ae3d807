/* cmd_events.c - events tail: prints events of all messages from now on. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/event_text.h"

enum { LOOK_EVERY_MS = 500 };

static void print_event(const struct cli *c, const json_t *e, struct pr_buf *out)
{
    if (c->output != CLI_TABLE) {
        cli_api_dump(e, true, out);
        return;
    }
    cli_format_time(cli_api_num(e, "at_ms"), out);
    pr_buf_printf(out, "  %s  %-10s ", cli_api_str(e, "id"), cli_event_word(e));
    cli_event_text(e, out);
    pr_buf_char(out, '\n');
}

int cli_cmd_events_tail(struct cli *c)
{
    struct api a = {0};
    struct pr_buf path = {0}, out = {0};
    uint64_t until = c->timeout_ms == 0 ? UINT64_MAX : cli_now_ms() + c->timeout_ms;
    /* Without --limit the default of 50 lines for lists does not apply. */
    uint64_t left = cli_has(c, CLI_LIMIT) && c->limit > 0 ? c->limit : UINT64_MAX;
    int code = cli_api_init(&a, c);
    pr_buf_str(&path, "/api/v2/events?after=");
    for (size_t fixed = path.len; code == CLI_OK && cli_now_ms() < until && left > 0;) {
        json_t *o = NULL;
        code = cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &o);
        const json_t *events = json_object_get(o, "events");
        a.missing = json_object_get(o, "missing_nodes") != NULL; /* so each outage is told once */
        if (cli_api_bool(o, "lost") && path.len > fixed)
            (void)fprintf(stderr, "some events were dropped: they came too fast, or a scheduler has restarted\n");
        for (size_t i = 0; i < json_array_size(events) && left > 0; i++, left--)
            print_event(c, json_array_get(events, i), &out);
        path.len = fixed;
        pr_buf_str(&path, cli_api_str(o, "next"));
        json_decref(o);
        if (code == CLI_OK && (code = cli_print(&out)) == CLI_OK)
            cli_sleep_ms(LOOK_EVERY_MS);
    }
    pr_buf_fini(&path);
    cli_api_fini(&a);
    return code;
}
