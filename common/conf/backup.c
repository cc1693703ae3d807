#include "common/base/scan.h"
#include "common/conf/config_backup.h"

bool pr_conf_split_bucket(const char *to, struct pr_slice *ret_bucket, struct pr_slice *ret_prefix)
{
    const struct pr_slice scheme = PR_SLICE_LIT("s3://");
    struct pr_slice rest = pr_slice_str(to);
    if (!pr_slice_starts(rest, scheme))
        return false;
    rest = pr_slice_from(rest, scheme.len);
    while (rest.len > 0 && rest.ptr[rest.len - 1] == '/')
        rest.len--;
    *ret_bucket = pr_slice_cut(rest, '/', ret_prefix);
    return ret_bucket->len > 0 && pr_is_alnum(rest.ptr[0]) && pr_all_alnum(rest, "-_./") &&
           pr_slice_find_slice(rest, PR_SLICE_LIT("//")) == SIZE_MAX &&
           pr_slice_find_slice(rest, PR_SLICE_LIT("/.")) == SIZE_MAX;
}
