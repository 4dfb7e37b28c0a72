package gatewayapi

import (
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy/template"
)

const (
	customErrors = "custom-http-errors"
	errorBackend = "default-backend"
)

// readErrorPages replaces errors with the pages of default-backend. Without those, it still hides their bodies.
func (a *annotations) readErrorPages() {
	newPage := func() *pb.ErrorPage {
		return &pb.ErrorPage{ContentType: "text/plain", Body: "The request has failed.\n"}
	}
	listed, unavailable := newPage(), newPage()
	listed.Intercept = !a.flag("disable-proxy-intercept-errors", false)
	a.take(customErrors, func(value string) bool {
		for _, word := range listOf(value) {
			status, _ := strconv.ParseUint(word, 10, 16) // 0 is not valid either
			listed.Statuses = append(listed.Statuses, uint32(status))
		}
		return true
	})
	var pages []*pb.ErrorPage
	if len(listed.GetStatuses()) > 0 && a.accepts(customErrors, &pb.Transform{ErrorPages: []*pb.ErrorPage{listed}}) {
		pages = append(pages, listed)
	}
	a.errorSource = a.readErrorBackend()
	switch {
	case a.errorSource == nil && len(pages) > 0:
		a.differs(customErrors, "without default-backend, the page is a line of text")
	case a.errorSource != nil && (len(pages) == 0 || !slices.Contains(listed.GetStatuses(), 503)):
		unavailable.Statuses, pages = []uint32{503}, append(pages, unavailable)
		a.differs(errorBackend, "while the Service has no pods, and after any other 503 of the proxy, it is asked for the path /")
	}
	a.transform.ErrorPages = pages
}

// readErrorBackend returns the first port of default-backend, or nil.
func (a *annotations) readErrorBackend() *pb.PageSource {
	c, to := a.cluster, Reference{Kind: "Service", Namespace: a.in.Namespace, Name: a.text(errorBackend, "")}
	if to.Name == "" {
		return nil
	}
	var number uint32
	if service := c.find(to); service != nil && len(service.spec.get("ports").items()) > 0 {
		number = service.spec.get("ports").items()[0].get("port").number(0)
	}
	_, protected := c.protected[to]
	if protected || !a.builtin {
		a.reject(errorBackend, "it requires the built-in proxy, and a Service without a policy that rejects requests")
		return nil
	}
	b, p := c.checkService(a.gateway, a.in, to, number)
	switch {
	case p != nil:
		a.reject(errorBackend, "%s", p.message)
	case b == nil:
		a.reject(errorBackend, "%s has the type ExternalName", to)
	default:
		return &pb.PageSource{Service: b.GetService(), Namespace: b.GetNamespace(), Port: b.GetPort()}
	}
	return nil
}

// describeErrors completes the error pages of a rule with the headers that ingress-nginx sends to a default backend.
func (c *cluster) describeErrors(r *rule, l location) {
	from := proto.CloneOf(l.in.settings.errorSource)
	if from == nil {
		return
	}
	to, number := c.backendOf(l.in.Namespace, l.backend)
	from.Headers = map[string]string{
		"x-format": "${header.accept}", "x-original-uri": "${uri}", "x-request-id": "${request_id}", "x-forwarded-for": "${client_ip}",
		"x-namespace": l.in.Namespace, "x-ingress-name": template.Escape(l.in.Name), "x-service-name": template.Escape(to.Name),
		"x-service-port": strconv.Itoa(int(number)),
	}
	for _, page := range r.transform.GetErrorPages() {
		page.From = from
	}
}
