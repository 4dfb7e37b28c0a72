package loadgen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"supercluster/bench/measure"
)

// Load is a closed loop with 32 requests in flight: on 32 connections, or for HTTP/2 on 4.
type Load struct {
	Address, Path    string
	Hosts            []string // used in turn; HTTP/2 uses only the first
	TLS, HTTP2, GRPC bool     // GRPC requires HTTP2
	Body             string   // of every response

	// These apply only to HTTP/1.1.
	Header string // one line, as in "name: value"
	Form   string // if set, it is posted, on only one connection so that little work is left when a round ends

	// With one of these, the load comes from this process, and only for the first host.
	HTTP3 bool // on 4 connections; requires TLS
	Fresh bool // HTTP/1.1 with a new connection, and a full handshake, for each request
	Rate  int  // requests per second in an open loop, without gRPC
}

func (l Load) driven() bool { return l.HTTP3 || l.Fresh || l.Rate > 0 }

func (l Load) url() string {
	if l.TLS {
		return "https://" + l.Address + l.Path
	}
	return "http://" + l.Address + l.Path
}

const formType = "application/x-www-form-urlencoded"

// afterHost returns the part of an HTTP/1.1 request that follows the Host header.
func (l Load) afterHost() (text string) {
	if l.Header != "" {
		text = l.Header + "\r\n"
	}
	if l.Form != "" {
		text += fmt.Sprintf("Content-Type: %s\r\nContent-Length: %d\r\n", formType, len(l.Form))
	}
	return text + "\r\n" + l.Form
}

// Generator runs wrk, h2load and its own clients.
type Generator struct {
	Root string      // where the Debian packages are extracted
	Dir  string      // for temporary files
	TLS  *tls.Config // of its own clients
}

// The clients offer one version, cipher and key exchange, so that all proxies use the same.
const (
	cipher        = "TLS_AES_128_GCM_SHA256"
	opensslConfig = `openssl_conf = init
[init]
ssl_conf = ssl
[ssl]
system_default = defaults
[defaults]
MinProtocol = TLSv1.3
Groups = X25519
Ciphersuites = ` + cipher + "\n"
)

const wrkScript = `
local requests, n = {}, 0
function init(args)
  local rest = io.open("rest"):read("*a")
  for host in io.lines("hosts") do
    requests[#requests + 1] = args[1] .. " " .. wrk.path .. " HTTP/1.1\r\nHost: " .. host .. "\r\n" .. rest
  end
end
function request()
  n = n % #requests + 1
  return requests[n]
end
function done(s, latency)
  local e = s.errors
  print(string.format("result: %d %d %d %d %d", s.requests, e.connect + e.read + e.write + e.status + e.timeout,
    s.bytes, s.duration, latency:percentile(99)))
end
`

// Run sends a load for a whole number of seconds. The sample has the operations, the elapsed time and the p99.
func (g Generator) Run(ctx context.Context, l Load, length time.Duration) (measure.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, length+30*time.Second)
	defer cancel()
	if l.driven() {
		return g.drive(ctx, l, length)
	}
	files := map[string]string{
		"openssl.cnf": opensslConfig, "wrk.lua": wrkScript, "hosts": strings.Join(l.Hosts, "\n"), "message": Message, "requests.log": "",
		"rest": l.afterHost(),
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(g.Dir, name), []byte(text), 0o600); err != nil {
			return measure.Sample{}, err
		}
	}
	if l.HTTP2 {
		return g.h2load(ctx, l, length)
	}
	return g.wrk(ctx, l, length)
}

func (g Generator) output(ctx context.Context, program string, args ...string) (string, error) {
	libraries, _ := filepath.Glob(filepath.Join(g.Root, "usr/lib/*-linux-gnu")) // the loader reports a missing library
	cmd := exec.CommandContext(ctx, filepath.Join(g.Root, "usr/bin", program), args...)
	cmd.Dir, cmd.Env = g.Dir, []string{"OPENSSL_CONF=openssl.cnf", "LD_LIBRARY_PATH=" + strings.Join(libraries, ":")}
	out, err := cmd.CombinedOutput()
	if errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("%w: run `tools/proxies.sh load`", err)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return string(out), nil
}

// scan reads the values that follow a label in a program's output.
func scan(out, label, format string, values ...any) error {
	_, rest, _ := strings.Cut(out, label)
	if _, err := fmt.Sscanf(rest, format, values...); err != nil {
		return fmt.Errorf("reading %q: %w in:\n%s", label, err, out)
	}
	return nil
}

func (g Generator) wrk(ctx context.Context, l Load, length time.Duration) (measure.Sample, error) {
	method, connections := "GET", "-c32"
	if l.Form != "" {
		method, connections = "POST", "-c1"
	}
	out, err := g.output(ctx, "wrk", "-t1", connections, fmt.Sprint("-d", int(length.Seconds())), "-s", "wrk.lua", l.url(), method)
	if err != nil {
		return measure.Sample{}, err
	}
	var requests, failed, received, elapsed, p99 int
	if err := scan(out, "result: ", "%d %d %d %d %d", &requests, &failed, &received, &elapsed, &p99); err != nil {
		return measure.Sample{}, err
	}
	if requests == 0 || failed > 0 || received < requests*len(l.Body) {
		return measure.Sample{}, fmt.Errorf("requests failed or responses were incomplete:\n%s", out)
	}
	return measure.Sample{Operations: requests, Elapsed: time.Duration(elapsed) * time.Microsecond, P99: time.Duration(p99) * time.Microsecond}, nil
}

func (g Generator) h2load(ctx context.Context, l Load, length time.Duration) (measure.Sample, error) {
	args := []string{
		"-c4", "-m8", fmt.Sprint("-D", int(length.Seconds())), "--log-file=requests.log",
		"--npn-list=h2", "--tls13-ciphers=" + cipher, "--groups=X25519", "-H", ":authority: " + l.Hosts[0],
	}
	if l.GRPC {
		args = append(args, "-d", "message", "-H", "content-type: application/grpc", "-H", "te: trailers")
	}
	out, err := g.output(ctx, "h2load", append(args, l.url())...)
	if err != nil {
		return measure.Sample{}, err
	}
	var succeeded, failed, received int
	var rounded string
	if err := errors.Join(scan(out, " done, ", "%d succeeded, %d", &succeeded, &failed), scan(out, "%), ", "%s (%d) data", &rounded, &received)); err != nil {
		return measure.Sample{}, err
	}
	// A failed gRPC call has the status 200, but no message.
	if succeeded == 0 || failed > 0 || received < succeeded*len(l.Body) {
		return measure.Sample{}, fmt.Errorf("requests failed or responses were incomplete:\n%s", out)
	}
	took, err := readLatencies(filepath.Join(g.Dir, "requests.log"))
	return measure.Summary(took, length), err
}

// readLatencies reads h2load's log, in which a line has the start of a request, its status and its microseconds.
func readLatencies(path string) (took []time.Duration, err error) {
	log, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(log)) {
		_, last, _ := strings.Cut(line, "\t200\t")
		micros, err := strconv.Atoi(strings.TrimSpace(last))
		if err != nil {
			return nil, fmt.Errorf("h2load logged a request without the status 200: %q", line)
		}
		took = append(took, time.Duration(micros)*time.Microsecond)
	}
	return took, nil
}
