/* formats.h - the forms in which a webhook gets its events: ours, or those that its receiver reads from another
 * service. common/delivery/formats writes them. */
#ifndef PR_CUSTOMERS_FORMATS_H
#define PR_CUSTOMERS_FORMATS_H

/* Stored: never reorder. */
enum cust_format {
    CUST_FORMAT_POSTRIDER,
    CUST_FORMAT_MAILGUN,
    CUST_FORMAT_SENDGRID,
    CUST_FORMAT_LISTMONK,
    CUST_FORMAT_NR
};
extern const char *const pr_cust_format_names[CUST_FORMAT_NR];

#endif
