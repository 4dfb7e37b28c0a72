package endpoint

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"supercluster/api/compress"
	"supercluster/internal/base/fault"
)

// Header values that many responses share. net/http does not change them.
var (
	valueJSON       = []string{"application/json"}
	valueGzip       = []string{"gzip"}
	valueVary       = []string{"Accept-Encoding"}
	valueZero       = []string{"0"}
	valueTrue       = []string{"true"}
	valueFalse      = []string{"false"}
	valueLeader     = []string{"leader"}
	valueStale      = []string{"stale"}
	valueConsistent = []string{"consistent"}
	valueBackend    = []string{"blocking-query"}
)

// respond writes the response of the endpoint. If it fails, it has written nothing.
func (x *exchange) respond() error {
	res, r := &x.response, &x.request
	body, err := x.encode()
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the response")
	}
	header := x.w.Header()
	header["Vary"] = valueVary
	if res.Index != 0 {
		x.describeRead(header)
	}
	switch {
	case res.ContentType != "":
		header.Set("Content-Type", res.ContentType)
	case len(body) > 0:
		header["Content-Type"] = valueJSON
	}
	for name, values := range res.Header {
		header[http.CanonicalHeaderKey(name)] = values
	}
	if len(body) >= minCompressed && header["Content-Encoding"] == nil && compress.Accepted(r.HTTP) {
		body, header["Content-Encoding"] = x.h.compressed.of(body), valueGzip
	}
	header["Content-Length"] = []string{strconv.Itoa(len(body))}
	x.w.WriteHeader(cmp.Or(res.Status, http.StatusOK))
	if len(body) > 0 {
		_, _ = x.w.Write(body) // fails only if the client has disconnected
	}
	return nil
}

func (x *exchange) encode() (body []byte, err error) {
	res := &x.response
	if body = res.Encoded; body == nil && res.Value != nil {
		if body, err = json.Marshal(res.Value); err != nil {
			return nil, err
		}
	}
	if len(body) == 0 || res.ContentType != "" || !x.request.Query.Has("pretty") {
		return body, nil
	}
	var indented bytes.Buffer
	err = json.Indent(&indented, bytes.TrimSpace(body), "", "    ")
	return append(indented.Bytes(), '\n'), err
}

// freshness describes the store that serves the request.
func (x *exchange) freshness() (knownLeader bool, age time.Duration) {
	if r := &x.request; x.endpoint.Freshness != nil && r.Caller != nil && r.Datacenter == "" {
		return x.endpoint.Freshness(r)
	}
	return x.h.cfg.Freshness()
}

// describeRead sets the headers that say how current a response is.
func (x *exchange) describeRead(header http.Header) {
	res, r := &x.response, &x.request
	knownLeader, replicaAge := x.freshness()
	age := res.Age
	if !knownLeader && !r.Consistent {
		age = max(age, replicaAge)
	}
	header["X-Consul-Index"] = []string{strconv.FormatUint(res.Index, 10)}
	header["X-Consul-Query-Backend"] = valueBackend
	header["X-Consul-Knownleader"], header["X-Consul-Lastcontact"] = valueTrue, valueZero
	if !knownLeader {
		header["X-Consul-Knownleader"] = valueFalse
	}
	if age >= time.Millisecond {
		header["X-Consul-Lastcontact"] = []string{strconv.FormatInt(age.Milliseconds(), 10)}
	}
	switch {
	case r.Consistent:
		header["X-Consul-Effective-Consistency"] = valueConsistent
	case r.Stale || r.Datacenter != "":
		header["X-Consul-Effective-Consistency"] = valueStale
	default:
		header["X-Consul-Effective-Consistency"] = valueLeader
	}
	if x.cache.hit {
		header.Set("X-Cache", "HIT")
		header.Set("Age", strconv.FormatInt(int64(age/time.Second), 10))
	} else if x.cache.wanted {
		header.Set("X-Cache", "MISS")
	}
}
