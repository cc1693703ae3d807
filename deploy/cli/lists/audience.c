#include "deploy/cli/lists/audience.h"

#include "common/base/scan.h"
#include "common/base/text.h"
#include "deploy/cli/lists/cells.h"

enum { EXAMPLES_MAX = 4, SHOWN_MAX = 40 };

int cli_audience_init(struct cli_audience *a, const struct cli_list *l, const struct cli *c)
{
    *a = (struct cli_audience){l, pr_calloc(l->n_columns + 1, sizeof *a->gates), 0};
    const char *pair;
    for (size_t at = 0, column = 0; (pair = cli_next_value(c, CLI_SEND_IF, &at)) != NULL;) {
        struct pr_slice values;
        if (cli_list_find_pair(l, CLI_SEND_IF, pair, &column, &values) != CLI_OK)
            return CLI_USAGE;
        if (a->gates[column].values.ptr != NULL)
            return cli_fail(CLI_USAGE, "--send-if names a column twice. Give all its values at once, like %s",
                            cli_list_argument(l, column, "=a,b").text);
        a->gates[column].values = values;
    }
    for (size_t i = 0; i < l->n_columns; i++)
        if (a->gates[i].values.ptr != NULL || l->columns[i].consent != CLI_CONSENT_IGNORED)
            a->gates[a->n++] = (struct cli_gate){.column = i, .values = a->gates[i].values, .examples = json_object()};
    return CLI_OK;
}

void cli_audience_fini(struct cli_audience *a)
{
    for (size_t i = 0; i < a->n; i++)
        json_decref(a->gates[i].examples);
    pr_free(a->gates);
}

static bool is_listed(struct pr_slice values, struct pr_slice cell)
{
    if (pr_slice_ieq(values, cell) || (!cli_cell_is_blank(cell) && pr_slice_eq_str(values, "*")))
        return true;
    while (values.ptr != NULL)
        if (pr_slice_ieq(pr_text_trim(pr_slice_cut(values, ',', &values)), cell))
            return true;
    return false;
}

static int refuse_unclear(const struct cli_list *l, size_t column, struct pr_slice cell)
{
    return cli_fail(CLI_USAGE,
                    "%s:%zu: \"%s\" may say who gets mail, but \"%.*s\" is not understood there. Name the values that "
                    "get mail with --send-if %s, or add --ignore-column %s",
                    l->path, l->rows.line, cli_list_label(l, column).text, PR_SLICE_ARG(pr_utf8_head(cell, SHOWN_MAX)),
                    cli_list_argument(l, column, cell.len > 0 ? "=VALUE,VALUE" : "=*").text,
                    cli_list_argument(l, column, "").text);
}

int cli_audience_judge(struct cli_audience *a, bool *ret_may_get_mail)
{
    const struct cli_list *l = a->list;
    *ret_may_get_mail = true;
    for (struct cli_gate *g = a->gates; g < a->gates + a->n; g++) {
        struct pr_slice cell = cli_csv_field(&l->rows.record, g->column);
        enum cli_says says = g->values.ptr == NULL        ? cli_consent_read(l->columns[g->column].consent, cell)
                             : is_listed(g->values, cell) ? CLI_SAYS_STAYS
                                                          : CLI_SAYS_NO_MAIL;
        if (says == CLI_SAYS_UNCLEAR)
            return refuse_unclear(l, g->column, cell);
        if (says < CLI_SAYS_NO_MAIL) {
            g->passed++;
            continue;
        }
        g->stopped++;
        *ret_may_get_mail = false;
        cell = cell.len > 0 ? pr_utf8_head(cell, SHOWN_MAX) : PR_SLICE_LIT("");
        if (json_object_size(g->examples) < EXAMPLES_MAX)
            (void)json_object_setn_new(g->examples, cell.ptr, cell.len, json_null());
    }
    return CLI_OK;
}

json_t *cli_audience_summary(const struct cli_audience *a)
{
    json_t *all = json_array(), *none;
    for (const struct cli_gate *g = a->gates; g < a->gates + a->n; g++) {
        json_t *examples = json_array();
        const char *cell;
        json_object_foreach (g->examples, cell, none)
            (void)json_array_append_new(examples, json_string(cell));
        (void)json_array_append_new(
            all, json_pack("{s:s, s:I, s:I, s:o}", "column", cli_list_label(a->list, g->column).text, "yes",
                           (json_int_t)g->passed, "no", (json_int_t)g->stopped, "examples_of_no", examples));
    }
    return all;
}
