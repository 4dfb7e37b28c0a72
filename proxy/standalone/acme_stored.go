package standalone

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/acmespec"
)

// A certificate is stored under its name, in a directory that derives from the paths of --file. A start looks for those
// that a change of either has left behind.

// storedCertificate is the state of a certificate that has not expired.
type storedCertificate struct {
	acmespec.State
	pair keyPair
	// own is set if it is in the data directory.
	own bool
}

// stored returns the certificates in the data directory and its siblings, starting with the one that expires last.
func (r acmeRegion) stored() (all []storedCertificate) {
	for i, dir := range append([]string{r.cfg.DataDir}, r.siblingDirs()...) {
		d := acmeDir(filepath.Join(dir, "acme"))
		files, _ := os.ReadDir(string(d)) // most have none
		for _, f := range files {
			if filepath.Ext(f.Name()) != ".state" {
				continue
			}
			state, _ := d.readFile(filepath.Join(string(d), f.Name())) // a damaged one has no chain
			chain := state.Certificate.GetChain()
			if unexpired(state) {
				all = append(all, storedCertificate{state, keyPair{chain: chain, key: state.Secrets.GetKey(), leaf: leafOf(chain)}, i == 0})
			}
		}
	}
	all = slices.DeleteFunc(all, func(s storedCertificate) bool { return s.pair.leaf == nil })
	slices.SortStableFunc(all, func(a, b storedCertificate) int { return b.pair.leaf.NotAfter.Compare(a.pair.leaf.NotAfter) })
	return all
}

func unexpired(s acmespec.State) bool {
	return s.Certificate.GetChain() != "" && time.Now().Before(s.Certificate.GetExpires().AsTime())
}

// inherit copies a certificate that was issued for the settings of m, with its account and its time of renewal. If there is none,
// it returns the pairs that can serve the hosts until then.
func (r acmeRegion) inherit(m *pb.TLSCertificate, all []storedCertificate) (_ acmespec.State, pairs []keyPair) {
	digest := acmespec.Digest(m.GetAcme())
	for _, s := range all {
		was := s.Certificate
		if refOf(was).NamespaceKey != refOf(m).NamespaceKey || !s.own && was.GetAcme().GetDirectory() != m.GetAcme().GetDirectory() {
			continue
		}
		if was.GetStatus().GetIssuedFor() == digest && acmespec.SameAccount(was.GetAcme(), m.GetAcme()) {
			state := s.Clone()
			state.Certificate.Name, state.Certificate.Automatic = m.GetName(), m.GetAutomatic()
			if r.cfg.CheckOnly || r.dir().writeIfUnused(state) {
				return state, nil
			}
		}
		pairs = append(pairs, s.pair)
	}
	return acmespec.State{}, pairs
}

// writeIfUnused saves the state of a certificate, unless a running proxy has the directory.
func (d acmeDir) writeIfUnused(state acmespec.State) bool {
	f, err := d.openLock()
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) //nolint:gosec // a file descriptor is an int
	return err == nil && d.write(state) == nil
}
