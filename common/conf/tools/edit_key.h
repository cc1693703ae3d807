/* edit_key.h - changes an entry of dkim.keys in the text of a configuration, like pr_config_edit (load.h). Thread: any. */
#ifndef PR_CONF_EDIT_KEY_H
#define PR_CONF_EDIT_KEY_H

#include "common/base/buf.h"

/* path: "dkim.keys[].selector", or another setting that entry number `index` has. PR_EINVAL, with the reason. */
PR_MUST_USE int pr_config_edit_key(struct pr_slice text, size_t index, const char *path, struct pr_slice value, struct pr_buf *out,
                                   struct pr_buf *reterr);

#endif
