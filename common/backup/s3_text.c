#include "common/backup/s3_text.h"

#include <stdio.h>

#include "common/backup/manifest.h"
#include "common/backup/medium.h"
#include "common/base/scan.h"
#include "common/base/text.h"

enum { TAG_MAX = 40, CODE_MAX = 64, MESSAGE_MAX = 200 };

/* Without quotes, and without a comment behind it. */
static struct pr_slice value_of(struct pr_slice text)
{
    text = pr_text_trim(text);
    if (text.len > 1 && (text.ptr[0] == '"' || text.ptr[0] == '\''))
        return pr_slice_cut(pr_slice_from(text, 1), text.ptr[0], &text);
    return pr_take_word(&text, " \t");
}

/* Reads up to and including the next heading, which it returns. */
static struct pr_slice take_profile(struct pr_slice *text, struct s3_credentials *ret)
{
    static const char *const names[] = {"aws_access_key_id", "aws_secret_access_key", "aws_session_token"};
    struct pr_slice *fields[] = {&ret->id, &ret->secret, &ret->token}, line, value;
    while (pr_text_line(text, &line)) {
        struct pr_slice name = pr_text_trim(pr_slice_cut(line, '=', &value));
        if (pr_slice_starts(name, PR_SLICE_LIT("[")))
            return name;
        if (pr_slice_starts(name, PR_SLICE_LIT("export ")))
            name = pr_slice_trim(pr_slice_from(name, strlen("export ")));
        size_t i = pr_name_iindex(name, names, PR_ARRAY_LEN(names));
        if (i < PR_ARRAY_LEN(names) && value.len > 0)
            *fields[i] = value_of(value);
    }
    return PR_SLICE_LIT("");
}

bool pr_s3_credentials_parse(struct pr_slice text, struct s3_credentials *ret)
{
    *ret = (struct s3_credentials){0};
    for (struct pr_slice heading = {0}; text.len > 0;) {
        struct s3_credentials profile = {0};
        const bool is_default = pr_slice_istarts(heading, PR_SLICE_LIT("[default]"));
        heading = take_profile(&text, &profile);
        if (profile.id.len > 0 && (is_default || ret->id.len == 0))
            *ret = profile;
    }
    return ret->id.len > 0 && ret->secret.len > 0 && pr_all_printable(ret->id, "") &&
           pr_all_printable(ret->secret, "") && pr_all_printable(ret->token, "");
}

struct pr_slice pr_s3_element(struct pr_slice *xml, const char *name)
{
    char tag[TAG_MAX];
    (void)snprintf(tag, sizeof tag, "<%s>", name);
    size_t at = pr_slice_find_slice(*xml, pr_slice_str(tag));
    if (at == SIZE_MAX)
        return (struct pr_slice){0};
    return pr_slice_cut(pr_slice_from(*xml, at + strlen(tag)), '<', xml);
}

int pr_s3_page_parse(struct pr_slice xml, const char *prefix, const char *folder, struct storage_names *out,
                     struct pr_slice *ret_next)
{
    bool more = pr_slice_eq_str(pr_s3_first(xml, "IsTruncated"), "true");
    *ret_next = more ? pr_s3_first(xml, "NextContinuationToken") : (struct pr_slice){0};
    if (!pr_slice_iends(pr_slice_strip(xml), PR_SLICE_LIT("</ListBucketResult>")) || (more && ret_next->len == 0))
        return PR_EPARSE;
    for (struct pr_slice key; (key = pr_s3_element(&xml, "Key")).ptr != NULL;)
        if (pr_slice_starts(key, pr_slice_str(prefix)) &&
            pr_slice_starts(pr_slice_from(key, strlen(prefix)), pr_slice_str(folder)))
            pr_storage_names_add(out, pr_slice_from(key, strlen(prefix)));
    return 0;
}

static bool quotes(struct pr_slice text, struct pr_slice secret)
{
    return secret.len > 0 && pr_slice_find_slice(text, secret) != SIZE_MAX;
}

void pr_s3_error_text(struct pr_slice xml, const struct s3_credentials *c, struct pr_buf *out)
{
    struct pr_slice code = pr_slice_head(pr_s3_first(xml, "Code"), CODE_MAX), message = pr_s3_first(xml, "Message");
    if (code.len > 0 && pr_all_alnum(code, ""))
        pr_buf_printf(out, " %.*s", PR_SLICE_ARG(code));
    if (message.len == 0 || quotes(message, c->secret) || quotes(message, c->token))
        return;
    pr_buf_str(out, ": ");
    for (size_t i = 0; i < message.len && i < MESSAGE_MAX; i++)
        pr_buf_append(out, message.ptr[i] >= ' ' && message.ptr[i] <= '~' ? &message.ptr[i] : " ", 1);
}

uint64_t pr_s3_time(struct pr_slice text)
{
    char stamp[BACKUP_STAMP_LEN];
    size_t n = 0;
    for (size_t i = 0; i < text.len && n + 1 < sizeof stamp; i++)
        if (pr_is_alnum(text.ptr[i]))
            stamp[n++] = text.ptr[i];
    stamp[n++] = 'Z';
    return pr_backup_stamp_time(pr_slice(stamp, n));
}

bool pr_s3_version_next(struct pr_slice *xml, struct s3_version *ret)
{
    for (const struct pr_slice from = *xml; xml->len > 0;) {
        (void)pr_slice_cut(*xml, '<', xml);
        const bool marker = pr_slice_starts(*xml, PR_SLICE_LIT("/DeleteMarker>"));
        if (!marker && !pr_slice_starts(*xml, PR_SLICE_LIT("/Version>")))
            continue;
        struct pr_slice entry = pr_slice_head(from, from.len - xml->len);
        *ret = (struct s3_version){.key = pr_s3_first(entry, "Key"),
                                   .id = pr_s3_first(entry, "VersionId"),
                                   .written_s = pr_s3_time(pr_s3_first(entry, "LastModified")),
                                   .latest = !pr_slice_eq_str(pr_s3_first(entry, "IsLatest"), "false"),
                                   .marker = marker};
        return true;
    }
    return false;
}
