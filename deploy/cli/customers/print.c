#include "deploy/cli/customers/print.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"

enum { COLUMNS = 4, TXT_STRING_MAX = 255 };

static void add_text(const json_t *o, const char *key, struct pr_buf *out)
{
    cli_clean(pr_slice_str(cli_api_str(o, key)), out);
}

static void add_scalar(const json_t *value, struct pr_buf *out)
{
    if (json_is_string(value))
        cli_clean(pr_slice_str(json_string_value(value)), out);
    else if (json_is_integer(value))
        pr_buf_printf(out, "%lld", (long long)json_integer_value(value));
    else if (json_is_boolean(value))
        pr_buf_str(out, json_is_true(value) ? "true" : "false");
}

/* A dash if it is not set. */
static void add_value(json_t *value, struct pr_buf *out)
{
    size_t start = out->len;
    add_scalar(value, out);
    for (size_t i = 0; i < json_array_size(value); i++) {
        pr_buf_str(out, i == 0 ? "" : ",");
        add_scalar(json_array_get(value, i), out);
    }
    for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it)) {
        if (json_is_null(json_object_iter_value(it)))
            continue;
        pr_buf_printf(out, "%s%s=", out->len == start ? "" : ",", json_object_iter_key(it));
        add_scalar(json_object_iter_value(it), out);
    }
    if (out->len == start)
        pr_buf_char(out, '-');
}

/* A template's bodies are shown by their size. */
static void add_field(const char *name, json_t *value, struct pr_buf *out)
{
    if (json_is_string(value) && (strcmp(name, "text") == 0 || strcmp(name, "html") == 0 || strcmp(name, "logo") == 0))
        pr_buf_printf(out, "%zu bytes", json_string_length(value));
    else
        add_value(value, out);
}

/* ---- lists ---- */

static void add_id(const json_t *o, struct cli_table *t)
{
    cli_table_cell(t, "%s", cli_api_str(o, "id")[0] != '\0' ? cli_api_str(o, "id") : "-");
}

static void add_row(enum cust_kind kind, const json_t *o, struct cli_table *t)
{
    static const char *const fields[CUST_KIND_NR][COLUMNS] = {{"connections", "rate", "quota", "pools"},
                                                              {"tenant", "state", "return_path"},
                                                              {"id", "may_send", "may_manage", "class"},
                                                              {"url", "kinds", "paused"},
                                                              {"subject", "text", "html"},
                                                              {"title", "public", "description"}};
    struct pr_buf text = {0};
    cli_customer_title(kind, o, &text);
    cli_table_cell(t, "%s", pr_buf_cstr(&text));
    for (size_t i = 0; i < COLUMNS && fields[kind][i] != NULL; i++) {
        pr_buf_clear(&text);
        add_field(fields[kind][i], json_object_get(o, fields[kind][i]), &text);
        cli_table_cell(t, "%s", pr_buf_cstr(&text));
    }
    pr_buf_fini(&text);
    if (cli_api_bool(o, "read_only"))
        cli_table_cell(t, "%s (read-only)", cli_api_str(o, "defined_in"));
    else if (cli_api_str(o, "shadowed_by")[0] != '\0')
        cli_table_cell(t, "overridden by %s", cli_api_str(o, "shadowed_by"));
    else if (cli_api_str(o, "applied_by")[0] != '\0')
        cli_table_cell(t, "set %s", cli_api_str(o, "applied_by"));
    else
        cli_table_cell(t, "API");
    if (kind == CUST_TENANT) {
        cli_table_cell(t, "%s", cli_api_str(o, "state"));
        add_id(o, t);
    }
}

static void add_deleted(const json_t *o, struct cli_table *t)
{
    const json_t *removal = json_object_get(o, "removal");
    cli_table_cell(t, "%s", cli_api_str(o, "name"));
    add_id(o, t);
    cli_table_cell(t, "%s", cli_api_str(removal, "step"));
    cli_table_cell(t, "%s", cli_api_str(removal, "mail"));
    cli_table_cell(t, "%llu", (unsigned long long)cli_api_num(removal, "messages"));
}

