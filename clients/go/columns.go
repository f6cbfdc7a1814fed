// SPDX-License-Identifier: MIT

package rqlited

import (
	"database/sql"
	"reflect"
	"strings"
)

type column struct {
	name     string
	typeName string // as declared, without its size
	isTime   bool
}

func newColumn(name, declared string) *column {
	declared, _, _ = strings.Cut(declared, "(")
	declared = strings.ToUpper(strings.TrimSpace(declared))
	return &column{name, declared, declared == "DATE" || declared == "DATETIME" || declared == "TIMESTAMP"}
}

// A columnCache holds Column messages that a connection has parsed.
type columnCache map[string]*column

const maxCachedColumns, maxCachedColumnBytes = 512, 128

// parse returns nil for a malformed message.
func (known columnCache) parse(message []byte) *column {
	if c := known[string(message)]; c != nil {
		return c
	}
	var name, declared []byte
	f := fields{rest: message}
	for f.next() {
		switch f.tag {
		case 1<<3 | delimited:
			name = f.bytes
		case 2<<3 | delimited:
			declared = f.bytes
		}
	}
	if f.bad {
		return nil
	}
	c := newColumn(string(name), string(declared))
	if len(known) < maxCachedColumns && len(message) <= maxCachedColumnBytes {
		known[string(message)] = c
	}
	return c
}

type columns []*column

func (c columns) Columns() []string {
	names := make([]string, len(c))
	for i := range c {
		names[i] = c[i].name
	}
	return names
}

func (c columns) ColumnTypeDatabaseTypeName(i int) string { return c[i].typeName }

// ColumnTypeScanType follows https://sqlite.org/datatype3.html#determination_of_column_affinity.
func (c columns) ColumnTypeScanType(i int) reflect.Type {
	has := func(part string) bool { return strings.Contains(c[i].typeName, part) }
	switch {
	case c[i].isTime:
		return reflect.TypeFor[sql.NullTime]()
	case has("INT"):
		return reflect.TypeFor[sql.NullInt64]()
	case has("CHAR"), has("CLOB"), has("TEXT"):
		return reflect.TypeFor[sql.NullString]()
	case has("BLOB"):
		return reflect.TypeFor[[]byte]()
	case has("REAL"), has("FLOA"), has("DOUB"):
		return reflect.TypeFor[sql.NullFloat64]()
	case has("BOOL"):
		return reflect.TypeFor[sql.NullBool]()
	}
	return reflect.TypeFor[any]()
}
