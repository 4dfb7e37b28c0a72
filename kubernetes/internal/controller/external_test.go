package controller

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"supercluster/migrate/kubernetes/gatewayapi"
)

func testExternalNames(f *fixture) {
	f.check(f.live.Create(f.t.Context(), &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "bucket"},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeExternalName, ExternalName: "bucket.test",
			Ports: []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(8080)}},
		},
	}))
	declared := gatewayapi.Backend{Namespace: "shop", Name: "bucket", Port: 80}
	other := gatewayapi.Backend{Namespace: "shop", Name: "bucket", Port: 443}
	expect := func(answer string, err error, want string, backends ...gatewayapi.Backend) {
		f.t.Helper()
		f.lookUp = func(context.Context, string, string) (all []netip.Addr, _ error) {
			for text := range strings.FieldsSeq(answer) {
				all = append(all, netip.MustParseAddr(text))
			}
			return all, err
		}
		f.clock = f.clock.Add(nameRefresh)
		f.require(len(backends) > 0, backends...)
		var got []string
		for _, in := range f.stored().instances {
			got = append(got, in.GetAddress())
			if in.GetPorts()["port-80"] != 8080 || in.GetPorts()["port-443"] != 443 {
				f.t.Errorf("%s has the ports %v", in.GetAddress(), in.GetPorts())
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			f.t.Errorf("the answer %q (%v) registers %q, want %q", answer, err, got, want)
		}
	}
	expect("192.0.2.1 ::ffff:192.0.2.2 2001:db8::1", nil, "192.0.2.1 192.0.2.2", declared, other)
	expect("192.0.2.3 127.0.0.1 ::ffff:127.0.0.2 fe80::1", nil, "192.0.2.3", declared, other)
	f.expectEvent("which is not used")
	expect("", &net.DNSError{IsTimeout: true}, "192.0.2.3", declared, other)
	f.restart()
	expect("192.0.2.4", nil, "192.0.2.4") // the routes are not known yet
	expect("", &net.DNSError{IsNotFound: true}, "", declared, other)
	f.expectEvent("Cannot resolve bucket.test")
}
