/* Aliases, .forward files and :include: files. What a list names is done with the rights of the user who can change
 * it, and for root with those of local.default_user. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/conf/receiving/virtual.h"
#include "common/mail/address.h"
#include "common/mail/rewrite/alias_list.h"
#include "common/mail/rewrite/written.h"
#include "common/sys/file.h"
#include "deliverer/local/job.h"

enum { LIST_MAX = 1 << 20, DEPTH_MAX = 10, TARGETS_MAX = 100, ADDRESSES_MAX = 20000 };

struct walk {
    struct local_job *job;
    unsigned members, includes, targets; /* targets: those that are not addresses */
    bool names_self;
};

struct list {
    const char *kind; /* as in local.allow_commands */
    const char *name;
    struct account owner;
    unsigned depth;
};

struct list_file {
    const char *path;
    bool optional; /* a .forward file */
};

/* The result is "=TEXT", "-" for none, or a reply. */
static void read_file(struct local_job *j, const void *data, struct pr_buf *out)
{
    const struct list_file *f = data;
    struct pr_buf text = {0};
    struct pr_text_fault fault;
    struct stat st;
    int fd = open(f->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC), error = fd < 0 ? errno : 0;
    if (f->optional && (error == ENOENT || error == ENOTDIR || error == EACCES || error == ENAMETOOLONG)) {
        pr_buf_char(out, '-');
    } else if (f->optional && fd >= 0 &&
               (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || (st.st_mode & S_IWOTH) != 0 ||
                (st.st_uid != 0 && st.st_uid != getuid()))) {
        pr_warn(j->host->log, "forward_file_ignored", PR_S("file", f->path),
                PR_S("error", "it must be a regular file that other users cannot change"));
        pr_buf_char(out, '-');
    } else if (error == 0 && (error = pr_file_read_text_fd(fd, LIST_MAX, &text, &fault)) == 0) {
        pr_buf_char(out, '=');
        pr_buf_add(out, pr_buf_slice(&text));
    } else {
        dlv_agent_say(out, "4.2.4", "%s cannot be read: %s", f->path, strerror(error));
    }
    if (fd >= 0)
        (void)close(fd);
    pr_buf_fini(&text);
}

static enum local_found read_as(struct local_job *j, const struct account *as, struct list_file f, struct pr_slice *ret)
{
    struct pr_slice result = dlv_local_run(j, as, read_file, &f, false);
    if (pr_slice_eq_str(result, "-"))
        return LOCAL_MISSING;
    if (!pr_slice_starts(result, PR_SLICE_LIT("="))) {
        dlv_local_step_ended(j, 0, result);
        return LOCAL_FAILED;
    }
    *ret = pr_slice_from(result, 1);
    return LOCAL_FOUND;
}

struct pr_slice dlv_local_origin(const struct local_job *j)
{
    const char *origin = j->host->config->rewrite.origin;
    return origin != NULL ? pr_slice_str(origin) : j->macros.of[PR_MACRO_DOMAIN];
}

bool dlv_local_forward_to(struct local_job *j, struct local_addresses *list, struct pr_slice address)
{
    struct pr_buf mailbox = {0};
    struct pr_slice rest;
    struct mail_address a;
    pr_mail_written_mailbox(address, dlv_local_origin(j), &mailbox);
    if (pr_mail_address_parse(pr_arena_take(&j->arena, &mailbox), MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a,
                              &rest) != 0)
        return false;
    PR_ARRAY_GROW(list->of, list->n, list->cap, 8);
    list->of[list->n++] = a.text;
    return true;
}

static bool is_self(const struct local_job *j, const struct list *l, struct pr_slice address)
{
    char plain[MAIL_LOCAL_MAX];
    size_t at = pr_slice_rfind(address, '@');
    struct pr_slice local = pr_mail_local_plain(pr_slice_head(address, PR_MIN(at, (size_t)MAIL_LOCAL_MAX)), plain);
    struct pr_slice domain = at == SIZE_MAX ? j->macros.of[PR_MACRO_DOMAIN] : pr_slice_from(address, at + 1);
    /* The ingress has made other forms of the name in an alias recipients of their own. */
    if (strcmp(l->kind, "alias") == 0) /* for local.aliases, aliases.c decides */
        return j->conf->aliases.n == 0 && pr_slice_ieq_str(local, j->local) &&
               pr_mail_domain_eq(domain, j->macros.of[PR_MACRO_DOMAIN]);
    return (pr_slice_ieq_str(local, j->local) || pr_slice_ieq_str(local, j->user)) &&
           (at == SIZE_MAX || pr_config_is_local(j->host->config, domain));
}

