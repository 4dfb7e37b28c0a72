// Command run measures SuperCluster against its peers: `run NAME...`, with names from benchmarks. It
// prints a table and writes <out>/<name>.json. Every server, ours and the peers', is a process of its own on loopback; ours
// and the peer are measured in alternating order in one run; floors are measured beside them.
//
// It fails when a request, an operation or a client failed. With -gate it also fails when a row is missing and when
// ours is not ahead of the peer where it should be, measured twice. No absolute time makes it fail.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"supercluster/bench/fleet"
	"supercluster/bench/gate"
	"supercluster/bench/measure"
)

// options are the flags of every benchmark.
type options struct {
	binary   string        // ours
	peers    string        // folder with the peers' binaries
	out      string        // folder of the JSON files
	baseline string        // an earlier build of ours, for `release`, `fleet`, `etcd` and `builtin`
	against  []kvBaseline  // of `write` and `read`
	profile  string        // folder of the profiles of our server
	round    time.Duration // length of one load round
	servers  int           // of a region; 0: each kind
	moves    bool
	mirror   bool
	rate     int  // with servers: changes a second
	rounds   int  // rounds of each side
	quick    bool // few sizes and short rounds
	gate     bool // fail on a missing row and a lost order

	services  int  // of `fleet`; 0: a tenth and the full size
	restarts  int  // of all servers in `fleet`, instead of its other phases
	upstreams bool // `fleet` declares services with --upstream

	rows, proxies selection // of `builtin`
}

// selection is the value of a flag that selects some names. An empty selection has all of them.
type selection []string

func (s *selection) define(name, usage string, valid []string) {
	flag.Func(name, usage+strings.Join(valid, ", "), func(list string) error {
		*s = strings.Split(list, ",")
		for _, one := range *s {
			if !slices.Contains(valid, one) {
				return fmt.Errorf("%q is not one of %s", one, strings.Join(valid, ", "))
			}
		}
		return nil
	})
}

func (s *selection) has(name string) bool { return len(*s) == 0 || slices.Contains(*s, name) }

// benchmark is one entry of the list.
type benchmark struct {
	name  string
	title string
	run   func(context.Context, options) ([]measure.Row, error)
	rules func(options) []gate.Rule
}

func benchmarks() []benchmark {
	return []benchmark{
		{"write", "durable puts over gRPC, 128 B values, 10,000 keys, against etcd, ZooKeeper or Redis", benchWrite, writeRules},
		{"read", "reads over gRPC, 128 B values, 10,000 keys, against etcd, ZooKeeper or Redis", benchRead, readRules},
		{"etcd", "the etcd API with etcd's Go client, 256 callers, 128 B values, 10,000 keys, against etcd", benchEtcd, etcdRules},
		{"registry", "lookups, registrations, DNS and blocking queries with 64 connections, against Consul", benchRegistry, registryRules},
		{"xds", "the first load, memory, and an endpoint change until every client has it, against go-control-plane", benchXDS, xdsRules},
		{"fleet", "three servers with a mesh of simulated sidecars and real Envoys, at a tenth and at full size", benchFleet, fleetRules},
		{"replicas", "the CPU time of the leader of three voters, with each number of replicas", benchReplicas, replicaRules},
		{"envoy", "one real Envoy under HTTP load: an endpoint change until its acknowledgement; its CPU time for a route change", benchEnvoy, envoyRules},
		{"traffic", "requests through Envoy as we configure it, against the same job written by hand", benchTraffic, trafficRules},
		{"features", "a proxy's CPU time per request: against the baselines, and with each feature against none", benchFeatures, featureRules},
		{"builtin", "the built-in proxy on one core, against HAProxy, Envoy as we configure it, NGINX and Traefik", benchBuiltin, builtinRules},
		{"mesh", "requests through two sidecars, against two Envoys with mutual TLS and RBAC written by hand", benchMesh, meshRules},
		{"sidecars", "built-in sidecars with mutual TLS, intentions and statistics, against Envoy sidecars", benchSidecars, sidecarRules},
		{"redirect", "requests through two transparent sidecars, against --upstream and --listen (required ratio on open connections: 0.95)", benchRedirect, redirectRules},
		{"guard", "requests with limits and authentication, against none, HAProxy and NGINX", benchGuard, guardRules},
		{"waf", "the firewall: requests against none, and what it refuses", benchWAF, wafRules},
		{"policies", "the built-in proxy on one core: each policy against none, and the firewall against NGINX with ModSecurity", benchPolicies, policyRules},
		{"federation", "a change until other regions show it, over shaped lines, against etcdctl make-mirror", benchFederation, federationRules},
		{"survival", "a namespace with survive: region, against etcd over the same links; needs root", benchSurvival, survivalRules},
		{"client", "the client libraries; cached reads, which use no network, are compared with network reads from etcd and Redis", benchClient, clientRules},
		{"secrets", "the Vault API with the audit log on, against Vault with Raft storage and a file audit device", benchSecrets, secretRules},
		{"batch", "puts through one Go client from 256 goroutines, against etcd's Go client, which does not batch", benchClientPuts, clientPutsRules},
		{"start", "start of a process to its first write and answer, memory", benchStart, startRules},
		{"release", "server CPU time per operation, against an earlier build", benchRelease, releaseRules},
	}
}

