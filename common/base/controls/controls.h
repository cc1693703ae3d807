/* controls.h - keeps characters that steer a display out of what people read: terminals, logs and exported files.
 * Mail itself keeps them, because right-to-left scripts need some. Owns: nothing. Thread: any. */
#ifndef PR_BASE_CONTROLS_H
#define PR_BASE_CONTROLS_H

#include "common/base/buf.h"

/* True for C0 and C1 controls, DEL, the line and paragraph separators, and Unicode's property Bidi_Control. */
bool pr_is_control(uint32_t code);

enum pr_controls_form {
    PR_CONTROLS_VALUE, /* each becomes '?' */
    PR_CONTROLS_PAGE,  /* the same, but ASCII stays, because the text has its line ends and colours already */
    PR_CONTROLS_JSON,  /* ASCII stays and the others become \uXXXX, so the JSON keeps its value */
};
void pr_controls_replace(struct pr_slice s, enum pr_controls_form form, struct pr_buf *out);
/* Appends a quoted value of a Prometheus label. That format has no \uXXXX, so ASCII controls and malformed octets
 * become '?'. All else stays, because queries name the value. */
void pr_controls_label(struct pr_slice s, struct pr_buf *out);

#endif
