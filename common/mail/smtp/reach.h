/* reach.h - what a lane and a gate tell each other to find out whose fault it is when a destination cannot be reached:
 * the destination's, or this deliverer's. The values travel on the bus; 0 is what older versions mean. */
#ifndef PR_MAIL_REACH_H
#define PR_MAIL_REACH_H

/* From the lane, for each destination. */
enum mail_reach {
    MAIL_REACH_FINE,
    MAIL_REACH_FAILING, /* its last new connection got no answer */
    MAIL_REACH_PROBING, /* and it wants one slot to find out whether that is over */
    MAIL_REACH_NOTHING, /* it reaches no other destination either */
    MAIL_REACH_NR,
};

/* From the gate. */
enum mail_standing {
    MAIL_STANDING_ALONE,       /* no other deliverer can do better: a failure is the destination's */
    MAIL_STANDING_ONE_OF_MANY, /* after a failure others try first */
    MAIL_STANDING_OUTDONE,     /* another deliverer has succeeded since this lane began to fail */
    MAIL_STANDING_NR,
};

#endif
