#include "common/backup/manifest.h"

#include <inttypes.h>
#include <time.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/hex.h"

#define STAMP "%Y%m%dT%H%M%SZ"

static const char head[] = "postrider-backup 1\n", placed_head[] = "postrider-backup 2\n";
static const char level_head[] = "postrider-backup 3\n";

void pr_backup_fini(struct backup *b)
{
    pr_free(b->files);
    *b = (struct backup){0};
}

void pr_backup_add_shard(struct backup *b, uint32_t shard, uint64_t applied)
{
    pr_bits_add(&b->saved, shard);
    b->applied[shard] = applied;
    b->last = shard;
    b->shards++;
}

void pr_backup_add(struct backup *b, const struct backup_file *f)
{
    PR_ARRAY_GROW(b->files, b->n, b->cap, 64);
    b->files[b->n++] = *f;
    b->bytes += f->size;
}

void pr_backup_path(const char *dir, uint32_t shard, const char *name, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_printf(out, "%s/shard-%02u", dir, shard);
    if (name != NULL)
        pr_buf_printf(out, "/%s", name);
}

bool pr_backup_name_ok(const char *name)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-_";
    size_t len = strlen(name);
    return len > 0 && len <= BACKUP_NAME_MAX && name[0] != '.' && strspn(name, letters) == len;
}

/* ---- hashes ---- */

EVP_MD_CTX *pr_backup_hash_new(void)
{
    EVP_MD_CTX *h = EVP_MD_CTX_new();
    pr_assert(h != NULL && EVP_DigestInit_ex(h, EVP_sha256(), NULL) == 1);
    return h;
}

