#include "common/sys/file.h"
#include "deploy/cli/commands/backup/rotate.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/backup/manifest.h"
#include "common/base/alloc.h"
#include "deploy/cli/base/file.h"

enum { DAY_S = 86400 };

static int is_ours(const struct dirent *e) { return pr_backup_stamp_time(pr_slice_str(e->d_name)) != 0; }

static int newest_first(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*b)->d_name, (*a)->d_name);
}

int cli_rotate_next(const char *folder, uint64_t taken_s, struct pr_buf *out)
{
    enum { TRIES = 60 };
    char name[BACKUP_STAMP_LEN + 1];
    if (mkdir(folder, 0700) != 0 && errno != EEXIST)
        return cli_fail(CLI_FAILED, "cannot make %s: %s", folder, strerrordesc_np(errno));
    /* A name has whole seconds: if another backup has this one, take the next that is free. */
    for (unsigned i = 0; i < TRIES; i++) {
        pr_backup_stamp(taken_s + i, name);
        pr_buf_clear(out);
        pr_buf_printf(out, "%s/%s", folder, name);
        if (mkdir(pr_buf_cstr(out), 0700) == 0)
            return CLI_OK;
        if (errno != EEXIST)
            break;
    }
    return cli_fail(CLI_FAILED, "cannot make %s: %s", pr_buf_cstr(out), strerrordesc_np(errno));
}

static bool is_complete(const char *folder, const char *name)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s/manifest", folder, name);
    bool there = access(pr_buf_cstr(&path), F_OK) == 0;
    pr_buf_fini(&path);
    return there;
}

void cli_rotate_pick(const char *path, struct pr_buf *out)
{
    struct dirent **list = NULL;
    const char *newest = NULL;
    int n = is_complete(path, ".") ? 0 : scandir(path, &list, is_ours, newest_first);
    for (int i = 0; i < n && newest == NULL; i++)
        newest = is_complete(path, list[i]->d_name) ? list[i]->d_name : NULL;
    pr_buf_printf(out, "%s%s%s", path, newest == NULL ? "" : "/", newest == NULL ? "" : newest);
    for (int i = 0; i < n; i++)
        free(list[i]);
    free(list);
}

int cli_rotate_old(const char *folder, const char *made, uint64_t now_s, unsigned keep)
{
    struct dirent **list = NULL;
    struct pr_buf path = {0};
    char yesterday[BACKUP_STAMP_LEN + 1];
    int code = CLI_OK, n = scandir(folder, &list, is_ours, newest_first);
    pr_backup_stamp(now_s - DAY_S, yesterday);
    for (int i = 0; i < n; i++) {
        pr_buf_clear(&path);
        pr_buf_printf(&path, "%s/%s", folder, list[i]->d_name);
        bool complete = is_complete(folder, list[i]->d_name);
        bool stays = complete ? keep > 0 : strcmp(list[i]->d_name, yesterday) > 0; /* a new incomplete one may still be in progress */
        stays = stays || strcmp(pr_buf_cstr(&path), made) == 0; /* a wrong clock may have named the others */
        keep -= complete && keep > 0;
        int err = stays ? 0 : pr_file_remove_tree(pr_buf_cstr(&path));
        if (err != 0)
            code = cli_fail(CLI_FAILED, "cannot remove the old backup %s: %s", pr_buf_cstr(&path), strerrordesc_np(err));
        free(list[i]);
    }
    free(list);
    pr_buf_fini(&path);
    return n < 0 ? cli_fail(CLI_FAILED, "cannot read %s: %s", folder, strerrordesc_np(errno)) : code;
}
