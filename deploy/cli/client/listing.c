#include "deploy/cli/client/listing.h"

#include "deploy/cli/client/fanout.h"

enum { PAGE = 500 };

int cli_listing_fetch(struct api *a, const char *query, uint64_t want, struct listing *l, json_t **ret)
{
    const struct cli_nodes *nodes = cli_api_nodes(a);
    const struct cli_node *n = &nodes->items[l->node];
    struct pr_buf path = {0};
    bool first = l->cursor.len == 0;
    pr_buf_printf(&path, "/api/v1/messages?limit=%llu%s", (unsigned long long)want, query);
    if (!first) {
        pr_buf_str(&path, "&cursor=");
        pr_percent_encode(pr_buf_slice(&l->cursor), &path);
    }
    int code = cli_api_ask(a, n, "GET", pr_buf_cstr(&path), NULL, ret);
    pr_buf_fini(&path);
    pr_buf_clear(&l->cursor);
    if (code == CLI_OK)
        pr_buf_str(&l->cursor, cli_api_str(*ret, "next"));
    else if (nodes->n > 1)
        (void)cli_fail(code, "node %s is missing in this answer", n->name);
    if (code != CLI_OK)
        a->missing++;
    l->total += first ? cli_api_num(*ret, "total") : 0;
    l->node += l->cursor.len == 0;
    l->more = l->node < nodes->n;
    if (!l->more && (nodes->n > 1 || !nodes->sure))
        cli_api_want_shards(a);
    return a->missing < nodes->n ? CLI_OK : code;
}

int cli_listing_each(struct api *a, const char *query, int (*each)(void *data, const json_t *message), void *data)
{
    struct listing l = {0};
    int code;
    do {
        json_t *page = NULL;
        code = cli_listing_fetch(a, query, PAGE, &l, &page);
        const json_t *messages = json_object_get(page, "messages");
        for (size_t i = 0; i < json_array_size(messages) && code == CLI_OK; i++)
            code = each(data, json_array_get(messages, i));
        json_decref(page);
    } while (code == CLI_OK && l.more);
    pr_buf_fini(&l.cursor);
    return code;
}
