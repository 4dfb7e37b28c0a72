package vaultengines

import (
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/secrets/rotation"
)

const maxRotationStatements = 1024

var (
	// passwordStatement matches the ways to write the statement that a rotation runs. Its groups are the name and the options.
	passwordStatement = regexp.MustCompile(`^\s*(?i:ALTER\s+(?:USER|ROLE))\s+("\{\{(?:user)?name\}\}"|\{\{(?:user)?name\}\})(?i:\s+WITH)?` +
		`(` + unlockOptions + `\s+(?i:(?:ENCRYPTED\s+)?PASSWORD)\s+'\{\{password\}\}'` + unlockOptions + `)[\s;]*$`)
	// foldedName is a name that means the same without quotes.
	foldedName = lazy.Regexp(`^[a-z_][a-z0-9_$]*$`)
)

const unlockOptions = `(?i:\s+LOGIN|\s+VALID\s+UNTIL\s+'infinity')*`

// parseRotationStatements accepts only statements that change the password of a user, and returns which locks they remove.
func parseRotationStatements(field string, written []string, user string) (u rotation.Unlocking, _ error) {
	if len(strings.Join(written, ";")) > maxRotationStatements {
		return u, fault.Field(field, "is longer than %d bytes", maxRotationStatements)
	}
	for _, statement := range decodeStatements(written) {
		parts := passwordStatement.FindStringSubmatch(statement)
		switch {
		case parts == nil:
			return u, fault.Field(field, `supports only the statement ALTER ROLE "{{name}}" WITH PASSWORD '{{password}}'`).WithHint("omit it")
		case parts[1][0] != '"' && !foldedName().MatchString(user):
			return u, fault.Field(field, "must have the name in double quotes, because %.64q is not a lowercase identifier", user)
		}
		options := strings.ToUpper(parts[2])
		u.NoLogin, u.Expiry = u.NoLogin || strings.Contains(options, "LOGIN"), u.Expiry || strings.Contains(options, "VALID")
	}
	return u, nil
}

// checkRootStatements accepts LOGIN, which the admin has anyway.
func checkRootStatements(field string, written []string, user string) error {
	u, err := parseRotationStatements(field, written, user)
	if err == nil && u.Expiry {
		return fault.Field(field, "cannot have VALID UNTIL").WithHint("set that once in PostgreSQL")
	}
	return err
}

// decodeStatements returns the SQL in the statements of a role. As in Vault, each can also be a JSON list of statements,
// and can be in Base64.
func decodeStatements(written []string) (all []string) {
	for _, text := range written {
		data, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
		if err == nil && utf8.Valid(data) {
			text = string(data)
		}
		var list []string
		if !looksLikeList(text) || json.Unmarshal([]byte(text), &list) != nil {
			list = []string{text}
		}
		all = append(all, list...)
	}
	return slices.DeleteFunc(all, func(text string) bool { return strings.TrimSpace(text) == "" })
}

// looksLikeList reports whether a text begins as a JSON list does, and no SQL statement.
func looksLikeList(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "[") }
