/* postrider suppress: lists and changes the suppression list. Any one node answers for the whole cluster. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/conf/suppression.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/lists/entry.h"

#define PATH "/api/v2/suppressions"

enum { PAGE = 5000, BATCH = 5000, BATCH_BYTES = 400 * 1024, BAD_LINES_SHOWN = 20 };
enum { ROWS_LOOKED_AT = 1000 }; /* for the traces of a wrong import */

/* ---- list, show ---- */

static void time_cell(struct cli_table *t, uint64_t ms)
{
    cli_table_cell(t, "%s", ms == 0 ? "ever" : cli_time(ms).text);
}

static const char *or_all(const char *name) { return name[0] == '\0' ? "(all)" : name; }

static void show_entry(const struct cli *c, const json_t *e, uint64_t n, struct cli_table *t, struct pr_buf *out)
{
    if (c->output == CLI_NAME) {
        pr_buf_printf(out, "%s\n", cli_api_str(e, "address"));
    } else if (c->output != CLI_TABLE) {
        pr_buf_str(out, c->output == CLI_JSONL ? "" : n == 0 ? "[\n" : ",\n");
        cli_dump_row_text(e, out);
        out->len -= c->output == CLI_JSON;
    } else {
        cli_table_row(t);
        cli_table_cell(t, "%s", cli_api_str(e, "address"));
        cli_table_cell(t, "%s", or_all(cli_api_str(e, "tenant")));
        cli_table_cell(t, "%s", or_all(cli_api_str(e, "list")));
        cli_table_cell(t, "%s", cli_api_str(e, "cause"));
        time_cell(t, cli_api_num(e, "since_ms"));
        time_cell(t, cli_api_num(e, "until_ms"));
        cli_table_cell(t, "%s", cli_api_str(e, "reason"));
    }
}

struct listed {
    uint64_t n, total;
    bool more, enabled, behind;
};

/* Prints each page as it comes, because there may be millions. limit 0: all. */
static int list_pages(const struct cli *c, struct api *a, const char *by, uint64_t limit, struct cli_table *t, struct listed *ret)
{
    const struct pr_tree_rows rows = {"suppressions", c->output == CLI_NAME ? PR_TREE_MEMBERS("address") : NULL};
    struct pr_buf path = {0}, cursor = {0}, out = {0};
    int code = CLI_OK;
    do {
        json_t *page = NULL, *e;
        size_t i;
        pr_buf_clear(&path);
        pr_buf_printf(&path, PATH "?limit=%u", (unsigned)(limit == 0 ? PAGE : PR_MIN(limit - ret->n + 1, (uint64_t)PAGE)));
        cli_http_parameter(by, c->n_args > 0 ? c->args[0] : NULL, &path);
        cli_http_parameter("tenant", c->values[CLI_TENANT], &path);
        cli_http_parameter("list", c->values[CLI_LIST], &path);
        cli_http_parameter("cause", c->values[CLI_CAUSE], &path);
        cli_http_parameter("cursor", cursor.len > 0 ? pr_buf_cstr(&cursor) : NULL, &path);
        code = cli_api_rows(a, pr_buf_cstr(&path), c->output == CLI_TABLE ? NULL : &rows, &page);
        json_array_foreach(json_object_get(page, "suppressions"), i, e) {
            ret->more = limit != 0 && ret->n == limit;
            if (!ret->more)
                show_entry(c, e, ret->n++, t, &out);
        }
        ret->total = cli_api_num(page, "total");
        ret->enabled = cli_api_bool(page, "enabled");
        ret->behind = ret->behind || cli_api_bool(page, "behind");
        pr_buf_clear(&cursor);
        pr_buf_str(&cursor, cli_api_str(page, "next"));
        json_decref(page);
        if (code == CLI_OK)
            code = cli_print(&out);
    } while (code == CLI_OK && cursor.len > 0 && !ret->more);
    pr_buf_fini(&path);
    pr_buf_fini(&cursor);
    pr_buf_fini(&out);
    return code;
}

