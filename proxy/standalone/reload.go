package standalone

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// maxCheckWait bounds the wait for the first results of new health checks.
	maxCheckWait = 5 * time.Second
	// maxProxyWait bounds the wait for the proxy to acknowledge a change.
	maxProxyWait = 30 * time.Second
	// quietPeriod is how long the proxy must have nothing to acknowledge, since a change arrives in several responses.
	quietPeriod = 50 * time.Millisecond
	// retireDelay is how long a removed service stays for the requests that were routed to it.
	retireDelay = 500 * time.Millisecond
)

// follow serves the current configuration, and then each valid version of the files, until ctx ends.
func (r *Region) follow(ctx context.Context) {
	r.publish(ctx, r.current)
	poll(ctx, maxProxyWait, r.xds.Ready)
	if rejected := r.current.Rejected; rejected != nil {
		r.cfg.Reloaded(Report{}, rejected)
	}
	close(r.ready)
	if !lifecycle.Await(ctx, r.confirmed) {
		return
	}
	saving := rate.Sometimes{Interval: time.Second}
	idle := func() (complete bool) {
		saving.Do(func() {
			r.keepSaved()
			complete = r.incomplete && docfile.RequireAllRead(r.cfg.Paths) == nil
		})
		return complete || r.portsFreed()
	}
	for {
		files, ok := awaitChange(ctx, r.cfg.Paths, r.read, r.cfg.Reload, idle)
		if !ok {
			return
		}
		next, err := r.load(files)
		if !files.equal(examine(r.cfg.Paths)) {
			continue // they changed while they were read
		}
		if r.read = files; err != nil {
			r.cfg.Reloaded(Report{}, err)
			continue
		}
		r.current, r.awaited = next, nil
		if report := r.apply(ctx); ctx.Err() == nil {
			r.cfg.Reloaded(report, nil)
		}
	}
}

// Confirm says that the proxy has started with the current configuration, which is then saved. It is called once, after Ready.
func (r *Region) Confirm() {
	for _, warning := range r.save() {
		r.cfg.Remark("warning: %s", warning)
	}
	r.opened = socketsOf(r.current.gateway(r.cfg.Proxy))
	close(r.confirmed)
}

// FallBack gives the saved configuration to a proxy that cannot open the listeners of the files. It returns false if there
// is none that could help. It may be called between Ready and Confirm.
func (r *Region) FallBack(ctx context.Context, reason error) (Report, bool) {
	if !r.cfg.SurviveInvalid || r.current.Rejected != nil {
		return Report{}, false
	}
	saved, warnings := r.restore(nil)
	usable := saved != nil && !proto.Equal(saved.gateway(r.cfg.Proxy), r.current.gateway(r.cfg.Proxy))
	if usable {
		r.awaited = busyPorts(r.current.gateway(r.cfg.Proxy), saved.gateway(r.cfg.Proxy))
		r.current, saved.Rejected = saved, reason
		warnings = append([]string{r.startsWithSaved()}, r.apply(ctx).Warnings...)
	}
	for _, warning := range warnings {
		r.cfg.Remark("warning: %s", warning)
	}
	if !usable {
		return Report{}, false
	}
	r.cfg.Reloaded(Report{}, reason)
	return saved.Report, true
}

// apply gives the proxy the current configuration, and then removes the services that it no longer has.
func (r *Region) apply(ctx context.Context) Report {
	report := r.current.Report
	changed, retiring := r.publishRestricted(ctx)
	rejections := r.awaitProxy(ctx)
	if retiring > 0 {
		lifecycle.Sleep(ctx, retireDelay)
		r.store.replace(r.current, func(record.Key) bool { return false })
		rejections = r.awaitProxy(ctx)
	}
	report.Changed, report.Warnings = changed+retiring, slices.Concat(rejections, report.Warnings, r.saveApplied(ctx, rejections))
	report.Rejections = rejections
	return report
}

// publish commits a configuration. The proxy receives it once the new instances have been checked, because
// they count as critical until then.
func (r *Region) publish(ctx context.Context, c *configuration) (changed, retiring int) {
	acmeRegion{r}.savePairs()
	r.store.hold(true)
	defer r.store.hold(false)
	changed, retiring = r.store.replace(c, c.retires)
	poll(ctx, maxCheckWait, func() bool { return checked(r.store.latest.View()) })
	return changed, retiring
}

// checked reports whether every running check has a result.
func checked(v *registry.View) bool {
	for service := range v.AllServices() {
		for _, in := range service.Instances {
			for i, status := range in.Status {
				if !in.Instance.GetDraining() && (status == nil || aliasLags(v, in, i)) {
					return false
				}
			}
		}
	}
	return true
}

// aliasLags reports whether a check is an alias that has not yet followed its instance out of the critical state.
func aliasLags(v *registry.View, in *registry.InstanceView, check int) bool {
	alias, service := in.Checks[check].GetAlias(), in.Key.Service
	if alias == nil || in.Status[check].GetHealth() != pb.Health_HEALTH_CRITICAL {
		return false
	}
	service.Name = alias.GetService()
	target, ok := v.Instance(service.Instance(alias.GetInstance()))
	return ok && target.Health != pb.Health_HEALTH_CRITICAL
}

// awaitProxy waits until the proxy has responded to the last commit, and returns what it rejects.
func (r *Region) awaitProxy(ctx context.Context) (rejections []string) {
	poll(ctx, maxProxyWait, func() bool { return r.xds.Applied(ctx, nil) == nil })
	busy := time.Now()
	poll(ctx, maxProxyWait, func() bool {
		rejections = nil
		for _, p := range r.xds.Proxies() {
			for _, t := range p.GetTypes() {
				if t.GetPending() {
					busy = time.Now()
				}
				if t.GetNack() != "" {
					rejections = append(rejections, fmt.Sprintf("the proxy rejected a %s: %s", t.GetType(), t.GetNack()))
				}
			}
		}
		return time.Since(busy) > quietPeriod
	})
	return rejections
}

// poll waits until a condition holds, for at most limit.
func poll(ctx context.Context, limit time.Duration, holds func() bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for ctx.Err() == nil && !holds() {
		lifecycle.Sleep(ctx, 5*time.Millisecond)
	}
}
