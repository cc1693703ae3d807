/* relay add, list and remove, and what `status` says about a relay that takes the overflow of a warm-up. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/feedback.h"
#include "common/delivery/feedback/relay_mark.h"
#include "common/delivery/formats/signature.h"
#include "common/sys/clock.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/client/output.h"

enum { KEY_MAX = 4096, DAY_MS = 24 * 3600 * 1000 };

static const struct service {
    const char *name, *host, *login, *where, *events, *key;
} services[] = {
    [RELAY_SENDGRID] = {"sendgrid", "smtp.sendgrid.net", "apikey", "Settings > Mail Settings > Event Webhooks",
                        "Bounced, Dropped, Spam Reports, Unsubscribed, Group Unsubscribes",
                        "switch on Signature Verification, and save its verification key in a file"},
    [RELAY_MAILGUN] = {"mailgun", "smtp.mailgun.org", NULL, "Send > Webhooks",
                       "Permanent Failure, Spam Complaints, Unsubscribes",
                       "save the HTTP webhook signing key in a file"},
};

struct relay {
    const struct cli *c;
    const struct service *service;
    const char *name;
    struct api api;
    struct pr_arena arena;
};

/* As YAML. */
static const char *quoted(struct relay *r, const char *text)
{
    struct pr_buf out = {0};
    pr_json(&out, J_STR(NULL, text));
    return pr_arena_take_cstr(&r->arena, &out);
}

/* NULL, after saying why: there is no such file. */
static const char *absolute(struct relay *r, enum cli_option option)
{
    char *path = realpath(r->c->values[option], NULL);
    const char *copy = path == NULL ? NULL : pr_arena_cstr(&r->arena, pr_slice_str(path));
    if (path == NULL)
        (void)cli_fail(CLI_USAGE, "--%s: there is no file %s", cli_options[option].name, r->c->values[option]);
    free(path);
    return copy;
}

static int check_key(const struct relay *r, const char *path)
{
    struct pr_buf text = {0};
    int err = cli_read_file(path, KEY_MAX, &text, NULL);
    struct pr_slice key = pr_text_trim(pr_buf_slice(&text));
    bool good = err == 0 && key.len > 0 && (r->service != &services[RELAY_SENDGRID] || pr_sendgrid_is_key(key));
    pr_buf_wipe(&text);
    return good ? CLI_OK : cli_fail(CLI_USAGE, "%s does not have the key of the webhook: %s", path, r->service->key);
}

const char *cli_pool_of_own_sources(const struct pr_config *config)
{
    const char *pool = NULL;
    for (const struct pr_conf_source *s = config->sources + config->n_sources; s-- > config->sources;)
        if (s->pool != NULL && !pr_source_is_relay(s) && (pool == NULL || s->warmup.start != NULL))
            pool = s->pool;
    return pool;
}

static const char *next_hop(struct relay *r)
{
    struct pr_slice port,
        host = pr_slice_cut(pr_slice_str(cli_has(r->c, CLI_RELAY) ? r->c->values[CLI_RELAY] : r->service->host), ':',
                            &port);
    return quoted(r, pr_arena_printf(&r->arena, "[%.*s]:%s", PR_SLICE_ARG(host), port.len > 0 ? port.ptr : "587"));
}

static int add_source(struct relay *r, const char *webhook)
{
    const struct cli *c = r->c;
    struct pr_arena *a = &r->arena;
    const char *login = cli_has(c, CLI_RELAY_LOGIN) ? c->values[CLI_RELAY_LOGIN] : r->service->login;
    const char *pool = cli_pool_of_own_sources(r->api.config);
    uint32_t cap = 0;
    if (pool == NULL)
        return cli_fail(CLI_REFUSED, "a relay joins a pool of your own addresses: first add sources and pools");
    if (!cli_has(c, CLI_PASSWORD_FILE) || login == NULL)
        return cli_fail(CLI_USAGE, "give the relay's SMTP password in --password-file%s",
                        login == NULL ? ", and --relay-login" : "");
    if (cli_has(c, CLI_DAILY_CAP) && pr_parse_u32(pr_slice_str(c->values[CLI_DAILY_CAP]), UINT32_MAX, &cap) != 0)
        return cli_fail(CLI_USAGE, "--daily-cap must be a number of messages");
    const char *password = absolute(r, CLI_PASSWORD_FILE), *via = next_hop(r);
    if (password == NULL)
        return CLI_USAGE;
    const char *const pairs[] = {
        "sources[]",
        pr_arena_printf(a, "{name: %s, via: %s, daily_cap: %u}", quoted(r, r->name), via, cap),
        pr_arena_printf(a, "pools[%s].sources[]", pool),
        pr_arena_printf(a, "\"%s:0\"", r->name),
        "delivery.credentials[]",
        pr_arena_printf(a, "{next_hop: %s, login: %s, password_file: %s}", via, quoted(r, login), quoted(r, password)),
        "feedback.relays[]",
        webhook,
        NULL};
    return cli_config_set_together(c, pairs);
}

