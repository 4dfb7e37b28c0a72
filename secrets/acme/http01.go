package acme

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
)

const (
	// maxProxyWait limits the wait for acknowledgements, so that one stuck proxy does not prevent a renewal.
	maxProxyWait = 30 * time.Second
	// activationDelay lets the workers of a proxy apply what it has acknowledged.
	activationDelay = 500 * time.Millisecond
	// peerDelay lets challenges reach the proxies of other regions, whose acknowledgements are not visible here.
	peerDelay = 5 * time.Second
	// remoteAfter is when a region with peers assumes that all proxies of a gateway are in other regions.
	remoteAfter = 10 * time.Second

	noProxy = "waiting for a proxy of a gateway that serves the hosts to connect"
)

// gateways returns the gateways that answer challenges for the hosts, and the hosts that have none.
func (a *attempt) gateways() (all []registry.GatewayKey, unserved []string) {
	v, in := a.cfg.Region.View(), registry.NamespaceOf(a.Certificate.GetTenant(), a.Certificate.GetNamespace())
	for _, host := range a.settings().GetHosts() {
		candidates := registry.GatewaysAssigning(v, in, host)
		if a.Certificate.GetAutomatic() {
			candidates = nil
			for g := range v.Gateways(in.Tenant, in.Namespace) {
				key := registry.GatewayKey{NamespaceKey: in, Name: g.Message.GetName()}
				if owner, _ := v.OwnersOf(key).Of(host); owner == in || registry.HasACME(g.Message) {
					candidates = append(candidates, key)
				}
			}
		}
		serving := slices.DeleteFunc(candidates, func(k registry.GatewayKey) bool {
			g, ok := v.Gateway(k)
			return !ok || !registry.AnswersChallenges(g.Message)
		})
		all = append(all, serving...)
		if len(serving) == 0 {
			unserved = append(unserved, host)
		}
	}
	slices.SortFunc(all, registry.GatewayKey.Compare)
	return slices.Compact(all), unserved
}

// proxies reports whether the gateways have proxies in this region, by a count after since, and whether all of them have
// what was stored by the time in written.
func (a *attempt) proxies(ctx context.Context, gateways []registry.GatewayKey, since, written time.Time) (some, current bool) {
	current = true
	for _, g := range gateways {
		n := a.tenant.census.of(ctx, a.cfg.Region, g, since)
		some, current = some || n.connected, current && n.current.After(written)
	}
	return some, current
}

func (a *attempt) hasPeers() bool { return len(slices.Collect(a.cfg.Region.View().Regions())) > 1 }

// checkGateways returns errWaiting while a validation would fail, since the CA limits failures. The status says why.
func (a *attempt) checkGateways(ctx context.Context) error {
	state, reason := pb.ACMEState_ACME_STATE_PENDING, noProxy
	gateways, unserved := a.gateways()
	if len(unserved) > 0 {
		const cure = "add such a gateway, check its `serves`, or use acme.dns"
		a.omit(unserved, reject("no gateway with an http listener assigns %s to namespace %q: "+cure,
			unserved[0], a.Certificate.GetNamespace()))
	}
	blocked := len(unserved) > 0 && !a.worthOrdering(time.Now())
	// A region without proxies needs no automatic certificate, and CAs limit the orders for one host.
	remote := a.hasPeers() && !a.Certificate.GetAutomatic()
	// A pending certificate has an error only while it waits for a proxy: a failure changes its state.
	waiting := a.status().GetState() == pb.ACMEState_ACME_STATE_PENDING && a.status().GetLastError() != ""
	switch some, _ := a.proxies(ctx, gateways, time.Now().Add(-scanInterval), time.Time{}); {
	case blocked:
		state, reason = pb.ACMEState_ACME_STATE_FAILED, describe(a.omittedFor)
	case some, remote && waiting && time.Since(a.status().GetLastAttempt().AsTime()) > remoteAfter:
		return nil
	}
	if a.status().GetLastError() == reason {
		return errWaiting
	}
	if blocked {
		a.log().Warn("cannot obtain a certificate", "error", reason)
	}
	return cmp.Or(a.update(ctx, "waiting for a gateway", func(s acmespec.State) {
		status := s.Certificate.GetStatus()
		status.State, status.LastError, status.LastAttempt, status.NextAttempt = state, reason, timestamppb.Now(), nil
	}), errWaiting)
}

// presentHTTP publishes challenges, and waits until the proxies answer them. They are removed when the order ends.
func (a *attempt) presentHTTP(ctx context.Context, open []acme.Challenge) error {
	stored := &pb.StoredACMEChallenges{}
	for _, c := range open {
		stored.Challenges = append(stored.Challenges, a.proof(c))
	}
	if err := a.write(ctx, "", record.KindACMEChallenge, func() (proto.Message, error) { return stored, nil }); err != nil {
		return err
	}
	gateways, _ := a.gateways()
	limited, cancel := context.WithTimeout(ctx, maxProxyWait)
	defer cancel()
	a.rest()
	written, pauses := time.Now(), retry.Backoff{}
	for since := written; lifecycle.Sleep(limited, pauses.Next()); since = time.Now() {
		if some, current := a.proxies(limited, gateways, since, written); current && (some || a.hasPeers()) {
			break
		}
	}
	delay := activationDelay
	if a.hasPeers() {
		delay = peerDelay
	}
	a.pause(ctx, delay)
	return ctx.Err()
}
