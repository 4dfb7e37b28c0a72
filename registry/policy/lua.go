package policy

import (
	"strings"

	"github.com/yuin/gopher-lua/parse"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// checkLua rejects a script that does not compile. Only the proxy detects some errors, such as a
// `goto` without a label; it then responds with 500 and logs the reason.
func checkLua(field, script string) error {
	if script == "" {
		return nil
	}
	if len(script) > maxScript {
		return fault.Oversized(field, "a script", len(script), maxScript)
	}
	if err := valid.Text(field, script, maxScript); err != nil {
		return err
	}
	if _, err := parse.Parse(strings.NewReader(script), "lua"); err != nil {
		return fault.Field(field, "does not compile: %s", strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "lua ")), " ")).
			WithHint("scripts must be written in Lua 5.1")
	}
	if !strings.Contains(script, "envoy_on_request") && !strings.Contains(script, "envoy_on_response") {
		return fault.Field(field, "does not define a handler function").WithHint("define envoy_on_request(handle), envoy_on_response(handle) or both")
	}
	return nil
}
