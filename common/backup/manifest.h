/* manifest.h - the list of the files of a backup, by shard, with their SHA-256.
 *
 *   postrider-backup 1
 *   cluster 0123456789abcdef
 *   taken 1797520140               seconds since 1970
 *   shard 0 8721                   its number, the log entry whose state it is (or a later one)
 *   file 4096 SHA256 000012.sst    of the shard above
 *   missing 7                      a shard that could not be reached
 *   end SHA256                     of all lines above
 *
 * Version 2 is for a cluster whose shards have places: numbers may be left out, and earlier programs would take all
 * shards for homes. Version 3 is for a single machine whose data 0.3.0 cannot open. It has a line "level N"; a cluster
 * has that in its record.
 *
 * The manifest is written last: without one there is no backup. Thread: any. */
#ifndef PR_BACKUP_MANIFEST_H
#define PR_BACKUP_MANIFEST_H

#include <openssl/evp.h>

#include "common/base/bits.h"
#include "common/base/buf.h"

enum { BACKUP_HASH_LEN = 64, BACKUP_NAME_MAX = 64, BACKUP_SHARDS_MAX = PR_BITS_MAX };

struct backup_file {
    uint32_t shard;
    uint64_t size;
    char hash[BACKUP_HASH_LEN + 1]; /* in hexadecimal */
    char name[BACKUP_NAME_MAX + 1];
};
struct backup {
    char cluster[17];
    uint64_t taken_s, bytes;
    uint32_t level; /* 0: not stated */
    bool placed;
    struct pr_bits saved, missing;
    uint32_t shards, last; /* how many are saved, and the number of the last one */
    uint64_t applied[BACKUP_SHARDS_MAX];
    struct backup_file *files;
    size_t n, cap;
};
void pr_backup_fini(struct backup *b);
void pr_backup_add_shard(struct backup *b, uint32_t shard, uint64_t applied);
void pr_backup_add(struct backup *b, const struct backup_file *f);

/* DIR/shard-NN, and a file in it when name is not NULL. */
void pr_backup_path(const char *dir, uint32_t shard, const char *name, struct pr_buf *out);
/* True for a plain file name without folders, like those of the store. */
bool pr_backup_name_ok(const char *name);

/* Computes a SHA-256 from pieces. */
EVP_MD_CTX *pr_backup_hash_new(void);
void pr_backup_hash_end(EVP_MD_CTX *h, char ret_hex[BACKUP_HASH_LEN + 1]); /* also frees it */

void pr_backup_format(const struct backup *b, struct pr_buf *out);
/* PR_EPARSE: it is no manifest; PR_EVERSION; PR_ECORRUPT. After an error *ret is empty. */
PR_MUST_USE int pr_backup_parse(struct pr_slice text, struct backup *ret);
/* Such an error as the rest of a sentence. */
const char *pr_backup_fault(int rc);

/* The name of a backup among others is a time, like 20261217T031700Z. So names sort by age. */
enum { BACKUP_STAMP_LEN = 16 };
void pr_backup_stamp(uint64_t at_s, char out[BACKUP_STAMP_LEN + 1]);
/* 0: it is no such name. */
uint64_t pr_backup_stamp_time(struct pr_slice name);

#endif
