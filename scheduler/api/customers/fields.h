/* fields.h - the fields of objects that callers can set: how they are read from JSON, written and compared. Pure.
 *
 * Limits, rates and times have the form and range of the same settings in the configuration.
 *
 * Owns: nothing; what is read borrows from the JSON and the arena. Thread: any. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_FIELDS_H
#define PR_SCHEDULER_API_CUSTOMERS_FIELDS_H

#include <jansson.h>

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "common/customers/objects.h"
#include "scheduler/api/customers/fault.h"

struct field_reader {
    const struct pr_config *config;
    struct pr_arena *arena;
    const char *at; /* as in struct customer_blame */
    struct customer_fault *fault;
};

/* A member that is missing or null is an empty text with a NULL pointer. */
PR_MUST_USE bool sched_field_text(const struct field_reader *r, const json_t *value, const char *field,
                                  struct pr_slice *ret);
/* A member that is missing or null gives `usual`. */
PR_MUST_USE bool sched_field_flag(const struct field_reader *r, const json_t *value, const char *field, bool usual,
                                  bool *ret);

/* Appends the names, each followed by a blank. whole: for a request that creates or replaces the object. */
void sched_fields_names(enum cust_kind kind, bool whole, struct pr_buf *out);
/* Sets the fields that the JSON object has; null resets one. `whole` resets the others too, except a webhook's secrets,
 * which nobody can read back; but with a secret it resets the previous one. */
PR_MUST_USE bool sched_fields_read(const struct field_reader *r, const json_t *from, bool whole, struct cust_object *o);
/* Adds them to an open JSON object, without secrets. */
void sched_fields_write(const struct cust_object *o, struct pr_buf *out);
/* Adds "FIELD": {"old", "new"} for each that differs; secrets are hidden. Returns their number. */
size_t sched_fields_compare(const struct cust_object *before, const struct cust_object *after, struct pr_buf *out);

#endif
