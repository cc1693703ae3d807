/* Sends the checked lines and reports the results. Knows what earlier runs of the campaign have left. */
#include "common/base/alloc.h"
#include "common/wire/messages.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/commands/campaign/hours.h"
#include "deploy/cli/commands/campaign/mailing.h"
#include "deploy/cli/commands/campaign/states.h"

static size_t next_checked(void *data, struct pr_buf *out)
{
    const struct cli_mailing *m = data;
    struct cli_checked_line line;
    if (fread(&line, sizeof line, 1, m->checked) != 1)
        return 0;
    out->len += fread(pr_buf_reserve(out, line.len), 1, line.len, m->checked);
    pr_buf_char(out, '\n');
    return line.number;
}

int cli_mailing_on_sent(void *data, size_t number, struct pr_slice line, const json_t *result)
{
    struct cli_mailing *m = data;
    struct pr_slice error = pr_slice_str(pr_tree_text(result, "error"));
    (void)line;
    if (pr_slice_eq_str(error, "campaign_cancelled")) {
        m->cancelled = true;
        return cli_fail(CLI_REFUSED, "%s", pr_tree_text(result, "message"));
    }
    if (pr_slice_starts(error, PR_SLICE_LIT("sender_")) || (error.len > 0 && cli_has(m->c, CLI_TEST)))
        return cli_fail(CLI_FAILED, "%s", pr_tree_text(result, "message"));
    if (number != CLI_SUPPRESSED_LINE && error.len > 0)
        cli_mailing_count_invalid(m, number, pr_tree_text(result, "message"));
    m->queued += number != CLI_SUPPRESSED_LINE && error.len == 0;
    cli_mailing_progress(m, "sending", m->queued, m->rows[CLI_READER_GOOD]);
    if (cli_has(m->c, CLI_TEST) && !cli_has(m->c, CLI_DRY_RUN))
        cli_note("the copy for line %zu is queued for %s as %s", number, m->c->values[CLI_TEST],
                 pr_tree_text(result, "id"));
    return CLI_OK;
}

void cli_mailing_note_earlier(struct cli_mailing *m, const json_t *result)
{
    uint32_t shard;
    uint64_t id;
    m->uncertain += pr_tree_flag(result, "uncertain");
    if (!pr_tree_flag(result, "repeated") ||
        pr_wire_queue_id_parse(pr_slice_str(pr_tree_text(result, "id")), &shard, &id) != 0)
        return;
    uint64_t queued_ms = id >> WIRE_ID_TIME_SHIFT;
    m->earliest_ms = m->earliest_ms == 0 ? queued_ms : PR_MIN(m->earliest_ms, queued_ms);
    m->latest_ms = PR_MAX(m->latest_ms, queued_ms);
}

int cli_mailing_judge_earlier(const struct cli_mailing *m)
{
    enum { ONE_RUN_MS = 3600 * 1000 };
    const char *name = m->c->args[0];
    if (m->uncertain > 0 && !cli_has(m->c, CLI_ALLOW_DUPLICATES))
        return cli_fail(CLI_REFUSED,
                        "nothing was sent, because the queue cannot tell whether %zu of these readers already have the "
                        "campaign %s: it has lost records, as after a restore without the journal. If `postrider "
                        "status` says that the queue is out of date, repair it. Otherwise send to new "
                        "readers under a new name, or add --allow-duplicates",
                        m->uncertain, name);
    if (m->rows[CLI_READER_GOOD] > 0 || m->latest_ms == 0)
        return CLI_OK;
    bool one_run = m->latest_ms - m->earliest_ms < ONE_RUN_MS;
    cli_note("there is nobody to send to: the campaign %s was queued for these readers %s %s%s%s UTC. A new mailing "
             "needs a new name",
             name, one_run ? "at" : "between", cli_time(m->earliest_ms).text, one_run ? "" : " and ",
             one_run ? "" : cli_time(m->latest_ms).text);
    return CLI_OK;
}

int cli_mailing_check_state(const struct cli_mailing *m, json_t *summary)
{
    json_t *found = cli_campaigns_named(&m->api, m->c->args[0], cli_campaign_tenant(m->c));
    const json_t *own = json_array_get(found, 0), *stop = json_object_get(own, "suspension");
    struct pr_buf resume = {0};
    int code = CLI_OK;
    cli_campaign_command("resume", own, &resume);
    if (strcmp(pr_tree_text(own, "state"), "cancelled") == 0) {
        code = cli_fail(CLI_REFUSED,
                        "nothing was sent, because this campaign is cancelled. To send to those who have "
                        "no copy yet, first run `%s`",
                        pr_buf_cstr(&resume));
    } else if (stop != NULL) {
        pr_tree_put(summary, "suspended", json_true());
        cli_note("this campaign is suspended, so its mail waits in the queue; `%s` ends that", pr_buf_cstr(&resume));
    }
    pr_buf_fini(&resume);
    json_decref(found);
    return code;
}

/* Otherwise the campaign would seem to be sending for some minutes after its last delivery. */
static void say_complete(const struct cli_mailing *m)
{
    struct api quiet = m->api;
    json_t *answer = NULL;
    json_t *body = json_pack("{s:s, s:s, s:s, s:b}", "action", "complete", "campaign", m->c->args[0], "tenant",
                             cli_campaign_tenant(m->c), "new_name", true);
    quiet.quiet = quiet.said_unconfirmed = true;
    if (body != NULL)
        (void)cli_api_one(&quiet, "POST", CLI_CAMPAIGNS, body, &answer);
    json_decref(answer);
    json_decref(body);
}

int cli_mailing_send(struct cli_mailing *m)
{
    const struct cli *c = m->c;
    if (c->output == CLI_TABLE && cli_interactive() && !cli_has(c, CLI_YES) && !cli_confirm("Send it?"))
        return cli_fail(CLI_REFUSED, "nothing was sent");
    PR_TRY(cli_hours_store(c, &m->api));
    m->posting.query = "?once=true";
    m->posting.next = next_checked;
    m->posting.settled = cli_mailing_on_sent;
    int code = cli_post_lines(&m->posting);
    cli_mailing_progress(m, "", 1, 1);
    if (code == CLI_OK && m->posting.url == NULL)
        say_complete(m);
    const char *rest = m->cancelled ? " before the cancellation, which deletes those that have not left"
                                    : ". Run the command again to send the rest: nobody gets a second copy";
    return cli_fail(code, "%s%zu of %zu messages queued%s", m->posting.unanswered ? "at least " : "", m->queued,
                    m->rows[CLI_READER_GOOD], code == CLI_OK ? "" : rest);
}
