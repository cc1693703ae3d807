/* statistics.c - the C library would silently take an unknown time zone for UTC. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/conf/validate/check.h"

static bool is_zone(const char *name)
{
    char magic[4], *path = pr_strdup_printf("/usr/share/zoneinfo/%s", name);
    FILE *f = name[0] == '/' || strchr(name, '.') != NULL ? NULL : fopen(path, "re");
    pr_free(path);
    if (f == NULL)
        return false;
    bool is = fread(magic, sizeof magic, 1, f) == 1 && memcmp(magic, "TZif", sizeof magic) == 0;
    (void)fclose(f);
    return is;
}

void pr_conf_statistics_check(const struct conf_check *k)
{
    const char *zone = k->c->statistics.time_zone;
    if (zone != NULL && !is_zone(zone))
        error_at(k, place(k, "statistics.time_zone", NULL), "use a name like Europe/Berlin, and install tzdata",
                 "/usr/share/zoneinfo has no such time zone");
}
