package consul

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

// slowRegion takes a second for each write. It rejects the intentions of the source "rejected".
type slowRegion struct{ grpc.ClientConnInterface }

func (slowRegion) Invoke(_ context.Context, _ string, request, _ any, _ ...grpc.CallOption) error {
	put, ok := request.(*pb.PutResourceRequest)
	if !ok {
		return nil
	}
	<-time.After(time.Second)
	if put.GetResource().GetIntention().GetSource() == "rejected" {
		return fault.New(fault.Invalid, "rejected")
	}
	return nil
}

// intentionSource responds to every request with its intentions.
type intentionSource []wire.Intention

func (s intentionSource) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(s)
	return w.Result(), err
}

// emptyResults accepts every transaction.
type emptyResults struct{}

func (emptyResults) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	_, err := w.WriteString("{}")
	return w.Result(), err
}

func TestCopyIntentions_CopiesDestinationsTogetherAndDeniesFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		source := intentionSource{
			{SourceName: wildcard, DestinationName: "db-0", Action: "allow"},
			{SourceName: wildcard, DestinationName: "db-1", Action: "allow"},
			{SourceName: "rejected", DestinationName: "db-0", Action: "deny"},
			{SourceName: wildcard, DestinationName: wildcard, Action: "deny"},
		}
		for i := range 40 {
			source = append(source, wire.Intention{SourceName: "web-" + strconv.Itoa(i/20), DestinationName: "db-" + strconv.Itoa(i%20), Action: "allow"})
		}
		m, start := importerWith(Options{}, subject{}, ""), time.Now()
		m.source = &API{URLs: []string{"http://consul.test"}, Transport: source, Timeout: time.Minute, Authorize: func(*http.Request) error { return nil }}
		m.target = &API{URLs: m.source.URLs, Transport: emptyResults{}, Timeout: time.Minute, Authorize: m.source.Authorize}
		m.native = &Target{
			Conn: slowRegion{}, Namespace: registry.NamespaceOf("", ""), Timeout: time.Minute,
			PrepareWrite: func(context.Context, *pb.WriteOptions) error { return nil },
		}
		err := m.copyIntentions(t.Context())
		if r := m.report; err != nil || r.Total(Created) != 42 || r.Total(Skipped) != 1 || r.MissingDenies != 1 {
			t.Errorf("got %+v, %v", r, err)
		}
		const announced = `["writing:intention","*","db-1",`
		if len(m.ledger.pages) != 1 || !strings.Contains(string(m.ledger.pages[0].Value), announced) {
			t.Error("the ledger was not saved before the writes")
		}
		if took := time.Since(start); took != 4*time.Second {
			t.Errorf("took %s, want a round for the denies, one for each of two sources, and one for the wildcard", took)
		}
	})
}
