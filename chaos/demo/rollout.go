package demo

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"supercluster/chaos/load"
	"supercluster/test/testutil/procs"
)

// rollBack writes a policy that refuses the requests of the load. It reaches one of two Envoys, and the servers take it back.
func (d *demo) rollBack(ctx context.Context, step, envoy string) error {
	d.say("%s Start a second Envoy and roll out a bad policy that omits GET. One Envoy gets it as a canary, and it is rolled back automatically.", step)
	second, err := d.secondEnvoy(ctx, envoy)
	if err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	var loading sync.WaitGroup
	defer func() { stop(); loading.Wait() }()
	loading.Go(func() { second.Run(ctx, d.rate) })
	from := time.Now()
	if err := d.apply(ctx, `kind: access
name: shop
target: {kind: route, name: shop}
allow: [{methods: [POST]}]
rollout: {steps: [5, 50, 100], wait: 1m, max_errors: 1}
`); err != nil {
		return err
	}
	_, err = d.cli(ctx, "rollout", "status", "access", "shop", "--wait", "45s")
	d.Check(err != nil && strings.Contains(err.Error(), "was rolled back"), "the policy is rolled back after %v", time.Since(from).Round(time.Second))
	out, err := d.quietly(ctx, "rollout", "status", "access", "shop")
	if err != nil {
		return err
	}
	for line := range strings.Lines(out) {
		d.say("    %s", strings.TrimRight(line, "\n"))
	}
	canary, other := d.load, second
	if strings.Contains(out, "canaries: edge-2") {
		canary, other = other, canary
	}
	err = procs.WaitUntil(ctx, "the canary with the old version", func(context.Context) bool {
		c := canary.Between(time.Now().Add(-time.Second), time.Now())
		return c.Total > 0 && c.Failed == 0
	})
	hit, spared := canary.Between(from, time.Now()), other.Between(from, time.Now())
	d.Check(err == nil && hit.Failed > 0, "the canary rejected %d requests and has recovered", hit.Failed)
	d.Check(spared.Total > 0 && spared.Failed == 0, "the other Envoy never received the policy: %d of its %d requests failed %s", spared.Failed, spared.Total, spared.Problem)
	return nil
}

// secondEnvoy starts edge-2, and returns a load for it once it serves.
func (d *demo) secondEnvoy(ctx context.Context, envoy string) (*load.Load, error) {
	ports, err := procs.FreePorts(2)
	if err != nil {
		return nil, err
	}
	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	bootstrap, err := d.cli(ctx, "proxy", "bootstrap", "edge-2", "--listen", address, "--admin", fmt.Sprintf("127.0.0.1:%d", ports[1]))
	if err != nil {
		return nil, err
	}
	proxy, err := procs.StartEnvoy(d.group, "edge-2", envoy, bootstrap)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	requests := load.New("http://"+address+"/", host, nil)
	return requests, procs.WaitUntil(ctx, "the second Envoy", func(context.Context) bool {
		from := time.Now()
		requests.Once()
		return requests.Between(from, from.Add(time.Hour)).Failed == 0
	}, proxy)
}
