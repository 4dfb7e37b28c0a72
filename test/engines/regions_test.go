package engines

import (
	"testing"

	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func TestEnvoy_FailsOverBetweenRegions(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	here, there := runBackend(t, "here"), runBackend(t, "there")
	r.Register(t, "web", here.Port)
	r.Imported(t, "web", there.Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	only := func(want string) func() bool {
		return func() bool {
			for range 10 {
				if code, body := e.get("shop.example", "/"); code != 200 || body != want+" /" {
					return false
				}
			}
			return true
		}
	}
	wait.For(t, patience, "this region alone", only("here"))
	r.Register(t, "web", here.Port, testxds.Draining)
	wait.For(t, patience, "the other region alone", only("there"))
	r.Deregister(t, "web", here.Port)
	wait.For(t, patience, "the other region still", only("there"))
	r.Register(t, "web", here.Port)
	wait.For(t, patience, "this region again", only("here"))
	requireNoNacks(t, s)
}
