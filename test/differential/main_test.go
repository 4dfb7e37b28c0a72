package differential

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/scale"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	writesPerSeed = 120
	readsPerWrite = 6
	// patience bounds each wait for something that must happen.
	patience = time.Minute
)

func TestDifferential_Consul(t *testing.T) {
	server := serverBinary(t)
	consul := need.Program(t, "tools/third-party.sh consul", "../../.tools/bin/consul", "consul")
	seeds := scale.Seeds(t, 2)
	for seed := range seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			p := startPair(t, consul, server)
			g := &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), created: p.created}
			for range writesPerSeed {
				p.write(g.write())
				for range readsPerWrite {
					p.read(g.read())
				}
				p.resolve(g.question())
			}
		})
	}
}

func serverBinary(t *testing.T) string {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	return need.Program(t, "make build", cmp.Or(os.Getenv("SUPERCLUSTER_BINARY"), "../../bin/supercluster"))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startPair starts both servers as node n1 of dc1, with the same node ID.
func startPair(t *testing.T, consul, server string) *pair {
	group := procs.GroupFor(t)
	ports, err := procs.FreePorts(11)
	must(t, err)
	at := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	p := &pair{
		t: t, ours: newSide(t, at(0), at(1)), consul: newSide(t, at(7), at(8)),
		created: map[string]int{}, reported: map[string]bool{}, beforeTreeDelete: map[string]bool{},
	}

	process, err := group.Start("supercluster", server, "dev", "--data-dir", filepath.Join(group.Dir, "data"), "--http", at(0), "--dns", at(1), "--grpc", at(2),
		"--raft", at(3), "--admin", at(4), "--federation", at(5), "--probe", at(6), "--vault", "", "--etcd", "")
	must(t, err)
	p.ours.await(process, request{http.MethodPut, "/v1/kv/" + clockKey, ""}, "true")
	var node struct{ Node struct{ ID string } }
	must(t, json.Unmarshal([]byte(p.ours.do(get("/v1/catalog/node/n1")).body), &node))

	process, err = group.Start("consul", consul, "agent", "-dev", "-bind=127.0.0.1", "-node=n1", "-node-id="+node.Node.ID, "-log-level=err", "-hcl", fmt.Sprintf(
		"disable_update_check=true disable_coordinates=true check_update_interval=\"0s\" connect{enabled=false} "+
			"ports{http=%d dns=%d server=%d serf_lan=%d serf_wan=-1 grpc=-1}",
		ports[7], ports[8], ports[9], ports[10]))
	must(t, err)
	p.consul.await(process, get("/v1/catalog/node/n1"), "lan_ipv4") // the agent's first synchronization
	p.consul.await(process, get("/v1/health/node/n1"), "serfHealth")
	p.tick()
	return p
}

// emptyList must be a whole response, because the entries of a list can contain it.
const emptyList = "[]"

// await repeats a request until its response contains a text, or is emptyList.
func (s *side) await(process *procs.Process, r request, text string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	must(s.t, procs.WaitUntil(ctx, r.path, func(ctx context.Context) bool {
		res, err := s.send(ctx, r)
		return err == nil && res.status == http.StatusOK && strings.Contains(res.body, text) && (text != emptyList || strings.TrimSpace(res.body) == text)
	}, process))
}
