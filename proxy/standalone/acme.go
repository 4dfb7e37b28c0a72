package standalone

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/secrets/acme"
)

const acmePollInterval = 500 * time.Millisecond

// acmeRegion implements acme.Region. The files have the settings of a certificate, and the data directory has its state.
type acmeRegion struct{ *Region }

func (r acmeRegion) dir() acmeDir { return acmeDir(filepath.Join(r.cfg.DataDir, "acme")) }

// check completes a configuration with its automatic certificates and the warnings about HTTPS. It rejects ACME certificates
// whose state cannot be kept, because every restart would order them again.
func (r acmeRegion) check(c *configuration) error {
	for _, certificate := range registry.ACMECertificates(c.view) {
		c.acme = append(c.acme, certificate.Message)
	}
	if err := cmp.Or(r.addAutomatic(c), r.checkDir(c)); err != nil {
		return err
	}
	c.pairs, c.lent = c.filePairs(r.cfg.Proxy), map[registry.Ref]keyPair{}
	saved, predecessors := map[registry.Ref]*pb.TLSCertificate{}, sync.OnceValue(r.predecessors)
	stored := sync.OnceValue(r.stored)
	var damaged []string
	for _, m := range c.acme {
		if r.cfg.DataDir == "" {
			break
		}
		state, err := r.dir().read(m)
		if err != nil {
			damaged = append(damaged, fmt.Sprintf("certificate %s: it is ordered again, because its state is lost: %v", m.GetName(), err))
		}
		var left []keyPair
		if !r.started() && !unexpired(state) {
			var inherited acmespec.State
			if inherited, left = r.inherit(m, stored()); inherited.Certificate != nil {
				state = inherited
			}
		}
		saved[refOf(m)] = state.Certificate
		if state.Certificate.GetChain() != "" {
			continue
		}
		if pair, ok := predecessorOf(m, slices.Concat(predecessors(), left)); ok {
			c.lent[refOf(m)] = pair
			delete(saved, refOf(m))
			if !slices.ContainsFunc(c.pairs, func(k keyPair) bool { return k.chain == pair.chain }) {
				c.pairs = append(c.pairs, pair)
			}
		}
	}
	c.Warnings = slices.Concat(c.Warnings, bounded(damaged), c.httpsWarnings(r.cfg.Proxy, saved))
	// A listener that waits for its first certificate need not open at the start.
	usable := func(s *pb.ServedCertificate) bool {
		ref := registry.CertificateRef(r.cfg.Proxy.Namespace, s.GetCertificate())
		stored, ok := c.view.Certificate(ref.NamespaceKey, ref.Name)
		return !ok || stored.Message.GetAcme() == nil || saved[ref].GetChain() != ""
	}
	for _, l := range c.listeners(r.cfg.Proxy) {
		if len(l.GetCertificates()) > 0 && !slices.ContainsFunc(l.GetCertificates(), usable) && !r.cfg.CheckOnly {
			c.Listeners--
		}
	}
	return nil
}

func (r acmeRegion) checkDir(c *configuration) error {
	switch {
	case r.cfg.CheckOnly || len(c.acme) == 0:
		return nil
	case r.cfg.DataDir == "":
		return fault.Field("--data-dir", "is required, because certificate %q uses `acme`", c.acme[0].GetName()).
			WithHint("specify a persistent directory, so that a restart does not order the certificate again")
	}
	lock, err := r.dir().openLock()
	if err != nil {
		return fault.Field("--data-dir", "is not writable: %v", err)
	}
	return lock.Close()
}

func refOf(m *pb.TLSCertificate) registry.Ref {
	return registry.CertificateRef(registry.NamespaceOf(m.GetTenant(), m.GetNamespace()), m.GetName())
}

func automaticRef(p Proxy, host string) registry.Ref {
	return registry.CertificateRef(p.Namespace, acmespec.AutomaticName(host))
}

