package conversion

import "strings"

// SuggestBuiltin ends a note about a directive that only the built-in proxy can honor.
const SuggestBuiltin = " With --engine builtin, it is converted."

// ByEngine returns the note for the engine that the import targets.
func (r *Result) ByEngine(envoy, builtin string) string {
	if r.Builtin {
		return builtin
	}
	return envoy
}

// EnvoyDefault is Default for a difference that the built-in proxy does not have.
func (r *Result) EnvoyDefault(how string) {
	if !r.Builtin {
		r.Default("%s", how)
	}
}

// builtinWording rewords the notes that name Envoy, but hold for both engines. It also qualifies the advice that a user of
// `proxy run -f` cannot follow.
var builtinWording = strings.NewReplacer(
	"Envoy exports its metrics at /stats/prometheus on its admin port", "The proxy exports its metrics at /metrics on the address of --admin",
	"`supercluster traffic`, the web UI or Envoy's admin port", "/metrics on the address of --admin",
	"Lua transform", "Lua transform (requires Envoy)", "`lua`", "`lua` (requires Envoy)", "`ext_proc`", "`ext_proc` (requires Envoy)",
	"discovery resource", "discovery resource (requires servers)",
	"uses Envoy's ", "uses its own ", "Envoy's ", "The proxy's ", "from Envoy ", "from the proxy ", "of Envoy ", "of the proxy ", "Envoy ", "The proxy ",
)

// ConsumerCaveat follows the advice to run `supercluster consumer`, which a user of `proxy run -f` cannot follow.
func (r *Result) ConsumerCaveat() string {
	return r.ByEngine("", " With `proxy run -f`, write `password_hash` or `plan` into a consumer document instead.")
}

// AdaptNotes rewords the notes of a finished import for its engine.
func (r *Result) AdaptNotes() {
	if !r.Builtin {
		return
	}
	for _, d := range r.Directives {
		for i, note := range d.Notes {
			d.Notes[i] = builtinWording.Replace(note)
		}
	}
}
