package runbook

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"supercluster/region/record"
	"supercluster/test/shell"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// patience bounds each wait.
const patience = time.Minute

var (
	// prompt names the region of a command, as in `us$ supercluster status`.
	prompt = regexp.MustCompile(`(?m)^([a-z]+)\$ `)
	// outside matches the addresses and paths of examples, which a test must replace with its own.
	outside = regexp.MustCompile(`example\.org|://|\b10\.\d+\.|[ =]/(etc|var|backups)\b|systemctl`)
)

// rig is an operator's workstation, with a context for each region.
type rig struct {
	shell.Shell
	binary, envoy string
	regions       map[string]*procs.Region
	blocks        []*block
	probes        []*probe
}

func newRig(t *testing.T, pages ...string) *rig {
	if testing.Short() {
		t.Skip("SKIP: it takes about a minute: run it without -short")
	}
	r := &rig{Shell: shell.New(t, procs.GroupFor(t), patience), envoy: procs.FindEnvoy("", root), regions: map[string]*procs.Region{}}
	r.binary = need.Program(t, "make build", cmp.Or(os.Getenv("SUPERCLUSTER_BINARY"), root+"/bin/supercluster"))
	if r.envoy == "" {
		need.Missing(t, "Envoy is missing: run `make tools`")
	}
	for _, page := range pages {
		r.blocks = append(r.blocks, blocksOf(readFile(t, page))...)
	}
	t.Cleanup(r.explain)
	r.Install(r.binary)
	r.sh("", `supercluster tls ca --out tls
supercluster tls issue n1 --host 127.0.0.1 --out tls
supercluster tls issue ops --out tls
supercluster tls issue edge --out tls`)
	return r
}

// explain logs the state of each region after a failure.
func (r *rig) explain() {
	for name, region := range r.regions {
		if r.Failed() {
			status, _ := r.try(name, "supercluster federation status --timeout 2s") // the region may be down
			r.Logf("%s:\n%s\n%s", name, status, region.Servers[0].Tail())
		}
	}
}

// try runs a script in a region, or in those that its prompts name.
func (r *rig) try(region, script string) (string, error) {
	script = prompt.ReplaceAllString(script, "export SUPERCLUSTER_CONTEXT=$1; ")
	if region != "" {
		script = "export SUPERCLUSTER_CONTEXT=" + region + "\n" + script
	}
	return r.Script("trap 'echo \"failed: $BASH_COMMAND\"' ERR\n" + script)
}

// sh runs a script that must succeed.
func (r *rig) sh(region, script string) string {
	r.Helper()
	out, err := r.try(region, script)
	if err != nil {
		r.Fatalf("in %q: %v\n%s\n%s", region, err, script, out)
	}
	return out
}

// await repeats a command of the CLI until it succeeds with output that matches a pattern.
func (r *rig) await(region, command, pattern string) {
	r.Helper()
	want := regexp.MustCompile("(?m)" + pattern)
	r.Eventually(func() error {
		if out, err := r.try(region, "supercluster "+command); err != nil || !want.MatchString(out) {
			return fmt.Errorf("%s$ supercluster %s: want success and %q, got:\n%s", region, command, pattern, out)
		}
		return nil
	})
}

func (r *rig) want(out, pattern string) {
	r.Helper()
	r.Want("(?m)"+pattern, out)
}

// next runs the next block below a heading of the runbook, with pairs of texts replaced.
func (r *rig) next(heading, region string, replacements ...string) string {
	r.Helper()
	out := r.sh(region, r.take(r.blocks, heading, replacements...))
	r.Logf("%s:\n%s", heading, out)
	r.checkRoutes()
	return out
}

// take returns the commands of the first block below a heading that has not run, and marks it.
func (r *rig) take(blocks []*block, heading string, replacements ...string) string {
	r.Helper()
	at := slices.IndexFunc(blocks, func(b *block) bool { return b.heading == heading && !b.ran })
	if at < 0 {
		r.Fatalf("there is no further block of commands below %q", heading)
	}
	blocks[at].ran = true
	rest := blocks[at].text
	for pair := range slices.Chunk(replacements, 2) {
		rest = strings.ReplaceAll(rest, pair[0], "")
	}
	if found := outside.FindString(rest); found != "" {
		r.Fatalf("the commands below %q contain %q, which the test does not replace", heading, found)
	}
	return strings.NewReplacer(replacements...).Replace(blocks[at].text)
}

// referenceOperators returns `operators` of a reference configuration.
func (r *rig) referenceOperators(region string) []string {
	var config struct{ Operators []string }
	r.Must(yaml.Unmarshal([]byte(readFile(r.T, "deploy/config/three-regions/"+region+".yaml")), &config))
	return config.Operators
}

// deploy starts a new region of one node.
func (r *rig) deploy(name string, operators []string) {
	settings := map[string]any{"operators": operators, "proxies": []string{"edge=default"}}
	r.startRegion(1, r.withTLS(procs.Place{Name: name, Secrets: true, Settings: settings}))
	r.setUpAccess(name)
}

// withTLS gives a place the certificates that the CLI has issued.
func (r *rig) withTLS(place procs.Place) procs.Place {
	ops, err := tls.LoadX509KeyPair(r.Path("tls/ops.pem"), r.Path("tls/ops.key"))
	r.Must(err)
	place.TLS = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{ops}, MinVersion: tls.VersionTLS13}
	place.TLS.RootCAs.AppendCertsFromPEM([]byte(r.Read("tls/ca.pem")))
	place.Settings["tls"] = map[string]string{"cert": r.Path("tls/n1.pem"), "key": r.Path("tls/n1.key"), "client-ca": r.Path("tls/ca.pem")}
	return place
}

// startRegion starts a region with a new identity.
func (r *rig) startRegion(nodes int, place procs.Place) *procs.Region {
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	place.Identity = r.Path("identity-" + place.Name)
	region, err := r.Group.StartRegionAt(ctx, r.binary, nodes, place)
	r.Must(err)
	r.regions[place.Name] = region
	return region
}

// setUpAccess follows the deployment guide, which switches the operator to a token.
func (r *rig) setUpAccess(name string) {
	guide := blocksOf(readFile(r.T, "docs/getting-started/day-one.md"))
	own := []string{"dc1", name, "10.0.0.1:8502,10.0.0.2:8502,10.0.0.3:8502", r.regions[name].GRPC[0], "ops.token", name + ".token"}
	r.sh("", r.take(guide, "3. Connect the CLI", own...))
	r.await(name, "status -o json", fmt.Sprintf(`"feature_level": *%d`, record.FeatureLevel))
	r.want(r.sh(name, r.take(guide, "6. Set up access control", own...)), "token:ops")
}

func (r *rig) crash(regions ...string) {
	for _, name := range regions {
		r.Must(r.regions[name].KillAll())
	}
}

func (r *rig) start(regions ...string) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	for _, name := range regions {
		r.Must(r.regions[name].StartAll(ctx, "--bootstrap"))
	}
}
