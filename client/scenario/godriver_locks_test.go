//go:build integration

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
)

// coordinate executes the commands for leases, locks and elections.
func (g *goDriver) coordinate(ctx context.Context, c *command) (any, error) {
	value, _ := c.Value.(string)
	held, _ := g.held.Load(c.Handle)
	switch c.Op {
	case "grant":
		lease, err := g.client.Grant(ctx, time.Duration(c.TTL)*time.Millisecond)
		if err != nil {
			return nil, err
		}
		g.held.Store(c.Handle, lease)
		g.reportLoss(c.Handle, lease)
		return strconv.FormatInt(lease.ID(), 10), nil
	case "acquire", "campaign":
		g.acquire(c, value)
		return nil, nil
	case "try_acquire":
		lock, err := g.client.TryAcquire(ctx, c.Name, client.Permits(cmp.Or(c.Permits, 1)))
		if errors.Is(err, client.ErrLocked) {
			return 0, nil
		} else if err != nil {
			return nil, err
		}
		g.held.Store(c.Handle, lock.Lease())
		return lock.Token(), nil
	case "held":
		return held.(*client.Lease).Err() == nil, nil
	case "release":
		return nil, held.(*client.Lease).Revoke(ctx)
	case "proclaim":
		leadership, _ := g.held.Load(c.Handle + " leadership")
		return nil, leadership.(*client.Leadership).Proclaim(ctx, []byte(value))
	case "leader":
		leader, err := g.client.Leader(ctx, c.Name)
		return showLeader(leader), err
	case "observe":
		go func() {
			for leader, err := range g.client.Observe(context.Background(), c.Name) {
				if err == nil {
					g.changed(c.Handle, showLeader(leader))
				}
			}
		}()
		return nil, nil
	default:
		return g.useKeys(ctx, c)
	}
}

func (g *goDriver) changed(handle string, value any) {
	g.print(object{"event": "change", "handle": handle, "value": value})
}

func (g *goDriver) reportLoss(handle string, lease *client.Lease) {
	context.AfterFunc(lease.Context(), func() {
		if errors.Is(lease.Err(), client.ErrLost) {
			g.changed(handle, "lost")
		}
	})
}

// acquire waits in the background, and prints the token or the kind of the error as an event.
func (g *goDriver) acquire(c *command, value string) {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(time.Duration(c.Timeout)*time.Millisecond, time.Hour))
	g.handles[c.Handle] = goHandle{close: func(context.Context) error {
		cancel()
		return nil
	}}
	ttl := client.LockTTL(time.Duration(c.TTL) * time.Millisecond)
	go func() {
		defer cancel()
		var err error
		leadership := &client.Leadership{}
		if c.Op == "campaign" {
			leadership, err = g.client.Campaign(ctx, c.Name, []byte(value), ttl)
		} else {
			leadership.Lock, err = g.client.Acquire(ctx, c.Name, ttl, client.Permits(cmp.Or(c.Permits, 1)))
		}
		if err != nil {
			g.changed(c.Handle, kindOf(err))
			return
		}
		g.held.Store(c.Handle, leadership.Lease())
		g.held.Store(c.Handle+" leadership", leadership)
		g.changed(c.Handle, leadership.Token())
		g.reportLoss(c.Handle, leadership.Lease())
	}()
}

func showLeader(leader *pb.Contender) string {
	if leader == nil {
		return "none"
	}
	return string(leader.GetValue())
}

// useKeys executes the commands for keys and fenced writes.
func (g *goDriver) useKeys(ctx context.Context, c *command) (any, error) {
	var options []client.WriteOption
	if c.Lock != "" {
		options = append(options, client.Fence(c.Lock, c.Token))
	}
	if c.Lease != 0 {
		options = append(options, client.WithLease(c.Lease))
	}
	if c.Revision != 0 {
		options = append(options, client.IfRevision(c.Revision))
	}
	switch c.Op {
	case "key_put":
		return g.client.PutKey(ctx, string(c.Key), c.Data, options...)
	case "key_delete":
		return g.client.DeleteKey(ctx, string(c.Key), options...)
	case "key_get":
		kv, err := g.client.GetKey(ctx, string(c.Key))
		return storedKey{kv.GetValue(), kv.GetModifyRevision(), kv.GetLease()}, err
	case "key_list":
		keys := [][]byte{}
		for kv, err := range g.client.ListKeys(ctx, string(c.Key)) {
			if err != nil {
				return nil, err
			}
			keys = append(keys, kv.GetKey())
		}
		return keys, nil
	case "fenced_put":
		return g.client.PutJSON(ctx, c.Name, c.Value, options...)
	case "fenced_delete":
		return g.client.DeleteConfig(ctx, c.Name, options...)
	default:
		return nil, fmt.Errorf("unknown command %q", c.Op)
	}
}
