package firewall

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/waf"
)

const reportTimeout = 5 * time.Second

// events writes events to the log, and reports them to the servers.
type events struct {
	env      filter.Env
	observe  func(waf.Event)
	reporter func() *waf.Reporter
	first    chan struct{} // closed at the first event
	warn     rate.Sometimes
	// settled are the events of the current batch that a retry must not repeat.
	settled []*pb.FirewallEvent
}

func newEvents(env filter.Env, observe func(waf.Event)) *events {
	e := &events{env: env, observe: observe, first: make(chan struct{}), warn: rate.Sometimes{Interval: time.Minute}}
	e.reporter = sync.OnceValue(func() *waf.Reporter {
		close(e.first)
		return waf.NewReporter(e.report)
	})
	return e
}

func (e *events) take(event waf.Event) {
	event.Log(e.env.Log)
	e.reporter().Take(event)
	if e.observe != nil {
		e.observe(event)
	}
}

func (e *events) run(ctx context.Context) {
	select {
	case <-e.first:
		e.reporter().Run(ctx)
	case <-ctx.Done():
	}
}

// report makes a call for each namespace. A gateway may serve namespaces for which its credential has no
// permission, and the servers reject a call as a whole.
func (e *events) report(ctx context.Context, batch []*pb.FirewallEvent) error {
	groups := map[string][]*pb.FirewallEvent{}
	for _, event := range batch {
		if namespace := event.GetTenant() + "/" + event.GetNamespace(); !slices.Contains(e.settled, event) {
			groups[namespace] = append(groups[namespace], event)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for namespace, group := range groups {
		_, err := pb.NewFirewallServiceClient(e.env.Servers).ReportFirewallEvents(ctx, &pb.ReportFirewallEventsRequest{Events: group})
		switch status.Code(err) {
		case codes.OK, codes.Unimplemented: // with `proxy run -f`, nothing collects events
		case codes.PermissionDenied, codes.InvalidArgument:
			e.warn.Do(func() {
				e.env.Log.Warn("waf: the servers reject the events of a namespace, so they are only logged", "namespace", namespace, "error", err)
			})
		default:
			return err
		}
		e.settled = append(e.settled, group...)
	}
	e.settled = nil
	return nil
}
