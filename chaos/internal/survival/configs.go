package survival

import (
	"cmp"
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/chaos/internal/remote"
	"supercluster/region/record"
)

// configs is the config entries of a namespace on one server.
type configs struct {
	unused
	server    *server
	namespace string
}

// Name returns that of the server.
func (c configs) Name() string { return c.server.Name() }

func (c configs) client() pb.ConfigServiceClient { return pb.NewConfigServiceClient(c.server.Native) }

// Write sends a transaction once.
func (c configs) Write(ctx context.Context, w *drive.Write) (refused bool, revision uint64, err error) {
	req := remote.Transaction(w.Call, &pb.WriteOptions{RequestId: w.RequestID, SeenRevision: w.Seen})
	req.Namespace = c.namespace
	got, err := c.client().Txn(ctx, req)
	if err != nil {
		return false, 0, status.FromGRPCWrite(err)
	}
	return !got.GetSucceeded(), got.GetHeader().GetRevision(), nil
}

// Get reads one entry at its home.
func (c configs) Get(ctx context.Context, key string) (string, error) {
	read := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	got, err := c.client().GetConfig(ctx, &pb.GetConfigRequest{Namespace: c.namespace, Name: drive.NameOf(key), Read: read})
	return string(got.GetConfig().GetValue()), unlessMissing(err)
}

// List reads the entries with a prefix at their home.
func (c configs) List(ctx context.Context, prefix string) (map[string]string, error) {
	return c.list(ctx, prefix, pb.Consistency_CONSISTENCY_UNSPECIFIED)
}

func (c configs) list(ctx context.Context, prefix string, level pb.Consistency) (map[string]string, error) {
	read := &pb.ReadOptions{Consistency: cmp.Or(level, pb.Consistency_CONSISTENCY_HOME)}
	got, err := c.client().ListConfigs(ctx, &pb.ListConfigsRequest{Namespace: c.namespace, Prefix: drive.NameOf(prefix), Read: read})
	values := map[string]string{}
	for _, e := range got.GetConfigs() {
		values[drive.ConfigKey+e.GetName()] = string(e.GetValue())
	}
	return values, err
}

// Follow watches the region's copy, which is what its proxies see, and reports each change under its revision in the group. The
// revisions of regions differ, so it begins with the first one and skips what the watch has received elsewhere.
func (c configs) Follow(ctx context.Context, from record.Positions, tell drive.Tell) {
	if c.namespace == movingStore {
		<-ctx.Done()
		return
	}
	stream, err := pb.NewWatchServiceClient(c.server.Native).Watch(ctx, &pb.WatchRequest{Namespace: c.namespace, FromRevision: 1})
	if err != nil || c.server.member.rebuilt.Load() || !tell(history.Watch{Event: history.WatchOpen, Revision: from.Data}, from) {
		return
	}
	for {
		response, err := stream.Recv()
		if err != nil {
			return
		}
		for _, m := range configMessages(response) {
			if m.Revision > from.Data && !tell(onlyClients(m, configStore), record.Positions{Data: m.Revision}) {
				return
			}
		}
	}
}

// configMessages splits a revision of a region into those of the group that it has imported.
func configMessages(r *pb.WatchResponse) (all []history.Watch) {
	for _, e := range r.GetEvents() {
		if e.GetKind() != pb.Kind_KIND_CONFIG {
			continue
		}
		if revision := e.GetSource().GetRevision(); len(all) == 0 || all[len(all)-1].Revision != revision {
			all = append(all, history.Watch{Event: history.WatchEvent, Revision: revision})
		}
		c, last := history.Change{Key: e.GetName(), Deleted: e.GetType() == pb.Event_TYPE_DELETE}, &all[len(all)-1]
		if !c.Deleted {
			c.Value = string(e.GetConfig().GetValue())
		}
		last.Changes = append(last.Changes, c)
	}
	return all
}
