package standalone

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/certs/acme"
	"supercluster/region/record"
	"supercluster/registry"
)

const acmePollInterval = 500 * time.Millisecond

// acmeRegion implements acme.Region. The files have the settings of a certificate, and the data directory has its state.
type acmeRegion struct{ *Region }

func (r acmeRegion) dir() acmeDir { return acmeDir(filepath.Join(r.cfg.DataDir, "acme")) }

// check rejects ACME certificates whose state cannot be kept, because every restart would order them again.
// It also exempts the listeners that wait for their first certificate from those that must open at the start.
func (r acmeRegion) check(c *configuration) error {
	if r.cfg.CheckOnly {
		return nil
	}
	pending, own := map[registry.Ref]bool{}, r.cfg.Proxy.Namespace
	for key, certificate := range registry.ACMECertificates(c.view) {
		if r.cfg.DataDir == "" {
			return fault.Field("--data-dir", "is required, because certificate %q uses `acme`", key.Name).
				WithHint("specify a persistent directory, so that a restart does not order the certificate again")
		}
		lock, err := r.dir().openLock()
		if err != nil {
			return fault.Field("--data-dir", "is not writable: %v", err)
		}
		saved, err := r.dir().read(certificate.Message)
		if err = cmp.Or(err, lock.Close()); err != nil {
			return err
		}
		in, _ := c.view.NamespaceNamed(key.Tenant, key.Namespace)
		pending[registry.CertificateRef(in, key.Name)] = saved.Certificate.GetChain() == ""
	}
	usable := func(s *pb.ServedCertificate) bool { return !pending[registry.CertificateRef(own, s.GetCertificate())] }
	if g, ok := c.view.Gateway(registry.GatewayKey{NamespaceKey: own, Name: r.cfg.Proxy.Gateway}); ok {
		for _, l := range g.Message.GetListeners() {
			if len(l.GetCertificates()) > 0 && !slices.ContainsFunc(l.GetCertificates(), usable) {
				c.Listeners--
			}
		}
	}
	return nil
}

// serveACME returns the function that orders and renews certificates, or nil without a data directory.
func (r *Region) serveACME(*grpc.Server) func(context.Context) error {
	if r.cfg.DataDir == "" {
		return nil
	}
	r.store.complete = acmeRegion{r}.withSaved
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
func (r acmeRegion) withSaved(rec record.Record) record.Record {
	if rec.Key.Kind != record.KindCertificate {
		return rec
	}
	next, err := openState(r.key, rec.Value)
	if err != nil || next.Certificate.GetAcme() == nil {
		return rec
	}
	current, exists := r.store.records[rec.Key]
	served, _ := openState(r.key, current.Value) // it is empty if there is none
	saved, err := r.dir().read(next.Certificate)
	if err != nil {
		r.cfg.Log.Error("cannot read the saved state of a certificate", "error", err)
	}
	if exists && (err != nil || saved.Certificate == nil) {
		saved = served
	}
	if err := next.Continue(saved); err != nil { // the files have all secrets and no regions, so this does not fail
		return rec
	}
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
		events = append(events, s.put(r.withSaved(s.records[key])))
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
