package nginx

import (
	"strings"

	"supercluster/migrate/conversion"
)

// PathExpression converts an expression for decoded paths, as NGINX sees them, into one for the paths that routes see.
func PathExpression(source string) string { return scan(source, true).text }

// withFinalLineFeed returns the expression that also matches a path with %0A at its end, as `$` does in NGINX.
// Snippets are left alone, because the translation of Ingresses widens their routes itself.
func (c *converter) withFinalLineFeed(source string, fold bool) string {
	all := conversion.Tokens(source)
	for i, t := range all {
		if t == "$" || t == `\Z` {
			all[i] = `\n?$`
		}
	}
	spelled := strings.Join(all, "")
	if c.sealed || spelled == source {
		return source
	}
	plain, _ := c.compile(source, fold, true) // the caller reports the error
	wider, err := c.compile(spelled, fold, true)
	if plain == nil || err != nil || c.possible([]*pattern{wider}, []*pattern{plain}) == no {
		return source
	}
	return spelled
}
