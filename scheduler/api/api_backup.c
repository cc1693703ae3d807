/* Backups, shard by shard, from any replica.
 *
 *   POST /api/v1/backup {"shard":N,"applied":A}   makes one that includes log entry A; 503 "behind": not yet applied
 *   GET  /api/v1/backup/ID?shard=N&file=F&offset=O   a piece of a file, at most PIECE_BYTES; empty: its end
 *   POST /api/v1/backup {"shard":N,"done":ID}     removes it
 *
 * A backup is a checkpoint: hard links to the store's files, which keep their disk space until it is removed. A backup
 * not read for IDLE_S is removed automatically, so no list is needed besides the directories. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/backup/catalog.h"
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/request.h"

enum { PIECE_BYTES = BACKUP_PIECE_BYTES, IDLE_S = 600, LOOK_MS = 60 * 1000, ID_LEN = 16 };

static void dir_of(const struct node *n, uint32_t shard, const char *id, struct pr_buf *out)
{
    pr_buf_printf(out, "%s/shard-%02u/flush", n->dir, shard);
    if (id != NULL)
        pr_buf_printf(out, "/" RAFT_BACKUP_PREFIX "%s", id);
}

static bool id_ok(const char *id)
{
    return id != NULL && strlen(id) == ID_LEN && strspn(id, "0123456789abcdef") == ID_LEN;
}

/* ---- making ---- */

static int list_files(const char *path, struct pr_buf *b)
{
    struct stat st;
    DIR *d = opendir(path);
    int rc = d == NULL ? PR_EIO : 0;
    for (struct dirent *e; rc == 0 && (e = readdir(d)) != NULL;) {
        if (e->d_name[0] == '.')
            continue;
        if (!pr_backup_name_ok(e->d_name) ||
            fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode))
            rc = PR_EIO;
        else
            pr_json(b, J_OBJECT(NULL, J_STR("name", e->d_name), J_UINT("size", st.st_size)));
    }
    if (d != NULL)
        (void)closedir(d);
    return rc;
}

static void make(struct node *n, uint32_t shard, uint64_t applied, struct pr_http_response *out)
{
    char id[ID_LEN + 1];
    struct pr_buf path = {0};
    struct admin_request *r = sched_admin_request_new(ADMIN_BACKUP);
    (void)snprintf(id, sizeof id, "%016" PRIx64, pr_random_seed());
    dir_of(n, shard, id, &path);
    r->snapshot.path = pr_strdup(pr_buf_cstr(&path));
    r->snapshot.applied = applied;
    int rc = sched_admin_request_run(n->replicas.of[shard], r, API_TIMEOUT_MS);
    if (rc == 0) {
        struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
        pr_json(&out->body, J_OPEN_OBJECT(NULL), J_STR("id", id), J_UINT("shard", shard), J_UINT("shards", n->replicas.end),
                J_UINT("applied", r->snapshot.applied), J_HEX("cluster", map != NULL ? map->c.cluster_id : n->identity.cluster_id),
                J_IF(n->join == NULL, J_UINT("level", n->lone_level)), J_OPEN_ARRAY("files"));
        sched_cluster_map_unref(map);
        rc = list_files(pr_buf_cstr(&path), &out->body);
        pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    }
    if (rc != 0)
        pr_buf_clear(&out->body);
    if (rc == PR_EAGAIN)
        pr_http_error(out, 503, "behind", "shard %u is busy, or behind its leader: ask again", shard);
    else if (rc != 0)
        sched_api_error_reply(out, rc);
    else
        pr_info(n->log, "backup_made", PR_U("shard", shard), PR_S("id", id), PR_U("applied", r->snapshot.applied));
    sched_admin_request_unref(r);
    pr_buf_fini(&path);
}

static void done(struct node *n, uint32_t shard, const char *id, struct pr_http_response *out)
{
    struct pr_buf path = {0};
    dir_of(n, shard, id, &path);
    if (pr_kv_remove_directory(pr_buf_cstr(&path)) != 0)
        pr_http_error(out, 500, "internal", "%s cannot be removed", pr_buf_cstr(&path));
    else
        pr_buf_str(&out->body, "{}\n");
    pr_buf_fini(&path);
}

/* A backup contains all messages, so it is written to the audit log. A 503 ("ask again") is not: it reveals nothing,
 * and clients repeat it. */
static void make_audited(struct node *n, const struct pr_http_request *req, uint32_t shard, uint64_t applied,
                         struct pr_http_response *out)
{
    struct pr_buf target = {0};
    make(n, shard, applied, out);
    pr_buf_printf(&target, "shard %u", shard);
    if (out->status != 503)
        sched_api_audit_counted(n, req,
                                (struct wire_audit){.status = out->status,
                                                    .act = PR_SLICE_LIT("backup"),
                                                    .form = AUDIT_LIST,
                                                    .counts = {1, (const uint64_t[]){1}},
                                                    .sample = pr_buf_slice(&target)},
                                PR_SLICE_LIT(""));
    pr_buf_fini(&target);
}

