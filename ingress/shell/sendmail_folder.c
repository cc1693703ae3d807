#include "ingress/shell/sendmail_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/broker.h"

/* Every user may create files here and open them by name, but not list them; see deploy/cli/base/maildrop.h. */
bool ing_local_make_spool(const char *dir)
{
    enum { SPOOL_MODE = 03733 };
    struct stat st;
    if (pr_brokered()) /* the broker has made it, and the ingress's user may not even see it */
        return true;
    if (mkdir(dir, 0700) == 0)
        return chmod(dir, SPOOL_MODE) == 0;
    return errno == EEXIST && stat(dir, &st) == 0 && S_ISDIR(st.st_mode);
}

static void add_text(const char *key, const char *value, struct pr_buf *out)
{
    pr_buf_printf(out, "%s: ", key);
    pr_buf_json(out, pr_slice_str(value));
    pr_buf_char(out, '\n');
}

static void describe(const struct pr_config *c, struct pr_buf *out)
{
    struct mail_rewrite_rules rules;
    pr_config_rewrite_rules(c, &rules);
    pr_buf_str(out, "# Written by the ingress, for the sendmail command of users who may not read the configuration.\n");
    add_text("hostname", c->hostname, out);
    if (strcmp(rules.origin, c->hostname) != 0) {
        pr_buf_str(out, "rewrite:\n");
        add_text("  origin", rules.origin, out);
    }
    pr_buf_str(out, "ingress:\n");
    add_text("  mail_name", c->ingress.mail_name, out);
    pr_buf_printf(out, "  limits:\n    message_size: %lluB\n    recipients: %u\n  timeouts:\n    commit: %llums\nsendmail:\n",
                  (unsigned long long)c->ingress.message_size_max, (unsigned)c->ingress.recipients_max,
                  (unsigned long long)c->ingress.commit_timeout_ms);
    add_text("  spool", c->sendmail.spool, out);
}

static bool write_file(const char *path, struct pr_slice text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    bool ok = write(fd, text.ptr, text.len) == (ssize_t)text.len && fchmod(fd, 0644) == 0;
    (void)close(fd);
    return ok;
}

void ing_local_write_settings(const struct pr_config *c)
{
    struct pr_buf text = {0}, path = {0}, new_path = {0};
    struct stat st;
    /* The sendmail command trusts the file only if root or the owner of the folder wrote it. */
    if (c->ingress.local == NULL || !ing_local_make_spool(c->sendmail.spool) || stat(c->sendmail.spool, &st) != 0 ||
        (st.st_uid != geteuid() && geteuid() != 0))
        return;
    describe(c, &text);
    pr_buf_printf(&path, "%s/" LOCAL_SETTINGS, c->sendmail.spool);
    pr_buf_printf(&new_path, "%s.%d", pr_buf_cstr(&path), (int)getpid());
    (void)unlink(pr_buf_cstr(&new_path));
    if (!write_file(pr_buf_cstr(&new_path), pr_buf_slice(&text)) || rename(pr_buf_cstr(&new_path), pr_buf_cstr(&path)) != 0)
        (void)unlink(pr_buf_cstr(&new_path));
    pr_buf_fini(&text);
    pr_buf_fini(&path);
    pr_buf_fini(&new_path);
}
