/* cmd_dkim_rotate.c - dkim rotate. At every moment the key that signs is in the DNS, and has been for a while:
 *
 *   1. make the new key    2. publish its record    3. wait until the DNS has had it for dkim.rotation.settle
 *   4. change the configuration, and reload    5. after dkim.rotation.keep, remove the old record */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/clock.h"
#include "common/conf/tools/edit_key.h"
#include "common/conf/files.h"
#include "common/delivery/sender/facts.h"
#include "common/delivery/sender/sender.h"
#include "deploy/cli/base/child.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/client/api.h"
#include "deploy/cli/commands/dkim_records.h"
#include "deploy/cli/commands/dkim_rotation.h"

enum { CONFIG_MAX = 4 << 20, WAIT_MS = 60 * 60 * 1000, POLL_FIRST_MS = 200, POLL_MAX_MS = 30000 };

static struct domain_rules rules_of(const struct rotation *r)
{
    return (struct domain_rules){.settle_ms = r->config->dkim.rotation.settle_ms, .keep_ms = r->config->dkim.rotation.keep_ms};
}

static uint64_t due(const struct rotation *r, const struct cust_key *key)
{
    const struct domain_rules rules = rules_of(r);
    return pr_domain_key_due(&rules, key, false);
}

/* A new record counts as in the zone only once the DNS has shown it, so each run adds it again until then. */
static enum key_step step_of(const struct rotation *r, struct cust_key key, enum cust_finding finding, uint64_t now_ms)
{
    const struct domain_rules rules = rules_of(r);
    bool by_program = r->config->dkim.rotation.n_program > 0;
    key.in_zone = by_program && (key.state == CUST_KEY_RETIRED || (r->published && key.published.ms != 0));
    return pr_domain_key_step(&rules, &key, by_program, finding, (pr_wall){now_ms});
}

/* Ends a run that had no error. */
static int conclude(struct rotation *r, const char *state, int code)
{
    struct pr_buf out = {0};
    if (r->c->output == CLI_NAME)
        pr_buf_printf(&out, "%s\n", state);
    if (r->c->output == CLI_JSON || r->c->output == CLI_JSONL) {
        json_t *o = json_pack("{s:s, s:s, s:s, s:s, s:s*, s:s*, s:s*, s:s*}", "state", state, "domain", r->domain, "type",
                              pr_dkim_key_types[r->algorithm], "old_selector", r->old.selector, "selector", r->new_.selector, "file",
                              r->new_.file, "name", r->new_.selector == NULL ? NULL : cli_rotation_name(r, &r->new_), "record", r->new_.record);
        if (r->retired.since.ms != 0)
            (void)json_object_set_new(o, "retire_ms", json_integer((json_int_t)due(r, &r->retired)));
        cli_api_dump(o, r->c->output == CLI_JSONL, &out);
        json_decref(o);
    }
    int printed = cli_print(&out);
    return printed != CLI_OK ? printed : code;
}

/* ---- which key ---- */

/* A key of "*" without a signing_domain has a record in every domain, so it is never ours to replace. */
static bool is_of_domain(const struct rotation *r, const struct pr_conf_dkim_key *k)
{
    const char *domain = pr_sender_signing_domain(k, NULL);
    return domain != NULL && strcmp(domain, r->domain) == 0;
}

static bool has_selector(const struct rotation *r, const struct pr_conf_dkim_key *k, const char *selector)
{
    return is_of_domain(r, k) && pr_slice_ieq_str(pr_slice_str(k->selector), selector);
}

static bool is_configured(const struct rotation *r, const char *selector)
{
    for (size_t i = 0; i < r->config->dkim.n_keys; i++) {
        const struct pr_conf_dkim_key *k = &r->config->dkim.keys[i];
        bool for_all = pr_sender_signing_domain(k, NULL) == NULL && pr_sender_signs(r->config, k, r->domain);
        if (has_selector(r, k, selector) || (for_all && pr_slice_ieq_str(pr_slice_str(k->selector), selector)))
            return true;
    }
    return false;
}

static const char *folder_of(struct rotation *r, const char *file)
{
    return pr_arena_cstr(&r->arena, pr_slice_head(pr_slice_str(file), pr_slice_rfind(pr_slice_str(file), '/') + 1));
}

struct candidate {
    struct rotation_key key;
    enum dkim_algorithm algorithm;
    unsigned bits;
    const char *path;
    bool begun;
};

