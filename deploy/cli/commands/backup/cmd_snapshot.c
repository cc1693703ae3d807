/* postrider snapshot save and check, and restore: copies the queue to a directory, and back.
 *
 * Each shard comes from one of its replicas, which must have everything that its leader had committed when the command began. Shard 0 comes
 * last and the homes just before it, because other shards hand things over to them: suppressions, and balances when they retire. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/file.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/client/cluster_view.h"
#include "deploy/cli/commands/backup/backup.h"
#include "deploy/cli/commands/backup/rotate.h"
#include "deploy/cli/commands/backup/suppliers.h"

enum { WAIT_MS = 120000, AGAIN_MS = 250, PROGRESS_MS = 500, PIECE_MS = 60000, KEEP_MAX = 10000 };

struct save {
    struct api api;
    struct cluster_view view;       /* empty without a cluster */
    const char *wanted;             /* --node */
    bool may_lack;                  /* --allow-damage */
    struct cli_node from;           /* supplies the present shard */
    uint32_t end;                   /* the numbers of the shards are below this */
    const char *dir;
    uint64_t wait_ms, shown_ms;
    struct backup b;
};

/* Repeats the request while the node is starting, busy or behind. */
static int ask_patiently(struct save *s, const char *method, const char *path, struct pr_slice body, json_t **ret)
{
    uint64_t until = cli_now_ms() + s->wait_ms;
    for (;;) {
        struct http_answer r = {0};
        int code = cli_api_try(&s->api, &s->from, method, path, body, &r);
        if (code != CLI_OK || r.status != 503 || cli_now_ms() >= until)
            return cli_api_take(&s->api, code, &r, ret);
        pr_buf_fini(&r.body);
        cli_sleep_ms(AGAIN_MS);
    }
}

/* ---- what there is to save ---- */

static bool has_cluster(const struct save *s) { return s->view.newest != NULL; }

static bool exists(const struct save *s, uint32_t shard) { return !has_cluster(s) || cli_cluster_view_listed(&s->view, shard) != NULL; }

static int survey_single(struct save *s)
{
    json_t *status = NULL;
    s->from = (struct cli_node){.name = "this node", .at = &s->api.config->admin.scheduler};
    int code = ask_patiently(s, "GET", "/api/v1/status", pr_slice(NULL, 0), &status);
    s->end = (uint32_t)PR_MIN(PR_MAX(json_array_size(json_object_get(status, "shards")), (size_t)1), (size_t)BACKUP_SHARDS_MAX);
    json_decref(status);
    return code;
}

/* Names all shards that cannot be saved, before any is copied. A node named by the user may be the last one left of its cluster. */
static int survey(struct save *s)
{
    if (!s->api.config->cluster.on)
        return survey_single(s);
    int code = cli_cluster_view_get(&s->api, false, true, &s->view);
    s->end = (uint32_t)cli_cluster_view_shards(&s->view);
    s->b.placed = cli_cluster_view_placed(&s->view);
    if (s->wanted != NULL && cli_api_find(s->view.answers, "node", s->wanted) == NULL)
        return cli_fail(CLI_UNAVAILABLE, "%s does not answer, or is not a node of this cluster", s->wanted);
    if (code != CLI_OK || s->end == 0)
        return cli_fail(CLI_UNAVAILABLE, "no node that has a queue answers: see postrider cluster status");
    for (uint32_t i = 0; i < s->end; i++) {
        const struct supplier_wish w = {.shard = i, .wanted = s->wanted};
        if (exists(s, i) && cli_supplier_of(&s->view, &w) == NULL) {
            cli_supplier_say_none(&s->view, &w);
            pr_bits_add(&s->b.missing, i);
            code = s->may_lack && s->b.placed && i != 0 ? code : CLI_UNAVAILABLE;
        } else if (exists(s, i) && cli_cluster_view_shard(&s->view, i) == NULL) {
            cli_note("shard %u has no leader: what it accepted last may be missing", i);
        }
    }
    return code == CLI_OK ? code
                          : cli_fail(code, "nothing was saved: see postrider cluster status. If nodes are permanently lost, save what is left "
                                           "with --node and --allow-damage");
}

