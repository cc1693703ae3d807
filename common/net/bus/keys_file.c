/* keys_file.c - key files on disk: written completely or not at all, private, never overwritten. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/bus/keys.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"

enum { FILE_MAX = 256 * 1024 };

static const char allowed_head[] =
    "# Who is let in on the bus, besides the nodes of the configuration: PUBLIC-KEY ROLE NODE, one a line.\n"
    "# Read again on reload. See `postrider keys --help`.\n";

static int keys_file_fail(int rc, struct pr_buf *reterr, const char *path, const char *why)
{
    pr_buf_printf(reterr, "%s: %s", path, why);
    return rc;
}

static int fail_errno(struct pr_buf *reterr, const char *path)
{
    int e = errno;
    int rc = e == ENOENT ? PR_ENOTFOUND : e == EEXIST ? PR_EEXIST : e == EACCES || e == EPERM ? PR_EDENIED : PR_EIO;
    return keys_file_fail(rc, reterr, path, strerrordesc_np(e));
}

static int read_all(int fd, const char *path, struct pr_buf *out, struct pr_buf *reterr)
{
    struct pr_text_fault fault;
    errno = pr_file_read_text_fd(fd, FILE_MAX, out, &fault);
    return errno == 0        ? 0
           : errno == EILSEQ ? keys_file_fail(PR_EPARSE, reterr, path, fault.text)
           : errno == EFBIG ? keys_file_fail(PR_ETOOBIG, reterr, path, "too large for such a file")
                            : fail_errno(reterr, path);
}

/* forbidden: mode bits that must not be set; checked on the open file, not by name. */
static int read_file(const char *path, mode_t forbidden, const char *why, struct pr_buf *out, struct pr_buf *reterr)
{
    struct stat st;
    /* O_NONBLOCK, so that a fifo with this name does not block the process. */
    int fd = pr_open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK, 0);
    if (fd < 0)
        return fail_errno(reterr, path);
    int rc = fstat(fd, &st) == 0 ? 0 : fail_errno(reterr, path);
    if (rc == 0 && !S_ISREG(st.st_mode))
        rc = keys_file_fail(PR_EINVAL, reterr, path, "not a regular file");
    if (rc == 0 && st.st_uid != 0 && st.st_uid != pr_files_owner() && geteuid() != 0)
        rc = keys_file_fail(PR_EDENIED, reterr, path, "it belongs to another user");
    if (rc == 0 && (st.st_mode & forbidden) != 0)
        rc = keys_file_fail(PR_EDENIED, reterr, path, why);
    if (rc == 0)
        rc = read_all(fd, path, out, reterr);
    (void)close(fd);
    return rc;
}

static int sync_dir(const char *dir, struct pr_buf *reterr) { return pr_file_sync_dir(dir) == 0 ? 0 : fail_errno(reterr, dir); }

/* The daemons that read the file do not run as root, so it gets the owner of the directory. */
static bool give_to_owner_of(int fd, const char *dir)
{
    struct stat st;
    return geteuid() != 0 || (stat(dir, &st) == 0 && fchown(fd, st.st_uid, st.st_gid) == 0);
}

/* Creates a new file with the text and syncs it; after an error there is none. */
static int write_new(const char *dir, const char *path, mode_t mode, struct pr_slice text, struct pr_buf *reterr)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode);
    if (fd < 0)
        return fail_errno(reterr, path);
    /* independent of the umask */
    int rc = fchmod(fd, mode) == 0 && give_to_owner_of(fd, dir) ? 0 : fail_errno(reterr, path);
    if (rc == 0 && (pr_file_write(fd, text) != 0 || fsync(fd) != 0))
        rc = fail_errno(reterr, path);
    if (close(fd) != 0 && rc == 0)
        rc = fail_errno(reterr, path);
    if (rc != 0)
        (void)unlink(path);
    return rc;
}

static int make_dir(const char *dir, struct pr_buf *reterr)
{
    return mkdir(dir, 0700) == 0 || errno == EEXIST ? 0 : fail_errno(reterr, dir);
}

