/* screen.h - the screen before SMTP: which tests a stranger still has to pass, and what gives away a client that does not speak
 * SMTP. Pure; the waiting, the DNS lists and the memory of the cluster are in ingress/shell/smtp/screen.c.
 *
 * Owns: nothing. Thread: any. Errors: what cannot be read of a memory counts as not passed. */
#ifndef PR_INGRESS_CORE_SCREEN_H
#define PR_INGRESS_CORE_SCREEN_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"

/* What a client has passed. A group of tests is repeated when its time has run out. */
enum ing_screen_part { ING_SCREEN_GREET, ING_SCREEN_DNSBL, ING_SCREEN_DIALOGUE, ING_SCREEN_PART_NR };
struct ing_screen_memory {
    uint64_t left_ms[ING_SCREEN_PART_NR];
};
/* Reads "greet=86400 dnsbl=3600", in seconds from when it was written, age_ms ago. */
struct ing_screen_memory ing_screen_recall(struct pr_slice text, uint64_t age_ms);
/* Appends that text; returns the time after which nothing of it counts. */
uint64_t ing_screen_write(const struct ing_screen_memory *m, struct pr_buf *out);

/* Signs of other programs, as bits. */
enum {
    ING_SCREEN_COMMAND = 1,    /* a command of another protocol, a header field, or binary data */
    ING_SCREEN_NEWLINE = 2,    /* a command that ends in LF alone */
    ING_SCREEN_PIPELINING = 4, /* more than one command at once, though that was not offered */
};
struct ing_screen_lines {
    char word[12]; /* how the present line begins */
    uint8_t len;
    char last;
};
/* Looks at the commands of a client as they arrive; returns the signs found. Only before the first message. */
unsigned ing_screen_look(struct ing_screen_lines *l, struct pr_slice bytes);

#endif
