package rotation

import (
	"slices"
	"strings"

	"supercluster/internal/base/lazy"
)

var (
	// sqlToken matches the token at the start of a text, or only the beginning of a comment or a dollar-quoted string.
	sqlToken = lazy.Regexp(`(?s)^(?:--[^\r\n]*|/\*|[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|` +
		`\$(?:[A-Za-z_[:^ascii:]][\w[:^ascii:]]*)?\$|[\w[:^ascii:]][\w$[:^ascii:]]*|.)`)
	// transactionBound matches the tokens of a statement that begins or commits a transaction.
	transactionBound = lazy.Regexp(`^(?:(?:BEGIN|START TRANSACTION)(?: .*)?|` +
		`(?:COMMIT|END)(?: WORK| TRANSACTION)?(?: AND(?: NO)? CHAIN)?)$`)
)

// withoutTransactions removes the statements that begin and commit transactions, so that the rest can run within another.
func withoutTransactions(sql string) string {
	var kept strings.Builder
	inFunction := false
	for sql != "" {
		tokens, size := nextStatement(sql)
		text := strings.Join(tokens, " ")
		if inFunction || !transactionBound().MatchString(text) {
			kept.WriteString(sql[:size])
		}
		// The body of a function can be a list of statements between BEGIN ATOMIC and END.
		if i := slices.Index(tokens, "ATOMIC"); i > 1 && tokens[0] == "CREATE" && tokens[i-1] == "BEGIN" {
			inFunction = !strings.HasSuffix(text, " ATOMIC END")
		} else if text == "END" {
			inFunction = false
		}
		sql = sql[size:]
	}
	return kept.String()
}

// nextStatement returns the tokens of the first statement in upper case, without comments, and its size with the semicolon.
func nextStatement(sql string) (tokens []string, size int) {
	for size < len(sql) {
		token := nextToken(sql[size:])
		size += len(token)
		if token == ";" {
			break
		}
		if strings.TrimSpace(token) != "" && !strings.HasPrefix(token, "--") && !strings.HasPrefix(token, "/*") {
			tokens = append(tokens, strings.ToUpper(token))
		}
	}
	return tokens, size
}

// nextToken returns the first token of a text that is not empty. One that does not end takes the whole text.
func nextToken(sql string) string {
	switch token := sqlToken().FindString(sql); {
	case token == "/*":
		for end, depth := 2, 1; end < len(sql)-1; end++ {
			switch sql[end : end+2] {
			case "/*":
				end, depth = end+1, depth+1
			case "*/":
				end, depth = end+1, depth-1
				if depth == 0 {
					return sql[:end+1]
				}
			}
		}
		return sql
	case len(token) > 1 && token[0] == '$':
		if body, _, closed := strings.Cut(sql[len(token):], token); closed {
			return sql[:len(body)+2*len(token)]
		}
		return sql
	case token == "'" || token == `"`:
		return sql
	default:
		return token
	}
}
