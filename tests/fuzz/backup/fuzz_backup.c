/* The input as each text that backups parse: credentials, the answers of S3, and the lines of a manifest. */
#include "common/backup/manifest.h"
#include "common/backup/s3_text.h"
#include "common/base/assert.h"
#include "common/base/scan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_answers(struct pr_slice in)
{
    struct s3_credentials c;
    struct storage_names l = {0};
    struct pr_slice next;
    struct s3_version v;
    struct pr_buf text = {0};
    if (pr_s3_credentials_parse(in, &c))
        pr_assert(pr_no_controls(c.id) && pr_no_controls(c.secret) && pr_no_controls(c.token));
    pr_s3_error_text(in, &c, &text);
    pr_assert(text.len < 300 && pr_no_controls(pr_buf_slice(&text)) && pr_is_ascii(pr_buf_slice(&text)));
    (void)!pr_s3_page_parse(in, "p/", "a/", &l, &next);
    for (size_t i = 0; i < l.n; i++)
        pr_assert(strncmp(l.names[i], "a/", 2) == 0 && strstr(l.names[i], "/.") == NULL);
    for (size_t left = in.len; pr_s3_version_next(&in, &v); left = in.len)
        pr_assert(in.len < left && v.key.len < left && v.id.len < left);
    pr_storage_names_fini(&l);
    pr_buf_fini(&text);
}

/* A fuzzer would not find the hash in the last line. */
static void try_manifest(struct pr_slice in)
{
    char hash[BACKUP_HASH_LEN + 1];
    struct pr_buf text = {0};
    struct backup b;
    EVP_MD_CTX *h = pr_backup_hash_new();
    (void)EVP_DigestUpdate(h, in.ptr, in.len);
    pr_backup_hash_end(h, hash);
    pr_buf_add(&text, in);
    pr_buf_printf(&text, "end %s\n", hash);
    if (pr_backup_parse(pr_buf_slice(&text), &b) == 0)
        for (size_t i = 0; i < b.n; i++)
            pr_assert(pr_bits_has(&b.saved, b.files[i].shard) && strchr(b.files[i].name, '/') == NULL);
    pr_backup_fini(&b);
    pr_buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_answers(pr_slice(data, size));
    try_manifest(pr_slice(data, size));
    return 0;
}
