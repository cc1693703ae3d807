/* fuzz_ingress_dovecot.c - what Dovecot's auth server says: nothing is left behind when a line is refused, what is decoded
 * is no longer than the line, and requests that are made of it stay one line each. */
#include <stdint.h>
#include <stdlib.h>

#include "ingress/protocol/dovecot.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool ok)
{
    if (!ok)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice rest = pr_slice(data, size);
    while (rest.len > 0) {
        struct ing_dovecot_line l;
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        if (ing_dovecot_parse(line, &l) != 0)
            continue;
        require(l.user.len <= line.len && l.data.len <= line.len && l.mechanism.len <= 20);
        require((l.kind == ING_DOVECOT_OK || l.kind == ING_DOVECOT_FAIL || l.kind == ING_DOVECOT_CONT) == (l.id > 0));
        struct pr_buf out = {NULL, 0, 0};
        struct ing_dovecot_request r = {.id = l.id, .mechanism = l.mechanism, .initial = pr_buf_slice(&l.data)};
        ing_dovecot_auth(&r, &out);
        ing_dovecot_cont(l.id, pr_buf_slice(&l.data), &out);
        size_t lines = 0;
        for (size_t i = 0; i < out.len; i++)
            lines += out.ptr[i] == '\n';
        require(lines == 2);
        pr_buf_fini(&out);
        ing_dovecot_line_fini(&l);
    }
    return 0;
}
