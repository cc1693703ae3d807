/* texts.h - the texts of an encoded envelope or group, in their places. Unlike the decoders it copies nothing, so a
 * caller can overwrite them. Of a record that is cut short it visits what is there.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_COMMON_WIRE_TEXTS_H
#define PR_COMMON_WIRE_TEXTS_H

#include "common/base/slice.h"

/* field: its name in proto/queue.proto. */
typedef void (*wire_text_fn)(void *data, const char *field, struct pr_slice text);
void pr_wire_envelope_texts(struct pr_slice in, wire_text_fn fn, void *data);
void pr_wire_group_texts(struct pr_slice in, wire_text_fn fn, void *data);

#endif
