/* cmd_sendmail.c - the sendmail command. */
#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/parse/lost.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/sendmail/sendmail.h"

static const char family_config[] = "/etc/postrider-sendmail.yaml";

int cli_sendmail_fail(const char *program, int code, const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    (void)fprintf(stderr, "%s: %s\n", program, pr_buf_cstr(&b));
    pr_buf_fini(&b);
    return code;
}

/* The settings that the ingress writes to its folder for users who may not read the configuration
 * (ingress/shell/sendmail_folder.h). Every user can create files there, so only a file of root or of the folder's owner is
 * trusted. */
static const char *left_settings(void)
{
    static const char dir[] = "/var/spool/postrider", path[] = "/var/spool/postrider/sendmail.yaml";
    struct stat folder, st;
    bool trusted = stat(dir, &folder) == 0 && lstat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1 &&
                   (st.st_uid == folder.st_uid || st.st_uid == 0);
    return trusted ? path : NULL;
}

int cli_sendmail_config(const char *file, struct pr_config **ret)
{
    struct cli c = {.values = {[CLI_CONFIG] = file}};
    struct pr_buf scratch = {0};
    struct pr_conf_errors *errors = NULL;
    /* A configuration with secrets may be unreadable for users; this separate file has the settings that sendmail
     * needs. */
    const char *env = getenv("POSTRIDER_CONFIG");
    bool chosen = file != NULL || (env != NULL && env[0] != '\0');
    const char *path = !chosen && access(family_config, R_OK) == 0 ? family_config : cli_config_path(&c, true, &scratch);
    if (!chosen && (path == NULL || access(path, R_OK) != 0))
        path = left_settings(); /* NULL: the defaults apply */
    int rc = pr_config_load_by(PR_CONF_BY_COMMAND | PR_CONF_AT_START, path, ret, &errors);
    if (rc == PR_EIO && !chosen && left_settings() != NULL) { /* an included file is not for users */
        pr_conf_errors_free(errors);
        path = left_settings();
        rc = pr_config_load_by(PR_CONF_BY_COMMAND | PR_CONF_AT_START, path, ret, &errors);
    }
    if (rc != PR_OK) {
        cli_print_errors(errors);
        (void)cli_sendmail_fail("sendmail", EX_CONFIG, "cannot use %s; the settings that sendmail needs can be put in %s",
                                path == NULL ? "the defaults" : path, family_config);
    }
    pr_conf_errors_free(errors);
    pr_buf_fini(&scratch);
    return rc == PR_OK ? 0 : EX_CONFIG;
}

/* ---- input ---- */

/* The length up to a line with a single dot, which ends the message without -i. Other lines that begin with dots stay
 * as they are; doubling dots belongs to SMTP, not to sendmail. */
static size_t end_of_message(struct pr_slice s)
{
    size_t at = 0;
    while (at < s.len) {
        size_t n = pr_slice_find(pr_slice_from(s, at), '\n');
        struct pr_slice line = pr_slice_head(pr_slice_from(s, at), n);
        if (pr_slice_eq_str(line, ".") || pr_slice_eq_str(line, ".\r"))
            return at;
        at = n == SIZE_MAX ? s.len : at + n + 1;
    }
    return s.len;
}

static int read_input(const struct pr_config *config, bool ignore_dots, struct pr_buf *out)
{
    enum { PIECE = 65536 };
    for (;;) {
        ssize_t n = read(STDIN_FILENO, pr_buf_reserve(out, PIECE), PIECE);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return cli_sendmail_fail("sendmail", EX_IOERR, "cannot read the message: %s", strerrordesc_np(errno));
        if (n == 0)
            break;
        out->len += (size_t)n;
        if (out->len > config->ingress.message_size_max)
            return cli_sendmail_fail("sendmail", EX_DATAERR,
                                     "the message is larger than ingress.limits.message_size (%llu bytes)",
                                     (unsigned long long)config->ingress.message_size_max);
        /* On a terminal a single dot ends the input, before its end is reached. */
        if (!ignore_dots && isatty(STDIN_FILENO) && end_of_message(pr_buf_slice(out)) < out->len)
            break;
    }
    if (!ignore_dots)
        out->len = end_of_message(pr_buf_slice(out));
    return 0;
}

/* ---- the sender ---- */

/* Reads the full name from the gecos field: up to a comma, with & as the login name. */
static void full_name(const struct passwd *pw, struct pr_buf *out)
{
    struct pr_slice rest, s = pr_slice_cut(pr_slice_str(pw->pw_gecos), ',', &rest);
    for (size_t i = 0; i < s.len; i++) {
        if (s.ptr[i] != '&') {
            pr_buf_char(out, s.ptr[i]);
            continue;
        }
        size_t at = out->len;
        pr_buf_str(out, pw->pw_name);
        out->ptr[at] = pr_upper(out->ptr[at]);
    }
}

struct person {
    struct pr_buf user, name;
    char id[33];
};

