package consul

import (
	"bytes"
	"context"
	"net/http"

	"supercluster/internal/base/fault"
)

const (
	// probePath does not exist in Consul. The servers and agents of every release of SuperCluster
	// respond that SuperCluster does not support it.
	probePath = "internal/import-probe"
	// suspectHeader is in all responses of SuperCluster. It is only a hint, as Consul or a proxy
	// can be configured to send it.
	suspectHeader = "Cross-Origin-Resource-Policy"
)

// rejectSuperCluster fails if SuperCluster serves the API, as it does once its agent has replaced
// Consul's. An import would record all data here as Consul's, and later overwrite or prune it.
func (a *API) rejectSuperCluster(ctx context.Context) error {
	_, err := a.call(ctx, http.MethodGet, probePath, nil, nil, nil)
	if e, ok := responded(err, http.StatusNotImplemented); ok && bytes.Contains(e.body, []byte("SuperCluster")) {
		return fault.New(fault.Invalid, "%s is SuperCluster, not Consul", a.URLs[0]).
			WithHint("specify the address of a Consul server with --consul-addr; to copy from another region or namespace, add --from-supercluster")
	}
	if fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Busy) || fault.Is(err, fault.Exhausted) || fault.Is(err, fault.Canceled) {
		return err
	}
	return nil
}
