/* The stages that a message passes before it is stored, in this order: its id, and the struct stage_type that its file
 * defines. */
STAGE(STAGE_HEADER, ing_stage_header)   /* canonical addresses in the header */
STAGE(STAGE_KEPT, ing_stage_kept)       /* waits until the sender is verified */
STAGE(STAGE_CHECKS, ing_stage_checks)   /* rules about content */
STAGE(STAGE_MILTERS, ing_stage_milters) /* milters */
STAGE(STAGE_LINKS, ing_stage_links)     /* Mailgun's unsubscribe placeholders */
STAGE(STAGE_LIST, ing_stage_list_mail)  /* signs of list mail in the final content */
STAGE(STAGE_OWNER, ing_stage_owner)     /* a stored tenant's own domains */
STAGE(STAGE_OPTIONS, ing_stage_options) /* what the sender has asked for */
STAGE(STAGE_HEARD, ing_stage_heard)     /* bounces and complaints to our own addresses */
STAGE(STAGE_COPIES, ing_stage_copies)   /* further recipients */
STAGE(STAGE_PROXY, ing_stage_proxy)     /* a content filter before the queue */
STAGE(STAGE_SENDER, ing_stage_sender)   /* whether an untrusted client's sender may get a bounce */
STAGE(STAGE_ROUTE, ing_stage_route)     /* transports */
STAGE(STAGE_HOSTED, ing_stage_hosted)   /* control fields of hosted services, unless a smarthost gets them */
