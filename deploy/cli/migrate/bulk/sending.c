#include "deploy/cli/migrate/bulk/sending.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"
#include "common/delivery/replies/replies.h"
#include "common/mailauth/dkim/key.h"
#include "deploy/cli/client/api.h"

void cli_sending_init(struct sending *s, const struct cli *c, const char *product, const char *source)
{
    *s = (struct sending){.root = {.name = "", .value = "", .where = "", .kind = DIRECTIVE_BLOCK},
                          .entries = json_object()};
    cli_migration_init(&s->m, c, product, source);
}

void cli_sending_fini(struct sending *s)
{
    pr_replies_free(s->shipped);
    json_decref(s->entries);
    cli_migration_fini(&s->m);
}

int cli_sending_finish(struct sending *s, const struct advice *advice)
{
    if (s->root.first == NULL)
        return cli_fail(CLI_FAILED, "%s has no settings", s->m.source);
    cli_sending_complete_limits(s);
    cli_directives_report(&s->m, &s->root, advice);
    if (cli_migration_get(s->m.config, "ingress.listeners") == NULL)
        cli_migration_step(
            &s->m,
            "Say who may submit mail: ingress.listeners, and ingress.trusted_networks or logins. So far nobody may.");
    if (cli_migration_get(s->m.config, "hostname") == NULL)
        cli_migration_step(&s->m, "Set hostname.");
    if (cli_migration_get(s->m.config, "sources") != NULL &&
        cli_sending_entry(s, NULL, "pools[].name", "default") == NULL)
        cli_migration_step(&s->m, "Add a pool named default. Otherwise mail that names no pool leaves from the "
                                  "system's address, without the limits per source.");
    return cli_migration_finish(&s->m);
}

/* ---- values ---- */

static const struct time_unit {
    const char *names[5];
    uint64_t ms;
} time_units[] = {
    {{"ms", "msec", "millis", "millisecond", "milliseconds"}, 1},
    {{"s", "sec", "secs", "second", "seconds"}, 1000},
    {{"m", "min", "mins", "minute", "minutes"}, 60000},
    {{"h", "hr", "hrs", "hour", "hours"}, 3600000},
    {{"d", "d", "d", "day", "days"}, 86400000},
    {{"w", "wk", "wks", "week", "weeks"}, 604800000},
};

/* Digits may be grouped by _ or a comma. 0: there are none, or too many. */
static uint64_t take_count(const char **text)
{
    uint64_t n = 0;
    for (; n <= UINT32_MAX && (pr_is_digit(**text) || (n > 0 && (**text == '_' || **text == ','))); ++*text)
        n = pr_is_digit(**text) ? n * 10 + (uint64_t)(**text - '0') : n;
    *text += strspn(*text, " ");
    return n > UINT32_MAX ? 0 : n;
}

static uint64_t take_unit_ms(const char **text)
{
    struct pr_slice word = pr_slice(*text, 0);
    while (pr_is_alpha(word.ptr[word.len]))
        word.len++;
    *text += word.len + strspn(*text + word.len, " ");
    for (size_t i = 0; i < PR_ARRAY_LEN(time_units); i++)
        if (PR_IS_ONE_OF(word, time_units[i].names))
            return time_units[i].ms;
    return 0;
}

uint64_t cli_sending_duration_ms(const char *text)
{
    const uint64_t most = UINT64_C(1) << 40;
    uint64_t ms = 0;
    while (pr_is_digit(*text) && ms < most) {
        uint64_t count = take_count(&text), unit = *text == '\0' ? 1000 : take_unit_ms(&text);
        ms = unit == 0 ? most : ms + count * unit;
    }
    return *text == '\0' && ms < most ? ms : 0;
}

