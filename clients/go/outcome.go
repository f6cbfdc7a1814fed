// SPDX-License-Identifier: MIT

package rqlited

import (
	"regexp"
	"strings"
)

// When a request gets no response, only its text can show that it applied
// nothing. These patterns err towards an unknown outcome.

const (
	pingQuery = "PRAGMA user_version"
	blank     = `(?:\s|--[^\n]*\n|/\*(?:[^*]|\*+[^*/])*\*+/)*`
)

var (
	harmless        = regexp.MustCompile(`(?i)^` + blank + `(SELECT|VALUES|EXPLAIN|BEGIN)\b`)
	commonTable     = regexp.MustCompile(`(?i)^` + blank + `WITH\b`)
	changesRows     = regexp.MustCompile(`(?i)\b(INTO|UPDATE|DELETE)\b`)
	mayLeave        = regexp.MustCompile(`(?i)(^|;|\x{feff})` + blank + `(COMMIT|END|RELEASE|ROLLBACK)\b`)
	endsTransaction = regexp.MustCompile(`(?i)^` + blank + `(COMMIT|END|ROLLBACK)(\s+TRANSACTION)?[\s;]*$`)
)

// A migration may leave its tool's sql.Tx for statements that do not work in a transaction, and then begin another.
var betweenTransactions = regexp.MustCompile(`(?i)^(` + blank + `(PRAGMA|VACUUM)\b[^;]*(;|$))*` + blank + `(BEGIN\b|(--.*)?$)`)

var (
	quotedOrComment = regexp.MustCompile("`[^`]*`" + `|'[^']*'|"[^"]*"|\[[^]]*]|--.*|/\*(?s:.*?)\*/`)
	tclParameter    = regexp.MustCompile(`[$@:#][\w[:^ascii:]]*\(`) // as in $a('), where a quote opens no string
)

// bare removes strings, quoted names and comments, unless their boundaries are uncertain.
func bare(query string) string {
	if tclParameter.MatchString(query) {
		return query
	}
	return quotedOrComment.ReplaceAllString(query, " ")
}

func mayBeScript(query string) bool {
	return strings.Contains(strings.TrimRight(query, "; \t\r\n"), ";")
}

func mayCommit(query string, inTransaction bool) bool {
	switch {
	case inTransaction:
		return mayLeave.MatchString(query)
	case harmless.MatchString(query):
		return mayBeScript(query) && mayBeScript(bare(query))
	case commonTable.MatchString(query):
		query = bare(query)
		return mayBeScript(query) || changesRows.MatchString(query)
	}
	return query != "" && query != pingQuery
}
