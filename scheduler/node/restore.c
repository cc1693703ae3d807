/* Builds everything in DATA/queue.restoring and renames it to DATA/queue in the last step, so a node never starts with
 * half a backup. The identity is completely new (cluster, incarnation), so neither nodes nor frames of the old cluster
 * can be confused with the new one. The terms are far above the old ones (raft_seed.h).
 *
 * Nodes that restore together do not talk. Each derives the same record from the backup, the list of nodes and a name that the operator
 * has chosen, and restores the shards that it gives to this node. */
#include "scheduler/node/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/sys/file.h"
#include "scheduler/storage/queue/campaigns/reader_rows.h"
#include "scheduler/storage/raft/raft_seed.h"
#include "common/conf/load.h"
#include "common/sys/clock.h"
#include "scheduler/storage/queue/event_jump.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "common/wire/version.h"
#include "scheduler/events/position.h"
#include "scheduler/journal/restore.h"
#include "scheduler/member/identity.h"
#include "scheduler/member/join.h"
#include "scheduler/member/level.h"
#include "scheduler/member/restored.h"
#include "scheduler/api/context.h"
#include "scheduler/node/joining.h"
#include "scheduler/node/restore_machine.h"
#include "scheduler/backup/restore_secrets.h"
#include "scheduler/node/restore_source.h"
#include "scheduler/shard/limits/budget_rows.h"
#include "scheduler/shard/stale/stamp.h"

enum { EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_REFUSED = 4, RESERVE_BYTES = 64 << 20 };

static int restore_fail(int code, const char *what, const char *why)
{
    (void)fprintf(stderr, "postrider: %s: %s\n", what, why);
    return code;
}

/* ---- files ---- */

static int make_dir(const char *path)
{
    return mkdir(path, 0750) == 0 ? 0 : restore_fail(EXIT_FAILED, path, strerror(errno));
}

static int sync_dir(const char *path) { return pr_file_sync_dir(path) == 0 ? 0 : restore_fail(EXIT_FAILED, path, strerror(errno)); }

/* ---- shards ---- */

static char *shard_dir(const char *dir, uint32_t shard)
{
    char name[24];
    (void)snprintf(name, sizeof name, "shard-%02u", shard);
    return sched_path_in(dir, name);
}

struct restoring {
    const struct pr_config *config;
    struct restore_source from;
    const char *together; /* NULL: this node restores all */
    const char *take_over, *until;
    const char *scratch; /* not NULL: a rehearsal, with this as data_dir */
    struct restore_machine machine;
    bool joins; /* the machine gets the files of one that has joined */
    uint32_t old_level;
    struct journal_restore *journal; /* NULL: the backup is a directory */
    int lost_fd;
    uint32_t shard; /* that is being restored */
    char *temp;
    struct pr_buf why;
    struct pr_arena arena;
    struct pr_buf old_record, missing_keys;
    struct wire_cluster record;
    const struct wire_member *self;
    struct event_position end;
};

/* Prints r->why after an error. */
static int checked(struct restoring *r, int rc)
{
    if (rc != 0)
        (void)fprintf(stderr, "postrider: %s\n", pr_buf_cstr(&r->why));
    pr_buf_clear(&r->why);
    return rc == 0 ? 0 : EXIT_FAILED;
}

/* Other members get shard 0 from the first. */
static bool is_mine(const struct restoring *r, uint32_t shard)
{
    return shard == 0 ? r->self->founder : sched_cluster_replica_of(&r->record, shard, r->self->id) != 0;
}

/* A shard that the backup lacks begins empty: it was added while the backup was made, or was saved as missing. */
static int adopt_shard(struct restoring *r, uint32_t shard)
{
    char *to = shard_dir(r->temp, shard);
    char *copy = sched_path_in(to, "restored"), *db = sched_path_in(to, "db");
    const struct raft_seed seed = {.db = db, .checkpoint = r->from.replicas ? NULL : copy};
    struct pr_buf error = {0};
    int rc = make_dir(to);
    r->end.next[shard] = 1;
    if (rc == 0 && r->from.saved[shard])
        rc = checked(r, r->from.replicas ? sched_restore_source_replica(&r->from, shard, to, &r->why)
                                         : sched_restore_source_copy(&r->from, shard, copy, &r->why));
    if (rc == 0 && r->from.saved[shard] && pr_raft_seed_adopt(&seed, &r->end.next[shard], shard == 0 ? &r->old_record : NULL, &error) != 0)
        rc = restore_fail(EXIT_FAILED, r->from.title, pr_buf_cstr(&error));
    pr_buf_fini(&error);
    pr_free(to);
    pr_free(copy);
    pr_free(db);
    return rc;
}