static int list(const struct cli *c, const char *by, uint64_t limit, struct listed *ret)
{
    static const char *const columns[] = {"ADDRESS", "TENANT", "LIST", "CAUSE", "SINCE", "UNTIL", "REASON", NULL};
    struct api a = {0};
    struct cli_table t;
    struct pr_buf out = {0};
    cli_table_init(&t, columns, !cli_has(c, CLI_NO_HEADERS));
    int code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = list_pages(c, &a, by, limit, &t, ret);
    if (code == CLI_OK && c->output == CLI_JSON)
        pr_buf_str(&out, ret->n == 0 ? "[]\n" : "\n]\n");
    if (code == CLI_OK && c->output == CLI_TABLE && (ret->n > 0 || strcmp(by, "address") != 0))
        cli_table_print(&t, &out);
    if (code == CLI_OK)
        code = cli_print(&out);
    if (code == CLI_OK && !ret->enabled)
        cli_note("suppression.enabled is false, so the list stops no mail");
    if (code == CLI_OK && ret->behind)
        code = cli_fail(CLI_PARTIAL, "recent changes of the list may be missing: see `postrider cluster status`");
    pr_buf_fini(&out);
    cli_table_fini(&t);
    cli_api_fini(&a);
    return code;
}

int cli_cmd_suppress_list(struct cli *c)
{
    struct listed l = {0};
    int code = list(c, "contains", c->output == CLI_TABLE || cli_has(c, CLI_LIMIT) ? c->limit : 0, &l);
    if (code == CLI_OK && l.more && c->output == CLI_TABLE)
        cli_note("there are more, of %llu entries in all; --limit 0 shows them", (unsigned long long)l.total);
    return code;
}

int cli_cmd_suppress_show(struct cli *c)
{
    struct listed l = {0};
    int code = list(c, "address", 0, &l);
    return code == CLI_OK && l.n == 0 ? cli_fail(CLI_NOTHING, "%s is not on the suppression list", c->args[0]) : code;
}

/* ---- add, rm ---- */

struct changing {
    struct api api;
    json_t *body, *addresses;
    json_t *lifted; /* the first entries that were removed */
    size_t bytes;
    uint64_t changed, left, opt_outs, bad;
};

static int set_text(const struct cli *c, enum cli_option o, json_t *body)
{
    if (!cli_has(c, o) || json_object_set_new(body, cli_options[o].name, json_string(c->values[o])) == 0)
        return CLI_OK;
    return cli_fail(CLI_USAGE, "--%s is not valid UTF-8", cli_options[o].name);
}

static int begin(const struct cli *c, const char *action, struct changing *x)
{
    const char *span = c->values[CLI_FOR];
    uint64_t ms = 0;
    *x = (struct changing){.body = json_pack("{s:s,s:[]}", "action", action, "addresses"), .lifted = json_array()};
    x->addresses = json_object_get(x->body, "addresses");
    cli_api_add_wishes(c, x->body);
    if (cli_has(c, CLI_EXACT))
        pr_tree_put(x->body, "exact", json_true());
    if (span != NULL && strcmp(span, "ever") != 0 && (!cli_parse_duration(span, &ms) || ms < 1000))
        return cli_fail(CLI_USAGE, "--for must be a time like 30m or 90d, or ever, not \"%s\"", span);
    if (span != NULL)
        (void)json_object_set_new(x->body, "for_s", json_integer((json_int_t)(ms / 1000)));
    if (set_text(c, CLI_TENANT, x->body) != CLI_OK || set_text(c, CLI_LIST, x->body) != CLI_OK || set_text(c, CLI_CAUSE, x->body) != CLI_OK)
        return CLI_USAGE;
    return cli_api_init(&x->api, c);
}

static int send_batch(struct changing *x)
{
    json_t *answer = NULL, *refused;
    size_t i;
    if (json_array_size(x->addresses) == 0)
        return CLI_OK;
    int code = cli_api_one(&x->api, "POST", PATH, x->body, &answer);
    x->changed += cli_api_num(answer, "changed");
    x->left += cli_api_num(answer, "left") + cli_api_num(answer, "spared");
    x->opt_outs += cli_api_num(answer, "opt_outs");
    if (json_array_size(x->lifted) == 0)
        (void)json_array_extend(x->lifted, json_object_get(answer, "entries"));
    json_array_foreach(json_object_get(answer, "refused"), i, refused) {
        const json_t *one = json_array_get(x->addresses, cli_api_num(refused, "index"));
        x->bad++;
        cli_note("%s: %s", json_is_string(one) ? json_string_value(one) : cli_api_str(one, "address"), cli_api_str(refused, "error"));
    }
    json_decref(answer);
    (void)json_array_clear(x->addresses);
    x->bytes = 0;
    return code;
}

