package kubernetes

import (
	"fmt"
	"strings"
)

const chartGateways = "--selector=app.kubernetes.io/name=supercluster-gateway"

// startStrictBackend runs the service web of the tenant shop, which only the identity gateway:edge may call.
func startStrictBackend(s *release) {
	s.apply(fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: program, emptyDir: {}}, {name: tls, secret: {secretName: sc-admin}}]
  initContainers:
  - {name: install, image: %q, args: [proxy, install, /program], volumeMounts: [{name: program, mountPath: /program}]}
  containers:
  - {name: app, image: %q, command: [traffic, serve, ":8080"]}
  - name: proxy
    image: %q
    command: [/program/supercluster, proxy, run, web-1, --tenant=shop, --service=web, --instance=web-1,
      "--server=sc:8502", --ca=/tls/ca.crt, --cert=/tls/tls.crt, --key=/tls/tls.key]
    volumeMounts: [{name: program, mountPath: /program}, {name: tls, mountPath: /tls}]`, image, programsImage, envoyImage))
	s.ready("pod/web")
	s.cli("-t", "shop", "service", "register", "web", "--id", "web-1", "--address", s.get("pod/web", "{.status.podIP}"), "--port", "8080", "--sidecar-port", "15008")
	s.script(`supercluster -t shop apply -f - <<END
{kind: mesh, name: web, target: {kind: service, name: web}, mtls: strict}
---
{kind: intention, name: edge, source: "gateway:edge", destination: web, action: allow}
---
{kind: intention, name: others, source: "*", destination: web, action: deny}
END
supercluster -t shop route put web --host shop.example --prefix / --service web`)
}

// awaitChartGateways waits until the old pods are gone, and each new one reaches the backend.
func awaitChartGateways(s *release) {
	s.Helper()
	s.ready("deployment/sc-gateway-edge", "deployment/sc-gateway-envoy")
	var addresses []string
	s.Eventually(func() error {
		addresses = strings.Fields(s.kubectl("get", "pods", chartGateways, "-o", "jsonpath={..podIP} {..deletionTimestamp}"))
		if len(addresses) != 2 {
			return fmt.Errorf("the gateways have other pods than one each: %q", addresses)
		}
		return nil
	})
	for _, address := range addresses {
		s.await("web", "exec", "web", "-c", "app", "--", "wget", "-qO-", "--header", "Host: shop.example", "http://"+address)
	}
}

func restartChartGateways(s *release) {
	s.upgrade("--set-json", `gateways.envoy={"gateway": "edge", "tenant": "shop", "tokenSecret": "edge-token"}`,
		"--set", "gatewayDefaults.replicas=1,certificates.extraNames[0]="+s.get("service/sc", "{.spec.clusterIP}"))
	startStrictBackend(s)
	awaitChartGateways(s)
	var loads []*load
	for _, name := range []string{"edge", "envoy"} {
		for _, fresh := range []string{"false", "true"} {
			loads = append(loads, s.startLoad(name+"-new-"+fresh, "", "-new="+fresh, "-method=POST", "-pause=5ms", "-host=shop.example",
				"http://sc-gateway-"+name+"/?delay=100ms"))
		}
	}
	s.kubectl("rollout", "restart", "deployment", chartGateways)
	awaitChartGateways(s)
	for _, l := range loads {
		l.stop()
	}
}

func startChartGatewaysWithoutLeader(s *release) {
	s.cli("service", "register", "db", "--address", "127.0.0.7", "--port", "5432")
	resolves := func() {
		s.await("127.0.0.7", "exec", "web", "-c", "app", "--", "nslookup", "-type=a", "db.service.sc.internal.", s.get("service/sc-dns", "{.spec.clusterIP}"))
	}
	resolves()
	// Only sc-2 remains, so the gateways must get past the first two addresses.
	s.kubectl("patch", "statefulset/sc", "-p", `{"spec": {"replicas": 1, "ordinals": {"start": 2}}}`)
	s.kubectl("delete", "pod", "sc-0", "sc-1", "--now", "--ignore-not-found")
	s.await("false", "get", "pod/sc-2", "-o", "jsonpath={.status.containerStatuses[0].ready}")
	s.kubectl("delete", "pods", chartGateways, "--now")
	awaitChartGateways(s)
	resolves()
	s.kubectl("delete", "pod", "web", "--wait=false")
}