/* Shards are saved one after the other, so a reader may have passed events that the backup lacks. It would skip the new ones with these numbers. */
static int limit_positions(void *data, struct stage *state, struct cmd_batch *batch)
{
    struct restoring *r = data;
    sched_restore_missing_keys(r->config, state, &r->missing_keys); /* only shard 0 has secrets */
    PR_TRY(sched_journal_pause(state, r->shard, r->from.place != NULL, batch));
    if (r->shard == 0)
        PR_TRY(sched_by_volume_day_restore(state, pr_clock_now().wall, batch));
    if (r->journal == NULL || !r->from.saved[r->shard] || !sched_journal_restore_is_whole(r->journal)) {
        const struct cmd lost = pr_readers_lost(pr_clock_now().wall, &r->arena);
        PR_TRY(pr_cmd_batch_add(batch, &lost));
    }
    PR_TRY(pr_events_jump(state, pr_clock_now().wall.ms, batch));
    return sched_positions_limit(state, &r->end, batch);
}

static int restore_shard(struct restoring *r, uint32_t shard)
{
    char *to = shard_dir(r->temp, shard), *db = sched_path_in(to, "db"), *log = sched_path_in(to, "log");
    struct raft_seed_result result;
    r->shard = shard;
    struct pr_buf error = {0};
    const struct raft_seed s = {
        .db = db, .log = log, .node = r->self->id, .now_ms = pr_clock_now().wall.ms, .amend = limit_positions, .data = r};
    int rc = pr_raft_seed_restore(&s, &result, &error) == 0 ? sync_dir(to) : restore_fail(EXIT_FAILED, to, pr_buf_cstr(&error));
    if (rc == 0)
        (void)fprintf(stderr, "shard %u of %u: %llu messages%s\n", shard + 1, r->end.n, (unsigned long long)result.messages,
                      r->from.saved[shard] ? "" : " (it is not in the backup)");
    pr_buf_fini(&error);
    pr_free(to);
    pr_free(db);
    pr_free(log);
    return rc;
}

/* ---- the journal ---- */

/* The list goes into the new queue's folder, which gets its owner and is there whole or not at all. */
static int open_journal(struct restoring *r)
{
    struct journal_source source = {.storage = r->from.storage, .began_ms = r->from.manifest.taken_s * 1000,
                                    .n_shards = r->end.n, .undo_ms = r->from.until_ms,
                                    .journalled = r->from.record.since_ms};
    if (source.storage == NULL)
        return 0;
    char *path = sched_path_in(r->temp, BACKUP_LOST_FILE);
    source.lost_fd = r->lost_fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    (void)!pr_parse_hex64(pr_slice_str(r->from.manifest.cluster), &source.cluster_id);
    int rc = r->lost_fd < 0 ? restore_fail(EXIT_FAILED, path, strerror(errno))
                            : checked(r, sched_journal_restore_open(&source, &r->journal, &r->why));
    pr_free(path);
    return rc;
}

static int replay_shard(struct restoring *r, uint32_t shard)
{
    if (r->journal == NULL)
        return 0;
    char *dir = shard_dir(r->temp, shard), *db = sched_path_in(dir, "db");
    int rc = sched_journal_restore_shard(r->journal, shard, r->from.saved[shard] ? db : NULL, is_mine(r, shard), &r->why);
    pr_free(dir);
    pr_free(db);
    return checked(r, rc);
}

static int close_journal(struct restoring *r)
{
    if (r->journal == NULL)
        return 0;
    if (r->self->founder)
        PR_TRY(checked(r, sched_journal_restore_added(r->journal, r->end.n, &r->why)));
    return fsync(r->lost_fd) == 0 ? 0 : restore_fail(EXIT_FAILED, BACKUP_LOST_FILE, strerror(errno));
}

/* False: something is missing. */
static bool report(struct restoring *r, const char *queue)
{
    struct pr_buf text = {0};
    bool whole = r->journal == NULL || sched_journal_restore_report(r->journal, &text);
    if (r->journal != NULL && r->scratch == NULL)
        pr_buf_printf(&text, "The lost mail is listed in %s/" BACKUP_LOST_FILE "\n", queue);
    if (r->scratch == NULL)
        pr_buf_str(&text, "Delivery, webhooks and event consumers are paused until you run: postrider dest resume '*'\n");
    (void)fprintf(stderr, "%s%s", pr_buf_cstr(&text), pr_buf_cstr(&r->missing_keys));
    pr_buf_fini(&text);
    return whole && r->missing_keys.len == 0 && !r->from.lacks_record;
}

