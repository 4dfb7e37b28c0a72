package standalone

import (
	"encoding/json"
	"slices"
	"strings"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
)

// SiteGateway is the name of the gateway that --acme generates.
const SiteGateway = "acme"

// Site describes the gateway of --acme.
type Site struct {
	Email, Directory, CA string
	// IPv6 adds listeners for that family.
	IPv6 bool
}

// text returns the document of the gateway.
func (s *Site) text() docfile.Text {
	type object = map[string]any
	acme := object{"email": s.Email, "accept_terms": true, "directory": s.Directory, "ca": s.CA}
	listeners := []object{
		{"name": "http", "port": 80, "redirect_https": true},
		{"name": "https", "port": 443, "protocol": "https", "acme": acme},
	}
	if s.IPv6 {
		listeners = append(listeners,
			object{"name": "http-ipv6", "address": "::", "port": 80, "redirect_https": true},
			object{"name": "https-ipv6", "address": "::", "port": 443, "protocol": "https", "acme": acme})
	}
	data, _ := json.Marshal(object{"kind": "gateway", "name": SiteGateway, "listeners": listeners}) // these types always encode
	return docfile.Text{Path: "--acme", Data: data}
}

// check validates the settings, and names the flag of one that is invalid.
func (s *Site) check() error {
	err := acmespec.NormalizeListener("acme", &pb.ListenerACME{Email: s.Email, AcceptTerms: true, Directory: s.Directory, Ca: s.CA})
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	named := *e
	named.Field = map[string]string{"acme.email": "--acme", "acme.directory": "--acme-directory", "acme.ca": "--acme-ca"}[e.Field]
	return &named
}

// withSite adds the gateway of --acme to the documents of the files.
func (r *Region) withSite(docs []docfile.Document) ([]docfile.Document, error) {
	if i := slices.IndexFunc(docs, func(d docfile.Document) bool { return d.Kind == record.KindGateway }); i >= 0 {
		return nil, fault.New(fault.Invalid, "%s", docs[i].Describe("cannot be used with --acme, which generates the gateway")).
			WithHint("remove the gateway, or omit the flag and set `acme` on its listener")
	}
	if err := r.cfg.Proxy.Site.check(); err != nil {
		return nil, err
	}
	gateway, err := docfile.Read([]docfile.Text{r.cfg.Proxy.Site.text()}, r.options(), r.cfg.Remark)
	if err != nil {
		return nil, err
	}
	docs = append(docs, gateway...)
	slices.SortStableFunc(docs, func(x, y docfile.Document) int { return registry.CompareDocuments(x.Kind, y.Kind) })
	return docs, nil
}

// addIPv6 makes the listeners that a route names stand for both families.
func (s *Site) addIPv6(m *pb.Route) {
	for _, name := range []string{"http", "https"} {
		if s != nil && s.IPv6 && slices.Contains(m.GetListeners(), name) && !slices.Contains(m.GetListeners(), name+"-ipv6") {
			m.Listeners = append(m.Listeners, name+"-ipv6")
		}
	}
}

// checkRoute rejects a route that the gateway cannot serve over HTTPS.
func (s *Site) checkRoute(m *pb.Route) error {
	if s == nil {
		return nil
	}
	for _, host := range m.GetHosts() {
		if strings.Contains(host, "*") {
			return fault.Field("hosts",
				"--acme cannot obtain a certificate for the wildcard %q, because the CA validates those only through DNS", host).
				WithHint("list each host, or omit --acme and write a gateway whose `certificate` uses DNS validation")
		}
	}
	return nil
}