/* A relay that is in the file already gets only its webhook. */
static int add(struct relay *r)
{
    const char *key = absolute(r, CLI_KEY_FILE);
    if (key == NULL)
        return CLI_USAGE;
    PR_TRY(check_key(r, key));
    const char *webhook = pr_arena_printf(&r->arena, "{source: %s, service: %s, key: %s}", quoted(r, r->name),
                                          r->service->name, quoted(r, pr_arena_printf(&r->arena, "file:%s", key)));
    if (pr_config_pool_relay(r->api.config, pr_slice_str(r->name)) == NULL)
        return add_source(r, webhook);
    return cli_config_set_together(r->c, (const char *const[]){"feedback.relays[]", webhook, NULL});
}

static bool make_url(const struct pr_conf_feedback *f, const char *name, struct pr_buf *out)
{
    pr_buf_printf(out, "%s%s", f->unsubscribe.url,
                  pr_slice_iends(pr_slice_str(f->unsubscribe.url), PR_SLICE_LIT("/")) ? "" : "/");
    return f->keys[0].secret != NULL && pr_relay_path(pr_slice_str(f->keys[0].secret), pr_slice_str(name), out);
}

static int print(struct relay *r, bool added)
{
    const struct service *s = r->service;
    struct pr_buf url = {0}, out = {0};
    bool made = make_url(&r->api.config->feedback, r->name, &url);
    if (r->c->output == CLI_TABLE)
        pr_buf_printf(&out, "Enter this at %s, under %s:\n  URL     %s\n  events  %s\n", s->name, s->where,
                      pr_buf_cstr(&url), s->events);
    else
        pr_json(&out,
                J_OBJECT(NULL, J_STR("source", r->name), J_BOOL("added", added), J_SLICE("url", pr_buf_slice(&url)),
                         J_STR("events", s->events)),
                J_END_LINE);
    int code = made ? cli_print(&out) : cli_fail(CLI_FAILED, "the URL cannot be signed");
    if (added)
        cli_note("now run `postrider config apply`%s, and then `postrider doctor`",
                 r->api.config->cluster.on ? " with these settings on each machine" : "");
    else if (pr_config_feedback_relay(r->api.config, pr_slice_str(r->name)) == NULL)
        cli_note("nothing is changed yet. There, %s; then run this again with --key-file", s->key);
    pr_buf_fini(&url);
    pr_buf_fini(&out);
    return code;
}

int cli_cmd_relay_add(struct cli *c)
{
    struct relay r = {.c = c, .service = services};
    while (!pr_slice_ieq_str(pr_slice_str(c->args[0]), r.service->name))
        if (++r.service == services + PR_ARRAY_LEN(services))
            return cli_fail(CLI_USAGE, "SERVICE is sendgrid or mailgun");
    r.name = c->n_args > 1 ? c->args[1] : r.service->name;
    if (r.name[0] == '\0' || !pr_all_alnum(pr_slice_str(r.name), "-_."))
        return cli_fail(CLI_USAGE, "NAME has letters, digits, hyphens, dots and underscores");
    int code = cli_api_init(&r.api, c);
    if (code == CLI_OK && (!pr_config_makes_links(r.api.config) || r.api.config->feedback.keys[0].secret == NULL))
        code = cli_fail(
            CLI_REFUSED,
            "the relay's events arrive where unsubscribe links do: first set feedback.keys and feedback.unsubscribe");
    bool adds = code == CLI_OK && cli_has(c, CLI_KEY_FILE);
    if (adds && pr_config_feedback_relay(r.api.config, pr_slice_str(r.name)) != NULL)
        code = cli_fail(CLI_REFUSED, "feedback.relays has %s already: change it there, or give another NAME", r.name);
    else if (adds)
        code = add(&r);
    if (code == CLI_OK)
        code = print(&r, adds);
    pr_arena_fini(&r.arena);
    cli_api_fini(&r.api);
    return code;
}

/* A route, or another relay, may use the same login. */
static bool has_own_login(const struct pr_config *config, const struct pr_conf_source *relay)
{
    bool has = false;
    for (size_t i = 0; i < config->delivery.n_credentials; i++)
        has = has || strcmp(config->delivery.credentials[i].next_hop, relay->via.text) == 0;
    for (const struct pr_conf_source *s = config->sources; s < config->sources + config->n_sources; s++)
        has = has && (s == relay || !pr_slice_eq_str(pr_slice_str(s->via.text), relay->via.text));
    for (size_t i = 0; i < config->n_routes; i++)
        has = has && !pr_slice_eq_str(pr_slice_str(config->routes[i].text), relay->via.text);
    return has;
}

