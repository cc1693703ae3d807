/* postrider cache: lists the notes of all nodes, and removes one. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"
#include "common/mail/callout.h"
#include "common/net/stream.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/unknown.h"

enum { TOP = 100 };
static const uint32_t ASKED_MAX = 10000; /* in one request */

static const struct cli_column columns[] = {
    {"KEY", "key", cli_as_text},
    {"VALUE", "value", cli_as_text},
    {">AGE", "age_ms", cli_as_seconds},
    {">LEFT", "left_ms", cli_as_seconds},
    {0},
};

static int fetch_notes(struct api *a, const struct cli *c, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "/api/v2/notes?limit=%u", PR_MIN(cli_top(c, TOP), ASKED_MAX));
    cli_http_parameter("prefix", c->n_args > 0 ? c->args[0] : NULL, &path);
    int code = cli_api_pages(a, pr_buf_cstr(&path), "notes", cli_top(c, TOP), ret);
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_notes(struct cli *c)
{
    const struct cli_view v = {.fetch = fetch_notes, .rows = "notes", .name = "key", .rows_only = true, .columns = columns};
    return cli_top(c, TOP) == 0 ? CLI_USAGE : cli_view(c, &v);
}

/* The spelling that an ingress has for an address in the key. */
static void add_key(const char *text, struct pr_buf *out)
{
    struct pr_slice name, kind = pr_slice_cut(pr_slice_str(text), '/', &name);
    struct in6_addr address;
    char plain[INET6_ADDRSTRLEN];
    if (pr_slice_eq_str(kind, "callout") && name.len > 0) {
        pr_mail_callout_key(name, out);
    } else if (pr_slice_eq_str(kind, "screen") && pr_conf_parse_address(name, &address)) {
        pr_addr_plain(&address, plain);
        pr_buf_printf(out, "screen/%s", plain);
    } else {
        pr_buf_str(out, text);
    }
}

static int report(const struct cli *c, struct api *a, const json_t *o)
{
    (void)a;
    if (cli_api_num(o, "forgotten") == 0)
        return cli_none(o, "the cache has no entry %s", c->args[0]);
    if (cli_has(c, CLI_DRY_RUN))
        cli_note("the entry would be removed; nothing was changed");
    return CLI_OK;
}

int cli_cmd_notes_forget(struct cli *c)
{
    struct pr_buf key = {0};
    add_key(c->args[0], &key);
    json_t *body = json_pack("{s:s}", "forget", pr_buf_cstr(&key));
    pr_buf_fini(&key);
    return body == NULL ? cli_fail(CLI_USAGE, "the key is not valid UTF-8") : cli_post(c, "/api/v2/notes", body, report);
}
