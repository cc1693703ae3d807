/* local.aliases, which apply on delivery, as in Postfix's local(8).
 *
 * The addresses of an alias go back to the ingress, so that each is scheduled and recorded by itself. Nested aliases
 * that are plain lists are resolved first, so that nobody gets a second copy. A local member is not rewritten again. */
#include "common/mail/address.h"
#include "common/mail/rewrite/alias_list.h"
#include "common/mail/rewrite/written.h"
#include "common/table/ask.h"
#include "deliverer/local/job.h"

enum { DEPTH_MAX = 100, MEMBERS_MAX = 20000 };

struct expansion {
    struct local_job *job;
    struct pr_table_reader *reader;
    struct pr_map seen;    /* members by member_key, and the names of nested aliases */
    struct pr_map covered; /* those of them that get their copy by an alias with a delivery of its own */
    struct pr_buf lines;
    bool owned;        /* the first alias has an owner */
    const char *fault; /* a reply's text */
};

struct alias {
    const char *name, *value;
    const struct alias *above;
    unsigned depth;
};

static bool has_key(struct expansion *x, const char *key, const char **ret_value)
{
    const struct pr_conf_names *tables = &x->job->conf->aliases;
    struct pr_buf value = {0};
    enum pr_table_status status = PR_TABLE_NOT_FOUND;
    for (size_t i = 0; i < tables->n && status == PR_TABLE_NOT_FOUND; i++)
        status = pr_table_ask(x->reader, pr_slice_str(tables->names[i]), pr_slice_str(key), &value);
    if (status == PR_TABLE_FAILED)
        x->fault = "A table of aliases does not answer: see postrider table check";
    *ret_value = pr_arena_take_cstr(&x->job->arena, &value);
    return status == PR_TABLE_FOUND;
}

static bool has_owner(struct expansion *x, const char *name)
{
    const char *unused;
    return has_key(x, pr_arena_printf(&x->job->arena, "owner-%s", name), &unused);
}

static struct pr_slice mailbox_of(struct expansion *x, struct pr_slice member)
{
    struct pr_buf b = {0};
    pr_mail_written_mailbox(pr_slice_from(member, member.ptr[0] == '\\'), dlv_local_origin(x->job), &b);
    return pr_arena_take(&x->job->arena, &b);
}

/* The part before the @, in lower case. NULL: its mail does not come to us. */
static const char *local_name(struct expansion *x, struct pr_slice mailbox)
{
    const struct pr_config *c = x->job->host->config;
    char plain[MAIL_LOCAL_MAX];
    struct pr_buf transport = {0};
    struct pr_buf key = {0};
    size_t at = pr_slice_rfind(mailbox, '@');
    if (at > MAIL_LOCAL_MAX)
        return NULL;
    if (!pr_table_transport(x->reader, c, PR_SEARCH_RECIPIENT, mailbox, &transport))
        x->fault = "A routing table does not answer: see postrider table check";
    pr_mail_domain_normalize(pr_slice_from(mailbox, at + 1), &key);
    if (transport.len > 0)
        pr_buf_printf(&key, " %s", pr_buf_cstr(&transport));
    bool local = x->fault == NULL && pr_route_is_local(pr_config_route(c, pr_buf_slice(&key)));
    pr_buf_fini(&transport);
    pr_buf_fini(&key);
    return local ? pr_arena_lower(&x->job->arena, pr_mail_local_plain(pr_slice_head(mailbox, at), plain)) : NULL;
}

static const char *user_of(struct expansion *x, const char *name)
{
    return pr_arena_cstr(&x->job->arena, pr_config_local_user(x->job->host->config, pr_slice_str(name)));
}

static bool is_itself(struct expansion *x, const struct alias *a, struct pr_slice member, const char *name)
{
    return name != NULL && (strcmp(name, a->name) == 0 ||
                            (member.ptr[0] == '\\' && a->above == NULL && strcmp(user_of(x, name), x->job->user) == 0));
}

