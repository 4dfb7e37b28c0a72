// Package etcd is the discovery provider for the instances that are registered under an etcd prefix.
//
// It lists the keys at one revision and watches them from there. Each key is a group. A watch is never resumed on
// another connection, since the cluster may have been restored. Calls of Follow must not overlap.
package etcd

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/httpsource"
	"supercluster/registry/valid"
)

const (
	defaultPrefix = "/services/"
	// maxRelists is how often lists may become outdated in quick succession before that is an error.
	maxRelists = 4
	// stableAfter is how long a connection or a watch must have worked for its failure to count as a new one.
	stableAfter = 30 * time.Second
)

type provider struct {
	spec      *pb.EtcdDiscovery
	env       discovery.Environment
	endpoints []*url.URL
	// prefix ends with a slash.
	prefix string
	// current is the index of the endpoint in use.
	current int
	// keys has the selected keys, and for each whether it has a problem.
	keys map[string]bool
}

// New is the discovery.Factory for etcd.
func New(spec *pb.Discovery, env discovery.Environment) (discovery.Provider, error) {
	e := spec.GetEtcd()
	p := &provider{spec: e, env: env, prefix: strings.TrimSuffix(cmp.Or(e.GetPrefix(), defaultPrefix), "/") + "/"}
	if len(e.GetEndpoints()) == 0 {
		return nil, fault.Field("etcd.endpoints", "must have at least one URL")
	}
	for i, text := range e.GetEndpoints() {
		endpoint, err := httpsource.ParseAddress(valid.Indexed("etcd.endpoints", i), text)
		if err != nil {
			return nil, err
		}
		p.endpoints = append(p.endpoints, endpoint)
	}
	return p, nil
}

// Follow implements discovery.Provider. It returns when all endpoints have failed in a row.
func (p *provider) Follow(ctx context.Context, sink discovery.Sink) error {
	for failures := 0; ; {
		start := time.Now()
		err := p.followMember(ctx, sink)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		p.current = (p.current + 1) % len(p.endpoints)
		if failures++; time.Since(start) > stableAfter {
			failures = 1
		}
		if failures >= len(p.endpoints) {
			return err
		}
		p.env.Log.Debug("trying the next endpoint of etcd", "reason", err)
	}
}

func (p *provider) followMember(ctx context.Context, sink discovery.Sink) error {
	m, err := p.connect(ctx, p.endpoints[p.current])
	if err != nil {
		return err
	}
	defer func() { _ = m.conn.Close() }()
	for relists := 0; ; {
		start := time.Now()
		header, err := m.list(ctx, sink)
		if err == nil {
			err = m.watch(ctx, header, sink)
		}
		if relists++; time.Since(start) > stableAfter {
			relists = 0
		}
		if !fault.Is(err, fault.Compacted) || relists > maxRelists {
			return err
		}
		p.env.Log.Debug("listing the keys again", "reason", err)
		retry.Sleep(ctx, retry.Pause(retry.FirstPause, retry.MaxPause, relists+1))
	}
}
