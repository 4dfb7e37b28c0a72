package server

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/registry"
)

// Response headers that mirror the `header` and `source` fields of the body.
const (
	headerRegion      = "X-Supercluster-Region"
	headerNode        = "X-Supercluster-Node"
	headerRevision    = native.HeaderRevision
	headerIncarnation = native.HeaderIncarnation
	headerHistory     = native.HeaderHistory // watches only
	headerAge         = "X-Supercluster-Age"

	headerSources           = "X-Supercluster-Sources"
	headerSourceRegion      = "X-Supercluster-Source-Region"
	headerSourceRevision    = "X-Supercluster-Source-Revision"
	headerSourceIncarnation = "X-Supercluster-Source-Incarnation"
	headerSourceAge         = "X-Supercluster-Source-Age"
)

// ageUnknown is the age of a copy of which nobody knows it.
const ageUnknown = "unknown"

// setReadHeaders sets the headers of an answer to a read.
func setReadHeaders(_ context.Context, w http.ResponseWriter, msg proto.Message) error {
	if past, ok := msg.(*pb.LookupAtResponse); ok { // it has sources, but no position
		var shown sourcesShown
		eachPlanned(&pb.LookupResponse{Endpoints: past.GetEndpoints(), Excluded: past.GetExcluded()}, shown.add)
		eachExplained(past.GetExplanation(), shown.add)
		shown.set(w.Header())
	}
	answer, ok := msg.(interface{ GetHeader() *pb.ReadHeader })
	if !ok || answer.GetHeader() == nil {
		return nil
	}
	shown := setPosition(w.Header(), answer.GetHeader())
	eachSource(msg, shown.add)
	shown.set(w.Header())
	return nil
}

// setPosition sets the headers that mirror the header of a read, and returns the collector of its sources.
// The names of the headers are canonical, so they are assigned directly.
func setPosition(h http.Header, read *pb.ReadHeader) sourcesShown {
	h[headerRegion] = []string{read.GetRegion()}
	h[headerNode] = []string{read.GetNode()}
	setNumber(h, headerRevision, read.GetRevision())
	setNumber(h, headerIncarnation, read.GetIncarnation())
	h[headerAge] = []string{ageText(read.GetAge().AsDuration())}
	return sourcesShown{own: read.GetRegion(), age: read.GetAge()}
}

func setNumber(h http.Header, name string, n uint64) {
	if n != 0 {
		h[name] = []string{strconv.FormatUint(n, 10)}
	}
}

// ageText is an age as the body shows one: seconds.
func ageText(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + "s" }

// sourcesShown gathers what an answer says of the regions whose records it shows, one source for each: the newest position
// and the greatest age. They are few.
type sourcesShown struct {
	own string // the region that answers
	age *durationpb.Duration
	all []*shownSource
}

type shownSource struct {
	region                string
	incarnation, revision uint64
	age                   time.Duration
	unknown               bool
}

func (s *sourcesShown) add(from *pb.Source) {
	if from.GetRegion() == "" {
		return
	}
	at := s.of(from.GetRegion())
	if core.Later(from.GetIncarnation(), from.GetRevision(), at.incarnation, at.revision) {
		at.incarnation, at.revision = from.GetIncarnation(), from.GetRevision()
	}
	age := from.GetAge()
	if age == nil && at.region == s.own {
		age = s.age // the read header has the age of this region
	}
	at.age = max(at.age, age.AsDuration())
	at.unknown = at.unknown || age == nil
}

func (s *sourcesShown) of(region string) *shownSource {
	for _, one := range s.all {
		if one.region == region {
			return one
		}
	}
	one := &shownSource{region: region}
	s.all = append(s.all, one)
	return one
}

// set writes how many regions there are, and the one whose copy is the oldest: one of unknown age first, that which answers
// last. So what the headers say of a source holds together.
func (s *sourcesShown) set(h http.Header) {
	if len(s.all) == 0 {
		return
	}
	oldest := s.all[0]
	for _, one := range s.all[1:] {
		if one.older(oldest, s.own) {
			oldest = one
		}
	}
	h.Set(headerSources, strconv.Itoa(len(s.all)))
	h.Set(headerSourceRegion, oldest.region)
	setNumber(h, headerSourceRevision, oldest.revision)
	setNumber(h, headerSourceIncarnation, oldest.incarnation)
	if oldest.unknown {
		h.Set(headerSourceAge, ageUnknown)
		return
	}
	h.Set(headerSourceAge, ageText(oldest.age))
}

