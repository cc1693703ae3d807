/* cmd_man.c - writes manual pages in troff's man macros from the table of commands; `cmake --install` installs them. */
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/names.h"

/* Escapes backslashes, hyphens and dots at the start of a line, which have a meaning in troff. */
static void text(struct pr_slice s, struct pr_buf *out)
{
    for (size_t i = 0; i < s.len; i++) {
        bool begins = i == 0 || s.ptr[i - 1] == '\n';
        if (begins && (s.ptr[i] == '.' || s.ptr[i] == '\''))
            pr_buf_str(out, "\\&");
        if (s.ptr[i] == '\\')
            pr_buf_str(out, "\\e");
        else if (s.ptr[i] == '-')
            pr_buf_str(out, "\\-");
        else
            pr_buf_char(out, s.ptr[i]);
    }
}

static void words(const char *s, struct pr_buf *out)
{
    text(pr_slice_str(s), out);
}

/* Lines that begin with a blank are printed as they are; all others are filled. */
static void paragraph(const char *s, struct pr_buf *out)
{
    bool verbatim = false;
    for (struct pr_slice rest = pr_slice_str(s); rest.len > 0;) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        bool as_is = line.len > 0 && line.ptr[0] == ' ';
        if (as_is != verbatim)
            pr_buf_str(out, as_is ? ".nf\n" : ".fi\n");
        verbatim = as_is;
        if (line.len == 0)
            pr_buf_str(out, ".sp");
        else
            text(line, out);
        pr_buf_char(out, '\n');
    }
    if (verbatim)
        pr_buf_str(out, ".fi\n");
}

static void head(const char *name, unsigned section, const char *summary, struct pr_buf *out)
{
    pr_buf_str(out, ".TH ");
    for (const char *p = name; *p != '\0'; p++)
        pr_buf_char(out, *p >= 'a' && *p <= 'z' ? (char)(*p - 'a' + 'A') : *p);
    pr_buf_printf(out, " %u \"\" \"Postrider %s\"\n.SH NAME\n", section, POSTRIDER_VERSION);
    words(name, out);
    pr_buf_str(out, " \\- ");
    words(summary, out);
    pr_buf_str(out, "\n.SH SYNOPSIS\n");
}

static void option(const struct cli_command *c, size_t i, struct pr_buf *out)
{
    const struct cli_option_info *o = &cli_options[i];
    pr_buf_str(out, ".TP\n");
    if (o->letter != 0)
        pr_buf_printf(out, "\\fB\\-%c\\fR, ", o->letter);
    pr_buf_str(out, "\\fB\\-\\-");
    words(o->name, out);
    pr_buf_str(out, "\\fR");
    if (o->metavar != NULL)
        pr_buf_printf(out, " \\fI%s\\fR", o->metavar);
    pr_buf_char(out, '\n');
    words(cli_option_help(c, i), out);
    pr_buf_char(out, '\n');
}

static void command(const struct cli_command *c, struct pr_buf *out)
{
    pr_buf_printf(out, ".TP\n\\fB%s%s%s\\fR", CLI_NAME_ARG(c));
    if (c->args[0] != '\0') {
        pr_buf_char(out, ' ');
        words(c->args, out);
    }
    for (unsigned i = CLI_TIMEOUT_OPT + 1; i < CLI_OPTION_NR; i++)
        if (cli_takes(c, i)) {
            pr_buf_str(out, " [\\-\\-");
            words(cli_options[i].name, out);
            pr_buf_printf(out, "%s%s]", cli_options[i].metavar == NULL ? "" : " ",
                          cli_options[i].metavar == NULL ? "" : cli_options[i].metavar);
        }
    pr_buf_char(out, '\n');
    words(c->summary, out);
    pr_buf_str(out, ".\n");
    if (c->details != NULL) {
        pr_buf_str(out, ".sp\n");
        paragraph(c->details, out);
    }
    cli_help_aliases(c, out);
    for (unsigned i = 0; i < CLI_OPTION_NR; i++)
        if (cli_has_own_help(c, i)) {
            pr_buf_str(out, ".RS\n");
            option(c, i, out);
            pr_buf_str(out, ".RE\n");
        }
}

static void files(struct pr_buf *out)
{
    pr_buf_str(out, ".SH FILES\n.TP\n/etc/postrider/postrider.yaml\nThe configuration of all programs.\n"
                    ".SH ENVIRONMENT\n.TP\nPOSTRIDER_CONFIG\nThe path of another configuration file.\n"
                    ".TP\nPOSTRIDER_TOKEN\nThe token for calling the admin API over TCP.\n");
}

static void also(const char *list, struct pr_buf *out)
{
    pr_buf_str(out, ".SH SEE ALSO\n");
    words(list, out);
    pr_buf_char(out, '\n');
}

