/* The dry run of a campaign, and its summary. */
#include <errno.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/output.h"
#include "deploy/cli/client/wait.h"
#include "deploy/cli/commands/campaign/attachments.h"
#include "deploy/cli/commands/campaign/hours.h"
#include "deploy/cli/commands/campaign/mailing.h"

static const char *const reader_names[CLI_READER_NR] = {"good", "already", "repeated", "invalid", "suppressed"};

void cli_mailing_progress(struct cli_mailing *m, const char *what, size_t done, size_t all)
{
    static const char bar[] = "#########################";
    size_t percent = PR_MIN(done * 100 / all, (size_t)100);
    if (percent != m->percent && isatty(STDERR_FILENO))
        (void)fprintf(stderr, percent < 100 ? "%s [%-25.*s] %zu%%\033[K\r" : "\033[K", what, (int)percent / 4, bar,
                      percent);
    m->percent = percent;
}

void cli_mailing_count_invalid(struct cli_mailing *m, size_t line, const char *why)
{
    if (m->rows[CLI_READER_INVALID]++ < m->c->limit || m->c->limit == 0)
        cli_note("%s:%zu: %s", m->c->args[1], line, why);
}

/* Takes the line back if the letter cannot be sent with its values. */
static bool keep_line(struct cli_mailing *m, size_t start, struct pr_buf *out)
{
    struct pr_buf fault = {0};
    bool fits = cli_letter_fits(&m->letter, pr_slice_from(pr_buf_slice(out), start), &fault);
    if (!fits) {
        cli_mailing_count_invalid(m, m->readers.list.rows.line, pr_buf_cstr(&fault));
        out->len = start;
    }
    pr_buf_fini(&fault);
    return fits;
}

size_t cli_mailing_next_reader(void *data, struct pr_buf *out)
{
    struct cli_mailing *m = data;
    const struct cli_rows *l = &m->readers.list.rows;
    const char *test = m->c->values[CLI_TEST];
    size_t start = out->len;
    enum cli_reader is;
    while ((test == NULL || m->rows[CLI_READER_GOOD] == 0) &&
           (is = cli_readers_next(&m->readers, test, out)) != CLI_READER_NR) {
        cli_mailing_progress(m, "checking", l->text.len - l->rest.len, l->text.len);
        if (is == CLI_READER_GOOD && !keep_line(m, start, out))
            continue;
        if (is == CLI_READER_INVALID)
            cli_mailing_count_invalid(m, l->line, l->fault);
        else
            m->rows[is]++;
        if (is == CLI_READER_GOOD)
            return l->line;
    }
    return 0;
}

/* The two streams may be answered in any order. */
static void note_good(struct cli_mailing *m, size_t number, struct pr_slice line)
{
    cli_mailing_count_domain(m, line);
    if (m->first_number == 0 || number < m->first_number) {
        m->first_number = number;
        pr_buf_clear(&m->first_line);
        pr_buf_add(&m->first_line, line);
    }
}

static json_t *describe_first(const struct cli_mailing *m)
{
    json_t *line = m->first_number == 0 ? NULL : pr_tree_parse(pr_buf_slice(&m->first_line)), *first = NULL;
    struct pr_buf subject = {0};
    if (line != NULL && cli_letter_subject(&m->letter, json_object_get(line, "substitutions"), &subject))
        first = json_pack("{s:s, s:s}", "to", pr_tree_text(line, "to"), "subject", pr_buf_cstr(&subject));
    json_decref(line);
    pr_buf_fini(&subject);
    return first != NULL ? first : json_null();
}

/* All entries of a JSON array have the number of its first line, so the address must tell them apart. */
static void count_refused(struct cli_mailing *m, size_t number, struct pr_slice line, const char *why)
{
    json_t *row = m->readers.list.rows.layout.form == CLI_LIST_JSON ? pr_tree_parse(line) : NULL;
    char *text = pr_strdup_printf("%s%s%s", pr_tree_text(row, "to"), row != NULL ? ": " : "", why);
    cli_mailing_count_invalid(m, number, text);
    pr_free(text);
    json_decref(row);
}

