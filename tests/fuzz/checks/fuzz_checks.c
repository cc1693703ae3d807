/* Rules about content: what becomes of a message does not depend on how it is cut, and rules that never match change nothing. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/filter/content/checks.h"

static const char busy[] = "/^a: (.*)/ REPLACE b: $1\n/^c/ IGNORE\n/^d/ PREPEND e: 1\n/^content-type/ WARN\n/[\\x80-\\xff]/ INFO\n/^--/ WARN\n"
                           "/^(\\w)x/ REPLACE $1\n/^y/ STRIP\n/z/ HOLD\n/^bcc: (.*)/ BCC $1\n/^pass/ PASS\n/^no/ REJECT $0\n/^stop/ REJECT 4.1.1 x\n";

static struct pr_checks_rules *load(const char *text)
{
    char path[] = "/tmp/fuzz-checks-XXXXXX", *files[] = {path};
    struct pr_conf_checks conf = {.header_max = 64, .body_max = 200, .of = {{files, 1}, {NULL, 0}, {NULL, 0}, {files, 1}}};
    struct pr_table_notes notes = {{NULL, 0, 0}, 0, 0};
    struct pr_checks_rules *rules = NULL;
    int fd = mkstemp(path);
    pr_assert(fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text) && close(fd) == 0);
    int rc = pr_checks_load(&conf, false, &rules, &notes);
    pr_assert(rc == 0);
    (void)unlink(path);
    pr_table_notes_fini(&notes);
    return rules;
}

static struct pr_checks *run(struct pr_checks_rules *rules, struct pr_slice in, size_t step, struct pr_buf *out)
{
    struct pr_checks *c = pr_checks_new(rules);
    for (; in.len > 0; in = pr_slice_from(in, PR_MIN(step, in.len)))
        pr_checks_feed(c, pr_slice_head(in, step), out);
    pr_checks_end(c, out);
    return c;
}

static void check(const char *text, struct pr_slice in, bool changes)
{
    struct pr_checks_rules *rules = load(text);
    struct pr_buf whole = {NULL, 0, 0}, cut = {NULL, 0, 0};
    struct pr_checks *a = run(rules, in, SIZE_MAX / 2, &whole), *b = run(rules, in, 3, &cut);
    const struct pr_checks_result *x = pr_checks_result(a), *y = pr_checks_result(b);
    pr_assert(x->refused == y->refused && x->n_events == y->n_events && x->n_bcc == y->n_bcc && pr_slice_eq(x->hold, y->hold));
    pr_assert(x->refused || pr_slice_eq(pr_buf_slice(&whole), pr_buf_slice(&cut)));
    pr_assert(changes || pr_slice_eq(pr_buf_slice(&whole), in));
    pr_checks_free(a);
    pr_checks_free(b);
    pr_buf_fini(&whole);
    pr_buf_fini(&cut);
    pr_checks_unref(rules);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = size == 0 ? pr_slice("", 0) : pr_slice(data, size);
    check("/never matches this/ REJECT", in, false);
    check(busy, in, true);
    return 0;
}
