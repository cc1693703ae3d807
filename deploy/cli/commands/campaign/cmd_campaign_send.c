/* campaign send. The list goes to the injection API twice: as a dry run, whose lines are kept in a temporary file, and
 * then from that file. The queue remembers who has a copy, so the command keeps nothing between runs. */
#include "deploy/cli/base/commands.h"
#include "deploy/cli/client/known_names.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/commands/campaign/hours.h"
#include "deploy/cli/commands/campaign/mailing.h"

static int send_campaign(struct cli_mailing *m)
{
    json_t *summary = json_object();
    int code = m->posting.url == NULL ? cli_mailing_check_state(m, summary) : CLI_OK;
    if (code == CLI_OK && m->posting.url == NULL)
        code = cli_hours_plan(m->c, &m->api, &m->hours);
    if (code == CLI_OK)
        code = cli_mailing_check(m, summary);
    bool checked = code == CLI_OK;
    if (checked)
        code = cli_mailing_judge_earlier(m);
    if (code == CLI_OK && pr_tree_flag(json_object_get(summary, "forecast"), "too_large"))
        code =
            cli_fail(CLI_REFUSED, "nothing was sent, because mail would expire before this list has left. Send it in "
                                  "parts, add a source or relay, or raise the limit that it would wait for");
    else if (code == CLI_OK && m->rows[CLI_READER_GOOD] > 0 && !cli_has(m->c, CLI_DRY_RUN))
        code = cli_mailing_send(m);
    else if (code == CLI_OK && m->rows[CLI_READER_KNOWN] > 0 && !cli_has(m->c, CLI_DRY_RUN))
        code = cli_hours_store(m->c, &m->api);
    pr_tree_put(summary, "queued", json_integer((json_int_t)m->queued));
    if (checked && m->c->output != CLI_TABLE)
        (void)cli_show(m->c, summary, m->c->args[0], cli_mailing_print_summary);
    json_decref(summary);
    return code == CLI_OK && m->rows[CLI_READER_INVALID] > 0 ? CLI_PARTIAL : code;
}

/* Looks only at the first page of the suppression list, because it may have millions. */
static void warn_of_lists(const struct cli *c, struct api api)
{
    enum { LISTS_NAMED = 5 };
    struct pr_buf path = {0}, names = {0};
    json_t *page = NULL, *lists = json_object(), *entry;
    const char *name;
    size_t i;
    api.quiet = true;
    pr_buf_str(&path, "/api/v2/suppressions?cause=unsubscribe&limit=1000");
    cli_http_parameter("tenant", cli_has(c, CLI_TENANT) ? c->values[CLI_TENANT] : "default", &path);
    (void)cli_api_call(&api, "GET", pr_buf_cstr(&path), NULL, &page);
    json_array_foreach (json_object_get(page, "suppressions"), i, entry)
        if (cli_api_str(entry, "list")[0] != '\0' && json_object_size(lists) < LISTS_NAMED)
            (void)json_object_set_new(lists, cli_api_str(entry, "list"), json_true());
    json_object_foreach (lists, name, entry)
        pr_buf_printf(&names, "%s%s", names.len > 0 ? ", " : "", name);
    if (names.len > 0)
        cli_note("this campaign names no list, so it also reaches people who have left %s. If it belongs to a list, "
                 "add --list",
                 pr_buf_cstr(&names));
    json_decref(lists);
    json_decref(page);
    pr_buf_fini(&path);
    pr_buf_fini(&names);
}

int cli_cmd_campaign_send(struct cli *c)
{
    struct cli_mailing m = {.c = c};
    struct pr_buf head = {0}, socket = {0};
    bool stored = pr_slice_starts(pr_slice_str(c->args[2]), PR_SLICE_LIT(CLI_STORED_TEMPLATE));
    if (!cli_has(c, CLI_FROM) || (!stored && pr_slice_str(c->values[CLI_SUBJECT]).len == 0))
        return cli_fail(CLI_USAGE,
                        "give --from and --subject, like --from 'Shop <news@example.com>' --subject 'Our sale'");
    if (cli_hours_read_options(c) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(c, CLI_SEND_AT) && !cli_mailing_parse_time(c->values[CLI_SEND_AT], &m.at))
        return cli_fail(CLI_USAGE,
                        "--at takes a time like \"2027-03-01 09:00\" or 2027-03-01T09:00:00Z, or a delay like 2h");
    m.domains = json_object();
    m.posting = (struct cli_posting){.url = c->values[CLI_INJECT_URL],
                                     .query = cli_has(c, CLI_DRY_RUN) ? "?dry_run=true" : "",
                                     .patience_ms = c->timeout_ms != 0 ? c->timeout_ms : CLI_PATIENCE_MS,
                                     .next = cli_mailing_next_reader,
                                     .settled = cli_mailing_on_sent,
                                     .data = &m};
    int code = m.posting.url == NULL ? cli_api_init(&m.api, c) : CLI_OK;
    if (code == CLI_OK && m.posting.url == NULL)
        code = cli_confirm_tenant(c, &m.api);
    if (code == CLI_OK && m.posting.url == NULL && !cli_has(c, CLI_LIST) && !cli_has(c, CLI_TEST))
        warn_of_lists(c, m.api);
    if (code == CLI_OK)
        code = cli_letter_open(&m.letter, c, m.posting.url == NULL ? &m.api : NULL);
    if (code == CLI_OK)
        code = cli_readers_open(&m.readers, c, &m.letter);
    cli_mailing_write_head(&m, stored, &head);
    if (m.api.config != NULL)
        pr_buf_printf(&socket, "%s/inject.http", m.api.config->runtime_dir);
    m.posting.socket = pr_buf_cstr(&socket);
    m.posting.head = pr_buf_slice(&head);
    if (code == CLI_OK)
        code = cli_has(c, CLI_TEST) ? cli_post_lines(&m.posting) : send_campaign(&m);
    if ((code == CLI_OK || code == CLI_PARTIAL) && m.rows[CLI_READER_GOOD] + m.rows[CLI_READER_KNOWN] == 0)
        code = cli_fail(CLI_NOTHING, "no row of %s can be sent", c->args[1]);
    if (m.checked != NULL)
        (void)fclose(m.checked);
    cli_readers_fini(&m.readers);
    cli_letter_fini(&m.letter);
    cli_api_fini(&m.api);
    json_decref(m.domains);
    pr_buf_fini(&m.first_line);
    json_decref(m.hours);
    pr_buf_fini(&head);
    pr_buf_fini(&socket);
    return code;
}
