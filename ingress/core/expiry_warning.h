/* expiry_warning.h - what a sender is told after ING_SPOOL_MAY_EXPIRE, by every way in. */
#ifndef PR_INGRESS_CORE_EXPIRY_WARNING_H
#define PR_INGRESS_CORE_EXPIRY_WARNING_H

#define ING_EXPIRY_WARNING                                                                                             \
    "mail may expire, because more is queued than the warm-up budgets and relay caps let out in its lifetime; "        \
    "send the mailing in parts, or have an established source or a relay added to the pool"

#endif