static int read_key(struct rotation *r, const char *selector, const char *file, struct candidate *ret)
{
    struct dkim_key *key = NULL;
    struct pr_buf record = {0};
    const char *why = "cannot derive a public key from it";
    bool ok = pr_dkim_key_load(file, &key, &why) == 0 && pr_dkim_key_record(key, &record) == 0;
    *ret = (struct candidate){.key = {cli_rotation_text(r, "%s", selector), cli_rotation_text(r, "%s", file), pr_arena_cstr(&r->arena, pr_buf_slice(&record))}};
    if (ok) {
        ret->algorithm = pr_dkim_key_algorithm(key);
        ret->bits = pr_dkim_key_bits(key);
        ret->path = cli_rotation_text(r, "%s%s.%s.rotation", folder_of(r, file), r->domain, pr_dkim_key_types[ret->algorithm]);
        ret->begun = access(ret->path, F_OK) == 0;
    }
    pr_dkim_key_free(key);
    pr_buf_fini(&record);
    return ok ? CLI_OK : cli_fail(CLI_FAILED, "%s: %s", file, why);
}

/* The key that the arguments name; without any, one whose change has begun goes first. */
static int choose(struct rotation *r)
{
    const char *type = r->c->values[CLI_TYPE], *named = r->c->n_args > 0 ? r->c->args[0] : NULL;
    struct candidate best = {.path = NULL}, one;
    unsigned best_rank = 0;
    bool several = false;
    for (size_t i = 0; i < r->config->dkim.n_keys; i++) {
        const struct pr_conf_dkim_key *k = &r->config->dkim.keys[i];
        if (!is_of_domain(r, k))
            continue;
        if (read_key(r, k->selector, k->key_file, &one) != CLI_OK)
            return CLI_FAILED;
        r->path = one.path;
        bool was_named = named != NULL && one.begun && cli_rotation_load(r) == CLI_OK && strcmp(r->old.selector, named) == 0;
        unsigned rank = named != NULL && !was_named && strcmp(named, k->selector) != 0 ? 0 : 1u + one.begun;
        if (rank == 0 || rank < best_rank || (type != NULL && strcmp(type, pr_dkim_key_types[one.algorithm]) != 0))
            continue;
        several = rank == best_rank && (several || strcmp(one.begun ? one.path : k->selector, one.begun ? best.path : best.key.selector) != 0);
        best = one;
        best_rank = rank;
    }
    if (best.path == NULL)
        return cli_fail(CLI_NOTHING, "dkim.keys has no such key that signs as %s: see postrider dkim dns", r->domain);
    if (several)
        return cli_fail(CLI_USAGE, "%s has several keys: say which one, by --type rsa, --type ed25519 or its selector", r->domain);
    *r = (struct rotation){.c = r->c, .config = r->config, .arena = r->arena, .domain = r->domain, .path = best.path,
                           .algorithm = best.algorithm, .bits = best.bits, .old = best.key,
                           .next.state = CUST_KEY_NEXT, .retired.state = CUST_KEY_RETIRED};
    return CLI_OK;
}

/* ---- 1, 2 ---- */

static bool name_new_key(struct rotation *r, const char *selector)
{
    r->new_ = (struct rotation_key){selector, cli_rotation_text(r, "%s%s.%s.pem", folder_of(r, r->old.file), selector, r->domain), ""};
    return !is_configured(r, selector) && access(r->new_.file, F_OK) != 0;
}

static int begin(struct rotation *r)
{
    struct pr_civil day = pr_civil_utc((pr_wall){cli_wall_ms()});
    const char *date = cli_rotation_text(r, "%04d%02d%02d%s", day.year, day.month, day.day, r->algorithm == DKIM_RSA_SHA256 ? "" : "e");
    if (cli_has(r->c, CLI_BITS) && cli_dkim_bits(r->c, r->algorithm, &r->bits) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(r->c, CLI_SELECTOR) && !name_new_key(r, r->c->values[CLI_SELECTOR]))
        return cli_fail(CLI_REFUSED, "the selector %s is in use, or %s exists: choose another one", r->new_.selector, r->new_.file);
    for (unsigned n = 1; !cli_has(r->c, CLI_SELECTOR) && !name_new_key(r, n == 1 ? date : cli_rotation_text(r, "%s-%u", date, n));)
        n++;
    return cli_rotation_save(r);
}

