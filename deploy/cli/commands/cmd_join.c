/* cmd_join.c - join: makes this machine's keys, has the cluster admit them, and writes what the daemons need to start
 * (common/conf/joined.h). It never prints the token. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/json.h"
#include "common/conf/joined.h"
#include "common/conf/load.h"
#include "common/join/exchange.h"
#include "common/wire/cluster.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/check/inspect.h"

enum { WAIT_MS = 30000, PORT_WAIT_MS = 3000, AGAIN_MS = 300, TOKEN_MAX = 1024 };

struct joiner {
    const struct cli *c;
    struct pr_config *config;
    struct pr_arena arena;
    struct pr_hostport seed;
    struct pr_joined joined;
    struct pr_join_request request;
    struct pr_key_pair keys[PR_ROLE_DELIVERER + 1];
    const char *pending_dir; /* has the keys until the join has ended */
};

static bool has_role(const struct joiner *j, unsigned role) { return (j->joined.roles & PR_ROLE_BIT(role)) != 0; }

static const char *path_in(struct joiner *j, const char *dir, const char *name, const char *suffix)
{
    return pr_arena_printf(&j->arena, "%s/%s%s", dir, name, suffix);
}

static int read_token(struct joiner *j)
{
    const char *given = cli_has(j->c, CLI_TOKEN) ? j->c->values[CLI_TOKEN] : getenv("POSTRIDER_JOIN_TOKEN");
    struct pr_buf text = {0};
    struct pr_slice token = pr_slice_str(given), rest;
    if (pr_slice_eq_str(token, "-") && cli_read_file("-", TOKEN_MAX, &text, NULL) == 0)
        token = pr_slice_trim(pr_slice_cut(pr_buf_slice(&text), '\n', &rest));
    j->request.secret = pr_arena_cstr(&j->arena, token);
    j->joined.roles = pr_join_token_roles(token);
    pr_buf_wipe(&text);
    if (j->joined.roles == 0)
        return cli_fail(CLI_USAGE, "--token needs a whole token, as `postrider join-token create` prints it");
    if (cli_has(j->c, CLI_ROLE) && (j->joined.roles = pr_join_roles_parse(pr_slice_str(j->c->values[CLI_ROLE]))) == 0)
        return cli_fail(CLI_USAGE, "--role must be scheduler, ingress or deliverer, or several with commas");
    return CLI_OK;
}

/* And not left by an earlier join. */
static bool is_in_file(const struct joiner *j, const char *setting)
{
    struct pr_buf where = {0};
    bool in_file = pr_config_where(j->config, setting, NULL, &where);
    pr_buf_fini(&where);
    return in_file;
}

static const char *own_name(struct joiner *j)
{
    char machine[256] = "";
    struct pr_slice rest;
    if (cli_has(j->c, CLI_NODE))
        return j->c->values[CLI_NODE];
    if (is_in_file(j, "cluster.node"))
        return j->config->cluster.node;
    (void)gethostname(machine, sizeof machine - 1);
    return pr_arena_cstr(&j->arena, pr_slice_cut(pr_slice_str(machine), '.', &rest));
}

static int read_wishes(struct joiner *j)
{
    const char *seed = pr_joined_address(&j->arena, pr_slice_str(j->c->args[0]));
    const char *configured = is_in_file(j, "cluster.address") ? j->config->cluster.address : NULL;
    const char *own = cli_has(j->c, CLI_ADDRESS) ? j->c->values[CLI_ADDRESS] : configured;
    const char *zone = j->c->values[CLI_ZONE];
    if (seed == NULL || !pr_joined_port(&j->arena, seed, PR_PORT_JOIN, &j->seed))
        return cli_fail(CLI_USAGE, "ADDRESS must be a scheduler's address: HOST or HOST:PORT");
    j->request.node = j->joined.name = own_name(j);
    if (!pr_key_node_valid(pr_slice_str(j->joined.name)))
        return cli_fail(CLI_USAGE, "--node NAME: 1 to %d letters, digits, hyphens, dots", PR_KEY_NODE_MAX);
    if (zone != NULL && !pr_key_node_valid(pr_slice_str(zone)))
        return cli_fail(CLI_USAGE, "--zone NAME: 1 to %d letters, digits, hyphens, dots", WIRE_ZONE_MAX);
    j->joined.zone = zone;
    if (own == NULL || !has_role(j, PR_ROLE_SCHEDULER))
        return CLI_OK;
    j->joined.address = pr_joined_address(&j->arena, pr_slice_str(own));
    if (j->joined.address == NULL || strstr(j->joined.address, "//0.0.0.0:") != NULL ||
        strstr(j->joined.address, "[::]") != NULL)
        return cli_fail(CLI_USAGE, "--address is where the others reach this machine: HOST or HOST:PORT");
    return CLI_OK;
}

