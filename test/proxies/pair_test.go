package proxies

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/test/shell"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// scenario is a configuration of NGINX or HAProxy. These placeholders are replaced in it, in its files
// and in requests, and are put back into observations:
//
//	@P1@ to @P9@   ports to listen on, which differ between the old proxy and the gateway
//	@B1@ to @B9@   ports of backends on 127.0.0.1
//	@SOCKET@       the path of a backend's Unix socket
//	@DEAD@         a port on which nothing listens
//	@DIR@          the directory with the files, and with tls.pem, tls.key and both.pem for *.test
type scenario struct {
	// config is a whole file or, for NGINX, also the content of the http block.
	config string
	files  map[string]string
	// manual is the expected number of manual steps.
	manual int
}

// pair is the old proxy and the gateway with the import of its configuration.
type pair struct {
	shell.Shell
	engine       engine
	namespace    string
	old, gateway *side
	backends     map[string]*backend // by placeholder, without the @ signs
	// report is the JSON report of the import, and output the directory with its files.
	report, output string
}

// newShell returns a shell whose programs inherit the environment.
func newShell(t *testing.T, group *procs.Group) shell.Shell {
	return shell.Shell{T: t, Group: group, Patience: patience}
}

// side is one of the two proxies.
type side struct {
	values  map[string]string // by placeholder
	process *procs.Process
}

var (
	placeholder = regexp.MustCompile(`@(P\d|B\d|SOCKET|DEAD|DIR)@`)
	number      = regexp.MustCompile(`\b\d{5}\b`)
	namespaces  atomic.Int32
)

func (s *side) expand(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string { return s.values[name] })
}

func (s *side) mask(text string) string {
	return number.ReplaceAllStringFunc(strings.ReplaceAll(text, s.values["@DIR@"], "@DIR@"), func(port string) string {
		for name, value := range s.values {
			if value == port {
				return name
			}
		}
		return port
	})
}

// start runs a scenario in both proxies. format is nginx or haproxy.
func (e engine) start(t *testing.T, format string, s scenario) *pair {
	t.Helper()
	proxy := need.Program(t, "tools/install.sh --all", format, "/usr/sbin/"+format)
	p := e.prepare(t, s)
	p.startOld(format, proxy)
	p.startGateway(format, s.manual)
	for _, side := range []*side{p.old, p.gateway} {
		for name, port := range side.values {
			if name[1] == 'P' {
				p.await(side, "port "+name, func(ctx context.Context) bool { return accepts(ctx, port) })
			}
		}
	}
	t.Cleanup(p.explain)
	return p
}

// prepare starts the backends of a scenario and writes its files.
func (e engine) prepare(t *testing.T, s scenario) *pair {
	t.Helper()
	useRegion(t)
	group := procs.GroupFor(t)
	p := &pair{
		Shell: newShell(t, group), engine: e, namespace: fmt.Sprint("case-", namespaces.Add(1)),
		backends: map[string]*backend{},
		old:      &side{values: map[string]string{}}, gateway: &side{values: map[string]string{}}, output: filepath.Join(group.Dir, "out"),
	}
	certificate := testca.New().Issue(testca.Names("*.test", "localhost", "127.0.0.1"))
	p.allocate(s, certificate)
	for name, side := range map[string]*side{"old": p.old, "new": p.gateway} {
		side.write(t, filepath.Join(group.Dir, name), s, certificate)
	}
	return p
}

// allocate chooses the ports of a scenario and starts its backends.
func (p *pair) allocate(s scenario, certificate tls.Certificate) {
	text := s.config
	for _, content := range s.files {
		text += content
	}
	for _, name := range placeholder.FindAllString(text, -1) {
		if _, ok := p.old.values[name]; ok || name == "@DIR@" {
			continue
		}
		old := p.FreePort()
		p.old.values[name], p.gateway.values[name] = old, old
		switch key := strings.Trim(name, "@"); key[0] {
		case 'P':
			p.gateway.values[name] = p.FreePort()
		case 'B':
			p.backends[key] = startBackend(p.T, key, "tcp", "127.0.0.1:"+old, certificate)
		case 'S':
			path := p.Path("backend.sock")
			p.old.values[name], p.gateway.values[name] = path, path
			p.backends[key] = startBackend(p.T, key, "unix", path, certificate)
		}
	}
}

const configName = "proxy.conf"

func (s *side) write(t *testing.T, directory string, from scenario, certificate tls.Certificate) {
	s.values["@DIR@"] = directory
	s.writeFile(t, configName, from.config)
	for name, content := range from.files {
		s.writeFile(t, name, content)
	}
	testca.Write(s.path("tls"), certificate)
	s.writeFile(t, "both.pem", s.readFile(t, "tls.pem")+s.readFile(t, "tls.key"))
}

func (s *side) path(name string) string { return filepath.Join(s.values["@DIR@"], name) }

func (s *side) writeFile(t *testing.T, name, content string) {
	must(t, os.MkdirAll(filepath.Dir(s.path(name)), 0o700))
	must(t, os.WriteFile(s.path(name), []byte(s.expand(content)), 0o600))
}

func (s *side) readFile(t *testing.T, name string) string {
	content, err := os.ReadFile(s.path(name))
	must(t, err)
	return string(content)
}

var (
	eventsBlock = regexp.MustCompile(`\bevents\s*\{`)
	httpBlock   = regexp.MustCompile(`\bhttp\s*\{`)
)

func (p *pair) startOld(format, proxy string) {
	args := []string{proxy, "-db", "-f", p.old.path(configName)}
	if format == "nginx" {
		config := p.old.readFile(p.T, configName)
		if !eventsBlock.MatchString(config) {
			config = "events {}\nhttp {\n" + config + "\n}\n"
		}
		// NGINX must not write to the system's directories.
		private := "http { access_log @DIR@/access.log;"
		for _, name := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
			private += " " + name + "_temp_path @DIR@/" + name + ";"
		}
		p.old.writeFile(p.T, "main.conf", httpBlock.ReplaceAllLiteralString(config, private))
		args = []string{proxy, "-e", "stderr", "-c", p.old.path("main.conf"), "-g", "daemon off; master_process off; pid " + p.old.path("pid") + ";"}
	}
	p.old.process = p.Start(format, args...)
}

func accepts(ctx context.Context, port string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:"+port)
	return err == nil && conn.Close() == nil
}

func (p *pair) await(s *side, what string, ready func(context.Context) bool) {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), patience)
	defer cancel()
	p.Must(procs.WaitUntil(ctx, what, ready, s.process))
}

// explain logs the imported files and the logs of the proxies after a failure.
func (p *pair) explain() {
	if !p.Failed() {
		return
	}
	files, _ := filepath.Glob(filepath.Join(p.output, "*"))
	for _, file := range files {
		content, _ := os.ReadFile(file)
		p.Logf("%s:\n%s", filepath.Base(file), p.gateway.mask(string(content)))
	}
	p.Logf("old proxy:\n%s\ngateway:\n%s", p.old.process.Tail(), p.gateway.process.Tail())
}
