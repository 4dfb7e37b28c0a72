package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/internal/base/fault"
)

type rootList struct {
	ActiveRootID string
	TrustDomain  string
	Roots        []root
}

type root struct {
	ID, Name, SigningKeyID string
	NotBefore, NotAfter    time.Time
	RootCert               string
	Active                 bool
}

// roots returns the roots of the workload CA.
func (c *cluster) roots(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if c.CA == nil {
		return endpoint.Response{}, errNoCA("this server has none")
	}
	return r.Block(ctx, func() (endpoint.Response, <-chan struct{}, error) {
		changed := c.CA.TrustChanged()
		roots, sequence, err := c.CA.Roots(ctx)
		if f, ok := fault.As(err); ok && !f.Kind.Retryable() && f.Kind != fault.Internal {
			err = errNoCA(f.Text())
		}
		var list rootList
		for _, one := range roots {
			fingerprint := sha256.Sum256(one.Raw)
			list.Roots = append(list.Roots, root{
				ID: withColons(fingerprint[:]), Name: one.Subject.CommonName, SigningKeyID: withColons(one.SubjectKeyId),
				NotBefore: one.NotBefore, NotAfter: one.NotAfter, Active: one.Active,
				RootCert: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: one.Raw})),
			})
			if one.Active {
				list.ActiveRootID, list.TrustDomain = withColons(fingerprint[:]), one.TrustDomain
			}
		}
		return endpoint.Response{Value: list, Index: sequence + 1}, changed, err
	})
}

func errNoCA(reason string) error {
	return endpoint.Errorf(http.StatusInternalServerError, "Connect must be enabled in order to use this endpoint. It requires the workload CA: %s", reason)
}

func withColons(b []byte) string { return strings.ReplaceAll(fmt.Sprintf("% x", b), " ", ":") }
