/* cmd_join_token.c - join-token create, list and revoke; keys joined and revoke. A token is made here, and the cluster
 * gets only its hash. */
#include "common/base/hex.h"
#include "common/join/token.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/merged_list.h"

enum { TOKEN_ROOM = 1024 };

/* Takes the body. */
static int call(const struct cli *c, json_t *body, json_t **ret)
{
    struct api a = {0};
    int code = cli_api_init(&a, c);
    cli_api_add_wishes(c, body);
    if (code == CLI_OK)
        code = cli_api_call(&a, "POST", "/api/v2/join", body, ret);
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
    int code = body == NULL ? cli_fail(CLI_USAGE, "--address is HOST or HOST:PORT") : call(c, body, &made);
    if (code == CLI_OK)
        code = say_token(c, made, pr_buf_cstr(&token));
    json_decref(made);
    pr_buf_wipe(&token);
    return code;
}

static int fetch(struct api *a, const struct cli *c, json_t **ret)
{
    (void)c;
    return cli_api_call(a, "GET", "/api/v2/join", NULL, ret);
}

static const struct cli_column token_columns[] = {
    {"ID", "id", cli_as_text},
    {"ROLES", "roles", cli_as_text},
    {">USES", "uses", cli_as_number},
    {"EXPIRES", "expires_ms", cli_as_time},
    {0},
};

int cli_cmd_join_token_list(struct cli *c)
{
    const struct cli_view v = {
        .fetch = fetch, .rows = "tokens", .name = "id", .rows_only = true, .columns = token_columns};
    return cli_view(c, &v);
}

static const struct cli_column key_columns[] = {
    {"KEY", "key", cli_as_text},
    {"ROLE", "role", cli_as_text},
    {"NODE", "node", cli_as_text},
    {"JOINED", "at_ms", cli_as_time},
    {0},
};

int cli_cmd_keys_joined(struct cli *c)
{
    const struct cli_view v = {
        .fetch = fetch, .rows = "keys", .name = "key", .rows_only = true, .columns = key_columns};
    return cli_view(c, &v);
}

static int revoke_by(const struct cli *c, const char *op, const char *done)
{
    json_t *body = json_pack("{s:s, s:s}", "op", op, "name", c->args[0]), *answer = NULL;
    int code = body == NULL ? cli_fail(CLI_USAGE, "the name is not valid UTF-8") : call(c, body, &answer);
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
