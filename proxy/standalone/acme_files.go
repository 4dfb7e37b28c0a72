package standalone

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/secrets/envelope"
)

// acmeDir is the directory with the state of each ACME certificate, and the key that encrypts their secrets.
type acmeDir string

func (d acmeDir) path(m *pb.TLSCertificate) string {
	return filepath.Join(string(d), m.GetTenant()+"."+m.GetNamespace()+"."+m.GetName()+".state")
}

func (d acmeDir) key(create bool) (*envelope.Key, error) {
	path := filepath.Join(string(d), "secrets.key")
	text, err := os.ReadFile(path)
	if _, damaged := envelope.Parse(text); create && err == nil && damaged != nil {
		// Someone may be able to repair it.
		err = cmp.Or(atomicfile.IgnoreDirSync(atomicfile.Rename(path, path+".damaged")), fs.ErrNotExist)
	}
	if create && errors.Is(err, fs.ErrNotExist) {
		text = envelope.NewKey(randomID)
		err = atomicfile.Write(path, text)
	}
	if err != nil {
		return nil, err
	}
	return envelope.Parse(text)
}

// read returns the saved state of a certificate, which is zero if there is none.
func (d acmeDir) read(m *pb.TLSCertificate) (acmespec.State, error) { return d.readFile(d.path(m)) }

func (d acmeDir) readFile(path string) (state acmespec.State, err error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return state, nil
	}
	saved := &pb.TLSCertificate{}
	key, keyErr := d.key(false)
	if err = cmp.Or(err, keyErr, proto.Unmarshal(data, saved)); err == nil {
		state, err = registry.OpenACME(key, saved)
	}
	if err != nil {
		return acmespec.State{}, fault.New(fault.Corrupt, "cannot read %s: %v", path, err)
	}
	return state, nil
}

// removeExpired deletes the files of automatic certificates that a view lacks, unless they could still be served.
// The caller holds the lock.
func (d acmeDir) removeExpired(v *registry.View) {
	files, _ := os.ReadDir(string(d)) // the next start tries again
	for _, f := range files {
		data, _ := os.ReadFile(filepath.Join(string(d), f.Name()))
		m := &pb.TLSCertificate{}
		if proto.Unmarshal(data, m) != nil || !m.GetAutomatic() || filepath.Base(d.path(m)) != f.Name() {
			continue
		}
		if _, used := v.Certificate(refOf(m).NamespaceKey, m.GetName()); !used && time.Now().After(m.GetExpires().AsTime()) {
			_ = os.Remove(d.path(m))
		}
	}
}

// write saves the state of a certificate. The caller holds the lock.
func (d acmeDir) write(state acmespec.State) error {
	key, err := d.key(true)
	if err != nil {
		return err
	}
	data, err := sealState(key, state)
	if err != nil {
		return err
	}
	return atomicfile.Write(d.path(state.Certificate), data)
}

// openLock creates the directory, and opens the file that the ordering process locks.
func (d acmeDir) openLock() (*os.File, error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(string(d), "lock"), os.O_CREATE|os.O_RDWR, 0o600)
}

// whileLocked calls do once no other process uses the directory, such as the proxy that this one takes over from.
func (d acmeDir) whileLocked(ctx context.Context, log *slog.Logger, do func()) error {
	f, err := d.openLock()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for first := true; ctx.Err() == nil; first = false {
		switch err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); { //nolint:gosec // a file descriptor is an int
		case err == nil:
			do()
			return nil
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return fault.New(fault.Unavailable, "cannot lock %s: %v", f.Name(), err)
		case first:
			log.Warn("another process uses the data directory; certificates are not updated until it exits", "dir", string(d))
		}
		lifecycle.Sleep(ctx, acmePollInterval)
	}
	return nil
}

func sealState(key *envelope.Key, state acmespec.State) ([]byte, error) {
	m, err := registry.SealACME(key, state, randomID)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(m)
}

func openState(key *envelope.Key, value []byte) (acmespec.State, error) {
	m := &pb.TLSCertificate{}
	if err := proto.Unmarshal(value, m); err != nil {
		return acmespec.State{}, err
	}
	return registry.OpenACME(key, m)
}
