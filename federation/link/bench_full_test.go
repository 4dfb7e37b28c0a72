//go:build full

package link

import (
	"os"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// TestThroughput_Connections measures in virtual time how the throughput grows with the number of connections on a path
// that loses packets. The scaler relies on that growth. With LINK_MEASURE=1 it measures the figures in the comment of
// scaler.
func TestThroughput_Connections(t *testing.T) {
	losses, d := []float64{0.01}, 10*time.Second
	if os.Getenv("LINK_MEASURE") != "" {
		losses, d = []float64{0, 0.0001, 0.001, 0.01}, time.Minute
	}
	for _, loss := range losses {
		rates := map[int]float64{}
		for _, n := range []int{1, 2, 4} {
			bubble.Test(t, func(t *testing.T) { rates[n] = measure(t, loss, n, d) })
		}
		t.Logf("RTT 100 ms, loss %.2f %%: 1 connection %.0f KiB/s, 2: %.2fx, 4: %.2fx",
			100*loss, rates[1]/1024, rates[2]/rates[1], rates[4]/rates[1])
		if loss > 0 && rates[4] < 1.5*rates[1] {
			t.Errorf("loss %.3f: four connections give %.0f, one %.0f bytes/s", loss, rates[4], rates[1])
		}
	}
}
