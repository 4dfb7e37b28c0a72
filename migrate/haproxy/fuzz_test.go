package haproxy

import (
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/fuzzing"
)

// A configuration is either rejected as invalid, or yields verdicts and documents that can be applied.
func FuzzImport(f *testing.F) {
	for _, config := range fuzzing.Seeds(f, `\n |^(http-|tcp-|req|server|bind |option |use_backend |redirect |balance |cookie )`) {
		if !strings.Contains(config, "\n bind") {
			config = web + config
		}
		f.Add(config)
	}
	f.Fuzz(func(t *testing.T, config string) {
		if fuzzing.MayLeaveDirectory(config) {
			return
		}
		// In a note, %! looks like a formatting error.
		if _, err := importText(t, config); !fault.Is(err, fault.Invalid) && !strings.Contains(config, "%!") {
			mustImport(t, config)
			mustImport(t, config, forBuiltin)
		}
	})
}