/* ---- one shard ---- */

/* The last entry that the leader has committed; 0 without a cluster, because the one node has everything. */
static uint64_t needed(const struct save *s, uint32_t shard)
{
    const json_t *leader = cli_cluster_view_shard(&s->view, shard);
    return leader == NULL ? 0 : cli_api_num(leader, "commit");
}

static int make(struct save *s, uint32_t shard, json_t **ret)
{
    struct pr_buf body = {0};
    pr_json(&body, J_OBJECT(NULL, J_UINT("shard", shard), J_UINT("applied", needed(s, shard))));
    int code = ask_patiently(s, "POST", "/api/v1/backup", pr_buf_slice(&body), ret);
    pr_buf_fini(&body);
    return code;
}

static void release(struct save *s, uint32_t shard, const char *id)
{
    struct pr_buf body = {0};
    struct http_answer r = {0};
    pr_json(&body, J_OBJECT(NULL, J_UINT("shard", shard), J_STR("done", id)));
    s->api.quiet = true; /* if this message is lost, the node frees the backup by itself later */
    (void)cli_api_try(&s->api, &s->from, "POST", "/api/v1/backup", pr_buf_slice(&body), &r);
    s->api.quiet = false;
    pr_buf_fini(&r.body);
    pr_buf_fini(&body);
}

static void show(struct save *s, uint32_t shard, uint32_t shards, uint64_t done, uint64_t all)
{
    uint64_t now = cli_now_ms();
    bool end = done == all;
    if (!end && (!cli_interactive() || now - s->shown_ms < PROGRESS_MS))
        return;
    s->shown_ms = now;
    (void)fprintf(stderr, "%sshard %u of %u: %" PRIu64 " of %" PRIu64 " MB%s", cli_interactive() ? "\r" : "", shard + 1, shards,
                  done >> 20, all >> 20, end ? "\n" : "");
}

/* Writes one piece to the file; CLI_OK with nothing in *ret: the end. */
static int piece(struct save *s, const char *id, const struct backup_file *f, uint64_t offset, struct pr_buf *ret)
{
    struct pr_buf path = {0};
    struct http_answer r = {0};
    uint64_t usual_ms = s->api.timeout_ms;
    pr_buf_printf(&path, "/api/v1/backup/%s?shard=%u&file=%s&offset=%" PRIu64, id, f->shard, f->name, offset);
    s->api.timeout_ms = PIECE_MS;
    int code = cli_api_try(&s->api, &s->from, "GET", pr_buf_cstr(&path), pr_slice(NULL, 0), &r);
    s->api.timeout_ms = usual_ms;
    if (code == CLI_OK && r.status / 100 != 2)
        code = cli_api_report_error(&r);
    pr_buf_fini(&path);
    if (code == CLI_OK)
        *ret = r.body;
    else
        pr_buf_fini(&r.body);
    return code;
}

struct part {
    uint32_t shards;
    uint64_t done, all; /* bytes of the shard */
};

