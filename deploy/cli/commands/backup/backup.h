/* backup.h - a backup of the queue as a directory: one folder of files per shard, and a manifest with their SHA-256.
 *
 *   postrider-backup 1
 *   cluster 0123456789abcdef
 *   taken 1797520140               seconds since 1970
 *   shard 0 8721                   its number, the log entry whose state it is (or a later one)
 *   file 4096 SHA256 000012.sst    of the shard above
 *   missing 7                      a shard that could not be reached
 *   end SHA256                     of all lines above
 *
 * Version 2 is for a cluster whose shards have places: numbers may be left out, and earlier programs would take all shards for homes.
 * The manifest is written last: a directory without one is not a backup. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_BACKUP_BACKUP_H
#define PR_DEPLOY_CLI_COMMANDS_BACKUP_BACKUP_H

#include <openssl/evp.h>

#include "common/base/bits.h"
#include "deploy/cli/base/cli.h"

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
    bool placed;
    struct pr_bits saved, missing;
    uint32_t shards, last; /* how many are saved, and the number of the last one */
    uint64_t applied[BACKUP_SHARDS_MAX];
    struct backup_file *files;
    size_t n, cap;
};
void cli_backup_fini(struct backup *b);
void cli_backup_add_shard(struct backup *b, uint32_t shard, uint64_t applied);
void cli_backup_add(struct backup *b, const struct backup_file *f);

/* DIR/shard-NN, and a file in it when name is not NULL. */
void cli_backup_path(const char *dir, uint32_t shard, const char *name, struct pr_buf *out);
/* True for a plain file name without folders, like those of the store. */
bool cli_backup_name_ok(const char *name);

/* Computes a SHA-256 from pieces. */
EVP_MD_CTX *cli_backup_hash_new(void);
void cli_backup_hash_end(EVP_MD_CTX *h, char ret_hex[BACKUP_HASH_LEN + 1]); /* also frees it */

/* These return CLI_OK, or an exit code after printing why. */
int cli_backup_write(const char *dir, const struct backup *b);
int cli_backup_read(const char *dir, struct backup *ret);
/* Checks that every file exists, with its size and hash. */
int cli_backup_verify(const char *dir, const struct backup *b);

#endif