static void command_page(const char *name, struct pr_buf *out)
{
    head(name, 1, "operate the Postrider mail system", out);
    pr_buf_str(out, "\\fBpostrider\\fR \\fICOMMAND\\fR [options]\n.SH DESCRIPTION\n"
                    "Manages the queue, destinations, the cluster and the configuration. Data goes to standard output, messages to\n"
                    "standard error. Options may appear anywhere on the line.\n.SH COMMANDS\n");
    for (enum cli_group g = 0; g < CLI_UNLISTED; g++) {
        if (g == CLI_POSTFIX) /* these have their own pages */
            continue;
        pr_buf_printf(out, ".SS %s\n", cli_group_titles[g]);
        for (size_t i = 0; i < cli_n_commands; i++)
            if (cli_commands[i].group == g)
                command(&cli_commands[i], out);
    }
    pr_buf_str(out, ".SH OPTIONS\n");
    for (unsigned i = 0; i < CLI_OPTION_NR; i++)
        option(NULL, i, out);
    pr_buf_str(out, ".SH EXIT STATUS\n0 ok, 1 failed, 2 usage, 3 nothing matched, 4 refused, 5 unavailable (try again), 6\n"
                    "authentication, 7 partly done, 124 timeout.\n");
    files(out);
    also("sendmail(1), mailq(1), postqueue(1), postsuper(1), postrider-scheduler(8), postrider-ingress(8), postrider-deliverer(8)", out);
}

static void family_page(const char *name, struct pr_buf *out)
{
    const struct cli_command *c = cli_find_command(name, NULL);
    head(name, 1, c->summary, out);
    pr_buf_printf(out, "\\fB%s\\fR ", name);
    words(strcmp(name, "sendmail") == 0 ? "[options] [recipient...]" : c->args, out);
    pr_buf_str(out, "\n.SH DESCRIPTION\n");
    paragraph(c->details != NULL ? c->details : "Lists the queued messages in Postfix's format.\n", out);
    files(out);
    also("postrider(1)", out);
}

static const struct {
    const char *name, *summary, *details;
} daemons[] = {
    {"postrider-scheduler", "the queue of the Postrider mail system",
     "Keeps the queue, alone or together with other schedulers, and decides what may be sent now. Serves the admin API, the\n"
     "dashboard and metrics.\n"},
    {"postrider-ingress", "accepts mail for the Postrider mail system",
     "Speaks SMTP and HTTP with clients and writes each message to the queue before it replies 250.\n"},
    {"postrider-deliverer", "sends the mail of the Postrider mail system",
     "Takes jobs from the schedulers and speaks SMTP or LMTP with other servers.\n"},
    {"postrider-node", "the three daemons of the Postrider mail system in one process",
     "Does the work of postrider-scheduler, postrider-deliverer and postrider-ingress, and passes mail between them without a copy.\n"
     "\\fBpostrider run\\fR starts it if \\fBone_process\\fR is true.\n"},
};

static void daemon_page(const char *name, struct pr_buf *out)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(daemons); i++) {
        if (strcmp(daemons[i].name, name) != 0)
            continue;
        head(name, 8, daemons[i].summary, out);
        pr_buf_printf(out, "\\fB%s\\fR [\\-c \\fIFILE\\fR] [\\-\\-check] [\\-\\-allow\\-root] [\\-\\-version]\n.SH DESCRIPTION\n", name);
        paragraph(daemons[i].details, out);
        pr_buf_str(out, ".SH OPTIONS\n.TP\n\\fB\\-c\\fR, \\fB\\-\\-config\\fR \\fIFILE\\fR\nThe configuration file; without it, the defaults apply.\n"
                        ".TP\n\\fB\\-\\-check\\fR\nRead the configuration, report every error, exit.\n"
                        ".TP\n\\fB\\-\\-allow\\-root\\fR\nRun even if started as root.\n"
                        ".TP\n\\fB\\-\\-version\\fR\nPrint the version.\n"
                        ".SH SIGNALS\nSIGHUP reloads the configuration. SIGTERM stops gracefully; a second one stops at once.\n");
        files(out);
        also("postrider(1)", out);
    }
}

static void local_page(const char *name, struct pr_buf *out)
{
    head(name, 8, "delivers the mail of the Postrider mail system as its recipient", out);
    pr_buf_printf(out, "\\fB%s\\fR [\\-c \\fIFILE\\fR] [\\-\\-check] [\\-\\-version]\n.SH DESCRIPTION\n", name);
    paragraph("Serves routes with via: local, virtual or pipe:NAME. Root starts it, and only root may be able to change its\n"
              "configuration file. SIGHUP reloads that. After SIGTERM it finishes the deliveries that have begun.\n", out);
    files(out);
    also("postrider(1)", out);
}

static const struct {
    const char *name;
    unsigned section;
    void (*make)(const char *name, struct pr_buf *out);
} pages[] = {
    {"postrider", 1, command_page},         {"sendmail", 1, family_page},
    {"mailq", 1, family_page},              {"postqueue", 1, family_page},
    {"postmap", 1, family_page},            {"postalias", 1, family_page},
    {"postcat", 1, family_page},            {"qshape", 1, family_page},
    {"postfix", 1, family_page},
    {"postsuper", 1, family_page},          {"postrider-scheduler", 8, daemon_page},
    {"postrider-ingress", 8, daemon_page},  {"postrider-deliverer", 8, daemon_page},
    {"postrider-node", 8, daemon_page}, {"postrider-local", 8, local_page},
};

int cli_cmd_man(struct cli *c)
{
    struct pr_buf out = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(pages); i++) {
        if (c->n_args == 0)
            pr_buf_printf(&out, "%s.%u\n", pages[i].name, pages[i].section);
        else if (strcmp(c->args[0], pages[i].name) == 0)
            pages[i].make(pages[i].name, &out);
    }
    int code = out.len == 0 ? cli_fail(CLI_NOTHING, "there is no page %s", c->args[0]) : cli_print(&out);
    pr_buf_fini(&out);
    return code;
}