/* ---- the node ---- */

/* The file says how this node belongs to a cluster. */
static bool is_configured(const struct pr_config *c) { return c->cluster.n_listed > 0 || c->cluster.n_seeds > 0; }

static int read_old_record(struct restoring *r, struct wire_cluster *ret)
{
    *ret = (struct wire_cluster){0};
    if (r->old_record.len > 0 && pr_wire_cluster_decode(pr_buf_slice(&r->old_record), &r->arena, ret) != 0)
        return restore_fail(EXIT_FAILED, r->from.title, "the record of its cluster cannot be read");
    r->old_level = PR_MAX(ret->feature_level, r->from.manifest.level);
    if (r->old_level > WIRE_FEATURE_LEVEL)
        return restore_fail(EXIT_FAILED, r->from.title, "it was written by a later version");
    while (r->old_record.len == 0 && ret->n_homes < WIRE_HOMES_MAX && r->from.saved[ret->n_homes])
        ret->n_homes++;
    if (r->together != NULL && ret->n_places == 0)
        return restore_fail(EXIT_USAGE, r->from.title, "each node of its cluster had all shards: restore it on one node, without --together");
    if (r->scratch != NULL)
        return 0;
    /* Only a cluster can run shards that were added. */
    r->joins = !is_configured(r->config) && (r->config->cluster.on || r->machine.address != NULL || ret->n_places > ret->n_homes);
    if (r->config->cluster.on || r->joins)
        return 0;
    *ret = (struct wire_cluster){.n_homes = ret->n_homes};
    return 0;
}

/* Nodes that were given different backups or lists get different ids, so they refuse each other. */
static uint64_t shared_id(const struct restoring *r)
{
    uint64_t id = pr_hash(pr_slice_str(r->together), pr_hash(pr_buf_slice(&r->old_record), 0));
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        id = pr_hash_u64(id + r->from.bytes[i]);
    for (size_t i = 0; i < r->config->cluster.n_listed; i++)
        id = pr_hash(pr_slice_str(r->config->cluster.listed[i].name), id);
    return id | 1;
}

static int plan(struct restoring *r)
{
    const struct pr_config *c = r->config;
    struct wire_cluster old;
    struct restore_wish w = {.old = &old, .cluster_id = r->together == NULL ? pr_random_seed() | 1 : shared_id(r), .bytes = r->from.bytes};
    int rc = read_old_record(r, &old);
    if (rc == 0 && r->joins)
        rc = checked(r, sched_restore_machine_plan(&r->machine, c, &r->arena, &r->why));
    if (rc != 0)
        return rc;
    w.n = r->together == NULL ? 1 : c->cluster.n_listed;
    r->self = w.members = pr_arena_alloc(&r->arena, w.n * sizeof *w.members);
    w.members[0] = (struct wire_member){.id = 1, .name = pr_slice_str(c->hostname), .incarnation = pr_random_seed() | 1};
    for (size_t i = 0; r->scratch == NULL && is_configured(c) && i < w.n; i++) {
        struct pr_conf_node node = c->cluster.nodes[r->together == NULL ? c->cluster.self : i];
        if (node.unlisted && c->cluster.keys == NULL) /* those that come by the seeds need its key in the first roster */
            PR_TRY(checked(r, sched_machine_key(c->cluster.dir, PR_ROLE_SCHEDULER, node.name, &r->arena, &node.key, &r->why)));
        w.members[i] = sched_join_member(&node, i + 1, pr_hash(pr_slice_str(node.name), w.cluster_id) | 1, &r->arena);
        r->self = i == c->cluster.self ? &w.members[i] : r->self;
    }
    if (r->joins) {
        w.members[0] = sched_join_member(&r->machine.self, 1, w.members[0].incarnation, &r->arena);
        w.members[0].zone = pr_slice_str(r->machine.zone);
        w.keys = r->machine.keys;
        w.n_keys = RESTORE_OWN_KEYS;
    }
    w.level = sched_level_allowed(c, r->old_level);
    r->record = sched_restored_record(&w, &r->arena);
    r->end.n = pr_wire_shards_end(&r->record);
    return 0;
}

