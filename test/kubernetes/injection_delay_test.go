package kubernetes

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestInjectionDelay is `make bench BENCH=injection`. It measures the time from the creation of a pod to its readiness,
// alternately with and without a sidecar. The images are already on the node.
func TestInjectionDelay(t *testing.T) {
	const rounds = 9
	m := newMesh(t)
	m.apply(serviceFor("timed", "timed", httpPort, ""))
	measure := func(annotations string) float64 {
		start := time.Now()
		m.apply(workload{
			name: "timed", image: busyboxImage, script: serveName + idle, annotations: annotations,
			container: "readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}",
		}.pod())
		m.kubectl("wait", "pod/timed", "--for=condition=Ready", "--timeout", patience.String())
		defer m.kubectl("delete", "pod/timed", "--now")
		return time.Since(start).Seconds()
	}
	measure("") // the first pod also waits for its binding
	var plain, injected []float64
	for range rounds {
		plain, injected = append(plain, measure(optOut)), append(injected, measure(""))
	}
	fmt.Printf("\n| Pod | Ready after (median of %d) | Range |\n|---|---|---|\n", rounds)
	row := func(name string, seconds []float64) float64 {
		slices.Sort(seconds)
		fmt.Printf("| %s | %.1f s | %.1f to %.1f s |\n", name, seconds[rounds/2], seconds[0], seconds[rounds-1])
		return seconds[rounds/2]
	}
	without, with := row("Without a sidecar", plain), row("Injected", injected)
	fmt.Printf("\nAn injected pod becomes ready %.1f s later.\n\n", with-without)
}
