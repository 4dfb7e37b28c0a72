package upgrade

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"supercluster/api/vault/vaultengines"
	"supercluster/federation"
	"supercluster/internal/base/retry"
	"supercluster/internal/tasks/leading"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/live"
)

// Steps updates the records that earlier releases have written.
//
// Each step finds its work in the state, and writes with compared revisions. So it can be repeated, needs no record of its
// progress, and also covers what a restore brings back. Every leader runs each step once. A fence or a disk alarm can reject
// a step, which is then retried without delaying the others or the start of the node.
type Steps struct {
	Region  *region.Region
	Views   *live.Runner
	Engines *vaultengines.Engines
	// Federation is nil if the region has no identity.
	Federation *federation.Federation
	Log        *slog.Logger
}

// Run runs the steps whenever this node becomes the leader, until ctx ends.
func (s Steps) Run(ctx context.Context) error {
	leading.While(ctx, s.Region.Leads, func(ctx context.Context) {
		var running sync.WaitGroup
		running.Go(func() { s.repeat(ctx, "store the Vault mounts of replicated secrets", s.storeMounts) })
		running.Go(func() { s.repeat(ctx, "stop relays from serving removed peers", s.restrictAudiences) })
		running.Wait()
	})
	return nil
}

// repeat runs a step on the newest state until it succeeds. It logs the second failure, since the first is usually an election.
func (s Steps) repeat(ctx context.Context, name string, step func(context.Context) error) {
	pause := retry.Backoff{First: time.Second, Max: 10 * time.Second}
	for attempt := 1; ; attempt++ {
		err := s.catchUp(ctx)
		if err == nil {
			err = step(ctx)
		}
		if err == nil || !retry.Sleep(ctx, pause.Next()) {
			return
		}
		if attempt == 2 {
			s.Log.Warn("a step of the upgrade failed; retrying until it succeeds", "step", name, "error", err)
		}
	}
}

func (s Steps) catchUp(ctx context.Context) error {
	at, err := s.Region.Linearize(ctx)
	if err != nil {
		return err
	}
	return s.Views.Wait(ctx, at)
}

// storeMounts adds vault_mount to the secrets of release 0.4.0 that other regions copy, so that the copies learn it.
// Other secrets get it with their next write.
func (s Steps) storeMounts(ctx context.Context) (failure error) {
	v := s.Views.View()
	for tenant := range v.Tenants() {
		for ns := range v.Namespaces(tenant.GetName()) {
			in := registry.NamespaceOf(tenant.GetName(), ns.GetName())
			if v.Hold(in) != 0 {
				continue
			}
			space, err := s.Engines.Local(ctx, in)
			if err == nil {
				err = space.RecordMounts(ctx, "")
			}
			failure = cmp.Or(failure, err)
		}
	}
	return failure
}

// restrictAudiences takes the peers that releases before 0.4.0 have removed out of the audiences of the region's channels.
func (s Steps) restrictAudiences(ctx context.Context) error {
	if s.Federation == nil {
		return nil
	}
	rows, release, err := s.Region.Pin()
	if err != nil {
		return err
	}
	outdated, err := state.AudiencesOutdated(rows, s.Region.Status().RegionID)
	release()
	if err != nil || !outdated {
		return err
	}
	return s.Federation.RewriteOwnDocument(ctx, record.Writer{Actor: "federation", Message: "stop relays from serving removed peers"})
}
