package fleet

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"sigs.k8s.io/yaml"

	"supercluster/bench/fleet/sidecar"
	"supercluster/test/testutil/testca"
)

const (
	// connectTimeout is longer than Envoy's, because all sidecars share the processors with the servers.
	connectTimeout = time.Minute
	// maxConnecting bounds the TLS handshakes in progress. Real sidecars each have a processor, whereas one process
	// that begins thousands finishes none before the servers' timeout.
	maxConnecting = 256
	// proxyALPN is offered in addition to h2 if the bootstrap has it.
	proxyALPN = "supercluster-proxy"
)

// upstreams returns the values of --upstream for services, on the given local ports.
func upstreams(services []string, ports []int) []string {
	list := make([]string, len(services))
	for n, name := range services {
		list[n] = fmt.Sprintf("%s=%d", name, ports[n])
	}
	return list
}

// declare returns the flags with which a sidecar uses services. The first port leads to the first service.
func (f *fleet) declare(services []string, ports []int) []string {
	if !f.opt.Upstreams {
		return []string{"--listen", fmt.Sprintf("127.0.0.1:%d", ports[0]), "--uses", strings.Join(services, ",")}
	}
	var flags []string
	for _, u := range upstreams(services, ports) {
		flags = append(flags, "--upstream", u)
	}
	return flags
}

// localPorts are those that a simulated sidecar claims to open.
func localPorts() []int {
	ports := make([]int, Uses)
	for n := range ports {
		ports[n] = 10_000 + n
	}
	return ports
}

// template returns what simulated sidecars have in common, from a bootstrap that the server generates.
func (f *fleet) template(ctx context.Context) (sidecar.Config, error) {
	cfg := sidecar.Config{Node: &corev3.Node{}, Servers: f.region.GRPC, ConnectTimeout: connectTimeout, Decoder: sidecar.NewDecoder(), Counters: &f.counters}
	cfg.Connecting = make(chan struct{}, maxConnecting)
	text, err := f.bootstrap(ctx, "template", "template", f.declare(f.mesh.usedBy(0), localPorts())...)
	if err != nil {
		return cfg, err
	}
	var bootstrap struct {
		Node    json.RawMessage `json:"node"`
		Flush   string          `json:"stats_flush_interval"`
		Dynamic struct {
			ADS json.RawMessage `json:"ads_config"`
		} `json:"dynamic_resources"`
	}
	var ads corev3.ApiConfigSource
	if err := errors.Join(yaml.Unmarshal(text, &bootstrap), protojson.Unmarshal(bootstrap.Node, cfg.Node), protojson.Unmarshal(bootstrap.Dynamic.ADS, &ads)); err != nil {
		return cfg, fmt.Errorf("reading a bootstrap: %w", err)
	}
	for _, service := range ads.GetGrpcServices() {
		backoff := service.GetEnvoyGrpc().GetRetryPolicy().GetRetryBackOff()
		cfg.BackoffBase, cfg.BackoffMax = backoff.GetBaseInterval().AsDuration(), backoff.GetMaxInterval().AsDuration()
	}
	if cfg.BackoffBase <= 0 || cfg.BackoffMax <= 0 {
		return cfg, errors.New("the bootstrap has no retry_back_off")
	}
	if cfg.ReportInterval, err = time.ParseDuration(bootstrap.Flush); err != nil {
		return cfg, fmt.Errorf("reading stats_flush_interval of a bootstrap: %w", err)
	}
	f.reportInterval = cfg.ReportInterval
	f.say("sidecars report statistics every %s", cfg.ReportInterval)
	cfg.Node.UserAgentName = "envoy"
	cfg.Node.UserAgentVersionType = &corev3.Node_UserAgentBuildVersion{
		UserAgentBuildVersion: &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40}},
	}
	cfg.TLS = &tls.Config{RootCAs: f.region.ca.Pool(), NextProtos: []string{"h2"}, MinVersion: tls.VersionTLS13, CurvePreferences: []tls.CurveID{tls.X25519}}
	if strings.Contains(string(text), proxyALPN) {
		cfg.TLS.NextProtos = append(cfg.TLS.NextProtos, proxyALPN)
	}
	cfg.ReportsLoad = strings.Contains(string(text), "load_stats_config")
	return cfg, nil
}

