package kubernetes

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// smallValues fit a release on one small node.
const smallValues = "resources.requests.cpu=10m,resources.requests.memory=64Mi,spread.hosts=ScheduleAnyway," +
	"gatewayDefaults.resources.requests.cpu=10m,gatewayDefaults.image=" + envoyImage

// release is an installation of the chart in the namespace of its rig.
type release struct {
	*rig
	name string
	// credentials are NAME=VALUE settings for the CLI. If nil, the first command reads the Secret RELEASE-admin.
	credentials []string
}

// install installs the chart with further arguments for helm, and waits for the servers.
func (r *rig) install(name string, args ...string) *release {
	r.Helper()
	r.must(r.tryInstall(name, "deploy/helm", args...))
	s := &release{rig: r, name: name}
	s.awaitServers()
	return s
}

func (r *rig) tryInstall(name, chart string, args ...string) (string, error) {
	return r.tryHelm(append([]string{"install", name, chart, "--set", "image=" + image + "," + smallValues}, args...)...)
}

func (s *release) with(t *testing.T) *release {
	return &release{rig: s.rig.with(t), name: s.name, credentials: s.credentials}
}

// tryUpgrade keeps the values of the release, and does not wait for the servers.
func (s *release) tryUpgrade(args ...string) (string, error) {
	return s.tryHelm(append([]string{"upgrade", s.name, "deploy/helm", "--reuse-values"}, args...)...)
}

func (s *release) upgrade(args ...string) {
	s.Helper()
	s.must(s.tryUpgrade(args...))
	s.awaitServers()
}

// awaitServers waits until every server is updated and ready.
func (s *release) awaitServers() {
	s.Helper()
	s.Eventually(func() error {
		got := strings.Split(s.get("statefulset/"+s.name, "{.metadata.generation},{.status.observedGeneration},"+
			"{.spec.replicas},{.status.replicas},{.status.updatedReplicas},{.status.readyReplicas}"), ",")
		if got[0] != got[1] || slices.Min(got[2:]) != slices.Max(got[2:]) {
			return fmt.Errorf("the desired, existing, updated and ready servers of %s are %q", s.name, got[2:])
		}
		return nil
	})
}

// login makes the CLI use the client certificate in a Secret.
func (s *release) login(secret string) {
	s.Helper()
	var data map[string][]byte
	s.Must(json.Unmarshal([]byte(s.get("secret/"+secret, "{.data}")), &data))
	s.credentials = nil
	for name, key := range map[string]string{"CA": "ca.crt", "CERT": "tls.crt", "KEY": "tls.key"} {
		s.credentials = append(s.credentials, "SUPERCLUSTER_"+name+"="+s.Write(s.namespace+"-"+secret+"-"+key, string(data[key])))
	}
}

// connect calls use with a rig whose CLI reaches a server, such as service/sc or pod/sc-0.
func (s *release) connect(target string, use func(*rig) (string, error)) (string, error) {
	s.Helper()
	if s.credentials == nil {
		s.login(s.name + "-admin")
	}
	address, stop, err := s.forward(target, 8502)
	if err != nil {
		return "", err
	}
	defer stop()
	connected := s.in(s.namespace)
	connected.Env = slices.Concat(s.Env, s.credentials, []string{"SUPERCLUSTER_SERVER=" + address})
	return use(connected)
}

// tryScript runs a script in which `supercluster` reaches the release.
func (s *release) tryScript(script string) (string, error) {
	return s.connect("service/"+s.name, func(r *rig) (string, error) { return r.trySh(script) })
}

func (s *release) script(script string) string {
	s.Helper()
	return s.must(s.tryScript(script))
}

func (s *release) tryCLI(args ...string) (string, error) {
	return s.connect("service/"+s.name, func(r *rig) (string, error) { return r.Exec("", append([]string{"supercluster"}, args...)...) })
}

func (s *release) cli(args ...string) string {
	s.Helper()
	return s.must(s.tryCLI(args...))
}

// awaitCLI is awaitOutput for the CLI.
func (s *release) awaitCLI(want string, args ...string) {
	s.Helper()
	s.awaitOutput(want, func() (string, error) { return s.tryCLI(args...) })
}

var loopbackAddress = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// forward makes a port of one pod available at a loopback address, until stop is called.
func (r *rig) forward(target string, port int) (address string, stop func(), err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	cmd := r.Command(ctx, "kubectl", "-n", r.namespace, "port-forward", "--address=127.0.0.1", target, fmt.Sprint(":", port))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	r.Must(err)
	r.Must(cmd.Start())
	line, _ := bufio.NewReader(stdout).ReadString('\n') // a failure leaves no address
	go func() { _, _ = io.Copy(io.Discard, stdout) }()
	stop = func() {
		cancel()
		_ = cmd.Wait() // it was killed
	}
	if address = loopbackAddress.FindString(line); address == "" {
		stop()
		return "", nil, fmt.Errorf("cannot forward to %s: %s", target, &stderr)
	}
	return address, stop, nil
}
