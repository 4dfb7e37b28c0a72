package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
)

// BenchmarkApply_ServerCPU applies 300 and 3,000 routes, each with a limit, to new servers. It reports
// the CPU time of the servers, and fails if ten times the routes cost more than 12 times as much.
//
//	go test -run '^$' -bench Apply_ServerCPU -benchtime 5x ./test/cli
func BenchmarkApply_ServerCPU(b *testing.B) {
	var few, many time.Duration
	for b.Loop() {
		few += applyCPU(b, 300)
		many += applyCPU(b, 3000)
	}
	ratio := float64(many) / float64(few)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(few.Seconds()*1000/float64(b.N), "cpu-ms/300")
	b.ReportMetric(many.Seconds()*1000/float64(b.N), "cpu-ms/3000")
	b.ReportMetric(ratio, "ratio")
	if ratio > 12 {
		b.Errorf("3,000 routes cost %.1f times the server CPU of 300", ratio)
	}
}

// applyCPU returns the CPU time that a new server spends on one run of `apply`.
func applyCPU(b *testing.B, routes int) time.Duration {
	need.Server(b)
	listeners, byName, err := testcli.FreeListeners()
	if err != nil {
		b.Fatal(err)
	}
	env := append(os.Environ(), "TMPDIR="+b.TempDir(), "XDG_CONFIG_HOME="+b.TempDir())
	out, server := &lockedBuffer{}, exec.Command("supercluster", append([]string{"dev"}, listeners...)...)
	server.Env, server.Stdout = env, out
	if err := server.Start(); err != nil {
		b.Fatal(err)
	}
	defer func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	}()
	if !wait.Until(time.Minute, 10*time.Millisecond, func() bool { return strings.Contains(out.String(), "\nready in ") }) {
		b.Fatalf("the server is not ready:\n%s", out)
	}
	var file strings.Builder
	for i := range routes {
		fmt.Fprintf(&file, "---\n{kind: route, name: r%d, hosts: [h%[1]d.example], service: web}\n", i)
		fmt.Fprintf(&file, "---\n{kind: limit, name: r%d, target: {kind: route, name: r%[1]d}, scope: local, rates: [{requests: 5, per: 1s}]}\n", i)
	}
	apply := exec.Command("supercluster", "apply", "-f", "-", "--server", byName["grpc"])
	apply.Env, apply.Stdin = env, strings.NewReader(file.String())
	before := cpuTime(b, server.Process.Pid)
	if text, err := apply.CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, text)
	}
	return cpuTime(b, server.Process.Pid) - before
}

// cpuTime adds up how long the threads of a process have run. /proc/PID/stat counts only 10 ms ticks.
func cpuTime(b *testing.B, pid int) (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, thread := range threads {
		var ran time.Duration
		if text, err := os.ReadFile(thread); err == nil {
			_, _ = fmt.Sscan(string(text), &ran)
		}
		sum += ran
	}
	if sum == 0 {
		b.Skip("SKIP: the kernel does not report the run time of threads")
	}
	return sum
}
