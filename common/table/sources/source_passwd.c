/* source_passwd.c - the users of the system, from wherever nsswitch.conf has them. The value is the home directory. */
#include <pwd.h>

#include "common/table/source.h"

static int open_passwd(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes)
{
    (void)notes;
    *ret = conf->name;
    return 0;
}

static void close_passwd(void *source) { (void)source; }

static enum pr_table_status find_passwd(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                        struct pr_slice *ret_value)
{
    char room[16384];
    struct passwd entry, *found = NULL;
    (void)source;
    if (pr_slice_find(ask->key, '@') != SIZE_MAX)
        return PR_TABLE_NOT_FOUND;
    pr_buf_add(scratch, ask->key);
    int error = getpwnam_r(pr_buf_cstr(scratch), &entry, room, sizeof room, &found);
    pr_buf_clear(scratch);
    if (error != 0) /* also ENOENT, which glibc gives for a directory that cannot be reached */
        return pr_table_failed(scratch, ret_value, "the user database does not answer: %s", strerrordesc_np(error));
    if (found == NULL)
        return PR_TABLE_NOT_FOUND;
    pr_buf_str(scratch, found->pw_dir[0] == '\0' ? "/" : found->pw_dir);
    *ret_value = pr_buf_slice(scratch);
    return PR_TABLE_FOUND;
}

const struct table_ops pr_table_passwd_ops = {
    .folds = true, .open = open_passwd, .find = find_passwd, .close = close_passwd};
