package agent

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/internal/certs/certdir"
	"supercluster/registry/workload"
)

const (
	// maxPoll is the longest wait for new roots. The files are checked after each wait.
	maxPoll = 30 * time.Second
	// minRenewal keeps a very short lifetime, or a server that does not wait, from causing a busy loop.
	minRenewal = 100 * time.Millisecond
	// switchDelay passes, with jitter, between the change of the authority and the renewal. Peers read the
	// new root in that time, and the agents of a region do not all renew at once.
	switchDelay = 4 * time.Second
	// warnEvery is how often the log repeats that a certificate is about to expire.
	warnEvery = time.Minute
	// maxOutagePause limits the backoff while the servers are unavailable, as does a twentieth of the lifetime.
	// The agent then has a new root before a restarted region signs with it.
	maxOutagePause = 5 * time.Second
)

// Workloads is where certificates come from.
type Workloads struct {
	Client pb.WorkloadServiceClient
	// Tenant and Namespace are those of the services. If they are empty, the credential decides those of
	// the first certificate, and later ones keep them.
	Tenant, Namespace string
	// Timeout limits a call, not counting the wait for new roots.
	Timeout time.Duration
}

// keeper maintains one certificate directory. It reads the files again before each decision, so that
// it treats a restart and a deleted file like any other state. It belongs to one goroutine.
type keeper struct {
	Certificate
	from Workloads
	log  *slog.Logger
	// changing is called before a file is replaced.
	changing func() error

	lock   *os.File
	bundle *pb.GetTrustBundleResponse
	// switchAt is when a certificate of a previous authority is renewed; zero until one is noticed.
	switchAt time.Time
	warned   time.Time
	// identity is that of the last certificate. The credential's default can change when another tenant binds it.
	identity workload.Name
}

func (k *keeper) subject() subject { return subject{k.from.Tenant, k.from.Namespace, k.Service} }

func (k *keeper) close() {
	if k.lock != nil {
		unlockDir(k.lock)
		k.lock = nil
	}
}

// run keeps the files current until ctx ends. It calls updated after each attempt.
func (k *keeper) run(ctx context.Context, updated func()) {
	defer k.close()
	var failed failure
	var wait time.Duration
	for pause := time.Duration(0); retry.Sleep(ctx, pause) && ctx.Err() == nil; {
		renewAt, err := k.update(ctx, wait, switchDelay)
		updated()
		switch {
		case ctx.Err() != nil:
		case err != nil:
			wait, pause = 0, k.report(&failed, err)
		default:
			if failed.text != "" {
				k.log.Info("the certificate files are current again")
			}
			failed, k.warned = failure{}, time.Time{}
			wait, pause = min(time.Until(renewAt)-minRenewal, maxPoll), minRenewal
		}
	}
}

// report logs a failure if it is new or the certificate is about to expire, and returns the time until
// the next attempt. Attempts become more frequent as the expiry approaches.
func (k *keeper) report(f *failure, err error) time.Duration {
	p := readPair(k.Directory, k.subject())
	switch {
	case f.text == err.Error():
	case p == nil:
		k.log.Error("cannot obtain a certificate; retrying", "error", err)
	default:
		k.log.Error("cannot update the certificate files; keeping the current ones", "error", err)
	}
	f.text, f.count = err.Error(), f.count+1
	pause := retry.Pause(firstRetry, maxRetry, f.count)
	if p == nil {
		return retry.Jitter(pause)
	}
	left, now := time.Until(p.leaf.NotAfter), time.Now()
	switch due := now.Sub(k.warned) >= warnEvery; {
	case left <= 0 && (due || k.warned.Before(p.leaf.NotAfter)):
		k.warned = now
		k.log.Error("the certificate has expired; new connections fail until it is renewed", "expired", p.leaf.NotAfter)
	case due && left < p.leaf.NotAfter.Sub(p.RenewAt)/2:
		k.warned = now
		k.log.Warn("the certificate expires soon, and cannot be renewed", "expires", p.leaf.NotAfter, "left", left.Round(time.Second))
	}
	limit := left.Abs() / 4
	if !fault.Is(err, fault.Denied) && !fault.Is(err, fault.Unauthenticated) {
		limit = min(limit, maxOutagePause, p.leaf.NotAfter.Sub(p.Issued)/20)
	}
	return retry.Jitter(min(pause, max(limit, firstRetry)))
}

// once updates the files. If no server responds, files that are still valid are good enough.
func (k *keeper) once(ctx context.Context) error {
	defer k.close()
	_, err := k.update(ctx, 0, 0)
	if !fault.Is(err, fault.Unavailable) && !fault.Is(err, fault.Deadline) {
		return err
	}
	roots, _ := readInput(filepath.Join(k.Directory, certdir.Roots)) // without them, no certificate is valid
	if p := readPair(k.Directory, k.subject()); p != nil && p.chainsTo(roots) && time.Now().Before(p.leaf.NotAfter) {
		k.log.Warn("cannot reach a server; keeping the current certificate", "expires", p.leaf.NotAfter, "error", err)
		return nil
	}
	return err
}

// update waits for new roots for at most wait, writes what has changed, and returns when the certificate is due.
func (k *keeper) update(ctx context.Context, wait, delay time.Duration) (renewAt time.Time, err error) {
	if err := k.ownDirectory(); err != nil {
		return renewAt, err
	}
	if err := k.follow(ctx, wait); err != nil {
		return renewAt, err
	}
	p := readPair(k.Directory, k.subject())
	if k.keepIdentity(p); p != nil && p.chainsTo(localRoots(k.bundle)) {
		if renewAt = k.due(p, delay); time.Now().Before(renewAt) {
			return renewAt, k.keepKeyMode()
		}
	}
	return k.renew(ctx)
}

