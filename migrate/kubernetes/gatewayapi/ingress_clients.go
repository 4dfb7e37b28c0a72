package gatewayapi

import (
	"cmp"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	clientSecret = "auth-tls-secret"
	// certificateHeader describes a verified client certificate. The listeners remove that of a client.
	certificateHeader = "x-forwarded-client-cert"
)

// clientCheck is what auth-tls-* demands of the clients of a host.
type clientCheck struct {
	ca string
	// required is unset if clients can do without a certificate. subject is a pattern for certificateHeader.
	required           bool
	subject, errorPage string
	passCertificate    bool
}

func (a *annotations) readClientCertificates() {
	mode := a.text("auth-tls-verify-client", "on")
	if a.text(clientSecret, "") == "" && mode != "off" {
		a.taken["auth-tls-verify-client"] = a.values["auth-tls-verify-client"] == ""
		return
	}
	k := &clientCheck{required: mode == "on", passCertificate: a.flag("auth-tls-pass-certificate-to-upstream", false)}
	a.take("auth-tls-error-page", func(value string) bool {
		page, ok := urlTemplate(value)
		if ok = ok && strings.HasPrefix(value, "http") && a.validRedirect(&pb.Redirect{Url: page}); ok {
			k.errorPage = page
		}
		return ok || value == ""
	})
	if mode == "off" {
		a.taken["auth-tls-verify-depth"] = true
		return
	}
	a.taken["auth-tls-verify-client"] = mode == "on" || mode == "optional"
	a.anyDepth("auth-tls-verify-depth")
	a.take("auth-tls-match-cn", func(value string) bool {
		k.subject = subjectPattern(value)
		return k.subject != "" && a.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Service: "check", Match: unless(k.subject)}) == nil
	})
	if secret := a.named(clientSecret, "Secret"); secret != nil {
		k.ca = a.authority(clientSecret, secret)
	}
	if k.ca != "" {
		a.clients, a.hostWide[clientSecret] = k, fmt.Sprint(*k)
	}
}

// subjectPattern converts an expression for a part of a subject into one for certificateHeader, or returns nothing. It cannot
// match beyond the quotes around the subject.
func subjectPattern(expression string) string {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil || !confineToQuotes(tree) {
		return ""
	}
	return `[^"]*Subject="[^"]*(?:` + tree.String() + `).*`
}

func confineToQuotes(r *syntax.Regexp) bool {
	switch r.Op {
	case syntax.OpBeginText, syntax.OpBeginLine, syntax.OpEndLine:
		return false
	case syntax.OpLiteral:
		return !slices.Contains(r.Rune, '"')
	case syntax.OpEndText: // within the subject, both characters would be escaped
		*r = syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune(`";`)}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL, syntax.OpCharClass:
		var allowed []rune
		for c := ' '; c <= '~'; c++ { // subjects are printable ASCII
			if c != '"' && (r.Op != syntax.OpCharClass || inRanges(r.Rune, c)) {
				allowed = appendRune(allowed, c)
			}
		}
		*r = syntax.Regexp{Op: syntax.OpCharClass, Rune: allowed}
	}
	return !slices.ContainsFunc(r.Sub, func(part *syntax.Regexp) bool { return !confineToQuotes(part) })
}

func inRanges(ranges []rune, c rune) bool {
	for pair := range slices.Chunk(ranges, 2) {
		if pair[0] <= c && c <= pair[1] {
			return true
		}
	}
	return false
}

func appendRune(ranges []rune, c rune) []rune {
	if n := len(ranges); n > 0 && ranges[n-1] == c-1 {
		ranges[n-1] = c
		return ranges
	}
	return append(ranges, c, c)
}

// unless matches the requests without a certificate that fits a pattern.
func unless(pattern string) *pb.RouteMatch {
	return &pb.RouteMatch{Except: &pb.RouteExceptions{HeaderPatterns: map[string]string{certificateHeader: pattern}}}
}

// clients returns nil if the host asks for no certificates.
func (h *ingressHost) clients() *clientCheck {
	if s, ok := h.settings[clientSecret]; ok {
		return s.from.settings.clients
	}
	return nil
}

func (k *clientCheck) rejects() bool { return k != nil && (k.required || k.subject != "") }

// headers returns the templates of the headers with which ingress-nginx describes a client.
func (k *clientCheck) headers() map[string]string {
	all := map[string]string{
		"ssl-client-verify": "${client_certificate_status}", "ssl-client-subject-dn": "${client_certificate_subject}",
		"ssl-client-issuer-dn": "${client_certificate_issuer}",
	}
	if k.passCertificate {
		all["ssl-client-cert"] = "${client_certificate}"
	}
	return all
}

// addClientCheck makes the listener ask for certificates. Routes reject the clients without one, so that the host stays closed
// for as long as a proxy has an earlier listener.
func (c *cluster) addClientCheck(g *ingressGateway, h *ingressHost) {
	k, port := h.clients(), g.secure.port
	switch {
	case k == nil || h.shut || port == nil:
		return
	case strings.Contains(h.name, "*"):
		h.shutDown("%s requires an exact host name", clientSecret)
		return
	case len(port.GetClientCas()) == maxPerPort || g.forwardBytes+len(k.ca) > maxForwardBytes:
		h.shutDown("an IngressClass can have %s for only %d hosts, with 256 KiB of CA certificates", clientSecret, maxPerPort)
		return
	}
	if port.ClientCas == nil {
		port.ClientCas = map[string]string{}
	}
	port.ClientCas[h.name], port.SeparateHosts = k.ca, append(port.SeparateHosts, h.name)
	g.forwardBytes += len(k.ca)
	r := &pb.Route{Match: unless(cmp.Or(k.subject, ".+")), Listeners: []string{port.GetName()}}
	switch {
	case !k.rejects():
		return
	case k.subject != "":
		r.Answer = &pb.Answer{Status: 403, Body: "client certificate unauthorized"}
	case k.errorPage != "":
		r.Redirect = &pb.Redirect{Url: k.errorPage, Status: 302}
	default:
		r.Answer = &pb.Answer{Status: 400, Body: "No required SSL certificate was sent\n"}
	}
	c.addHostRoute(g, h, h.settings[clientSecret].from, rankClients, r)
}
