//go:build full

package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
)

func TestDemo_RestartKeepsChanges(t *testing.T) {
	need.Server(t)
	t.Parallel()
	dir := t.TempDir()
	d := startDemo(t, "", "--data-dir", dir)
	d.expect(d.out.String(), `The built-in proxy serves it`)
	d.expect(d.cli(1, "service get payments -o json"), `cannot reach the card processor`)
	d.expect(d.cli(1, "config history shop/checkout"), `(?s)Offer free shipping.*Accept invoices.*Open the shop`)
	d.expect(d.cli(1, "flag eval new-checkout --context email=ann@example.com"), `true +on +TARGETING_MATCH +staff`)
	d.cli(1, "config put shop/web/banner mine")
	d.cli(1, "secret put shop/payments/processor api_key=mine")
	d.expect(d.cli(1, "service maintenance cart cart-1 --enable --reason repair"), `maintenance`)
	if err := d.end(syscall.SIGINT); err != nil {
		t.Fatalf("%v\n%s", err, d.out.String())
	}

	// An Envoy that fails at once does not fail the demo.
	failing, err := exec.LookPath("false")
	if err != nil {
		t.Fatal(err)
	}
	d = startDemo(t, failing, "--data-dir", dir)
	d.expect(d.out.String(), `There is no traffic: envoy exited \(exit status 1\)`)
	d.expect(d.cli(1, "config get shop/web/banner"), `^mine`)
	d.expect(d.cli(1, "secret get shop/payments/processor --field api_key"), `^mine`)
	d.expect(d.cli(1, "service get cart -o json"), `repair`)
	d.expect(d.cli(1, "get gateway shop -o json"), fmt.Sprintf(`"port": %d\b`, 8508+d.offset))
	backend := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(d.cli(1, "lookup reviews"))
	d.expect(fetchOnce(t, backend, "/"), `"instance":"reviews-1"`)

	var out lockedBuffer
	if code := testcli.Run(t.Context(), []string{"dev", "--demo-traffic=false"}, nil, &out, &out); code == 0 {
		t.Error("--demo-traffic is accepted without --demo")
	}
}

func TestDemo_RegionsFailOverThroughEnvoy(t *testing.T) {
	envoy, err := filepath.Abs(envoyBinary())
	if testing.Short() || err != nil || envoyBinary() == "" && os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") == "" {
		t.Skip("SKIP: it takes several seconds and requires Envoy: run `make tools`, and omit -short")
	}
	t.Parallel()
	d := startDemo(t, envoy, "--regions", "3")
	d.expect(d.cli(3, "config get shop/checkout"), `free_shipping_from`)
	d.expect(fetchOnce(t, d.gateway(), "/api/payments"), `"region":"dc[23]"`)
	d.until("Envoy reports the visitors' requests", func() bool { return strings.Contains(d.cli(1, "traffic top --once"), "\ncatalog ") })
	spilled := regexp.MustCompile(`"region":"dc[23]"`)
	d.until("web spills to another region", func() bool { return spilled.MatchString(fetchOnce(t, d.gateway(), "/")) })
	_ = d.end(syscall.SIGKILL)
	d.until("Envoy has ended with the killed demo", d.gatewayClosed)

	d = startDemo(t, envoy)
	if err := d.end(syscall.SIGTERM); err != nil || !d.gatewayClosed() || strings.Contains(d.out.String(), "warning") {
		t.Errorf("the demo does not stop cleanly with its Envoy: %v\n%s", err, d.out.String())
	}
}
