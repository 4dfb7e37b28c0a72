package vault

import (
	"context"
	"strings"

	"supercluster/internal/base/fault"
)

// readNamespace reports whether NAMESPACE or TENANT/NAMESPACE exists. `nomad setup vault` asks for the value of
// VAULT_NAMESPACE, without the header. The caller needs the capability in the namespace that it asks for.
func (h *Handler) readNamespace(req *request) (resp response, err error) {
	if req.name == "" {
		return manageNamespaces(h, req)
	}
	req.namespace = req.name
	if tenant, namespace, ok := strings.Cut(req.name, "/"); ok {
		req.tenant, req.namespace = tenant, namespace
	}
	err = h.Gate.Serve(req.http, methodRead, req.need(capRead, req.policyPath()), func(context.Context) error {
		if in := req.in(); h.HasNamespace(in.Tenant, in.Namespace) {
			resp = response{data: object{"id": in.Tenant + "/" + in.Namespace, "path": req.name + "/", "custom_metadata": object{}}}
		} else {
			resp = notFound
		}
		return nil
	})
	return resp, err
}

func manageNamespaces(*Handler, *request) (response, error) {
	return response{}, fault.New(fault.Unsupported, "listing and changing namespaces is not supported by SuperCluster's Vault API").
		WithHint("use `supercluster namespace`")
}
