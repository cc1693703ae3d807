/* cmd_msg.c - msg get, cat, and the commands that change messages. */
#include <stdio.h>
#include <string.h>

#include "common/mail/address.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/action.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/message_filter.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/unknown.h"
#include "deploy/cli/client/wait.h"

/* Opens the API too. */
static int message_path(const struct cli *c, const char *tail, struct api *a, struct pr_buf *out)
{
    if (c->args[0][0] == '\0')
        return cli_fail(CLI_USAGE, "the id is empty");
    pr_buf_str(out, "/api/v2/messages/");
    pr_percent_encode(pr_slice_str(c->args[0]), out);
    pr_buf_str(out, tail);
    return cli_api_init(a, c);
}

static void time_line(const char *label, uint64_t wall_ms, struct pr_buf *out)
{
    if (wall_ms == 0)
        return;
    pr_buf_printf(out, "%-12s", label);
    cli_format_time(wall_ms, out);
    uint64_t now = cli_wall_ms();
    pr_buf_str(out, now > wall_ms ? " UTC, " : " UTC, in ");
    cli_format_duration(now > wall_ms ? now - wall_ms : wall_ms - now, out);
    pr_buf_str(out, now > wall_ms ? " ago\n" : "\n");
}

static void code_cell(const json_t *code, struct pr_buf *out)
{
    if (json_integer_value(code) > 0)
        cli_as_number(code, out);
}

static const struct cli_column columns[] = {
    {"RECIPIENT", "address", cli_as_text},
    {"STATUS", "status", cli_as_text},
    {">CODE", "code", code_cell},
    {"ENHANCED", "enhanced", cli_as_text},
    {"REMOTE", "remote", cli_as_text},
    {"LAST REPLY", "diagnostic", cli_as_text},
    {0},
};

/* Why it waits, or takes another way than usual. */
static void refusal_lines(const json_t *m, struct pr_buf *out)
{
    size_t i;
    json_t *r;
    json_array_foreach(json_object_get(m, "refused"), i, r) {
        struct pr_buf text = {0};
        const char *source = cli_api_str(r, "source"), *relay = cli_api_str(r, "goes_to");
        pr_buf_printf(&text, "%s refuses ", cli_api_str(r, "destination"));
        pr_buf_printf(&text, source[0] == '\0' ? "our address" : "our source %s", source);
        if (cli_api_num(r, "until_ms") > cli_wall_ms()) {
            pr_buf_str(&text, " until ");
            cli_format_time(cli_api_num(r, "until_ms"), &text);
            pr_buf_str(&text, " UTC");
        }
        if (cli_api_bool(r, "waits"))
            pr_buf_str(&text, ", so it waits");
        else if (relay[0] != '\0')
            pr_buf_printf(&text, " and the others of the pool, so it goes to %s", relay);
        else
            pr_buf_printf(&text, ", so it leaves from %s", cli_api_str(r, "leaves_from"));
        pr_buf_printf(&text, ": %s", cli_api_str(r, "reply"));
        cli_field("refused", pr_buf_cstr(&text), out);
        pr_buf_fini(&text);
    }
}

static void json_line(const char *name, const json_t *value, struct pr_buf *out)
{
    char *text = json_dumps(value, 0);
    cli_field(name, text == NULL ? "" : text, out);
    free(text);
}