static int write_identity(const struct restoring *r)
{
    struct identity me = {.incarnation = r->self->incarnation,
                          .cluster_id = r->record.cluster_id,
                          .id = r->self->id,
                          .level = r->record.feature_level,
                          .added = !r->self->founder,
                          .started = r->self->founder,
                          .name = pr_strndup(r->self->name.ptr, r->self->name.len)};
    struct pr_buf error = {0};
    pr_wire_cluster_encode(&r->record, &me.founding);
    int rc = sched_identity_save(r->temp, &me, &error) == 0 ? 0 : restore_fail(EXIT_FAILED, r->temp, pr_buf_cstr(&error));
    if (rc == 0)
        (void)fprintf(stderr, "%s is %s member of the new cluster %016llx%s%s\n", me.name, r->record.n == 1 ? "the only" : "a",
                      (unsigned long long)me.cluster_id, r->joins ? ", at " : "", r->joins ? r->machine.self.address : "");
    pr_buf_fini(&error);
    sched_identity_fini(&me);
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
    return empty ? 0 : restore_fail(EXIT_REFUSED, queue, "there is a queue already: move it away, or choose another data_dir. "
                                                         "To keep its mail, start it and use `postrider backup repair` or `backup undo`");
}

/* Shard 0 is there already, because it has the record. */
static int restore_own_shards(struct restoring *r)
{
    uint64_t bytes = 0;
    for (uint32_t i = 1; i < r->end.n; i++)
        bytes += is_mine(r, i) ? r->from.bytes[i] : 0;
    int rc = check_room(r->config->data_dir, bytes);
    char *first = shard_dir(r->temp, 0);
    if (rc == 0)
        rc = replay_shard(r, 0);
    if (rc == 0 && !is_mine(r, 0) && pr_file_remove_tree(first) != 0)
        rc = restore_fail(EXIT_FAILED, first, "it cannot be removed");
    pr_free(first);
    for (uint32_t i = 1; rc == 0 && i < r->end.n; i++)
        rc = is_mine(r, i) ? adopt_shard(r, i) : 0;
    for (uint32_t i = 1; rc == 0 && i < r->end.n; i++)
        rc = is_mine(r, i) ? replay_shard(r, i) : 0;
    for (uint32_t i = 0; rc == 0 && i < r->end.n; i++)
        rc = is_mine(r, i) ? restore_shard(r, i) : 0;
    return rc;
}

/* One at a time, so that it needs little room. */
static int rehearse_shards(struct restoring *r)
{
    for (uint32_t i = 0; i < r->end.n; i++) {
        if (!is_mine(r, i))
            continue;
        PR_TRY(i == 0 ? 0 : adopt_shard(r, i));
        PR_TRY(replay_shard(r, i));
        PR_TRY(restore_shard(r, i));
        char *dir = shard_dir(r->temp, i);
        (void)pr_file_remove_tree(dir);
        pr_free(dir);
    }
    return close_journal(r);
}

static bool takes_storage(const struct restoring *r)
{
    return r->from.storage != NULL && r->from.place == NULL && r->scratch == NULL;
}

/* From then on the old cluster, if a part of it still runs, makes no backups there. */
static void take_storage(struct restoring *r)
{
    uint64_t source = 0;
    (void)!pr_parse_hex64(pr_slice_str(r->from.manifest.cluster), &source);
    if (!takes_storage(r) || pr_catalog_set_owner(r->from.storage, r->record.cluster_id, source, &r->why) == 0)
        return;
    (void)fprintf(stderr, "postrider: warning: %s. Backups of the new cluster begin after `postrider backup now --claim`\n",
                  pr_buf_cstr(&r->why));
    pr_buf_clear(&r->why);
}

static int build_queue(struct restoring *r)
{
    const struct pr_config *c = r->config;
    (void)pr_file_remove_tree(r->temp); /* left by an interrupted restore */
    PR_TRY(checked(r, sched_restore_source_open(&r->from, c, &r->why)));
    PR_TRY(r->scratch != NULL ? 0 : check_room(c->data_dir, r->from.bytes[0]));
    if (r->from.storage != NULL)
        PR_TRY(checked(r, sched_restore_master_keys(c, r->from.storage, r->from.record.master_keys, &r->why)));
    PR_TRY(make_dir(r->temp));
    PR_TRY(adopt_shard(r, 0));
    PR_TRY(plan(r));
    if (takes_storage(r) && r->take_over == NULL) {
        int rc = sched_restore_source_check_unused(&r->from, r->record.cluster_id, &r->why);
        if (checked(r, rc) != 0)
            return rc == PR_ECONFLICT ? EXIT_REFUSED : EXIT_FAILED;
    }
    PR_TRY(open_journal(r));
    if (r->scratch != NULL)
        return rehearse_shards(r);
    PR_TRY(restore_own_shards(r));
    PR_TRY(close_journal(r));
    PR_TRY(write_identity(r));
    const int err = sched_stamp_queue(c, r->temp); /* it has its pause already */
    if (err != 0)
        return restore_fail(EXIT_FAILED, r->temp, strerror(err));
    return r->joins ? checked(r, sched_restore_machine_save(&r->machine, c, &r->record, &r->why)) : 0;
}

