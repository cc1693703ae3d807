/* text.h - private to this folder: formatted texts in an arena. */
#ifndef PR_CUSTOMERS_DOMAIN_TEXT_H
#define PR_CUSTOMERS_DOMAIN_TEXT_H

#include "common/base/arena.h"
#include "common/base/buf.h"

/* It is followed by a NUL. */
struct pr_slice pr_domain_text(struct pr_arena *arena, const char *format, ...) PR_PRINTF(2, 3);

#endif
