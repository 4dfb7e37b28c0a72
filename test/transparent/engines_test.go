package transparent

import (
	"slices"
	"testing"
)

const envoy, builtin = "envoy", "builtin"

// engines are those of a test's sidecars. The service web is the caller.
type engines struct{ caller, others string }

// enginePairs are the cases of every test with sidecars. The tag `full` adds the other pairs.
var enginePairs = []engines{{envoy, envoy}}

// onEachPair runs a test in which web calls other sidecars.
func onEachPair(t *testing.T, test func(*rig)) { onEngines(t, enginePairs, test) }

// onEachEngine runs a test with one sidecar.
func onEachEngine(t *testing.T, test func(*rig)) {
	onEngines(t, []engines{{envoy, envoy}, {builtin, builtin}}, test)
}

func onEngines(t *testing.T, all []engines, test func(*rig)) {
	t.Parallel()
	for _, e := range all {
		t.Run(e.caller+"-"+e.others, func(t *testing.T) {
			r := newRig(t)
			r.engines = e
			test(r)
		})
	}
}

// of returns the engine of a service's sidecars.
func (e engines) of(service string) string {
	if service == "web" {
		return e.caller
	}
	return e.others
}

// flags selects the engine of a service. Only Envoy receives the arguments after "--".
func (e engines) flags(service string, flags []string) []string {
	if dash := slices.Index(flags, "--"); dash >= 0 && e.of(service) == builtin {
		flags = flags[:dash]
	}
	return append([]string{"--engine", e.of(service)}, flags...)
}
