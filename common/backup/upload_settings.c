#include "common/backup/upload_settings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/conf/load.h"
#include "common/conf/member_admin.h"

#define PREFIX "POSTRIDER_UPLOAD_"
/* clang-format off */
#define TEXTS(X) \
    X(backup.to) X(backup.key_file) X(backup.s3.endpoint) X(backup.s3.region) X(backup.s3.credentials_file) \
    X(admin.scheduler.host) X(admin.scheduler.unix_path) \
    X(admin.tls.certificate) X(admin.tls.ca_file) X(admin.tls.server_name)
#define NUMBERS(X) X(backup.s3.path_style) X(admin.scheduler.port) X(queue.free_space_low)
/* clang-format on */

enum { SETTINGS_MAX = 32 };

static char **add(char **at, const char *name, const char *value, struct pr_arena *arena)
{
    if (value != NULL)
        *at++ = pr_arena_printf(arena, PREFIX "%s=%s", name, value);
    return at;
}

char **pr_upload_environment(const struct pr_config *c, bool in_cluster, struct pr_arena *arena)
{
    size_t n = 0;
    while (environ[n] != NULL)
        n++;
    char **all = pr_arena_zalloc(arena, (SETTINGS_MAX + n) * sizeof *all);
    char **at = add(all, "token", pr_config_admin_token(c), arena);
    at = add(at, "cluster.on", in_cluster ? "1" : NULL, arena);
#define WRITE_TEXT(field) at = add(at, #field, c->field, arena);
#define WRITE_NUMBER(field) at = add(at, #field, pr_arena_printf(arena, "%" PRIu64, (uint64_t)c->field), arena);
    TEXTS(WRITE_TEXT)
    NUMBERS(WRITE_NUMBER)
    memcpy(at, environ, n * sizeof *at);
    return all;
}

static uint64_t number_in(const char *name)
{
    uint64_t n;
    return pr_parse_u64(pr_slice_str(getenv(name)), UINT64_MAX, &n) == 0 ? n : 0;
}

struct pr_config *pr_upload_config(void)
{
    struct pr_config *c = NULL;
    /* The default data_dir may have the files of a machine that has joined. */
    if (getenv(PREFIX "backup.to") == NULL ||
        pr_config_parse(PR_SLICE_LIT("data_dir: /nonexistent"), NULL, &c, NULL) != 0)
        return NULL;
#define READ_TEXT(field) c->field = getenv(PREFIX #field);
#define READ_NUMBER(field) c->field = (__typeof__(c->field))number_in(PREFIX #field);
    TEXTS(READ_TEXT)
    NUMBERS(READ_NUMBER)
    c->cluster.on = number_in(PREFIX "cluster.on") != 0;
    c->cluster.token = getenv(PREFIX "token");
    return c;
}
