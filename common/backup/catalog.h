/* catalog.h - the backups in a storage:
 *
 *   owner                              the id of the one cluster that may write here
 *   lineage                            all owners so far (lineage.h)
 *   newest                             the name of the last complete backup, so that its loss is noticed
 *   master-keys/ID                     every master key that it has had
 *   backups/NAME                       a manifest; NAME is a time (manifest.h)
 *   data/NAME/begun                    the name is taken; it has the master keys of that time (struct wire_backup)
 *   data/NAME/shard-NN/FILE/OFFSET     the files, in pieces
 *   retired/NAME/ID                    deleted objects whose versions are still to be purged (retired.h)
 *
 * A manifest is written after its pieces and deleted before them.
 *
 * Owns: nothing. Thread and errors: as in storage.h. */
#ifndef PR_BACKUP_CATALOG_H
#define PR_BACKUP_CATALOG_H

#include "common/backup/manifest.h"
#include "common/backup/storage.h"
#include "common/customers/master/master_key.h"

/* `postrider backup upload` tells the scheduler in such lines: shards that are done, all shards, bytes. */
#define BACKUP_PROGRESS "progress "
#define BACKUP_MANIFESTS "backups/"
#define BACKUP_DATA "data/"
#define BACKUP_LOST_FILE "lost-mail.jsonl"  /* in the queue directory that a restore makes */
#define BACKUP_UNDO_FILE "not-undone.jsonl" /* beside it: the same for the last `backup undo` */
#define BACKUP_SCRATCH "%s/backup.tmp"      /* in data_dir */

enum { BACKUP_PIECE_BYTES = 4 << 20 };

/* The names of the complete backups, oldest first. As pr_storage_list. */
PR_MUST_USE int pr_catalog_list(struct pr_storage *s, struct storage_names *ret, struct pr_buf *reterr);
/* Reads the manifest of that backup; if the name is empty, of the newest, whose name it sets. PR_ENOTFOUND. */
PR_MUST_USE int pr_catalog_read(struct pr_storage *s, char name[BACKUP_STAMP_LEN + 1], struct backup *ret,
                                struct pr_buf *reterr);
/* The same for what an operator has typed; NULL: the newest. */
PR_MUST_USE int pr_catalog_pick(struct pr_storage *s, const char *wanted, char ret_name[BACKUP_STAMP_LEN + 1],
                                struct backup *ret, struct pr_buf *reterr);
/* The newest that began up to that time. PR_ENOTFOUND. */
PR_MUST_USE int pr_catalog_find(struct pr_storage *s, uint64_t until_s, char ret[BACKUP_STAMP_LEN + 1],
                                struct pr_buf *reterr);
/* PR_ENOTFOUND: a later backup than that one has vanished. */
PR_MUST_USE int pr_catalog_check_newest(struct pr_storage *s, const char *name, struct pr_buf *reterr);
/* What pr_catalog_begin was given; empty in a backup of 0.4.0. */
PR_MUST_USE int pr_catalog_read_record(struct pr_storage *s, const char *name, struct pr_buf *ret,
                                       struct pr_buf *reterr);
bool pr_catalog_has_pieces(const struct storage_names *objects, const char *name, const struct backup *b);
/* Checks that all pieces exist, without reading them. PR_ENOTFOUND: one is missing. */
PR_MUST_USE int pr_catalog_check_pieces(struct pr_storage *s, const char *name, const struct backup *b,
                                        struct pr_buf *reterr);
/* Writes the shard's files into a new directory, and checks their hashes. */
PR_MUST_USE int pr_catalog_fetch(struct pr_storage *s, const char *name, const struct backup *b, uint32_t shard,
                                 const char *dir, struct pr_buf *reterr);

/* Takes the first name from that time on that no other upload has. */
PR_MUST_USE int pr_catalog_begin(struct pr_storage *s, uint64_t from_s, struct pr_slice record,
                                 char ret_name[BACKUP_STAMP_LEN + 1], struct pr_buf *reterr);
/* Writes it, reads it back and compares. */
PR_MUST_USE int pr_catalog_put_piece(struct pr_storage *s, const char *name, const struct backup_file *f,
                                     uint64_t offset, struct pr_slice bytes, struct pr_buf *reterr);
/* From another backup. */
PR_MUST_USE int pr_catalog_copy_file(struct pr_storage *s, const char *from, const char *name,
                                     const struct backup_file *f, struct pr_buf *reterr);
/* Writes the manifest, if the storage still belongs to the backup's cluster and has all its files. */
PR_MUST_USE int pr_catalog_complete(struct pr_storage *s, const char *name, const struct backup *b,
                                    struct pr_buf *reterr);
/* Deletes what a failed upload has written. */
PR_MUST_USE int pr_catalog_discard(struct pr_storage *s, const char *name, struct pr_buf *reterr);
/* ret_previous: the name that was noted before, or empty. */
PR_MUST_USE int pr_catalog_set_newest(struct pr_storage *s, const char *name, char ret_previous[BACKUP_STAMP_LEN + 1],
                                      struct pr_buf *reterr);

PR_MUST_USE int pr_catalog_read_owner(struct pr_storage *s, uint64_t *ret, struct pr_buf *reterr);
/* PR_ECONFLICT: it belongs to another cluster; PR_ENOTFOUND: to none. */
PR_MUST_USE int pr_catalog_check_owner(struct pr_storage *s, uint64_t cluster_id, struct pr_buf *reterr);
/* source: as for pr_lineage_add. */
PR_MUST_USE int pr_catalog_set_owner(struct pr_storage *s, uint64_t cluster_id, uint64_t source, struct pr_buf *reterr);

PR_MUST_USE int pr_catalog_put_key(struct pr_storage *s, const struct master_key *key, struct pr_buf *reterr);
/* Adds them to those in *ret, oldest last. PR_ECORRUPT: one is damaged, and *ret has the others. */
PR_MUST_USE int pr_catalog_read_keys(struct pr_storage *s, struct master_list *ret, struct pr_buf *reterr);

#endif
