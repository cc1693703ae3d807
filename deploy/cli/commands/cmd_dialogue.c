/* cmd_dialogue.c - trace ingress, trace egress: shows SMTP sessions of this machine's daemons live. */
#include <stdio.h>

#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"

enum { LOOK_EVERY_MS = 300 };

static void print_line(const struct cli *c, const json_t *l, struct pr_buf *out)
{
    if (c->output != CLI_TABLE) {
        cli_api_dump(l, true, out);
        return;
    }
    cli_format_time(cli_api_num(l, "at_ms"), out);
    pr_buf_printf(out, "  %llu ", (unsigned long long)cli_api_num(l, "session"));
    cli_clean(pr_slice_str(cli_api_str(l, "peer")), out);
    pr_buf_str(out, cli_api_bool(l, "client") ? "  C: " : "  S: ");
    cli_clean(pr_slice_str(cli_api_str(l, "text")), out);
    pr_buf_char(out, '\n');
}

static int follow(const struct cli *c, struct api *a, const struct pr_hostport *to)
{
    uint64_t next = 0, shown = 0, until = c->timeout_ms == 0 ? UINT64_MAX : cli_now_ms() + c->timeout_ms;
    int code = CLI_OK;
    while (code == CLI_OK && cli_now_ms() < until && (c->limit == 0 || shown < c->limit)) {
        struct pr_buf path = {0}, out = {0};
        json_t *o = NULL, *l;
        size_t i;
        pr_buf_printf(&path, "/api/v1/dialogue?after=%llu&peer=", (unsigned long long)next);
        pr_percent_encode(pr_slice_str(c->n_args > 0 ? c->args[0] : ""), &path);
        code = cli_api_call_node(a, to, "GET", pr_buf_cstr(&path), NULL, &o);
        if (cli_api_bool(o, "lost"))
            (void)fprintf(stderr, "some lines were dropped because they came too fast\n");
        json_array_foreach(json_object_get(o, "lines"), i, l) {
            if (c->limit != 0 && shown == c->limit)
                break;
            print_line(c, l, &out);
            shown++;
        }
        next = cli_api_num(o, "next");
        if (code == CLI_OK)
            code = cli_print(&out);
        if (code == CLI_OK && i == 0)
            cli_sleep_ms(LOOK_EVERY_MS);
        json_decref(o);
        pr_buf_fini(&path);
        pr_buf_fini(&out);
    }
    return code;
}

static int trace(struct cli *c, bool ingress)
{
    struct api a = {0};
    if (!cli_has(c, CLI_LIMIT))
        c->limit = 0;
    int code = cli_api_init(&a, c);
    if (code == CLI_OK) {
        const struct pr_hostport at = {.unix_path = ingress ? a.config->admin.ingress_socket : a.config->admin.deliverer_socket};
        code = follow(c, &a, &at);
    }
    cli_api_fini(&a);
    return code;
}

int cli_cmd_trace_ingress(struct cli *c) { return trace(c, true); }
int cli_cmd_trace_egress(struct cli *c) { return trace(c, false); }
