/* cmd_event_log.c - events list: the event log from a position on. One node is enough, and when it goes another continues. */
#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/log_search.h"

enum { PAGE = 2000, PAGE_BACKWARDS = 1000, LOOK_EVERY_MS = 300 };

struct walk {
    const struct cli *c;
    struct api api;
    bool backwards, one_document; /* -o json without --follow */
    struct pr_buf filter;
    struct pr_buf place; /* the word of the query that says where to go on */
    char *position;      /* owned; NULL before the first answer */
    uint64_t shown, missed, aged_ms;
    bool more, behind;
    json_t *missing; /* owned: the shards that the last answer lacks; NULL: none */
};

static void print_line(const struct cli *c, const json_t *e, struct pr_buf *out)
{
    static const char *const usual[] = {"recipient", "domain", "failure", "reply", "reason", "dns_name", "url", "machine"},
                      *const wide[] = {"tenant", "campaign", "sender", "remote", "provider", "source"};
    pr_buf_printf(out, "%.19s  %-16s  %-13s", cli_api_str(e, "time"), cli_api_str(e, "id"), cli_api_str(e, "event"));
    for (size_t i = 0; i < PR_ARRAY_LEN(usual); i++) {
        const char *text = cli_api_str(e, usual[i]);
        pr_buf_str(out, text[0] == '\0' ? "" : "  ");
        cli_clean(pr_slice_str(text), out);
    }
    for (size_t i = 0; c->variant == CLI_WIDE && i < PR_ARRAY_LEN(wide); i++) {
        pr_buf_printf(out, "  %s=", wide[i]);
        cli_clean(pr_slice_str(cli_api_str(e, wide[i])), out);
    }
    pr_buf_char(out, '\n');
}

static void print_event(const struct walk *w, const json_t *e, struct pr_buf *out)
{
    if (w->one_document)
        cli_dump_list_row("events", w->shown, e, out);
    else if (w->c->output == CLI_TABLE)
        print_line(w->c, e, out);
    else if (w->c->output == CLI_NAME)
        pr_buf_printf(out, "%s\n", cli_api_str(e, "id"));
    else
        cli_dump_row_text(e, out);
}

/* Says it when it changes. */
static void note_missing(struct walk *w, json_t *missing)
{
    if (!json_equal(missing, w->missing))
        cli_note_missing_shards(missing, w->backwards ? "its events were not searched" : "its events follow from this position when it is back");
    json_decref(w->missing);
    w->missing = json_incref(missing);
}

static int turn_page(struct walk *w)
{
    const struct cli *c = w->c;
    struct pr_buf path = {0}, out = {0};
    json_t *o = NULL, *e;
    size_t i;
    uint64_t page = w->backwards ? PAGE_BACKWARDS : PAGE;
    pr_buf_printf(&path, "/api/v2/log%s?limit=%llu%s%s", w->backwards ? "/search" : "",
                  (unsigned long long)(c->limit == 0 ? page : PR_MIN(c->limit - w->shown, page)), pr_buf_cstr(&w->place), pr_buf_cstr(&w->filter));
    const struct pr_tree_rows rows = {"events", c->output == CLI_NAME ? PR_TREE_MEMBERS("id") : NULL};
    int code = cli_api_rows(&w->api, pr_buf_cstr(&path), w->one_document || c->output == CLI_TABLE ? NULL : &rows, &o);
    json_array_foreach(json_object_get(o, "events"), i, e) {
        print_event(w, e, &out);
        w->shown++;
    }
    if (code == CLI_OK) {
        pr_free(w->position);
        w->position = pr_strdup(cli_api_str(o, w->backwards ? "next" : "position"));
        pr_buf_clear(&w->place);
        cli_http_parameter(w->backwards ? "cursor" : "position", w->position, &w->place);
        w->more = w->backwards ? w->position[0] != '\0' : cli_api_bool(o, "more");
        w->missed += cli_api_num(o, "missed");
        w->aged_ms = PR_MAX(w->aged_ms, cli_log_aged_ms(o));
        w->behind = (w->backwards && w->behind) || cli_api_bool(o, "behind"); /* the page with the newest counts */
        code = cli_print(&out);
        note_missing(w, json_object_get(o, "missing_shards"));
    }
    if (json_is_false(json_object_get(o, "on")) && w->shown == 0 && !w->more)
        code = cli_fail(CLI_NOTHING, "the event log is off: set events.enabled: true and reload");
    if (cli_api_num(o, "missed") > 0)
        cli_note("%llu events after that position are no longer in the log", (unsigned long long)cli_api_num(o, "missed"));
    json_decref(o);
    pr_buf_fini(&path);
    pr_buf_fini(&out);
    return code;
}

