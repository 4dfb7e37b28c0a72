//go:build full

package e2e

import "testing"

// Both engines move to dc2, receive a route there, and return without a failed request. A third proxy starts meanwhile.
func TestProxiesOutliveTheirRegion(t *testing.T) {
	run(t, "dev --regions 2", `set +x
export PATH="$PWD/bin:$PWD/.tools/bin:$PATH"
dc1=127.0.0.1:8502 dc2=127.0.0.1:8512
proxy() { exec supercluster proxy run "$@" --server dc1=$dc1,dc2=$dc2; }
connected() { until [ "$(supercluster proxy ls --server $1 | grep -c '^edge-')" = $2 ]; do sleep 0.5; done; }
serves() { until curl -fso /dev/null -H "Host: $1" http://127.0.0.1:$2/; do sleep 0.5; done; }

python3 -m http.server 9001 -b 127.0.0.1 -d bin 2> /dev/null &
supercluster service register web --address 127.0.0.1 --port 9001
supercluster route put old --host old --service web
proxy edge-1 --listen 127.0.0.1:10000 --engine builtin &
proxy edge-2 --listen 127.0.0.1:10001 &
serves old 10000; serves old 10001; connected $dc1 2
until supercluster lookup web --server $dc2 | grep 9001; do sleep 0.5; done
while sleep 0.1; do
  for port in 10000 10001; do curl -fso /dev/null -H 'Host: old' http://127.0.0.1:$port/ || touch failed; done
done &

supercluster dev kill-region dc1
SECONDS=0; connected $dc2 2
[ $SECONDS -le 15 ] && echo "switched in time"
supercluster proxy status --server $dc2
supercluster region peer remove dc1 --dry-run --server $dc2
proxy edge-3 --listen 127.0.0.1:9002 &
supercluster region adopt dc1 --force --server $dc2
supercluster route put new --host new --service web --server $dc2
for port in 10000 10001 9002; do serves new $port; done

supercluster dev start-region dc1
connected $dc1 3
supercluster region retire dc1 --to dc2 --dry-run
[ ! -e failed ] && echo "no request failed"`,
		"switched in time", "edge-1 is a guest from region dc1", "edge-2 is a guest from region dc1", "region dc1 is unreachable",
		"proxies of region dc1 are connected here: edge-1, edge-2", "connected here: edge-1, edge-2, edge-3", "no request failed")
}

// A gateway and two sidecars move to dc2 without a failed request. The retirement of dc1 names the sidecars while they are there.
func TestMeshOutlivesItsRegion(t *testing.T) {
	for _, engine := range []string{"envoy", "builtin"} {
		t.Run(engine, func(t *testing.T) { testMeshOutlivesItsRegion(t, engine) })
	}
}

func testMeshOutlivesItsRegion(t *testing.T, engine string) {
	run(t, "dev --regions 2", `set +x
export PATH="$PWD/bin:$PWD/.tools/bin:$PATH"
dc1=127.0.0.1:8502 dc2=127.0.0.1:8512
proxy() { exec supercluster proxy run "$@" --engine `+engine+` --server dc1=$dc1,dc2=$dc2; }
calls() { curl -fso /dev/null -H "Host: $1" http://127.0.0.1:$2/; }

python3 -m http.server 9001 -b 127.0.0.1 -d bin 2> /dev/null &
supercluster service register db --id db --address 127.0.0.1 --port 9001 --sidecar-port 9002
supercluster route put old --host old --service db
echo '{kind: gateway, name: g, listeners: [{name: http, address: 127.0.0.1, port: 10000}]}' | supercluster apply -f -
proxy mesh-db --service db --instance db &
proxy mesh-app --service app --listen 127.0.0.1:10001 &
proxy mesh-gate --gateway g &
until calls old 10000 && calls db 10001; do sleep 0.5; done
until supercluster lookup db --server $dc2 | grep db; do sleep 0.5; done
while sleep 0.1; do calls old 10000 && calls db 10001 || touch failed; done &

supercluster dev kill-region dc1
until [ "$(supercluster proxy ls --server $dc2 | grep -c '^mesh-')" = 3 ]; do sleep 0.5; done
supercluster dev start-region dc1
until supercluster region retire dc1 --to dc2 --dry-run; do sleep 0.5; done
supercluster proxy status --server $dc2
supercluster region retire dc1 --to dc2 || echo "the retirement was rejected"
[ ! -e failed ] && echo "no request failed"`,
		"mesh-gate is a guest from region dc1", "mesh-app is a guest from region dc1",
		"2 mesh clients in default/default: mesh-app, mesh-db", "the retirement was rejected", "no request failed")
}
