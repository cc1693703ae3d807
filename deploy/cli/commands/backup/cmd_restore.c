/* postrider restore: starts a new cluster from a directory of `snapshot save`, or from backup.to. The scheduler's
 * program does the work (scheduler/node/restore.h). */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/mail/timing.h"
#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/commands/backup/backup.h"
#include "deploy/cli/commands/backup/rotate.h"

/* As root: gives the restored files to the daemons' user. The folder lies in one that this user owns already, so the
 * user could replace it by a link. So this works with descriptors, changes only folders owned by root, and changes each
 * one after its contents. */
static bool give_tree(int at, const char *name, const struct cli_node_user *u)
{
    struct stat st;
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    bool ok = d != NULL && fstat(fd, &st) == 0 && st.st_uid == geteuid();
    for (struct dirent *e; ok && (e = readdir(d)) != NULL;) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        ok = fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
             (S_ISDIR(st.st_mode) ? give_tree(fd, e->d_name, u)
                                  : fchownat(fd, e->d_name, u->uid, u->gid, AT_SYMLINK_NOFOLLOW) == 0);
    }
    ok = ok && fchown(fd, u->uid, u->gid) == 0;
    if (d != NULL)
        (void)closedir(d);
    else if (fd >= 0)
        (void)close(fd);
    return ok;
}

static int give_folder(const struct pr_config *config, const char *name, const struct cli_node_user *u)
{
    struct stat st;
    char *path = pr_strdup_printf("%s/%s", config->data_dir, name);
    int code = CLI_OK;
    if (u->uid != 0 && lstat(path, &st) == 0 && st.st_uid != u->uid && !give_tree(AT_FDCWD, path, u))
        code = cli_fail(CLI_FAILED,
                        "cannot give %s to user %s: change its owner, with all that is in it, before the daemons start",
                        path, u->name);
    pr_free(path);
    return code;
}

/* As `join` does: the daemons fill it, or say that they cannot. */
static void prepare_copy(const struct pr_config *config, const struct cli_node_user *u)
{
    struct pr_arena arena = {0};
    struct pr_joined joined;
    const char *copy = pr_joined_copy_dir(config, &arena);
    if (copy != NULL && pr_joined_load(config->cluster.dir, &arena, &joined) == 0)
        (void)cli_node_make_dir(copy, u);
    pr_arena_fini(&arena);
}

uint64_t cli_backup_past_ms(const char *text)
{
    const uint64_t now_ms = cli_wall_ms();
    uint64_t ago_ms;
    pr_wall at;
    if (cli_parse_duration(text, &ago_ms))
        return now_ms - PR_MIN(ago_ms, now_ms);
    return pr_mail_time_parse(pr_slice_str(text), &at) && at.ms <= now_ms ? at.ms : 0;
}

static int run_restore(const struct cli *c, const char *dir, const char *name, const char *scratch)
{
    struct pr_arena arena = {0};
    struct pr_buf path = {0};
    const char *until =
        cli_has(c, CLI_UNTIL)
            ? pr_arena_printf(&arena, "%llu", (unsigned long long)cli_backup_past_ms(c->values[CLI_UNTIL]))
            : NULL;
    const char *const given[][2] = {{"config", cli_config_path(c, scratch != NULL, &path)},
                                    {"dir", dir},
                                    {"together", c->values[CLI_TOGETHER]},
                                    {"storage", c->values[CLI_SOURCE_PLACE]},
                                    {"backup", name != NULL ? name : c->values[CLI_BACKUP_NAME]},
                                    {"scratch", scratch},
                                    {"until", until},
                                    {"take-over", c->values[CLI_TAKE_OVER]},
                                    {"address", c->values[CLI_ADDRESS]},
                                    {"zone", c->values[CLI_ZONE]},
                                    {"damaged", c->values[CLI_DAMAGED]}};
    char verb[] = "restore", *arguments[PR_ARRAY_LEN(given) + 3] = {NULL, verb};
    for (size_t i = 0, n = 2; i < PR_ARRAY_LEN(given); i++)
        if (given[i][1] != NULL)
            arguments[n++] = pr_arena_printf(&arena, "%s=%s", given[i][0], given[i][1]);
    int code = cli_backup_run_scheduler(arguments);
    pr_arena_fini(&arena);
    pr_buf_fini(&path);
    return code;
}

int cli_restore_rehearse(const struct cli *c, const char *name)
{
    const char *tmp = getenv("TMPDIR");
    char *dir = pr_strdup_printf("%s/postrider-verify-XXXXXX", tmp == NULL || tmp[0] == '\0' ? "/tmp" : tmp);
    const bool made = mkdtemp(dir) != NULL;
    int code = made ? run_restore(c, NULL, name, dir)
                    : cli_fail(CLI_FAILED, "cannot make %s: %s. Set TMPDIR", dir, strerrordesc_np(errno));
    if (made)
        (void)pr_file_remove_tree(dir);
    pr_free(dir);
    return code;
}

static const char *next_step(const struct cli *c, const struct pr_config *config)
{
    if (cli_has(c, CLI_TOGETHER))
        return " Run the same command on the other nodes, and start them all";
    if (config->cluster.n_listed > 1)
        return " Start this node; then the others with empty data directories, and add them with postrider member add";
    return config->cluster.n_seeds > 0 ? "" : " Start this machine; others join it with postrider join-token create";
}

