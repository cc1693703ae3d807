/* indexed.c - Postfix uses the index that postmap has made, and we use the text beside it. They may differ. */
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "deploy/cli/base/child.h"
#include "deploy/cli/migrate/postfix/convert.h"

static int dump(struct cli *c)
{
    (void)close(STDERR_FILENO);
    (void)execl(c->args[0], c->args[0], "-s", c->args[1], (char *)NULL);
    return CLI_FAILED;
}

/* Without what postalias may change, and its own entries. */
static void add_line(json_t *set, const char *line)
{
    struct pr_buf plain = {0};
    if (pf_after(line, "@:") != NULL || pf_after(line, "YP_") != NULL)
        return;
    for (; *line != '\0'; line++)
        if (!pr_is_space(*line) && strchr(",:\"", *line) == NULL)
            pr_buf_char(&plain, pr_lower(*line));
    (void)json_object_set_new_nocheck(set, pr_buf_cstr(&plain), json_true());
    pr_buf_fini(&plain);
}

/* The entries that Postfix has. NULL: it is not installed, or cannot list them. */
static json_t *indexed_entries(struct pf_view v, const char *program, const char *spec)
{
    struct cli c = *v.x->m.cli;
    struct cli_child child;
    char *args[] = {pr_arena_printf(&v.x->cf.arena, "/usr/sbin/%s", program),
                    pr_arena_printf(&v.x->cf.arena, "%s", spec)};
    char *line = NULL;
    size_t room = 0;
    c.args = args;
    if (access("/usr/lib/postfix", F_OK) != 0 || cli_child_start(&c, dump, false, &child) != CLI_OK)
        return NULL;
    json_t *set = json_object();
    while (getline(&line, &room, child.out) > 0)
        add_line(set, line);
    free(line);
    if (cli_child_end(&child) == CLI_OK)
        return set;
    json_decref(set);
    return NULL;
}

void cli_pf_compare_index(struct pf_view v, const char *name, const char *type, const char *path)
{
    const char *index = PF_FORMAT(v, "%s.%s", path, cli_pf_among(type, "hash btree") ? "db" : type);
    const char *program = cli_pf_among(name, "alias_maps local_recipient_maps") ? "postalias" : "postmap";
    const char **lines = cli_pf_lines(v, path);
    struct stat of_text;
    struct stat of_index;
    if (lines == NULL || stat(path, &of_text) != 0 || stat(index, &of_index) != 0)
        return;
    json_t *theirs = indexed_entries(v, program, PF_FORMAT(v, "%s:%s", type, path));
    json_t *ours = json_object();
    json_t *keys = json_object();
    for (const char *value; *lines != NULL; lines++) { /* of a repeated key the first line counts */
        const char *key = pr_arena_lower(&v.x->cf.arena, pr_slice(*lines, strcspn(*lines, " \t")));
        key = program[4] == 'a' ? cli_pf_cut(v, key, ':', &value) : key;
        if (json_object_get(keys, key) == NULL && json_object_set_new_nocheck(keys, key, json_true()) == 0)
            add_line(ours, *lines);
    }
    if (theirs != NULL && !json_equal(theirs, ours))
        cli_pf_not_possible(v, name,
                            PF_FORMAT(v,
                                      "Postfix uses %s, and Postrider the text beside it, which differs. Compare it "
                                      "with `%s -s %s:%s`, and run %s.",
                                      index, program, type, path, program));
    else if (theirs == NULL && of_text.st_mtime > of_index.st_mtime)
        PF_STEP(v, "Check %s: Postrider reads it, and it is newer than the index that Postfix uses.", path);
    json_decref(theirs);
    json_decref(ours);
    json_decref(keys);
}
