#include "deploy/cli/migrate/postfix/cf.h"

#include <errno.h>

#include "common/base/array.h"
#include "common/sys/file.h"
#include "deploy/cli/base/cli.h"

enum { SERVICE_FIELDS = 8, SERVICES_MAX = 5000 };

unsigned cli_pf_logical_line(struct pr_slice *text, unsigned *line, struct pr_buf *out)
{
    struct pr_slice rest = *text, next;
    unsigned first = 0;
    pr_buf_clear(out);
    while (pr_text_line(&rest, &next)) {
        struct pr_slice content = pr_slice_trim(next);
        if (content.len > 0 && content.ptr[0] != '#') {
            if (first != 0 && content.ptr == next.ptr)
                break;
            first = first == 0 ? *line + 1 : first;
            pr_buf_add(out, next);
        }
        ++*line;
        *text = rest;
    }
    return first;
}

static struct pr_slice next_word(const char **text, const char *separators)
{
    const char *start = *text + strspn(*text, separators), *end = start;
    for (size_t depth = 0; *end != '\0' && (depth > 0 || strchr(separators, *end) == NULL); end++)
        depth = *end == '{' ? depth + 1 : *end == '}' && depth > 0 ? depth - 1 : depth;
    *text = end;
    return pr_slice(start, (size_t)(end - start));
}

const char **cli_pf_split(struct pf_config *cf, const char *text, const char *separators)
{
    size_t n = 0;
    for (const char *rest = text; next_word(&rest, separators).len > 0;)
        n++;
    const char **words = pr_arena_zalloc(&cf->arena, (n + 1) * sizeof *words);
    for (size_t i = 0; i < n; i++)
        words[i] = pr_arena_cstr(&cf->arena, next_word(&text, separators));
    return words;
}

const char *cli_pf_unbrace(struct pf_config *cf, const char *word)
{
    size_t len = strlen(word);
    return word[0] == '{' && word[len - 1] == '}'
               ? pr_arena_cstr(&cf->arena, pr_slice_trim(pr_slice(word + 1, len - 2)))
               : word;
}

static struct pf_entry *add_entry(struct pf_config *cf, const char *file, unsigned line, const char *text)
{
    struct pf_entry *e = pr_arena_alloc(&cf->arena, sizeof *e);
    *e = (struct pf_entry){.file = file, .line = line};
    if (text[0] == ' ' || text[0] == '\t') {
        e->verdict = PF_NOT_NEEDED;
        e->text = "Postfix ignores a first line that begins with white space.";
    }
    text += strspn(text, " \t");
    e->name = pr_arena_cstr(&cf->arena, pr_slice(text, strcspn(text, " \t=")));
    PR_ARRAY_GROW(cf->entries, cf->n_entries, cf->entries_cap, 64);
    return cf->entries[cf->n_entries++] = e;
}

static void supersede(struct pf_entry *e)
{
    e->verdict = PF_NOT_NEEDED;
    e->text = "A later entry of the same name replaces it.";
}

static void add_parameter(struct pf_config *cf, struct pf_service *s, unsigned line, const char *text)
{
    struct pf_entry *e = add_entry(cf, s == NULL ? "main.cf" : "master.cf", line, text);
    struct pr_slice rest = pr_slice_trim(pr_slice_str(text + strlen(e->name)));
    e->service = s;
    if (e->verdict != PF_OPEN)
        return;
    if (e->name[0] == '\0' || rest.len == 0 || rest.ptr[0] != '=') {
        e->fault = "expected name = value";
        return;
    }
    e->value = pr_arena_cstr(&cf->arena, pr_slice_trim(pr_slice_from(rest, 1)));
    struct pf_entry *earlier = pr_map_put_str(s == NULL ? &cf->parameters : &s->options, pr_slice_str(e->name), e);
    if (earlier != NULL)
        supersede(earlier);
}

void cli_pf_parse_main(struct pf_config *cf, struct pr_slice text)
{
    struct pr_buf b = {0};
    for (unsigned count = 0, line; (line = cli_pf_logical_line(&text, &count, &b)) != 0;)
        add_parameter(cf, NULL, line, pr_buf_cstr(&b));
    pr_buf_fini(&b);
}