static void print_message(const struct cli *c, const json_t *m, struct pr_buf *out)
{
    struct pr_buf sender = {0};
    pr_buf_printf(&sender, "<%s>", cli_api_str(m, "sender"));
    cli_field("id", cli_api_str(m, "id"), out);
    cli_field("state", cli_api_str(m, "state"), out);
    cli_wait_print(json_object_get(m, "wait"), out);
    cli_field("quarantine", cli_api_str(m, "quarantine"), out);
    for (size_t k = 0; k < json_array_size(json_object_get(m, "suspended_by")); k++)
        cli_field("suspension", json_string_value(json_array_get(json_object_get(m, "suspended_by"), k)), out);
    cli_field("on hold", cli_api_str(m, "hold"), out);
    cli_field("sender", pr_buf_cstr(&sender), out);
    cli_field("size", cli_size(cli_api_num(m, "size")).text, out);
    cli_field("class", cli_api_str(m, "class"), out);
    cli_field("tenant", cli_api_str(m, "tenant"), out);
    cli_field("campaign", cli_api_str(m, "campaign"), out);
    json_line("metadata", json_object_get(m, "metadata"), out);
    json_line("tags", json_object_get(m, "tags"), out);
    cli_field("pool", cli_api_str(m, "pool"), out);
    cli_field("client", cli_api_str(m, "client_address"), out);
    cli_field("protocol", cli_api_str(m, "protocol"), out);
    time_line("arrived", cli_api_num(m, "arrival_ms"), out);
    time_line("release", cli_api_num(m, "release_ms"), out);
    time_line("deliver by", cli_api_num(m, "deliver_by_ms"), out);
    cli_field("if late", cli_api_str(m, "if_late"), out);
    if (json_object_get(m, "priority") != NULL)
        pr_buf_printf(out, "%-12s%d\n", "priority", (int)json_integer_value(json_object_get(m, "priority")));
    time_line("next try", strcmp(cli_api_str(m, "state"), "scheduled") == 0 ? cli_api_num(m, "due_ms") : 0, out);
    time_line("expires", cli_api_num(m, "expiry_ms"), out);
    pr_buf_printf(out, "%-12s%llu\n", "attempts", (unsigned long long)cli_api_num(m, "attempts"));
    refusal_lines(m, out);
    pr_buf_char(out, '\n');
    json_t *rows = json_deep_copy(json_object_get(m, "recipients"));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *r = json_array_get(rows, i);
        if (cli_api_bool(r, "ending") || cli_api_bool(r, "held"))
            pr_tree_put(r, "status", json_string(cli_api_bool(r, "ending") ? "last attempt" : "held"));
    }
    cli_columns_print(c, columns, rows, out);
    json_decref(rows);
    pr_buf_fini(&sender);
}

