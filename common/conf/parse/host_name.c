/* host_name.c - the name of this machine. Only /etc/hosts is read, because a DNS look-up could delay the start. */
#include <stdio.h>
#include <unistd.h>

#include "common/base/scan.h"
#include "common/conf/impl.h"
#include "common/conf/parse/value.h"

#define BLANKS " \t\n\r"

/* In a line of hosts(5) with our short name: its first name that contains a dot. */
static struct pr_slice full_name_in(struct pr_slice line, struct pr_slice name)
{
    size_t comment = pr_slice_find(line, '#');
    struct pr_slice full = {NULL, 0}, rest = pr_slice_head(line, comment);
    bool ours = false;
    (void)pr_take_word(&rest, BLANKS);
    for (struct pr_slice word; (word = pr_take_word(&rest, BLANKS)).len > 0;) {
        ours = ours || pr_slice_ieq(word, name);
        if (full.len == 0 && pr_slice_find(word, '.') != SIZE_MAX && pr_conf_host_valid(word))
            full = word;
    }
    return ours ? full : (struct pr_slice){NULL, 0};
}

static bool full_name_from_hosts(struct pr_slice name, struct pr_buf *out)
{
    char line[1024];
    FILE *f = fopen("/etc/hosts", "re");
    if (f == NULL)
        return false;
    bool found = false;
    while (!found && fgets(line, sizeof line, f) != NULL) {
        struct pr_slice full = full_name_in(pr_slice_str(line), name);
        pr_buf_add(out, full);
        found = full.len > 0;
    }
    (void)fclose(f);
    return found;
}

void pr_conf_machine_name(struct pr_buf *out)
{
    char host[256] = "";
    if (gethostname(host, sizeof host - 1) != 0 || !pr_conf_host_valid(pr_slice_str(host))) {
        pr_buf_str(out, "localhost");
        return;
    }
    if (strchr(host, '.') != NULL || !full_name_from_hosts(pr_slice_str(host), out))
        pr_buf_str(out, host);
}