func (s *shownSource) older(o *shownSource, own string) bool {
	switch {
	case s.unknown != o.unknown:
		return s.unknown
	case (s.region == own) != (o.region == own):
		return o.region == own
	default:
		return s.age > o.age
	}
}

// eachSource calls fn with every source in the answer of a read.
func eachSource(msg proto.Message, fn func(*pb.Source)) {
	switch m := msg.(type) {
	case *pb.GetConfigResponse:
		fn(m.GetConfig().GetSource())
	case *pb.ListConfigsResponse:
		for _, c := range m.GetConfigs() {
			fn(c.GetSource())
		}
	case *pb.ListConfigHistoryResponse:
		for _, v := range m.GetVersions() {
			fn(v.GetConfig().GetSource())
		}
	case *pb.GetRouteResponse:
		fn(m.GetRoute().GetSource())
	case *pb.ListRoutesResponse:
		for _, r := range m.GetRoutes() {
			fn(r.GetSource())
		}
	case *pb.ListInstancesResponse:
		for _, i := range m.GetInstances() {
			fn(i.GetSource())
		}
	case *pb.GetServiceResponse:
		eachOfService(m, fn)
	case *pb.ListServicesResponse:
		for _, source := range m.GetCopies() {
			fn(source)
		}
		for _, s := range m.GetServices() {
			for _, source := range s.GetSources() {
				fn(source)
			}
		}
	case *pb.LookupResponse:
		eachPlanned(m, fn)
	case *pb.ExplainResponse:
		eachExplained(m, fn)
	case *pb.ExplainRouteResponse:
		fn(m.GetRoute().GetRecord().GetSource())
		for _, x := range m.GetSettings() {
			fn(x.GetPolicy().GetSource())
		}
	case *pb.GetResourceResponse:
		ofResource(m.GetResource(), fn)
	case *pb.ListResourcesResponse:
		for _, r := range m.GetResources() {
			ofResource(r, fn)
		}
	case *pb.ListSupersededResponse:
		for _, r := range m.GetRecords() {
			ofResource(r.GetKept(), fn)
			ofResource(r.GetCurrent(), fn)
		}
	case *pb.ListRetainedResponse:
		for _, r := range m.GetRecords() {
			ofResource(r.GetResource(), fn)
		}
	case *pb.ListRolloutsResponse:
		for _, r := range m.GetRollouts() {
			ofResource(r.GetCandidate(), fn)
		}
	case *pb.SuggestIntentionsResponse:
		for _, i := range m.GetIntentions() {
			fn(i.GetOrigin())
		}
	case *pb.ListResourceHistoryResponse:
		for _, v := range m.GetVersions() {
			ofResource(v.GetResource(), fn)
		}
	}
}

func ofResource(r *pb.Resource, fn func(*pb.Source)) {
	if is := registry.ResourceRecord(r); is != nil {
		fn(is.GetSource())
	}
}

func eachOfService(m *pb.GetServiceResponse, fn func(*pb.Source)) {
	fn(m.GetService().GetSource())
	for _, i := range m.GetInstances() {
		fn(i.GetSource())
	}
	for _, s := range m.GetSummaries() {
		fn(s.GetSource())
	}
}

func eachPlanned(m *pb.LookupResponse, fn func(*pb.Source)) {
	for _, e := range m.GetEndpoints() {
		fn(e.GetSource())
	}
	for _, x := range m.GetExcluded() {
		fn(x.GetEndpoint().GetSource())
	}
}

func eachExplained(m *pb.ExplainResponse, fn func(*pb.Source)) {
	fn(m.GetDefinition().GetSource())
	for _, e := range m.GetEndpoints() {
		fn(e.GetEndpoint().GetSource())
		for _, r := range e.GetRecords() {
			fn(r.GetSource())
		}
	}
	for _, r := range m.GetRoutes() {
		fn(r.GetRecord().GetSource())
	}
}