/* Everything that can fail here must fail before the token is used up. */
static int prepare_disk(struct joiner *j)
{
    const struct pr_config *c = j->config;
    struct cli_node_user user = {0};
    if (access(path_in(j, c->data_dir, "queue/identity", ""), F_OK) == 0)
        return cli_fail(CLI_REFUSED,
                        "%s holds the queue of a scheduler. If it has no mail that you need, stop Postrider, move that "
                        "directory away, and join again",
                        c->data_dir);
    int code = cli_daemons_user(j->c, c, &user);
    if (code == CLI_OK && geteuid() == 0 && user.uid == 0 && access(c->data_dir, F_OK) != 0)
        code = cli_node_user(NULL, &user);
    if (code == CLI_OK && (!cli_node_make_dir(c->data_dir, &user) || !cli_node_make_dir(c->cluster.dir, &user) ||
                           chmod(c->cluster.dir, 0700) != 0 || access(c->cluster.dir, W_OK) != 0))
        code = cli_fail(CLI_FAILED, "cannot write in %s: %s", c->cluster.dir, strerrordesc_np(errno));
    const char *copy = pr_joined_copy_dir(c, &j->arena);
    if (code == CLI_OK && copy != NULL) /* the daemons fill it, or say that they cannot */
        (void)cli_node_make_dir(copy, &user);
    cli_node_user_fini(&user);
    return code;
}

/* The keys are stored before they are sent, so that an interrupted join can be repeated with its token. */
static int make_keys(struct joiner *j)
{
    const struct pr_join_hash hash = pr_join_hash(pr_slice_str(j->request.secret));
    struct pr_buf why = {0};
    int code = CLI_OK;
    j->pending_dir = pr_arena_printf(&j->arena, "%s/joining-%s-%016" PRIx64, j->config->cluster.dir, j->joined.name,
                                     pr_join_id(hash.bytes));
    for (enum pr_role role = 0; code == CLI_OK && role <= PR_ROLE_DELIVERER; role++) {
        j->request.keys[role] = has_role(j, role) ? j->keys[role].public_key : NULL;
        if (!has_role(j, role) || pr_key_pair_read(j->pending_dir, role, &j->keys[role], &why) == 0)
            continue;
        pr_buf_clear(&why);
        (void)unlink(path_in(j, j->pending_dir, pr_role_names[role], ".key"));
        if (pr_key_pair_make(role, pr_slice_str(j->joined.name), &j->keys[role]) != 0)
            code = cli_fail(CLI_FAILED, "cannot make a key: this ZeroMQ has no CURVE");
        else if (pr_key_pair_write(j->pending_dir, &j->keys[role], &why) != 0)
            code = cli_fail(CLI_FAILED, "%s", pr_buf_cstr(&why));
    }
    pr_buf_fini(&why);
    return code;
}

static void remove_pending_keys(struct joiner *j)
{
    for (unsigned role = 0; role <= PR_ROLE_DELIVERER; role++)
        (void)unlink(path_in(j, j->pending_dir, pr_role_names[role], ".key"));
    (void)rmdir(j->pending_dir);
}

static int ask(struct joiner *j, struct pr_join_answer *ret)
{
    uint64_t began = cli_now_ms(), wait_ms = j->c->timeout_ms != 0 ? j->c->timeout_ms : WAIT_MS;
    for (;;) {
        const char *why;
        int rc = pr_join_ask(&j->seed, &j->request, &j->arena, ret, &why);
        uint64_t waited_ms = cli_now_ms() - began;
        if (rc == PR_EDENIED)
            return cli_fail(CLI_AUTH, "%s does not know this token: it is mistyped, revoked, or of another cluster",
                            j->seed.host);
        if (rc == 0 && ret->status == PR_JOIN_ADMITTED)
            return CLI_OK;
        if (rc == 0 && ret->status == PR_JOIN_REFUSED)
            return cli_fail(CLI_AUTH, "refused: %s", ret->text);
        if (rc == PR_EUNAVAIL && waited_ms >= PORT_WAIT_MS)
            return cli_fail(CLI_UNAVAILABLE,
                            "cannot connect to port %u of %s: %s. Check the address; a scheduler also closes this port "
                            "when no token is left",
                            j->seed.port, j->seed.host, why);
        if (waited_ms >= wait_ms)
            return cli_fail(CLI_UNAVAILABLE, "the cluster cannot admit this machine now: %s",
                            rc == 0 && ret->text != NULL ? ret->text : why);
        cli_sleep_ms(AGAIN_MS);
    }
}

