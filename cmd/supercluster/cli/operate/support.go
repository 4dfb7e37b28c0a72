package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"supercluster/api/diagnosis"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/doctor"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// SupportBundleCommand returns the `support-bundle` command.
func SupportBundleCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "support-bundle", Short: "Collect diagnostics into one file, without secrets",
		Long: `Write a gzipped tar archive of text files: the doctor findings, the version, status and metrics of every node, and the
state of federation and backups. With --config, it also contains the node's effective configuration and its goroutine
and heap profiles (call stacks and counts, no memory contents). Anything that cannot be collected is listed in
missing.txt, so the command also works while the region is down. Nothing is uploaded.

The bundle contains no stored values, key files or environment variables. Recognized credentials are removed from URLs
and logs. It does contain addresses and the names of nodes, tenants and services, so review it before you share it.`,
		Example: `  supercluster support-bundle
  journalctl -u supercluster | supercluster support-bundle --config /etc/supercluster/server.yaml --log -`,
		Args: cli.Args(0, 0),
	}
	e := examinationFlags(cmd)
	out := cmd.Flags().String("out", "", "new file to write, or - for standard output (default supercluster-support-TIME.tar.gz)")
	log := cmd.Flags().String("log", "", "log file whose last 16 MiB are included, or - for standard input")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *out == standardStream {
			if err := a.CheckBinaryOutput(); err != nil {
				return err
			}
		}
		if err := cmp.Or(notURL("--out", *out), notURL("--log", *log)); err != nil {
			return err
		}
		b := doctor.Bundle{}
		if err := bundleLog(a, b, *log); err != nil {
			return fault.Wrap(fault.Invalid, err, "cannot read --log")
		}
		if err := examine(a, cmd, e); err != nil {
			return err
		}
		for name, value := range map[string]any{"doctor.json": e.findings, "version.json": a.BuildInfo()} {
			data, err := json.MarshalIndent(value, "", "  ")
			b.Add(name, data, err)
		}
		bundleLocal(cmd.Context(), a, b, e.local)
		if e.survey != nil {
			bundleRegion(b, e.survey)
		}
		return writeBundle(a, b, cmp.Or(*out, time.Now().UTC().Format("supercluster-support-20060102T150405Z.tar.gz")))
	}
	return cmd
}

func bundleLog(a *cli.App, b doctor.Bundle, path string) (err error) {
	in := a.In
	if path == "" {
		return nil
	} else if path != standardStream {
		if path, err = config.Path(path); err != nil {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	b["local/log.txt"], err = doctor.Tail(in, doctor.MaxFile)
	return err
}

func bundleLocal(ctx context.Context, a *cli.App, b doctor.Bundle, l diagnosis.Local) {
	if l.Config == nil {
		return
	}
	text, err := l.Config.Print()
	b.Add("local/config.yaml", text, err)
	if !l.Running || !config.Loopback(l.Config.Listen.Admin) {
		b.Add("local profiles", nil, errors.New("no server is running with this configuration"))
		return
	}
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	for _, profile := range []string{"goroutine", "heap"} {
		// debug=2 would print the arguments of calls.
		text, _, err := getPage(ctx, &http.Transport{}, "http://"+l.Config.Listen.Admin+"/debug/pprof/"+profile+"?debug=1", nil)
		b.Add("local/"+profile+".txt", text, err)
	}
}

func bundleRegion(b doctor.Bundle, s *diagnosis.Survey) {
	if s.Err != nil {
		b.Add("region", nil, s.Err)
		return
	}
	add := func(name string, m proto.Message, err error) {
		var data []byte
		if err == nil {
			data, err = cli.APIJSON(m)
		}
		if !fault.Is(err, fault.Unsupported) {
			b.Add(name, data, err)
		}
	}
	add("federation.json", s.Federation, s.FederationErr)
	add("backups.json", s.Schedules, s.SchedulesErr)
	for _, n := range s.Nodes {
		dir := "node-" + url.PathEscape(n.Name()) + "/"
		add(dir+"member.json", n.Member, nil)
		if n.Status != nil {
			add(dir+"status.json", n.Status, nil)
		}
		if !n.Member.GetAlive() {
			n.Err = errors.New("the node is dead")
		}
		b.Add(dir+"metrics.txt", []byte(n.Metrics), n.Err)
	}
}

func saveBundle(b doctor.Bundle, path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		if err = errors.Join(b.Write(f, time.Now()), f.Close()); err != nil {
			_ = os.Remove(path)
		}
	}
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot write the bundle").WithHint("specify a new file with --out")
	}
	return nil
}

func writeBundle(a *cli.App, b doctor.Bundle, path string) (err error) {
	if path == standardStream {
		err, a = cli.WriteError(b.Write(a.Out, time.Now())), a.ReportingOnStderr()
	} else {
		err = saveBundle(b, path)
	}
	if err != nil {
		return err
	}
	t := cli.Table{}
	for line := range strings.Lines(string(b[doctor.Missing])) {
		t.Note("missing: %s", strings.TrimSpace(line))
	}
	t.Note("wrote %s with %d files. It contains host and service names: review it before you share it.", path, len(b))
	return a.PrintPlain(map[string]any{"file": path, "contents": slices.Sorted(maps.Keys(b))}, &t)
}
