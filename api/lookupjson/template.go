package lookupjson

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/messagejson"
	"supercluster/internal/base/fault"
	"supercluster/registry/plan"
)

// template is an encoded response without the values that change between requests.
type template struct {
	// head is the start of the header, up to its revision.
	head []byte
	// body is all fields after the header, without the ages of the sources.
	body    []byte
	gaps    []gap
	regions []region
}

// gap is the place in the body where the age of a region belongs.
type gap struct{ offset, region int32 }

// region is a region that has endpoints in the response, with their newest position.
type region struct {
	scope                 uint32
	name                  string
	revision, incarnation uint64
}

// ageField precedes the age of a source. It cannot occur inside a JSON string, where quotes are escaped.
const ageField = `,"age":`

// newTemplate encodes the response that was made from a plan. It changes resp.
func newTemplate(p *plan.Plan, resp *pb.LookupResponse) (*template, error) {
	t := &template{}
	sources := sourcesOf(resp)
	for i, scope := range scopesOf(p) {
		t.gaps = append(t.gaps, gap{region: t.add(scope, sources[i])})
		sources[i].Age = &durationpb.Duration{}
	}
	header := &pb.ReadHeader{Region: resp.GetHeader().GetRegion(), Node: resp.GetHeader().GetNode()}
	resp.Header = header
	encoded, err := messagejson.Append(nil, resp)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode the response")
	}
	head, rest, _ := bytes.Cut(encoded, []byte(`,"revision":"0","incarnation":"0"}`))
	t.head = append(slices.Clone(head), `,"revision":"`...)
	const zeroAge = ageField + `"0s"`
	t.body = make([]byte, 0, len(rest)-len(t.gaps)*len(zeroAge))
	for i := range t.gaps {
		before, after, _ := bytes.Cut(rest, []byte(zeroAge))
		t.body, rest = append(t.body, before...), after
		t.gaps[i].offset = int32(len(t.body))
	}
	t.body = append(t.body, rest...)
	return t, nil
}

// sourcesOf returns the sources of a response in the order in which they are encoded.
func sourcesOf(resp *pb.LookupResponse) (sources []*pb.Source) {
	for _, e := range resp.GetEndpoints() {
		sources = append(sources, e.GetSource())
	}
	for _, x := range resp.GetExcluded() {
		sources = append(sources, x.GetEndpoint().GetSource())
	}
	return sources
}

// scopesOf returns the regions of the endpoints of a plan, in the order of sourcesOf.
func scopesOf(p *plan.Plan) (scopes []uint32) {
	for _, tier := range p.Tiers {
		for _, locality := range tier.Localities {
			for i := range locality.Endpoints {
				scopes = append(scopes, locality.Endpoints[i].Scope)
			}
		}
	}
	for i := range p.Draining {
		scopes = append(scopes, p.Draining[i].Scope)
	}
	for i := range p.Excluded {
		scopes = append(scopes, p.Excluded[i].Endpoint.Scope)
	}
	return scopes
}

// add records the source of an endpoint, and returns the index of its region.
func (t *template) add(scope uint32, s *pb.Source) int32 {
	i := slices.IndexFunc(t.regions, func(r region) bool { return r.scope == scope })
	if i < 0 {
		i, t.regions = len(t.regions), append(t.regions, region{scope: scope, name: s.GetRegion()})
	}
	if r := &t.regions[i]; core.Later(s.GetIncarnation(), s.GetRevision(), r.incarnation, r.revision) {
		r.incarnation, r.revision = s.GetIncarnation(), s.GetRevision()
	}
	return int32(i)
}

func (t *template) size() int { return cap(t.head) + cap(t.body) + 8*cap(t.gaps) }

// Response is the answer to a lookup.
type Response struct {
	Header *pb.ReadHeader
	// Sources has the newest position and the age of each region that has endpoints in the response.
	Sources  []*pb.Source
	template *template
}

func (t *template) response(v *core.Reading, header *pb.ReadHeader) *Response {
	r := &Response{Header: header, Sources: make([]*pb.Source, len(t.regions)), template: t}
	for i, from := range t.regions {
		r.Sources[i] = v.Source(from.scope, from.name, from.revision, from.incarnation)
	}
	return r
}

// AppendJSON appends the JSON form of the LookupResponse.
func (r *Response) AppendJSON(b []byte) []byte {
	t := r.template
	b = strconv.AppendUint(append(b, t.head...), r.Header.GetRevision(), 10)
	b = appendAge(append(b, '"'), r.Header.GetAge())
	b = strconv.AppendUint(append(b, `,"incarnation":"`...), r.Header.GetIncarnation(), 10)
	b = append(b, `"}`...)
	from := int32(0)
	for _, g := range t.gaps {
		b = appendAge(append(b, t.body[from:g.offset]...), r.Sources[g.region].GetAge())
		from = g.offset
	}
	return append(b, t.body[from:]...)
}

// appendAge appends the field of a known age. Like protojson, it writes 0, 3, 6 or 9 decimal places.
func appendAge(b []byte, age *durationpb.Duration) []byte {
	if age == nil {
		return b
	}
	b = append(b, ageField+`"`...)
	d := age.AsDuration()
	if d < 0 {
		b, d = append(b, '-'), -d
	}
	b = strconv.AppendInt(b, int64(d/time.Second), 10)
	if fraction := d % time.Second; fraction != 0 {
		point := len(b)
		b = strconv.AppendInt(b, int64(time.Second+fraction), 10) // the leading 1 keeps the zeros
		b[point] = '.'
		for bytes.HasSuffix(b, []byte("000")) {
			b = b[:len(b)-3]
		}
	}
	return append(b, `s"`...)
}
