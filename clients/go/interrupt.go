// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"errors"

	"rqlited/internal/rpc"
	pb "rqlited/rqlitev1"
)

// Field numbers of CancelRequest.
const (
	fieldCancelTag    = 2
	fieldCancelSerial = 3
)

// interruptAbandoned cancels a write that outlives its context. Any other statement has ended with its stream.
// It waits for the node to accept the cancel, since the program may be about to exit.
func (c *conn) interruptAbandoned(ended context.Context, err error) {
	if rpc.ContextError(ended) == nil || !errors.Is(err, ErrOutcomeUnknown) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.ConnectTimeout)
	defer cancel()
	if c.connect(ctx) == nil {
		request := appendVarint(appendString(nil, fieldCancelTag, c.id), fieldCancelSerial, c.serial)
		_ = c.start(ctx, pb.Database_Cancel_FullMethodName, request).Finish(ctx) // the outcome is unknown either way
	}
}
