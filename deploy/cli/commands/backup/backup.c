#include "deploy/cli/commands/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "common/sys/spawn.h"
#include "deploy/cli/base/duration.h"

enum { PIECE = 1 << 20, MANIFEST_MAX = 64 << 20 };

int cli_backup_code(int rc, struct pr_buf *why)
{
    int code = rc == 0 ? CLI_OK : cli_fail(CLI_FAILED, "%s", pr_buf_cstr(why));
    pr_buf_fini(why);
    return code;
}

int cli_backup_write(const char *dir, const struct backup *b)
{
    struct pr_buf text = {0};
    pr_backup_format(b, &text);
    int err = pr_file_replace(dir, "manifest", 0600, pr_buf_slice(&text));
    pr_buf_fini(&text);
    return err == 0 ? CLI_OK : cli_fail(CLI_FAILED, "cannot write %s/manifest: %s", dir, strerrordesc_np(err));
}

int cli_backup_read(const char *dir, struct backup *ret)
{
    struct pr_buf text = {0};
    char *path = pr_strdup_printf("%s/manifest", dir);
    *ret = (struct backup){0};
    int err = pr_file_read(path, MANIFEST_MAX, &text), code = CLI_OK;
    int rc = err == 0 ? pr_backup_parse(pr_buf_slice(&text), ret) : 0;
    if (err != 0)
        code = cli_fail(CLI_FAILED, "no backup: cannot read %s: %s", path, strerrordesc_np(err));
    else if (rc != 0)
        code = cli_fail(CLI_FAILED, "%s %s", path, pr_backup_fault(rc));
    pr_free(path);
    pr_buf_fini(&text);
    return code;
}

/* ---- checking ---- */

static int verify_file(const char *path, const struct backup_file *f, char *piece)
{
    char hash[BACKUP_HASH_LEN + 1];
    uint64_t size = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return cli_fail(CLI_FAILED, "cannot read %s: %s", path, strerrordesc_np(errno));
    EVP_MD_CTX *h = pr_backup_hash_new();
    ssize_t n;
    while ((n = read(fd, piece, PIECE)) > 0) {
        (void)EVP_DigestUpdate(h, piece, (size_t)n);
        size += (uint64_t)n;
    }
    int failed = errno;
    (void)close(fd);
    pr_backup_hash_end(h, hash);
    if (n < 0)
        return cli_fail(CLI_FAILED, "cannot read %s: %s", path, strerrordesc_np(failed));
    if (size != f->size || strcmp(hash, f->hash) != 0)
        return cli_fail(CLI_FAILED, "%s is damaged: %s", path, size != f->size ? "its size differs" : "its hash differs");
    return CLI_OK;
}

int cli_backup_verify(const char *dir, const struct backup *b)
{
    struct pr_buf path = {0};
    char *piece = pr_malloc(PIECE);
    int code = CLI_OK;
    for (size_t i = 0; i < b->n; i++) {
        pr_backup_path(dir, b->files[i].shard, b->files[i].name, &path);
        int rc = verify_file(pr_buf_cstr(&path), &b->files[i], piece);
        code = rc != CLI_OK ? rc : code; /* report all errors, not only the first */
    }
    pr_free(piece);
    pr_buf_fini(&path);
    return code;
}

int cli_backup_run_scheduler(char **arguments)
{
    struct pr_buf path = {0};
    int status = 0;
    if (!pr_program_dir(&path))
        return cli_fail(CLI_FAILED, "cannot tell where this program is");
    pr_buf_str(&path, "/postrider-scheduler");
    (void)pr_buf_cstr(&path);
    arguments[0] = path.ptr;
    pid_t pid = fork();
    if (pid == 0) {
        (void)execv(path.ptr, arguments);
        (void)cli_fail(CLI_FAILED, "cannot run %s: %s", path.ptr, strerrordesc_np(errno));
        _exit(CLI_FAILED);
    }
    bool ended = pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status);
    pr_buf_fini(&path);
    return ended ? WEXITSTATUS(status) : cli_fail(CLI_FAILED, "postrider-scheduler %s was interrupted", arguments[1]);
}

int cli_backup_verify_shard(const char *dir, uint32_t shard)
{
    struct pr_buf path = {0};
    char verb[] = "verify";
    pr_backup_path(dir, shard, NULL, &path);
    (void)pr_buf_cstr(&path);
    int code = cli_backup_run_scheduler((char *[]){NULL, verb, path.ptr, NULL});
    pr_buf_fini(&path);
    return code == CLI_OK ? code : CLI_FAILED;
}

int cli_backup_verify_content(const char *dir, const struct backup *b)
{
    int code = CLI_OK;
    for (uint32_t i = 0; i < BACKUP_SHARDS_MAX; i++) {
        if (pr_bits_has(&b->missing, i))
            code = cli_fail(CLI_FAILED, "shard %u is missing in %s", i, dir);
        if (pr_bits_has(&b->saved, i) && cli_backup_verify_shard(dir, i) != CLI_OK)
            code = CLI_FAILED;
    }
    return code;
}

int cli_backup_print(const char *name, const char *what, const struct backup *b)
{
    struct pr_buf out = {0};
    pr_buf_printf(&out, "%s %s: %u shards, %zu files, %llu MB, taken %s UTC from cluster %s\n", name, what, b->shards, b->n,
                  (unsigned long long)(b->bytes >> 20), cli_time(b->taken_s * 1000).text, b->cluster);
    return cli_print(&out);
}
