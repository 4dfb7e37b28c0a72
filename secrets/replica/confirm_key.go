package replica

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

// confirmWait is how long one call of AwaitKey waits for the homes.
const confirmWait = 4 * time.Second

// sender is a peer that sends secrets or certificates to this region.
type sender struct {
	id   [16]byte
	name string
}

// AwaitKey returns an error, which names the homes, unless every region that sends secrets or certificates to this one has
// confirmed that it encrypts for the current key. It works on a nil Runner.
func (r *Runner) AwaitKey(ctx context.Context) error {
	if r == nil {
		return nil
	}
	if homes, err := r.senders(ctx); len(homes) == 0 || err != nil {
		return err
	}
	var unconfirmed wrapperspb.StringValue
	leader := leading.Caller{Region: r.cfg.Leader, Method: noderpc.SecretHomes, Idle: "the homes of its secrets cannot be asked"}
	if err := leader.Ask(ctx, 2*confirmWait, 0, &emptypb.Empty{}, &unconfirmed); err != nil || unconfirmed.GetValue() == "" {
		return err
	}
	return fault.New(fault.Conflict, "these regions may still encrypt secrets for the old key: %s", unconfirmed.GetValue()).
		WithHint("repeat the command when `supercluster federation links` shows a direct link to each, or finish without them with --force")
}

// HandleHomes serves noderpc.SecretHomes on the leader.
func (r *Runner) HandleHomes(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	return leading.Answer(ctx, payload[min(1, len(payload)):], &emptypb.Empty{}, r.unconfirmedHomes)
}

func (r *Runner) unconfirmedHomes(ctx context.Context, _ *emptypb.Empty) (*wrapperspb.StringValue, error) {
	homes, err := r.senders(ctx)
	if err != nil {
		return nil, err
	}
	key, err := r.privateKey(ctx, nil)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, confirmWait)
	defer cancel()
	problems := make([]string, len(homes))
	var asked sync.WaitGroup
	for i, h := range homes {
		asked.Go(func() { problems[i] = r.awaitHome(ctx, h, key.PublicKey().Bytes()) })
	}
	asked.Wait()
	return wrapperspb.String(strings.Join(slices.DeleteFunc(problems, func(p string) bool { return p == "" }), ", ")), nil
}

// awaitHome returns "" once a home has a key, and otherwise its name with the reason.
func (r *Runner) awaitHome(ctx context.Context, h sender, public []byte) string {
	problem := h.name + " (does not respond)"
	for {
		switch known, err := r.cfg.AskKey(ctx, h.id, public); {
		case err == nil && known:
			return ""
		case err == nil:
			problem = h.name + " (has not received the new key)"
		case cannotConfirm(err):
			problem = h.name + " (must be upgraded to confirm it)"
		}
		if !lifecycle.Sleep(ctx, deliveryPoll) {
			return problem
		}
	}
}

// senders returns the peers that have a record which names this region.
func (r *Runner) senders(ctx context.Context) (homes []sender, _ error) {
	sends := map[uint32]bool{}
	_, err := r.cfg.Region.Load(ctx, func(rec record.Record) error {
		if alias := rec.Key.Scope; alias != record.ScopeRegion && !sends[alias] {
			sends[alias] = entryOf(decode(rec.Value), r.cfg.Self) != nil
		}
		return nil
	}, record.KindSecretReplica, record.KindCertificateReplica)
	if err != nil {
		return nil, err
	}
	err = state.Read(r.cfg.Region, func(rows state.Reader) error {
		regions, err := state.Regions(rows)
		for i, region := range regions {
			if alias := uint32(i + 1); sends[alias] && !region.Removed {
				homes = append(homes, sender{region.ID, r.cfg.Views.View().RegionLabel(alias, region.ID)})
			}
		}
		return err
	})
	return homes, err
}