func benchmarkNames() string {
	var all []string
	for _, b := range benchmarks() {
		all = append(all, b.name)
	}
	return strings.Join(all, ", ")
}

func main() {
	opt := options{against: kvBaselines()}
	flag.Func("against", "write and read: a comma-separated `list` of baselines (default etcd,zookeeper,redis)", func(list string) (err error) {
		opt.against, err = parseBaselines(list)
		return err
	})
	opt.rows.define("rows", "builtin: measure only this comma-separated `list` of ", builtinRowKeys())
	opt.proxies.define("proxies", "builtin: compare only with this comma-separated `list` of ", []string{"haproxy", "envoy", "nginx", "traefik", "none"})
	flag.StringVar(&opt.binary, "binary", "bin/supercluster", "our server")
	flag.StringVar(&opt.peers, "peers", ".tools/bench", "folder of the peers' binaries")
	flag.StringVar(&opt.out, "out", "bench/out", "folder of the result files")
	flag.DurationVar(&opt.round, "round", 2*time.Second,
		"length of one load round; builtin uses half of it, and sidecars 2.5 times, in whole seconds")
	flag.IntVar(&opt.rounds, "rounds", 4, "rounds of each side, in alternating order")
	flag.BoolVar(&opt.quick, "quick", false, "few sizes and short rounds: to see that it runs, and for -gate")
	flag.BoolVar(&opt.gate, "gate", false, "fail when a count is wrong, or when a comparison with a baseline is lost in two measurements")
	flag.IntVar(&opt.servers, "servers", 0, "federation: only regions of so many servers, without the mirror; write, read, etcd, registry and release: only clusters of so many servers; 0: all")
	flag.BoolVar(&opt.mirror, "mirror", false, "federation with -servers: with make-mirror between etcd of as many servers")
	flag.BoolVar(&opt.moves, "moves", false, "federation: measure only the pause of a move")
	flag.IntVar(&opt.rate, "rate", 300, "federation with -servers: changes a second")
	flag.StringVar(&opt.profile, "profile", "", "write, batch, read, secrets, registry, xds, fleet, federation and start: "+
		"write profiles of our server to this folder; builtin and sidecars: of the proxy")
	flag.StringVar(&opt.baseline, "baseline", "", "release: the earlier build of the server; fleet: run it at the same time; "+
		"etcd: also compare native puts with it; builtin: also compare with its proxy")
	flag.IntVar(&opt.services, "services", 0, "fleet: measure only this number of services and sidecars; "+
		"0: 1,000 and 10,000, or 2,000 with -baseline, or 100 with -quick")
	flag.IntVar(&opt.restarts, "restarts", 0, "fleet: after the first load, only restart all servers this many times; "+
		"0: all phases, or 3 with -baseline")
	flag.BoolVar(&opt.upstreams, "upstreams", false, "fleet: sidecars declare their services with --upstream instead of --listen and --uses")
	prober := flag.Bool(proberFlag, false, "internal: the process that writes while fleet restarts servers")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	var err error
	if *prober {
		err = fleet.Probe(ctx, os.Stdin, os.Stdout)
	} else {
		err = runAll(ctx, opt, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// runAll runs the benchmarks with these names. One that fails does not keep the others from being measured.
func runAll(ctx context.Context, opt options, names []string) error {
	for _, p := range []*string{&opt.binary, &opt.peers, &opt.out} {
		abs, err := filepath.Abs(*p)
		if err != nil {
			return err
		}
		*p = abs
	}
	var chosen []benchmark
	for _, name := range names {
		i := slices.IndexFunc(benchmarks(), func(b benchmark) bool { return b.name == name })
		if i < 0 {
			return fmt.Errorf("no benchmark %q; there are %s", name, benchmarkNames())
		}
		chosen = append(chosen, benchmarks()[i])
	}
	if len(chosen) == 0 {
		return errors.New("name a benchmark: " + benchmarkNames())
	}
	comparing := []string{"release", "fleet", "etcd", "builtin"}
	if opt.baseline != "" && !slices.ContainsFunc(names, func(name string) bool { return slices.Contains(comparing, name) }) {
		return errors.New("-baseline applies only to " + strings.Join(comparing, ", "))
	}
	var failed error
	for _, b := range chosen {
		if err := b.judged(ctx, opt); err != nil {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// measured runs it, prints its table and writes its file.
func (b benchmark) measured(ctx context.Context, opt options) ([]measure.Row, error) {
	rows, err := b.run(ctx, opt)
	if err != nil {
		return nil, fmt.Errorf("bench %s: %w", b.name, err)
	}
	measure.Print(os.Stdout, "bench "+b.name+": "+b.title, rows)
	return rows, measure.Write(opt.out, b.name, rows)
}
