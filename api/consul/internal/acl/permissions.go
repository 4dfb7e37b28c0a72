package acl

import (
	"context"
	"strings"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/internal/logins"
	"supercluster/registry/access"
)

// maxQuestions limits the questions of one request.
const maxQuestions = 4096

// inquiry asks what a stored token may do, or one with some links. An import compares the answers with Consul's.
type inquiry struct {
	AccessorID string
	links
	Questions []consulacl.Question
}

// permissions responds with a boolean for each question. It changes nothing.
func (a *api) permissions(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	if err := r.Caller.Decide(permission(r, access.VerbGet)); err != nil {
		return res, err
	}
	var in inquiry
	if err := r.Decode(&in); err != nil {
		return res, err
	}
	realm, err := a.Logins.Latest(ctx, logins.Consul, r.Namespace)
	if err != nil {
		return res, err
	}
	rights, err := a.rightsOf(realm, &in)
	if err != nil {
		return res, err
	}
	answers := make([]bool, len(in.Questions))
	for i, q := range in.Questions {
		var known bool
		if answers[i], known = q.Allowed(&access.Principal{Rights: rights}, realm.Name.Tenant, realm.Name.Namespace); !known {
			return res, invalid("Questions[%d] has an unknown Resource or Access", i)
		}
	}
	return endpoint.Response{Value: answers}, nil
}

// rightsOf returns the permissions that the requests of such a token have. A token that does not exist has none.
func (a *api) rightsOf(realm *logins.Realm, in *inquiry) (*access.Rights, error) {
	switch {
	case len(in.Questions) > maxQuestions:
		return nil, invalid("A request can have at most %d questions", maxQuestions)
	case in.AccessorID != "" && in.size() > 0:
		return nil, invalid("AccessorID cannot be combined with policies, roles or identities")
	case in.AccessorID == "":
		if err := in.resolve(realm); err != nil {
			return nil, err
		}
		return a.Logins.Evaluate(realm, in.grant()).Rights, nil
	}
	t, ok := realm.Token(strings.ToLower(in.AccessorID))
	if !ok {
		return access.NewRights(nil), nil
	}
	return a.Logins.Evaluate(realm, t.GetGrant()).Rights, nil
}