static int write_keys(struct joiner *j)
{
    const char *dir = j->config->cluster.dir;
    struct pr_buf why = {0};
    int code = CLI_OK;
    for (unsigned role = 0; code == CLI_OK && role <= PR_ROLE_DELIVERER; role++) {
        (void)unlink(path_in(j, dir, pr_role_names[role], ".key")); /* of an earlier join */
        if (has_role(j, role) && pr_key_pair_write(dir, &j->keys[role], &why) != 0)
            code = cli_fail(CLI_FAILED, "%s", pr_buf_cstr(&why));
    }
    pr_buf_fini(&why);
    return code;
}

static int write_files(struct joiner *j, const struct pr_join_answer *a)
{
    const char *dir = j->config->cluster.dir;
    const struct {
        const char *name, *text;
    } files[] = {{"roster", a->roster}, {"allowed", a->allowed}, {"admin-token", a->admin_token}};
    if (has_role(j, PR_ROLE_SCHEDULER) && j->joined.address == NULL)
        j->joined.address = pr_joined_address(&j->arena, pr_slice_str(a->own_host));
    if (has_role(j, PR_ROLE_SCHEDULER) && j->joined.address == NULL)
        return cli_fail(CLI_FAILED, "cannot tell this machine's address: join again with --address");
    int code = write_keys(j), err = 0;
    for (size_t i = 0; code == CLI_OK && err == 0 && i < sizeof files / sizeof *files; i++)
        err = pr_joined_save_file(dir, files[i].name, pr_slice_str(files[i].text));
    if (code == CLI_OK && err == 0)
        err = pr_joined_save(dir, &j->joined);
    return err == 0 ? code : cli_fail(CLI_FAILED, "cannot write in %s: %s", dir, strerrordesc_np(err));
}

static int say_joined(const struct joiner *j)
{
    struct pr_buf out = {0}, roles = {0};
    const char *address = j->joined.address;
    pr_join_roles_print(j->joined.roles, &roles);
    if (j->c->output == CLI_JSON || j->c->output == CLI_JSONL)
        pr_json_spaced(&out,
                       J_OBJECT(NULL, J_STR("node", j->joined.name), J_SLICE("roles", pr_buf_slice(&roles)),
                                J_STR_OR_NULL("address", address)),
                       J_END_LINE);
    else
        pr_buf_printf(&out, "%s has joined as %s%s%s.\nStart it: systemctl enable --now postrider, or postrider run\n",
                      j->joined.name, pr_buf_cstr(&roles), address == NULL ? "" : " at ",
                      address == NULL ? "" : address);
    pr_buf_fini(&roles);
    return cli_print(&out);
}

int cli_cmd_join(struct cli *c)
{
    struct joiner j = {.c = c};
    struct pr_join_answer answer = {0};
    struct pr_buf path = {0};
    int code = read_token(&j);
    if (code == CLI_OK)
        code = cli_load_config(c, false, &j.config);
    if (code == CLI_OK)
        code = read_wishes(&j);
    if (code == CLI_OK)
        code = prepare_disk(&j);
    if (code == CLI_OK)
        code = make_keys(&j);
    if (code == CLI_OK)
        code = ask(&j, &answer);
    if (code == CLI_OK)
        code = write_files(&j, &answer);
    if (code == CLI_OK)
        code = say_joined(&j);
    if (j.pending_dir != NULL && (code == CLI_OK || code == CLI_AUTH))
        remove_pending_keys(&j);
    if (code == CLI_OK)
        cli_warn_of_unusable_files(c, cli_config_path(c, false, &path));
    pr_buf_fini(&path);
    pr_wipe(j.keys, sizeof j.keys);
    pr_config_unref(j.config);
    pr_arena_fini(&j.arena);
    return code;
}
