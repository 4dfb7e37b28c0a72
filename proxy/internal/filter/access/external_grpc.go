package access

import (
	"cmp"
	"encoding/binary"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/variables"
)

const (
	grpcPrefix       = 5 // a flag and the length
	maxCheckResponse = 1 << 20
)

// askGRPC returns the decision of an ext_authz service, or why there is none.
func (x *external) askGRPC(r *message.Request) (decision, error) {
	body, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, grpcPrefix), checkRequest(r))
	if err != nil {
		return internalError(r), nil
	}
	binary.BigEndian.PutUint32(body[1:], uint32(len(body)-grpcPrefix))
	call := &message.Request{
		Method: http.MethodPost, Authority: x.GetService(), Target: authv3.Authorization_Check_FullMethodName, Length: int64(len(body)), Body: message.Bytes(body),
	}
	timeout := x.GetTimeout().AsDuration()
	call.Header.Add("content-type", "application/grpc")
	call.Header.Add("te", "trailers")
	call.Header.Add("grpc-timeout", strconv.FormatInt(timeout.Milliseconds(), 10)+"m")
	a, err := x.services.call(r.Context(), x.cluster, call, timeout, maxCheckResponse)
	res := &authv3.CheckResponse{}
	switch {
	case len(a.body) == maxCheckResponse: // it may be a rejection
		return internalError(r), nil
	case err != nil:
		return decision{}, err
	case !a.unmarshal(res) || res.GetErrorResponse() != nil:
		return decision{}, errNoVerdict
	case res.GetStatus().GetCode() != 0:
		return denied(r, res.GetDeniedResponse()), nil
	}
	return approved(r, res.GetOkResponse()), nil
}

// unmarshal reports whether the answer is a successful gRPC response with exactly one message.
func (a answer) unmarshal(into proto.Message) bool {
	return a.status == http.StatusOK && a.trailer.Get("grpc-status") == "0" && len(a.body) >= grpcPrefix && a.body[0] == 0 &&
		int(binary.BigEndian.Uint32(a.body[1:])) == len(a.body)-grpcPrefix && proto.Unmarshal(a.body[grpcPrefix:], into) == nil
}

func internalError(r *message.Request) decision {
	return reject(r, http.StatusInternalServerError, nil, "")
}

func checkRequest(r *message.Request) *authv3.CheckRequest {
	h := map[string]string{":method": r.Method, ":scheme": r.Scheme(), ":authority": r.Authority, ":path": r.Target}
	for _, f := range r.Header {
		if _, seen := h[f.Name]; !seen {
			h[f.Name], _ = r.Header.Lookup(f.Name)
		}
	}
	if cookies := r.Header.Values("cookie"); len(cookies) > 1 {
		h["cookie"] = strings.Join(cookies, "; ")
	}
	if r.Length != message.UnknownLength {
		h["content-length"] = strconv.FormatInt(r.Length, 10)
	}
	if offer := r.Offered(); offer != "" {
		h["connection"], h["upgrade"] = "upgrade", offer
	}
	for name, value := range h {
		h[name] = strings.ToValidUTF8(value, "!")
	}
	return &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Source:      &authv3.AttributeContext_Peer{Address: socketAddress(r.Conn.Remote), Principal: principal(r.Conn)},
		Destination: &authv3.AttributeContext_Peer{Address: socketAddress(r.Conn.Local)},
		Request: &authv3.AttributeContext_Request{Time: timestamppb.New(r.Start), Http: &authv3.AttributeContext_HttpRequest{
			Id: h["x-request-id"], Method: r.Method, Scheme: h[":scheme"], Host: h[":authority"], Path: h[":path"], Headers: h, Size: r.Length, Protocol: r.Protocol,
		}},
	}}
}

func socketAddress(a netip.AddrPort) *corev3.Address {
	if !a.IsValid() {
		return nil
	}
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address: a.Addr().String(), PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(a.Port())},
	}}}
}

// principal returns the first URI, the first DNS name or the subject of the client's certificate.
func principal(c *message.Conn) string {
	if c.TLS == nil || len(c.TLS.PeerCertificates) == 0 {
		return ""
	}
	switch leaf := c.TLS.PeerCertificates[0]; {
	case len(leaf.URIs) > 0:
		return leaf.URIs[0].String()
	case len(leaf.DNSNames) > 0:
		return leaf.DNSNames[0]
	default:
		return variables.NameText(leaf.Subject)
	}
}

