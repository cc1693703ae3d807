#include "deliverer/agent/quota.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/sys/file.h"

#define QUOTA_FILE "maildirsize"
enum { QUOTA_FILE_MAX = 16 << 20, STALE_S = 15 * 60, OPEN_FLAGS = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC };

struct usage {
    unsigned long long octets, messages;
};

/* Bounded, so that no sum over a whole file overflows. */
static int64_t signed_number(struct pr_slice s)
{
    uint64_t n;
    bool negative = pr_slice_starts(s, PR_SLICE_LIT("-"));
    if (pr_parse_u64(pr_slice_from(s, negative), (uint64_t)1 << 42, &n) != 0)
        return 0;
    return negative ? -(int64_t)n : (int64_t)n;
}

/* The first line has limits like "1000000S,500C", each other one octets and messages that came or went. */
static bool exceeds(struct pr_slice file, uint64_t size)
{
    struct pr_slice limits = {0}, line;
    int64_t octets = (int64_t)size, messages = 1;
    bool over = false;
    (void)pr_text_line(&file, &limits);
    while (pr_text_line(&file, &line)) {
        octets += signed_number(pr_slice_cut(pr_slice_trim(line), ' ', &line));
        messages += signed_number(pr_slice_trim(line));
    }
    while (limits.len > 0) {
        struct pr_slice one = pr_slice_trim(pr_slice_cut(limits, ',', &limits));
        int64_t most = one.len < 2 ? 0 : signed_number(pr_slice_head(one, one.len - 1));
        over = over || (most > 0 && (one.ptr[one.len - 1] == 'S'   ? octets
                                     : one.ptr[one.len - 1] == 'C' ? messages
                                                                   : 0) > most);
    }
    return over;
}

typedef void (*entry_fn)(int folder, const char *name, struct usage *u);

static void each_entry(int parent, const char *name, entry_fn fn, struct usage *u)
{
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | OPEN_FLAGS);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    for (const struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;)
        fn(fd, e->d_name, u);
    if (dir != NULL)
        (void)closedir(dir);
    else if (fd >= 0)
        (void)close(fd);
}

static void count_message(int folder, const char *name, struct usage *u)
{
    struct stat st;
    if (fstatat(folder, name, &st, 0) == 0 && S_ISREG(st.st_mode)) {
        u->octets += (unsigned long long)st.st_size;
        u->messages++;
    }
}

static void count_messages(int folder, const char *name, struct usage *u)
{
    if (strcmp(name, "cur") == 0 || strcmp(name, "new") == 0)
        each_entry(folder, name, count_message, u);
}

/* "." is the inbox. */
static void count_folder(int box, const char *name, struct usage *u)
{
    if (name[0] == '.' && strcmp(name, "..") != 0 && strcmp(name, ".Trash") != 0)
        each_entry(box, name, count_messages, u);
}

/* Replaces all lines after the first, in `file` and on the disk. */
static void count_anew(int box, mode_t mode, struct pr_buf *file)
{
    char name[64];
    struct usage u = {0};
    each_entry(box, ".", count_folder, &u);
    file->len = pr_slice_head(pr_buf_slice(file), pr_slice_find(pr_buf_slice(file), '\n')).len;
    pr_buf_printf(file, "\n%llu %llu\n", u.octets, u.messages);
    (void)snprintf(name, sizeof name, "tmp/" QUOTA_FILE ".%ld", (long)getpid());
    int fd = openat(box, name, O_WRONLY | O_CREAT | O_EXCL | OPEN_FLAGS, mode & 0666);
    if (fd < 0 || pr_file_write(fd, pr_buf_slice(file)) != 0 || fsync(fd) != 0 ||
        renameat(box, name, box, QUOTA_FILE) != 0)
        (void)unlinkat(box, name, 0);
    if (fd >= 0)
        (void)close(fd);
}

bool dlv_quota_exceeded(int box, uint64_t size)
{
    struct pr_buf file = {0};
    struct stat st;
    int fd = openat(box, QUOTA_FILE, O_RDWR | OPEN_FLAGS);
    if (fd < 0)
        return false;
    bool over = pr_file_read_fd(fd, QUOTA_FILE_MAX, &file) == 0 && exceeds(pr_buf_slice(&file), size);
    if (over && fstat(fd, &st) == 0 && time(NULL) - st.st_mtime >= STALE_S) {
        count_anew(box, st.st_mode, &file);
        over = exceeds(pr_buf_slice(&file), size);
    }
    (void)close(fd);
    pr_buf_fini(&file);
    return over;
}

void dlv_quota_add(int box, uint64_t size)
{
    int fd = openat(box, QUOTA_FILE, O_WRONLY | O_APPEND | OPEN_FLAGS);
    if (fd >= 0) {
        (void)dprintf(fd, "%llu 1\n", (unsigned long long)size);
        (void)close(fd);
    }
}