// serveACME returns the function that orders and renews certificates, or nil without a data directory.
func (r *Region) serveACME(*grpc.Server) func(context.Context) error {
	if r.cfg.DataDir == "" {
		return nil
	}
	r.store.complete = func(c *configuration, rec record.Record) record.Record { return acmeRegion{r}.withSaved(rec, c.lent) }
	return acmeRegion{r}.run
}

func (r acmeRegion) run(ctx context.Context) error {
	runner := acme.New(acme.Config{Region: r, Key: r.key, Log: r.cfg.Log})
	for lifecycle.Sleep(ctx, acmePollInterval) {
		if len(maps.Collect(registry.ACMECertificates(r.View()))) == 0 {
			continue
		}
		err := r.dir().whileLocked(ctx, r.cfg.Log, func() {
			r.refresh()
			r.dir().removeExpired(r.View())
			runner.Lead(ctx)
		})
		if err != nil {
			r.cfg.Log.Error("cannot order or renew certificates", "error", err)
			lifecycle.Sleep(ctx, time.Minute)
		}
	}
	return nil
}

// withSaved adds the saved state to the record of an ACME certificate. The caller holds the lock of the store.
func (r acmeRegion) withSaved(rec record.Record, lent map[registry.Ref]keyPair) record.Record {
	if rec.Key.Kind != record.KindCertificate {
		return rec
	}
	next, err := openState(r.key, rec.Value)
	if err != nil || next.Certificate.GetAcme() == nil {
		return rec
	}
	current, exists := r.store.records[rec.Key]
	served, _ := openState(r.key, current.Value) // it is empty if there is none
	saved, _ := r.dir().read(next.Certificate)   // check warns of an error
	if exists && saved.Certificate == nil {
		saved = served
	}
	if err := next.Continue(saved); err != nil { // the files have all secrets and no regions, so this does not fail
		return rec
	}
	if chain := served.Certificate.GetChain(); chain != "" && next.Certificate.GetChain() == "" {
		keyPair{chain: chain, key: served.Secrets.GetKey(), leaf: leafOf(chain)}.lendTo(next)
	}
	lent[refOf(next.Certificate)].lendTo(next)
	if next.Equal(served) {
		return current
	}
	if value, err := sealState(r.key, next); err == nil {
		rec.Value = value
	}
	return rec
}

// refresh reads what the previous holder of the directory has saved since this process started.
func (r acmeRegion) refresh() {
	s := r.store
	s.mu.Lock()
	defer s.mu.Unlock()
	var events []record.Event
	for key := range registry.ACMECertificates(r.View()) {
		events = append(events, s.put(r.withSaved(s.records[key], nil)))
	}
	s.commit(events)
}

// View implements acme.Region.
func (r acmeRegion) View() *registry.View { return r.store.latest.View() }

// Commit implements acme.Region. The runner's transactions compare one revision and change one record.
func (r acmeRegion) Commit(_ context.Context, op record.Op) (bool, error) {
	s, guard, change := r.store, op.Txn.Compare[0], op.Txn.Then[0]
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.records[guard.Key].ModifyRevision != guard.Number:
		return false, nil
	case change.Type == record.TxnDelete:
		delete(s.records, change.Key)
		s.commit([]record.Event{{Type: record.EventDelete, Record: record.Record{Key: change.Key}}})
		return true, nil
	case change.Key.Kind == record.KindCertificate:
		state, err := openState(r.key, change.Value)
		if err != nil {
			return false, err
		}
		if err := r.dir().write(state); err != nil {
			return false, err
		}
	}
	s.commit([]record.Event{s.put(record.Record{Key: change.Key, Value: change.Value})})
	return true, nil
}

// Proxies implements acme.Region.
func (r acmeRegion) Proxies(ctx context.Context, gateway registry.GatewayKey) (connected, current int, err error) {
	held := r.View() != r.store.served.View()
	status := acme.StatusOf(gateway)
	if err = r.xds.Applied(ctx, []*pb.TrafficStatus{status}); held {
		status.Applied = 0
	}
	return int(status.GetClients()), int(status.GetApplied()), err
}