static int fetch(struct save *s, const char *id, struct backup_file *f, struct part *p)
{
    struct pr_buf path = {0};
    cli_backup_path(s->dir, f->shard, f->name, &path);
    int fd = open(pr_buf_cstr(&path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), code = CLI_OK;
    bool ok = fd >= 0;
    EVP_MD_CTX *h = cli_backup_hash_new();
    for (uint64_t at = 0; ok && code == CLI_OK && at < f->size;) {
        struct pr_buf bytes = {0};
        code = piece(s, id, f, at, &bytes);
        if (code == CLI_OK && (bytes.len == 0 || bytes.len > f->size - at))
            code = cli_fail(CLI_FAILED, "%s does not have the announced size", f->name);
        if (code == CLI_OK) {
            (void)EVP_DigestUpdate(h, bytes.ptr, bytes.len);
            ok = pr_file_write(fd, pr_buf_slice(&bytes)) == 0;
            at += bytes.len;
            p->done += bytes.len;
            show(s, f->shard, p->shards, p->done, p->all);
        }
        pr_buf_fini(&bytes);
    }
    cli_backup_hash_end(h, f->hash);
    ok = ok && (code != CLI_OK || fsync(fd) == 0);
    if (!ok)
        code = cli_fail(CLI_FAILED, "cannot write %s: %s", pr_buf_cstr(&path), strerrordesc_np(errno));
    if (fd >= 0)
        (void)close(fd);
    pr_buf_fini(&path);
    return code;
}

static int fetch_files(struct save *s, uint32_t shard, const json_t *made)
{
    const json_t *files = json_object_get(made, "files");
    struct part p = {.shards = (uint32_t)cli_api_num(made, "shards")};
    int code = json_array_size(files) > 0 ? CLI_OK : cli_fail(CLI_FAILED, "the backup of shard %u has no files", shard);
    size_t i;
    json_t *o;
    json_array_foreach(files, i, o) p.all += cli_api_num(o, "size");
    json_array_foreach(files, i, o) {
        struct backup_file f = {.shard = shard, .size = cli_api_num(o, "size")};
        const char *name = cli_api_str(o, "name");
        if (code == CLI_OK && !cli_backup_name_ok(name))
            code = cli_fail(CLI_FAILED, "the node names a file that cannot be one of a backup");
        if (code != CLI_OK)
            break;
        memcpy(f.name, name, strlen(name) + 1);
        code = fetch(s, cli_api_str(made, "id"), &f, &p);
        cli_backup_add(&s->b, &f);
    }
    return code;
}

static int copy_shard(struct save *s, uint32_t shard)
{
    struct pr_buf path = {0};
    json_t *made = NULL;
    const size_t files = s->b.n;
    const uint64_t bytes = s->b.bytes;
    int code = make(s, shard, &made);
    cli_backup_path(s->dir, shard, NULL, &path);
    if (code == CLI_OK) {
        if (!s->b.placed && cli_api_num(made, "shards") != s->end)
            code = cli_fail(CLI_UNAVAILABLE, "%s is starting: try again", s->from.name);
        if (code == CLI_OK && mkdir(pr_buf_cstr(&path), 0700) != 0)
            code = cli_fail(CLI_FAILED, "cannot make %s: %s", pr_buf_cstr(&path), strerrordesc_np(errno));
        if (code == CLI_OK)
            code = fetch_files(s, shard, made);
        if (code == CLI_OK && pr_file_sync_dir(pr_buf_cstr(&path)) != 0)
            code = cli_fail(CLI_FAILED, "cannot write %s: %s", pr_buf_cstr(&path), strerrordesc_np(errno));
        release(s, shard, cli_api_str(made, "id"));
    }
    if (code == CLI_OK) {
        (void)snprintf(s->b.cluster, sizeof s->b.cluster, "%s", cli_api_str(made, "cluster"));
        cli_backup_add_shard(&s->b, shard, cli_api_num(made, "applied"));
    } else {
        s->b.n = files;
        s->b.bytes = bytes;
        (void)pr_file_remove_tree(pr_buf_cstr(&path));
    }
    json_decref(made);
    pr_buf_fini(&path);
    return code;
}

/* A node may stop meanwhile, or its replica move away. */
static int copy_from_any(struct save *s, uint32_t shard)
{
    json_t *tried = json_object();
    const struct supplier_wish w = {shard, s->wanted, tried};
    int code = CLI_UNAVAILABLE;
    for (const char *name; code != CLI_OK && (name = cli_supplier_of(&s->view, &w)) != NULL;) {
        const struct cli_node *node = cli_api_node_named(&s->api, name);
        if (json_object_size(tried) > 0)
            cli_note("shard %u: trying %s", shard, name);
        (void)json_object_set_new(tried, name, json_true());
        if (node == NULL)
            continue;
        s->from = *node;
        code = copy_shard(s, shard);
    }
    if (code != CLI_OK)
        cli_supplier_say_none(&s->view, &w);
    json_decref(tried);
    return code;
}

/* Shard 0 must have what the others have handed over while they were saved. */
static void look_again(struct save *s)
{
    struct cluster_view now;
    if (cli_cluster_view_get(&s->api, false, true, &now) == CLI_OK && cli_cluster_view_shard(&now, 0) != NULL) {
        cli_cluster_view_fini(&s->view);
        s->view = now;
    } else {
        cli_cluster_view_fini(&now);
    }
}

static int save_shards(struct save *s)
{
    int code = CLI_OK;
    for (uint32_t i = s->end; code == CLI_OK && i-- > 0;) {
        if (!exists(s, i) || pr_bits_has(&s->b.missing, i))
            continue;
        if (i == 0 && has_cluster(s))
            look_again(s);
        code = has_cluster(s) ? copy_from_any(s, i) : copy_shard(s, i);
    }
    return code;
}

/* ---- the command ---- */

/* True for an empty directory. False with errno 0: it is not empty. */
static bool is_empty(const char *dir)
{
    int err = pr_file_dir_empty(dir, false);
    errno = err == ENOTEMPTY ? 0 : err;
    return err == 0;
}

static int prepare(const char *dir)
{
    if (mkdir(dir, 0700) != 0 && errno != EEXIST)
        return cli_fail(CLI_FAILED, "cannot make %s: %s", dir, strerrordesc_np(errno));
    if (is_empty(dir))
        return CLI_OK;
    return errno == 0 ? cli_fail(CLI_REFUSED, "%s is not empty: a backup needs its own directory", dir)
                      : cli_fail(CLI_FAILED, "cannot use %s: %s", dir, strerrordesc_np(errno));
}

static int print_summary(const char *what, const char *dir, const struct backup *b)
{
    struct pr_buf out = {0};
    char when[32] = "";
    time_t taken = (time_t)b->taken_s;
    struct tm tm;
    if (gmtime_r(&taken, &tm) != NULL)
        (void)strftime(when, sizeof when, "%Y-%m-%d %H:%M:%S UTC", &tm);
    pr_buf_printf(&out, "%s %s: %u shards, %zu files, %" PRIu64 " MB, taken %s from cluster %s\n", dir, what, b->shards, b->n,
                  b->bytes >> 20, when, b->cluster);
    return cli_print(&out);
}

/* Only the scheduler can open a queue's database. The arguments end at the first NULL. */
static int run_scheduler(const char *verb, const char *first, const char *second, const char *third)
{
    struct pr_buf path = {0};
    int status = 0;
    if (!cli_node_program_dir(&path))
        return cli_fail(CLI_FAILED, "cannot tell where this program is");
    pr_buf_str(&path, "/postrider-scheduler");
    pid_t pid = fork();
    if (pid == 0) {
        (void)execl(pr_buf_cstr(&path), pr_buf_cstr(&path), verb, first, second, third, (char *)NULL);
        (void)cli_fail(CLI_FAILED, "cannot run %s: %s", pr_buf_cstr(&path), strerrordesc_np(errno));
        _exit(CLI_FAILED);
    }
    bool ended = pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status);
    pr_buf_fini(&path);
    return ended ? WEXITSTATUS(status) : cli_fail(CLI_FAILED, "postrider-scheduler %s was interrupted", verb);
}

