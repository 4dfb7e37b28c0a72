package recovery

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"sync/atomic"
	"time"

	"supercluster/federation/link"
)

// A wiped region cannot verify the certificates of its former peers, and anyone can dial its port. So a peer derives the
// TLS server name from the region's feed key, which no certificate contains. Other dialers are only reported.

// joinWithin allows for an inviting region, which dials a moment before the join is complete here.
const joinWithin = 2 * time.Second

// ServerName returns the TLS server name by which peers dial the region with a feed key.
func ServerName(feedKey []byte) string {
	sum := sha256.Sum256(feedKey)
	return hex.EncodeToString(sum[:16]) + ".peer.invalid"
}

// Observe makes the federation port report rejected certificates to the gate, and show its peers that it knows them.
func (g *Gate) Observe(l *link.Config) {
	client, server := l.Client, l.Server
	if client == nil || server == nil || server.VerifyConnection == nil {
		return
	}
	l.Client = func(region [16]byte) (*tls.Config, error) {
		c, err := client(region)
		if peer := g.cfg.Peers.Find(region); peer != nil && err == nil && c.ServerName == "" && c.InsecureSkipVerify {
			c = c.Clone()
			c.ServerName = ServerName(peer.Doc.GetFeedKey())
		}
		return c, err
	}
	if g.cfg.History == nil {
		return
	}
	l.Server = server.Clone()
	l.Server.VerifyConnection = func(s tls.ConnectionState) error {
		err := server.VerifyConnection(s)
		if err == nil {
			return nil
		}
		g.dialed.CompareAndSwap(0, time.Now().UnixNano())
		if s.ServerName == ServerName(g.here.Identity.FeedKey) {
			g.recognized.CompareAndSwap(0, time.Now().UnixNano())
		}
		return err
	}
}

func (g *Gate) wasDialed() bool { return beforeJoin(&g.dialed) }

func (g *Gate) wasRecognized() bool { return beforeJoin(&g.recognized) }

// beforeJoin reports whether a dial has happened, and too long ago to belong to a join in progress.
func beforeJoin(dial *atomic.Int64) bool {
	at := dial.Load()
	return at != 0 && time.Since(time.Unix(0, at)) > joinWithin
}
