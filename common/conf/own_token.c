#include "common/conf/own_token.h"

#include "common/base/alloc.h"
#include "common/base/hex.h"
#include "common/conf/joined.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"

enum { RANDOM_BYTES = 24, LENGTH_MIN = 16 };

void pr_own_token_load(struct pr_config *c)
{
    struct pr_buf path = {0}, text = {0};
    struct pr_slice rest;
    pr_buf_printf(&path, "%s/" PR_OWN_TOKEN_FILE, c->data_dir);
    if (pr_file_read(pr_buf_cstr(&path), sizeof c->admin.own_token - 1, &text) == 0) {
        struct pr_slice token = pr_slice_trim(pr_slice_cut(pr_buf_slice(&text), '\n', &rest));
        if (token.len >= LENGTH_MIN)
            memcpy(c->admin.own_token, token.ptr, token.len);
    }
    pr_buf_wipe(&text);
    pr_buf_fini(&path);
}

int pr_own_token_make(struct pr_config *c)
{
    if (c->admin.own_token[0] != '\0' || (c->admin.scheduler.host == NULL && c->admin.dashboard.host == NULL))
        return 0;
    char bytes[RANDOM_BYTES];
    struct pr_buf text = {0};
    pr_random_bytes(bytes, sizeof bytes);
    pr_hex_encode(pr_slice(bytes, sizeof bytes), &text);
    pr_buf_char(&text, '\n');
    int err = pr_joined_save_file(c->data_dir, PR_OWN_TOKEN_FILE, pr_buf_slice(&text));
    pr_wipe(bytes, sizeof bytes);
    pr_buf_wipe(&text);
    pr_own_token_load(c);
    return err;
}
