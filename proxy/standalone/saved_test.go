package standalone

import (
	"fmt"
	"os"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testio"
)

var renamed = strings.Replace(admin, "admin", "renamed", 1)

func TestSaved_WrittenAgain(t *testing.T) {
	s := newSite(t)
	s.write("a.yaml", admin, web, guard(onRoute))
	r := s.start()
	before, _ := os.Stat(r.savedPath())
	s.start()
	if after, _ := os.Stat(r.savedPath()); !os.SameFile(before, after) {
		t.Error("an identical copy was replaced, which fails on a full disk")
	}
	s.expect("removal", os.RemoveAll(s.DataDir), "")
	testio.WriteFile(t, s.DataDir, "not a directory")
	r.keepSaved()
	if got := fmt.Sprint(r.LastReload().Problems); !strings.Contains(got, "cannot save") {
		t.Errorf("problems %s", got)
	}
	s.expect("removal", os.Remove(s.DataDir), "")
	r.keepSaved()
	if len(r.LastReload().Problems) > 0 {
		t.Errorf("problems %s", r.LastReload().Problems)
	}
	s.write("a.yaml", renamed, web, guard(onRoute))
	s.judge(r, "login")
}

func TestProblems_PolicyWithoutTarget(t *testing.T) {
	s := newSite(t)
	s.write("a.yaml", renamed, web, guard(onRoute))
	if got := fmt.Sprint(s.start().LastReload().Problems); !strings.Contains(got, "access login") {
		t.Errorf("problems %s", got)
	}
}

func TestExplainer_GatewayOfTheFlag(t *testing.T) {
	s := newSite(t)
	s.write("a.yaml", admin, web, guard("kind: gateway, name: "+SiteGateway))
	e, err := NewExplainer(s.Paths, s.Proxy.Namespace, s.ReadFile, t.Errorf) // a remark fails the test
	if err != nil {
		t.Fatal(err)
	}
	got, err := e.ExplainRoute(t.Context(), &pb.ExplainRouteRequest{Host: "a.example", Path: "/"})
	if err != nil || !strings.Contains(got.String(), "login") {
		t.Errorf("got %v, %v", got, err)
	}
}