static void take_address(struct walk *w, const struct list *l, struct pr_slice address)
{
    address = pr_text_trim(pr_slice_from(address, address.ptr[0] == '\\'));
    if (is_self(w->job, l, address))
        w->names_self = true;
    else if (strcmp(l->kind, "alias") != 0 && !dlv_local_forward_to(w->job, &w->job->forwards, address))
        dlv_local_say(w->job, "4.2.4", "%s has an entry that is not an address", l->name);
}

static void take_list(struct walk *w, const struct list *l, struct pr_slice text);

static void include(struct walk *w, const struct list *from, const char *path)
{
    struct local_job *j = w->job;
    struct list l = {"include", path, from->owner, from->depth + 1};
    struct pr_slice text;
    uid_t uid = 0;
    if (dlv_local_step(j, "include", pr_slice_str(path)) == 0)
        return;
    if (path[0] != '/' || l.depth > DEPTH_MAX)
        dlv_local_say(j, "4.2.4", "%s has an :include: that is nested too deeply, or lacks an absolute path",
                      from->name);
    else if (l.owner.uid == 0 && !dlv_local_controller(path, S_IWOTH, &uid))
        dlv_local_say(j, "4.2.4", "%s is missing, or several users can change it", path);
    else if ((uid == 0 || dlv_local_need_account(j, NULL, uid, &l.owner)) &&
             read_as(j, l.owner.uid == 0 ? &j->host->daemons : &l.owner, (struct list_file){path, false}, &text) ==
                 LOCAL_FOUND)
        take_list(w, &l, text);
}

static void deliver_to(struct local_job *j, const struct list *l, bool command, const char *target)
{
    struct account as = l->owner;
    if (!pr_conf_names_have(command ? &j->conf->allow_commands : &j->conf->allow_files, l->kind))
        dlv_local_say(j, "5.7.1", "Mail to %s is not allowed in %s", command ? "commands" : "files", l->name);
    else if (target[0] == '\0')
        dlv_local_say(j, "4.2.4", "%s has an empty command", l->name);
    else if (as.uid == 0 && !dlv_local_need_account(j, j->conf->default_user, 0, &as))
        return;
    else if (command)
        dlv_local_command(j, &as, target);
    else
        dlv_local_store(j, as, (struct local_mailbox){"/", target, j->conf->mailbox_bytes, false});
}

static void take_member(struct walk *w, const struct list *l, struct pr_slice member)
{
    struct local_job *j = w->job;
    struct pr_buf target = {0};
    enum mail_alias_kind kind = pr_mail_alias_kind(member);
    pr_mail_alias_target(member, &target);
    if (kind == MAIL_ALIAS_ADDRESS && l->owner.uid != 0 && pr_slice_starts(pr_buf_slice(&target), PR_SLICE_LIT("~/"))) {
        const char *path = pr_arena_printf(&j->arena, "%s%s", l->owner.home, pr_buf_cstr(&target) + 1);
        kind = MAIL_ALIAS_FILE;
        pr_buf_clear(&target);
        pr_buf_str(&target, path);
    }
    w->targets += kind != MAIL_ALIAS_ADDRESS;
    w->includes += kind == MAIL_ALIAS_INCLUDE;
    if (++w->members > ADDRESSES_MAX || w->targets > TARGETS_MAX)
        dlv_local_say(j, "4.2.4", "%s has too many entries", l->name);
    else if (kind == MAIL_ALIAS_ADDRESS)
        take_address(w, l, member);
    else if (kind == MAIL_ALIAS_INCLUDE)
        include(w, l, pr_buf_cstr(&target));
    else if (kind == MAIL_ALIAS_DISCARD)
        dlv_local_say(j, "2.0.0", "Discarded: /dev/null");
    else
        deliver_to(j, l, kind == MAIL_ALIAS_COMMAND, pr_buf_cstr(&target));
    pr_buf_fini(&target);
}

