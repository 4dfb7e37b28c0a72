package main

import (
	"bytes"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/test/testutil/testcli"
)

// nowhere is an address without a server: a command line that passes the checks fails with exit code 6.
const nowhere = "127.0.0.1:1"

func TestFlags_HonouredOrRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("SUPERCLUSTER_SERVER", nowhere)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	const register = "service register web --address 127.0.0.1 --port 1 "
	for _, c := range []struct{ args, want string }{
		{"config put a b --if-revision 0", "--if-revision: must be greater than 0 (revisions start at 1; to write only if the record does not exist, use `config put --create`"},
		{"delete route a --if-revision 00", "--if-revision: must be greater than 0"},
		{register + "--weight 0", "--weight: must be greater than 0"},
		{register + "--check tcp --check-fall 0", "--check-fall: must be greater than 0"},
		{register + "--check tcp --check-interval 0", "--check-interval: must be greater than 0"},
		{register + "--check tcp --deregister-after 0s", "--deregister-after: must be greater than 0"},
		{register + "--check ttl:5s --check-fall 2", "require an active (non-TTL) check"},
		{register + "--check grpc:9090", "not a port"},
		{register + "--check http://127.0.0.1:0/", "not between 1 and 65535"},
		{register + "--check http://me:secret@127.0.0.1:1/", "user name or password"},
		{register + "--port 2", "--port: accepts one value, but is specified twice"},
		{"service heartbeat web a --every 0", "--every: must be greater than 0"},
		{"service heartbeat web a --every -1s", "--every: must not be negative"},
		{"traffic top --once --limit 0", "--limit: must be greater than 0"},
		{"region peer invite --lifetime 0", "--lifetime: must be greater than 0"},
		{"config get a --max-age 0", "--max-age: must be greater than 0"},
		{"rollout status --wait -1s", "--wait: must not be negative"},
		{"lookup web --tag a --tag b", "--tag: accepts one value, but is specified twice"},
		{"config put a b --request-id=", "--request-id: is empty"},
		{"federation channel put a --class config --audience=", "--audience: is empty"},
		{"config put a -1", "put -- after all flags and before"},
		{"config put a -.5", "put -- after all flags and before"},
		{"config put a -Xmx1g", "put -- after all flags and before"},
		{"config put a --verbose-output", "put -- after all flags and before"},
		{"config put a ---", "put -- after all flags and before"},
		{"region cost set dc2 -5ms", "put -- after all flags and before"},
		{"tls issue n1 --ca ca.pem", "--ca: applies to server connections"},
		{"config get a --watch --revision 3", "cannot be used together"},
		{"rollout status --watch --wait 1s", "cannot be used together"},
		{"lookup web --region a --all-regions", "cannot be used together"},
		{"federation superseded --export --kind rout", `"rout"`},
		{"get route --revision 3", "--revision: requires a NAME"},
		{"get route a --prefix b", "--prefix: filters a list"},
		{"explain route --host a --zone b", "--zone: applies to a service"},
		{"dev --delay 5ms --port-offset 70000", "--delay: applies between regions"},
		{"tls ca --out -", "--out: must be a path, not -"},
		{"tls ca --out s3://bucket/tls", "--out: must be a local path, not a URL"},
		{"region init --out -", "--out: must be a path, not -"},
		{"region peer invite --out s3://bucket/a", "--out: must be a local path, not a URL"},
		{"help none", `unknown command "none"`},
		{"help config none", `unknown command "none"`},
		{"completion none", `unknown command "none"`},
		{"manual -", "DIR: must be a path, not -"},
		{"server --data-dir s3://bucket/data", "--data-dir: must be a local path, not a URL"},
		{"config put a --file https://example.invalid/a", "cannot read a URL"},
		{"status --server http://localhost", "without a scheme"},
		{"agent xds", "--listen: is required"},
		{"agent xds --listen 0.0.0.0:8510", "is not a local address"},
		{"agent xds --listen unix:x --lisen", "unknown flag: --lisen"},
		{"agent xds --listen unix:x --service=", "--service: "},
		{"agent xds --listen unix:x --socket-mode 1777", "--socket-mode: "},
		{"agent xds --listen 127.0.0.1:1 --socket-mode 0660", "applies only to a Unix socket"},
		{"proxy bootstrap c --relay unix:x", "--relay: requires --grpc"},
		{"proxy bootstrap c --grpc --relay=", "--relay: "},
		{"proxy bootstrap c --grpc --relay 192.0.2.1:1", "is not a local address"},
		{"proxy bootstrap c --grpc --relay unix:x --proxy-token-file t", "cannot be used with --relay"},
		{"context add a --server localhost", "is not host:port"},
		{"context add a --server localhost:1 -o xml", "--output: "},
	} {
		if text, code := fails(t, strings.Fields(c.args)...); code != 2 || !strings.Contains(text, c.want) {
			t.Errorf("%s: exit %d, %q, want %q", c.args, code, text, c.want)
		}
	}
	if made, _ := os.ReadDir("."); len(made) > 0 {
		t.Errorf("rejected commands left files: %v", made)
	}
	for _, args := range []string{"config history a --limit 0", "config get a --revision 0 --watch", "lookup a --tag b --tag b --port-name=", "config put a -m= -- -1"} {
		if text, code := fails(t, append([]string{"--timeout", "10ms"}, strings.Fields(args)...)...); code != 6 {
			t.Errorf("%s: exit %d, %q", args, code, text)
		}
	}
	if text, _ := fails(t, "version", "-n", "shop"); text != "warning: --namespace has no effect on `supercluster version`\n" {
		t.Errorf("an unused namespace: %q", text)
	}
}