/* Appends nothing if the value is in no other spelling that we know. */
static void respell(enum conf_type type, const char *value, struct pr_buf *out)
{
    if (type == CONF_DURATION && cli_sending_duration_ms(value) > 0)
        pr_conf_duration_text(cli_sending_duration_ms(value) * 1000, out);
    value += strncmp(value, "local:", 6) == 0 ? 6 : 0;
    uint64_t count = take_count(&value);
    if (type == CONF_UINT && count > 0 && *value == '\0')
        pr_buf_u64(out, count);
    if (type != CONF_RATE || count == 0 || *value++ != '/')
        return;
    uint64_t units = pr_is_digit(*value) ? take_count(&value) : 1, per_ms = units * take_unit_ms(&value),
             day_ms = 86400000;
    if (per_ms < 1000 || per_ms > day_ms || (*value != '\0' && strncmp(value, ",max_burst=", 11) != 0))
        return;
    pr_conf_rate_text(&(struct pr_rate){units == 1 ? count : count * day_ms / per_ms, units == 1 ? per_ms : day_ms},
                      out);
}

const char *cli_sending_value(struct sending *s, struct directive *d, const char *setting, const char *value)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, setting);
    struct conf_fault fault = {0};
    struct pr_buf text = {0};
    void *field = pr_arena_zalloc(&s->m.arena, item->size);
    respell(item->type, value, &text);
    const struct conf_input in = {.text = pr_slice_str(text.len == 0 ? value : TEXT_OF(s, pr_buf_slice(&text))),
                                  .substituted = true};
    const char *ours = NULL;
    pr_buf_clear(&text);
    if (!pr_utf8_valid(in.text))
        NOT_POSSIBLE(s, d, "%s: the value is not UTF-8", setting);
    else if ((item->type == CONF_UINT || item->type == CONF_RATE) && value[0] == '0' && value[strspn(value, "0")] < '0')
        NOT_POSSIBLE(s, d, "%s cannot be 0: leave it out for no limit, or stop the mail with `postrider dest suspend`",
                     setting);
    else if (pr_conf_value_parse(item, &in, &s->m.arena, field, &fault) != 0)
        NOT_POSSIBLE(s, d, "%s: %s%s%s", setting, pr_buf_cstr(&fault.message), fault.hint.len > 0 ? "; " : "",
                     pr_buf_cstr(&fault.hint));
    else
        ours = pr_conf_value_text(item, field, &text) ? TEXT_OF(s, pr_buf_slice(&text)) : in.text.ptr;
    pr_conf_fault_fini(&fault);
    pr_buf_fini(&text);
    return ours;
}

bool cli_sending_set(struct sending *s, struct directive *d, json_t *entry, const char *setting, const char *value)
{
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, setting);
    const char *brackets = strstr(setting, "[]."), *key = brackets == NULL ? setting : brackets + 3, *have;
    json_t *map = brackets == NULL ? s->m.config : entry;
    if (d == NULL || map == NULL || (value = cli_sending_value(s, d, setting, value)) == NULL)
        return false;
    CARRIED(s, d, "%s", setting);
    STRINGS_EACH (have, i, cli_migration_get(map, key))
        if (item->type != CONF_DURATION && strcmp(have, value) == 0)
            return true;
    const char *comment = brackets == NULL ? TEXT(s, "%s, %s", d->name, d->where) : NULL;
    json_t *json = item->type == CONF_UINT ? json_integer((json_int_t)take_count(&value)) : cli_migration_string(value);
    if ((item->flags & CONF_F_LIST) != 0)
        (void)cli_migration_append(map, key, json, comment);
    else
        cli_migration_set(map, key, json, comment);
    return true;
}

json_t *cli_sending_entry(struct sending *s, struct directive *d, const char *setting, const char *name)
{
    const char *brackets = strstr(setting, "[]."), *list = TEXT_OF(s, pr_slice(setting, (size_t)(brackets - setting)));
    if (strcmp(brackets, "[].name") == 0 && !pr_all_alnum(pr_slice_str(name), "-._")) {
        NOT_POSSIBLE(s, d, "%s has only letters, digits, hyphens, dots and underscores: rename %s", setting, name);
        return NULL;
    }
    if ((name = cli_sending_value(s, d, setting, name)) == NULL)
        return NULL;
    const char *key = TEXT(s, "%s %s", list, name);
    size_t most = (size_t)pr_conf_schema_find(&pr_conf_schema, list)->max;
    json_t *entry = json_object_get(s->entries, key);
    if (entry != NULL || d == NULL)
        return entry;
    if (most > 0 && json_array_size(cli_migration_get(s->m.config, list)) >= most) {
        NOT_POSSIBLE(s, d, "%s can have at most %zu entries", list, most);
        return NULL;
    }
    entry = cli_migration_append(s->m.config, list, json_pack("{s:s}", brackets + 3, name), d->where);
    (void)json_object_set(s->entries, key, entry);
    return entry;
}

