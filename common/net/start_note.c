#include "common/net/start_note.h"

#include <stdio.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"

void pr_start_note_write(const char *runtime_dir, const char *role, const char *cause)
{
    char *path = pr_strdup_printf("%s/%s.failed", runtime_dir, role), text[PR_PROBLEM_TEXT_MAX];
    if (cause == NULL)
        (void)pr_unlink(path);
    else if (snprintf(text, sizeof text, "The %s cannot start: %s", role, cause) > 0)
        (void)!pr_file_replace(runtime_dir, path + strlen(runtime_dir) + 1, 0640, pr_slice_str(text));
    pr_free(path);
}

bool pr_start_note_read(const char *runtime_dir, const char *role, struct pr_buf *out)
{
    char *path = pr_strdup_printf("%s/%s.failed", runtime_dir, role);
    pr_buf_clear(out);
    int error = pr_file_read(path, PR_PROBLEM_TEXT_MAX, out);
    pr_free(path);
    return error == 0;
}
