#include "deliverer/nexthop/oauth2.h"

#include <openssl/sha.h>

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/conf/delivery/oauth2_file.h"
#include "common/sys/file.h"

enum { TOKEN_MAX = 16 << 10, QUOTE_MAX = 200, LIFETIME_UNSTATED_S = 600, LIFETIME_MAX_S = 24 * 3600 };

static struct pr_slice member(const json_t *o, const char *name) { return pr_slice_str(pr_tree_text(o, name)); }

static bool is_token(struct pr_slice s) { return s.len > 0 && s.len <= TOKEN_MAX && pr_no_controls(s); }

/* Microsoft's older endpoint writes the number as text. */
static uint64_t lifetime_s(const json_t *answer)
{
    uint64_t s = (uint64_t)pr_tree_number(answer, "expires_in");
    if (s == 0 && pr_parse_u64(member(answer, "expires_in"), UINT64_MAX, &s) != 0)
        s = LIFETIME_UNSTATED_S;
    return PR_MIN(s, (uint64_t)LIFETIME_MAX_S);
}

static void quote(struct pr_slice text, const struct pr_slice secrets[static 2], struct pr_buf *out)
{
    for (int i = 0; i < 2; i++)
        if (secrets[i].len > 0 && pr_slice_find_slice(text, secrets[i]) != SIZE_MAX)
            return;
    if (text.len > 0)
        pr_buf_str(out, ": ");
    for (size_t i = 0; i < text.len && i < QUOTE_MAX && text.ptr[i] >= ' ' && text.ptr[i] <= '~'; i++)
        pr_buf_char(out, text.ptr[i]);
}

/* Returns the issuer's answer, or NULL. */
static json_t *ask_issuer(const json_t *client, struct pr_slice refresh_token, struct pr_renewal *r)
{
    const struct pr_slice secrets[] = {member(client, "client_secret"), refresh_token};
    struct pr_buf form = {0}, body = {0};
    pr_form_add(&form, "grant_type", pr_slice_str(refresh_token.len > 0 ? "refresh_token" : "client_credentials"));
    pr_form_add(&form, "client_id", member(client, "client_id"));
    pr_form_add(&form, "scope", member(client, "scope"));
    pr_form_add(&form, "client_secret", secrets[0]);
    pr_form_add(&form, "refresh_token", refresh_token);
    pr_buf_clear(&r->why);
    long status = pr_renewal_ask(r, pr_tree_text(client, "token_uri"), pr_buf_cstr(&form), NULL, &body);
    json_t *answer = pr_tree_parse(pr_buf_slice(&body));
    if (status == 200 && is_token(member(answer, "access_token"))) {
        pr_buf_add(&r->secret, member(answer, "access_token"));
        r->lifetime_ms = lifetime_s(answer) * 1000;
    } else if (status != 0) {
        pr_buf_printf(&r->why, "HTTP %ld without an access token", status);
        quote(member(answer, "error"), secrets, &r->why);
        quote(member(answer, "error_description"), secrets, &r->why);
    }
    pr_buf_wipe(&form);
    pr_buf_wipe(&body);
    return answer;
}

/* A successor is stored under the hash of the file's token, so a new token in the file takes its place. */
static void refresh(const struct dlv_oauth2 *o, const json_t *client, struct pr_slice first, struct pr_renewal *r)
{
    unsigned char hash[SHA256_DIGEST_LENGTH];
    struct pr_buf name = {0}, successor = {0};
    (void)SHA256((const unsigned char *)first.ptr, first.len, hash);
    pr_buf_str(&name, "refresh-token.");
    pr_hex_encode(pr_slice(hash, sizeof hash / 2), &name);
    char *path = pr_strdup_printf("%s/%s", o->state_dir, pr_buf_cstr(&name));
    const bool has_successor = pr_file_read(path, TOKEN_MAX, &successor) == 0 && successor.len > 0;
    json_t *answer = ask_issuer(client, has_successor ? pr_buf_slice(&successor) : first, r);
    if (has_successor && pr_slice_eq_str(member(answer, "error"), "invalid_grant")) {
        json_decref(answer);
        answer = ask_issuer(client, first, r);
    }
    /* If it cannot be stored, the previous one serves until it expires, and the next renewal tries again. */
    if (r->secret.len > 0 && is_token(member(answer, "refresh_token")) && !o->read_only)
        (void)!pr_file_replace(o->state_dir, pr_buf_cstr(&name), 0600, member(answer, "refresh_token"));
    json_decref(answer);
    pr_buf_wipe(&successor);
    pr_buf_fini(&name);
    pr_free(path);
}

void dlv_oauth2_renew(void *data, struct pr_renewal *r)
{
    const struct dlv_oauth2 *o = data;
    json_t *client = pr_oauth2_file_read(o->file, &r->why);
    if (client == NULL)
        return;
    const struct pr_slice refresh_token = member(client, "refresh_token");
    if (refresh_token.len > 0)
        refresh(o, client, refresh_token, r);
    else
        json_decref(ask_issuer(client, refresh_token, r));
    json_decref(client);
}
