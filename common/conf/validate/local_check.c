/* local_check.c - checks the settings for delivery as the recipient. */
#include <pwd.h>
#include <sys/un.h>

#include "common/conf/delivery/local.h"
#include "common/conf/validate/check.h"

static void check_tables(const struct conf_check *k, const char *path, const struct pr_conf_names *list)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->names[i] != NULL && !pr_conf_table_named(k->c, list->names[i]))
            error_at(k, member_or_place(k, path, NULL, i), "name it in tables", "there is no table \"%s\"",
                     list->names[i]);
}

static void check_macros(const struct conf_check *k, struct conf_mark at, const char *text)
{
    struct pr_macros empty = {0}, full;
    struct pr_buf out = {0};
    for (size_t i = 0; i < PR_MACRO_NR; i++)
        full.of[i] = PR_SLICE_LIT("x");
    if (pr_macros_expand(&empty, pr_slice_str(text), &out) == PR_EPARSE ||
        pr_macros_expand(&full, pr_slice_str(text), &out) == PR_EPARSE)
        error_at(k, at, "like $user, $(extension), $domain, $recipient or $sender; $$ for the sign itself",
                 "\"%s\" has an unknown macro", text);
    pr_buf_fini(&out);
}

static void check_user(const struct conf_check *k, struct conf_mark at, const char *text)
{
    char room[16384];
    struct passwd entry, *found = NULL;
    struct pr_buf name = {0};
    struct pr_slice group, user = pr_slice_cut(pr_slice_str(text), ':', &group);
    pr_buf_add(&name, user);
    if (pr_slice_eq_str(user, "root") || pr_slice_eq_str(group, "root") ||
        pr_slice_eq_str(user, k->c->local.deliverer_user))
        error_at(k, at, "a user for this purpose, like vmail", "no mail is delivered as root or as the daemons' user");
    else if (getpwnam_r(pr_buf_cstr(&name), &entry, room, sizeof room, &found) == 0 && found == NULL)
        warn_at(k, at, NULL, "there is no user %s on this machine: a deliverer here keeps its mail waiting", name.ptr);
    pr_buf_fini(&name);
}

/* Is the argument what follows -c of a shell? */
static bool is_script(const struct pr_conf_names *argv, size_t i)
{
    struct pr_slice option = pr_slice_str(i < 2 ? "" : argv->names[i - 1]);
    bool shell = false;
    for (size_t before = 0; before + 1 < i; before++) {
        struct pr_slice program = pr_slice_str(argv->names[before]);
        program = pr_slice_from(program, pr_slice_rfind(program, '/') + 1);
        shell = shell || (program.len <= strlen("bash") && pr_slice_iends(program, PR_SLICE_LIT("sh")));
    }
    return shell && pr_slice_starts(option, PR_SLICE_LIT("-")) && pr_slice_find(option, 'c') != SIZE_MAX;
}

static void check_pipe(const struct conf_check *k, const struct pr_conf_pipe *p)
{
    struct pr_buf out = {0};
    if (p->name != NULL && !pr_conf_is_name(p->name))
        error_at(k, place(k, "local.pipes[].name", p), "letters, digits, and - _ .", "\"%s\" is not a valid name",
                 p->name);
    if (p->user != NULL)
        check_user(k, place(k, "local.pipes[].user", p), p->user);
    if (p->flags != NULL && p->flags[strspn(p->flags, "BDFORXhqu.>")] != '\0')
        error_at(k, place(k, "local.pipes[].flags", p), "some of BDFORXhqu.>", "\"%s\" has an unknown flag", p->flags);
    if (p->argv.n == 0 && origin(k, "local.pipes[].argv", p) != NULL)
        error_at(k, place(k, "local.pipes[].argv", p), "like [/usr/bin/maildrop, -d, $user]",
                 "the pipe has no program");
    for (size_t i = 0; i < p->argv.n; i++) {
        struct conf_mark at = member_or_place(k, "local.pipes[].argv", p, i);
        struct pr_macros marked;
        for (size_t m = 0; m < PR_MACRO_NR; m++)
            marked.of[m] = PR_SLICE_LIT("\1");
        check_macros(k, at, p->argv.names[i]);
        pr_buf_clear(&out);
        (void)pr_macros_expand(&marked, pr_slice_str(p->argv.names[i]), &out);
        if ((i == 0 || is_script(&p->argv, i)) && pr_slice_find(pr_buf_slice(&out), '\1') != SIZE_MAX)
            error_at(k, at, "pass it as an argument: [/bin/sh, -c, 'program \"$$1\"', sh, $sender]",
                     "with a macro here, senders could choose what is run");
    }
    pr_buf_fini(&out);
}