static void take_list(struct walk *w, const struct list *l, struct pr_slice text)
{
    for (struct pr_slice line, member; pr_text_line(&text, &line);) {
        line = pr_text_trim(line);
        if (pr_slice_starts(line, PR_SLICE_LIT("#")))
            continue;
        while (w->members <= ADDRESSES_MAX && (member = pr_mail_alias_next(&line)).len > 0)
            take_member(w, l, member);
    }
}

/* Does the ingress leave a part of this alias to us? */
static bool has_targets(struct pr_slice value)
{
    for (struct pr_slice member; (member = pr_mail_alias_next(&value)).len > 0;)
        if (pr_mail_alias_kind(member) != MAIL_ALIAS_ADDRESS && pr_mail_alias_kind(member) != MAIL_ALIAS_DISCARD)
            return true;
    return false;
}

/* Mail that was in the queue before its alias existed goes back to the ingress, which expands it. */
static bool send_back(struct local_job *j, const char *alias)
{
    struct walk w = {.job = j};
    take_list(&w, &(struct list){.kind = "alias", .name = "the alias"}, pr_slice_str(alias));
    return !w.names_self && pr_conf_owns(j->host->config, j->macros.of[PR_MACRO_DOMAIN]) &&
           dlv_local_forward_to(j, &j->forwards, j->order.d.recipient);
}

enum local_found dlv_local_alias_targets(struct local_job *j, const struct local_entry *alias)
{
    struct list l = {.kind = "alias", .name = "the alias"};
    struct walk w = {.job = j};
    uid_t uid;
    if (has_targets(pr_slice_str(alias->value)) && (!dlv_local_table_owner(j, alias->table, &uid) ||
                                                    (uid != 0 && !dlv_local_need_account(j, NULL, uid, &l.owner))))
        return LOCAL_FAILED;
    take_list(&w, &l, pr_slice_str(alias->value));
    if (w.members == w.includes)
        dlv_local_say(j, "4.2.4", "The list has no members");
    return w.names_self ? LOCAL_MISSING : LOCAL_FOUND;
}

enum local_found dlv_local_alias(struct local_job *j, bool has_mailbox)
{
    const struct pr_config *c = j->host->config;
    const struct pr_conf_names tables = {c->rewrite.maps[MAIL_MAP_ALIASES].tables, c->rewrite.maps[MAIL_MAP_ALIASES].n};
    struct local_entry alias;
    enum local_found found = dlv_local_lookup(j, tables, (const char *[]){j->local, j->user, NULL}, &alias);
    if (found != LOCAL_FOUND || job_only_asks(j))
        return found;
    if (has_targets(pr_slice_str(alias.value)))
        return dlv_local_alias_targets(j, &alias);
    return !has_mailbox && send_back(j, alias.value) ? LOCAL_FOUND : LOCAL_MISSING;
}

enum local_found dlv_local_forward_file(struct local_job *j, const struct account *user)
{
    struct pr_macros m;
    struct pr_buf path = {0};
    struct pr_slice text = {0};
    struct walk w = {.job = j};
    enum local_found found = LOCAL_MISSING;
    for (size_t i = 0; i < PR_MACRO_NR; i++) /* no address leads into another folder */
        m.of[i] = pr_slice_str(dlv_local_tame(j, j->macros.of[i], pr_slice_eq_str(j->macros.of[i], "..") ? "." : "/"));
    m.of[PR_MACRO_HOME] = pr_slice_str(user->home);
    m.of[PR_MACRO_SHELL] = pr_slice_str(user->shell);
    for (size_t i = 0; i < j->conf->forward_path.n && found == LOCAL_MISSING; i++) {
        pr_buf_clear(&path);
        if (pr_macros_expand(&m, pr_slice_str(j->conf->forward_path.names[i]), &path) == 0)
            found = read_as(j, user, (struct list_file){pr_buf_cstr(&path), true}, &text);
    }
    if (found == LOCAL_FOUND)
        take_list(&w, &(struct list){"forward", pr_buf_cstr(&path), *user, 0}, text);
    pr_buf_fini(&path);
    return found == LOCAL_FOUND && (w.names_self || w.members == w.includes) ? LOCAL_MISSING : found;
}
