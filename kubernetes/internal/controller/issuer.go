package controller

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// syncIssuer gives the region the cluster's current keys. The audience contains the cluster's UID, so it
// also shows whether the issuer, and with it every record with this owner, belongs to another cluster.
func (r *reconciler) syncIssuer(ctx context.Context) error {
	url, keys, err := r.clusterKeys(ctx)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot read the cluster's service account keys")
	}
	response, err := r.region.logins.GetIssuer(ctx, &pb.GetIssuerRequest{Name: r.cluster})
	issuer, missing := response.GetIssuer(), fault.Is(err, fault.NotFound)
	switch {
	case missing:
		issuer = &pb.Issuer{Name: r.cluster, Type: pb.IssuerType_ISSUER_TYPE_KUBERNETES, Audiences: []string{r.Audience}}
	case err != nil:
		return err
	case !slices.Contains(issuer.GetAudiences(), r.Audience):
		r.overview.Store(nil)
		return fault.New(fault.Conflict, "the issuer %s was not created for this cluster, because it lacks the audience %s", r.cluster, r.Audience).
			WithHint("change controller.clusterName, or run `supercluster issuer delete %s` if this cluster replaces the other", r.cluster)
	case issuer.GetUrl() == url && strings.TrimSpace(issuer.GetKeys()) == keys:
		return nil
	}
	issuer.Url, issuer.Keys = url, keys
	_, err = r.region.logins.PutIssuer(ctx, &pb.PutIssuerRequest{Issuer: issuer, Create: missing})
	return err
}

func (r *reconciler) clusterKeys(ctx context.Context) (url, keys string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	document, documentErr := r.fetch(ctx, "/.well-known/openid-configuration")
	set, setErr := r.fetch(ctx, "/openid/v1/jwks")
	if err := errors.Join(documentErr, setErr); err != nil {
		return "", "", err
	}
	var discovery struct{ Issuer string }
	err = json.Unmarshal(document, &discovery)
	return discovery.Issuer, strings.TrimSpace(string(set)), err
}
