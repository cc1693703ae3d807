/* Builds everything in DATA/queue.restoring and renames it to DATA/queue in the last step, so a node never starts with
 * half a backup. The identity is completely new (cluster, incarnation), so neither nodes nor frames of the old cluster
 * can be confused with the new one. The terms are far above the old ones (raft_seed.h). */
#include "scheduler/node/restore.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/file.h"
#include "scheduler/storage/raft/raft_seed.h"
#include "common/conf/load.h"
#include "common/sys/clock.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "scheduler/events/position.h"
#include "scheduler/member/identity.h"
#include "scheduler/member/join.h"
#include "scheduler/api/context.h"

enum { EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_REFUSED = 4, COPY_BYTES = 1 << 20, RESERVE_BYTES = 64 << 20 };

static int restore_fail(int code, const char *what, const char *why)
{
    (void)fprintf(stderr, "postrider: %s: %s\n", what, why);
    return code;
}

/* ---- files ---- */

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st;
    (void)kind;
    (void)at;
    return remove(path);
}

static int make_dir(const char *path)
{
    return mkdir(path, 0750) == 0 ? 0 : restore_fail(EXIT_FAILED, path, strerror(errno));
}

static int sync_dir(const char *path) { return pr_file_sync_dir(path) == 0 ? 0 : restore_fail(EXIT_FAILED, path, strerror(errno)); }

static bool copy_bytes(int in, int out, char *piece)
{
    for (;;) {
        ssize_t n = read(in, piece, COPY_BYTES);
        if (n <= 0)
            return n == 0;
        if (pr_file_write(out, pr_slice(piece, (size_t)n)) != 0)
            return false;
    }
}

static int copy_file(const char *from_dir, const char *to_dir, const char *name, char *piece)
{
    char *from = sched_path_in(from_dir, name), *to = sched_path_in(to_dir, name);
    int in = open(from, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), out = -1;
    if (in >= 0)
        out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    bool ok = out >= 0 && copy_bytes(in, out, piece) && fsync(out) == 0;
    int rc = ok ? 0 : restore_fail(EXIT_FAILED, in < 0 ? from : to, strerror(errno));
    if (in >= 0)
        (void)close(in);
    if (out >= 0)
        (void)close(out);
    pr_free(from);
    pr_free(to);
    return rc;
}

static int copy_dir(const char *from, const char *to)
{
    char *piece = pr_malloc(COPY_BYTES);
    DIR *d = opendir(from);
    int rc = d == NULL ? restore_fail(EXIT_FAILED, from, strerror(errno)) : make_dir(to);
    for (struct dirent *e; rc == 0 && (e = readdir(d)) != NULL;)
        if (e->d_name[0] != '.')
            rc = copy_file(from, to, e->d_name, piece);
    if (d != NULL)
        (void)closedir(d);
    pr_free(piece);
    return rc == 0 ? sync_dir(to) : rc;
}

static uint64_t size_of(const char *dir)
{
    uint64_t sum = 0;
    struct stat st;
    DIR *d = opendir(dir);
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode))
            sum += (uint64_t)st.st_size;
    if (d != NULL)
        (void)closedir(d);
    return sum;
}

/* ---- shards ---- */

static char *shard_dir(const char *dir, uint32_t shard)
{
    char name[16];
    (void)snprintf(name, sizeof name, "shard-%02u", shard);
    return sched_path_in(dir, name);
}

static uint32_t count_shards(const char *backup, uint64_t *ret_bytes)
{
    uint32_t n = 0;
    *ret_bytes = 0;
    for (bool more = true; more && n < WIRE_SHARDS_MAX;) {
        char *path = shard_dir(backup, n);
        more = access(path, R_OK | X_OK) == 0;
        if (more) {
            *ret_bytes += size_of(path);
            n++;
        }
        pr_free(path);
    }
    return n;
}

static int adopt_shard(const char *backup, const char *queue, uint32_t shard, uint64_t *ret_next_event)
{
    char *from = shard_dir(backup, shard), *to = shard_dir(queue, shard);
    char *copy = sched_path_in(to, "restored"), *db = sched_path_in(to, "db");
    struct pr_buf error = {0};
    int rc = make_dir(to);
    if (rc == 0)
        rc = copy_dir(from, copy);
    if (rc == 0 && pr_raft_seed_adopt(&(struct raft_seed){.db = db, .checkpoint = copy}, ret_next_event, &error) != 0)
        rc = restore_fail(EXIT_FAILED, from, pr_buf_cstr(&error));
    pr_buf_fini(&error);
    pr_free(from);
    pr_free(to);
    pr_free(copy);
    pr_free(db);
    return rc;
}

/* Shards are saved one after the other, so a reader may have passed events that the backup lacks. It would skip the new ones with these numbers. */
static int limit_positions(void *end, struct stage *state, struct cmd_batch *batch) { return sched_positions_limit(state, end, batch); }

