/* The codes of DescribeConnections, which nodes and chronikctl share. */
#ifndef CHRONIK_BASE_CLIENT_LISTING_H
#define CHRONIK_BASE_CLIENT_LISTING_H

enum listing_kind {
    LISTING_CONNECTIONS,
    LISTING_TOPICS,
    LISTING_USES, /* this listing and the following listings are the parts of api/recent.h */
    LISTING_CONTACTS,
    LISTING_FAILURES,
    LISTING_KIND_COUNT,
};

/* The event that limits how far back a node can see. */
enum horizon_cause {
    HORIZON_START,
    HORIZON_EVICTION,
    HORIZON_REMOVAL, /* of another node, whose memory is lost */
};

#endif
