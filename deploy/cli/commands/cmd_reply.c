/* cmd_reply.c - reply list, explain, shipped: the rules for refusals by other hosts, with the code that the deliverers use. */
#include "common/conf/delivery/site.h"
#include "common/conf/parse/value.h"
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"

#include "common/base/json.h"
#include "common/mail/address.h"
#include "common/mail/smtp/classify.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"

static void on_fault(void *data, const struct pr_conf_reply *rule, const char *file, const char *text)
{
    (void)data;
    (void)rule;
    cli_note("%s: %s", file == NULL ? "replies" : file, text);
}

static int load(const struct cli *c, struct pr_replies **ret)
{
    struct pr_config *config;
    int code = cli_load_config(c, true, &config);
    if (code != CLI_OK)
        return code;
    *ret = pr_replies_new(config, on_fault, NULL);
    pr_config_unref(config);
    return CLI_OK;
}

static void add_rule(const struct pr_conf_reply *r, const char *where, enum pr_failure failure, struct pr_buf *out)
{
    struct pr_buf rate = {0};
    if (r->then == PR_REPLY_SLOW)
        pr_conf_rate_text(&r->rate, &rate);
    pr_json_spaced(out, J_OBJECT(NULL, J_STR("name", r->name), J_STR("host", r->host), J_STR("match", r->match),
                                 J_STR("about", pr_reply_abouts[r->about]), J_STR("then", pr_reply_thens[r->then]),
                                 J_IF(pr_conf_reply_lasts(r), J_UINT("for_s", r->for_ms / 1000)), J_SLICE_IF("rate", pr_buf_slice(&rate)),
                                 J_IF(r->adaptive, J_BOOL("adaptive", true)),
                                 J_STR("seen", r->seen), J_STR("sample", r->sample), J_STR("from", where == NULL ? "shipped" : where),
                                 J_STR("failure", pr_failure_names[failure])));
    pr_buf_fini(&rate);
}

static enum pr_failure failure_of(const struct pr_replies *rules, struct pr_slice host, const char *reply)
{
    struct pr_slice text;
    uint16_t code = 0;
    (void)pr_reply_parse(pr_slice_str(reply), &code, &text);
    return pr_failure_of(rules, host, code, PR_SLICE_LIT(""), pr_slice_str(reply));
}

/* For a rule of some hosts only, the sample comes from one of them. */
static enum pr_failure failure_of_sample(const struct pr_replies *rules, const struct pr_conf_reply *r)
{
    struct pr_buf host = {0};
    pr_buf_printf(&host, "%s%s", r->host[0] == '.' ? "mx" : "", r->host);
    enum pr_failure failure = failure_of(rules, pr_buf_slice(&host), r->sample);
    pr_buf_fini(&host);
    return failure;
}

static void add_time(const struct pr_conf_reply *r, struct pr_buf *out)
{
    if (pr_conf_reply_lasts(r))
        cli_format_duration(r->for_ms, out);
}

int cli_cmd_reply_list(struct cli *c)
{
    static const char *const headers[] = {"NAME", "ABOUT", "THEN", "FOR", "HOST", "FROM", NULL};
    struct pr_replies *rules;
    struct cli_table t;
    struct pr_buf out = {0}, time = {0};
    int code = load(c, &rules);
    if (code != CLI_OK)
        return code;
    cli_table_init(&t, headers, !cli_has(c, CLI_NO_HEADERS));
    for (size_t i = 0; i < pr_replies_count(rules); i++) {
        const char *where;
        const struct pr_conf_reply *r = pr_replies_at(rules, i, &where);
        if (c->output == CLI_JSON || c->output == CLI_JSONL) {
            cli_json_next_row(c, &out);
            add_rule(r, where, failure_of_sample(rules, r), &out);
        } else if (c->output == CLI_NAME) {
            pr_buf_printf(&out, "%s\n", r->name);
        } else {
            pr_buf_clear(&time);
            add_time(r, &time);
            cli_table_row(&t);
            cli_table_cell(&t, "%s", r->name);
            cli_table_cell(&t, "%s", pr_reply_abouts[r->about]);
            cli_table_cell(&t, "%s", r->adaptive ? "adaptive" : pr_reply_thens[r->then]);
            cli_table_cell(&t, "%s", time.len == 0 ? "" : pr_buf_cstr(&time));
            cli_table_cell(&t, "%s", r->host);
            cli_table_cell(&t, "%s", where == NULL ? "shipped" : where);
        }
    }
    cli_json_end_rows(c, &out);
    if (c->output == CLI_TABLE)
        cli_table_print(&t, &out);
    cli_table_fini(&t);
    code = cli_print(&out);
    pr_buf_fini(&time);
    pr_replies_free(rules);
    return code;
}