int cli_cmd_msg_get(struct cli *c)
{
    struct api a = {0};
    struct pr_buf path = {0};
    json_t *m = NULL;
    int code = message_path(c, "", &a, &path);
    if (code == CLI_OK)
        code = cli_api_one(&a, "GET", pr_buf_cstr(&path), NULL, &m);
    if (code == CLI_NOTHING)
        cli_note("it is not in the queue; what became of it: postrider msg trace %s", c->args[0]);
    if (code == CLI_OK && c->output == CLI_TABLE)
        pr_tree_put(m, "wait", cli_wait_about(&a, "id", c->args[0]));
    if (code == CLI_OK)
        code = cli_show(c, m, cli_api_str(m, "id"), print_message);
    json_decref(m);
    cli_api_fini(&a);
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_msg_cat(struct cli *c)
{
    struct api a = {0};
    struct pr_buf path = {0}, body = {0};
    int code = message_path(c, "/content", &a, &path);
    if (code == CLI_OK)
        code = cli_api_fetch(&a, pr_buf_cstr(&path), &body);
    if (code == CLI_OK)
        code = cli_print(&body);
    cli_api_fini(&a);
    pr_buf_fini(&path);
    pr_buf_fini(&body);
    return code;
}

int cli_cmd_msg_resend(struct cli *c)
{
    struct api a = {0};
    struct pr_buf path = {0}, out = {0};
    json_t *body = json_pack("{s:s*,s:s*}", "to", c->values[CLI_TO], "reason", c->values[CLI_REASON]), *answer = NULL;
    int code = body == NULL ? cli_fail(CLI_USAGE, "the address or the reason is not UTF-8") : message_path(c, "/resend", &a, &path);
    if (code == CLI_OK)
        code = cli_api_call(&a, "POST", pr_buf_cstr(&path), body, &answer);
    const json_t *to = json_object_get(answer, "recipients");
    if (c->output == CLI_TABLE)
        pr_buf_printf(&out, "queued as %s, for %s%s\n", cli_api_str(answer, "id"), code == CLI_OK ? json_string_value(json_array_get(to, 0)) : "",
                      json_array_size(to) > 1 ? " and the others" : "");
    else if (c->output == CLI_NAME)
        pr_buf_printf(&out, "%s\n", cli_api_str(answer, "id"));
    else if (code == CLI_OK)
        cli_api_dump(answer, c->output == CLI_JSONL, &out);
    if (code == CLI_OK)
        code = cli_print(&out);
    json_decref(body);
    json_decref(answer);
    cli_api_fini(&a);
    pr_buf_fini(&path);
    pr_buf_fini(&out);
    return code;
}

/* Each message once, however often and in whichever case its id was given: the answer counts messages. */
static int add_ids(const struct cli *c, json_t *body)
{
    json_t *ids = json_array(), *seen = json_object();
    struct pr_buf plain = {0};
    int code = CLI_OK;
    for (unsigned i = 0; code == CLI_OK && i < c->n_args; i++) {
        pr_buf_clear(&plain);
        for (const char *p = c->args[i]; *p != '\0'; p++)
            pr_buf_char(&plain, pr_lower(*p));
        if (json_object_get(seen, pr_buf_cstr(&plain)) != NULL)
            continue;
        if (json_object_set_new(seen, pr_buf_cstr(&plain), json_true()) != 0 || json_array_append_new(ids, json_string(c->args[i])) != 0)
            code = cli_fail(CLI_USAGE, "an id is not UTF-8");
    }
    (void)json_object_set_new(body, "ids", ids);
    json_decref(seen);
    pr_buf_fini(&plain);
    return code;
}

/* Adds {"ids"}, {"filter"} or {"all"} to the body, from the command line. */
static int selector(const struct cli *c, json_t *body)
{
    json_t *filter = NULL;
    int code = cli_select_filter(c, &filter);
    if (code != CLI_OK)
        return code;
    int ways = (c->n_args > 0) + (json_object_size(filter) > 0) + cli_has(c, CLI_ALL);
    if (ways != 1)
        code = cli_fail(CLI_USAGE, "%s", ways == 0 ? "which messages? Ids, a filter like --domain, or --all"
                                                   : "ids, a filter and --all are mutually exclusive");
    if (code == CLI_OK && c->n_args > 0) {
        code = add_ids(c, body);
    } else if (code == CLI_OK && cli_has(c, CLI_ALL)) {
        (void)json_object_set_new(body, "all", json_true());
    } else if (code == CLI_OK) {
        (void)json_object_set(body, "filter", filter);
    }
    json_decref(filter);
    return code;
}

static int cmd_msg_act(struct api *a, json_t *body, bool dry_run, json_t **ret)
{
    (void)json_object_set_new(body, "dry_run", json_boolean(dry_run));
    return cli_act(a, body, ret);
}

static const char *plural(uint64_t n) { return n == 1 ? "" : "s"; }

static void say_others(const json_t *o)
{
    uint64_t n = cli_api_num(o, "others");
    if (n > 0)
        cli_note("%llu other recipient%s of these messages %s left alone", (unsigned long long)n, plural(n), n == 1 ? "is" : "are");
}

/* On the command line a selection is "SHARD:TEXT,SHARD:TEXT". */
static void say_selection(const json_t *o)
{
    struct pr_buf text = {0};
    const char *shard;
    json_t *part;
    json_object_foreach(json_object_get(o, "selection"), shard, part)
        pr_buf_printf(&text, "%s%s:%s", text.len == 0 ? "" : ",", shard, json_string_value(part));
    if (text.len > 0)
        cli_note("to act on these and no others, replace --dry-run by --selection %s", pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

static int add_selection(const struct cli *c, json_t *body)
{
    json_t *selection = json_object();
    struct pr_slice rest = pr_slice_str(c->values[CLI_SELECTION]), text;
    bool good = rest.len > 0 && c->n_args == 0;
    while (good && rest.len > 0) {
        struct pr_slice shard = pr_slice_cut(pr_slice_cut(rest, ',', &rest), ':', &text);
        good = text.len > 0 && json_object_setn_new(selection, shard.ptr, shard.len, json_stringn(text.ptr, text.len)) == 0;
    }
    pr_tree_put(body, "selection", selection);
    return good ? CLI_OK : cli_fail(CLI_USAGE, "--selection takes the text that --dry-run prints for the same filter");
}

/* Asks for confirmation unless single messages were named, and confines the action to what was shown. */
static int confirm(const struct cli *c, struct api *a, json_t *body, const char *verb)
{
    if (cli_has(c, CLI_SELECTION))
        return add_selection(c, body);
    if (c->n_args > 0 || cli_has(c, CLI_YES) || cli_has(c, CLI_DRY_RUN))
        return CLI_OK;
    if (!cli_interactive())
        return cli_fail(CLI_USAGE, "add --yes to %s many messages at once (or --dry-run to see how many)", verb);
    json_t *o = NULL;
    int code = cmd_msg_act(a, body, true, &o);
    const uint64_t messages = cli_api_num(o, "matched"), recipients = cli_api_num(o, "recipients");
    struct pr_buf question = {0};
    say_others(o);
    pr_buf_printf(&question, "%s %llu message%s for %llu recipient%s?", verb, (unsigned long long)messages, plural(messages),
                  (unsigned long long)recipients, plural(recipients));
    if (code == CLI_OK && messages > 0 && !cli_confirm(pr_buf_cstr(&question)))
        code = cli_fail(CLI_REFUSED, "nothing was changed");
    (void)json_object_set(body, "selection", json_object_get(o, "selection"));
    json_decref(o);
    pr_buf_fini(&question);
    return code;
}

/* Why messages that match, and are not being delivered, stay as they are. */
static void say_unchanged(const char *verb, uint64_t n)
{
    static const struct {
        const char *verb, *why;
    } reasons[] = {{"hold", "on hold already"},
                   {"release", "not on hold"},
                   {"retry", "on hold (`postrider msg release` lets them go) or being delivered"},
                   {"", "not in the queue any more"}};
    size_t i = 0;
    while (reasons[i].verb[0] != '\0' && strcmp(reasons[i].verb, verb) != 0)
        i++;
    cli_note("%llu of them: %s", (unsigned long long)n, reasons[i].why);
}

/* asked: how many ids were given. */
static int report(const struct cli *c, const json_t *o, size_t asked, const char *verb, const char *done)
{
    struct pr_buf out = {0};
    uint64_t matched = cli_api_num(o, "matched"), changed = cli_api_num(o, "changed"), busy = cli_api_num(o, "busy");
    const uint64_t ending = cli_api_num(o, "ending");
    const uint64_t recipients = cli_api_num(o, cli_has(c, CLI_DRY_RUN) ? "recipients" : "changed_recipients");
    size_t i, shown = 0;
    json_t *id;
    if (c->output == CLI_JSON || c->output == CLI_JSONL) {
        cli_api_dump(o, c->output == CLI_JSONL, &out);
    } else if (c->output == CLI_TABLE && (matched > 0 || json_array_size(json_object_get(o, "missing_shards")) == 0)) {
        if (cli_has(c, CLI_DRY_RUN))
            pr_buf_printf(&out, "%llu messages match, nothing was changed", (unsigned long long)matched);
        else
            pr_buf_printf(&out, "%llu of %llu messages %s", (unsigned long long)(changed + ending), (unsigned long long)matched, done);
        pr_buf_printf(&out, " (%llu recipient%s)\n", (unsigned long long)recipients, plural(recipients));
    }
    if (c->output == CLI_NAME || (c->output == CLI_TABLE && cli_has(c, CLI_DRY_RUN))) {
        shown = json_array_size(json_object_get(o, "sample"));
        json_array_foreach(json_object_get(o, "sample"), i, id)
            pr_buf_printf(&out, "%s%s\n", c->output == CLI_TABLE ? "  " : "", json_string_value(id));
    }
    int code = cli_print(&out);
    if (code != CLI_OK)
        return code;
    if (cli_api_num(o, "expired") > 0)
        return cli_fail(changed + ending > 0 ? CLI_PARTIAL : CLI_REFUSED,
                        "some shards were left alone, because they no longer have the preview: it was too old or too "
                        "large, or their leader has changed. Repeat the command");
    if (matched == 0)
        return cli_none(o, "no message matched");
    if (shown > 0 && shown < matched)
        cli_note("%zu of %llu ids shown; `postrider queue list -o name --limit 0` has all, with the same filter", shown, (unsigned long long)matched);
    say_others(o);
    if (c->output == CLI_TABLE)
        say_selection(o);
    if (ending > 0)
        cli_note("%llu of them in delivery: they may still arrive, but are not tried again", (unsigned long long)ending);
    if (busy > 0)
        cli_note("skipped %llu in delivery: try again when the attempt has finished. "
                 "`postrider msg hold` keeps them from the next attempt",
                 (unsigned long long)busy);
    if (cli_api_str(o, "problem")[0] != '\0')
        cli_note("not %s, %s", strcmp(verb, "retry") == 0 ? "retried" : done, cli_api_str(o, "problem"));
    else if (!cli_has(c, CLI_DRY_RUN) && changed + busy + ending < matched)
        say_unchanged(verb, matched - changed - busy - ending);
    if (!cli_has(c, CLI_DRY_RUN) && (changed < matched || matched < asked))
        return CLI_PARTIAL;
    return CLI_OK;
}

/* Reads --to: addresses separated by commas. */
static int new_recipients(const struct cli *c, json_t *body)
{
    json_t *to = json_array();
    struct pr_slice rest = pr_slice_str(c->values[CLI_TO]), behind;
    int code = rest.len == 0 ? cli_fail(CLI_USAGE, "--to is empty") : CLI_OK;
    while (rest.len > 0 && code == CLI_OK) {
        struct mail_address a;
        struct pr_slice one = pr_slice_trim(pr_slice_cut(rest, ',', &rest));
        if (pr_mail_address_parse(one, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &behind) != 0 || behind.len > 0)
            code = cli_fail(CLI_USAGE, "--to: \"%.*s\" is not an address", PR_SLICE_ARG(one));
        (void)json_array_append_new(to, json_stringn(one.ptr, one.len));
    }
    (void)json_object_set_new(body, "to", to);
    return code;
}

static int change(struct cli *c, const char *verb, const char *done)
{
    struct api a = {0};
    json_t *body = json_object(), *o = NULL;
    (void)json_object_set_new(body, "action", json_string(verb));
    if (cli_has(c, CLI_REASON))
        (void)json_object_set_new(body, "reason", json_string(c->values[CLI_REASON]));
    int code = cli_has(c, CLI_TO) ? new_recipients(c, body) : CLI_OK;
    if (code == CLI_OK)
        code = selector(c, body);
    if (code == CLI_OK)
        code = cli_api_init(&a, c);
    if (code == CLI_OK)
        code = confirm(c, &a, body, verb);
    if (code == CLI_OK)
        code = cmd_msg_act(&a, body, cli_has(c, CLI_DRY_RUN), &o);
    if (code == CLI_OK)
        code = cli_api_end(&a, report(c, o, json_array_size(json_object_get(body, "ids")), verb, done));
    json_decref(o);
    json_decref(body);
    cli_api_fini(&a);
    return code;
}

int cli_cmd_msg_retry(struct cli *c) { return change(c, "retry", "will be tried now"); }
int cli_cmd_msg_hold(struct cli *c) { return change(c, "hold", "held"); }
int cli_cmd_msg_release(struct cli *c) { return change(c, "release", "released"); }
int cli_cmd_msg_delete(struct cli *c) { return change(c, "delete", "deleted"); }
int cli_cmd_msg_bounce(struct cli *c) { return change(c, "bounce", "returned to their senders"); }
int cli_cmd_msg_requeue(struct cli *c) { return change(c, "requeue", "requeued"); }
int cli_cmd_msg_redirect(struct cli *c)
{
    if (!cli_has(c, CLI_TO))
        return cli_fail(CLI_USAGE, "--to is required: one address, or several separated by commas");
    return change(c, "redirect", "redirected");
}
