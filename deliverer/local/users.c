/* Mail for Unix users, in the order of Postfix's local(8): alias, .forward file, mailbox, and what applies to unknown
 * names. */
#include <sys/stat.h>

#include "deliverer/local/job.h"

static void to_mailbox(struct local_job *j, const struct account *user)
{
    const struct pr_conf_local *c = j->conf;
    struct local_entry command = {.value = c->mailbox_command};
    uid_t owner = 0;
    enum local_found found = dlv_local_lookup(j, c->mailbox_commands, (const char *[]){user->name, NULL}, &command);
    if (found == LOCAL_FAILED || (found == LOCAL_FOUND && !dlv_local_table_owner(j, command.table, &owner)))
        return;
    const char *slash = pr_slice_iends(pr_slice_str(c->spool_directory), PR_SLICE_LIT("/")) ? "/" : "";
    if (found == LOCAL_FOUND && command.table->file != NULL &&
        (!dlv_local_controller(command.table->file, S_IWGRP | S_IWOTH, &owner) || owner != 0))
        dlv_local_say(j, "4.3.5", "Only root may be able to change table %s", command.table->name);
    else if (command.value != NULL && command.value[0] != '\0')
        dlv_local_command(j, user, command.value);
    else if (c->home_mailbox != NULL)
        dlv_local_store(j, *user, (struct local_mailbox){user->home, c->home_mailbox, c->mailbox_bytes, false});
    else
        dlv_local_store(j, *user,
                        (struct local_mailbox){c->spool_directory,
                                               pr_arena_printf(&j->arena, "%s%s", user->name, slash), c->mailbox_bytes,
                                               true});
}

static void to_unknown(struct local_job *j)
{
    struct pr_buf address = {0};
    (void)pr_macros_expand(&j->macros, pr_slice_str(j->conf->luser_relay), &address);
    if (j->conf->fallback_transport != NULL)
        dlv_local_transport(j, j->conf->fallback_transport);
    /* A name like "a@b" or a%b would choose where the mail goes. */
    else if (address.len == 0 || strpbrk(j->local, "@%!") != NULL || !dlv_local_catch_all(j, pr_buf_slice(&address)))
        dlv_local_say(j, "5.1.1", "Unknown user");
    pr_buf_fini(&address);
}

static int find_user(struct local_job *j, struct account *ret)
{
    struct pr_slice *of = j->macros.of;
    int error = dlv_local_account(j->local, 0, &j->arena, ret);
    if (error == 0) { /* www-data has no extension, even if - is a delimiter */
        j->user = j->local;
        of[PR_MACRO_EXTENSION] = of[PR_MACRO_DELIMITER] = PR_SLICE_LIT("");
    }
    of[PR_MACRO_LOCAL] = pr_slice_str(j->local);
    of[PR_MACRO_USER] = pr_slice_str(j->user);
    of[PR_MACRO_EXTENSION] = pr_slice_str(pr_arena_lower(&j->arena, of[PR_MACRO_EXTENSION]));
    if (pr_slice_find(of[PR_MACRO_EXTENSION], '/') != SIZE_MAX) /* commands make file names of it */
        of[PR_MACRO_EXTENSION] = PR_SLICE_LIT("");
    return error == ACCOUNT_UNKNOWN ? dlv_local_account(j->user, 0, &j->arena, ret) : error;
}

static void resolve(struct local_job *j)
{
    struct account user;
    int error = find_user(j, &user);
    if (error != 0 && error != ACCOUNT_UNKNOWN) {
        dlv_local_say(j, "4.3.0", "The user database does not answer: %s", strerror(error));
        return;
    }
    if ((error == 0 && job_only_asks(j)) || dlv_local_aliases(j) != LOCAL_MISSING ||
        dlv_local_alias(j, error == 0 && user.uid != 0 && user.uid != j->host->daemons.uid) != LOCAL_MISSING ||
        (error == 0 && dlv_local_forward_file(j, &user) != LOCAL_MISSING))
        return;
    if (j->conf->mailbox_transport != NULL)
        dlv_local_transport(j, j->conf->mailbox_transport);
    else if (error == 0)
        to_mailbox(j, &user);
    else
        to_unknown(j);
}

void dlv_local_user(struct local_job *j)
{
    if (job_only_asks(j)) {
        resolve(j);
    } else if (dlv_local_is_new(j)) {
        resolve(j);
        dlv_local_forward(j);
    }
}