int cli_customers_print(const struct cli *c, enum cust_kind kind, const json_t *list)
{
    static const char *const headers[CUST_KIND_NR][COLUMNS + 5] = {
        {"NAME", ">CONNECTIONS", "RATE", "QUOTA", "POOLS", "ORIGIN", "STATE", "ID"},
        {"NAME", "TENANT", "STATE", "RETURN-PATH", "ORIGIN"},
        {"NAME", "ID", "MAY-SEND", "MAY-MANAGE", "CLASS", "ORIGIN"},
        {"NAME", "URL", "KINDS", "PAUSED", "ORIGIN"},
        {"NAME", "SUBJECT", ">TEXT", ">HTML", "ORIGIN"},
        {"NAME", "TITLE", "PUBLIC", "DESCRIPTION", "ORIGIN"}};
    struct pr_buf out = {0};
    struct cli_table t;
    static const char *const of_deleted[] = {"NAME", "ID", "STEP", "MAIL", ">QUEUED", NULL};
    bool deleted = pr_slice_eq_str(pr_slice_str(c->values[CLI_STATE]), "deleted");
    cli_table_init(&t, deleted ? of_deleted : headers[kind], !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *o = json_array_get(list, i);
        if (c->output == CLI_TABLE && deleted) {
            add_deleted(o, &t);
        } else if (c->output == CLI_TABLE) {
            add_row(kind, o, &t);
        } else if (c->output == CLI_JSONL) {
            cli_api_dump(o, true, &out);
        } else if (c->output == CLI_NAME) {
            cli_customer_title(kind, o, &out);
            pr_buf_char(&out, '\n');
        }
    }
    if (c->output == CLI_TABLE)
        cli_table_print(&t, &out);
    else if (c->output == CLI_JSON)
        cli_api_dump(list, false, &out);
    cli_table_fini(&t);
    return cli_print(&out);
}

/* ---- one object ---- */

static void add_strings(struct pr_slice text, struct pr_buf *out)
{
    pr_buf_char(out, '"');
    for (size_t i = 0; i < text.len; i++) {
        if (i > 0 && i % TXT_STRING_MAX == 0)
            pr_buf_str(out, "\" \"");
        if (text.ptr[i] == '"' || text.ptr[i] == '\\')
            pr_buf_char(out, '\\');
        cli_clean(pr_slice(text.ptr + i, 1), out);
    }
    pr_buf_char(out, '"');
}

/* As lines of a zone file. */
static void add_records(const json_t *records, struct pr_buf *out)
{
    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *r = json_array_get(records, i);
        pr_buf_printf(out, "; %s%s: %s", cli_api_str(r, "purpose"), cli_api_bool(r, "required") ? " (required)" : "",
                      cli_api_str(r, "finding"));
        pr_buf_str(out, cli_api_str(r, "problem")[0] == '\0' ? "" : ": ");
        add_text(r, "problem", out);
        pr_buf_printf(out, "\n%s. IN %s ", cli_api_str(r, "name"), cli_api_str(r, "type"));
        if (strcmp(cli_api_str(r, "type"), "TXT") == 0)
            add_strings(pr_slice_str(cli_api_str(r, "value")), out);
        else
            add_text(r, "value", out);
        pr_buf_char(out, '\n');
    }
}

static void add_suspensions(const json_t *list, struct pr_buf *out)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *s = json_array_get(list, i);
        pr_buf_printf(out, "  %-15sby the %s, ends ", json_object_get(s, "rate") != NULL ? "slowed" : "suspended",
                      cli_api_str(s, "origin"));
        if (json_is_null(json_object_get(s, "until_ms")))
            pr_buf_str(out, "when resumed");
        else
            cli_as_until(json_object_get(s, "until_ms"), out);
        pr_buf_str(out, cli_api_str(s, "reason")[0] != '\0' ? ": " : "");
        add_text(s, "reason", out);
        pr_buf_char(out, '\n');
    }
}

static void add_object(enum cust_kind kind, const json_t *o, struct pr_buf *out)
{
    static const char *const shown[] = {
        "unicode_name",   "id",          "tenant",        "secret",       "connections",
        "rate",           "quota",       "quota_reserve", "intake_rate",  "monthly_quota",
        "queue_messages", "queue_size",  "lifetimes",     "pools",        "track",
        "link_host",      "state",       "return_path",   "may_send",     "may_manage",
        "class",          "classes",     "may_set",       "protections",  "url",
        "kinds",          "paused",      "format",        "batch_events", "public_key",
        "subject",        "text",        "html",          "title",        "description",
        "public",         "logo",        "colour",        "done_url",     "applied_by",
        "defined_in",     "shadowed_by", "claim"};
    const json_t *keys = json_object_get(o, "keys");
    pr_buf_printf(out, "%s%s ", out->len > 0 ? "\n" : "", pr_cust_kind_names[kind]);
    cli_customer_title(kind, o, out);
    pr_buf_char(out, '\n');
    for (size_t i = 0; i < PR_ARRAY_LEN(shown); i++) {
        json_t *value = json_object_get(o, shown[i]);
        if (value == NULL || json_is_null(value))
            continue;
        pr_buf_printf(out, "  %-15s", shown[i]);
        add_field(shown[i], value, out);
        pr_buf_str(out, strcmp(shown[i], "secret") == 0 ? "  (shown only now)\n" : "\n");
    }
    for (size_t i = 0; i < json_array_size(keys); i++)
        pr_buf_printf(out, "  %-15s%s, %s\n", "key", cli_api_str(json_array_get(keys, i), "selector"),
                      cli_api_str(json_array_get(keys, i), "state"));
    add_suspensions(json_object_get(o, "suspensions"), out);
    add_records(json_object_get(o, "records"), out);
}

