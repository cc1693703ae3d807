/* postrider snapshot save and check: a copy of the queue in a plain directory. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/commands/backup/rotate.h"
#include "deploy/cli/commands/backup/save.h"

enum { KEEP_MAX = 10000 };

static int prepare(const char *dir)
{
    if (mkdir(dir, 0700) != 0 && errno != EEXIST)
        return cli_fail(CLI_FAILED, "cannot make %s: %s", dir, strerrordesc_np(errno));
    int err = pr_file_dir_empty(dir, false);
    if (err == ENOTEMPTY)
        return cli_fail(CLI_REFUSED, "%s is not empty: a backup needs its own directory", dir);
    return err == 0 ? CLI_OK : cli_fail(CLI_FAILED, "cannot use %s: %s", dir, strerrordesc_np(err));
}

static void mention_master_key(const struct save *s)
{
    unsigned status;
    json_t *o = cli_api_glance(&s->api, &s->from, "/api/v2/master-keys", &status);
    const json_t *key = cli_api_find(json_object_get(o, "keys"), "state", "current");
    if (key != NULL)
        cli_note("a restore also needs the master key %s, which is not in the backup%s", cli_api_str(key, "id"),
                 cli_api_bool(key, "supplied") ? "" : ": keep a copy elsewhere (postrider secrets export)");
    json_decref(o);
}

int cli_cmd_snapshot_save(struct cli *c)
{
    struct save s = {.dir = c->args[0], .may_lack = cli_has(c, CLI_DAMAGED) && !cli_has(c, CLI_ROTATE)};
    uint32_t rotate = 0;
    struct pr_buf dir = {0};
    if (cli_has(c, CLI_ROTATE) && (pr_parse_u32(pr_slice_str(c->values[CLI_ROTATE]), KEEP_MAX, &rotate) != 0 || rotate == 0))
        return cli_fail(CLI_USAGE, "--rotate must be a number from 1 to %d, not \"%s\"", KEEP_MAX, c->values[CLI_ROTATE]);
    int code = cli_save_begin(&s, c);
    if (code == CLI_OK && rotate > 0) {
        code = cli_rotate_next(c->args[0], s.b.taken_s, &dir);
        s.dir = pr_buf_cstr(&dir);
    }
    if (code == CLI_OK)
        code = prepare(s.dir);
    if (code == CLI_OK)
        code = cli_save_shards(&s);
    bool damaged = code == CLI_OK && cli_backup_verify_content(s.dir, &s.b) != CLI_OK;
    if (damaged && !s.may_lack)
        code = cli_fail(CLI_FAILED, "%s is not a backup, because the queue of %s is damaged: see postrider status", s.dir,
                        s.view.newest != NULL ? "a node" : "this node");
    if (code == CLI_OK)
        code = cli_backup_write(s.dir, &s.b);
    if (code == CLI_OK)
        code = cli_backup_print(s.dir, damaged ? "is saved, but damaged" : "is complete", &s.b);
    if (code == CLI_OK)
        mention_master_key(&s);
    if (code == CLI_OK && rotate > 0)
        code = cli_rotate_old(c->args[0], s.dir, s.b.taken_s, rotate);
    cli_save_fini(&s);
    pr_buf_fini(&dir);
    return code;
}

int cli_cmd_snapshot_check(struct cli *c)
{
    struct backup b;
    struct pr_buf dir = {0};
    cli_rotate_pick(c->args[0], &dir);
    int code = cli_backup_read(pr_buf_cstr(&dir), &b);
    if (code == CLI_OK)
        code = cli_backup_verify(pr_buf_cstr(&dir), &b);
    if (code == CLI_OK)
        code = cli_backup_verify_content(pr_buf_cstr(&dir), &b);
    if (code == CLI_OK)
        code = cli_backup_print(pr_buf_cstr(&dir), "is good", &b);
    pr_backup_fini(&b);
    pr_buf_fini(&dir);
    return code;
}
