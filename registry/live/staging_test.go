package live

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/bubble"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

var otherRegion = [16]byte{2}

// importer is a region in which commits look as if they were imported.
type importer struct {
	*region
	t      *testing.T
	runner *Runner
	fillMu sync.Mutex
	fill   state.Fill
}

func newImporter(t *testing.T) *importer {
	im := &importer{region: newRegion(t), t: t}
	im.runner = start(t, im.region, Config{Fill: func([16]byte) (state.Fill, error) {
		im.fillMu.Lock()
		defer im.fillMu.Unlock()
		return im.fill, nil
	}})
	return im
}

// progress sets what the store reports, some revisions ahead of the last commit.
func (im *importer) progress(inProgress bool, ahead uint64) {
	im.fillMu.Lock()
	defer im.fillMu.Unlock()
	im.fill = state.Fill{InProgress: inProgress, Revision: im.at.Data + ahead}
}

func (im *importer) route(name string, home [16]byte, typ record.EventType) record.Event {
	op, _, err := registry.PutRouteOp(im.runner.View(), &pb.Route{Name: name, Hosts: []string{name}, Prefix: "/", Service: "web"}, 0, registry.Write{})
	if err != nil {
		im.t.Fatal(err)
	}
	put := op.Txn.Then[0]
	return record.Event{Type: typ, Record: record.Record{Key: put.Key, Value: put.Value, Origin: record.Origin{Home: home}}}
}

func (im *importer) commit(actor string, events ...record.Event) {
	im.mu.Lock()
	im.at.Data++
	im.commits = append(im.commits, record.Commit{
		Position: record.Position{Shard: record.ShardData, Revision: im.at.Data}, Writer: record.Writer{Actor: actor}, Events: events,
	})
	close(im.wake)
	im.wake = make(chan struct{})
	im.mu.Unlock()
	synctest.Wait()
}

func (im *importer) shows(when string, want ...string) {
	im.t.Helper()
	var got []string
	for _, name := range []string{"a", "b", "c", "own"} {
		if _, ok := im.runner.View().Route("default", "default", name); ok {
			got = append(got, name)
		}
	}
	if !slices.Equal(got, want) {
		im.t.Errorf("%s: the view has the routes %v, want %v", when, got, want)
	}
}

func TestStaging_ReleasesAFillAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		im := newImporter(t)
		im.commit("alice", im.route("a", otherRegion, record.EventPut))
		im.shows("after an ordinary write", "a")

		im.progress(true, 1)
		im.commit("", im.route("a", otherRegion, record.EventDelete), im.route("b", otherRegion, record.EventPut))
		im.commit("bob", im.route("own", [16]byte{}, record.EventPut))
		im.shows("during the fill", "a", "own")

		im.progress(false, 2) // the store is ahead of the view
		im.commit("bob")
		im.shows("before the last step", "a", "own")
		im.commit("", im.route("c", otherRegion, record.EventPut))
		im.shows("after the last step", "b", "c", "own")
	})
}

func TestStaging_LastStepWithoutCommit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		im := newImporter(t)
		im.commit("alice", im.route("a", otherRegion, record.EventPut))
		im.progress(true, 1)
		im.commit("", im.route("a", otherRegion, record.EventDelete), im.route("b", otherRegion, record.EventPut))
		im.commit("bob", im.route("a", [16]byte{}, record.EventPut)) // adopted: the staged deletion is outdated
		im.progress(false, 0)
		time.Sleep(stagingPoll) // virtual time
		synctest.Wait()
		im.shows("after the fill", "a", "b")
	})
}

func TestStaging_LoadDuringASnapshot(t *testing.T) {
	fill := state.Fill{InProgress: true, Snapshots: []record.FeedPosition{{Incarnation: 1, Sequence: 10}}, Revision: 5}
	s := newStaging(func([16]byte) (state.Fill, error) { return fill, nil })
	stages := s.loader()
	for _, c := range []struct {
		kind     record.Kind
		sequence uint64
		want     bool
	}{{record.KindRoute, 10, false}, {record.KindRoute, 11, true}, {record.KindAccess, 11, false}} {
		r := record.Record{Key: record.Key{Kind: c.kind}, Origin: record.Origin{Home: otherRegion, Incarnation: 1, FeedSequence: c.sequence}}
		if got, err := stages(r); err != nil || got != c.want {
			t.Errorf("%s at %d: staged %v, error %v", c.kind.Name(), c.sequence, got, err)
		}
	}
	if events, _ := s.release(5); len(events) != 0 {
		t.Errorf("%d records are released during the snapshot", len(events))
	}
	fill = state.Fill{Revision: 5}
	if events, _ := s.release(5); len(events) != 1 {
		t.Errorf("%d records are released after the snapshot", len(events))
	}
}
