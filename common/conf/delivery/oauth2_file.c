#include "common/conf/delivery/oauth2_file.h"

#include <sys/stat.h>

#include "common/conf/url.h"
#include "common/json/read.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"

enum { OAUTH2_FILE_MAX = 64 << 10 };

static const char *flaw_of(const json_t *client)
{
    if (!pr_conf_url_is_secure(pr_tree_text(client, "token_uri")))
        return "it needs \"token_uri\", with an https URL";
    if (*pr_tree_text(client, "client_id") == '\0')
        return "it needs \"client_id\"";
    if (*pr_tree_text(client, "client_secret") == '\0' && *pr_tree_text(client, "refresh_token") == '\0')
        return "it needs \"client_secret\" or \"refresh_token\"";
    if (json_object_get(client, "scope") != NULL && !json_is_string(json_object_get(client, "scope")))
        return "\"scope\" must be one text, with blanks between the scopes";
    return NULL;
}

static json_t *parse_client(struct pr_buf *text, struct pr_buf *why)
{
    json_error_t error;
    json_t *client = pr_tree_read(pr_buf_slice(text), JSON_REJECT_DUPLICATES, &error);
    if (client == NULL)
        pr_buf_printf(why, "line %d, column %d: this is not JSON, or a name is repeated", error.line, error.column);
    else if (flaw_of(client) != NULL)
        pr_buf_str(why, flaw_of(client));
    else
        return client;
    json_decref(client);
    return NULL;
}

json_t *pr_oauth2_file_read(const char *path, struct pr_buf *reterr)
{
    struct pr_buf text = {0};
    struct pr_text_fault fault;
    struct stat st;
    json_t *client = NULL;
    int err = pr_file_read_text(path, OAUTH2_FILE_MAX, &text, &fault);
    if (err != 0)
        pr_buf_str(reterr, strerrordesc_np(err));
    else if (pr_stat(path, &st) != 0 || (st.st_mode & S_IRWXO) != 0)
        pr_buf_str(reterr, "others may read the file: chmod 0640 or 0600");
    else
        client = parse_client(&text, reterr);
    pr_buf_wipe(&text);
    return client;
}
