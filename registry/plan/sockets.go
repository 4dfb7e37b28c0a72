package plan

// Paths is a set of absolute paths. Its values must be comparable.
type Paths interface{ Allows(path string) bool }

// noSocket returns the reason if the client cannot use an endpoint that is a Unix socket.
func (b *builder) noSocket(e *Endpoint) string {
	switch q := &b.Query; {
	case e.Scope != b.own:
		return "the instance is a Unix socket in another region"
	case q.Datagrams:
		return "the instance is a Unix socket, which cannot receive UDP"
	case b.strict:
		return "the service requires mutual TLS, and the instance has no sidecar"
	case q.Sockets == nil || !q.Sockets.Allows(e.Socket):
		b.RefusedSockets = b.RefusedSockets || q.Port == ""
		return "the instance is a Unix socket, which only proxies with --allow-path can use"
	}
	return ""
}
