/* Any bytes as the list of `campaign send`: each good row gives one line of JSON with an address, and others give
 * nothing. As a cell of the CSV that we write, the same bytes are read back as one field that is no formula. */
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/csv/csv.h"
#include "common/sys/file.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/commands/campaign/readers.h"
#include "tests/support/wrap.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Its messages would fill the fuzzer's log. */
WRAP(int, cli_fail, int code, const char *fmt, ...)
{
    (void)fmt;
    return code;
}

static void check_line(struct pr_slice line)
{
    json_t *row = json_loadb(line.ptr, line.len, JSON_ALLOW_NUL, NULL);
    pr_assert(pr_slice_find(line, '\n') == line.len - 1 && json_is_object(json_object_get(row, "substitutions")));
    pr_assert(pr_slice_find(pr_slice_str(json_string_value(json_object_get(row, "to"))), '@') != SIZE_MAX);
    json_decref(row);
}

static void check_list(struct pr_slice text)
{
    char path[32];
    struct cli_readers r;
    struct pr_buf line = {0};
    int fd = memfd_create("list", MFD_CLOEXEC), rc = pr_file_write(fd, text);
    pr_assert(rc == 0);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    const struct cli c = {.args = (char *[]){path, path}, .values[CLI_MULTILINE] = text.len % 3 == 0 ? "no" : NULL};
    struct cli_letter letter = {0};
    if (text.len % 4 != 0) {
        letter.names = json_pack("{s:i, s:i, s:i, s:i, s:i}", "name", HB_TESTED, "plan", HB_COMPARED, "points",
                                 HB_AS_NUMBER, "due", HB_AS_DATE, "email", HB_PRINTED);
        letter.compared = json_pack("{s:[s, s]}", "plan", "yes", "1000");
    }
    if (cli_readers_open(&r, &c, &letter) == CLI_OK)
        for (enum cli_reader kind; (kind = cli_readers_next(&r, NULL, &line)) != CLI_READER_NR; pr_buf_clear(&line)) {
            pr_assert((kind == CLI_READER_GOOD) == (line.len > 0));
            if (line.len > 0)
                check_line(pr_buf_slice(&line));
        }
    cli_readers_fini(&r);
    cli_letter_fini(&letter);
    pr_buf_fini(&line);
    (void)close(fd);
}

static void check_cell(struct pr_slice text)
{
    struct pr_buf row = {0};
    struct cli_csv record = {0};
    pr_csv_cell(&row, text);
    pr_buf_str(&row, "end\r\n");
    struct pr_slice rest = pr_buf_slice(&row);
    bool whole = cli_csv_next(&rest, ',', &record);
    pr_assert(whole && rest.len == 0 && record.n == 2 && pr_slice_eq_str(record.fields[1], "end"));
    pr_assert(pr_utf8_valid(pr_buf_slice(&row)));
    struct pr_slice cell = pr_slice_trim(pr_slice_from(pr_buf_slice(&row), row.ptr[0] == '"'));
    pr_assert(strchr("=+-@", cell.ptr[0]) == NULL);
    cli_csv_fini(&record);
    pr_buf_fini(&row);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_list(pr_slice(data, size));
    check_cell(pr_slice(data, size));
    return 0;
}