/* dir NULL: from storage. */
static int restore(const struct cli *c, const struct pr_config *config, const char *dir)
{
    struct cli_node_user user = {0};
    int code = cli_node_user(c->values[CLI_USER], &user);
    if (code == CLI_OK && !cli_node_make_dir(config->data_dir, &user))
        code = cli_fail(CLI_FAILED, "cannot use the folder %s: %s", config->data_dir, strerrordesc_np(errno));
    if (code == CLI_OK)
        code = run_restore(c, dir, NULL, NULL);
    if (code == CLI_OK)
        code = give_folder(config, "queue", &user);
    if (code == CLI_OK)
        code = give_folder(config, "cluster", &user);
    if (code == CLI_OK)
        prepare_copy(config, &user);
    if (code == CLI_OK)
        cli_note("restored%s.%s",
                 dir == NULL ? "" : ": once you resume, mail that was delivered after the backup leaves again",
                 next_step(c, config));
    cli_node_user_fini(&user);
    return code;
}

static bool is_queue_directory(const char *dir)
{
    char *lock = pr_strdup_printf("%s/scheduler.lock", dir);
    bool is = access(lock, F_OK) == 0;
    pr_free(lock);
    return is;
}

static int restore_directory(const struct cli *c, const struct pr_config *config)
{
    if (is_queue_directory(c->args[0]))
        return restore(c, config, c->args[0]);
    struct backup b;
    struct pr_buf picked = {0};
    cli_rotate_pick(c->args[0], &picked);
    const char *dir = pr_buf_cstr(&picked);
    int code = cli_backup_read(dir, &b);
    if (code == CLI_OK)
        code = cli_backup_verify(dir, &b);
    if (code == CLI_OK && cli_backup_verify_content(dir, &b) != CLI_OK && !cli_has(c, CLI_DAMAGED))
        code = cli_fail(
            CLI_FAILED,
            "nothing was restored: use another backup, or --allow-damage to restore the readable mail of this one");
    if (code == CLI_OK)
        code = restore(c, config, dir);
    pr_backup_fini(&b);
    pr_buf_fini(&picked);
    return code;
}

static bool has_queue(const struct pr_config *config)
{
    char *queue = pr_strdup_printf("%s/queue", config->data_dir);
    bool has = pr_file_dir_empty(queue, false) == ENOTEMPTY;
    if (has)
        cli_note("there is a queue in %s already: nothing to restore", config->data_dir);
    pr_free(queue);
    return has;
}

static bool cluster_runs(const struct cli *c, const struct pr_config *config)
{
    struct pr_arena arena = {0};
    struct api a;
    bool runs = false, ready = cli_api_init(&a, c) == CLI_OK;
    for (size_t i = 0; ready && !runs && i < config->cluster.n_seeds; i++) {
        const char *seed = pr_joined_address(&arena, pr_slice_str(config->cluster.seeds[i]));
        struct pr_conf_node node = seed == NULL ? (struct pr_conf_node){0} : pr_joined_node(config, &arena, "", seed);
        runs = node.admin.host != NULL && cli_api_learn_at(&a, &node.admin);
    }
    cli_api_fini(&a);
    pr_arena_fini(&arena);
    return runs;
}

/* All pods run the same command at each start. Only one may restore, and only while there is no cluster. */
static bool joins_instead(const struct cli *c, const struct pr_config *config)
{
    const char *node = config->cluster.node;
    if (config->cluster.n_founders > 0 && node != NULL && strcmp(node, config->cluster.founders[0]) != 0)
        cli_note("%s restores, and this node joins it: nothing to restore", config->cluster.founders[0]);
    else if (config->cluster.n_seeds > 0 && cluster_runs(c, config))
        cli_note("a member of a cluster answers at cluster.seeds, and this node joins it: nothing to restore");
    else
        return false;
    return true;
}

static int check_usage(const struct cli *c)
{
    if (cli_has(c, CLI_UNTIL) && cli_backup_past_ms(c->values[CLI_UNTIL]) == 0)
        return cli_fail(CLI_USAGE, "--until takes a past time like 2027-01-04T09:00:00Z, or an age like 20m");
    if (!cli_has(c, CLI_NEW_CLUSTER) && !cli_has(c, CLI_DRY_RUN))
        return cli_fail(CLI_USAGE,
                        "a backup can only begin a new cluster: confirm with --new-cluster. A node that lost its disk "
                        "is given a copy by the others: postrider member replace");
    if (cli_has(c, CLI_TOGETHER) && cli_has(c, CLI_IF_EMPTY))
        return cli_fail(
            CLI_USAGE,
            "--together must not run again on a node that has lost its disk, so it cannot be combined with --if-empty");
    if (c->n_args > 0 && (cli_has(c, CLI_BACKUP_NAME) || cli_has(c, CLI_SOURCE_PLACE) || cli_has(c, CLI_UNTIL) ||
                          cli_has(c, CLI_DRY_RUN)))
        return cli_fail(
            CLI_USAGE,
            "DIR is a copy from `snapshot save`: leave it out with --backup, --storage, --until and --dry-run");
    return CLI_OK;
}

int cli_cmd_restore(struct cli *c)
{
    struct pr_config *config = NULL;
    PR_TRY(check_usage(c));
    if (cli_has(c, CLI_DRY_RUN))
        return cli_restore_rehearse(c, NULL);
    int code = cli_load_config(c, false, &config);
    if (code == CLI_OK &&
        !(cli_has(c, CLI_IF_EMPTY) && (has_queue(config) || (c->n_args == 0 && joins_instead(c, config)))))
        code = c->n_args == 0 ? restore(c, config, NULL) : restore_directory(c, config);
    pr_config_unref(config);
    return code;
}
