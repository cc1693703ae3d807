/* postrider backup: the encrypted backups in backup.to. `list` and `verify` read the storage, and need no cluster. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/backup/catalog.h"
#include "common/backup/hidden.h"
#include "common/backup/upload_settings.h"
#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/client/merged_list.h"
#include "deploy/cli/commands/backup/save.h"

#define BACKUPS_PATH CLI_API_V2 "backups"

enum { LOOK_MS = 200, SHOW_MS = 5000, SILENCE_MS = 30000 };

static int open_storage(const struct cli *c, const struct pr_config *config, struct pr_storage **ret)
{
    struct pr_buf why = {0};
    if (config->backup.to == NULL && !cli_has(c, CLI_SOURCE_PLACE))
        return cli_fail(CLI_REFUSED, "there are no backups: set backup.to and backup.key_file in the configuration");
    return cli_backup_code(pr_storage_open_at(&config->backup, c->values[CLI_SOURCE_PLACE], ret, &why), &why);
}

static int load_storage(const struct cli *c, struct pr_storage **ret)
{
    struct pr_config *config = NULL;
    int code = cli_load_config(c, true, &config);
    if (code == CLI_OK)
        code = open_storage(c, config, ret);
    pr_config_unref(config);
    return code;
}

/* ---- now ---- */

static void show_progress(const json_t *state, uint64_t *shown_ms)
{
    if (!cli_api_bool(state, "running") || cli_now_ms() - *shown_ms < (cli_interactive() ? SHOW_MS / 5 : SHOW_MS))
        return;
    *shown_ms = cli_now_ms();
    cli_note("%llu of %llu shards, %s", (unsigned long long)cli_api_num(state, "shards_done"),
             (unsigned long long)cli_api_num(state, "shards"), cli_size(cli_api_num(state, "bytes")).text);
}

static void print_result(const struct cli *c, const json_t *result, struct pr_buf *out)
{
    if (cli_has(c, CLI_SINCE))
        pr_buf_str(out, cli_api_str(result, "report"));
    else
        pr_buf_printf(out, "the backup %s is complete: %s\n", cli_api_str(result, "name"),
                      cli_size(cli_api_num(result, "bytes")).text);
}

/* -1: it is not finished. */
static int outcome(const struct cli *c, const json_t *state, uint64_t request)
{
    const json_t *result = json_object_get(state, "last_requested");
    if (cli_api_num(state, "requests") < request)
        return cli_fail(CLI_FAILED, "the scheduler has restarted: see postrider backup list");
    if (cli_api_num(result, "request") < request)
        return -1;
    if (cli_api_str(result, "error")[0] != '\0')
        return cli_fail(CLI_FAILED, "the %s has failed: %s", cli_has(c, CLI_SINCE) ? "undo" : "backup",
                        cli_api_str(result, "error"));
    return cli_show(c, result, "name", print_result);
}

static int await_backup(const struct cli *c, struct api *a, const json_t *answer)
{
    const char *node = cli_api_str(answer, "node");
    const uint64_t began_ms = cli_now_ms();
    uint64_t shown_ms = began_ms, heard_ms = began_ms;
    struct pr_buf path = {0};
    int code = cli_has(c, CLI_NO_WAIT) ? cli_fail(CLI_OK, "%s makes a backup", node) : -1;
    pr_buf_str(&path, BACKUPS_PATH "?node=");
    pr_percent_encode(pr_slice_str(node), &path);
    a->quiet = true;
    while (code < 0) {
        json_t *state = NULL;
        cli_sleep_ms(LOOK_MS);
        if (cli_api_one(a, "GET", pr_buf_cstr(&path), NULL, &state) == CLI_OK) {
            heard_ms = cli_now_ms();
            show_progress(state, &shown_ms);
            code = outcome(c, state, cli_api_num(answer, "request"));
        }
        json_decref(state);
        if (code < 0 && cli_now_ms() - heard_ms > SILENCE_MS)
            code = cli_fail(CLI_UNAVAILABLE, "%s no longer answers: see postrider backup list", node);
        if (code < 0 && c->timeout_ms != 0 && cli_now_ms() - began_ms > c->timeout_ms)
            code = cli_fail(CLI_TIMEOUT, "the backup goes on: see postrider backup list");
    }
    pr_buf_fini(&path);
    return code;
}

