/* formats.h - our events as the receivers of Mailgun, SendGrid and listmonk read them.
 *
 * Such receivers remove an address from their lists after what they take for a hard bounce. So each format says that
 * only of a dead address, and gives any other failure the form that its receivers count as temporary.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_DELIVERY_FORMATS_H
#define PR_DELIVERY_FORMATS_H

#include <jansson.h>

#include "common/base/buf.h"
#include "common/customers/formats.h"

/* event: as the log's API gives it. NULL: the format has no such event. Not for our own format. */
json_t *pr_format_event(enum cust_format format, const json_t *event);
/* The same from one line of JSON to another, without its end. False: nothing is appended. */
bool pr_format_line(enum cust_format format, struct pr_slice event, struct pr_buf *out);
/* Does a request have only one event? */
static inline bool pr_format_is_single(enum cust_format format)
{
    return format == CUST_FORMAT_MAILGUN || format == CUST_FORMAT_LISTMONK;
}
/* The kinds of events (bits of enum mail_event) for a webhook that names none. */
unsigned pr_format_usual_kinds(enum cust_format format);

#endif
