/* milters.c - the checks of milters and policy servers that need no connection. */
#include <sys/stat.h>
#include <unistd.h>

#include "common/conf/load/role_files.h"
#include "common/conf/parse/value.h"
#include "common/conf/validate/check.h"

static void check_address(const struct conf_check *k, const char *path, const struct pr_conf_milter *m)
{
    struct conf_mark at = place(k, path, m);
    struct conf_fault f = {0};
    struct pr_hostport ignored;
    struct stat st;
    bool looks = m->at.unix_path != NULL && pr_conf_looks_at_files(k->report);
    if (pr_conf_parse_milter(pr_slice_str(m->address), &conf_impl(k->c)->arena, &ignored, &f) != 0)
        error_at(k, at, pr_buf_cstr(&f.hint), "%s", pr_buf_cstr(&f.message));
    else if (looks && stat(m->at.unix_path, &st) == 0 && !S_ISSOCK(st.st_mode))
        error_at(k, at, "the socket that its own configuration names", "%s is not a socket", m->at.unix_path);
    else if (looks && stat(m->at.unix_path, &st) != 0)
        warn_at(k, at, "start the program, or correct the path", "there is no socket %s now", m->at.unix_path);
    pr_conf_fault_fini(&f);
}

static void check_service(const struct conf_check *k, const struct pr_conf_milter *m)
{
    struct conf_mark at = place(k, "ingress.policy_services[].command", m);
    const char *program = m->n_command > 0 ? m->command[0] : NULL;
    if (is_written(k, "ingress.policy_services[].address", m) == is_written(k, "ingress.policy_services[].command", m))
        error_at(k, place(k, "ingress.policy_services", m),
                 "address: \"inet:127.0.0.1:10023\", or command: [/usr/bin/policyd-spf]",
                 "a policy server needs either an address or a command");
    else if (m->address != NULL && m->address[0] != '\0')
        check_address(k, "ingress.policy_services[].address", m);
    else if (m->n_command == 0 && at.line > 0)
        error_at(k, at, "like [/usr/bin/policyd-spf]", "the command is empty");
    else if (program != NULL && program[0] != '/')
        error_at(k, at, "begin it with /", "\"%s\" is not an absolute path", program);
    else if (program != NULL && pr_conf_looks_at_files(k->report) && access(program, X_OK) != 0)
        warn_at(k, at, "install it; arguments are further items of the list", "%s cannot be run", program);
}

static bool has_listener(const struct pr_config *c, const char *name)
{
    if (strcmp(name, "sendmail") == 0 || strcmp(name, "http") == 0)
        return true;
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        if (c->ingress.listeners[i].name != NULL && strcmp(c->ingress.listeners[i].name, name) == 0)
            return true;
    return false;
}

void pr_conf_milters_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->ingress.n_milters; i++) {
        const struct pr_conf_milter *m = &c->ingress.milters[i];
        if (m->address != NULL && m->address[0] != '\0')
            check_address(k, "ingress.milters[].address", m);
        for (size_t j = 0; j < m->n_listeners; j++)
            if (!has_listener(c, m->listeners[j]))
                error_at(k, place(k, "ingress.milters[].listeners", m), "a name of ingress.listeners, sendmail or http",
                         "there is no listener \"%s\"", m->listeners[j]);
    }
    for (size_t i = 0; i < c->ingress.n_services; i++)
        check_service(k, &c->ingress.services[i]);
}
