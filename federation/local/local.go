package local

import (
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/metric"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Store is the replicated store, as package region gives it.
type Store interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Linearize(ctx context.Context) (record.Positions, error)
	// Pin returns a snapshot of the rows that is valid until release. Only one goroutine may use it at a time.
	Pin() (rows state.Reader, release func(), err error)
	// Changed returns a channel that is closed at the next commit.
	Changed() <-chan struct{}
	// Busy reports whether the store is writing tables, so that further writes should wait.
	Busy() bool
	// Leads reports whether this node is the leader, and returns a channel that is closed when that may have changed.
	Leads() (leads bool, changed <-chan struct{})
	// Call calls another node of the region over the node channel; Alive lists the nodes that can be called.
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
	Alive() []string
	Leader() string
	Ready() <-chan struct{}
}

// Identity is the identity of this region, as package secrets/ca gives it.
type Identity struct {
	RegionID    [16]byte
	Name        string
	TrustDomain string
	FeedKey     []byte   // public
	Roots       [][]byte // certificates of the region's CA, DER
	Fingerprint string
	Sign        feed.Signer
	// Group is nil for an ordinary region. The members in the stored document replace those in it.
	Group *pb.Group
	// Fingerprints returns the fingerprints of certificates, for operators to compare.
	Fingerprints func(der [][]byte) []string
	// SetRoots sets the CA certificates by which servers of a region are trusted. Without certificates they are not.
	SetRoots func(region [16]byte, der [][]byte) error
	// Claimed verifies the certificate of a connection with given CA certificates, and returns which server it belongs to. It is for regions that join and are
	// not trusted yet.
	Claimed func(state tls.ConnectionState, roots [][]byte) (link.PeerID, error)
}

// Tuning has periods and limits that tests and benchmarks change. Fields that are 0 have their default.
type Tuning struct {
	Credit      uint32        // unconfirmed bytes of a channel between regions; 4 MiB
	ProbeEvery  time.Duration // period of the question whether a channel is equal to its source; 1 s
	OfferEvery  time.Duration // period of the question which channels a peer offers; 2 s
	DutyEvery   time.Duration // period of the leader's duties; 200 ms
	RelayAfter  time.Duration // how long a channel may have no sender until a relay takes over; 3 s
	HealWithin  time.Duration // how long healing waits for peers; 30 s
	KeepRecords uint64        // records in the log of a channel; 1,000,000
	KeepBytes   uint64        // bytes in the log of a channel; 1 GiB
}

// Fill sets the fields that are zero to their defaults.
func (t *Tuning) Fill() {
	set := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	if t.Credit == 0 {
		t.Credit = 4 << 20
	}
	set(&t.ProbeEvery, time.Second)
	set(&t.OfferEvery, 2*time.Second)
	set(&t.DutyEvery, 200*time.Millisecond)
	set(&t.RelayAfter, 3*time.Second)
	set(&t.HealWithin, 30*time.Second)
	if t.KeepRecords == 0 {
		t.KeepRecords = 1_000_000
	}
	if t.KeepBytes == 0 {
		t.KeepBytes = 1 << 30
	}
}

// Region is this region as one of its nodes sees it. All parts of the federation share it and do not modify it.
type Region struct {
	Identity Identity
	Node     string
	Store    Store
	// Now is the wall clock. Ages and reachability use the monotonic clock instead.
	Now    func() time.Time
	Tuning Tuning
	Log    *slog.Logger
	Meter  metric.Meter
	// DirectSnapshots rejects snapshots from relays. The signed heads prove each change in a log, but not the records of a snapshot.
	DirectSnapshots bool
}

// proposeWithin is the timeout of Propose.
const proposeWithin = 10 * time.Second

// Read calls fn with a snapshot of the rows, which is valid until fn returns.
func (g *Region) Read(fn func(r state.Reader) error) error { return state.Read(g.Store, fn) }

// Propose replicates an operation and returns its result after this node has applied it. If the operation was refused the error says why.
func (g *Region) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeWithin)
	defer cancel()
	return g.Store.Propose(ctx, op)
}

// Positions returns the positions of the current rows.
func (g *Region) Positions() (at record.Positions, err error) {
	err = g.Read(func(r state.Reader) (err error) {
		at, err = state.PositionsOf(r)
		return err
	})
	return at, err
}

// TooLate reports whether an operation was refused because the rows had changed after it was made. Often another node has done the same already.
func TooLate(err error) bool { return fault.KindOf(err) == fault.Conflict }

// Encode encodes a message deterministically, so that equal messages can be recognized by their bytes.
func Encode(m proto.Message) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode a message")
	}
	return b, nil
}
