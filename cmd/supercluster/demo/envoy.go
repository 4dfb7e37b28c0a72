package demo

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/xds/resources"
)

const proxyID = "shop-1"

// findEnvoy returns the path of Envoy, or "" if it is not on the PATH.
func findEnvoy() string {
	if program, err := exec.LookPath("envoy"); err == nil {
		return program
	}
	return ""
}

// runEnvoy runs a proxy in the first region. Its files are NAME.yaml and NAME.log. It returns nil if ctx ended it.
func runEnvoy(ctx context.Context, program string, cfg Config, name string, options resources.EnvoyBootstrapOptions) error {
	options.Servers, options.Region = []string{cfg.Regions[0].GRPC}, cfg.Regions[0].Name
	bootstrap, err := resources.EnvoyBootstrap(options)
	if err != nil {
		return err
	}
	file, logFile := filepath.Join(cfg.Dir, name+".yaml"), filepath.Join(cfg.Dir, name+".log")
	if err := writeFile(file, bootstrap); err != nil {
		return err
	}
	log, err := os.Create(logFile)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.CommandContext(ctx, program, "-c", file, "--concurrency", "1", "--disable-hot-restart", "--log-level", "error")
	cmd.Stderr = log
	if options.Service == "" { // a sidecar prints a line for every denied call
		cmd.Stdout = log
	}
	bindToParent(cmd)
	// Linux signals the child when the thread that started it ends, so that thread must stay.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err = cmd.Run()
	// Ctrl-C can reach Envoy just before it ends ctx.
	if !lifecycle.Sleep(ctx, 200*time.Millisecond) {
		return nil
	}
	if cmd.ProcessState == nil {
		return fmt.Errorf("cannot start envoy: %w", err)
	}
	return fmt.Errorf("envoy exited (%s)%s", cmd.ProcessState, lastLine(logFile))
}

// lastLine returns the last line of a log, quoted and after a colon, or "" if there is none.
func lastLine(file string) string {
	data, _ := os.ReadFile(file) // the exit status is reported in any case
	text := strings.TrimSpace(string(data))
	if text == "" {
		return ""
	}
	text = text[strings.LastIndexByte(text, '\n')+1:]
	return ": " + strconv.Quote(text[:min(len(text), 300)])
}
