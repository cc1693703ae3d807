#include "scheduler/member/upgrade_mark.h"

#include <unistd.h>

#include "common/sys/file.h"
#include "scheduler/member/identity.h"
#include "scheduler/member/level.h"

#define NAME "upgraded-from-0.4.0"

/* The mark only leads to advice, so a full disk must not stop the start here. */
void sched_upgrade_mark_note(const char *dir, uint32_t level)
{
    if (level == LEVEL_OF_0_4 && !sched_upgrade_mark_exists(dir))
        (void)!pr_file_replace(dir, NAME, 0640, PR_SLICE_LIT(""));
}

bool sched_upgrade_mark_exists(const char *dir)
{
    char *path = sched_path_in(dir, NAME);
    bool exists = access(path, F_OK) == 0;
    pr_free(path);
    return exists;
}
