#include "common/http/errors.h"

#include <pthread.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"

enum { KINDS_MAX = 16, EVERY_MS = 60000, TEXT_MAX = 256 };

struct error_kind {
    const void *key;
    pr_mono next;
    uint64_t count;
};

struct http_errors {
    struct pr_log *log;
    const char *name;
    pthread_mutex_t lock;
    struct error_kind kinds[KINDS_MAX]; /* further kinds share the last one */
};

struct http_errors *pr_http_errors_new(struct pr_log *log, const char *name)
{
    struct http_errors *e = pr_new(struct http_errors);
    e->log = log;
    e->name = name;
    pthread_mutex_init(&e->lock, NULL);
    return e;
}

void pr_http_errors_free(struct http_errors *e)
{
    pthread_mutex_destroy(&e->lock);
    pr_free(e);
}

/* Returns the number of errors of this kind since its last line, or 0 if no line is due. */
static uint64_t count_error(struct http_errors *e, const void *key)
{
    pr_mono now = pr_clock_now().mono;
    uint64_t due = 0;
    pthread_mutex_lock(&e->lock);
    struct error_kind *k = e->kinds;
    while (k->key != NULL && k->key != key && k < e->kinds + KINDS_MAX - 1)
        k++;
    k->count++;
    if (now.ms >= k->next.ms) {
        due = k->count;
        *k = (struct error_kind){.key = key, .next = pr_mono_add(now, EVERY_MS)};
    }
    pthread_mutex_unlock(&e->lock);
    return due;
}

/* A string in the middle of a message may be the URL, and that of an unsubscribe link is a secret. A string that ends
 * the message is the text of an error. */
static char *without_url(const char *fmt)
{
    const char *string = strstr(fmt, "%s");
    return string == NULL || strcmp(string, "%s\n") == 0 ? pr_strdup(fmt) : pr_strndup(fmt, (size_t)(string - fmt));
}

/* The library tries them on unix sockets too. */
static bool is_about_tcp_options(const char *fmt)
{
    return strstr(fmt, "option to %s state") != NULL || strstr(fmt, "Failed to push") != NULL;
}

void pr_http_errors_of_library(void *data, const char *fmt, va_list ap)
{
    struct http_errors *e = data;
    char text[TEXT_MAX] = "";
    uint64_t count = is_about_tcp_options(fmt) ? 0 : count_error(e, fmt);
    if (count == 0)
        return;
    char *safe = without_url(fmt);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    (void)vsnprintf(text, sizeof text, safe, ap);
#pragma GCC diagnostic pop
    pr_free(safe);
    struct pr_slice error = pr_slice_str(text);
    while (error.len > 0 && strchr("\n (`'", text[error.len - 1]) != NULL)
        error.len--;
    bool of_client = strstr(text, "request") != NULL || strstr(text, "handshake") != NULL;
    pr_log_at(e->log, of_client ? PR_LOG_INFO : PR_LOG_WARN, "http_error", PR_S("listener", e->name),
              PR_SL("error", error), PR_U("count", count));
}

void pr_http_errors_full(struct http_errors *e, unsigned limit)
{
    if (count_error(e, e) > 0)
        pr_warn(e->log, "http_connections_full", PR_S("listener", e->name), PR_U("limit", limit));
}