// newSidecars creates a simulated sidecar for the first instance of each service.
func (f *fleet) newSidecars(ctx context.Context) error {
	template, err := f.template(ctx)
	if err != nil {
		return err
	}
	reports, err := newReports(f.mesh)
	if err != nil {
		return err
	}
	for s, name := range f.mesh.names {
		cfg := template
		cfg.First, cfg.Token, cfg.Node = s%Nodes, f.tokens[s], proto.CloneOf(template.Node)
		cfg.Node.Id = f.mesh.instance(s, 0, 0).GetId()
		metadata := cfg.Node.GetMetadata().GetFields()
		metadata["sc.service"], metadata["sc.instance"] = structpb.NewStringValue(name), structpb.NewStringValue(cfg.Node.GetId())
		if f.opt.Upstreams {
			metadata["sc.upstreams"] = structpb.NewStringValue(strings.Join(upstreams(f.mesh.usedBy(s), localPorts()), ","))
		} else {
			metadata["sc.uses"] = structpb.NewStringValue(strings.Join(f.mesh.usedBy(s), ","))
		}
		if !hasToken(s) {
			cfg.TLS = template.TLS.Clone()
			cfg.TLS.Certificates = []tls.Certificate{f.region.ca.Issue(testca.Names(certificateName(name)))}
		}
		if cfg.Report, err = reports.of(s, cfg.Node); err != nil {
			return err
		}
		cfg.OnEndpoints = f.delivery.observer(s)
		f.sidecars = append(f.sidecars, sidecar.New(cfg))
	}
	return nil
}

// firstLoad starts all simulated sidecars at once, and waits until they have their configuration.
func (f *fleet) firstLoad(ctx context.Context) error {
	began := time.Now()
	for _, s := range f.sidecars {
		f.background(s.Run)
	}
	err := f.await(ctx, "sidecars to load", func() int { return len(f.sidecars) - int(f.counters.Loaded.Load()) })
	f.result.FirstLoad, f.result.Loaded = time.Since(began), f.traffic()
	return err
}

// verify checks that each sidecar has the current endpoints of the services that it uses, those of no others,
// its secrets and its listeners.
func (f *fleet) verify() error {
	want := make([][]sidecar.Endpoint, len(f.mesh.names))
	for s := range want {
		want[s] = endpoints(s, f.delivery.weight(s))
	}
	listeners := 2
	if f.opt.Upstreams {
		listeners = 1 + Uses
	}
	for s, one := range f.sidecars {
		for _, used := range f.mesh.uses[s] {
			if got := one.Endpoints(f.mesh.names[used]); !slices.Equal(got, want[used]) {
				return fmt.Errorf("the sidecar of %s has the endpoints %v for %s, want %v", f.mesh.names[s], got, f.mesh.names[used], want[used])
			}
		}
		for t, count := range map[sidecar.Type]int{sidecar.Endpoints: Uses, sidecar.Secrets: 2, sidecar.Listeners: listeners} {
			names := slices.DeleteFunc(one.Names(t), func(name string) bool { return strings.Contains(name, "on-demand") })
			if len(names) != count {
				return fmt.Errorf("the sidecar of %s has %d resources of a type, want %d: %v", f.mesh.names[s], len(names), count, names[:min(len(names), 2*Uses)])
			}
		}
	}
	return nil
}

// streams counts the simulated sidecars on each node.
func (f *fleet) streams() (count [Nodes]int) {
	for _, s := range f.sidecars {
		if node := s.Server(); node >= 0 {
			count[node]++
		}
	}
	return count
}

// traffic returns the totals of all simulated sidecars.
func (f *fleet) traffic() Traffic {
	c := &f.counters
	return Traffic{c.Attempts.Load(), c.Resources.Load(), c.Repeated.Load(), c.Secrets.Load(), c.Bytes.Load()}
}