/* A reason that is not UTF-8 is left out. A bare address costs both sides far less than an object. */
static int add_record(struct changing *x, const struct pr_slice of[CLI_COLUMN_NR])
{
    json_t *address = json_stringn(of[CLI_COLUMN_ADDRESS].ptr, of[CLI_COLUMN_ADDRESS].len);
    json_t *one = address != NULL ? address : json_object(); /* the scheduler refuses that */
    for (unsigned k = 0; k < CLI_COLUMN_NR; k++) {
        if (of[k].len == 0 || (k == CLI_COLUMN_CAUSE && pr_slice_eq_str(of[k], cli_api_str(x->body, "cause"))))
            continue;
        x->bytes += of[k].len + 12;
        if (k == CLI_COLUMN_ADDRESS || !pr_no_controls(of[k]))
            continue;
        if (one == address) {
            one = json_object();
            pr_tree_put(one, "address", address);
        }
        (void)json_object_set_new_nocheck(one, cli_column_names[k], json_stringn(of[k].ptr, of[k].len));
    }
    (void)json_array_append_new(x->addresses, one);
    return json_array_size(x->addresses) < BATCH && x->bytes < BATCH_BYTES ? CLI_OK : send_batch(x);
}

static int tell(const struct cli *c, const struct changing *x, const char *done)
{
    struct pr_buf out = {0};
    if (c->output == CLI_JSON || c->output == CLI_JSONL)
        pr_json(&out, J_OBJECT(NULL, J_UINT("changed", x->changed), J_UINT("refused", x->bad),
                               J_IF(x->opt_outs > 0, J_UINT("opt_outs", x->opt_outs)), J_BOOL("dry_run", cli_has(c, CLI_DRY_RUN))),
                J_END_LINE);
    else
        pr_buf_printf(&out, "%llu %s %s%s\n", (unsigned long long)x->changed, x->changed == 1 ? "entry" : "entries",
                      cli_has(c, CLI_DRY_RUN) ? "would be " : "", done);
    int code = cli_print(&out);
    for (size_t i = 0; c->output == CLI_TABLE && i < json_array_size(x->lifted); i++) {
        const json_t *e = json_array_get(x->lifted, i);
        cli_note("%s: %s, tenant %s, list %s", cli_api_str(e, "address"), cli_api_str(e, "cause"), or_all(cli_api_str(e, "tenant")),
                 or_all(cli_api_str(e, "list")));
    }
    if (x->opt_outs > 0)
        cli_note("unsubscribes and complaints that stay: %llu. To lift one, name its --cause and --tenant: see "
                 "`postrider suppress show ADDRESS`", (unsigned long long)x->opt_outs);
    if (x->left > 0)
        cli_note("another entry still stops this mail: see `postrider suppress show ADDRESS`");
    return code != CLI_OK ? code : x->changed == 0 ? (x->bad > 0 ? CLI_FAILED : CLI_NOTHING) : x->bad > 0 ? CLI_PARTIAL : CLI_OK;
}

static int end(const struct cli *c, struct changing *x, int code, const char *done)
{
    if (code == CLI_OK)
        code = send_batch(x);
    if (code == CLI_OK)
        code = tell(c, x, done);
    else if (x->changed > 0 && !cli_has(c, CLI_DRY_RUN))
        cli_note("%llu entries were %s before that; it is safe to run the command again", (unsigned long long)x->changed, done);
    json_decref(x->body);
    json_decref(x->lifted);
    cli_api_fini(&x->api);
    return code;
}