int cli_customer_print(const struct cli *c, enum cust_kind kind, const json_t *object)
{
    struct pr_buf out = {0};
    char plural[16];
    if (c->output == CLI_NAME) {
        cli_customer_title(kind, object, &out);
        pr_buf_char(&out, '\n');
    } else if (c->output == CLI_TABLE) {
        add_object(kind, object, &out);
    } else {
        cli_api_dump(object, c->output == CLI_JSONL, &out);
    }
    for (unsigned k = CUST_DOMAIN; c->output == CLI_TABLE && k < CUST_KIND_NR; k++) {
        (void)snprintf(plural, sizeof plural, "%ss", pr_cust_kind_names[k]);
        const json_t *list = json_object_get(object, plural);
        for (size_t i = 0; i < json_array_size(list); i++)
            add_object((enum cust_kind)k, json_array_get(list, i), &out);
    }
    return cli_print(&out);
}

int cli_webhook_status_print(const struct cli *c, const json_t *status)
{
    static const char *const shown[] = {"state", "error", "lag_ms", "dropped", "set_aside"};
    static const char *const of_event[] = {"time", "event", "recipient"};
    const json_t *events = json_object_get(status, "set_aside_events");
    struct pr_buf out = {0};
    if (c->output != CLI_TABLE) {
        cli_api_dump(status, c->output == CLI_JSONL, &out);
        return cli_print(&out);
    }
    pr_buf_str(&out, "webhook ");
    add_text(status, "name", &out);
    for (size_t i = 0; i < PR_ARRAY_LEN(shown); i++) {
        json_t *value = json_object_get(status, shown[i]);
        if (value == NULL || json_is_null(value))
            continue;
        pr_buf_printf(&out, "\n  %-15s", shown[i]);
        add_value(value, &out);
    }
    for (size_t i = 0; i < json_array_size(events); i++)
        for (size_t k = 0; k < PR_ARRAY_LEN(of_event); k++) {
            pr_buf_str(&out, k == 0 ? "\n    " : "  ");
            add_text(json_object_get(json_array_get(events, i), "event"), of_event[k], &out);
        }
    pr_buf_char(&out, '\n');
    return cli_print(&out);
}

/* ---- changes ---- */

void cli_change_text(const json_t *change, bool done, struct pr_buf *out)
{
    json_t *fields = json_object_get(change, "fields");
    pr_buf_printf(out, "%s%s%s %s ", done ? "" : "would ", cli_api_str(change, "action"), done ? "d" : "",
                  cli_api_str(change, "kind"));
    add_text(change, "name", out);
    pr_buf_char(out, '\n');
    for (void *it = json_object_iter(fields); it != NULL; it = json_object_iter_next(fields, it)) {
        pr_buf_printf(out, "  %s: ", json_object_iter_key(it));
        add_field(json_object_iter_key(it), json_object_get(json_object_iter_value(it), "old"), out);
        pr_buf_str(out, " -> ");
        add_field(json_object_iter_key(it), json_object_get(json_object_iter_value(it), "new"), out);
        pr_buf_char(out, '\n');
    }
    const json_t *mail = json_object_get(change, "mail");
    if (mail != NULL)
        pr_buf_printf(out, "  queued messages to %s: %llu\n", cli_api_str(mail, "action"),
                      (unsigned long long)cli_api_num(mail, "messages"));
    if (json_object_get(change, "secret") != NULL)
        pr_buf_printf(out, "  secret: %s  (shown only now)\n", cli_api_str(change, "secret"));
    add_records(json_object_get(change, "records"), out);
}

int cli_changes_print(const struct cli *c, const json_t *changes, bool done)
{
    struct pr_buf out = {0};
    json_t *real = json_array();
    for (size_t i = 0; i < json_array_size(changes); i++) {
        json_t *change = json_array_get(changes, i);
        if (strcmp(cli_api_str(change, "action"), "keep") == 0)
            continue;
        (void)json_array_append(real, change);
        if (c->output == CLI_TABLE)
            cli_change_text(change, done, &out);
        else if (c->output == CLI_JSONL)
            cli_api_dump(change, true, &out);
        else if (c->output == CLI_NAME)
            pr_buf_printf(&out, "%s\n", cli_api_str(change, "name"));
    }
    json_t *whole = json_pack("{s:b, s:o}", "dry_run", !done, "changes", real);
    if (c->output == CLI_JSON)
        cli_api_dump(whole, false, &out);
    json_decref(whole);
    return cli_print(&out);
}
