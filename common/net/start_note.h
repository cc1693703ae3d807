/* start_note.h - a daemon that cannot start leaves the cause in runtime_dir, as the file ROLE.failed. The scheduler of
 * that machine and the command read it. Thread: any. Errors: none; the log has the cause too. */
#ifndef PR_NET_START_NOTE_H
#define PR_NET_START_NOTE_H

#include "common/base/buf.h"

/* cause NULL: removes the note. */
void pr_start_note_write(const char *runtime_dir, const char *role, const char *cause);
/* Replaces the content of `out` with a sentence. False: there is no note. */
bool pr_start_note_read(const char *runtime_dir, const char *role, struct pr_buf *out);

#endif