static int change(struct cli *c, const char *action, const char *done)
{
    struct changing x;
    for (unsigned i = 0; i < c->n_args; i++)
        if (!pr_mail_suppression_address_valid(pr_slice_str(c->args[i])))
            return cli_fail(CLI_USAGE, "\"%s\" is not an address like ann@example.com", c->args[i]);
    int code = begin(c, action, &x);
    for (unsigned i = 0; code == CLI_OK && i < c->n_args; i++)
        code = add_record(&x, (struct pr_slice[CLI_COLUMN_NR]){[CLI_COLUMN_ADDRESS] = pr_slice_str(c->args[i])});
    return end(c, &x, code, done);
}

int cli_cmd_suppress_add(struct cli *c) { return change(c, "add", "added"); }

int cli_cmd_suppress_rm(struct cli *c) { return change(c, "remove", "removed"); }

/* ---- import ---- */

struct import {
    const struct cli *c;
    struct cli_list *list;
    bool quiet;
    uint64_t causes[MAIL_CAUSE_NR], harmless, unexplained;
    uint64_t active, explained, overruled; /* rows, by what the file says of them */
    size_t first_unexplained;              /* its line */
    bool first_is_unclear;
    uint64_t for_list, for_tags, for_group, for_tenant; /* rows that the file limits to one of these */
};

/* MAIL_CAUSE_NR: the row is not imported. */
static enum mail_cause cause_of(struct import *i, const struct cli_entry *l)
{
    enum mail_cause given = pr_mail_cause_named(pr_slice_str(i->c->values[CLI_CAUSE]));
    if (l->of[CLI_COLUMN_CAUSE].len > 0)
        return pr_mail_cause_named(l->of[CLI_COLUMN_CAUSE]);
    i->active += l->says.active;
    i->explained += l->says.cause != MAIL_CAUSE_NR;
    if (given != MAIL_CAUSE_NR) {
        i->overruled += l->says.harmless || l->says.active;
        return given;
    }
    if (l->says.harmless) {
        i->harmless++;
        return MAIL_CAUSE_NR;
    }
    if (l->says.cause != MAIL_CAUSE_NR)
        return l->says.cause;
    if (i->unexplained++ == 0) {
        i->first_unexplained = i->list->rows.line;
        i->first_is_unclear = l->says.unclear;
    }
    return MAIL_CAUSE_NR;
}

static bool overrides(const struct cli *c, enum cli_option o, struct pr_slice cell)
{
    return cell.len > 0 && !pr_slice_eq(cell, pr_slice_str(c->values[o]));
}

/* A removal has the cause of its request, and includes the harmless rows and the active readers. */
static int send_rows(struct import *i, struct changing *x, bool removes, size_t most)
{
    struct cli_entry l = {.tenant_given = cli_has(i->c, CLI_TENANT)};
    struct pr_buf tags = {0};
    int code = CLI_OK;
    cli_list_rewind(i->list);
    while (code == CLI_OK && most-- > 0 && cli_entry_next(&l, i->list)) {
        if (l.fault != NULL) {
            if (x->bad++ < BAD_LINES_SHOWN && !i->quiet)
                cli_note("%s:%zu: %s", i->list->path, i->list->rows.line, l.fault);
            continue;
        }
        enum mail_cause cause = cause_of(i, &l);
        if (cause != MAIL_CAUSE_NR)
            i->causes[cause]++;
        else if (!removes || !(l.says.harmless || l.says.active))
            continue;
        i->for_list += overrides(i->c, CLI_LIST, l.of[CLI_COLUMN_LIST]);
        i->for_tenant += overrides(i->c, CLI_TENANT, l.of[CLI_COLUMN_TENANT]);
        pr_buf_clear(&tags);
        bool names_list = cli_has(i->c, CLI_LIST) || l.of[CLI_COLUMN_LIST].len > 0;
        if (l.says.tags.len > 0 && cause == MAIL_CAUSE_UNSUBSCRIBE && !names_list) {
            pr_buf_printf(&tags, MAIL_TAG_LIST "%.*s", PR_SLICE_ARG(l.says.tags));
            l.of[CLI_COLUMN_LIST] = pr_buf_slice(&tags);
            i->for_tags++;
        }
        if (l.says.group.len > 0 && cause == MAIL_CAUSE_UNSUBSCRIBE && !names_list) {
            struct pr_slice rest; /* a spreadsheet may write 7.0 */
            pr_buf_printf(&tags, MAIL_GROUP_LIST "%.*s", PR_SLICE_ARG(pr_slice_cut(l.says.group, '.', &rest)));
            bool is_number = pr_mail_list_group(pr_buf_slice(&tags)) != 0;
            l.of[CLI_COLUMN_LIST] = is_number ? pr_buf_slice(&tags) : PR_SLICE_LIT("");
            i->for_group += is_number;
        }
        l.of[CLI_COLUMN_CAUSE] = pr_slice_str(removes ? "" : pr_mail_cause_names[cause]);
        code = add_record(x, l.of);
    }
    for (unsigned k = 0; k < CLI_COLUMN_NR && !i->quiet; k++)
        if (l.ignored[k])
            cli_note("the column \"%s\" is ignored, because this is another service's export", cli_column_names[k]);
    if (l.lost_reason && !i->quiet)
        cli_note("reasons with bytes that are not text are left out. To keep them, " CLI_LIST_NOT_TEXT);
    pr_buf_fini(&l.reason);
    pr_buf_fini(&tags);
    return code == CLI_OK ? send_batch(x) : code;
}

