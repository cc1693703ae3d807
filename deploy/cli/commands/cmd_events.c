/* cmd_events.c - events tail: prints events of all messages from now on. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/event_text.h"

enum { LOOK_EVERY_MS = 500 };

/* Each node is followed separately, because each has its own position in its own history. */
struct tail {
    const struct cli *c;
    struct api api;
    char **after; /* position of each node; owned */
    bool *silent; /* per node: its last call failed */
    uint64_t shown;
};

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

static int cmd_events_look(struct tail *t, size_t node)
{
    const struct cli_node *to = &t->api.nodes.items[node];
    struct pr_buf path = {0}, out = {0};
    json_t *o = NULL, *e;
    size_t i;
    pr_buf_str(&path, "/api/v1/events");
    if (t->after[node] != NULL)
        pr_buf_printf(&path, "?after=%s", t->after[node]);
    t->api.quiet = t->silent[node]; /* print a failure once, not twice a second */
    int code = cli_api_ask(&t->api, to, "GET", pr_buf_cstr(&path), NULL, &o);
    if (code != CLI_OK && !t->silent[node] && t->api.nodes.n > 1)
        cli_note("node %s is missing: what happens there is not shown until it is back", to->name);
    t->silent[node] = code != CLI_OK;
    if (code == CLI_OK) {
        if (cli_api_bool(o, "lost") && t->after[node] != NULL)
            (void)fprintf(stderr, "some events are missing: they came too fast, or the process restarted\n");
        json_array_foreach(json_object_get(o, "events"), i, e) {
            if (t->c->limit != 0 && t->shown >= t->c->limit)
                break;
            print_event(t->c, e, &out);
            t->shown++;
        }
        pr_free(t->after[node]);
        t->after[node] = pr_strdup(cli_api_str(o, "next"));
        code = cli_print(&out);
    }
    json_decref(o);
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_events_tail(struct cli *c)
{
    struct tail t = {.c = c};
    uint64_t until = c->timeout_ms == 0 ? UINT64_MAX : cli_now_ms() + c->timeout_ms;
    /* Without --limit the default of 50 lines for lists does not apply. */
    if (!cli_has(c, CLI_LIMIT))
        c->limit = 0;
    int code = cli_api_init(&t.api, c);
    size_t n = code == CLI_OK ? cli_api_nodes(&t.api)->n : 0;
    t.after = pr_calloc(n + 1, sizeof *t.after);
    t.silent = pr_calloc(n + 1, sizeof *t.silent);
    while (code == CLI_OK && cli_now_ms() < until && (c->limit == 0 || t.shown < c->limit)) {
        int last = CLI_OK;
        size_t silent = 0;
        for (size_t i = 0; i < n; i++) {
            int rc = cmd_events_look(&t, i);
            silent += rc != CLI_OK;
            last = rc != CLI_OK ? rc : last;
        }
        /* One of several nodes may be unreachable for a while; fail only if all are. */
        if (silent == n)
            code = last;
        if (code == CLI_OK)
            cli_sleep_ms(LOOK_EVERY_MS);
    }
    for (size_t i = 0; i < n; i++)
        pr_free(t.after[i]);
    pr_free(t.after);
    pr_free(t.silent);
    cli_api_fini(&t.api);
    return code;
}
