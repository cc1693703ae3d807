/* errors.h - adding to the error list of a load; inside common/conf only.
 *
 * Owns: copies of everything added. Borrows: the source text until conf_report_fini. */
#ifndef PR_CONF_ERRORS_H
#define PR_CONF_ERRORS_H

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/conf/load.h"

struct conf_item;

/* A file besides the main one (files.h). */
struct conf_part {
    const char *name, *dir;
    const struct conf_part *before; /* the one that was read before it */
    struct pr_slice text; /* valid during the load */
};

/* A place in the source: line and column from 1, or 0 for none. */
struct conf_mark {
    unsigned line, col;
    const struct conf_part *part; /* NULL: the main file */
    const char *file;             /* NULL: the configuration; otherwise its provider_file */
    const struct conf_item *item; /* the setting there, for lost.h; or NULL */
    const void *element;          /* the entry of a list of maps that it belongs to; or NULL */
};
#define CONF_SHIPPED "shipped" /* as a file */
#define CONF_NO_MARK ((struct conf_mark){.line = 0})

/* A file that settings or a value were read from (role_files.h). */
struct conf_source {
    const char *path;
    const struct conf_item *secret; /* the setting, if it is a secret */
    const void *element;
    const struct conf_source *next;
};

struct pr_conf_report {
    struct pr_conf_errors *errors;
    const char *file;
    struct pr_slice text; /* the whole file */
    unsigned readers;     /* PR_CONF_BY_*, see lost.h */
    struct pr_config *config;
    const struct conf_source *sources; /* in the configuration's arena */
    bool checking;        /* the values are stored already */
    const struct conf_item *found[64]; /* see pr_conf_report_item */
};

void pr_conf_report_init(struct pr_conf_report *r, const char *file, struct pr_slice text);
/* item: the setting that has its value from the file, or NULL. */
void pr_conf_report_source(struct pr_conf_report *r, const char *path, const struct conf_item *item, const void *element);
const char *pr_conf_mark_file(const struct pr_conf_report *r, struct conf_mark mark);
/* Appends "line 12", or "FILE:12" if the message is about a place in another file. */
void pr_conf_mark_text(const struct pr_conf_report *r, struct conf_mark mark, struct conf_mark message, struct pr_buf *out);
/* pr_conf_schema_find for checks, which ask for the same few items for each entry of a list. */
const struct conf_item *pr_conf_report_item(struct pr_conf_report *r, const char *path);
/* Gives the list, sorted by place, to the caller. */
struct pr_conf_errors *pr_conf_report_finish(struct pr_conf_report *r);
/* hint may be NULL. */
void pr_conf_report(struct pr_conf_report *r, enum pr_conf_severity severity, struct conf_mark mark, const char *hint,
                    const char *fmt, ...) PR_PRINTF(5, 6);
/* Removes the fault at this line whose message begins with the reason. */
void pr_conf_withdraw_fault(struct pr_conf_report *r, unsigned line, const char *reason);
/* Notes that the load depends on this file, even if it cannot be read. dir: where relative names begin; NULL: the
 * working folder. */
void pr_conf_report_file(struct pr_conf_report *r, const char *dir, struct pr_slice path);
#define conf_error(r, mark, hint, ...) pr_conf_report(r, PR_CONF_ERROR, mark, hint, __VA_ARGS__)
#define conf_fault_at(r, mark, hint, ...) pr_conf_report(r, PR_CONF_FAULT, mark, hint, __VA_ARGS__)
#define conf_warning(r, mark, hint, ...) pr_conf_report(r, PR_CONF_WARNING, mark, hint, __VA_ARGS__)

#endif
