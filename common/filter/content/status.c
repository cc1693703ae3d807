#include "common/filter/content/status.h"

static const char *check_value(struct pr_slice value)
{
    bool fails = value.len > 0 && (value.ptr[0] == '4' || value.ptr[0] == '5' || value.ptr[0] == '$');
    return fails ? NULL : "expected a status 4.X.X or 5.X.X, and a text";
}

struct pr_patterns *pr_status_filter_load(const char *file, struct pr_table_notes *notes)
{
    static const struct pr_patterns_use use = {.octets = true, .skips_slow = true, .check = check_value};
    return pr_patterns_of_file(file, &use, notes);
}
