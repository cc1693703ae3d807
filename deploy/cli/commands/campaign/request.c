/* The first line of each stream: what all copies of a campaign share. */
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/mail/timing.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/commands/campaign/mailing.h"

bool cli_mailing_parse_time(const char *text, pr_wall *ret)
{
    static const char *const forms[] = {"%Y-%m-%d %H:%M", "%Y-%m-%dT%H:%M", "%Y-%m-%d %T", "%Y-%m-%dT%T"};
    if (cli_parse_duration(text, &ret->ms)) {
        ret->ms += cli_wall_ms();
        return true;
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(forms); i++) {
        struct tm local = {.tm_isdst = -1};
        const char *end = strptime(text, forms[i], &local);
        int day = local.tm_mday;
        time_t t = end != NULL && *end == '\0' ? mktime(&local) : -1;
        ret->ms = (uint64_t)t * 1000;
        if (t > 0)
            return local.tm_mday == day;
    }
    return pr_mail_time_parse(pr_slice_str(text), ret);
}

/* A test copy is not part of the campaign, and does not wait behind it. */
void cli_mailing_write_head(const struct cli_mailing *m, bool stored, struct pr_buf *out)
{
    static const struct {
        enum cli_option option;
        const char *member;
    } passed[] = {{CLI_FROM, "from"},     {CLI_SUBJECT, "subject"}, {CLI_REPLY_TO, "reply_to"},
                  {CLI_TENANT, "tenant"}, {CLI_LIST, "list"},       {CLI_CLASS, "class"}};
    const struct cli *c = m->c;
    bool test = cli_has(c, CLI_TEST);
    pr_json(out, J_OPEN_OBJECT(NULL), J_STR("syntax", m->readers.has_readings ? HB_SYNTAX_WITH_CELLS : "handlebars"),
            J_IF(!test, J_STR("campaign", c->args[0])),
            J_IF(!test, J_STR("notify", "never")), /* the events and the suppression list have the failures */
            J_IF(stored, J_STR("template", c->args[2] + strlen(CLI_STORED_TEMPLATE))),
            J_IF(!cli_has(c, CLI_CLASS), J_STR("class", test && m->posting.url == NULL ? "transactional" : "bulk")));
    for (size_t i = 0; i < PR_ARRAY_LEN(passed); i++)
        pr_json(out, J_SLICE_IF(passed[i].member, pr_slice_str(c->values[passed[i].option])));
    if (cli_has(c, CLI_TRACK))
        pr_json(out, J_ARRAY("options", J_STR(NULL, "track")));
    if (!test && m->at.ms > cli_wall_ms()) {
        size_t begin = pr_json_begin_string(out, "release_at");
        pr_mail_time_format(m->at, out);
        pr_json_end_string(out, begin);
    }
    cli_letter_write(&m->letter, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}
