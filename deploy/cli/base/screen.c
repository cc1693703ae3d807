#include "deploy/cli/base/screen.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/child.h"
#include "deploy/cli/base/width.h"

enum { EVERY_MS = 2000, OUTPUT_MAX = 16 << 20 };

bool cli_screen_size(size_t *ret_rows, size_t *ret_columns)
{
    struct winsize size = {0};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0)
        return false;
    *ret_rows = size.ws_row;
    *ret_columns = size.ws_col;
    return true;
}

/* --watch runs the command in a process without a terminal, so this variable gives it the width. */
static const char columns_name[] = "POSTRIDER_COLUMNS";

size_t cli_screen_columns(void)
{
    size_t rows, columns;
    uint32_t told;
    if (cli_screen_size(&rows, &columns))
        return columns;
    return pr_parse_u32(pr_slice_str(getenv(columns_name)), UINT16_MAX, &told) == 0 ? told : 0;
}

void cli_paint(struct pr_slice text, size_t columns, size_t rows, struct pr_buf *out)
{
    locale_t begun = cli_widths_begin();
    pr_buf_str(out, "\033[H");
    for (size_t i = 0; text.len > 0 && i + 1 < rows; i++) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text);
        size_t width;
        pr_buf_add(out, cli_width_head(line, columns, &width));
        pr_buf_str(out, "\033[K\n");
    }
    pr_buf_str(out, "\033[J");
    cli_widths_end(begun);
}

/* Collects all output first, so that the screen changes at once. */
static int run_once(struct cli *c, struct pr_buf *out)
{
    struct cli_child child;
    int code = cli_child_start(c, cli_run, true, &child);
    if (code != CLI_OK)
        return code;
    for (size_t n = 1; n > 0 && out->len < OUTPUT_MAX; out->len += n)
        n = fread(pr_buf_reserve(out, 4096), 1, 4096, child.out);
    return cli_child_end(&child);
}

int cli_watch(struct cli *c)
{
    uint64_t until = c->timeout_ms == 0 ? UINT64_MAX : cli_now_ms() + c->timeout_ms;
    int code = CLI_OK;
    size_t height, width;
    c->timeout_ms = 0; /* --timeout limits the repetition, not a single run */
    if (c->output == CLI_TABLE && cli_screen_size(&height, &width)) {
        char text[24];
        (void)snprintf(text, sizeof text, "%zu", width);
        (void)setenv(columns_name, text, 1);
    }
    for (bool again = true; again;) {
        struct pr_buf text = {0}, out = {0};
        size_t rows, columns;
        code = run_once(c, &text);
        if (c->output == CLI_TABLE && cli_screen_size(&rows, &columns))
            cli_paint(pr_buf_slice(&text), columns, rows, &out);
        else
            pr_buf_add(&out, pr_buf_slice(&text));
        again = cli_print(&out) == CLI_OK && code != CLI_USAGE && cli_now_ms() < until;
        pr_buf_fini(&text);
        if (again)
            cli_sleep_ms(PR_MIN((uint64_t)EVERY_MS, until - cli_now_ms()));
    }
    return code;
}
