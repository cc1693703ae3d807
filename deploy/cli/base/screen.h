/* screen.h - updates a command's output on the terminal. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_SCREEN_H
#define PR_DEPLOY_CLI_BASE_SCREEN_H

#include "deploy/cli/base/cli.h"

/* Writes the text from the top of the screen, cuts lines to its width, and clears only what is left over, so that the
 * screen does not flicker. */
void cli_paint(struct pr_slice text, size_t columns, size_t rows, struct pr_buf *out);
/* Lines and columns of standard output; false: not a terminal. */
bool cli_screen_size(size_t *ret_rows, size_t *ret_columns);

/* Maximum number of characters in a line: the width of the terminal; 0: the output is not a terminal, so lines are for
 * programs. */
size_t cli_screen_columns(void);

/* --watch: runs the command every two seconds, until --timeout or Ctrl-C. On a terminal each run replaces the output of
 * the previous one. Returns the exit code of the last run. */
int cli_watch(struct cli *c);

#endif
