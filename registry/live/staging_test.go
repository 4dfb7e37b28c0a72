package live

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

var otherRegion = [16]byte{2}

// importer is a region in which commits look as if they were imported.
type importer struct {
	*region
	t      *testing.T
	runner *Runner
	fillMu sync.Mutex
	fill   state.Fill
	// finished is a region whose fill is complete regardless of fill.
	finished   [16]byte
	unfinished []record.Key
}

func newImporter(t *testing.T) *importer {
	im := &importer{region: newRegion(t), t: t}
	im.runner = start(t, im.region, Config{Imports: im})
	return im
}

func (im *importer) FillOf(home [16]byte) (state.Fill, error) {
	im.fillMu.Lock()
	defer im.fillMu.Unlock()
	return state.Fill{InProgress: im.fill.InProgress && home != im.finished, Revision: im.fill.Revision}, nil
}

func (im *importer) UnfinishedRoutes() ([]record.Key, error) { return im.unfinished, nil }

// progress sets what the store reports, some revisions ahead of the last commit.
func (im *importer) progress(inProgress bool, ahead uint64) {
	im.fillMu.Lock()
	defer im.fillMu.Unlock()
	im.fill = state.Fill{InProgress: inProgress, Revision: im.Freshness().Positions.Data + ahead}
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
	im.InjectAs(record.Writer{Actor: actor}, events...)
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

func TestStaging_StalledFillReleasesRestrictions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		im := newImporter(t)
		im.commit("alice", im.route("a", otherRegion, record.EventPut))
		im.progress(true, 1)
		im.commit("", im.route("a", otherRegion, record.EventDelete), im.route("b", otherRegion, record.EventPut))
		time.Sleep(stagingLimit + stagingPoll) // virtual time
		synctest.Wait()
		im.shows("after the limit")
		im.progress(false, 1)
		im.commit("")
		im.shows("after the fill", "b")
	})
}

func TestStaging_RouteMovesToAnotherHome(t *testing.T) {
	newHome := [16]byte{3}
	for first, meanwhile := range map[[16]byte][]string{otherRegion: nil, newHome: {"a"}} {
		bubble.Test(t, func(t *testing.T) {
			im := newImporter(t)
			im.commit("alice", im.route("a", otherRegion, record.EventPut))
			im.progress(true, 3)
			im.commit("", im.route("a", otherRegion, record.EventDelete))
			im.commit("", im.route("a", newHome, record.EventPut))
			im.fillMu.Lock()
			im.finished = first
			im.fillMu.Unlock()
			im.commit("")
			im.shows("after one fill", meanwhile...)
			im.progress(false, 1)
			im.commit("")
			im.shows("after both fills", "a")
		})
	}
}

// loadedRecords is a source that only loads.
type loadedRecords struct {
	Source
	records []record.Record
}

func (l loadedRecords) Load(_ context.Context, fn func(record.Record) error, _ ...record.Kind) (record.Positions, error) {
	for _, r := range l.records {
		if err := fn(r); err != nil {
			return record.Positions{}, err
		}
	}
	return record.Positions{Data: 5}, nil
}

func TestStaging_LoadDuringASnapshot(t *testing.T) {
	route := func(name string) record.Record {
		return record.Record{Key: record.Key{Kind: record.KindRoute, Name: name}, Origin: record.Origin{Home: otherRegion}}
	}
	im := &importer{fill: state.Fill{InProgress: true, Revision: 5}, unfinished: []record.Key{route("new").Key}}
	s := newStaging(im, slog.New(slog.DiscardHandler))
	var added []string
	source := loadedRecords{records: []record.Record{route("new"), route("old")}}
	if _, err := s.load(t.Context(), source, func(r record.Record) { added = append(added, r.Key.Name) }); err != nil || !slices.Equal(added, []string{"old"}) {
		t.Errorf("the view gets %v (%v)", added, err)
	}
	if events, _ := s.release(5); len(events) != 0 {
		t.Errorf("%d records are released during the snapshot", len(events))
	}
	im.fill.InProgress = false
	if events, _ := s.release(5); len(events) != 1 {
		t.Errorf("%d records are released after the snapshot", len(events))
	}
}
