/* kv_rocks_empty.c - writes an empty database that has all column families.
 *
 * RocksDB 7.8 creates missing families one by one. After each it syncs its manifest, writes the options of all, and
 * parses them again, which was most of the work of a new shard. An empty database is only a manifest that names the
 * families, in a format that every later RocksDB must read (its db/version_edit.cc and db/log_format.h). */
#include <sys/stat.h>

#include "common/base/crc32c.h"
#include "common/sys/file.h"
#include "scheduler/storage/store/kv_rocks_internal.h"

#define MANIFEST "MANIFEST-000001"

enum tag {
    TAG_COMPARATOR = 1,
    TAG_LOG_NUMBER = 2,
    TAG_NEXT_FILE = 3,
    TAG_LAST_SEQUENCE = 4,
    TAG_FAMILY = 200,
    TAG_ADD_FAMILY = 201,
    TAG_MAX_FAMILY = 203,
};

static void put_varint(struct pr_buf *out, size_t n)
{
    for (; n >= 0x80; n >>= 7)
        pr_buf_char(out, (char)(n | 0x80));
    pr_buf_char(out, (char)n);
}

static void put_number(struct pr_buf *edit, enum tag tag, size_t n)
{
    put_varint(edit, tag);
    put_varint(edit, n);
}

static void put_text(struct pr_buf *edit, enum tag tag, const char *text)
{
    put_number(edit, tag, strlen(text));
    pr_buf_str(edit, text);
}

/* All records fit into the first block of 32 KiB, so none is split. */
static void put_record(struct pr_buf *out, struct pr_slice edit)
{
    const struct pr_slice whole = PR_SLICE_LIT("\1");
    uint32_t crc = pr_crc32c(pr_crc32c(0, whole), edit);
    pr_buf_le32(out, (crc >> 15 | crc << 17) + 0xa282ead8);
    pr_buf_le16(out, (uint16_t)edit.len);
    pr_buf_add(out, whole);
    pr_buf_add(out, edit);
}

/* Family 0 is "default", and is never added. */
static void put_family(struct pr_buf *out, size_t id, const char *name)
{
    struct pr_buf edit = {0};
    put_text(&edit, TAG_COMPARATOR, "leveldb.BytewiseComparator");
    put_number(&edit, TAG_LOG_NUMBER, 0);
    put_number(&edit, TAG_NEXT_FILE, 2);
    put_number(&edit, TAG_LAST_SEQUENCE, 0);
    if (id != 0) {
        put_number(&edit, TAG_MAX_FAMILY, id);
        put_number(&edit, TAG_FAMILY, id);
        put_text(&edit, TAG_ADD_FAMILY, name);
    }
    put_record(out, pr_buf_slice(&edit));
    pr_buf_fini(&edit);
}

void pr_kv_rocks_write_empty(const char *path)
{
    struct pr_buf manifest = {0};
    size_t id = 0;
    if (mkdir(path, 0755) != 0)
        return;
    put_family(&manifest, 0, NULL);
    for (enum kv_cf cf = 0; cf < KV_CF_NR; cf++)
        if (strcmp(pr_kv_cf_names[cf], "default") != 0)
            put_family(&manifest, ++id, pr_kv_cf_names[cf]);
    if (pr_file_replace(path, MANIFEST, 0644, pr_buf_slice(&manifest)) == 0)
        (void)!pr_file_replace(path, "CURRENT", 0644, PR_SLICE_LIT(MANIFEST "\n"));
    pr_buf_fini(&manifest);
}