static void check_hop(const struct conf_check *k, struct conf_mark at, const struct pr_conf_route *r)
{
    const struct pr_conf_local *l = &k->c->local;
    struct pr_slice nexthop;
    if (r->text == NULL || !pr_route_kind(r)->as_user || pr_route_is_local(r))
        return;
    if (strcmp(r->text, "virtual:") != 0) {
        if (pr_config_pipe(k->c, pr_slice_str(r->text), &nexthop) == NULL)
            error_at(k, at, "add it to local.pipes", "there is no %s", r->text);
    } else if (l->virtual_.base == NULL || l->virtual_.mailboxes.n == 0 || l->virtual_.uid + l->virtual_.uids.n == 0 ||
               l->virtual_.gid + l->virtual_.gids.n == 0) {
        warn_at(k, at, "set base, mailboxes, uid and gid in local.virtual",
                "the virtual mailboxes are not set up: their mail waits");
    }
}

static void check_transport(const struct conf_check *k, const char *path, const char *text)
{
    struct pr_arena arena = {0};
    struct pr_conf_route r;
    if (text == NULL)
        return;
    if (!pr_conf_hop_read(text, &arena, &r) || !pr_route_kind(&r)->in_tables || r.kind == PR_ROUTE_MX ||
        (r.kind == PR_ROUTE_HOST && r.mx_of_host) || r.implicit_tls || pr_route_is_local(&r))
        error_at(k, place(k, path, NULL),
                 "lmtp:unix:/path, lmtp:[host]:port, [host]:port, pipe:NAME, virtual, discard or error:TEXT",
                 "\"%s\" cannot be used here", text);
    else
        check_hop(k, place(k, path, NULL), &r);
    pr_arena_fini(&arena);
}

static void check_aliases(const struct conf_check *k)
{
    if (k->c->rewrite.maps[MAIL_MAP_ALIASES].n > 0 && k->c->local.aliases.n > 0)
        error_at(k, place(k, "rewrite.aliases", NULL),
                 "move the tables to local.aliases, which apply on delivery, as in Postfix",
                 "rewrite.aliases and local.aliases exclude each other");
}

void pr_conf_local_check(const struct conf_check *k)
{
    const struct pr_conf_local *l = &k->c->local;
    check_aliases(k);
    check_tables(k, "local.aliases", &l->aliases);
    check_tables(k, "local.mailbox_commands", &l->mailbox_commands);
    check_tables(k, "local.virtual.mailboxes", &l->virtual_.mailboxes);
    check_tables(k, "local.virtual.uids", &l->virtual_.uids);
    check_tables(k, "local.virtual.gids", &l->virtual_.gids);
    check_transport(k, "local.mailbox_transport", l->mailbox_transport);
    check_transport(k, "local.fallback_transport", l->fallback_transport);
    check_macros(k, place(k, "local.luser_relay", NULL), l->luser_relay);
    for (size_t i = 0; i < l->forward_path.n; i++)
        check_macros(k, member_or_place(k, "local.forward_path", NULL, i), l->forward_path.names[i]);
    if (origin(k, "local.default_user", NULL) != NULL)
        check_user(k, place(k, "local.default_user", NULL), l->default_user);
    if (l->spool_directory != NULL && l->spool_directory[0] != '/')
        error_at(k, place(k, "local.spool_directory", NULL), "like /var/mail", "\"%s\" is not an absolute path",
                 l->spool_directory);
    if (pr_slice_str(l->socket).len >= sizeof(struct sockaddr_un){0}.sun_path)
        error_at(k, place(k, "local.socket", NULL), NULL, "the path is too long for a unix socket");
    for (size_t i = 0; i < l->n_pipes; i++)
        check_pipe(k, &l->pipes[i]);
    for (size_t i = 0; i < k->c->n_routes; i++)
        check_hop(k, place(k, "routes[].via", &k->c->routes[i]), &k->c->routes[i]);
}