static int restore(struct restoring *r)
{
    char *queue = sched_path_in(r->config->data_dir, "queue");
    r->temp = sched_path_in(r->config->data_dir, "queue.restoring");
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++)
        r->end.next[i] = UINT64_MAX;
    int rc = check_empty(queue);
    if (rc == 0)
        rc = build_queue(r);
    if (rc == 0 && rename(r->temp, queue) != 0)
        rc = restore_fail(EXIT_FAILED, queue, strerror(errno));
    if (rc == 0)
        rc = sync_dir(r->config->data_dir);
    else
        (void)pr_file_remove_tree(r->temp);
    if (rc == 0) {
        take_storage(r);
        if (!report(r, queue) && r->scratch != NULL)
            rc = restore_fail(EXIT_FAILED, r->from.title, "a restore would be incomplete: make a new backup");
    }
    sched_journal_restore_free(r->journal);
    if (r->lost_fd >= 0)
        (void)close(r->lost_fd);
    sched_restore_source_fini(&r->from);
    pr_buf_fini(&r->missing_keys);
    pr_buf_fini(&r->why);
    pr_arena_fini(&r->arena);
    pr_buf_fini(&r->old_record);
    pr_free(queue);
    pr_free(r->temp);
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

static bool read_arguments(int argc, char **argv, const char **ret_file, struct restoring *r)
{
    static const char *const names[] = {"config", "dir", "storage", "backup", "damaged", "together", "address", "zone",
                                        "scratch", "until", "take-over"};
    const char **values[] = {ret_file,         &r->from.dir, &r->from.place,      &r->from.wanted,
                             &r->from.damaged, &r->together, &r->machine.address, &r->machine.zone,
                             &r->scratch,      &r->until,    &r->take_over};
    for (int i = 1; i < argc; i++) {
        struct pr_slice value, name = pr_slice_cut(pr_slice_str(argv[i]), '=', &value);
        size_t at = pr_name_index(name, names, PR_ARRAY_LEN(names));
        if (at == PR_ARRAY_LEN(names) || value.ptr == NULL)
            return false;
        *values[at] = value.ptr;
    }
    r->together = r->scratch == NULL ? r->together : NULL;
    return r->until == NULL || pr_parse_u64(pr_slice_str(r->until), UINT64_MAX, &r->from.until_ms) == 0;
}

static int check_node(const struct restoring *r)
{
    const struct pr_config *c = r->config;
    if (is_configured(c) && c->cluster.self == SIZE_MAX)
        return restore_fail(EXIT_FAILED, "cluster.nodes", "this machine is not among them: name it in cluster.node");
    if (r->together != NULL && c->cluster.self >= c->cluster.n_listed)
        return restore_fail(EXIT_FAILED, "cluster.nodes", "with --together it must list all nodes that restore, and this one is not among them");
    if (is_configured(c) && (r->machine.address != NULL || r->machine.zone != NULL))
        return restore_fail(EXIT_USAGE, "--address, --zone", "the section `cluster` of the configuration says that already");
    if (r->machine.zone != NULL && r->machine.address == NULL)
        return restore_fail(EXIT_USAGE, "--zone", "it needs --address");
    return 0;
}

int sched_restore_run(int argc, char **argv)
{
    struct pr_config *config = NULL;
    struct pr_conf_errors *errors = NULL;
    struct pr_buf text = {0};
    struct restoring r = {.lost_fd = -1};
    const char *file = NULL;
    if (!read_arguments(argc, argv, &file, &r))
        return restore_fail(EXIT_USAGE, "restore", "this is called by `postrider restore`");
    unsigned readers = r.scratch != NULL ? PR_CONF_BY_COMMAND | PR_CONF_AT_START : PR_CONF_BY_ALL | PR_CONF_WITH_KEYS;
    int rc = pr_config_load_by(readers, file, &config, &errors) == 0 ? 0 : EXIT_FAILED;
    r.config = config;
    if (rc != 0) {
        pr_conf_errors_render(errors, &text);
        (void)fputs(pr_buf_cstr(&text), stderr);
    }
    if (rc == 0 && r.scratch != NULL)
        config->data_dir = pr_arena_cstr(&r.arena, pr_slice_str(r.scratch));
    else if (rc == 0)
        rc = check_node(&r);
    if (rc == 0)
        rc = restore(&r);
    pr_conf_errors_free(errors);
    pr_buf_fini(&text);
    pr_config_unref(config);
    return rc;
}