void pr_backup_hash_end(EVP_MD_CTX *h, char ret_hex[BACKUP_HASH_LEN + 1])
{
    unsigned char out[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    pr_assert(EVP_DigestFinal_ex(h, out, &len) == 1 && len * 2 == BACKUP_HASH_LEN);
    EVP_MD_CTX_free(h);
    pr_hex_write(out, len, ret_hex);
    ret_hex[BACKUP_HASH_LEN] = '\0';
}

static void hash_text(struct pr_slice text, char ret_hex[BACKUP_HASH_LEN + 1])
{
    EVP_MD_CTX *h = pr_backup_hash_new();
    (void)EVP_DigestUpdate(h, text.ptr, text.len);
    pr_backup_hash_end(h, ret_hex);
}

/* ---- the manifest ---- */

void pr_backup_format(const struct backup *b, struct pr_buf *out)
{
    struct pr_buf text = {0};
    char hash[BACKUP_HASH_LEN + 1];
    const char *first = b->placed ? placed_head : head;
    pr_buf_printf(&text, "%scluster %s\ntaken %" PRIu64 "\n", b->level != 0 ? level_head : first, b->cluster,
                  b->taken_s);
    if (b->level != 0)
        pr_buf_printf(&text, "level %u\n", b->level);
    for (uint32_t s = 0; s < BACKUP_SHARDS_MAX; s++) {
        if (pr_bits_has(&b->missing, s))
            pr_buf_printf(&text, "missing %u\n", s);
        if (!pr_bits_has(&b->saved, s))
            continue;
        pr_buf_printf(&text, "shard %u %" PRIu64 "\n", s, b->applied[s]);
        for (const struct backup_file *f = b->files; f < b->files + b->n; f++)
            if (f->shard == s)
                pr_buf_printf(&text, "file %" PRIu64 " %s %s\n", f->size, f->hash, f->name);
    }
    hash_text(pr_buf_slice(&text), hash);
    pr_buf_printf(&text, "end %s\n", hash);
    pr_buf_add(out, pr_buf_slice(&text));
    pr_buf_fini(&text);
}

static bool text_of(struct pr_slice s, size_t max, char *out)
{
    if (s.len == 0 || s.len > max)
        return false;
    memcpy(out, s.ptr, s.len);
    out[s.len] = '\0';
    return strlen(out) == s.len;
}

static bool parse_file(struct pr_slice rest, struct backup *b)
{
    struct backup_file f = {.shard = b->last};
    struct pr_slice size = pr_slice_cut(rest, ' ', &rest), hash = pr_slice_cut(rest, ' ', &rest);
    if (b->shards == 0 || pr_parse_u64(size, INT64_MAX, &f.size) != PR_OK || hash.len != BACKUP_HASH_LEN ||
        !text_of(hash, BACKUP_HASH_LEN, f.hash) || !text_of(rest, BACKUP_NAME_MAX, f.name) ||
        !pr_backup_name_ok(f.name))
        return false;
    pr_backup_add(b, &f);
    return true;
}

static bool parse_shard(struct pr_slice rest, struct backup *b)
{
    uint32_t number;
    uint64_t applied;
    struct pr_slice n = pr_slice_cut(rest, ' ', &rest);
    if (pr_parse_u32(n, BACKUP_SHARDS_MAX - 1, &number) != PR_OK || pr_parse_u64(rest, UINT64_MAX, &applied) != PR_OK ||
        (b->placed && b->shards > 0 ? number <= b->last : number != b->shards))
        return false;
    pr_backup_add_shard(b, number, applied);
    return true;
}

static bool parse_missing(struct pr_slice rest, struct backup *b)
{
    uint32_t number;
    if (!b->placed || pr_parse_u32(rest, BACKUP_SHARDS_MAX - 1, &number) != PR_OK)
        return false;
    pr_bits_add(&b->missing, number);
    return true;
}

static bool parse_line(struct pr_slice line, struct backup *b)
{
    struct pr_slice rest, key = pr_slice_cut(line, ' ', &rest);
    if (pr_slice_eq_str(key, "cluster"))
        return text_of(rest, sizeof b->cluster - 1, b->cluster);
    if (pr_slice_eq_str(key, "taken"))
        return pr_parse_u64(rest, UINT64_MAX, &b->taken_s) == PR_OK;
    if (pr_slice_eq_str(key, "level"))
        return pr_parse_u32(rest, UINT32_MAX, &b->level) == PR_OK;
    if (pr_slice_eq_str(key, "shard"))
        return parse_shard(rest, b);
    if (pr_slice_eq_str(key, "missing"))
        return parse_missing(rest, b);
    return pr_slice_eq_str(key, "file") && parse_file(rest, b);
}

/* The text above the last line, if its hash is correct. */
static bool check_end(struct pr_slice *text)
{
    char hash[BACKUP_HASH_LEN + 1];
    const size_t end = 4 + BACKUP_HASH_LEN + 1;
    if (text->len < end)
        return false;
    struct pr_slice last = pr_slice_from(*text, text->len - end);
    *text = pr_slice_head(*text, text->len - end);
    hash_text(*text, hash);
    return pr_slice_starts(last, PR_SLICE_LIT("end ")) &&
           pr_slice_eq_str(pr_slice(last.ptr + 4, BACKUP_HASH_LEN), hash);
}

static bool parse(struct pr_slice text, struct backup *b)
{
    b->placed = pr_slice_starts(text, pr_slice_str(placed_head));
    bool ok = check_end(&text);
    text = pr_slice_from(text, ok ? sizeof head - 1 : text.len);
    while (ok && text.len > 0)
        ok = parse_line(pr_slice_cut(text, '\n', &text), b);
    return ok && b->shards > 0;
}

int pr_backup_parse(struct pr_slice text, struct backup *ret)
{
    *ret = (struct backup){0};
    if (!pr_slice_starts(text, PR_SLICE_LIT("postrider-backup ")))
        return PR_EPARSE;
    if (!pr_slice_starts(text, pr_slice_str(head)) && !pr_slice_starts(text, pr_slice_str(placed_head)) &&
        !pr_slice_starts(text, pr_slice_str(level_head)))
        return PR_EVERSION;
    if (parse(text, ret))
        return 0;
    pr_backup_fini(ret);
    return PR_ECORRUPT;
}

const char *pr_backup_fault(int rc)
{
    if (rc == PR_EPARSE)
        return "is not the manifest of a backup";
    return rc == PR_EVERSION ? "was written by a later version" : "is damaged";
}

/* ---- names ---- */

void pr_backup_stamp(uint64_t at_s, char out[BACKUP_STAMP_LEN + 1])
{
    time_t t = (time_t)at_s;
    struct tm tm;
    if (gmtime_r(&t, &tm) == NULL || strftime(out, BACKUP_STAMP_LEN + 1, STAMP, &tm) == 0)
        out[0] = '\0';
}

uint64_t pr_backup_stamp_time(struct pr_slice name)
{
    char text[BACKUP_STAMP_LEN + 1];
    struct tm tm = {0};
    time_t t = text_of(name, BACKUP_STAMP_LEN, text) && strptime(text, STAMP, &tm) != NULL ? timegm(&tm) : 0;
    if (t <= 0)
        return 0;
    pr_backup_stamp((uint64_t)t, text);
    return pr_slice_eq_str(name, text) ? (uint64_t)t : 0;
}
