#include "deploy/cli/commands/dkim_rotation.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/delivery/sender/sender.h"
#include "common/delivery/sender/zone_update.h"
#include "common/json/read.h"
#include "deploy/cli/base/file.h"
#include "deploy/cli/commands/dkim_records.h"

enum { PROGRESS_MAX = 64 * 1024, LOOK_UP_MS = 5000 };

const char *cli_rotation_name(struct rotation *r, const struct rotation_key *k)
{
    return cli_rotation_text(r, "%s._domainkey.%s", k->selector, r->domain);
}

/* ---- the progress ---- */

#define KEY_FORM "{s:s, s:s, s:s}"
#define PROGRESS_FORM "{s:" KEY_FORM ", s:" KEY_FORM ", s:i, s:b, s:I, s:I}"

static void keep_key(struct rotation *r, const struct rotation_key *from, struct rotation_key *to)
{
    *to = (struct rotation_key){cli_rotation_text(r, "%s", from->selector), cli_rotation_text(r, "%s", from->file),
                                cli_rotation_text(r, "%s", from->record)};
}

int cli_rotation_load(struct rotation *r)
{
    struct pr_buf text = {0};
    struct rotation_key a, b;
    json_int_t seen = 0, switched = 0;
    int bits = 0, published = 0, code = CLI_OK, err = cli_read_file(r->path, PROGRESS_MAX, &text, NULL);
    json_t *o = err != 0 ? NULL : pr_tree_read(pr_buf_slice(&text), 0, NULL);
    if (err != 0) {
        code = err == ENOENT ? CLI_NOTHING : cli_fail(CLI_FAILED, "%s: %s", r->path, strerrordesc_np(err));
    } else if (o == NULL || json_unpack(o, PROGRESS_FORM, "old", "selector", &a.selector, "key_file", &a.file, "record", &a.record, "new",
                                        "selector", &b.selector, "key_file", &b.file, "record", &b.record, "bits", &bits, "published",
                                        &published, "seen_ms", &seen, "switched_ms", &switched) != 0) {
        code = cli_fail(CLI_FAILED, "%s is damaged: remove it to begin again", r->path);
    } else {
        keep_key(r, &a, &r->old);
        keep_key(r, &b, &r->new_);
        r->bits = (unsigned)bits;
        r->published = published != 0;
        r->next.published.ms = (uint64_t)seen;
        r->retired.since.ms = (uint64_t)switched;
    }
    json_decref(o);
    pr_buf_fini(&text);
    return code;
}

int cli_rotation_save(const struct rotation *r)
{
    const struct rotation_key *a = &r->old, *b = &r->new_;
    json_t *o = json_pack(PROGRESS_FORM, "old", "selector", a->selector, "key_file", a->file, "record", a->record, "new", "selector",
                          b->selector, "key_file", b->file, "record", b->record, "bits", (int)r->bits, "published", (int)r->published,
                          "seen_ms", (json_int_t)r->next.published.ms, "switched_ms", (json_int_t)r->retired.since.ms);
    char *text = o == NULL ? NULL : json_dumps(o, JSON_INDENT(2));
    int err = text == NULL ? EILSEQ : cli_replace_file(r->path, pr_slice_str(text), NULL);
    free(text);
    json_decref(o);
    return err == 0 ? CLI_OK : cli_fail(CLI_FAILED, "cannot write %s: %s", r->path, strerrordesc_np(err));
}

/* ---- asking the DNS ---- */

enum cust_finding cli_rotation_look_up(struct rotation *r, const struct rotation_key *k, const char **ret_why)
{
    struct pr_buf servers = {0};
    const char *name = cli_rotation_name(r, k);
    enum cust_finding all = CUST_UNCHECKED;
    *ret_why = "";
    bool known = cli_dkim_servers(r->c, &servers) == CLI_OK, first = true;
    for (struct pr_slice rest = pr_buf_slice(&servers); known && (first || rest.len > 0); first = false) {
        const char *why = "", *server = pr_arena_cstr(&r->arena, pr_slice_cut(rest, ',', &rest));
        enum cust_finding one = cli_dkim_look_up(server, name, k->record, LOOK_UP_MS, &why);
        all = first || one == all ? one : CUST_UNCHECKED;
        *ret_why = one == CUST_GOOD ? *ret_why : why;
    }
    pr_buf_fini(&servers);
    return all;
}

/* ---- changing it ---- */

int cli_rotation_run_program(struct rotation *r, const struct rotation_key *k, bool add)
{
    const struct zone_update update = {.action = add ? ZONE_ADD : ZONE_REMOVE, .name = cli_rotation_name(r, k), .record = k->record};
    struct pr_buf why = {0};
    int code = pr_sender_zone_update(&r->config->dkim.rotation, &update, &why) == 0
                   ? CLI_OK
                   : cli_fail(CLI_FAILED, "%s: fix this, and run this command again", pr_buf_cstr(&why));
    pr_buf_fini(&why);
    return code;
}
