package relay

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"supercluster/federation/link"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testca"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var originID, relayID, homeID = [16]byte{'o'}, [16]byte{'r'}, [16]byte{'h'}

// path is an origin and a home with a relay that the test plays.
type path struct {
	origin, home *Relay
	executed     []string
	packets      [][]byte
	// carry sees each message: the handshake is 0 and 1, the request 2 and the response 3.
	carry func(n int, message []byte) []byte
}

// newPath gives the origin and the home certificates with these names, whose first letter is their region.
func newPath(originName, homeName string) *path {
	p := &path{carry: func(_ int, m []byte) []byte { return m }}
	ca := testca.New(testca.Valid(time.Now().Add(-time.Hour), time.Now().Add(time.Hour)))
	pool := x509.NewCertPool()
	pool.AddCert(ca.Leaf)
	region := func(id [16]byte, name string) *Relay {
		settings := &tls.Config{
			Certificates: []tls.Certificate{ca.Issue(testca.Names(name))}, RootCAs: pool, ClientCAs: pool,
			ServerName: homeName, ClientAuth: tls.RequireAndVerifyClientCert,
		}
		return New(Config{
			Link: link.Config{
				Self: link.PeerID{Region: id}, Server: settings,
				Client: func([16]byte) (*tls.Config, error) { return settings, nil },
				Identify: func(s tls.ConnectionState) (link.PeerID, error) {
					return link.PeerID{Region: [16]byte{s.PeerCertificates[0].DNSNames[0][0]}}, nil
				},
			},
			Peers: func() [][16]byte {
				return slices.DeleteFunc([][16]byte{originID, relayID, homeID}, func(r [16]byte) bool { return r == id })
			},
			Responds: func([16]byte) bool { return true },
			Send: func(ctx context.Context, _ [16]byte, packet []byte) ([]byte, error) {
				if id == homeID { // the packet names another home
					return nil, ErrNoPath
				}
				n := 2 * len(p.packets)
				p.packets = append(p.packets, bytes.Clone(packet))
				response, err := p.home.Answer(context.WithoutCancel(ctx), relayID, p.carry(n, packet))
				return p.carry(n+1, response), err
			},
			Execute: func(_ context.Context, origin [16]byte, request []byte) ([]byte, error) {
				p.executed = append(p.executed, string(origin[:1])+":"+string(request))
				return request, nil
			},
		})
	}
	p.origin, p.home = region(originID, originName), region(homeID, homeName)
	return p
}

func TestCall_RelayCannotReadOrRepeat(t *testing.T) {
	p := newPath("origin", "home")
	defer p.home.Close()
	p.carry = func(n int, m []byte) []byte {
		if bytes.Contains(m, []byte("confidential")) {
			t.Errorf("message %d is readable", n)
		}
		return m
	}
	if a, err := p.origin.Call(t.Context(), homeID, []byte("confidential")); err != nil || string(a.Body) != "confidential" || len(p.packets) != 2 {
		t.Fatalf("got %v, %v in %d exchanges", a, err, len(p.packets))
	}
	for _, n := range []int{1, 0, 1} {
		_, _ = p.home.Answer(t.Context(), relayID, p.packets[n])
	}
	if len(p.executed) != 1 || p.executed[0] != "o:confidential" {
		t.Errorf("executed %q", p.executed)
	}
}

func TestCall_Identities(t *testing.T) {
	p := newPath("relay", "home")
	if a, err := p.origin.Call(t.Context(), homeID, nil); err != nil || !fault.Is(a.Err, fault.Denied) || len(p.executed) > 0 {
		t.Errorf("a peer that claims to be the origin: %v, %v", a, err)
	}
	p = newPath("origin", "relay")
	defer p.home.Close()
	if _, err := p.origin.Call(t.Context(), homeID, nil); !errors.Is(err, ErrNoPath) || len(p.packets) != 1 {
		t.Errorf("a peer that claims to be the home: %v", err)
	}
	p = newPath("origin", "home")
	p.home.cfg.Peers = func() [][16]byte { return nil }
	if _, err := p.origin.Call(t.Context(), homeID, nil); !errors.Is(err, ErrNoPath) {
		t.Errorf("a removed origin: %v", err)
	}
}

