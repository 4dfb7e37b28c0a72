package link

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"log/slog"
	"net"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// PeerID identifies a server of a region.
type PeerID struct {
	Region [16]byte
	Server string
	// Host is the region in which the server of a group runs. It is zero for other servers.
	Host [16]byte
}

// String returns the server's name and the id of its region.
func (p PeerID) String() string { return p.Server + " of region " + hex.EncodeToString(p.Region[:]) }

// Peer describes the server at the other end of a connection, and what both ends negotiated.
type Peer struct {
	PeerID
	Version uint16 // protocol version
	Level   uint32 // feature level: the lower one of both ends
	Address net.Addr
}

// Limits of an endpoint. Each comment ends with the default, which a zero field stands for. Sizes are in bytes.
type Limits struct {
	MaxFrame       int           // body of a frame; 1 MiB, which is also the maximum
	MaxMessage     int           // message before compression; 8 MiB
	QueueBytes     int           // send queue of a stream; 1 MiB
	StreamWindow   int           // QUIC flow-control window of a stream; 2 MiB
	MaxStreams     int           // streams that a peer may have open on a connection; 16
	MaxConnections int           // accepted connections of all regions; 64
	MaxPerRegion   int           // accepted connections of one region; 8
	Handshakes     int           // handshakes per second from one source address; 4
	KeepAlive      time.Duration // interval of keep-alive packets; 2 s
	Idle           time.Duration // idle timeout of a connection; 10 s
	Handshake      time.Duration // timeout of a handshake; 5 s
}

// Config configures an Endpoint. Self, Server, Client and Identify are required.
type Config struct {
	Self PeerID
	// Server is the TLS configuration for accepted connections. It must require client certificates.
	Server *tls.Config
	// Client returns the TLS configuration for dialing a region.
	Client func(expect [16]byte) (*tls.Config, error)
	// Identify reads the peer's identity from its certificate, which TLS has verified.
	Identify func(tls.ConnectionState) (PeerID, error)
	// Accept handles a connection that a peer opened. When it returns, the connection is closed and the peer is told the
	// error. ctx ends with the connection. If Accept is nil, connections of peers are refused.
	Accept func(ctx context.Context, c *Conn) error
	// Join handles a connection that a region opened with DialJoin, before the two regions trust each other: the peer's
	// certificate is not verified. JoinTLS has this server's own certificate for such connections. If either is nil, they
	// are refused.
	Join    func(ctx context.Context, c *Conn) error
	JoinTLS *tls.Config
	// ResetKey makes QUIC's stateless reset tokens. If it is the same after a crash, a peer that sends on an old connection
	// learns at once that the connection is gone, instead of after Limits.Idle. It must be secret. Zero stands for a random
	// key.
	ResetKey [32]byte
	// Level is the feature level of this server. Zero stands for that of this binary.
	Level  uint32
	Limits Limits

	Log   *slog.Logger
	Meter metric.Meter

	// versions are the protocol versions that this end offers. Tests set them to act as a newer or an older peer.
	versions protocol.Versions
	// lookup resolves a host name; nil stands for the system's resolver.
	lookup func(ctx context.Context, host string) ([]net.IPAddr, error)
}

// maxFrame is the upper limit of Limits.MaxFrame, in bytes. A larger message is split into several frames.
const maxFrame = 1 << 20

func orDefault[T int | time.Duration](v *T, or T) {
	if *v == 0 {
		*v = or
	}
}

func (l *Limits) fill() error {
	orDefault(&l.MaxFrame, maxFrame)
	orDefault(&l.MaxMessage, 8<<20)
	orDefault(&l.QueueBytes, 1<<20)
	orDefault(&l.StreamWindow, 2<<20)
	orDefault(&l.MaxStreams, 16)
	orDefault(&l.MaxConnections, 64)
	orDefault(&l.MaxPerRegion, 8)
	orDefault(&l.Handshakes, 4)
	orDefault(&l.KeepAlive, 2*time.Second)
	orDefault(&l.Idle, 10*time.Second)
	orDefault(&l.Handshake, 5*time.Second)
	switch {
	case l.MaxFrame < protocol.MinFrame || l.MaxFrame > maxFrame:
		return fault.Field("limits.max_frame", "%d is not between %d and %d", l.MaxFrame, protocol.MinFrame, maxFrame)
	case l.MaxMessage < l.MaxFrame || l.MaxMessage > 1<<30:
		return fault.Field("limits.max_message", "%d is not between %d and 1 GiB", l.MaxMessage, l.MaxFrame)
	case l.MaxStreams < 2 || l.MaxStreams > 1024:
		return fault.Field("limits.max_streams", "%d is not between 2 and 1024", l.MaxStreams)
	case l.StreamWindow < 64<<10 || l.QueueBytes < 0 || l.MaxConnections < 0 || l.MaxPerRegion < 0 || l.Handshakes < 0:
		return fault.Field("limits", "a limit is too small")
	case l.KeepAlive < 0 || l.Handshake < 0 || l.Idle < time.Second:
		return fault.Field("limits", "a timeout is too short")
	}
	return nil
}

func (c *Config) fill() error {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.versions == (protocol.Versions{}) {
		c.versions = protocol.Versions{Min: protocol.MinVersion, Max: protocol.MaxVersion}
	}
	if c.Level == 0 {
		c.Level = record.FeatureLevel
	}
	if c.lookup == nil {
		c.lookup = net.DefaultResolver.LookupIPAddr
	}
	switch {
	case c.Self.Region == [16]byte{}:
		return fault.Field("self.region", "the region has no id")
	case c.Server == nil || c.Client == nil || c.Identify == nil:
		return fault.New(fault.Invalid, "a link requires server and client TLS configurations and a way to identify peers")
	case c.Server.GetConfigForClient == nil && c.Server.ClientAuth < tls.RequireAnyClientCert:
		return fault.New(fault.Invalid, "the TLS configuration of a link must request client certificates")
	}
	return c.Limits.fill()
}

// protocolName is the ALPN protocol of the link. It makes the TLS handshake fail for any other protocol over QUIC.
const protocolName = "supercluster-link"

// harden returns a copy of a TLS configuration with the settings that nobody may change: TLS 1.3, this protocol only, and
// no session resumption.
func harden(c *tls.Config) *tls.Config { return Harden(c, protocolName) }

// Harden returns a copy of a TLS configuration with the settings of a link, for the given ALPN protocol.
func Harden(c *tls.Config, name string) *tls.Config {
	c = c.Clone()
	c.MinVersion = tls.VersionTLS13
	c.NextProtos = []string{name}
	c.SessionTicketsDisabled = true
	c.ClientSessionCache = nil
	if get := c.GetConfigForClient; get != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			inner, err := get(hello)
			if inner == nil || err != nil {
				return nil, err
			}
			return Harden(inner, name), nil
		}
	}
	return c
}