func denied(r *message.Request, m *authv3.DeniedHttpResponse) decision {
	const maxStatus = 599
	status := cmp.Or(int(m.GetStatus().GetCode()), http.StatusForbidden)
	changes, valid := edits(m.GetHeaders(), true)
	if !valid || status < http.StatusOK || status > maxStatus {
		return internalError(r)
	}
	var h message.Header
	for _, e := range changes {
		h = append(h, e.Field)
	}
	return reject(r, status, h, m.GetBody())
}

func approved(r *message.Request, m *authv3.OkHttpResponse) decision {
	request, validRequest := edits(m.GetHeaders(), false)
	response, validResponse := edits(m.GetResponseHeadersToAdd(), true)
	if !validRequest || !validResponse || !editQuery(r, m) {
		return internalError(r)
	}
	for _, e := range request {
		if !isProtected(e.Name) {
			e.apply(&r.Header)
		}
	}
	for _, name := range m.GetHeadersToRemove() {
		if name = strings.ToLower(name); !isProtected(name) {
			r.Header.Del(name)
		}
	}
	return decision{response: response}
}

// isProtected reports whether a service, which may be a tenant's on a shared gateway, must not change a request header.
func isProtected(name string) bool {
	return hasSpelledPrefix(name, "verified-") || hasSpelledPrefix(name, "x-envoy-")
}

// edits validates the headers of a service. It skips pseudo-headers, the host, and those that frame a message. appends
// applies to a header that specifies no action.
func edits(options []*corev3.HeaderValueOption, appends bool) (all []edit, valid bool) {
	size := 0
	for _, o := range options {
		h := o.GetHeader()
		e := edit{message.Field{Name: strings.ToLower(h.GetKey()), Value: cmp.Or(h.GetValue(), string(h.GetRawValue()))}, o.GetAppendAction()}
		if strings.HasPrefix(e.Name, ":") || len(message.Header{e.Field}.EndToEnd()) == 0 {
			continue
		}
		if !httpguts.ValidHeaderFieldName(e.Name) || !httpguts.ValidHeaderFieldValue(e.Value) {
			return nil, false
		}
		//lint:ignore SA1019 ext_authz services still use this field
		switch explicit := o.GetAppend(); { //nolint:staticcheck // as above
		case explicit.GetValue():
			e.action = corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD
		case explicit != nil, !appends && e.action == corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD:
			e.action = corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD
		}
		all, size = append(all, e), size+len(e.Name)+len(e.Value)
	}
	return all, len(all) <= message.MaxHeaders && size <= message.MaxHeaderBytes
}

// editQuery applies the changes of a service to the query, and reports whether they are valid. They are already encoded.
func editQuery(r *message.Request, m *authv3.OkHttpResponse) bool {
	set, remove := m.GetQueryParametersToSet(), m.GetQueryParametersToRemove()
	if n := len(set) + len(remove); n == 0 || n > message.MaxHeaders {
		return n == 0
	}
	path, query, _ := strings.Cut(r.Target, "?")
	pairs := strings.FieldsFunc(query, func(c rune) bool { return c == '&' })
	without := func(key string) []string {
		return slices.DeleteFunc(pairs, func(pair string) bool { name, _, _ := strings.Cut(pair, "="); return name == key })
	}
	for _, p := range set {
		pair := p.GetKey() + "=" + p.GetValue()
		if strings.ContainsFunc(pair, func(c rune) bool { return c <= ' ' || c > '~' || c == '&' || c == '#' }) {
			return false
		}
		pairs = append(without(p.GetKey()), pair)
	}
	for _, key := range remove {
		pairs = without(key)
	}
	if query = strings.Join(pairs, "&"); query != "" {
		query = "?" + query
	}
	original, _, _ := strings.Cut(r.OriginalTarget, "?") // which is forwarded if the route has no rewrite
	r.Target, r.OriginalTarget = path+query, original+query
	return len(r.Target) <= message.MaxHeaderBytes
}
