/* check.c - runs the table of validators, and has the tests that several of them share. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/load/role_files.h"
#include "common/conf/parse/value.h"
#include "common/conf/validate/check.h"
#include "common/sys/broker.h"

void pr_conf_validate(const struct conf_check *k, enum conf_phase phase)
{
#define ROW(function, when) {function, when},
    static const struct {
        void (*run)(const struct conf_check *k);
        enum conf_phase phase;
    } validators[] = {CONF_VALIDATORS(ROW)};
    for (size_t i = 0; i < PR_ARRAY_LEN(validators); i++)
        if (validators[i].phase == phase)
            validators[i].run(k);
}

void pr_conf_check_readable(const struct conf_check *k, const char *item, const void *element, const char *path)
{
    if (conf_is_path(path) && pr_conf_looks_at_files(k->report) && !pr_readable(path))
        pr_conf_report(k->report, pr_conf_missing_file(k->c, path), place(k, item, element), NULL, "%s cannot be read",
                       path);
}

bool pr_conf_same_hostport(const struct pr_hostport *a, const struct pr_hostport *b)
{
    struct in6_addr x, y;
    if (a->host == NULL || b->host == NULL || a->port != b->port)
        return false;
    return pr_conf_parse_address(pr_slice_str(a->host), &x) && pr_conf_parse_address(pr_slice_str(b->host), &y) &&
           memcmp(&x, &y, sizeof x) == 0;
}

bool pr_conf_is_name(const char *s) { return pr_all_alnum(pr_slice_str(s), "-._"); }
