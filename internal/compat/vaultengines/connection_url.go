package vaultengines

import (
	"cmp"
	"net/url"
	"strings"

	"supercluster/internal/base/fault"
)

const (
	urlField = "connection_url"
	// sslPrefer is the mode of a URL that names none. It is replaced before a connection is stored.
	sslPrefer = "prefer"
)

// SetURL sets the server of a connection from a URL such as
// postgresql://{{username}}:{{password}}@host:5432/database?sslmode=require. It returns the credentials
// that the URL has instead of those placeholders. No error quotes the URL.
func (c *Connection) SetURL(text string) (user, password string, err error) {
	u, err := url.Parse(strings.NewReplacer("{{username}}", "", "{{password}}", "").Replace(text))
	if err != nil || u.Scheme != "postgres" && u.Scheme != "postgresql" || u.Opaque != "" || u.Fragment != "" ||
		strings.Contains(u.EscapedPath(), "@") { // a password with a slash would be read as the database
		return "", "", fault.Field(urlField, "must have the form postgresql://{{username}}:{{password}}@HOST:PORT/DATABASE")
	}
	query, err := url.ParseQuery(u.RawQuery)
	mode := query.Get("sslmode")
	if err != nil || len(query) > 1 || len(query) == 1 && len(query["sslmode"]) != 1 {
		return "", "", fault.Field(urlField, "must have no parameter other than sslmode").WithHint("put the certificate of a CA in tls_ca")
	}
	switch c.SSLMode = cmp.Or(mode, sslPrefer); c.SSLMode {
	case sslPrefer, "disable", "require", "verify-full":
	default:
		return "", "", fault.Field(urlField, "must have the sslmode verify-full, require, prefer or disable")
	}
	c.Address, c.Database = u.Host, strings.TrimPrefix(u.Path, "/")
	user = u.User.Username()
	password, _ = u.User.Password()
	if u.User = nil; password == "" {
		c.URL = text
	} else {
		c.URL = strings.Replace(u.String(), "://", "://{{username}}:{{password}}@", 1)
	}
	return user, password, nil
}
