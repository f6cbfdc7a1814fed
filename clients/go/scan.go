// SPDX-License-Identifier: MIT

package rqlited

import (
	"errors"
	"strconv"
	"strings"
)

// A statement is what the driver needs to know about a SQL string.
type statement struct {
	sql        string
	verb       string   // the main keyword, "ROLLBACK TO", or "" for several statements
	tokens     []string // nil for several statements
	parameters int
	names      map[string]int // parameter name with its prefix -> index, from 1
	usesRowid  bool           // mentions last_insert_rowid
	losesRows  bool           // see readsAfterWrite
}

func (s *statement) reads() bool {
	return s.verb == "SELECT" || s.verb == "VALUES" || s.verb == "EXPLAIN"
}

func (s *statement) changesRows() bool {
	return s.verb == "INSERT" || s.verb == "UPDATE" || s.verb == "DELETE" || s.verb == "REPLACE"
}

func isWordByte(b byte) bool {
	return b >= 0x80 || b == '_' || b == '$' || '0' <= b && b <= '9' || 'a' <= b|0x20 && b|0x20 <= 'z'
}

// cutToken returns the first token, which is empty for white space or a comment.
func cutToken(sql string) (token, rest string) {
	switch first := sql[0]; {
	case first <= ' ':
		return "", sql[1:]
	case strings.HasPrefix(sql, "--"):
		_, rest, _ = strings.Cut(sql, "\n")
		return "", rest
	case strings.HasPrefix(sql, "/*"):
		_, rest, _ = strings.Cut(sql[2:], "*/")
		return "", rest
	case first == '[':
		_, rest, _ = strings.Cut(sql, "]")
	case first == '\'' || first == '"' || first == '`':
		_, rest, _ = strings.Cut(sql[1:], sql[:1])
	case first == '?':
		rest = strings.TrimLeft(sql[1:], "0123456789")
	case first == ':' || first == '@' || isWordByte(first):
		for rest = sql[1:]; rest != "" && isWordByte(rest[0]); {
			rest = rest[1:]
		}
	default:
		rest = sql[1:]
	}
	return sql[:len(sql)-len(rest)], rest
}

// insideTrigger reports whether a semicolon after tokens belongs to the body of a trigger.
func insideTrigger(tokens []string) bool {
	n := len(tokens)
	return n > 2 && strings.EqualFold(tokens[0], "CREATE") &&
		(strings.EqualFold(tokens[1], "TRIGGER") || strings.EqualFold(tokens[2], "TRIGGER")) &&
		!(tokens[n-2] == ";" && strings.EqualFold(tokens[n-1], "END"))
}

// split returns the tokens of each statement, and the script up to its last token.
func split(script string) (statements [][]string, trimmed string) {
	var tokens []string
	for sql := script; sql != ""; {
		var token string
		token, sql = cutToken(sql)
		ends := token == ";" && !insideTrigger(tokens)
		if token != "" && !ends {
			tokens, trimmed = append(tokens, token), script[:len(script)-len(sql)]
		}
		if (ends || sql == "") && tokens != nil {
			statements, tokens = append(statements, tokens), nil
		}
	}
	return statements, trimmed
}

func verbOf(tokens []string) string {
	first := strings.ToUpper(tokens[0])
	if first == "END" {
		return "COMMIT"
	}
	for i, depth := 1, 0; i < len(tokens) && (first == "WITH" || first == "ROLLBACK"); i++ {
		switch token := strings.ToUpper(tokens[i]); {
		case token == "(":
			depth++
		case token == ")":
			depth--
		case token == "TO":
			return first + " TO"
		case depth == 0 && tokens[i-1] == ")" && token != "AS" && token != ",":
			return token
		}
	}
	return first
}

func scan(sql string) (*statement, error) {
	statements, sql := split(sql)
	s := &statement{sql: sql, names: map[string]int{}}
	if len(statements) != 1 {
		s.losesRows = readsAfterWrite(statements)
		return s, checkScript(statements)
	}
	s.tokens, s.verb = statements[0], verbOf(statements[0])
	for _, token := range s.tokens {
		switch {
		case strings.EqualFold(token, "last_insert_rowid"):
			s.usesRowid = true
		case token == "?":
			s.parameters++
		case token[0] == '?':
			if n, _ := strconv.Atoi(token[1:]); n > s.parameters {
				s.parameters = n
			}
		case len(token) > 1 && strings.Contains(":@$", token[:1]) && s.names[token] == 0:
			s.parameters++
			s.names[token] = s.parameters
		}
	}
	return s, nil
}

// checkScript rejects a script that leaves a transaction open, which the server would roll back.
func checkScript(statements [][]string) error {
	for i := len(statements) - 1; i >= 0; i-- {
		switch verbOf(statements[i]) {
		case "COMMIT", "ROLLBACK":
			return nil
		case "BEGIN":
			return errors.New("rqlited: the script has BEGIN without COMMIT; nothing was applied; use BeginTx")
		}
	}
	return nil
}

// readsAfterWrite reports whether a script starts with a write and ends with a query. The server returns no rows for it.
func readsAfterWrite(statements [][]string) bool {
	if len(statements) < 2 {
		return false
	}
	first, last := statement{verb: verbOf(statements[0])}, statement{verb: verbOf(statements[len(statements)-1])}
	return last.reads() && (first.changesRows() || first.verb == "CREATE" || first.verb == "ALTER" || first.verb == "DROP")
}