static int first_place(struct walk *w)
{
    const struct cli *c = w->c;
    uint64_t since_s = 0;
    PR_TRY(cli_log_age(c, CLI_SINCE, &since_s));
    if (cli_has(c, CLI_POSITION) && c->values[CLI_POSITION][0] == '\0')
        return cli_fail(CLI_USAGE, "--position is empty: give it a value, or leave it out");
    if (cli_has(c, CLI_FOLLOW) && (w->backwards || cli_has(c, CLI_UNTIL)))
        return cli_fail(CLI_USAGE, "--follow cannot be used with --newest-first or --until");
    if (w->backwards) {
        pr_buf_printf(&w->filter, "&from=%llu", cli_has(c, CLI_SINCE) ? (unsigned long long)(cli_wall_ms() / 1000 - since_s) : 0);
        cli_http_parameter("cursor", c->values[CLI_POSITION], &w->place);
    } else if (!cli_has(c, CLI_SINCE)) {
        cli_http_parameter("position", cli_has(c, CLI_POSITION) || !cli_has(c, CLI_FOLLOW) ? c->values[CLI_POSITION] : "now", &w->place);
    } else if (cli_has(c, CLI_POSITION)) {
        return cli_fail(CLI_USAGE, "give --since or --position, not both");
    } else {
        pr_buf_printf(&w->place, "&since_s=%llu", (unsigned long long)since_s);
    }
    return CLI_OK;
}

static int print_end(const struct walk *w)
{
    struct pr_buf out = {0};
    json_t *o = json_pack("{s:s,s:b,s:I}", "position", w->position, "more", w->more, "missed", (json_int_t)w->missed);
    (void)json_object_set(o, "missing_shards", w->missing);
    pr_tree_put(o, "behind", json_boolean(w->behind));
    pr_tree_put(o, "aged", json_boolean(w->aged_ms != 0));
    if (w->aged_ms != 0)
        pr_tree_put(o, "whole_ms", json_integer((json_int_t)w->aged_ms));
    cli_dump_list_end("events", w->shown, o, &out);
    int code = cli_print(&out);
    json_decref(o);
    return code;
}

/* Without a period the command asks for what the log has, but an empty list would still be taken for "none". */
static int judge(const struct walk *w)
{
    int code = w->missing != NULL ? CLI_PARTIAL : CLI_OK;
    if (w->behind && code == CLI_OK)
        code = cli_fail(CLI_PARTIAL, "no node that answers is up to date, so the latest events may be missing");
    if (w->aged_ms == 0 || (w->backwards && w->more))
        return code;
    if (cli_log_expects_all(w->c) || w->shown == 0)
        return cli_log_fail_aged(w->aged_ms);
    if (w->c->variant == CLI_CSV)
        (void)cli_log_fail_aged(w->aged_ms);
    return code;
}

int cli_cmd_events_list(struct cli *c)
{
    struct walk w = {.c = c, .backwards = cli_has(c, CLI_NEWEST_FIRST), .more = true};
    bool follows = cli_has(c, CLI_FOLLOW);
    uint64_t until = c->timeout_ms == 0 || !follows ? UINT64_MAX : cli_now_ms() + c->timeout_ms;
    w.one_document = c->output == CLI_JSON && !follows;
    if (follows && !cli_has(c, CLI_LIMIT))
        c->limit = 0;
    int code = cli_log_filter(c, &w.filter);
    cli_http_parameter("counted", cli_has(c, CLI_COUNTED) ? "true" : NULL, &w.filter);
    if (code == CLI_OK)
        code = first_place(&w);
    if (code == CLI_OK)
        code = cli_api_init(&w.api, c);
    while (code == CLI_OK && (w.more || follows) && (c->limit == 0 || w.shown < c->limit) && cli_now_ms() < until) {
        if (!w.more)
            cli_sleep_ms(LOOK_EVERY_MS);
        code = turn_page(&w);
    }
    if (code == CLI_OK && w.one_document)
        code = print_end(&w);
    else if (w.position != NULL && w.position[0] != '\0' && (w.more || w.missing != NULL || code != CLI_OK))
        cli_note("to go on: --position %s", w.position);
    if (code == CLI_OK)
        code = judge(&w);
    json_decref(w.missing);
    pr_free(w.position);
    pr_buf_fini(&w.filter);
    pr_buf_fini(&w.place);
    cli_api_fini(&w.api);
    return code;
}