/* The file gets the owner and mode of the old one, so the deliverer can read it. */
static int make_key(struct rotation *r)
{
    struct pr_buf pem = {0};
    struct candidate made;
    struct stat old;
    int err = 0;
    if (r->new_.record[0] == '\0' && access(r->new_.file, F_OK) != 0)
        err = stat(r->old.file, &old) != 0                              ? errno
              : pr_dkim_key_generate(r->algorithm, r->bits, &pem) != 0 ? EIO
                                                                        : cli_replace_file(r->new_.file, pr_buf_slice(&pem), &old);
    pr_dkim_key_wipe(&pem);
    if (err != 0)
        return cli_fail(CLI_FAILED, "cannot make %s: %s", r->new_.file, strerrordesc_np(err));
    if (read_key(r, r->new_.selector, r->new_.file, &made) != CLI_OK)
        return cli_fail(CLI_FAILED, "restore it, or remove %s to begin again", r->path);
    r->new_.record = made.key.record;
    return cli_rotation_save(r);
}

static int publish(struct rotation *r)
{
    bool by_program = r->config->dkim.rotation.n_program > 0;
    struct pr_buf out = {0};
    if (r->c->output == CLI_TABLE && r->next.published.ms == 0) {
        cli_note("the new key is %s; %s", r->new_.file, by_program ? "this is its record:" : "publish its record:");
        pr_sender_txt_line(cli_rotation_name(r, &r->new_), pr_slice_str(r->new_.record), &out);
        pr_buf_char(&out, '\n');
    }
    int code = cli_print(&out);
    if (code != CLI_OK || step_of(r, r->next, CUST_UNCHECKED, cli_wall_ms()) != KEY_STEP_PUBLISH)
        return code;
    code = cli_rotation_run_program(r, &r->new_, true);
    r->published = code == CLI_OK;
    return code == CLI_OK ? cli_rotation_save(r) : code;
}

/* ---- 3 ---- */

static void say_when(const char *what, uint64_t wall_ms)
{
    cli_note("%s %s UTC", what, cli_time(wall_ms).text);
}

/* The time to settle begins anew whenever a server lacks the record. */
static int await_record(struct rotation *r)
{
    uint64_t until = cli_now_ms() + (r->c->timeout_ms != 0 ? r->c->timeout_ms : (uint64_t)WAIT_MS);
    const char *why = "", *told = NULL;
    for (uint64_t pause = POLL_FIRST_MS;; pause = PR_MIN(pause * 2, (uint64_t)POLL_MAX_MS)) {
        bool there = cli_rotation_look_up(r, &r->new_, &why) == CUST_GOOD;
        uint64_t now = cli_wall_ms(), mono = cli_now_ms();
        if (pr_domain_key_seen(&r->next, there ? CUST_GOOD : CUST_MISSING, (pr_wall){now}) && cli_rotation_save(r) != CLI_OK)
            return CLI_FAILED;
        if (step_of(r, r->next, there ? CUST_GOOD : CUST_MISSING, now) == KEY_STEP_SIGN)
            return CLI_OK;
        if (why != told && there)
            say_when("the DNS has the record; the new key may sign from", due(r, &r->next));
        else if (why != told)
            cli_note("waiting for %s: %s", cli_rotation_name(r, &r->new_), why);
        told = why;
        if (cli_has(r->c, CLI_NO_WAIT) || mono >= until) {
            cli_note("the old key still signs: run this command again");
            return conclude(r, there ? "settling" : "unpublished", cli_has(r->c, CLI_NO_WAIT) ? CLI_PARTIAL : CLI_TIMEOUT);
        }
        cli_sleep_ms(PR_MIN(PR_MIN(pause, until - mono), due(r, &r->next) - now));
    }
}

/* ---- 4 ---- */

static bool edit_entry(struct pr_buf *text, size_t i, const char *path, const char *value, struct pr_buf *why)
{
    struct pr_buf changed = {0};
    bool ok = pr_config_edit_key(pr_buf_slice(text), i, path, pr_slice_str(value), &changed, why) == 0;
    pr_buf_wipe(text);
    *text = changed;
    return ok;
}

static bool loads(const char *path, const char *file, struct pr_slice text, struct pr_config **ret, struct pr_buf *why)
{
    if (pr_config_load_draft(path, &(struct pr_conf_draft){file, text}, ret, NULL) == 0)
        return true;
    pr_buf_str(why, "see postrider config check");
    return false;
}

