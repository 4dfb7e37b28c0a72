package access

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
	"supercluster/registry/policy"
)

// If a check has the content type of gRPC, proxies on its way report errors with status 200 and a gRPC status. Those
// that are not listed count as a rejection.
var grpcStatuses = map[string]int{"4": http.StatusGatewayTimeout, "14": http.StatusServiceUnavailable, "16": http.StatusUnauthorized}

// askHTTP returns the decision of an HTTP service, or why there is none.
func (x *external) askHTTP(r *message.Request) (decision, error) {
	check := x.subrequest(r)
	if check.Authority == "" || !httpguts.ValidHostHeader(check.Authority) { // the client may have chosen it, so on_error does not apply
		return x.unavailable(r, errCheckHost), nil
	}
	a, err := x.send(r.Context(), check)
	if x.GetDropCredentials() {
		removeFromRequest(r, x.GetTake())
	}
	if code, ok := a.header.Lookup("grpc-status"); ok && a.status == http.StatusOK && code != "0" {
		a = answer{status: cmp.Or(grpcStatuses[code], http.StatusForbidden)}
	}
	switch {
	case err != nil:
		return decision{}, err
	case a.status >= http.StatusInternalServerError:
		return decision{}, upstream.StatusError(a.status)
	case a.status == http.StatusOK || x.GetAccept_2Xx() && a.status < http.StatusMultipleChoices:
		if !a.whole && len(a.body) < maxRefusal { // it broke off
			return decision{}, errNoVerdict
		}
		return x.take(r, a.header), nil
	case a.status == http.StatusUnauthorized && x.GetLoginUrl() != "":
		h := slices.DeleteFunc(a.header, func(f message.Field) bool { return f.Name != "set-cookie" })
		h.Add("location", x.login.Expand(r))
		return reject(r, http.StatusFound, h, ""), nil
	}
	return reject(r, a.status, a.header, string(a.body)), nil
}

// subrequest returns the check for a request. It has no body.
func (x *external) subrequest(r *message.Request) *message.Request {
	check := &message.Request{Method: r.Method, Authority: r.Authority, Target: x.GetPath()}
	for _, f := range r.Header {
		if x.sends(f.Name) {
			check.Header = append(check.Header, f)
		}
	}
	check.Header.Set("x-forwarded-method", r.Method)
	check.Header.Set("x-forwarded-host", r.Authority)
	check.Header.Set("x-forwarded-uri", r.Target)
	for _, h := range x.headers {
		switch value := h.value.Expand(r); {
		case h.name == policy.ExternalHost:
			check.Authority = value
		case h.name == policy.ExternalMethod:
			check.Method = value
		case value == "" && policy.IsSubrequest(x.ExternalAuthorization):
			check.Header.Del(h.name)
		default:
			check.Header.Set(h.name, value)
		}
	}
	return check
}

func (x *external) sends(name string) bool {
	if slices.Contains(x.GetSend(), name) {
		return true
	}
	return x.GetSendAll() && !isSpelling(name, x.withheld) && !hasSpelledPrefix(name, "x-envoy-") &&
		(!hasSpelledPrefix(name, "x-forwarded-") || !strings.Contains(name, "_"))
}

// take copies the headers of an approval to the request, and its cookies to the response.
func (x *external) take(r *message.Request, from message.Header) (d decision) {
	for _, name := range x.GetTake() {
		for n, value := range from.Values(name) {
			if n == 0 {
				r.Header.Del(name)
			}
			r.Header.Add(name, value)
		}
	}
	for _, f := range from {
		if f.Name == "set-cookie" {
			d.response = append(d.response, edit{Field: f})
		}
	}
	return d
}
