//go:build integration

package link

import (
	"os"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// TestLag_Duplicates measures in virtual time how long messages take over a path that loses packets, sent once and sent
// twice. With LINK_MEASURE=1 it measures the figures in duplicates.go, with random losses. Otherwise
// the losses are evenly spaced, because random ones sometimes hit both copies of a message.
func TestLag_Duplicates(t *testing.T) {
	const rtt = 300 * time.Millisecond
	losses, conns, d := []float64{0.001}, []int{2}, time.Minute
	if os.Getenv("LINK_MEASURE") != "" {
		losses, conns, d = []float64{0.001, 0.01}, []int{1, 2, 3, 4}, time.Hour
	}
	for _, loss := range losses {
		for _, n := range conns {
			var lags [2][]time.Duration
			for i, twice := range []bool{false, true} {
				bubble.Test(t, func(t *testing.T) { lags[i] = lag(t, rtt, loss, d, n, twice) })
				t.Logf("RTT %s, loss %.1f %%, %d connections, twice %t: p50 %s, p99 %s, p99.9 %s, max %s", rtt, 100*loss, n, twice,
					quantile(lags[i], 0.5), quantile(lags[i], 0.99), quantile(lags[i], 0.999), quantile(lags[i], 1))
			}
			if once := quantile(lags[0], 0.999); once < rtt {
				t.Errorf("the path lost too little to tell anything: %s", once)
			}
			delay, _ := batchLimits(rtt, true)
			if twice := quantile(lags[1], 0.999); loss < 0.01 && n > 1 && twice > rtt/2+delay+20*time.Millisecond {
				t.Errorf("one of 1000 messages that go twice takes %s", twice)
			}
		}
	}
}