static int remove_source(struct relay *r, const struct pr_conf_source *relay)
{
    const struct {
        bool exists;
        const char *list, *value;
    } places[] = {{true, "sources[]-name", relay->name},
                  {relay->pool != NULL,
                   pr_arena_printf(&r->arena, "pools[%s].sources[]-", relay->pool != NULL ? relay->pool : ""),
                   relay->name},
                  {has_own_login(r->api.config, relay), "delivery.credentials[]-next_hop", relay->via.text},
                  {pr_config_feedback_relay(r->api.config, pr_slice_str(relay->name)) != NULL,
                   "feedback.relays[]-source", relay->name}};
    const char *pairs[2 * PR_ARRAY_LEN(places) + 1] = {0};
    for (size_t i = 0, n = 0; i < PR_ARRAY_LEN(places); i++)
        if (places[i].exists) {
            pairs[n++] = places[i].list;
            pairs[n++] = places[i].value;
        }
    PR_TRY(cli_config_set_together(r->c, pairs));
    cli_note("%s is removed. Now run `postrider config apply`%s", relay->name,
             r->api.config->cluster.on ? ", and repeat both on each machine" : "");
    return CLI_OK;
}

int cli_cmd_relay_remove(struct cli *c)
{
    struct relay r = {.c = c};
    int code = cli_api_init(&r.api, c);
    const struct pr_conf_source *relay =
        code == CLI_OK ? pr_config_pool_relay(r.api.config, pr_slice_str(c->args[0])) : NULL;
    if (code == CLI_OK)
        code = relay != NULL ? remove_source(&r, relay)
                             : cli_fail(CLI_NOTHING, "there is no relay %s: see `postrider sources`", c->args[0]);
    pr_arena_fini(&r.arena);
    cli_api_fini(&r.api);
    return code;
}

int cli_cmd_relay_list(struct cli *c)
{
    static const struct cli_column columns[] = {
        {"SOURCE", "source", cli_as_text}, {"SERVICE", "service", cli_as_text}, {"URL", "url", cli_as_text}, {0}};
    struct api a = {0};
    struct pr_buf url = {0}, out = {0};
    json_t *rows = json_array();
    int code = cli_api_init(&a, c);
    for (size_t i = 0; code == CLI_OK && i < a.config->feedback.n_relays; i++) {
        const struct pr_conf_feedback_relay *r = &a.config->feedback.relays[i];
        pr_buf_clear(&url);
        if (!make_url(&a.config->feedback, r->source, &url))
            code = cli_fail(CLI_FAILED, "feedback.keys cannot be read: run this as root");
        (void)json_array_append_new(rows, json_pack("{s:s,s:s,s:s}", "source", r->source, "service",
                                                    services[r->service].name, "url", pr_buf_cstr(&url)));
    }
    if (c->output != CLI_TABLE)
        cli_dump_rows(c, rows, "source", &out);
    else if (json_array_size(rows) > 0)
        cli_columns_print(c, columns, rows, &out);
    else if (code == CLI_OK)
        cli_note("no relay reports to us: see `postrider relay add`");
    if (code == CLI_OK)
        code = cli_print(&out);
    json_decref(rows);
    pr_buf_fini(&url);
    pr_buf_fini(&out);
    cli_api_fini(&a);
    return code;
}

/* ---- status ---- */

/* Until the last calendar of the pool's addresses has ended. */
static uint64_t days_left(const json_t *sources, const char *pool)
{
    uint64_t days = 0;
    json_t *source, *budget;
    size_t i, k;
    json_array_foreach (sources, i, source) {
        if (cli_api_find(json_object_get(source, "pools"), "name", pool) == NULL)
            continue;
        json_array_foreach (json_object_get(source, "warmup"), k, budget) {
            uint64_t end = json_array_size(json_object_get(budget, "plan")) + 1, day = cli_api_num(budget, "day");
            uint64_t start_ms = cli_api_num(budget, "start") * 1000, now_ms = pr_clock_now().wall.ms;
            uint64_t until_start = day > 0 || start_ms <= now_ms ? 0 : (start_ms - now_ms) / DAY_MS;
            if (end > 1 && day < end)
                days = PR_MAX(days, until_start + end - day);
        }
    }
    return days;
}

void cli_relay_lines(const json_t *sources, struct pr_buf *out)
{
    json_t *source, *pool;
    size_t i, k;
    json_array_foreach (sources, i, source) {
        bool overflow_only =
            cli_api_str(source, "via")[0] != '\0' && json_array_size(json_object_get(source, "pools")) > 0;
        uint64_t days = 0;
        json_array_foreach (json_object_get(source, "pools"), k, pool) {
            overflow_only = overflow_only && cli_api_num(pool, "weight") == 0;
            days = PR_MAX(days, overflow_only ? days_left(sources, cli_api_str(pool, "name")) : 0);
        }
        if (overflow_only && days == 0)
            pr_buf_printf(out, "relay %s: no warm-up needs it any more\n", cli_api_str(source, "source"));
        else if (overflow_only)
            pr_buf_printf(out, "relay %s: the warm-up no longer needs it from %.10s, if it advances every day\n",
                          cli_api_str(source, "source"), cli_time(pr_clock_now().wall.ms + days * DAY_MS).text);
    }
}
