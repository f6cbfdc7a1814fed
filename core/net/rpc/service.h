/* SPDX-License-Identifier: MIT */
/*
 * service: the services of proto/ and their numbers on the wire.
 *
 * A method is named by two bytes: its service's number, and its place in the .proto.  So
 * methods are only ever added at the end of a service there.  protobuf-c's descriptors do
 * not keep which methods stream; that stands here.
 */
#ifndef CORE_NET_SERVICE_H
#define CORE_NET_SERVICE_H

#include <stdbool.h>
#include <stdint.h>

#include <protobuf-c/protobuf-c.h>

enum { NET_STREAM_IN = 1, NET_STREAM_OUT = 2 }; /* as the callee sees it */

struct net_service {
    uint8_t number; /* never reused */
    const ProtobufCServiceDescriptor *descriptor;
    const uint8_t *streams; /* for each method NET_STREAM_... */
    bool brief; /* its answers, and all that others than voters send to it, are */
};

enum {
    NET_BRIEF_BYTES = 16 << 10,
    NET_FIELDS_MAX =
        1 << 16 /* of a message that a node decodes on the connection's thread */
};

extern const struct net_service net_service_raft, net_service_database,
    net_service_cluster;

enum {
    NET_RAFT_STEP,
    NET_RAFT_INSTALL_SNAPSHOT,
    NET_RAFT_KEY,
    NET_RAFT_TAKE_KEY,
    NET_RAFT_PIECES,
    NET_RAFT_METHODS
};
enum {
    NET_DATABASE_EXECUTE,
    NET_DATABASE_QUERY,
    NET_DATABASE_SCRIPT,
    NET_DATABASE_LOAD,
    NET_DATABASE_BACKUP,
    NET_DATABASE_TRANSACT,
    NET_DATABASE_CHANGES,
    NET_DATABASE_RUN,
    NET_DATABASE_ACTIVITY,
    NET_DATABASE_CALLERS,
    NET_DATABASE_METHODS
};
enum {
    NET_CLUSTER_JOIN,
    NET_CLUSTER_NOTIFY,
    NET_CLUSTER_REMOVE,
    NET_CLUSTER_STEP_DOWN,
    NET_CLUSTER_INFO,
    NET_CLUSTER_READ_LEASE,
    NET_CLUSTER_ASSIGN_ROLE,
    NET_CLUSTER_USERS,
    NET_CLUSTER_METHODS
};

#endif
