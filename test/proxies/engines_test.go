package proxies

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// engine is a value of --engine. Envoy is configured by the shared region, and the built-in proxy by the imported files.
type engine string

const (
	envoy   engine = "envoy"
	builtin engine = "builtin"
)

var engines = []engine{envoy, builtin}

func onEachEngine(t *testing.T, test func(*testing.T, engine)) {
	t.Parallel()
	for _, e := range engines {
		t.Run(string(e), func(t *testing.T) { test(t, e) })
	}
}

// byEngine returns the expectation for an engine.
func byEngine[T any](e engine, ofEnvoy, ofBuiltin T) T {
	if e == builtin {
		return ofBuiltin
	}
	return ofEnvoy
}

// importArgs returns the command that imports the gateway's configuration into a directory.
func (p *pair) importArgs(format, out string) []string {
	return append([]string{"import", format, p.gateway.path(configName), "--out", out, "-o", "json"},
		byEngine(p.engine, nil, []string{"--engine", "builtin", "-n", p.namespace})...)
}

func (p *pair) startGateway(format string, manual int) {
	t := p.T
	t.Helper()
	stdout, stderr, code := run(t, p.importArgs(format, p.output)...)
	var report struct {
		Summary    struct{ Manual int }
		AllowPaths []string `json:"allow_paths"`
		Steps      []string `json:"next_steps"`
	}
	if json.Unmarshal([]byte(stdout), &report) != nil || report.Summary.Manual != manual || (code == 0) != (manual == 0) {
		t.Fatalf("import: exit code %d, want %d manual steps\n%s%s", code, manual, stdout, stderr)
	}
	p.report = stdout
	if p.engine == builtin {
		p.startBuiltin(p.withFreeAdmin(report.Steps[len(report.Steps)-1]))
	} else {
		p.startEnvoy(report.AllowPaths)
	}
}

// withFreeAdmin moves the admin interface of an import to a free port, and returns the changed command.
func (p *pair) withFreeAdmin(command string) string {
	if !strings.Contains(command, " --admin 127.0.0.1:9901") {
		return command
	}
	port := p.FreePort()
	moved := strings.NewReplacer("port: 9901\n", "port: "+port+"\n", "127.0.0.1:9901", "127.0.0.1:"+port)
	files, _ := filepath.Glob(filepath.Join(p.output, "*.yaml"))
	for _, file := range files {
		content, err := os.ReadFile(file)
		p.Must(err)
		p.Must(os.WriteFile(file, []byte(moved.Replace(string(content))), 0o600))
	}
	return moved.Replace(command)
}

// startBuiltin runs the command that the import has printed.
func (p *pair) startBuiltin(command string) {
	args := strings.Fields(command)
	args[0] = region.binary
	p.gateway.process = p.Start("builtin", args...)
	p.Prints(p.gateway.process, 0, " is ready: ")
}

func (p *pair) startEnvoy(paths []string) {
	t := p.T
	program := need.Program(t, "make tools", procs.FindEnvoy("", "../.."), "envoy")
	mustRun(t, "namespace", "create", p.namespace)
	p.apply(p.output)

	admin := p.FreeAddress()
	args := []string{"proxy", "bootstrap", p.namespace, "-n", p.namespace, "--gateway", "imported", "--admin", admin}
	for _, path := range paths {
		args = append(args, "--allow-path", path)
	}
	var err error
	p.gateway.process, err = procs.StartEnvoy(p.Group, "envoy", program, mustRun(t, args...))
	must(t, err)
	p.await(p.gateway, "Envoy", func(ctx context.Context) bool {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/ready", nil)
		must(t, err)
		req.Close = true
		res, err := http.DefaultClient.Do(req)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})
}

// startAuth starts the process that verifies passwords for Envoy.
func (p *pair) startAuth() {
	if p.engine == envoy {
		p.Start("auth", region.binary, "--server", region.grpc, "auth", "--listen", p.FreeAddress())
	}
}

// apply adds a file or a directory to the region. For the built-in proxy, it adds the file or replaces all files.
func (p *pair) apply(path string) {
	switch {
	case p.engine == envoy:
		mustRun(p.T, "apply", "-n", p.namespace, "-f", path)
	case filepath.Ext(path) == ".yaml":
		p.Must(os.Rename(path, filepath.Join(p.output, filepath.Base(path))))
	default:
		p.Must(os.Rename(p.output, path+".previous"))
		p.Must(os.Rename(path, p.output))
	}
}
