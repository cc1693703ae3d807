/* campaign send. The list goes to the injection API twice: as a dry run, whose lines are kept in a temporary file, and
 * then from that file. The queue remembers who has a copy, so the command keeps nothing between runs. */
#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/mail/mime/addrlist.h"
#include "common/mail/timing.h"
#include "common/wire/key_life.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/client/known_names.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/client/wait.h"
#include "deploy/cli/commands/campaign/posting.h"
#include "deploy/cli/commands/campaign/readers.h"
#include "deploy/cli/commands/campaign/states.h"

#define STORED "template:"
#define SUPPRESSED_LINE SIZE_MAX /* in place of its number: the reader has been counted */

enum { LETTER_MAX = 32 << 20, PATIENCE_MS = 2 * 60 * 1000, DOMAINS_COUNTED = 10000, DOMAINS_ASKED = 49 };

static const char *const reader_names[CLI_READER_NR] = {"good", "already", "repeated", "invalid", "suppressed"};

struct campaign {
    const struct cli *c;
    struct api api; /* unused with --url */
    struct cli_readers readers;
    struct cli_posting posting;
    pr_wall at;
    FILE *checked; /* a struct checked_line before each line */
    json_t *domains;
    size_t rows[CLI_READER_NR], queued;
    bool cancelled; /* while it was being sent */
    size_t percent; /* that the progress bar shows */
};

struct checked_line {
    size_t number, len;
};

/* ---- the message ---- */

static bool parse_time(const char *text, pr_wall *ret)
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

static int add_letter(const char *path, bool may_be_html, struct pr_buf *head)
{
    struct pr_buf file = {0}, western = {0};
    struct pr_text_fault fault;
    int code = CLI_OK, error = cli_read_file(path, LETTER_MAX, &file, NULL);
    if (error != 0 || pr_text_open_buf(&file, &fault) != 0)
        code = cli_fail(CLI_FAILED, "cannot read %s: %s", path, error != 0 ? strerror(error) : fault.text);
    else if (pr_text_trim(pr_buf_slice(&file)).len == 0)
        code = cli_fail(CLI_FAILED, "%s is empty", path);
    else if (pr_slice_find(pr_buf_slice(&file), '\0') != SIZE_MAX ||
             (!pr_utf8_valid(pr_buf_slice(&file)) && !cli_western_decode(pr_buf_slice(&file), &western)))
        code = cli_fail(CLI_FAILED, "cannot read %s: save the letter as HTML or plain text, in UTF-8", path);
    else if (western.len > 0)
        cli_note("%s is read as Windows-1252. Check its letters with --test, or save it as UTF-8", path);
    const char *text = pr_buf_cstr(western.len > 0 ? &western : &file);
    bool html = may_be_html && !pr_slice_iends(pr_slice_str(path), PR_SLICE_LIT(".txt")) &&
                (strcasestr(path, ".htm") != NULL || strstr(text, "</") != NULL);
    pr_json(head, J_STR(html ? "html" : "text", text));
    pr_buf_fini(&file);
    pr_buf_fini(&western);
    return code;
}

