package access

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"supercluster/auth/oidc"
	"supercluster/proxy/internal/forward"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
)

// services sends the proxy's own requests to key services and authorization services.
type services struct {
	clusters *upstream.Set
	origins  *http.Transport
}

// answer is the response of a service.
type answer struct {
	status          int
	header, trailer message.Header
	body            []byte
	// whole is false if the body exceeded its limit or broke off.
	whole bool
}

// call sends a request, and reads at most limit bytes of the response.
func (s services) call(ctx context.Context, cluster string, r *message.Request, timeout time.Duration, limit int) (answer, error) {
	a, err := forward.Fetch(ctx, s.clusters.Get(cluster), r, timeout, limit)
	return answer{status: a.Status, header: a.Header, trailer: a.Trailer, body: a.Body, whole: a.Whole}, err
}

// fetchKeys implements auth.Config.FetchService.
func (s services) fetchKeys(ctx context.Context, from oidc.Service, limit int) ([]byte, error) {
	a, err := s.call(ctx, from.Cluster, &message.Request{Method: http.MethodGet, Authority: from.Host, Target: from.Path, Length: message.UnknownLength}, 0, limit)
	if err == nil && a.status != http.StatusOK {
		return nil, fmt.Errorf("the service responded with status %d", a.status)
	}
	return a.body, err
}
