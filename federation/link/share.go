package link

import (
	"context"
	"crypto/tls"
	"slices"

	"github.com/quic-go/quic-go"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// sharing describes how an endpoint uses the port of another one.
type sharing struct {
	host       *Endpoint
	serverName string
	listen     *tls.Config
}

// Attach returns an endpoint for a second identity on the port of e. It accepts the connections that ask for serverName.
// Only one attached endpoint can run at a time, and it must stop before e.
func (e *Endpoint) Attach(cfg Config, serverName string) (*Endpoint, error) {
	attached, err := newEndpoint(cfg, e.socket)
	if err != nil {
		return nil, err
	}
	attached.transport = e.transport
	attached.sharing = &sharing{host: e, serverName: serverName, listen: attached.listenConfig()}
	return attached, nil
}

// runAttached is Run for an endpoint that does not own its port.
func (e *Endpoint) runAttached(ctx context.Context) error {
	host := e.sharing.host
	if !lifecycle.Await(ctx, host.ready) {
		return nil
	}
	if !host.attached.CompareAndSwap(nil, e) {
		return fault.New(fault.Internal, "another endpoint is attached to the federation port")
	}
	close(e.ready)
	<-ctx.Done()
	host.attached.Store(nil)
	e.stop()
	e.group.Wait()
	return nil
}

// recipient records which TLS configuration has verified a connection, so that only its owner serves it. The owners
// can change between the handshake and the moment at which the connection is accepted.
type recipient struct {
	endpoint *Endpoint
	tunnels  *Tunnels
}

type recipientKey struct{}

func withRecipient(ctx context.Context, _ *quic.ClientInfo) (context.Context, error) {
	return context.WithValue(ctx, recipientKey{}, &recipient{}), nil
}

func recipientOf(ctx context.Context) *recipient { return ctx.Value(recipientKey{}).(*recipient) }

// portConfig returns the TLS configuration of the port, which selects the recipient of each connection.
func (e *Endpoint) portConfig() *tls.Config {
	own := e.listenConfig()
	port := own.Clone()
	port.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		to, selected := recipient{endpoint: e}, own
		if t := e.tunnels.Load(); t != nil && slices.Contains(hello.SupportedProtos, tunnelProtocol) {
			to, selected = recipient{tunnels: t}, t.listen
		} else if a := e.attached.Load(); a != nil && hello.ServerName == a.sharing.serverName {
			to, selected = recipient{endpoint: a}, a.sharing.listen
		}
		*recipientOf(hello.Context()) = to
		if selected.GetConfigForClient != nil {
			return selected.GetConfigForClient(hello)
		}
		return selected, nil
	}
	return port
}

// deliver passes an accepted connection to its recipient.
func deliver(raw *quic.Conn) {
	to := recipientOf(raw.Context())
	if to.tunnels != nil {
		to.tunnels.accept(raw)
		return
	}
	e := to.endpoint
	if !e.begin() {
		_ = raw.CloseWithError(codeDone, "")
		return
	}
	go func() {
		defer e.group.Done()
		e.serve(e.running, raw)
	}()
}
