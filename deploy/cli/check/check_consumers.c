/* What this machine lacks is a warning: one file may serve several machines, and a consumer that cannot work only waits. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/net/client/libcurl.h"
#include "common/net/client/librdkafka.h"
#include "deploy/cli/check/check_files.h"

/* root may write anywhere, but the scheduler runs as the owner of data_dir. It may be in other groups, so only the owner's and
 * everybody's rights are certain. */
static bool may_write(const struct pr_config *c, const char *path, const struct stat *st)
{
    struct stat data;
    if (access(path, W_OK | X_OK) != 0)
        return false;
    if (geteuid() != 0 || stat(c->data_dir, &data) != 0 || data.st_uid == 0)
        return true;
    return (st->st_mode & (st->st_uid == data.st_uid ? S_IWUSR : S_IWGRP | S_IWOTH)) != 0;
}

static void check_folder(const struct pr_config *c, const char *folder, struct pr_buf *why)
{
    char *path = pr_strdup(folder);
    struct stat st;
    for (size_t n = strlen(path); n > 1 && path[n - 1] == '/';)
        path[--n] = '\0';
    if (access(path, F_OK) != 0 && errno == ENOENT) { /* it is made in its parent */
        char *slash = strrchr(path, '/');
        slash[slash == path] = '\0';
    }
    if (stat(path, &st) != 0)
        pr_buf_printf(why, "%s: %s", path, strerror(errno));
    else if (!S_ISDIR(st.st_mode))
        pr_buf_printf(why, "%s is not a folder", path);
    else if (!may_write(c, path, &st))
        pr_buf_printf(why, "it may not write into %s", path);
    pr_free(path);
}

/* Earlier versions repeat the client's nonce in their last SCRAM message. */
static bool has_faulty_scram(const struct pr_librdkafka *lib, const rd_kafka_conf_t *conf)
{
    enum { VERSION_2_6_1 = 0x020601ff };
    char mechanism[32] = "";
    size_t size = sizeof mechanism;
    (void)lib->rd_kafka_conf_get(conf, "sasl.mechanisms", mechanism, &size);
    return lib->rd_kafka_version() < VERSION_2_6_1 && strncmp(mechanism, "SCRAM", strlen("SCRAM")) == 0;
}

static enum pr_conf_severity check_kafka(const struct pr_config *c, const struct pr_conf_consumer *k,
                                         struct pr_conf_errors *e, struct pr_buf *why)
{
    struct pr_librdkafka lib;
    if (pr_librdkafka_load(&lib, why) != 0)
        return PR_CONF_WARNING;
    rd_kafka_conf_t *conf = pr_librdkafka_properties(&lib, k, why);
    if (conf != NULL && has_faulty_scram(&lib, conf)) {
        cli_finding_at(c, "events.consumers[].name", k, PR_CONF_WARNING, e,
                       "consumer %s: Kafka 4 refuses SCRAM logins of this machine's librdkafka as invalid credentials. "
                       "Install version 2.6.1 or later, which Debian 13 has, or use another mechanism", k->name);
    }
    if (conf != NULL)
        lib.rd_kafka_conf_destroy(conf);
    return PR_CONF_ERROR;
}

void cli_check_consumers(const struct pr_config *c, struct pr_conf_errors *e)
{
    for (size_t i = 0; i < c->events.n_consumers; i++) {
        const struct pr_conf_consumer *k = &c->events.consumers[i];
        enum pr_conf_severity severity = PR_CONF_WARNING;
        struct pr_buf why = {0}, text = {0};
        struct pr_libcurl curl;
        if (k->type == PR_CONSUMER_FILE && k->file.directory != NULL)
            check_folder(c, k->file.directory, &why);
        else if (k->type == PR_CONSUMER_WEBHOOK)
            (void)pr_libcurl_load(&curl, &why);
        else if (k->type == PR_CONSUMER_KAFKA)
            severity = check_kafka(c, k, e, &why);
        if (why.len > 0) {
            pr_buf_printf(&text, "consumer %s gets no events: ", k->name);
            pr_config_hide_secrets(c, pr_buf_slice(&why), &text);
            cli_finding_at(c, "events.consumers[].name", k, severity, e, "%s", pr_buf_cstr(&text));
        }
        pr_buf_wipe(&why);
        pr_buf_fini(&text);
    }
}