/* Any other alias needs a delivery of its own. */
static bool is_plain(struct expansion *x, const struct alias *a)
{
    struct pr_slice rest = pr_slice_str(a->value);
    for (struct pr_slice member; (member = pr_mail_alias_next(&rest)).len > 0;)
        if (pr_mail_alias_kind(member) != MAIL_ALIAS_DISCARD &&
            (pr_mail_alias_kind(member) != MAIL_ALIAS_ADDRESS || member.ptr[0] == '\\' ||
             is_itself(x, a, member, local_name(x, mailbox_of(x, member)))))
            return false;
    return true;
}

static bool find_alias(struct expansion *x, const char *name, struct alias *ret)
{
    ret->name = name;
    if (name == NULL || has_key(x, name, &ret->value))
        return name != NULL;
    ret->name = user_of(x, name);
    return strcmp(ret->name, name) != 0 && has_key(x, ret->name, &ret->value);
}

/* Under an owner, members without an alias are rewritten again. */
static bool stays_local(struct expansion *x, const char *name)
{
    struct alias own;
    return name != NULL && (!x->owned || find_alias(x, name, &own));
}

/* A name that stays local is the same in each domain. */
static struct pr_slice member_key(struct expansion *x, struct pr_slice mailbox)
{
    const char *name = local_name(x, mailbox);
    return stays_local(x, name) ? pr_arena_format(&x->job->arena, "%s@", name)
                                : pr_slice_str(pr_arena_lower(&x->job->arena, mailbox));
}

/* Only members without an alias, so two aliases never leave each other out. */
static void cover(struct expansion *x, const struct alias *a)
{
    struct pr_slice rest = pr_slice_str(a->value);
    struct alias other;
    for (struct pr_slice member; (member = pr_mail_alias_next(&rest)).len > 0;)
        if (pr_mail_alias_kind(member) == MAIL_ALIAS_ADDRESS &&
            !find_alias(x, local_name(x, mailbox_of(x, member)), &other))
            (void)pr_map_put_str(&x->covered, member_key(x, mailbox_of(x, member)), x);
}

static void expand(struct expansion *x, const struct alias *a);

/* False: the member is a recipient itself. */
static bool expand_nested(struct expansion *x, const struct alias *above, const char *name)
{
    struct alias nested = {.above = above, .depth = above->depth + 1};
    if (!find_alias(x, name, &nested) || has_owner(x, nested.name))
        return false;
    if (!is_plain(x, &nested)) {
        cover(x, &nested);
        return false;
    }
    for (const struct alias *a = above; a != NULL; a = a->above)
        if (strcmp(a->name, nested.name) == 0 || nested.depth > DEPTH_MAX)
            x->fault = "The aliases form a loop";
    if (pr_map_put_str(&x->seen, pr_slice_str(nested.name), x) == NULL)
        expand(x, &nested);
    return true;
}

static void expand(struct expansion *x, const struct alias *a)
{
    struct pr_slice rest = pr_slice_str(a->value);
    for (struct pr_slice member; x->fault == NULL && (member = pr_mail_alias_next(&rest)).len > 0;) {
        if (pr_mail_alias_kind(member) != MAIL_ALIAS_ADDRESS)
            continue;
        struct pr_slice mailbox = mailbox_of(x, member);
        const char *name = local_name(x, mailbox);
        bool itself = is_itself(x, a, member, name);
        if ((itself || member.ptr[0] == '\\' || !expand_nested(x, a, name)) &&
            pr_map_put_str(&x->seen, member_key(x, mailbox), x) == NULL)
            pr_buf_printf(&x->lines, "%c%.*s\n",
                          itself                 ? 'S'
                          : stays_local(x, name) ? 'L'
                                                 : 'F',
                          PR_SLICE_ARG(mailbox));
        if (pr_map_count(&x->seen) > MEMBERS_MAX)
            x->fault = "The alias has too many members";
    }
}

static void add_owner(struct expansion *x, const char *name, struct pr_buf *out)
{
    struct mail_rewrite_rules rules;
    size_t n = 0;
    pr_config_rewrite_rules(x->job->host->config, &rules);
    struct pr_slice owner = mailbox_of(x, pr_arena_format(&x->job->arena, "owner-%s", name));
    struct mail_rewrite *w = pr_mail_rewrite_new(&rules, MAIL_REWRITE_SENDER, owner, true);
    if (pr_table_rewrite(x->reader, w) == MAIL_REWRITE_DONE)
        owner = pr_mail_rewrite_results(w, &n)[0];
    else
        x->fault = "The alias's owner cannot be rewritten: see postrider table check";
    pr_buf_printf(out, "O%.*s\n", PR_SLICE_ARG(owner));
    pr_mail_rewrite_free(w);
}

