#include "deploy/cli/init/service.h"

#include "deploy/cli/init/safe_start.h"

#define COMPLAINTS "fbl@" SAFE_START_RETURN_PATH ".%s"

enum { SENDER_ID_MIN = 5, SENDER_ID_MAX = 15 };

static void add_setting(int indent, const char *name, const char *value, struct pr_buf *out)
{
    pr_buf_printf(out, "\n%*s%s: ", indent, "", name);
    pr_buf_json(out, pr_slice_str(value));
}

static void add_certificate(int indent, const struct init_answers *a, struct pr_buf *out)
{
    add_setting(indent, "certificate", a->certificate, out);
    add_setting(indent, "key", a->key, out);
}

/* With its colon, unless HTTPS implies it. */
static const char *port_of(const char *address)
{
    const char *port = strrchr(address, ':');
    return port == NULL || strcmp(port, ":443") == 0 ? "" : port;
}

void cli_service_listeners(const struct init_answers *a, struct pr_buf *out)
{
    if (a->submission != NULL) {
        pr_buf_str(out, "\n    - name: submission # customers log in with their credentials\n      kind: submission");
        add_setting(6, "address", a->submission, out);
    }
    pr_buf_str(out, "\n  certificates:\n    - name: main");
    add_certificate(6, a, out);
}

void cli_service_http(const struct init_answers *a, struct pr_buf *out)
{
    pr_buf_str(out, "\n  http:");
    add_setting(4, "address", a->api, out);
    add_certificate(4, a, out);
}

void cli_service_dkim(const struct init_answers *a, struct pr_buf *out)
{
    char id[SENDER_ID_MAX + 1] = "";
    size_t n = 0;
    for (const char *p = a->domain; *p != '\0' && n < SENDER_ID_MAX; p++)
        if (pr_is_alnum(*p))
            id[n++] = *p;
    pr_buf_printf(out, "\n  feedback_id: \"%s%s\" # your name in Gmail's feedback loop", id,
                  n < SENDER_ID_MIN ? "mail" : "");
}

void cli_service_feedback(const struct init_answers *a, struct pr_buf *out)
{
    pr_buf_printf(out,
                  "\n  complaint_addresses: [" COMPLAINTS "] # register it with the providers' feedback loops\n"
                  "  unsubscribe:\n"
                  "    classes: [%sbulk]\n"
                  "    url: https://%s%s",
                  a->domain, a->submission != NULL ? "normal, " : "", a->hostname, port_of(a->unsubscribe));
    add_setting(4, "address", a->unsubscribe, out);
    add_certificate(4, a, out);
}

void cli_service_customers(struct pr_buf *out)
{
    pr_buf_str(out, "\ncustomers:\n  self_service: true # customers add domains and rotate credentials themselves\n"
                    "\n# Slows or suspends a customer with too many bounces or complaints.\n"
                    "reputation:\n"
                    "  guard:\n"
                    "    enabled: true\n"
                    "    exempt_transactional: false # it is stopped too, if it causes them\n");
}

void cli_service_explain(const struct init_answers *a)
{
    cli_note("Customers send by SMTP to %s%s, or to https://%s%s/api/v1/messages.\n"
             "Register " COMPLAINTS " with the providers' feedback loops.\n"
             "Add a customer: postrider tenant add NAME --domain DOMAIN --credential app",
             a->hostname, port_of(a->submission), a->hostname, port_of(a->api), a->domain);
}
