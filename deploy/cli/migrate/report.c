/* report.c - the report as text: first what changes mail, with lines of the same text together. */
#include <fnmatch.h>

#include "common/base/alloc.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/migrate/migration.h"

enum { PLACES_SHOWN = 3 };

bool cli_migration_changes_mail(const char *name)
{
    static const char *const harmless[] = {"*time*out*",
                                           "*_time",
                                           "*time_limit",
                                           "*concurrency*",
                                           "*_rate_*",
                                           "*-rate",
                                           "*_rate",
                                           "*error_limit",
                                           "max-smtp-*",
                                           "*-per-connection",
                                           "*connection*_limit",
                                           "mx-connection-*",
                                           "backoff-*",
                                           "retry-after",
                                           "record*",
                                           "move-*",
                                           "delete-after",
                                           "max-size",
                                           "*acct*",
                                           "*log*_file",
                                           "*category*",
                                           "biff",
                                           "*banner*",
                                           "smtp-421-*",
                                           "world-readable"};
    const char *last = strrchr(name, '/');
    for (size_t i = 0; i < PR_ARRAY_LEN(harmless); i++)
        if (fnmatch(harmless[i], last == NULL ? name : last + 1, 0) == 0)
            return false;
    return true;
}

static json_t *member(json_t *map, const char *key, json_t *(*make)(void))
{
    if (json_object_get(map, key) == NULL)
        (void)json_object_set_new(map, key, make());
    return json_object_get(map, key);
}

static void write_places(const json_t *places, size_t from, struct pr_buf *out)
{
    size_t n = json_array_size(places);
    size_t end = PR_MIN(n, from + PLACES_SHOWN);
    for (size_t i = from; i < end; i++)
        pr_buf_printf(out, "%s%s", i == from ? " (" : ", ", json_string_value(json_array_get(places, i)));
    if (end < n)
        pr_buf_printf(out, " and %zu more", n - end);
    pr_buf_char(out, ')');
}

/* names: the places of each. */
static void write_group(const char *text, json_t *names, struct pr_buf *out)
{
    const char *name;
    const char *before = "\n                 also ";
    json_t *places;
    size_t from = 1;
    json_object_foreach (names, name, places) {
        if (from == 1)
            pr_buf_printf(out, "  %-14s %s: %s", json_string_value(json_array_get(places, 0)), name, text);
        if (json_array_size(places) > from) {
            pr_buf_printf(out, "%s%s", before, name);
            write_places(places, from, out);
            before = ", ";
        }
        from = 0;
    }
    pr_buf_char(out, '\n');
}

static void write_section(const struct migration *m, const char *title, const char *result, bool changes_mail,
                          struct pr_buf *out)
{
    json_t *groups = json_object();
    json_t *item;
    const char *text;
    size_t i;
    json_array_foreach (m->items, i, item) {
        if (strcmp(cli_api_str(item, "result"), result) == 0 && cli_api_bool(item, "changes_mail") == changes_mail)
            (void)json_array_append(
                member(member(groups, cli_api_str(item, "text"), json_object), cli_api_str(item, "name"), json_array),
                json_object_get(item, "where"));
    }
    if (json_object_size(groups) > 0) {
        pr_buf_printf(out, "%s:\n", title);
        json_object_foreach (groups, text, item)
            write_group(text, item, out);
        pr_buf_char(out, '\n');
    }
    json_decref(groups);
}

void cli_migration_report_text(const struct migration *m, struct pr_buf *out)
{
    size_t i;
    size_t start = out->len;
    json_t *step;
    write_section(m, "Not possible", "not_possible", true, out);
    json_array_foreach (m->steps, i, step) {
        pr_buf_printf(out, "%s  %zu. %s\n%s", i == 0 ? "Before you start Postrider:\n" : "", i + 1,
                      json_string_value(step), i + 1 == json_array_size(m->steps) ? "\n" : "");
    }
    write_section(m, "Not possible, but it concerns only speed, limits or records", "not_possible", false, out);
    write_section(m, "Carried over", "carried_over", false, out);
    write_section(m, "Not needed", "not_needed", false, out);
    pr_buf_printf(out, "%u carried over, %u not needed, %u not possible\n", m->counts[MIGRATION_CARRIED],
                  m->counts[MIGRATION_NOT_NEEDED], m->counts[MIGRATION_NOT_POSSIBLE]);
    for (i = start; i < out->len; i++)
        if (pr_is_ctl(out->ptr[i]) && out->ptr[i] != '\n')
            out->ptr[i] = ' ';
}
