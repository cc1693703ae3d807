/* errors.h - the log lines of one HTTP listener. Clients can cause them, so each kind comes at most once a minute.
 *
 * Borrows: log, which may be NULL, and name. Thread: any. */
#ifndef PR_HTTP_ERRORS_H
#define PR_HTTP_ERRORS_H

#include <stdarg.h>

#include "common/base/log.h"

struct http_errors;
struct http_errors *pr_http_errors_new(struct pr_log *log, const char *name);
void pr_http_errors_free(struct http_errors *e);

/* The logger of libmicrohttpd; data is the struct http_errors. */
void pr_http_errors_of_library(void *data, const char *fmt, va_list ap) PR_PRINTF(2, 0);
void pr_http_errors_full(struct http_errors *e, unsigned limit);

#endif