/* Suppressed readers are posted too, so that a search for one finds why there was no mail. */
static int on_checked(void *data, size_t number, struct pr_slice line, const json_t *result)
{
    struct cli_mailing *m = data;
    const char *error = pr_tree_text(result, "error");
    bool suppressed = strcmp(error, "suppressed") == 0;
    m->rows[CLI_READER_GOOD]--;
    cli_mailing_note_earlier(m, result);
    if (pr_tree_flag(result, "repeated")) {
        m->rows[CLI_READER_KNOWN]++;
    } else if (error[0] != '\0' && !suppressed) {
        count_refused(m, number, line, pr_tree_text(result, "message"));
    } else {
        m->rows[suppressed ? CLI_READER_SUPPRESSED : CLI_READER_GOOD]++;
        if (!suppressed)
            note_good(m, number, line);
        (void)fwrite(&(struct cli_checked_line){suppressed ? CLI_SUPPRESSED_LINE : number, line.len},
                     sizeof(struct cli_checked_line), 1, m->checked);
        (void)fwrite(line.ptr, 1, line.len, m->checked);
    }
    return CLI_OK;
}

void cli_mailing_print_summary(const struct cli *c, const json_t *summary, struct pr_buf *out)
{
    (void)c;
    for (unsigned i = 0; i < CLI_READER_NR; i++)
        pr_buf_printf(out, "%-12s%lld%s\n", reader_names[i], pr_tree_number(summary, reader_names[i]),
                      i == CLI_READER_KNOWN ? " sent or queued by an earlier run" : "");
    const json_t *first = json_object_get(summary, "first");
    cli_readers_print(json_object_get(summary, "list"), out);
    if (json_is_object(first))
        pr_buf_printf(out, "subject     %s (for %s)\n", pr_tree_text(first, "subject"), pr_tree_text(first, "to"));
    cli_attachments_print(json_object_get(summary, "attachments"), out);
    cli_hours_print(json_object_get(summary, "hours"), out);
    if (pr_tree_number(summary, "good") > 0)
        cli_wait_print(json_object_get(summary, "forecast"), out);
}

int cli_mailing_check(struct cli_mailing *m, json_t *summary)
{
    m->checked = tmpfile();
    m->posting.query = "?once=true&dry_run=true";
    m->posting.settled = on_checked;
    int code = m->checked == NULL ? CLI_OK : cli_post_lines(&m->posting);
    cli_mailing_progress(m, "", 1, 1);
    if (m->checked == NULL || fseek(m->checked, 0, SEEK_SET) != 0 || ferror(m->checked))
        return cli_fail(CLI_FAILED, "cannot write a temporary file in /tmp: %s", strerror(errno));
    if (code == CLI_OK && m->at.ms != 0 && m->at.ms + CLI_PATIENCE_MS < cli_wall_ms() && m->rows[CLI_READER_KNOWN] == 0)
        return cli_fail(CLI_USAGE, "--at: %s UTC has passed. To send now, leave it out", cli_time(m->at.ms).text);
    for (unsigned i = 0; i < CLI_READER_NR; i++)
        pr_tree_put(summary, reader_names[i], json_integer((json_int_t)m->rows[i]));
    pr_tree_put(summary, "list", cli_readers_summary(&m->readers));
    pr_tree_put(summary, "first", describe_first(m));
    (void)json_object_set_new(summary, "attachments", cli_attachments_describe(m->letter.attachments));
    (void)json_object_set(summary, "hours", m->hours);
    if (code == CLI_OK && m->posting.url == NULL && m->rows[CLI_READER_GOOD] > 0)
        pr_tree_put(summary, "forecast", cli_mailing_forecast(m));
    return code == CLI_OK && m->c->output == CLI_TABLE ? cli_show(m->c, summary, NULL, cli_mailing_print_summary)
                                                       : code;
}
