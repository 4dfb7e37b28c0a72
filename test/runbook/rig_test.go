package runbook

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"supercluster/region/record"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// patience bounds each script and each wait.
const patience = time.Minute

var (
	// prompt names the region of a command, as in `us$ supercluster status`.
	prompt = regexp.MustCompile(`(?m)^([a-z]+)\$ `)
	// outside matches the addresses and paths of examples, which a test must replace with its own.
	outside = regexp.MustCompile(`example\.org|://|\b10\.\d+\.|[ =]/(etc|var|backups)\b|systemctl`)
)

// rig is an operator's workstation, with a context for each region.
type rig struct {
	t             *testing.T
	group         *procs.Group
	binary, envoy string
	regions       map[string]*procs.Region
	blocks        []*block
	probes        []*probe
}

func newRig(t *testing.T, pages ...string) *rig {
	if testing.Short() {
		t.Skip("SKIP: it takes about a minute: run it without -short")
	}
	binary, err := filepath.Abs(cmp.Or(os.Getenv("SUPERCLUSTER_BINARY"), root+"/bin/supercluster"))
	r := &rig{t: t, binary: binary, envoy: procs.FindEnvoy("", root), regions: map[string]*procs.Region{}}
	r.check(err)
	if _, err := os.Stat(binary); err != nil || r.envoy == "" {
		need.Missing(t, "the server or Envoy is missing: run `make build tools`")
	}
	for _, page := range pages {
		r.blocks = append(r.blocks, blocksOf(readFile(t, page))...)
	}
	r.group, err = procs.NewGroup()
	r.check(err)
	t.Cleanup(r.close)
	r.check(os.Symlink(binary, r.path("supercluster")))
	r.sh("", `supercluster tls ca --out tls
supercluster tls issue n1 --host 127.0.0.1 --out tls
supercluster tls issue ops --out tls
supercluster tls issue edge --out tls`)
	return r
}

func (r *rig) close() {
	for name, region := range r.regions {
		if r.t.Failed() {
			status, _ := r.try(name, "supercluster federation status --timeout 2s") // the region may be down
			r.t.Logf("%s:\n%s\n%s", name, status, region.Servers[0].Tail())
		}
	}
	r.group.Close()
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) path(name string) string { return filepath.Join(r.group.Dir, name) }

