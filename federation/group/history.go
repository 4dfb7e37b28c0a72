package group

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// Each restore begins a new history of the group, which is numbered by the time of the restore. The first history is 0. Every
// tunnel starts with its purpose and the dialer's history, and only replicas of one history talk to each other. A server that
// learns of a later history stores its number, stops its replica and joins again.

// The purposes of a tunnel.
const (
	forReplica byte = iota
	forComparison
)

const (
	greetingSize = 1 + 8
	// compareWithin bounds one comparison, and so how long a server that is away delays the start of a replica.
	compareWithin = 2 * time.Second
	// announceEvery is how often the servers of a restored group look for those of an earlier history.
	announceEvery = time.Second
)

// history is the history of a group in which this server takes part.
type history struct {
	number int64
	// folder has its replicas.
	folder folder
	// replaced is called with the number of a later history.
	replaced func(later int64)
	incoming chan *link.Tunnel
	closed   chan struct{}
}

func (h *history) greeting(purpose byte) []byte {
	return binary.BigEndian.AppendUint64([]byte{purpose}, uint64(h.number))
}

// hear reads the greeting of another server, and reports whether that has the same history.
func (h *history) hear(tunnel *link.Tunnel) (purpose byte, same bool, err error) {
	var greeting [greetingSize]byte
	_ = tunnel.SetReadDeadline(time.Now().Add(compareWithin)) // a closed tunnel fails the read
	if _, err := io.ReadFull(tunnel, greeting[:]); err != nil {
		return 0, false, err
	}
	theirs := int64(binary.BigEndian.Uint64(greeting[1:]))
	if theirs > h.number {
		h.replaced(theirs)
	}
	return greeting[0], theirs == h.number, tunnel.SetReadDeadline(time.Time{})
}

// withTransport opens the tunnels of a group and calls use, unless a reachable server knows of a later history. The context of
// use ends when one does, or when the group is restored on this server.
func (h *Host) withTransport(ctx context.Context, doc *pb.Region, use func(context.Context, transport) error) error {
	f := h.folderOf(doc.GetId())
	number, err := f.latestHistory()
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	tunnels := h.cfg.Federation.OpenTunnels(func() []string { return h.hostsOf(doc) })
	t := transport{Tunnels: tunnels, host: h, history: &history{
		number: number, folder: f.history(number), incoming: make(chan *link.Tunnel), closed: make(chan struct{}),
		replaced: func(later int64) {
			defer stop()
			err := os.MkdirAll(string(f.history(later)), 0o700)
			if err == nil {
				err = f.sync()
			}
			if err != nil {
				h.cfg.Log.Error("the group was restored on another server, and this one cannot record that", "error", err)
			} else if ctx.Err() == nil {
				h.cfg.Log.Warn("the group was restored on another server; joining it again", "restored", time.Unix(0, later))
			}
		},
	}}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer t.Close()
	defer stop()
	tasks.Go(t.greet)
	t.compare(ctx, doc)
	if ctx.Err() != nil {
		return nil
	}
	tasks.Go(func() {
		for number > 0 && lifecycle.Sleep(ctx, announceEvery) {
			t.compare(ctx, doc)
		}
	})
	tasks.Go(func() {
		for lifecycle.Sleep(ctx, reviewEvery) {
			t.Review()
			if latest, _ := f.latestHistory(); latest > number {
				h.cfg.Log.Warn("the group was restored; replacing the replica", "restored", time.Unix(0, latest))
				stop()
			}
		}
	})
	return use(ctx, t)
}

// greet serves the tunnels that other servers open, until the transport is closed.
func (t transport) greet() {
	var all sync.WaitGroup
	defer all.Wait()
	defer close(t.history.closed)
	for {
		conn, err := t.Tunnels.Accept()
		if err != nil {
			return
		}
		all.Go(func() {
			if tunnel := conn.(*link.Tunnel); !t.history.admit(tunnel) {
				tunnel.Close()
			}
		})
	}
}

// admit reports whether the replica has taken a tunnel.
func (h *history) admit(tunnel *link.Tunnel) bool {
	purpose, same, err := h.hear(tunnel)
	if err == nil && purpose == forComparison {
		_, _ = tunnel.Write(h.greeting(forComparison)) // the other server asks again
	}
	if err != nil || purpose != forReplica || !same {
		return false
	}
	late := time.NewTimer(dialWithin)
	defer late.Stop()
	select {
	case h.incoming <- tunnel:
		return true
	case <-late.C:
	case <-h.closed:
	}
	return false
}

// accept returns the next tunnel from a replica of this history.
func (h *history) accept() (*link.Tunnel, error) {
	select {
	case tunnel := <-h.incoming:
		return tunnel, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// introduce makes a new tunnel one between replicas.
func (h *history) introduce(tunnel *link.Tunnel) error {
	if _, err := tunnel.Write(h.greeting(forReplica)); err != nil {
		tunnel.Close()
		return fault.Wrap(fault.Unavailable, err, "cannot greet %s", tunnel.Peer())
	}
	return nil
}

// compare exchanges the number of the history with all servers of the member regions that respond in time.
func (t transport) compare(ctx context.Context, doc *pb.Region) {
	ctx, cancel := context.WithTimeout(ctx, compareWithin)
	defer cancel()
	var all sync.WaitGroup
	defer all.Wait()
	for _, zone := range t.host.hostsOf(doc) {
		for _, address := range t.host.addressesOf(zone) {
			if address == t.host.cfg.Address {
				continue
			}
			all.Go(func() {
				tunnel, err := t.Dial(ctx, idOf(zone), address)
				if err != nil {
					return
				}
				defer tunnel.Close()
				if _, err := tunnel.Write(t.history.greeting(forComparison)); err == nil {
					_, _, _ = t.history.hear(tunnel) // a server that is away is told later
				}
			})
		}
	}
}
