/* cmd_suspend.c - suspend and resume destinations, sources, tenants, campaigns, providers; suspensions. Also overrides of limits
 * in the configuration: set, unset, overrides. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/transport.h"
#include "common/mail/address.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/commands/explain/explain.h"
#include "deploy/cli/commands/override.h"

/* The noun of the command, and its name in the API. */
static const struct scope {
    const char *noun, *word;
} scopes[] = {{"dest", "destination"}, {"sources", "source"}, {"tenant", "tenant"}, {"provider", "provider"}, {"campaign", "campaign"}};

static const char *scope_of(const struct cli *c)
{
    for (size_t i = 1; i < PR_ARRAY_LEN(scopes); i++)
        if (strcmp(scopes[i].noun, c->command->noun) == 0)
            return scopes[i].word;
    return scopes[0].word;
}

/* The end of an override restores the configured limits. That of a suspension sends mail, so somebody must ask for it. */
static const char *span_of(const struct cli *c, bool override)
{
    return cli_has(c, CLI_FOR) ? c->values[CLI_FOR] : override ? "1h" : "ever";
}

static int suspend_time(const char *text, json_t *body)
{
    uint64_t ms;
    if (strcmp(text, "ever") == 0) {
        (void)json_object_set_new(body, "for_s", json_null());
        return CLI_OK;
    }
    if (!cli_parse_duration(text, &ms) || ms < 1000)
        return cli_fail(CLI_USAGE, "--for must be a time like 30m or 2d, or ever, not \"%s\"", text);
    (void)json_object_set_new(body, "for_s", json_integer((json_int_t)(ms / 1000)));
    return CLI_OK;
}

static void take_before(json_t *into, const json_t *answer)
{
    static const char *const members[] = {"limits", "shared_with", "guessed"};
    for (size_t i = 0; i < PR_ARRAY_LEN(members); i++)
        if (json_object_get(answer, members[i]) != NULL)
            (void)json_object_set(into, members[i], json_object_get(answer, members[i]));
        else
            (void)json_object_del(into, members[i]);
}

/* The API action of each command, and its messages. */
static const struct act {
    const char *path, *action;
    bool begins, limits;
    const char *nothing; /* message if there was nothing to change */
} suspend = {"/api/v2/suspensions", "suspend", .begins = true, .nothing = "is unchanged"},
  resume = {"/api/v2/suspensions", "resume", .nothing = "is not suspended"},
  set = {"/api/v2/overrides", "set", .begins = true, .limits = true, .nothing = "is unchanged"},
  unset = {"/api/v2/overrides", "unset", .limits = true, .nothing = "has the limits of the configuration"};

static const struct limit_option {
    enum cli_option option;
    const char *key; /* in limits[] */
} limit_options[] = {{CLI_CONNECTIONS, "connections"}, {CLI_RATE, "rate"}};

static void say_name(const struct cli *c, struct pr_buf *out)
{
    const char *name = c->args[0], *scope = scope_of(c);
    bool destination = strcmp(scope, "destination") == 0;
    if (destination && strcmp(name, "*") == 0)
        pr_buf_str(out, "all mail");
    else
        pr_buf_printf(out, "%s%s%s", destination ? "" : scope, destination ? "" : " ", name);
    if (cli_has(c, CLI_TENANT))
        pr_buf_printf(out, " of %s", c->values[CLI_TENANT]);
}

static void say_value(const json_t *value, struct pr_buf *out)
{
    if (json_is_integer(value))
        pr_buf_printf(out, "%lld", (long long)json_integer_value(value));
    else
        cli_clean(pr_slice_str(json_is_string(value) ? json_string_value(value) : ""), out);
}

/* "connections 2 (before: 20), rate 10/min (before: unlimited)" */
static void say_limits(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    const json_t *before = json_object_get(answer, "limits");
    const char *shared = cli_api_str(answer, "shared_with");
    const char *between = " ";
    for (size_t i = 0; i < PR_ARRAY_LEN(limit_options); i++) {
        const struct limit_option *o = &limit_options[i];
        if (!cli_has(c, o->option))
            continue;
        pr_buf_printf(out, "%s%s %s", between, o->key, c->values[o->option]);
        between = ", ";
        if (before == NULL)
            continue;
        pr_buf_str(out, " (before: ");
        say_value(json_object_get(before, o->key), out);
        if (shared[0] != '\0') {
            pr_buf_str(out, ", shared with the other mail of ");
            cli_clean(pr_slice_str(shared), out);
        }
        pr_buf_char(out, ')');
    }
}

