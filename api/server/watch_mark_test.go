//go:build integration

package server

import (
	"bufio"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

// Progress marks name the other regions over gRPC and over HTTP, with position and age.
func TestWatch_MarksNameOtherRegions(t *testing.T) {
	h := twoRegions(t)
	want := func(s *pb.SourcePosition) {
		t.Helper()
		c := s.GetChannels()
		if s.GetRegion() != "dc2" || s.GetRevision() != 640 || s.GetIncarnation() != 3 || s.GetAge().AsDuration() < 7*time.Second ||
			len(c) != 1 || c[0].GetClass() != "endpoints" || c[0].GetName() != "all" || c[0].GetSequence() != 12 || c[0].GetIncarnation() != 3 {
			t.Errorf("source %v", s)
		}
	}
	stream := h.startWatch(t, &pb.WatchRequest{Kind: pb.Kind_KIND_INSTANCE, Progress: durationpb.New(time.Second)})
	m := receive(t, stream, "progress")[0]
	if len(m.GetSources()) != 1 {
		t.Fatalf("the mark is %v", m)
	}
	want(m.GetSources()[0])

	resp, err := h.client.Get(h.url + "/api/v1/watch?kind=KIND_INSTANCE&progress=1s")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	if !lines.Scan() {
		t.Fatal(lines.Err())
	}
	got := &pb.WatchResponse{}
	if err := protojson.Unmarshal(lines.Bytes(), got); err != nil || !got.GetProgress() || len(got.GetSources()) != 1 {
		t.Fatalf("%s: %v", lines.Text(), err)
	}
	want(got.GetSources()[0])
}
