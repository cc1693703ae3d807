#include "deploy/cli/client/wait.h"

#include <inttypes.h>

#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/merged_list.h"

enum { MINUTE_MS = 60 * 1000 };

json_t *cli_wait_get(const struct api *a, const char *query)
{
    struct api quiet = *a;
    struct pr_buf path = {0};
    json_t *answer = NULL;
    quiet.quiet = quiet.may_lack = true;
    pr_buf_printf(&path, "/api/v2/wait?%s", query);
    (void)cli_api_one(&quiet, "GET", pr_buf_cstr(&path), NULL, &answer);
    pr_buf_fini(&path);
    return answer;
}

json_t *cli_wait_about(const struct api *a, const char *parameter, const char *value)
{
    struct pr_buf query = {0};
    cli_http_parameter(parameter, value, &query);
    json_t *answer = cli_wait_get(a, pr_buf_cstr(&query) + 1);
    pr_buf_fini(&query);
    return answer;
}

void cli_wait_print(const json_t *answer, struct pr_buf *out)
{
    uint64_t at_ms = cli_api_num(answer, "latest_ms"), now_ms = cli_wall_ms();
    struct pr_buf text = {0};
    if (at_ms != cli_api_num(answer, "expected_ms"))
        pr_buf_str(&text, "unknown; at the latest ");
    if (at_ms > now_ms + MINUTE_MS)
        pr_buf_printf(&text, "%s UTC, in %s", cli_time(at_ms).text, cli_duration(at_ms - now_ms).text);
    else if (strcmp(cli_api_str(answer, "reason"), "none") != 0)
        pr_buf_str(&text, at_ms == 0 ? "unknown" : "within a minute");
    if (at_ms != 0 && cli_api_num(answer, "unknown_messages") > 0)
        pr_buf_printf(&text, "; unknown for %" PRIu64 " of %" PRIu64 " messages",
                      cli_api_num(answer, "unknown_messages"), cli_api_num(answer, "messages"));
    cli_field("why", cli_api_str(answer, "why"), out);
    cli_field("expected", pr_buf_cstr(&text), out);
    cli_field("cure", cli_api_str(answer, "cure"), out);
    pr_buf_fini(&text);
}
