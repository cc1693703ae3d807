/* cmd_join_token.c - join-token create, list and revoke; keys joined and revoke. A token is made here, and the cluster
 * gets only its hash. */
#include "common/base/hex.h"
#include "common/join/token.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"

enum { TOKEN_ROOM = 1024 };

/* Takes the body. */
static int call(const struct cli *c, const char *method, json_t *body, json_t **ret)
{
    struct api a = {0};
    int code = cli_api_init(&a, c);
    if (body != NULL)
        cli_api_add_wishes(c, body);
    if (code == CLI_OK)
        code = cli_api_call(&a, method, "/api/v1/join", body, ret);
    json_decref(body);
    cli_api_fini(&a);
    return code;
}

static int say_token(const struct cli *c, json_t *made, const char *token)
{
    struct pr_buf out = {0};
    struct pr_slice address = pr_slice_str(cli_api_str(made, "address")), scheme = PR_SLICE_LIT("tcp://");
    uint64_t uses = cli_api_num(made, "uses");
    (void)pr_buf_reserve(&out, TOKEN_ROOM);
    if (pr_slice_starts(address, scheme))
        address = pr_slice_from(address, scheme.len);
    if (c->output == CLI_JSON || c->output == CLI_JSONL) {
        (void)json_object_set_new(made, "token", json_string(token));
        cli_api_dump(made, c->output == CLI_JSONL, &out);
    } else if (c->output == CLI_NAME) {
        pr_buf_printf(&out, "%s\n", token);
    } else {
        cli_note("valid for %llu machine%s until %s UTC, and shown only now. Run this there:", (unsigned long long)uses,
                 uses == 1 ? "" : "s", cli_time(cli_api_num(made, "expires_ms")).text);
        const char *quote = pr_slice_find(address, '[') == SIZE_MAX ? "" : "'";
        pr_buf_printf(&out, "postrider join %s%.*s%s --token %s\n", quote, PR_SLICE_ARG(address), quote, token);
    }
    return cli_print(&out);
}

int cli_cmd_join_token_create(struct cli *c)
{
    const char *roles = cli_has(c, CLI_ROLE) ? c->values[CLI_ROLE] : "scheduler,ingress,deliverer";
    unsigned mask = pr_join_roles_parse(pr_slice_str(roles));
    uint64_t for_ms = 3600000, uses = 1;
    if (mask == 0)
        return cli_fail(CLI_USAGE, "--role must be scheduler, ingress or deliverer, or several with commas");
    if (cli_has(c, CLI_FOR) && !cli_parse_duration(c->values[CLI_FOR], &for_ms))
        return cli_fail(CLI_USAGE, "--for must be a time like 30m, at most 7d");
    if (cli_has(c, CLI_USES) && pr_parse_u64(pr_slice_str(c->values[CLI_USES]), UINT32_MAX, &uses) != 0)
        return cli_fail(CLI_USAGE, "--uses is a number");
    struct pr_buf token = {0};
    char digits[2 * PR_JOIN_HASH_BYTES + 1] = "";
    json_t *made = NULL;
    (void)pr_buf_reserve(&token, TOKEN_ROOM);
    pr_join_token_make(mask, &token);
    const struct pr_join_hash hash = pr_join_hash(pr_buf_slice(&token));
    pr_hex_write(hash.bytes, sizeof hash.bytes, digits);
    json_t *body =
        json_pack("{s:s, s:s, s:s, s:I, s:I, s:s*}", "op", "create_token", "hash", digits, "roles", roles, "for_s",
                  (json_int_t)(for_ms / 1000), "uses", (json_int_t)uses, "address", c->values[CLI_ADDRESS]);
    int code = body == NULL ? cli_fail(CLI_USAGE, "--address is HOST or HOST:PORT") : call(c, "POST", body, &made);
    if (code == CLI_OK)
        code = say_token(c, made, pr_buf_cstr(&token));
    json_decref(made);
    pr_buf_wipe(&token);
    return code;
}

struct listing_of {
    const char *list, *name;
    const char *const *headers;
    void (*cells)(const json_t *row, struct cli_table *t);
};

static int list(const struct cli *c, const struct listing_of *of)
{
    json_t *answer = NULL, *row;
    struct pr_buf out = {0};
    struct cli_table t;
    size_t i;
    int code = call(c, "GET", NULL, &answer);
    if (code != CLI_OK)
        return code;
    cli_table_init(&t, of->headers, !cli_has(c, CLI_NO_HEADERS));
    json_array_foreach (json_object_get(answer, of->list), i, row) {
        cli_table_row(&t);
        of->cells(row, &t);
        if (c->output == CLI_NAME)
            pr_buf_printf(&out, "%s\n", cli_api_str(row, of->name));
        else if (c->output == CLI_JSONL)
            cli_api_dump(row, true, &out);
    }
    if (c->output == CLI_TABLE)
        cli_table_print(&t, &out);
    else if (c->output == CLI_JSON)
        cli_api_dump(json_object_get(answer, of->list), false, &out);
    cli_table_fini(&t);
    json_decref(answer);
    return cli_print(&out);
}

static void token_cells(const json_t *row, struct cli_table *t)
{
    cli_table_cell(t, "%s", cli_api_str(row, "id"));
    cli_table_cell(t, "%s", cli_api_str(row, "roles"));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(row, "uses"));
    cli_table_cell(t, "%s", cli_time(cli_api_num(row, "expires_ms")).text);
}

int cli_cmd_join_token_list(struct cli *c)
{
    static const char *const headers[] = {"ID", "ROLES", ">USES", "EXPIRES", NULL};
    return list(c, &(struct listing_of){"tokens", "id", headers, token_cells});
}

static void key_cells(const json_t *row, struct cli_table *t)
{
    cli_table_cell(t, "%s", cli_api_str(row, "key"));
    cli_table_cell(t, "%s", cli_api_str(row, "role"));
    cli_table_cell(t, "%s", cli_api_str(row, "node"));
    cli_table_cell(t, "%s", cli_time(cli_api_num(row, "at_ms")).text);
}

int cli_cmd_keys_joined(struct cli *c)
{
    static const char *const headers[] = {"KEY", "ROLE", "NODE", "JOINED", NULL};
    return list(c, &(struct listing_of){"keys", "key", headers, key_cells});
}

static int revoke_by(const struct cli *c, const char *op, const char *done)
{
    json_t *body = json_pack("{s:s, s:s}", "op", op, "name", c->args[0]), *answer = NULL;
    int code = body == NULL ? cli_fail(CLI_USAGE, "the name is not valid UTF-8") : call(c, "POST", body, &answer);
    if (code == CLI_OK)
        cli_note("%s", done);
    json_decref(answer);
    return code;
}

int cli_cmd_join_token_revoke(struct cli *c)
{
    return revoke_by(c, "revoke_token", "the token is revoked; machines that have joined with it stay");
}

int cli_cmd_keys_revoke(struct cli *c)
{
    return revoke_by(c, "revoke_key", "revoked: the schedulers ignore the holder from now on");
}
