#include "common/conf/load/last_queue.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "common/base/scan.h"
#include "common/conf/joined.h"

#define FILE_NAME "last-queue"

struct pr_last_queue pr_last_queue_load(const struct pr_config *c, struct pr_arena *arena)
{
    struct pr_last_queue last = {0};
    struct pr_slice rest;
    const char *dir = pr_joined_copy_dir(c, arena);
    const char *text = dir == NULL ? NULL : pr_joined_load_file(dir, FILE_NAME, arena);
    if (text == NULL)
        return last;
    (void)!pr_parse_u64(pr_slice_cut(pr_slice_str(text), '\n', &rest), INT64_MAX, &last.stamp);
    last.data_dir = pr_arena_cstr(arena, pr_slice_cut(rest, '\n', &rest));
    return last;
}

int pr_last_queue_save(const struct pr_config *c, uint64_t stamp)
{
    struct pr_arena arena = {0};
    const char *dir = pr_joined_copy_dir(c, &arena);
    const char *text = pr_arena_printf(&arena, "%" PRIu64 "\n%s\n", stamp, c->data_dir);
    const int err = dir == NULL ? 0 : pr_joined_save_file(dir, FILE_NAME, pr_slice_str(text));
    pr_arena_fini(&arena);
    return err;
}

int pr_last_queue_forget(const struct pr_config *c)
{
    struct pr_arena arena = {0};
    const char *dir = pr_joined_copy_dir(c, &arena);
    const int err = dir == NULL || unlink(pr_arena_printf(&arena, "%s/" FILE_NAME, dir)) == 0 ? 0 : errno;
    pr_arena_fini(&arena);
    return err == ENOENT ? 0 : err;
}