// try runs a script in a region, or in those that its prompts name.
func (r *rig) try(region, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	script = prompt.ReplaceAllString(script, "export SUPERCLUSTER_CONTEXT=$1; ")
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", "trap 'echo \"failed: $BASH_COMMAND\"' ERR\n"+script)
	cmd.Dir, cmd.WaitDelay = r.group.Dir, time.Second
	cmd.Env = []string{"PATH=" + r.group.Dir + ":" + os.Getenv("PATH"), "HOME=" + r.group.Dir, "GOCOVERDIR=" + os.Getenv("GOCOVERDIR")}
	if region != "" {
		cmd.Env = append(cmd.Env, "SUPERCLUSTER_CONTEXT="+region)
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// sh runs a script that must succeed.
func (r *rig) sh(region, script string) string {
	r.t.Helper()
	out, err := r.try(region, script)
	if err != nil {
		r.t.Fatalf("in %q: %v\n%s\n%s", region, err, script, out)
	}
	return out
}

// await repeats a command of the CLI until it succeeds with output that matches a pattern.
func (r *rig) await(region, command, pattern string) {
	r.t.Helper()
	want := regexp.MustCompile("(?m)" + pattern)
	r.eventually(func() error {
		if out, err := r.try(region, "supercluster "+command); err != nil || !want.MatchString(out) {
			return fmt.Errorf("%s$ supercluster %s: want success and %q, got:\n%s", region, command, pattern, out)
		}
		return nil
	})
}

func (r *rig) eventually(condition func() error) {
	r.t.Helper()
	r.check(wait.Poll(context.Background(), patience, 250*time.Millisecond, condition))
}

func (r *rig) want(out, pattern string) {
	r.t.Helper()
	if !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
		r.t.Fatalf("the output does not match %q:\n%s", pattern, out)
	}
}

// next runs the next block below a heading of the runbook, with pairs of texts replaced.
func (r *rig) next(heading, region string, replacements ...string) string {
	r.t.Helper()
	out := r.sh(region, r.take(r.blocks, heading, replacements...))
	r.t.Logf("%s:\n%s", heading, out)
	r.checkRoutes()
	return out
}

// take returns the commands of the first block below a heading that has not run, and marks it.
func (r *rig) take(blocks []*block, heading string, replacements ...string) string {
	r.t.Helper()
	at := slices.IndexFunc(blocks, func(b *block) bool { return b.heading == heading && !b.ran })
	if at < 0 {
		r.t.Fatalf("there is no further block of commands below %q", heading)
	}
	blocks[at].ran = true
	rest := blocks[at].text
	for pair := range slices.Chunk(replacements, 2) {
		rest = strings.ReplaceAll(rest, pair[0], "")
	}
	if found := outside.FindString(rest); found != "" {
		r.t.Fatalf("the commands below %q contain %q, which the test does not replace", heading, found)
	}
	return strings.NewReplacer(replacements...).Replace(blocks[at].text)
}

// referenceOperators returns `operators` of a reference configuration.
func (r *rig) referenceOperators(region string) []string {
	var config struct{ Operators []string }
	r.check(yaml.Unmarshal([]byte(readFile(r.t, "deploy/config/three-regions/"+region+".yaml")), &config))
	return config.Operators
}

// deploy starts a new region of one node.
func (r *rig) deploy(name string, operators []string) {
	r.sh("", fmt.Sprintf("supercluster region init --name %s --out identity-%[1]s; umask 077; head -c 32 /dev/urandom | base64 > %[1]s.key", name))
	ops, err := tls.LoadX509KeyPair(r.path("tls/ops.pem"), r.path("tls/ops.key"))
	r.check(err)
	ca, err := os.ReadFile(r.path("tls/ca.pem"))
	r.check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	region, err := r.group.StartRegionAt(ctx, r.binary, 1, procs.Place{
		Name: name, Identity: r.path("identity-" + name), TLS: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{ops}, MinVersion: tls.VersionTLS13},
		Federation: func(int) (string, string, error) {
			address := r.freeAddress()
			return address, address, nil
		},
		Settings: map[string]any{
			"tls":     map[string]string{"cert": r.path("tls/n1.pem"), "key": r.path("tls/n1.key"), "client-ca": r.path("tls/ca.pem")},
			"secrets": map[string]string{"key": r.path(name + ".key")}, "operators": operators, "proxies": []string{"edge=default"},
		},
	})
	r.check(err)
	r.regions[name] = region
	r.setUpAccess(name)
}

// setUpAccess follows the deployment guide, which switches the operator to a token.
func (r *rig) setUpAccess(name string) {
	guide := blocksOf(readFile(r.t, "docs/getting-started/day-one.md"))
	own := []string{"dc1", name, "10.0.0.1:8502,10.0.0.2:8502,10.0.0.3:8502", r.regions[name].GRPC[0], "ops.token", name + ".token"}
	r.sh("", r.take(guide, "3. Connect the CLI", own...))
	r.await(name, "status -o json", fmt.Sprintf(`"feature_level": *%d`, record.FeatureLevel))
	r.want(r.sh(name, r.take(guide, "6. Set up access control", own...)), "token:ops")
}

func (r *rig) freeAddress() string {
	ports, err := procs.FreePorts(1)
	r.check(err)
	return fmt.Sprint("127.0.0.1:", ports[0])
}

func (r *rig) crash(regions ...string) {
	for _, name := range regions {
		r.check(r.regions[name].KillAll())
	}
}

func (r *rig) start(regions ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	for _, name := range regions {
		r.check(r.regions[name].StartAll(ctx, "--bootstrap"))
	}
}