/* The hashes of the manifest prove only that the files are those of the node, which may have been damaged there. */
static int verify_content(const char *dir, const struct backup *b)
{
    struct pr_buf path = {0};
    int code = CLI_OK;
    for (uint32_t i = 0; i < BACKUP_SHARDS_MAX; i++) {
        cli_backup_path(dir, i, NULL, &path);
        if (pr_bits_has(&b->missing, i))
            code = cli_fail(CLI_FAILED, "shard %u is missing in %s", i, dir);
        if (pr_bits_has(&b->saved, i) && run_scheduler("verify", pr_buf_cstr(&path), NULL, NULL) != CLI_OK)
            code = CLI_FAILED;
    }
    pr_buf_fini(&path);
    return code;
}

static void mention_master_key(const struct save *s)
{
    unsigned status;
    json_t *o = cli_api_glance(&s->api, &s->from, "/api/v1/master-keys", &status);
    const json_t *key = cli_api_find(json_object_get(o, "keys"), "state", "current");
    if (key != NULL)
        cli_note("a restore also needs the master key %s, which is not in the backup%s", cli_api_str(key, "id"),
                 cli_api_bool(key, "supplied") ? "" : ": keep a copy elsewhere (postrider secrets export)");
    json_decref(o);
}

int cli_cmd_snapshot_save(struct cli *c)
{
    struct save s = {.dir = c->args[0],
                     .wanted = c->values[CLI_NODE],
                     .may_lack = cli_has(c, CLI_DAMAGED) && !cli_has(c, CLI_ROTATE),
                     .wait_ms = c->timeout_ms != 0 ? c->timeout_ms : WAIT_MS};
    uint32_t rotate = 0;
    struct pr_buf dir = {0};
    if (cli_has(c, CLI_ROTATE) && (pr_parse_u32(pr_slice_str(c->values[CLI_ROTATE]), KEEP_MAX, &rotate) != 0 || rotate == 0))
        return cli_fail(CLI_USAGE, "--rotate must be a number from 1 to %d, not \"%s\"", KEEP_MAX, c->values[CLI_ROTATE]);
    int code = cli_api_init(&s.api, c);
    if (code == CLI_OK)
        code = survey(&s);
    s.b.taken_s = cli_wall_ms() / 1000;
    if (code == CLI_OK && rotate > 0) {
        code = cli_rotate_next(c->args[0], s.b.taken_s, &dir);
        s.dir = pr_buf_cstr(&dir);
    }
    if (code == CLI_OK)
        code = prepare(s.dir);
    if (code == CLI_OK)
        code = save_shards(&s);
    bool damaged = code == CLI_OK && verify_content(s.dir, &s.b) != CLI_OK;
    if (damaged && !s.may_lack)
        code = cli_fail(CLI_FAILED, "%s is not a backup, because the queue of %s is damaged: see postrider status", s.dir,
                        has_cluster(&s) ? "a node" : "this node");
    if (code == CLI_OK)
        code = cli_backup_write(s.dir, &s.b);
    if (code == CLI_OK)
        code = print_summary(damaged ? "is saved, but damaged" : "is complete", s.dir, &s.b);
    if (code == CLI_OK)
        mention_master_key(&s);
    if (code == CLI_OK && rotate > 0)
        code = cli_rotate_old(c->args[0], s.b.taken_s, rotate);
    cli_cluster_view_fini(&s.view);
    cli_api_fini(&s.api);
    cli_backup_fini(&s.b);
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
        code = verify_content(pr_buf_cstr(&dir), &b);
    if (code == CLI_OK)
        code = print_summary("is good", pr_buf_cstr(&dir), &b);
    cli_backup_fini(&b);
    pr_buf_fini(&dir);
    return code;
}

