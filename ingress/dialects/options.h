/* options.h - the dialects, and the table of their options (options.inc). Thread: any. */
#ifndef PR_INGRESS_DIALECTS_OPTIONS_H
#define PR_INGRESS_DIALECTS_OPTIONS_H

#include "common/mail/mime/marks.h"

/* X(id, name in ingress.dialects, prefix of its paths, paths that take mail). The last prefix that fits wins. */
#define ING_DIALECTS(X)                                                                                                \
    X(ING_MAILGUN, mailgun, "/v3/", ING_SEND_PATH("/v3/*/messages") ING_SEND_PATH("/v3/*/messages.mime"))              \
    X(ING_SENDGRID, sendgrid, "/v3/mail/", ING_SEND_PATH("/v3/mail/send"))
#define ING_DIALECT_ID(id, ...) id,
enum ing_dialect_name { ING_DIALECTS(ING_DIALECT_ID) ING_DIALECT_NR };
#define ING_OTHER ING_DIALECT_NR /* in options.inc: services of which we know only the header fields */
extern const char *const ing_dialect_names[ING_DIALECT_NR];

enum ing_treatment {
    ING_OPTION_HONOURED,
    ING_OPTION_IGNORED,
    ING_OPTION_REFUSED, /* unless it is empty or switched off */
    ING_OPTION_GROUP,   /* its members have rows of their own */
};

struct ing_option {
    enum ing_dialect_name dialect;
    enum ing_treatment treatment;
    const char *name, *note;
};

/* NULL: the name is not known. */
const struct ing_option *ing_option_find(enum ing_dialect_name dialect, struct pr_slice name);
/* Adds the header fields by which the service's SMTP clients control it. */
void ing_options_add_fields(enum ing_dialect_name dialect, struct mail_mark_fields *fields);

#endif
