/* Shows how the list has been read. */
#include "common/json/tree.h"
#include "deploy/cli/commands/campaign/readers.h"

static const char *const line_names[CLI_LINE_NR] = {"header", "empty", "comment", "continued"};

json_t *cli_readers_summary(const struct cli_readers *r)
{
    const struct cli_list *l = &r->list;
    json_t *lines = json_object(), *tested = json_array();
    for (unsigned i = 0; i < CLI_LINE_NR; i++)
        pr_tree_put(lines, line_names[i], json_integer((json_int_t)l->rows.other_lines[i]));
    for (size_t i = 0; i < l->n_columns; i++)
        if (cli_reading_is_needed(&r->readings[i]))
            (void)json_array_append_new(tested, json_pack("{s:s, s:s}", "column", cli_list_label(l, i).text, "read_as",
                                                          cli_reading_describe(&r->readings[i])));
    return json_pack("{s:o, s:s?, s:o, s:o}", "other_lines", lines, "address_column",
                     l->address_column == SIZE_MAX ? NULL : cli_list_label(l, l->address_column).text, "consent",
                     cli_audience_summary(&r->audience), "tested", tested);
}

static void print_other_lines(const json_t *lines, struct pr_buf *out)
{
    const char *before = "other lines ";
    for (unsigned i = 0; i < CLI_LINE_NR; i++)
        if (pr_tree_number(lines, line_names[i]) > 0) {
            pr_buf_printf(out, "%s%lld %s", before, pr_tree_number(lines, line_names[i]), line_names[i]);
            before = ", ";
        }
    pr_buf_str(out, before[0] == ',' ? "\n" : "");
}

static void print_consent(const json_t *gate, struct pr_buf *out)
{
    const json_t *examples = json_object_get(gate, "examples_of_no"), *cell;
    size_t i;
    pr_buf_printf(out, "consent     %s: %lld yes, %lld no", pr_tree_text(gate, "column"), pr_tree_number(gate, "yes"),
                  pr_tree_number(gate, "no"));
    json_array_foreach (examples, i, cell) {
        pr_buf_str(out, i == 0 ? ", like " : ", ");
        pr_buf_json(out, pr_slice_str(json_string_value(cell)));
    }
    pr_buf_char(out, '\n');
}

void cli_readers_print(const json_t *summary, struct pr_buf *out)
{
    const json_t *consent = json_object_get(summary, "consent"), *tested = json_object_get(summary, "tested"), *item;
    size_t i;
    print_other_lines(json_object_get(summary, "other_lines"), out);
    if (pr_tree_text(summary, "address_column")[0] == '\0')
        return;
    pr_buf_printf(out, "address     %s\n", pr_tree_text(summary, "address_column"));
    if (json_array_size(consent) == 0)
        pr_buf_str(out, "consent     no column says who may get mail\n");
    json_array_foreach (consent, i, item)
        print_consent(item, out);
    json_array_foreach (tested, i, item)
        pr_buf_printf(out, "tested      %s: %s\n", pr_tree_text(item, "column"), pr_tree_text(item, "read_as"));
}
