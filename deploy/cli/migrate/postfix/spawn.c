/* spawn.c - a spawn service on a TCP port becomes a pair of systemd units, which run its program for each connection.
 */
#include "deploy/cli/migrate/postfix/convert.h"

/* As one word of ExecStart, with nothing expanded. */
static void add_argument(struct pr_buf *out, const char *word)
{
    pr_buf_str(out, out->len > 0 ? " \"" : "\"");
    for (; *word != '\0'; word++)
        if (*word == '%' || *word == '$')
            pr_buf_printf(out, "%c%c", *word, *word);
        else if (*word == '"' || *word == '\\' || (unsigned char)*word < ' ')
            pr_buf_printf(out, "\\x%02x", (unsigned)*word);
        else
            pr_buf_char(out, *word);
    pr_buf_char(out, '"');
}

/* NULL: Postfix would not run it either. */
static const char *service_unit(struct pf_view v)
{
    const char **w = v.service->args, *user = "", *group = "";
    struct pr_buf command = {0};
    for (; *w != NULL && pf_after(*w, "user=") != NULL; w++)
        user = cli_pf_cut(v, pf_after(*w, "user="), ':', &group);
    /* systemd takes "+" before a program as an order to run it as root. */
    if (*w == NULL || !cli_pf_among(*w, "argv=[/a-z0-9]*") || !cli_pf_among(user, "[a-z_]*") || pf_eq(user, "root") ||
        pf_eq(group, "root") || pr_is_digit(group[0]) ||
        cli_pf_among(PF_FORMAT(v, "%s%s", user, group), "*[!a-z0-9_.-]*"))
        return NULL;
    for (add_argument(&command, pf_after(*w++, "argv=")); *w != NULL; w++)
        add_argument(&command, *w);
    const char *own = PF_FORMAT(v, "%s_time_limit", v.service->name);
    uint64_t seconds =
        cli_pf_number(v, pf_given(v, own) ? own : "command_time_limit", "RuntimeMaxSec in a systemd unit", 's');
    const char *text =
        PF_FORMAT(v,
                  "[Unit]\nCollectMode=inactive-or-failed\n\n[Service]\nExecStart=%s\nUser=%s\nGroup=%s\n"
                  "StandardInput=socket\nStandardError=journal\nRuntimeMaxSec=%llu\n",
                  pr_buf_cstr(&command), user, group, (unsigned long long)seconds);
    pr_buf_fini(&command);
    return text;
}

static const char *socket_unit(struct pf_view v)
{
    json_t *addresses = cli_pf_addresses(v);
    uint32_t processes;
    const char *limit =
        pf_eq(v.service->processes, "-") ? cli_pf_peek(v, "default_process_limit") : v.service->processes;
    if (pr_parse_u32(pr_slice_str(limit), UINT16_MAX, &processes) != 0 || processes == 0)
        processes = UINT16_MAX;
    const char *text = PF_FORMAT(v, "[Socket]\nAccept=yes\nMaxConnections=%u\nTriggerLimitBurst=0\n", processes);
    for (size_t i = 0; i < json_array_size(addresses); i++)
        text = PF_FORMAT(v, "%sListenStream=%s\n", text, json_string_value(json_array_get(addresses, i)));
    json_decref(addresses);
    return PF_FORMAT(v, "%s\n[Install]\nWantedBy=sockets.target\n", text);
}

static void convert(struct pf_view v)
{
    struct pf_entry *e = v.service->entry;
    const char *service = service_unit(v), *socket = socket_unit(v);
    if (service == NULL)
        cli_pf_mark(e, PF_NOT_POSSIBLE,
                    "It needs user=, other than root, and then argv=: correct it and convert again.");
    if (e->verdict == PF_NOT_POSSIBLE)
        return;
    const char *name = PF_FORMAT(v, "postrider-spawn-%u", e->line);
    service = cli_migration_file(&v.x->m, PF_FORMAT(v, "%s@.service", name), pr_slice_str(service), false);
    socket = cli_migration_file(&v.x->m, PF_FORMAT(v, "%s.socket", name), pr_slice_str(socket), false);
    cli_pf_mark(e, PF_CARRIED, PF_FORMAT(v, "the systemd unit %s.socket", name));
    PF_STEP(
        v, "When Postfix has stopped, copy %s and %s to /etc/systemd/system, and run: systemctl enable --now %s.socket",
        socket, service, name);
}

void cli_pf_spawn_services(struct pf_view v)
{
    for (size_t i = 0; i < v.x->cf.n_services; i++) {
        const struct pf_service *s = v.service = v.x->cf.services[i];
        if (pf_eq(s->command, "spawn") && pf_eq(s->type, "inet") && s->entry->verdict == PF_OPEN &&
            !cli_pf_is_disabled(v))
            convert(v);
    }
}