int cli_cmd_backup_now(struct cli *c)
{
    json_t *body = json_pack("{s:b, s:b}", "rescue", cli_has(c, CLI_RESCUE), "claim", cli_has(c, CLI_CLAIM));
    return cli_post(c, BACKUPS_PATH, body, await_backup);
}

int cli_cmd_backup_repair(struct cli *c)
{
    PR_TRY(cli_post(c, BACKUPS_PATH, json_pack("{s:b}", "repair", true), await_backup));
    cli_note("the queue is repaired. See `postrider status` and `postrider backup lost`; then run: postrider dest "
             "resume '*'");
    return CLI_OK;
}

static int await_undo(const struct cli *c, struct api *a, const json_t *answer)
{
    PR_TRY(await_backup(c, a, answer));
    cli_note("`postrider backup lost` on %s lists the mail that cannot come back", cli_api_str(answer, "node"));
    return CLI_OK;
}

int cli_cmd_backup_undo(struct cli *c)
{
    const uint64_t since_ms = cli_has(c, CLI_SINCE) ? cli_backup_past_ms(c->values[CLI_SINCE]) : 0;
    if (since_ms == 0)
        return cli_fail(CLI_USAGE, "--since takes a past time like 2027-01-04T09:00:00Z, or an age like 20m");
    json_t *body =
        json_pack("{s:{s:I, s:b, s:s*, s:s*}}", "undo", "since_ms", (json_int_t)since_ms, "dry_run",
                  cli_has(c, CLI_DRY_RUN), "tenant", c->values[CLI_TENANT], "campaign", c->values[CLI_CAMPAIGN]);
    c->values[CLI_DRY_RUN] = NULL; /* a backup has no dry run, so the body must not get one */
    return cli_post(c, BACKUPS_PATH, body, await_undo);
}

/* ---- list ---- */

static const struct cli_column columns[] = {
    {"NAME", "name", cli_as_text},   {"AGE", "taken_ms", cli_as_age},     {">SHARDS", "shards", cli_as_number},
    {">SIZE", "bytes", cli_as_size}, {"CLUSTER", "cluster", cli_as_text}, {0},
};

static int add_row(struct pr_storage *storage, const char *wanted, json_t *rows)
{
    char name[BACKUP_STAMP_LEN + 1];
    struct pr_buf why = {0};
    struct backup b;
    int rc = pr_catalog_pick(storage, wanted, name, &b, &why);
    if (rc == 0)
        (void)json_array_append_new(rows, json_pack("{s:s, s:I, s:i, s:I, s:s}", "name", name, "taken_ms",
                                                    (json_int_t)b.taken_s * 1000, "shards", (int)b.shards, "bytes",
                                                    (json_int_t)b.bytes, "cluster", b.cluster));
    pr_backup_fini(&b);
    return cli_backup_code(rc == PR_ENOTFOUND ? 0 : rc, &why); /* retention may have removed it just now */
}

int cli_cmd_backup_list(struct cli *c)
{
    struct pr_storage *storage = NULL;
    struct storage_names l = {0};
    struct pr_buf why = {0}, out = {0};
    PR_TRY(load_storage(c, &storage));
    json_t *rows = json_array();
    int listed = cli_backup_code(pr_catalog_list(storage, &l, &why), &why), code = listed;
    for (size_t i = 0; listed == CLI_OK && i < l.n; i++)
        code = add_row(storage, l.names[i], rows) == CLI_OK ? code : CLI_FAILED;
    if (listed == CLI_OK && c->output != CLI_TABLE)
        cli_dump_rows(c, rows, "name", &out);
    else if (json_array_size(rows) > 0)
        cli_columns_print(c, columns, rows, &out);
    else if (code == CLI_OK)
        cli_note("there is no backup in %s%s", pr_storage_place(storage), pr_hidden_advice(storage, ""));
    code = cli_print(&out) == CLI_OK ? code : CLI_FAILED;
    json_decref(rows);
    pr_storage_names_fini(&l);
    pr_storage_close(storage);
    return code;
}