void sched_api_backup(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    json_t *body = sched_api_read_json(req, "shard applied done", out);
    if (body == NULL)
        return;
    json_t *shard = json_object_get(body, "shard"), *ended = json_object_get(body, "done");
    json_int_t applied = json_integer_value(json_object_get(body, "applied"));
    uint32_t shards = n->replicas.end;
    if (shards == 0)
        pr_http_error(out, 503, "no_queue", "this node has no place in a cluster yet");
    else if (!json_is_integer(shard) || json_integer_value(shard) < 0 || json_integer_value(shard) >= shards)
        pr_http_error(out, 400, "bad_shard", "shard must be a number below %u", shards);
    else if (ended == NULL && !sched_replicas_has(&n->replicas, (uint32_t)json_integer_value(shard)))
        pr_http_error(out, 404, "no_replica", "this node has no replica of that shard: GET /api/v1/cluster names those that have");
    else if (ended != NULL && !id_ok(json_string_value(ended)))
        pr_http_error(out, 400, "bad_id", "done is the id of a backup");
    else if (ended != NULL)
        done(n, (uint32_t)json_integer_value(shard), json_string_value(ended), out);
    else
        make_audited(n, req, (uint32_t)json_integer_value(shard), applied < 0 ? 0 : (uint64_t)applied, out);
    json_decref(body);
}

/* ---- reading ---- */

static void read_piece(const char *dir, const char *file, uint64_t offset, struct pr_http_response *out)
{
    int at = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    int fd = at < 0 ? -1 : openat(at, file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    ssize_t got = fd < 0 ? -1 : pread(fd, pr_buf_reserve(&out->body, PIECE_BYTES), PIECE_BYTES, (off_t)offset);
    if (got >= 0) {
        out->body.len = (size_t)got;
        out->content_type = "application/octet-stream";
        (void)futimens(at, NULL); /* note the time of the last reading */
    } else {
        pr_buf_clear(&out->body);
        pr_http_error(out, errno == ENOENT ? 404 : 500, "no_backup", "the backup is gone, or cannot be read");
    }
    if (fd >= 0)
        (void)close(fd);
    if (at >= 0)
        (void)close(at);
}

void sched_api_backup_read(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    uint64_t shard, offset;
    struct pr_buf id = {0}, path = {0};
    const char *file = pr_http_query(req, "file");
    pr_buf_add(&id, pr_http_tail(req));
    if (!id_ok(pr_buf_cstr(&id)) || file == NULL || !pr_backup_name_ok(file) ||
        pr_parse_u64(pr_slice_str(pr_http_query(req, "shard")), WIRE_SHARDS_MAX - 1, &shard) != 0 ||
        pr_parse_u64(pr_slice_str(pr_http_query(req, "offset")), INT64_MAX, &offset) != 0) {
        pr_http_error(out, 400, "bad_query", "expected /api/v1/backup/ID?shard=N&file=NAME&offset=N");
    } else {
        dir_of(n, (uint32_t)shard, pr_buf_cstr(&id), &path);
        read_piece(pr_buf_cstr(&path), file, offset, out);
    }
    pr_buf_fini(&id);
    pr_buf_fini(&path);
}

/* ---- removal ---- */

static void expire_in(struct node *n, uint32_t shard, time_t before)
{
    struct stat st;
    struct pr_buf path = {0};
    dir_of(n, shard, NULL, &path);
    DIR *d = opendir(pr_buf_cstr(&path));
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;) {
        const char *id = e->d_name + sizeof RAFT_BACKUP_PREFIX - 1;
        if (strncmp(e->d_name, RAFT_BACKUP_PREFIX, sizeof RAFT_BACKUP_PREFIX - 1) != 0 || !id_ok(id) ||
            fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0 || st.st_mtime >= before)
            continue;
        pr_buf_clear(&path);
        dir_of(n, shard, id, &path);
        pr_warn(n->log, "backup_expired", PR_U("shard", shard), PR_S("id", id), PR_S("hint", "nobody has read it for ten minutes"));
        if (pr_kv_remove_directory(pr_buf_cstr(&path)) != 0)
            pr_warn(n->log, "backup_not_removed", PR_S("path", pr_buf_cstr(&path)));
    }
    if (d != NULL)
        (void)closedir(d);
    pr_buf_fini(&path);
}

void sched_node_expire_backups(struct node *n)
{
    pr_mono now = pr_clock_now().mono;
    if (pr_mono_since(now, n->backups_looked) < LOOK_MS)
        return;
    n->backups_looked = now;
    REPLICAS_EACH(i, &n->replicas)
        expire_in(n, i, time(NULL) - IDLE_S);
}