/* ---- sources, pools and keys ---- */

json_t *cli_sending_source(struct sending *s, struct directive *d, const char *name, const char *address)
{
    struct in6_addr ip;
    if (!pr_conf_parse_address(pr_slice_str(address), &ip) || IN6_IS_ADDR_UNSPECIFIED(&ip) ||
        strcmp(address, "0.0.0.0") == 0) {
        NOT_POSSIBLE(s, d, "\"%s\" is not one IP address: add an entry to sources for each address", address);
        return NULL;
    }
    json_t *source = cli_sending_entry(s, d, "sources[].name", name);
    (void)cli_sending_set(s, d, source, strchr(address, ':') == NULL ? "sources[].ipv4" : "sources[].ipv6", address);
    return source;
}

json_t *cli_sending_pool(struct sending *s, struct directive *d)
{
    json_t *pool = d == NULL ? NULL : cli_sending_entry(s, NULL, "pools[].name", d->value);
    if (d != NULL && pool == NULL)
        NOT_POSSIBLE(s, d, "%s has no source address that was carried over: add it to sources and pools", d->value);
    return pool;
}

void cli_sending_default_pool(struct sending *s, struct directive *d)
{
    json_t *sources = json_object_get(cli_sending_pool(s, d), "sources");
    json_t *pool = sources == NULL ? NULL : cli_sending_entry(s, d, "pools[].name", "default");
    if (pool != NULL && json_object_get(pool, "sources") == NULL)
        cli_migration_set(pool, "sources", json_deep_copy(sources), NULL);
    if (json_equal(json_object_get(pool, "sources"), sources))
        CARRIED(s, d, "the pool named default");
    else
        NOT_POSSIBLE(s, d, "the pool named default has other sources: set `pool` for the listener or login");
}

json_t *cli_sending_key(struct sending *s, struct directive *d, const char *domain, const char *selector,
                        const char *path)
{
    json_t *entry = cli_sending_entry(s, NULL, "dkim.keys[].domain", domain);
    struct dkim_key *key = NULL;
    struct pr_slice pem;
    const char *why = NULL, *fault;
    if (!pr_conf_selector_valid(pr_slice_str(selector)))
        why = "it has no valid selector";
    else if (entry != NULL && strcmp(cli_api_str(entry, "selector"), selector) != 0)
        why = "an earlier key signs for this domain, from all sources";
    else if (entry == NULL && (why = cli_directives_read_file(&s->m, path, &pem)) == NULL &&
             pr_dkim_key_parse(pem, &key, &fault) != 0)
        why = TEXT(s, "%s: %s", path, fault);
    pr_dkim_key_free(key);
    if (why != NULL) {
        NOT_POSSIBLE(s, d, "%s", why);
        if (entry == NULL)
            cli_migration_step(
                &s->m,
                "Mail of %s would leave unsigned: add its key to dkim.keys, or make one with `postrider dkim new`.",
                domain);
        return NULL;
    }
    CARRIED(s, d, "dkim.keys, with a copy of the key");
    if (entry == NULL && (entry = cli_sending_entry(s, d, "dkim.keys[].domain", domain)) != NULL) {
        cli_migration_set(entry, "selector", json_string(selector), NULL);
        cli_migration_set(
            entry, "key_file",
            cli_migration_string(cli_migration_file(&s->m, TEXT(s, "dkim-%s-%s.key", domain, selector), pem, true)),
            NULL);
    }
    return entry;
}