enum pass { PASS_LOOK, PASS_REMOVE, PASS_ADD };

/* Goes through the file once more. The first two are about the operator's entries with that cause. */
static int read_again(const struct import *first, enum pass pass, enum mail_cause cause, uint64_t *ret_changed)
{
    struct import i = {.c = first->c, .list = first->list, .quiet = true};
    struct changing x;
    int code = begin(i.c, pass == PASS_ADD ? "add" : "remove", &x);
    x.api.quiet = pass == PASS_LOOK;
    pr_tree_put(x.body, "new_name", json_true()); /* the first pass has asked */
    if (pass != PASS_ADD) {
        (void)json_object_del(x.body, "for_s");
        (void)json_object_update_new(x.body, json_pack("{s:s, s:b, s:b}", "cause", pr_mail_cause_names[cause],
                                                       "by_operator", true, "dry_run",
                                                       pass == PASS_LOOK || cli_has(i.c, CLI_DRY_RUN)));
    }
    if (code == CLI_OK)
        code = send_rows(&i, &x, pass != PASS_ADD, pass == PASS_LOOK ? ROWS_LOOKED_AT : SIZE_MAX);
    *ret_changed = x.changed;
    json_decref(x.body);
    json_decref(x.lifted);
    cli_api_fini(&x.api);
    return code;
}

/* The new entries are there before the old ones go, unless both have the same cause. */
static int replace_earlier(const struct import *i, uint64_t *ret_removed)
{
    enum mail_cause wrong = pr_mail_cause_named(pr_slice_str(i->c->values[CLI_REPLACE]));
    uint64_t n = 0;
    if (wrong == MAIL_CAUSE_NR) {
        for (enum mail_cause k = MAIL_CAUSE_MANUAL; k <= MAIL_CAUSE_BOUNCE; k++)
            if (i->causes[k] == 0 && read_again(i, PASS_LOOK, k, &n) == CLI_OK && n > 0)
                cli_note("some of these addresses also have a %s entry. "
                         "If an earlier import was wrong, add --replace %s",
                         pr_mail_cause_names[k], pr_mail_cause_names[k]);
        return CLI_OK;
    }
    int code = read_again(i, PASS_REMOVE, wrong, ret_removed);
    if (code == CLI_OK && i->causes[wrong] > 0)
        code = read_again(i, PASS_ADD, wrong, &n);
    n = cli_has(i->c, CLI_DRY_RUN) ? 0 : PR_MIN(*ret_removed, i->causes[wrong]);
    if (code == CLI_OK)
        cli_note("earlier %s entries %sremoved: %llu", pr_mail_cause_names[wrong],
                 cli_has(i->c, CLI_DRY_RUN) ? "that would be " : "", (unsigned long long)(*ret_removed - n));
    return code;
}

