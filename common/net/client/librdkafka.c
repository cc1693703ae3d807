#include "common/net/client/librdkafka.h"

#include "common/base/alloc.h"
#include "common/net/client/library.h"

enum { LINGER_MAX_MS = 900000 /* the library's limit */ };

#define SYMBOL(f) {#f, offsetof(struct pr_librdkafka, f)},
static const struct library_symbol symbols[] = {PR_LIBRDKAFKA_FUNCTIONS(SYMBOL)};

int pr_librdkafka_load(struct pr_librdkafka *ret, struct pr_buf *reterr_why)
{
    static const struct library library = {"librdkafka.so.1", "librdkafka1", symbols, PR_ARRAY_LEN(symbols), NULL};
    return pr_library_load(&library, ret, reterr_why);
}

struct setter {
    const struct pr_librdkafka *lib;
    rd_kafka_conf_t *conf;
    struct pr_buf *why;
    bool failed;
};

static void set(struct setter *s, struct pr_slice name, struct pr_slice value)
{
    char error[400] = "";
    if (s->failed || value.ptr == NULL)
        return;
    char *n = pr_strndup(name.ptr, name.len), *v = pr_strndup(value.ptr, value.len);
    s->failed = s->lib->rd_kafka_conf_set(s->conf, n, v, error, sizeof error) != RD_KAFKA_CONF_OK;
    if (s->failed)
        pr_buf_printf(s->why, "librdkafka says: %s", error);
    pr_wipe(v, value.len);
    pr_free(n);
    pr_free(v);
}

static void set_text(struct setter *s, const char *name, const char *value) { set(s, pr_slice_str(name), pr_slice_str(value)); }

rd_kafka_conf_t *pr_librdkafka_properties(const struct pr_librdkafka *lib, const struct pr_conf_consumer *k, struct pr_buf *reterr_why)
{
    struct setter s = {lib, lib->rd_kafka_conf_new(), reterr_why, false};
    struct pr_buf brokers = {0}, timeout = {0};
    set_text(&s, "client.id", "postrider");
    set_text(&s, "enable.idempotence", "true");    /* the library's own retries keep the order */
    set_text(&s, "partitioner", "murmur2_random"); /* as Java's clients choose */
    for (size_t i = 0; i < k->kafka.n_properties; i++) {
        struct pr_slice value, name = pr_slice_cut(pr_slice_str(k->kafka.properties[i]), '=', &value);
        set(&s, pr_slice_trim(name), pr_slice_trim(value));
    }
    for (size_t i = 0; i < k->kafka.n_brokers; i++)
        pr_buf_printf(&brokers, "%s%s", i == 0 ? "" : ",", k->kafka.brokers[i]);
    pr_buf_u64(&timeout, k->timeout_ms);
    set_text(&s, "bootstrap.servers", pr_buf_cstr(&brokers));
    set_text(&s, "message.timeout.ms", pr_buf_cstr(&timeout));
    set_text(&s, "acks", "all");
    pr_buf_clear(&timeout);
    pr_buf_u64(&timeout, PR_MIN(k->timeout_ms / 2, (uint64_t)LINGER_MAX_MS));
    set_text(&s, "linger.ms", pr_buf_cstr(&timeout)); /* records leave together, when the outlet flushes them */
    set_text(&s, "sasl.password", k->kafka.password);
    set_text(&s, "ssl.key.password", k->kafka.key_password);
    set_text(&s, "sasl.oauthbearer.client.secret", k->kafka.client_secret);
    pr_buf_fini(&brokers);
    pr_buf_fini(&timeout);
    if (s.failed)
        lib->rd_kafka_conf_destroy(s.conf);
    return s.failed ? NULL : s.conf;
}