/* Leaves no part of a secret in freed memory. */
static void wipe(struct pr_buf *b)
{
    if (b->cap > 0)
        explicit_bzero(b->ptr, b->cap);
    pr_buf_fini(b);
}

int pr_key_pair_write(const char *dir, const struct pr_key_pair *k, struct pr_buf *reterr)
{
    enum { ROOM = 1024 };
    int rc = make_dir(dir, reterr);
    if (rc != 0)
        return rc;
    char *path = pr_strdup_printf("%s/%s.key", dir, pr_role_names[k->role]);
    struct pr_buf text = {0};
    (void)pr_buf_reserve(&text, ROOM); /* large enough never to move, so that wiping it leaves no copy */
    pr_buf_printf(&text,
                  "# Secret key of the %s on %s. Whoever has it is taken for it; nobody else may read this file.\n"
                  "node: %s\nrole: %s\npublic: %s\nsecret: %s\n",
                  pr_role_names[k->role], k->node, k->node, pr_role_names[k->role], k->public_key, k->secret_key);
    rc = write_new(dir, path, 0600, pr_buf_slice(&text), reterr);
    if (rc == 0)
        rc = sync_dir(dir, reterr);
    wipe(&text);
    pr_free(path);
    return rc;
}

int pr_key_pair_read(const char *dir, enum pr_role role, struct pr_key_pair *ret, struct pr_buf *reterr)
{
    char *path = pr_strdup_printf("%s/%s.key", dir, pr_role_names[role]);
    struct pr_buf text = {0};
    (void)pr_buf_reserve(&text, 2 * 4096);
    int rc = read_file(path, 0037, "others may read or change it: chmod 600", &text, reterr);
    if (rc == 0 && pr_key_pair_parse(pr_buf_slice(&text), ret) != 0)
        rc = keys_file_fail(PR_EPARSE, reterr, path, "damaged, or not a key file: make a new one");
    if (rc == 0 && ret->role != role) {
        pr_key_pair_clear(ret);
        rc = keys_file_fail(PR_EPARSE, reterr, path, "the key of another role");
    }
    wipe(&text);
    pr_free(path);
    return rc;
}

int pr_allow_list_read(const char *dir, struct pr_allow_list *ret, struct pr_buf *reterr)
{
    char *path = pr_strdup_printf("%s/allowed", dir);
    struct pr_buf text = {0}, why = {0};
    int rc = read_file(path, 0022, "others may change it: chmod 644", &text, &why);
    if (rc == PR_ENOTFOUND)
        rc = 0;
    else if (rc != 0)
        pr_buf_add(reterr, pr_buf_slice(&why));
    if (rc == 0)
        rc = pr_allow_list_parse(pr_buf_slice(&text), ret);
    if (rc == PR_ETOOBIG && reterr->len == 0)
        rc = keys_file_fail(rc, reterr, path, "too many keys");
    struct pr_slice rest = rc == 0 ? pr_buf_slice(&ret->notes) : pr_slice("", 0), line;
    while (pr_text_line(&rest, &line))
        pr_buf_printf(reterr, "%s%s:%.*s", reterr->len > 0 && reterr->ptr[reterr->len - 1] != '\n' ? "\n" : "", path,
                      PR_SLICE_ARG(line));
    pr_buf_fini(&text);
    pr_buf_fini(&why);
    pr_free(path);
    return rc;
}

/* Replaces the list by renaming, so readers see either the old or the new one. */
static int replace(const char *dir, struct pr_slice text, struct pr_buf *reterr)
{
    char *path = pr_strdup_printf("%s/allowed", dir), *fresh = pr_strdup_printf("%s/allowed.new", dir);
    (void)unlink(fresh); /* left by a run that was interrupted */
    int rc = write_new(dir, fresh, 0644, text, reterr);
    if (rc == 0 && rename(fresh, path) != 0)
        rc = fail_errno(reterr, path);
    if (rc == 0)
        rc = sync_dir(dir, reterr);
    pr_free(path);
    pr_free(fresh);
    return rc;
}

