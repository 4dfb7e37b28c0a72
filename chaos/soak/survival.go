package soak

import (
	"context"
	"errors"
	"fmt"
	"time"

	"supercluster/client"
)

const (
	survivingNamespace = "surviving"
	// groupVoters is two in each of the large regions, and the witness.
	groupVoters = 5
)

// addSurvival adds a namespace that survives the loss of a region, with dc3 as the witness. The other two regions write to it, read each
// other's writes, and take one lock in turn.
func (r *run) addSurvival(ctx context.Context) error {
	dc1 := r.regions[0]
	if _, err := dc1.command(ctx, "namespace", "create", survivingNamespace); err != nil {
		return err
	}
	if _, err := dc1.command(ctx, "namespace", "federate", survivingNamespace,
		"--home", "dc1", "--survive", "region", "--regions", "dc1,dc2", "--witness", "dc3"); err != nil {
		return err
	}
	if _, _, err := dc1.AwaitGroup(ctx, groupVoters); err != nil {
		return fmt.Errorf("the group of the surviving namespace: %w", err)
	}
	var members []*user
	for _, region := range r.regions[:2] {
		u := &user{region: region, tenant: tenantNames[0], namespace: survivingNamespace, token: region.users[0].token}
		if err := u.connectAll(region.index + 1); err != nil {
			return err
		}
		members = append(members, u)
	}
	for _, u := range members {
		prefix := u.region.Name + "/"
		r.addLedger("surviving config", u, configStore(u, survivingNamespace, prefix, u.everywhere()))
		r.addLedger("surviving keys", u, keyStore(u, prefix, members))
		r.addLedger("surviving secrets", u, secretStore(u, prefix, members))
	}
	r.add("surviving locks", "dc1 and dc2", 3*time.Second, func(ctx context.Context, n int) error {
		return excludes(ctx, members[n%2], members[(n+1)%2])
	})
	r.add("surviving leases", members[1], 3*time.Second, members[1].lease)
	return nil
}

// excludes checks that a lock of one user keeps another out, and that the other's region accepts its fencing token.
func excludes(ctx context.Context, holder, other *user) error {
	lock, err := holder.Acquire(ctx, "lock", client.LockTTL(5*time.Second))
	if err != nil {
		return err
	}
	second, err := other.TryAcquire(ctx, "lock", client.LockTTL(5*time.Second))
	if err == nil {
		// The first lease may have expired during a fault. If its token is still accepted, it has not.
		if _, err = holder.PutKey(ctx, "fenced", nil, lock.Fence()); err == nil {
			err = fmt.Errorf("%w: two regions granted the lock", errViolation)
		}
		return errors.Join(err, second.Release(ctx), lock.Release(ctx))
	}
	if errors.Is(err, client.ErrLocked) {
		_, err = other.PutKey(ctx, "fenced", nil, lock.Fence())
	}
	return errors.Join(err, lock.Release(ctx))
}
