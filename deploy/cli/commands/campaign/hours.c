#include "deploy/cli/commands/campaign/hours.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/commands/campaign/states.h"

#define ZONES "zoneinfo/"

void cli_hours_say(const json_t *hours, struct pr_buf *out)
{
    pr_buf_printf(out, "%s %s", cli_api_str(hours, "daily"), cli_api_str(hours, "time_zone"));
}

void cli_hours_print(const json_t *hours, struct pr_buf *out)
{
    struct pr_buf text = {0};
    if (hours != NULL)
        cli_hours_say(hours, &text);
    cli_field("hours", pr_buf_cstr(&text), out);
    pr_buf_fini(&text);
}

/* NULL: it has no name. */
static json_t *zone_of_machine(void)
{
    char path[PATH_MAX] = {0};
    const char *name = getenv("TZ");
    if (name != NULL && name[0] != ':' && name[0] != '/')
        return json_string(name[0] != '\0' ? name : "UTC");
    if (name == NULL && readlink("/etc/localtime", path, sizeof path - 1) < 0)
        return errno == ENOENT ? json_string("UTC") : NULL;
    name = name != NULL ? name + (name[0] == ':') : path;
    const char *zones = strstr(name, ZONES);
    return json_string(zones != NULL ? zones + strlen(ZONES) : name);
}

static json_t *stored_hours(const struct api *a, const char *campaign, const char *tenant)
{
    json_t *found = cli_campaigns_named(a, campaign, tenant);
    json_t *hours =
        json_array_size(found) == 1 ? json_incref(json_object_get(json_array_get(found, 0), "hours")) : NULL;
    json_decref(found);
    return hours;
}

static json_t *zone_for(const struct cli *c, const struct api *a, const char *tenant)
{
    if (cli_has(c, CLI_TIME_ZONE))
        return json_string(c->values[CLI_TIME_ZONE]);
    json_t *stored = stored_hours(a, c->args[0], tenant);
    json_t *zone = stored != NULL ? json_incref(json_object_get(stored, "time_zone")) : zone_of_machine();
    json_decref(stored);
    return zone;
}

/* Takes the reference to `wishes`, which the request also gets. */
static int post(const struct cli *c, struct api *a, const char *tenant, const char *hours, json_t *wishes, json_t **ret)
{
    json_t *zone = zone_for(c, a, tenant);
    if (zone == NULL) {
        json_decref(wishes);
        return cli_fail(CLI_USAGE, "name the time zone of these hours, like --time-zone Europe/Berlin");
    }
    json_t *body = json_pack("{s:s, s:s, s:s*, s:s, s:o}", "action", "hours", "campaign", c->args[0], "tenant", tenant,
                             "hours", hours, "time_zone", zone);
    (void)json_object_update_new(body, wishes);
    int code = body == NULL ? cli_fail(CLI_USAGE, "an argument is not valid UTF-8")
                            : cli_api_one(a, "POST", CLI_CAMPAIGNS, body, ret);
    json_decref(body);
    return code;
}

/* ---- campaign send ---- */

int cli_hours_read_options(const struct cli *c)
{
    if (cli_has(c, CLI_HOURS) && cli_has(c, CLI_INJECT_URL))
        return cli_fail(CLI_USAGE, "--hours needs the admin API, and --url reaches only an ingress. First run "
                                   "`postrider campaign hours` in the cluster, then send without --hours");
    if (!cli_has(c, CLI_TIME_ZONE))
        return CLI_OK;
    if (!cli_has(c, CLI_HOURS))
        return cli_fail(CLI_USAGE, "--time-zone goes with --hours, like --hours 08:00-20:00");
    (void)setenv("TZ", c->values[CLI_TIME_ZONE], 1);
    tzset();
    return CLI_OK;
}

int cli_hours_plan(const struct cli *c, struct api *a, json_t **ret)
{
    json_t *answer = NULL;
    if (!cli_has(c, CLI_HOURS)) {
        *ret = stored_hours(a, c->args[0], cli_campaign_tenant(c));
        return CLI_OK;
    }
    int code = post(c, a, cli_campaign_tenant(c), c->values[CLI_HOURS],
                    json_pack("{s:b, s:b}", "new_name", true, "dry_run", true), &answer);
    *ret = json_incref(json_object_get(answer, "hours"));
    json_decref(answer);
    return code;
}

int cli_hours_store(const struct cli *c, struct api *a)
{
    json_t *answer = NULL;
    if (!cli_has(c, CLI_HOURS))
        return CLI_OK;
    int code = post(c, a, cli_campaign_tenant(c), c->values[CLI_HOURS], json_pack("{s:b}", "new_name", true), &answer);
    if (code == CLI_OK && !cli_api_bool(answer, "everywhere"))
        code = cli_fail(CLI_UNAVAILABLE, "nothing was sent, because a shard has not confirmed the hours. Run the "
                                         "command again when every shard has a leader");
    json_decref(answer);
    return code;
}

/* ---- campaign hours ---- */

static void print_hours(const struct cli *c, const json_t *answer, struct pr_buf *out)
{
    const json_t *hours = json_object_get(answer, "hours");
    cli_campaign_say_name(answer, out);
    pr_buf_str(out, cli_has(c, CLI_DRY_RUN) ? " would be sent " : " is sent ");
    if (hours == NULL) {
        pr_buf_str(out, "at any time\n");
        return;
    }
    pr_buf_str(out, "only in the hours ");
    cli_hours_say(hours, out);
    pr_buf_str(out, cli_api_bool(hours, "open") ? ", which include the present\n" : ", and not now\n");
}

int cli_cmd_campaign_hours(struct cli *c)
{
    struct api a = {0};
    json_t *answer = NULL;
    int code = cli_api_init(&a, c);
    if (code == CLI_OK) {
        json_t *wishes = json_object();
        cli_api_add_wishes(c, wishes);
        code = post(c, &a, c->values[CLI_TENANT], c->args[1], wishes, &answer);
    }
    if (code == CLI_OK)
        code = cli_show(c, answer, c->args[0], print_hours);
    if (code == CLI_OK && json_is_false(json_object_get(answer, "everywhere")))
        code = cli_fail(CLI_PARTIAL, "the hours are stored, but a shard has not confirmed them: repeat the command");
    json_decref(answer);
    cli_api_fini(&a);
    return code;
}
