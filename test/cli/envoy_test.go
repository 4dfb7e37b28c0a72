package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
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
	envoy, err := procs.StartEnvoy(&procs.Group{Dir: ts.Getenv("WORK")}, filepath.Base(args[0]), bin, ts.ReadFile(args[0]))
	ts.Check(err)
	ts.Defer(func() { _ = envoy.Kill() })
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	var body []byte
	err = wait.Poll(context.Background(), 20*time.Second, 20*time.Millisecond, func() error {
		answer, err := client.Get("http://" + args[1] + "/")
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if body, err = io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK {
			return errors.New(answer.Status)
		}
		return err
	})
	if err != nil {
		ts.Fatalf("Envoy never answered 200 on %s (%v); it said\n%s", args[1], err, envoy.Output())
	}
	fmt.Fprintf(ts.Stdout(), "%s", body)
}