/* The result is a reply, or "=" and lines: O owner, S the recipient itself, L a local member, F any other. */
static void list_members(struct local_job *j, const void *data, struct pr_buf *out)
{
    const struct alias *a = data;
    struct expansion x = {.job = j, .reader = pr_table_reader_new(j->host->config)};
    x.owned = has_owner(&x, a->name);
    pr_buf_char(out, '=');
    if (x.owned)
        add_owner(&x, a->name, out);
    expand(&x, a);
    for (struct pr_slice rest = pr_buf_slice(&x.lines), line; (line = pr_slice_cut(rest, '\n', &rest)).len > 0;)
        if (line.ptr[0] == 'S' || pr_map_get_str(&x.covered, member_key(&x, pr_slice_from(line, 1))) == NULL)
            pr_buf_printf(out, "%.*s\n", PR_SLICE_ARG(line));
    if (x.fault != NULL) {
        pr_buf_clear(out);
        dlv_agent_say(out, "4.3.0", "%s", x.fault);
    }
    pr_map_fini(&x.seen);
    pr_map_fini(&x.covered);
    pr_buf_fini(&x.lines);
}

/* The owner hears of failures, whatever the sender asked for (RFC 3461 5.2.7.1). */
static void send_as_owner(struct local_job *j, struct pr_slice owner)
{
    j->order.d.sender = j->macros.of[PR_MACRO_SENDER] = owner;
    j->order.d.notify = 0;
}

/* LOCAL_MISSING: the recipient itself is among them. */
static enum local_found forward_members(struct local_job *j, const struct alias *alias)
{
    struct pr_slice lines = dlv_local_run(j, &j->host->daemons, list_members, alias, false);
    if (!pr_slice_starts(lines, PR_SLICE_LIT("="))) {
        dlv_local_step_ended(j, 0, lines);
        return LOCAL_FAILED;
    }
    lines = pr_slice_from(lines, 1);
    bool stays = false;
    for (struct pr_slice line; (line = pr_slice_cut(lines, '\n', &lines)).len > 0;) {
        struct pr_slice mailbox = pr_slice_from(line, 1);
        if (line.ptr[0] == 'S')
            stays = true;
        else if (line.ptr[0] == 'O')
            send_as_owner(j, mailbox);
        else if (!dlv_local_forward_to(j, line.ptr[0] == 'L' ? &j->members : &j->forwards, mailbox))
            dlv_local_say(j, "4.2.4", "The alias has an entry that is not an address");
    }
    return stays ? LOCAL_MISSING : LOCAL_FOUND;
}

enum local_found dlv_local_aliases(struct local_job *j)
{
    struct local_entry entry;
    enum local_found found = dlv_local_lookup(j, j->conf->aliases, (const char *[]){j->local, j->user, NULL}, &entry);
    if (found != LOCAL_FOUND || job_only_asks(j))
        return found;
    enum local_found members = forward_members(j, &(struct alias){.name = entry.key, .value = entry.value});
    if (members == LOCAL_FAILED)
        return members;
    dlv_local_forward(j); /* before a command can hang */
    dlv_local_progress_keep(j);
    found = dlv_local_alias_targets(j, &entry);
    return found == LOCAL_FOUND ? members : found;
}

bool dlv_local_catch_all(struct local_job *j, struct pr_slice address)
{
    struct pr_slice rest = address, first = pr_mail_alias_next(&rest);
    if (j->conf->aliases.n == 0 || job_only_asks(j) || first.len != address.len ||
        pr_mail_alias_kind(first) != MAIL_ALIAS_ADDRESS)
        return dlv_local_forward_to(j, &j->forwards, address);
    return forward_members(j, &(struct alias){.name = "", .value = pr_arena_cstr(&j->arena, address)}) != LOCAL_MISSING;
}
