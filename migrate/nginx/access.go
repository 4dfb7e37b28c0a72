package nginx

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	"supercluster/registry/policy"
)

// guard runs the limits and the access phase. It returns false if the request is refused.
func (r *request) guard() bool {
	if r.role == forSubrequest { // NGINX skips these phases
		return true
	}
	if len(r.limits) == 0 {
		r.limits = slices.Concat(r.rateLimits(), r.connectionLimits())
	}
	rules, policy := r.addressRulesOf(r.block), &pb.Access{}
	basic, external := active(r.block.setting("auth_basic")), active(r.block.setting("auth_request"))
	if basic != nil {
		if realm, isConstant := r.expand(basic, basic.arg(0)).constant(); isConstant && realm == "off" {
			basic = nil
		}
	}
	if basic != nil && r.block.holder("auth_basic_user_file") == nil {
		basic.Manual("No auth_basic_user_file applies here. Add one, or remove this directive, and import again.")
		r.close(basic)
		basic = nil
	}
	if rules.broken != nil {
		r.close(rules.broken)
	}
	if len(rules.allowed)+len(rules.denied) > 0 {
		r.checkClientAddress(rules.from[0])
	}
	r.spend(len(rules.from))
	if satisfy := r.block.setting("satisfy"); satisfy.arg(0) == "any" && (basic != nil || external != nil) {
		if r.admitsByAddress(satisfy, rules) {
			return true
		}
		if basic != nil && external != nil {
			satisfy.Manual("An access policy requires both the password and the approval of the service. Remove one of them.")
		}
		rules = &addressRules{}
	}
	if rules.refusesAll() {
		r.use(rules.from[len(rules.from)-1])
		r.fail(403)
		return false
	}
	allow, deny := rules.lists()
	for clients := range slices.Chunk(allow, 64) {
		policy.Allow = append(policy.Allow, &pb.AccessRule{Clients: clients})
	}
	for clients := range slices.Chunk(deny, 64) {
		policy.Deny = append(policy.Deny, &pb.AccessRule{Clients: clients})
	}
	r.guardedBy = with(r.guardedBy, rules.from...)
	if len(allow)+len(deny) > 0 && (basic != nil || external != nil) {
		rules.from[len(rules.from)-1].Differs("A refused address without valid credentials can receive status 401 instead of 403.")
	}
	if basic != nil {
		r.basic(basic, policy)
	}
	if external != nil {
		policy.External = r.external(external)
	}
	r.require(unlessEmpty(policy))
	return true
}

// active returns a directive unless it is `off`.
func active(n *node) *node {
	if n.arg(0) == "off" {
		return nil
	}
	return n
}

// admitsByAddress reports whether `satisfy any` lets the client in without credentials.
func (r *request) admitsByAddress(satisfy *node, rules *addressRules) bool {
	networks, admits := rules.allowed, yes
	if rules.rest == "allow" {
		networks, admits = rules.denied, no
	}
	got := r.test(func(w condition) []branch { return w.forkClients(networks) })
	if got == undecided {
		satisfy.Manual("A route matches at most %d networks, so all clients need credentials. Merge the networks.", maxClients)
	}
	return got == admits
}

// require adds the policy of a location to that of the locations that the request has passed.
func (r *request) require(policy *pb.Access) {
	if policy == nil {
		return
	}
	// Like NGINX, the gateway then takes `;` literally instead of rejecting it.
	policy.LiteralPaths = true
	switch {
	case r.access == nil && r.tried != nil:
		r.tried.by.Differs("The access rules of the fallback also apply to the files.")
		fallthrough
	case r.access == nil:
		r.access = policy
	case !proto.Equal(r.access, policy):
		n := r.guardedBy[len(r.guardedBy)-1]
		n.Manual("Requests pass this rule after different ones, but a route has one access policy. Combine the rules in it.")
		r.close(n)
	}
}

// checkClientAddress closes the route if the listener finds the client's address in another way than the block does.
func (r *request) checkClientAddress(rule *node) {
	if wanted := realIP(r.block); slices.ContainsFunc(r.when.listeners, func(l *listener) bool { return l.realIP != wanted }) {
		rule.Manual("The listener takes the client's address from other real_ip settings than this block. Give all servers of the port the same settings.")
		r.close(rule)
	} else if wanted == "" && slices.ContainsFunc(r.when.listeners, (*listener).GetProxyProtocol) {
		rule.Manual("NGINX tests the peer here, but routes test the address in the PROXY header. List the peers in `trusted_networks` of the listener instead.")
		r.close(rule)
	}
}

