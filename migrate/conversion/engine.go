package conversion

import (
	"slices"
	"strings"
)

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

// builtinWording rewords the notes that name Envoy, but hold for both engines.
var builtinWording = strings.NewReplacer(
	"Envoy exports its metrics at /stats/prometheus on its admin port", "The proxy exports its metrics at /metrics on the address of --admin",
	"`supercluster traffic`, the web UI or Envoy's admin port", "/metrics on the address of --admin",
	"uses Envoy's ", "uses its own ", "Envoy's ", "The proxy's ", "from Envoy ", "from the proxy ", "of Envoy ", "of the proxy ", "Envoy ", "The proxy ",
)

// builtinCaveats qualify the advice that a user of `proxy run -f` cannot follow.
var builtinCaveats = []struct {
	advice []string
	caveat string
}{
	{[]string{"`lua`", "Lua transform", "`ext_proc`"}, "Lua and external processors require Envoy."},
	{[]string{"`supercluster consumer "}, "With `proxy run -f`, write `password_hash` or `plan` into a consumer document instead."},
	{[]string{"discovery resource"}, "Discovery resources require servers."},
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
		text := d.Note()
		for _, c := range builtinCaveats {
			if slices.ContainsFunc(c.advice, func(advice string) bool { return strings.Contains(text, advice) }) {
				d.Notes = append(d.Notes, c.caveat)
			}
		}
	}
}