static int restore_shard(const char *queue, uint32_t shard, struct event_position *end)
{
    char *to = shard_dir(queue, shard), *db = sched_path_in(to, "db"), *log = sched_path_in(to, "log");
    struct raft_seed_result result;
    struct pr_buf error = {0};
    const struct raft_seed s = {.db = db, .log = log, .node = 1, .now_ms = pr_clock_now().wall.ms, .amend = limit_positions, .data = end};
    int rc = pr_raft_seed_restore(&s, &result, &error) == 0 ? sync_dir(to) : restore_fail(EXIT_FAILED, to, pr_buf_cstr(&error));
    if (rc == 0)
        (void)fprintf(stderr, "shard %u of %u: %llu messages\n", shard + 1, end->n, (unsigned long long)result.messages);
    pr_buf_fini(&error);
    pr_free(to);
    pr_free(db);
    pr_free(log);
    return rc;
}

/* ---- the node ---- */

static int write_identity(const struct pr_config *c, const char *dir, uint32_t shards)
{
    bool clustered = c->cluster.n_listed > 0;
    struct identity me = {.incarnation = pr_random_seed() | 1, .cluster_id = pr_random_seed() | 1, .id = 1, .started = true};
    struct wire_member m = {.id = 1, .name = pr_slice_str(c->hostname), .voter = true, .founder = true};
    struct pr_buf error = {0};
    struct pr_arena arena = {0};
    if (clustered)
        m = sched_join_member(&c->cluster.nodes[c->cluster.self], 1, me.incarnation, &arena);
    m.incarnation = me.incarnation;
    const struct wire_cluster record = {
        .cluster_id = me.cluster_id, .revision = 1, .next_id = 2, .n_homes = shards, .members = &m, .n = 1};
    pr_wire_cluster_encode(&record, &me.founding);
    me.name = pr_strndup(m.name.ptr, m.name.len);
    int rc = sched_identity_save(dir, &me, &error) == 0 ? 0 : restore_fail(EXIT_FAILED, dir, pr_buf_cstr(&error));
    if (rc == 0)
        (void)fprintf(stderr, "%s is the only member of the new cluster %016llx\n", me.name, (unsigned long long)me.cluster_id);
    pr_buf_fini(&error);
    sched_identity_fini(&me);
    pr_arena_fini(&arena);
    return rc;
}

static int check_room(const char *dir, uint64_t bytes)
{
    struct statvfs v;
    if (statvfs(dir, &v) != 0)
        return restore_fail(EXIT_FAILED, dir, strerror(errno));
    if ((uint64_t)v.f_bavail * v.f_frsize >= bytes + RESERVE_BYTES)
        return 0;
    return restore_fail(EXIT_FAILED, dir, "not enough free space for this backup");
}

static int check_empty(const char *queue)
{
    bool empty = pr_file_dir_empty(queue, false) != ENOTEMPTY;
    return empty ? 0 : restore_fail(EXIT_REFUSED, queue, "there is a queue already: move it away, or choose another data_dir");
}

static int restore(const struct pr_config *c, const char *backup)
{
    uint64_t bytes;
    uint32_t shards = count_shards(backup, &bytes);
    char *queue = sched_path_in(c->data_dir, "queue"), *temp = sched_path_in(c->data_dir, "queue.restoring");
    int rc = shards == 0 ? restore_fail(EXIT_FAILED, backup, "there is no backup here") : check_empty(queue);
    if (rc == 0)
        rc = check_room(c->data_dir, bytes);
    if (rc == 0) {
        (void)nftw(temp, remove_one, 16, FTW_DEPTH | FTW_PHYS); /* left by an interrupted restore */
        rc = make_dir(temp);
    }
    struct event_position end = {.n = shards};
    for (uint32_t i = 0; rc == 0 && i < shards; i++)
        rc = adopt_shard(backup, temp, i, &end.next[i]);
    for (uint32_t i = 0; rc == 0 && i < shards; i++)
        rc = restore_shard(temp, i, &end);
    if (rc == 0)
        rc = write_identity(c, temp, shards);
    if (rc == 0 && rename(temp, queue) != 0)
        rc = restore_fail(EXIT_FAILED, queue, strerror(errno));
    if (rc == 0)
        rc = sync_dir(c->data_dir);
    pr_free(queue);
    pr_free(temp);
    return rc;
}

int sched_verify_run(const char *path)
{
    struct pr_buf why = {0};
    int rc = pr_kv_rocks_verify(path, NULL, &why);
    if (rc != 0)
        (void)fprintf(stderr, "postrider: %s %s: %s\n", path, rc == PR_ECORRUPT ? "is damaged" : "cannot be read", pr_buf_cstr(&why));
    pr_buf_fini(&why);
    return rc == 0 ? 0 : EXIT_FAILED;
}

int sched_restore_run(int argc, char **argv)
{
    struct pr_config *config = NULL;
    struct pr_conf_errors *errors = NULL;
    struct pr_buf text = {0};
    if (argc != 3)
        return restore_fail(EXIT_USAGE, "restore", "this is called by `postrider restore`");
    int rc = pr_config_load(argv[1][0] == '\0' ? NULL : argv[1], &config, &errors) == 0 ? 0 : EXIT_FAILED;
    if (rc != 0) {
        pr_conf_errors_render(errors, &text);
        (void)fputs(pr_buf_cstr(&text), stderr);
    } else if (config->cluster.n_listed > 0 && config->cluster.self == SIZE_MAX) {
        rc = restore_fail(EXIT_FAILED, "cluster.nodes", "this machine is none of them: name it in cluster.node");
    } else {
        rc = restore(config, argv[2]);
    }
    pr_conf_errors_free(errors);
    pr_buf_fini(&text);
    pr_config_unref(config);
    return rc;
}
