/* librdkafka.h - the functions of librdkafka, which is loaded only when something needs it (library.h). Thread: any. */
#ifndef PR_TABLE_LIBRDKAFKA_H
#define PR_TABLE_LIBRDKAFKA_H

#include <librdkafka/rdkafka.h>

#include "common/base/buf.h"
#include "common/conf/config.h"

#define PR_LIBRDKAFKA_FUNCTIONS(X)                                                                                                 \
    X(rd_kafka_conf_new) X(rd_kafka_conf_set) X(rd_kafka_conf_destroy) X(rd_kafka_conf_set_opaque) X(rd_kafka_conf_set_dr_msg_cb)  \
    X(rd_kafka_conf_set_error_cb) X(rd_kafka_conf_set_log_cb) X(rd_kafka_new) X(rd_kafka_destroy) X(rd_kafka_topic_new)            \
    X(rd_kafka_topic_destroy) X(rd_kafka_produce) X(rd_kafka_poll) X(rd_kafka_purge) X(rd_kafka_last_error) X(rd_kafka_err2str) \
    X(rd_kafka_flush) X(rd_kafka_conf_get) X(rd_kafka_version)
#define PR_LIBRDKAFKA_MEMBER(f) __typeof__(&(f)) f;

struct pr_librdkafka {
    PR_LIBRDKAFKA_FUNCTIONS(PR_LIBRDKAFKA_MEMBER)
};

/* PR_EIO: it is missing or too old; the text names its package. */
PR_MUST_USE int pr_librdkafka_load(struct pr_librdkafka *ret, struct pr_buf *reterr_why);
/* The properties of a consumer's producer; the caller owns them. NULL: the library refuses one. */
rd_kafka_conf_t *pr_librdkafka_properties(const struct pr_librdkafka *lib, const struct pr_conf_consumer *k, struct pr_buf *reterr_why);

#endif
