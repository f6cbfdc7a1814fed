// SPDX-License-Identifier: MIT

package rqlited

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"rqlited/internal/rpc"
	pb "rqlited/rqlitev1"
)

// A Change is a committed change to a row or to the schema.
type Change struct {
	Op                 string // "insert", "update", "delete", "ddl" or "load"
	Table              string
	Before, After      map[string]any // nil where there is no such row
	OldRowID, NewRowID int64
	SQL                string    // for "ddl"
	Position           uint64    // shared by all changes of one transaction
	Time               time.Time // zero in a snapshot
	LegacyAlterTable   bool      // SQL is an ALTER TABLE that ran with this PRAGMA on
	ForeignKeys        bool      // both PRAGMAs were on
}

// ChangeOptions selects changes. The zero value means all rows, from now on.
type ChangeOptions struct {
	Since     *uint64 // start after this position
	Snapshot  bool    // first return the existing rows, as inserts
	Tables    []string
	DDL       bool   // include schema changes
	ClusterID uint64 // saved with Since; another cluster fails with ErrPositionUnavailable
}

// A ChangeStream resumes on another node without gaps or duplicates. It is not
// safe for concurrent use: cancel its context to interrupt Next.
type ChangeStream struct {
	ctx        context.Context
	cancel     context.CancelFunc
	mutex      sync.Mutex // makes Close wait for the read that it interrupts
	transport  *transport
	request    *pb.ChangesRequest
	stream     *rpc.Call
	pending    []*pb.Change
	position   uint64
	inSnapshot bool
	partial    int // changes received beyond the request's position
	skip       int // how many of those the current call has yet to repeat
}

// Changes subscribes to committed changes, on a connection outside db's pool.
// The caller must close the stream.
func Changes(ctx context.Context, db *sql.DB, options ChangeOptions) (*ChangeStream, error) {
	s := &ChangeStream{request: &pb.ChangesRequest{Tables: options.Tables, Ddl: options.DDL, ClusterId: options.ClusterID}}
	switch {
	case options.Snapshot && options.Since != nil:
		return nil, errors.New("rqlited: Since and Snapshot cannot be combined")
	case options.Snapshot:
		s.request.Start = &pb.ChangesRequest_Snapshot{Snapshot: true}
	case options.Since != nil:
		s.position, s.request.Start = *options.Since, &pb.ChangesRequest_Since{Since: *options.Since}
	}
	d, ok := db.Driver().(Driver)
	if !ok {
		return nil, errors.New("rqlited: Changes needs a database opened with this driver")
	}
	s.transport = newTransport(d.connector)
	s.ctx, s.cancel = context.WithCancel(ctx)
	if err := s.receive(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Next waits for the next change.
func (s *ChangeStream) Next() (Change, error) {
	for len(s.pending) == 0 {
		if err := s.receive(); err != nil {
			return Change{}, err
		}
	}
	c := shift(&s.pending)
	if len(s.pending) > 0 && c.Position < s.pending[0].Position {
		s.position = c.Position
	}
	change := Change{
		Op: strings.ToLower(c.Op.String()), Table: c.Table, SQL: c.Sql, Position: c.Position,
		Before: rowMap(c.Columns, c.Before), After: rowMap(c.Columns, c.After),
		OldRowID: c.OldRowId, NewRowID: c.NewRowId,
		LegacyAlterTable: c.LegacyAlterTable, ForeignKeys: c.ForeignKeys,
	}
	if c.TimeMs != 0 {
		change.Time = time.UnixMilli(int64(c.TimeMs))
	}
	return change, nil
}

// Position returns the position up to which Next has returned every change, for
// use as ChangeOptions.Since. There is none during a snapshot.
func (s *ChangeStream) Position() (position uint64, ok bool) {
	if len(s.pending) == 0 {
		return s.request.GetSince(), !s.inSnapshot
	}
	return s.position, !s.inSnapshot
}

// ClusterID returns the cluster that Position belongs to, for use as
// ChangeOptions.ClusterID. A restored cluster has another ID, and reuses positions.
func (s *ChangeStream) ClusterID() uint64 {
	return s.request.ClusterId
}

// Close ends the subscription.
func (s *ChangeStream) Close() error {
	s.cancel()
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.stream != nil {
		s.stream.Cancel()
	}
	s.transport.disconnect()
	return nil
}

func (s *ChangeStream) receive() error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.position = s.request.GetSince()
	for tried := 1; ; tried++ {
		err := s.transport.retry(s.ctx, func() bool { return false }, s.read)
		if !errors.Is(err, ErrPositionUnavailable) || tried >= int(s.transport.hosts.count.Load()) {
			return err
		}
		s.transport.nextHost()
	}
}

func (s *ChangeStream) read() error {
	if s.stream == nil {
		if s.inSnapshot {
			return errors.New("rqlited: the snapshot was interrupted; discard its rows and subscribe again")
		}
		if err := s.transport.connect(s.ctx); err != nil {
			return err
		}
		request, err := proto.Marshal(s.request)
		if err != nil {
			return err
		}
		s.stream, s.skip = s.transport.start(s.ctx, pb.Database_Changes_FullMethodName, request), s.partial
	}
	if s.stream.MaxSilence = s.transport.maxSilence; s.inSnapshot {
		s.stream.MaxSilence = longSilence
	}
	message := &pb.ChangesResponse{}
	encoded, err := s.stream.Receive(s.ctx)
	if err == nil {
		err = proto.Unmarshal(encoded, message)
	}
	if err != nil {
		defer func() { s.stream = nil }()
		s.stream.Cancel()
		return callError(err, s.stream)
	}
	s.accept(message)
	return nil
}

func (s *ChangeStream) accept(message *pb.ChangesResponse) {
	s.pending, s.inSnapshot = message.Changes, message.Snapshot
	if message.ClusterId != 0 {
		s.request.ClusterId = message.ClusterId
	}
	if s.inSnapshot {
		return
	}
	for ; s.skip > 0 && len(s.pending) > 0; s.skip-- {
		shift(&s.pending)
	}
	if message.Position > s.request.GetSince() {
		s.partial = 0
	}
	if message.Position >= s.request.GetSince() {
		s.request.Start = &pb.ChangesRequest_Since{Since: message.Position}
	}
	for _, c := range s.pending {
		if c.Position > message.Position {
			s.partial++
		}
	}
}

func rowMap(columns []string, values []*pb.Value) map[string]any {
	if len(values) == 0 {
		return nil
	}
	row := make(map[string]any, len(values))
	for _, value := range values {
		row[shift(&columns)] = decode(value)
	}
	return row
}