// keepIdentity remembers the tenant and namespace of a certificate, if there is one.
func (k *keeper) keepIdentity(p *pair) {
	if p == nil || len(p.leaf.URIs) != 1 {
		return
	}
	if _, name, ok := workload.ParseID(p.leaf.URIs[0].String()); ok {
		k.identity = name
	}
}

// ownDirectory locks the directory, again if it has been deleted or replaced.
func (k *keeper) ownDirectory() (err error) {
	if k.lock != nil {
		locked, err1 := k.lock.Stat()
		now, err2 := os.Stat(k.Directory)
		if err1 == nil && err2 == nil && os.SameFile(locked, now) {
			return nil
		}
		k.close()
	}
	k.lock, err = lockDir(k.Directory)
	return err
}

func (k *keeper) keyMode() fs.FileMode { return cmp.Or(k.KeyMode, secretMode) }

// keepKeyMode applies the configured mode to a key that is reused.
func (k *keeper) keepKeyMode() error {
	path := filepath.Join(k.Directory, certdir.Key)
	info, err := os.Stat(path)
	if err == nil && info.Mode().Perm() != k.keyMode() {
		err = os.Chmod(path, k.keyMode())
	}
	return fileError(err, "cannot set the mode of %s", path)
}

// due returns when a certificate must be renewed.
func (k *keeper) due(p *pair, delay time.Duration) time.Time {
	now := time.Now()
	switch {
	case now.Before(p.Issued): // the clock was set back
		return now
	case p.Authority == k.bundle.GetAuthority():
		k.switchAt = time.Time{}
	case delay == 0:
		return now
	case k.switchAt.IsZero():
		k.switchAt = now.Add(retry.Jitter(delay))
	}
	return lifecycle.Earliest(p.RenewAt, k.switchAt)
}

// follow fetches the roots, and writes them.
func (k *keeper) follow(ctx context.Context, wait time.Duration) error {
	request := &pb.GetTrustBundleRequest{}
	if wait > 0 {
		request.Version, request.Wait = k.bundle.GetVersion(), durationpb.New(wait)
	}
	ctx, cancel := context.WithTimeout(ctx, max(wait, 0)+k.from.Timeout)
	defer cancel()
	r, err := k.from.Client.GetTrustBundle(ctx, request)
	if err != nil {
		return err
	}
	k.bundle = r
	roots := localRoots(r)
	if len(roots) == 0 {
		return nil // the first certificate creates the CA
	}
	all, err := bundleMap(r)
	if err != nil {
		return err
	}
	before := func(string) error { return k.changing() }
	local, err := replace(filepath.Join(k.Directory, certdir.Roots), roots, 0o644, before)
	if err != nil {
		return err
	}
	mapped, err := replace(filepath.Join(k.Directory, certdir.BundleMap), all, 0o644, before)
	if local || mapped {
		k.log.Info("updated the roots", "trust_domains", len(r.GetBundles()))
	}
	return err
}

// renew replaces the key and the certificate, after the roots that it needs.
func (k *keeper) renew(ctx context.Context) (renewAt time.Time, err error) {
	key, csr, err := newKey()
	if err != nil {
		return renewAt, fault.Wrap(fault.Internal, err, "cannot generate a key")
	}
	limited, cancel := context.WithTimeout(ctx, k.from.Timeout)
	defer cancel()
	r, err := k.from.Client.IssueCertificate(limited, &pb.IssueCertificateRequest{
		Tenant: cmp.Or(k.from.Tenant, k.identity.Tenant), Namespace: cmp.Or(k.from.Namespace, k.identity.Namespace), Service: k.Service, Csr: string(csr),
	})
	if err != nil {
		return renewAt, err
	}
	now := time.Now().Round(0) // the monotonic clock stops while the machine is suspended
	state := pairState{Subject: k.subject(), Authority: r.GetAuthority(), Issued: now, RenewAt: now.Add(max(r.GetRenewAfter().AsDuration(), minRenewal))}
	p, err := parsePair([]byte(r.GetChain()), key, state)
	if err != nil {
		return renewAt, fault.Wrap(fault.Internal, err, "the server returned a certificate that is not valid")
	}
	if !p.chainsTo(localRoots(k.bundle)) {
		if err := k.follow(ctx, 0); err != nil {
			return renewAt, err
		}
		if !p.chainsTo(localRoots(k.bundle)) {
			return renewAt, fault.New(fault.Unavailable, "the new certificate does not match the roots of the region yet")
		}
	}
	if err := k.changing(); err != nil {
		return renewAt, err
	}
	if err := writePair(k.Directory, []byte(r.GetChain()), key, k.keyMode(), state); err != nil {
		return renewAt, err
	}
	k.keepIdentity(p)
	k.switchAt = time.Time{}
	k.log.Info("updated the certificate", "id", r.GetId(), "expires", p.leaf.NotAfter)
	if now.Before(p.leaf.NotBefore) || now.After(p.leaf.NotAfter) {
		k.log.Warn("the new certificate is not valid by the clock of this machine; synchronize the clocks", "not_before", p.leaf.NotBefore, "not_after", p.leaf.NotAfter)
	}
	return state.RenewAt, nil
}

// newKey returns a private key and a certificate signing request for it, in PEM format.
func newKey() (key, csr []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		return nil, nil, err
	}
	csr, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, private)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}), err
}
