/* Each shard comes from one of its replicas, which must have everything that its leader had committed when the command
 * began. Shard 0 comes last and the homes just before it, because other shards hand things over to them: suppressions,
 * and balances when they retire. */
#include "deploy/cli/commands/backup/save.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/backup/catalog.h"
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/file.h"
#include "deploy/cli/commands/backup/suppliers.h"

enum { WAIT_MS = 120000, AGAIN_MS = 250, PROGRESS_MS = 500, PIECE_MS = 60000 };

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

static bool exists(const struct save *s, uint32_t shard)
{
    return !has_cluster(s) || cli_cluster_view_listed(&s->view, shard) != NULL;
}

static int survey_single(struct save *s)
{
    json_t *status = NULL;
    s->from = (struct cli_node){.name = "this node", .at = &s->api.config->admin.scheduler};
    int code = ask_patiently(s, "GET", "/api/v1/status", pr_slice(NULL, 0), &status);
    s->end = (uint32_t)PR_MIN(PR_MAX(json_array_size(json_object_get(status, "shards")), (size_t)1),
                              (size_t)BACKUP_SHARDS_MAX);
    json_decref(status);
    return code;
}

/* Copies are ranked by their position in the log: a node that was off has less than the last backup. */
static bool stored_is_ahead(const struct save *s, uint32_t shard)
{
    return pr_bits_has(&s->stored.saved, shard) && cli_cluster_view_shard(&s->view, shard) == NULL &&
           s->stored.applied[shard] > cli_suppliers_position(&s->view, shard);
}

static int survey_stored(struct save *s)
{
    struct pr_buf why = {0};
    int rc = pr_catalog_read(s->storage, s->stored_name, &s->stored, &why);
    if (strcmp(s->stored.cluster, cli_api_str(s->view.newest, "cluster")) != 0)
        pr_backup_fini(&s->stored);
    if (stored_is_ahead(s, 0)) { /* it may know of more shards */
        s->end = PR_MAX(s->end, s->stored.last + 1);
        s->b.placed = s->stored.placed;
    }
    return cli_backup_code(pr_storage_lacks(rc) ? 0 : rc, &why);
}

/* Names all shards that cannot be saved, before any is copied. A node named by the user may be the last one left of its
 * cluster. */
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
    if (s->rescue && s->storage != NULL)
        PR_TRY(survey_stored(s));
    for (uint32_t i = 0; i < s->end; i++) {
        if (stored_is_ahead(s, i))
            continue;
        const struct supplier_wish w = {.shard = i, .wanted = s->wanted, .rescue = s->rescue};
        if (exists(s, i) && cli_supplier_of(&s->view, &w) == NULL) {
            cli_supplier_say_none(&s->view, &w);
            pr_bits_add(&s->b.missing, i);
            code = s->may_lack && s->b.placed && i != 0 ? code : CLI_UNAVAILABLE;
        } else if (exists(s, i) && cli_cluster_view_shard(&s->view, i) == NULL) {
            cli_note("shard %u has no leader: what it accepted last may be missing", i);
        }
    }
    return code == CLI_OK
               ? code
               : cli_fail(
                     code,
                     "nothing was saved: see postrider cluster status. If nodes are permanently lost, save what is "
                     "left "
                     "with --rescue, and if a shard has no replica left, with snapshot save --rescue --allow-damage");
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
    if (s->storage != NULL) {
        (void)dprintf(STDOUT_FILENO, BACKUP_PROGRESS "%u %u %" PRIu64 "\n", s->b.shards, s->end,
                      s->b.bytes + s->under_way);
        return;
    }
    if (!end && (!cli_interactive() || now - s->shown_ms < PROGRESS_MS))
        return;
    s->shown_ms = now;
    (void)fprintf(stderr, "%sshard %u of %u: %" PRIu64 " of %" PRIu64 " MB%s", cli_interactive() ? "\r" : "", shard + 1,
                  shards, done >> 20, all >> 20, end ? "\n" : "");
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
    bool copied;        /* it is written to the directory */
};

