/* consumers.c - what the daemons read from `events.consumers`. */
#include "common/conf/consumers.h"

#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/base/base64.h"

#define LIST "events.consumers"
#define KEY LIST "[]."
#define ENCODED PR_SLICE_LIT("whsec_")

void pr_conf_consumer_directory(const struct pr_config *c, const struct pr_conf_consumer *k, struct pr_buf *out)
{
    if (k->file.directory != NULL)
        pr_buf_str(out, k->file.directory);
    else
        pr_buf_printf(out, "%s/events", c->data_dir);
}

void pr_conf_consumer_target(const struct pr_config *c, const struct pr_conf_consumer *k, struct pr_buf *out)
{
    struct conf_url u;
    if (k->type == PR_CONSUMER_FILE) {
        pr_conf_consumer_directory(c, k, out);
        pr_buf_printf(out, "/%s.%s", k->name, k->file.format == PR_CONSUMER_CSV ? "csv" : "jsonl");
    } else if (k->type == PR_CONSUMER_KAFKA) {
        pr_buf_add(out, pr_slice_str(k->kafka.topic));
    } else if (pr_conf_parse_url(k->webhook.url, &u)) {
        pr_buf_printf(out, "%.*s://%.*s", PR_SLICE_ARG(u.scheme), PR_SLICE_ARG(u.server));
    }
}

static bool is_text(const struct conf_item *item)
{
    return item->type == CONF_STRING || item->type == CONF_CHOICE || item->type == CONF_PATH || item->type == CONF_SECRET;
}

/* Goes by the table, so that a new setting cannot be forgotten. */
void pr_conf_consumer_settings(const struct pr_conf_consumer *k, struct pr_buf *out)
{
    const struct conf_item *end = pr_conf_schema.items + pr_conf_schema.n;
    for (const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, LIST) + 1; item < end && strncmp(item->path, KEY, strlen(KEY)) == 0; item++) {
        const void *field = (const char *)k + item->offset;
        if (item->flags & CONF_F_LIST) {
            size_t n = *(const size_t *)(const void *)((const char *)k + item->offset_n);
            pr_buf_le64(out, n);
            for (size_t i = 0; i < n; i++)
                pr_buf_len32(out, pr_slice_str((*(char **const *)field)[i]));
        } else if (is_text(item)) {
            pr_buf_len32(out, pr_slice_str(*(char *const *)field));
        } else if (item->type != CONF_SECTION) {
            pr_buf_append(out, field, item->size);
        }
    }
}

int pr_conf_webhook_key(const char *secret, struct pr_buf *out)
{
    struct pr_slice s = pr_slice_str(secret);
    if (pr_slice_starts(s, ENCODED))
        return pr_mail_base64_decode(pr_slice_from(s, ENCODED.len), out);
    pr_buf_add(out, s);
    return 0;
}
