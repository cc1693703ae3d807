/* embedded.h - a file that is compiled into a program (cmake/embed.cmake). */
#ifndef PR_BASE_EMBEDDED_H
#define PR_BASE_EMBEDDED_H

#include <stddef.h>

struct pr_embedded {
    const unsigned char *bytes;
    size_t len;
    const char *name; /* without folders */
};

#endif
