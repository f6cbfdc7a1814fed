// SPDX-License-Identifier: MIT

package rqlited

import (
	"database/sql/driver"
	"strings"
	"time"

	pb "rqlited/rqlitev1"
)

// Times are written in the first layout. Parsing accepts fractional seconds in all.
var timeLayouts = []string{
	"2006-01-02 15:04:05.999999999-07:00", "2006-01-02 15:04:05", "2006-01-02 15:04", "2006-01-02",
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

// convertInteger implements Config.ConvertIntegers.
func convertInteger(value driver.Value, c *column) driver.Value {
	const maxSeconds = 1e12
	switch n, ok := value.(int64); {
	case ok && c.typeName == "BOOLEAN":
		return n > 0
	case ok && c.isTime && -maxSeconds <= n && n <= maxSeconds:
		return time.Unix(n, 0).UTC()
	case ok && c.isTime:
		return time.UnixMilli(n).UTC()
	}
	return value
}
