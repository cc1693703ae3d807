#include "common/backup/s3_text.h"

#include <stdio.h>

#include "common/backup/medium.h"
#include "common/base/scan.h"

enum { TAG_MAX = 40 };

bool pr_s3_credentials_parse(struct pr_slice text, struct s3_credentials *ret)
{
    static const char *const names[] = {"aws_access_key_id", "aws_secret_access_key", "aws_session_token"};
    struct pr_slice *fields[] = {&ret->id, &ret->secret, &ret->token};
    *ret = (struct s3_credentials){0};
    while (text.len > 0) {
        struct pr_slice value, name = pr_slice_strip(pr_slice_cut(pr_slice_cut(text, '\n', &text), '=', &value));
        if (pr_slice_starts(name, PR_SLICE_LIT("[")) && ret->id.len > 0)
            break;
        size_t i = pr_name_iindex(name, names, PR_ARRAY_LEN(names));
        if (i < PR_ARRAY_LEN(names))
            *fields[i] = pr_slice_strip(value);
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

static struct pr_slice first_element(struct pr_slice xml, const char *name) { return pr_s3_element(&xml, name); }

int pr_s3_page_parse(struct pr_slice xml, const char *prefix, const char *folder, struct storage_names *out,
                     struct pr_slice *ret_next)
{
    bool more = pr_slice_eq_str(first_element(xml, "IsTruncated"), "true");
    *ret_next = more ? first_element(xml, "NextContinuationToken") : (struct pr_slice){0};
    if (!pr_slice_iends(pr_slice_strip(xml), PR_SLICE_LIT("</ListBucketResult>")) || (more && ret_next->len == 0))
        return PR_EPARSE;
    for (struct pr_slice key; (key = pr_s3_element(&xml, "Key")).ptr != NULL;)
        if (pr_slice_starts(key, pr_slice_str(prefix)) &&
            pr_slice_starts(pr_slice_from(key, strlen(prefix)), pr_slice_str(folder)))
            pr_storage_names_add(out, pr_slice_from(key, strlen(prefix)));
    return 0;
}