/* --cause applies to every row, so it is bad advice for a file that has rows which must stay out. */
static void advise(const struct import *i)
{
    const char *file = i->c->args[0];
    if (i->overruled > 0) {
        cli_note("included as you asked: %llu (they look like active readers, soft bounces or blocks)",
                 (unsigned long long)i->overruled);
    } else if (i->active > 0 && i->explained > 0) {
        cli_note("%s mixes active readers (%llu) with people who have left. Only those who have left are imported",
                 file, (unsigned long long)i->active);
    } else if (i->unexplained > 0) {
        if (i->first_is_unclear)
            cli_note("%s:%zu: the reply does not show whether the address is dead. If it is, add --cause bounce", file,
                     i->first_unexplained);
        else
            cli_note("%s:%zu: the file does not say why this address is listed: add --cause unsubscribe, complaint, "
                     "bounce or manual. The last two also stop password resets", file, i->first_unexplained);
        if (i->harmless + i->explained > 0)
            cli_note("that option applies to every row, so first move the rows without a cause to a file of their own");
    }
}

static void tell_limited(uint64_t rows, const char *column)
{
    if (rows > 0)
        cli_note("limited by the column \"%s\": %llu (to stop other mail too, remove that column and import again)",
                 column, (unsigned long long)rows);
}

/* A file that has no choice of columns and no comments needs no words. */
static void tell_reading(const struct cli_list *l)
{
    size_t with_addresses = 0;
    for (size_t i = 0; i < l->n_columns; i++)
        with_addresses += l->columns[i].addresses > 0;
    if (with_addresses > 1)
        cli_note("the addresses are from \"%s\"; --address-column names another column",
                 cli_list_label(l, l->address_column).text);
    if (l->rows.other_lines[CLI_LINE_COMMENT] > 0)
        cli_note("comment lines: %zu", l->rows.other_lines[CLI_LINE_COMMENT]);
}

static void tell_counts(const struct import *i, const struct changing *x)
{
    static const char *const stops[] = {"all", "normal and bulk", "bulk", "no"};
    tell_reading(i->list);
    for (enum mail_cause k = 0; k < MAIL_CAUSE_NR; k++)
        if (i->causes[k] > 0)
            cli_note("%s: %llu (stops %s mail)", pr_mail_cause_names[k], (unsigned long long)i->causes[k],
                     stops[pr_conf_suppression_of(x->api.config, k).stops]);
    tell_limited(i->for_tenant, "tenant");
    tell_limited(i->for_list, "list");
    tell_limited(i->for_tags, "tags");
    tell_limited(i->for_group, "group_id");
    if (i->harmless > 0)
        cli_note("left out: %llu (soft bounces, blocks and the like)", (unsigned long long)i->harmless);
    if (x->bad > 0)
        cli_note("skipped: %llu (invalid or ambiguous)", (unsigned long long)x->bad);
    advise(i);
    if (x->bad + x->changed + i->harmless == 0)
        cli_note("%s has no addresses", i->c->args[0]);
}

int cli_cmd_suppress_import(struct cli *c)
{
    static const enum cli_option causes[] = {CLI_CAUSE, CLI_REPLACE};
    struct cli_list list;
    struct changing x;
    uint64_t removed = 0;
    for (size_t k = 0; k < PR_ARRAY_LEN(causes); k++)
        if (cli_has(c, causes[k]) && pr_mail_cause_named(pr_slice_str(c->values[causes[k]])) == MAIL_CAUSE_NR)
            return cli_fail(CLI_USAGE, "--%s must be %s", cli_options[causes[k]].name, cli_options[CLI_CAUSE].help);
    int code = cli_list_open(&list, c, c->args[0], CLI_LIST_TO_SUPPRESS);
    if (code != CLI_OK) {
        cli_list_fini(&list);
        return code;
    }
    struct import i = {.c = c, .list = &list};
    code = begin(c, "add", &x);
    if (code == CLI_OK)
        code = send_rows(&i, &x, false, SIZE_MAX);
    x.bad += i.unexplained;
    if (code == CLI_OK) {
        tell_counts(&i, &x);
        code = replace_earlier(&i, &removed);
    }
    cli_list_fini(&list);
    code = end(c, &x, code, "added");
    return code == CLI_NOTHING && removed + i.harmless > 0 ? CLI_OK : code;
}