static void find_person(const struct sendmail_args *a, struct person *p)
{
    uint64_t luck = 0;
    const struct passwd *pw = getpwuid(getuid());
    const char *name = getenv("NAME");
    *p = (struct person){.id = ""};
    if (pw != NULL)
        pr_buf_str(&p->user, pw->pw_name);
    else
        pr_buf_printf(&p->user, "uid%u", (unsigned)getuid());
    if (a->full_name != NULL)
        pr_buf_str(&p->name, a->full_name);
    else if (name != NULL && a->sender == NULL)
        pr_buf_str(&p->name, name);
    else if (pw != NULL && a->sender == NULL)
        full_name(pw, &p->name);
    (void)!getrandom(&luck, sizeof luck, 0);
    (void)snprintf(p->id, sizeof p->id, "%llx.%016llx", (unsigned long long)cli_wall_ms(), (unsigned long long)luck);
}

static void person_fini(struct person *p)
{
    pr_buf_fini(&p->user);
    pr_buf_fini(&p->name);
}

/* ---- modes ---- */

static struct sendmail_envelope envelope_of(const struct sendmail_args *a, const struct sendmail_message *m)
{
    return (struct sendmail_envelope){.sender = m->sender,
                                      .rcpts = m->rcpts,
                                      .n_rcpts = m->n_rcpts,
                                      .notify = a->notify,
                                      .ret = a->ret,
                                      .envid = a->envid,
                                      .eight_bit = m->eight_bit || a->body_8bit,
                                      .utf8 = m->utf8};
}

static int deliver(struct pr_config *config, const struct sendmail_args *a)
{
    struct pr_buf input = {0}, text = {0};
    struct sendmail_message m;
    struct person p;
    bool verify = a->mode == SENDMAIL_VERIFY;
    int code = verify ? 0 : read_input(config, a->ignore_dots, &input);
    if (code != 0) {
        pr_buf_fini(&input);
        return code;
    }
    struct mail_rewrite_rules rules;
    find_person(a, &p);
    pr_config_rewrite_rules(config, &rules);
    struct sendmail_origin origin = {.hostname = pr_slice_str(config->hostname),
                                     .mail_name = pr_slice_str(config->ingress.mail_name),
                                     .domain = pr_slice_str(rules.origin),
                                     .user = pr_buf_slice(&p.user),
                                     .full_name = pr_buf_slice(&p.name),
                                     .uid = (unsigned)getuid(),
                                     .now_ms = cli_wall_ms(),
                                     .id = pr_slice_str(p.id)};
    code = cli_sendmail_make(a, &origin, pr_buf_slice(&input), &m, &text);
    pr_buf_fini(&input);
    if (code == 0) {
        struct sendmail_envelope e = envelope_of(a, &m);
        code = verify ? cli_sendmail_verify(config, &e)
                      : cli_sendmail_submit(config, &e, pr_buf_slice(&m.content), a->verbose, &text);
        cli_sendmail_message_fini(&m);
        if (verify)
            pr_buf_clear(&text);
    }
    if (code != 0 && text.len > 0)
        (void)cli_sendmail_fail("sendmail", code, "%s", pr_buf_cstr(&text));
    person_fini(&p);
    pr_buf_fini(&text);
    return code;
}

static int queue(struct pr_config *config, const struct sendmail_args *a)
{
    if (a->queue_id != NULL || a->queue_site != NULL)
        return cli_postqueue_flush(a->config, a->queue_site, a->queue_id);
    int code = cli_sendmail_drain(config, a->config, a->every_ms, a->verbose);
    return code != 0 || a->every_ms != 0 ? code : cli_postqueue_flush(a->config, NULL, NULL);
}

int cli_sendmail_main(int argc, char **argv)
{
    struct sendmail_args a;
    struct pr_config *config = NULL;
    int code = cli_sendmail_parse_args(argc, argv, &a);
    if (code != 0)
        return code;
    if (a.mode == SENDMAIL_HELP)
        return SENDMAIL_WANTS_HELP;
    if (a.mode == SENDMAIL_ALIASES)
        return cli_newaliases_main(argc, argv);
    if (a.mode == SENDMAIL_LIST) {
        char *none[] = {argv[0], NULL};
        return cli_mailq_main(1, none);
    }
    code = cli_sendmail_config(a.config, &config);
    if (code == 0) {
        code = a.mode == SENDMAIL_SMTP    ? cli_sendmail_smtp(config)
               : a.mode == SENDMAIL_QUEUE ? queue(config, &a)
                                          : deliver(config, &a);
        pr_config_unref(config);
    }
    return code;
}

/* For `postrider --option sendmail`: prints that the word must come first. */
int cli_cmd_family(struct cli *c)
{
    return cli_fail(CLI_USAGE, "write postrider %s first, then its own options (postrider help %s)", c->command->noun,
                    c->command->noun);
}

const char *cli_sendmail_config_option(const char *value)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/main.cf", value);
    bool of_postfix = access(pr_buf_cstr(&path), F_OK) == 0 || strcmp(value, "/etc/postfix") == 0;
    pr_buf_fini(&path);
    return of_postfix ? NULL : value;
}