static void register_service(struct pf_config *cf, struct pf_service *s)
{
    for (size_t i = 0; i < cf->n_services; i++)
        if (strcmp(cf->services[i]->name, s->name) == 0 && strcmp(cf->services[i]->type, s->type) == 0) {
            supersede(cf->services[i]->entry);
            pr_map_fini(&cf->services[i]->options);
            cf->services[i] = s;
            return;
        }
    PR_ARRAY_GROW(cf->services, cf->n_services, cf->services_cap, 32);
    cf->services[cf->n_services++] = s;
}

static void add_service(struct pf_config *cf, unsigned line, const char *text)
{
    struct pf_entry *e = add_entry(cf, "master.cf", line, text);
    const char **w = cli_pf_split(cf, text, " \t");
    size_t n = 0;
    while (w[n] != NULL)
        n++;
    if (e->verdict != PF_OPEN)
        return;
    if (n < SERVICE_FIELDS || cf->n_services == SERVICES_MAX) {
        e->fault = n < SERVICE_FIELDS ? "a service has eight fields" : "too many services";
        return;
    }
    struct pf_service *s = pr_arena_alloc(&cf->arena, sizeof *s);
    *s =
        (struct pf_service){.entry = e, .name = w[0], .type = w[1], .chroot = w[4], .processes = w[6], .command = w[7]};
    e->service = s;
    for (w += SERVICE_FIELDS; *w != NULL && **w == '-'; w++) {
        const char *o = strchr(*w, 'o'); /* also -vo and -oname=value */
        if (o != NULL)
            add_parameter(cf, s, line, cli_pf_unbrace(cf, o[1] != '\0' || w[1] == NULL ? o + 1 : *++w));
    }
    for (s->args = w; *w != NULL; w++)
        *w = cli_pf_unbrace(cf, *w);
    register_service(cf, s);
}

void cli_pf_parse_master(struct pf_config *cf, struct pr_slice text)
{
    struct pr_buf b = {0};
    for (unsigned count = 0, line; (line = cli_pf_logical_line(&text, &count, &b)) != 0;)
        add_service(cf, line, pr_buf_cstr(&b));
    pr_buf_fini(&b);
}

static bool read_file(struct pf_config *cf, const char *name, void (*parse)(struct pf_config *, struct pr_slice))
{
    struct pr_buf path = {0}, text = {0};
    struct pr_text_fault fault;
    pr_buf_printf(&path, "%s/%s", cf->directory, name);
    int err = pr_file_read_text(pr_buf_cstr(&path), PF_FILE_MAX, &text, &fault);
    bool binary = pr_slice_find(pr_buf_slice(&text), '\0') != SIZE_MAX;
    if (err == 0 && !binary)
        parse(cf, pr_buf_slice(&text));
    else
        cli_note("cannot read %s: %s; name the directory that has Postfix's main.cf and master.cf", path.ptr,
                 err == 0        ? "it is not a text file"
                 : err == EILSEQ ? fault.text
                                 : strerrordesc_np(err));
    pr_buf_fini(&path);
    pr_buf_fini(&text);
    return err == 0 && !binary;
}

bool cli_pf_read(struct pf_config *cf, bool master_too)
{
    return read_file(cf, "main.cf", cli_pf_parse_main) &&
           (!master_too || read_file(cf, "master.cf", cli_pf_parse_master));
}

void cli_pf_config_fini(struct pf_config *cf)
{
    for (size_t i = 0; i < cf->n_services; i++)
        pr_map_fini(&cf->services[i]->options);
    pr_map_fini(&cf->parameters);
    pr_free(cf->services);
    pr_free(cf->entries);
    pr_arena_fini(&cf->arena);
}

struct pf_entry *cli_pf_entry(const struct pf_config *cf, const struct pf_service *s, const char *name)
{
    struct pf_entry *e = s == NULL ? NULL : pr_map_get_str(&s->options, pr_slice_str(name));
    return e != NULL ? e : pr_map_get_str(&cf->parameters, pr_slice_str(name));
}
