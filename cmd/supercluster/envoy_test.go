package main

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/internal/testutil/procs"
)

func envoyBinary() string { return procs.FindEnvoy("", "../..") }

// olderEnvoy returns the path of a program such as envoy-1.38; empty if it is not installed.
func olderEnvoy(name string) string {
	local, _ := filepath.Abs(filepath.Join("../../.tools/bin", name))
	for _, path := range []string{local, name} {
		if bin, err := exec.LookPath(path); err == nil {
			return bin
		}
	}
	return ""
}

// cmdEnvoy runs the real Envoy until the script ends.
func cmdEnvoy(ts *testscript.TestScript, _ bool, args []string) {
	bin := envoyBinary()
	if len(args) > 2 {
		bin = olderEnvoy("envoy-" + args[2])
	}
	if bin == "" {
		ts.Fatalf("there is no Envoy: run `tools/install.sh --all`, or set ENVOY_BIN")
	}
	out := &lockedBuffer{}
	cmd := exec.Command(bin, "-c", args[0], "--concurrency", "1", "--use-dynamic-base-id", "-l", "warn")
	cmd.Dir, cmd.Stdout, cmd.Stderr = ts.Getenv("WORK"), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	ts.Check(cmd.Start())
	ts.Defer(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		answer, err := client.Get("http://" + args[1] + "/")
		if err == nil {
			var body []byte
			body, err = io.ReadAll(answer.Body)
			answer.Body.Close()
			if err == nil && answer.StatusCode == http.StatusOK {
				fmt.Fprintf(ts.Stdout(), "%s", body)
				return
			}
		}
		if time.Now().After(end) {
			ts.Fatalf("Envoy never answered 200 on %s (%v); it said\n%s", args[1], err, out)
		}
	}
}
