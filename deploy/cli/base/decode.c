#include "deploy/cli/base/decode.h"

#include "common/base/alloc.h"
#include "common/charset/charset.h"
#include "deploy/cli/base/cli.h"

#define UTF8_MARK "\xef\xbb\xbf"

static const char *marked_encoding(struct pr_slice bytes)
{
    static const struct {
        struct pr_slice mark;
        const char *encoding;
    } marks[] = {{{UTF8_MARK, 3}, "UTF-8"},
                 {{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                 {{"\0\0\xfe\xff", 4}, "UTF-32BE"},
                 {{"\xff\xfe", 2}, "UTF-16LE"},
                 {{"\xfe\xff", 2}, "UTF-16BE"}};
    for (size_t i = 0; i < PR_ARRAY_LEN(marks); i++)
        if (pr_slice_starts(bytes, marks[i].mark))
            return marks[i].encoding;
    return NULL;
}

int cli_decode(const char *path, struct pr_slice bytes, const char *encoding, struct pr_buf *room,
               struct pr_slice *ret_text)
{
    const char *marked = marked_encoding(bytes);
    struct pr_slice name = pr_slice_str(marked != NULL ? marked : encoding != NULL ? encoding : "UTF-8");
    if (!pr_slice_ieq_str(name, "UTF-8")) {
        if (!pr_charset_decode(name, bytes, room))
            return cli_fail(CLI_USAGE, "cannot read %s: the encoding \"%.*s\" is unknown. `iconv -l` lists the names",
                            path, PR_SLICE_ARG(name));
        bytes = pr_buf_slice(room);
    }
    while (pr_slice_starts(bytes, PR_SLICE_LIT(UTF8_MARK)))
        bytes = pr_slice_from(bytes, sizeof UTF8_MARK - 1);
    *ret_text = bytes;
    return CLI_OK;
}