/* Loads the list as text, with its comments, and checks it. */
static int load_text(const char *dir, struct pr_buf *out, struct pr_allow_list *ret, struct pr_buf *reterr)
{
    char *path = pr_strdup_printf("%s/allowed", dir);
    struct pr_buf why = {0};
    int rc = pr_allow_list_read(dir, ret, reterr);
    if (rc == 0) {
        rc = read_file(path, 0022, "others may change it: chmod 644", out, &why);
        if (rc == PR_ENOTFOUND) {
            pr_buf_str(out, allowed_head);
            rc = 0;
        } else if (rc != 0) {
            pr_buf_add(reterr, pr_buf_slice(&why));
            pr_allow_list_fini(ret);
        }
    }
    pr_buf_fini(&why);
    pr_free(path);
    return rc;
}

int pr_allow_list_add(const char *dir, const struct pr_allowed *a, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    struct pr_allow_list l = {0};
    int rc = make_dir(dir, reterr);
    if (rc == 0)
        rc = load_text(dir, &text, &l, reterr);
    for (size_t i = 0; rc == 0 && i < l.n; i++)
        if (strcmp(l.items[i].key, a->key) == 0) {
            pr_buf_printf(reterr, "the key is listed already, for the %s %s", pr_role_names[l.items[i].role],
                          l.items[i].node);
            rc = PR_EEXIST;
        }
    if (rc == 0 && l.n >= PR_ALLOWED_MAX)
        rc = keys_file_fail(PR_ETOOBIG, reterr, dir, "too many keys");
    if (rc == 0) {
        if (text.len > 0 && text.ptr[text.len - 1] != '\n')
            pr_buf_char(&text, '\n');
        pr_buf_printf(&text, "%s %s %s\n", a->key, pr_role_names[a->role], a->node);
        rc = replace(dir, pr_buf_slice(&text), reterr);
    }
    pr_allow_list_fini(&l);
    pr_buf_fini(&text);
    return rc;
}

int pr_allow_list_remove(const char *dir, struct pr_slice key, struct pr_buf *reterr)
{
    struct pr_buf text = {0}, kept = {0};
    struct pr_allow_list l = {0};
    int rc = load_text(dir, &text, &l, reterr);
    bool found = false;
    struct pr_slice rest = pr_buf_slice(&text);
    while (rc == 0 && rest.len > 0) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        struct pr_allowed a;
        if (pr_allowed_parse(line, &a) == 0 && pr_slice_eq_str(key, a.key)) {
            found = true;
            continue;
        }
        pr_buf_add(&kept, line);
        pr_buf_char(&kept, '\n');
    }
    if (rc == 0 && !found)
        rc = keys_file_fail(PR_ENOTFOUND, reterr, dir, "the key is not listed");
    if (rc == 0)
        rc = replace(dir, pr_buf_slice(&kept), reterr);
    pr_allow_list_fini(&l);
    pr_buf_fini(&text);
    pr_buf_fini(&kept);
    return rc;
}

int pr_keys_check(const char *dir, struct pr_buf *reterr)
{
    struct stat st;
    struct pr_key_pair k;
    struct pr_allow_list l = {0};
    int worst = 0;
    if (stat(dir, &st) != 0)
        return fail_errno(reterr, dir);
    if (!S_ISDIR(st.st_mode))
        return keys_file_fail(PR_EINVAL, reterr, dir, "not a directory");
    /* Anyone who can create files in the directory can also replace the keys. */
    if ((st.st_mode & 0022) != 0)
        worst = keys_file_fail(PR_EDENIED, reterr, dir, "others may change it: chmod 755, or 700\n");
    for (unsigned r = 0; r <= PR_ROLE_NR; r++) {
        size_t before = reterr->len;
        int rc =
            r < PR_ROLE_NR ? pr_key_pair_read(dir, (enum pr_role)r, &k, reterr) : pr_allow_list_read(dir, &l, reterr);
        if (rc == PR_ENOTFOUND) {
            reterr->len = before; /* not every machine runs every role */
        } else if (reterr->len > before) {
            pr_buf_char(reterr, '\n');
            worst = rc != 0 ? rc : PR_EPARSE;
        }
    }
    pr_key_pair_clear(&k);
    pr_allow_list_fini(&l);
    return worst;
}
