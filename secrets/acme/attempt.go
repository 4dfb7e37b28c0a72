package acme

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
)

const (
	// actor is the author of the versions that the Runner writes.
	actor = "acme"
	// orderTimeout limits an attempt, not counting the propagation of DNS records.
	orderTimeout  = 10 * time.Minute
	commitTimeout = 10 * time.Second
	maxConflicts  = 20
)

var (
	errChanged = errors.New("the certificate was changed or deleted during the attempt")
	errWaiting = errors.New("no gateway can answer the challenges yet")
)

// attempt orders one certificate, or checks when to renew it.
type attempt struct {
	cfg    *Config
	key    record.Key
	task   *task
	tenant *tenant
	// slots are those of all tenants. working is set while it holds one of them, and one of its tenant.
	slots   chan struct{}
	working bool
	// State is the record as the attempt last read or wrote it.
	acmespec.State

	transport *transport
	client    *acme.Client
	account   acme.Account
	hasARI    bool
	// omitted are the hosts that the attempt has given up, and omittedFor is the reason for the first.
	omitted    []string
	omittedFor error
}

func (a *attempt) settings() *pb.ACME     { return a.Certificate.GetAcme() }
func (a *attempt) status() *pb.ACMEStatus { return a.Certificate.GetStatus() }

func (a *attempt) log() *slog.Logger {
	return a.cfg.Log.With("tenant", a.Certificate.GetTenant(), "namespace", a.Certificate.GetNamespace(), "certificate", a.key.Name)
}

// run returns an error only if the record does not determine the next attempt.
func (a *attempt) run(ctx context.Context) (err error) {
	if a.State, _, err = a.read(); err != nil || !a.task.due(a.Certificate, time.Now()) {
		return err
	}
	a.transport = &transport{base: a.httpTransport(a.settings().GetCa())}
	defer a.transport.base.CloseIdleConnections()
	if !needsOrder(a.Certificate, time.Now()) {
		return a.checkRenewal(ctx)
	}
	if now := time.Now(); !needsRenewal(a.Certificate, now) && now.After(a.task.nextCheck) {
		if err := a.checkRenewal(ctx); err != nil {
			return err
		}
	}
	if a.settings().GetDns() == nil {
		if err := a.checkGateways(ctx); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, orderTimeout+a.settings().GetDns().GetPropagationDelay().AsDuration())
	defer cancel()
	if err = a.obtain(limited); err == nil || ctx.Err() != nil || errors.Is(err, errChanged) {
		return err
	}
	return a.fail(ctx, err)
}

func (a *attempt) read() (acmespec.State, uint64, error) {
	c, ok := registry.ACMECertificate(a.cfg.Region.View(), a.key)
	if !ok {
		return acmespec.State{}, 0, errChanged
	}
	state, err := registry.OpenACME(a.cfg.Key, c.Message)
	return state, c.ModifyRevision, err
}

// update changes the certificate's record, unless the change has no effect.
func (a *attempt) update(ctx context.Context, message string, change func(acmespec.State)) error {
	next := a.Clone()
	if change(next); next.Equal(a.State) {
		return nil
	}
	err := a.write(ctx, message, record.KindCertificate, func() (proto.Message, error) {
		next.Certificate.Regions = a.Certificate.GetRegions()
		return registry.SealACME(a.cfg.Key, next, randomID)
	})
	if err == nil {
		a.State = next
	}
	return err
}

// write stores a record under the certificate's name. It tolerates concurrent writes that do not affect
// the order, such as a key rotation or an apply of the same settings.
func (a *attempt) write(ctx context.Context, message string, kind record.Kind, build func() (proto.Message, error)) error {
	put := record.TxnOp{Type: record.TxnPut, Key: a.key}
	put.Key.Kind = kind
	for range maxConflicts {
		current, revision, err := a.read()
		if err != nil {
			return err
		}
		if a.Certificate.Regions = current.Certificate.GetRegions(); !current.Equal(a.State) {
			return errChanged
		}
		m, err := build()
		if err != nil {
			return err
		}
		if put.Value, err = proto.Marshal(m); err != nil {
			return err
		}
		if done, err := a.cfg.commit(ctx, revision, message, put); done || err != nil {
			return err
		}
	}
	return fault.New(fault.Busy, "too many concurrent writes to the certificate")
}

// commit changes a record if the certificate of the same name has a revision.
func (c *Config) commit(ctx context.Context, revision uint64, message string, op record.TxnOp) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	guard := record.Compare{Key: op.Key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}
	guard.Key.Kind = record.KindCertificate
	return c.Region.Commit(ctx, record.Op{Type: record.OpTxn, Tenant: op.Key.Tenant, Txn: &record.Txn{
		Shard: record.ShardData, Compare: []record.Compare{guard}, Then: []record.TxnOp{op},
		Writer: record.Writer{Time: time.Now().UnixNano(), Actor: actor, Message: message},
	}})
}

func randomID() (id [16]byte) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}
