/* oauth2_file.h - reads delivery.credentials[].oauth2_file. Thread: any. */
#ifndef PR_CONF_OAUTH2_FILE_H
#define PR_CONF_OAUTH2_FILE_H

#include "common/json/tree.h"

/* An object with the texts token_uri and client_id, and client_secret or refresh_token; the caller frees it. NULL:
 * reterr says why, and quotes nothing from the file. */
json_t *pr_oauth2_file_read(const char *path, struct pr_buf *reterr);

#endif
