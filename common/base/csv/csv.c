#include "common/base/csv/csv.h"

#include "common/base/controls/controls.h"

static bool begins_formula(char c) { return c == '=' || c == '+' || c == '-' || c == '@'; }

/* Some spreadsheets split at semicolons, and some readers end a line at U+0085, U+2028 or U+2029. */
static void put_quoted(struct pr_slice s, struct pr_buf *out)
{
    bool at_start = true;
    pr_buf_char(out, '"');
    for (size_t n; s.len > 0; s = pr_slice_from(s, n == 0 ? 1 : n)) {
        uint32_t code = 0;
        n = pr_utf8_first(s, &code);
        bool blank = n > 0 && (code == ' ' || pr_is_control(code));
        if (at_start && begins_formula(s.ptr[0]))
            pr_buf_char(out, '\'');
        if (code == '"')
            pr_buf_char(out, '"');
        pr_buf_add(out, blank ? PR_SLICE_LIT(" ") : n == 0 ? PR_SLICE_LIT("\xef\xbf\xbd") : pr_slice_head(s, n));
        at_start = code == ';' || (at_start && (blank || code == '"'));
    }
    pr_buf_char(out, '"');
}

/* Most cells stay as they are. */
void pr_csv_end_cell(struct pr_buf *out, size_t start)
{
    bool plain = start == out->len || (!begins_formula(out->ptr[start]) && out->ptr[start] != ' ');
    for (size_t i = start; plain && i < out->len; i++) {
        unsigned char c = (unsigned char)out->ptr[i];
        plain = c >= ' ' && c < 0x7f && c != '"' && c != ',' && c != ';';
    }
    if (!plain) {
        struct pr_buf text = {0};
        pr_buf_append(&text, out->ptr + start, out->len - start);
        out->len = start;
        put_quoted(pr_buf_slice(&text), out);
        pr_buf_fini(&text);
    }
    pr_buf_char(out, ',');
}

void pr_csv_cell(struct pr_buf *out, struct pr_slice s)
{
    size_t start = out->len;
    pr_buf_add(out, s);
    pr_csv_end_cell(out, start);
}