/* A test copy is not part of the campaign, and does not wait behind it. */
static int write_head(const struct campaign *m, bool stored, struct pr_buf *out)
{
    static const struct {
        enum cli_option option;
        const char *member;
    } passed[] = {{CLI_FROM, "from"},     {CLI_SUBJECT, "subject"}, {CLI_REPLY_TO, "reply_to"},
                  {CLI_TENANT, "tenant"}, {CLI_LIST, "list"},       {CLI_CLASS, "class"}};
    const struct cli *c = m->c;
    bool test = cli_has(c, CLI_TEST);
    pr_json(out, J_OPEN_OBJECT(NULL), J_STR("syntax", "handlebars"), J_IF(!test, J_STR("campaign", c->args[0])),
            J_IF(stored, J_STR("template", c->args[2] + strlen(STORED))),
            J_IF(!cli_has(c, CLI_CLASS), J_STR("class", test && m->posting.url == NULL ? "transactional" : "bulk")));
    for (size_t i = 0; i < PR_ARRAY_LEN(passed); i++)
        pr_json(out, J_SLICE_IF(passed[i].member, pr_slice_str(c->values[passed[i].option])));
    if (!test && m->at.ms > cli_wall_ms()) {
        size_t begin = pr_json_begin_string(out, "release_at");
        pr_mail_time_format(m->at, out);
        pr_json_end_string(out, begin);
    }
    int code = stored ? CLI_OK : add_letter(c->args[2], true, out);
    if (code == CLI_OK && cli_has(c, CLI_TEXT_FILE))
        code = add_letter(c->values[CLI_TEXT_FILE], false, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
    return code;
}

/* ---- rows ---- */

static void show_progress(struct campaign *m, const char *what, size_t done, size_t all)
{
    static const char bar[] = "#########################";
    size_t percent = PR_MIN(done * 100 / all, (size_t)100);
    if (percent != m->percent && isatty(STDERR_FILENO))
        (void)fprintf(stderr, percent < 100 ? "%s [%-25.*s] %zu%%\033[K\r" : "\033[K", what, (int)percent / 4, bar,
                      percent);
    m->percent = percent;
}

static void count_invalid(struct campaign *m, size_t line, const char *why)
{
    if (m->rows[CLI_READER_INVALID]++ < m->c->limit || m->c->limit == 0)
        cli_note("%s:%zu: %s", m->c->args[1], line, why);
}

static size_t next_of_list(void *data, struct pr_buf *out)
{
    struct campaign *m = data;
    const struct cli_address_list *l = &m->readers.list;
    const char *test = m->c->values[CLI_TEST];
    enum cli_reader is;
    while ((test == NULL || m->rows[CLI_READER_GOOD] == 0) &&
           (is = cli_readers_next(&m->readers, test, out)) != CLI_READER_NR) {
        show_progress(m, "checking", m->readers.size - l->rest.len, m->readers.size);
        if (is == CLI_READER_INVALID)
            count_invalid(m, l->line, l->fault);
        else
            m->rows[is]++;
        if (is == CLI_READER_GOOD)
            return l->line;
    }
    return 0;
}

/* The line begins with the address. */
static void count_domain(struct campaign *m, struct pr_slice line)
{
    (void)pr_slice_cut(line, '@', &line);
    struct pr_slice domain = pr_slice_head(line, pr_slice_find(line, '"'));
    json_t *count = json_object_getn(m->domains, domain.ptr, domain.len);
    if (count != NULL)
        (void)json_integer_set(count, json_integer_value(count) + 1);
    else if (json_object_size(m->domains) < DOMAINS_COUNTED && pr_all_alnum(domain, ".-"))
        (void)json_object_setn_new(m->domains, domain.ptr, domain.len, json_integer(1));
}

/* Suppressed readers are posted too, so that a search for one finds why there was no mail. */
static int on_checked(void *data, size_t number, struct pr_slice line, const json_t *result)
{
    struct campaign *m = data;
    const char *error = pr_tree_text(result, "error");
    bool suppressed = strcmp(error, "suppressed") == 0;
    m->rows[CLI_READER_GOOD]--;
    if (pr_tree_flag(result, "repeated")) {
        m->rows[CLI_READER_KNOWN]++;
    } else if (error[0] != '\0' && !suppressed) {
        count_invalid(m, number, pr_tree_text(result, "message"));
    } else {
        m->rows[suppressed ? CLI_READER_SUPPRESSED : CLI_READER_GOOD]++;
        if (!suppressed)
            count_domain(m, line);
        (void)fwrite(&(struct checked_line){suppressed ? SUPPRESSED_LINE : number, line.len},
                     sizeof(struct checked_line), 1, m->checked);
        (void)fwrite(line.ptr, 1, line.len, m->checked);
    }
    return CLI_OK;
}

static size_t next_checked(void *data, struct pr_buf *out)
{
    const struct campaign *m = data;
    struct checked_line line;
    if (fread(&line, sizeof line, 1, m->checked) != 1)
        return 0;
    out->len += fread(pr_buf_reserve(out, line.len), 1, line.len, m->checked);
    pr_buf_char(out, '\n');
    return line.number;
}

static int on_sent(void *data, size_t number, struct pr_slice line, const json_t *result)
{
    struct campaign *m = data;
    struct pr_slice error = pr_slice_str(pr_tree_text(result, "error"));
    (void)line;
    if (pr_slice_eq_str(error, "campaign_cancelled")) {
        m->cancelled = true;
        return cli_fail(CLI_REFUSED, "%s", pr_tree_text(result, "message"));
    }
    if (pr_slice_starts(error, PR_SLICE_LIT("sender_")) || (error.len > 0 && cli_has(m->c, CLI_TEST)))
        return cli_fail(CLI_FAILED, "%s", pr_tree_text(result, "message"));
    if (number != SUPPRESSED_LINE && error.len > 0)
        count_invalid(m, number, pr_tree_text(result, "message"));
    m->queued += number != SUPPRESSED_LINE && error.len == 0;
    show_progress(m, "sending", m->queued, m->rows[CLI_READER_GOOD]);
    if (cli_has(m->c, CLI_TEST) && !cli_has(m->c, CLI_DRY_RUN))
        cli_note("the copy for line %zu is queued for %s as %s", number, m->c->values[CLI_TEST],
                 pr_tree_text(result, "id"));
    return CLI_OK;
}

/* ---- the command ---- */

static json_t *ask_forecast(const struct campaign *m)
{
    struct pr_buf query = {0}, sender = {0}, name = {0};
    struct pr_slice from = pr_slice_str(m->c->values[CLI_FROM]);
    json_t *largest = json_array(), *item;
    size_t others = m->rows[CLI_READER_GOOD], i;
    const char *domain;
    json_object_foreach (m->domains, domain, item)
        (void)json_array_append_new(largest, json_pack("{s:s,s:O}", "domain", domain, "readers", item));
    pr_tree_sort(largest, pr_tree_by_members, "-readers");
    pr_tree_cut(largest, DOMAINS_ASKED);
    pr_buf_str(&query, "domains=");
    json_array_foreach (largest, i, item) {
        pr_buf_printf(&query, "%s:%lld,", pr_tree_text(item, "domain"), pr_tree_number(item, "readers"));
        others -= (size_t)pr_tree_number(item, "readers");
    }
    pr_buf_printf(&query, ":%zu&start=%llu", others, (unsigned long long)PR_MAX(m->at.ms, cli_wall_ms()) / 1000);
    if (pr_mail_addrlist_next(&from, &sender, &name) == 0)
        cli_http_parameter("sender", pr_buf_cstr(&sender), &query);
    cli_http_parameter("tenant", m->c->values[CLI_TENANT], &query);
    cli_http_parameter("campaign", m->c->args[0], &query);
    cli_http_parameter("class", m->c->values[CLI_CLASS], &query);
    json_t *answer = cli_wait_get(&m->api, pr_buf_cstr(&query));
    json_decref(largest);
    pr_buf_fini(&query);
    pr_buf_fini(&sender);
    pr_buf_fini(&name);
    return answer;
}

static void print_summary(const struct cli *c, const json_t *summary, struct pr_buf *out)
{
    (void)c;
    for (unsigned i = 0; i < CLI_READER_NR; i++)
        pr_buf_printf(out, "%-12s%lld%s\n", reader_names[i], pr_tree_number(summary, reader_names[i]),
                      i == CLI_READER_KNOWN ? " sent or queued by an earlier run" : "");
    if (pr_tree_number(summary, "good") > 0)
        cli_wait_print(json_object_get(summary, "forecast"), out);
}

/* Copies can wait for longer than the queue remembers their readers. */
static int refuse_forgotten(struct campaign *m)
{
    json_t *page = NULL;
    bool found;
    do {
        struct pr_buf path = {0};
        pr_buf_printf(&path, "/api/v2/messages?limit=1&older_than_s=%d", WIRE_KEY_READER_MS / 1000);
        cli_http_parameter("campaign", m->c->args[0], &path);
        cli_http_parameter("tenant", m->c->values[CLI_TENANT], &path);
        cli_http_parameter("cursor", json_string_value(json_object_get(page, "next")), &path);
        json_decref(page);
        page = NULL;
        struct api quiet = m->api;
        quiet.quiet = true;
        (void)cli_api_one(&quiet, "GET", pr_buf_cstr(&path), NULL, &page);
        pr_buf_fini(&path);
        found = json_array_size(json_object_get(page, "messages")) > 0;
    } while (!found && json_is_string(json_object_get(page, "next")));
    json_decref(page);
    if (!found)
        return CLI_OK;
    return cli_fail(
        CLI_REFUSED,
        "nothing was sent: this campaign still has mail from over eight days ago in the queue, and its readers "
        "would get a second copy. Send to new readers under a new name");
}

static const char *tenant_of(const struct cli *c) { return cli_has(c, CLI_TENANT) ? c->values[CLI_TENANT] : "default"; }

static int check_state(const struct campaign *m, json_t *summary)
{
    json_t *found = cli_campaigns_named(&m->api, m->c->args[0], tenant_of(m->c));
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
static void say_complete(const struct campaign *m)
{
    struct api quiet = m->api;
    json_t *answer = NULL;
    json_t *body = json_pack("{s:s, s:s, s:s, s:b}", "action", "complete", "campaign", m->c->args[0], "tenant",
                             tenant_of(m->c), "new_name", true);
    quiet.quiet = quiet.said_unconfirmed = true;
    if (body != NULL)
        (void)cli_api_one(&quiet, "POST", CLI_CAMPAIGNS, body, &answer);
    json_decref(answer);
    json_decref(body);
}

static int check_list(struct campaign *m, json_t *summary)
{
    m->checked = tmpfile();
    m->posting.query = "?once=true&dry_run=true";
    m->posting.settled = on_checked;
    int code = m->checked == NULL ? CLI_OK : cli_post_lines(&m->posting);
    show_progress(m, "", 1, 1);
    if (m->checked == NULL || fseek(m->checked, 0, SEEK_SET) != 0 || ferror(m->checked))
        return cli_fail(CLI_FAILED, "cannot write a temporary file in /tmp: %s", strerror(errno));
    if (code == CLI_OK && m->at.ms != 0 && m->at.ms + PATIENCE_MS < cli_wall_ms() && m->rows[CLI_READER_KNOWN] == 0)
        return cli_fail(CLI_USAGE, "--at: %s UTC has passed. To send now, leave it out", cli_time(m->at.ms).text);
    for (unsigned i = 0; i < CLI_READER_NR; i++)
        pr_tree_put(summary, reader_names[i], json_integer((json_int_t)m->rows[i]));
    if (code == CLI_OK && m->posting.url == NULL && m->rows[CLI_READER_GOOD] > 0)
        pr_tree_put(summary, "forecast", ask_forecast(m));
    return code == CLI_OK && m->c->output == CLI_TABLE ? cli_show(m->c, summary, NULL, print_summary) : code;
}

static int send_checked(struct campaign *m)
{
    const struct cli *c = m->c;
    if (c->output == CLI_TABLE && cli_interactive() && !cli_has(c, CLI_YES) && !cli_confirm("Send it?"))
        return cli_fail(CLI_REFUSED, "nothing was sent");
    m->posting.query = "?once=true";
    m->posting.next = next_checked;
    m->posting.settled = on_sent;
    int code = cli_post_lines(&m->posting);
    show_progress(m, "", 1, 1);
    if (code == CLI_OK && m->posting.url == NULL)
        say_complete(m);
    const char *rest = m->cancelled ? " before the cancellation, which deletes those that have not left"
                                    : ". Run the command again to send the rest: nobody gets a second copy";
    return cli_fail(code, "%zu of %zu messages queued%s", m->queued, m->rows[CLI_READER_GOOD],
                    code == CLI_OK ? "" : rest);
}

static int send_campaign(struct campaign *m)
{
    json_t *summary = json_object();
    int code = m->posting.url == NULL ? check_state(m, summary) : CLI_OK;
    if (code == CLI_OK && m->posting.url == NULL)
        code = refuse_forgotten(m);
    if (code == CLI_OK)
        code = check_list(m, summary);
    bool checked = code == CLI_OK;
    if (checked && pr_tree_flag(json_object_get(summary, "forecast"), "too_large"))
        code =
            cli_fail(CLI_REFUSED, "nothing was sent, because mail would expire before this list has left. Send it in "
                                  "parts, add a source or relay, or raise the limit that it would wait for");
    else if (checked && m->rows[CLI_READER_GOOD] > 0 && !cli_has(m->c, CLI_DRY_RUN))
        code = send_checked(m);
    pr_tree_put(summary, "queued", json_integer((json_int_t)m->queued));
    if (checked && m->c->output != CLI_TABLE)
        (void)cli_show(m->c, summary, m->c->args[0], print_summary);
    json_decref(summary);
    return code == CLI_OK && m->rows[CLI_READER_INVALID] > 0 ? CLI_PARTIAL : code;
}

static int say_nobody(const struct campaign *m)
{
    struct pr_buf names = {0};
    const char *name;
    json_t *index;
    json_object_foreach (m->readers.columns, name, index)
        pr_buf_printf(&names, ", %s%s", name, json_is_null(index) ? " (ambiguous)" : "");
    int code =
        cli_fail(CLI_NOTHING, "no row of %s can be sent. It has the values%s", m->c->args[1], pr_buf_cstr(&names) + 1);
    pr_buf_fini(&names);
    return code;
}

int cli_cmd_campaign_send(struct cli *c)
{
    struct campaign m = {.c = c};
    struct pr_buf head = {0}, socket = {0};
    bool stored = pr_slice_starts(pr_slice_str(c->args[2]), PR_SLICE_LIT(STORED));
    if (!cli_has(c, CLI_FROM) || (!stored && pr_slice_str(c->values[CLI_SUBJECT]).len == 0))
        return cli_fail(CLI_USAGE,
                        "give --from and --subject, like --from 'Shop <news@example.com>' --subject 'Our sale'");
    if (cli_has(c, CLI_SEND_AT) && !parse_time(c->values[CLI_SEND_AT], &m.at))
        return cli_fail(CLI_USAGE,
                        "--at takes a time like \"2027-03-01 09:00\" or 2027-03-01T09:00:00Z, or a delay like 2h");
    m.domains = json_object();
    m.posting = (struct cli_posting){.url = c->values[CLI_INJECT_URL],
                                     .query = cli_has(c, CLI_DRY_RUN) ? "?dry_run=true" : "",
                                     .patience_ms = c->timeout_ms != 0 ? c->timeout_ms : PATIENCE_MS,
                                     .next = next_of_list,
                                     .settled = on_sent,
                                     .data = &m};
    int code = write_head(&m, stored, &head);
    if (code == CLI_OK)
        code = cli_readers_open(&m.readers, c->args[1], stored ? NULL : pr_buf_cstr(&head));
    if (code == CLI_OK && m.posting.url == NULL)
        code = cli_api_init(&m.api, c);
    if (code == CLI_OK && m.posting.url == NULL)
        code = cli_confirm_tenant(c, &m.api);
    if (m.api.config != NULL)
        pr_buf_printf(&socket, "%s/inject.http", m.api.config->runtime_dir);
    m.posting.socket = pr_buf_cstr(&socket);
    m.posting.head = pr_buf_slice(&head);
    if (code == CLI_OK)
        code = cli_has(c, CLI_TEST) ? cli_post_lines(&m.posting) : send_campaign(&m);
    if ((code == CLI_OK || code == CLI_PARTIAL) && m.rows[CLI_READER_GOOD] + m.rows[CLI_READER_KNOWN] == 0)
        code = say_nobody(&m);
    if (m.checked != NULL)
        (void)fclose(m.checked);
    cli_readers_fini(&m.readers);
    cli_api_fini(&m.api);
    json_decref(m.domains);
    pr_buf_fini(&head);
    pr_buf_fini(&socket);
    return code;
}
