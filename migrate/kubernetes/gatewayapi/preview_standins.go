package gatewayapi

import (
	"encoding/base64"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/lazy"
	"supercluster/secrets/tlsfiles"
)

// standInHash has the form of a password hash. No password is known for it.
const standInHash = "$apr1$00000000$0000000000000000000000"

var portInURL = lazy.Regexp(`://[^/:]+:(\d{1,5})`)

// standIns makes up valid objects for those that Ingresses refer to and their manifests lack.
type standIns struct {
	// numbers and names are the ports that the Ingresses need each Service to have, and anyService those in their URLs.
	numbers    map[Reference][]uint32
	names      map[Reference][]string
	anyService []uint32
	// userMaps has the Secrets whose keys are the names of users.
	userMaps    map[Reference]bool
	certificate tlsfiles.Pair
	used        map[Reference]bool
}

func newStandIns(ingresses []*object) (*standIns, error) {
	certificate, err := tlsfiles.NewAuthority(24*time.Hour, time.Now())
	s := &standIns{
		numbers: map[Reference][]uint32{}, names: map[Reference][]string{}, anyService: []uint32{80, 443},
		userMaps: map[Reference]bool{}, certificate: certificate, used: map[Reference]bool{},
	}
	for _, o := range ingresses {
		s.addBackend(o, o.spec.get("defaultBackend"))
		for _, rule := range o.spec.get("rules").items() {
			for _, path := range rule.get("http", "paths").items() {
				s.addBackend(o, path.get("backend"))
			}
		}
		s.addAnnotations(o)
	}
	return s, err
}

func (s *standIns) addBackend(o *object, f *field) {
	service := Reference{Kind: "Service", Namespace: o.Namespace, Name: f.get("service", "name").value()}
	if name := f.get("service", "port", "name").value(); name != "" {
		s.names[service] = append(s.names[service], name)
	} else if number := f.get("service", "port", "number").number(0); number != 0 {
		s.numbers[service] = append(s.numbers[service], number)
	}
}

func (s *standIns) addAnnotations(o *object) {
	values := map[string]string{}
	for _, f := range o.root.get("metadata", "annotations").entries() {
		if parts := nginxAnnotation().FindStringSubmatch(f.key); parts != nil {
			values[parts[1]] = strings.TrimSpace(f.value())
		}
	}
	for _, value := range values {
		if parts := portInURL().FindStringSubmatch(value); parts != nil {
			number, _ := strconv.ParseUint(parts[1], 10, 32) // it has five digits at most
			s.anyService = append(s.anyService, uint32(number))
		}
	}
	if values["auth-secret-type"] == "auth-map" {
		s.userMaps[Reference{Kind: "Secret", Namespace: o.Namespace, Name: strings.TrimPrefix(values["auth-secret"], o.Namespace+"/")}] = true
	}
}

func (s *standIns) get(r Reference) map[string]any {
	data := map[string]any{"apiVersion": "v1", "kind": r.Kind, "metadata": map[string]any{"namespace": r.Namespace, "name": r.Name}}
	switch {
	case r.Name == "":
		return nil
	case r.is("", "Service"):
		data["spec"] = map[string]any{"ports": s.ports(r)}
	case s.userMaps[r]:
		data["data"] = map[string]any{"user": secretValue(standInHash)}
	case r.is("", "Secret"):
		chain := secretValue(string(s.certificate.Cert))
		data["data"] = map[string]any{
			"tls.crt": chain, "tls.key": secretValue(string(s.certificate.Key)), "ca.crt": chain, "auth": secretValue("user:" + standInHash),
		}
	case r.is("", "ConfigMap"):
	default:
		return nil
	}
	s.used[r] = true
	return data
}

func (s *standIns) ports(service Reference) (ports []any) {
	names := map[uint32]string{}
	for _, number := range slices.Concat(s.numbers[service], s.anyService) {
		names[number] = ""
	}
	free := uint32(1)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(s.names[service]))) {
		for _, taken := names[free]; taken; _, taken = names[free] {
			free++
		}
		names[free] = name
	}
	for _, number := range slices.Sorted(maps.Keys(names)) {
		ports = append(ports, map[string]any{"port": number, "name": names[number]})
	}
	return ports
}

func secretValue(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
