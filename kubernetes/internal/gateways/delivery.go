package gateways

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/retry"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// delivery is what the region last said about the proxies of a gateway.
type delivery struct {
	// document is the version of the gateway that the answer is about.
	document *pb.Gateway
	verdict  verdict
	failures int
	next     time.Time
}

// verdict is the condition Programmed. The zero value means that it is true.
type verdict struct {
	reason, message string
	// transient is set if the cause occurs in normal operation, such as while a proxy reconnects.
	transient bool
}

func pending(format string, args ...any) verdict {
	return verdict{"Pending", fmt.Sprintf(format, args...), true}
}

func documentOf(g *gatewayapi.Gateway) *pb.Gateway {
	for _, d := range g.Documents {
		if d.GetGateway() != nil {
			return d.GetGateway()
		}
	}
	return nil
}

// readyPods returns the number of endpoints of a fleet's Service.
func (c *Controller) readyPods(f *fleet) (n int64) {
	if e := c.part(f, deploymentKind); e != nil {
		n, _ = at(e.Object, "status", "readyReplicas").(int64)
	}
	return n
}

// checkDeliveries asks about the gateways that have changed, and repeats the question more often while the answer is no.
func (c *Controller) checkDeliveries(ctx context.Context) (time.Duration, error) {
	o := c.outcome.Load()
	if o == nil {
		return idle, nil
	}
	old, all := *c.deliveries.Load(), make([]delivery, len(o.Gateways))
	var group errgroup.Group
	group.SetLimit(concurrency)
	for i, g := range o.Gateways {
		f, document, d := fleetOf(g, o.objects[g.From]), documentOf(g), &all[i]
		pods := c.readyPods(&f)
		if document == nil || pods == 0 {
			continue
		}
		if proto.Equal(old[g.From].document, document) {
			*d = old[g.From]
		}
		// While a namespace is behind, the region may have another version.
		if _, behind := o.behind[g.Namespace]; !behind && time.Now().After(d.next) {
			group.Go(func() error {
				c.ask(ctx, document, pods, d)
				return nil
			})
		}
	}
	err := group.Wait()
	next, pause, changed := map[ref]delivery{}, idle, false
	for i, g := range o.Gateways {
		if _, behind := o.behind[g.Namespace]; !behind && all[i].document != nil {
			pause = min(pause, time.Until(all[i].next))
		}
		next[g.From] = all[i]
		changed = changed || all[i].verdict != old[g.From].verdict || !proto.Equal(all[i].document, old[g.From].document)
	}
	if c.deliveries.Store(&next); changed {
		c.wakeStatus.send()
	}
	return pause, err
}

func (c *Controller) ask(ctx context.Context, document *pb.Gateway, pods int64, d *delivery) {
	response, err := pb.NewProxyServiceClient(c.Region).ListTrafficStatus(ctx, &pb.ListTrafficStatusRequest{
		Tenant: document.GetTenant(), Namespace: document.GetNamespace(), Kind: "gateway", Name: document.GetName(),
	})
	status := append(response.GetStatuses(), nil)[0]
	switch d.document = document; {
	case err != nil:
		d.verdict = pending("The state of the proxies is unknown: %v", err)
	case len(status.GetRejections()) > 0:
		d.verdict = verdict{reason: "Invalid", message: "A proxy rejects the configuration: " + status.GetRejections()[0].GetReason()}
	case status.GetClients() == 0:
		d.verdict = pending("No proxy is connected to the servers")
	case int64(status.GetClients()) < pods: // the others keep serving what they have
		d.verdict = pending("Not all proxies are connected to the servers")
	case status.GetApplied() < status.GetClients():
		d.verdict = pending("Not all proxies have the configuration yet")
	default:
		d.verdict, d.failures, d.next = verdict{}, 0, time.Now().Add(idle/2)
		return
	}
	d.failures++
	d.next = time.Now().Add(retry.Pause(20*time.Millisecond, retryInterval, d.failures))
}

// health is the state of a gateway.
type health struct {
	// proxies is the verdict for listeners. whole also considers the address.
	proxies, whole verdict
	addresses      []address
}

type address struct {
	value    string
	hostname bool
}

func (c *Controller) healthOf(o *outcome, g *gatewayapi.Gateway) health {
	f := fleetOf(g, o.objects[g.From])
	var service map[string]any
	if e := c.part(&f, serviceKind); e != nil {
		service = e.Object
	}
	h := health{proxies: c.proxiesOf(o, g, &f, service), addresses: addressesOf(service)}
	requested := address{value: g.Address}
	switch {
	case h.proxies.reason != "" && !h.proxies.transient, service == nil:
		h.whole = h.proxies
	case g.Address != "" && !slices.Contains(h.addresses, requested):
		h.whole = verdict{reason: "AddressNotUsable", message: "The load balancer has not given the address " + g.Address + " to the Service " + fleetName(g.From)}
	case len(h.addresses) == 0:
		h.whole = verdict{reason: "AddressNotAssigned", message: "No load balancer has given an address to the Service " + fleetName(g.From)}
	default:
		h.whole = h.proxies
	}
	return h
}

func (c *Controller) proxiesOf(o *outcome, g *gatewayapi.Gateway, f *fleet, service map[string]any) verdict {
	closed := func(p gatewayapi.Port) bool {
		return !slices.ContainsFunc(listAt(service, "spec", "ports"), func(port any) bool { return at(port, "name") == portName(p) })
	}
	undeployed, last, document := (*c.undeployed.Load())[g.From], (*c.deliveries.Load())[g.From], documentOf(g)
	switch {
	case o.behind[g.Namespace].failure != "":
		return verdict{"Pending", o.behind[g.Namespace].message(), !o.behind[g.Namespace].isolated}
	case undeployed != "":
		return verdict{"NoResources", undeployed, true}
	case slices.ContainsFunc(g.Ports, closed):
		return pending("Waiting for the Service %s", fleetName(g.From))
	case c.readyPods(f) == 0:
		return pending("The Deployment %s has no ready pod", fleetName(g.From))
	case document == nil: // the proxies have nothing to serve yet
		return verdict{}
	case !proto.Equal(last.document, document):
		return pending("Not all proxies have the configuration yet")
	default:
		return last.verdict
	}
}

func (l lag) message() string { return "The configuration in the region is out of date: " + l.failure }

func addressesOf(service map[string]any) []address {
	var all []address
	add := func(value any, hostname bool) {
		if text, _ := value.(string); text != "" {
			all = append(all, address{text, hostname})
		}
	}
	if at(service, "spec", "type") != string(corev1.ServiceTypeLoadBalancer) {
		for _, ip := range listAt(service, "spec", "clusterIPs") {
			add(ip, false)
		}
		return all
	}
	for _, ingress := range listAt(service, "status", "loadBalancer", "ingress") {
		add(at(ingress, "ip"), false)
		add(at(ingress, "hostname"), true)
	}
	return all
}
