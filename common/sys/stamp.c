#include "common/sys/stamp.h"

#include <sys/stat.h>

#include "common/base/map.h"
#include "common/sys/broker.h"
#include "common/sys/clock.h"

uint64_t pr_stamp_of(const struct stat *st)
{
    const uint64_t facts[] = {st->st_dev,
                              st->st_ino,
                              (uint64_t)st->st_size,
                              (uint64_t)st->st_mtim.tv_sec,
                              (uint64_t)st->st_mtim.tv_nsec,
                              (uint64_t)st->st_ctim.tv_sec,
                              (uint64_t)st->st_ctim.tv_nsec};
    return pr_hash(pr_slice(facts, sizeof facts), 0) | 1;
}

uint64_t pr_file_stamp(const char *path)
{
    struct stat st;
    if (pr_stat(path, &st) != 0 || (uint64_t)st.st_ctim.tv_sec * 1000 + PR_STAMP_YOUNG_MS > pr_clock_now().wall.ms)
        return 0;
    return pr_stamp_of(&st);
}
