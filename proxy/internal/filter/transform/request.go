package transform

import (
	"errors"
	"net/http"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/registry/policy"
)

const textCompressed = "the body is compressed, and cannot be changed\n"

// Request builds the filter that changes the JSON body of a request, and then its headers. Last, it applies
// `forward_body: drop`.
func Request(p *pb.BuiltinPolicies, _ *filter.Scope) (filter.Filter, error) {
	t := p.GetTransform()
	headers, headersErr := compileHeaders(t.GetRequest().GetHeaders())
	body, bodyErr := compileJSON(t.GetRequest().GetBody())
	needsPlainResponse := changesJSON(t.GetResponse().GetBody())
	drops := t.GetForwardBody() == pb.BodyForwarding_BODY_FORWARDING_DROP
	if err := errors.Join(headersErr, bodyErr); err != nil || headers == nil && body == nil && !needsPlainResponse && !drops {
		return nil, err
	}
	keepsOriginal := headers != nil && len(policy.OriginalHeaders(&pb.Transform{Response: t.GetResponse(), ErrorPages: p.GetContent().GetErrorPages()})) > 0
	return func(r *message.Request, next filter.Next) *message.Response {
		if needsPlainResponse {
			removeHeaders(&r.Header, "accept-encoding", "range", "if-range")
		}
		if body != nil && isJSON(r.Header) {
			if err := changeRequest(r, body); err != nil {
				return r.Aborted(err)
			}
		}
		if keepsOriginal {
			r.OriginalHeader = slices.Clone(r.Header)
		}
		headers.apply(&r.Header, r, nil)
		if drops && r.Upgrade == "" {
			if err := dropBody(r); err != nil {
				return r.Aborted(err)
			}
		}
		return next(r)
	}, nil
}

// dropBody reads the body first, so that the connection can be reused. A gRPC stream might never end.
func dropBody(r *message.Request) (err error) {
	if !isGRPC(mediaType(r.Header)) {
		err = eachPiece(r, func([]byte) error { return nil })
	}
	setBody(r, nil)
	return err
}

func changeRequest(r *message.Request, plan *jsonPlan) error {
	if r.Length > maxJSON {
		return errPayloadTooLarge
	}
	text, _, err := r.Peek(maxJSON)
	switch {
	case err != nil || len(text) == 0:
		return err
	case len(text) > maxJSON:
		return errPayloadTooLarge
	case isCompressed(r.Header):
		return &message.Rejection{Status: http.StatusUnsupportedMediaType, Text: textCompressed}
	}
	switch text, err = plan.apply(text); {
	case errors.Is(err, errTooLarge):
		return errPayloadTooLarge
	case err != nil:
		return &message.Rejection{Status: http.StatusBadRequest, Text: err.Error() + "\n"}
	}
	removeDigests(&r.Header)
	setBody(r, text)
	return nil
}