// Scripts that pass the same flags to every command keep working, unless a flag would narrow a write or an export.
func TestFlags_OfWrapperScriptsGetAWarning(t *testing.T) {
	t.Setenv("SUPERCLUSTER_SERVER", nowhere)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for args, want := range map[string]string{
		"status -t shop":               "warning: --tenant has no effect",
		"config put a b --level local": "warning: --level has no effect on `supercluster config put`",
		"status --max-age 1s":          "warning: --max-age has no effect",
	} {
		// Exit code 6: the command went on to call the server.
		if text, code := fails(t, append([]string{"--timeout", "10ms"}, strings.Fields(args)...)...); code != 6 || !strings.Contains(text, want) {
			t.Errorf("%s: exit %d, %q, want %q", args, code, text, want)
		}
	}
}

// No duration or count of any command may be negative.
func TestFlags_Negative(t *testing.T) {
	testcli.Walk(tree(), func(c *cobra.Command) {
		c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
			value := map[string]string{"duration": "-1s", "int": "-1", "int32": "-1"}[f.Value.Type()]
			if value == "" || f.Name == "port-offset" || c.Parent().Name() == "tls" {
				return
			}
			if err := c.Flags().Set(f.Name, value); err != nil {
				t.Fatal(err)
			}
			if err := c.Root().PersistentPreRunE(c, nil); err == nil || !strings.Contains(err.Error(), "--"+f.Name) {
				t.Errorf("%s --%s %s: %v", c.CommandPath(), f.Name, value, err)
			}
			if f.Changed = false; f.Value.Set(value[1:]) != nil {
				t.Fatalf("--%s cannot be reset", f.Name)
			}
		})
	})
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestOutput_FullDisk(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, args := range []string{"version", "version -o json", "context add a --server " + nowhere, "config --help", "config"} {
		var errOut bytes.Buffer
		code := run(t.Context(), strings.Fields(args), nil, fullDisk{}, &errOut)
		if code != 10 || !strings.Contains(errOut.String(), "error: cannot write the output: no space left on device") {
			t.Errorf("%s: exit %d, %q", args, code, errOut.String())
		}
	}
}
