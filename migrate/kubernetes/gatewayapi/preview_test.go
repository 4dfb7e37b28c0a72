package gatewayapi

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func preview(input string) (*Preview, error) {
	var m Manifests
	if err := m.Add("in.yaml", []byte(input)); err != nil {
		return nil, err
	}
	return PreviewIngresses("in.yaml", &m)
}

func ofClass(class, ingress string) string {
	return strings.Replace(ingress, "ingressClassName: ours", "ingressClassName: "+class, 1)
}

func TestPreviewIngresses(t *testing.T) {
	first, second := annotated("a", below("/a"), "app-root=/a"), annotated("b", below("/b"), "app-root=/b")
	defaultIsOuter := "---\n{apiVersion: networking.k8s.io/v1, kind: IngressClass, " +
		"metadata: {name: outer, annotations: {ingressclass.kubernetes.io/is-default-class: 'true'}}}\n"
	secured := annotated("a", withCertificate+below("/"))
	for _, c := range []struct{ name, input, want string }{
		{"missing objects", secured, "u [Secret default/site Service default/web]"},
		{"named and numbered ports", ingressOf("a", below("/a")) + annotated("b", below("/b")), "uu [Service default/web]"},
		{"invalid Secret", secured + data("Secret", "site", "tls.crt: eA=="), "d [Service default/web]"},
		{"one class", ofClass("inner", first) + ofClass("inner", second), "ud [Service default/web]"},
		{"two classes", ofClass("inner", first) + ofClass("outer", second), "uu [Service default/web]"},
		{"no class", ofClass("inner", first) + ofClass("null", second), "ud [Service default/web]"},
		{"default class", ofClass("inner", first) + ofClass("null", second) + defaultIsOuter, "uu [Service default/web]"},
		{"repeated", first + first, "Ingress default/a is already defined at in.yaml:"},
		{"old version", strings.Replace(first, "/v1", "/v1beta1", 1), `does not serve the kind "Ingress" in`},
		{"misspelled kind", second + strings.Replace(first, "Ingress", "ingress", 1), `does not serve the kind "ingress" in`},
		{"invalid name", ingressOf("A", below("/")), `"A" is not a valid name`},
		{"no rules", annotated("a", "tls: []"), "has neither spec.rules nor spec.defaultBackend"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := preview(c.input)
			if err != nil {
				if !strings.Contains(err.Error(), c.want) {
					t.Fatalf("got %v, want %s", err, c.want)
				}
				return
			}
			if got := fmt.Sprint(verdictsOf(p), " ", p.Assumed); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func verdictsOf(p *Preview) (letters string) {
	for _, in := range p.Ingresses {
		letters += string("udc"[in.Verdict])
	}
	return letters
}

func TestPreviewIngresses_DamagedInput(t *testing.T) {
	random := rand.New(rand.NewPCG(95, 8))
	for range 500 {
		input := ingressCases[random.IntN(len(ingressCases))].input
		at := random.IntN(len(input))
		input = input[:at] + input[min(at+random.IntN(12), len(input)):]
		p, err := preview(input)
		if err != nil {
			continue
		}
		for _, in := range p.Ingresses {
			if (in.Verdict == IngressUnchanged) != (len(in.Reasons) == 0) {
				t.Errorf("the verdict %d has the reasons %v in\n%s", in.Verdict, in.Reasons, input)
			}
		}
	}
}

func TestPreviewIngresses_MissingObjectsCloseNothing(t *testing.T) {
	for _, annotations := range []string{
		"auth-type=basic auth-secret=users", "auth-type=basic auth-secret=default/users auth-secret-type=auth-map",
		"auth-url=http://gate.other.svc.cluster.local:4180/verify auth-proxy-set-headers=headers", "auth-url=http://gate.default.svc/verify",
		"auth-tls-secret=default/ca", "custom-headers=default/headers",
		"backend-protocol=HTTPS proxy-ssl-secret=default/client proxy-ssl-verify=on proxy-ssl-name=web.test",
	} {
		p, err := preview(annotated("a", withCertificate+below("/"), strings.Fields(annotations)...))
		if err != nil {
			t.Fatal(err)
		}
		if in := p.Ingresses[0]; in.Verdict != IngressUnchanged {
			t.Errorf("%s: %v", annotations, in.Reasons)
		}
	}
}
