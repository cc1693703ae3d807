#include "deploy/cli/client/event_text.h"

#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"

static const char *reply_word(const char *outcome)
{
    static const char *const words[][2] = {{"delivered", "delivered"}, {"temp", "deferred"},     {"perm", "bounced"},
                                           {"expired", "expired"},     {"aborted", "broke off"}, {"unknown", "unknown"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(words); i++)
        if (strcmp(outcome, words[i][0]) == 0)
            return words[i][1];
    return outcome;
}

const char *cli_event_word(const json_t *e)
{
    const char *kind = cli_api_str(e, "event");
    return strcmp(kind, "reply") == 0 ? reply_word(cli_api_str(e, "outcome"))
           : strcmp(kind, "act") == 0 ? cli_api_str(e, "act")
                                      : kind;
}

static void recipients(const json_t *e, struct pr_buf *out)
{
    const json_t *list = json_object_get(e, "recipients");
    uint64_t n = cli_api_num(e, "recipient_count");
    const char *first = json_string_value(json_array_get(list, 0));
    if (first == NULL)
        pr_buf_printf(out, "%llu recipient%s", (unsigned long long)n, n == 1 ? "" : "s");
    else if (n > 1)
        pr_buf_printf(out, "<%s> and %llu more", first, (unsigned long long)n - 1);
    else
        pr_buf_printf(out, "<%s>", first);
}

static void say_received(const json_t *e, struct pr_buf *out)
{
    pr_buf_printf(out, "from <%s> to ", cli_api_str(e, "sender"));
    recipients(e, out);
    pr_buf_str(out, ", ");
    cli_format_size(cli_api_num(e, "size"), out);
    pr_buf_str(out, " bytes");
    if (cli_api_str(e, "client_address")[0] != '\0')
        pr_buf_printf(out, ", by %s%s[%s]", cli_api_str(e, "client_name"),
                      cli_api_str(e, "client_name")[0] == '\0' ? "" : " ", cli_api_str(e, "client_address"));
    else
        pr_buf_str(out, ", made here");
    if (cli_api_str(e, "resend_of")[0] != '\0')
        pr_buf_printf(out, "; a copy of %s", cli_api_str(e, "resend_of"));
}

static void say_resent(const json_t *e, struct pr_buf *out) { pr_buf_printf(out, "as %s", cli_api_str(e, "resent_as")); }

static void say_reply(const json_t *e, struct pr_buf *out)
{
    uint64_t next = cli_api_num(e, "next_ms"), at = cli_api_num(e, "at_ms");
    const char *text = cli_api_str(e, "text");
    recipients(e, out);
    pr_buf_str(out, ": ");
    if (text[0] == '\0')
        pr_buf_printf(out, "%llu %s", (unsigned long long)cli_api_num(e, "code"), cli_api_str(e, "enhanced"));
    else
        pr_buf_str(out, text);
    if (cli_api_str(e, "remote")[0] != '\0')
        pr_buf_printf(out, " (%s)", cli_api_str(e, "remote"));
    if (next > at) {
        pr_buf_str(out, "; next try after ");
        cli_format_duration(next - at, out);
    }
}

/* A node that has led the shard only since then does not know for which domain. */
static void say_sent(const json_t *e, struct pr_buf *out)
{
    const char *domain = cli_api_str(e, "domain");
    pr_buf_printf(out, "attempt %llu%s%s, by %s", (unsigned long long)cli_api_num(e, "attempt"), domain[0] == '\0' ? "" : " for ", domain,
                  cli_api_str(e, "node"));
}

static void say_act(const json_t *e, struct pr_buf *out)
{
    pr_buf_printf(out, "by %s%s%s", cli_api_str(e, "by"), cli_api_str(e, "reason")[0] == '\0' ? "" : ": ",
                  cli_api_str(e, "reason"));
}

static void say_queued(const json_t *e, struct pr_buf *out)
{
    (void)e;
    pr_buf_str(out, "on the disks of a majority of the queue's nodes");
}

static void say_reported(const json_t *e, struct pr_buf *out)
{
    pr_buf_printf(out, "the sender was informed by message %s", cli_api_str(e, "report"));
}

static void say_gone(const json_t *e, struct pr_buf *out)
{
    pr_buf_printf(out, "%s; nothing of it is left in the queue", cli_api_str(e, "how"));
}

/* Kinds that only the event log has: held, deleted, bounced_later, complained ... */
static void say_logged(const json_t *e, struct pr_buf *out)
{
    if (cli_api_str(e, "text")[0] != '\0') {
        say_reply(e, out);
        return;
    }
    const char *why = cli_api_str(e, cli_api_str(e, "reason")[0] != '\0' ? "reason" : "enhanced");
    recipients(e, out);
    why = why[0] != '\0' ? why : cli_api_str(e, "url");
    pr_buf_printf(out, "%s%s", why[0] == '\0' ? "" : ": ", why);
    if (json_object_get(e, "machine") != NULL)
        pr_buf_printf(out, " (%s)", cli_api_str(e, "machine"));
}

void cli_event_text(const json_t *e, struct pr_buf *out)
{
    static const struct {
        const char *kind;
        void (*say)(const json_t *e, struct pr_buf *out);
    } kinds[] = {{"received", say_received}, {"queued", say_queued},     {"sent", say_sent}, {"reply", say_reply},
                 {"reported", say_reported}, {"act", say_act},           {"gone", say_gone}, {"resent", say_resent}};
    struct pr_buf text = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(kinds); i++)
        if (strcmp(cli_api_str(e, "event"), kinds[i].kind) == 0)
            kinds[i].say(e, &text);
    if (text.len == 0 && json_object_get(e, "recipients") != NULL)
        say_logged(e, &text);
    cli_clean(pr_buf_slice(&text), out);
    pr_buf_fini(&text);
}
