// SPDX-License-Identifier: MIT

package rqlited

import (
	"database/sql/driver"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	pb "rqlited/rqlitev1"
)

// Times are written in the first layout. Parsing accepts fractional seconds in all.
var timeLayouts = []string{
	"2006-01-02 15:04:05.999999999-07:00", "2006-01-02 15:04:05", "2006-01-02 15:04", "2006-01-02",
}

func encode(value driver.Value) (*pb.Value, error) {
	out := &pb.Value{}
	switch v := value.(type) {
	case nil:
	case int64:
		out.Kind = &pb.Value_Integer{Integer: v}
	case float64:
		out.Kind = &pb.Value_Real{Real: v}
	case bool:
		if v {
			return encode(int64(1))
		}
		return encode(int64(0))
	case time.Time:
		return encode(v.Format(timeLayouts[0]))
	case string:
		out.Kind = &pb.Value_Text{Text: v}
		if !utf8.ValidString(v) {
			out.Kind = &pb.Value_RawText{RawText: []byte(v)}
		}
	case []byte:
		if v != nil {
			out.Kind = &pb.Value_Blob{Blob: v}
		}
	default:
		return nil, fmt.Errorf("rqlited: unsupported argument type %T", value)
	}
	return out, nil
}

func decode(value *pb.Value) any {
	switch v := value.Kind.(type) {
	case *pb.Value_Integer:
		return v.Integer
	case *pb.Value_Real:
		return v.Real
	case *pb.Value_Text:
		return v.Text
	case *pb.Value_Blob:
		return v.Blob
	case *pb.Value_RawText:
		return string(v.RawText)
	}
	return nil
}

func shift[T any](list *[]T) (first T) {
	if len(*list) > 0 {
		first, *list = (*list)[0], (*list)[1:]
	}
	return first
}

// parseTime converts text in one of SQLite's date formats, and leaves other values as they are.
func parseTime(value driver.Value) driver.Value {
	if text, ok := value.(string); ok {
		text = strings.Replace(strings.TrimSuffix(text, "Z"), "T", " ", 1)
		for _, layout := range timeLayouts {
			if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
				return t
			}
		}
	}
	return value
}

func (s *statement) bind(args []driver.NamedValue) (*pb.Statement, error) {
	if !utf8.ValidString(s.sql) {
		return nil, errors.New("rqlited: the SQL is not valid UTF-8; pass such text as an argument")
	}
	out := &pb.Statement{Sql: s.sql, NamedParameters: map[string]*pb.Value{}}
	for _, arg := range args {
		value, err := encode(arg.Value)
		if err != nil {
			return nil, err
		}
		if arg.Name != "" {
			out.NamedParameters[arg.Name] = value
		} else {
			out.Parameters = append(out.Parameters, value)
		}
	}
	if s.tokens == nil {
		return out, nil // the server distributes the arguments of a script
	}
	ordered, err := s.order(out.Parameters, out.NamedParameters)
	return &pb.Statement{Sql: s.sql, Parameters: ordered}, err
}

// order puts arguments in parameter order. The server would bind NULL for a missing one.
func (s *statement) order(positional []*pb.Value, named map[string]*pb.Value) ([]*pb.Value, error) {
	byIndex, numbered := map[int]*pb.Value{}, 0
	for name, index := range s.names {
		if n, err := strconv.Atoi(name[1:]); err == nil && 1 <= n && n <= len(positional) {
			byIndex[index] = positional[n-1] // $2 is the second argument, wherever it appears
			numbered++
		} else if value := named[name[1:]]; value != nil {
			byIndex[index] = value
		} else if len(named) > 0 {
			return nil, fmt.Errorf("rqlited: missing argument for %s", name)
		}
	}
	if want := s.parameters - len(byIndex) + numbered; want != len(positional) {
		return nil, fmt.Errorf("rqlited: expected %d positional arguments, got %d", want, len(positional))
	}
	positional = positional[numbered:]
	ordered := make([]*pb.Value, s.parameters)
	for i := range ordered {
		if ordered[i] = byIndex[i+1]; ordered[i] == nil {
			ordered[i] = shift(&positional)
		}
	}
	return ordered, nil
}