/* ---- restore ---- */

/* As root: gives the restored files to the daemons' user. The folder lies in one that this user owns already, so the
 * user could replace it by a link. So this works with descriptors, changes only folders owned by root, and changes each
 * one after its contents. */
static bool cmd_snapshot_give(int at, const char *name, const struct cli_node_user *u)
{
    struct stat st;
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    bool ok = d != NULL && fstat(fd, &st) == 0 && st.st_uid == geteuid();
    for (struct dirent *e; ok && (e = readdir(d)) != NULL;) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        ok = fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
             (S_ISDIR(st.st_mode) ? cmd_snapshot_give(fd, e->d_name, u) : fchownat(fd, e->d_name, u->uid, u->gid, AT_SYMLINK_NOFOLLOW) == 0);
    }
    ok = ok && fchown(fd, u->uid, u->gid) == 0;
    if (d != NULL)
        (void)closedir(d);
    else if (fd >= 0)
        (void)close(fd);
    return ok;
}

static int restore(struct cli *c, const struct pr_config *config, const char *backup)
{
    struct cli_node_user user = {0};
    struct pr_buf path = {0}, queue = {0};
    int code = cli_node_user(c->values[CLI_USER], &user);
    if (code == CLI_OK && !cli_node_make_dir(config->data_dir, &user))
        code = cli_fail(CLI_FAILED, "cannot use the folder %s: %s", config->data_dir, strerrordesc_np(errno));
    const char *file = cli_config_path(c, false, &path);
    if (code == CLI_OK)
        code = run_scheduler("restore", file == NULL ? "" : file, backup, c->values[CLI_TOGETHER]);
    pr_buf_printf(&queue, "%s/queue", config->data_dir);
    if (code == CLI_OK && user.uid != 0 && !cmd_snapshot_give(AT_FDCWD, pr_buf_cstr(&queue), &user))
        code = cli_fail(CLI_FAILED, "cannot give %s to user %s: change its owner, with all that is in it, before the daemons start",
                        pr_buf_cstr(&queue), user.name);
    if (code == CLI_OK)
        cli_note("restored: mail that was delivered after the backup will be delivered again.%s",
                 cli_has(c, CLI_TOGETHER)       ? " Run the same command on the other nodes, and start them all"
                 : config->cluster.n_listed > 1 ? " Start this node; then the others with empty data directories, and add them "
                                                  "with postrider member add"
                                                : "");
    cli_node_user_fini(&user);
    pr_buf_fini(&path);
    pr_buf_fini(&queue);
    return code;
}