// Whatever a relay does to a message, both ends see the original or an error, and ErrNoPath means no effect.
func TestCall_DamagedMessages(t *testing.T) {
	const endOfMessage = 24 // the size of the TLS record that ends it
	rapid.Check(t, func(t *rapid.T) {
		p, request := newPath("origin", "home"), bytes.Repeat([]byte("x"), rapid.IntRange(0, 40000).Draw(t, "size"))
		defer p.home.Close()
		damaged, how, at := rapid.IntRange(0, 3).Draw(t, "message"), rapid.IntRange(0, 2).Draw(t, "how"), rapid.IntRange(0, 50000).Draw(t, "at")
		p.carry = func(n int, m []byte) []byte {
			switch {
			case n != damaged:
			case how == 0:
				m = m[:len(m)-endOfMessage]
			case how == 1:
				m = m[:at%len(m)]
			default:
				m[at%len(m)] ^= 4
			}
			return m
		}
		a, err := p.origin.Call(t.Context(), homeID, request)
		switch {
		case len(p.executed) > 1 || len(p.executed) == 1 && p.executed[0] != "o:"+string(request):
			t.Fatalf("executed %.20q", p.executed)
		case err == nil && (how < 2 || a.Err != nil || !bytes.Equal(a.Body, request)):
			t.Fatalf("accepted %.20q, %v", a.Body, a.Err)
		case err != nil && !fault.Is(err, fault.OutcomeUnknown) && p.packets[len(p.packets)-1][headerSize-1] == 1:
			t.Fatalf("the request was sent, but the error is %v", err)
		}
	})
}

func TestCall_LateRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPath("origin", "home")
		p.carry = func(n int, m []byte) []byte {
			if n == 2 {
				time.Sleep(time.Second)
			}
			return m
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if a, _ := p.origin.Call(ctx, homeID, nil); !fault.Is(a.Err, fault.Unavailable) || len(p.executed) > 0 {
			t.Errorf("got %v, and executed %q", a, p.executed)
		}
	})
}

func TestAnswer_AbandonedHandshakes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPath("origin", "home")
		waiting := func() int {
			p.home.mu.Lock()
			defer p.home.mu.Unlock()
			return len(p.home.waiting)
		}
		for range maxWaiting + 5 {
			p.origin.connect(t.Context(), p.origin.routeTo(homeID))
		}
		if _, err := p.origin.Call(t.Context(), homeID, nil); err != nil || waiting() >= maxWaiting {
			t.Errorf("%d handshakes wait: %v", waiting(), err)
		}
		time.Sleep(rpc.Timeout)
		if synctest.Wait(); waiting() > 0 {
			t.Errorf("%d handshakes have not expired", waiting())
		}
	})
}

func TestCall_AvoidsARelayThatDropsRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, slow := newPath("origin", "home"), [16]byte{'s'}
		defer p.home.Close()
		send := p.origin.cfg.Send
		p.origin.cfg.Peers = func() [][16]byte { return [][16]byte{relayID, slow} }
		p.origin.cfg.Send = func(ctx context.Context, via [16]byte, packet []byte) ([]byte, error) {
			if via == slow {
				if time.Sleep(time.Second); ctx.Err() != nil {
					return nil, ctx.Err()
				}
			} else if packet[headerSize-1] == 1 {
				return nil, errors.New("dropped")
			}
			return send(ctx, via, packet)
		}
		_, first := p.origin.Call(t.Context(), homeID, nil)
		if _, second := p.origin.Call(t.Context(), homeID, nil); !fault.Is(first, fault.OutcomeUnknown) || second != nil {
			t.Errorf("got %v, and then %v", first, second)
		}
	})
}

func TestAnswer_StalledNextHop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newPath("origin", "home").home
		r.cfg.Send = func(ctx context.Context, _ [16]byte, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		var rejected atomic.Int64
		for range 100 {
			go func() {
				if _, err := r.Answer(t.Context(), originID, (&packet{home: relayID, origin: originID, sender: originID}).encode()); fault.Is(err, fault.Busy) {
					rejected.Add(1)
				}
			}()
		}
		time.Sleep(handshakeWithin)
		if synctest.Wait(); rejected.Load() != 100-maxPassingHandshakes || r.passing.Load() != 0 {
			t.Errorf("%d were rejected, and %d still wait", rejected.Load(), r.passing.Load())
		}
	})
}
