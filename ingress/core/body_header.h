/* body_header.h - reads and amends the header while it is in the chunk of body.c. */
#ifndef PR_INGRESS_CORE_BODY_HEADER_H
#define PR_INGRESS_CORE_BODY_HEADER_H

#include "ingress/core/session_internal.h"

enum { SLACK = 64 }; /* with less free space than this the chunk counts as full */

size_t ing_header_take_marks_early(struct ing_session *s, char behind[]);
void ing_header_amend(struct ing_session *s);
void ing_header_scan(struct ing_session *s, size_t n);
size_t ing_header_amend_max(const struct ing_session *s);

#endif
