package agentapi

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
)

// unknown replaces an error of kind NotFound with Consul's text for an unknown service or check.
func unknown(err error, what, id string) error {
	var consul *endpoint.Error
	if errors.As(err, &consul) || !fault.Is(err, fault.NotFound) {
		return err
	}
	return endpoint.Errorf(http.StatusNotFound, "Unknown %[1]s ID %[2]q. Ensure that the %[1]s ID is passed, not the %[1]s name.", what, id)
}

func (a *api) register(ctx context.Context, r *endpoint.Request) error {
	var d wire.ServiceDefinition
	if err := r.Decode(&d); err != nil {
		return err
	}
	if err := Normalize(&d); err != nil {
		return err
	}
	UseNamespace(r, d.Partition, d.Namespace)
	replace, err := r.Bool("replace-existing-checks")
	if err != nil {
		return err
	}
	if !hasSidecar(&d) {
		return a.host.Register(ctx, r, &d, replace)
	}
	a.sidecars.Lock()
	defer a.sidecars.Unlock()
	state, _, err := a.host.State(ctx, r)
	if err != nil {
		return err
	}
	sidecar, err := Sidecar(&d, state.Services)
	if err != nil {
		return err
	}
	if err := a.host.Register(ctx, r, &d, replace); err != nil {
		return err
	}
	return a.host.Register(ctx, r, sidecar, replace)
}

// deregister removes a service and its sidecar service.
func (a *api) deregister(ctx context.Context, r *endpoint.Request) error {
	if r.Rest == "" {
		return invalid("Missing service ID")
	}
	if err := a.host.Deregister(ctx, r, r.Rest); err != nil {
		return unknown(err, "service", r.Rest)
	}
	_, sidecar, _, err := a.find(ctx, r, r.Rest+SidecarSuffix)
	if err == nil && sidecar != nil && sidecar.Proxy.DestinationServiceID == r.Rest {
		err = a.host.Deregister(ctx, r, sidecar.ID)
	}
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Denied) { // a sidecar that the caller may not remove stays
		return nil
	}
	return err
}

func (a *api) registerCheck(ctx context.Context, r *endpoint.Request) error {
	var d wire.CheckDefinition
	if err := r.Decode(&d); err != nil {
		return err
	}
	if err := NormalizeCheck(&d); err != nil {
		return err
	}
	UseNamespace(r, d.Partition, d.Namespace)
	err := a.host.RegisterCheck(ctx, r, &d)
	if d.ServiceID != "" && fault.Is(err, fault.NotFound) {
		return endpoint.Errorf(http.StatusNotFound, "ServiceID %q does not exist", d.ServiceID)
	}
	return err
}

// deregisterCheck removes a check. Removing a maintenance check ends maintenance mode.
func (a *api) deregisterCheck(ctx context.Context, r *endpoint.Request) error {
	if service, ok := strings.CutPrefix(r.Rest, wire.ServiceMaintenancePrefix); ok && service != "" {
		return unknown(a.host.Maintenance(ctx, r, service, false, ""), "check", r.Rest)
	}
	if r.Rest == wire.NodeMaintenance {
		return a.host.Maintenance(ctx, r, "", false, "")
	}
	return unknown(a.host.DeregisterCheck(ctx, r, r.Rest), "check", r.Rest)
}

func (a *api) report(status string) func(context.Context, *endpoint.Request) error {
	return func(ctx context.Context, r *endpoint.Request) error {
		return unknown(a.host.UpdateTTL(ctx, r, r.Rest, status, r.Query.Get("note")), "check", r.Rest)
	}
}

func (a *api) updateCheck(ctx context.Context, r *endpoint.Request) error {
	var update struct{ Status, Output string }
	if err := r.Decode(&update); err != nil {
		return err
	}
	if !IsStatus(update.Status) {
		return invalid("Invalid check status: '%s'", update.Status)
	}
	return unknown(a.host.UpdateTTL(ctx, r, r.Rest, update.Status, update.Output), "check", r.Rest)
}

func (a *api) serviceMaintenance(ctx context.Context, r *endpoint.Request) error {
	if r.Rest == "" {
		return invalid("Missing service ID")
	}
	return unknown(a.maintenance(ctx, r), "service", r.Rest)
}

// maintenance starts or ends maintenance mode of the service in the path, or of the node.
func (a *api) maintenance(ctx context.Context, r *endpoint.Request) error {
	if !r.Query.Has("enable") {
		return invalid("Missing value for enable")
	}
	enable, err := strconv.ParseBool(r.Query.Get("enable"))
	if err != nil {
		return invalid("Invalid value for enable: %q", r.Query.Get("enable"))
	}
	reason := r.Query.Get("reason")
	if reason == "" && enable {
		subject := "service"
		if r.Rest == "" {
			subject = "node"
		}
		reason = "Maintenance mode is enabled for this " + subject + ", but no reason was provided. This is a default message."
	}
	return a.host.Maintenance(ctx, r, r.Rest, enable, reason)
}