static bool has_queue(const struct pr_config *config)
{
    struct pr_buf queue = {0};
    pr_buf_printf(&queue, "%s/queue", config->data_dir);
    bool has = !is_empty(pr_buf_cstr(&queue)) && errno == 0;
    if (has)
        cli_note("there is a queue in %s already: nothing to restore", config->data_dir);
    pr_buf_fini(&queue);
    return has;
}

int cli_cmd_restore(struct cli *c)
{
    struct pr_config *config = NULL;
    struct backup b = {0};
    struct pr_buf dir = {0};
    if (!cli_has(c, CLI_NEW_CLUSTER))
        return cli_fail(CLI_USAGE, "a backup can only begin a new cluster: confirm with --new-cluster. A node that lost its disk "
                                   "is given a copy by the others: postrider member replace");
    if (cli_has(c, CLI_TOGETHER) && cli_has(c, CLI_IF_EMPTY))
        return cli_fail(CLI_USAGE, "--together must not run again on a node that has lost its disk, so it cannot be combined with --if-empty");
    int code = cli_load_config(c, false, &config);
    if (code == CLI_OK && cli_has(c, CLI_IF_EMPTY) && has_queue(config)) {
        pr_config_unref(config);
        return CLI_OK;
    }
    cli_rotate_pick(c->args[0], &dir);
    if (code == CLI_OK)
        code = cli_backup_read(pr_buf_cstr(&dir), &b);
    if (code == CLI_OK)
        code = cli_backup_verify(pr_buf_cstr(&dir), &b);
    if (code == CLI_OK && verify_content(pr_buf_cstr(&dir), &b) != CLI_OK && !cli_has(c, CLI_DAMAGED))
        code = cli_fail(CLI_FAILED, "nothing was restored: use another backup, or --allow-damage to restore the readable mail of this one");
    if (code == CLI_OK)
        code = restore(c, config, pr_buf_cstr(&dir));
    cli_backup_fini(&b);
    pr_buf_fini(&dir);
    pr_config_unref(config);
    return code;
}