static int upload(struct save *s, const struct backup_file *f, uint64_t offset, struct pr_slice bytes)
{
    struct pr_buf why = {0};
    int code = cli_backup_code(pr_catalog_put_piece(s->storage, s->name, f, offset, bytes, &why), &why);
    s->storage_failed = code != CLI_OK;
    s->under_way = offset + bytes.len;
    return code;
}

static int fetch(struct save *s, const char *id, struct backup_file *f, struct part *p)
{
    struct pr_buf path = {0};
    pr_backup_path(s->dir, f->shard, f->name, &path);
    int fd = p->copied ? open(pr_buf_cstr(&path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1, code = CLI_OK;
    bool ok = fd >= 0 || !p->copied;
    EVP_MD_CTX *h = pr_backup_hash_new();
    for (uint64_t at = 0; ok && code == CLI_OK && at < f->size;) {
        struct pr_buf bytes = {0};
        code = piece(s, id, f, at, &bytes);
        if (code == CLI_OK && (bytes.len == 0 || bytes.len > f->size - at))
            code = cli_fail(CLI_FAILED, "%s does not have the announced size", f->name);
        if (code == CLI_OK && s->storage != NULL)
            code = upload(s, f, at, pr_buf_slice(&bytes));
        if (code == CLI_OK) {
            (void)EVP_DigestUpdate(h, bytes.ptr, bytes.len);
            ok = fd < 0 || pr_file_write(fd, pr_buf_slice(&bytes)) == 0;
            at += bytes.len;
            p->done += bytes.len;
            show(s, f->shard, p->shards, p->done, p->all);
        }
        pr_buf_fini(&bytes);
    }
    pr_backup_hash_end(h, f->hash);
    ok = ok && (code != CLI_OK || s->storage != NULL || fsync(fd) == 0);
    if (!ok)
        code = cli_fail(CLI_FAILED, "cannot write %s: %s", pr_buf_cstr(&path), strerrordesc_np(errno));
    if (fd >= 0)
        (void)close(fd);
    pr_buf_fini(&path);
    return code;
}

/* A copy that is only made to be checked must not bring the queue near the point where it refuses mail. */
static bool has_room(const struct save *s, uint64_t bytes)
{
    struct statvfs v;
    return statvfs(s->dir, &v) == 0 &&
           (uint64_t)v.f_bavail * v.f_frsize >= bytes + 2 * s->api.config->queue.free_space_low;
}

static int fetch_files(struct save *s, uint32_t shard, const json_t *made)
{
    const json_t *files = json_object_get(made, "files");
    struct part p = {.shards = (uint32_t)cli_api_num(made, "shards")};
    int code = json_array_size(files) > 0 ? CLI_OK : cli_fail(CLI_FAILED, "the backup of shard %u has no files", shard);
    size_t i;
    json_t *o;
    json_array_foreach (files, i, o)
        p.all += cli_api_num(o, "size");
    p.copied = s->storage == NULL || has_room(s, p.all);
    if (!p.copied)
        cli_note("warning: the rows of shard %u are not checked, for lack of room in %s", shard, s->dir);
    json_array_foreach (files, i, o) {
        struct backup_file f = {.shard = shard, .size = cli_api_num(o, "size")};
        const char *name = cli_api_str(o, "name");
        if (code == CLI_OK && !pr_backup_name_ok(name))
            code = cli_fail(CLI_FAILED, "the node names a file that cannot be one of a backup");
        if (code != CLI_OK)
            break;
        memcpy(f.name, name, strlen(name) + 1);
        code = fetch(s, cli_api_str(made, "id"), &f, &p);
        pr_backup_add(&s->b, &f);
    }
    return code == CLI_OK && s->storage != NULL && p.copied ? cli_backup_verify_shard(s->dir, shard) : code;
}

static int copy_shard(struct save *s, uint32_t shard)
{
    struct pr_buf path = {0};
    json_t *made = NULL;
    const size_t files = s->b.n;
    const uint64_t bytes = s->b.bytes;
    int code = make(s, shard, &made);
    pr_backup_path(s->dir, shard, NULL, &path);
    if (code == CLI_OK) {
        if (!s->b.placed && cli_api_num(made, "shards") != s->end)
            code = cli_fail(CLI_UNAVAILABLE, "%s is starting: try again", s->from.name);
        if (code == CLI_OK && s->b.shards > 0 && strcmp(s->b.cluster, cli_api_str(made, "cluster")) != 0)
            code = cli_fail(CLI_FAILED, "%s belongs to another cluster", s->from.name);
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
        s->b.level = s->b.placed ? 0 : (uint32_t)cli_api_num(made, "level");
        pr_backup_add_shard(&s->b, shard, cli_api_num(made, "applied"));
    } else {
        s->b.n = files;
        s->b.bytes = bytes;
    }
    if (code != CLI_OK || s->storage != NULL)
        (void)pr_file_remove_tree(pr_buf_cstr(&path));
    json_decref(made);
    pr_buf_fini(&path);
    return code;
}

/* A node may stop meanwhile, or its replica move away. */
static int copy_from_any(struct save *s, uint32_t shard)
{
    json_t *tried = json_object();
    const struct supplier_wish w = {shard, s->wanted, s->rescue, tried};
    int code = CLI_UNAVAILABLE;
    for (const char *name; code != CLI_OK && !s->storage_failed && (name = cli_supplier_of(&s->view, &w)) != NULL;) {
        const struct cli_node *node = cli_api_node_named(&s->api, name);
        if (json_object_size(tried) > 0)
            cli_note("shard %u: trying %s", shard, name);
        (void)json_object_set_new(tried, name, json_true());
        if (node == NULL)
            continue;
        s->from = *node;
        code = copy_shard(s, shard);
    }
    if (code != CLI_OK && !s->storage_failed)
        cli_supplier_say_none(&s->view, &w);
    json_decref(tried);
    return code;
}

static int copy_stored(struct save *s, uint32_t shard)
{
    struct pr_buf why = {0};
    cli_note("warning: shard %u is taken from the backup %s, which is ahead of its replicas", shard, s->stored_name);
    for (size_t i = 0; i < s->stored.n; i++) {
        const struct backup_file *f = &s->stored.files[i];
        if (f->shard != shard)
            continue;
        PR_TRY(cli_backup_code(pr_catalog_copy_file(s->storage, s->stored_name, s->name, f, &why), &why));
        pr_backup_add(&s->b, f);
        show(s, shard, s->end, 0, 0);
    }
    memcpy(s->b.cluster, s->stored.cluster, sizeof s->b.cluster);
    s->b.taken_s = PR_MIN(s->b.taken_s, s->stored.taken_s); /* it needs the journal from then on */
    pr_backup_add_shard(&s->b, shard, s->stored.applied[shard]);
    return CLI_OK;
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

int cli_save_shards(struct save *s)
{
    int code = CLI_OK;
    for (uint32_t i = s->end; code == CLI_OK && i-- > 0;) {
        if (stored_is_ahead(s, i)) {
            code = copy_stored(s, i);
            continue;
        }
        if (!exists(s, i) || pr_bits_has(&s->b.missing, i))
            continue;
        if (i == 0 && has_cluster(s))
            look_again(s);
        code = has_cluster(s) ? copy_from_any(s, i) : copy_shard(s, i);
    }
    return code;
}

int cli_save_begin(struct save *s, const struct cli *c)
{
    s->wait_ms = c->timeout_ms != 0 ? c->timeout_ms : WAIT_MS;
    s->wanted = c->values[CLI_NODE];
    s->rescue = s->wanted != NULL || cli_has(c, CLI_RESCUE);
    s->b.taken_s = cli_wall_ms() / 1000;
    if (s->api.config == NULL)
        PR_TRY(cli_api_init(&s->api, c));
    return survey(s);
}

void cli_save_fini(struct save *s)
{
    cli_cluster_view_fini(&s->view);
    cli_api_fini(&s->api);
    pr_backup_fini(&s->b);
    pr_backup_fini(&s->stored);
}
