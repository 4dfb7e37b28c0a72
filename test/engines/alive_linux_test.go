package engines

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

func init() { onBothEngines = append(onBothEngines, TestTraffic_KernelDetectsDeadPeers) }

// While a response is awaited, TCP keepalive runs on both connections of Envoy. No other time-out detects a dead
// client or service.
func TestTraffic_KernelDetectsDeadPeers(t *testing.T) {
	release, asked := make(chan struct{}), make(chan string, 1)
	port := handler(t, func(_ http.ResponseWriter, r *http.Request) {
		asked <- r.RemoteAddr
		<-release
	})
	_, e := site(t, map[string][]int{"web": {port}})
	done := make(chan struct{})
	go func() { defer close(done); e.get("web.example", "/") }()
	defer func() { close(release); <-done }()
	envoy := <-asked
	_, listen, _ := strings.Cut(e.listen, ":")
	_, upstream, _ := strings.Cut(envoy, ":")
	for _, side := range []struct {
		name, port string
		within     time.Duration
	}{{"client", listen, time.Minute}, {"service", upstream, 8 * time.Second}} {
		wait.For(t, patience, "keepalive towards the "+side.name, func() bool {
			probe, ok := nextProbe(t, side.port)
			return ok && probe <= side.within
		})
	}
}

// nextProbe returns when the kernel next probes the established connection with a local port.
func nextProbe(t *testing.T, port string) (time.Duration, bool) {
	t.Helper()
	n, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Open("/proc/net/tcp")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	const established, keepalive = "01", "02"
	for lines := bufio.NewScanner(file); lines.Scan(); {
		f := strings.Fields(lines.Text()) // sl local remote state queues timer:when ...
		if len(f) < 6 || !strings.HasSuffix(f[1], fmt.Sprintf(":%04X", n)) || f[3] != established {
			continue
		}
		timer, when, _ := strings.Cut(f[5], ":")
		ticks, err := strconv.ParseInt(when, 16, 64)
		if err == nil && timer == keepalive {
			return time.Duration(ticks) * 10 * time.Millisecond, true
		}
	}
	return 0, false
}
