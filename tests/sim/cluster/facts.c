/* What the operator knows to be stored. A change that was confirmed must show on every node from then on, whatever else
 * is changed. One that was not may still arrive at any time, so its name is never used again. */
#include "operator.h"

enum { NAMES = 2 };

/* # stands for the name. */
static const struct kind {
    const char *operations;
    const char *set, *set_body, *unset, *unset_body;
    const char *read, *shows;
} kinds[] = {
    {"changeSuspension", "POST suspensions", "{'action':'suspend','destination':'#.example'}", "POST suspensions",
     "{'action':'resume','destination':'#.example'}", "GET suspensions", "'#.example'"},
    {"changeOverride", "POST overrides",
     "{'action':'set','destination':'#.example','limits':{'connections':2},'for_s':9000000}", "POST overrides",
     "{'action':'unset','destination':'#.example'}", "GET overrides", "'#.example'"},
    {"changeSuppressions", "POST suppressions", "{'action':'add','addresses':['#@example.org']}", "POST suppressions",
     "{'action':'remove','addresses':['#@example.org']}", "GET suppressions?address=#@example.org", "'#@example.org'"},
    {"replaceTenant", "PUT tenants/#", "{'connections':7}", "PUT tenants/#", "{'connections':8}", "GET tenants/#",
     "'connections':7"},
    {"createDomain deleteDomain", "POST domains", "{'tenant':'blog','name':'#.example'}", "DELETE domains/#.example",
     "", "GET domains", "'#.example'"},
    {"createCredential deleteCredential", "POST credentials", "{'tenant':'blog','label':'#'}",
     "DELETE credentials/blog/#", "", "GET credentials", "'#'"},
    {"createWebhook deleteWebhook", "POST webhooks", "{'tenant':'shop0','label':'#','url':'https://shop.example/'}",
     "DELETE webhooks/shop0/#", "", "GET webhooks", "'#'"},
};

static struct fact {
    const struct kind *kind; /* NULL: nothing is known */
    unsigned name;
    bool is_set;
} facts[PR_ARRAY_LEN(kinds) * NAMES];
static unsigned names;

static const char *about(const struct fact *f, const char *pattern)
{
    const char *mark = strchr(pattern, '#');
    return mark == NULL ? pattern : format("%.*sn%u%s", (int)(mark - pattern), pattern, f->name, mark + 1);
}

/* False: the node gives no complete answer. */
static bool check(struct world *w, const struct fact *f, unsigned node)
{
    if (f->kind == NULL)
        return true;
    const char *request = about(f, f->kind->read), *shows = about(f, f->kind->shows);
    struct answer a = api_ask(w, node, request, NULL);
    if ((a.confirmed || a.status == 404) && answer_has(&a, shows) != f->is_set)
        broken("queue-%u: %s %s %s, against a confirmed change", node + 1, request, f->is_set ? "lacks" : "shows",
               shows);
    return a.confirmed;
}

bool facts_change(struct world *w, const char *operation)
{
    const struct kind *k = kinds;
    while (strstr(k->operations, operation) == NULL)
        if (++k == kinds + PR_ARRAY_LEN(kinds))
            return false;
    struct fact *f = &facts[(size_t)(k - kinds) * NAMES + between(w, 0, NAMES - 1)];
    if (f->kind == NULL)
        *f = (struct fact){k, ++names, false};
    f->is_set = !f->is_set;
    struct answer a =
        api_ask_any(w, about(f, f->is_set ? k->set : k->unset), about(f, f->is_set ? k->set_body : k->unset_body));
    if (a.status == 400)
        broken("%s: %s", operation, a.body);
    f->kind = a.confirmed ? k : NULL;
    (void)check(w, f, (unsigned)between(w, 0, w->plan.nodes - 1));
    return true;
}

void facts_check_one(struct world *w)
{
    const struct fact *f = &facts[between(w, 0, PR_ARRAY_LEN(facts) - 1)];
    (void)check(w, f, (unsigned)between(w, 0, w->plan.nodes - 1));
}

void facts_check_all(struct world *w)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(facts) * w->plan.nodes; i++)
        for (unsigned s = 0; !check(w, &facts[i / w->plan.nodes], (unsigned)(i % w->plan.nodes)); s++) {
            if (s == 30)
                broken("%s gets no complete answer", facts[i / w->plan.nodes].kind->read);
            pass_ms(1000);
        }
}