static void say_done(const struct cli *c, const struct act *act, const json_t *o, struct pr_buf *out)
{
    const char *span = span_of(c, act->limits);
    say_name(c, out);
    if (act->limits && act->begins) {
        pr_buf_char(out, ':');
        say_limits(c, o, out);
    } else if (json_object_get(o, "remaining") != NULL) {
        pr_buf_printf(out, ": one suspension ended, but the %s's goes on: see postrider suspensions", cli_api_str(o, "remaining"));
    } else {
        pr_buf_str(out, act->limits ? ": limits as configured again" : act->begins ? " suspended" : " resumed");
    }
    if (act->begins && strcmp(span, "ever") == 0)
        pr_buf_printf(out, " until `postrider %s %s '%s'%s%s`", c->command->noun, act->limits ? unset.action : resume.action,
                      c->args[0], cli_has(c, CLI_TENANT) ? " --tenant " : "", cli_has(c, CLI_TENANT) ? c->values[CLI_TENANT] : "");
    else if (act->begins)
        pr_buf_printf(out, " for %s", span);
    pr_buf_char(out, '\n');
}

static int report(const struct cli *c, struct api *a, const json_t *o, const struct act *act)
{
    struct pr_buf out = {0};
    uint64_t shards = cli_api_num(o, "shards"), of = cli_api_num(o, "of");
    if (shards == 0)
        return cli_fail(CLI_UNAVAILABLE, "no affected shard has a leader at present: try again");
    a->missing = 0; /* a node that did not answer leads no shard, or its shards are counted below */
    const char *remaining = cli_api_str(o, "remaining");
    if (cli_api_num(o, "changed") == 0 && remaining[0] != '\0')
        return cli_fail(CLI_NOTHING, "%s is suspended only by the %s: --origin %s ends that", c->args[0], remaining, remaining);
    if (cli_api_num(o, "changed") == 0 && shards >= of)
        return cli_fail(CLI_NOTHING, "%s %s", c->args[0], act->nothing);
    if (shards < of) {
        a->missing = 1;
        cli_note("only %llu of %llu shards have applied it, the others have no leader at present: run the command again",
                 (unsigned long long)shards, (unsigned long long)of);
    }
    if (c->output == CLI_NAME)
        pr_buf_printf(&out, "%s\n", c->args[0]);
    else if (c->output != CLI_TABLE)
        cli_api_dump(o, c->output == CLI_JSONL, &out);
    else
        say_done(c, act, o, &out);
    int code = cli_print(&out);
    if (cli_has(c, CLI_DRY_RUN))
        cli_note("nothing has been changed (--dry-run)");
    return code;
}

static const char *name_of(const json_t *s) { return cli_api_str(s, cli_api_str(s, "scope")); }

void cli_say_suspensions(struct api *a, bool all)
{
    json_t *o = NULL, *s;
    size_t i, n = 0;
    a->quiet = true;
    if (cli_api_one(a, "GET", suspend.path, NULL, &o) == CLI_OK)
        json_array_foreach(json_object_get(o, "suspensions"), i, s) n += all || strcmp(name_of(s), "*") != 0;
    if (n > 0)
        cli_note("%zu %ssuspension%s: see postrider suspensions", n, all ? "" : "other ", n == 1 ? " goes on" : "s go on");
    a->missing = 0;
    json_decref(o);
}

static int limits_of(const struct cli *c, json_t *body)
{
    json_t *limits = json_object();
    for (size_t i = 0; i < PR_ARRAY_LEN(limit_options); i++)
        if (cli_has(c, limit_options[i].option))
            (void)json_object_set_new(limits, limit_options[i].key, json_string(c->values[limit_options[i].option]));
    bool none = json_object_size(limits) == 0;
    (void)json_object_set_new(body, "limits", limits);
    return none ? cli_fail(CLI_USAGE, "say --connections, --rate or both") : CLI_OK;
}

/* Without a deliverer, no scheduler knows the mail exchangers. So look them up, and ask for the limits of their provider or site. */
static void correct_guess(const struct cli *c, struct api *a, json_t *body, json_t *answer)
{
    struct pr_buf domain = {0}, site = {0};
    json_t *o = NULL;
    pr_mail_domain_normalize(pr_slice_str(c->args[0]), &domain);
    cli_explain_site(a->config, pr_buf_slice(&domain), &site);
    if (!pr_slice_eq(pr_buf_slice(&site), pr_buf_slice(&domain))) {
        struct api quiet = *a;
        quiet.quiet = true;
        (void)json_object_set_new(body, "destination", json_string(pr_buf_cstr(&site)));
        (void)json_object_set_new(body, "dry_run", json_true());
        if (site.len > 0 && cli_api_one(&quiet, "POST", set.path, body, &o) == CLI_OK)
            (void)json_object_set(o, "shared_with", json_object_get(body, "destination"));
        take_before(answer, o); /* nothing, rather than what may be wrong */
    }
    (void)json_object_del(answer, "guessed");
    json_decref(o);
    pr_buf_fini(&domain);
    pr_buf_fini(&site);
}

static void say_transports(const struct cli *c, const struct pr_config *config, const struct act *act)
{
    struct pr_slice name = pr_slice_str(c->args[0]), hop;
    if (strcmp(scope_of(c), "destination") != 0 || !pr_config_has_transports(config) || !pr_mail_domain_valid(name, true) ||
        pr_config_next_hop(config, name, &hop) == 0)
        return;
    cli_note("this does not %s mail for %s that a transport takes elsewhere: name its next hop too (see postrider dest list)",
             act->limits ? "limit" : "stop", c->args[0]);
}

