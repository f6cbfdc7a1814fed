// SPDX-License-Identifier: MIT

package rpc

import (
	"context"
	"math"
	"os"
	"testing"
	"time"
)

func TestStreamIDsCrossBoundariesAndRunOut(t *testing.T) {
	address, ctx := os.Getenv("NODE"), context.Background()
	if address == "" {
		t.Skip("tests/clients/test_connection_age.py starts the node")
	}
	c, err := Dial(ctx, address, address, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Release()
	for _, first := range []uint32{1<<16 - 3, 1<<24 - 3, math.MaxInt32 - 8} {
		for c.nextID = first; c.nextID < first+8; {
			if !c.Usable(ctx) {
				t.Fatalf("unusable at stream %d", c.nextID)
			}
			if err := c.Start(ctx, nil, "/grpc.health.v1.Health/Check", nil, time.Minute).Finish(ctx); err != nil {
				t.Fatalf("before stream %d: %v", c.nextID, err)
			}
		}
	}
	if c.Usable(ctx) {
		t.Fatal("usable after the last stream ID")
	}
}
