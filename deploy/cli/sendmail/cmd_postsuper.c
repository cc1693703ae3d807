/* cmd_postsuper.c - postsuper: delete, hold, release and requeue by id, by list on standard input, or all of a queue. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/wire/messages.h"
#include "deploy/cli/base/maildrop.h"
#include "deploy/cli/client/action.h"
#include "deploy/cli/client/request.h"
#include "deploy/cli/sendmail/sendmail.h"

enum { TIMEOUT_MS = 120000, BATCH = 1000, DROPS_MAX = 100000 };
static const char program[] = "postsuper";

static const struct action {
    char letter;
    const char *name, *done, *summary;
} actions[] = {
    {'d', "delete", "removed", "Deleted"},
    {'h', "hold", "placed on hold", "Placed on hold"},
    {'H', "release", "released from hold", "Released from hold"},
    {'r', "requeue", "requeued", "Requeued"},
};

/* Names of Postfix' queues, and the corresponding states. */
static const struct {
    const char *queue, *state;
} queues[] = {{"deferred", "scheduled"}, {"active", "inflight"}, {"incoming", "ready"}, {"hold", "held"}};

struct job {
    struct api api;
    uint64_t changed;
    int code;
};

static void call(struct job *j, const struct action *a, const char *key, json_t *value)
{
    json_t *body = json_pack("{s:s, s:b, s:o}", "action", a->name, "dry_run", 0, key, value), *answer = NULL;
    int code = cli_act(&j->api, body, &answer);
    if (code != CLI_OK && code != CLI_NOTHING)
        j->code = code == CLI_AUTH ? EX_NOPERM : code == CLI_USAGE ? EX_DATAERR : EX_UNAVAILABLE;
    j->changed += cli_api_num(answer, "changed") + cli_api_num(answer, "ending");
    json_decref(answer);
    json_decref(body);
}

/* ---- messages in the maildrop ---- */

/* mailq also shows messages in the maildrop. They can be deleted, but no other action is possible. */
static void one_drop(struct job *j, const struct action *a, const char *name)
{
    struct maildrop_file f;
    if (a->letter != 'd') {
        j->code = cli_sendmail_fail(program, EX_DATAERR,
                                    "%s waits in the maildrop for an ingress: it can only be deleted (-d)", name);
        return;
    }
    int rc = cli_maildrop_open(j->api.config->sendmail.spool, name, j->api.config->ingress.message_size_max, &f);
    if (rc == PR_OK) {
        cli_maildrop_close(&f, true);
        j->changed++;
    } else if (rc == PR_EAGAIN) {
        j->code = cli_sendmail_fail(program, access(j->api.config->sendmail.spool, R_OK) == 0 ? EX_TEMPFAIL : EX_NOPERM,
                                    "%s cannot be read, or is being handed over just now", name);
    }
}

/* named: the user named this queue. */
static void all_drops(struct job *j, const struct action *a, bool named)
{
    char **names = NULL;
    size_t n = 0;
    int rc = cli_maildrop_list(j->api.config->sendmail.spool, DROPS_MAX, &names, &n);
    if (named && rc == PR_EDENIED)
        j->code = cli_sendmail_fail(program, EX_NOPERM, "only root and the daemons' user may see %s",
                                    j->api.config->sendmail.spool);
    if (rc != PR_OK)
        return;
    for (size_t i = 0; i < n; i++)
        one_drop(j, a, names[i]);
    cli_maildrop_list_free(names, n);
}

/* ---- ids ---- */

static void one(struct job *j, const struct action *a, const char *id)
{
    uint64_t before = j->changed;
    if (cli_maildrop_is_name(pr_slice_str(id)))
        one_drop(j, a, id);
    else
        call(j, a, "ids", json_pack("[s]", id));
    if (j->changed > before)
        (void)fprintf(stderr, "%s: %s: %s\n", program, id, a->done);
    else if (j->code == 0)
        (void)fprintf(stderr, "%s: %s: nothing to do: it is not in the queue, or is already in that state\n", program, id);
}

/* Reads ids from standard input, one a line. */
static void from_input(struct job *j, const struct action *a)
{
    char line[256];
    json_t *ids = json_array();
    while (j->code == 0 && fgets(line, sizeof line, stdin) != NULL) {
        struct pr_slice id = pr_slice_str(line);
        while (id.len > 0 && (unsigned char)id.ptr[id.len - 1] <= ' ')
            id.len--;
        if (id.len > 0 && (id.ptr[id.len - 1] == '*' || id.ptr[id.len - 1] == '!'))
            id.len--; /* the mark that mailq adds to ids */
        line[id.len] = '\0';
        if (cli_maildrop_is_name(id))
            one_drop(j, a, line);
        else if (id.len > 0)
            (void)json_array_append_new(ids, json_stringn(id.ptr, id.len));
        if (json_array_size(ids) == BATCH) {
            call(j, a, "ids", ids);
            ids = json_array();
        }
    }
    if (j->code == 0 && json_array_size(ids) > 0)
        call(j, a, "ids", json_incref(ids));
    json_decref(ids);
}

