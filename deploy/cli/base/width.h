/* width.h - how many columns of a terminal a text takes. Our output is UTF-8, whatever the user's locale.
 *
 * Thread: any; `begin` changes the locale of the calling thread until `end`. */
#ifndef PR_DEPLOY_CLI_BASE_WIDTH_H
#define PR_DEPLOY_CLI_BASE_WIDTH_H

#include <locale.h>

#include "common/base/slice.h"

locale_t cli_widths_begin(void);
void cli_widths_end(locale_t begun);

/* Only between those two. The longest beginning of the text that fits into so many columns, and its width. */
struct pr_slice cli_width_head(struct pr_slice text, size_t columns, size_t *ret_width);

#endif