// external converts auth_request.
func (r *request) external(n *node) *pb.ExternalAuthorization {
	r.guardedBy = with(r.guardedBy, n)
	sub := r.follow(n, n.arg(0), forSubrequest)
	if lost := sub.unconvertedInCheck(); lost != nil {
		r.close(lost)
	}
	rewrite := sub.route.GetRewrite()
	path := cmp.Or(rewrite.GetPath(), rewrite.GetSubstitution())
	if sub.route.GetService() == "" || path == "" || strings.Contains(path, `\`) || strings.ContainsAny(n.arg(0), "?$") || sub.closedBy != nil {
		n.Manual("The subrequest does not go to a fixed path of an HTTP service. Add `external` to an access policy.")
		r.close(n)
		return nil
	}
	n.Differs("The check has X-Forwarded headers that describe the request, and none of the headers that auth_request_set reads.")
	n.Differs("The client receives all cookies that the service sets, with or without add_header.")
	n.Differs("If the service does not approve a request, the client receives its response. If it fails, the status is 503, not 500.")
	out := &pb.ExternalAuthorization{Service: sub.route.GetService(), Path: path, Accept_2Xx: true, Timeout: sub.checkTimeout()}
	headers := sub.transform.GetRequest().GetHeaders()
	out.Headers = maps.Clone(headers.GetSetTemplate())
	for name, s := range headers.GetSet() {
		put(&out.Headers, name, strings.ReplaceAll(s, "$", "$$"))
	}
	put(&out.Headers, policy.ExternalMethod, "GET")
	if host := cmp.Or(rewrite.GetHostTemplate(), strings.ReplaceAll(rewrite.GetHost(), "$", "$$")); host != "" {
		out.Headers[policy.ExternalHost] = host
	}
	for _, passed := range sub.block.inherited("proxy_set_header") {
		if name := strings.ToLower(passed.arg(0)); strings.ToLower(passed.arg(1)) == "$http_"+strings.ReplaceAll(name, "-", "_") &&
			!conversion.IsManagedHeader(name) && name != "host" {
			out.Send = append(out.Send, name)
		}
	}
	sub.block.setting("proxy_pass_request_body")
	omitted := headers.GetRemove()
	if out.SendAll = !sub.block.disabled("proxy_pass_request_headers"); !out.GetSendAll() {
		omitted = with(omitted, "authorization", "cookie", "accept")
	}
	for _, name := range omitted {
		if out.GetHeaders()[name] == "" && !slices.Contains(out.GetSend(), name) {
			put(&out.Headers, name, "") // the client must not supply it
		}
	}
	r.takeHeaders(out)
	if page := r.errorPage(401); page != nil {
		// The Location header of the service's response is not available, so only a template will do.
		if out.LoginUrl = r.page(page).GetRedirect(); strings.Contains(out.GetLoginUrl(), "${header.") && len(out.GetTake()) > 0 {
			page.Manual("The login URL cannot contain headers of the authorization service. Set `login_url` in the access policy.")
		}
	}
	return out
}

// unconvertedInCheck judges the directives that apply to the subrequest of auth_request. It returns
// one without which the service could decide differently, or nil.
func (r *request) unconvertedInCheck() *node {
	for _, n := range r.block.inherited("proxy_set_header") {
		if !strings.EqualFold(n.arg(0), "host") || r.route.GetService() == "" {
			continue
		}
		if host, _, _ := headerValue(n, r.expand(n, n.arg(1))); host == "" {
			n.Manual("An authorization check must have a host. Set `host` in `external.headers` of the access policy.")
		}
	}
	if page := r.block.own("error_page"); page != nil && r.block.enabled("proxy_intercept_errors") {
		page.Manual("The gateway cannot replace the response to an authorization check. Use `on_error` or `login_url` in the access policy.")
		return page
	}
	for _, name := range []string{"proxy_cache", "proxy_next_upstream", "proxy_next_upstream_tries"} {
		if n := active(r.block.own(name)); n != nil {
			n.Differs("Authorization checks are neither cached nor retried.")
		}
	}
	var applied []*node
	for _, n := range r.from {
		if n.name == "location" || n.name == "if" {
			applied = append(applied, n.children...)
		}
	}
	for _, name := range inheritedByChecks {
		applied = append(applied, r.block.inherited(name)...)
	}
	r.spend(len(applied))
	for _, n := range applied {
		if n.Verdict == conversion.Manual && !manualOnlyForClients()[n.name] {
			return n
		}
	}
	return nil
}

var (
	// inheritedByChecks are the directives of enclosing blocks that change a check or its recipient.
	inheritedByChecks = strings.Fields(`proxy_set_header grpc_set_header proxy_method proxy_set_body proxy_bind more_set_input_headers
		more_clear_input_headers proxy_ssl_name proxy_ssl_trusted_certificate proxy_ssl_certificate proxy_ssl_certificate_key`)
	// manualOnlyForClients are the directives whose manual steps do not concern a check.
	manualOnlyForClients = byName(map[bool]string{true: `location limit_except allow deny satisfy auth_basic auth_basic_user_file auth_request
		limit_req limit_conn limit_rate add_header expires error_page sub_filter proxy_redirect proxy_cookie_path proxy_cookie_domain
		proxy_cookie_flags proxy_pass_request_headers`})
)

// checkTimeout converts proxy_read_timeout for the subrequest of auth_request.
func (r *request) checkTimeout() *durationpb.Duration {
	n := r.block.setting("proxy_read_timeout")
	if timeout, ok := parseTime(n.arg(0)); ok && timeout >= time.Millisecond && timeout <= time.Minute {
		return durationpb.New(timeout)
	}
	if n != nil {
		n.Differs("The gateway waits 1 minute for an authorization check.")
	}
	return durationpb.New(time.Minute)
}

// takeHeaders converts auth_request_set.
func (r *request) takeHeaders(out *pb.ExternalAuthorization) {
	for _, n := range r.block.inherited("auth_request_set") {
		name := strings.TrimPrefix(n.arg(0), "$")
		header, ok := strings.CutPrefix(r.expand(n, n.arg(1)).name(), "response_header.")
		n.Converted()
		switch {
		case ok && header == "set-cookie":
			r.set(name, nil) // the gateway passes cookies to the client itself
		case ok && header != "location" && !conversion.IsManagedHeader(header) && !slices.Contains(out.GetSend(), header):
			if !slices.Contains(out.GetTake(), header) {
				out.Take = append(out.Take, header)
			}
			n.Differs("The service behind the route also receives the header under its original name.")
			r.set(name, variable("header."+header))
		default:
			r.set(name, unknown(n.arg(1)+" of the subrequest"))
		}
	}
}
