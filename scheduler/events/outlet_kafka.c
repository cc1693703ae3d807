/* outlet_kafka.c - produces a record for each event, and waits until the brokers have acknowledged all of a batch. After a failure
 * the producer is made anew, so nothing of an earlier attempt is left in it, and its fatal errors need no case of their own.
 *
 * The library sends a partition's next request also if the one before is refused, which would put later events before earlier ones. So it
 * is given no more records at a time than fit into one request: a broker takes or refuses that as a whole. */
#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/net/client/librdkafka.h"
#include "scheduler/events/outlet.h"

enum { REQUEST_OVERHEAD = 1024, RECORD_OVERHEAD = 40 /* more than Kafka's format adds */ };

struct kafka {
    struct outlet_setup s;
    struct pr_librdkafka lib;
    rd_kafka_t *producer; /* NULL until a batch needs it */
    rd_kafka_topic_t *topic;
    size_t open; /* records without an answer */
    uint64_t request_records, request_bytes; /* what fits into one request */
    rd_kafka_resp_err_t error;
    struct pr_buf cause; /* what the library has last said about its connections */
};

static void on_report(rd_kafka_t *producer, const rd_kafka_message_t *m, void *data)
{
    struct kafka *k = data;
    (void)producer;
    k->open--;
    if (k->error == RD_KAFKA_RESP_ERR_NO_ERROR)
        k->error = m->err;
}

static void on_error(rd_kafka_t *producer, int error, const char *reason, void *data)
{
    struct kafka *k = data;
    (void)producer;
    if (error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && k->cause.len > 0)
        return;
    pr_buf_clear(&k->cause);
    pr_buf_str(&k->cause, reason);
}

/* Without this the library writes to standard error. */
static void on_log(const rd_kafka_t *producer, int level, const char *facility, const char *text)
{
    (void)producer;
    (void)level;
    (void)facility;
    (void)text;
}

