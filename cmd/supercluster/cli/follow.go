package cli

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
)

// follow calls show with every message of a watch until ctx ends or events are lost. When the stream
// breaks it resumes where it stood, on whichever server answers. started is called once, when the
// watch is first accepted.
func (a *App) follow(ctx context.Context, c *Client, request *pb.WatchRequest, started func(), show func(*pb.WatchResponse) error) error {
	o, began, running := a.NewOutage(c), time.Now(), false
	var history, region string
	// A revision that the user has specified is one of the own region.
	pinned, moved := request.GetFromRevision() != 0, false
	state := &watchState{app: a, client: c, request: request}
	fn := func(w *pb.WatchResponse) error {
		state.apply(w.GetEvents())
		return show(w)
	}
	opened := func(header metadata.MD) error {
		o.Reset()
		if err := SameHistory(&history, header); err != nil {
			return err
		}
		resumed := running
		if !resumed {
			defer started()
		}
		fresh := request.GetFromRevision() == 0
		if running = true; fresh {
			resumeAfterHeader(header, request)
		}
		if !resumed && !pinned {
			state.begin(ctx, region)
		}
		if moved {
			err := state.resync(ctx, region, fn)
			moved = err != nil
			return err
		}
		if fresh {
			return nil
		}
		if region != "" { // checkPosition would ask the own region
			return nil
		}
		return a.checkPosition(ctx, c, request.GetFromRevision()-1, resumed)
	}
	for tried := 1; ; tried++ {
		var err error
		if pinned {
			err = c.Conn.WatchOnce(ctx, request, opened, fn)
		} else {
			err = c.Conn.WatchFederated(ctx, request, &region, opened, fn)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, client.ErrRegionChanged):
			history, moved = "", true
			continue
		case running && fault.Is(err, fault.NotFound):
		case !client.Temporary(err):
			return err
		case !running && tried >= c.ServerCount &&
			(request.GetFromRevision() == 0 || fault.Is(err, fault.Unauthenticated) || time.Since(began) > a.Flags.Timeout):
			return err
		}
		if err := o.Wait(ctx, err); err != nil {
			return err
		}
	}
}

// SameHistory records the history id in the header of a watch, and fails if it has changed: the
// revisions of a restored region do not continue those that the watch has seen.
func SameHistory(known *string, header metadata.MD) error {
	id := strings.Join(header.Get("x-supercluster-history"), "")
	if id == "" { // the stream has failed before its header
		return nil
	}
	if *known != "" && *known != id {
		return fault.New(fault.Compacted, "the region reverted to an earlier state: it was restored, or started without its data").
			WithHint("read the current state, then watch again")
	}
	*known = id
	return nil
}

// resumeAfterHeader records where a watch "after the newest" began, so that it can resume before its first message.
func resumeAfterHeader(header metadata.MD, request *pb.WatchRequest) {
	number := func(key string) (uint64, error) { return strconv.ParseUint(strings.Join(header.Get(key), ""), 10, 64) }
	if revision, err := number("x-supercluster-revision"); err == nil {
		request.FromRevision = revision + 1
		request.FromIncarnation, _ = number("x-supercluster-incarnation")
	}
}

// position returns the revision of the region; nil if no server says it soon.
func (c *Client) position(ctx context.Context, level pb.Consistency) *pb.ReadHeader {
	ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
	defer cancel()
	r, _ := c.Tenants.ListTenants(ctx, &pb.ListTenantsRequest{PageSize: 1, Read: &pb.ReadOptions{Consistency: level}})
	return r.GetHeader()
}

// checkPosition checks that the region has reached the revision after which a watch goes on. If it
// has not, the server would skip everything up to there.
func (a *App) checkPosition(ctx context.Context, c *Client, seen uint64, resumed bool) error {
	var h *pb.ReadHeader
	for _, level := range []pb.Consistency{pb.Consistency_CONSISTENCY_LOCAL, pb.Consistency_CONSISTENCY_LINEARIZABLE} {
		if h = c.position(ctx, level); h == nil || h.GetRevision() >= seen {
			return nil
		}
	}
	if resumed {
		return fault.New(fault.Compacted, "the region reverted from revision %d to %d: it was restored, or started without its data", seen, h.GetRevision()).
			WithHint("read the current state, then watch again")
	}
	a.Remark("warning: the region is at revision %d; nothing is shown until it reaches %d", h.GetRevision(), seen+1)
	return nil
}