static const char *state_of(const char *queue)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(queues); i++)
        if (strcmp(queues[i].queue, queue) == 0)
            return queues[i].state;
    return NULL;
}

static bool is_queue(const char *name)
{
    return state_of(name) != NULL || strcmp(name, "maildrop") == 0;
}

/* ALL messages of the named queues, or of all queues. */
static void all(struct job *j, const struct action *a, const char *const *names, size_t n)
{
    if (n == 0 && a->letter == 'H')
        call(j, a, "filter", json_pack("{s:s}", "state", "held"));
    else if (n == 0)
        call(j, a, "all", json_true());
    if (n == 0 && a->letter == 'd')
        all_drops(j, a, false);
    for (size_t i = 0; i < n; i++) {
        const char *state = state_of(names[i]);
        if (state == NULL)
            all_drops(j, a, true);
        else
            call(j, a, "filter", json_pack("{s:s}", "state", state));
    }
}

static void report(const struct job *j, const struct action *a)
{
    if (j->changed > 0)
        (void)fprintf(stderr, "%s: %s: %llu message%s\n", program, a->summary, (unsigned long long)j->changed,
                      j->changed == 1 ? "" : "s");
}

static const struct action *find_action(int letter)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(actions); i++)
        if (actions[i].letter == letter)
            return &actions[i];
    return NULL;
}

/* The parsed arguments. */
struct wanted {
    struct {
        const struct action *action;
        const char *id;
    } *list;
    size_t n;
    const char **queues; /* the queues for each ALL */
    size_t n_queues;
    const struct action *last;
};

static int run(const char *config, const struct wanted *w)
{
    struct job j = {.api = {.timeout_ms = TIMEOUT_MS}};
    int code = cli_sendmail_config(config, &j.api.config);
    for (size_t i = 0; i < w->n && code == 0; i++) {
        const struct action *a = w->list[i].action;
        if (strcmp(w->list[i].id, "ALL") == 0)
            all(&j, a, w->queues, w->n_queues);
        else if (strcmp(w->list[i].id, "-") == 0)
            from_input(&j, a);
        else
            one(&j, a, w->list[i].id);
        code = j.code;
        /* Print one line for each kind of action, like Postfix. */
        if (i + 1 == w->n || w->list[i + 1].action != a || code != 0) {
            report(&j, a);
            j.changed = 0;
        }
    }
    cli_api_fini(&j.api);
    return code;
}

/* Adds an id, without the mark that mailq may have added. */
static void add_id(struct wanted *w, char *id)
{
    size_t n = strlen(id);
    if (n > 1 && (id[n - 1] == '*' || id[n - 1] == '!'))
        id[n - 1] = '\0';
    w->list[w->n].action = w->last;
    w->list[w->n++].id = id;
}

static bool looks_like_id(const char *word)
{
    size_t n = 0;
    while (pr_is_alnum(word[n]))
        n++;
    bool marked = (word[n] == '*' || word[n] == '!') && word[n + 1] == '\0';
    return (n == WIRE_QUEUE_ID_LEN && (word[n] == '\0' || marked)) || cli_maildrop_is_name(pr_slice_str(word));
}

/* A word that is not an option's value is a queue, or one more id for the last option. */
static int take_word(struct wanted *w, char *word)
{
    if (is_queue(word))
        w->queues[w->n_queues++] = word;
    else if (w->last != NULL && looks_like_id(word))
        add_id(w, word);
    else
        return cli_sendmail_fail(
            program, EX_USAGE,
            "%s is neither a queue (deferred, active, incoming, hold, maildrop) nor the id of a message", word);
    return 0;
}

static int take_options(int argc, char **argv, struct wanted *w, const char **config)
{
    int o, code = 0;
    /* With the leading minus getopt returns words in their place among the options, as option 1. */
    while (code == 0 && (o = getopt(argc, argv, "-c:d:h:H:r:psSv")) != -1) {
        const struct action *a = find_action(o);
        if (o == '?')
            return cli_sendmail_fail(
                program, EX_USAGE,
                "usage: postsuper [-c file] [-d id...] [-h id...] [-H id...] [-r id...] [queue...]; id: a queue id, "
                "- for a list on standard input, or ALL");
        if (o == 'c')
            *config = optarg;
        else if (o == 1)
            code = take_word(w, optarg);
        /* -p, -s and -S maintain queue files, which Postrider does not have, so they do nothing. */
        w->last = a != NULL ? a : w->last;
        if (a != NULL)
            add_id(w, optarg);
    }
    for (; code == 0 && optind < argc; optind++)
        code = take_word(w, argv[optind]);
    return code;
}

int cli_postsuper_main(int argc, char **argv)
{
    const char *config = NULL;
    struct wanted w = {.list = pr_calloc((size_t)argc + 1, sizeof *w.list), .queues = pr_calloc((size_t)argc + 1, sizeof *w.queues)};
    int code = take_options(argc, argv, &w, &config);
    if (code == 0 && w.n > 0)
        code = run(config, &w);
    pr_free(w.list);
    pr_free(w.queues);
    return code;
}
