//go:build integration

package server

import (
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestGetService_Pages(t *testing.T) {
	h := newHarness(t)
	for i := range 5 {
		h.register(t, "web", fmt.Sprint(i), "10.0.0.1", uint32(80+i))
	}
	var pages []string
	for req := (&pb.GetServiceRequest{Name: "web", PageSize: 2}); len(pages) == 0 || req.GetPageToken() != ""; {
		r, err := h.registry.GetService(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		ids := ""
		for _, in := range r.GetInstances() {
			ids += in.GetId()
		}
		pages, req.PageToken = append(pages, ids), r.GetNextPageToken()
	}
	if got := strings.Join(pages, " "); got != "01 23 4" {
		t.Errorf("pages %s", got)
	}
}

func TestHTTP_ConditionThatIsNotChecked(t *testing.T) {
	h := newHarness(t)
	h.register(t, "web", "a", "10.0.0.1", 80)
	h.do(t, "DELETE", "/api/v1/services/web/instances/a", "", `If-Match: "999"`).wantError(t, 400, fault.Invalid, "If-Match")
	h.do(t, "POST", "/api/v1/txn", `{"then":[{"put":{"name":"a"}}]}`, "If-None-Match: *").wantError(t, 400, fault.Invalid, "If-None-Match")
}

func TestWatch_SaysWhereItBegins(t *testing.T) {
	h := newHarness(t)
	want := fmt.Sprint(h.put(t, "a", "1").GetHeader().GetRevision())
	header, err := h.startWatch(t, &pb.WatchRequest{}).Header()
	if got := header.Get(headerRevision); err != nil || len(got) != 1 || got[0] != want {
		t.Errorf("over gRPC: %v, %v, want %s", got, err, want)
	}
	resp, err := h.client.Get(h.url + "/api/v1/watch")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got := resp.Header.Get(headerRevision); got != want {
		t.Errorf("over HTTP: %q, want %s", got, want)
	}
}
