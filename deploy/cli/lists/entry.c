#include "deploy/cli/lists/entry.h"

#include "common/base/alloc.h"
#include "common/mail/suppression.h"
#include "deploy/cli/lists/cells.h"

const char *const cli_column_names[CLI_COLUMN_NR] = {"address", "tenant", "list", "cause", "reason"};

/* On one line, and cut between characters. */
static struct pr_slice as_reason(struct pr_slice s, struct pr_buf *room)
{
    pr_buf_clear(room);
    for (size_t i = 0; i < s.len && room->len <= MAIL_SUPPRESS_REASON_MAX; i++)
        if (s.ptr[i] != '\n' || i == 0 || s.ptr[i - 1] != '\r')
            pr_buf_char(room, (char)(pr_is_ctl(s.ptr[i]) ? ' ' : s.ptr[i]));
    size_t len = PR_MIN(room->len, (size_t)MAIL_SUPPRESS_REASON_MAX);
    while (len > 0 && len < room->len && ((unsigned char)room->ptr[len] & 0xc0) == 0x80)
        len--;
    return pr_slice_head(pr_buf_slice(room), len);
}

/* Of two columns of one kind, such as "bounce" and "soft", the more specific one counts. */
static int weight_of(struct pr_slice word)
{
    return cli_column_harmless(word, true) ? 2 : cli_column_cause(word) != MAIL_CAUSE_NR;
}

/* Services export the fields that their customers have defined. Without its tenant, an entry would count for all. */
static void ignore_contact_fields(struct cli_entry *e)
{
    const bool foreign[CLI_COLUMN_NR] = {
        [CLI_COLUMN_TENANT] = e->tenant_given,
        [CLI_COLUMN_LIST] = true,
        [CLI_COLUMN_CAUSE] = pr_mail_cause_named(e->of[CLI_COLUMN_CAUSE]) == MAIL_CAUSE_NR,
    };
    for (unsigned k = 0; k < CLI_COLUMN_NR; k++)
        if (foreign[k] && e->of[k].len > 0) {
            e->of[k] = PR_SLICE_LIT("");
            e->ignored[k] = true;
        }
}

static void take_cell(struct cli_entry *e, enum cli_holds holds, struct pr_slice cell)
{
    if (holds == CLI_HOLDS_TENANT)
        e->of[CLI_COLUMN_TENANT] = cell;
    else if (holds == CLI_HOLDS_LIST)
        e->of[CLI_COLUMN_LIST] = cell;
    else if (holds == CLI_HOLDS_CAUSE)
        e->of[CLI_COLUMN_CAUSE] = cell;
    else if ((holds == CLI_HOLDS_REASON && cell.len > 0) ||
             (holds == CLI_HOLDS_DETAIL && e->of[CLI_COLUMN_REASON].len == 0))
        e->of[CLI_COLUMN_REASON] = as_reason(cell, &e->reason);
}

/* For a row that gives no cause in the words of the services that we know. Somebody who has not agreed yet has not
 * left, and a column "Bounced" does not say whether the address is dead. */
static void read_consent(struct cli_export_verdict *v, const struct cli_list *l)
{
    for (size_t i = 0; i < l->n_columns && v->cause == MAIL_CAUSE_NR; i++) {
        const struct cli_list_column *column = &l->columns[i];
        struct pr_slice cell = cli_csv_field(&l->rows.record, i);
        if (column->consent == CLI_CONSENT_IGNORED ||
            (column->holds != CLI_HOLDS_UNKNOWN && column->holds != CLI_HOLDS_STATUS))
            continue;
        enum cli_says says = cli_consent_read(column->consent, cell);
        v->active = v->active || says == CLI_SAYS_STAYS;
        if (says == CLI_SAYS_LEFT && cli_column_cause(cell) != MAIL_CAUSE_NR)
            v->cause = cli_column_cause(cell);
        else if (says == CLI_SAYS_LEFT ? !cli_consent_is_about_bounces(cli_rows_name(&l->rows, i))
                                       : says == CLI_SAYS_NO_MAIL && cli_cell_answer(cell) == CLI_ANSWER_NO)
            v->cause = MAIL_CAUSE_UNSUBSCRIBE;
    }
    v->active = v->active && v->cause == MAIL_CAUSE_NR;
}

bool cli_entry_next(struct cli_entry *e, struct cli_list *l)
{
    struct pr_slice *of = e->of, cells[CLI_HOLDS_NR] = {{NULL, 0}};
    if (!cli_list_next(l))
        return false;
    for (unsigned k = 0; k < CLI_COLUMN_NR; k++)
        of[k] = k == CLI_COLUMN_ADDRESS ? l->address : PR_SLICE_LIT("");
    for (size_t i = 0; i < PR_MIN(l->rows.record.n, l->n_columns); i++) {
        struct pr_slice cell = l->rows.record.fields[i];
        enum cli_holds h = l->columns[i].holds;
        if (h == CLI_HOLDS_UNKNOWN || cell.ptr == NULL)
            continue;
        take_cell(e, h, cell);
        if (cells[h].len == 0 || weight_of(cell) > weight_of(cells[h]))
            cells[h] = cell;
    }
    e->lost_reason = e->lost_reason || !pr_utf8_valid(of[CLI_COLUMN_REASON]);
    e->says = cli_export_judge(cells, l->path);
    if (!e->says.harmless && !e->says.unclear)
        read_consent(&e->says, l);
    if (cli_export_is_known(cells, l->path))
        ignore_contact_fields(e);
    e->fault = l->rows.fault;
    if (e->fault == NULL && (!cli_cell_is_name(of[CLI_COLUMN_TENANT]) || !cli_cell_is_name(of[CLI_COLUMN_LIST])))
        e->fault = "tenant and list are names in UTF-8 of at most 255 octets, or empty";
    else if (e->fault == NULL && of[CLI_COLUMN_CAUSE].len > 0 &&
             pr_mail_cause_named(of[CLI_COLUMN_CAUSE]) == MAIL_CAUSE_NR)
        e->fault = "the cause is bounce, complaint, unsubscribe or manual";
    return true;
}
