//go:build full

package runbook

import "testing"

// The regions have TLS and access control, and accept each other's shared access only through `federation join`.
func TestSharedAccess_SurvivesItsOrigin(t *testing.T) {
	r := newRig(t)
	us := r.deployHost("us", 1, true)
	r.deployHost("eu", 3, true)
	r.deployHost("ap", 1, true)
	for _, name := range []string{"eu", "ap"} {
		r.sh("us", "supercluster federation invite --share default --out "+name+".invitation")
		r.sh(name, "supercluster federation join "+name+".invitation")
	}
	for name := range r.regions {
		r.initAccess(name)
	}
	r.await("us", "namespace federate default --home us --survive region --regions eu,us --witness ap", "")
	r.awaitGroup("eu", "us", "ap")
	// expect uses a token on each server of a region.
	expect := func(region, token, want string) {
		t.Helper()
		for _, server := range r.regions[region].GRPC {
			r.Eventually(func() error {
				_, err := r.try("", "HOME=$PWD/nobody supercluster config list --ca tls/ca.pem --server "+server+
					" --token-file "+token+".token > out 2>&1 && echo allowed > out; grep '"+want+"' out")
				return err
			})
		}
	}
	r.sh("us", `umask 077
echo '{kind: binding, name: ci, regions: [eu, ap], roles: [reader], subjects: [{token: a}, {token: b}, {token: c}]}' |
  supercluster apply -f -
for name in a b c; do supercluster token create $name --regions eu,ap > $name.token; done
supercluster token revoke a`)
	r.crash("us")
	expect("eu", "a", "not valid in this region")
	expect("eu", "b", "allowed")
	r.await("eu", "kv put elected yes", "")
	r.sh("eu", "supercluster token revoke b@us")
	expect("ap", "b", "not valid in this region")

	r.wipe(us, 0)
	expect("us", "c", "allowed")
	for _, token := range []string{"a", "b"} {
		expect("us", token, "not valid in this region")
		expect("eu", token, "not valid in this region")
	}
}