static void say_rule(const struct pr_conf_reply *r, const char *where, struct pr_buf *out)
{
    static const char *const about[] = {
        [PR_ABOUT_RECIPIENT] = "the recipient",
        [PR_ABOUT_MESSAGE] = "the message",
        [PR_ABOUT_SENDER] = "the domain that the message is from",
        [PR_ABOUT_SOURCE] = "the address that we send from",
        [PR_ABOUT_SITE] = "the other host",
        [PR_ABOUT_TENANT] = "the tenant whose message it is",
        [PR_ABOUT_DKIM] = "the domain that has signed the message",
        [PR_ABOUT_DOMAIN] = "the recipient's domain",
        [PR_ABOUT_CAMPAIGN] = "the campaign of the message",
    };
    static const char *const whose[] = {
        [PR_ABOUT_RECIPIENT] = " for that recipient", [PR_ABOUT_MESSAGE] = "", [PR_ABOUT_SENDER] = " from that domain",
        [PR_ABOUT_SOURCE] = " from this address",     [PR_ABOUT_SITE] = "",    [PR_ABOUT_TENANT] = " of that tenant",
        [PR_ABOUT_DKIM] = " with that signature",   [PR_ABOUT_DOMAIN] = " for that domain", [PR_ABOUT_CAMPAIGN] = " of that campaign",
    };
    pr_buf_printf(out, "Rule %s (%s): this is about %s.\n", r->name, where == NULL ? "shipped" : where, about[r->about]);
    if (r->then == PR_REPLY_BOUNCE) {
        pr_buf_str(out, "The message is returned to its sender.\n");
        return;
    }
    if (r->then == PR_REPLY_HOLD) {
        pr_buf_str(out, "The message is put on hold until somebody releases it.\n");
        return;
    }
    bool by_code = r->then == PR_REPLY_ALERT && r->about <= PR_ABOUT_MESSAGE;
    pr_buf_str(out, by_code ? "The code of the reply decides about the message." : "The message is tried again later.");
    if (r->adaptive)
        pr_buf_str(out, " If many recipients are deferred, such mail slows down.\nIf nothing gets through:");
    if (r->then == PR_REPLY_SLOW) {
        pr_buf_str(out, " The destination gets at most ");
        pr_conf_rate_text(&r->rate, out);
        pr_buf_printf(out, "%s for ", whose[r->about]);
    } else if (r->then == PR_REPLY_ALERT) {
        pr_buf_str(out, " An alert is raised for ");
    } else if (r->then == PR_REPLY_OTHER_SOURCE) {
        pr_buf_str(out, " All mail leaves from the other sources of its pool for ");
    } else if (r->then == PR_REPLY_WAIT) {
        pr_buf_printf(out, " Nothing is sent there%s for ", whose[r->about]);
    }
    add_time(r, out);
    pr_buf_str(out, pr_conf_reply_lasts(r) ? "." : "");
    bool backs_off = pr_conf_reply_lasts(r) && r->then != PR_REPLY_ALERT;
    if (backs_off && r->threshold > 1)
        pr_buf_printf(out, "\nThe back-off begins when %u messages have been refused.", r->threshold);
    if (backs_off && r->domains > 1 && (r->about == PR_ABOUT_SOURCE || r->about == PR_ABOUT_SITE))
        pr_buf_printf(out, "\nWhere domains share a destination, only the recipient's domain backs off until %u domains have refused.", r->domains);
    pr_buf_char(out, '\n');
}

static void say_code(uint16_t code, struct pr_slice text, enum pr_failure failure, struct pr_buf *out)
{
    struct mail_verdict v = pr_mail_classify(MAIL_STAGE_RCPT, code, text);
    if (v.outcome == MAIL_OUTCOME_PERM && pr_failure_defers(failure))
        pr_buf_str(out, "No rule matches, so the class decides: the message is tried again later. Other mail is not held back.\n");
    else
        pr_buf_printf(out, "No rule matches, so the code decides: as an answer to RCPT, the message is %s.\n",
                      v.outcome == MAIL_OUTCOME_PERM ? "returned to its sender" : "tried again later");
}

int cli_cmd_reply_explain(struct cli *c)
{
    struct pr_buf out = {0}, host = {0};
    struct pr_replies *rules;
    struct pr_slice text;
    const char *where;
    uint16_t code;
    if (!pr_reply_parse(pr_slice_str(c->args[0]), &code, &text) || code < 400 || code > 599)
        return cli_fail(CLI_USAGE, "write the refusal as it is in the log, in quotes: postrider reply explain \"550 5.7.1 text\"");
    int rc = load(c, &rules);
    if (rc != CLI_OK)
        return rc;
    pr_mail_domain_normalize(pr_slice_str(c->n_args > 1 ? c->args[1] : ""), &host);
    const struct pr_conf_reply *r = pr_replies_find(rules, pr_buf_slice(&host), code, text, &where);
    enum pr_failure failure = failure_of(rules, pr_buf_slice(&host), c->args[0]);
    if (c->output == CLI_TABLE && r != NULL)
        say_rule(r, where, &out);
    else if (c->output == CLI_TABLE)
        say_code(code, text, failure, &out);
    else if (r == NULL)
        pr_buf_str(&out, c->output == CLI_NAME ? "" : "null\n");
    else if (c->output == CLI_NAME)
        pr_buf_printf(&out, "%s\n", r->name);
    else {
        add_rule(r, where, failure, &out);
        pr_buf_char(&out, '\n');
    }
    if (c->output == CLI_TABLE)
        pr_buf_printf(&out, "Class of failure: %s. The address %s.\n", pr_failure_names[failure],
                      pr_failure_is_dead_address(failure) ? "counts as dead" : "does not count as dead");
    rc = cli_print(&out);
    if (rc == CLI_OK && r == NULL)
        rc = CLI_NOTHING;
    pr_buf_fini(&host);
    pr_replies_free(rules);
    return rc;
}

int cli_cmd_reply_shipped(struct cli *c)
{
    struct pr_buf out = {0};
    (void)c;
    pr_buf_add(&out, pr_config_shipped_providers());
    return cli_print(&out);
}