/* ---- verify ---- */

int cli_cmd_backup_verify(struct cli *c)
{
    struct pr_storage *storage = NULL;
    char name[BACKUP_STAMP_LEN + 1];
    struct pr_buf why = {0};
    struct backup b;
    PR_TRY(load_storage(c, &storage));
    int code = cli_backup_code(pr_catalog_pick(storage, c->n_args > 0 ? c->args[0] : NULL, name, &b, &why), &why);
    if (code == CLI_OK && c->n_args == 0)
        code = cli_backup_code(pr_catalog_check_newest(storage, name, &why), &why);
    if (code == CLI_OK)
        code = cli_restore_rehearse(c, name);
    if (code == CLI_OK)
        code = cli_backup_print(name, "is good", &b);
    pr_backup_fini(&b);
    pr_storage_close(storage);
    return code;
}

/* ---- undelete ---- */

int cli_cmd_backup_undelete(struct cli *c)
{
    struct pr_storage *storage = NULL;
    struct pr_buf why = {0};
    size_t n = 0;
    PR_TRY(load_storage(c, &storage));
    const int code = cli_backup_code(pr_hidden_undelete(storage, &n, &why), &why);
    if (code == CLI_OK)
        cli_note("%zu objects are back in %s: see postrider backup list", n, pr_storage_place(storage));
    pr_storage_close(storage);
    return code;
}

/* ---- lost ---- */

static uint64_t written_ns(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 ? (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec : 0;
}

int cli_cmd_backup_lost(struct cli *c)
{
    struct pr_config *config = NULL;
    char piece[BUFSIZ];
    PR_TRY(cli_load_config(c, false, &config));
    char *of_restore = pr_strdup_printf("%s/queue/" BACKUP_LOST_FILE, config->data_dir);
    char *of_undo = pr_strdup_printf("%s/queue/" BACKUP_UNDO_FILE, config->data_dir);
    const char *path = written_ns(of_undo) > written_ns(of_restore) ? of_undo : of_restore;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), err = fd < 0 ? errno : 0;
    for (ssize_t n; err == 0 && (n = read(fd, piece, sizeof piece)) != 0;)
        err = n < 0 ? errno : pr_file_write(STDOUT_FILENO, pr_slice(piece, (size_t)n));
    int code = err == 0
                   ? CLI_OK
                   : cli_fail(err == ENOENT ? CLI_NOTHING : CLI_FAILED,
                              "%s: %s. The list is on the scheduler that was restored", path, strerrordesc_np(err));
    if (fd >= 0)
        (void)close(fd);
    pr_free(of_restore);
    pr_free(of_undo);
    pr_config_unref(config);
    return code;
}

/* ---- upload, which the scheduler runs (scheduler/backup/upload.h) ---- */

int cli_cmd_backup_upload(struct cli *c)
{
    struct save s = {.name = c->args[0], .dir = c->args[1]};
    struct pr_buf why = {0};
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)dup2(STDOUT_FILENO, STDERR_FILENO);
    if (pr_backup_stamp_time(pr_slice_str(s.name)) == 0)
        return cli_fail(CLI_USAGE, "the scheduler runs this: use postrider backup now");
    s.api = (struct api){.config = pr_upload_config(), .timeout_ms = SILENCE_MS};
    int code = s.api.config != NULL ? CLI_OK : cli_api_init(&s.api, c);
    if (code == CLI_OK)
        code = open_storage(c, s.api.config, &s.storage);
    if (code == CLI_OK)
        code = cli_save_begin(&s, c);
    if (code == CLI_OK && mkdir(s.dir, 0700) != 0)
        code = cli_fail(CLI_FAILED, "cannot make %s: %s", s.dir, strerrordesc_np(errno));
    if (code == CLI_OK)
        code = cli_save_shards(&s);
    if (code == CLI_OK)
        code = cli_backup_code(pr_catalog_complete(s.storage, s.name, &s.b, &why), &why);
    pr_storage_close(s.storage);
    cli_save_fini(&s);
    return code;
}
