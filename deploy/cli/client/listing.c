#include "deploy/cli/client/listing.h"

#include "deploy/cli/client/request.h"

int cli_listing_fetch(struct api *a, const char *query, uint64_t want, struct listing *l, json_t **ret)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "/api/v2/messages?limit=%llu%s", (unsigned long long)want, query);
    cli_http_parameter("cursor", l->more ? pr_buf_cstr(&l->cursor) : NULL, &path);
    const struct pr_tree_rows rows = {"messages", l->members};
    int code = cli_api_rows(a, pr_buf_cstr(&path), l->members == NULL ? NULL : &rows, ret);
    l->total = l->more ? l->total : cli_api_num(*ret, "total");
    pr_buf_clear(&l->cursor);
    pr_buf_str(&l->cursor, cli_api_str(*ret, "next"));
    l->more = l->cursor.len > 0;
    pr_buf_fini(&path);
    return code;
}

int cli_listing_each(struct api *a, const char *query, const char *const *members,
                     int (*each)(void *data, const json_t *message), void *data)
{
    struct listing l = {.members = members};
    int code;
    do {
        json_t *page = NULL;
        code = cli_listing_fetch(a, query, CLI_LISTING_PAGE, &l, &page);
        const json_t *messages = json_object_get(page, "messages");
        for (size_t i = 0; i < json_array_size(messages) && code == CLI_OK; i++)
            code = each(data, json_array_get(messages, i));
        json_decref(page);
    } while (code == CLI_OK && l.more);
    pr_buf_fini(&l.cursor);
    return code;
}
