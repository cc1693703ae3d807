/* letter.h - the letter of a campaign, read and checked as it will arrive.
 *
 * Owns: its texts. Thread: main. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LETTER_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_LETTER_H

#include "common/handlebars/handlebars.h"
#include "deploy/cli/client/api.h"

#include "common/mail/options.h"

#define CLI_LINK_NAME "unsubscribe_url"

enum cli_part_kind { CLI_PART_HTML, CLI_PART_TEXT, CLI_PART_SUBJECT, CLI_PART_FROM, CLI_PART_REPLY_TO, CLI_PART_NR };

/* One of the texts that may name values. */
struct cli_part {
    const char *origin; /* a file, an option or a stored template; NULL: the letter has no such part */
    bool is_stored;
    struct pr_buf text;
    struct hb_template parsed;
};

struct cli_letter {
    struct cli_part parts[CLI_PART_NR];
    json_t *names;      /* the bits of enum hb_use for each name; NULL if a stored template cannot be read from here */
    json_t *compared;   /* the list of texts that each name is compared with */
    json_t *open_links; /* what comes before each tag that completes a link, by the pointer to that tag */
    json_t *attachments;
    struct pr_arena arena;
};

/* api NULL: there is no admin API to ask for a stored template. Call cli_letter_fini in any case. */
int cli_letter_open(struct cli_letter *l, const struct cli *c, const struct api *api);
void cli_letter_fini(struct cli_letter *l);
/* Refuses names that the list lacks. columns: its names, with null for one that is ambiguous. is_flat: its values are
 * never lists or objects. */
int cli_letter_check_names(const struct cli_letter *l, const json_t *columns, bool is_flat, const char *list);
/* Adds the attachments, and the bodies that are not stored, to the JSON object of a request. */
void cli_letter_write(const struct cli_letter *l, struct pr_buf *out);
/* Appends the subject for a reader with these values. False: it is not known, or does not fit them. */
bool cli_letter_subject(const struct cli_letter *l, const json_t *values, struct pr_buf *out);

/* letter_rows.c */
void cli_letter_find_open_links(struct cli_letter *l);
/* line: a reader's, in the stream. False: its values make a dead link; the empty buffer then says why. */
bool cli_letter_fits(const struct cli_letter *l, struct pr_slice line, struct pr_buf *reterr_fault);

#endif
