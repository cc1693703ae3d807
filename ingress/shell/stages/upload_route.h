/* upload_route.h - gives a message the transports that its sender and the tables of `routing` ask for. Part of an upload; call it before
 * the content is complete. What the envelope of the commit points to is then borrowed until the upload has ended. */
#ifndef PR_INGRESS_SHELL_UPLOAD_ROUTE_H
#define PR_INGRESS_SHELL_UPLOAD_ROUTE_H

struct lookups;
struct upload;

void ing_upload_route(struct upload *u, struct lookups *lookups, const char *listener);

#endif
