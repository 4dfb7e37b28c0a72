package data

import (
	"cmp"
	"errors"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
)

// maxProxyWeight is the highest weight that HAProxy accepts.
const maxProxyWeight = 256

// Endpoint is one result of a service lookup, as templates see it.
type Endpoint struct {
	Instance string  `json:"instance"`
	Address  string  `json:"address"`
	Port     int     `json:"port"`
	Weight   int     `json:"weight"`
	Share    Decimal `json:"share"`
	Priority int     `json:"priority"`
	Health   string  `json:"health"`
	Region   string  `json:"region"`
	Zone     string  `json:"zone"`
	// labels is nil unless the endpoint was read as Instances.
	labels *labels

	// The remaining fields are set by Arrange.

	// Name is unique in the result, and safe to use as an identifier in a proxy configuration.
	Name string `json:"name"`
	// HostPort is the address and the port, with brackets around an IPv6 address.
	HostPort string `json:"host_port"`
	// ProxyWeight is Share on a scale from 1 to 256.
	ProxyWeight int `json:"proxy_weight"`
	// Backup is true if other endpoints have a lower Priority.
	Backup bool `json:"backup"`
}

type labels struct {
	tags     []string
	metadata map[string]string
}

// ErrNoLabels is the error of Tags and Metadata for an endpoint that was not read as Instances.
var ErrNoLabels = errors.New("the tags and the metadata have not been loaded")

// Tags returns the tags of the instance.
func (e Endpoint) Tags() ([]string, error) {
	if e.labels == nil {
		return nil, ErrNoLabels
	}
	return append([]string{}, e.labels.tags...), nil
}

// Metadata returns the metadata of the instance as an object.
func (e Endpoint) Metadata() (map[string]any, error) {
	if e.labels == nil {
		return nil, ErrNoLabels
	}
	object := make(map[string]any, len(e.labels.metadata))
	for key, value := range e.labels.metadata {
		object[key] = value
	}
	return object, nil
}

var unsafeInName = regexp.MustCompile(`[^A-Za-z0-9._-]`)

// Arrange sorts endpoints in place, so that equal sets render equal files, and fills in the derived
// fields.
func Arrange(endpoints []Endpoint) []Endpoint {
	slices.SortFunc(endpoints, func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Instance, b.Instance),
			cmp.Compare(a.Address, b.Address), cmp.Compare(a.Port, b.Port))
	})
	largest, taken := map[int]Decimal{}, map[string]bool{}
	for _, e := range endpoints {
		largest[e.Priority] = max(largest[e.Priority], e.Share)
	}
	for i := range endpoints {
		e := &endpoints[i]
		base := unsafeInName.ReplaceAllString(e.Region+"."+e.Instance, "_")
		e.Name = base
		for n := 2; taken[e.Name]; n++ {
			e.Name = base + "-" + strconv.Itoa(n)
		}
		taken[e.Name] = true
		e.HostPort = net.JoinHostPort(e.Address, strconv.Itoa(e.Port))
		e.Backup = e.Priority > endpoints[0].Priority
		e.ProxyWeight = 1
		if e.Share > 0 {
			e.ProxyWeight = max(1, int(math.Round(float64(maxProxyWeight*e.Share/largest[e.Priority]))))
		}
	}
	return endpoints
}
