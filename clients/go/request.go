// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"math"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	pb "rqlited/rqlitev1"
)

// The fields of RunRequest.
const (
	fieldStatements      = 1
	fieldState           = 3
	fieldSettings        = 4
	fieldConnectionID    = 5
	fieldLevel           = 6
	fieldFreshness       = 7
	fieldFreshnessStrict = 8
	fieldDBTimeout       = 9
	fieldBusyTimeout     = 10
	fieldPacked          = 11
	fieldSerial          = 12
	fieldRetry           = 13
	fieldConcurrent      = 14
	fieldBinding         = 15
	fieldDollarNumbers   = 16
	fieldTransactionTemp = 17
	fieldAbort           = 18
	fieldDetach          = 19
	fieldClose           = 20
	fieldQueryOnly       = 22
	fieldHeartbeat       = 23
	fieldNeverReplays    = 43
	fieldDeferredWrites  = 44
)

func appendHeartbeat(b []byte, on bool) []byte {
	return appendFlag(appendFlag(b, fieldHeartbeat, on), fieldNeverReplays, on)
}

func milliseconds(d time.Duration) uint64 {
	return uint64(math.Max(0, math.Min(math.Ceil(float64(d)/float64(time.Millisecond)), math.MaxInt32)))
}

// encodeOptions returns the fields that are the same in every request.
func encodeOptions(c Config) []byte {
	busyTimeout := int64(milliseconds(c.BusyTimeout))
	if c.BusyTimeout < 0 {
		busyTimeout = -1
	}
	b := appendNonZero(nil, fieldFreshness, milliseconds(c.Freshness))
	b = appendFlag(b, fieldFreshnessStrict, c.FreshnessStrict)
	b = appendNonZero(b, fieldDBTimeout, milliseconds(c.StatementTimeout))
	b = appendNonZero(b, fieldBusyTimeout, protowire.EncodeZigZag(busyTimeout))
	b = appendFlag(b, fieldPacked, true)
	b = appendFlag(b, fieldConcurrent, c.Concurrent)
	b = appendFlag(b, fieldDollarNumbers, true)
	return appendFlag(b, fieldTransactionTemp, c.TransactionTemp)
}

func (c *conn) level(ctx context.Context) Level {
	if c.tx.managed {
		return c.tx.level
	}
	if level, ok := ctx.Value(levelKey{}).(Level); ok {
		return level
	}
	return c.Level
}

// request starts the next request, which overwrites the previous one.
func (c *conn) request(ctx context.Context) []byte {
	c.serial++
	b := append(c.scratch[:0], c.options...)
	if c.state.known() {
		b = appendString(b, fieldState, c.state.opaque)
	} else {
		b = appendString(b, fieldSettings, c.Settings)
	}
	b = appendString(b, fieldConnectionID, c.id)
	b = appendVarint(b, fieldSerial, c.serial)
	b = appendNonZero(b, fieldLevel, uint64(c.level(ctx)))
	b = appendFlag(b, fieldAbort, c.abort)
	return appendFlag(b, fieldDetach, c.detach)
}

func (c *conn) statementRequest(ctx context.Context, query string, args []driver.NamedValue) ([]byte, error) {
	binding := pb.RunRequest_EXACT
	if mayBeScript(query) { // may have unused arguments
		binding = pb.RunRequest_COMPLETE
	}
	b := appendVarint(c.request(ctx), fieldBinding, uint64(binding))
	b = appendFlag(b, fieldQueryOnly, c.tx.readOnly)
	b = appendHeartbeat(b, c.announcesHeartbeats(query))
	b = appendFlag(b, fieldDeferredWrites, c.tx.deferral.isDue())
	if c.tx.begin != "" {
		b, _ = appendStatement(b, c.tx.begin, nil)
	}
	if d := c.tx.deferral; d.isDue() {
		b = append(b, d.statements...)
		if query == "" && len(args) == 0 {
			return b, nil
		}
	}
	return appendStatement(b, query, args)
}

func appendStatement(b []byte, query string, args []driver.NamedValue) (_ []byte, err error) {
	if !utf8.ValidString(query) {
		return nil, errors.New("rqlited: the SQL is not valid UTF-8; pass such text as an argument")
	}
	if query == "" { // would repeat the previous statement
		query = " "
	}
	b, statement := beginMessage(b, fieldStatements)
	b = appendString(b, 1, query)
	for i := 0; i < len(args) && err == nil; i++ {
		if args[i].Name == "" {
			b, err = appendValue(b, 2, args[i].Value)
			continue
		}
		var entry int
		b, entry = beginMessage(b, 3)
		b, err = appendValue(appendString(b, 1, args[i].Name), 2, args[i].Value)
		b = endMessage(b, entry)
	}
	return endMessage(b, statement), err
}

func appendValue(b []byte, field protowire.Number, value driver.Value) ([]byte, error) {
	b, start := beginMessage(b, field)
	switch v := value.(type) {
	case nil:
	case int64:
		b = appendVarint(b, kindInteger, protowire.EncodeZigZag(v))
	case bool:
		b = appendVarint(b, kindInteger, protowire.EncodeZigZag(int64(protowire.EncodeBool(v))))
	case float64:
		b = protowire.AppendFixed64(protowire.AppendTag(b, kindReal, protowire.Fixed64Type), math.Float64bits(v))
	case time.Time:
		b = appendString(b, kindText, v.Format(timeLayouts[0]))
	case string:
		if utf8.ValidString(v) {
			b = appendString(b, kindText, v)
		} else {
			b = appendString(b, kindRawText, v)
		}
	case []byte:
		if v != nil {
			b = appendString(b, kindBlob, v)
		}
	default:
		return b, fmt.Errorf("rqlited: unsupported argument type %T", value)
	}
	return endMessage(b, start), nil
}
