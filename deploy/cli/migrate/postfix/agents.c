/* agents.c - the services local, virtual and pipe. */
#include "deploy/cli/migrate/postfix/convert.h"

static const struct pf_row local_rows[] = {
    {"alias_maps", "local.aliases", PF_TABLES, PF_ALWAYS},
    {"home_mailbox", "local.home_mailbox", PF_TEXT, PF_IF_GIVEN},
    {"mail_spool_directory", "local.spool_directory", PF_TEXT, PF_IF_GIVEN},
    {"mailbox_command", "local.mailbox_command", PF_RAW, PF_IF_GIVEN},
    {"mailbox_command_maps", "local.mailbox_commands", PF_TABLES, PF_IF_GIVEN},
    {"luser_relay", "local.luser_relay", PF_RAW, PF_IF_GIVEN},
    {"allow_mail_to_commands", "local.allow_commands", PF_WORDS, PF_IF_GIVEN},
    {"allow_mail_to_files", "local.allow_files", PF_WORDS, PF_IF_GIVEN},
    {"default_privs", "local.default_user", PF_TEXT, PF_IF_GIVEN},
    {"mailbox_size_limit", "local.mailbox_size", PF_SIZE, PF_ALWAYS},
    {"mailbox_delivery_lock", "local.locks", PF_WORDS, PF_IF_GIVEN},
    {"command_time_limit", "local.timeout", PF_SECONDS, PF_IF_GIVEN},
    {"local_destination_concurrency_limit", "local.concurrency", PF_COUNT, PF_IF_GIVEN},
};

static const struct pf_row virtual_rows[] = {
    {"virtual_mailbox_base", "local.virtual.base", PF_TEXT, PF_IF_GIVEN},
    {"virtual_mailbox_maps", "local.virtual.mailboxes", PF_TABLES, PF_IF_GIVEN},
    {"virtual_minimum_uid", "local.virtual.minimum_uid", PF_COUNT, PF_IF_GIVEN},
    {"virtual_mailbox_limit", "local.virtual.mailbox_size", PF_SIZE, PF_ALWAYS},
};

static void local_service(struct pf_view v)
{
    cli_pf_rows(v, local_rows, PR_ARRAY_LEN(local_rows));
    for (const char **name = pf_words(v, "mailbox_transport fallback_transport"); *name != NULL; name++) {
        const char *path = PF_FORMAT(v, "local.%s", *name), *transport = cli_pf_take(v, *name, path);
        if (transport[0] != '\0')
            cli_pf_set(v, *name, path, cli_migration_string(cli_pf_via(v, *name, transport)));
    }
    for (const char **name = pf_words(v, "mailbox_transport_maps fallback_transport_maps"); *name != NULL; name++)
        if (cli_pf_peek(v, *name)[0] != '\0')
            cli_pf_hold(v, *name, "Write its entries with whole addresses into a table of routing.recipient_tables.");
    if (pf_given(v, "forward_path"))
        cli_pf_set(v, "forward_path", "local.forward_path",
                   cli_pf_list(pf_words(v, cli_pf_raw(&v.x->cf, v.service, "forward_path"))));
    if (cli_pf_peek(v, "local_command_shell")[0] != '\0') {
        cli_pf_set(v, "local_command_shell", "local.allow_commands", json_array());
        cli_pf_not_possible(
            v, "local_command_shell",
            "Commands in aliases and .forward are turned off. Set local.allow_commands if /bin/sh may run them.");
    }
    PF_STEP(v, "Make sure that root has an alias: nothing is delivered as root.");
}

static void virtual_service(struct pf_view v)
{
    cli_pf_rows(v, virtual_rows, PR_ARRAY_LEN(virtual_rows));
    for (const char **id = pf_words(v, "uid gid"); *id != NULL; id++) {
        const char *name = PF_FORMAT(v, "virtual_%s_maps", *id);
        uint32_t number;
        if (pr_parse_u32(pr_slice_str(pf_after(cli_pf_peek(v, name), "static:")), UINT32_MAX, &number) == 0)
            cli_pf_set(v, name, PF_FORMAT(v, "local.virtual.%s", *id), json_integer(number));
        else
            cli_pf_row(v, (struct pf_row){name, PF_FORMAT(v, "local.virtual.%ss", *id), PF_TABLES, PF_IF_GIVEN});
    }
}

static void pipe_service(struct pf_view v)
{
    json_t *pipe = json_object();
    pf_put(pipe, "name", v.service->name);
    for (const char **w = v.service->args; *w != NULL; w++) {
        const char *value, *key = cli_pf_cut(v, *w, '=', &value);
        if (pf_eq(key, "argv")) {
            const char *program = value[0] == '\0' && w[1] != NULL ? *++w : value;
            json_t *argv = cli_pf_list(w + 1);
            json_array_insert_new(
                argv, 0, cli_migration_string(program[0] == '/' ? program : PF_FORMAT(v, "/usr/bin/%s", program)));
            json_object_set_new(pipe, "argv", argv);
            break;
        }
        if (pf_eq(key, "eol") && cli_pf_among(value, "?n ?r?n"))
            pf_put(pipe, key, strlen(value) == 2 ? "lf" : "crlf");
        else if (pf_eq(key, "size"))
            pf_put(pipe, key, PF_FORMAT(v, "%sB", value));
        else if (!cli_pf_among(key, "user flags directory null_sender"))
            cli_pf_mark(
                v.service->entry, PF_NOT_POSSIBLE,
                PF_FORMAT(v, "Pipes have no %s=, so its mail waits: use a wrapper program, and convert again.", key));
        else if (value[0] != '\0' || pf_eq(key, "null_sender"))
            pf_put(pipe, key, value);
    }
    cli_pf_row(pf_in(v, pipe, "local.pipes[]."),
               (struct pf_row){PF_FORMAT(v, "%s_time_limit", v.service->name), "timeout", PF_SECONDS, PF_IF_GIVEN});
    if (v.service->entry->verdict == PF_CARRIED)
        cli_migration_append(v.map, "local.pipes", json_incref(pipe), NULL);
    json_decref(pipe);
}

const char *cli_pf_agent(struct pf_view v, const char *next_hop)
{
    const struct pf_service *s = v.service;
    bool pipe = pf_eq(s->command, "pipe"), local = pf_eq(s->command, "local");
    if (!pipe && !local && cli_pf_peek(v, "virtual_mailbox_base")[0] == '\0')
        return "retry:4.3.5 virtual_mailbox_base is not set"; /* Postfix defers such mail too */
    if (s->entry->verdict < PF_CARRIED) {
        cli_pf_mark(s->entry, PF_CARRIED, pipe ? "local.pipes" : local ? "local" : "local.virtual");
        PF_STEP(v, "Start the agent that delivers as other users: systemctl enable --now postrider-local");
        /* There is one set of settings, so only the service with the usual name can have options. */
        (pipe    ? pipe_service
         : local ? local_service
                 : virtual_service)(pf_as(pf_top(v), pipe ? s : cli_pf_service(v, s->command)));
        cli_pf_not_needed(v, PF_FORMAT(v, "%s_destination_recipient_limit", s->name),
                          "Each recipient is delivered separately.");
    }
    if (s->entry->verdict == PF_NOT_POSSIBLE)
        return "retry:4.3.5 The transport is not converted";
    return pipe ? PF_FORMAT(v, "pipe:%s%s%s", s->name, next_hop[0] == '\0' ? "" : ":", next_hop) : s->command;
}