static void disconnect(struct kafka *k)
{
    if (k->producer == NULL)
        return;
    (void)k->lib.rd_kafka_purge(k->producer, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    (void)k->lib.rd_kafka_poll(k->producer, 0);
    if (k->topic != NULL)
        k->lib.rd_kafka_topic_destroy(k->topic);
    k->lib.rd_kafka_destroy(k->producer);
    k->producer = NULL;
    k->topic = NULL;
    pr_buf_clear(&k->cause);
}

static uint64_t number_of(const struct kafka *k, const rd_kafka_conf_t *conf, const char *property)
{
    char text[32];
    size_t size = sizeof text;
    uint64_t n;
    bool known = k->lib.rd_kafka_conf_get(conf, property, text, &size) == RD_KAFKA_CONF_OK && pr_parse_u64(pr_slice_str(text), UINT64_MAX, &n) == 0;
    return known && n > 0 ? n : UINT64_MAX;
}

static void note_limits(struct kafka *k, const rd_kafka_conf_t *conf)
{
    uint64_t batch = number_of(k, conf, "batch.size"), request = number_of(k, conf, "message.max.bytes");
    k->request_bytes = PR_MIN(batch, request);
    k->request_records = number_of(k, conf, "batch.num.messages");
}

static int prepare(struct kafka *k, struct pr_buf *why)
{
    char error[400] = "";
    PR_TRY(pr_librdkafka_load(&k->lib, why));
    rd_kafka_conf_t *conf = pr_librdkafka_properties(&k->lib, k->s.conf, why);
    if (conf == NULL)
        return PR_EINVAL;
    note_limits(k, conf);
    k->lib.rd_kafka_conf_set_opaque(conf, k);
    k->lib.rd_kafka_conf_set_dr_msg_cb(conf, on_report);
    k->lib.rd_kafka_conf_set_error_cb(conf, on_error);
    k->lib.rd_kafka_conf_set_log_cb(conf, on_log);
    k->producer = k->lib.rd_kafka_new(RD_KAFKA_PRODUCER, conf, error, sizeof error);
    if (k->producer == NULL)
        k->lib.rd_kafka_conf_destroy(conf);
    else
        k->topic = k->lib.rd_kafka_topic_new(k->producer, k->s.conf->kafka.topic, NULL);
    if (k->topic != NULL)
        return 0;
    pr_buf_printf(why, "librdkafka says: %s", k->producer == NULL ? error : k->lib.rd_kafka_err2str(k->lib.rd_kafka_last_error()));
    return PR_EINVAL;
}

static bool goes_on(const struct kafka *k) { return k->error == RD_KAFKA_RESP_ERR_NO_ERROR && !atomic_load(k->s.interrupt); }

static void drain(struct kafka *k)
{
    while (goes_on(k) && k->open > 0)
        (void)k->lib.rd_kafka_flush(k->producer, OUTLET_LOOK_MS);
}

static void produce(struct kafka *k, struct pr_slice key, struct pr_slice value)
{
    while (k->lib.rd_kafka_produce(k->topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, (void *)(uintptr_t)value.ptr, value.len,
                                   key.len == 0 ? NULL : key.ptr, key.len, NULL) != 0) {
        rd_kafka_resp_err_t error = k->lib.rd_kafka_last_error();
        if (error == RD_KAFKA_RESP_ERR__QUEUE_FULL && k->open > 0)
            drain(k);
        else
            k->error = error;
        if (!goes_on(k))
            return;
    }
    k->open++;
}

static int transfer(struct kafka *k, const struct outlet_batch *b, struct pr_buf *why)
{
    struct pr_slice lines = pr_buf_slice(&b->lines), keys = pr_buf_slice(&b->keys), key;
    k->open = 0;
    k->error = RD_KAFKA_RESP_ERR_NO_ERROR;
    for (uint64_t bytes = REQUEST_OVERHEAD; goes_on(k) && pr_get_len16(&keys, &key) == 0;) {
        struct pr_slice value = pr_slice_cut(lines, '\n', &lines);
        uint64_t size = key.len + value.len + RECORD_OVERHEAD;
        if (k->open >= k->request_records || bytes + size > k->request_bytes) {
            drain(k);
            bytes = REQUEST_OVERHEAD;
        }
        bytes += size;
        if (goes_on(k))
            produce(k, key, value);
    }
    drain(k);
    if (goes_on(k)) {
        pr_buf_clear(&k->cause);
        return 0;
    }
    if (k->error == RD_KAFKA_RESP_ERR_NO_ERROR)
        return PR_ECLOSED;
    pr_buf_printf(why, "%s%s%s", k->lib.rd_kafka_err2str(k->error), k->cause.len > 0 ? ": " : "", pr_buf_cstr(&k->cause));
    return k->error == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE || k->error == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE ? PR_ETOOBIG : PR_EIO;
}

static int send_batch(void *outlet, const struct outlet_batch *b, struct outlet_failure *reterr)
{
    struct kafka *k = outlet;
    struct pr_buf why = {0};
    int rc = k->producer == NULL ? prepare(k, &why) : 0;
    if (rc == 0)
        rc = transfer(k, b, &why);
    if (rc != 0) {
        disconnect(k);
        pr_config_hide_secrets(k->s.config, pr_buf_slice(&why), &reterr->why);
    }
    pr_buf_wipe(&why);
    return rc;
}

/* The library's reports would pile up while there is nothing to send. */
static int tend(void *outlet, bool running, struct pr_buf *reterr_why)
{
    struct kafka *k = outlet;
    (void)reterr_why;
    if (!running)
        disconnect(k);
    else if (k->producer != NULL)
        (void)k->lib.rd_kafka_poll(k->producer, 0);
    return 0;
}

static void *open_kafka(const struct outlet_setup *s)
{
    struct kafka *k = pr_new(struct kafka);
    k->s = *s;
    return k;
}

static void close_kafka(void *outlet)
{
    struct kafka *k = outlet;
    disconnect(k);
    pr_buf_fini(&k->cause);
    pr_free(k);
}

const struct outlet_ops sched_outlet_kafka = {.keyed = true, .open = open_kafka, .send = send_batch, .tend = tend, .close = close_kafka};
