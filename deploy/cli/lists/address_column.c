/* Chooses the one column whose addresses count. */
#include "common/base/alloc.h"
#include "deploy/cli/lists/list.h"

enum rank { RANK_NONE, RANK_POSSIBLE, RANK_EMPTY_EMAIL, RANK_NAMED };
enum { RIVALS_SHOWN = 5 };

/* An empty column "Email" or "Work Email" still shows that the addresses in other columns are not the readers' own.
 * In a list of bounces the recipient is the one to suppress, but in a shop's list that is who got a gift. */
static unsigned rank_of(const struct cli_list *l, size_t i)
{
    const struct cli_list_column *column = &l->columns[i];
    bool is_email = column->holds == CLI_HOLDS_EMAIL || column->holds == CLI_HOLDS_SOME_EMAIL;
    if (column->addresses == 0 && is_email)
        return RANK_EMPTY_EMAIL;
    if (column->addresses == 0)
        return column->filled == 0 && column->holds != CLI_HOLDS_ADDRESS &&
                       cli_column_may_hold_address(cli_rows_name(&l->rows, i))
                   ? RANK_POSSIBLE
                   : RANK_NONE;
    if (l->use == CLI_LIST_TO_MAIL)
        return is_email ? RANK_NAMED : RANK_POSSIBLE;
    if (column->holds >= CLI_HOLDS_ADDRESS)
        return RANK_NAMED + column->holds;
    return column->holds == CLI_HOLDS_UNKNOWN ? RANK_POSSIBLE : RANK_NONE;
}

static bool is_rival(const struct cli_list *l, size_t best, size_t i)
{
    const struct cli_list_column *column = &l->columns[i];
    bool is_recipient = column->holds == CLI_HOLDS_RECIPIENT && column->addresses > 0;
    return column->address_hash != l->columns[best].address_hash && (rank_of(l, i) == rank_of(l, best) || is_recipient);
}

int cli_list_choose_address(struct cli_list *l)
{
    size_t best = 0, rivals = 0, addresses = 0;
    for (size_t i = 0; i < l->n_columns; i++) {
        unsigned rank = rank_of(l, i), top = rank_of(l, best);
        best = rank > top || (rank == top && l->columns[i].addresses > l->columns[best].addresses) ? i : best;
        addresses += l->columns[i].addresses;
    }
    l->address_column = l->n_columns > 0 && rank_of(l, best) != RANK_NONE ? best : SIZE_MAX;
    if (addresses == 0)
        return CLI_OK;
    struct pr_buf found = {0};
    bool is_lacking =
        l->address_column == SIZE_MAX || l->columns[best].addresses == 0 || l->columns[best].holds == CLI_HOLDS_SENDER;
    for (size_t i = 0, shown = 0; i < l->n_columns; i++) {
        bool competes = is_lacking ? l->columns[i].addresses > 0 : is_rival(l, best, i);
        rivals += competes;
        if ((competes || i == l->address_column) && shown++ < RIVALS_SHOWN)
            pr_buf_printf(&found, "%s\"%s\" has %zu", shown > 1 ? ", " : "", cli_list_label(l, i).text,
                          l->columns[i].addresses);
    }
    int code = CLI_OK;
    if (rivals > 0)
        code = cli_fail(CLI_USAGE,
                        "%s: it is not clear which column has the right addresses (%s). Name it, like "
                        "--address-column %s",
                        l->path, pr_buf_cstr(&found), cli_list_argument(l, best, "").text);
    pr_buf_fini(&found);
    return code;
}