/* Changes the entries in one of the configuration's files. Returns an errno; why says what else has failed. */
static int edit_file(struct rotation *r, const char *path, const char *file, struct pr_buf *why)
{
    struct pr_buf text = {0};
    struct pr_config *now = NULL, *next = NULL;
    struct stat st;
    char *real = realpath(file, NULL);
    int err = real == NULL ? errno : cli_read_file(real, CONFIG_MAX, &text, &st);
    bool ok = err == 0 && loads(path, file, pr_buf_slice(&text), &now, why);
    for (size_t i = 0, in_file = 0; ok && i < now->dkim.n_keys; i++) {
        if (strcmp(pr_config_file_of(now, "dkim.keys", &now->dkim.keys[i]), file) != 0)
            continue;
        if (has_selector(r, &now->dkim.keys[i], r->old.selector))
            ok = edit_entry(&text, in_file, "dkim.keys[].selector", r->new_.selector, why) &&
                 edit_entry(&text, in_file, "dkim.keys[].key_file", r->new_.file, why);
        in_file++;
    }
    if (ok && loads(path, file, pr_buf_slice(&text), &next, why))
        err = cli_replace_file(real, pr_buf_slice(&text), &st);
    pr_config_unref(now);
    pr_config_unref(next);
    pr_buf_wipe(&text);
    pr_free(real);
    return err;
}

static bool load_anew(struct rotation *r, const char *path, struct pr_buf *why)
{
    struct pr_config *now = NULL;
    if (pr_config_load(path, &now, NULL) != 0) {
        pr_buf_str(why, "see postrider config check");
        return false;
    }
    pr_config_unref(r->config);
    r->config = now;
    return true;
}

/* Reads the files anew, because somebody may have changed them while we waited. Entries that have the new key already stay. */
static int edit_config(struct rotation *r, const char *path)
{
    struct pr_buf why = {0};
    const char *file = path;
    int err = 0, code = CLI_OK;
    bool ok = load_anew(r, path, &why);
    for (size_t i = 0; ok && i < r->config->dkim.n_keys; i++)
        if (has_selector(r, &r->config->dkim.keys[i], r->old.selector)) {
            file = pr_config_file_of(r->config, "dkim.keys", &r->config->dkim.keys[i]);
            err = edit_file(r, path, file, &why);
            ok = err == 0 && why.len == 0 && load_anew(r, path, &why);
            file = ok ? path : file;
        }
    if (!ok || !is_configured(r, r->new_.selector))
        code = cli_fail(CLI_FAILED, "cannot change %s: %s\nIn dkim.keys, replace the selector %s of %s by %s, with key_file %s. Then run this "
                                    "command again.",
                        file, err != 0 ? strerrordesc_np(err) : ok ? "it has neither key" : pr_buf_cstr(&why), r->old.selector, r->domain,
                        r->new_.selector, r->new_.file);
    pr_buf_fini(&why);
    return code;
}

/* `config apply`, whose output matters only if it fails. Where no daemon runs, the next start takes the file. */
static int reload(const struct rotation *r)
{
    struct cli apply = {.command = r->c->command, .values[CLI_CONFIG] = r->c->values[CLI_CONFIG]};
    struct cli_child child;
    struct pr_buf said = {0};
    int code = cli_child_start(&apply, cli_cmd_config_apply, true, &child);
    if (code != CLI_OK)
        return code;
    for (int c; (c = fgetc(child.out)) != EOF;)
        pr_buf_char(&said, (char)c);
    code = cli_child_end(&child);
    if (code != CLI_OK && code != CLI_UNAVAILABLE)
        code = cli_fail(CLI_FAILED, "the configuration has the new key, but the reload failed; run this command again:\n%s", pr_buf_cstr(&said));
    pr_buf_fini(&said);
    return code == CLI_UNAVAILABLE ? CLI_OK : code;
}

static int switch_keys(struct rotation *r)
{
    struct pr_buf scratch = {0};
    int code = edit_config(r, cli_config_path(r->c, false, &scratch));
    pr_buf_fini(&scratch);
    if (code == CLI_OK)
        code = reload(r);
    if (code != CLI_OK)
        return code;
    if (r->config->cluster.on && !cli_has(r->c, CLI_YES)) {
        cli_note("this machine signs with %s. Give %s and the changed configuration to all deliverers, then run this command with --yes",
                 r->new_.selector, r->new_.file);
        return conclude(r, "distributing", CLI_PARTIAL);
    }
    r->retired.since.ms = cli_wall_ms();
    cli_note("%s signs for %s now", r->new_.selector, r->domain);
    return cli_rotation_save(r);
}