static int change(struct cli *c, const struct act *act)
{
    struct api a = {0};
    json_t *o = NULL, *body = json_pack("{s:s, s:s}", "action", act->action, scope_of(c), c->args[0]);
    bool bad = body == NULL || (cli_has(c, CLI_TENANT) && json_object_set_new(body, "tenant", json_string(c->values[CLI_TENANT])) != 0);
    bad = bad || (cli_has(c, CLI_ORIGIN) && json_object_set_new(body, "origin", json_string(c->values[CLI_ORIGIN])) != 0);
    int code = bad ? cli_fail(CLI_USAGE, "an argument is not valid UTF-8") : CLI_OK;
    if (code == CLI_OK)
        cli_api_add_wishes(c, body);
    if (code == CLI_OK && act->begins)
        code = suspend_time(span_of(c, act->limits), body);
    if (code == CLI_OK && act->begins && act->limits)
        code = limits_of(c, body);
    if (code == CLI_OK)
        code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = cli_api_one(&a, "POST", act->path, body, &o);
    if (code == CLI_OK && json_object_get(o, "guessed") != NULL)
        correct_guess(c, &a, body, o);
    if (code == CLI_OK)
        code = cli_api_end(&a, report(c, &a, o, act));
    if (code == CLI_OK && act->begins)
        say_transports(c, a.config, act);
    if (code == CLI_OK && json_object_get(o, "routed") != NULL)
        cli_note("this does not %s the mail for %s that routes send through another next hop (see postrider dest list)", act->limits ? "limit" : "stop",
                 cli_api_str(o, "routed"));
    if (code == CLI_OK && act == &resume && strcmp(c->args[0], "*") == 0 && !cli_has(c, CLI_DRY_RUN))
        cli_say_suspensions(&a, false); /* followers may still list that of all mail */
    json_decref(o);
    json_decref(body);
    cli_api_fini(&a);
    return code;
}

int cli_cmd_suspend(struct cli *c) { return change(c, &suspend); }
int cli_cmd_resume(struct cli *c) { return change(c, &resume); }
int cli_cmd_set_limits(struct cli *c) { return change(c, &set); }
int cli_cmd_unset_limits(struct cli *c) { return change(c, &unset); }

/* ---- list ---- */

void cli_override_limits(const json_t *override, struct pr_buf *out)
{
    const char *key, *between = "";
    json_t *value;
    json_object_foreach(json_object_get(override, "limits"), key, value) {
        pr_buf_printf(out, "%s%s ", between, key);
        say_value(value, out);
        between = ", ";
    }
}

void cli_override_end(const json_t *s, struct pr_buf *out)
{
    if (json_is_null(json_object_get(s, "until_ms")))
        pr_buf_str(out, json_object_get(s, "limits") != NULL ? "when unset" : "when resumed");
    else
        cli_as_until(json_object_get(s, "until_ms"), out);
}

static void name_cell(const json_t *s, struct pr_buf *out)
{
    pr_buf_str(out, name_of(s));
    if (strcmp(cli_api_str(s, "scope"), "campaign") == 0 && json_object_get(s, "tenant") != NULL)
        pr_buf_printf(out, " of %s", cli_api_str(s, "tenant"));
}

static const struct cli_column suspension_columns[] = {
    {"SCOPE", "scope", cli_as_text},
    {"NAME", NULL, name_cell},
    {"ENDS", NULL, cli_override_end},
    {"BY", "by", cli_as_text},
    {"REASON", "reason", cli_as_text},
    {0},
};

static const struct cli_column override_columns[] = {
    {"SCOPE", "scope", cli_as_text},
    {"NAME", NULL, name_cell},
    {"LIMITS", NULL, cli_override_limits},
    {"ENDS", NULL, cli_override_end},
    {"BY", "by", cli_as_text},
    {"REASON", "reason", cli_as_text},
    {0},
};

/* The member with a row's name depends on its scope. */
static void add_names(const struct cli *c, json_t *rows)
{
    for (size_t i = 0; c->output == CLI_NAME && i < json_array_size(rows); i++)
        pr_tree_put(json_array_get(rows, i), "name", json_string(name_of(json_array_get(rows, i))));
}

static int list(struct cli *c, const char *path, const char *rows, const struct cli_column *columns, const char *none)
{
    const struct cli_view v = {
        .path = path, .rows = rows, .name = "name", .rows_only = true, .prepare = add_names, .columns = columns, .none = none};
    return cli_view(c, &v);
}

int cli_cmd_suspensions(struct cli *c) { return list(c, suspend.path, "suspensions", suspension_columns, "nothing is suspended"); }
int cli_cmd_overrides(struct cli *c)
{
    return list(c, set.path, "overrides", override_columns, "all limits are those of the configuration");
}
