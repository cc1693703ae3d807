/* postrider campaign readers */
#include "common/base/alloc.h"
#include "common/base/csv/csv.h"
#include "common/base/map.h"
#include "common/json/tree.h"
#include "common/mail/mentions.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/log_search.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/commands/campaign/states.h"

struct readers {
    const struct cli *c;
    struct pr_map seen;
    struct pr_buf out;
    int code;
};

static void flush(struct readers *r)
{
    if (r->code == CLI_OK)
        r->code = cli_print(&r->out);
    pr_buf_clear(&r->out);
}

/* The newest event comes first. */
static bool on_event(void *data, json_t *e)
{
    enum { FLUSH_BYTES = 64 << 10 };
    struct readers *r = data;
    const struct pr_slice address = pr_slice_str(cli_api_str(e, "recipient"));
    if ((json_object_get(e, "machine") != NULL && !cli_has(r->c, CLI_MACHINES)) || pr_mail_is_masked(address) ||
        pr_map_put_str(&r->seen, address, r) != NULL)
        return true;
    if (r->c->output == CLI_TABLE) {
        pr_csv_cell(&r->out, address);
        pr_buf_printf(&r->out, "%s\r\n", cli_api_str(e, "time"));
    } else if (r->c->output == CLI_NAME) {
        pr_buf_printf(&r->out, "%s\n", cli_api_str(e, "recipient"));
    } else {
        json_t *row = json_pack("{s:s,s:s}", "email", cli_api_str(e, "recipient"), "last_seen", cli_api_str(e, "time"));
        pr_buf_str(&r->out, r->c->output == CLI_JSON && pr_map_count(&r->seen) > 1 ? "," : "");
        cli_api_dump(row, true, &r->out);
        json_decref(row);
    }
    if (r->out.len >= FLUSH_BYTES)
        flush(r);
    return r->code == CLI_OK;
}

static int judge(const struct cli_search *s, const struct readers *r)
{
    if (!s->on)
        return cli_fail(CLI_PARTIAL, "the event log is off, or no scheduler answers: see `postrider status`");
    if (!s->whole || s->lacks)
        return cli_fail(CLI_PARTIAL, "the list is incomplete: not all of the event log could be searched");
    if (pr_map_count(&r->seen) == 0)
        cli_note("nobody has opened or clicked. Only a campaign that was sent with --track has such events");
    return s->aged_ms != 0 ? cli_log_fail_aged(s->aged_ms) : CLI_OK;
}

int cli_cmd_campaign_readers(struct cli *c)
{
    struct readers r = {c, .code = CLI_OK};
    struct pr_buf query = {0};
    struct api a;
    PR_TRY(cli_api_init(&a, c));
    pr_buf_printf(&query, "limit=1000&event=%s", cli_has(c, CLI_CLICKED) ? "clicked" : "opened,clicked");
    cli_http_parameter("campaign", c->args[0], &query);
    r.code = cli_log_filter(c, &query);
    pr_buf_str(&r.out, c->output == CLI_TABLE ? "email,last_seen\r\n" : c->output == CLI_JSON ? "[" : "");
    if (r.code == CLI_OK) {
        const struct cli_search s = cli_search_log(&a, pr_buf_cstr(&query), on_event, &r);
        pr_buf_str(&r.out, c->output == CLI_JSON ? "]\n" : "");
        flush(&r);
        r.code = r.code != CLI_OK ? r.code : judge(&s, &r);
    }
    pr_map_fini(&r.seen);
    pr_buf_fini(&r.out);
    pr_buf_fini(&query);
    cli_api_fini(&a);
    return r.code;
}