/* ---- 5 ---- */

static int retire(struct rotation *r)
{
    enum key_step step = step_of(r, r->retired, CUST_UNCHECKED, cli_wall_ms());
    const char *why = "", *name = cli_rotation_name(r, &r->old);
    if (step == KEY_STEP_WAIT) {
        say_when("the old record stays for mail in transit: run this command again after", due(r, &r->retired));
        return conclude(r, "signing", CLI_OK);
    }
    if (is_configured(r, r->old.selector))
        return cli_fail(CLI_REFUSED, "dkim.keys still signs with %s, so its record stays. To keep it so, remove %s", r->old.selector, r->path);
    if (step == KEY_STEP_WITHDRAW && cli_rotation_run_program(r, &r->old, false) != CLI_OK)
        return CLI_FAILED;
    if (step == KEY_STEP_FORGET && cli_rotation_look_up(r, &r->old, &why) != CUST_MISSING) {
        cli_note("remove the record %s from the DNS, then run this command again", name);
        return conclude(r, "retiring", CLI_PARTIAL);
    }
    if (unlink(r->path) != 0)
        return cli_fail(CLI_FAILED, "cannot remove %s: %s", r->path, strerrordesc_np(errno));
    cli_note("%s is retired; %s no longer signs for this domain", name, r->old.file);
    return conclude(r, "done", CLI_OK);
}

/* ---- all steps ---- */

static bool is_young(const struct rotation *r, uint64_t age_ms)
{
    struct stat st;
    return age_ms > 0 && stat(r->old.file, &st) == 0 && (uint64_t)st.st_mtime * 1000 + age_ms > cli_wall_ms();
}

static int go_on(struct rotation *r, uint64_t age_ms)
{
    const char *selector = r->c->values[CLI_SELECTOR], *named = r->c->n_args > 0 ? r->c->args[0] : NULL;
    int code = cli_rotation_load(r);
    if (code == CLI_NOTHING && is_young(r, age_ms))
        return conclude(r, "not_due", CLI_OK);
    if (code == CLI_NOTHING)
        code = begin(r);
    if (code == CLI_OK && ((selector != NULL && strcmp(selector, r->new_.selector) != 0) || (named != NULL && strcmp(named, r->old.selector) != 0)))
        return cli_fail(CLI_REFUSED, "the change from %s to %s is not finished: run this command without a selector", r->old.selector,
                        r->new_.selector);
    if (code == CLI_OK && r->retired.since.ms == 0) {
        code = make_key(r);
        code = code == CLI_OK ? publish(r) : code;
        code = code == CLI_OK ? await_record(r) : code;
        code = code == CLI_OK ? switch_keys(r) : code;
    }
    return code == CLI_OK ? retire(r) : code;
}

static int go_on_alone(struct rotation *r, uint64_t age_ms)
{
    const char *lock = cli_rotation_text(r, "%s.lock", r->path);
    int fd = open(lock, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640), code;
    if (fd < 0)
        return cli_fail(CLI_FAILED, "cannot write in %s: %s", folder_of(r, r->path), strerrordesc_np(errno));
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        code = cli_fail(CLI_REFUSED, "another dkim rotate is working on this key");
    else
        code = go_on(r, age_ms);
    (void)close(fd);
    return code;
}

int cli_cmd_dkim_rotate(struct cli *c)
{
    struct rotation r = {.c = c};
    struct pr_buf domain = {0};
    uint64_t age_ms = 0;
    int code = cli_dkim_take_place(c, false, &domain);
    r.domain = c->values[CLI_DOMAIN];
    if (code == CLI_OK && r.domain == NULL)
        code = cli_fail(CLI_USAGE, "--domain is required");
    if (code == CLI_OK && cli_has(c, CLI_OLDER_THAN) && !cli_parse_duration(c->values[CLI_OLDER_THAN], &age_ms))
        code = cli_fail(CLI_USAGE, "--older-than must be a time like 180d");
    if (code == CLI_OK)
        code = cli_load_config(c, false, &r.config);
    if (code == CLI_OK)
        code = choose(&r);
    if (code == CLI_OK)
        code = go_on_alone(&r, age_ms);
    pr_config_unref(r.config);
    pr_arena_fini(&r.arena);
    pr_buf_fini(&domain);
    return code;
}
